//! Tests of ring changes under `dcc` with load, random faults and systematic crashes.
//!
//! As in [`super::nemesis`], a read must return every value that was acknowledged before it began,
//! unless a write that had seen the value has started. After the change, exactly the owners of a
//! key hold it, and they agree. No overwritten value remains, every dot log is empty, and deletes
//! leave no state, even if a member is gone permanently.
//!
//! With hints and sloppy quorums, reads may temporarily miss values, so only the final state is
//! checked.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use crate::common::rng::sub_stream;
use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::lww::ring::Change;
use crate::replica::tests::lww::ring::Change::*;
use crate::replica::tests::prelude::*;
use crate::replica::tests::soak;
use crate::ring::topology::View;
use crate::storage::table::record_digest;

const KEYS: usize = 10;

struct Write {
    key: usize,
    deletes: bool,
    seen: BTreeSet<usize>,
    acknowledged: bool,
    refused: bool,
}

enum InFlight {
    Write(usize),
    /// The key, and the writes that had to be visible when the read began.
    Read(usize, BTreeSet<usize>),
}

/// The ways in which a run stores writes for unreachable replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HintMode {
    Nothing,
    /// Quorum writes with hints and fallback replicas.
    Quorums,
    /// Also writes at level `any`. One node may hold the only copy, so no node may be lost.
    Any,
}

struct Run {
    cluster: TestCluster,
    hint_mode: HintMode,
    rng: ChaCha8Rng,
    keys: Vec<Key>,
    writes: Vec<Write>,
    /// For each key, the last context that was read and the writes that it covers.
    contexts: Vec<(Vec<u8>, BTreeSet<usize>)>,
    in_flight: BTreeMap<RequestId, InFlight>,
    reads: usize,
    /// The nodes that were killed permanently or have left.
    gone: BTreeSet<NodeId>,
    violations: Vec<String>,
}

fn index_of(value: &Value) -> usize {
    core::str::from_utf8(&value.0).expect("a number").parse().expect("a number")
}

fn settings(members: u16, hint_mode: HintMode) -> ClusterConfig {
    // Disable scheduled Merkle sessions, so that they cannot hide data that a change failed to
    // transfer.
    let exchanges = ClusterConfig { conflict: Conflict::Dcc, exchange_interval_ms: 100, ..config(members, 3) };
    let hints = if hint_mode == HintMode::Nothing { Hints::None } else { Hints::Coordinator };
    ClusterConfig { merkle_interval_ms: 0, vnodes: 2, hints, sloppy: hint_mode != HintMode::Nothing, ..exchanges }
}

impl Run {
    fn new(members: u16, hint_mode: HintMode, seed: u64, planted: Planted) -> Run {
        let mut bytes = [3; 32];
        bytes[..8].copy_from_slice(&seed.to_be_bytes());
        Run {
            cluster: TestCluster::ready_planted(settings(members, hint_mode), seed, planted),
            hint_mode,
            rng: sub_stream(&bytes, "dcc ring"),
            keys: (0..KEYS).map(|number| key(&format!("k{number}"))).collect(),
            writes: Vec::new(),
            contexts: (0..KEYS).map(|_| Default::default()).collect(),
            in_flight: BTreeMap::new(),
            reads: 0,
            gone: BTreeSet::new(),
            violations: Vec::new(),
        }
    }

    fn up(&self) -> Vec<NodeId> {
        let up = |node: &NodeId| self.cluster.is_up(*node) && !self.cluster.is_paused(*node);
        self.cluster.all().into_iter().filter(up).collect()
    }

    /// Returns the writes that were seen by some write that may have taken effect.
    fn overwritten(&self) -> BTreeSet<usize> {
        let begun = self.writes.iter().filter(|write| !write.refused);
        begun.flat_map(|write| write.seen.iter().copied()).collect()
    }

    fn required_writes(&self, key_index: usize) -> BTreeSet<usize> {
        let overwritten = self.overwritten();
        let there = |(index, write): &(usize, &Write)| {
            write.key == key_index && write.acknowledged && !write.deletes && !overwritten.contains(index)
        };
        self.writes.iter().enumerate().filter(there).map(|(index, _)| index).collect()
    }

