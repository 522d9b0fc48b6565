//! Plumtree (Leitao, Pereira, Rodrigues, "Epidemic broadcast trees", 2007).
//!
//! A node sends complete broadcasts (GOSSIP) to its *eager* neighbors, whose links form a spanning
//! tree. Its *lazy* neighbors receive only *announcements* of the IDs (IHAVE). PRUNE makes a link
//! lazy. GRAFT makes a link eager and requests a broadcast that was announced but did not arrive
//! within the *graft timeout*. The *origin* of a broadcast is the node that published it, and
//! `round` is its hop count. `planted!` guards a bug that tests can enable.
//!
//! ```text
//! neighbor:   eager  --PRUNE, or it sent a duplicate-->      lazy
//!             lazy   --GRAFT, or it sent a new broadcast-->  eager
//! broadcast:  unknown --IHAVE--> missing --GOSSIP--> delivered
//!                                   | timeout: GRAFT to the first announcer, then to the next
//!                                   | missing_ms: forgotten
//! ```
//!
//! New broadcasts are pushed to eager neighbors immediately and announced to lazy neighbors in
//! batches. A new neighbor starts eager unless it replaces a lazy one. It receives announcements of
//! recent broadcasts. Without them, a broadcast would never spread if its sender had no neighbors
//! at the time. A path is replaced if an announced path is at least `threshold` hops shorter.
//!
//! The paper leaves the graft timeout to the user. Here it adapts to the network: it is twice the
//! longest delay between announcement and delivery over at least the last [`LEARNED_FROM`]
//! broadcasts. It starts at `graft_timeout_ms` and stays between `graft_timeout_min_ms` and that
//! value.
//!
//! If an origin's latest broadcast came from a neighbor that is then lost, the node is *cut* off
//! from that origin. It waits only `graft_timeout_min_ms` for that origin's next broadcast.
//!
//! Invariants: the eager and lazy sets partition the neighbors, every missing broadcast has a
//! timer, and all tables are bounded.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Broadcast, Context};
use crate::api::peer::dissemination::{DisseminationMessage, MessageId, PlumtreeMessage};
use crate::common::types::{NodeId, NodeMap, Time};
use crate::config::dissemination::PlumtreeConfig;
use crate::gossip::dissemination::peer_sampling::Peers;
use crate::planted;

/// The maximum number of tracked missing broadcasts.
const MISSING_MAX: usize = 1_024;
/// The maximum number of announcers remembered per missing broadcast.
const ANNOUNCERS_MAX: usize = 8;
/// The number of queued announcements for one neighbor that triggers an immediate send.
const ANNOUNCED_MAX: usize = 128;

/// The number of broadcasts after which the graft timeout may decrease. With fewer samples,
/// broadcasts from other origins, which take other paths, would often cause needless grafts.
const LEARNED_FROM: u32 = 32;

/// A broadcast that was announced but has not arrived.
#[derive(Debug)]
struct Missing {
    /// The announcers that have not been asked yet and their hop counts, in order of arrival.
    announcers: Vec<(NodeId, u16)>,
    /// The time of the first announcement.
    since: Time,
    /// The peers that were sent a GRAFT, most recent last.
    asked: Vec<NodeId>,
    /// The time of the next GRAFT, or `expires` if no announcer is left to ask.
    timer: Time,
    /// The time at which the broadcast is forgotten.
    expires: Time,
}

/// The Plumtree state of one node.
#[derive(Debug)]
pub(in crate::gossip::dissemination) struct Plumtree {
    config: PlumtreeConfig,
    /// The current graft timeout in milliseconds.
    timeout_ms: u64,
    /// The longest delay in the previous and the current window of [`LEARNED_FROM`] broadcasts, in
    /// milliseconds.
    lags_ms: [u64; 2],
    /// The number of broadcasts in the current window.
    learned_from: u32,
    /// The eager neighbors. This list and `lazy` are sorted.
    eager: Vec<NodeId>,
    lazy: Vec<NodeId>,
    /// The origins whose latest broadcast came from a neighbor that has since been lost.
    cut: BTreeSet<NodeId>,
    missing: BTreeMap<MessageId, Missing>,
    /// The timer of each missing broadcast, earliest first.
    timers: BTreeSet<(Time, MessageId)>,
    /// The unsent announcements for each neighbor, as IDs with hop counts.
    announcements: NodeMap<Vec<(MessageId, u16)>>,
    /// The time at which the unsent announcements are sent.
    flush: Option<Time>,
}

