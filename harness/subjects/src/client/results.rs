//! Checks that each successful result has the form of its operation, and contains only values that a
//! client can have written.

use std::collections::BTreeSet;

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_checkers::record::{Datum, Record};
use hearsay_checkers::{EventType, encode_siblings};
use hearsay_core::NodeId;
use hearsay_plan::Plan;
use hearsay_workloads::{DataSpec, DataType, MaelstromWorkload, WorkloadSpec};
use serde_json::{Value, json};

use crate::Answer;
use crate::clients::Session;
use crate::replies::{corrupt, excerpt, is_quoted_integer, malformed};
use crate::request::{NOT_A_REPLICA, Request, datum};

/// The number that the history records for a corrupt value. No client writes it.
const UNWRITTEN: i64 = i64::MAX;

/// The form of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// The result is ignored, or only the model knows its form.
    Any,
    /// A written value, or null.
    Value,
    /// A list of written values.
    Elements,
    /// A list of written values and nulls.
    Events,
    /// An integer, or null.
    Sum,
    /// An offset or a revision, which the system assigns.
    Position,
    Balances,
    /// A list of pairs of a key and a written value.
    Rows,
    Messages,
    ListSteps,
    RegisterSteps,
}

impl Form {
    fn of(request: &Request, maelstrom: Option<MaelstromWorkload>) -> Form {
        let data = match maelstrom {
            Some(MaelstromWorkload::Broadcast | MaelstromWorkload::GSet) => "set",
            Some(MaelstromWorkload::GCounter | MaelstromWorkload::PnCounter) => "counter",
            Some(MaelstromWorkload::TxnListAppend) => "list",
            _ => request.data,
        };
        match (request.f, data) {
            _ if request.is_custom() => Form::Any,
            ("read", "register") | ("dequeue", _) => Form::Value,
            ("read", "set" | "broadcast") | ("drain", _) => Form::Elements,
            ("read", "counter") => Form::Sum,
            ("read", "bank") => Form::Balances,
            ("scan", _) => Form::Rows,
            ("final-watch", _) => Form::Events,
            ("send" | "revision", _) => Form::Position,
            ("poll", _) => Form::Messages,
            ("txn", "list") => Form::ListSteps,
            ("txn", _) => Form::RegisterSteps,
            _ => Form::Any,
        }
    }
}

fn maelstrom_workload(workload: &WorkloadSpec) -> Option<MaelstromWorkload> {
    let WorkloadSpec::Data(DataSpec { data: DataType::Maelstrom(spec), .. }) = workload else { return None };
    Some(spec.workload)
}

/// Completes the record of an operation with a corrupt reply. A read of stored values returns
/// [`UNWRITTEN`]. The effect of any other operation is unknown, because its client may have stopped
/// at the corrupt value.
pub(super) fn record_corruption(record: &mut Record, request: &Request, workload: &WorkloadSpec, error: &str) {
    let arguments = || request.value.as_array().into_iter().flatten();
    let reads = |value: Value| arguments().map(|step| json!(["r", step[1], value])).collect();
    let value: Option<Value> = match Form::of(request, maelstrom_workload(workload)) {
        Form::Value | Form::Sum => Some(json!(UNWRITTEN)),
        Form::Elements | Form::Events => Some(json!([UNWRITTEN])),
        Form::Rows => Some(json!([[request.key, UNWRITTEN]])),
        Form::Balances => Some(arguments().filter_map(Value::as_str).map(|account| (account, UNWRITTEN)).collect()),
        Form::ListSteps if request.is_read() => Some(reads(json!([UNWRITTEN]))),
        Form::RegisterSteps if request.is_read() => Some(reads(json!(UNWRITTEN))),
        _ => None,
    };

    record.error = Some(Box::new(Datum::text(error)));
    match value {
        Some(value) => {
            record.kind = EventType::Ok;
            record.value = datum(&value);
        }
        None => record.kind = EventType::Info,
    }
}

