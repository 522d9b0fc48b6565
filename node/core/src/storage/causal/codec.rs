//! The disk layout of the causal store, in addition to the entries of `disk_format`.
//! A *dot* identifies a write by its creator, the *actor*, and a counter. An actor is a node and an
//! incarnation number (`life`). The *clock* lists the dots that the node has seen, the *dot log*
//! maps
//! recent dots to keys, and a *container* holds the values of one key. Postcard is the binary
//! serialization format.
//!
//! | store key | store value |
//! |---|---|
//! | `m` `life` | the `life` that identifies this store, 8 bytes big endian |
//! | `m` `log_mark` | the mark of the dot log, 8 bytes big endian |
//! | `m` `spoken_for` | the tokens for which the clock is valid, postcard; absent if all are |
//! | `m` `range_clocks` | postcard; absent until some are adopted |
//! | `c` actor | the actor's clock entry, postcard; its logged dots also belong to the clock |
//! | `l` actor, counter (8 bytes big endian) | the key that the dot belongs to |
//! | `x` actor | that neighbor's log mark at the last full comparison, 8 bytes big endian |
//! | `x` own actor | 0: every member has delivered its hints from before this view |
//! | `d` key | format byte 2, the stripped container, postcard |
//!
//! An actor is encoded as its node (2 bytes) and its `life` (8 bytes), big-endian.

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

/// The state of a causal store as read from the disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CausalContent {
    /// The `life` of the node's actor, or `None` if the disk is empty.
    pub life: Option<u64>,
    /// The number of dots dropped from the dot log.
    pub log_mark: u64,
    /// The tokens for which the clock is valid. `None` means all held tokens.
    pub spoken_for: Option<TokenSet>,
    /// The clock without the dots of the log.
    pub clock: NodeClock,
    /// The dots accounted for per token range, beyond the node clock.
    pub range_clocks: RangeClocks,
    /// The dot log.
    pub log: BTreeMap<Dot, Key>,
    /// The drop count of each neighbor's log at the last full comparison with it.
    pub compared: BTreeMap<ActorId, u64>,
    /// The containers.
    pub containers: Vec<(Key, Container)>,
}

impl CausalContent {
    /// Returns the complete clock, which includes the dots of the log.
    pub fn whole_clock(&self) -> NodeClock {
        let mut clock = self.clock.clone();
        for dot in self.log.keys() {
            clock.add(*dot);
        }
        clock
    }

    /// Prepares a store that is about to gain ranges: its clock stays valid only for the tokens that it has
    /// `held`, until it has been compared with its neighbors again (see `ring_changes`).
    pub(crate) fn restrict_clock_to(&self, held: &TokenSet, durable: &mut WriteBatch) {
        put_spoken_for(durable, Some(&self.spoken_for.as_ref().unwrap_or(held).intersection(held)));
        durable.deletes.extend(self.compared.keys().copied().map(compared_key));
    }

    /// Adds a stored entry. Returns `None` if it is unreadable or does not belong to a causal
    /// store.
    pub fn take(&mut self, store_key: &[u8], store_value: &[u8]) -> Option<()> {
        if store_key == LIFE {
            self.life = Some(decode_u64(store_value)?);
        } else if store_key == LOG_MARK {
            self.log_mark = decode_u64(store_value)?;
        } else if store_key == SPOKEN_FOR {
            self.spoken_for = Some(postcard::from_bytes(store_value).ok()?);
        } else if store_key == RANGE_CLOCKS {
            self.range_clocks = decode_exact(store_value)?;
        } else if let Some(key) = disk_format::stored_key(store_key) {
            self.containers.push((key, decode_exact(store_value.strip_prefix(&[FORMAT])?)?));
        } else {
            let (&kind, rest) = store_key.split_first()?;
            let (actor, rest) = decode_actor(rest)?;
            match (kind, rest) {
                (CLOCK, []) => {
                    let clock: NodeClock = postcard::from_bytes(store_value).ok()?;
                    self.clock.join_entry(actor, &clock);
                }
                (COMPARED, []) => drop(self.compared.insert(actor, decode_u64(store_value)?)),
                (LOG, counter) => {
                    let counter = decode_u64(counter).filter(|counter| *counter > 0)?;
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

/// Stores the tokens for which the clock is valid.
pub(super) fn put_spoken_for(durable: &mut WriteBatch, tokens: Option<&TokenSet>) {
    let Some(tokens) = tokens else { return durable.deletes.push(SPOKEN_FOR.to_vec()) };
    put(durable, SPOKEN_FOR.to_vec(), tokens);
}

/// Puts a value in postcard's encoding.
pub(super) fn put(durable: &mut WriteBatch, key: Vec<u8>, value: &impl serde::Serialize) {
    durable.put(key, postcard::to_vec(value).expect("messages of this crate always serialize"));
}

pub(super) fn put_clock(durable: &mut WriteBatch, actor: ActorId, clock: &NodeClock) {
    if actor.is_below(clock.floor()) {
        return durable.deletes.push(actor_key(CLOCK, actor));
    }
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

/// Decodes an actor from the start of `bytes`, and returns it with the remaining bytes.
fn decode_actor(bytes: &[u8]) -> Option<(ActorId, &[u8])> {
    let (node, rest) = bytes.split_first_chunk::<2>()?;
    let (life, rest) = rest.split_first_chunk::<8>()?;
    Some((ActorId { node: NodeId(u16::from_be_bytes(*node)), life: u64::from_be_bytes(*life) }, rest))
}

fn decode_u64(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(bytes.try_into().ok()?))
}
