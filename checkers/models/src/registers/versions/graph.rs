//! The version graph: the constraints that a history puts on the order of one key's versions.
//!
//! A *version* is the state that one write or delete produced. The graph has a node for the initial
//! (absent) version, and one for each write or delete that may have taken effect. A `null` read
//! with an unknown source also gets a node (see below). An edge means that one version must precede
//! another.
//!
//! A *session* is the sequence of operations of one client, and a *visit* is an operation that
//! read or wrote a version. Edges are stored implicitly in *families*
//! ([`hearsay_history::util::partial_order`]). Each member of a family has an `enter` and an `exit` value,
//! and an edge leads from `a` to `b` if `a.enter < b.exit`. There are five kinds of family:
//!
//! - *Initial*: the initial version precedes all others. This holds for every system.
//! - *Session*: a session read or wrote one version and later another. The guarantee determines
//!   which operations count.
//! - *Real-time visits*: an operation completed before another started, in any process. Monotonic
//!   quorum reads require this for reads, and linearizability for all operations.
//! - *Real-time writes*: a version was acknowledged or read before the write of another started.
//!   This is an assumption about the system, which the caller can disable. Clock faults weaken it.
//! - *Confirmed*: without that assumption, two writes whose order was observed ([`super::observed`]).
//!
//! Without deletes, the guarantee holds if and only if the graph is acyclic.
//!
//! A `null` read does not identify the delete that it observed. If no delete had started, the read
//! observed the initial version. Otherwise a delete is a *candidate* under two conditions. It
//! started before the read completed, and it is not certainly older than a version that the reader
//! must already know. If there is one candidate, the read observed that delete. If there are
//! several, the read gets its own node, called *some delete*. This never causes a false violation,
//! but it can miss violations that involve several such reads.
//! [`crate::registers::versions::deletes`] closes that gap.
//!
//! A *some delete* node may stand for the same version as a delete node or the initial node. Edges
//! between two such nodes could form a cycle although nothing is wrong. So if deletes count as
//! visits, as in linearizability, no family of visits contains both kinds of node. No constraint is
//! lost: a *some delete* node has only one operation, so the times of the other nodes already imply
//! every path through it.

use std::collections::BTreeMap;

use super::indexes::{CompletedOperations, Delete, Deletes, Floor, earliest};
use super::observed::{Confirmation, confirmed_pairs};
use crate::checker::guarantee::{Guarantee, SessionGuarantee};
use crate::checker::semantics::Semantics;
use crate::verdict::kind::Kind;
use hearsay_history::by_key::{KeyHistory, Origin};
use hearsay_history::event::{Function, ProcessId};
use hearsay_history::util::partial_order::{Member, NEVER_ENTERS, NEVER_EXITS};

/// The maximum number of deletes to examine when testing whether a `null` read has only one
/// candidate.
const CANDIDATES_MAX: usize = 16;

/// The node of the initial version.
const INITIAL: u32 = 0;

/// A version of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Version {
    /// The absent value that precedes all writes.
    Initial,
    /// The version created by the write at this position.
    Written(u32),
    /// The version created by the delete at this position.
    Deleted(u32),
    /// The unidentified delete or initial version that the read at this position observed.
    SomeDelete(u32),
}

/// A version with bounds on the time at which it took effect.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Node {
    pub(crate) version: Version,
    /// The earliest time at which the version can have existed, in nanoseconds.
    pub(crate) begun: u64,
    /// The lowest timestamp that the version can have. It is `begun` unless a clock was behind.
    pub(crate) earliest: u64,
    /// The time by which the version had taken effect, in nanoseconds, or `u64::MAX` if unknown.
    pub(crate) visible_at: u64,
    /// The operation that proves `visible_at`.
    pub(crate) visible_by: u32,
}

/// An operation of a session on a version: a read or, if the guarantee covers writes, a write or
/// delete.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visit {
    pub(crate) session: (ProcessId, u32),
    pub(crate) operation: u32,
    pub(crate) node: u32,
}

