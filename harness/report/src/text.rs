//! Renders the report of a run as text, with the run's description first and the verdict last. A
//! `JudgedVerdict` is a checker's verdict together with the verdict that the campaign expects. The
//! `marks` of a report are the hit counts of its coverage probes.

mod overview;
mod table;

use hearsay_checkers::{Judgement, Verdict};
use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::StepReport;
use hearsay_engine::report::marks::{marks_count, marks_line};
use hearsay_engine::report::{FaultReport, JudgedVerdict, Problem, ProblemKind, Simulation, VersionSpan};
use hearsay_engine::{
    AppliedRule, Coverage, KeyViolation, NodeRoles, Results, RunReport, StalenessMeasurement, describe_opportunities,
    escape_controls, shell_word,
};
use hearsay_support::durations::rounded_seconds;
use hearsay_workloads::Expectation;

use self::table::Table;
use crate::figures::{self, gossip_figures};
use crate::layout::Layout;
use crate::unavailable::unavailable_in_run;
use crate::{staleness, steps};

/// The most characters of unverified evidence that a fault's row shows. The problems have all of
/// it.
const UNVERIFIED_CHARS_MAX: usize = 80;
/// A longer list of a fault's nodes moves to the evidence column, so that it does not widen every
/// row.
const NODES_CHARS_MAX: usize = 24;
/// The limit for a list of nodes with roles. It leaves room for a link between two services.
const LABELED_NODES_CHARS_MAX: usize = 36;

/// The number of operations in a phase of a scenario from which their statistics are worth showing.
const STEP_OPERATIONS_MAX: u64 = 40;

const INTERRUPTED_NOTE: &str = "note: the run was interrupted, so only the operations recorded until then were checked";

pub(crate) const OPPORTUNITIES_HEADING: &str = "Opportunities to fail";

/// Returns the first line of a report: campaign, seed and commit.
pub fn header(campaign: &str, seed: u64, commit: &str) -> String {
    format!("hearsay run {campaign}, seed {seed}, commit {commit}")
}

/// Returns the first line of a simulated run's report.
pub fn simulated_header(campaign: &str, seed: u64, commit: &str) -> String {
    format!("hearsay run {campaign}, simulated, seed {seed}, commit {commit}")
}

/// Renders the complete report as it is stored in `report.txt`, 100 columns wide.
pub fn render(report: &RunReport) -> String {
    Layout::default().run(report, true)
}

/// Returns a single line with a run's verdict, directory and replay command, for `--quiet`.
pub fn verdict_line(report: &RunReport) -> String {
    format!("{}; evidence: {}; replay: {}\n", format_verdict(report), report.directory, report.replay)
}

/// Renders the verdicts of a check, and lists the violating keys if the user asked for them.
pub fn render_judgement(
    title: &str,
    notes: &[String],
    results: &Results,
    keys: Option<&[KeyViolation]>,
    problems: &[Problem],
    outcome: Outcome,
) -> String {
    Layout::terminal().judgement(title, notes, results, keys, problems, outcome)
}

/// Renders verdicts that have no expectations, at the terminal's width. `found` is the worst of
/// them.
pub fn render_verdicts(title: &str, notes: &[String], verdicts: &[Verdict], found: Judgement, exit_code: u8) -> String {
    Layout::terminal().verdicts(title, notes, verdicts, found, exit_code)
}

impl Layout {
    /// Renders a run's report without its heading, which the command line prints before the run.
    /// With `verbose`, the report lists the coverage probes that were not hit.
    pub fn details(self, report: &RunReport, verbose: bool) -> String {
        let mut text = ReportWriter::new(self);
        text.steps(&report.steps);
        text.faults(report);
        text.versions(&report.versions, &report.roles);
        text.operations(report);
        text.results(&report.results(), verbose);
        text.problems(&report.problems, &report.roles);
        text.rules(&report.rules);
        if !report.pending.is_empty() {
            text.add_section("Still pending at the convergence deadline");
            for sentence in &report.pending {
                text.item(sentence);
            }
        }
        text.end_run(report, verbose)
    }

    /// Renders the section on staleness, which is empty if no verdict measured it.
    pub(crate) fn staleness(self, verdicts: &[Verdict]) -> String {
        let mut text = ReportWriter::new(self);
        text.staleness(StalenessMeasurement::of_model(verdicts).filter(|measured| measured.figures.is_ok()), true);
        text.out
    }

