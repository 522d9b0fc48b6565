//! Decodes a row into records according to the mapping. CSV, JSON and EDN share this code.

mod status;

use std::collections::BTreeMap;

use super::audit::Audit;
use super::clock::Clock;
use super::columns::Columns;
use super::conventions::Conventions;
use super::effects;
use super::mapping::{Layout, Mapping, Use};
use super::slots::{Slot, Slots};
use super::spelling::Spelling;
use crate::fields::marks::Mark;
use crate::fields::outcome::{self, Signal};
use crate::fields::reply::Cause;
use crate::fields::roles::Role;
use crate::fields::row::{Fields, Row};
use crate::fields::{functions, numbers};
use crate::source::{Parsed, syntax_error};
use crate::syntax::cell;
use hearsay_history::event::EventType;
use hearsay_history::recording::clients::is_nemesis;
use hearsay_history::recording::datum::{Datum, Text};
use hearsay_history::recording::{Process, Record};
use hearsay_models::datatypes::locks;

/// The number of function names that a reading lists.
const FUNCTIONS_MAX: usize = 64;

/// The records of one row.
#[derive(Debug)]
pub(crate) enum Decoded {
    /// An event, and whether it has its own index.
    Event(Record, bool),
    /// An invocation and its completion. Boxing keeps the enum as small as one record.
    Operation(Box<[Record; 2]>),
    /// The row is skipped.
    Nothing,
}

/// Decodes the rows of one history.
#[derive(Debug)]
pub(crate) struct Decoder {
    pub(crate) mapping: Mapping,
    pub(crate) clock: Clock,
    pub(crate) audit: Audit,
    pub(crate) columns: Columns,
    /// Whether keys and values are text, as in application logs, instead of typed data, as in
    /// Jepsen's histories.
    pub(crate) is_textual: bool,
    pub(crate) conventions: Conventions,
    /// For each field, whether it filled a role in some row.
    pub(crate) used: Vec<bool>,
    pub(crate) hints: Option<Datum>,
    pub(crate) has_operation_codes: bool,
    pub(crate) spelling: Spelling,
    /// The name in the records of each function of an application's log.
    pub(crate) functions: BTreeMap<Text, Text>,
    /// Whether the meaning of some record depends on the rest of the history.
    pub(crate) needs_all_records: bool,
}

