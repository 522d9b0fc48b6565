//! Reads the sets and counters that can show anti-entropy, before any other read can repair them.
//!
//! Only the first read of a witness is evidence. Until one witness is repaired, their reads are therefore
//! spread over `converge_within`, and the last witness waits for the deadline.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use hearsay_checkers::EventType;
use hearsay_core::Level;
use hearsay_engine::client::{ClientSettings, Next};
use hearsay_engine::final_reads::{ATTEMPTS_MAX, reads_in_order};
use hearsay_engine::load::Load;
use hearsay_engine::{Witness, reads_witnesses_at_one, witnesses};
use hearsay_plan::{Plan, PlannedOperation};

use super::{Deadline, LiveHistory, ROUNDS_MAX};
use crate::recorder::Line;
use crate::system::Client;

/// Reads each witness through each node. These reads have the process numbers of the first round.
pub(super) async fn read_witnesses<C: Client>(
    plan: &Plan,
    deadline: &Deadline<'_>,
    history: &impl LiveHistory,
    client: impl Fn((u64, u64), ClientSettings, VecDeque<PlannedOperation>) -> C,
) -> anyhow::Result<()> {
    let witnesses = witnesses(plan, &history.case().await?);
    let load = Load::from_plan(plan);
    let mut settings = load.final_settings();
    if reads_witnesses_at_one(plan) {
        settings.read_level = Level::One;
    }
    let mut readers = BTreeMap::new();
    for (node, slot) in load.readers() {
        let keys = witnesses.iter().map(|witness| &witness.key);
        let (settings, operations) = reads_in_order(slot, settings, node, keys);
        readers.insert(node, client((slot, ROUNDS_MAX * load.slots()), settings, operations));
    }

    let mut has_evidence = false;
    for (position, witness) in witnesses.iter().enumerate() {
        let unread = (witnesses.len() - position) as u64;
        if !has_evidence && (position > 0 || unread == 1) {
            let used = deadline.used();
            deadline.until_used(used + deadline.limit.saturating_sub(used) / unread).await;
        }

        let is_late = deadline.has_passed();
        let mut is_repaired = true;
        for node in &witness.nodes {
            let reader = readers.get_mut(node).expect("each node of a witness has a reader");
            is_repaired = shows_repair(reader, witness, history, load.timeout()).await?;
            if !is_repaired {
                break;
            }
        }

        has_evidence |= is_repaired;
        if is_late || (has_evidence && deadline.has_passed()) {
            break;
        }
    }
    Ok(())
}

/// Reads a witness until a read succeeds, and returns whether the result has the last add.
async fn shows_repair(
    reader: &mut impl Client,
    witness: &Witness,
    history: &impl LiveHistory,
    timeout: Duration,
) -> anyhow::Result<bool> {
    let mut attempts = 0;
    while attempts < ATTEMPTS_MAX
        && let Next::Start((invocation, call)) = reader.next(history.now())
    {
        // The reader may still have the unused attempts for earlier witnesses.
        if invocation.key() != witness.key {
            reader.withdraw();
            continue;
        }

        attempts += 1;
        history.record(invocation)?;
        let completion = reader.call(call, timeout).await;
        let has_succeeded = completion.kind() == EventType::Ok;
        let is_repaired = matches!(&completion, Line::Record(record) if witness.is_repaired_in(&record.value));
        history.record(completion)?;
        if has_succeeded {
            return Ok(is_repaired);
        }
    }
    Ok(false)
}
