//! The initiator's state in the rateless phase of an anti-entropy session.
//!
//! The phase works on one *group* of shared ranges at a time. The first group contains all of them.
//! A group ends in one of three ways: it is repaired, it is split in two because its difference
//! needs more symbols than a range stores, or it is left to the Merkle exchange.

use alloc::vec::Vec;
use core::ops::Range;

use super::decoder::Decoder;
use super::estimate::{estimate_difference, sample_indexes};
use super::transfer::Transfer;
use super::{Malformed, SKETCH_SYMBOLS, Statistics, opening, ranges_of};
use crate::api::peer::SyncMessage;
use crate::api::peer::rateless::{RangeGroup, RatelessReply, RatelessRequest};
use crate::common::collect::heapsort;
use crate::planted;
use crate::repair::merkle_exchange::SyncHost;
use crate::ring::RangeId;
use crate::storage::symbols::Symbol;
use crate::storage::table::{Record, Table};

/// The maximum number of requests for the symbols of one group.
const SYMBOL_REQUESTS_MAX: u32 = 6;

/// The rateless phase of a session that this node initiated.
#[derive(Debug)]
pub(crate) struct RatelessSession {
    /// The shared ranges, in ascending order.
    shared: Vec<RangeId>,
    /// The current group.
    group: RangeGroup,
    /// The next step for the current group.
    step: Step,
    /// The groups that have not been started.
    pending: Vec<RangeGroup>,
    /// The groups that the Merkle exchange must compare.
    fallbacks: Vec<RangeGroup>,
    /// The groups whose fingerprints still differed after their records were exchanged.
    unconfirmed: Vec<RangeGroup>,
    /// The number of the request in flight.
    asked: Option<u64>,
}

#[derive(Debug)]
enum Step {
    /// Send the fingerprint of all shared ranges.
    Open,
    /// Request the sketch of a group that resulted from a split.
    Sketch,
    /// Request more symbols.
    Fetch(Fetch),
    /// Exchange the records of the decoded buckets.
    Transfer(Transfer),
    /// Continue with the next group.
    Done,
}

/// The state of requesting symbols until they decode.
#[derive(Debug)]
struct Fetch {
    decoder: Decoder,
    /// The number of symbols that the decoder will have after the next reply.
    end: usize,
    /// The difference between the two fingerprints at the last reply.
    offset: u128,
    /// Whether the difference has changed between two replies. Every later request then starts at
    /// symbol 0.
    is_changing: bool,
    /// The number of replies so far.
    replies: u32,
}

impl RatelessSession {
    pub(crate) fn new(shared: Vec<RangeId>) -> RatelessSession {
        let group = RangeGroup { begin: 0, end: shared.len() as u32 };
        let step = if shared.is_empty() { Step::Done } else { Step::Open };
        let (pending, fallbacks, unconfirmed) = Default::default();
        RatelessSession { shared, group, step, pending, fallbacks, unconfirmed, asked: None }
    }

    /// Builds the next request, with the number `question`. Returns `None` if the phase is over.
    pub(crate) fn next_question<H: SyncHost>(
        &mut self,
        question: u64,
        host: &H,
        statistics: &mut Statistics<'_>,
    ) -> Option<SyncMessage<H::Stored>> {
        assert!(self.asked.is_none(), "a second question while one is in flight");
        // The loop ends by its third iteration, because a new group always has a request.
        let message = loop {
            let group = self.group;
            let request = match &mut self.step {
                Step::Open => {
                    let nodes = opening(&self.shared, host.table_ref().summary(&self.shared).fingerprint);
                    break SyncMessage::Nodes { question, nodes };
                }
                Step::Sketch => RatelessRequest::Sketch,
                Step::Fetch(fetch) => {
                    RatelessRequest::Symbols { begin: fetch.decoder.len() as u32, end: fetch.end as u32 }
                }
                Step::Transfer(transfer) => {
                    let Some(request) = transfer.next_request(own_ranges(&self.shared, group), host, statistics) else {
                        self.unconfirmed.push(group);
                        self.step = Step::Done;
                        continue;
                    };
                    request
                }
                Step::Done => {
                    self.group = self.pending.pop()?;
                    self.step = Step::Sketch;
                    continue;
                }
            };
            break SyncMessage::RatelessRequest { question, group, request };
        };

        self.asked = Some(question);
        statistics.report.rounds += 1;
        Some(message)
    }