impl Decoder {
    pub(crate) fn decode(&mut self, row: &mut Row, fields: &mut Fields) -> Parsed<Decoded> {
        let line = u32::try_from(row.line).unwrap_or(u32::MAX);
        let mut slots = self.sort_cells(row, fields)?;
        let process = process(slots.take(Role::Process), fields)?;
        let (name, f) = self.function(&mut slots, fields)?;
        slots.is_if_absent = slots.has_if_absent_flag(fields);
        let has_expectation = slots.has_expectation(&f);
        slots.is_conditional = has_expectation || functions::is_cas(&f) || &*f == functions::PUT_IF_ABSENT;

        if slots.is_missing && functions::is_read(&f) && slots.signal.is_none_or(Signal::is_success) {
            slots.signal = Some(Signal::NotFound);
        }
        // If the flag is never true for this function, false is only its default value.
        if let Some(cell) = slots.declined
            && (functions::is_cas(&f) || self.conventions.confirms(&f))
        {
            let is_refused = slots.is_conditional && slots.signal.is_none_or(Signal::is_success);
            let (signal, cause) =
                if is_refused { (Signal::Failed, Cause::Unchanged) } else { (Signal::Error, Cause::Unstated) };
            slots.signal = slots.signal.max(Some(signal));
            slots.reply_with(slots.row.cells[usize::from(cell)].field, fields, cause);
        }

        if self.is_textual {
            effects::apply_log_level(&mut slots, &f, fields);
        }
        if self.mapping.synonyms.is_enabled {
            effects::apply_effect(&mut slots, &f, fields, &self.conventions);
            if has_expectation {
                self.add_expectation(&mut slots, &name, fields)?;
            }
            self.add_marks(&mut slots, fields);
        }

        let is_invocation = self.mapping.layout == Layout::Events && slots.signal == Some(Signal::Invoked);
        // A completion that did not succeed may describe the error in place of a value.
        let is_data = is_invocation || slots.signal.is_none_or(Signal::is_success);
        let key = slots.has(Role::Key).then(|| self.key(&mut slots, fields)).transpose()?;
        let mut value = self.data(&mut slots, Role::Value, is_data, fields)?;
        let mut result = Datum::Nil;
        let mut input = Datum::Nil;
        if slots.has(Role::Input) || slots.has(Role::Result) || slots.has(Role::Expected) {
            input = self.data(&mut slots, Role::Input, true, fields)?;
            result = self.data(&mut slots, Role::Result, is_data, fields)?;
            if functions::is_cas(&f) && slots.has(Role::Expected) && !(input.is_nil() && value.is_nil()) {
                let new = std::mem::replace(if input.is_nil() { &mut value } else { &mut input }, Datum::Nil);
                input = Datum::List(vec![self.data(&mut slots, Role::Expected, true, fields)?, new]);
            }
        }
        if slots.has_leftovers && value.is_nil() && locks::has_compound_value(&f) {
            value = self.lock_parts(slots.row, fields);
        }

        let mut optional = |role: Role| slots.has(role).then(|| slots.take(role).0);
        let node = optional(Role::Node);
        let error = optional(Role::Error);
        let version = optional(Role::Version);
        let mut record = Record {
            index: 0,
            time: None,
            line,
            kind: EventType::Invoke,
            process,
            f,
            key: key.filter(|key| !key.is_nil() || !self.is_textual),
            value,
            node: node.and_then(|node| match node {
                Datum::Keyword(name) | Datum::Symbol(name) | Datum::Str(name) => Some(name),
                Datum::Int(number) if self.is_textual => Some(fields.names.get(&number.to_string())),
                _ => None,
            }),
            error: error.filter(|error| !error.is_nil()).map(Box::new),
            // Applications also call other things a version. Only a non-negative integer can order
            // writes.
            version: version.and_then(|version| u64::try_from(version.as_int()?).ok()),
            details: None,
        };
        if !slots.details.is_empty() {
            slots.details.sort();
            record.details = Some(Box::new(Datum::Map(std::mem::take(&mut slots.details))));
        }

        if self.mapping.layout == Layout::Events {
            let has_index = self.event(&mut record, input, result, &mut slots)?;
            self.add_reply(&mut record, name, &mut slots, fields);
            self.observe(None, &record, &slots);
            self.keep_ignored_cells(&mut record, &mut slots, fields);
            return Ok(Decoded::Event(record, has_index));
        }

        let invocation = self.operation(&mut record, input, result, &mut slots)?;
        self.add_reply(&mut record, name, &mut slots, fields);
        self.observe(Some(&invocation), &record, &slots);
        self.keep_ignored_cells(&mut record, &mut slots, fields);
        Ok(Decoded::Operation(Box::new([invocation, record])))
    }

    /// Passes the records of a client's row to the checks that need the entire history.
    fn observe(&mut self, invocation: Option<&Record>, record: &Record, slots: &Slots<'_>) {
        if matches!(&record.process, Process::Named(name) if is_nemesis(name)) {
            return;
        }

        self.audit.add_record(record);
        if self.mapping.synonyms.is_enabled {
            for record in invocation.into_iter().chain([record]) {
                self.spelling.add(record);
            }
            self.needs_all_records |= !functions::needs_value(&record.f) && numbers::may_mean_absent(&record.value);
        }
        for cell in if slots.has_leftovers { &slots.row.cells[..] } else { &[] } {
            if self.mapping.uses[cell.field] == Use::Leftover {
                self.audit.add_leftover(cell.field, &cell.value, record);
            }
        }
    }

    /// Moves the cells that filled no role into their columns, and links the record to them.
    #[inline]
    fn keep_ignored_cells(&mut self, record: &mut Record, slots: &mut Slots<'_>, fields: &Fields) {
        if !self.mapping.synonyms.is_enabled {
            return;
        }
        for cell in slots.row.cells.iter_mut().filter(|cell| !cell.value.is_nil()) {
            let used = self.mapping.uses[cell.field];
            // The cells that fill these roles have been taken, so another field outranked this one.
            let is_outranked =
                matches!(used.role(), Some(Role::Process | Role::Node | Role::Value | Role::Input | Role::Result));
            if used == Use::Leftover || is_outranked {
                self.columns.add(cell, fields);
            }
        }
        self.columns.finish_row(record);
    }

