//! Renders the HTML report of one run, with one function per section of the page. The page is
//! readable without scripts, in print and with a screen reader.
//!
//! A checker's verdict is `holds`, `violated` or `unknown`. A `JudgedVerdict` pairs that verdict
//! with the verdict that the campaign expects. A shrunk plan (`SmallerPlan`) is a minimized test
//! that reproduces the failure, and a `Drawing` is a sequence diagram of the messages around a
//! violation. `Outcome::words` returns the display name of an outcome.

use base64::prelude::{BASE64_STANDARD, Engine};
use hearsay_checkers::{Judgement, Outcome as OperationOutcome, Verdict};
use hearsay_support::durations::rounded_seconds;
use hearsay_workloads::Expectation;
use maud::{Html, html};

use super::arrows::Arrow;
use super::data::{Data, is_allowed, violations};
use super::document::{command, document, tone};
use super::logs::render_logs;
use super::plots::{self, Plots, short};
use super::series::{Chart, longest_outage};
use super::types::Page;
use super::{Drawing, OPERATIONS_MAX, SmallerPlan};
use crate::figures::{self, gossip_figures};
use crate::logs::LogExcerpt;
use crate::unavailable::unavailable_in_run;
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{FaultReport, JudgedVerdict, PhaseOperations};
use hearsay_engine::{Coverage, Curve, RunReport, describe_opportunities};

const SCRIPT: &str = concat!(include_str!("page.js"), include_str!("input.js"), include_str!("logs.js"));
/// The size limit of an embedded diagram. A larger one has thousands of rows.
const DIAGRAM_BYTES_MAX: usize = 512 << 10;

/// Renders the complete HTML page, with a plot for each curve and log lines next to the violations.
pub fn render_page(page: &Page<'_>, curves: &[Curve], logs: &[LogExcerpt]) -> String {
    let report = page.report;
    let mut data = Data::of(page);
    data.add_curves(curves);
    let json = data.to_json();
    let simulated = if report.simulation.is_some() { ", simulated" } else { "" };
    let headline = headline(report);

    let body = html! {
        header {
            p.run {
                "Hearsay report: " b { (report.campaign) } (simulated)
                // An imported history is named by its path and has no seed.
                @if report.campaign != report.directory { ", seed " (report.seed) }
                ", commit " (report.commit)
            }
            h1 { span.badge.(tone(report.outcome)) { (report.outcome.words()) } " " (headline) }
            p.about { (report.about) }
            (command("again", "Replay", &report.replay))
        }
        main {
            (render_verdict_table(report))
            (render_coverage(&report.coverage))
            @if !report.unavailable.kinds.is_empty() {
                section {
                    h2 { (crate::unavailable::HEADING) }
                    ul { @for sentence in crate::unavailable::sentences(&report.unavailable) { li { (sentence) } } }
                }
            }
            (render_gossip_figures(report))
            (render_violations(page, &data, logs))
            (render_problems_and_notes(report, logs))
            (super::steps::render_steps(&report.steps))
            // The shrunk plan comes first, because it is the easiest to understand.
            @if let Some(smaller) = &page.smaller { (render_shrunk_plan(smaller)) }
            @if let Some(drawing) = &page.drawing && drawing.is_of_smaller { (render_message_diagram(drawing)) }
            @if !page.operations.is_empty() {
                (render_timeline(page, &data))
                (render_metrics(&data, &report.faults))
            } @else {
                p.empty { "No operation was recorded." }
            }
            (super::staleness::render_staleness(report))
            (render_fault_table(page, data.end))
            (super::versions::render_versions(&report.versions, &report.roles))
            (render_phase_table(report))
            @if let Some(drawing) = &page.drawing && !drawing.is_of_smaller { (render_message_diagram(drawing)) }
        }
        footer {
            "Exit code " (report.exit_code) ". "
            @if !report.directory.is_empty() { "Evidence: " code { (report.directory) } }
            @if let Some(simulation) = &report.simulation { " Run hash: " code { (simulation.run_hash) } }
        }
        div #tip hidden {}
        script #data type="application/json" { (Html::from_already_escaped(json)) }
    };

    document(&format!("{}: {}", report.outcome.words(), report.campaign), &body, SCRIPT)
}

