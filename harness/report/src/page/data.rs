//! What the page's script draws, as JSON: operations in columns, as 50,000 objects would take three times the room.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_checkers::{Judgement, Outcome as OperationOutcome, Phase, Verdict};
use hearsay_workloads::Expectation;
use serde::Serialize;

use super::arrows::{Arrow, arrows};
use super::series::{Samples, Series};
use super::{Page, PageOperation};
use hearsay_engine::exit::Outcome;
use hearsay_engine::report::{FaultReport, JudgedVerdict, RunReport};

/// Operations that a page holds at most. Of a longer history it keeps what is around its violations, then what did not succeed, then
/// evenly thinned out what did.
pub const OPERATIONS_MAX: usize = 100_000;
/// Operations before and after each that a verdict names, which are always kept.
const NEIGHBOURS: usize = 1_000;
/// Characters of all keys, values and errors of a page.
const TEXT_MAX: usize = 1_500_000;
/// How long a single text may be: the first of these with which all fit.
const LENGTHS: [usize; 5] = [2_000, 400, 80, 30, 12];

#[derive(Debug, Serialize)]
pub(super) struct Data<'a> {
    /// When the run ended, nanoseconds.
    pub(super) end: u64,
    /// Name of each lane of the timeline.
    lanes: Vec<String>,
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
    /// Operations that are not here.
    #[serde(skip)]
    pub(super) left_out: usize,
}

/// A value each for every operation. Times and indexes are the difference to the operation before.
#[derive(Debug, Default, Serialize)]
struct Columns {
    index: Vec<i64>,
    process: Vec<u64>,
    lane: Vec<usize>,
    f: Vec<usize>,
    key: Vec<usize>,
    value: Vec<Option<String>>,
    invoked: Vec<u64>,
    /// Nanoseconds that it took; `None`: it never ended.
    took: Vec<Option<u64>>,
    /// A letter each: `o`, `f`, `i`.
    outcome: String,
    node: Vec<Option<usize>>,
    /// By place, as few have one.
    error: BTreeMap<usize, usize>,
}

/// A violation on the timeline.
#[derive(Debug, Serialize)]
pub(super) struct Finding<'a> {
    pub(super) checker: &'a str,
    /// The timeline does not open with it.
    allowed: bool,
    /// Places of the operations that the verdict names.
    named: Vec<usize>,
    /// Places of others that arrows need.
    added: Vec<usize>,
    pub(super) arrows: Vec<Arrow>,
}

impl<'a> Data<'a> {
    /// Of a page, as much as it may hold.
    pub(super) fn of(page: &Page<'a>) -> Data<'a> {
        let all = page.operations;
        let report = page.report;
        let times = all.iter().map(|operation| operation.ended.unwrap_or(operation.invoked));
        let others =
            report.phases.iter().map(|phase| phase.to).chain(report.faults.iter().filter_map(|fault| fault.to));
        let end = times.chain(others).chain(page.samples.iter().map(|sample| sample.time)).max().unwrap_or(0);

        let mut findings = findings(page);
        let marked = findings.iter().flat_map(|finding| finding.named.iter().chain(&finding.added)).copied();
        let kept = select(all, &marked.collect());
        let place = |old: &usize| kept.binary_search(old).expect("what a verdict names is kept");
        for finding in &mut findings {
            finding.named = finding.named.iter().map(place).collect();
            finding.added = finding.added.iter().map(place).collect();
            for arrow in &mut finding.arrows {
                (arrow.from, arrow.to) = (place(&arrow.from), place(&arrow.to));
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
            left_out: all.len() - kept.len(),
        };
        data.fill(page.slots, &kept.iter().map(|&place| &all[place]).collect::<Vec<_>>());
        data
    }

    fn fill(&mut self, slots: Option<u64>, operations: &[&'a PageOperation]) {
        let clip = Clip::fitting(operations);
        let slot_of = |process: u64| slots.filter(|slots| *slots > 0).map_or(process, |slots| process % slots);
        let slots_used: BTreeSet<u64> = operations.iter().map(|operation| slot_of(operation.process)).collect();
        let lanes: BTreeMap<u64, usize> = slots_used.into_iter().zip(0..).collect();
        self.lanes = lanes.keys().map(|slot| format!("c{slot}")).collect();
        let (mut functions, mut keys, mut nodes, mut errors) =
            <(Table<'a>, Table<'a>, Table<'a>, Table<'a>)>::default();
        let (mut index, mut invoked) = (0, 0);
        let columns = &mut self.operations;
        for (place, operation) in operations.iter().enumerate() {
            columns.index.push(operation.index.wrapping_sub(index).cast_signed());
            columns.invoked.push(operation.invoked - invoked);
            (index, invoked) = (operation.index, operation.invoked);
            columns.process.push(operation.process);
            columns.lane.push(lanes[&slot_of(operation.process)]);
            columns.f.push(functions.place(&operation.f));
            columns.key.push(keys.place(&operation.key));
            columns.value.push(operation.value.as_deref().map(|value| clip.clipped(value)));
            columns.took.push(operation.ended.map(|ended| ended.saturating_sub(operation.invoked)));
            columns.outcome.push(match operation.outcome {
                OperationOutcome::Ok => 'o',
                OperationOutcome::Fail => 'f',
                OperationOutcome::Info => 'i',
            });
            columns.node.push(operation.node.as_deref().map(|node| nodes.place(node)));
            if let Some(error) = &operation.error {
                columns.error.insert(place, errors.place(error));
            }
        }
        self.functions = functions.texts;
        self.nodes = nodes.texts;
        self.keys = keys.texts.into_iter().map(|text| clip.clipped(text)).collect();
        self.errors = errors.texts.into_iter().map(|text| clip.clipped(text)).collect();
    }

    /// As JSON that may stand between the tags of a script: no `<` can end them, nor begin a comment.
    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("numbers and texts always serialize").replace('<', "\\u003c")
    }

    /// The arrows of a checker's violation, with its number.
    pub(super) fn arrows_of(&self, checker: &str) -> Option<(usize, &[Arrow])> {
        let number = self.findings.iter().position(|finding| finding.checker == checker)?;
        Some((number, &self.findings[number].arrows))
    }
}

/// Texts by number.
#[derive(Default)]
struct Table<'a> {
    numbers: BTreeMap<&'a str, usize>,
    texts: Vec<&'a str>,
}

impl<'a> Table<'a> {
    fn place(&mut self, text: &'a str) -> usize {
        *self.numbers.entry(text).or_insert_with(|| {
            self.texts.push(text);
            self.texts.len() - 1
        })
    }
}

/// How much of a text is shown.
struct Clip(usize);

impl Clip {
    fn fitting(operations: &[&PageOperation]) -> Clip {
        let fits = |most: &usize| {
            let length = |text: &Option<String>| text.as_ref().map_or(0, |text| text.len().min(*most));
            let all = operations
                .iter()
                .map(|operation| operation.key.len().min(*most) + length(&operation.value) + length(&operation.error));
            all.sum::<usize>() <= TEXT_MAX
        };
        Clip(LENGTHS.into_iter().find(fits).unwrap_or(LENGTHS[LENGTHS.len() - 1]))
    }