    fn overwritten_writes(&self, key_index: usize) -> BTreeSet<usize> {
        let acknowledged = self.writes.iter().filter(|write| write.key == key_index && write.acknowledged);
        acknowledged.flat_map(|write| write.seen.iter().copied()).collect()
    }

    fn request(&mut self, node: NodeId) {
        let key_index = self.rng.random_range(0..KEYS);
        let key = self.keys[key_index].clone();
        if self.rng.random_bool(0.4) {
            let id = self.cluster.request(node, ClientRequest::Get { key, level: Level::Quorum });
            let must =
                if self.hint_mode == HintMode::Nothing { self.required_writes(key_index) } else { BTreeSet::new() };
            self.in_flight.insert(id, InFlight::Read(key_index, must));
            return;
        }
        let level =
            if self.hint_mode == HintMode::Any && self.rng.random_bool(0.4) { Level::Any } else { Level::Quorum };
        let deletes = self.rng.random_bool(0.3);
        let (context, seen) =
            if deletes || self.rng.random_bool(0.7) { self.contexts[key_index].clone() } else { Default::default() };
        // A delete without a context would remove every value that its coordinator has.
        let deletes = deletes && !context.is_empty();
        let index = self.writes.len();
        let value = (!deletes).then(|| Value(index.to_string().into_bytes()));
        self.writes.push(Write { key: key_index, deletes, seen, acknowledged: false, refused: false });
        let id = self.cluster.request(node, ClientRequest::Write { key, value, options: level.into(), context });
        self.in_flight.insert(id, InFlight::Write(index));
    }

    /// Sends one request and advances time by a few milliseconds.
    fn step(&mut self) {
        if let Some(&node) = self.up().choose(&mut self.rng) {
            self.request(node);
        }
        let ms = self.rng.random_range(1..8);
        self.cluster.run_ms(ms);
        self.check_replies();
        self.stop_departed_nodes();
    }

    fn steps(&mut self, count: usize) {
        for _ in 0..count {
            self.step();
        }
    }

    fn stop_departed_nodes(&mut self) {
        let over: Vec<NodeId> = self.up().into_iter().filter(|node| self.cluster.has_left(*node)).collect();
        for node in over {
            self.cluster.crash(node);
            self.gone.insert(node);
        }
    }

    fn check_replies(&mut self) {
        let answered: Vec<RequestId> =
            self.in_flight.keys().filter(|id| self.cluster.replies.contains_key(id)).copied().collect();
        for id in answered {
            let request = self.in_flight.remove(&id).expect("the entry was just looked up");
            match (request, &self.cluster.replies[&id]) {
                (InFlight::Write(index), ClientResponse::Written { .. }) => self.writes[index].acknowledged = true,
                (InFlight::Write(index), ClientResponse::Failed(error)) => {
                    self.writes[index].refused = error.kind.is_definite();
                }
                (InFlight::Read(key_index, must), ClientResponse::Siblings { values, context }) => {
                    self.reads += 1;
                    let found: BTreeSet<usize> = values.iter().map(index_of).collect();
                    let context = context.clone();
                    let overwritten = self.overwritten();
                    if let Some(lost) = must.iter().find(|index| !found.contains(index) && !overwritten.contains(index))
                    {
                        self.violations
                            .push(format!("a read of k{key_index} did not find write {lost}, found {found:?}"));
                    }
                    self.contexts[key_index] = (context, found);
                }
                (_, ClientResponse::Failed(_)) => {}
                (_, other) => panic!("{other:?}"),
            }
        }
    }

