//! Turns episodes into a plan.
//!
//! This is an episode that restarts a node, crashes it during its recovery, and fails over to it.
//! `#` means out of service, and `~` means that the schedule waits for the system.
//!
//! ```text
//! lagging minority   ##############################
//! target                        ###  ~ trigger ####
//! other minority                                  ##############
//!                     ~ writes                      ~ writes     ~ recovery
//! ```

use std::ops::{Range, RangeInclusive};

use hearsay_core::NodeId;
use hearsay_faults::{Endpoint, Fault, PartitionShape, Step, Target, Trigger};
use hearsay_plan::campaign::Campaign;
use hearsay_plan::{Interruption, Plan, PlannedFault, Wait, make_plan};
use hearsay_workloads::{Expectation, OPERATIONS_MAX, RECOVERY, RESTARTS, stream};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt};

use super::allowed::{Allowed, JOIN};
use super::episode::{Action, Episode, Exposure, Route};

/// The time for which a killed node stays down.
const DOWN_MS: u64 = 120;
/// The time that a node gets to act on a disk error before it is restarted.
const ERROR_MS: u64 = 400;
/// The time for which clients use the damaged node's quorum after it has made progress.
const EXPOSED_MS: u64 = 250;
/// The time for which a survey observes a cluster that has recovered.
const OBSERVED_MS: u64 = 500;
/// The maximum wait for writes.
const PROGRESS_WITHIN_MS: u64 = 8_000;
/// The wait for the writes of drivers, which Hearsay cannot observe.
const DRIVER_PROGRESS_MS: u64 = 500;
/// The time that the fault phase allows for each wait, and in addition for all of them.
const ALLOWANCE_MS: (u64, u64) = (2_000, 20_000);
const PHASE_MAX_MS: u64 = 3_600_000;

/// A plan, and the episodes from which it was made.
pub(super) struct Script {
    pub(super) plan: Plan,
    pub(super) scenes: Vec<Scene>,
}

/// An episode with the indices of its faults in the plan.
pub(super) struct Scene {
    pub(super) episode: Episode,
    pub(super) faults: Range<usize>,
    /// The episode's own fault. In a survey, this is the fault of the route.
    pub(super) main: usize,
}

/// Returns whether a campaign's expectation still applies under the faults of an exploration.
pub(super) fn keeps_expectation(model: &str, expectation: Expectation) -> bool {
    expectation == Expectation::Holds && model != "availability"
}

impl Script {
    /// Plans the episodes, which `allowed` must permit, after a warm-up of at least `warmup_ms`.
    pub(super) fn new(
        campaign: &Campaign,
        allowed: &Allowed,
        episodes: &[Episode],
        warmup_ms: u64,
        seed: u64,
    ) -> Script {
        let mut campaign = campaign.clone();
        campaign.faults = None;
        campaign.limits.clear();
        // Without these expectations, an exit or a failed recovery is a problem of the run, which is also a finding.
        campaign.expect.retain(|model, expectation| {
            ![RECOVERY, RESTARTS].contains(&model.as_str()) || *expectation != Expectation::Holds
        });
        for (_, expectation) in campaign.expect.iter_mut().filter(|(model, it)| !keeps_expectation(model, **it)) {
            *expectation = Expectation::Any;
        }

        let warmup_ms = warmup_ms.max(campaign.phases.warmup_ms);
        let mut writer = Writer { allowed, now_ms: warmup_ms, faults: Vec::new(), spare: None };
        // The other episodes rely on the initial members, so a run can only end with a change of them.
        let (changes, others): (Vec<_>, Vec<_>) = episodes.iter().partition(|episode| episode.changes_members());
        let change = changes.choose(&mut stream(seed, "episode-change", 0)).copied();
        let scenes = others.into_iter().chain(change).map(|episode| writer.scene(episode)).collect();
        let waiting_ms: u64 = writer.faults.iter().map(Draft::allowance_ms).sum();
        let faults_ms = if episodes.is_empty() { 0 } else { writer.now_ms - warmup_ms + waiting_ms + ALLOWANCE_MS.1 };

        // At an extreme rate, the workload ends before the upper limit of the fault phase.
        let mut phases = campaign.phases;
        phases.warmup_ms = warmup_ms;
        phases.faults_ms = faults_ms.min(PHASE_MAX_MS);
        let load_max_ms = OPERATIONS_MAX * 1_000 / u64::from(campaign.workload.load().rate_per_s.max(1));
        if phases.load_ms() <= load_max_ms {
            campaign.phases = phases;
        }

        let mut plan = make_plan(&campaign, seed);
        plan.phases = phases;
        plan.record_events = true;
        plan.spares = writer.spare.is_some().into();
        for draft in writer.faults {
            draft.add_to(&mut plan);
        }
        if change.is_some() {
            plan.generate_operations(campaign.phases.load_ms());
        }
        plan.operations.retain(|operation| operation.at_ms < phases.load_ms());
        if plan.workload.command().is_some() {
            for wait in &mut plan.waits {
                wait.within_ms = DRIVER_PROGRESS_MS;
            }
        }
        Script { plan, scenes }
    }
}