/// Inserts `peer` into a sorted list, unless it is present.
fn insert(list: &mut Vec<NodeId>, peer: NodeId) {
    if let Err(index) = list.binary_search(&peer) {
        list.insert(index, peer);
    }
}

/// Removes `peer` from a sorted list. Returns whether it was present.
fn remove(list: &mut Vec<NodeId>, peer: NodeId) -> bool {
    match list.binary_search(&peer) {
        Ok(index) => {
            list.remove(index);
            true
        }
        Err(_) => false,
    }
}

fn has(list: &[NodeId], peer: NodeId) -> bool {
    list.binary_search(&peer).is_ok()
}

impl Plumtree {
    pub(in crate::gossip::dissemination) fn new(config: PlumtreeConfig) -> Plumtree {
        Plumtree {
            timeout_ms: config.graft_timeout_ms,
            lags_ms: [config.graft_timeout_ms, 0],
            learned_from: 0,
            config,
            eager: Vec::new(),
            lazy: Vec::new(),
            cut: BTreeSet::new(),
            missing: BTreeMap::new(),
            timers: BTreeSet::new(),
            announcements: NodeMap::new(),
            flush: None,
        }
    }

    fn make_eager(&mut self, peer: NodeId) {
        if remove(&mut self.lazy, peer) {
            insert(&mut self.eager, peer);
        }
    }

    fn make_lazy(&mut self, peer: NodeId) {
        if remove(&mut self.eager, peer) {
            insert(&mut self.lazy, peer);
        }
    }

    fn send(context: &mut Context<'_>, to: NodeId, message: PlumtreeMessage) {
        context.send(to, DisseminationMessage::Plumtree(message));
    }

    fn prune(&mut self, context: &mut Context<'_>, peer: NodeId) {
        self.make_lazy(peer);
        if planted!(context.planted, PruneNotSent) {
            return;
        }
        context.counters.prunes_sent += 1;
        Self::send(context, peer, PlumtreeMessage::Prune);
    }

    fn graft(&mut self, context: &mut Context<'_>, peer: NodeId, id: Option<MessageId>) {
        self.make_eager(peer);
        context.counters.grafts_sent += 1;
        Self::send(context, peer, PlumtreeMessage::Graft { id });
    }

    /// Queues an announcement for the neighbor `to`, and sends the queue if it is full.
    fn announce(&mut self, context: &mut Context<'_>, to: NodeId, id: MessageId) {
        if planted!(context.planted, AnnouncementNotSent) {
            return;
        }
        let Some(round) = context.log.held(id).map(|held| held.round) else { return };
        let waiting = self.announcements.entry(to).or_default();
        waiting.push((id, round));
        if waiting.len() >= ANNOUNCED_MAX {
            let announced = core::mem::take(waiting);
            Self::send(context, to, PlumtreeMessage::IHave { announced });
        } else if self.flush.is_none() {
            self.flush = Some(context.now.plus_ms(self.config.announce_delay_ms));
        }
    }

    /// Returns the earliest arrival time at which a broadcast still counts as recent.
    fn recent_since(&self, now: Time) -> Time {
        Time(now.0.saturating_sub(self.config.recent_ms * 1_000_000))
    }