    /// Notes the expected value or version of a write. `name` is its function in the file.
    fn add_expectation(&self, slots: &mut Slots<'_>, name: &Text, fields: &mut Fields) -> Parsed<()> {
        let value = self.data(slots, Role::Expected, true, fields)?;
        let version = numbers::version(&self.data(slots, Role::ExpectedVersion, true, fields)?);
        if !value.is_nil() || slots.is_if_absent {
            slots.details.push(Mark::Expected.with(value));
        }
        slots.details.extend((!version.is_nil()).then(|| Mark::ExpectedVersion.with(version)));
        slots.details.extend((!name.is_empty()).then(|| Mark::Function.with(Datum::Str(name.clone()))));
        slots.slots[Role::Expected as usize] = None;
        Ok(())
    }

    /// Notes the facts of a row that only the entire history can interpret.
    fn add_marks(&mut self, slots: &mut Slots<'_>, fields: &Fields) {
        if let Some(slot) = slots.slots[Role::Version as usize] {
            let version = &mut slots.row.cells[usize::from(slot.cell)].value;
            *version = numbers::version(version);
            if !matches!(version, Datum::Nil | Datum::Int(_)) && self.mapping.has(Role::ExpectedVersion) {
                slots.details.push(Mark::Tag.with(version.clone()));
            }
        }

        let (mut offset, _) = slots.take(Role::Offset);
        numbers::unquote(&mut offset);
        match numbers::as_integer(&offset).map_or(offset, Datum::Int) {
            Datum::Nil | Datum::Int(..0) => {}
            offset => slots.details.push(Mark::Offset.with(offset)),
        }
        let (mut limit, _) = slots.take(Role::Limit);
        numbers::unquote(&mut limit);
        // Many systems take 0 or -1 for no limit.
        let limit = numbers::as_integer(&limit).filter(|limit| *limit > 0);
        slots.details.extend(limit.map(|limit| Mark::Limit.with(Datum::Int(limit))));
        if let Some(lifetime) = self.clock.lifetime(slots, fields) {
            slots.details.push(Mark::Lifetime.with(lifetime.to_datum()));
        }
        self.needs_all_records |=
            !slots.details.is_empty() || self.mapping.is_total_guessed || self.mapping.unread_conditions.is_some();
    }

    /// Takes the key. A key of several fields is the list of their values.
    #[inline]
    fn key(&mut self, slots: &mut Slots<'_>, fields: &mut Fields) -> Parsed<Datum> {
        if self.mapping.key_parts.is_empty() {
            return self.data(slots, Role::Key, true, fields);
        }

        let mut parts = Vec::with_capacity(self.mapping.key_parts.len());
        for &field in &self.mapping.key_parts {
            let cell = (0..).zip(&slots.row.cells).find(|(_, cell)| cell.field == field);
            slots.slots[Role::Key as usize] = cell.map(|(cell, _)| Slot { cell, rank: 0 });
            parts.push(self.data(slots, Role::Key, true, fields)?);
            self.used[field] = true;
        }
        Ok(if parts.iter().all(Datum::is_nil) { Datum::Nil } else { Datum::List(parts) })
    }