/// A fault with the entries of a plan that refer to it.
struct Draft {
    fault: Fault,
    time_ms: Range<u64>,
    at_leader: bool,
    trigger: Option<Trigger>,
    waits: Vec<Step>,
    /// Whether the fault is injected while the previous fault runs its command or changes the members.
    is_interruption: bool,
}

impl Draft {
    fn allowance_ms(&self) -> u64 {
        self.trigger.as_ref().map_or(0, |trigger| trigger.within_ms) + self.waits.len() as u64 * ALLOWANCE_MS.0
    }

    fn add_to(self, plan: &mut Plan) {
        let id = format!("f{}", plan.faults.len() + 1);
        plan.leader_faults.extend(self.at_leader.then(|| id.clone()));
        if self.is_interruption {
            let of = format!("f{}", plan.faults.len());
            plan.interruptions.insert(id.clone(), Interruption { of, after_percent: Some(0) });
        }
        plan.triggers.extend(self.trigger.map(|trigger| (id.clone(), trigger)));
        plan.waits.extend(self.waits.into_iter().map(|step| Wait::new(id.clone(), step, PROGRESS_WITHIN_MS)));

        let Range { start, end } = self.time_ms;
        plan.faults.push(PlannedFault::new(id, start, end - start, self.fault));
    }
}

/// The parts that the nodes have in an episode.
struct Cast {
    target: NodeId,
    /// The nodes on which the episode's faults are allowed.
    eligible: Vec<NodeId>,
    /// The nodes that are out of service when the fault is injected.
    lagging: Vec<NodeId>,
    /// All other nodes. Those that are eligible come first.
    others: Vec<NodeId>,
}

/// Appends faults in order of their start times.
struct Writer<'a> {
    allowed: &'a Allowed,
    now_ms: u64,
    faults: Vec<Draft>,
    /// The node that joins.
    spare: Option<NodeId>,
}

