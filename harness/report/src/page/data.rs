//! The JSON data for the page's script. Operations are stored in columns, because objects would
//! take three times the space.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{Judgement, Outcome as OperationOutcome, Phase, Verdict};
use hearsay_workloads::Expectation;
use serde::Serialize;

use super::arrows::{Arrow, arrows};
use super::series::{Chart, Samples, Series};
use super::types::Page;
use super::{PageOperation, resources};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{FaultReport, JudgedVerdict};
use hearsay_engine::{Curve, RunReport};

/// The maximum number of operations on a page. For a longer history, the page keeps the operations
/// around violations, then unsuccessful operations, then an even sample of the rest.
pub const OPERATIONS_MAX: usize = 100_000;
/// The number of operations kept before and after each operation that a verdict names.
const NEIGHBORS: usize = 1_000;
/// The maximum total length of all keys, values and errors on a page.
const TEXT_MAX: usize = 1_500_000;
/// The possible length limits for a single text. The largest that satisfies `TEXT_MAX` is used.
const LENGTHS: [usize; 5] = [2_000, 400, 80, 30, 12];

/// Everything that the script needs to draw the timeline and the plots.
#[derive(Debug, Serialize)]
pub(super) struct Data<'a> {
    /// When the run ended, nanoseconds.
    pub(super) end: u64,
    /// The name of each row of the timeline. There is one row per client.
    lanes: Vec<String>,
    /// The distinct function names. `Columns` refers to this list and the next three by index.
    functions: Vec<&'a str>,
    keys: Vec<String>,
    nodes: Vec<&'a str>,
    errors: Vec<String>,
    operations: Columns,
    phases: &'a [Phase],
    faults: &'a [FaultReport],
    pub(super) findings: Vec<Finding<'a>>,
    pub(super) series: Series,
    pub(super) samples: Samples,
    /// The number of operations omitted from the page.
    #[serde(skip)]
    pub(super) left_out: usize,
}

/// One value per operation in each column. `invoked` and `index` are delta-encoded.
#[derive(Debug, Default, Serialize)]
struct Columns {
    index: Vec<i64>,
    process: Vec<u64>,
    lane: Vec<usize>,
    f: Vec<usize>,
    key: Vec<usize>,
    value: Vec<Option<String>>,
    invoked: Vec<u64>,
    /// The duration in nanoseconds, or `None` if the operation never completed.
    took: Vec<Option<u64>>,
    /// One letter per operation: `o` (ok), `f` (fail) or `i` (info).
    outcome: String,
    node: Vec<Option<usize>>,
    /// Errors by operation position. This is a map because few operations have one.
    error: BTreeMap<usize, usize>,
}

/// A violation on the timeline.
#[derive(Debug, Serialize)]
pub(super) struct Finding<'a> {
    pub(super) checker: &'a str,
    /// Whether the campaign allows the violation. The timeline then does not open on it.
    allowed: bool,
    /// The positions of the operations that the verdict names.
    named: Vec<usize>,
    /// The positions of other operations that the arrows need.
    added: Vec<usize>,
    pub(super) arrows: Vec<Arrow>,
    /// The times at which the state was last right and first wrong, if they are known.
    #[serde(skip_serializing_if = "Option::is_none")]
    onset: Option<[u64; 2]>,
}

