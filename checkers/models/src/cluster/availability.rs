//! Checks availability: the success rate by phase, node and function, and the longest outage, as
//! Jepsen's `stats` and `perf` report them.
//!
//! An operation belongs to the phase in which it began. An outage lasts from the first invocation
//! after a success until the next success, so idle clients cause no outage. The limits are in
//! `AvailabilityBounds`. A phase with too few operations is skipped, and the verdict is
//! unknown if every phase is skipped.

use std::collections::BTreeMap;

use crate::checker::case::{Case, Phase};
use crate::checker::{Checker, Domain, Properties, TimeOrder, Timing};
use crate::verdict::kind::Kind;
use crate::verdict::options::CheckOptions;
use crate::verdict::reason::Reason;
use crate::verdict::{Judgement, Verdict};
use hearsay_history::event::Outcome;
use hearsay_history::util::text::{self, counted};

/// The `availability` model.
pub(crate) const CHECKER: Checker = Checker {
    name: "availability",
    meaning: "The share of successful operations meets a minimum in each phase (by default 99% in phases without \
        faults, and no minimum during faults), and no outage exceeds `outage_ms_max`, if that is set.",
    source: "Kingsbury, Jepsen: checker/stats and checker/perf",
    domain: Domain::Run,
    order: TimeOrder::Any,
    properties: Properties { timing: Timing::Rate, checks_values: false, ..Properties::DEFAULT },
    check: |_, context| check(context.run, context.options, &[]),
};

/// The phases in which no fault is active.
const FAULT_FREE_PHASES: [&str; 3] = ["warmup", "healed", "final-reads"];

