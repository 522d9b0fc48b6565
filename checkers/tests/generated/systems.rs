//! Correct sequential implementations of the data types, in the forms that real histories use.

use std::fmt::Display;

use super::edits::pick;
use super::simulation::{Call, Store, Turn};
use crate::support::database::draw;

fn call(f: &'static str, argument: impl Display, result: impl Display) -> Call {
    Call { f, argument: argument.to_string(), result: result.to_string(), ..Call::default() }
}

/// Returns a call whose response repeats its argument.
fn update(f: &'static str, argument: impl Display) -> Call {
    call(f, &argument, &argument)
}

fn keyed(turn: Turn, call: Call) -> Call {
    Call { key: (turn.keys > 1).then(|| format!("k{}", turn.key)), ..call }
}

fn joined(items: impl IntoIterator<Item = impl Display>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(" ")
}

fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    format!("[{}]", joined(items))
}

/// Formats a stored value. The value 0 marks a delete.
fn or_nil(value: Option<&i64>) -> String {
    value.filter(|value| **value != 0).map_or("nil".to_owned(), i64::to_string)
}

/// Returns the value to write. One in three histories repeats its values.
fn maybe_repeated(turn: Turn) -> i64 {
    if turn.style.is_multiple_of(3) { 1 + turn.value % 3 } else { turn.value }
}

pub(super) fn register(store: &mut Store, mut turn: Turn) -> Call {
    let versions = &mut store.lists[turn.key];
    let call = match turn.choose(6 + turn.style % 2) {
        0..3 => call("read", "nil", or_nil(versions.last())),
        3..6 => {
            versions.push(maybe_repeated(turn));
            update("write", maybe_repeated(turn))
        }
        _ => {
            versions.push(0);
            update("delete", "nil")
        }
    };
    keyed(turn, call)
}

/// A single register with so many deletes that a read of nil rarely identifies its delete.
pub(super) fn often_deleted_register(store: &mut Store, mut turn: Turn) -> Call {
    if turn.choose(4) < 3 {
        return register(store, Turn { key: 0, keys: 1, style: 2, ..turn });
    }

    store.lists[0].push(0);
    update("delete", "nil")
}

pub(super) fn cas_register(store: &mut Store, mut turn: Turn) -> Call {
    if turn.style.is_multiple_of(5) || turn.choose(3) < 2 {
        return register(store, turn);
    }

    let versions = &mut store.lists[turn.key];
    let expected = if turn.choose(4) == 0 { "1".to_owned() } else { or_nil(versions.last()) };
    let is_refused = expected != or_nil(versions.last());
    versions.extend((!is_refused).then_some(maybe_repeated(turn)));
    keyed(turn, Call { is_refused, ..update("cas", format!("[{expected} {}]", maybe_repeated(turn))) })
}

/// A register that reports the version of the key or of the store with most operations.
pub(super) fn versioned_register(store: &mut Store, turn: Turn) -> Call {
    let call = cas_register(store, turn);
    let version = if turn.style % 7 < 4 { store.lists[turn.key].len() } else { store.lists.iter().map(Vec::len).sum() };
    Call { version: (!turn.seed.is_multiple_of(8)).then_some(version as i64), ..call }
}

/// A list or a string. The parts of a string, such as `1` and `12`, can be ambiguous.
pub(super) fn appendable(store: &mut Store, mut turn: Turn) -> Call {
    let is_list = turn.style.is_multiple_of(2);
    let value = maybe_repeated(turn);
    let separator = if turn.style % 4 == 1 { "" } else { " " };
    let format = |parts: &[i64]| {
        if is_list {
            list(parts)
        } else {
            format!("\"{}\"", parts.iter().map(|part| separator.to_owned() + &part.to_string()).collect::<String>())
        }
    };

    let parts = &mut store.lists[turn.key];
    let call = match turn.choose(if turn.style % 5 < 2 { 6 } else { 5 }) {
        0..2 if parts.is_empty() => update("get", "nil"),
        0..2 => call("get", "nil", format(parts)),
        2..5 => {
            parts.push(value);
            update("append", if is_list { value.to_string() } else { format(&[value]) })
        }
        _ => {
            *parts = vec![value];
            update("put", format(parts))
        }
    };
    Call { key: Some(format!("k{}", turn.key)), ..call }
}

