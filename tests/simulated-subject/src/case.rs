//! A store on a machine, and its generation from a seed.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use hearsay_core::NodeId;
use hearsay_workloads::stream;
use rand::{Rng, RngExt};

use crate::bug::{Bug, BugChoice};
use crate::design::Design;
use crate::mishandling::Mishandling;

/// The number of designs from which one that suits the bug is chosen.
const DESIGNS_MAX: usize = 10_000;

/// Everything that a run depends on, apart from its campaign. The default is a quick and correct store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Case {
    /// The seed of the plan and of the random events.
    pub seed: u64,
    /// The architecture of the store.
    pub design: Design,
    /// The speed of the store.
    pub timing: Timing,
    /// The largest number of keys that the standard campaign preloads.
    pub keys: u32,
    /// The behavior of the machine.
    pub machine: MachineBehavior,
    /// The bug, unless the store is correct.
    pub bug: Option<Bug>,
    /// The optional operation that the store lacks or breaks.
    pub mishandling: Option<Mishandling>,
}

/// The speed of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The time that a node needs before it accepts connections.
    pub start: Duration,
    /// The time after that in which the node refuses writes.
    pub read_only: Duration,
    /// The time that a request takes. A write needs as long to reach the other replicas.
    pub latency: Duration,
    /// The additional time that a write takes.
    pub commit: Duration,
    /// The interval between two rounds of anti-entropy.
    pub repair_interval: Duration,
    /// The age at which the hint of [`Bug::HintFlaps`] expires, if it ever does.
    pub hint_life: Option<Duration>,
    /// The time for which the transfers of an operator's repair continue after its command has returned.
    pub transfer: Duration,
    /// The start and the end of a period in which n2 refuses its clients, as a node does that has lost a link.
    pub refusal: Option<(Duration, Duration)>,
    /// The start and the end of a period after its restart in which a node is missing from the views of its peers.
    pub stale_suspicion: Option<(Duration, Duration)>,
}

/// The behavior of a machine. The default is a machine that does everything correctly and at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MachineBehavior {
    /// The periods in which neither the nodes nor the harness run.
    pub stalls: Option<Stalls>,
    /// The time that killing a node takes.
    pub kill_time: Duration,
    /// The time for which a health check holds a connection that a kill needs too.
    pub connect_time: Duration,
    /// Whether the firewall reports its rules, but drops no packet.
    pub has_leaky_firewall: bool,
    /// The node on which triggers fire, and the time that each takes to fire.
    pub trigger: Option<(NodeId, Duration)>,
    /// The number of stored writes at which a disk reports that it is full. It still takes further writes.
    pub disk_writes: Option<u64>,
    /// The time after the start of the workload at which the user presses Ctrl-C.
    pub interrupted_at: Option<Duration>,
}

/// Repeated stalls of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stalls {
    /// The mean time between two stalls.
    pub interval: Duration,
    /// The length of each stall.
    pub length: Duration,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            start: Duration::ZERO,
            read_only: Duration::ZERO,
            latency: Duration::from_micros(200),
            commit: Duration::ZERO,
            repair_interval: Duration::from_millis(500),
            hint_life: None,
            transfer: Duration::ZERO,
            refusal: None,
            stale_suspicion: None,
        }
    }
}

impl Default for Case {
    fn default() -> Case {
        Case {
            seed: 1,
            design: Design::default(),
            timing: Timing::default(),
            keys: 100,
            machine: MachineBehavior::default(),
            bug: None,
            mishandling: None,
        }
    }
}