    fn run(self, report: &RunReport, verbose: bool) -> String {
        let header = if report.simulation.is_some() { simulated_header } else { header };
        let heading = format!("{}\n{}\n", header(&report.campaign, report.seed, &report.commit), report.about);
        self.wrap(&heading) + &self.details(report, verbose)
    }

    fn judgement(
        self,
        title: &str,
        notes: &[String],
        results: &Results,
        keys: Option<&[KeyViolation]>,
        problems: &[Problem],
        outcome: Outcome,
    ) -> String {
        let mut text = ReportWriter::with_title(self, title, notes);
        text.results(results, true);
        if let Some(keys) = keys {
            text.violating_keys(keys);
        }
        text.problems(problems, &NodeRoles::default());
        text.rules(&results.rules);
        let unavailable = unavailable_in_run(&results.unavailable);
        text.end(&format!("\nverdict: {} (exit code {}){unavailable}", outcome.words(), outcome.exit_code()))
    }

    fn verdicts(self, title: &str, notes: &[String], verdicts: &[Verdict], found: Judgement, exit_code: u8) -> String {
        let mut text = ReportWriter::with_title(self, title, notes);
        let mut table = Table::new(&["model", "verdict"], "evidence");
        for verdict in verdicts {
            table.add_row(vec![verdict.checker.clone(), verdict.judgement.to_string()], vec![evidence(verdict)]);
        }
        text.table("Verdicts", &table);
        for verdict in verdicts {
            match verdict.judgement {
                // The table already shows the explanation of a model that holds.
                Judgement::Holds if verdict.assumptions.is_empty() => {}
                Judgement::Holds => text.explanation(&Verdict { explanation: Vec::new(), ..verdict.clone() }),
                _ => text.explanation(verdict),
            }
        }
        text.staleness(StalenessMeasurement::of_model(verdicts), true);
        text.end(&format!("\nverdict: {found} (exit code {exit_code})"))
    }
}

/// A report that is being written.
struct ReportWriter {
    layout: Layout,
    out: String,
}

impl ReportWriter {
    fn new(layout: Layout) -> ReportWriter {
        ReportWriter { layout, out: String::new() }
    }

    fn with_title(layout: Layout, title: &str, notes: &[String]) -> ReportWriter {
        let mut text = ReportWriter::new(layout);
        text.line(title);
        for note in notes {
            text.line(note);
        }
        text
    }

    fn line(&mut self, line: &str) {
        self.out.push_str(&self.layout.wrap(line));
        self.out.push('\n');
    }

    fn add_section(&mut self, heading: &str) {
        self.line(&format!("\n{heading}"));
    }

    /// Adds an indented entry. Its further lines, such as the end of a log, are indented more.
    fn item(&mut self, item: &str) {
        self.line(&format!("  {}", item.trim_end().replace('\n', "\n    ")));
    }

    fn table(&mut self, heading: &str, table: &Table) {
        self.add_section(heading);
        self.out.push_str(&table.render(self.layout));
    }

    /// Adds the notes of a run, the way to replay it, and its verdict.
    fn end_run(mut self, report: &RunReport, verbose: bool) -> String {
        for note in &report.notes {
            self.add_section(&format!("note: {}", report.roles.label(note)));
        }
        if report.interrupted {
            self.add_section(INTERRUPTED_NOTE);
        }
        self.line("");
        if let Some(line) = if verbose { marks_line(&report.marks) } else { marks_count(&report.marks) } {
            self.line(&line);
        }
        self.end_with_commands(report)
    }