fn transaction(store: &mut Store, mut turn: Turn, write: &str) -> Call {
    let mut asked = Vec::new();
    let mut returned = Vec::new();
    for step in 0..=turn.choose(4) as i64 {
        let key = if turn.is_final { turn.key } else { turn.choose(3.min(turn.keys + 1)) };
        let versions = &mut store.lists[key];
        if turn.choose(2) == 0 {
            let value = if write == "append" { list(versions) } else { or_nil(versions.last()) };
            asked.push(format!("[:r {key} nil]"));
            returned.push(format!("[:r {key} {value}]"));
            continue;
        }

        let value = 4 * if turn.style.is_multiple_of(2) { maybe_repeated(turn) } else { turn.value } + step;
        versions.push(value);
        store.revision += 1;
        asked.push(format!("[:{write} {key} {value}]"));
        returned.push(format!("[:{write} {key} {value}]"));
    }

    let has_version = turn.style % 7 < 2 && !turn.seed.is_multiple_of(16);
    Call { version: has_version.then_some(store.revision), ..call("txn", list(asked), list(returned)) }
}

pub(super) fn list_append(store: &mut Store, turn: Turn) -> Call {
    transaction(store, turn, "append")
}

pub(super) fn rw_register(store: &mut Store, turn: Turn) -> Call {
    transaction(store, turn, "w")
}

pub(super) fn long_fork(store: &mut Store, mut turn: Turn) -> Call {
    let written = &mut store.lists[0];
    if turn.value <= 6 && turn.choose(2) == 1 {
        written.push(turn.value);
        return update("txn", format!("[[:w {} 1]]", turn.value));
    }

    let reads =
        |seen: &[i64]| list((1..=6).map(|key| format!("[:r {key} {}]", or_nil(seen.contains(&key).then_some(&1)))));
    call("txn", reads(&[]), reads(written))
}

pub(super) fn bank(store: &mut Store, mut turn: Turn) -> Call {
    if turn.choose(2) == 0 {
        let balances = store.lists.iter().map(|amounts| amounts.iter().sum::<i64>());
        let result = match turn.style % 3 {
            0 => list(balances.zip(0..).map(|(balance, account)| format!("[{account} {balance}]"))),
            1 => list(balances),
            _ => format!("{{{}}}", joined(balances.zip(0..).map(|(balance, account)| format!("{account} {balance}")))),
        };
        return call("read", "nil", result);
    }

    let from = turn.choose(3);
    let to = turn.choose(3);
    let amount = 1 + turn.choose(4) as i64;
    store.lists[from].push(-amount);
    store.lists[to].push(amount);
    match turn.style % 4 {
        0 => update("transfer", format!("{{:from {from} :to {to} :amount {amount}}}")),
        _ => update("transfer", format!("[{from} {to} {amount}]")),
    }
}

pub(super) fn grow_only_set(store: &mut Store, mut turn: Turn) -> Call {
    let elements = &mut store.lists[turn.key];
    let value = maybe_repeated(turn);
    if turn.choose(5) < 2 {
        return keyed(turn, call("read", "nil", list(elements)));
    }

    if !elements.contains(&value) {
        elements.push(value);
    }
    keyed(turn, update("add", value))
}

pub(super) fn set_with_removals(store: &mut Store, mut turn: Turn) -> Call {
    if turn.choose(4) < 3 {
        return grow_only_set(store, turn);
    }

    let elements = &mut store.lists[turn.key];
    let value = elements.get(turn.choose(2)).copied().unwrap_or(1);
    elements.retain(|element| *element != value);
    keyed(turn, update("remove", if turn.style.is_multiple_of(2) { list([value]) } else { value.to_string() }))
}