/// The reason for the edges of a family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EdgeReason {
    Initial,
    RealTimeWrites,
    RealTimeVisits,
    Confirmed(Confirmation),
    /// The order of one session, whose visits are this range of [`VersionGraph::visits`].
    Session {
        from: usize,
        to: usize,
    },
}

/// A read that is invalid regardless of the version order. The fields are operation positions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    /// No operation wrote the value.
    ThinAir { read: u32 },
    /// The write of the value definitely failed.
    FailedWrite { read: u32, write: u32 },
    /// The write of the value started after the read completed.
    LaterWrite { read: u32, write: u32 },
    /// The read returned `null` after `seen` observed a value that no delete can have removed.
    Vanished { read: u32, seen: u32 },
}

impl Finding {
    /// Returns the name of the violation kind.
    pub(crate) fn kind(self) -> Kind {
        match self {
            Finding::ThinAir { .. } => Kind::ThinAir,
            Finding::FailedWrite { .. } => Kind::FailedWriteRead,
            Finding::LaterWrite { .. } => Kind::ReadBeforeWrite,
            Finding::Vanished { .. } => Kind::Vanished,
        }
    }
}

/// The versions of one key and the constraints on their order.
#[derive(Debug)]
pub(crate) struct VersionGraph<'k> {
    pub(crate) history: &'k KeyHistory<'k>,
    pub(crate) semantics: &'k Semantics,
    /// The guarantee within a session.
    pub(crate) guarantee: SessionGuarantee,
    pub(crate) nodes: Vec<Node>,
    /// The visits, sorted by session and then in session order.
    pub(crate) visits: Vec<Visit>,
    /// The edges, grouped into families as the module documentation describes.
    pub(crate) families: Vec<Vec<Member>>,
    /// The reason for each family.
    pub(crate) reasons: Vec<EdgeReason>,
    /// The reads that are invalid in every version order.
    pub(crate) findings: Vec<Finding>,
    /// The `null` reads whose candidates an earlier observation narrowed, in the order of `visits`.
    /// Each entry is the read, its node and the earlier operation.
    pub(crate) inferred: Vec<(u32, u32, u32)>,
    /// The reads that directly contradict their session or an earlier completed operation, each
    /// with its node.
    pub(crate) stale: Vec<(u32, u32)>,
    /// The reads that could have been stale. The reader already had to know some version, and that
    /// version had overwritten an acknowledged write.
    pub(crate) possibly_stale: Vec<u32>,
    /// The reads for which an earlier operation ruled out some result, even if only an absent key.
    pub(crate) constrained: Vec<u32>,
    has_assumptions: bool,
}

impl<'k> VersionGraph<'k> {
    /// Builds the graph of a key for the guarantee `required`.
    pub(crate) fn new(history: &'k KeyHistory<'k>, required: Guarantee, semantics: &'k Semantics) -> VersionGraph<'k> {
        VersionGraph::assuming(history, required, semantics, &BTreeMap::new())
    }

    /// Builds the graph in which the `null` reads at some positions observed the given nodes.
    pub(crate) fn assuming(
        history: &'k KeyHistory<'k>,
        required: Guarantee,
        semantics: &'k Semantics,
        assumed: &BTreeMap<u32, u32>,
    ) -> VersionGraph<'k> {
        let real_time_writes = semantics.real_time_writes;
        let mut graph = VersionGraph {
            history,
            guarantee: required.session,
            semantics,
            nodes: create_nodes(history, semantics),
            visits: Vec::new(),
            families: Vec::new(),
            reasons: Vec::new(),
            findings: Vec::new(),
            inferred: Vec::new(),
            stale: Vec::new(),
            possibly_stale: Vec::new(),
            constrained: Vec::new(),
            has_assumptions: !assumed.is_empty(),
        };

        let finished = if required.real_time {
            CompletedOperations::new(history, required.session, semantics)
        } else {
            CompletedOperations::default()
        };
        graph.add_visits(required, assumed, &finished);

        graph.add_initial_family();
        // Explanations use the first family that has an edge. If writes are visits, the visit
        // families repeat the write edges less clearly, so the write family goes first.
        let writes_first = required.session == SessionGuarantee::Everything;
        if real_time_writes && writes_first {
            graph.add_real_time_writes();
        }
        graph.add_session_families(required.session);
        if required.real_time {
            graph.add_real_time_visits(required.session);
        }
        if real_time_writes && !writes_first {
            graph.add_real_time_writes();
        }

        if semantics.causal_writes && !real_time_writes {
            graph.add_confirmed_pairs();
        }
        graph.find_stale(required.session, &finished);
        graph
    }

