//! Gives the register models their input, or says why a history has none.

use crate::verdict::Verdict;
use crate::verdict::reason::Reason;
use hearsay_history::History;
use hearsay_history::registers::NotRegisters;
use hearsay_history::registers::Registers;

/// Runs `check` if the history consists of reads, writes and deletes.
pub(crate) fn with_registers(
    checker: &str,
    history: &History<'_>,
    check: impl FnOnce(&Registers) -> Verdict,
) -> Verdict {
    history.registers().map_or_else(|unfit| not_registers(checker, unfit), check)
}

pub(crate) fn not_registers(checker: &str, unfit: &NotRegisters) -> Verdict {
    let message = format!("The history does not consist of register operations: {unfit}.");
    Verdict::new(checker).unknown(Reason::NotApplicable, message)
}