/// Stores the result of a read or a scan of registers. As for Hearsay's own node, a read has the greatest sibling as its
/// value, and its error text lists all siblings. A row has one value or a list of siblings.
pub(super) fn record_registers(record: &mut Record, result: &Value) {
    let siblings = |value: &Value| {
        let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let number = |value: &Value| value.as_u64().or(value.as_f64().map(|number| number as u64));
        Vec::from_iter(BTreeSet::from_iter(values.iter().filter_map(number)))
    };
    if record.f.as_ref() == "scan" {
        let rows = result.as_array().into_iter().flatten().map(|row| match &siblings(&row[1])[..] {
            [value] => json!([row[0], value]),
            values => json!([row[0], values]),
        });
        record.value = datum(&rows.collect());
        return;
    }
    let values = siblings(result);
    record.value = datum(&json!(values.last()));
    record.error = (values.len() > 1).then(|| Box::new(Datum::text(&encode_siblings(&values))));
}

/// The rules for the results of one run.
#[derive(Clone, Copy, Debug)]
pub(super) struct ResultRules {
    maelstrom: Option<MaelstromWorkload>,
    has_client_program: bool,
    /// Whether no model examines the reads of registers, so that they may have the forms of `read-local`.
    allows_local_forms: bool,
    keeps_siblings: bool,
}

impl ResultRules {
    pub(super) fn of(plan: &Plan) -> ResultRules {
        let examines_reads = |checker: &String| {
            hearsay_checkers::find(checker).is_some() && !matches!(checker.as_str(), "convergence" | "availability")
        };
        ResultRules {
            maelstrom: maelstrom_workload(&plan.workload),
            has_client_program: plan.subject.as_ref().is_some_and(|subject| subject.client.is_user_defined()),
            allows_local_forms: !plan.expect.keys().any(examines_reads),
            keeps_siblings: plan.abilities().keeps_siblings,
        }
    }

    /// Returns a session that applies the rules to the results of `session`.
    pub(super) fn enforce(self, session: Box<dyn Session>) -> Box<dyn Session> {
        Box::new(Checked { session, rules: self })
    }

    /// Returns the answer that replaces a successful one whose result breaks the rules.
    pub(super) fn reject(self, request: &Request, answer: &Answer) -> Option<Answer> {
        let Answer::Ok(result) = answer else { return None };
        self.check(Form::of(request, self.maelstrom), &request.value, result).err()
    }

    /// Null is a valid empty list, because Go encodes a nil slice that way.
    fn check(self, form: Form, argument: &Value, result: &Value) -> Result<(), Answer> {
        let each = |form, items: &[Value]| items.iter().try_for_each(|item| self.check(form, argument, item));
        match (form, result) {
            (Form::Any, _) | (Form::Value | Form::Elements | Form::Events | Form::Sum, Value::Null) => Ok(()),
            (Form::Value, Value::String(text))
                if self.allows_local_forms && !self.keeps_siblings && text == NOT_A_REPLICA =>
            {
                Ok(())
            }
            (Form::Value, Value::Array(siblings)) if self.allows_local_forms => each(Form::Value, siblings),
            (Form::Value, Value::Array(siblings)) if self.keeps_siblings => {
                siblings.iter().try_for_each(|sibling| self.integer(sibling, 0))
            }
            (Form::Value, Value::Array(items)) if self.has_client_program && items.iter().all(Value::is_u64) => {
                Err(wrong_form(result, "one value, unless the subject has `write_order: siblings`"))
            }
            (Form::Value, _) => self.integer(result, 0),
            (Form::Sum, _) => self.integer(result, i64::MIN),
            (Form::Position, _) if result.is_i64() || result.is_u64() => Ok(()),
            (Form::Position, _) => Err(wrong_form(result, "an integer")),
            (Form::Elements, Value::Array(items)) => items.iter().try_for_each(|item| self.integer(item, 0)),
            (Form::Events, Value::Array(items)) => each(Form::Value, items),
            (Form::Elements | Form::Events, _) => Err(corrupt(result)),
            (Form::Balances, Value::Object(accounts)) => {
                accounts.values().try_for_each(|balance| self.check(Form::Sum, argument, balance))
            }
            (Form::Balances, Value::Array(balances)) => each(Form::Sum, balances),
            (Form::Balances, _) => Err(wrong_form(result, "an object with the balance of each account")),
            (Form::Rows, _) => self.rows(result),
            (Form::Messages, _) => self.messages(result),
            (Form::ListSteps | Form::RegisterSteps, _) => self.transaction(form, argument, result),
        }
    }

