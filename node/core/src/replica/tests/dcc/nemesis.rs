//! Randomized tests of `dcc` clusters with faults and clients that use causal contexts.
//!
//! A read must return every value that was acknowledged before it began, unless a write that had
//! seen the value has started. At the end, all replicas must hold those values, and none may hold a
//! value that an acknowledged write overwrote.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use rand::RngExt;
use rand::seq::IndexedRandom;

use crate::common::rng::sub_stream;
use crate::replica::tests::cluster::{TestCluster, config, key};
use crate::replica::tests::prelude::*;
use crate::storage::table::record_digest;

const KEYS: usize = 4;
const STEPS: usize = 800;

struct Write {
    key: usize,
    deletes: bool,
    seen: BTreeSet<usize>,
    /// Whether a quorum read may miss the write until the replicas are repaired.
    any: bool,
    acknowledged: bool,
    refused: bool,
}

enum InFlight {
    Write(usize),
    /// The key, and the writes that had to be visible when the read began.
    Read(usize, BTreeSet<usize>),
}

#[derive(Default)]
struct Run {
    writes: Vec<Write>,
    /// For each key, the last context that was read and the writes that it covers.
    contexts: [(Vec<u8>, BTreeSet<usize>); KEYS],
    reads: usize,
    siblings: usize,
    wipes: usize,
    hinted_only: u64,
    fallback_writes: u64,
    floors: BTreeSet<u64>,
}

impl Run {
    /// Returns the acknowledged writes of a key that cannot have been overwritten.
    fn required_writes(&self, key_index: usize, in_the_end: bool) -> BTreeSet<usize> {
        let begun = self.writes.iter().filter(|write| !write.refused);
        let overwritten: BTreeSet<usize> = begun.flat_map(|write| write.seen.iter().copied()).collect();
        let there = |(index, write): &(usize, &Write)| {
            let due = write.acknowledged && (in_the_end || !write.any);
            write.key == key_index && due && !write.deletes && !overwritten.contains(index)
        };
        self.writes.iter().enumerate().filter(there).map(|(index, _)| index).collect()
    }

    fn overwritten_writes(&self, key_index: usize) -> BTreeSet<usize> {
        let acknowledged = self.writes.iter().filter(|write| write.key == key_index && write.acknowledged);
        acknowledged.flat_map(|write| write.seen.iter().copied()).collect()
    }
}

fn index_of(value: &Value) -> usize {
    core::str::from_utf8(&value.0).expect("a number").parse().expect("a number")
}

/// The faults of a run, in addition to partitions and crashes.
#[derive(Clone, Copy, PartialEq)]
enum Extra {
    None,
    /// Crashes and long pauses between the steps, so that the nodes retire actors.
    Retirements,
    /// Retirements, and the first node restarts from backups. Another replica has each of its quorum writes.
    Restores,
}

fn run(config: ClusterConfig, seed: u64) -> Result<Run, String> {
    run_with(config, seed, Extra::None)
}

