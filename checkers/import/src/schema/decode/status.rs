//! Sorts the cells of a row into roles, and derives its outcome from its statuses, errors and result.

use super::Decoder;

use crate::fields::marks::Mark;
use crate::fields::outcome::{self, Severity, Signal};
use crate::fields::reading::ErrorMeaning;
use crate::fields::reply::{self, Cause, text_of};
use crate::fields::roles::Role;
use crate::fields::row::{Fields, Row};
use crate::fields::{functions, numbers};
use crate::schema::effects;
use crate::schema::expectations::is_filled;
use crate::schema::mapping::{Binding, Style, Use};
use crate::schema::slots::{Slot, Slots, flag_text};
use crate::source::{Parsed, syntax_error};
use hearsay_history::event::EventType;
use hearsay_history::recording::Record;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::util::text::shell_quoted;
use hearsay_models::datatypes::locks;

impl Decoder {
    pub(super) fn sort_cells<'r>(&mut self, row: &'r mut Row, fields: &Fields) -> Parsed<Slots<'r>> {
        let mut slots: [Option<Slot>; Role::COUNT] = [None; Role::COUNT];
        let mut signal = None;
        let mut event_type = None;
        let mut details = Vec::new();
        let mut has_leftovers = false;
        let mut error = None;
        let mut is_missing = false;
        let mut declined = None;
        let mut reply = Vec::new();
        let mut is_stated = false;
        let mut existence = None;
        let mut false_flag = None;
        let mut has_unused_field = false;
        for (position, cell) in (0..).zip(&mut row.cells) {
            let binding = match self.mapping.uses[cell.field] {
                Use::Bound(binding) => binding,
                other => {
                    match other {
                        Use::Detail => details.push((Datum::keyword(&fields.all[cell.field].name), cell.value.clone())),
                        Use::Hints => self.hints = Some(cell.value.clone()),
                        _ => has_leftovers = true,
                    }
                    self.used[cell.field] |= other != Use::Leftover;
                    continue;
                }
            };

            if binding.role.is_shared() {
                self.used[cell.field] = true;
                if self.is_textual
                    && let Some(code) = outcome::code(&cell.value)
                {
                    cell.value = Datum::Int(code);
                }
                let is_flag = || outcome::flag(&cell.value).is_some() && binding.style != Style::Grpc;
                let text = || if is_flag() { flag_text(cell.field, &cell.value, fields) } else { text_of(&cell.value) };
                let is_event_type = || {
                    binding.style == Style::EventType && cell.value.as_name().and_then(outcome::event_type).is_some()
                };
                let stated = match self.stated_signal(&cell.value, text) {
                    Some(_) if is_event_type() => None,
                    stated => stated,
                };
                let mut cause = None;
                let reported = match (binding.role, binding.style) {
                    _ if stated.is_some() => stated,
                    (_, Style::Level) if fields.all[cell.field].is_log_level() => None,
                    (_, Style::Level) => {
                        (outcome::severity(&cell.value) == Some(Severity::Error)).then_some(Signal::Error)
                    }
                    (_, Style::Message) => cell.value.as_name().and_then(outcome::of_message),
                    (role, Style::Grpc) if let Some((code, reported)) = grpc_status(&cell.value) => {
                        cause = Some(Cause::of_grpc_status(code));
                        signal = signal.max(Some(reported));
                        Some(reported).filter(|reported| role == Role::Outcome || !reported.is_success())
                    }
                    (Role::Error, _) if self.conventions.no_error.as_ref() == Some(&cell.value) => None,
                    (Role::Error, _) => outcome::of_error(&cell.value),
                    (_, Style::Existence) => {
                        existence = Some(position);
                        is_missing |= outcome::flag(&cell.value) == Some(false);
                        None
                    }
                    (_, Style::Answer | Style::Flag)
                        if outcome::flag(&cell.value) == Some(false) && fields.all[cell.field].parent.is_none() =>
                    {
                        false_flag =
                            false_flag.filter(|(style, _)| *style == Style::Flag).or(Some((binding.style, position)));
                        None
                    }
                    (_, Style::Flag | Style::Answer)
                        if cell.value == Datum::Bool(false) && fields.all[cell.field].parent.is_some() =>
                    {
                        declined = Some(position);
                        None
                    }
                    (_, Style::EventType) if let Some(kind) = cell.value.as_name().and_then(outcome::event_type) => {
                        event_type = Some(kind);
                        Some([Signal::Invoked, Signal::Ok, Signal::Failed, Signal::NoAnswer][kind as usize])
                    }
                    // Jepsen's `type` takes precedence, so other outcome fields need not be valid.
                    _ if event_type.is_some() && !self.is_textual => None,
                    _ => status(&cell.value, binding, &fields.all[cell.field].name)
                        .or_else(|problem| syntax_error(cell.at, problem))?,
                };

                is_stated |= stated.is_some();
                if self.is_textual
                    && (stated.is_some() || reported.is_some_and(|it| !it.is_success() && it != Signal::Invoked))
                {
                    reply.push((text(), cause.or(is_flag().then_some(Cause::Unstated))));
                }

                let strongest = if binding.role == Role::Error { &mut error } else { &mut signal };
                *strongest = reported.max(*strongest);
                if binding.role == Role::Outcome || cell.value.is_nil() || (reported.is_none() && self.is_textual) {
                    continue;
                }
            }

            let slot = &mut slots[binding.role as usize];
            if slot.is_none_or(|slot| binding.rank < slot.rank) {
                *slot = Some(Slot { cell: position, rank: binding.rank });
                has_unused_field |= !self.used[cell.field];
            }
        }
        if has_unused_field {
            for slot in slots.iter().flatten() {
                self.used[row.cells[usize::from(slot.cell)].field] = true;
            }
        }

        let signal = Signal::combine(signal, error);
        let is_conditional = false;
        let mut slots = Slots {
            row,
            slots,
            signal,
            event_type,
            is_missing,
            existence,
            reply,
            is_stated,
            is_conditional,
            is_if_absent: false,
            declined,
            details,
            has_leftovers,
        };
        let false_flag = if signal.is_none_or(Signal::is_success) { false_flag } else { None };
        match false_flag {
            Some((Style::Answer, cell)) => slots.declined = Some(cell),
            // The flag could report an error, or the answer to a condition.
            Some((_, cell)) => {
                slots.signal = Some(Signal::Error);
                slots.reply_with(slots.row.cells[usize::from(cell)].field, fields, Cause::Conflict);
            }
            None => {}
        }
        Ok(slots)
    }

    /// Returns the signal of a status or an error whose meaning the user stated. A pattern with `*`
    /// does not apply to the usual words for success.
    fn stated_signal(&self, value: &Datum, text: impl Fn() -> String) -> Option<Signal> {
        let stated = Some(&self.mapping.synonyms.stated).filter(|it| !it.errors.is_empty() && !value.is_nil())?;
        let text = text();
        let (pattern, meanings) = stated.error_entry(&[&text])?;
        let is_routine = outcome::of_error(value).is_none()
            || outcome::flag(value).is_some()
            || outcome::of_status(value).is_some_and(|signal| signal.is_success() || signal == Signal::Invoked);
        (*pattern == text || !is_routine).then_some(if meanings[..] == [ErrorMeaning::Ok] {
            Signal::Ok
        } else {
            Signal::Error
        })
    }

    /// Sets the type and the value of a completion.
    pub(super) fn complete(
        &self,
        record: &mut Record,
        input: Datum,
        result: Datum,
        slots: &mut Slots<'_>,
    ) -> Parsed<()> {
        let mut signal = slots.signal.unwrap_or(Signal::Ok);
        let f = &*record.f;
        if functions::returns_value(f) {
            if !result.is_nil() || self.conventions.reads_have_expectations {
                record.value = result;
            }
            let may_be_error =
                self.is_textual && !self.conventions.stores_error_text && slots.signal != Some(Signal::Ok);
            // Only an exact entry turns a result into an error, because a pattern could match data.
            let is_stated =
                record.value.as_name().is_some_and(|text| self.mapping.synonyms.stated.errors.contains_key(text));
            if let Some(error) = is_stated
                .then_some(Signal::Error)
                .or_else(|| outcome::of_error_result(may_be_error.then_some(&record.value)?))
            {
                slots.reply.push((text_of(&record.value), None));
                signal = signal.max(error);
                record.error.get_or_insert(Box::new(std::mem::replace(&mut record.value, Datum::Nil)));
            }
        } else {
            let argument = if input.is_nil() { std::mem::replace(&mut record.value, Datum::Nil) } else { input };
            let only_acknowledges =
                functions::is_write(f) || functions::is_cas(f) || matches!(f, "delete" | "d" | "append");
            let reported = match &result {
                _ if result == argument => None,
                Datum::Str(text) if let Some(stated) = self.stated_signal(&result, || text.to_string()) => {
                    slots.is_stated = true;
                    Some(stated)
                }
                Datum::Nil
                    if (f == functions::PUT_IF_ABSENT || slots.is_if_absent)
                        && self.conventions.acknowledges_inserts
                        && signal.is_success() =>
                {
                    Some(Signal::Error)
                }
                _ if argument.is_nil() && self.conventions.stores_error_text && functions::needs_value(f) => None,
                // The answer of a conditional operation whose condition was false.
                Datum::Bool(false) | Datum::Int(0) if slots.is_conditional && !signal.is_success() => Some(signal),
                Datum::Int(0) if functions::is_cas(f) => Some(Signal::Failed),
                Datum::Bool(false) if slots.is_conditional => Some(Signal::Failed),
                Datum::Bool(false) if locks::has_compound_value(f) => Some(Signal::Failed),
                Datum::Bool(done) => Some(if *done { Signal::Ok } else { Signal::Error }),
                Datum::Int(code @ 400..) if !argument.is_nil() && only_acknowledges && slots.signal.is_none() => {
                    outcome::of_http_status(*code).map(|_| Signal::Error)
                }
                _ if argument.is_nil() && functions::needs_value(f) => {
                    result.as_name().and_then(outcome::of_word).filter(|reported| *reported != Signal::Invoked)
                }
                _ if result.as_name().is_some() => outcome::of_status(&result),
                _ => None,
            };

            // A conditional write may return the value that it found.
            let is_data = result.as_name().is_some() || (f == functions::PUT_IF_ABSENT && !result.is_nil());
            let returns_previous = reported.is_none()
                && slots.signal.is_none()
                && is_data
                && result != argument
                && !argument.is_nil()
                && (f == functions::PUT_IF_ABSENT || functions::is_cas(f));
            if returns_previous && argument.items().and_then(<[Datum]>::first) != Some(&result) {
                signal = Signal::Error;
                slots.reply.push(("result=another value".to_owned(), Some(Cause::Conflict)));
            }

            if reported.is_none()
                && !returns_previous
                && only_acknowledges
                && !argument.is_nil()
                && result != argument
                && slots.signal.is_none()
                && result.as_name().is_some()
            {
                let at = slots.cell(Role::Result).map_or(0, |cell| cell.at);
                return syntax_error(
                    at,
                    format!(
                        "the result {result} does not show whether this {f} succeeded\nhelp: add a field `status` \
                             with ok, fail or timeout\n{}",
                        assume_help(&result)
                    ),
                );
            }

            if reported
                .is_some_and(|reported| !reported.is_success() || (slots.is_stated && result.as_name().is_some()))
            {
                let cause = if reported == Some(Signal::Failed) { Cause::Unchanged } else { Cause::Conflict };
                match result {
                    Datum::Nil | Datum::Bool(_) | Datum::Int(0) if !signal.is_success() => {}
                    Datum::Nil | Datum::Bool(_) | Datum::Int(0) => {
                        slots.reply.push((format!("result={result}"), Some(cause)))
                    }
                    _ => slots.reply.push((text_of(&result), None)),
                }
            }

            signal = signal.max(reported.unwrap_or(Signal::Returned));
            let is_acknowledgment =
                reported.is_some() || (only_acknowledges && !(argument.is_nil() && functions::needs_value(f)));
            record.value = if result.is_nil() || is_acknowledgment { argument } else { result };
        }

        slots.signal = Some(signal);
        record.kind = match signal {
            Signal::Returned | Signal::Ok => EventType::Ok,
            Signal::NotFound if functions::is_read(f) => {
                record.value = Datum::Nil;
                record.error = None;
                EventType::Ok
            }
            Signal::AmbiguousFailure | Signal::Failed => EventType::Fail,
            Signal::NotFound | Signal::Remark | Signal::Error | Signal::NoAnswer | Signal::Invoked => EventType::Info,
        };
        Ok(())
    }

    /// Attaches the reply to a completion that did not simply succeed. `name` is its function in the
    /// file.
    pub(super) fn add_reply(&mut self, record: &mut Record, name: Text, slots: &mut Slots<'_>, fields: &Fields) {
        let is_absent = slots.signal == Some(Signal::NotFound);
        let is_plain = record.kind == EventType::Ok && !is_absent && !slots.is_stated;
        if slots.reply.is_empty() || record.kind == EventType::Invoke || is_plain || !self.is_textual {
            return;
        }

        if record.kind != EventType::Ok && functions::returns_value(&record.f) && has_result(record, slots) {
            slots.reply.push((reply::WITH_RESULT.to_owned(), Some(Cause::Unstated)));
            self.needs_all_records = true;
        }

        let may_observe = |(text, cause): &reply::Part| match cause.unwrap_or_else(|| Cause::of_text(text)) {
            Cause::Absent | Cause::SomethingMissing | Cause::Unchanged => true,
            Cause::Unrecognized => !functions::is_write(&record.f),
            _ => false,
        };
        self.needs_all_records = self.needs_all_records
            || (record.kind != EventType::Ok && slots.reply.iter().any(may_observe))
            || (slots.reply.len() > 1
                && is_absent
                && reply::blames_other_object(slots.reply.iter().map(|(text, _)| text)));
        if !functions::returns_value(&record.f) && effects::is_retried(slots, fields) {
            slots.reply.push((reply::RETRIED.to_owned(), Some(Cause::Unstated)));
        }
        Mark::Reply.set(record, reply::to_datum(&slots.reply));
        if !name.is_empty() {
            Mark::Function.set(record, Datum::Str(name));
        }
    }
}

