//! Simulates concurrent clients of a store that is linearizable unless it has a [`Flaw`].
//!
//! Operations take effect one after another, and each gets a random interval around that moment. Times
//! are coarse, so many are tied.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::edits::{edit_number, pick};
use crate::support::database::draw;

/// The milliseconds between the effects of consecutive operations.
const TICK_MS: usize = 2;
/// The time of the first final read, long after all other operations.
const FINAL_READS_MS: usize = 20_000;
const NODES: usize = 2;

/// The state of any simulated system.
#[derive(Clone, Default)]
pub(super) struct Store {
    /// The elements, versions or holders of each key.
    pub(super) lists: [Vec<i64>; 3],
    /// For a process and a key, the number of elements that the process has consumed.
    pub(super) cursors: BTreeMap<(usize, usize), usize>,
    pub(super) revision: i64,
}

/// The inputs from which a system derives one operation.
#[derive(Clone, Copy)]
pub(super) struct Turn {
    pub(super) seed: u64,
    /// A number that is constant in a history. It selects among the forms of a workload.
    pub(super) style: usize,
    pub(super) client: usize,
    /// The client's process, which changes after an indeterminate operation.
    pub(super) process: usize,
    pub(super) key: usize,
    pub(super) keys: usize,
    /// A positive value that no other operation has.
    pub(super) value: i64,
    pub(super) is_final: bool,
}

impl Turn {
    /// Chooses one of several functions. A final read always gets the first.
    pub(super) fn choose(&mut self, functions: usize) -> usize {
        if self.is_final { 0 } else { draw(&mut self.seed, functions) }
    }
}

/// A request and its response, with values in EDN.
#[derive(Default)]
pub(super) struct Call {
    pub(super) f: &'static str,
    pub(super) key: Option<String>,
    pub(super) argument: String,
    pub(super) result: String,
    pub(super) version: Option<i64>,
    pub(super) is_refused: bool,
}

/// A sequential implementation of a data type.
pub(super) type System = fn(&mut Store, Turn) -> Call;

/// A bug that affects some operations of a history.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Flaw {
    /// The result ignores the latest operations.
    Stale,
    /// The result ignores one earlier operation.
    Gap,
    /// The result reflects two earlier operations in the opposite order.
    Reordered,
    /// The store forgets its latest operations.
    Rollback,
    Lost,
    Repeated,
    /// The operation takes effect, but is reported as failed.
    FalseFailure,
    CorruptResult,
    /// The operation takes effect after it has completed.
    Late,
}

impl Flaw {
    pub(super) const ALL: [Flaw; 9] = [
        Flaw::Stale,
        Flaw::Gap,
        Flaw::Reordered,
        Flaw::Rollback,
        Flaw::Lost,
        Flaw::Repeated,
        Flaw::FalseFailure,
        Flaw::CorruptResult,
        Flaw::Late,
    ];
}

struct Operation {
    turn: Turn,
    call: Call,
    outcome: &'static str,
    began_ms: usize,
    ended_ms: usize,
}

/// A store and the history of its clients.
pub(super) struct Simulation {
    seed: u64,
    system: System,
    store: Store,
    applied: Vec<Turn>,
    operations: Vec<Operation>,
    is_broken: bool,
}

impl Simulation {
    /// Generates a history. Its size, concurrency and error rate depend on the seed.
    pub(super) fn run(system: System, mut seed: u64, flaws: &[Flaw]) -> Simulation {
        let style = draw(&mut seed, 5_040);
        let keys = pick(&mut seed, &[1, 1, 2, 3]);
        let is_long = draw(&mut seed, 40) == 0;
        let length = if is_long { 70 } else { pick(&mut seed, &[1, 3, 5, 6, 8, 8, 10, 12, 16, 22]) };
        let spread_ms = pick(&mut seed, &[2, 3, 5, 9]);
        let error_odds = pick(&mut seed, &[6, 15, 1_000]);
        let flaw_odds = pick(&mut seed, &[2, 4, 8]);
        let final_reads = keys * pick(&mut seed, &[1, NODES, NODES]);

        // The process of each client, and the time from which it is idle.
        let mut clients: Vec<(usize, usize)> = (0..=draw(&mut seed, 3)).map(|client| (client, 0)).collect();
        let store = Store::default();
        let is_broken = !flaws.is_empty();
        let mut simulation = Simulation { seed: !seed, system, store, applied: vec![], operations: vec![], is_broken };

        for number in 0..length + final_reads {
            let is_final = number >= length;
            let now_ms = number * TICK_MS + if is_final { FINAL_READS_MS + spread_ms } else { 20 };
            let mut idle: Vec<usize> = (0..clients.len()).filter(|client| clients[*client].1 <= now_ms).collect();
            if idle.is_empty() || is_final {
                idle = vec![clients.len()];
                clients.push((clients.len(), 0));
            }

            let client = pick(&mut seed, &idle);
            let (process, idle_ms) = clients[client];
            let key = if is_final { (number - length) * keys / final_reads } else { draw(&mut seed, keys) };
            let turn_seed = draw(&mut seed, 1 << 30) as u64;
            let value = number as i64 + 1;
            let turn = Turn { seed: turn_seed, style, client, process, key, keys, value, is_final };

            let flaw = (is_broken && draw(&mut seed, flaw_odds) == 0).then(|| pick(&mut seed, flaws));
            let (call, outcome) = simulation.execute(turn, flaw, error_odds);

            let recorded_ms = if flaw == Some(Flaw::Late) { idle_ms.max(now_ms - 10) } else { now_ms };
            let began_ms = idle_ms.max(recorded_ms - draw(&mut seed, spread_ms));
            let ended_ms = recorded_ms + draw(&mut seed, spread_ms);
            clients[client] = (if outcome == "info" { process + 100 } else { process }, ended_ms);
            simulation.operations.push(Operation { turn, call, outcome, began_ms, ended_ms });
        }
        simulation
    }

