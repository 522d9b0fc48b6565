//! The machine-readable reason for an `unknown` verdict. A verdict is the result of checking a
//! history against a consistency model, and it is `unknown` if the check could neither confirm nor
//! refute the model.
//!
//! Code must branch on the [`Reason`], never on the verdict's explanation, whose wording may
//! change. A verdict's *evidence* is a list of named numbers. The reason is stored there as the
//! number 1 under [`Reason::name`], so serialized verdicts include it.

/// The reason why a verdict is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The history contains nothing that could violate the model.
    NothingToJudge,
    /// The model requires a real-time order, and the history has none.
    NoRealTime,
    /// The model requires sessions (the sequence of operations of each client), and the history
    /// does not say which client performed each operation.
    NoSessions,
    /// The model does not support the kind of values in the history. The `linearizable` model
    /// accepts any values, and a linearizable history also satisfies this model.
    OtherValues,
    /// Too few operations could have violated the model.
    TooLittle,
    /// The history is of a different data type, or the options lack something that the model needs.
    NotApplicable,
    /// The state that the model checks was not observed, or not on every node.
    NotObserved,
    /// The history is inconsistent or cannot be parsed.
    Malformed,
    /// The history does not show which operation produced a result, or what an operation did, and
    /// the verdict depends on that.
    Ambiguous,
    /// The verdict depends on an order that is unknown, because clocks differ or times are equal.
    Order,
    /// The check reached its limit on the number of search steps.
    Steps,
    /// The check reached its time limit.
    Time,
    /// The check reached its memory limit.
    Memory,
    /// No violation was found, but the available methods cannot prove that there is none.
    Undecided,
    /// A user-defined model gave up.
    GaveUp,
}

impl Reason {
    /// All reasons.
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

    /// Returns the stable name under which the reason is stored as evidence.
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

    /// Returns the reason with the given name.
    pub fn find(name: &str) -> Option<Reason> {
        Reason::ALL.into_iter().find(|reason| reason.name() == name)
    }

    /// Whether the reason means that the history could not have violated the model. Such an unknown
    /// verdict does not weaken the verdicts of other models.
    pub(crate) fn is_vacuous(self) -> bool {
        matches!(self, Reason::NothingToJudge | Reason::NoRealTime | Reason::NoSessions | Reason::OtherValues)
    }
}

/// The reason for an unknown verdict, with its explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Inconclusive {
    pub(crate) reason: Reason,
    pub(crate) message: String,
}

impl Inconclusive {
    pub(crate) fn new(reason: Reason, message: impl Into<String>) -> Inconclusive {
        Inconclusive { reason, message: message.into() }
    }
}

/// Returns the result of a model that needs the real-time order of a history that has none.
pub(crate) fn no_real_time() -> Inconclusive {
    Inconclusive::new(Reason::NoRealTime, "The history has no real-time order, which this model requires.")
}
