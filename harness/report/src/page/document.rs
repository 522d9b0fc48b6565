//! What all pages have in common: one file that loads nothing, and runs no script but its own.

use hearsay_engine::exit::Outcome;
use maud::{DOCTYPE, Markup, PreEscaped, html};

const STYLE: &str = include_str!("page.css");
const COPY: &str = include_str!("copy.js");

/// A whole page. `script` runs when `body` is there.
pub(crate) fn document(title: &str, body: &Markup, script: &'static str) -> String {
    // What stands in the body can't know the hash of all of it, and so can't pass for the page's own script.
    let nonce = blake3::hash(body.0.as_bytes()).to_hex();
    let policy = format!(
        "default-src 'none'; img-src data:; script-src 'nonce-{nonce}'; style-src 'nonce-{nonce}'; base-uri 'none'; form-action 'none'"
    );
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(policy);
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) }
                style nonce=(nonce) { (PreEscaped(STYLE)) }
            }
            body { (body) script nonce=(nonce) { (PreEscaped(COPY)) (PreEscaped(script)) } }
        }
    }
    .into_string()
}

/// The class that gives an outcome its colour.
pub(crate) fn tone(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::AsExpected => "good",
        Outcome::Unknown => "open",
        _ => "bad",
    }
}

/// Renders a command with its label and a copy button. An empty command renders nothing.
pub(crate) fn command(id: &str, name: &str, line: &str) -> Markup {
    html! {
        @if !line.is_empty() {
            div.command {
                span.soft { (name) }
                code id=(id) { (line) }
                button type="button" data-copy=(id) title="Copy the command" { "Copy" }
            }
        }
    }
}