    /// Adds the identity of a simulation, the files and commands for the next step, and the verdict.
    fn end_with_commands(mut self, report: &RunReport) -> String {
        if let Some(Simulation { run_hash, events, virtual_ns }) = &report.simulation {
            self.line(&format!("simulated: {events} events in {} s of virtual time", seconds(*virtual_ns)));
            self.line(&format!("run hash: {run_hash}"));
        }
        let directory = shell_word(report.directory.as_ref());
        let has_exit = report.problems.iter().any(|problem| problem.kind == ProblemKind::NodeDied);
        let mut violated = report.verdicts.iter().filter(|judged| judged.verdict.judgement == Judgement::Violated);
        if report.outcome != Outcome::AsExpected {
            self.line(&format!("page: {}/report.html", report.directory));
        }
        if report.simulation.is_none() && report.outcome != Outcome::AsExpected {
            let option = if has_exit || violated.clone().next().is_some() { " --violation" } else { "" };
            self.line(&format!("logs: hearsay logs {directory}{option}"));
        }
        if has_exit || violated.any(|judged| judged.outcome != Outcome::AsExpected) {
            self.line(&format!("shrink: hearsay shrink {directory}"));
        }
        self.line(&format!("evidence: {}", report.directory));
        self.line(&format!("replay: {}", report.replay));
        self.end(&format_verdict(report))
    }

    /// Adds the verdict. It is never wrapped, because scripts read it as the last line.
    fn end(self, verdict: &str) -> String {
        format!("{}{verdict}\n", self.out)
    }

    /// Adds a table of keys for each violated model.
    fn violating_keys(&mut self, keys: &[KeyViolation]) {
        if keys.is_empty() {
            self.add_section("No violation concerns particular keys.");
        }
        for keys in keys.chunk_by(|one, next| one.model == next.model) {
            let mut table = Table::new(&["key", "kind"], "explanation");
            for violation in keys {
                let cells = vec![escape_controls(&violation.key), violation.kinds.first().cloned().unwrap_or_default()];
                table.add_row(cells, violation.explanation.clone());
            }
            let together = if keys[0].alone { "" } else { " together, in its clearest violation" };
            self.table(&format!("Keys that violate {}{together} ({})", keys[0].model, keys.len()), &table);
        }
    }

    /// Adds the table of the steps of a scenario.
    fn steps(&mut self, reports: &[StepReport]) {
        if reports.is_empty() {
            return;
        }
        let (shown, omission) = steps::shown(reports);
        let mut table = Table::new(&["", "line", "time (s)"], "step -> result");
        for step in shown {
            let parts = [escape_controls(&step.step), steps::result(step)];
            let text = if parts[1].is_empty() { parts[0].clone() } else { parts.join(" -> ") };
            table.add_row(vec![step.number.to_string(), steps::line(step), steps::start(step)], vec![text]);
        }
        self.table("Steps", &table);
        if let Some(sentence) = &omission {
            self.item(sentence);
        }
    }

    /// Adds the table of faults, with their times and evidence.
    fn faults(&mut self, RunReport { faults, recoveries, roles, .. }: &RunReport) {
        if faults.is_empty() {
            return;
        }
        let chars_max = if roles.is_empty() { NODES_CHARS_MAX } else { LABELED_NODES_CHARS_MAX };
        let mut table = Table::new(&["", "fault", "nodes", "time (s)"], "evidence");
        for fault in faults {
            let mut nodes = roles.label(&fault.nodes);
            let mut evidence = fault_evidence(fault);
            evidence.extend(recoveries.iter().find(|it| it.fault == fault.id).map(|it| format!("recovery: {it}")));
            if nodes.chars().count() > chars_max {
                evidence.insert(0, format!("nodes: {nodes}"));
                nodes = "(see evidence)".to_owned();
            }
            table.add_row(vec![fault.id.clone(), fault.name.clone(), nodes, fault_window(fault)], evidence);
        }
        self.table("Faults", &table);
    }

    /// Adds the table of the versions that each node ran.
    fn versions(&mut self, versions: &[VersionSpan], roles: &NodeRoles) {
        if versions.is_empty() {
            return;
        }
        let mut table = Table::new(&["node", "time (s)"], "version");
        for span in versions {
            // A node's upgraded version follows its original version.
            let node = if span.upgraded { String::new() } else { roles.label(&span.node) };
            table.add_row(
                vec![node, format!("{}-{}", seconds(span.from), seconds(span.to))],
                vec![span.version.clone()],
            );
        }
        self.table("Versions", &table);
    }

