//! Moves the operations of a zone that is down to the nearest zone that is up, like a load balancer.
//!
//! The zone of an operation is the zone of its planned node. A zone is *down* if faults have stopped or paused
//! all of its servers, or have separated them from the clients. Failover follows the faults as they happen,
//! because a fault can be late or aim at a leader. It ignores responses, because a failed operation of a
//! third-party system need not indicate an outage.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use hearsay_core::NodeId;
use hearsay_faults::{ActiveFaults, Endpoint};
use hearsay_plan::{Plan, PlannedOperation, Zone, Zones};
use hearsay_support::{NS_PER_MS, counted};

/// The routes of the clients of one run. Clones share their state. Times are in nanoseconds since the start
/// of the run.
#[derive(Clone, Debug)]
pub struct Failover(Arc<Mutex<Routes>>);

#[derive(Debug)]
struct Routes {
    /// The zones, with only the nodes that serve clients.
    zones: Zones,
    delay_ns: u64,
    health: Vec<Health>,
    /// The number of operations that have moved from one zone to another.
    moved: BTreeMap<(usize, usize), u64>,
}

/// The state of one zone. Clients miss an outage or a recovery that ends before they notice it.
#[derive(Debug)]
struct Health {
    /// The servers that clients can use.
    usable: Vec<NodeId>,
    /// The time at which clients notice that the zone has gone down or come back.
    noticed_at: u64,
    /// Whether clients avoid the zone until then.
    was_avoided: bool,
}

impl Health {
    fn is_avoided(&self, now: u64) -> bool {
        if now < self.noticed_at { self.was_avoided } else { self.usable.is_empty() }
    }
}

impl Failover {
    /// Returns the routes of a plan whose clients can fail over.
    pub fn from_plan(plan: &Plan) -> Option<Failover> {
        let delay_ns = plan.zones.failover_ms?.saturating_mul(NS_PER_MS);
        let mut zones = plan.zones.clone();
        for zone in &mut zones.list {
            zone.nodes.retain(|node| plan.serves_clients(*node));
        }
        let health = |zone: &Zone| Health { usable: zone.nodes.clone(), noticed_at: 0, was_avoided: false };
        let health = zones.list.iter().map(health).collect();
        Some(Failover(Arc::new(Mutex::new(Routes { zones, delay_ns, health, moved: BTreeMap::new() }))))
    }

    /// Records the faults that are active from `now` on.
    pub(crate) fn update(&self, now: u64, active: &ActiveFaults) {
        let Routes { zones, delay_ns, health, .. } = &mut *self.routes();
        let is_usable =
            |node: &NodeId| !active.absent.contains(node) && !active.cuts(Endpoint::Clients, Endpoint::Node(*node));
        for (zone, health) in zones.list.iter().zip(health) {
            let usable: Vec<NodeId> = zone.nodes.iter().copied().filter(is_usable).collect();
            if usable.is_empty() != health.usable.is_empty() {
                health.was_avoided = health.is_avoided(now);
                health.noticed_at = now.saturating_add(*delay_ns);
            }
            health.usable = usable;
        }
    }

    /// Describes the operations that have moved, for the report.
    pub(crate) fn note(&self) -> String {
        let Routes { zones, moved, .. } = &*self.routes();
        if moved.is_empty() {
            return "weaker evidence: no client failed over; a zone with clients must be down for longer than \
                    `failover` and `client_timeout`, while another zone can serve them"
                .to_owned();
        }
        let describe = |(&(from, to), &count): (&(usize, usize), &u64)| {
            format!("{} from {} to {}", counted(count, "operation"), zones.list[from].name, zones.list[to].name)
        };
        format!("failover moved {}", Vec::from_iter(moved.iter().map(describe)).join(", "))
    }

    /// Moves an operation to another zone if its own zone is down. Returns the extra latency of its request
    /// and of its response.
    pub(super) fn reroute(&self, now: u64, operation: &mut PlannedOperation) -> Option<[u64; 2]> {
        let Routes { zones, health, moved, .. } = &mut *self.routes();
        let planned = operation.node;
        let home = zones.index_of(planned).filter(|home| health[*home].is_avoided(now))?;
        let others =
            (0..health.len()).filter(|zone| !health[*zone].is_avoided(now) && !health[*zone].usable.is_empty());
        let nearest = others.min_by_key(|zone| zones.list[home].latency_ms[*zone])?;
        let servers = &health[nearest].usable;

        // A sticky client always has the same planned node, so it also sticks to one node here.
        let node = servers[zones.list[home].nodes.binary_search(&planned).ok()? % servers.len()];
        operation.node = node;
        *moved.entry((home, nearest)).or_default() += 1;
        Some([zones.latency_ms(planned, node), zones.latency_ms(node, planned)].map(|ms| ms * NS_PER_MS))
    }

    fn routes(&self) -> MutexGuard<'_, Routes> {
        self.0.lock().expect("the lock is not poisoned")
    }
}