    /// Pushes or announces a broadcast to all neighbors except those in `known_at`.
    fn spread(&mut self, context: &mut Context<'_>, id: MessageId, known_at: &[NodeId]) {
        for &peer in &self.eager {
            if !known_at.contains(&peer) {
                context.send_gossip(peer, id);
            }
        }
        for index in 0..self.lazy.len() {
            if !known_at.contains(&self.lazy[index]) {
                if planted!(context.planted, LazyNeighbourPushed) {
                    context.send_gossip(self.lazy[index], id);
                }
                self.announce(context, self.lazy[index], id);
            }
        }
    }

    /// Removes a broadcast that has arrived from the missing set and cancels its timer.
    fn found(&mut self, id: MessageId) -> Option<Missing> {
        let missing = self.missing.remove(&id)?;
        self.timers.remove(&(missing.timer, id));
        Some(missing)
    }

    /// Updates the graft timeout with a broadcast that the tree delivered `lag_ms` after its
    /// announcement.
    fn update_timeout(&mut self, lag_ms: u64) {
        self.lags_ms[1] = self.lags_ms[1].max(lag_ms);
        self.learned_from += 1;
        if self.learned_from == LEARNED_FROM {
            self.lags_ms = [self.lags_ms[1], 0];
            self.learned_from = 0;
        }
        let longest = self.lags_ms[0].max(self.lags_ms[1]);
        let max_ms = self.config.graft_timeout_ms;
        self.timeout_ms = longest.saturating_mul(2).clamp(self.config.graft_timeout_min_ms.min(max_ms), max_ms);
    }

    /// Replaces the eager link to `longer` with the lazy link to `shorter` if that saves at least
    /// `threshold` hops. `long` is the hop count at this node through `longer`, and `short` is the
    /// hop count at `shorter`.
    fn shorten_path(&mut self, context: &mut Context<'_>, longer: NodeId, long: u16, shorter: NodeId, short: u16) {
        let worth = u32::from(short) + 1 + u32::from(self.config.threshold) <= u32::from(long);
        if worth && longer != shorter && has(&self.eager, longer) && has(&self.lazy, shorter) {
            context.counters.optimised += 1;
            self.graft(context, shorter, None);
            self.prune(context, longer);
        }
    }

    /// Handles a complete broadcast. A duplicate prunes the link to its sender. A new broadcast
    /// makes that link eager and is spread to the other neighbors.
    fn on_gossip(
        &mut self,
        context: &mut Context<'_>,
        from: NodeId,
        round: u16,
        message: crate::api::peer::dissemination::Message,
    ) {
        let id = message.id;
        if !context.receive(from, round, message) {
            self.prune(context, from);
            return;
        }

        if planted!(context.planted, SenderStaysLazy) {
            // The planted bug leaves the delivering link lazy.
        } else {
            self.make_eager(from);
        }
        self.cut.remove(&id.origin);

        let missing = self.found(id);
        let Some(missing) = missing else {
            self.update_timeout(0);
            self.spread(context, id, &[from]);
            return;
        };

        // The answer to a GRAFT does not measure the delay of the tree.
        if missing.asked.last() != Some(&from) {
            self.update_timeout(context.now.0.saturating_sub(missing.since.0) / 1_000_000);
        }

        // Skip the announcers, which have the broadcast. Otherwise a returning node would resend
        // everything that it missed.
        let announcers = missing.announcers.iter().map(|(announcer, _)| *announcer);
        let known_at: Vec<NodeId> = announcers.chain(missing.asked).chain([from]).collect();
        self.spread(context, id, &known_at);
        if let Some((shorter, short)) = missing.announcers.into_iter().min_by_key(|(_, short)| *short) {
            self.shorten_path(context, from, round, shorter, short);
        }
    }