    /// Adds the table of operation counts and latencies per phase.
    fn operations(&mut self, report: &RunReport) {
        // The table of steps already shows the few operations of a scenario.
        let has_only_steps =
            !report.steps.is_empty() && report.operations.iter().all(|row| row.ok <= STEP_OPERATIONS_MAX);
        if report.operations.is_empty() || has_only_steps {
            return;
        }
        let mut table = Table::new(&["phase", "ok", "fail", "info", "ok/s", "p50", "p99"], "");
        for row in &report.operations {
            let cells = vec![
                row.phase.clone(),
                row.ok.to_string(),
                row.fail.to_string(),
                row.info.to_string(),
                format!("{:.0}", row.ok_per_s),
                format!("{:.1} ms", row.p50_ms),
                format!("{:.1} ms", row.p99_ms),
            ];
            table.add_row(cells, Vec::new());
        }
        table.align_numbers();
        self.table("Operations", &table);
        let prevented = report.operations_prevented.total;
        if prevented > 0 {
            self.item(&format!("planned operations that an outage prevented: {prevented}"));
        }
        if let skipped @ 1.. = report.operations_skipped.saturating_sub(prevented) {
            let other = if prevented > 0 { "other " } else { "" };
            self.item(&format!("{other}planned operations skipped because they were overdue: {skipped}"));
        }
        if report.operations_remaining > 0 {
            self.item(&format!(
                "planned operations not started before the load ended: {}",
                report.operations_remaining
            ));
        }
    }

    /// Adds the measurements of the gossip checkers, if the run has any.
    fn gossip(&mut self, verdicts: &[JudgedVerdict]) {
        let figures = gossip_figures(verdicts);
        if !figures.is_empty() {
            self.add_section(figures::HEADING);
            for (name, value) in &figures {
                self.item(&format!("{name}: {value}"));
            }
        }
    }

    /// Adds the figures of staleness. The curves are omitted if every read was fresh.
    fn staleness(&mut self, measurement: Option<StalenessMeasurement>, with_curves: bool) {
        let Some(measurement) = measurement else { return };
        self.add_section(staleness::HEADING);
        for (name, value) in &staleness::summary(&measurement) {
            self.item(&format!("{name}: {value}"));
        }

        if let Some(figures) =
            measurement.figures.ok().filter(|it| with_curves && it.reads().fresh < it.reads().total())
        {
            let (headings, rows) = staleness::curve_table(&figures);
            let mut table = Table::new(&headings.iter().map(String::as_str).collect::<Vec<_>>(), "");
            for row in rows {
                table.add_row(row, Vec::new());
            }
            self.line("");
            self.out.push_str(&table.render(self.layout));
        }
    }

    /// Adds the table of verdicts, followed by the explanations that do not fit in it.
    fn add_verdict_table(&mut self, verdicts: &[JudgedVerdict]) {
        if verdicts.is_empty() {
            return;
        }
        let mut table = Table::new(&["model", "expected", "found"], "evidence");
        for judged in verdicts {
            let verdict = &judged.verdict;
            let cells = vec![
                verdict.checker.clone(),
                expectation_label(judged.expectation).to_owned(),
                verdict.judgement.to_string(),
            ];
            table.add_row(cells, vec![format!("{}{}", attention_prefix(judged), evidence(verdict))]);
        }
        self.table("Verdicts", &table);
        for judged in verdicts.iter().filter(|judged| needs_explanation(judged)) {
            self.explanation(&judged.verdict);
        }
    }

    fn results(&mut self, results: &Results, with_curves: bool) {
        self.gossip(&results.verdicts);
        self.staleness(results.any_staleness(), with_curves);
        self.add_verdict_table(&results.verdicts);
        self.opportunities(&results.coverage);
        self.gaps(&results.coverage);
        if !results.unavailable.kinds.is_empty() {
            self.add_section(crate::unavailable::HEADING);
            for sentence in crate::unavailable::sentences(&results.unavailable) {
                self.item(sentence);
            }
        }
    }

    fn opportunities(&mut self, coverage: &Coverage) {
        let counted = Vec::from_iter(coverage.models.iter().filter(|covered| !covered.opportunities.is_empty()));
        if !counted.is_empty() {
            self.add_section(OPPORTUNITIES_HEADING);
            for it in &counted {
                self.item(&format!("{}: {}", it.model, describe_opportunities(&it.opportunities)));
            }
        }
    }

    fn gaps(&mut self, coverage: &Coverage) {
        for (title, gap) in coverage.gaps() {
            self.add_section(&format!("Not tested: {title}. {}", gap.explanation));
        }
    }