    /// Returns the name of the row's function in the file, and its name in the records.
    fn function(&mut self, slots: &mut Slots<'_>, fields: &mut Fields) -> Parsed<(Text, Text)> {
        let field = slots.cell(Role::Function).map(|cell| cell.field);
        let mut is_listed = false;
        let (name, f) = match slots.take(Role::Function) {
            (Datum::Keyword(name) | Datum::Symbol(name) | Datum::Str(name), _) => {
                let listed = self.functions.get(&name);
                is_listed = listed.is_some();
                let f = listed.cloned().unwrap_or_else(|| match self.mapping.synonyms.decode(&name) {
                    f if self.mapping.view_function.as_deref() == Some(f) => fields.names.get("view"),
                    same if std::ptr::eq(same, &*name) => name.clone(),
                    other => fields.names.get(other),
                });
                // Redis replies with the number of new elements, and 0 is a success too.
                let is_count = || slots.cell(Role::Result).and_then(|cell| outcome::effect(&cell.value)).is_some();
                if &*f == "add" && !name.eq_ignore_ascii_case("add") && is_count() {
                    slots.take(Role::Result);
                }
                (name, f)
            }
            (Datum::Nil, _) if self.mapping.view_function.as_deref() == Some("") => {
                (fields.names.get("view"), fields.names.get("view"))
            }
            (code, _) if let Some(f) = self.mapping.synonyms.decode_code(&code) => {
                (fields.names.get(&code.to_string()), fields.names.get(f))
            }
            (Datum::Nil, _) if self.mapping.layout == Layout::Events => (fields.names.get(""), fields.names.get("")),
            (Datum::Nil, at) => {
                return syntax_error(
                    at,
                    "this record has no function\nhelp: add a name such as read or write, or remove the record",
                );
            }
            (code, at) => {
                let is_nested = field.is_some_and(|field| fields.all[field].parent.is_some());
                let has_key = self.mapping.has(Role::Key);
                let input = slots.cell(Role::Input).map(|cell| &cell.value);
                let has_input = input.is_some_and(|input| !input.is_nil() && input.as_name() != Some(""));

                // The operation codes of Porcupine's key-value and register models.
                let f = match code {
                    Datum::Int(0) if is_nested && has_key && !has_input => "get",
                    Datum::Int(1) if is_nested && has_key && has_input => "put",
                    Datum::Int(2) if is_nested && has_key && has_input => "append",
                    Datum::Bool(true) if is_nested && (!has_input || input == Some(&Datum::Int(0))) => "get",
                    Datum::Bool(false) if is_nested && has_input => "put",
                    _ => {
                        return syntax_error(
                            at,
                            format!(
                                "{code} is not a function\nhelp: write a name such as read or write, or state its meaning, as in `--assume functions.{code}=get`"
                            ),
                        );
                    }
                };
                self.has_operation_codes = true;
                (fields.names.get(&code.to_string()), fields.names.get(f))
            }
        };
        if self.is_textual && !is_listed && self.functions.len() < FUNCTIONS_MAX && !self.functions.contains_key(&name)
        {
            self.functions.insert(name.clone(), f.clone());
        }
        Ok((name, f))
    }

    /// Takes a key or a value. With `is_checked`, a table cell that would be misread is an error.
    #[inline]
    fn data(&self, slots: &mut Slots<'_>, role: Role, is_checked: bool, fields: &mut Fields) -> Parsed<Datum> {
        let (mut value, at) = slots.take(role);
        if self.is_textual {
            if slots.row.is_text
                && is_checked
                && let Some(problem) = cell::problem(&value, &mut fields.names)
            {
                return syntax_error(at, problem);
            }
            if matches!(&value, Datum::Str(text) if numbers::is_nil(text))
                || matches!(value, Datum::Float(number) if number.is_nan())
            {
                return Ok(Datum::Nil);
            }
            if role == Role::Key && self.mapping.synonyms.is_enabled {
                numbers::unwrap_bytes(&mut value);
            }
            numbers::unquote(&mut value);
        }
        functions::respell_micro_operations(&mut value, &mut fields.names);
        Ok(value)
    }

    /// Logs of lock services use fields such as `owner` and `token` where Jepsen's tests use a map
    /// as the value.
    fn lock_parts(&mut self, row: &mut Row, fields: &mut Fields) -> Datum {
        let mut parts = Vec::new();
        for cell in row.cells.iter_mut().filter(|cell| self.mapping.uses[cell.field] == Use::Leftover) {
            if locks::is_value_field(&fields.all[cell.field].name) && !(cell.value.is_nil() && row.is_text) {
                self.used[cell.field] = true;
                let name = fields.names.get(&fields.all[cell.field].name);
                parts.push((Datum::Keyword(name), std::mem::replace(&mut cell.value, Datum::Nil)));
            }
        }
        parts.sort();
        if parts.is_empty() { Datum::Nil } else { Datum::Map(parts) }
    }

