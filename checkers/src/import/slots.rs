//! A row whose cells have been sorted into roles.

use super::outcome::Signal;
use super::roles::Role;
use super::row::{Cell, Row};
use crate::EventType;
use crate::record::Datum;

/// The cell that fills a role in the current row.
#[derive(Clone, Copy, Debug)]
pub(super) struct Slot {
    pub(super) cell: u16,
    pub(super) rank: u8,
}

pub(super) struct Slots<'r> {
    pub(super) row: &'r mut Row,
    /// Indexed by role.
    pub(super) slots: [Option<Slot>; Role::COUNT],
    /// The strongest signal of the outcome and error fields.
    pub(super) signal: Option<Signal>,
    /// The word in Jepsen's `type` field.
    pub(super) event_type: Option<EventType>,
    /// Whether a field such as `found` is false.
    pub(super) is_missing: bool,
    /// Whether a flag inside a response, such as `Output.Ok`, is false.
    pub(super) is_declined: bool,
    pub(super) details: Vec<(Datum, Datum)>,
    pub(super) has_leftovers: bool,
}

impl Slots<'_> {
    pub(super) fn has(&self, role: Role) -> bool {
        self.slots[role as usize].is_some()
    }

    pub(super) fn cell(&self, role: Role) -> Option<&Cell> {
        self.slots[role as usize].map(|slot| &self.row.cells[usize::from(slot.cell)])
    }

    /// Moves the value of a role out of the row, and returns it with its byte offset.
    #[inline]
    pub(super) fn take(&mut self, role: Role) -> (Datum, usize) {
        self.slots[role as usize].map_or((Datum::Nil, 0), |slot| {
            let cell = &mut self.row.cells[usize::from(slot.cell)];
            (std::mem::replace(&mut cell.value, Datum::Nil), cell.at)
        })
    }
}
