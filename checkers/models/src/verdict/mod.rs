//! The result of a check, and the options and budgets that control a check.

pub(crate) mod allowed_anomalies;
pub(crate) mod anomaly;
pub mod budget;
pub mod combine;
pub mod edge;
pub mod figure;
pub mod kind;
pub mod observer;
pub mod options;
pub mod reason;
pub mod witness;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use figure::Figure;
use hearsay_history::event::OpIndex;
use kind::Kind;
use options::CheckOptions;
use reason::{Inconclusive, Reason};

/// The three-valued result of a check. Missing evidence never counts as a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Judgement {
    /// The model holds for this history, and there was enough evidence to show it.
    Holds,
    /// The model is violated. The explanation names the operations involved.
    Violated,
    /// There was too little evidence, or a budget ran out. The explanation gives the reason.
    Unknown,
}

impl fmt::Display for Judgement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Judgement::Holds => "holds",
            Judgement::Violated => "violated",
            Judgement::Unknown => "unknown",
        })
    }
}

/// The number of violations of one kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KindCount {
    /// A stable name, such as `stale-read` or `lost-write`.
    pub kind: String,
    /// Violations of this kind.
    pub count: u64,
}

impl KindCount {
    /// Returns the kind, unless it is an anomaly of transactions or its name comes from the user.
    pub fn known(&self) -> Option<Kind> {
        Kind::find(&self.kind)
    }

    /// Whether these are violations of `kind`.
    pub fn is(&self, kind: Kind) -> bool {
        self.kind == kind.name()
    }
}

/// The result of a check, with its explanation and evidence.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    /// Name of the checker, such as `monotonic-reads`.
    pub checker: String,
    /// Whether the model holds, is violated or is undecided.
    pub judgement: Judgement,
    /// Whether a violation is of liveness instead of safety. The system may just need more time,
    /// and nothing that was stored or read is known to be wrong.
    #[serde(default)]
    pub liveness: bool,
    /// The explanation, as sentences. For a violation, this is a minimal counterexample that ends
    /// with the contradiction. Otherwise it states what was checked, or why nothing was.
    pub explanation: Vec<String>,
    /// Operations of the counterexample.
    pub operations: Vec<OpIndex>,
    /// The total number of violations. The explanation covers only the clearest one.
    pub violations: u64,
    /// Named counts that show the strength of the evidence, such as the number of reads that could
    /// have been stale. An unknown verdict also stores its [`Verdict::reason`] here, and a violation
    /// its [`Verdict::edges`].
    pub evidence: BTreeMap<String, f64>,
    /// The kinds of violations, starting with the explained one. Two runs that violate a model in
    /// the same way share a kind, regardless of the keys and values involved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<KindCount>,
    /// The assumptions that the verdict relies on, such as real-time order between sessions.
    pub assumptions: Vec<String>,
}

impl Verdict {
    /// Creates an unknown verdict without evidence or a reason.
    pub fn new(checker: &str) -> Verdict {
        Verdict {
            checker: checker.to_owned(),
            judgement: Judgement::Unknown,
            liveness: false,
            explanation: Vec::new(),
            operations: Vec::new(),
            violations: 0,
            evidence: BTreeMap::new(),
            kinds: Vec::new(),
            assumptions: Vec::new(),
        }
    }

    /// Records a count as evidence.
    pub fn count(&mut self, name: impl Into<String>, number: u64) {
        self.measure(name, number as f64);
    }

    /// Records a measurement as evidence.
    pub(crate) fn measure(&mut self, name: impl Into<String>, number: f64) {
        self.evidence.insert(name.into(), number);
    }

    /// Counts violations of a kind. The explained kind must be counted first.
    pub fn found(&mut self, kind: Kind, count: u64) {
        self.found_named(kind.name(), count);
    }

    /// Whether there is a violation of this kind.
    pub fn has(&self, kind: Kind) -> bool {
        self.kinds.iter().any(|found| found.is(kind))
    }

    /// Returns a figure of the evidence, if the model recorded it.
    pub fn figure(&self, figure: Figure) -> Option<f64> {
        self.evidence.get(figure.name()).copied()
    }

    /// Like [`Verdict::found`], for a kind that has only a name.
    pub fn found_named(&mut self, kind: &str, count: u64) {
        match self.kinds.iter_mut().find(|entry| entry.kind == kind) {
            Some(entry) => entry.count += count,
            None => self.kinds.push(KindCount { kind: kind.to_owned(), count }),
        }
    }

    /// Adds an assumption unless it is already listed.
    pub fn assume(&mut self, assumption: impl Into<String>) {
        let assumption = assumption.into();
        if !self.assumptions.contains(&assumption) {
            self.assumptions.push(assumption);
        }
    }

    /// Adds the assumption that all clients share a clock. With a clock error,
    /// [`crate::selection::uncertain_order`] adds a different assumption instead.
    pub(crate) fn assume_one_clock(&mut self, options: &CheckOptions) {
        if options.clock_error == 0 {
            self.assume("All client timestamps come from the same clock.");
        }
    }

    /// Adds the operation to the counterexample once.
    pub(crate) fn involve(&mut self, operation: OpIndex) {
        if !self.operations.contains(&operation) {
            self.operations.push(operation);
        }
    }

    /// Returns the reason for an unknown verdict. Returns `None` for other verdicts, and for
    /// stored verdicts without a reason.
    ///
    /// ```
    /// use hearsay_checkers::{CheckOptions, Reason, dsl, judge};
    ///
    /// let case = dsl::case("p1 w x=5 [0..10]\np2 r x=5 [20..30]").unwrap();
    /// let verdicts = judge(&case, &["monotonic-reads"], &CheckOptions::default()).unwrap();
    /// assert_eq!(verdicts[0].reason(), Some(Reason::NothingToJudge));
    /// ```
    pub fn reason(&self) -> Option<Reason> {
        let is_unknown = self.judgement == Judgement::Unknown;
        Reason::ALL.into_iter().find(|reason| is_unknown && self.evidence.contains_key(reason.name()))
    }

    /// Completes the verdict with a definite result and an explanation.
    pub fn because(mut self, judgement: Judgement, sentence: impl Into<String>) -> Verdict {
        self.judgement = judgement;
        forget_reason(&mut self.evidence);
        self.explanation.push(sentence.into());
        self
    }

    /// Completes the verdict as unknown, with a reason and an explanation.
    pub fn unknown(mut self, reason: Reason, sentence: impl Into<String>) -> Verdict {
        self.judgement = Judgement::Unknown;
        forget_reason(&mut self.evidence);
        self.count(reason.name(), 1);
        self.explanation.push(sentence.into());
        self
    }

    /// Completes the verdict as unknown.
    pub(crate) fn inconclusive(self, why: Inconclusive) -> Verdict {
        self.unknown(why.reason, why.message)
    }
}

/// Removes the reason of an unknown verdict from its evidence.
pub(crate) fn forget_reason(evidence: &mut BTreeMap<String, f64>) {
    evidence.retain(|name, _| Reason::find(name).is_none());
}
