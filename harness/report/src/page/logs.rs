//! Renders the merged log lines around a violation.

use maud::{Html, html};

use super::document::command;
use crate::logs::{EntryKind, LogExcerpt};

/// Renders the excerpt for a model, if there is one. `None` selects that of an unexpected exit.
pub(super) fn render_logs(excerpts: &[LogExcerpt], model: Option<&str>) -> Html {
    let Some(position) = excerpts.iter().position(|excerpt| excerpt.model.as_deref() == model) else { return html! {} };
    let excerpt = &excerpts[position];
    let width = excerpt.entries.iter().map(|entry| entry.label().len()).max().unwrap_or(0);

    html! {
        div.logs {
            p { b { "Logs around the violation" } span.soft { ", in seconds on the run's clock" } }
            @if !excerpt.entries.is_empty() {
                pre tabindex="0" {
                    @for entry in &excerpt.entries {
                        span.event[entry.kind != EntryKind::Log].bad[entry.violation] { (entry.render(width)) "\n" }
                    }
                }
            }
            @for note in &excerpt.notes { p.soft { "Note: " (note) } }
            (command(&format!("logs-{position}"), "All lines", &excerpt.command))
        }
    }
}
