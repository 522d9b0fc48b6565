//! Violations in sentences, for somebody who sees the history for the first time: the operations by process, value and
//! index, then why they contradict each other.

use super::counterexample::Core;
use super::objects::OperationLabel;
use crate::util::text::{capitalized, counted};

/// Operations that an explanation names.
const NAMED_MAX: usize = 8;

/// The needed calls, the one that can't have been last, as far as they are told.
pub(crate) fn named(core: &Core, failed: usize) -> Vec<usize> {
    let mut named: Vec<usize> = core.needed.iter().copied().filter(|at| *at != failed).collect();
    if named.len() > NAMED_MAX {
        // Some of many that were not made fewer say nothing.
        named.drain(..if core.is_cut_short { named.len() } else { named.len() - NAMED_MAX });
    }
    named.push(failed);
    named
}

/// A violation in sentences.
pub(crate) fn explain_core(key: Option<&str>, told: &[OperationLabel], failed: usize, core: &Core) -> Vec<String> {
    let named = named(core, failed);
    let mut sentences = Vec::new();
    let place = key.map_or_else(String::new, |key| format!("Key {key}: "));
    for (at, call) in named.iter().enumerate() {
        let OperationLabel { index, process, action: did } = &told[*call];
        let text = format!("{process} {did} ({index}).");
        sentences.push(if at == 0 {
            format!("{place}{}", if place.is_empty() { capitalized(&text) } else { text })
        } else {
            capitalized(&text)
        });
    }
    if let Some(why) = &core.why {
        sentences.push(why.sentence.clone());
        return sentences;
    }
    let left = core.needed.len().saturating_sub(named.len());
    if core.is_cut_short && left > 0 {
        sentences.push(format!(
            "No real-time order of this operation and the {} up to that point gives this result.",
            counted((left + core.others.len()) as u64, "operation")
        ));
        sentences.push(
            "The search for a minimal counterexample exceeded its budget. A larger `--budget` may give a shorter explanation."
                .to_owned(),
        );
        return sentences;
    }
    let more = if left > 0 { format!(" and {} before them", counted(left as u64, "operation")) } else { String::new() };
    let others = match core.others.len() {
        0 => String::new(),
        count => format!(", whether or not {} took effect", counted(count as u64, "other")),
    };
    let these = format!("these{more}");
    sentences.push(match (named.len() + left, core.from_any_state) {
        (1, _) => "No other operation, completed or indeterminate, can produce this result.".to_owned(),
        (_, true) => {
            format!("Regardless of the earlier state, no real-time order of {these} gives this result{others}.")
        }
        (_, false) => format!("No real-time order of {these} gives this result{others}."),
    });
    if core.is_cut_short {
        sentences.push("The search exceeded its budget, so this counterexample may not be minimal.".to_owned());
    }
    sentences
}
