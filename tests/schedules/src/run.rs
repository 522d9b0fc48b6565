//! Executes one case: starts a cluster, follows the script, lets the cluster recover, and checks it.

use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

use hearsay_core::ring::topology::Phase;
use hearsay_core::{NodeId, Planted, Replica, Time};
use hearsay_plan::promises::Scenario;

use crate::check::{Failure, KeyCheck, PastStates, guaranteed, replicas_of, stored_state};
use crate::history::{Change, History};
use crate::operator::{Operator, is_ring_stable};
use crate::random::Random;
use crate::scheduler::Hold;
use crate::script::{self, Action};
use crate::setup::Setup;
use crate::world::World;

/// The limit of a recovery in ticks. The ticks grow to [`TICK_MS_MAX`], which allows about 11 hours.
const RECOVERY_TICKS: u64 = 10_000;
/// The limit of a recovery in steps, which ends an endless exchange of messages.
const RECOVERY_STEPS: u64 = 200_000;
/// The longest tick. It is shorter than the time for which anti-entropy waits for an answer.
const TICK_MS_MAX: u64 = 4_000;
/// The number of consecutive ticks for which a cluster must look recovered.
const QUIET_TICKS: u64 = 4;

/// A cluster with a script.
#[derive(Clone)]
pub(crate) struct Case {
    pub(crate) setup: Setup,
    pub(crate) script: Vec<Action>,
    /// Determines the priorities and the nodes' random choices.
    pub(crate) seed: u64,
    pub(crate) planted: Planted,
}

impl Case {
    pub(crate) fn generate(seed: u64, planted: Planted) -> Case {
        let mut random = Random::new(seed);
        let setup = Setup::generate(&mut random);
        let script = script::generate(&mut random, setup.scenario.configuration.nodes);
        Case { setup, script, seed: random.number(), planted }
    }

    /// Runs the case. If it `is_traced`, every event is printed.
    pub(crate) fn run(&self, is_traced: bool) -> Result<(), Failure> {
        let run = Run {
            setup: &self.setup,
            world: World::new(self.setup.cluster.clone(), self.planted, self.seed, is_traced),
            operator: Operator::new(self.setup.scenario.clone()),
            history: History::default(),
            past: PastStates::default(),
        };
        catch_unwind(AssertUnwindSafe(|| run.execute(&self.script))).unwrap_or(Err(Failure::Panic))
    }

    /// Removes actions for as long as the case fails in the same way.
    pub(crate) fn shrink(&mut self, failure: &Failure) {
        let halves = std::iter::successors(Some(self.script.len()), |size| (*size > 1).then_some(size / 2));
        for size in halves.chain([1, 1]).filter(|size| *size > 0) {
            for start in (0..self.script.len()).step_by(size).rev() {
                let mut smaller = self.clone();
                smaller.script.drain(start..self.script.len().min(start + size));
                if smaller.run(false).is_err_and(|other| other.resembles(failure)) {
                    *self = smaller;
                }
            }
        }
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.setup)?;
        self.script.iter().try_for_each(|action| writeln!(f, "  {action:?}"))
    }
}

struct Run<'a> {
    setup: &'a Setup,
    world: World,
    operator: Operator,
    history: History,
    past: PastStates,
}