    /// Applies an answer and returns whether it belongs to the request in flight. Any other answer
    /// changes nothing.
    ///
    /// # Errors
    /// Returns an error if the answer belongs to the request but is malformed. The session remains
    /// valid, and leaves the current group to the Merkle exchange.
    pub(crate) fn apply_answer<H: SyncHost>(
        &mut self,
        message: SyncMessage<H::Stored>,
        host: &mut H,
        statistics: &mut Statistics<'_>,
    ) -> Result<bool, Malformed> {
        let next = match message {
            SyncMessage::NodesDiffer { question, differ }
                if self.asked == Some(question) && matches!(self.step, Step::Open) =>
            {
                Ok(if differ.is_empty() {
                    Step::Done
                } else {
                    self.fall_back(&mut statistics.rateless.fallbacks_unsupported)
                })
            }
            SyncMessage::RatelessReply { question, fingerprint, reply } if self.asked == Some(question) => {
                self.apply_reply(u128::from_be_bytes(fingerprint), reply, host, statistics)
            }
            _ => return Ok(false),
        };

        self.asked = None;
        let result = next.as_ref().map(|_| true).map_err(|defect| *defect);
        self.step = next.unwrap_or_else(|_| self.fall_back(&mut statistics.rateless.malformed));
        result
    }

    /// Ends the phase. Returns the ranges that the Merkle exchange must compare, in ascending order,
    /// and whether all other ranges had equal fingerprints. `must_confirm` makes that true.
    pub(crate) fn finish(
        mut self,
        must_confirm: bool,
        table: &Table<impl Record>,
        statistics: &mut Statistics<'_>,
    ) -> (Vec<RangeId>, bool) {
        if planted!(table.planted(), RatelessFallbackSkipped) {
            self.fallbacks.clear();
        }
        if must_confirm {
            statistics.rateless.verifications += self.unconfirmed.len() as u64;
            self.fallbacks.append(&mut self.unconfirmed);
        }
        let mut ranges: Vec<RangeId> =
            self.fallbacks.iter().flat_map(|&group| own_ranges(&self.shared, group)).copied().collect();
        heapsort(&mut ranges);
        statistics.report.ranges_compared += (self.shared.len() - ranges.len()) as u64;
        (ranges, self.unconfirmed.is_empty())
    }

    /// Applies the reply to the current step, and returns the next step.
    fn apply_reply<H: SyncHost>(
        &mut self,
        their_fingerprint: u128,
        reply: RatelessReply<H::Stored>,
        host: &mut H,
        statistics: &mut Statistics<'_>,
    ) -> Result<Step, Malformed> {
        let ranges = own_ranges(&self.shared, self.group);
        let offset = |host: &H| host.table_ref().summary(ranges).fingerprint.wrapping_sub(their_fingerprint);

        match (core::mem::replace(&mut self.step, Step::Done), reply) {
            (Step::Transfer(mut transfer), RatelessReply::Repaired { answered, push, deleted }) => {
                let advances = transfer.apply_reply(answered as usize, [push, deleted], ranges, host, statistics)?;
                Ok(match (offset(host), advances) {
                    (0, _) => Step::Done,
                    (_, true) => Step::Transfer(transfer),
                    (_, false) => self.fall_back(&mut statistics.rateless.fallbacks_over_limit),
                })
            }
            (Step::Open | Step::Sketch, RatelessReply::Sketch { keys, symbols, samples }) => match offset(host) {
                0 => Ok(Step::Done),
                offset => self.apply_sketch(offset, keys, &symbols, &samples, host.table_ref(), statistics),
            },
            (Step::Fetch(fetch), RatelessReply::Symbols(symbols)) => match offset(host) {
                0 => Ok(Step::Done),
                offset => self.apply_symbols(fetch, offset, &symbols, host.table_ref(), statistics),
            },
            _ => Err("the reply is of another kind than the request"),
        }
    }

    /// Decodes a small difference, or decides from the estimated size how to handle a larger one.
    fn apply_sketch(
        &mut self,
        offset: u128,
        their_keys: u64,
        symbols: &[u8],
        samples: &[u8],
        table: &Table<impl Record>,
        statistics: &mut Statistics<'_>,
    ) -> Result<Step, Malformed> {
        let ranges = own_ranges(&self.shared, self.group);
        let capacity = table.symbol_capacity();
        if samples.len() != sample_indexes(capacity).count() {
            return Err("the sketch has the wrong number of samples");
        }
        let mut decoder = Decoder::default();
        decoder.extend(subtract(table, ranges, 0..SKETCH_SYMBOLS, symbols)?.into_iter())?;
        if let Some(buckets) = decoder.buckets() {
            return Ok(self.start_transfer(buckets, statistics));
        }

        let mine = table.symbols(ranges, sample_indexes(capacity));
        let equal = mine.iter().zip(samples).filter(|(mine, theirs)| mine.sample() == **theirs).count();
        let my_keys = table.summary(ranges).keys;
        let estimate = (estimate_difference(capacity, equal) as u64).max(my_keys.abs_diff(their_keys));
        if estimate > my_keys.max(their_keys) / 2 {
            return Ok(self.fall_back(&mut statistics.rateless.fallbacks_mostly_different));
        }
        // Decoding takes 1.35 symbols per bucket on average, and more for small differences. The
        // request starts at symbol 0, so that it is complete even if the difference has changed.
        let end = estimate.saturating_mul(145) / 100 + SKETCH_SYMBOLS as u64;
        if end > capacity as u64 {
            return Ok(self.split(statistics));
        }
        Ok(Step::Fetch(Fetch {
            decoder: Decoder::default(),
            end: end as usize,
            offset,
            is_changing: false,
            replies: 0,
        }))
    }

