//! Generates valid histories of a set, a log and registers in Jepsen's EDN, for tests and benchmarks.
//!
//! Clients take random turns, and an operation takes effect when it completes.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write;

use super::database::draw;

const CLIENTS: usize = 10;
/// The number of keys of the log that receive messages at any time.
const ACTIVE_KEYS: usize = 10;
/// The number of messages after which a new key replaces a key of the log.
const MESSAGES_PER_KEY: usize = 1_024;
/// The number of clients that poll each key of the log.
const CONSUMERS_PER_KEY: usize = 2;
/// The number of reads of the complete set.
const SET_READS: usize = 20;
const REGISTERS: usize = 100;

/// A simulated system. Both methods return the `:f` and `:value` fields of an event.
trait System {
    /// Starts the operation with this number, counted from 1.
    fn invoke(&mut self, operation: usize) -> String;
    fn complete(&mut self, operation: usize, client: usize) -> String;
}

fn write_history(system: &mut impl System, operations: usize, out: &mut impl Write) {
    let mut seed = 1;
    let mut begun = 0;
    let mut index = 0;
    let mut time = 0;
    let mut in_flight = [None; CLIENTS];
    while index < 2 * operations {
        time += 1 + draw(&mut seed, 20_000);
        let client = draw(&mut seed, CLIENTS);
        let (kind, fields) = match in_flight[client].take() {
            Some(operation) => ("ok", system.complete(operation, client)),
            None if begun == operations => continue,
            None => {
                begun += 1;
                in_flight[client] = Some(begun);
                ("invoke", system.invoke(begun))
            }
        };
        writeln!(out, "{{:index {index}, :time {time}, :type :{kind}, :process {client}, {fields}}}")
            .expect("the history is written");
        index += 1;
    }
}

/// A set to which every operation adds its own number, except for the reads.
struct Set {
    read_interval: usize,
    elements: String,
}

impl System for Set {
    fn invoke(&mut self, operation: usize) -> String {
        if operation.is_multiple_of(self.read_interval) {
            return ":f :read, :value nil".to_owned();
        }
        format!(":f :add, :value {operation}")
    }

    fn complete(&mut self, operation: usize, _client: usize) -> String {
        if operation.is_multiple_of(self.read_interval) {
            return format!(":f :read, :value #{{{}}}", self.elements.trim_end());
        }
        write!(self.elements, "{operation} ").expect("a string accepts any text");
        self.invoke(operation)
    }
}

/// Writes a history of adds with [`SET_READS`] evenly spaced reads.
pub(crate) fn write_set(operations: usize, out: &mut impl Write) {
    write_history(&mut Set { read_interval: operations / SET_READS, elements: String::new() }, operations, out);
}

/// A Kafka-style log. Operations with an odd number send that number, and the others poll.
#[derive(Default)]
struct Log {
    messages: BTreeMap<usize, Vec<usize>>,
    /// For each client, the first unread offset of each key that has unread messages.
    unread: [BTreeMap<usize, usize>; CLIENTS],
}

impl Log {
    fn key(operation: usize) -> usize {
        let generation = operation / (2 * ACTIVE_KEYS * MESSAGES_PER_KEY);
        generation * ACTIVE_KEYS + draw(&mut (operation as u64), ACTIVE_KEYS)
    }

    fn send(&mut self, operation: usize) -> String {
        let key = Log::key(operation);
        let messages = self.messages.entry(key).or_default();
        let offset = messages.len();
        messages.push(operation);
        for consumer in 0..CONSUMERS_PER_KEY {
            self.unread[(key + consumer) % CLIENTS].entry(key).or_insert(offset);
        }
        format!(":f :send, :value [[:send {key} [{offset} {operation}]]]")
    }

    fn poll(&mut self, client: usize) -> String {
        let format_key = |(key, first): (usize, usize)| {
            let unread = self.messages[&key].iter().enumerate().skip(first);
            let pairs: Vec<String> = unread.map(|(offset, value)| format!("[{offset} {value}]")).collect();
            format!("{key} [{}]", pairs.join(" "))
        };
        let keys: Vec<String> = std::mem::take(&mut self.unread[client]).into_iter().map(format_key).collect();
        format!(":f :poll, :value [[:poll {{{}}}]]", keys.join(", "))
    }
}

impl System for Log {
    fn invoke(&mut self, operation: usize) -> String {
        if operation.is_multiple_of(2) {
            return ":f :poll, :value [[:poll]]".to_owned();
        }
        format!(":f :send, :value [[:send {} {operation}]]", Log::key(operation))
    }

    fn complete(&mut self, operation: usize, client: usize) -> String {
        if operation.is_multiple_of(2) { self.poll(client) } else { self.send(operation) }
    }
}

/// Writes a history in which sends and polls alternate.
pub(crate) fn write_log(operations: usize, out: &mut impl Write) {
    write_history(&mut Log::default(), operations, out);
}

/// Registers. Operations with an odd number write that number, and the others read.
struct Registers([Option<usize>; REGISTERS]);

impl System for Registers {
    fn invoke(&mut self, operation: usize) -> String {
        let key = draw(&mut (operation as u64), REGISTERS);
        if operation.is_multiple_of(2) {
            return format!(":f :read, :value [{key} nil]");
        }
        format!(":f :write, :value [{key} {operation}]")
    }

    fn complete(&mut self, operation: usize, _client: usize) -> String {
        let key = draw(&mut (operation as u64), REGISTERS);
        if !operation.is_multiple_of(2) {
            self.0[key] = Some(operation);
        } else if let Some(value) = self.0[key] {
            return format!(":f :read, :value [{key} {value}]");
        }
        self.invoke(operation)
    }
}

/// Writes a history in which writes of unique values and reads alternate.
pub(crate) fn write_registers(operations: usize, out: &mut impl Write) {
    write_history(&mut Registers([None; REGISTERS]), operations, out);
}
