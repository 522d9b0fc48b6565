//! Links from the page of a batch to the pages of its runs.

use maud::{Html, html};

/// Renders a link to the page of a run, or names the run's directory if the page is not available.
pub(super) fn render_run_link(directory: &str, page_of: &dyn Fn(&str) -> Option<String>) -> Html {
    html! {
        @if !directory.is_empty() {
            @match page_of(directory) {
                Some(path) => a href=(encode_relative_url(&path)) { "Open the report of this run" },
                None => { "The run is stored on the machine that ran it, in " code { (directory) } }
            }
        }
    }
}

/// Encodes a relative path as a URL, so that no part is read as a scheme, host or query.
fn encode_relative_url(path: &str) -> String {
    let encoded = path.bytes().map(|byte| match byte.is_ascii_alphanumeric() || b"/-_.".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    });
    format!("./{}", encoded.collect::<String>())
}