pub(super) fn counter(store: &mut Store, mut turn: Turn) -> Call {
    let amounts = &mut store.lists[turn.key];
    if turn.choose(5) < 2 {
        return keyed(turn, call("read", "nil", amounts.iter().sum::<i64>()));
    }

    let amount = pick(&mut turn.seed, &[1, 2, 5, -1, -3, 0][..=turn.style % 6]);
    amounts.push(amount);
    keyed(turn, if amount < 0 && turn.style % 5 < 2 { update("decrement", -amount) } else { update("add", amount) })
}

/// A counter whose increments return the previous or the new value.
pub(super) fn fetch_and_add(store: &mut Store, mut turn: Turn) -> Call {
    let amounts = &mut store.lists[turn.key];
    let before: i64 = amounts.iter().sum();
    if turn.choose(3) == 0 {
        return keyed(turn, call("read", "nil", before));
    }

    let amount = turn.style.is_multiple_of(3).then(|| pick(&mut turn.seed, &[1, 2, 5]));
    amounts.push(amount.unwrap_or(1));
    let result = if turn.style.is_multiple_of(2) { before } else { amounts.iter().sum() };
    keyed(turn, call("increment", or_nil(amount.as_ref()), result))
}

pub(super) fn queue(store: &mut Store, mut turn: Turn) -> Call {
    let elements = &mut store.lists[turn.key];
    let call = match turn.choose(2) {
        _ if turn.is_final => call("drain", "nil", list(elements.drain(..))),
        0 if elements.is_empty() => Call { is_refused: turn.style.is_multiple_of(2), ..update("dequeue", "nil") },
        0 => call("dequeue", "nil", elements.remove(0)),
        _ => {
            elements.push(maybe_repeated(turn));
            update("enqueue", maybe_repeated(turn))
        }
    };
    keyed(turn, call)
}

pub(super) fn stack(store: &mut Store, mut turn: Turn) -> Call {
    let elements = &mut store.lists[0];
    match turn.choose(if turn.style.is_multiple_of(4) { 5 } else { 4 }) {
        0..2 => call("pop", "nil", or_nil(elements.pop().as_ref())),
        2..4 => {
            elements.push(maybe_repeated(turn));
            update("push", maybe_repeated(turn))
        }
        _ => call("peek", "nil", or_nil(elements.last())),
    }
}

pub(super) fn priority_queue(store: &mut Store, mut turn: Turn) -> Call {
    let is_max = turn.style % 7 < 2;
    let form = turn.style % 5;
    let format = |element: Option<&i64>| match (element, form) {
        (Some(element), 0) => format!("[{} {element}]", element / 10),
        (Some(element), 1) => format!("{{:priority {} :value {element}}}", element / 10),
        _ => or_nil(element),
    };

    let elements = &mut store.lists[0];
    let call = match turn.choose(if turn.style.is_multiple_of(4) { 5 } else { 4 }) {
        0..2 => call(if is_max { "extract-max" } else { "extract-min" }, "nil", format(elements.pop().as_ref())),
        2..4 => {
            let element = maybe_repeated(turn) * 29 % 79;
            elements.push(element);
            elements.sort_by_key(|element| if is_max { *element } else { -element });
            update("insert", format(Some(&element)))
        }
        _ => call("peek", "nil", format(elements.last())),
    };
    Call { key: Some("jobs".to_owned()), ..call }
}

/// A lock with a number of permits, of which a reentrant holder may take any number.
fn lock(store: &mut Store, mut turn: Turn, permits: usize, is_reentrant: bool) -> Call {
    let (owner, argument) = match turn.style % 4 {
        0 => (turn.process as i64, "nil".to_owned()),
        1 => (turn.client as i64, format!("\"c{}\"", turn.client)),
        2 => (turn.process as i64, format!("{{:lock \"k{}\"}}", turn.key)),
        _ => (turn.client as i64, format!("{{:client \"c{}\"}}", turn.client)),
    };
    let holders = &mut store.lists[if turn.style % 4 == 2 { turn.key } else { 0 }];
    let held = holders.iter().position(|holder| *holder == owner);

    if turn.choose(8) > if held.is_some() { 1 } else { 6 } {
        let released = held.map(|at| holders.remove(at));
        return Call { is_refused: released.is_none(), ..update("release", argument) };
    }

    let is_granted = holders.len() < permits || (is_reentrant && held.is_some());
    holders.extend(is_granted.then_some(owner));
    match turn.style % 12 {
        0 => call("try-lock", argument, is_granted),
        4 if permits == 1 => call("lock", argument, if is_granted { ":granted" } else { ":busy" }),
        6 => call("lock", argument, format!("{{:acquired {is_granted}}}")),
        _ => Call { is_refused: !is_granted, ..update("acquire", argument) },
    }
}

