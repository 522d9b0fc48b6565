//! The kinds of violation that the built-in models report.
//!
//! A verdict stores the name of each kind, because users name kinds too. The anomalies of transactions have their own type,
//! [`Anomaly`](super::anomaly::Anomaly).

use std::fmt;

macro_rules! kinds {
    ($($variant:ident = $name:literal,)*) => {
        /// A kind of violation. Two runs that violate a model in the same way share a kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
        }

        impl Kind {
            /// All kinds, sorted by name.
            pub const ALL: &[Kind] = &[$(Kind::$variant,)*];

            /// Returns the name in reports.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Kind::$variant => $name,)*
                }
            }

            /// Returns the kind with this name.
            pub fn find(name: &str) -> Option<Kind> {
                match name {
                    $($name => Some(Kind::$variant),)*
                    _ => None,
                }
            }
        }
    };
}

kinds! {
    AcquiredTwice = "acquired-twice",
    AppendOrder = "append-order",
    Asymmetric = "asymmetric",
    CausalReverse = "causal-reverse",
    Contradiction = "contradiction",
    CorruptReply = "corrupt-reply",
    Created = "created",
    CyclicCausalOrder = "cyclic-causal-order",
    Disagreement = "disagreement",
    Disconnected = "disconnected",
    Duplicate = "duplicate",
    Duplicated = "duplicated",
    EndedByItself = "ended-by-itself",
    EqualNoLonger = "equal-no-longer",
    EqualToken = "equal-token",
    FailedWriteKept = "failed-write-kept",
    FailedWriteRead = "failed-write-read",
    FallingToken = "falling-token",
    FinalReadDiffers = "final-read-differs",
    FlawedTables = "flawed-tables",
    FormerMember = "former-member",
    G1a = "G1a",
    G1c = "G1c",
    G2 = "G2",
    HintsLeft = "hints-left",
    ImpossibleSum = "impossible-sum",
    InconsistentOffsets = "inconsistent-offsets",
    InitialRead = "initial-read",
    IntNonmonotonicPoll = "int-nonmonotonic-poll",
    IntNonmonotonicSend = "int-nonmonotonic-send",
    IntPollSkip = "int-poll-skip",
    IntSendSkip = "int-send-skip",
    LogTooLong = "log-too-long",
    LongFork = "long-fork",
    Lost = "lost",
    LostAppend = "lost-append",
    LostReplica = "lost-replica",
    LostSibling = "lost-sibling",
    LostUpdate = "lost-update",
    LostWrite = "lost-write",
    LowSuccess = "low-success",
    Misplaced = "misplaced",
    MissedChange = "missed-change",
    MissedDelete = "missed-delete",
    Missing = "missing",
    MissingAtOrigin = "missing-at-origin",
    MissingBalance = "missing-balance",
    MissingMember = "missing-member",
    NegativeBalance = "negative-balance",
    NoOrder = "no-order",
    NoService = "no-service",
    NonmonotonicPoll = "nonmonotonic-poll",
    NonmonotonicSend = "nonmonotonic-send",
    NotTwoAtomic = "not-2-atomic",
    NotEmpty = "not-empty",
    NotEqual = "not-equal",
    NotFirst = "not-first",
    NotHeld = "not-held",
    NotLinearizable = "not-linearizable",
    NotOnTop = "not-on-top",
    NotReady = "not-ready",
    NotSequential = "not-sequential",
    OtherAnswer = "other-answer",
    OtherOrder = "other-order",
    OutOfOrder = "out-of-order",
    OutOfRange = "out-of-range",
    Outage = "outage",
    OverLimit = "over-limit",
    Overlap = "overlap",
    PollSkip = "poll-skip",
    PrecommittedRead = "precommitted-read",
    ReadBeforeWrite = "read-before-write",
    Repeated = "repeated",
    ReplicasChange = "replicas-change",
    ReplicasDiffer = "replicas-differ",
    Resurrected = "resurrected",
    Resurrection = "resurrection",
    RevisionWentBack = "revision-went-back",
    Revived = "revived",
    SecondExchange = "second-exchange",
    SelfInView = "self",
    Stale = "stale",
    StaleRead = "stale-read",
    ThinAir = "thin-air",
    TooEarly = "too-early",
    TooHigh = "too-high",
    TooLarge = "too-large",
    TooLow = "too-low",
    TooManyPermits = "too-many-permits",
    TooOftenStale = "too-often-stale",
    TooStale = "too-stale",
    Twice = "twice",
    TwoHolders = "two-holders",
    TwoLeaders = "two-leaders",
    UnavailableKey = "unavailable-key",
    UnavailableNode = "unavailable-node",
    Undetected = "undetected",
    Unexpected = "unexpected",
    UnexpectedAccount = "unexpected-account",
    UnexpectedDelete = "unexpected-delete",
    Unknown = "unknown",
    Unseen = "unseen",
    Unwritten = "unwritten",
    UnwrittenValue = "unwritten-value",
    Vanished = "vanished",
    VersionOfTwoValues = "version-of-two-values",
    VersionOrder = "version-order",
    VersionWrittenTwice = "version-written-twice",
    WrongBalance = "wrong-balance",
    WrongResult = "wrong-result",
    WrongSum = "wrong-sum",
    WrongTotal = "wrong-total",
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