/// Returns the headline sentence, which gives the first reason for the outcome.
fn headline(report: &RunReport) -> String {
    let caused_outcome = |judged: &&JudgedVerdict| judged.outcome == report.outcome;
    if report.outcome != Outcome::AsExpected {
        if let Some(judged) = report.verdicts.iter().find(caused_outcome) {
            return describe_unmet_expectation(judged);
        }
        let problem = report.problems.iter().find(|problem| problem.kind.outcome() == report.outcome);
        if let Some(first) = problem.and_then(|problem| problem.message.lines().next()) {
            return first.to_owned();
        }
        if let Some(explanation) = report.unavailable.failure() {
            return explanation;
        }
        // An imported history has no expectations.
        let violated = violations(&report.verdicts).next();
        return violated.map_or("There is not enough evidence for a verdict.".to_owned(), |verdict| {
            format!("{} is violated.", verdict.checker)
        });
    }

    let judged = |expectation| report.verdicts.iter().filter(move |judged| judged.expectation == expectation);
    let expected_violations: Vec<&str> =
        judged(Expectation::Violated).map(|judged| judged.verdict.checker.as_str()).collect();
    let holding_count = judged(Expectation::Holds).count();
    let headline = match (expected_violations.as_slice(), holding_count) {
        ([], 0) => match violations(&report.verdicts).next() {
            Some(verdict) => format!("{} is violated, which this campaign allows.", verdict.checker),
            None => "This run has no expectations to check.".to_owned(),
        },
        ([], 1) => "The required check holds.".to_owned(),
        ([], holding_count) => format!("All {holding_count} required checks hold."),
        (expected_violations, _) => format!("Found the expected violation of {}.", expected_violations.join(" and ")),
    };
    format!("{}{}.", headline.trim_end_matches('.'), unavailable_in_run(&report.unavailable))
}

/// Returns a sentence that contrasts a checker's verdict with the expected verdict.
fn describe_unmet_expectation(judged: &JudgedVerdict) -> String {
    let checker = &judged.verdict.checker;
    let expected = if judged.expectation == Expectation::Violated { "be violated" } else { "hold" };
    match judged.verdict.judgement {
        Judgement::Holds => format!("{checker} was expected to {expected}, but no violation was found."),
        Judgement::Violated => format!("{checker} was expected to {expected}, but is violated."),
        Judgement::Unknown => format!("{checker} was expected to {expected}, but the evidence is insufficient."),
    }
}

/// Renders a table with each checker's expected verdict, actual verdict and evidence.
fn render_verdict_table(report: &RunReport) -> Html {
    html! {
        @if !report.verdicts.is_empty() {
            section {
                h2 { "Verdicts" }
                table.checkers {
                    thead { tr { th { "model" } th { "expected" } th { "found" } th { "evidence" } } }
                    tbody {
                        @for judged in &report.verdicts {
                            @let found = judged.verdict.judgement;
                            tr.unexpected[judged.outcome != Outcome::AsExpected] {
                                th scope="row" { (judged.verdict.checker) }
                                td { (expectation_label(judged.expectation)) }
                                td.(verdict_css_class(judged)) { (found) @if judged.outcome != Outcome::AsExpected { ", not as expected" } }
                                td.evidence { (summarize_evidence(&judged.verdict)) }
                            }
                        }
                    }
                }
                @if report.verdicts.iter().any(|judged| judged.expectation == Expectation::Any) {
                    p.soft { "A model whose expectation is “any” is informational: its verdict does not affect the result." }
                }
            }
        }
    }
}

/// Renders the measurements of the gossip checkers, if the run has any.
fn render_gossip_figures(report: &RunReport) -> Html {
    let figures = gossip_figures(&report.verdicts);
    html! {
        @if !figures.is_empty() {
            section {
                h2 { (figures::HEADING) }
                table { tbody { @for (name, value) in &figures { tr { th scope="row" { (name) } td { (value) } } } } }
            }
        }
    }
}

fn expectation_label(expectation: Expectation) -> &'static str {
    match expectation {
        Expectation::Holds => "holds",
        Expectation::Violated => "violated",
        Expectation::Any => "any",
    }
}

/// Returns the CSS class that colors a verdict: `open` if it is inconclusive, `plain` if it is as
/// expected, and `bad` otherwise.
fn verdict_css_class(judged: &JudgedVerdict) -> &'static str {
    match (judged.outcome, judged.verdict.judgement) {
        (Outcome::AsExpected, Judgement::Unknown) | (Outcome::Unknown, _) => "open",
        (Outcome::AsExpected, _) => "plain",
        _ => "bad",
    }
}

