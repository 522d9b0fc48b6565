//! The items that take a plan or a fault, for every kind of fault.

pub use crate::internal::{Circumstances, curves, require_evidence, run, tombstones_collected};

/// The items of [`crate::end_state`], for every kind of fault.
pub mod end_state {
    pub use crate::internal::end_state::{Pruning, final_nodes, is_needed, needs_second_exchange, second_exchange};
}

/// The items of [`crate::final_reads`], for every kind of fault.
pub mod final_reads {
    pub use crate::internal::final_reads::{
        FinalReader, PHASE, checks_final_state, final_readers, is_data_missing, needs_final_read, reads,
    };
}

/// The items of [`crate::judge`], for every kind of fault.
pub mod judge {
    pub use crate::internal::judge::{
        about, build_report, judge_run, needs_more_than_case, options_of, report_of, report_with, shell_word,
    };
    #[expect(deprecated, reason = "the released functions stay available")]
    pub use crate::legacy::without_records::{judge_case, judge_case_with, judged_report};
}

/// The items of [`crate::load`], for every kind of fault.
pub mod load {
    pub use crate::internal::load::{Load, keys_of, operations_by_client};
}

/// The items of [`crate::non_members`], for every kind of fault.
pub mod non_members {
    pub use crate::internal::non_members::{NonMembers, all_nodes, left_before};
}

/// The items of [`crate::pending`], for every kind of fault.
pub mod pending {
    pub use crate::internal::pending::{LastPoll, pending};
}

/// The items of [`crate::timeline`], for every kind of fault.
pub mod timeline {
    pub use crate::internal::timeline::{FaultStep, targets, targets_in_zones, timeline};
}