fn run_with(config: ClusterConfig, seed: u64, extra: Extra) -> Result<Run, String> {
    let sloppy = config.sloppy;
    let hinting = config.hints != Hints::None || config.sloppy;
    let mut seed_bytes = [2; 32];
    seed_bytes[..8].copy_from_slice(&seed.to_be_bytes());
    let mut rng = sub_stream(&seed_bytes, "nemesis");
    let mut cluster = TestCluster::ready(config, seed);
    let members = cluster.members();
    for node in &members {
        cluster.set_skew_ms(*node, rng.random_range(-5_000..5_000));
    }
    let keys: Vec<Key> = (0..KEYS).map(|i| key(&format!("k{i}"))).collect();
    let mut in_flight: BTreeMap<RequestId, InFlight> = BTreeMap::new();
    let mut run = Run::default();
    let restores = extra == Extra::Restores;
    let mut backups = Vec::new();

    for _ in 0..STEPS {
        let node = *members.choose(&mut rng).expect("members");
        if extra != Extra::None && rng.random_bool(0.1) {
            if restores && rng.random_bool(0.3) {
                backups.push(cluster.backup(members[0]));
                cluster.restore(members[0], backups.choose(&mut rng).expect("a backup").clone());
            } else {
                cluster.crash(node);
                cluster.start(node);
            }
            cluster.run_ms(rng.random_range(0..3_000));
            run.floors.extend(cluster.causal_store(node).map(|store| store.clock().floor()).filter(|floor| *floor > 0));
        }
        match rng.random_range(0..1_000) {
            0..10 => {
                let mut side = members.clone();
                side.retain(|_| rng.random_bool(0.4));
                cluster.partition(&side);
            }
            10..30 => cluster.heal(),
            30..40 => {
                let all_ready = members.iter().all(|node| cluster.is_ready(*node));
                cluster.crash(node);
                // Do not wipe disks when hints are enabled, because a hint may be the only copy of
                // a write.
                if all_ready && !hinting && !restores && rng.random_bool(0.5) {
                    cluster.wipe(node);
                    run.wipes += 1;
                }
            }
            40..80 if !cluster.is_up(node) => cluster.start(node),
            _ if cluster.is_up(node) => {
                let key_index = rng.random_range(0..KEYS);
                let key = keys[key_index].clone();
                let level = Level::Quorum;
                if rng.random_bool(0.5) {
                    let id = cluster.request(node, ClientRequest::Get { key, level });
                    in_flight.insert(id, InFlight::Read(key_index, run.required_writes(key_index, false)));
                } else {
                    let deletes = rng.random_bool(0.2);
                    let (context, seen) = if deletes || rng.random_bool(0.6) {
                        run.contexts[key_index].clone()
                    } else {
                        Default::default()
                    };
                    // A delete without a context would remove every value that its coordinator has.
                    let deletes = deletes && !context.is_empty();
                    let index = run.writes.len();
                    let value = (!deletes).then(|| Value(index.to_string().into_bytes()));
                    let any = hinting && !sloppy && rng.random_bool(0.3);
                    let (level, any) = if any { (Level::Any, true) } else { (level, sloppy || restores) };
                    run.writes.push(Write { key: key_index, deletes, seen, any, acknowledged: false, refused: false });
                    let id = cluster.request(node, ClientRequest::Write { key, value, options: level.into(), context });
                    in_flight.insert(id, InFlight::Write(index));
                }
            }
            _ => {}
        }

        cluster.run_ms(rng.random_range(1..25));
        let mut error = None;
        in_flight.retain(|id, request| {
            let Some(response) = cluster.replies.get(id) else { return true };
            match (request, response) {
                (InFlight::Write(index), ClientResponse::Written { .. }) => run.writes[*index].acknowledged = true,
                (InFlight::Write(index), ClientResponse::Failed(error)) => {
                    run.writes[*index].refused = error.kind.is_definite();
                }
                (InFlight::Read(key_index, must), ClientResponse::Siblings { values, context }) => {
                    run.reads += 1;
                    run.siblings = run.siblings.max(values.len());
                    let found: BTreeSet<usize> = values.iter().map(index_of).collect();
                    let begun = run.writes.iter().filter(|write| !write.refused);
                    let overwritten: BTreeSet<usize> = begun.flat_map(|write| write.seen.iter().copied()).collect();
                    if let Some(lost) = must.iter().find(|index| !found.contains(index) && !overwritten.contains(index))
                    {
                        error = Some(format!("a read of k{key_index} did not find write {lost}, found {found:?}"));
                    }
                    run.contexts[*key_index] = (context.clone(), found);
                }
                (_, ClientResponse::Failed(_)) => {}
                (_, other) => panic!("seed {seed}: {other:?}"),
            }
            false
        });
        error.map_or(Ok(()), Err)?;
    }

    heal_and_converge(&mut cluster, &keys);
    run.hinted_only = members.iter().map(|node| cluster.counter(*node, "writes_hinted_only")).sum();
    run.fallback_writes = members.iter().map(|node| cluster.counter(*node, "stand_in_writes")).sum();
    check_final_values(&cluster, &keys, &run)?;
    Ok(run)
}

/// Heals all faults, and waits until the replicas agree and their logs are empty.
fn heal_and_converge(cluster: &mut TestCluster, keys: &[Key]) {
    let members = cluster.members();
    cluster.heal();
    for node in &members {
        if !cluster.is_up(*node) {
            cluster.start(*node);
        }
    }

    cluster.run_until("every node is ready", 30_000, |c| members.iter().all(|node| c.is_ready(*node)));
    cluster.run_until("all is handed over", 200_000, |cluster| cluster.pending() == 0);
    let digest = |cluster: &TestCluster, node, key: &Key| record_digest(key, cluster.container(node, key).as_ref());
    cluster.run_until("all replicas agree", 60_000, |cluster| {
        keys.iter().all(|key| {
            let replicas = cluster.replicas(key);
            replicas.iter().all(|node| digest(cluster, *node, key) == digest(cluster, replicas[0], key))
        })
    });
    cluster.run_until("all logs are empty", 60_000, |cluster| {
        members.iter().all(|node| cluster.causal_store(*node).is_some_and(|store| store.log().is_empty()))
    });
}

