//! The data types that occupy one row: registers, sets, counters, queues, locks and ID sequences.

use serde_json::{Value, json};

use super::node::{Node, Reply, SKEW_MS};
use super::storage::{appended, integer, items};
use super::{Flaw, NODES, delay};
use crate::request::Request;

const PAGE_BYTES: usize = 1024;
/// The time that synchronous replication takes to reach each further node.
const HOP_MS: u64 = 3;
/// The lease of a store with [`Flaw::ExpiringLeases`]. Its campaigns specify the same duration.
const LEASE_MS: i64 = 50;

/// Executes an operation on one row.
pub(super) async fn execute(node: Node<'_>, request: &Request) -> Reply {
    let Request { key, value, .. } = request;
    let no_result = |_| Value::Null;

    match (request.data, request.f) {
        ("register", "read") => Ok(read_register(node, key)),
        ("register", "write" | "delete") => write_register(node, key, value).await,
        ("register", "cas") => compare_and_set(node, key, &value[0], &value[1]).await,
        ("set", "read") => Ok(items(&node.read(key)).into()),
        ("set", "add") | ("queue", "enqueue") => node.update(key, |row| Ok(appended(row, value))).await.map(no_result),
        ("set", "remove") => remove(node, key, value).await,
        ("counter", "read") => Ok(integer(&node.read(key)).into()),
        ("counter", "add") => node.update(key, |sum| Ok((integer(sum) + integer(value)).into())).await.map(no_result),
        ("queue", "dequeue") => dequeue(node, key).await,
        ("queue", "drain") => node.update(key, |_| Ok(Value::Null)).await.map(|queue| items(&queue).into()),
        ("lock", "read") => Ok(node.read(key)["holder"].clone()),
        ("lock", "acquire") => acquire(node, key, value).await,
        ("lock", "release") => release(node, key, value).await,
        ("ids", "generate") => generate(node).await,
        _ => panic!("the store does not support {request:?}"),
    }
}

fn read_register(node: Node<'_>, key: &str) -> Value {
    let value = if node.has(Flaw::ReadsDuringReplication) {
        let now = node.store.now_ms();
        node.storage().latest_visible(key, |version| version.time_ms + node.index * HOP_MS <= now).value
    } else {
        node.read(key)
    };

    Value::clone(&value)
}

async fn write_register(node: Node<'_>, key: &str, value: &Value) -> Reply {
    let latest = node.storage().latest(key);
    let first_page = value.as_str().and_then(|text| text.get(..PAGE_BYTES));

    match (node.store.flaw, first_page) {
        (Some(Flaw::SkewedTimestamps), _) if node.clock_ms() < latest.time_ms + latest.node * SKEW_MS => {}
        (Some(Flaw::TruncatesValues), Some(page)) => node.put(key, page.into()),
        (Some(Flaw::TornPages), Some(page)) => {
            let old_pages = latest.value.as_str().map_or("", |text| &text[PAGE_BYTES..]);
            node.put(key, format!("{page}{old_pages}").into());
            node.store.step().await;
            node.put(key, value.clone());
        }
        (Some(Flaw::ReadsDuringReplication), _) => {
            node.put(key, value.clone());
            delay(NODES * HOP_MS).await;
        }
        // As in etcd, deleting an absent key is not a change.
        _ if value.is_null() && latest.value.is_null() => {}
        _ => node.put(key, value.clone()),
    }

    Ok(Value::Null)
}

async fn compare_and_set(node: Node<'_>, key: &str, expected: &Value, new: &Value) -> Reply {
    let matches = |current: &Value| current == expected || (current.is_null() && node.has(Flaw::CasMatchesAbsent));
    node.update(key, |current| if matches(current) { Ok(new.clone()) } else { Err("precondition-failed") }).await?;
    Ok(Value::Null)
}

async fn remove(node: Node<'_>, key: &str, element: &Value) -> Reply {
    let position = items(&node.storage().latest(key).value).iter().position(|other| other == element);

    if node.has(Flaw::RemovesByPosition) {
        node.store.step().await;
    }

    let without_position = |set: &Value| {
        let others = items(set).iter().enumerate().filter(|(index, _)| Some(*index) != position);
        Ok(others.map(|(_, other)| other.clone()).collect())
    };
    node.update(key, without_position).await?;
    Ok(Value::Null)
}

async fn dequeue(node: Node<'_>, key: &str) -> Reply {
    let queue = node.update(key, |queue| Ok(items(queue).iter().skip(1).cloned().collect())).await?;
    Ok(queue[0].clone())
}

/// Acquires a lock and returns its fencing token.
async fn acquire(node: Node<'_>, key: &str, holder: &Value) -> Reply {
    let now = node.store.now_ms() as i64;
    let next_token = |lock: &Value| integer(&lock["token"]) + 1;

    let take = |lock: &Value| {
        let has_expired = node.has(Flaw::ExpiringLeases) && integer(&lock["since"]) + LEASE_MS <= now;
        if !lock["holder"].is_null() && !has_expired {
            return Err("the lock is held");
        }
        Ok(json!({ "holder": holder, "since": now, "token": next_token(lock) }))
    };
    let previous = node.update(key, take).await?;

    Ok(if node.has(Flaw::ClockTokens) { node.clock_ms().into() } else { next_token(&previous).into() })
}

async fn release(node: Node<'_>, key: &str, holder: &Value) -> Reply {
    let free = |lock: &Value| {
        if lock["holder"] == *holder { Ok(json!({ "token": lock["token"] })) } else { Err("not the holder") }
    };
    node.update(key, free).await?;
    Ok(Value::Null)
}

async fn generate(node: Node<'_>) -> Reply {
    if node.has(Flaw::TimestampIds) {
        return Ok((node.clock_ms() * NODES + node.index).into());
    }

    let previous = node.update("sequence", |next| Ok((integer(next) + 1).into())).await?;
    Ok(integer(&previous).into())
}
