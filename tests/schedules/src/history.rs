//! Sends the clients' requests, and interprets the responses. Each write has its own value: its number.

use hearsay_core::{ClientRequest, ClientResponse, Conflict, Key, KeyRange, NodeId, RequestId, Time, Value, WallTime};

use crate::setup::Setup;
use crate::world::World;

/// A request that a node has received.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) id: RequestId,
    pub(crate) node: NodeId,
    pub(crate) began: Time,
}

/// A write or a delete.
pub(crate) struct Write {
    pub(crate) call: Call,
    pub(crate) key: usize,
    pub(crate) is_delete: bool,
    /// Under `dcc`, the writes whose values came with the context.
    pub(crate) replaces: Vec<usize>,
}

/// The contents of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    /// The numbers of the writes whose values are present.
    pub(crate) values: Vec<usize>,
    /// Under `lww`, the timestamp of the value or tombstone.
    pub(crate) stamp: Option<WallTime>,
}

impl State {
    pub(crate) fn new<'a>(values: impl IntoIterator<Item = &'a Value>, stamp: Option<WallTime>) -> State {
        let number = |value: &Value| String::from_utf8_lossy(&value.0).parse().expect("a client wrote the value");
        State { values: values.into_iter().map(number).collect(), stamp }
    }
}

/// The result of a read or scan for one key.
pub(crate) struct Observation {
    pub(crate) call: Call,
    pub(crate) ended: Time,
    pub(crate) is_scan: bool,
    pub(crate) state: State,
}

/// The requests of all clients.
#[derive(Default)]
pub(crate) struct History {
    pub(crate) writes: Vec<Write>,
    /// The reads with their keys. A scan has no key.
    reads: Vec<(Call, Option<usize>)>,
}

pub(crate) fn key_name(key: usize) -> Key {
    Key(format!("k{key}").into_bytes())
}

fn call(world: &mut World, node: NodeId, request: ClientRequest) -> Option<Call> {
    let began = world.time;
    world.request(node, request).map(|id| Call { id, node, began })
}

/// The effect that a write should have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    Add,
    Replace,
    Delete,
}

impl History {
    pub(crate) fn keys(&self) -> std::ops::Range<usize> {
        0..self.writes.iter().map(|write| write.key + 1).max().unwrap_or(0)
    }

    pub(crate) fn write(&mut self, world: &mut World, setup: &Setup, node: NodeId, key: usize, change: Change) {
        let latest = if change == Change::Add { None } else { self.latest_context(world, key) };
        let (replaces, context) = latest.unwrap_or_default();
        let is_delete = change == Change::Delete;
        // A delete without a context would remove unknown values.
        if is_delete && replaces.is_empty() && setup.cluster.config().conflict == Conflict::Dcc {
            return;
        }
        let value = (!is_delete).then(|| Value(self.writes.len().to_string().into_bytes()));
        let request = ClientRequest::Write { key: key_name(key), value, options: setup.write_options(), context };
        self.writes.extend(call(world, node, request).map(|call| Write { call, key, is_delete, replaces }));
    }

    /// Reads a key, or scans all keys.
    pub(crate) fn read(&mut self, world: &mut World, setup: &Setup, node: NodeId, key: Option<usize>) {
        let options = setup.read_options();
        let request = match key {
            Some(key) => ClientRequest::GetWith { key: key_name(key), options },
            None => ClientRequest::Scan { range: KeyRange::default(), limit: u32::MAX, level: options.level },
        };
        self.reads.extend(call(world, node, request).map(|call| (call, key)));
    }

    fn latest_context(&self, world: &World, key: usize) -> Option<(Vec<usize>, Vec<u8>)> {
        let mut reads = self.reads.iter().rev().filter(|(_, read)| *read == Some(key));
        reads.find_map(|(call, _)| match world.response(call.id)? {
            (_, ClientResponse::Siblings { values, context }) => {
                Some((State::new(values, None).values, context.clone()))
            }
            _ => None,
        })
    }

    /// Returns the results of the successful reads and scans of a key.
    pub(crate) fn observations(&self, world: &World, key: usize) -> Vec<Observation> {
        let name = key_name(key);
        let observe = |&(call, read): &(Call, Option<usize>)| {
            if read.is_some_and(|read| read != key) {
                return None;
            }
            let (ended, response) = world.response(call.id)?;
            let state = match response {
                ClientResponse::Read { value, stamp } => Some(State::new(value, *stamp)),
                ClientResponse::Siblings { values, .. } => Some(State::new(values, None)),
                ClientResponse::Rows { rows, next: None } => {
                    rows.iter().find(|row| row.key == name).map(|row| State::new([&row.value], Some(row.stamp)))
                }
                ClientResponse::SiblingRows { rows, next: None } => {
                    rows.iter().find(|row| row.key == name).map(|row| State::new(&row.values, None))
                }
                _ => return None,
            };
            Some(Observation { call, ended: *ended, is_scan: read.is_none(), state: state.unwrap_or_default() })
        };
        self.reads.iter().filter_map(observe).collect()
    }
}
