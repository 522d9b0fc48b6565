//! Asks a subject's nodes for their local state through its client program: the members that a node
//! considers alive, the messages that it has delivered, the values in its replica, its sets or counters, or its
//! pending work.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_engine::{Item, Reply, ReplyError, Topic};
use hearsay_workloads::{Level, NEWS, Setting};
use serde_json::Value;

use crate::Answer;
use crate::client::padding::padded;
use crate::clients::Session;
use crate::leader::named_member;
use crate::member_lists::MemberLists;
use crate::prober::Prober;
use crate::replies::{corruption, excerpt, is_quoted_integer};
use crate::request::{NOT_A_REPLICA, Request};

/// Polls nodes over one session each, which is kept between polls.
#[derive(Default)]
pub(crate) struct Inspector {
    idle: Mutex<BTreeMap<NodeId, Box<dyn Session>>>,
}

impl Inspector {
    fn idle(&self) -> MutexGuard<'_, BTreeMap<NodeId, Box<dyn Session>>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a session for a node. A session with a request in flight is not idle, so canceling a poll discards it.
    pub(crate) fn take_session(&self, prober: &Prober, node: NodeId) -> Box<dyn Session> {
        let idle = self.idle().remove(&node);
        idle.unwrap_or_else(|| padded(prober.session(), prober.workload.load().value_bytes))
    }

    pub(crate) fn return_session(&self, node: NodeId, session: Box<dyn Session>) {
        self.idle().insert(node, session);
    }

    /// Polls a node. `keys` are the keys to read, and `timeout` applies to each request.
    pub(crate) async fn inspect(
        &self,
        prober: &Prober,
        node: NodeId,
        topic: Topic,
        keys: &[&str],
        timeout: Duration,
    ) -> Reply {
        let (data, f, keys) = match topic {
            Topic::Views => ("membership", "read", &[""][..]),
            Topic::Deliveries => ("broadcast", "read", &[NEWS][..]),
            Topic::PendingWork => ("cluster", "pending", &[""][..]),
            _ => ("register", "read-local", keys),
        };

        let mut session = self.take_session(prober, node);
        let mut items = Vec::new();
        let mut failure = None;
        for key in keys {
            let request = match topic {
                Topic::Collections => collection_read(prober, key),
                _ => Request::new(f, data, (*key).to_owned(), Value::Null, Level::One),
            };
            let Ok(answer) = tokio::time::timeout(timeout, session.ask(node, &request)).await else {
                return Reply::Silent(format!("no response within {} ms", timeout.as_millis()));
            };
            let parsed = match answer {
                _ if let Some(error) = corruption(&answer) => Err(Reply::Invalid(error)),
                Answer::Unknown(ref reason) if let Some(description) = ReplyError::MalformedResult.decode(reason) => {
                    Err(Reply::Invalid(description.to_owned()))
                }
                Answer::Ok(result) if topic == Topic::Collections => parse_collection(key, &result),
                Answer::Ok(view) if topic == Topic::Views => parse_view(view, node, &prober.places.members),
                Answer::Ok(result) => parse(topic, key, &result, &prober.places.members.all).map_err(Reply::Invalid),
                Answer::Fail(reason) | Answer::Unknown(reason) => Err(Reply::Silent(reason)),
            };
            match parsed {
                Ok(parsed) => items.extend(parsed),
                Err(reply) => {
                    failure = Some(reply);
                    break;
                }
            }
        }

        self.return_session(node, session);
        failure.unwrap_or(Reply::Items(items))
    }
}

/// Returns the read of a set or a counter. It asks one replica if the subject promises `eventual` at every level, unless
/// the workload relies on the repairs that its own reads cause.
fn collection_read(prober: &Prober, key: &str) -> Request {
    let Prober { workload, places, .. } = prober;
    let promised = places.subject.promises.get(workload.name());
    let is_promised = promised.is_some_and(|models| models.split(',').any(|model| model.trim() == "eventual"));
    let request = Request::probe(workload, key, None);
    if !is_promised || workload.load().settings.get(Setting::ColdKeys) == Some(0) {
        Request { level: workload.read_level(), ..request }
    } else if places.subject.levels.has_read_level("one") {
        request.at_step_level("one")
    } else {
        Request { level: Level::One, ..request }
    }
}

/// Converts the elements of a set or the sum of a counter. The models of the history judge the form of the results.
fn parse_collection(key: &str, result: &Value) -> Result<Vec<Item>, Reply> {
    let numbers: Option<BTreeSet<u64>> = match result {
        Value::Null => Some(BTreeSet::new()),
        Value::Array(elements) => elements.iter().map(Value::as_u64).collect(),
        sum => sum.as_i64().map(|sum| BTreeSet::from_iter((sum != 0).then_some(sum.cast_unsigned()))),
    };
    let numbers = numbers.ok_or_else(|| Reply::Silent(format!("it returned {}", excerpt(&result.to_string()))))?;
    Ok(numbers.into_iter().map(|number| Item::Value(key.to_owned(), number)).collect())
}

