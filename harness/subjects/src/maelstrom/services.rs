//! The services that Maelstrom offers to nodes (`doc/services.md`). `lin-kv`, `seq-kv` and `lww-kv`
//! are key-value stores with `read`, `write` and `cas`, and `lin-tso` issues timestamps.
//!
//! Each store shows the anomalies that its consistency model allows, which exposes nodes that
//! assume more. `seq-kv` replies from any recent state that is not older than the last state that
//! the client saw. `lww-kv` replies from a random replica, and its replicas merge at random times.

use std::collections::{BTreeMap, VecDeque};

use rand::{Rng, RngExt};
use serde_json::{Map, Value, json};

use super::message::Message;

/// The number of recent states of `seq-kv` that clients can still observe.
const STATES_MAX: u64 = 32;
/// The number of replicas of `lww-kv`, as in Maelstrom.
const REPLICAS: usize = 2;

/// The state of all services in a run.
#[derive(Debug, Default)]
pub(super) struct Services {
    linearizable: Store,
    sequential: Sequential,
    replicas: [LastWriteWins; REPLICAS],
    timestamp: u64,
}

impl Services {
    /// The names of the services in messages.
    pub(super) const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

    /// Executes a request and returns the reply, or `None` if its recipient is not a service.
    pub(super) fn handle(&mut self, request: &Message, random: &mut dyn Rng) -> Option<Message> {
        let mut body = match request.dest.as_str() {
            "lin-kv" => self.linearizable.handle(&request.body),
            "seq-kv" => self.sequential.handle(&request.src, &request.body, random),
            "lww-kv" => {
                let from = random.random_range(0..REPLICAS);
                let to = random.random_range(0..REPLICAS);
                let target = random.random_range(0..REPLICAS);
                let source = self.replicas[from].clone();
                self.replicas[to].merge(source);
                self.replicas[target].handle(&request.body)
            }
            "lin-tso" if request.kind() == "ts" => {
                self.timestamp += 1;
                json!({ "type": "ts_ok", "ts": self.timestamp - 1 })
            }
            "lin-tso" => error(10, "lin-tso supports only `ts`"),
            _ => return None,
        };
        body["in_reply_to"] = request.body["msg_id"].clone();
        Some(Message::new(&request.dest, &request.src, body))
    }
}

fn error(code: u64, text: &str) -> Value {
    json!({ "type": "error", "code": code, "text": text })
}

/// Executes a request against the current value of its key. Returns the value to write, if any, and
/// the reply.
fn execute(body: &Value, current: Option<&Value>) -> (Option<Value>, Value) {
    let missing = || error(20, "key does not exist");
    match body["type"].as_str() {
        Some("read") => (None, current.map_or_else(missing, |value| json!({ "type": "read_ok", "value": value }))),
        Some("write") => (Some(body["value"].clone()), json!({ "type": "write_ok" })),
        Some("cas") => match current {
            None if body["create_if_not_exists"] != true => (None, missing()),
            Some(value) if *value != body["from"] => {
                (None, error(22, &format!("current value {value} is not {}", body["from"])))
            }
            _ => (Some(body["to"].clone()), json!({ "type": "cas_ok" })),
        },
        _ => (None, error(10, "a key-value service supports only `read`, `write` and `cas`")),
    }
}

/// A map from keys to values. A key can be any JSON value, so the map uses the key's JSON text.
#[derive(Clone, Debug, Default)]
struct Store(Map<String, Value>);

impl Store {
    fn handle(&mut self, body: &Value) -> Value {
        let key = body["key"].to_string();
        let (written, reply) = execute(body, self.0.get(&key));
        if let Some(value) = written {
            self.0.insert(key, value);
        }
        reply
    }
}

/// A sequentially consistent store. All writes have one order, and no client moves backward in it.
#[derive(Debug, Default)]
struct Sequential {
    /// The most recent states, oldest first.
    states: VecDeque<Store>,
    /// The index of the newest state, counted from the start of the run.
    newest: u64,
    /// The index of the last state that each client observed.
    seen: BTreeMap<String, u64>,
}

impl Sequential {
    fn handle(&mut self, client: &str, body: &Value, random: &mut dyn Rng) -> Value {
        if self.states.is_empty() {
            self.states.push_back(Store::default());
        }
        let oldest = self.newest + 1 - self.states.len() as u64;
        let seen = self.seen.get(client).copied().unwrap_or(0).max(oldest);
        let at = random.random_range(seen..=self.newest);
        let key = body["key"].to_string();
        let past = self.states[(at - oldest) as usize].0.get(&key);
        let (written, reply) = execute(body, past);
        // A request that changes nothing can be ordered in the past. Any other request must use the
        // newest state.
        if written.is_none() || written.as_ref() == past {
            self.seen.insert(client.to_owned(), at);
            return reply;
        }
        let mut state = self.states.back().expect("the initial state was added above").clone();
        let reply = state.handle(body);
        self.newest += 1;
        self.states.push_back(state);
        if self.states.len() as u64 > STATES_MAX {
            self.states.pop_front();
        }
        self.seen.insert(client.to_owned(), self.newest);
        reply
    }
}

