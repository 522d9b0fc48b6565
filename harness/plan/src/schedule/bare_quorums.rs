//! Keeps the cluster at a bare quorum, so that the other replicas cannot hide what one node loses.
//!
//! In each round, one minority is down and misses the writes. One of the other nodes, the *witness*, then suffers a fault.
//! That minority returns as another one crashes, so the next round must find those writes on the witness. `#` means that
//! the nodes are down.
//!
//! ```text
//!        round 1     round 2     round 3
//! n1  ############          ##          #############
//! n2            ##          #############
//! n3             #############          ##
//! ```
//!
//! The rounds fill the start of the fault phase, which the other faults leave free.

use hearsay_core::NodeId;
use hearsay_faults::kind::FAULT_MIN_MS;
use hearsay_faults::{ANY_PATH, Event, FaultName, FileOperation, Operation, Size, Trigger, Variant};
use hearsay_workloads::stream;
use rand::seq::SliceRandom;
use rand::{Rng, RngExt};

use crate::bounds::{BARE_QUORUM_ROUND_MS, BARE_QUORUM_SERVICE_MS};
use crate::campaign::{Campaign, FAULTS_MAX, FaultSchedule};
use crate::subject::Purpose;
use crate::targets::can_restart_one;
use crate::{Fault, Interruption, Plan, PlannedFault, Subject};

/// The time for which the witness is down. The remaining nodes meanwhile get writes that cannot reach a quorum.
const DOWN_MS: u64 = 200;
/// The time for which the disk of the witness fails. The node needs some of it to notice the error.
const DISK_ERROR_MS: u64 = 600;
/// The delay of each sync during a command. It gives writes the time to meet the command in the middle of its work.
const SYNC_MS: u64 = 150;
/// The time for which a power cut first blocks the syncs. It gives reads the time to find a write that is not durable.
const HOLD_MS: u64 = 300;
/// The longest waits for a disk operation under load, during a recovery, and during a command.
const LOAD_WITHIN_MS: u64 = 700;
const RECOVERY_WITHIN_MS: u64 = 1_000;
const COMMAND_WITHIN_MS: u64 = 5_000;
/// The largest number of faults in a round.
const ROUND_FAULTS_MAX: usize = 4;

/// The event of a round, which is mostly the moment at which the witness restarts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Moment {
    /// The witness keeps running, and is alone for a short time.
    Never,
    AnyTime,
    AtDiskOperation,
    /// The witness restarts, and a second fault hits its recovery.
    DuringRecovery,
    AfterCommand,
    DuringCommand,
    /// The minority returns early, and the witness only runs a command. Some commands need all nodes.
    WithAllNodes,
    /// The minority returns early, and the witness loses its disk.
    Wipe,
}

/// Returns each of its items once, in a random order, and then begins again. A short run thus tries as many as it can.
struct Deck<T> {
    items: Vec<T>,
    dealt: usize,
}

impl<T: Clone> Deck<T> {
    fn new(items: impl IntoIterator<Item = T>) -> Deck<T> {
        Deck { items: Vec::from_iter(items), dealt: 0 }
    }

    fn deal(&mut self, rng: &mut impl Rng) -> Option<T> {
        let position = self.dealt.checked_rem(self.items.len())?;
        if position == 0 {
            self.items.shuffle(rng);
        }
        self.dealt += 1;
        Some(self.items[position].clone())
    }
}

/// The roles of the nodes in one round.
struct Round {
    id: String,
    from_ms: u64,
    /// The nodes that take the writes, including the witness.
    running: Vec<NodeId>,
    witness: NodeId,
    /// The minority that is down in the next round.
    leaving: Vec<NodeId>,
}

impl Round {
    fn until_ms(&self) -> u64 {
        self.from_ms + BARE_QUORUM_ROUND_MS
    }

    fn part(&self, name: &str) -> String {
        format!("{}-{name}", self.id)
    }
}

/// Adds the faults of the rounds to a plan.
struct Rounds<'a, R> {
    plan: &'a mut Plan,
    rng: R,
    moments: Deck<Moment>,
    restarts: Deck<Variant>,
    /// The restarts that can happen at a disk operation.
    sudden_restarts: Deck<Variant>,
    commands: Deck<FaultName>,
    crash_events: Deck<Event>,
    has_slow_disks: bool,
}

