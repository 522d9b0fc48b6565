//! Why a verdict is `unknown`, as data. What decides something by it asks for the [`Reason`], never for the words of an
//! explanation: those are made for readers, and may change.
//!
//! A verdict keeps its reason among the evidence, as a count of one under [`Reason::name`], so that stored verdicts have it,
//! too. Those of older releases may have none.

/// Why a verdict is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Reason {
    /// The history has nothing that could break the model.
    NothingToJudge,
    /// The history says nothing about real time, which is what the model is about.
    NoRealTime,
    /// Nothing says which operations belong to one session, which is what the model is about.
    NoSessions,
    /// The model knows other values than these. `linearizable` takes any, and implies it.
    OtherValues,
    /// What could break the model happened too seldom.
    TooLittle,
    /// The history is of something else than the model, or the options leave out what the model needs.
    NotApplicable,
    /// What the model judges was not looked at, or not everywhere.
    NotObserved,
    /// The history contradicts itself, or says something that can't be read.
    Malformed,
    /// It is not known which operation a result is of, or what an operation did, and the verdict depends on it.
    Ambiguous,
    /// It is not known what was before what, and the verdict depends on it: clocks differ, or times are equal.
    Order,
    /// The budget of steps ended.
    Steps,
    /// The time for judging ended.
    Time,
    /// The memory allowed was not enough.
    Memory,
    /// No violation was found, and the ways to show that there is none do not reach so far.
    Undecided,
    /// A model of the caller's own gave up.
    GaveUp,
}

impl Reason {
    /// All of them.
    pub const ALL: [Reason; 15] = [
        Reason::NothingToJudge,
        Reason::NoRealTime,
        Reason::NoSessions,
        Reason::OtherValues,
        Reason::TooLittle,
        Reason::NotApplicable,
        Reason::NotObserved,
        Reason::Malformed,
        Reason::Ambiguous,
        Reason::Order,
        Reason::Steps,
        Reason::Time,
        Reason::Memory,
        Reason::Undecided,
        Reason::GaveUp,
    ];

    /// A stable name, that of its evidence.
    pub fn name(self) -> &'static str {
        match self {
            Reason::NothingToJudge => "nothing_to_judge",
            Reason::NoRealTime => "no_real_time",
            Reason::NoSessions => "no_sessions",
            Reason::OtherValues => "other_values",
            Reason::TooLittle => "too_little",
            Reason::NotApplicable => "not_applicable",
            Reason::NotObserved => "not_observed",
            Reason::Malformed => "malformed",
            Reason::Ambiguous => "ambiguous",
            Reason::Order => "order_unknown",
            Reason::Steps => "steps_ended",
            Reason::Time => "time_ended",
            Reason::Memory => "memory_ended",
            Reason::Undecided => "undecided",
            Reason::GaveUp => "gave_up",
        }
    }

    /// The reason of that name.
    pub fn find(name: &str) -> Option<Reason> {
        Reason::ALL.into_iter().find(|reason| reason.name() == name)
    }

    /// Whether a verdict takes nothing from what other models found: the history could not have broken this one.
    pub(crate) fn is_vacuous(self) -> bool {
        matches!(self, Reason::NothingToJudge | Reason::NoRealTime | Reason::NoSessions | Reason::OtherValues)
    }
}

/// That something is not known: why, and the sentence that tells it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Inconclusive {
    pub(crate) reason: Reason,
    pub(crate) message: String,
}

impl Inconclusive {
    pub(crate) fn new(reason: Reason, sentence: impl Into<String>) -> Inconclusive {
        Inconclusive { reason, message: sentence.into() }
    }
}