    /// Accepts an integer of at least `min`, including one that is written like `5.0`.
    fn integer(self, value: &Value, min: i64) -> Result<(), Answer> {
        let is_valid = |number: f64| number.fract() == 0.0 && (min as f64..UNWRITTEN as f64).contains(&number);
        if value.as_f64().is_some_and(is_valid) {
            Ok(())
        } else if self.has_client_program && is_quoted_integer(value) {
            Err(wrong_form(value, "a number instead of a string"))
        } else {
            Err(corrupt(value))
        }
    }

    fn rows(self, result: &Value) -> Result<(), Answer> {
        let wrong = || wrong_form(result, "a list of [key, value] pairs, without the deleted keys");
        for row in result.as_array().map(Vec::as_slice).or(result.is_null().then_some(&[])).ok_or_else(wrong)? {
            match row.as_array().map(Vec::as_slice) {
                Some([Value::String(_), value]) if !value.is_null() && *value != json!([]) => {
                    ResultRules { allows_local_forms: false, ..self }.check(Form::Value, result, value)?;
                }
                _ => return Err(wrong()),
            }
        }
        Ok(())
    }

    fn messages(self, result: &Value) -> Result<(), Answer> {
        let wrong = || wrong_form(result, "an object with a list of [offset, message] pairs for each key");
        for pairs in result.as_object().ok_or_else(wrong)?.values().filter(|pairs| !pairs.is_null()) {
            for pair in pairs.as_array().ok_or_else(wrong)? {
                match pair.as_array().map(Vec::as_slice) {
                    Some([offset, message]) if offset.is_i64() => self.integer(message, 0)?,
                    _ => return Err(wrong()),
                }
            }
        }
        Ok(())
    }

    fn transaction(self, form: Form, argument: &Value, result: &Value) -> Result<(), Answer> {
        let [requested, returned] = [argument, result].map(|steps| steps.as_array().map_or(&[][..], Vec::as_slice));
        let read_form = if form == Form::ListSteps { Form::Elements } else { Form::Value };
        for step in returned.iter().filter(|step| step[0] == "r") {
            self.check(read_form, argument, &step[2])?;
        }

        // The models take the appends from the invocation if the result has no steps.
        let only_appends = requested.iter().all(|step| step[0] == "append");
        let is_complete = returned.len() == requested.len() && returned.iter().all(|step| step.get(2).is_some());
        if is_complete || (only_appends && returned.is_empty()) {
            return Ok(());
        }
        Err(wrong_form(result, "every step of the request, with the value of each read"))
    }
}

fn wrong_form(result: &Value, expected: &str) -> Answer {
    malformed(format!("the client returned {}, but must return {expected}", excerpt(&result.to_string())))
}

struct Checked {
    session: Box<dyn Session>,
    rules: ResultRules,
}

impl Session for Checked {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        let rules = self.rules;
        self.session.ask(node, request).map(move |answer| rules.reject(request, &answer).unwrap_or(answer)).boxed()
    }

    fn version(&self) -> Option<u64> {
        self.session.version()
    }

    fn forget(&mut self, node: NodeId) {
        self.session.forget(node);
    }
}
