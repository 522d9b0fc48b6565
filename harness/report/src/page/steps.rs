//! Renders the steps of a scenario.

use hearsay_engine::facts::{StepReport, StepStatus};
use maud::{Html, html};

use crate::steps;

pub(super) fn render_steps(reports: &[StepReport]) -> Html {
    let (shown, omission) = steps::shown(reports);
    html! {
        @if !reports.is_empty() {
            section {
                h2 { "Steps" }
                div.scroll {
                    table {
                        thead { tr { th { "" } th.number { "line" } th.number { "start (s)" } th { "step" } th { "result" } } }
                        tbody {
                            @for step in shown {
                                tr {
                                    th scope="row" { (step.number) }
                                    td.number { (steps::line(step)) }
                                    td.number { (steps::start(step)) }
                                    td { code { (step.step) } }
                                    td { @if step.status == StepStatus::Done { (step.result) } @else { b.open { (steps::result(step)) } } }
                                }
                            }
                        }
                    }
                }
                @if let Some(sentence) = omission { p.soft { (sentence) } }
            }
        }
    }
}