/// Converts the view of the node `own`, which may know itself by a former address. Any other former address may
/// stand for its node or for a second member, so such a view cannot be checked.
fn parse_view(mut view: Value, own: NodeId, members: &MemberLists) -> Result<Vec<Item>, Reply> {
    let current = |entry: &Value| named_member(&members.all, entry.as_str()?);
    let lists_itself = view.as_array().into_iter().flatten().any(|entry| current(entry) == Some(own));
    for entry in view.as_array_mut().into_iter().flatten().filter(|entry| current(entry).is_none()) {
        match members.all.versions().filter_map(|former| named_member(former, entry.as_str()?)).last() {
            Some(node) if node == own && !lists_itself => *entry = own.to_string().into(),
            Some(node) => {
                return Err(Reply::Silent(format!(
                    "its view lists {}, a former address of {node}",
                    excerpt(&entry.to_string())
                )));
            }
            None => {}
        }
    }
    parse(Topic::Views, "", &view, &members.all).map_err(Reply::Invalid)
}

/// Converts the result of a poll to items. The error quotes a corrupt value or describes the
/// expected form.
pub(crate) fn parse(
    topic: Topic,
    key: &str,
    result: &Value,
    members: &[(NodeId, String)],
) -> Result<Vec<Item>, String> {
    let each = |parse_item: &dyn Fn(&Value) -> Option<Item>| result.as_array()?.iter().map(parse_item).collect();
    let register_value = |value: &Value| Some(Item::Value(key.to_owned(), value.as_u64()?));
    let member = |name: &Value| Some(Item::Number(named_member(members, name.as_str()?)?.0.into()));
    let (items, expected): (Option<Vec<Item>>, _) = match topic {
        Topic::Views => (each(&member), r#"a list of the names or addresses of nodes, such as ["n1", "n2"]"#),
        Topic::Deliveries => (each(&|message| message.as_u64().map(Item::Number)), "a list of the published integers"),
        Topic::PendingWork => {
            let count = |(name, count): (&String, &Value)| Some(Item::Value(name.clone(), count.as_u64()?));
            let counts = result.as_object().and_then(|counts| counts.iter().map(count).collect());
            (counts, r#"an object with counts, such as {"hints": 2, "transfers": 0}"#)
        }
        _ => {
            let items = match result {
                Value::Null => Some(Vec::new()),
                Value::String(text) if text == NOT_A_REPLICA => Some(vec![Item::NotStored(key.to_owned())]),
                Value::Array(_) => each(&register_value),
                value => register_value(value).map(|item| vec![item]),
            };
            (items, r#"the written integer, a list of such integers, null or "not-a-replica""#)
        }
    };

    items.ok_or_else(|| {
        let values = result.as_array().map_or(std::slice::from_ref(result), Vec::as_slice);
        let is_corrupt = |value: &&Value| !(value.is_u64() || value.is_null() || is_quoted_integer(value));
        match values.iter().find(is_corrupt) {
            Some(value) if !matches!(topic, Topic::Views | Topic::PendingWork) => {
                ReplyError::CorruptReply.encode(format!("`{}`", excerpt(&value.to_string())))
            }
            _ => format!("the client returned {}, but the result must be {expected}", excerpt(&result.to_string())),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn results_are_parsed_or_rejected_as_a_whole() {
        let members = [1, 2].map(|number| (NodeId(number), format!("10.0.0.{number}")));
        let parse = |topic, result| parse(topic, "k", &result, &members).ok();
        let numbers = |numbers: &[u64]| Some(numbers.iter().copied().map(Item::Number).collect());
        assert_eq!(parse(Topic::Views, json!(["n2", "10.0.0.1:7946"])), numbers(&[2, 1]));
        assert_eq!(parse(Topic::Deliveries, json!([7, 7])), numbers(&[7, 7]));
        assert_eq!(parse(Topic::Replicas, json!(null)), Some(Vec::new()));
        assert_eq!(parse(Topic::Replicas, json!(5)), parse(Topic::Replicas, json!([5])));
        assert_eq!(parse(Topic::Replicas, json!("not-a-replica")), Some(vec![Item::NotStored("k".to_owned())]));
        for (topic, result) in [
            (Topic::Views, json!(["n1", "n3"])),
            (Topic::Views, json!([1])),
            (Topic::Views, json!(null)),
            (Topic::Deliveries, json!([1, "2"])),
            (Topic::Deliveries, json!(null)),
            (Topic::Replicas, json!("5")),
        ] {
            assert_eq!(parse(topic, result.clone()), None, "{result}");
        }
    }
}