    /// Executes one operation, and returns it with its outcome.
    fn execute(&mut self, turn: Turn, flaw: Option<Flaw>, error_odds: usize) -> (Call, &'static str) {
        if flaw == Some(Flaw::Rollback) {
            self.applied.truncate(self.applied.len().saturating_sub(1 + draw(&mut self.seed, 6)));
            self.store = self.replay(&self.applied);
        }

        let mut call = (self.system)(&mut self.view(flaw), turn);
        if flaw == Some(Flaw::CorruptResult) {
            match &mut call.version {
                Some(version) if draw(&mut self.seed, 2) == 0 => *version += pick(&mut self.seed, &[-2, -1, 1, 2]),
                _ => call.result = edit_number(&mut self.seed, &call.result),
            }
        }

        let (outcome, effects) = match (flaw, draw(&mut self.seed, error_odds)) {
            (_, 0) => ("info", draw(&mut self.seed, 2)),
            _ if call.is_refused => ("fail", 0),
            (Some(Flaw::Lost), _) => ("ok", 0),
            (Some(Flaw::Repeated), _) => ("ok", 2),
            (Some(Flaw::FalseFailure), _) => ("fail", 1),
            (_, 1) => pick(&mut self.seed, &[("fail", 0), ("info", 1)]),
            _ => ("ok", 1),
        };
        for _ in 0..effects {
            (self.system)(&mut self.store, turn);
            self.applied.push(turn);
        }
        (call, outcome)
    }

    /// Returns the state from which an operation computes its result.
    fn view(&mut self, flaw: Option<Flaw>) -> Store {
        let Some(last) = self.applied.len().checked_sub(1) else { return Store::default() };
        let recent = last.saturating_sub(draw(&mut self.seed, 6));

        let mut visible = self.applied.clone();
        match flaw {
            Some(Flaw::Stale) => visible.truncate(recent),
            Some(Flaw::Gap) => _ = visible.remove(recent),
            Some(Flaw::Reordered) => visible.swap(recent, last),
            _ => return self.store.clone(),
        }
        self.replay(&visible)
    }

    fn replay(&self, turns: &[Turn]) -> Store {
        let mut store = Store::default();
        for turn in turns {
            (self.system)(&mut store, *turn);
        }
        store
    }

    /// Formats the history as EDN, either as a run with phases or as an imported file.
    pub(super) fn edn(mut self) -> String {
        let [is_run, marks_final_reads, omits_nodes] = [3, 3, 5].map(|odds| draw(&mut self.seed, odds) == 0);

        let mut events = Vec::new();
        for Operation { turn, call, outcome, began_ms, ended_ms } in &self.operations {
            let mut fields = format!(":process {} :f :{}", turn.process, call.f);
            fields.extend(call.key.as_ref().map(|key| format!(" :key \"{key}\"")));
            fields.extend((is_run || !omits_nodes).then(|| format!(" :node \"n{}\"", turn.client % NODES)));
            fields.extend((turn.is_final && marks_final_reads).then_some(" :final? true"));
            events.push((began_ms, format!(":type :invoke {fields} :value {}", call.argument)));

            let is_ok = *outcome == "ok";
            let value = if is_ok { &call.result } else { &call.argument };
            if is_ok {
                fields.extend(call.version.map(|version| format!(" :version {}", version + 10)));
            }
            events.push((ended_ms, format!(":type :{outcome} {fields} :value {value}")));
        }
        events.sort_by_key(|(time_ms, _)| *time_ms);

        let mut text = if is_run { phases() } else { String::new() };
        for (time_ms, fields) in events {
            writeln!(text, "{{:time {time_ms}000000 {fields}}}").unwrap();
        }
        text
    }

    /// Formats a history of registers as a run of Hearsay's own node, with the replicas' final state.
    pub(super) fn native(mut self) -> String {
        let mut text = phases();
        for Operation { turn, call, outcome, began_ms, ended_ms } in &self.operations {
            let value = if *outcome == "ok" { &call.result } else { &call.argument }.replace("nil", "null");
            let process = turn.process;
            let f = &call.f[..1];
            let key = call.key.as_deref().unwrap_or("k0");
            let node = turn.client % NODES;
            writeln!(text, "p{process} {f} {key}={value} [{began_ms}..{ended_ms}] {outcome} @n{node}").unwrap();
        }

        writeln!(text, "final replication={NODES} converged=40 deadline=1000").unwrap();
        for node in 0..NODES {
            for (key, versions) in self.view(self.is_broken.then_some(Flaw::Stale)).lists.iter().enumerate() {
                match versions.last() {
                    Some(0) => writeln!(text, "final n{node} k{key}=null").unwrap(),
                    Some(value) => writeln!(text, "final n{node} k{key}={value}").unwrap(),
                    None => {}
                }
            }
        }
        text
    }
}

fn phases() -> String {
    format!(
        "phase warmup [0..26]\nphase faults [26..40]\nfault f1 [28..34]\nphase healed [40..{FINAL_READS_MS}]\n\
         phase final-reads [{FINAL_READS_MS}..{}]\n",
        2 * FINAL_READS_MS
    )
}