/// Returns the one-line summary of a verdict for the evidence column.
fn summarize_evidence(verdict: &Verdict) -> String {
    match (verdict.judgement, verdict.violations) {
        (Judgement::Violated, 0 | 1) => "1 violation, explained below".to_owned(),
        (Judgement::Violated, many) => format!("{many} violations; the clearest is explained below"),
        (Judgement::Holds, _) => verdict.explanation.first().cloned().unwrap_or_default(),
        // The last sentence says what was missing.
        (Judgement::Unknown, _) => verdict.explanation.last().cloned().unwrap_or_default(),
    }
}

/// Renders the violations. Models with the same counterexample share one entry.
fn render_violations(page: &Page<'_>, data: &Data<'_>, logs: &[LogExcerpt]) -> Html {
    let report = page.report;
    let mut groups: Vec<(Vec<&str>, &Verdict)> = Vec::new();
    for verdict in violations(&report.verdicts) {
        match groups.iter_mut().find(|(_, other)| other.explanation == verdict.explanation) {
            Some((names, _)) => names.push(&verdict.checker),
            None => groups.push((vec![&verdict.checker], verdict)),
        }
    }
    html! {
        @for (position, (names, verdict)) in groups.iter().enumerate() {
            @let is_allowed = is_allowed(report, verdict);
            details.violation.allowed[is_allowed] open[position == 0 && !is_allowed] {
                summary { (names.join(", ")) ": violated" @if is_allowed { span.soft { ", which this campaign allows" } } }
                div.columns {
                    div {
                        @for paragraph in &verdict.explanation {
                            @let (sentence, quotation) = paragraph.split_once('\n').unwrap_or((paragraph, ""));
                            p { (sentence) }
                            @if !quotation.is_empty() { pre { (quotation) } }
                        }
                        @if !verdict.assumptions.is_empty() { p.soft { "Assumed: " (verdict.assumptions.join(" ")) } }
                    }
                    @if let Some((number, arrows)) = data.arrows_of(&verdict.checker) {
                        div {
                            (render_ordering_constraints(arrows))
                            button type="button" data-finding=(number) { "Show on the timeline" }
                        }
                    }
                }
                (super::states::render_states(page, &verdict.checker))
                (render_logs(logs, Some(&verdict.checker)))
            }
        }
    }
}

/// Lists the reason for each arrow that the timeline draws between a violation's operations.
fn render_ordering_constraints(arrows: &[Arrow]) -> Html {
    html! {
        @if !arrows.is_empty() {
            p.soft { "Required order of operations (the numbered arrows on the timeline):" }
            ol.arrows { @for arrow in arrows { li { (arrow.why) } } }
        }
    }
}

/// Renders the opportunities of each model, and the parts that the run did not test.
fn render_coverage(coverage: &Coverage) -> Html {
    let counted = Vec::from_iter(coverage.models.iter().filter(|covered| !covered.opportunities.is_empty()));
    html! {
        @if !counted.is_empty() {
            section {
                h2 { (crate::text::OPPORTUNITIES_HEADING) }
                ul { @for covered in counted { li { b { (covered.model) } ": " (describe_opportunities(&covered.opportunities)) } } }
            }
        }
        @if coverage.gaps().next().is_some() {
            section {
                h2 { "Not tested" }
                ul { @for (title, gap) in coverage.gaps() { li { b { (title) } ". " (gap.explanation) } } }
            }
        }
    }
}

/// Renders the run's problems, the work that was pending at the convergence deadline, and notes.
fn render_problems_and_notes(report: &RunReport, logs: &[LogExcerpt]) -> Html {
    html! {
        @if !report.problems.is_empty() {
            section.problems {
                h2 { "Problems" }
                @for problem in &report.problems { pre { (report.roles.label(problem.message.trim_end())) } }
                (render_logs(logs, None))
            }
        }
        @if !report.rules.is_empty() {
            section { h2 { "Rules that applied" } ul { @for rule in &report.rules { li { (rule.to_string()) } } } }
        }
        @if !report.pending.is_empty() {
            section { h2 { "Still pending at the convergence deadline" } ul { @for line in &report.pending { li { (line) } } } }
        }
        @for note in &report.notes { p.soft { "Note: " (note) } }
        @if let Some(bug) = &report.planted { p.soft { "The bug " b { (bug) } " was planted in every node." } }
        @if report.interrupted { p.soft { "The run was interrupted, so only the operations recorded until then were checked." } }
    }
}