impl<'a> Data<'a> {
    /// Builds the data of a page within its size limits.
    pub(super) fn of(page: &Page<'a>) -> Data<'a> {
        let all = page.operations;
        let report = page.report;
        let times = all.iter().map(|operation| operation.ended.unwrap_or(operation.invoked));
        let others =
            report.phases.iter().map(|phase| phase.to).chain(report.faults.iter().filter_map(|fault| fault.to));
        let end = times.chain(others).chain(page.samples.iter().map(|sample| sample.time)).max().unwrap_or(0);

        let mut findings = findings(page);
        let required = findings.iter().flat_map(|finding| finding.named.iter().chain(&finding.added)).copied();
        let included = select_operations(all, &required.collect());
        let position = |old: &usize| included.binary_search(old).expect("operations named by a verdict are included");
        for finding in &mut findings {
            finding.named = finding.named.iter().map(position).collect();
            finding.added = finding.added.iter().map(position).collect();
            for arrow in &mut finding.arrows {
                arrow.from = position(&arrow.from);
                arrow.to = position(&arrow.to);
            }
        }
        let mut data = Data {
            end,
            lanes: Vec::new(),
            functions: Vec::new(),
            keys: Vec::new(),
            nodes: Vec::new(),
            errors: Vec::new(),
            operations: Columns::default(),
            phases: &report.phases,
            faults: &report.faults,
            findings,
            series: Series::of(all, end),
            samples: Samples::of(page.samples),
            left_out: all.len() - included.len(),
        };
        data.samples.charts.extend(resources::charts(page.resources, end));
        data.fill_columns(page.slots, &included.iter().map(|&position| &all[position]).collect::<Vec<_>>());
        data
    }

    /// Adds a chart for each curve, before the charts of the nodes' metrics.
    pub(super) fn add_curves(&mut self, curves: &[Curve]) {
        let chart = |curve: &Curve| {
            let (times, values) = curve.points.iter().map(|&(time, value)| (time, Some(value))).unzip();
            Chart {
                name: curve.name,
                unit: "",
                times: Some(times),
                lines: vec![(String::new(), values)],
                is_per_node: false,
            }
        };
        self.samples.charts.splice(..0, curves.iter().map(chart));
        self.end = curves.iter().flat_map(|curve| &curve.points).map(|(time, _)| *time).fold(self.end, u64::max);
    }

    /// Encodes the operations as columns. A process belongs to the client `process % slots`.
    fn fill_columns(&mut self, slots: Option<u64>, operations: &[&'a PageOperation]) {
        let clip = LengthLimit::for_operations(operations);
        let slot_of = |process: u64| slots.filter(|slots| *slots > 0).map_or(process, |slots| process % slots);
        let slots_used: BTreeSet<u64> = operations.iter().map(|operation| slot_of(operation.process)).collect();
        let lanes: BTreeMap<u64, usize> = slots_used.into_iter().zip(0..).collect();
        self.lanes = lanes.keys().map(|slot| format!("c{slot}")).collect();

        let (mut functions, mut keys, mut nodes, mut errors) =
            <(Interner<'a>, Interner<'a>, Interner<'a>, Interner<'a>)>::default();
        let mut index = 0;
        let mut invoked = 0;
        let columns = &mut self.operations;
        for (position, operation) in operations.iter().enumerate() {
            columns.index.push(operation.index.wrapping_sub(index).cast_signed());
            columns.invoked.push(operation.invoked - invoked);
            index = operation.index;
            invoked = operation.invoked;
            columns.process.push(operation.process);
            columns.lane.push(lanes[&slot_of(operation.process)]);
            columns.f.push(functions.position(&operation.f));
            columns.key.push(keys.position(&operation.key));
            columns.value.push(operation.value.as_deref().map(|value| clip.truncate(value)));
            columns.took.push(operation.ended.map(|ended| ended.saturating_sub(operation.invoked)));
            columns.outcome.push(match operation.outcome {
                OperationOutcome::Ok => 'o',
                OperationOutcome::Fail => 'f',
                OperationOutcome::Info => 'i',
            });
            columns.node.push(operation.node.as_deref().map(|node| nodes.position(node)));
            if let Some(error) = &operation.error {
                columns.error.insert(position, errors.position(error));
            }
        }

        self.functions = functions.texts;
        self.nodes = nodes.texts;
        self.keys = keys.texts.into_iter().map(|text| clip.truncate(text)).collect();
        self.errors = errors.texts.into_iter().map(|text| clip.truncate(text)).collect();
    }

    /// Serializes the data for a `<script>` element. `<` is escaped, so it cannot close the element
    /// or start a comment.
    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("numbers and texts always serialize").replace('<', "\\u003c")
    }

    /// Returns the index and the arrows of a checker's violation.
    pub(super) fn arrows_of(&self, checker: &str) -> Option<(usize, &[Arrow])> {
        let number = self.findings.iter().position(|finding| finding.checker == checker)?;
        Some((number, &self.findings[number].arrows))
    }
}

/// A string interning table.
#[derive(Default)]
struct Interner<'a> {
    numbers: BTreeMap<&'a str, usize>,
    texts: Vec<&'a str>,
}

impl<'a> Interner<'a> {
    /// Returns the index of `text`, which is added if it is new.
    fn position(&mut self, text: &'a str) -> usize {
        *self.numbers.entry(text).or_insert_with(|| {
            self.texts.push(text);
            self.texts.len() - 1
        })
    }
}

