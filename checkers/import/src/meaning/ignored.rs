//! The fields of a log that have no role.

use crate::fields::roles::{FieldMap, Role};
use crate::rows::Rows;
use crate::schema::columns::Columns;
use crate::schema::mapping::Layout;

/// The ignored fields of a log, and the facts about its other fields that limit their meanings.
#[derive(Debug, Default)]
pub(crate) struct Ignored {
    pub(super) columns: Columns,
    /// The roles that the user assigned. No other field is suspected of having them.
    pub(super) map: FieldMap,
    /// Whether the processes are threads, which may serve several sessions.
    pub(super) has_threads: bool,
    /// Whether each row is a complete operation.
    pub(super) has_intervals: bool,
}

impl Ignored {
    /// Takes the cells that were decoded so far.
    pub(crate) fn take(rows: &mut Rows, map: &FieldMap) -> Ignored {
        let is_thread = |field: usize| rows.decoder.used[field] && rows.fields.all[field].is_thread();
        let has_threads = rows.decoder.mapping.fields(Role::Process).any(is_thread);
        let has_intervals = rows.layout() == Layout::Operations;
        Ignored { columns: std::mem::take(&mut rows.decoder.columns), map: map.clone(), has_threads, has_intervals }
    }

    pub(crate) fn has_cells(&self) -> bool {
        self.columns.rows > 0
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.columns.bytes
    }
}