    /// Matches each relevant operation to the node of its version, session by session.
    fn add_visits(&mut self, required: Guarantee, assumed: &BTreeMap<u32, u32>, finished: &CompletedOperations) {
        let history = self.history;
        let mut operations = history.reads.clone();
        // An indeterminate change follows the earlier operations of its session, but it binds no
        // later operation.
        let all_changes = required.session == SessionGuarantee::Everything;
        let required = required.session;
        if required != SessionGuarantee::Reads {
            let changes = history.writes.iter().chain(&history.deletes);
            let counts = |change: &&u32| all_changes || history.operation(**change).acknowledged().is_some();
            operations.extend(changes.filter(counts));
        }
        operations.sort_by_cached_key(|position| (self.semantics.session_of(history.operation(*position)), *position));

        let mut node_of_delete: Vec<(u32, u32)> = Vec::with_capacity(history.deletes.len());
        node_of_delete
            .extend(history.deletes.iter().zip(self.first_delete_node()..).map(|(delete, node)| (*delete, node)));
        node_of_delete.sort_by(Ord::cmp);
        let deletes = Deletes::new(history, self.semantics);

        let mut previous_session = None;
        let mut session_floor: Floor = None;
        for position in operations {
            let operation = history.operation(position);
            let session = self.semantics.session_of(operation);
            if previous_session.replace(session) != Some(session) {
                session_floor = None;
            }

            let is_read = operation.f == Function::Read;
            let node = match (operation.f, operation.value()) {
                (Function::Delete, _) => {
                    let at = node_of_delete.binary_search_by_key(&position, |(delete, _)| *delete);
                    Some(node_of_delete[at.expect("every delete has a node")].1)
                }
                (Function::Write, Some(value)) if operation.ended().is_none() => {
                    match history.origin(value, u64::MAX) {
                        Origin::Written(at) => Some(1 + at),
                        _ => None,
                    }
                }
                (_, Some(value)) => match history.origin_for(operation, value) {
                    Origin::Written(at) => Some(1 + at),
                    Origin::LaterWrite(write) => self.record_finding(Finding::LaterWrite { read: position, write }),
                    Origin::FailedWrite(write) => self.record_finding(Finding::FailedWrite { read: position, write }),
                    Origin::Unwritten => self.record_finding(Finding::ThinAir { read: position }),
                },
                (_, None) if let Some(node) = assumed.get(&position) => Some(self.note_observed(*node, position)),
                (_, None) => {
                    let floor = session_floor.max(finished.floor(operation.invoked));
                    self.node_for_null_read(position, floor, &deletes)
                }
            };

            let Some(node) = node else { continue };
            self.visits.push(Visit { session, operation: position, node });
            if self.binds(position) && (operation.value().is_some() || !is_read) {
                session_floor = session_floor.max(Some((self.nodes[node as usize].earliest, position)));
            }
        }
    }

    /// Returns whether later operations of the session must reflect the operation at this position.
    pub(crate) fn binds(&self, position: u32) -> bool {
        let operation = self.history.operation(position);
        self.guarantee.binds(operation.f == Function::Read) && operation.ended().is_some()
    }

    /// Records that a node had taken effect when a `null` read completed, and returns the node.
    fn note_observed(&mut self, node: u32, read: u32) -> u32 {
        let done = self.history.operation(read).ended().expect("successful reads are complete");
        let observed = &mut self.nodes[node as usize];
        if done < observed.visible_at {
            observed.visible_at = done;
            observed.visible_by = read;
        }
        node
    }

    /// Records an invalid read. Returns `None`, because such a read has no version.
    fn record_finding(&mut self, finding: Finding) -> Option<u32> {
        self.findings.push(finding);
        None
    }