pub(super) fn mutex(store: &mut Store, turn: Turn) -> Call {
    lock(store, turn, 1, false)
}

pub(super) fn reentrant_mutex(store: &mut Store, turn: Turn) -> Call {
    lock(store, turn, 1, true)
}

/// A semaphore with three permits, which either have owners or are acquired several at a time.
pub(super) fn semaphore(store: &mut Store, mut turn: Turn) -> Call {
    if turn.style % 5 < 3 {
        return lock(store, turn, 3, false);
    }

    let holders = &mut store.lists[0];
    let owner = turn.process as i64;
    let held = holders.iter().filter(|holder| **holder == owner).count();
    if held > 0 {
        holders.retain(|holder| *holder != owner);
        return update("release", held);
    }

    let permits = 1 + turn.choose(2);
    let is_refused = holders.len() + permits > 3;
    holders.extend(vec![owner; if is_refused { 0 } else { permits }]);
    Call { is_refused, ..update("acquire", permits) }
}

pub(super) fn fenced_lock(store: &mut Store, turn: Turn) -> Call {
    let turn = Turn { key: 0, ..turn };
    store.revision += i64::from(store.lists[0].is_empty());
    let call = lock(store, turn, 1, turn.style % 5 < 2);
    let token = store.revision + 1;

    match (call.f, turn.style % 4) {
        ("acquire", 0..3) => Call { result: token.to_string(), ..call },
        ("acquire", _) => Call { result: format!("{{:client \"c{}\" :fence {token}}}", turn.client), ..call },
        _ => call,
    }
}

pub(super) fn election(store: &mut Store, mut turn: Turn) -> Call {
    let leaders = &mut store.lists[0];
    if turn.choose(3) == 1 || leaders.is_empty() {
        leaders.push(turn.value);
    }

    let term = leaders.len();
    let leader = or_nil(leaders.last());
    match turn.style % 3 {
        0 => call("inspect", "nil", format!("[\"n{leader}\" {term}]")),
        1 => call("status", "nil", format!("{{:node \"n{leader}\" :role :leader :term {term}}}")),
        _ => call("leader", "nil", format!("{{:term {term} :leader \"n{leader}\"}}")),
    }
}

/// Returns the next elements of a key for a process, with their offsets. A final read gets them all.
fn consume(store: &mut Store, turn: &mut Turn, key: usize) -> Vec<(usize, i64)> {
    let limit = if turn.is_final { usize::MAX } else { 1 + draw(&mut turn.seed, 4) };
    let cursor = store.cursors.entry((turn.process, key)).or_default();

    let elements: Vec<_> = store.lists[key].iter().copied().enumerate().skip(*cursor).take(limit).collect();
    *cursor += elements.len();
    elements
}

pub(super) fn watch(store: &mut Store, mut turn: Turn) -> Call {
    let key = turn.key;
    if turn.style.is_multiple_of(3) {
        // A new watcher starts at the current value.
        store.cursors.entry((turn.process, key)).or_insert(store.lists[key].len().saturating_sub(1));
    }

    let call = match turn.choose(5 + turn.style % 4) {
        0..2 => {
            let events = list(consume(store, &mut turn, key).iter().map(|(_, value)| or_nil(Some(value))));
            call(if turn.is_final { "final-watch" } else { "watch" }, "nil", events)
        }
        2..5 => {
            store.lists[key].push(turn.value);
            update("write", turn.value)
        }
        _ => {
            let has_event = turn.style % 5 < 2 || or_nil(store.lists[key].last()) != "nil";
            store.lists[key].extend(has_event.then_some(0));
            update("delete", "nil")
        }
    };
    keyed(turn, call)
}

