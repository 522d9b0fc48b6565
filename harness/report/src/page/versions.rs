//! Renders the version that each node ran over time.

use hearsay_engine::NodeRoles;
use hearsay_engine::report::VersionSpan;
use maud::{Html, html};

/// The width of a node's bar, in pixels.
const WIDTH: f64 = 320.0;

/// Renders a table with a row for each period, and a bar that places it in the run.
pub(super) fn render_versions(versions: &[VersionSpan], roles: &NodeRoles) -> Html {
    let end = versions.iter().map(|span| span.to).max().unwrap_or(0).max(1);
    let pixels = |time: u64| format!("{:.1}", time as f64 / end as f64 * WIDTH);
    let seconds = |time: u64| format!("{:.1}", time as f64 / 1e9);

    html! {
        @if !versions.is_empty() {
            section #versions {
                h2 { "Versions" }
                div.scroll {
                    table.narrow {
                        thead {
                            tr { th { "node" } th { "version" } th.number { "from (s)" } th.number { "to (s)" } th { "part of the run" } }
                        }
                        tbody {
                            @for span in versions {
                                tr {
                                    th scope="row" { (roles.label(&span.node)) }
                                    td { (span.version) }
                                    td.number { (seconds(span.from)) }
                                    td.number { (seconds(span.to)) }
                                    td {
                                        // The style sheet maps these colors to the light and dark themes.
                                        svg width=(WIDTH) height="10" aria-hidden="true" {
                                            rect width=(WIDTH) height="10" fill="#E3E7EB" {}
                                            rect x=(pixels(span.from)) width=(pixels(span.to.saturating_sub(span.from))) height="10"
                                                fill=(if span.upgraded { "#1767B0" } else { "#7D98AD" }) {}
                                        }
                                    }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}
