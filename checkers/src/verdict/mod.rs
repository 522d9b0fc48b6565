//! The result of a check, and the options and budgets that control a check.

pub(crate) mod allowed_anomalies;
pub(crate) mod anomaly;
pub(crate) mod budget;
pub(crate) mod options;
pub(crate) mod reason;
pub(crate) mod witness;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::history::event::OpIndex;
use options::CheckOptions;
use reason::{Inconclusive, Reason};

/// Ends of the names of evidence that is the greatest of something: of several parts it is the greatest, and not the sum.
const GREATEST: [&str; 2] = ["_ms", "_max"];

/// Three-valued: what is not known is never green.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Judgement {
    /// The model holds for this history, and there was enough evidence to say so.
    Holds,
    /// The model is broken; the explanation names the operations.
    Violated,
    /// Too little evidence, or a budget ended; the explanation says which.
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

/// How often a kind of violation was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KindCount {
    /// A stable name, such as `stale-read` or `lost-write`.
    pub kind: String,
    /// Violations of this kind.
    pub count: u64,
}

/// A judgement with its reasons.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    /// Name of the checker, such as `monotonic-reads`.
    pub checker: String,
    /// The judgement.
    pub judgement: Judgement,
    /// Of a violation: something good did not happen in time, rather than something bad happened. It may need more time
    /// and says nothing against what was stored or read.
    #[serde(default)]
    pub liveness: bool,
    /// Sentences. For a violation the minimal counterexample, contradiction last; otherwise what was judged, or why not.
    pub explanation: Vec<String>,
    /// Operations of the counterexample.
    pub operations: Vec<OpIndex>,
    /// Violations found in all (the explanation is of the clearest one).
    pub violations: u64,
    /// How strong the evidence is: counts by name (operations judged, reads that could have been stale, ...). Of an unknown
    /// verdict also its [`Verdict::reason`].
    pub evidence: BTreeMap<String, f64>,
    /// What kinds of violations were found, that of the explained one first. Two runs that break a model in the same way have
    /// a kind in common, whatever keys and values are involved.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<KindCount>,
    /// What was assumed, such as real-time order between sessions.
    pub assumptions: Vec<String>,
}

impl Verdict {
    /// A verdict without evidence yet: unknown, with no reason.
    pub(crate) fn new(checker: &str) -> Verdict {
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

    /// Sets a count of the evidence.
    pub(crate) fn count(&mut self, name: impl Into<String>, number: u64) {
        self.measure(name, number as f64);
    }

    /// Sets a measurement of the evidence.
    pub(crate) fn measure(&mut self, name: impl Into<String>, number: f64) {
        self.evidence.insert(name.into(), number);
    }

    /// Counts violations of a kind; the first one counted is to be that of the explanation.
    pub(crate) fn found(&mut self, kind: &str, count: u64) {
        match self.kinds.iter_mut().find(|known| known.kind == kind) {
            Some(known) => known.count += count,
            None => self.kinds.push(KindCount { kind: kind.to_owned(), count }),
        }
    }

    /// Says what is assumed, once.
    pub(crate) fn assume(&mut self, assumption: impl Into<String>) {
        let assumption = assumption.into();
        if !self.assumptions.contains(&assumption) {
            self.assumptions.push(assumption);
        }
    }

    /// Says that all clients have one clock, unless their clocks may differ: then [`crate::selection::uncertain_order`] says by how much.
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

    /// Why it is unknown. `None`: it is not, or a release stored it that did not say.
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

    /// Ends as `judgement`, which is known, for what the sentence says.
    pub(crate) fn because(mut self, judgement: Judgement, sentence: impl Into<String>) -> Verdict {
        self.judgement = judgement;
        forget_reason(&mut self.evidence);
        self.explanation.push(sentence.into());
        self
    }

    /// Ends as unknown: why, and the sentence that tells it.
    pub(crate) fn unknown(mut self, reason: Reason, sentence: impl Into<String>) -> Verdict {
        self.judgement = Judgement::Unknown;
        forget_reason(&mut self.evidence);
        self.count(reason.name(), 1);
        self.explanation.push(sentence.into());
        self
    }

    /// Ends as unknown.
    pub(crate) fn inconclusive(self, why: Inconclusive) -> Verdict {
        self.unknown(why.reason, why.message)
    }

    /// Adds the evidence of another part of the history, without the reason that its verdict may have.
    pub(crate) fn add_evidence(&mut self, mut of_part: BTreeMap<String, f64>) {
        forget_reason(&mut of_part);
        for (name, number) in of_part {
            let is_greatest = GREATEST.iter().any(|end| name.ends_with(end));
            let sum = self.evidence.entry(name).or_default();
            *sum = if is_greatest { sum.max(number) } else { *sum + number };
        }
    }
}

/// Takes the reason of an unknown verdict from its evidence.
pub(crate) fn forget_reason(evidence: &mut BTreeMap<String, f64>) {
    evidence.retain(|name, _| Reason::find(name).is_none());
}