    /// Returns the node of the first delete, which follows the initial version and the writes.
    fn first_delete_node(&self) -> u32 {
        1 + self.history.writes.len() as u32
    }

    /// Returns the node that a `null` read observed, or records a finding if there is none.
    fn node_for_null_read(&mut self, read: u32, floor: Floor, deletes: &Deletes) -> Option<u32> {
        let done = self.history.operation(read).ended().expect("successful reads are complete");
        if deletes.first_begun > done {
            return Some(INITIAL);
        }

        let some_delete = |begun, earliest| Node {
            version: Version::SomeDelete(read),
            begun,
            earliest,
            visible_at: done,
            visible_by: read,
        };
        let node = match floor {
            None => some_delete(0, 0),
            Some((newest, seen)) => {
                // A delete that completed before the newest known version started is older than
                // that version.
                let oldest_end = if self.semantics.real_time_writes { newest } else { 0 };
                let from =
                    deletes.by_end.partition_point(|delete| self.semantics.latest(delete.visible_at) < oldest_end);
                let possible = &deletes.by_end[from..];
                if possible.is_empty() || deletes.begun_min_from[from] > done {
                    return self.record_finding(Finding::Vanished { read, seen });
                }

                // A session cannot observe its own later delete, which tied times would otherwise
                // allow.
                let reader = self.history.operation(read);
                let is_own_later = |delete: &Delete| {
                    let delete = self.history.operation(self.history.deletes[delete.number as usize]);
                    delete.process == reader.process && delete.index > reader.index
                };
                let is_candidate = |delete: &&Delete| delete.begun <= done && !is_own_later(delete);
                let mut begun = possible.iter().take(CANDIDATES_MAX + 1).filter(is_candidate);
                // `are_all` is true if the limit did not hide any candidate.
                let first = begun.next();
                let second = begun.next();
                let are_all = possible.len() <= CANDIDATES_MAX;
                if first.is_none() && are_all {
                    return self.record_finding(Finding::Vanished { read, seen });
                }

                if are_all
                    && let Some(only) = first
                    && second.is_none()
                {
                    let node = self.note_observed(self.first_delete_node() + only.number, read);
                    self.inferred.push((read, node, seen));
                    return Some(node);
                }
                self.inferred.push((read, self.nodes.len() as u32, seen));
                some_delete(deletes.begun_min_from[from], deletes.earliest_from[from])
            }
        };

        self.nodes.push(node);
        Some(self.nodes.len() as u32 - 1)
    }

    /// Stores a family, unless it has too few members to form an edge.
    fn add_family(&mut self, reason: EdgeReason, members: Vec<Member>) {
        if members.len() > 1 {
            self.families.push(members);
            self.reasons.push(reason);
        }
    }

    /// Adds the family that orders the initial version before every write and delete.
    fn add_initial_family(&mut self) {
        let members = self.nodes.iter().zip(0..).filter_map(|(node, number)| match node.version {
            Version::Initial => Some(Member { node: number, enter: 0, exit: NEVER_EXITS }),
            Version::Written(_) | Version::Deleted(_) => Some(Member { node: number, enter: NEVER_ENTERS, exit: 1 }),
            // This node may be the initial version.
            Version::SomeDelete(_) => None,
        });
        let members = members.collect();
        self.add_family(EdgeReason::Initial, members);
    }

    /// Adds one family per session, which orders versions as that session visited them.
    fn add_session_families(&mut self, required: SessionGuarantee) {
        let mut from = 0;
        while from < self.visits.len() {
            let session = self.visits[from].session;
            let to = from + self.visits[from..].partition_point(|visit| visit.session == session);
            let visits = self.visits[from..to].iter().zip(1..);
            let members = visits.map(|(visit, position)| {
                let is_read = self.history.operation(visit.operation).f == Function::Read;
                // `binds`: the operation constrains later ones. `is_bound`: earlier operations
                // constrain it.
                Member {
                    node: visit.node,
                    enter: if self.binds(visit.operation) { position } else { NEVER_ENTERS },
                    exit: if required.is_bound(is_read) { position } else { NEVER_EXITS },
                }
            });
            let members = merge_members(members.collect());
            self.add_visit_family(EdgeReason::Session { from, to }, members, required);
            from = to;
        }
    }