    fn begin(&mut self, change: Change) {
        match change {
            Join(node) => {
                self.cluster.add(NodeId(node), None);
                self.cluster.start(NodeId(node));
            }
            Leave(node) => drop(self.cluster.request(NodeId(node), ClientRequest::Leave)),
            Replace(dead, node) => {
                self.cluster.crash(NodeId(dead));
                self.gone.insert(NodeId(dead));
                self.cluster.add(NodeId(node), Some(NodeId(dead)));
                self.cluster.start(NodeId(node));
            }
            Remove(dead) => {
                let node = NodeId(dead);
                self.cluster.crash(node);
                self.gone.insert(node);
                self.steps(600);
                let other = self.up()[0];
                let answer = self.cluster.call(other, ClientRequest::Remove { node });
                assert!(matches!(answer, Some(ClientResponse::Ring(_))), "{answer:?}");
            }
        }
    }

    fn is_over(&self) -> bool {
        let up = self.up();
        let views: BTreeSet<View> = up.iter().map(|node| self.cluster.topology(*node).view()).collect();
        let good = |node: &NodeId| {
            let topology = self.cluster.topology(*node);
            !topology.is_changing()
                && self.gone.iter().all(|gone| !topology.is_member(*gone))
                && self.cluster.is_ready(*node)
        };
        views.len() == 1 && up.iter().all(good)
    }

    fn run_until_change_completes(&mut self, steps: usize) -> bool {
        for _ in 0..steps {
            if self.is_over() {
                return true;
            }
            self.step();
        }
        self.is_over()
    }

    /// Describes why the cluster has not converged, or returns `None` if it has.
    fn unfinished(&self) -> Option<String> {
        let up = self.up();
        if self.cluster.pending() > 0 {
            return Some(format!("{} records are kept for others", self.cluster.pending()));
        }
        let topology = self.cluster.topology(up[0]);
        let digest = |node: NodeId, key: &Key| record_digest(key, self.cluster.container(node, key).as_ref());
        for (key_index, key) in self.keys.iter().enumerate() {
            let owners = topology.natural().replicas(key);
            if let Some(other) = owners.iter().find(|node| digest(**node, key) != digest(owners[0], key)) {
                return Some(format!("k{key_index} differs at {} and {other}", owners[0]));
            }
        }
        up.iter().find_map(|node| {
            let store = self.cluster.causal_store(*node).expect("the node is running");
            let dots = store.log().len();
            let bare = store.bare_len();
            let done = store.is_settled() && dots == 0 && bare == 0;
            let settled = store.is_settled();
            (!done).then(|| format!("{node}: {dots} dots logged, {bare} containers without values, settled {settled}"))
        })
    }

    /// Waits for the change to finish and checks the final state.
    fn finish(mut self) -> Run {
        if !self.run_until_change_completes(8_000) {
            self.violations.push("the change is never over".into());
            return self;
        }

        self.steps(100);
        for _ in 0..600 {
            self.cluster.run_ms(100);
            if self.unfinished().is_none() {
                break;
            }
        }
        self.check_replies();
        self.violations.extend(self.unfinished());

        let up = self.up();
        let topology = self.cluster.topology(up[0]).clone();
        for (key_index, key) in self.keys.clone().iter().enumerate() {
            let owners = topology.natural().replicas(key);
            let container = self.cluster.container(owners[0], key).expect("the node is running");
            let found: BTreeSet<usize> = container.values().iter().map(|(_, value)| index_of(value)).collect();
            if let Some(lost) = self.required_writes(key_index).difference(&found).next() {
                self.violations.push(format!("write {lost} of k{key_index} is gone"));
            }
            if let Some(back) = self.overwritten_writes(key_index).intersection(&found).next() {
                self.violations.push(format!("write {back} of k{key_index} is there, and was overwritten"));
            }
            for node in up.iter().filter(|node| !owners.contains(node)) {
                let held = self.cluster.container(*node, key).is_some_and(|container| !container.values().is_empty());
                if held || self.cluster.has_on_disk(*node, key) {
                    self.violations.push(format!("{node} keeps k{key_index}, which is not its own"));
                }
            }
        }
        self
    }
}

fn run(changes: &[Change], hint_mode: HintMode, seed: u64, planted: Planted) -> Run {
    let mut run = Run::new(5, hint_mode, seed, planted);
    run.steps(150);
    for change in changes {
        run.begin(*change);
        // Start the next change at a random point during this one.
        let steps = run.rng.random_range(0..120);
        run.steps(steps);
    }
    run.finish()
}