impl Case {
    /// Returns the case of a seed. Its design is one in which the bug can break a guarantee.
    pub fn generate(seed: u64, choice: BugChoice) -> Case {
        let bug = choice.bug_of(seed);
        let mut random = stream(seed, "store-design", 0);
        let mut losses = stream(seed, "store-loss", 0);
        let mut views = stream(seed, "store-views", 0);
        let mut features = stream(seed, "store-features", 0);
        let mut designs = (0..DESIGNS_MAX).map(|_| Design::generate(&mut random)).map(|design| {
            if views.random_ratio(1, 12) {
                return Design { outlives_node: views.random(), ..Design::with_views(design.nodes) };
            }
            // With five nodes, a lasting partition can take two of a key's three replicas.
            let can_outlive = design.write_copies > 1 && design.nodes == design.replicas;
            Design { outlives_node: losses.random_ratio(1, 2) && can_outlive, ..design }.vary(&mut features)
        });
        let design = designs.find(|design| bug.is_none_or(|bug| bug.applies_to(design)));

        let random = &mut stream(seed, "store-timing", 0);
        let timing = Timing {
            start: mostly_brief(random, 1..1_000),
            read_only: if random.random_ratio(1, 4) { milliseconds(random, 100..10_000) } else { Duration::ZERO },
            latency: Duration::from_micros(spread(random, 300..300_000)),
            commit: if random.random_ratio(1, 4) { milliseconds(random, 1..300) } else { Duration::ZERO },
            repair_interval: mostly_brief(random, 25..2_000),
            transfer: Duration::ZERO,
            hint_life: None,
            refusal: None,
            stale_suspicion: None,
        };
        let keys = spread(random, 10..10_000) as u32;
        let stalls = Stalls { interval: milliseconds(random, 5_000..60_000), length: milliseconds(random, 10..10_000) };
        let stalls = random.random_ratio(1, 4).then_some(stalls);

        let disk_writes = (bug.is_none() && seed.is_multiple_of(13)).then_some(1_000);
        let machine = MachineBehavior { stalls, disk_writes, ..MachineBehavior::default() };
        let design = design.expect("every bug applies to some design");
        Case { seed, design, timing, keys, machine, bug, mishandling: None }
    }

    /// Returns the correct case of a seed, with one of the designs that the generated scenarios assume.
    pub fn for_scenario(seed: u64) -> Case {
        let design = if seed.is_multiple_of(2) {
            Design { needs_operator: seed.is_multiple_of(4), ..Design::with_leader() }
        } else {
            Design { write_copies: 2, ..Design::default() }
        };
        Case { design, ..Case::generate(seed, BugChoice::None) }
    }

    /// Returns the text of the store's subject file.
    pub fn subject_file(&self) -> String {
        self.design.subject_file(self.timing.repair_interval)
    }
}

/// Samples a range so that each power of two is about equally likely. Integers make the result portable.
fn spread(random: &mut impl Rng, range: Range<u64>) -> u64 {
    let doublings = (range.end - 1).ilog2() - range.start.ilog2();
    let low = 1 << (range.start.ilog2() + random.random_range(0..=doublings));
    random.random_range(range.start.max(low)..range.end.min(2 * low))
}

/// Samples a range of milliseconds, or in one of eight cases a longer time of up to 30 s. A long start or repair
/// interval multiplies the length of the run.
fn mostly_brief(random: &mut impl Rng, brief: Range<u64>) -> Duration {
    let range = if random.random_ratio(1, 8) { brief.end..30_000 } else { brief };
    milliseconds(random, range)
}

fn milliseconds(random: &mut impl Rng, range: Range<u64>) -> Duration {
    Duration::from_millis(spread(random, range))
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Timing { start, read_only, latency, commit, repair_interval, .. } = self.timing;
        writeln!(f, "seed:    {}", self.seed)?;
        writeln!(f, "bug:     {}", self.bug.map_or("none".to_owned(), |bug| bug.to_string()))?;
        writeln!(f, "design:  {}", self.design)?;
        writeln!(f, "start:   {start:?}, then read-only for {read_only:?}")?;
        writeln!(f, "latency: {latency:?}, and {commit:?} more for a write")?;
        writeln!(f, "repairs: every {repair_interval:?}")?;
        writeln!(f, "preload: at most {} keys", self.keys)?;
        match self.machine.stalls {
            Some(Stalls { interval, length }) => writeln!(f, "stalls:  {length:?}, about every {interval:?}"),
            None => writeln!(f, "stalls:  none"),
        }
    }
}