    /// Adds the family that orders versions whose visits did not overlap in real time.
    fn add_real_time_visits(&mut self, required: SessionGuarantee) {
        let members = self.visits.iter().map(|visit| {
            let operation = self.history.operation(visit.operation);
            let is_read = operation.f == Function::Read;
            let end = if required.binds(is_read) { operation.ended() } else { None };
            let exit = if required.is_bound(is_read) { operation.invoked } else { NEVER_EXITS };
            Member { node: visit.node, enter: end.unwrap_or(NEVER_ENTERS), exit }
        });
        let members = merge_members(members.collect());
        self.add_visit_family(EdgeReason::RealTimeVisits, members, required);
    }

    /// Adds a family of visits. If deletes are visits too or are assumed to be read, splits the
    /// family to separate *some delete* from the versions that it may equal.
    fn add_visit_family(&mut self, reason: EdgeReason, members: Vec<Member>, required: SessionGuarantee) {
        let version = |member: &Member| self.nodes[member.node as usize].version;
        let is_some_delete = |member: &&Member| matches!(version(member), Version::SomeDelete(_));
        if (required != SessionGuarantee::Everything && !self.has_assumptions)
            || !members.iter().any(|member| is_some_delete(&member))
        {
            self.add_family(reason, members);
            return;
        }
        let identified = members.iter().filter(|member| !is_some_delete(member)).copied().collect();
        let is_identified_null = |member: &&Member| matches!(version(member), Version::Initial | Version::Deleted(_));
        let without_identified_nulls = members.iter().filter(|member| !is_identified_null(member)).copied().collect();
        self.add_family(reason, identified);
        self.add_family(reason, without_identified_nulls);
    }

    /// Adds the family that orders a version before every write that began after it took effect.
    fn add_real_time_writes(&mut self) {
        let nodes = self.nodes.iter().zip(0..).filter(|(node, _)| node.version != Version::Initial);
        let members = nodes.map(|(node, number)| Member {
            node: number,
            enter: self.semantics.latest(node.visible_at),
            exit: node.earliest,
        });
        let members = members.collect();
        self.add_family(EdgeReason::RealTimeWrites, members);
    }

    /// Adds a family of two for each pair of changes whose order was observed.
    fn add_confirmed_pairs(&mut self) {
        let node_of: BTreeMap<&u32, u32> = self.history.writes.iter().chain(&self.history.deletes).zip(1..).collect();
        for ((older, newer), confirmation) in confirmed_pairs(self.history, self.guarantee, self.semantics) {
            let older = Member { node: node_of[&older], enter: 0, exit: NEVER_EXITS };
            let newer = Member { node: node_of[&newer], enter: NEVER_ENTERS, exit: 1 };
            self.add_family(EdgeReason::Confirmed(confirmation), vec![older, newer]);
        }
    }