    /// Decodes the difference with more symbols, or prepares the next request for symbols.
    fn apply_symbols(
        &mut self,
        mut fetch: Fetch,
        offset: u128,
        symbols: &[u8],
        table: &Table<impl Record>,
        statistics: &mut Statistics<'_>,
    ) -> Result<Step, Malformed> {
        let ranges = own_ranges(&self.shared, self.group);
        let capacity = table.symbol_capacity();
        let difference = subtract(table, ranges, fetch.decoder.len()..fetch.end, symbols)?;
        let has_changed = core::mem::replace(&mut fetch.offset, offset) != offset;
        fetch.is_changing |= has_changed;
        fetch.replies += 1;

        if !has_changed || fetch.decoder.len() == 0 {
            fetch.decoder.extend(difference.into_iter())?;
            if let Some(buckets) = fetch.decoder.buckets() {
                return Ok(self.start_transfer(buckets, statistics));
            }
            if fetch.end == capacity {
                return Ok(self.split(statistics));
            }
            // The first estimate is rarely far off, so the first increase is the smallest.
            fetch.end = capacity.min(fetch.end + SKETCH_SYMBOLS + fetch.end * fetch.replies as usize / 6);
        }

        if fetch.replies == SYMBOL_REQUESTS_MAX {
            return Ok(self.fall_back(&mut statistics.rateless.fallbacks_over_limit));
        }
        if fetch.is_changing {
            statistics.rateless.restarts += 1;
            fetch.decoder = Decoder::default();
        }
        Ok(Step::Fetch(fetch))
    }

    /// Continues with the decoded `buckets` of a group whose fingerprints differ.
    fn start_transfer(&mut self, buckets: Vec<u32>, statistics: &mut Statistics<'_>) -> Step {
        if buckets.is_empty() {
            return self.fall_back(&mut statistics.rateless.fallbacks_collision);
        }
        statistics.rateless.decodings += 1;
        statistics.rateless.buckets_decoded += buckets.len() as u64;
        Step::Transfer(Transfer::new(buckets))
    }

    /// Halves the current group. A single range is left to the Merkle exchange.
    fn split(&mut self, statistics: &mut Statistics<'_>) -> Step {
        let RangeGroup { begin, end } = self.group;
        if end - begin == 1 {
            return self.fall_back(&mut statistics.rateless.fallbacks_over_limit);
        }
        statistics.rateless.splits += 1;
        let middle = begin.midpoint(end);
        self.pending.extend([RangeGroup { begin: middle, end }, RangeGroup { begin, end: middle }]);
        Step::Done
    }

    /// Leaves the current group to the Merkle exchange, and increments the counter of the reason.
    fn fall_back(&mut self, counter: &mut u64) -> Step {
        *counter += 1;
        self.fallbacks.push(self.group);
        Step::Done
    }
}

/// Returns the ranges of a group that this session created.
fn own_ranges(shared: &[RangeId], group: RangeGroup) -> &[RangeId] {
    ranges_of(shared, group).expect("a session's groups are nonempty parts of its ranges")
}

/// Subtracts the peer's encoded symbols from this node's symbols at `indexes`.
fn subtract(
    table: &Table<impl Record>,
    ranges: &[RangeId],
    indexes: Range<usize>,
    theirs: &[u8],
) -> Result<Vec<Symbol>, Malformed> {
    if theirs.len() != indexes.len() * Symbol::BYTES {
        return Err("the reply has the wrong number of coded symbols");
    }
    let pairs = table.symbols(ranges, indexes).into_iter().zip(theirs.as_chunks().0);
    let differences = pairs.map(|(mine, theirs)| Some(mine.minus(Symbol::from_bytes(theirs)?)));
    differences.collect::<Option<_>>().ok_or("a coded symbol is out of range")
}
