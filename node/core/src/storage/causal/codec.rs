//! How the causal store lies on the disk, beside the entries of `disk_format`.
//!
//! | store key | store value |
//! |---|---|
//! | `m` `life` | the life of this node's actor, 8 bytes big endian |
//! | `m` `log_mark` | drops of the dot log so far, 8 bytes big endian |
//! | `m` `spoken_for` | what the clock speaks for, postcard; absent while that is all that is held |
//! | `m` `range_clocks` | postcard; absent until some are adopted |
//! | `c` actor | the clock's entry of this actor, postcard; the log's dots of it belong to it as well |
//! | `l` actor, counter (8 bytes big endian) | the key that the dot belongs to |
//! | `x` actor | mark of that neighbour's log when everything was last compared with it, 8 bytes big endian |
//! | `x` own actor | 0: every member has handed over what it kept from before this view |
//! | `d` key | format byte 2, the stripped container, postcard |
//!
//! An actor is its node (2 bytes) and its life (8 bytes), big endian.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{ActorId, Container, Dot, NodeClock, RangeClocks};
use crate::common::codec::decode_exact;
use crate::common::types::{Key, NodeId};
use crate::ring::TokenSet;
use crate::storage::batch::WriteBatch;
use crate::storage::disk_format;

/// First byte of a stored container; last-write-wins versions have another.
pub(crate) const FORMAT: u8 = 2;
pub(super) const LIFE: &[u8] = b"mlife";
pub(super) const LOG_MARK: &[u8] = b"mlog_mark";
const SPOKEN_FOR: &[u8] = b"mspoken_for";
pub(super) const RANGE_CLOCKS: &[u8] = b"mrange_clocks";
const CLOCK: u8 = b'c';
const LOG: u8 = b'l';
const COMPARED: u8 = b'x';

/// What a disk holds of a causal store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CausalContent {
    /// The life of the node's actor; `None`: the disk is empty.
    pub life: Option<u64>,
    /// Drops of the dot log.
    pub log_mark: u64,
    /// What the clock speaks for; `None`: all that is held.
    pub spoken_for: Option<TokenSet>,
    /// The clock without the dots of the log.
    pub clock: NodeClock,
    /// What is accounted for beyond the clock.
    pub range_clocks: RangeClocks,
    /// The dot log.
    pub log: BTreeMap<Dot, Key>,
    /// Marks of neighbours' logs.
    pub compared: BTreeMap<ActorId, u64>,
    /// The containers.
    pub containers: Vec<(Key, Container)>,
}

impl CausalContent {
    /// The clock with the dots of the log.
    pub fn whole_clock(&self) -> NodeClock {
        let mut clock = self.clock.clone();
        for dot in self.log.keys() {
            clock.add(*dot);
        }
        clock
    }

    /// Takes an entry of the store. `None`: it is none of a causal store, or not readable.
    pub fn take(&mut self, store_key: &[u8], store_value: &[u8]) -> Option<()> {
        if store_key == LIFE {
            self.life = Some(number(store_value)?);
        } else if store_key == LOG_MARK {
            self.log_mark = number(store_value)?;
        } else if store_key == SPOKEN_FOR {
            self.spoken_for = Some(postcard::from_bytes(store_value).ok()?);
        } else if store_key == RANGE_CLOCKS {
            self.range_clocks = decode_exact(store_value)?;
        } else if let Some(key) = disk_format::stored_key(store_key) {
            self.containers.push((key, decode_exact(store_value.strip_prefix(&[FORMAT])?)?));
        } else {
            let (&kind, rest) = store_key.split_first()?;
            let (actor, rest) = actor(rest)?;
            match (kind, rest) {
                (CLOCK, []) => {
                    let clock: NodeClock = postcard::from_bytes(store_value).ok()?;
                    self.clock.join_entry(actor, &clock);
                }
                (COMPARED, []) => drop(self.compared.insert(actor, number(store_value)?)),
                (LOG, counter) => {
                    let counter = number(counter).filter(|counter| *counter > 0)?;
                    let key = Key(store_value.to_vec());
                    ((1..=Key::LENGTH_MAX).contains(&key.0.len())).then_some(())?;
                    self.log.insert(Dot { actor, counter }, key);
                }
                _ => return None,
            }
        }
        Some(())
    }
}

/// Notes what the clock speaks for, in place of what was noted before.
pub(super) fn put_spoken_for(durable: &mut WriteBatch, tokens: Option<&TokenSet>) {
    let Some(tokens) = tokens else { return durable.deletes.push(SPOKEN_FOR.to_vec()) };
    put(durable, SPOKEN_FOR.to_vec(), tokens);
}

/// Puts a value in postcard's encoding.
pub(super) fn put(durable: &mut WriteBatch, key: Vec<u8>, value: &impl serde::Serialize) {
    durable.put(key, postcard::to_allocvec(value).expect("what this crate makes always serializes"));
}

pub(super) fn put_clock(durable: &mut WriteBatch, actor: ActorId, clock: &NodeClock) {
    put(durable, actor_key(CLOCK, actor), &clock.entry(actor));
}

pub(super) fn log_key(dot: Dot) -> Vec<u8> {
    [&actor_key(LOG, dot.actor)[..], &dot.counter.to_be_bytes()].concat()
}

pub(super) fn compared_key(actor: ActorId) -> Vec<u8> {
    actor_key(COMPARED, actor)
}

fn actor_key(kind: u8, actor: ActorId) -> Vec<u8> {
    [&[kind][..], &actor.node.0.to_be_bytes(), &actor.life.to_be_bytes()].concat()
}

fn actor(bytes: &[u8]) -> Option<(ActorId, &[u8])> {
    let (node, rest) = bytes.split_first_chunk::<2>()?;
    let (life, rest) = rest.split_first_chunk::<8>()?;
    Some((ActorId { node: NodeId(u16::from_be_bytes(*node)), life: u64::from_be_bytes(*life) }, rest))
}

fn number(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(bytes.try_into().ok()?))
}