    /// Collects the reads that are definitely stale, and the reads that could have been stale.
    fn find_stale(&mut self, required: SessionGuarantee, finished: &CompletedOperations) {
        let history = self.history;
        let changes = history.writes.iter().chain(&history.deletes);
        let first_acknowledged = changes.filter_map(|change| history.operation(*change).acknowledged()).min();

        // Per session, track the first visit of each node, the start of the current run of equal
        // nodes, and the newest version.
        let mut first_visit: Vec<((ProcessId, u32), usize)> = vec![((ProcessId(0), 0), usize::MAX); self.nodes.len()];
        let mut run_start = 0;
        let mut session_newest = 0;
        let mut session_begun = 0;
        let mut previous: Option<Visit> = None;
        let mut knows_value = false;
        let mut has_used_value = false;
        let with_values = history
            .writes
            .iter()
            .chain(&history.reads)
            .map(|at| history.operation(*at))
            .filter(|it| it.value().is_some());
        let first_value = with_values.filter_map(|operation| operation.ended()).min().unwrap_or(u64::MAX);
        let mut session_seen = false;
        for at in 0..self.visits.len() {
            let visit = self.visits[at];
            if history.operation(visit.operation).ended().is_none() {
                continue;
            }
            let before = previous.replace(visit);
            let same_session = before.is_some_and(|before| before.session == visit.session);
            if !same_session {
                session_newest = 0;
                session_begun = 0;
                session_seen = false;
                knows_value = false;
                has_used_value = false;
            }
            if !same_session || before.is_some_and(|before| before.node != visit.node) {
                run_start = at;
            }

            let node = self.nodes[visit.node as usize];
            let operation = history.operation(visit.operation);
            let is_read = operation.f == Function::Read;
            let first = &mut first_visit[visit.node as usize];
            // Whether the session may validly come back to this node after it visited another one.
            let may_return = match required {
                SessionGuarantee::Reads => false,
                SessionGuarantee::OwnWrites => true,
                // The intervening node may be *some delete*, which certainly differs only from a
                // written version.
                SessionGuarantee::Everything => !matches!(node.version, Version::Written(_)),
            };
            // Whether the session came back to a version that it had left, which proves a cycle.
            let returned = !may_return && first.1 != usize::MAX && first.0 == visit.session && first.1 < run_start;
            if first.1 == usize::MAX || first.0 != visit.session {
                *first = (visit.session, at);
            }

            if is_read {
                let follows_value = knows_value || finished.has_value_before(operation.invoked);
                let finished = finished.floor(operation.invoked);
                let newest = session_newest.max(finished.map_or(0, |(begun, _)| begun));
                let seen = session_seen || finished.is_some();
                let is_stale_initial = seen && node.version == Version::Initial;
                let is_older = self.semantics.real_time_writes && self.semantics.latest(node.visible_at) < newest;
                if returned || is_stale_initial || is_older {
                    self.stale.push((visit.operation, visit.node));
                }
                if seen && first_acknowledged.is_some_and(|acknowledged| acknowledged < newest.max(session_begun)) {
                    self.possibly_stale.push(visit.operation);
                }
                if follows_value {
                    self.constrained.push(visit.operation);
                }
            }

            has_used_value |= operation.value().is_some();
            if required.binds(is_read) && (operation.value().is_some() || !is_read) {
                session_newest = session_newest.max(node.earliest);
                session_begun = session_begun.max(node.begun);
                session_seen = true;
                // A delete rules out only the values that preceded it.
                knows_value |= has_used_value || first_value < operation.invoked;
            }
        }
    }
}

/// Creates the nodes of the initial version, the writes and the deletes, in that order.
fn create_nodes(history: &KeyHistory<'_>, semantics: &Semantics) -> Vec<Node> {
    let mut nodes =
        vec![Node { version: Version::Initial, begun: 0, earliest: 0, visible_at: 0, visible_by: u32::MAX }];
    let writes = history.writes.iter().zip(history.write_visibility_times());
    nodes.extend(writes.map(|(write, (visible_at, visible_by))| Node {
        version: Version::Written(*write),
        begun: history.operation(*write).invoked,
        earliest: earliest(history, *write, semantics),
        visible_at,
        visible_by,
    }));
    nodes.extend(history.deletes.iter().map(|delete| Node {
        version: Version::Deleted(*delete),
        begun: history.operation(*delete).invoked,
        earliest: earliest(history, *delete, semantics),
        visible_at: history.operation(*delete).acknowledged().unwrap_or(u64::MAX),
        visible_by: *delete,
    }));
    nodes
}

/// Merges the members of each node into one, with the lowest `enter` and the highest `exit`.
fn merge_members(mut members: Vec<Member>) -> Vec<Member> {
    members.sort_by_cached_key(|member| u64::from(member.node));
    members.dedup_by(|later, merged_member| {
        let same = later.node == merged_member.node;
        if same {
            merged_member.enter = merged_member.enter.min(later.enter);
            merged_member.exit = merged_member.exit.max(later.exit);
        }
        same
    });
    members
}