/// Renders the controls and the empty canvases of the timeline, which the script fills in.
fn render_timeline(page: &Page<'_>, data: &Data<'_>) -> Html {
    let count = page.operations.len();
    let chart = |id: &str, label_text: &str| html! { canvas id=(id) role="img" aria-label=(label_text) {} };
    html! {
        section #timeline {
            div.bar {
                h2 { "Timeline" }
                ul.legend {
                    li { i.ok {} "ok" } li { i.fail {} "fail" } li { i.info {} "info (indeterminate)" } li { i.fault {} "active fault" }
                }
                @if !data.findings.is_empty() { button type="button" data-finding="0" { "Go to violation" } }
                button #wider type="button" aria-label="Zoom out" { "−" }
                button #closer type="button" aria-label="Zoom in" { "+" }
                button #all type="button" { "Entire run" }
            }
            (chart("overview", "Overview of the entire run. Drag across a range to zoom in."))
            canvas #lanes tabindex="0" role="application" aria-label="Operations of each client over time" aria-describedby="keys" {}
            div #details aria-live="polite" { span.soft { "Select an operation or a fault to see its details." } }
            p #keys .soft {
                "Each row is a client, and each bar is an operation. The strip at the top is an overview of the entire run. "
                "Drag to pan; Ctrl+scroll or pinch to zoom. Keys: " kbd { "←" } kbd { "→" } " pan, " kbd { "+" } kbd { "−" }
                " zoom, " kbd { "0" } " entire run, " kbd { "n" } kbd { "p" } " next and previous operation of a client, " kbd { "↑" }
                kbd { "↓" } " switch client, " kbd { "v" } " next violation."
            }
            @if data.left_out > 0 {
                p.left-out {
                    "The timeline shows " (count - data.left_out) " of " (count) " operations, because a page holds at most " (OPERATIONS_MAX)
                    ". It keeps the operations around violations first, then those that did not succeed, then an even sample "
                    "of the rest. The plots include every operation."
                }
            }
            noscript { p { "The timeline needs JavaScript; the rest of the page does not." } }
        }
    }
}

/// Renders the plots of throughput, latency and node metrics over time.
fn render_metrics(data: &Data<'_>, faults: &[FaultReport]) -> Html {
    let plots = Plots { end: data.end, faults };
    // `plotters` escapes the few texts that it is given.
    let figure = |name: &str, caption: &str, svg: String| {
        html! { figure { figcaption { (caption) } div.plot data-plot=(name) role="img" aria-label=(caption) { (Html::from_already_escaped(svg)) } } }
    };
    let caption = |chart: &Chart| match chart.lines.len() {
        lines if lines == 1 || chart.is_per_node => [chart.name, chart.unit].join(" "),
        _ => format!(
            "{}: stronger shading means more traffic, up to {} {}",
            chart.name,
            short(chart.highest() as f64),
            chart.unit
        ),
    };
    html! {
        section #plots data-width=(plots::WIDTH) data-left=(plots::LEFT) data-right=(plots::RIGHT) {
            h2 { "Metrics" }
            div.scroll {
                (figure("series", "Operations per second: ok (area), fail (solid line), info (dashed line). Brief peaks are clipped.", plots.rates(&data.series)))
                (figure("series", "Latency of successful operations: p50 (thick line), p95 (thin line), p99 (dashed line)", plots.latency(&data.series)))
                @for (number, chart) in data.samples.charts.iter().enumerate() {
                    (figure(&number.to_string(), &caption(chart), plots.samples(chart.times.as_ref().unwrap_or(&data.samples.times), chart)))
                }
            }
            p.soft { @if !faults.is_empty() { "Shaded bands show active faults. " } "Drag across a plot to show that range on the timeline." }
        }
    }
}

