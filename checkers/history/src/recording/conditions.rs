//! Conditional writes, and the refusals that reveal the state of their key.
//!
//! A compare-and-set has its condition in its argument. Any other write or delete has it in the
//! detail [`Condition::FIELD`], so that models without conditions see an ordinary write.

use super::Record;
use super::datum::Datum;
use super::pairing::OperationFields;
use crate::event::EventType;

/// The state that a write requires. `V` represents a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition<V> {
    /// The key has this value. Nil requires an absent key.
    Value(V),
    /// The key has any value.
    Present,
    /// The key has this version.
    Version(u64),
}

impl<'r> Condition<&'r Datum> {
    /// The name of the detail, which converted histories have as a field.
    pub const FIELD: &'static str = "hearsay-condition";

    /// Returns the condition of an operation, if it has one.
    pub fn of(operation: &impl OperationFields<'r>) -> Option<Self> {
        if matches!(operation.f(), "cas" | "compare-and-set")
            && let Some([expected, _]) = operation.argument().items()
        {
            return Some(Condition::Value(expected));
        }
        Condition::attached(operation.details())
    }

    fn attached(details: Option<&'r Datum>) -> Option<Self> {
        let [kind, operand] = details?.get(Self::FIELD)?.as_list()? else { return None };
        match kind.as_name()? {
            "value" => Some(Condition::Value(operand)),
            "present" => Some(Condition::Present),
            "version" => u64::try_from(operand.as_int()?).ok().map(Condition::Version),
            _ => None,
        }
    }

    /// Gives an invocation this condition.
    pub fn attach(self, invocation: &mut Record) {
        let (kind, operand) = match self {
            Condition::Value(value) => ("value", value.clone()),
            Condition::Present => ("present", Datum::Nil),
            Condition::Version(version) => ("version", Datum::Int(version.cast_signed())),
        };
        invocation.set_detail(Datum::keyword(Self::FIELD), Datum::List(vec![Datum::keyword(kind), operand]));
    }

    /// Removes the condition of an invocation.
    pub fn detach(invocation: &mut Record) {
        invocation.retain_details(|name| name.as_name() != Some(Self::FIELD));
    }
}

/// The reason for which a system refused a write. `linearizable` checks that the reason was true.
///
/// A failed operation states a reason if its error is the reason's [code](Refusal::code), starts
/// with the code and a colon, or is a list that starts with the code. The codes are Maelstrom's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The condition of the write was false.
    Mismatch,
    /// The key had no value.
    Absent,
}

impl Refusal {
    /// Returns the code of the reason, which is part of the history format.
    pub fn code(self) -> &'static str {
        match self {
            Refusal::Mismatch => "precondition-failed",
            Refusal::Absent => "key-does-not-exist",
        }
    }

    /// Returns an error that states this reason, followed by `detail`.
    pub fn error(self, detail: &str) -> String {
        format!("{}: {detail}", self.code())
    }

    /// Returns the reason why the system refused an operation, if it gave one.
    pub fn of<'r>(operation: &impl OperationFields<'r>) -> Option<Refusal> {
        Refusal::stated(operation.f(), operation.failure()?)
    }

    fn stated(f: &str, error: &Datum) -> Option<Refusal> {
        let code = error.as_list().and_then(<[Datum]>::first).unwrap_or(error).as_name()?.split(':').next()?;
        let is_change = matches!(f, "cas" | "compare-and-set" | "write" | "w" | "put" | "delete" | "d");
        [Refusal::Mismatch, Refusal::Absent].into_iter().find(|refusal| is_change && refusal.code() == code)
    }
}

/// Whether the record has a condition or a refusal that a plain compare-and-set register lacks.
pub fn is_conditional(record: &Record) -> bool {
    let error = if record.kind == EventType::Fail { record.error.as_deref() } else { None };
    Condition::attached(record.details.as_deref()).is_some()
        || error.is_some_and(|error| Refusal::stated(&record.f, error).is_some())
}

/// Like [`is_conditional`], for both records of an operation.
pub fn has_condition<'r>(operation: &impl OperationFields<'r>) -> bool {
    Condition::attached(operation.details()).is_some() || Refusal::of(operation).is_some()
}