/// A replica that resolves conflicts by the timestamps of a Lamport clock.
#[derive(Clone, Debug, Default)]
struct LastWriteWins {
    clock: u64,
    values: BTreeMap<String, (u64, Value)>,
}

impl LastWriteWins {
    fn handle(&mut self, body: &Value) -> Value {
        let key = body["key"].to_string();
        let (written, reply) = execute(body, self.values.get(&key).map(|(_, value)| value));
        if let Some(value) = written {
            self.values.insert(key, (self.clock, value));
            self.clock += 1;
        }
        reply
    }

    fn merge(&mut self, other: LastWriteWins) {
        self.clock = self.clock.max(other.clock);
        for (key, theirs) in other.values {
            if self.values.get(&key).is_none_or(|(time, _)| *time < theirs.0) {
                self.values.insert(key, theirs);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use hearsay_workloads::stream;

    use super::*;

    fn call(services: &mut Services, random: &mut dyn Rng, src: &str, dest: &str, body: Value) -> Value {
        let request = Message::new(src, dest, body);
        services.handle(&request, random).expect("the service exists").body
    }

    #[test]
    fn stores_read_write_and_compare() {
        let mut services = Services::default();
        let mut random = stream(1, "test", 0);
        for service in ["lin-kv", "seq-kv"] {
            let mut call = |body| call(&mut services, &mut random, "n1", service, body);
            let read = json!({ "type": "read", "key": 1, "msg_id": 7 });
            assert_eq!(call(read.clone())["code"], 20);
            assert_eq!(call(json!({ "type": "cas", "key": 1, "from": 0, "to": 1 }))["code"], 20);
            let creates = json!({ "type": "cas", "key": 1, "from": 0, "to": 1, "create_if_not_exists": true });
            assert_eq!(call(creates)["type"], "cas_ok");
            assert_eq!(call(json!({ "type": "cas", "key": 1, "from": 5, "to": 6 }))["code"], 22);
            assert_eq!(call(read), json!({ "type": "read_ok", "value": 1, "in_reply_to": 7 }), "{service}");
            assert_eq!(call(json!({ "type": "delete", "key": 1 }))["code"], 10);
        }
        let mut next = || call(&mut services, &mut random, "n1", "lin-tso", json!({ "type": "ts" }))["ts"].clone();
        assert_eq!((next(), next()), (json!(0), json!(1)));
    }

    #[test]
    fn sequential_reads_are_stale_but_monotonic() {
        let mut services = Services::default();
        let mut random = stream(1, "test", 0);
        let mut stale = 0;
        let mut last = 0;
        for value in 1..200 {
            call(&mut services, &mut random, "n1", "seq-kv", json!({ "type": "write", "key": "x", "value": value }));
            let own = call(&mut services, &mut random, "n1", "seq-kv", json!({ "type": "read", "key": "x" }));
            assert_eq!(own["value"], value, "a client reads its own write");
            let read = call(&mut services, &mut random, "n2", "seq-kv", json!({ "type": "read", "key": "x" }));
            let read = read["value"].as_u64().unwrap_or(0);
            assert!((last..=value).contains(&read), "{last} {read} {value}");
            stale += u64::from(read < value);
            last = read;
        }
        assert!(stale > 50, "{stale}");
    }

    #[test]
    fn replicas_of_the_last_write_wins_store_disagree_for_a_while() {
        let mut services = Services::default();
        let mut random = stream(1, "test", 0);
        let mut call = |body| call(&mut services, &mut random, "n1", "lww-kv", body);
        let mut reply_types = BTreeSet::new();
        for key in 0..40 {
            call(json!({ "type": "write", "key": key, "value": 1 }));
            reply_types.insert(call(json!({ "type": "read", "key": key }))["type"].to_string());
        }
        assert_eq!(reply_types.len(), 2, "some reads see the preceding write and some do not: {reply_types:?}");
        let mut read = || call(json!({ "type": "read", "key": 39 }));
        for _ in 0..200 {
            drop(read());
        }
        assert!((0..20).all(|_| read()["value"] == 1), "the replicas converge");
    }
}