impl Writer<'_> {
    fn scene(&mut self, episode: &Episode) -> Scene {
        let first = self.faults.len();
        let mut rng = stream(episode.seed, "episode", 0);
        let cast = self.cast(episode, &mut rng);
        let outage = if episode.exposure == Exposure::Failover { episode.action } else { None };
        let outage = outage.and_then(|action| self.allowed.outage(action));

        let lagging = self.begin(episode, &cast, outage.unwrap_or(Action::Crash));
        self.strike(episode, &cast, &mut rng);
        let main = self.faults.len() - 1;

        match (lagging, outage) {
            (Some(lagging), Some(outage)) => self.fail_over(&cast, lagging, outage),
            (Some(leader), None) => {
                self.now_ms += EXPOSED_MS;
                self.faults[leader].time_ms.end = self.now_ms;
            }
            (None, _) => {}
        }

        let last = self.faults[first..].iter_mut().max_by_key(|draft| draft.time_ms.end);
        let last = last.expect("an episode has a fault");
        last.waits.push(Step::Heal);
        self.now_ms = self.now_ms.max(last.time_ms.end);
        self.now_ms += self.allowed.gap_ms().max(if episode.action.is_none() { OBSERVED_MS } else { 0 });
        Scene { episode: episode.clone(), faults: first..self.faults.len(), main }
    }

    fn cast(&self, episode: &Episode, rng: &mut impl Rng) -> Cast {
        let eligible = self.allowed.targets(episode);
        let mut others = self.allowed.nodes.clone();
        others.shuffle(rng);
        others.sort_by_key(|node| !eligible.contains(node));

        let count = match episode.exposure {
            Exposure::Failover => self.allowed.minority(),
            _ => usize::from(episode.route == Route::Failover),
        };
        let lagging = others.split_off(others.len() - count);
        Cast { target: others.remove(0), eligible, lagging, others }
    }

    /// Starts an episode, and returns the index of the fault on the lagging nodes if it has any.
    fn begin(&mut self, episode: &Episode, cast: &Cast, outage: Action) -> Option<usize> {
        let route = episode.first_route();
        if *route == Route::RestartAll {
            // The lagging nodes stop last, so that their logs are complete and they can win an election.
            self.add(self.outage(Action::Crash, &[&cast.others[..], &[cast.target]].concat()), DOWN_MS);
        }
        if cast.lagging.is_empty() {
            return None;
        }

        let draft = self.add(self.outage(outage, &cast.lagging), 1);
        draft.at_leader = *route == Route::Failover;
        if matches!(route, Route::Steady | Route::Restart) || episode.action.is_none() {
            draft.waits.push(Step::Inject);
        }
        Some(self.faults.len() - 1)
    }

    /// Adds the faults of the episode's route and its own fault, and advances to the end of that fault.
    fn strike(&mut self, episode: &Episode, cast: &Cast, rng: &mut impl Rng) {
        let disturbed = if episode.on_peer
            && let Some(&peer) = cast.others.first()
        {
            peer
        } else {
            cast.target
        };
        let restart = Fault::Crash { nodes: vec![disturbed] };
        match &episode.route {
            Route::Steady | Route::Failover => self.now_ms += 1,
            Route::RestartAll => self.now_ms += DOWN_MS,
            Route::Restart => self.now_ms = self.add(restart, DOWN_MS).time_ms.end,
            Route::CatchUp(down_ms) => self.now_ms = self.add(restart, *down_ms).time_ms.end,
            Route::After(name) => {
                let at_leader = self.allowed.has_leader && cast.eligible == self.allowed.nodes;
                let (fault, duration_ms) = self.sample(name, disturbed, rng);
                self.add(fault, *duration_ms.end()).at_leader = at_leader;
                self.now_ms += duration_ms.end();
            }
            Route::During(name) => {
                let (command, duration_ms) = self.sample(name, disturbed, rng);
                self.add(command, DOWN_MS.max(*duration_ms.start()));
                self.now_ms += 1;
            }
            Route::Change(name) => {
                self.spare = (name == JOIN).then_some(NodeId(self.allowed.nodes.len() as u16 + 1));
                let change = self.spare.map_or(Fault::Retire { node: disturbed }, |node| Fault::Join { node });
                self.add(change, self.allowed.change_ms(name));
                self.now_ms += 1;
            }
            Route::Aftermath(earlier) => self.strike(earlier, cast, rng),
        }
        let Some(action) = episode.action else { return };

        let mut watched = cast.eligible.clone();
        watched.retain(|node| match episode.route {
            _ if episode.aim.as_ref().is_some_and(|aim| aim.watches_one_node) => *node == cast.target,
            Route::Steady | Route::RestartAll | Route::Failover => !cast.lagging.contains(node),
            Route::Change(_) if self.spare.is_some() => true,
            _ => (*node != disturbed) == episode.on_peer,
        });

        let (mut fault, duration_ms) = self.sample(action.name(), cast.target, &mut stream(episode.seed, "episode", 1));
        if episode.exposure == Exposure::AllNodes {
            fault.set_processes(&self.allowed.nodes);
        }
        let duration_ms = match action {
            _ if action.kills() && !episode.is_long => DOWN_MS,
            _ if action.is_error() && !episode.is_long => ERROR_MS,
            _ => rng.random_range(duration_ms),
        };

        let trigger = episode.aim.clone().map(|aim| Trigger::new(aim.event, watched, aim.occurrence, aim.within_ms));
        let draft = self.add(fault, duration_ms);
        draft.trigger = trigger;
        draft.is_interruption = matches!(episode.route, Route::During(_) | Route::Change(_));
        self.now_ms += duration_ms;
    }

    /// Replaces the lagging minority by another minority, just before the damaged node returns.
    fn fail_over(&mut self, cast: &Cast, lagging: usize, outage: Action) {
        self.faults.last_mut().expect("the damaged node has a fault").waits.push(Step::Heal);
        self.faults[lagging].time_ms.end = self.now_ms - 1;

        // If both minorities may be down together, the lagging nodes have no chance to catch up.
        let may_overlap = outage == Action::Crash && self.allowed.down_max() == self.allowed.nodes.len();
        self.now_ms -= 1 + u64::from(may_overlap);
        self.now_ms = self.add(self.outage(outage, &cast.others[..cast.lagging.len()]), EXPOSED_MS).time_ms.end;
    }

    fn add(&mut self, fault: Fault, duration_ms: u64) -> &mut Draft {
        let time_ms = self.now_ms..self.now_ms + duration_ms;
        self.faults.push(Draft {
            fault,
            time_ms,
            at_leader: false,
            trigger: None,
            waits: Vec::new(),
            is_interruption: false,
        });
        self.faults.last_mut().expect("a fault was just added")
    }

    /// Returns the campaign's fault `name` on one node, and the range of its duration.
    fn sample(&self, name: &str, node: NodeId, rng: &mut impl Rng) -> (Fault, RangeInclusive<u64>) {
        let entry = self.allowed.entry(name, node).expect("the episode is permitted");
        let mut fault = entry.variant.draw(self.allowed.nodes.len() as u16, rng);
        match fault {
            Fault::Partition { .. } => fault = self.outage(Action::Partition, &[node]),
            Fault::LostReplies { ref mut pairs, .. } | Fault::ConnectionReset { ref mut pairs, .. } => {
                let others =
                    |nodes: &[NodeId]| nodes.iter().filter(|it| **it != node).map(|it| Endpoint::Node(*it)).collect();
                let callers: Vec<Endpoint> = match &entry.kind.callers {
                    None => vec![Endpoint::Clients],
                    Some(Target::Nodes(nodes)) => others(nodes),
                    Some(_) => others(&self.allowed.nodes),
                };
                *pairs = callers.into_iter().map(|caller| (Endpoint::Node(node), caller)).collect();
            }
            _ => fault.set_processes(&[node]),
        }
        (fault, entry.kind.duration.min_ms..=entry.kind.duration.max_ms)
    }

    /// Returns a crash of the nodes, or a partition between them and all others.
    fn outage(&self, action: Action, nodes: &[NodeId]) -> Fault {
        let (inside, outside): (Vec<NodeId>, Vec<NodeId>) =
            self.allowed.nodes.iter().chain(&self.spare).partition(|it| nodes.contains(it));
        if action == Action::Crash {
            return Fault::Crash { nodes: inside };
        }

        let pairs = inside.iter().flat_map(|&one| outside.iter().flat_map(move |&other| [(one, other), (other, one)]));
        Fault::Partition {
            blocked: pairs.map(|(from, to)| (Endpoint::Node(from), Endpoint::Node(to))).collect(),
            shape: if nodes.len() == 1 { PartitionShape::IsolateOne } else { PartitionShape::RandomHalves },
        }
    }
}
