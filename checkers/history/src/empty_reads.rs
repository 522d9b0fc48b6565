//! Decides what a read means if it returns nil or 0. No other module makes that decision.
//!
//! In most formats, nil means that the key was absent. In the register tests of Knossos, Jepsen's
//! linearizability checker, nil means that the result of the read is unknown. The user can choose either
//! meaning. In a transaction, nil is always the initial state, because the read cannot be left out alone.
//!
//! The registers of many systems start at 0 instead of nil. That is possible only if no read finds a
//! key absent.

use super::History;
use super::event::{EventType, Function};
use super::recording::datum::Datum;
use super::recording::format::Format;
use super::recording::interpretation::NilReads;
use super::recording::{Process, Reading};

/// The assumption that a verdict lists if registers start at 0.
pub const INITIAL_ZERO_ASSUMPTION: &str = "Each register held 0 before its first write.";

/// The meaning of a nil read in the log of a run, unless the user has chosen one.
pub const NIL_IN_RUNS: NilReads = NilReads::Absent;
/// The meaning of a nil read of a set, a counter or another object that can be empty, unless the user has chosen one.
pub const NIL_OF_OBJECTS: NilReads = NilReads::Absent;

/// Whether an event is the completion of a read that returned nil.
#[inline]
pub fn is_nil_read(kind: EventType, f: &str, value: &Datum) -> bool {
    kind == EventType::Ok && value.is_nil() && Function::of_register(f) == Some(Function::Read)
}

/// The facts about the events of clients from which the meaning of nil and 0 follows.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadEvidence {
    /// Whether some read returned nil.
    pub has_nil: bool,
    has_zero: bool,
    /// Whether some event has a time, a named process or the function `get`, which Knossos lacks.
    rules_out_knossos: bool,
}

impl ReadEvidence {
    /// Includes the next event of a client.
    #[inline]
    pub fn see(&mut self, kind: EventType, f: &str, value: &Datum, process: &Process, has_time: bool) {
        self.rules_out_knossos = self.rules_out_knossos || has_time || !process.is_client() || f == "get";
        self.has_nil = self.has_nil || is_nil_read(kind, f, value);
        self.has_zero |=
            matches!(value, Datum::Int(0)) && kind == EventType::Ok && Function::of_register(f) == Some(Function::Read);
    }

    /// Returns the meaning of a nil read in the tool that wrote the file.
    pub fn nil_reads(self, format: Option<Format>, reading: &Reading) -> NilReads {
        let is_knossos = format == Some(Format::Edn) && !reading.numbered && !self.rules_out_knossos;
        reading.nil_reads.unwrap_or(if is_knossos { NilReads::Unknown } else { NilReads::Absent })
    }

    /// Returns the evidence that remains if nil reads have no result.
    pub fn without_nil_reads(self) -> ReadEvidence {
        ReadEvidence { has_nil: false, ..self }
    }

    fn may_start_at_zero(self, reading: &Reading) -> bool {
        !self.has_nil && !reading.starts_empty
    }

    /// Whether registers may start at 0, and some read returned 0.
    pub fn starts_at_zero(self, reading: &Reading) -> bool {
        self.has_zero && self.may_start_at_zero(reading)
    }
}

impl<'r> History<'r> {
    fn read_evidence(&self) -> ReadEvidence {
        let collect = || {
            let mut evidence = ReadEvidence::default();
            for event in self.client_events() {
                evidence.see(event.kind(), event.f(), event.value(), event.process(), event.time().is_some());
                if evidence.has_nil && evidence.rules_out_knossos {
                    break;
                }
            }
            evidence
        };
        self.whole.unwrap_or_else(|| *self.cache.reads.get_or_init(collect))
    }

    /// Whether some read returned nil.
    pub fn has_nil_reads(&self) -> bool {
        self.read_evidence().has_nil
    }

    /// Returns the meaning of nil reads, unless the user has `chosen` one.
    pub fn nil_reads(&self, chosen: Option<NilReads>) -> NilReads {
        let of_file = || self.read_evidence().nil_reads(self.source.format, &self.source.reading);
        chosen.unwrap_or_else(|| if self.is_run_log() { NIL_IN_RUNS } else { of_file() })
    }

    /// Whether nothing rules out that registers start at 0.
    pub fn may_start_at_zero(&self) -> bool {
        self.read_evidence().may_start_at_zero(&self.source.reading)
    }

    /// Whether registers may start at 0, and some read returned 0.
    pub fn starts_at_zero(&self) -> bool {
        self.read_evidence().starts_at_zero(&self.source.reading)
    }

    /// Returns a copy in which nil reads have failed, so that they constrain nothing.
    pub fn with_unknown_nil_reads(&self) -> History<'r> {
        let nil_reads = self.operations().filter(|operation| {
            operation.completion().is_some_and(|event| is_nil_read(event.kind(), event.f(), event.value()))
        });
        let mut copy = self.with_failures(nil_reads.map(|operation| operation.number));
        copy.whole = copy.whole.map(ReadEvidence::without_nil_reads);
        copy
    }

    /// Returns a copy in which each write of 0 is a delete, and each read of 0 finds its key absent.
    pub fn with_zero_as_nil(&self) -> History<'r> {
        let mut copy = self.edited(|columns| {
            for event in self.events().filter(|event| *event.value() == Datum::Int(0)) {
                columns.set_value(event.position, &Datum::Nil);
            }
        });
        copy.source.reading.starts_empty = true;
        copy
    }
}