/// Runs the changes with random partitions, pauses, crashes and lost writes.
fn run_with_faults(changes: &[Change], hint_mode: HintMode, seed: u64, planted: Planted) -> Run {
    let mut run = Run::new(5, hint_mode, seed, planted);
    run.steps(60);
    let mut waiting: Vec<Change> = changes.iter().rev().copied().collect();

    let heal_all = |run: &mut Run| {
        run.cluster.heal();
        for node in run.cluster.all() {
            run.cluster.resume(node);
            if !run.cluster.is_up(node) && !run.gone.contains(&node) {
                run.cluster.start(node);
            }
        }
    };

    for step in 0..700 {
        if step % 90 == 0
            && let Some(change) = waiting.pop()
        {
            heal_all(&mut run);
            run.steps(8);
            run.begin(change);
        }

        let all: Vec<NodeId> = run.cluster.all().into_iter().filter(|node| !run.gone.contains(node)).collect();
        let node = *all.choose(&mut run.rng).expect("nodes");
        match run.rng.random_range(0..100) {
            0..3 => {
                let rng = &mut run.rng;
                let side: Vec<NodeId> = all.iter().copied().filter(|_| rng.random_bool(0.4)).collect();
                for a in side.iter().copied() {
                    for b in all.iter().copied().filter(|b| !side.contains(b)) {
                        run.cluster.cut_both(a, b);
                    }
                }
            }
            3..7 => run.cluster.heal(),
            7 => run.cluster.pause(node),
            8..11 => {
                for node in &all {
                    run.cluster.resume(*node);
                }
            }
            11 => run.cluster.crash(node),
            12..15 => {
                if let Some(node) = all.iter().find(|node| !run.cluster.is_up(**node)) {
                    run.cluster.start(*node);
                }
            }
            15..20 => run.cluster.lost_writes = [node].into(),
            20..24 => run.cluster.lost_writes.clear(),
            _ => {}
        }
        run.step();
    }

    run.cluster.lost_writes.clear();
    heal_all(&mut run);
    run.finish()
}

fn assert_good(label: &str, runs: impl Iterator<Item = Run>) {
    let mut reads = 0;
    let mut writes = 0;
    for (seed, run) in runs.enumerate() {
        let violations: Vec<&String> = run.violations.iter().take(8).collect();
        assert!(violations.is_empty(), "{label}, seed {seed}: {violations:#?}");
        reads += run.reads;
        writes += run.writes.iter().filter(|write| write.acknowledged).count();
    }
    assert!(reads > 100 && writes > 100, "{label}: {reads} reads, {writes} writes");
}

const CHANGES: [&[Change]; 9] = [
    &[Join(6)],
    &[Leave(2)],
    &[Replace(3, 7)],
    &[Remove(4)],
    &[Join(6), Join(7)],
    &[Leave(1), Join(6)],
    &[Join(6), Replace(2, 7)],
    &[Replace(2, 7), Leave(4)],
    &[Join(6), Leave(1), Join(7), Leave(2)],
];

#[test]
fn changes_lose_and_resurrect_nothing() {
    for changes in CHANGES {
        assert_good(
            &format!("{changes:?}"),
            (0..soak::seeds(4)).map(|seed| run(changes, HintMode::Nothing, seed, Planted::NONE)),
        );
    }
}

#[test]
fn changes_under_faults_lose_and_resurrect_nothing() {
    for changes in CHANGES.into_iter().filter(|changes| !matches!(changes[0], Remove(_))) {
        assert_good(
            &format!("{changes:?}"),
            (0..soak::seeds(5)).map(|seed| run_with_faults(changes, HintMode::Nothing, seed, Planted::NONE)),
        );
    }
}

