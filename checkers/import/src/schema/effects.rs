//! Reads what a row says about an operation's effect apart from its status: its log level, and
//! whether it found or changed anything.

use super::conventions::Conventions;
use super::slots::Slots;
use crate::fields::functions;
use crate::fields::marks::Mark;
use crate::fields::outcome::{self, Severity, Signal};
use crate::fields::reply::Cause;
use crate::fields::roles::Role;
use crate::fields::row::{Field, Fields};
use hearsay_history::recording::datum::Datum;

/// Takes the outcome from the log level and the message, if no other field reports one.
pub(super) fn apply_log_level(slots: &mut Slots<'_>, f: &str, fields: &Fields) {
    if slots.signal > Some(Signal::Returned) {
        return;
    }
    let find = |fits: fn(&Field) -> bool| {
        slots.row.cells.iter().find(|cell| fits(&fields.all[cell.field])).map(|cell| &cell.value)
    };
    let Some(severity @ (Severity::Warning | Severity::Error)) = find(Field::is_log_level).and_then(outcome::severity)
    else {
        return;
    };

    // A client may log an error because the value that it read is wrong.
    let has = |role: Role| {
        slots
            .cell(role)
            .is_some_and(|cell| !matches!(cell.value, Datum::Nil | Datum::Int(0)) && cell.value.as_name() != Some(""))
    };
    if functions::returns_value(f) && (has(Role::Value) || has(Role::Result)) {
        return;
    }
    let text = find(Field::is_message).and_then(Datum::as_name);
    let message = text.and_then(outcome::of_message);
    // A message that names no error may only describe the operation.
    slots
        .reply
        .extend(text.filter(|text| Cause::of_text(text) > Cause::Unrecognized).map(|text| (text.to_owned(), None)));
    slots.signal = Signal::combine(slots.signal, message.or((severity == Severity::Error).then_some(Signal::Error)));
}

/// Applies a flag such as `applied`, a row count, or the reply to a delete.
pub(super) fn apply_effect(slots: &mut Slots<'_>, f: &str, fields: &Fields, conventions: &Conventions) {
    if !slots.signal.is_none_or(Signal::is_success) || functions::returns_value(f) {
        return;
    }
    let number = |role: Role| slots.cell(role)?.value.as_int();
    if functions::counter_step(f).is_some()
        && number(Role::Result).is_some_and(|result| number(Role::Input).or(number(Role::Value)) == Some(result))
    {
        slots.details.push(Mark::Echo.with(Datum::Nil));
    }

    let is_delete = functions::is_delete(f);
    let replies_with_count = is_delete
        || functions::is_insert(f)
        || functions::is_update(f)
        || (slots.is_conditional && functions::is_write(f));
    let reply = if replies_with_count { slots.cell(Role::Result) } else { None };
    let existence = if is_delete { slots.existence.map(|cell| &slots.row.cells[usize::from(cell)]) } else { None };
    let candidates = [slots.cell(Role::Applied), existence, reply];
    let found = candidates.into_iter().flatten().find_map(|cell| Some((cell.field, outcome::effect(&cell.value)?)));
    let Some((field, has_effect)) = found else { return };

    // If writes return `true`, then `false` may report an error.
    let is_reply = reply.is_some_and(|reply| reply.field == field);
    let is_flag = is_reply && reply.is_some_and(|reply| matches!(reply.value, Datum::Bool(_)));
    if is_flag && (!is_delete || (slots.signal.is_none() && conventions.is_true_in_writes(field))) {
        return;
    }
    // An insert into a set may repeat its element, and its reply may be an ID.
    if is_reply && !is_delete && !reply.is_some_and(|reply| matches!(reply.value, Datum::Int(0 | 1))) {
        return;
    }

    // A true flag may only report success, and so may a reply that writes give too.
    let is_count = slots.row.get(field).is_some_and(|value| outcome::flag(value).is_none() || value.as_int().is_some())
        && if is_reply { !conventions.is_true_in_writes(field) } else { fields.all[field].word != "applied" };

    if has_effect
        && (functions::is_update(f)
            || functions::is_insert(f)
            || (slots.is_conditional && !functions::is_cas(f))
            || (is_delete && is_count))
    {
        slots.details.push(Mark::Applied.with(Datum::Nil));
    } else if !has_effect && conventions.reports_effect(field, f) {
        slots.signal = Some(Signal::Failed);
        slots.reply_with(field, fields, Cause::Unchanged);
    }
    if is_reply {
        slots.take(Role::Result);
    }
}

/// Whether the row reports a second or later attempt of its operation.
pub(super) fn is_retried(slots: &Slots<'_>, fields: &Fields) -> bool {
    slots.row.cells.iter().any(|cell| match fields.all[cell.field].word.as_str() {
        "attempt" | "attempts" => cell.value.as_int() > Some(1),
        "retry" | "retries" | "retried" => outcome::effect(&cell.value) == Some(true),
        _ => false,
    })
}