/// Adds the rounds that the campaign asks for.
pub(crate) fn add_bare_quorums(plan: &mut Plan, campaign: &Campaign) {
    let Some(schedule) = &campaign.faults else { return };
    let Some(subject) = &campaign.subject else { return };
    let room = (FAULTS_MAX - plan.faults.len()) / ROUND_FAULTS_MAX;
    let count = u64::from(schedule.bare_quorums).min(room.saturating_sub(2) as u64);
    let mut members = plan.cluster.members.clone();
    let minority = (members.len() - 1) / 2;
    if count == 0 || minority == 0 {
        return;
    }

    let has_wipe = subject.survives_wipe_before_repair() && free_variants(schedule).any(|it| it == Variant::Wipe);
    let mut from_ms = plan.phases.faults_from_ms();
    let mut rounds = Rounds::new(plan, schedule, subject);
    members.shuffle(&mut rounds.rng);
    let mut away = PlannedFault::new("q0-away".to_owned(), from_ms, 0, crash(&members[..minority]));
    for number in 1..=count {
        let mut running = Vec::from_iter(members.iter().copied().filter(|it| !away.fault.processes().contains(it)));
        running.shuffle(&mut rounds.rng);
        let witness = running[0];
        let leaving = running[1..=minority].to_vec();
        running.sort();
        let round = Round { id: format!("q{number}"), from_ms, running, witness, leaving };

        // A refill may need all nodes, so no round can follow a wipe.
        let moment =
            if has_wipe && number == count { Some(Moment::Wipe) } else { rounds.moments.deal(&mut rounds.rng) };
        let moment = moment.expect("every campaign has some moments");
        let is_early = matches!(moment, Moment::Wipe | Moment::WithAllNodes);
        let returns_ms = if is_early { from_ms + BARE_QUORUM_SERVICE_MS } else { round.until_ms() };
        rounds.add(away.id, away.at_ms, returns_ms, away.fault);
        let leaves_ms = match moment {
            Moment::Never => round.until_ms() - DOWN_MS,
            Moment::Wipe => rounds.add_wipe(&round, returns_ms),
            Moment::WithAllNodes => rounds.add_command(&round, &[witness], returns_ms + FAULT_MIN_MS) + FAULT_MIN_MS,
            _ => rounds.add_restart(&round, moment),
        };
        away = PlannedFault::new(round.part("away"), leaves_ms, 0, crash(&round.leaving));
        from_ms = round.until_ms();
    }
    rounds.add(away.id, away.at_ms, from_ms + BARE_QUORUM_ROUND_MS, away.fault);
    plan.faults.sort_by_key(|planned| planned.at_ms);
}

impl<'a> Rounds<'a, ()> {
    fn new(plan: &'a mut Plan, schedule: &FaultSchedule, subject: &Subject) -> Rounds<'a, impl Rng + use<>> {
        let nodes = plan.cluster.members.len() as u16;
        let mut restarts = Vec::new();
        let mut commands = Vec::new();
        for variant in free_variants(schedule) {
            if let Variant::Custom(name, _) = variant {
                // A repair would wait for the nodes that are down.
                if subject.purpose_of(name.as_str()) == Purpose::Maintenance && !commands.contains(&name) {
                    commands.push(name);
                }
            } else if can_restart_one(variant, nodes) && !restarts.contains(&variant) {
                restarts.push(variant);
            }
        }

        let mut moments = vec![Moment::Never, Moment::AnyTime];
        moments.extend([Moment::AtDiskOperation, Moment::AtDiskOperation, Moment::DuringRecovery]);
        if !commands.is_empty() {
            moments.extend([Moment::AfterCommand, Moment::DuringCommand, Moment::WithAllNodes].repeat(2));
        }
        if !subject.allows_interruptions() {
            moments.retain(|moment| *moment != Moment::DuringCommand);
        }
        Rounds {
            rng: stream(plan.seed, "bare-quorums", 0),
            plan,
            moments: Deck::new(moments),
            sudden_restarts: Deck::new(restarts.iter().copied().filter(|it| !matches!(it, Variant::Leave(..)))),
            restarts: Deck::new(restarts),
            commands: Deck::new(commands),
            crash_events: Deck::new(crash_events()),
            has_slow_disks: free_variants(schedule).any(|it| matches!(it, Variant::SlowDisk(..))),
        }
    }
}

impl<R: Rng> Rounds<'_, R> {
    /// Adds the faults of the witness. Returns the time at which the next minority crashes.
    fn add_restart(&mut self, round: &Round, moment: Moment) -> u64 {
        let until_ms = round.until_ms();
        let is_triggered = !matches!(moment, Moment::AnyTime | Moment::AfterCommand);
        let deck = if is_triggered { &mut self.sudden_restarts } else { &mut self.restarts };
        let variant = deck.deal(&mut self.rng).unwrap_or(Variant::Crash(Size::Count(1)));
        let mut fault = self.draw(variant, &[round.witness]);
        if let Fault::PowerCut { hold_ms, .. } = &mut fault {
            *hold_ms = HOLD_MS;
        }
        let is_disk_error = matches!(fault, Fault::FailingDisk { .. } | Fault::FullDisk { .. });
        let at_ms = until_ms - if is_disk_error { DISK_ERROR_MS } else { DOWN_MS };

        let mut leaves_ms = until_ms - 1;
        match moment {
            Moment::AtDiskOperation => self.add_trigger(round, &fault, LOAD_WITHIN_MS),
            Moment::DuringRecovery => {
                self.add(round.part("first"), at_ms - DOWN_MS, at_ms, crash(&[round.witness]));
                self.add_trigger(round, &fault, RECOVERY_WITHIN_MS);
                leaves_ms = at_ms - 1;
            }
            Moment::AfterCommand => {
                let command_ms = at_ms - 2 * FAULT_MIN_MS;
                if self.has_slow_disks {
                    let slow = Fault::SlowDisk { nodes: round.running.clone(), sync_ms: SYNC_MS };
                    self.add(round.part("slow"), command_ms - FAULT_MIN_MS, at_ms - 1, slow);
                }
                self.add_command(round, &round.running, command_ms);
            }
            Moment::DuringCommand => {
                // The witness restarts before the command has returned, so its peers must already be gone.
                leaves_ms = at_ms - 2;
                self.add_command(round, &[round.witness], at_ms - 1);
                let interruption = Interruption { of: round.part("command"), after_percent: Some(0) };
                self.plan.interruptions.insert(round.id.clone(), interruption);
                self.add_trigger(round, &fault, COMMAND_WITHIN_MS);
            }
            _ => {}
        }
        self.add(round.id.clone(), at_ms, until_ms, fault);
        leaves_ms
    }

