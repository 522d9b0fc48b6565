//! Explains a linearizability violation in sentences. An explanation lists the operations by
//! process, value and index, and then states why they contradict each other.
//!
//! The input is a counterexample (`Core`). Its `needed` calls together have no valid order, whether
//! or not its `others` took effect. `failed` is the call whose result could not be explained.
//! `is_cut_short` means that the counterexample was not fully minimized.

use super::counterexample::Core;
use super::objects::Object;
use hearsay_history::util::text::{capitalized, counted};

/// The maximum number of operations that an explanation lists before the failed one.
const NAMED_MAX: usize = 8;

/// Describes the operation with a number, such as `process 3 read 5`.
pub(crate) type Describe<'d> = &'d dyn Fn(u32) -> String;

/// Returns the indices of the calls to list in an explanation. The failed call comes last.
pub(crate) fn named(core: &Core, failed: usize) -> Vec<usize> {
    let mut named: Vec<usize> = core.needed.iter().copied().filter(|at| *at != failed).collect();
    if named.len() > NAMED_MAX {
        // A sample of a large counterexample that was not minimized is uninformative, so list none
        // of it.
        named.drain(..if core.is_cut_short { named.len() } else { named.len() - NAMED_MAX });
    }
    named.push(failed);
    named
}

/// Returns the sentences that explain a counterexample.
pub(crate) fn explain_core<C>(object: &Object<C>, describe: Describe<'_>, failed: usize, core: &Core) -> Vec<String> {
    let named = named(core, failed);
    let mut sentences = Vec::new();
    let key_prefix = object.key.as_ref().map_or_else(String::new, |key| format!("Key {key}: "));
    for (at, call) in named.iter().enumerate() {
        let operation = object.operations[*call];
        let text = format!("{} ({}).", describe(operation.number), operation.index);
        sentences.push(if at == 0 {
            format!("{key_prefix}{}", if key_prefix.is_empty() { capitalized(&text) } else { text })
        } else {
            capitalized(&text)
        });
    }

    if let Some(why) = &core.why {
        sentences.push(why.sentence.clone());
        return sentences;
    }

    let unlisted = core.needed.len().saturating_sub(named.len());
    if core.is_cut_short && unlisted > 0 {
        sentences.push(format!(
            "No real-time order of this operation and the {} up to that point gives this result.",
            counted((unlisted + core.others.len()) as u64, "operation")
        ));
        sentences.push(
            "The search for a minimal counterexample exceeded its budget. A larger `--budget` may give a shorter explanation."
                .to_owned(),
        );
        return sentences;
    }

    let more = if unlisted > 0 {
        format!(" and {} before them", counted(unlisted as u64, "operation"))
    } else {
        String::new()
    };
    let others = match core.others.len() {
        0 => String::new(),
        count => format!(", whether or not {} took effect", counted(count as u64, "other")),
    };
    let these = format!("these{more}");
    sentences.push(match (named.len() + unlisted, core.from_any_state) {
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