/// Renders a table of the faults and the outage that each caused. `end` is the end of the run in
/// nanoseconds. In a fault's report, `bit` means that it took effect and `left_out` that it was
/// skipped.
fn render_fault_table(page: &Page<'_>, end: u64) -> Html {
    let RunReport { faults, recoveries, .. } = page.report;
    let ok = page.operations.iter().filter(|operation| operation.outcome == OperationOutcome::Ok);
    let mut successes: Vec<u64> = ok.filter_map(|operation| operation.ended).collect();
    successes.sort_unstable();

    let format_time = |nanoseconds| format_seconds(nanoseconds, end);
    let format_outage = |fault: &FaultReport| {
        fault.from.and_then(|from| longest_outage(&successes, from, fault.to, end)).map_or("-".to_owned(), format_time)
    };

    html! {
        @if !faults.is_empty() {
            section {
                h2 { "Faults" }
                div.scroll {
                    table {
                        thead {
                            tr {
                                th { "" } th { "fault" } th { "nodes" } th.number { "start (s)" } th.number { "end (s)" }
                                th.number title="Longest interval without a successful operation" { "outage (s)" }
                                th { "evidence that it took effect" } th { "evidence that it was healed" }
                                @if !recoveries.is_empty() { th { "recovery after the heal" } }
                            }
                        }
                        tbody {
                            @for fault in faults {
                                tr {
                                    th scope="row" { (fault.id) }
                                    td.name { (fault.name) }
                                    td.nodes { (page.report.roles.label(&fault.nodes)) }
                                    td.number { (fault.from.map_or("never".to_owned(), format_time)) }
                                    td.number { (fault.to.map_or("-".to_owned(), format_time)) }
                                    td.number { (format_outage(fault)) }
                                    td { (render_fault_evidence(fault.bit || fault.left_out, &fault.bit_evidence)) }
                                    td { @if fault.from.is_some() { (render_fault_evidence(fault.healed, &fault.heal_evidence)) } }
                                    @if !recoveries.is_empty() { td { @for times in recoveries.iter().filter(|it| it.fault == fault.id) { (times) } } }
                                }
                            }
                        }
                    }
                }
                p.soft {
                    "The outage is the longest interval without a successful operation, from the start of a fault until 5 s after its end. "
                    "In the nodes column, " code { "a | b" } " means that traffic is affected in both directions, and " code { "a > b" }
                    " only from a to b."
                }
            }
        }
    }
}

/// Renders the evidence that a fault took effect or was healed, with a warning if it is unverified.
fn render_fault_evidence(is_verified: bool, evidence: &str) -> Html {
    html! { @if !is_verified { b.open { "Not verified: " } } (evidence) }
}

/// Formats a time in seconds. Runs that end within a second get more decimals.
fn format_seconds(nanoseconds: u64, end: u64) -> String {
    rounded_seconds(nanoseconds, if end < 1_000_000_000 { 4 } else { 1 })
}

/// Renders a table of operation counts and latencies for each phase of the run.
fn render_phase_table(report: &RunReport) -> Html {
    let row = |row: &PhaseOperations| {
        html! {
            tr {
                th scope="row" { (row.phase) }
                td.number { (row.ok) } td.number { (row.fail) } td.number { (row.info) }
                td.number { (format!("{:.0}", row.ok_per_s)) }
                @for ms in [row.p50_ms, row.p99_ms] { td.number { @if row.ok == 0 { "-" } @else { (format!("{ms:.1}")) } } }
            }
        }
    };

    html! {
        @if !report.operations.is_empty() {
            section {
                h2 { "Operations by phase" }
                div.scroll {
                    table.narrow {
                        thead {
                            tr {
                                th { "phase" } th.number { "ok" } th.number { "fail" } th.number { "info" } th.number { "ok/s" }
                                th.number { "p50 (ms)" } th.number { "p99 (ms)" }
                            }
                        }
                        tbody { @for phase in &report.operations { (row(phase)) } }
                    }
                }
                @if report.operations_skipped > 0 {
                    p.soft { "Planned operations skipped because they were overdue: " (report.operations_skipped) }
                }
            }
        }
    }
}

/// Renders the shrunk plan and the command that replays it.
fn render_shrunk_plan(smaller: &SmallerPlan) -> Html {
    html! {
        section {
            h2 { "Shrunk plan that reproduces the failure" }
            (command("smaller", "Replay", &smaller.replay))
            pre { (smaller.text.trim_end()) }
        }
    }
}

/// Embeds the diagram as an image, so that scripts in the SVG cannot run.
fn render_message_diagram(drawing: &Drawing) -> Html {
    html! {
        section {
            h2 { "Message trace" @if drawing.is_of_smaller { " of the shrunk plan" } }
            @if drawing.svg.len() > DIAGRAM_BYTES_MAX {
                p.soft { "The diagram is too large for this page. Open " code { "trace.svg" } " in the run's directory." }
            } @else {
                img #messages src={ "data:image/svg+xml;base64," (BASE64_STANDARD.encode(&drawing.svg)) }
                    alt="Diagram of the messages between clients and nodes around the violation. hearsay trace prints them as text.";
            }
        }
    }
}
