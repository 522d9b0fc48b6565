//! The services that Maelstrom gives to nodes (doc/services.md there): `lin-kv`, `seq-kv` and `lww-kv`, stores with `read`, `write` and
//! `cas`, and `lin-tso`, which gives out timestamps.
//!
//! They are as wrong as they may be, so that a node that takes one of them for more than it promises is found out: `seq-kv` answers from any
//! state that its client has not passed yet, and `lww-kv` from any of a few replicas that merge now and then.

use std::collections::{BTreeMap, VecDeque};

use rand::{Rng, RngExt};
use serde_json::{Map, Value, json};

use super::message::Message;

/// Past states of `seq-kv` that clients may still be shown.
const STATES_MAX: u64 = 32;
/// Replicas of `lww-kv`.
const REPLICAS: usize = 5;

/// All services of a run.
#[derive(Debug, Default)]
pub(super) struct Services {
    linearizable: Store,
    sequential: Sequential,
    replicas: [LastWriteWins; REPLICAS],
    timestamp: u64,
}

impl Services {
    /// The names under which they are reached.
    pub(super) const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

    /// The answer to a request; `None`: nobody is called so.
    pub(super) fn answer(&mut self, request: &Message, random: &mut dyn Rng) -> Option<Message> {
        let mut body = match request.dest.as_str() {
            "lin-kv" => self.linearizable.answer(&request.body),
            "seq-kv" => self.sequential.answer(&request.src, &request.body, random),
            "lww-kv" => {
                let (from, to, asked) = (
                    random.random_range(0..REPLICAS),
                    random.random_range(0..REPLICAS),
                    random.random_range(0..REPLICAS),
                );
                let told = self.replicas[from].clone();
                self.replicas[to].merge(told);
                self.replicas[asked].answer(&request.body)
            }
            "lin-tso" if request.kind() == "ts" => {
                self.timestamp += 1;
                json!({ "type": "ts_ok", "ts": self.timestamp - 1 })
            }
            "lin-tso" => error(10, "lin-tso supports only `ts`"),
            _ => return None,
        };
        body["in_reply_to"] = request.body["msg_id"].clone();
        Some(Message { src: request.dest.clone(), dest: request.src.clone(), body })
    }
}

fn error(code: u64, text: &str) -> Value {
    json!({ "type": "error", "code": code, "text": text })
}

/// What a request to a store does to the value of its key: the new value, if it writes one, and the answer.
fn act(body: &Value, found: Option<&Value>) -> (Option<Value>, Value) {
    let missing = || error(20, "key does not exist");
    match body["type"].as_str() {
        Some("read") => (None, found.map_or_else(missing, |value| json!({ "type": "read_ok", "value": value }))),
        Some("write") => (Some(body["value"].clone()), json!({ "type": "write_ok" })),
        Some("cas") => match found {
            None if body["create_if_not_exists"] != true => (None, missing()),
            Some(value) if *value != body["from"] => {
                (None, error(22, &format!("current value {value} is not {}", body["from"])))
            }
            _ => (Some(body["to"].clone()), json!({ "type": "cas_ok" })),
        },
        _ => (None, error(10, "a key-value service supports only `read`, `write` and `cas`")),
    }
}

/// Values by key; keys may be any JSON, so their text counts.
#[derive(Clone, Debug, Default)]
struct Store(Map<String, Value>);

impl Store {
    fn answer(&mut self, body: &Value) -> Value {
        let key = body["key"].to_string();
        let (written, answer) = act(body, self.0.get(&key));
        if let Some(value) = written {
            self.0.insert(key, value);
        }
        answer
    }
}

/// One order of all writes, in which each client only goes on.
#[derive(Debug, Default)]
struct Sequential {
    /// The last states, the newest at the end.
    states: VecDeque<Store>,
    /// Number of the newest one.
    newest: u64,
    /// The state that each client has seen last.
    seen: BTreeMap<String, u64>,
}