    fn clipped(&self, text: &str) -> String {
        if text.len() <= self.0 {
            return text.to_owned();
        }
        match text.char_indices().nth(self.0) {
            None => text.to_owned(),
            Some((end, _)) => format!("{}… ({} characters)", &text[..end], text.chars().count()),
        }
    }
}

/// What is violated: first what nobody expected, then what was wanted, then what nobody had asked for.
pub(super) fn violations(report: &RunReport) -> impl Iterator<Item = &Verdict> {
    let mut judged: Vec<&JudgedVerdict> = report.verdicts.iter().collect();
    judged.retain(|judged| judged.verdict.judgement == Judgement::Violated);
    judged.sort_by_key(|judged| (judged.outcome == Outcome::AsExpected, judged.expectation == Expectation::Any));
    judged.into_iter().map(|judged| &judged.verdict)
}

/// Whether a run was as expected, and its campaign had said nothing of this model: then the violation is not what the page is about.
pub(super) fn is_allowed(report: &RunReport, verdict: &Verdict) -> bool {
    let is_free =
        |judged: &JudgedVerdict| judged.verdict.checker == verdict.checker && judged.expectation == Expectation::Any;
    report.outcome == Outcome::AsExpected && report.verdicts.iter().any(is_free)
}

fn findings<'a>(page: &Page<'a>) -> Vec<Finding<'a>> {
    let mut findings = Vec::new();
    for verdict in violations(page.report) {
        let indexes: BTreeSet<u64> = verdict.operations.iter().map(|index| index.0).collect();
        let is_named = |place: &usize| indexes.contains(&page.operations[*place].index);
        let named: Vec<usize> = (0..page.operations.len()).filter(is_named).collect();
        if !named.is_empty() {
            let (arrows, added) = arrows(page.operations, &named, &verdict.explanation);
            findings.push(Finding {
                checker: &verdict.checker,
                allowed: is_allowed(page.report, verdict),
                named,
                added,
                arrows,
            });
        }
    }
    findings
}

/// Places of the operations that the page holds, sorted.
fn select(operations: &[PageOperation], marked: &BTreeSet<usize>) -> Vec<usize> {
    if operations.len() <= OPERATIONS_MAX {
        return (0..operations.len()).collect();
    }
    let mut kept: BTreeSet<usize> = marked.clone();
    for place in marked {
        let around = place.saturating_sub(NEIGHBOURS)..(place + NEIGHBOURS).min(operations.len());
        kept.extend(around);
        if kept.len() > OPERATIONS_MAX / 2 {
            break;
        }
    }
    let mut thin_out = |wanted: &dyn Fn(&PageOperation) -> bool, room: usize| {
        let others: Vec<usize> =
            (0..operations.len()).filter(|place| wanted(&operations[*place]) && !kept.contains(place)).collect();
        let room = room.saturating_sub(kept.len()).min(others.len());
        kept.extend((0..room).map(|at| others[at * others.len() / room]));
    };
    thin_out(&|operation| operation.outcome != OperationOutcome::Ok, OPERATIONS_MAX * 3 / 4);
    thin_out(&|operation| operation.outcome == OperationOutcome::Ok, OPERATIONS_MAX);
    kept.into_iter().collect()
}