/// Computes the statistics, records them as evidence, and compares them with the limits. `prevented` has
/// the planned times of the operations that never started because of an outage. They count as failures.
pub fn check(case: &Case, options: &CheckOptions, prevented: &[u64]) -> Verdict {
    let bounds = &options.availability;
    let mut verdict = Verdict::new(CHECKER.name);
    let operations = &collect_operations(case);
    let mut total = Stats::default();
    let mut by_phase: BTreeMap<&str, Stats> = BTreeMap::new();
    let mut by_node_or_function: BTreeMap<(&str, &str), Stats> = BTreeMap::new();
    for operation in operations {
        total.add(operation);
        if let Some(phase) = phase_of(&case.phases, operation.invoked) {
            by_phase.entry(&phase.name).or_default().add(operation);
        }
        if let Some(node) = operation.node {
            by_node_or_function.entry(("node", node)).or_default().add(operation);
        }
        by_node_or_function.entry(("function", operation.f)).or_default().add(operation);
    }
    for phase in prevented.iter().filter_map(|time| phase_of(&case.phases, *time)) {
        total.prevented += 1;
        by_phase.entry(&phase.name).or_default().prevented += 1;
    }
    total.record_evidence(&mut verdict, "all");
    for (phase, share) in &mut by_phase {
        share.record_evidence(&mut verdict, &format!("phase.{phase}"));
    }
    for ((dimension, name), share) in &mut by_node_or_function {
        share.record_evidence(&mut verdict, &format!("{dimension}.{name}"));
    }
    let outage = longest_outage(case, operations);
    if let Some((_, length)) = outage {
        verdict.measure("longest_outage_ms", length as f64 / 1e6);
    }

    let none = Stats::default();
    let mut checked = 0;
    let mut undecided = None;
    let mut violations = Vec::new();
    let mut summary = Vec::new();
    // Tables show only the first sentence, which should cover the run and not just the warm-up.
    if by_phase.len() != 1 && !operations.is_empty() {
        summary.push(format!("Overall: {}.", total.describe()));
    }
    let mut phase_names: Vec<&str> = case.phases.iter().map(|phase| phase.name.as_str()).collect();
    phase_names.dedup();
    for name in phase_names {
        let share = by_phase.get(name).unwrap_or(&none);
        summary.extend((share.total_count() > 0).then(|| format!("Phase {name}: {}.", share.describe())));
        let is_fault_free = FAULT_FREE_PHASES.contains(&name);
        let minimum = if is_fault_free { Some(bounds.success_share_calm_min) } else { bounds.success_share_faults_min };
        let is_small = share.total_count() < bounds.operations_min;
        if is_small && (is_fault_free || case.faults.is_empty()) {
            continue;
        }
        let Some(minimum) = minimum else { continue };

        // A small phase is a violation only if enough further operations could not have saved it.
        let missing = bounds.operations_min.saturating_sub(share.total_count());
        if (((share.ok + missing) as f64) / ((share.total_count() + missing) as f64)) < minimum {
            violations.push(format!("The success rate in phase {name} is below the required {}.", percent(minimum)));
            verdict.found(Kind::LowSuccess, 1);
        } else if is_small && (share.total_count() == 0 || share.share() < minimum) {
            undecided = Some(name);
        }
        checked += u64::from(!is_small || !violations.is_empty());
    }
    if let Some((from, length)) = outage {
        let text = format!("{} ms, starting at {}", length / 1_000_000, text::format_seconds(from));
        summary.push(format!("The longest outage (time without a successful operation) lasted {text}."));
        if let Some(maximum) = bounds.outage_ms_max
            && total.total_count() >= bounds.operations_min
        {
            checked += 1;
            if length > maximum.saturating_mul(1_000_000) {
                violations.push(format!("The longest outage exceeds the limit of {maximum} ms."));
                verdict.found(Kind::Outage, 1);
            }
        }
    }
    verdict.violations = violations.len() as u64;
    verdict.judgement = if violations.is_empty() { Judgement::Holds } else { Judgement::Violated };
    verdict.explanation = summary;
    verdict.explanation.extend(violations);
    if checked == 0 {
        let minimum = counted(bounds.operations_min, "operation");
        let message = format!(
            "There are too few operations to check availability: no phase with a required success rate has at \
             least {minimum}."
        );
        return verdict.unknown(Reason::TooLittle, message);
    }
    if verdict.violations == 0
        && let Some(name) = undecided
    {
        let minimum = counted(bounds.operations_min, "operation");
        let message =
            format!("Phase {name} has not shown its required success rate, because it has fewer than {minimum}.");
        return verdict.unknown(Reason::TooLittle, message);
    }
    verdict
}

/// An operation on any data type. Times are in nanoseconds.
struct Operation<'c> {
    /// The operation's name, such as `read`.
    f: &'c str,
    node: Option<&'c str>,
    invoked: u64,
    /// The completion time, if the operation succeeded.
    acknowledged: Option<u64>,
    completed: Option<u64>,
    outcome: Outcome,
}

/// Returns the register operations of the case, or its recorded operations if it has none.
fn collect_operations(case: &Case) -> Vec<Operation<'_>> {
    let registers = case.history.operations.iter().map(|op| Operation {
        f: op.f.as_str(),
        node: op.node.as_deref(),
        invoked: op.invoked,
        acknowledged: op.acknowledged(),
        completed: op.completed,
        outcome: op.outcome,
    });
    let recording = if case.history.operations.is_empty() { case.recording.as_ref() } else { None };
    let recorded = recording.and_then(|recording| recording.operations().ok()).unwrap_or_default().all;
    let recorded = recorded.into_iter().map(|op| Operation {
        f: op.f(),
        node: op.invocation.node.as_deref(),
        invoked: op.invoked_at().unwrap_or(0),
        acknowledged: if op.is_ok() { op.ended_at() } else { None },
        completed: op.ended_at(),
        outcome: op.outcome,
    });
    registers.chain(recorded).collect()
}

fn phase_of(phases: &[Phase], time: u64) -> Option<&Phase> {
    phases.iter().find(|phase| phase.from <= time && time < phase.to)
}