/// Checks that no required write is lost and that no overwritten write remains.
fn check_final_values(cluster: &TestCluster, keys: &[Key], run: &Run) -> Result<(), String> {
    for (key_index, key) in keys.iter().enumerate() {
        let container = cluster.container(cluster.replicas(key)[0], key).expect("the node is running");
        let found: BTreeSet<usize> = container.values().iter().map(|(_, value)| index_of(value)).collect();
        if let Some(lost) = run.required_writes(key_index, true).difference(&found).next() {
            return Err(format!("write {lost} of k{key_index} is gone"));
        }
        if let Some(back) = run.overwritten_writes(key_index).intersection(&found).next() {
            return Err(format!("write {back} of k{key_index} is there, and was overwritten"));
        }
    }
    Ok(())
}

fn dcc(members: u16) -> ClusterConfig {
    ClusterConfig { conflict: Conflict::Dcc, exchange_interval_ms: 100, ..config(members, 3) }
}

#[test]
fn nothing_acknowledged_is_lost_and_nothing_overwritten_returns() {
    let mut reads = 0;
    let mut wipes = 0;
    let mut siblings = 0;
    let mut acknowledged = 0;
    for members in [3, 5] {
        for seed in 0..4 {
            let run = run(dcc(members), seed).unwrap_or_else(|error| panic!("{members} members, seed {seed}: {error}"));
            reads += run.reads;
            wipes += run.wipes;
            siblings = siblings.max(run.siblings);
            acknowledged += run.writes.iter().filter(|write| write.acknowledged).count();
        }
    }
    assert!(reads > 400 && acknowledged > 400, "{reads} reads, {acknowledged} acknowledged writes");
    assert!(wipes > 2 && siblings > 2, "{wipes} wipes, {siblings} siblings");
}

#[test]
fn nothing_is_lost_with_a_small_log_and_no_merkle_sessions() {
    for seed in 0..3 {
        let config = ClusterConfig { merkle_interval_ms: 0, dot_log_max: 20, ..dcc(5) };
        run(config, seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    }
}

#[test]
fn nothing_is_lost_with_hints_and_writes_at_any() {
    let mut hinted_only = 0;
    for seed in 0..8 {
        let config = ClusterConfig { hints: Hints::Coordinator, ..dcc(5) };
        let run = run(config, seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        hinted_only += run.hinted_only;
    }
    assert!(hinted_only > 3, "{hinted_only} writes were stored only as hints");
}

#[test]
fn with_sloppy_quorums_nothing_is_lost_in_the_end() {
    let mut fallback_writes = 0;
    let mut read = 0;
    for seed in 0..8 {
        let config = ClusterConfig { hints: Hints::Coordinator, sloppy: true, ..dcc(6) };
        let run = run(config, seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        fallback_writes += run.fallback_writes;
        read += run.reads;
    }
    assert!(fallback_writes > 20 && read > 400, "fallback replicas served {fallback_writes} writes and {read} reads");
}

#[test]
fn nothing_is_lost_and_nothing_returns_while_actors_retire() {
    let hinting = ClusterConfig { hints: Hints::Coordinator, ..dcc(5) };
    let cases = [
        (dcc(4), Extra::Retirements),
        (ClusterConfig { sloppy: true, ..hinting.clone() }, Extra::Retirements),
        (hinting, Extra::Retirements),
        (dcc(3), Extra::Restores),
        (ClusterConfig { dot_log_max: 20, ..dcc(5) }, Extra::Restores),
    ];
    for (case, (config, extra)) in cases.into_iter().enumerate() {
        let floors = (0..hearsay_soak::seeds(20)).map(|seed| {
            run_with(config.clone(), seed, extra)
                .unwrap_or_else(|error| panic!("case {case}, seed {seed}: {error}"))
                .floors
                .len()
        });
        assert!(floors.sum::<usize>() > 1, "case {case} retired no actors");
    }
}