/// The maximum displayed length of a text.
struct LengthLimit(usize);

impl LengthLimit {
    /// Returns the largest limit with which all texts of the operations fit in `TEXT_MAX`.
    fn for_operations(operations: &[&PageOperation]) -> LengthLimit {
        let fits = |limit: &usize| {
            let length = |text: &Option<String>| text.as_ref().map_or(0, |text| text.len().min(*limit));
            let all = operations
                .iter()
                .map(|operation| operation.key.len().min(*limit) + length(&operation.value) + length(&operation.error));
            all.sum::<usize>() <= TEXT_MAX
        };
        LengthLimit(LENGTHS.into_iter().find(fits).unwrap_or(LENGTHS[LENGTHS.len() - 1]))
    }

    fn truncate(&self, text: &str) -> String {
        if text.len() <= self.0 {
            return text.to_owned();
        }
        match text.char_indices().nth(self.0) {
            None => text.to_owned(),
            Some((end, _)) => format!("{}… ({} characters)", &text[..end], text.chars().count()),
        }
    }
}

/// Returns the violated verdicts: unexpected ones first, then expected ones, then those whose
/// expectation is `any`.
pub fn violations(verdicts: &[JudgedVerdict]) -> impl Iterator<Item = &Verdict> {
    let mut judged: Vec<&JudgedVerdict> = verdicts.iter().collect();
    judged.retain(|judged| judged.verdict.judgement == Judgement::Violated);
    judged.sort_by_key(|judged| (judged.outcome == Outcome::AsExpected, judged.expectation == Expectation::Any));
    judged.into_iter().map(|judged| &judged.verdict)
}

/// Whether the run passed and the checker's expectation is `any`. The page does not highlight such
/// a violation.
pub fn is_allowed(report: &RunReport, verdict: &Verdict) -> bool {
    let expects_any =
        |judged: &JudgedVerdict| judged.verdict.checker == verdict.checker && judged.expectation == Expectation::Any;
    report.outcome == Outcome::AsExpected && report.verdicts.iter().any(expects_any)
}

/// Returns the violations that name operations, each with its ordering arrows.
fn findings<'a>(page: &Page<'a>) -> Vec<Finding<'a>> {
    let mut findings = Vec::new();
    for verdict in violations(&page.report.verdicts) {
        let indexes: BTreeSet<u64> = verdict.operations.iter().map(|index| index.0).collect();
        let is_named = |position: &usize| indexes.contains(&page.operations[*position].index);
        let named: Vec<usize> = (0..page.operations.len()).filter(is_named).collect();
        if !named.is_empty() {
            let (arrows, added) = arrows(page.operations, &named, verdict);
            findings.push(Finding {
                checker: &verdict.checker,
                allowed: is_allowed(page.report, verdict),
                named,
                added,
                arrows,
                onset: page.report.onset_of(&verdict.checker).filter(|it| it.node.is_some()).map(|it| [it.from, it.to]),
            });
        }
    }
    findings
}

/// Returns the sorted positions of the operations that the page includes.
fn select_operations(operations: &[PageOperation], required: &BTreeSet<usize>) -> Vec<usize> {
    if operations.len() <= OPERATIONS_MAX {
        return (0..operations.len()).collect();
    }
    let mut included: BTreeSet<usize> = required.clone();
    for position in required {
        let around = position.saturating_sub(NEIGHBORS)..(position + NEIGHBORS).min(operations.len());
        included.extend(around);
        if included.len() > OPERATIONS_MAX / 2 {
            break;
        }
    }
    let mut add_even_sample = |wanted: &dyn Fn(&PageOperation) -> bool, capacity: usize| {
        let others: Vec<usize> = (0..operations.len())
            .filter(|position| wanted(&operations[*position]) && !included.contains(position))
            .collect();
        let capacity = capacity.saturating_sub(included.len()).min(others.len());
        included.extend((0..capacity).map(|at| others[at * others.len() / capacity]));
    };
    add_even_sample(&|operation| operation.outcome != OperationOutcome::Ok, OPERATIONS_MAX * 3 / 4);
    add_even_sample(&|operation| operation.outcome == OperationOutcome::Ok, OPERATIONS_MAX);
    included.into_iter().collect()
}
