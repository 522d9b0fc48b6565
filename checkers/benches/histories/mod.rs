//! Generates histories for benchmarks. Simulated atomic registers satisfy every model, so a check
//! does all of its work. Other generators satisfy only weaker models, so no fast path applies.

#![allow(dead_code, reason = "each benchmark uses a part of it")]

use std::io::Write;

use hearsay_checkers::search::{Called, RegisterCall};
use hearsay_checkers::{Event, EventType, Function, ProcessId};

/// A linear congruential generator with a fixed seed, so that every run measures the same history.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// Returns a `history.jsonl` of atomic registers in which `info` percent of operations time out.
pub(crate) fn jsonl(operations: u64, keys: u64, clients: u64, info: u64) -> Vec<u8> {
    let mut text = Vec::with_capacity(operations as usize * 200);
    write_jsonl(operations, keys, clients, info, 0, &mut text);
    text
}

/// Like [`jsonl`], but writes to `out`, and `stale_percent` percent of reads return the previous version.
pub(crate) fn write_jsonl(
    operations: u64,
    keys: u64,
    clients: u64,
    info: u64,
    stale_percent: u64,
    out: &mut impl Write,
) {
    let mut random = Random(7);
    let mut registers = vec![None; keys as usize];
    let mut before = registers.clone();
    let mut processes: Vec<u64> = (0..clients).collect();
    let mut next_process = clients;
    let mut open: Vec<Option<(u64, Function, Option<u64>)>> = vec![None; clients as usize];
    let mut begun = 0;
    let mut time = 0;
    let mut index = 0;
    let mut line = Vec::with_capacity(200);

    while begun < operations || open.iter().any(Option::is_some) {
        time += 1 + random.below(20_000);
        let client = random.below(clients) as usize;
        let (kind, f, key, value) = match open[client].take() {
            None if begun == operations => continue,
            None => {
                begun += 1;
                let f = if random.below(2) == 0 { Function::Write } else { Function::Read };
                let value = (f == Function::Write).then_some(begun);
                let key = random.below(keys);
                open[client] = Some((key, f, value));
                (EventType::Invoke, f, key, value)
            }
            Some((key, f, value)) => {
                let lost = random.below(100) < info;
                let result = match f {
                    Function::Read if stale_percent > 0 && random.below(100) < stale_percent => before[key as usize],
                    Function::Read => registers[key as usize],
                    _ => {
                        before[key as usize] = registers[key as usize];
                        registers[key as usize] = value;
                        value
                    }
                };
                (if lost { EventType::Info } else { EventType::Ok }, f, key, result)
            }
        };

        let event = Event {
            index,
            time,
            kind,
            process: ProcessId(processes[client]),
            f,
            key: format!("k{key}"),
            value,
            items: None,
            node: Some(format!("n{}", client % 5 + 1)),
            error: None,
        };
        line.clear();
        event.write_json_line(&mut line);
        out.write_all(&line).expect("the history is written");
        index += 1;

        if kind == EventType::Info {
            processes[client] = next_process;
            next_process += 1;
        }
    }
}

/// Writes a `history.jsonl` of sequential operations that satisfies causal memory but is not
/// linearizable. Each client has a replica that applies its own writes at once, and all other
/// writes in order with an average lag of `lag` writes. A read returns the last applied write.
pub(crate) fn write_lagging_replicas_jsonl(operations: u64, keys: u64, clients: u64, lag: u64, out: &mut impl Write) {
    let mut random = Random(13);
    // The key, value and writer of every write, each client's progress through that log, and its
    // newest position for each key.
    let mut log: Vec<(u64, u64, u64)> = Vec::new();
    let mut applied = vec![0_usize; clients as usize];
    let mut newest = vec![vec![None::<usize>; keys as usize]; clients as usize];
    let mut line = Vec::with_capacity(200);

    for operation in 0..operations {
        let client = random.below(clients);
        let key = random.below(keys);
        let copy = &mut newest[client as usize];
        let upto = log.len().saturating_sub(random.below(2 * lag + 1) as usize);
        for at in applied[client as usize]..upto {
            // The client has already applied its own writes.
            if log[at].2 == client {
                continue;
            }
            copy[log[at].0 as usize] = Some(at);
        }
        applied[client as usize] = applied[client as usize].max(upto);

        let is_write = random.below(2) == 0;
        let value = if is_write {
            copy[key as usize] = Some(log.len());
            log.push((key, operation + 1, client));
            Some(operation + 1)
        } else {
            copy[key as usize].map(|at| log[at].1)
        };

        for (kind, value) in [(EventType::Invoke, if is_write { value } else { None }), (EventType::Ok, value)] {
            let index = operation * 2 + u64::from(kind == EventType::Ok);
            let event = Event {
                index,
                time: index * 1_000,
                kind,
                process: ProcessId(client),
                f: if is_write { Function::Write } else { Function::Read },
                key: format!("k{key}"),
                value,
                items: None,
                node: None,
                error: None,
            };
            line.clear();
            event.write_json_line(&mut line);
            out.write_all(&line).expect("the history is written");
        }
    }
}

/// Generates linearizable compare-and-set calls on the values 0 to 4, `clients` at a time.
pub(crate) fn compare_and_set(operations: u64, clients: u64) -> Vec<Called<RegisterCall>> {
    let mut random = Random(11);
    let mut state = 0;
    let mut open: Vec<Option<usize>> = vec![None; clients as usize];
    let mut calls: Vec<Called<RegisterCall>> = Vec::new();
    let mut time = 0;
    while (calls.len() as u64) < operations || open.iter().any(Option::is_some) {
        time += 1;
        let client = random.below(clients) as usize;
        match open[client].take() {
            None if calls.len() as u64 == operations => {}
            None => {
                let a = random.below(5) as u32;
                let b = random.below(5) as u32;
                let call = match random.below(3) {
                    0 => RegisterCall::Read(a),
                    1 => RegisterCall::Write(a),
                    _ => RegisterCall::CompareAndSet(a, b),
                };
                open[client] = Some(calls.len());
                calls.push(Called { call, began: time, ended: None, optional: false });
            }
            Some(at) => {
                // A call takes effect at its end. A compare-and-set that finds another value
                // becomes a read.
                match &mut calls[at].call {
                    RegisterCall::Read(value) => *value = state,
                    RegisterCall::Write(value) => state = *value,
                    RegisterCall::CompareAndSet(from, to) if *from == state => state = *to,
                    other => *other = RegisterCall::Read(state),
                }
                calls[at].ended = Some(time);
            }
        }
    }
    calls
}
