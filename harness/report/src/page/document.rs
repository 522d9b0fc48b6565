//! The frame shared by all HTML pages. A page is a single file that loads nothing and runs only its
//! own script.

use hearsay_engine::exit::Outcome;
use maud::{DOCTYPE, Html, html};

const STYLE: &str = include_str!("page.css");
const COPY: &str = include_str!("copy.js");

/// Renders a complete document. `script` runs after `body` has loaded.
pub(crate) fn document(title: &str, body: &Html, script: &'static str) -> String {
    // The body cannot contain its own hash, so injected markup cannot have a valid nonce.
    let nonce = blake3::hash(html! { (body) }.into_string().as_bytes()).to_hex();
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
                style nonce=(nonce) { (Html::from_already_escaped_const(STYLE)) }
            }
            body { (body) script nonce=(nonce) { (Html::from_already_escaped_const(COPY)) (Html::from_already_escaped_const(script)) } }
        }
    }
    .into_string()
}

/// Returns the CSS class that colors an outcome.
pub(crate) fn tone(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::AsExpected => "good",
        Outcome::Unknown => "open",
        _ => "bad",
    }
}

/// Renders a command with its label and a copy button. An empty command renders nothing.
pub(crate) fn command(id: &str, name: &str, line: &str) -> Html {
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