impl Run<'_> {
    fn execute(mut self, script: &[Action]) -> Result<(), Failure> {
        for _ in &self.setup.cluster.config().members {
            self.world.add(None);
        }
        self.recover(1)?;
        for node in self.world.nodes() {
            self.operator.back_up(&mut self.world, node);
        }

        for &action in script {
            self.world.trace(format_args!("# {action:?}"));
            self.apply(action);
            self.operator.observe(&mut self.world);
            if matches!(action, Action::Steps(_) | Action::Wait { .. }) {
                self.check_copies()?;
            }
        }

        self.world.trace(format_args!("# all faults end"));
        self.world.release(|_| true);
        for node in self.world.nodes() {
            self.world.machine(node).clock_offset_ms = 0;
        }
        let recovery = self.recover(QUIET_TICKS);
        self.check(recovery)
    }

    fn apply(&mut self, action: Action) {
        let Run { setup, world, operator, history, .. } = self;
        match action {
            Action::Steps(steps) => world.run(steps),
            Action::Wait { ms, ticks } => world.wait(ms, ticks),
            Action::Write { node, key, replaces } => {
                history.write(world, setup, node, key, if replaces { Change::Replace } else { Change::Add });
            }
            Action::Delete { node, key } => history.write(world, setup, node, key, Change::Delete),
            Action::Read { node, key } => history.read(world, setup, node, Some(key)),
            Action::Scan(node) => history.read(world, setup, node, None),
            Action::Hold { label, hold } => world.scheduler.hold(label, hold),
            Action::Preempt { label } => {
                if let Some(task) = world.next_task() {
                    world.trace(format_args!("the scheduler holds {task:?}"));
                    world.scheduler.hold(label, Hold::Task(task));
                }
            }
            Action::Cut { label, sides } => world.cut(label, sides),
            Action::Release { label } => world.release(|other| other == label),
            Action::Crash { node, .. } | Action::SetClock { node, .. } if !world.exists(node) => {}
            Action::Crash { node, kept } => world.crash(node, kept),
            Action::SetClock { node, offset_ms } => {
                world.machine(node).clock_offset_ms = offset_ms;
                operator.scenario.skew_ms = operator.scenario.skew_ms.max(2 * offset_ms.unsigned_abs());
            }
            Action::Start(node) => operator.start(world, node),
            Action::Wipe(node) => operator.wipe(world, node),
            Action::BackUp(node) => operator.back_up(world, node),
            Action::Restore(node) => operator.restore(world, node),
            Action::Join => operator.join(world),
            Action::Leave(node) => operator.leave(world, node),
            Action::Replace(node) => operator.replace(world, node),
            Action::Remove { node, via } => operator.remove(world, node, via),
        }
    }

    /// Returns the settings and the faults so far.
    fn scenario(&self) -> Scenario {
        let mut scenario = self.operator.scenario.clone();
        scenario.configuration.outage_ms = self.world.time.since_ms(Time(0));
        scenario.deletes = self.history.writes.iter().any(|write| write.is_delete || !write.replaces.is_empty());
        scenario
    }

    fn key_checks<'a>(&'a self, guaranteed: &'a [&'static str]) -> impl Iterator<Item = KeyCheck<'a>> {
        let Run { setup, world, history, .. } = self;
        let conflict = setup.cluster.config().conflict;
        history.keys().map(move |key| KeyCheck { world, history, conflict, guaranteed, key })
    }

    /// Checks the loss and the restore of each disk at a moment when the operator may lose one. A script would rarely choose
    /// the right disk at the right moment.
    fn check_copies(&mut self) -> Result<(), Failure> {
        for key in self.history.keys() {
            self.past.record(&self.world, key);
        }
        if self.operator.is_recovering() || !self.operator.are_all_running(&mut self.world) {
            return Ok(());
        }
        let mut scenario = self.scenario();
        scenario.configuration.lost_disks = true;
        self.key_checks(&guaranteed(&scenario)).try_for_each(|check| check.check_copies())?;
        if !is_ring_stable(&mut self.world) {
            return Ok(());
        }
        scenario.backup_age_ms = 1;
        self.key_checks(&guaranteed(&scenario)).try_for_each(|check| check.check_backups(&self.past))
    }

    /// Runs the cluster until it has looked recovered for `quiet_ticks`.
    fn recover(&mut self, quiet_ticks: u64) -> Result<(), Failure> {
        let must_converge = guaranteed(&self.scenario()).contains(&"convergence");
        let last_step = self.world.steps + RECOVERY_STEPS;
        let mut quiet = 0;
        let mut obstacle = String::new();
        // Without anti-entropy, some recoveries never end.
        for tick in 1..=if must_converge { RECOVERY_TICKS } else { RECOVERY_TICKS / 100 } {
            for node in self.world.nodes() {
                self.operator.start(&mut self.world, node);
            }
            self.world.wait(TICK_MS_MAX.min(200 * tick), 1);
            self.operator.finish_eviction(&mut self.world);
            self.operator.observe(&mut self.world);
            quiet += 1;
            if let Some(found) = self.obstacle(must_converge) {
                obstacle = found;
                quiet = 0;
            } else if quiet == quiet_ticks {
                return Ok(());
            }
            if quiet == 0 && self.world.steps > last_step {
                break;
            }
        }
        Err(Failure::Stalled(obstacle))
    }

    /// Describes a part of the cluster that has not recovered.
    fn obstacle(&self, must_converge: bool) -> Option<String> {
        if let Some(found) = self.world.running().find_map(|(node, replica)| self.obstacle_at(node, replica)) {
            return Some(found);
        }
        if self.operator.is_recovering() {
            return Some("a lost disk is not repaired".to_owned());
        }
        let differs = |key: &usize| {
            let merged = stored_state(replicas_of(&self.world, *key), *key);
            replicas_of(&self.world, *key).any(|replica| stored_state([replica].into_iter(), *key) != merged)
        };
        if !must_converge {
            return None;
        }
        self.history.keys().find(differs).map(|key| format!("the replicas of k{key} differ"))
    }

    fn obstacle_at(&self, node: NodeId, replica: &Replica) -> Option<String> {
        let topology = replica.topology();
        let phase = topology.phase(node)?;
        let state = if self.world.running().any(|(_, other)| other.topology().view() != topology.view()) {
            "in another view than a peer"
        } else if !replica.brief_status().ready {
            "not ready"
        } else if replica.has_hints() {
            "holding hints"
        } else if phase != Phase::Normal && !replica.must_stay() {
            phase.name()
        } else {
            return None;
        };
        Some(format!("{node} is {state}"))
    }

    fn check(&self, recovery: Result<(), Failure>) -> Result<(), Failure> {
        let config = self.setup.cluster.config();
        let guaranteed = &guaranteed(&self.scenario());
        for check in self.key_checks(guaranteed) {
            check.check_reads()?;
            if recovery.is_ok() {
                check.check_stores()?;
            }
        }

        let any_key = crate::history::key_name(0);
        let copies = self.world.running().map(|(_, replica)| replica.owners(&any_key).len()).min().unwrap_or(0);
        if copies < config.replication.into() {
            return Err(Failure::SmallRing(copies));
        }
        if guaranteed.contains(&"convergence") { recovery } else { Ok(()) }
    }
}