pub(super) fn kafka(store: &mut Store, mut turn: Turn) -> Call {
    let (f, polls, sends) = match turn.choose(6 + turn.style % 5) {
        0..3 => ("poll", 1, 0),
        3..6 => ("send", 0, 1),
        6..8 => ("txn", turn.choose(3), 1 + turn.choose(2)),
        8 => return update(if turn.style.is_multiple_of(2) { "assign" } else { "subscribe" }, list(0..turn.keys)),
        _ => return update("crash", "nil"),
    };

    let mut asked = Vec::new();
    let mut returned = Vec::new();
    for _ in 0..polls {
        let logs = joined((0..turn.keys).map(|key| {
            let messages = consume(store, &mut turn, key);
            format!("{key} {}", list(messages.iter().map(|(offset, value)| format!("[{offset} {value}]"))))
        }));
        asked.push("[:poll]".to_owned());
        returned.push(format!("[:poll {{{logs}}}]"));
    }

    for value in (2 * turn.value..).take(sends) {
        let key = turn.key;
        let messages = &mut store.lists[turn.key];
        asked.push(format!("[:send {key} {value}]"));
        returned.push(format!("[:send {key} [{} {value}]]", messages.len()));
        messages.push(value);
    }
    call(f, list(asked), list(returned))
}

/// A log without transactions. Its consumers resume, start at an offset or read the entire log.
pub(super) fn simple_log(store: &mut Store, mut turn: Turn) -> Call {
    let key = turn.key;
    let style = turn.style;
    let format = |(offset, value): (usize, i64)| match style % 2 {
        0 => format!("[{offset} \"m{value}\"]"),
        _ => format!("{{:offset {offset} :value \"m{value}\"}}"),
    };
    let has_key_field = style % 7 < 5;
    let finish = |turn, call| if has_key_field { keyed(turn, call) } else { call };

    if turn.choose(2) == 1 {
        let offset = store.lists[key].len();
        let message = format!("\"m{}\"", turn.value);
        store.lists[key].push(turn.value);
        let argument = if has_key_field { message } else { format!("[{key} {message}]") };
        let result = if style % 5 < 2 { offset.to_string() } else { format((offset, turn.value)) };
        return finish(turn, call("send", argument, result));
    }

    let all = store.lists[key].clone().into_iter().enumerate();
    let start = turn.choose(3);
    let (f, argument, messages) = match style % 3 {
        0 => ("consume", "nil".to_owned(), consume(store, &mut turn, key)),
        1 => ("fetch", start.to_string(), all.skip(start).collect()),
        _ => ("read", "nil".to_owned(), all.collect()),
    };
    let messages = list(messages.into_iter().map(format));
    finish(turn, call(f, argument, if has_key_field { messages } else { format!("{{{key} {messages}}}") }))
}

pub(super) fn scans(store: &mut Store, mut turn: Turn) -> Call {
    if turn.choose(3) > 0 {
        let key = turn.choose(3);
        return register(store, Turn { key, keys: 3, ..turn });
    }

    let limit = 4 - turn.choose(4);
    let values = store.lists.iter().map(|versions| or_nil(versions.last())).enumerate();
    let rows = values.filter(|(_, value)| value != "nil").map(|(key, value)| format!("[\"k{key}\" {value}]"));
    Call { key: Some("k".to_owned()), ..call("scan", limit, list(rows.take(limit))) }
}

pub(super) fn revisions(store: &mut Store, mut turn: Turn) -> Call {
    let is_write = turn.choose(2) == 1;
    store.revision += i64::from(is_write);

    let version = turn.style.is_multiple_of(3).then_some(store.revision);
    match (is_write, version) {
        (true, _) => Call { version, ..update("write", store.revision) },
        (false, Some(_)) => Call { version, ..call("read", "nil", store.revision) },
        (false, None) => call("revision", "nil", store.revision),
    }
}