    /// Wipes the witness right after the minority has returned at `returns_ms`, and may interrupt its refill. Returns the
    /// time at which the next minority crashes.
    fn add_wipe(&mut self, round: &Round, returns_ms: u64) -> u64 {
        let at_ms = returns_ms + FAULT_MIN_MS;
        let mut until_ms = at_ms + FAULT_MIN_MS;
        let wipe = self.draw(Variant::Wipe, &[round.witness]);
        self.add(round.id.clone(), at_ms, until_ms, wipe);
        if self.rng.random_ratio(2, 3) {
            let nodes = if self.rng.random() { round.leaving.clone() } else { vec![round.witness] };
            let from_ms = until_ms + self.rng.random_range(10..FAULT_MIN_MS);
            until_ms = from_ms + 2 * DOWN_MS;
            self.add(round.part("during"), from_ms, until_ms, crash(&nodes));
        }
        until_ms + FAULT_MIN_MS
    }

    /// Adds a maintenance command, and returns its planned end.
    fn add_command(&mut self, round: &Round, nodes: &[NodeId], at_ms: u64) -> u64 {
        let name = self.commands.deal(&mut self.rng).expect("this moment needs a command");
        let command = self.draw(Variant::Custom(name, Size::Count(1)), nodes);
        self.add(round.part("command"), at_ms, at_ms + FAULT_MIN_MS, command);
        at_ms + FAULT_MIN_MS
    }

    /// Makes the fault of the witness wait for a disk operation at which its kind does the most harm.
    fn add_trigger(&mut self, round: &Round, fault: &Fault, within_ms: u64) {
        let of_new_file = self.rng.random_ratio(2, 3);
        let event = match fault {
            Fault::FullDisk { .. } => {
                Event::Before(any_file(Operation::Write, of_new_file.then_some(Operation::Create)))
            }
            Fault::FailingDisk { .. } => Event::Before(any_file(Operation::Sync, Some(Operation::Write))),
            _ => self.crash_events.deal(&mut self.rng).expect("there are some events"),
        };
        let trigger = Trigger { is_optional: true, ..Trigger::new(event, vec![round.witness], 1, within_ms) };
        self.plan.triggers.insert(round.id.clone(), trigger);
    }

    fn draw(&mut self, variant: Variant, nodes: &[NodeId]) -> Fault {
        let mut fault = variant.draw(self.plan.cluster.members.len() as u16, &mut self.rng);
        fault.set_processes(nodes);
        fault
    }

    fn add(&mut self, id: String, at_ms: u64, until_ms: u64, fault: Fault) {
        self.plan.bare_quorums.insert(id.clone());
        self.plan.faults.push(PlannedFault::new(id, at_ms, until_ms - at_ms, fault));
    }
}

/// Returns the variants of the kinds that may hit any node.
fn free_variants(schedule: &FaultSchedule) -> impl Iterator<Item = Variant> {
    schedule.kinds.iter().filter(|kind| kind.target.is_none()).flat_map(|kind| kind.variants.iter().copied())
}

/// Returns the moments at which a program has done only a part of replacing, removing or extending a file.
fn crash_events() -> [Event; 7] {
    [
        Event::Before(any_file(Operation::Rename, None)),
        Event::After(any_file(Operation::Rename, None)),
        Event::Before(any_file(Operation::Remove, None)),
        Event::After(any_file(Operation::Remove, None)),
        Event::After(any_file(Operation::Truncate, None)),
        Event::Before(any_file(Operation::Write, Some(Operation::Create))),
        Event::Before(any_file(Operation::Sync, Some(Operation::Write))),
    ]
}

fn any_file(operation: Operation, previous: Option<Operation>) -> FileOperation {
    FileOperation::new(operation, ANY_PATH.to_owned(), previous)
}

fn crash(nodes: &[NodeId]) -> Fault {
    let mut nodes = nodes.to_vec();
    nodes.sort();
    Fault::Crash { nodes }
}