    fn problems(&mut self, problems: &[Problem], roles: &NodeRoles) {
        if !problems.is_empty() {
            self.add_section("Problems");
            for problem in problems {
                self.item(&roles.label(&problem.message));
            }
        }
    }

    fn rules(&mut self, rules: &[AppliedRule]) {
        if !rules.is_empty() {
            self.add_section("Rules that applied (see docs/reference/rules.md)");
            for rule in rules {
                self.item(&rule.to_string());
            }
        }
    }

    fn explanation(&mut self, verdict: &Verdict) {
        self.add_section(&format!("{}: {}", verdict.checker, verdict.judgement));
        for sentence in &verdict.explanation {
            self.item(sentence);
        }
        if explains_one_of_many(verdict) {
            self.item(&format!("(This is the clearest of {} violations.)", verdict.violations));
        }
        for assumption in &verdict.assumptions {
            self.item(&format!("assumed: {assumption}"));
        }
    }
}

fn format_verdict(report: &RunReport) -> String {
    let planted = report.planted.as_ref().map_or(String::new(), |bug| format!(", with the planted bug {bug}"));
    let unavailable = unavailable_in_run(&report.unavailable);
    format!("verdict: {} (exit code {}){planted}{unavailable}", report.outcome.words(), report.exit_code)
}

/// Returns the evidence that a fault took effect (`bit`) and, if it was injected, that it was
/// healed. `left_out` means that the fault was skipped.
fn fault_evidence(fault: &FaultReport) -> Vec<String> {
    let labeled =
        |label: &str, is_verified: bool, evidence: &str| match evidence.char_indices().nth(UNVERIFIED_CHARS_MAX) {
            _ if is_verified => format!("{label}: {evidence}"),
            Some((end, _)) => format!("{label}: NOT VERIFIED: {}...", &evidence[..end]),
            None => format!("{label}: NOT VERIFIED: {evidence}"),
        };
    let effect =
        if fault.left_out { fault.bit_evidence.clone() } else { labeled("effect", fault.bit, &fault.bit_evidence) };
    let healed = fault.from.map(|_| labeled("healed", fault.healed, &fault.heal_evidence));
    [effect].into_iter().chain(healed).collect()
}

fn fault_window(fault: &FaultReport) -> String {
    match (fault.from, fault.to) {
        (Some(from), Some(to)) => format!("{}-{}", seconds(from), seconds(to)),
        (Some(from), None) => format!("{}-", seconds(from)),
        (None, _) => "never".to_owned(),
    }
}

fn seconds(nanoseconds: u64) -> String {
    rounded_seconds(nanoseconds, 1)
}

fn expectation_label(expectation: Expectation) -> &'static str {
    match expectation {
        Expectation::Holds => "holds",
        Expectation::Violated => "violated",
        Expectation::Any => "any",
    }
}

/// Returns the prefix that draws attention to a verdict that fails the run.
fn attention_prefix(judged: &JudgedVerdict) -> &'static str {
    match (judged.expectation, judged.outcome) {
        (Expectation::Any, _) | (_, Outcome::AsExpected) => "",
        (_, Outcome::Unknown) => "UNKNOWN: ",
        _ => "NOT AS EXPECTED: ",
    }
}

/// Every verdict is explained, except a `holds` that meets its expectation.
fn needs_explanation(judged: &JudgedVerdict) -> bool {
    judged.verdict.judgement != Judgement::Holds || judged.outcome != Outcome::AsExpected
}

/// Returns the summary of a verdict for its table row. Violations are explained below the table.
fn evidence(verdict: &Verdict) -> String {
    match (verdict.judgement, verdict.violations) {
        (Judgement::Violated, 1) => "1 violation, see below".to_owned(),
        (Judgement::Violated, many) => format!("{many} violations, see below"),
        (Judgement::Unknown, _) => "see below".to_owned(),
        (Judgement::Holds, _) => verdict.explanation.first().cloned().unwrap_or_default(),
    }
}

/// Returns whether an explanation shows one of several violations. The explanation of `preload` counts all of them.
pub(crate) fn explains_one_of_many(verdict: &Verdict) -> bool {
    verdict.violations > 1 && verdict.checker != "preload"
}

#[cfg(test)]
mod tests;
