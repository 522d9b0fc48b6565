//! Every model that a configuration can promise, and what it takes.

use std::fmt;

use hearsay_core::Conflict;
use serde::Serialize;

use super::configuration::{Answer, Configuration};

/// What a configuration says of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// It holds.
    Promised,
    /// It holds while the wall clocks of all nodes agree.
    WhileClocksAgree,
    /// It can be broken.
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

/// What a configuration says of one model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Promise {
    /// Name of its checker.
    pub model: &'static str,
    /// Whether it is promised.
    pub standing: Standing,
    /// Why, in a sentence without its full stop.
    pub reason: String,
}

/// What a model takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needs {
    /// Overlap and agreement.
    Both,
    /// The same, or a copy of one's own: each key by itself, and no order in real time.
    Sessions,
    /// That every read sees each acknowledged write.
    Overlap,
    /// That no read falls behind an earlier one.
    Agreement,
    /// Overlap, or a copy of one's own.
    OwnWrites,
    /// Agreement, or a copy of one's own.
    OwnReads,
    /// That what was acknowledged stays.
    Kept,
    /// And comes to all replicas.
    Equal,
}

/// A model, what it takes, whether a clock that is off can break it, and the conflict policy that it is about, if one.
///
/// Last-write-wins goes by stamps, so a clock that is off lets an earlier write win. What only asks for some order of the versions holds
/// all the same.
type Model = (&'static str, Needs, bool, Option<Conflict>);

/// Every model, stronger ones first.
const MODELS: &[Model] = &[
    ("linearizable", Needs::Both, true, Some(Conflict::Lww)),
    ("two-atomic", Needs::Both, true, Some(Conflict::Lww)),
    ("sequential", Needs::Sessions, true, Some(Conflict::Lww)),
    ("causal-convergence", Needs::Both, true, Some(Conflict::Lww)),
    ("causal-memory", Needs::Both, true, Some(Conflict::Lww)),
    ("causal", Needs::Both, true, Some(Conflict::Lww)),
    ("pram", Needs::Both, true, Some(Conflict::Lww)),
    ("monotonic-writes", Needs::Both, true, Some(Conflict::Lww)),
    ("regular", Needs::Overlap, true, Some(Conflict::Lww)),
    ("safe", Needs::Overlap, true, Some(Conflict::Lww)),
    ("read-your-writes", Needs::OwnWrites, true, Some(Conflict::Lww)),
    ("writes-follow-reads", Needs::Agreement, false, Some(Conflict::Lww)),
    ("monotonic-quorum-reads", Needs::Agreement, false, Some(Conflict::Lww)),
    ("monotonic-reads", Needs::OwnReads, false, Some(Conflict::Lww)),
    ("acknowledged-writes", Needs::Kept, true, Some(Conflict::Lww)),
    ("removals", Needs::Overlap, false, Some(Conflict::Dcc)),
    ("counter", Needs::Overlap, false, Some(Conflict::Dcc)),
    ("set-full", Needs::Equal, false, Some(Conflict::Dcc)),
    ("set", Needs::Equal, false, Some(Conflict::Dcc)),
    ("scans", Needs::Overlap, true, None),
    ("convergence", Needs::Equal, false, None),
];

/// What the configuration says of every model: first of those that its conflict policy is about, stronger ones before weaker ones.
pub fn promises(configuration: &Configuration) -> Vec<Promise> {
    let conflict = configuration.conflict;
    let is_own = |(.., of): &&Model| of.is_none_or(|of| of == conflict);
    let (own, others): (Vec<&Model>, Vec<&Model>) = MODELS.iter().partition(is_own);
    let own = own.into_iter().map(|&(model, needs, clocks, _)| {
        let (standing, reason) = match answer(configuration, needs) {
            Ok(reason) if clocks && conflict == Conflict::Lww => (Standing::WhileClocksAgree, reason),
            Ok(reason) => (Standing::Promised, reason),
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
    own.chain(others).collect()
}

fn answer(configuration: &Configuration, needs: Needs) -> Answer {
    let or_own_copy = |answer: Answer| answer.or_else(|why| configuration.own_copy().ok_or(why));
    match needs {
        Needs::Both => both(configuration),
        Needs::Sessions => or_own_copy(both(configuration)),
        Needs::Overlap => configuration.overlap(),
        Needs::Agreement => configuration.agreement(),
        Needs::OwnWrites => or_own_copy(configuration.overlap()),
        Needs::OwnReads => or_own_copy(configuration.agreement()),
        Needs::Kept => configuration.kept(),
        Needs::Equal => configuration.equal(),
    }
}

fn both(configuration: &Configuration) -> Answer {
    Ok(format!("{}; {}", configuration.overlap()?, configuration.agreement()?))
}