/// Whether a read that did not succeed seems to have returned something. A test may mark a read as failed
/// because it expected another result.
fn has_result(record: &Record, slots: &Slots<'_>) -> bool {
    let value = &record.value;
    let has_value = is_filled(value) && !numbers::may_mean_absent(value);
    let expects_value = slots.cell(Role::Expected).is_some_and(|cell| is_filled(&cell.value));
    slots.signal < Some(Signal::NotFound) && (has_value || (expects_value && record.error.is_none()))
}

/// A gRPC status code, which may be quoted, and its signal.
fn grpc_status(value: &Datum) -> Option<(i64, Signal)> {
    let code = numbers::as_integer(value).or_else(|| value.as_name()?.parse().ok())?;
    Some((code, outcome::of_grpc_status(code)?))
}

/// The signal of an outcome field. An error is a message with its help.
fn status(value: &Datum, binding: Binding, name: &str) -> Result<Option<Signal>, String> {
    if value.is_nil() || value.as_name() == Some("") {
        return Ok(None);
    }
    let is_flag =
        matches!(binding.style, Style::Flag | Style::NegatedFlag | Style::Answer) || matches!(value, Datum::Bool(_));
    let flag = if is_flag { outcome::flag(value) } else { None };
    let signal = match flag {
        Some(false) if binding.style == Style::NegatedFlag => return Ok(None),
        Some(true) if binding.style != Style::NegatedFlag => Some(Signal::Ok),
        Some(_) => Some(Signal::Error),
        // A consumer found no message.
        None if matches!(value.as_name(), Some("empty" | "EMPTY")) => Some(Signal::Ok),
        None => outcome::of_status(value),
    };
    signal.map(Some).ok_or_else(|| match binding.style {
        Style::EventType => format!("{value} is not an event type\nhelp: write invoke, ok, fail or info"),
        _ => format!(
            "{value} in the field `{name}` is not a known outcome\nhelp: write ok, fail (certainly no effect), error or \
             timeout; if another field has the outcome, name it with `--map outcome=FIELD`\n{}", assume_help(value)
        ),
    })
}

/// Returns the help for a status that is not recognized.
fn assume_help(status: &Datum) -> String {
    let option = shell_quoted(&format!("errors.{}=MEANING", text_of(status)));
    format!("help: or add `--assume {option}`, where MEANING is ok, indeterminate, failed, absent or mismatch")
}
