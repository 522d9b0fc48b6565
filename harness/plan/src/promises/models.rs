//! The consistency models that a configuration can guarantee, and the requirements of each model.
//!
//! `dcc` (dotted causal containers) is the conflict mode that keeps concurrent values.

use std::fmt;

use hearsay_core::Conflict;
use serde::Serialize;

use super::configuration::Configuration;
use super::scenario::{Answer, Scenario};
use super::zones::Between::{AllClients, OneClient};

/// Whether a configuration guarantees a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// The model is guaranteed.
    Promised,
    /// The model is guaranteed while the wall clocks of all nodes agree.
    WhileClocksAgree,
    /// The model can be violated.
    NotPromised,
}

impl fmt::Display for Standing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Standing::Promised => "guaranteed",
            Standing::WhileClocksAgree => "if clocks agree",
            Standing::NotPromised => "not guaranteed",
        })
    }
}

/// The status of one model under a configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Promise {
    /// The name of the model's checker.
    pub model: &'static str,
    /// Whether the model is guaranteed.
    pub standing: Standing,
    /// The reason, as a sentence without a final period.
    pub reason: String,
}

/// The property that a configuration must have to guarantee a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requirement {
    /// Overlap and agreement.
    OverlapAndAgreement,
    /// Overlap and agreement, or clients that read their own copy. This suffices for models that
    /// treat each key separately and ignore real-time order.
    Sessions,
    /// Every read sees each acknowledged write.
    Overlap,
    /// Every scan sees each acknowledged write.
    ScanOverlap,
    /// No read returns an older value than an earlier read.
    Agreement,
    /// Overlap, or clients that read their own copy.
    OwnWrites,
    /// Agreement, or clients that read their own copy.
    OwnReads,
    /// Acknowledged writes are never lost, and the values that they replaced never return.
    Durability,
    /// Acknowledged writes are never lost and reach all replicas.
    Delivery,
    /// Durability and delivery.
    Convergence,
    /// Delivery, and no value that a read has returned is lost.
    ConvergentReads,
}

/// A model's name, its requirement, whether clock skew can violate it, and the conflict policy that
/// it applies to (`None` for both).
///
/// Last-write-wins compares timestamps, so clock skew can let an earlier write win. Models that
/// require only some order of the versions still hold.
type Model = (&'static str, Requirement, bool, Option<Conflict>);

/// Every model, stronger ones first.
const MODELS: &[Model] = &[
    ("linearizable", Requirement::OverlapAndAgreement, true, Some(Conflict::Lww)),
    ("two-atomic", Requirement::OverlapAndAgreement, true, Some(Conflict::Lww)),
    ("sequential", Requirement::Sessions, true, Some(Conflict::Lww)),
    ("causal-convergence", Requirement::OverlapAndAgreement, true, Some(Conflict::Lww)),
    ("causal-memory", Requirement::OverlapAndAgreement, true, Some(Conflict::Lww)),
    ("causal", Requirement::OverlapAndAgreement, true, Some(Conflict::Lww)),
    ("pram", Requirement::OverlapAndAgreement, true, Some(Conflict::Lww)),
    ("monotonic-writes", Requirement::OverlapAndAgreement, true, Some(Conflict::Lww)),
    ("regular", Requirement::Overlap, true, Some(Conflict::Lww)),
    ("safe", Requirement::Overlap, true, Some(Conflict::Lww)),
    ("read-your-writes", Requirement::OwnWrites, true, Some(Conflict::Lww)),
    ("writes-follow-reads", Requirement::Agreement, true, Some(Conflict::Lww)),
    ("monotonic-quorum-reads", Requirement::Agreement, false, Some(Conflict::Lww)),
    ("monotonic-reads", Requirement::OwnReads, false, Some(Conflict::Lww)),
    ("acknowledged-writes", Requirement::Durability, true, None),
    ("removals", Requirement::Overlap, false, Some(Conflict::Dcc)),
    ("counter", Requirement::Overlap, false, Some(Conflict::Dcc)),
    ("set-full", Requirement::ConvergentReads, false, Some(Conflict::Dcc)),
    ("set", Requirement::Delivery, false, Some(Conflict::Dcc)),
    ("scans", Requirement::ScanOverlap, true, None),
    ("convergence", Requirement::Convergence, false, None),
];

/// Returns the [promises](Scenario::promises) of a configuration that suffers no further faults.
pub fn promises(configuration: &Configuration) -> Vec<Promise> {
    Scenario::from(configuration.clone()).promises()
}

impl Scenario {
    /// Returns the status of every model. The models of the conflict policy come first, and stronger
    /// models precede weaker ones.
    pub fn promises(&self) -> Vec<Promise> {
        let conflict = self.configuration.conflict;
        let applies = |(.., policy): &&Model| policy.is_none_or(|policy| policy == conflict);
        let (applicable, others): (Vec<&Model>, Vec<&Model>) = MODELS.iter().partition(applies);
        let applicable = applicable.into_iter().map(|&(model, needs, depends_on_clocks, _)| {
            let (standing, reason) = match self.answer(needs) {
                Ok(reason) if !depends_on_clocks || conflict == Conflict::Dcc => (Standing::Promised, reason),
                Ok(reason) if self.skew_ms == 0 => (Standing::WhileClocksAgree, reason),
                Ok(reason) if needs == Requirement::Durability && self.keeps_write_order() => {
                    (Standing::Promised, format!("{reason}; a write that would lose to an earlier one fails"))
                }
                Ok(_) => (Standing::NotPromised, "clock skew can give a later write an older timestamp".to_owned()),
                Err(reason) => (Standing::NotPromised, reason),
            };
            Promise { model, standing, reason }
        });

        let reason = match conflict {
            Conflict::Lww => "last-write-wins discards one of two concurrent changes",
            Conflict::Dcc => "concurrent writes are kept as siblings, so a key has no single value",
        };
        let others = others.into_iter().map(|&(model, ..)| Promise {
            model,
            standing: Standing::NotPromised,
            reason: reason.to_owned(),
        });
        applicable.chain(others).collect()
    }

    fn answer(&self, needs: Requirement) -> Answer {
        let both = |between| Ok(format!("{}; {}", self.overlap(between)?, self.agreement(between)?));
        match needs {
            Requirement::OverlapAndAgreement => both(AllClients),
            Requirement::Sessions => both(OneClient).or_else(|why| self.own_copy_has_reads().ok_or(why)),
            Requirement::Overlap => self.overlap(AllClients),
            Requirement::ScanOverlap => self.scan_overlap(),
            Requirement::Agreement => self.agreement(AllClients),
            Requirement::OwnWrites => self.overlap(OneClient).or_else(|why| self.own_copy().ok_or(why)),
            Requirement::OwnReads => self.agreement(OneClient).or_else(|why| self.own_copy_has_reads().ok_or(why)),
            Requirement::Durability => self.overwrites_are_permanent().and_then(|()| self.durability()),
            Requirement::Delivery => self.convergence(),
            Requirement::Convergence => self.overwrites_are_permanent().and_then(|()| self.convergence()),
            Requirement::ConvergentReads => self.reads_are_durable().and_then(|()| self.convergence()),
        }
    }
}