/// Returns the start and length of the longest outage, in nanoseconds. Final reads are excluded
/// because they follow a pause.
fn longest_outage(case: &Case, operations: &[Operation<'_>]) -> Option<(u64, u64)> {
    let load_end = case.phases.iter().find(|phase| phase.name == "final-reads").map_or(u64::MAX, |phase| phase.from);
    let load: Vec<&Operation<'_>> = operations.iter().filter(|op| op.invoked < load_end).collect();
    let mut begun: Vec<u64> = load.iter().map(|operation| operation.invoked).collect();
    begun.sort_unstable();
    let mut successes: Vec<u64> = load.iter().filter_map(|operation| operation.acknowledged).collect();
    successes.sort_unstable();
    let completions = load.iter().filter_map(|operation| operation.completed);
    let end = completions.chain(begun.last().copied()).max()?;
    let mut longest = None;
    let mut since = 0;
    let mut next_begun = 0;
    for success in successes.into_iter().chain([end]) {
        while begun.get(next_begun).is_some_and(|begun| *begun < since) {
            next_begun += 1;
        }
        if let Some(first) = begun.get(next_begun)
            && *first < success
            && longest.is_none_or(|(_, length)| success - first > length)
        {
            longest = Some((*first, success - first));
        }
        since = success;
    }
    longest
}

/// Outcome counts and latencies for a group of operations.
#[derive(Debug, Default)]
struct Stats {
    ok: u64,
    fail: u64,
    info: u64,
    prevented: u64,
    /// The latencies of successful operations, in nanoseconds.
    latencies: Vec<u64>,
}

impl Stats {
    fn add(&mut self, operation: &Operation<'_>) {
        match operation.outcome {
            Outcome::Ok => self.ok += 1,
            Outcome::Fail => self.fail += 1,
            Outcome::Info => self.info += 1,
        }
        self.latencies.extend(operation.acknowledged.map(|end| end - operation.invoked));
    }

    fn total_count(&self) -> u64 {
        self.ok + self.fail + self.info + self.prevented
    }

    fn share(&self) -> f64 {
        self.ok as f64 / self.total_count() as f64
    }

    /// Returns a percentile by the nearest-rank method. The latencies must be sorted.
    fn percentile_ms(&self, percent: usize) -> Option<f64> {
        let rank = (self.latencies.len() * percent).div_ceil(100).max(1);
        self.latencies.get(rank - 1).map(|latency| *latency as f64 / 1e6)
    }

    fn describe(&self) -> String {
        let prevented = match self.prevented {
            0 => String::new(),
            count => format!(", and an outage prevented {count} from starting"),
        };
        let successes = format!(
            "{} of {} succeeded ({}){prevented}",
            self.ok,
            counted(self.total_count(), "operation"),
            percent(self.share())
        );
        match (self.percentile_ms(50), self.percentile_ms(99)) {
            (Some(p50), Some(p99)) => format!("{successes}, latency p50 {p50:.1} ms, p99 {p99:.1} ms"),
            _ => successes,
        }
    }

    /// Sorts the latencies and records the statistics as evidence.
    fn record_evidence(&mut self, verdict: &mut Verdict, name: &str) {
        self.latencies.sort_unstable();
        verdict.count(format!("{name}.ok"), self.ok);
        verdict.count(format!("{name}.fail"), self.fail);
        verdict.count(format!("{name}.info"), self.info);
        if self.prevented > 0 {
            verdict.count(format!("{name}.prevented"), self.prevented);
        }
        if self.total_count() > 0 {
            verdict.measure(format!("{name}.success_share"), self.share());
        }
        for percent in [50, 99] {
            if let Some(latency) = self.percentile_ms(percent) {
                verdict.measure(format!("{name}.p{percent}_ms"), latency);
            }
        }
    }
}

/// Formats a percentage. It rounds down so that a rate below a limit never appears to meet it.
fn percent(share: f64) -> String {
    let tenths = (share * 1_000.0 + 1e-9).floor();
    format!("{}%", tenths / 10.0)
}