    /// Handles an announcement. A known broadcast may reveal a shorter path. An unknown broadcast
    /// is recorded as missing, with a timer for its GRAFT.
    fn on_announced(&mut self, context: &mut Context<'_>, from: NodeId, id: MessageId, round: u16) {
        if context.log.is_known(id) {
            let delivered = context.log.held(id).and_then(|held| Some((held.from?, held.round)));
            if let Some((parent, long)) = delivered {
                self.shorten_path(context, parent, long, from, round);
            }
            return;
        }

        if let Some(missing) = self.missing.get_mut(&id) {
            if missing.announcers.len() < ANNOUNCERS_MAX && missing.announcers.iter().all(|(peer, _)| *peer != from) {
                missing.announcers.push((from, round));
                // All earlier announcers were asked without success, so the timer was set to the
                // expiry.
                if missing.timer == missing.expires {
                    let at = context.now.plus_ms(self.config.graft_retry_ms).min(missing.expires);
                    self.timers.remove(&(missing.timer, id));
                    missing.timer = at;
                    self.timers.insert((at, id));
                }
            } else {
                context.counters.announcements_dropped += 1;
            }
            return;
        }

        if self.missing.len() >= MISSING_MAX {
            context.counters.announcements_dropped += 1;
            return;
        }

        let expires = context.now.plus_ms(self.config.missing_ms);
        let is_cut = self.cut.contains(&id.origin);
        let min_ms = self.config.graft_timeout_min_ms.min(self.timeout_ms);
        let timer = context.now.plus_ms(if is_cut { min_ms } else { self.timeout_ms }).min(expires);
        let announcers = alloc::vec![(from, round)];
        self.missing.insert(id, Missing { announcers, since: context.now, asked: Vec::new(), timer, expires });
        if !planted!(context.planted, MissingWithoutTimer) {
            self.timers.insert((timer, id));
        }
    }

    /// Sends a GRAFT to the next announcer of a missing broadcast, or forgets an expired one.
    fn on_missing_timer(&mut self, context: &mut Context<'_>, id: MessageId) {
        let missing = self.missing.get_mut(&id).expect("a timer belongs to a missing broadcast");
        if missing.expires <= context.now {
            self.missing.remove(&id);
            context.counters.missing_expired += 1;
            return;
        }

        let announcer = (!missing.announcers.is_empty()).then(|| missing.announcers.remove(0));
        let at = if missing.announcers.is_empty() {
            // No announcers remain. Wait for the expiry or a new announcement.
            missing.expires
        } else {
            context.now.plus_ms(self.config.graft_retry_ms).min(missing.expires)
        };
        missing.timer = at;
        self.timers.insert((at, id));

        if let Some((peer, _)) = announcer {
            missing.asked.retain(|asked| *asked != peer);
            missing.asked.push(peer);
            self.graft(context, peer, Some(id));
        }
    }
}

impl Broadcast for Plumtree {
    fn publish(&mut self, context: &mut Context<'_>, id: MessageId) {
        self.spread(context, id, &[]);
    }

    /// Announces a broadcast that arrived through the periodic digest exchange. The tree did not
    /// deliver it, so the neighbors may lack it too.
    fn learned(&mut self, context: &mut Context<'_>, from: NodeId, id: MessageId) {
        self.found(id);
        for peer in self.eager.iter().chain(&self.lazy).copied().collect::<Vec<NodeId>>() {
            if peer != from {
                self.announce(context, peer, id);
            }
        }
    }

    fn on_message(&mut self, context: &mut Context<'_>, from: NodeId, message: DisseminationMessage) -> bool {
        match message {
            DisseminationMessage::Gossip { round, message } => self.on_gossip(context, from, round, message),
            DisseminationMessage::Plumtree(PlumtreeMessage::IHave { announced }) => {
                for (id, round) in announced {
                    self.on_announced(context, from, id, round);
                }
            }
            DisseminationMessage::Plumtree(PlumtreeMessage::Graft { id }) => {
                self.make_eager(from);
                let id = if planted!(context.planted, GraftNotAnswered) { None } else { id };
                if id.is_some_and(|id| !context.send_gossip(from, id)) {
                    context.counters.grafts_in_vain += 1;
                }
            }
            DisseminationMessage::Plumtree(PlumtreeMessage::Prune) => self.make_lazy(from),
            _ => return false,
        }
        true
    }

