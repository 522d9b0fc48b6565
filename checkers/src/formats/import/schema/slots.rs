//! A row whose cells have been sorted into roles.

use crate::formats::import::fields::outcome::Signal;
use crate::formats::import::fields::roles::Role;
use crate::formats::import::fields::row::{Cell, Row};
use crate::history::event::EventType;
use crate::history::recording::datum::Datum;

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
    /// Whether the only sign of an error is a false flag, which could also be an answer.
    pub(crate) is_vaguely_false: bool,
    /// Whether a flag inside a response, such as `Output.Ok`, is false.
    pub(crate) is_declined: bool,
    pub(crate) details: Vec<(Datum, Datum)>,
    pub(crate) has_leftovers: bool,
}

impl Slots<'_> {
    pub(crate) fn has(&self, role: Role) -> bool {
        self.slots[role as usize].is_some()
    }

    pub(crate) fn cell(&self, role: Role) -> Option<&Cell> {
        self.slots[role as usize].map(|slot| &self.row.cells[usize::from(slot.cell)])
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