impl Sequential {
    fn answer(&mut self, client: &str, body: &Value, random: &mut dyn Rng) -> Value {
        if self.states.is_empty() {
            self.states.push_back(Store::default());
        }
        let oldest = self.newest + 1 - self.states.len() as u64;
        let seen = self.seen.get(client).copied().unwrap_or(0).max(oldest);
        let at = random.random_range(seen..=self.newest);
        let key = body["key"].to_string();
        let past = self.states[(at - oldest) as usize].0.get(&key);
        let (written, answer) = act(body, past);
        // What changes nothing may have happened in the past. Anything else comes after all that there is.
        if written.is_none() || written.as_ref() == past {
            self.seen.insert(client.to_owned(), at);
            return answer;
        }
        let mut state = self.states.back().expect("there is one").clone();
        let answer = state.answer(body);
        self.newest += 1;
        self.states.push_back(state);
        if self.states.len() as u64 > STATES_MAX {
            self.states.pop_front();
        }
        self.seen.insert(client.to_owned(), self.newest);
        answer
    }
}

/// A replica that knows no better than its clock which of two values is the later one.
#[derive(Clone, Debug, Default)]
struct LastWriteWins {
    clock: u64,
    values: BTreeMap<String, (u64, Value)>,
}

impl LastWriteWins {
    fn answer(&mut self, body: &Value) -> Value {
        let key = body["key"].to_string();
        let (written, answer) = act(body, self.values.get(&key).map(|(_, value)| value));
        if let Some(value) = written {
            self.values.insert(key, (self.clock, value));
            self.clock += 1;
        }
        answer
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

    fn ask(services: &mut Services, random: &mut dyn Rng, (src, dest): (&str, &str), body: Value) -> Value {
        let request = Message { src: src.to_owned(), dest: dest.to_owned(), body };
        services.answer(&request, random).expect("there is such a service").body
    }

    #[test]
    fn stores_read_write_and_compare() {
        let (mut services, mut random) = (Services::default(), stream(1, "test", 0));
        for service in ["lin-kv", "seq-kv"] {
            let mut ask = |body| ask(&mut services, &mut random, ("n1", service), body);
            let read = json!({ "type": "read", "key": 1, "msg_id": 7 });
            assert_eq!(ask(read.clone())["code"], 20);
            assert_eq!(ask(json!({ "type": "cas", "key": 1, "from": 0, "to": 1 }))["code"], 20);
            let creates = json!({ "type": "cas", "key": 1, "from": 0, "to": 1, "create_if_not_exists": true });
            assert_eq!(ask(creates)["type"], "cas_ok");
            assert_eq!(ask(json!({ "type": "cas", "key": 1, "from": 5, "to": 6 }))["code"], 22);
            assert_eq!(ask(read), json!({ "type": "read_ok", "value": 1, "in_reply_to": 7 }), "{service}");
            assert_eq!(ask(json!({ "type": "delete", "key": 1 }))["code"], 10);
        }
        let mut next = || ask(&mut services, &mut random, ("n1", "lin-tso"), json!({ "type": "ts" }))["ts"].clone();
        assert_eq!((next(), next()), (json!(0), json!(1)));
    }

    #[test]
    fn a_sequential_store_answers_from_the_past_and_never_goes_back() {
        let (mut services, mut random) = (Services::default(), stream(1, "test", 0));
        let mut stale = 0;
        let mut last = 0;
        for value in 1..200 {
            ask(&mut services, &mut random, ("n1", "seq-kv"), json!({ "type": "write", "key": "x", "value": value }));
            let own = ask(&mut services, &mut random, ("n1", "seq-kv"), json!({ "type": "read", "key": "x" }));
            assert_eq!(own["value"], value, "who wrote it has passed all before");
            let read = ask(&mut services, &mut random, ("n2", "seq-kv"), json!({ "type": "read", "key": "x" }));
            let read = read["value"].as_u64().unwrap_or(0);
            assert!((last..=value).contains(&read), "{last} {read} {value}");
            stale += u64::from(read < value);
            last = read;
        }
        assert!(stale > 50, "{stale}");
    }

    #[test]
    fn replicas_of_the_last_write_wins_store_disagree_for_a_while() {
        let (mut services, mut random) = (Services::default(), stream(1, "test", 0));
        ask(&mut services, &mut random, ("n1", "lww-kv"), json!({ "type": "write", "key": "x", "value": 1 }));
        let mut read = || ask(&mut services, &mut random, ("n1", "lww-kv"), json!({ "type": "read", "key": "x" }));
        let kinds: BTreeSet<String> = (0..20).map(|_| read()["type"].to_string()).collect();
        assert_eq!(kinds.len(), 2, "some had it, and some not yet: {kinds:?}");
        (0..200).for_each(|_| drop(read()));
        assert!((0..20).all(|_| read()["value"] == 1), "all have it in the end");
    }
}