    fn neighbor_up(&mut self, context: &mut Context<'_>, peer: NodeId, spare: bool) {
        // The replacement of a lazy link starts lazy, because the tree is connected without it.
        if spare && !self.eager.is_empty() {
            insert(&mut self.lazy, peer);
        } else if !has(&self.lazy, peer) {
            insert(&mut self.eager, peer);
        }
        if planted!(context.planted, NewNeighbourHearsNothing) {
            return;
        }
        let since = self.recent_since(context.now);
        let recent = context.log.recent(since, crate::api::peer::dissemination::IDS_MAX);
        let recent: Vec<MessageId> = recent.filter(|id| context.log.is_offered(*id)).collect();
        for id in recent {
            self.announce(context, peer, id);
        }
    }

    /// Forgets a lost neighbor and records the origins from which this node is cut off.
    fn neighbor_down(&mut self, context: &mut Context<'_>, peer: NodeId) {
        if planted!(context.planted, LostNeighbourStaysEager) {
            return;
        }
        remove(&mut self.eager, peer);
        remove(&mut self.lazy, peer);
        self.announcements.remove(&peer);
        // Only an origin's newest broadcast shows its current path.
        let mut parents: NodeMap<Option<NodeId>> = NodeMap::new();
        for id in context.log.recent(self.recent_since(context.now), crate::api::peer::dissemination::IDS_MAX) {
            parents.entry(id.origin).or_insert_with(|| context.log.held(id).and_then(|held| held.from));
        }
        self.cut.retain(|origin| parents.contains_key(origin));
        self.cut.extend(parents.iter().filter(|(_, from)| **from == Some(peer)).map(|(origin, _)| *origin));
        for missing in self.missing.values_mut() {
            missing.announcers.retain(|(announcer, _)| *announcer != peer);
            missing.asked.retain(|asked| *asked != peer);
        }
    }

    fn on_deadline(&mut self, context: &mut Context<'_>) {
        if self.flush.is_some_and(|at| at <= context.now) {
            self.flush = None;
            for (peer, announced) in core::mem::take(&mut self.announcements) {
                if !announced.is_empty() {
                    Self::send(context, peer, PlumtreeMessage::IHave { announced });
                }
            }
        }
        while let Some(&(at, id)) = self.timers.first()
            && at <= context.now
        {
            self.timers.remove(&(at, id));
            self.on_missing_timer(context, id);
        }
    }

    fn next_deadline(&self) -> Option<Time> {
        [self.flush, self.timers.first().map(|(at, _)| *at)].into_iter().flatten().min()
    }

    fn links(&self) -> Option<(&[NodeId], &[NodeId])> {
        Some((&self.eager, &self.lazy))
    }

    fn state_size(&self) -> usize {
        self.missing.len() + self.announcements.values().map(Vec::len).sum::<usize>()
    }

    /// Describes a violated invariant, if there is one.
    fn flaw(&self, peers: Peers<'_>) -> Option<String> {
        if let Some(both) = self.eager.iter().find(|peer| has(&self.lazy, **peer)) {
            return Some(format!("{both} is both eager and lazy"));
        }
        let non_neighbor = self.eager.iter().chain(&self.lazy).find(|peer| !peers.contains(**peer));
        if let Some(non_neighbor) = non_neighbor {
            return Some(format!("{non_neighbor} is an eager or lazy peer but not a neighbor"));
        }
        let links = self.eager.len() + self.lazy.len();
        if links != peers.len() {
            return Some(format!("only {links} of {} neighbors are eager or lazy peers", peers.len()));
        }
        let timeless = self.missing.iter().find(|(id, missing)| !self.timers.contains(&(missing.timer, **id)));
        if let Some((id, _)) = timeless {
            return Some(format!("broadcast {} from {} is missing and has no timer", id.sequence, id.origin));
        }
        let bounded = self.missing.len() <= MISSING_MAX
            && self.timers.len() == self.missing.len()
            && self.announcements.values().all(|waiting| waiting.len() < ANNOUNCED_MAX);
        (!bounded).then(|| String::from("a table exceeds its size limit"))
    }
}
