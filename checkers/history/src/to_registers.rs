//! Builds the index of a history of reads, writes and deletes.

use std::sync::Arc;

use super::History;
use super::columns::NONE;
use super::event::{Function, Outcome};
use super::operation::PairedOperation;
use super::recording::datum::Datum;
use super::recording::intern::ValueInterner;
use super::registers::{Clock, NO_KEY, NotRegisters, OPEN, RegisterOp, Registers, Sessions};

impl Registers {
    /// Indexes a history. A write of nil is a delete. If registers start at 0, a 0 that is read before
    /// any write of 0 begins counts as an absent key.
    pub(crate) fn of(history: &History<'_>) -> Result<Registers, NotRegisters> {
        if let Some(error) = &history.source.pairing_error {
            return Err(error.clone().into());
        }
        let mut others = history.operations().filter(|operation| Function::of_register(operation.f()).is_none());
        if history.function_names().iter().any(|f| Function::of_register(f).is_none())
            && let Some(other) = others.next()
        {
            return Err(match other.invocation().line() {
                0 if matches!(other.f(), "add" | "remove") => NotRegisters::Collections,
                line => NotRegisters::Function { line, f: other.f().to_owned() },
            });
        }

        let first_zeros = history.starts_at_zero().then(|| first_zeros(history));
        Ok(Registers::with_accesses(history, history.source.clock, |operation| {
            let (f, value) = access(operation).expect("the functions were checked above");
            let reads_initial_zero = f == Function::Read
                && first_zeros.as_ref().is_some_and(|zeros| {
                    value == Some(&Datum::Int(0)) && operation.ended < Some(zeros[key_slot(operation)])
                });
            (f, if reads_initial_zero { None } else { value })
        }))
    }

    /// Indexes a history whose functions and values `access` gives.
    pub fn with_accesses<'h>(
        history: &'h History<'_>,
        clock: Clock,
        access: impl Fn(&PairedOperation<'h>) -> (Function, Option<&'h Datum>),
    ) -> Registers {
        let mut registers = Registers { clock, labels: Arc::clone(&history.columns.labels), ..Registers::default() };
        registers.ops.reserve_exact(history.operations().len());
        let mut key_numbers = vec![NONE; history.columns.key_numbers() + 1];
        let mut sessions = Sessions::default();
        let mut is_plain = true;

        for operation in history.operations() {
            let key = &mut key_numbers[key_slot(&operation)];
            if *key == NONE {
                *key = registers.keys.len() as u32;
                registers.keys.push(operation.key().map_or_else(|| NO_KEY.into(), |key| key.to_string().into()));
                registers.has_keys |= operation.key().is_some();
            }

            let (f, value) = access(&operation);
            let value = value.filter(|value| !value.is_nil());
            let number = value.map_or(Some(0), Datum::as_unsigned);
            is_plain &= number.is_some();
            let (invoked, completed) = match clock {
                Clock::Nanoseconds => (operation.invoked_at().unwrap_or(0), operation.ended_at()),
                Clock::Positions => (operation.began.into(), operation.ended.map(u64::from)),
                Clock::Nothing => (0, operation.ended.map(|_| 0)),
            };
            let process = operation.client();
            let invocation = operation.invocation().position;
            registers.ops.push(RegisterOp {
                invoked,
                completed: completed.map_or(OPEN, |completed| completed.max(invoked)),
                value: number.unwrap_or_default(),
                index: operation.index(),
                process,
                session: sessions.of(process),
                key: *key,
                invocation,
                completion: operation.completion().map_or(invocation, |event| event.position),
                f: if f == Function::Write && value.is_none() { Function::Delete } else { f },
                outcome: operation.outcome,
                absent: value.is_none(),
            });
            if operation.outcome == Outcome::Info {
                sessions.retire(process);
            }
        }
        registers.sessions = sessions.count;

        if !is_plain {
            let mut values = ValueInterner::default();
            for (op, operation) in registers.ops.iter_mut().zip(history.operations()).filter(|(op, _)| !op.absent) {
                op.value = access(&operation).1.map_or(0, |value| values.number(value).into());
            }
            registers.values = Some(values.into_values().into());
        }
        registers
    }
}

/// Returns the function of an operation on a register, and the value that it read or wrote.
#[inline]
pub fn access<'h>(operation: &PairedOperation<'h>) -> Option<(Function, Option<&'h Datum>)> {
    let f = Function::of_register(operation.f())?;
    let value = match f {
        Function::Read => operation.result(),
        Function::Write => Some(operation.argument()),
        _ => None,
    };
    Some((f, value))
}

#[inline]
fn key_slot(operation: &PairedOperation<'_>) -> usize {
    operation.key_number().map_or(0, |key| key as usize + 1)
}

/// Returns, by [`key_slot`], the earliest position at which 0 may have been written to each key.
fn first_zeros(history: &History<'_>) -> Vec<u32> {
    let mut first = vec![NONE; history.columns.key_numbers() + 1];
    for operation in history.operations().filter(|operation| operation.outcome != Outcome::Fail) {
        if access(&operation) == Some((Function::Write, Some(&Datum::Int(0)))) {
            let first = &mut first[key_slot(&operation)];
            *first = operation.began.min(*first);
        }
    }
    first
}
