//! A row whose cells have been sorted into roles.

use super::expectations::{allows_overwrite, is_filled};
use crate::fields::functions;
use crate::fields::outcome::{self, Signal};
use crate::fields::reply::{Cause, Part, text_of};
use crate::fields::roles::Role;
use crate::fields::row::{Cell, Fields, Row};
use hearsay_history::event::EventType;
use hearsay_history::recording::datum::Datum;

/// The cell that fills a role in the current row.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slot {
    pub(crate) cell: u16,
    pub(crate) rank: u8,
}

pub(crate) struct Slots<'r> {
    pub(crate) row: &'r mut Row,
    /// Indexed by role.
    pub(crate) slots: [Option<Slot>; Role::COUNT],
    /// The strongest signal of the outcome and error fields.
    pub(crate) signal: Option<Signal>,
    /// The word in Jepsen's `type` field.
    pub(crate) event_type: Option<EventType>,
    /// Whether a field such as `found` is false.
    pub(crate) is_missing: bool,
    /// The cell of a field such as `found`.
    pub(crate) existence: Option<u16>,
    /// The statuses, errors and flags that report something other than a success.
    pub(crate) reply: Vec<Part>,
    /// Whether the user stated the meaning of a part of the reply.
    pub(crate) is_stated: bool,
    /// Whether the row is a write with a condition.
    pub(crate) is_conditional: bool,
    /// Whether a flag makes the write require an absent key.
    pub(crate) is_if_absent: bool,
    /// The cell of a false flag that answers the request, such as `Output.Ok`.
    pub(crate) declined: Option<u16>,
    pub(crate) details: Vec<(Datum, Datum)>,
    pub(crate) has_leftovers: bool,
}

/// Formats a flag or a count, which means nothing without the name of its field.
pub(crate) fn flag_text(field: usize, value: &Datum, fields: &Fields) -> String {
    format!("{}={}", fields.all[field].name, text_of(value))
}

impl Slots<'_> {
    pub(crate) fn has(&self, role: Role) -> bool {
        self.slots[role as usize].is_some()
    }

    #[inline]
    pub(crate) fn cell(&self, role: Role) -> Option<&Cell> {
        self.slots[role as usize].map(|slot| &self.row.cells[usize::from(slot.cell)])
    }

    /// Whether the row has the flag of a write that requires an absent key.
    pub(crate) fn has_if_absent_flag(&self, fields: &Fields) -> bool {
        self.cell(Role::IfAbsent).is_some_and(|cell| {
            let is_false = outcome::flag(&cell.value) == Some(false);
            if allows_overwrite(&fields.all[cell.field]) { is_false } else { is_filled(&cell.value) && !is_false }
        })
    }

    /// Whether the row of the function `f` has a condition that is not a part of its argument.
    pub(crate) fn has_expectation(&self, f: &str) -> bool {
        let has = |role| self.cell(role).is_some_and(|cell| !cell.value.is_nil() && cell.value.as_name() != Some(""));
        (has(Role::ExpectedVersion) || ((has(Role::Expected) || self.is_if_absent) && !functions::is_cas(f)))
            && !functions::returns_value(f)
    }

    /// Adds a flag or a count to the reply.
    pub(crate) fn reply_with(&mut self, field: usize, fields: &Fields, cause: Cause) {
        self.reply.push((flag_text(field, self.row.get(field).unwrap_or(&Datum::Nil), fields), Some(cause)));
    }

    /// Moves the value of a role out of the row, and returns it with its byte offset.
    #[inline]
    pub(crate) fn take(&mut self, role: Role) -> (Datum, usize) {
        self.slots[role as usize].map_or((Datum::Nil, 0), |slot| {
            let cell = &mut self.row.cells[usize::from(slot.cell)];
            (std::mem::replace(&mut cell.value, Datum::Nil), cell.at)
        })
    }
}
