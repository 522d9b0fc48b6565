//! Replicas that agree when the workload ends, and then go back to an old value from time to time.

use hearsay_checkers::{Case, Judgement, dsl};
use hearsay_core::{ClientRequest, ClientResponse, Key, LocalEntry, NodeId, StatusReport, WallTime};
use hearsay_plan::campaign;
use hearsay_plan::internal::make_plan;

use super::toy::Toy;
use super::{CRASH, MILLISECOND};
use crate::client::encode_value;
use crate::gossip::{Item, Reply, run_verdicts};

const LOAD_MS: u64 = 22_000;
const PERIOD_MS: u64 = 4_000;

/// The replicas of one key.
#[derive(Default)]
pub(super) struct Replicas {
    /// The number of times that the replicas relapse, each for the last 500 ms of a period.
    relapses: u64,
    /// The number of nodes that relapse.
    nodes: u16,
    /// Whether the nodes answer like Hearsay's own after the workload.
    are_own: bool,
}

impl Replicas {
    fn value(&self, node: NodeId, now: u64) -> u8 {
        let idle_ms = (now / MILLISECOND).saturating_sub(LOAD_MS);
        let is_old =
            node.0 <= self.nodes && idle_ms / PERIOD_MS < self.relapses && idle_ms % PERIOD_MS >= PERIOD_MS - 500;
        if is_old { 1 } else { 2 }
    }

    pub(super) fn can_be_scanned(&self, now: u64) -> bool {
        self.are_own && now >= LOAD_MS * MILLISECOND
    }

    pub(super) fn poll(&self, node: NodeId, now: u64) -> Reply {
        Reply::Items(vec![Item::Value("k0".to_owned(), self.value(node, now).into())])
    }

    pub(super) fn answer(&self, node: NodeId, now: u64, request: &ClientRequest) -> Result<ClientResponse, String> {
        let (value, wall) = (self.value(node, now), WallTime(0));
        match request {
            _ if !self.can_be_scanned(now) => Err("it tells nothing".to_owned()),
            ClientRequest::LocalScan { .. } => {
                let entry =
                    LocalEntry { key: Key(b"k0".to_vec()), stamp: wall, value: Some(encode_value(value.into())) };
                Ok(ClientResponse::Entries { entries: vec![entry], more: false })
            }
            _ => {
                let (incarnation, catching_up_from, peers, keys, merkle_roots, counters, overlay) = Default::default();
                let (ready, state_digest) = (true, [value; 32]);
                Ok(ClientResponse::Status(StatusReport {
                    node,
                    incarnation,
                    wall,
                    ready,
                    catching_up_from,
                    peers,
                    keys,
                    state_digest,
                    merkle_roots,
                    counters,
                    overlay,
                }))
            }
        }
    }
}

/// Returns a history that allows both values.
pub(super) fn case() -> Case {
    dsl::case("p1 w k0=1 [0..10]\np2 w k0=2 [0..10]").unwrap()
}

fn converges(replicas: Replicas) -> bool {
    let system = if replicas.are_own { "cluster: {nodes: 3}" } else { "subject: couchdb" };
    let text = format!(
        "campaign: toy\n{system}\nphases: {{warmup: 1s, faults: 20s, healed: 1s, converge_within: 10s}}\n\
         workload: {{register: {{keys: 1, clients: 1, rate: 1}}}}\nfaults: {{between: 1s, kinds: [{CRASH}]}}\n\
         expect: {{convergence: holds}}"
    );
    let plan = make_plan(&campaign::internal::parse("toy", &text).unwrap_or_else(|errors| panic!("{errors}")), 1);
    let toy = Toy { replicas, ..Toy::default() };
    match toy.run(&plan).final_state {
        Some(state) => state.converged_after.is_some(),
        None => {
            let semantics = crate::semantics::derive_semantics(&plan, &case(), &Default::default());
            let verdicts = run_verdicts(&plan, &case(), &toy.observations.take(), &Default::default(), &semantics);
            verdicts[0].judgement == Judgement::Holds
        }
    }
}

#[test]
fn replicas_may_relapse_only_before_the_deadline() {
    for (are_own, nodes) in [(false, 1), (false, 3), (true, 1), (true, 3)] {
        let results = [0, 2, u64::MAX].map(|relapses| converges(Replicas { relapses, nodes, are_own }));
        assert_eq!(results, [true, true, false], "own nodes: {are_own}, relapsing nodes: {nodes}");
    }
}
