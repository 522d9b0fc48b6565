//! Makes operations conflict: clients start operations together, and keys retire while they are
//! still in demand.
//!
//! At 100 operations per second, two operations of one millisecond rarely overlap by chance, so most
//! races need bursts. Each fresh key repeats the race for its first write. A retired key is not
//! overwritten again, so its final read shows whether old data survived the faults.

use rand::RngExt;

use crate::register::{RegisterSpec, key_name, key_number};
use crate::settings::Setting;
use crate::{Action, GeneratedOperation, stream};

/// The maximum number of clients in a burst. Larger bursts would mostly test the server's backlog.
const BURST_CLIENTS_MAX: u32 = 6;
/// The mean number of operations that a client sends back to back in a burst. The later ones start
/// while other operations are in flight, which exposes a read that goes back in time.
const OPERATIONS_PER_ROUND: u64 = 2;

/// Moves operations to common start times. Their order within each client does not change.
///
/// The clients form groups, and each group divides time into rounds. In a round that is a burst, all
/// operations are due when the round starts. Two of three bursts also use a single key.
pub(crate) fn form_bursts(load: &RegisterSpec, seed: u64, operations: &mut [GeneratedOperation]) {
    let Some(percent @ 1..) = load.settings.get(Setting::Bursts) else { return };
    let round_ms = (OPERATIONS_PER_ROUND * u64::from(load.clients) * 1_000 / u64::from(load.rate_per_s)).max(1);
    let groups = u64::from(load.clients.div_ceil(BURST_CLIENTS_MAX));
    let popularity = load.weighted_keys();

    for operation in operations {
        // Consecutive clients share a group, because sticky clients use consecutive nodes.
        let group = u64::from(operation.client) * groups / u64::from(load.clients);
        let shifted_ms = operation.at_ms + round_ms * group / groups;
        let mut random = stream(seed, "burst", shifted_ms / round_ms * groups + group);
        let Some(start_ms) = operation.at_ms.checked_sub(shifted_ms % round_ms) else { continue };
        if random.random_range(0..100) >= percent {
            continue;
        }
        operation.at_ms = start_ms;

        if random.random_ratio(2, 3)
            && let Action::Read { key } | Action::Write { key, .. } | Action::Delete { key } = &mut operation.action
        {
            let generation = start_ms.checked_div(load.key_life_ms).unwrap_or(0);
            *key = key_name(generation * u64::from(load.keys) + u64::from(popularity.draw(&mut random)));
        }
    }
}

/// Returns the [slot](KeyPool) of an action's key.
pub(crate) fn slot_of(action: &Action, load: &RegisterSpec) -> u32 {
    u32::try_from(key_number(action.key()) % u64::from(load.keys)).expect("`keys` is a u32")
}

/// Returns the operations of all clients in the order of their start times.
pub(crate) fn by_time(operations: &mut [GeneratedOperation]) -> Vec<&mut GeneratedOperation> {
    let mut sorted: Vec<_> = operations.iter_mut().collect();
    sorted.sort_by_key(|operation| (operation.at_ms, operation.client));
    sorted
}

/// The keys that are in use. Each occupies a *slot*, whose popularity its successor inherits.
///
/// Generation `g` of slot `s` is the key with the number `g * keys + s`. A slot starts a new
/// generation after `writes_per_key` writes, and at each multiple of `key_life`.
pub(crate) struct KeyPool {
    slots: Vec<Slot>,
    life_ms: u64,
    writes_max: u64,
}

#[derive(Clone, Default)]
struct Slot {
    /// The number of keys that `key_life` has retired.
    expired: u64,
    /// The number of keys that `writes_per_key` has retired.
    exhausted: u64,
    writes: u64,
}

impl KeyPool {
    pub(crate) fn new(load: &RegisterSpec) -> KeyPool {
        KeyPool {
            slots: vec![Slot::default(); load.keys as usize],
            life_ms: load.key_life_ms,
            writes_max: load.settings.get(Setting::WritesPerKey).unwrap_or(0),
        }
    }

    /// Returns the number of the key in a slot, and counts a write to it. `at_ms` must not decrease.
    pub(crate) fn access(&mut self, slot: u32, at_ms: u64, is_write: bool) -> u64 {
        let keys = self.slots.len() as u64;
        let state = &mut self.slots[slot as usize];
        let expired = at_ms.checked_div(self.life_ms).unwrap_or(0);
        if state.expired != expired {
            state.expired = expired;
            state.writes = 0;
        }

        // A key retires at the write that would exceed its limit, so clients can read its last write.
        if is_write && self.writes_max > 0 && state.writes == self.writes_max {
            state.exhausted += 1;
            state.writes = 0;
        }
        state.writes += u64::from(is_write);
        (state.expired + state.exhausted) * keys + u64::from(slot)
    }
}