    /// Completes the record of an event, and returns whether it has its own index.
    fn event(&mut self, record: &mut Record, input: Datum, result: Datum, slots: &mut Slots<'_>) -> Parsed<bool> {
        let is_plain = input.is_nil() && result.is_nil();
        match (slots.event_type, slots.signal) {
            (Some(kind), _) if is_plain && (!self.is_textual || kind != EventType::Ok) => record.kind = kind,
            (_, None) => {
                let problem = "this record has no event type\nhelp: give it a type of invoke, ok, fail or info";
                return syntax_error(0, problem);
            }
            (_, Some(Signal::Invoked)) => {
                if !input.is_nil() {
                    record.value = input;
                } else if record.value.is_nil() && !functions::returns_value(&record.f) {
                    record.value = result;
                }
            }
            (event_type, _) => {
                self.complete(record, input, result, slots)?;
                if let Some(kind @ (EventType::Fail | EventType::Info)) = event_type {
                    record.kind = kind;
                }
            }
        }

        let other = if record.kind == EventType::Invoke { Role::Start } else { Role::End };
        let role = if slots.has(Role::Time) { Role::Time } else { other };
        record.time = self.clock.time(slots, role, &self.mapping)?;

        let index = match slots.take(Role::Index) {
            (Datum::Int(index @ 0..), _) => Some(index.cast_unsigned()),
            // Jepsen writes -1 for an operation that has no index yet.
            (Datum::Int(-1) | Datum::Nil, _) => None,
            (other, at) => {
                return syntax_error(at, format!("{other} is not an index\nhelp: write an integer from 0 up"));
            }
        };
        record.index = index.unwrap_or_default();
        Ok(index.is_some())
    }

    /// Makes `record` the completion of an operation, and returns the invocation.
    fn operation(&mut self, record: &mut Record, input: Datum, result: Datum, slots: &mut Slots<'_>) -> Parsed<Record> {
        let (start, end) = self.clock.interval(slots, &self.mapping)?;
        let returns_value = functions::returns_value(&record.f);
        // Go writes 0 for the unused argument of a read.
        let input = if returns_value && input == Datum::Int(0) { Datum::Nil } else { input };

        let claims_success = slots.signal.is_some_and(Signal::is_success);
        if end.is_none() && slots.signal.is_none() && !(returns_value && (!result.is_nil() || !record.value.is_nil())) {
            slots.signal = Some(Signal::NoAnswer);
        }
        // A log that reports successes and is silent about this operation has not seen it succeed.
        let has_value = returns_value && !(result.is_nil() && record.value.is_nil());
        if slots.signal.is_none() && !has_value && self.conventions.confirms(&record.f) {
            slots.signal = Some(Signal::NoAnswer);
        }

        let argument = if input.is_nil() && !returns_value { record.value.clone() } else { input.clone() };
        let has_result = !result.is_nil();
        self.complete(record, input, result, slots)?;
        if end.is_none() && record.kind == EventType::Ok {
            let evidence = if claims_success { "succeeded" } else { "returned a value" };
            return syntax_error(0, format!("this operation {evidence}, but it has no end time\nhelp: add the time"));
        }

        // Without this, an increment by 1 that returned 1 would look as if it only repeated its
        // argument.
        let is_implied = has_result && argument == Datum::Int(1) && matches!(&*record.f, "inc" | "incr" | "increment");
        let argument = if is_implied { Datum::Nil } else { argument };
        // Some logs have the value of a write in the result field.
        let argument =
            if argument.is_nil() && functions::needs_value(&record.f) { record.value.clone() } else { argument };

        let invocation = Record {
            kind: EventType::Invoke,
            time: Some(start),
            value: argument,
            error: None,
            version: None,
            ..record.clone()
        };
        record.time = Some(end.unwrap_or(start));
        Ok(invocation)
    }
}

fn process(cell: (Datum, usize), fields: &mut Fields) -> Parsed<Process> {
    let (value, at) = cell;
    Ok(match value {
        Datum::Int(number @ 0..) => Process::Client(number.cast_unsigned()),
        Datum::Int(number) => Process::Named(fields.names.get(&number.to_string())),
        Datum::Nil => Process::Unnamed,
        // Data frame libraries write integers as decimals if their column has an empty cell.
        Datum::Float(number) if number >= 0.0 && number.fract() == 0.0 && number < 9e15 => {
            Process::Client(number as u64)
        }
        Datum::Exact(_) if let Some(problem) = cell::rounded(&value) => return syntax_error(at, problem),
        Datum::Keyword(name) | Datum::Symbol(name) | Datum::Str(name) | Datum::Exact(name) => {
            match name.parse::<u64>() {
                Ok(number) if number.to_string() == *name => Process::Client(number),
                _ => Process::Named(name),
            }
        }
        other => return syntax_error(at, format!("{other} is not a process\nhelp: write an integer or a name")),
    })
}