#[test]
fn hints_survive_changes_under_faults() {
    let nobody_dies = |changes: &[Change]| changes.iter().all(|change| matches!(change, Join(_) | Leave(_)));
    let mut by_proxies = 0;
    let mut by_fallbacks = 0;
    for changes in CHANGES.into_iter().filter(|changes| !matches!(changes[0], Remove(_))) {
        let hint_mode = if nobody_dies(changes) { HintMode::Any } else { HintMode::Quorums };
        let runs: Vec<Run> =
            (0..soak::seeds(5)).map(|seed| run_with_faults(changes, hint_mode, seed, Planted::NONE)).collect();
        for run in &runs {
            let sum = |name| run.up().into_iter().map(|node| run.cluster.counter_now(node, name)).sum::<u64>();
            by_proxies += sum("writes_hinted_only");
            by_fallbacks += sum("stand_in_writes");
        }
        assert_good(&format!("{changes:?}"), runs.into_iter());
    }
    assert!(
        soak::is_quick() || by_proxies > 3 && by_fallbacks > 200,
        "{by_proxies} writes by proxies, {by_fallbacks} by fallback replicas"
    );
}

/// Runs the changes and crashes `victim` after the given number of outputs. Also returns the number
/// of outputs that it produced.
fn crash_after(changes: &[Change], hint_mode: HintMode, victim: NodeId, output: u64, seed: u64) -> (Run, u64) {
    let mut run = Run::new(4, hint_mode, seed, Planted::NONE);
    run.steps(60);
    let before = if run.cluster.all().contains(&victim) { run.cluster.outputs(victim) } else { 0 };
    run.cluster.crash_after = Some((victim, before.saturating_add(output)));
    for change in changes {
        run.begin(*change);
    }

    let mut away_since = None;
    for number in 0..3_000 {
        let is_away = !run.cluster.is_up(victim) && !run.gone.contains(&victim);
        match away_since {
            None if is_away => away_since = Some(number),
            Some(since) if is_away && number >= since + 30 => {
                run.cluster.start(victim);
                away_since = None;
            }
            _ => {}
        }

        if !is_away && run.is_over() {
            break;
        }
        if number % 3 == 0 {
            run.step();
        } else {
            run.cluster.run_ms(5);
            run.stop_departed_nodes();
        }
    }

    let made = run.cluster.outputs(victim) - before;
    run.cluster.crash_after = None;
    (run.finish(), made)
}

/// Crashes each victim after a regular sample of its outputs during the change, one crash per run.
fn enumerate(change: Change, hint_mode: HintMode, victims: &[u16]) {
    for victim in victims.iter().copied().map(NodeId) {
        let (uninterrupted, made) = crash_after(&[change], hint_mode, victim, u64::MAX, 1);
        assert!(uninterrupted.violations.is_empty(), "{change:?}: {:#?}", uninterrupted.violations);
        assert!(made > 10, "{change:?}: only {made} outputs of {victim} to crash after");
        // An odd stride avoids sampling only one of two alternating kinds of output.
        let stride = (made / soak::seeds(30)).max(1) | 1;
        for output in (1..=made).step_by(stride as usize) {
            let (run, _) = crash_after(&[change], hint_mode, victim, output, 1);
            let violations = &run.violations;
            assert!(violations.is_empty(), "{change:?}, {victim} after output {output}: {violations:#?}");
        }
    }
}

#[test]
fn a_crash_after_an_output_of_a_join_loses_nothing() {
    enumerate(Join(5), HintMode::Nothing, &[5, 1, 2]);
}

#[test]
fn a_crash_after_an_output_of_a_leave_loses_nothing() {
    enumerate(Leave(2), HintMode::Nothing, &[2, 1, 3]);
}

#[test]
fn a_crash_after_an_output_of_a_replacement_loses_nothing() {
    enumerate(Replace(3, 6), HintMode::Nothing, &[6, 1, 2]);
}

#[test]
fn a_crash_during_a_change_loses_no_hint() {
    enumerate(Join(5), HintMode::Any, &[1, 5]);
    enumerate(Leave(2), HintMode::Any, &[2, 3]);
    enumerate(Replace(3, 6), HintMode::Quorums, &[1, 6]);
}
