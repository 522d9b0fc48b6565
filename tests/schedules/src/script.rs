//! Generates the actions of clients, operators and faults. No script aims at a particular bug.
//!
//! Each script uses a random subset of the kinds of action with random weights, as in swarm testing.

use hearsay_core::NodeId;
use hearsay_core::links::limits::LANES;

use crate::random::Random;
use crate::scheduler::{Hold, NODES_MAX, NodeSet, Task};

const TURNS_MAX: u64 = 126;
const STEPS_MAX: u64 = 2_000;
const TICKS_MAX: u64 = 14;
const KEYS_MAX: u64 = 6;
const WAIT_MS_MAX: u64 = 130_000;
const SKEW_MS_MAX: u64 = 1 << 33;

/// One step of a script. A run skips an action that is impossible, such as a request to a stopped node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    /// Runs this many tasks, or until none is enabled.
    Steps(u64),
    /// Lets time pass. The timers fire at most `ticks` times, so they can be late.
    Wait {
        ms: u64,
        ticks: u64,
    },
    /// Under `dcc`, `replaces` selects the context of the latest read of the key.
    Write {
        node: NodeId,
        key: usize,
        replaces: bool,
    },
    Delete {
        node: NodeId,
        key: usize,
    },
    Read {
        node: NodeId,
        key: usize,
    },
    Scan(NodeId),
    Hold {
        label: usize,
        hold: Hold,
    },
    /// Holds the task that would run next.
    Preempt {
        label: usize,
    },
    /// Ends the connections between two sets of nodes, and makes their dials fail.
    Cut {
        label: usize,
        sides: [NodeSet; 2],
    },
    Release {
        label: usize,
    },
    /// Kills a node. The oldest `kept` unsynced writes reach the disk.
    Crash {
        node: NodeId,
        kept: usize,
    },
    Start(NodeId),
    SetClock {
        node: NodeId,
        offset_ms: i64,
    },
    Wipe(NodeId),
    BackUp(NodeId),
    Restore(NodeId),
    Join,
    Leave(NodeId),
    Replace(NodeId),
    Remove {
        node: NodeId,
        via: NodeId,
    },
}

struct Generator<'a> {
    random: &'a mut Random,
    actions: Vec<Action>,
    /// The actions that end a fault, each with the number of turns until it is due.
    endings: Vec<(u64, Action)>,
    nodes: u16,
    keys: usize,
    /// The longest fault of the current kind.
    fault_turns_max: u64,
    /// Whether a machine can start with a wrong clock.
    has_unset_clocks: bool,
}

type Kind = fn(&mut Generator<'_>);

/// The kinds of action. A script enables each of them with a probability of one in the given number.
const KINDS: [(usize, Kind); 17] = [
    (1, |script| script.write()),
    (1, |script| script.read()),
    (2, |script| script.delete()),
    (4, |script| script.at_node(Action::Scan)),
    (2, |script| script.wait()),
    (2, |script| script.hold_messages()),
    (3, |script| script.hold_node()),
    (2, |script| script.until_released(|label| Action::Preempt { label })),
    (2, |script| script.cut()),
    (2, |script| script.crash()),
    (6, |script| script.skew()),
    (2, |script| script.stop(Action::Wipe)),
    (4, |script| script.back_up_or_restore()),
    (4, |script| script.add_node(|_| Action::Join)),
    (4, |script| script.at_node(Action::Leave)),
    (8, |script| script.add_node(Action::Replace)),
    (8, |script| script.remove()),
];

/// Returns a script for a cluster with this number of initial members.
pub(crate) fn generate(random: &mut Random, nodes: u16) -> Vec<Action> {
    let turns = random.logarithmic(15, TURNS_MAX);
    let mut kinds = Vec::new();
    for (rarity, kind) in KINDS {
        if random.one_in(rarity) {
            let weight = random.logarithmic(1, 14) * if rarity == 1 { 2 } else { 1 };
            kinds.extend(std::iter::repeat_n((kind, random.logarithmic(0, turns)), weight as usize));
        }
    }
    let keys = random.logarithmic(1, KEYS_MAX) as usize;
    let has_unset_clocks = random.one_in(4);
    let wait_rarity = random.logarithmic(2, 30) as usize;

    let mut script = Generator {
        random,
        actions: Vec::new(),
        endings: Vec::new(),
        nodes,
        keys,
        fault_turns_max: 0,
        has_unset_clocks,
    };
    if script.random.one_in(8) {
        script.age_cluster();
    }
    for _ in 0..turns {
        let (kind, fault_turns_max) = script.random.pick(&kinds);
        script.fault_turns_max = fault_turns_max;
        kind(&mut script);
        script.end_due_faults();
        if script.random.one_in(wait_rarity) {
            script.wait();
        } else {
            script.actions.push(Action::Steps(script.random.logarithmic(0, STEPS_MAX)));
        }
    }
    script.actions
}

impl Generator<'_> {
    fn node(&mut self) -> NodeId {
        NodeId(1 + self.random.below(self.nodes.into()) as u16)
    }

    /// Returns one node or a random subset.
    fn node_set(&mut self) -> NodeSet {
        if self.random.one_in(2) { NodeSet::of(self.node()) } else { NodeSet(self.random.number() as u16) }
    }

    fn sides(&mut self) -> [NodeSet; 2] {
        let first = self.node_set();
        [first, if self.random.one_in(2) { NodeSet(!first.0) } else { self.node_set() }]
    }

    fn at_node(&mut self, action: impl FnOnce(NodeId) -> Action) {
        let node = self.node();
        self.actions.push(action(node));
    }

    fn later(&mut self, action: Action) {
        self.endings.push((self.random.logarithmic(0, self.fault_turns_max), action));
    }

    fn end_due_faults(&mut self) {
        for (_, action) in Vec::from_iter(self.endings.extract_if(.., |(turns, _)| *turns == 0)) {
            self.actions.push(action);
            // Clients may reach a node before its peers do.
            if let Action::Start(node) = action
                && self.random.one_in(3)
            {
                self.use_node(node);
            }
        }
        for (turns, _) in &mut self.endings {
            *turns -= 1;
        }
    }

    fn until_released(&mut self, action: impl FnOnce(usize) -> Action) {
        let label = self.actions.len();
        self.actions.push(action(label));
        self.later(Action::Release { label });
    }

    /// Returns one key or all keys.
    fn some_keys(&mut self) -> std::ops::Range<usize> {
        let key = self.random.below(self.keys);
        if self.random.one_in(3) { 0..self.keys } else { key..key + 1 }
    }

    fn write(&mut self) {
        for key in self.some_keys() {
            let replaces = self.random.one_in(2);
            self.at_node(|node| Action::Write { node, key, replaces });
        }
        if self.random.one_in(4) {
            self.actions.push(Action::Steps(self.random.logarithmic(1, 14)));
            self.until_released(|label| Action::Preempt { label });
        }
    }

    fn read(&mut self) {
        for key in self.some_keys() {
            self.at_node(|node| Action::Read { node, key });
        }
    }

    fn delete(&mut self) {
        let key = self.random.below(self.keys);
        self.at_node(|node| Action::Delete { node, key });
    }

    fn wait(&mut self) {
        let ms = self.random.logarithmic(1, WAIT_MS_MAX);
        self.actions.push(Action::Wait { ms, ticks: self.random.logarithmic(1, TICKS_MAX) });
    }

    fn hold_messages(&mut self) {
        let [from, to] = self.sides();
        let lane = self.random.one_in(2).then(|| self.random.pick(&LANES));
        self.until_released(|label| Action::Hold { label, hold: Hold::Messages { from, to, lane } });
    }

    fn hold_node(&mut self) {
        let node = self.node();
        let hold = self.random.pick(&[Hold::Node(node), Hold::Task(Task::Sync(node)), Hold::Task(Task::Timer(node))]);
        self.until_released(|label| Action::Hold { label, hold });
    }

    fn cut(&mut self) {
        let sides = self.sides();
        self.until_released(|label| Action::Cut { label, sides });
    }

    fn stop(&mut self, action: impl FnOnce(NodeId) -> Action) {
        let node = self.node();
        self.actions.push(action(node));
        if self.has_unset_clocks {
            self.set_clock(node);
            self.endings.push((self.fault_turns_max + 2, Action::SetClock { node, offset_ms: 0 }));
        }
        self.later(Action::Start(node));
    }

    /// Gives the cluster a past of rolling restarts under load, so that the faults do not always hit a new cluster.
    fn age_cluster(&mut self) {
        for _ in 0..self.random.logarithmic(2, 6) {
            for node in (1..=self.nodes).map(NodeId) {
                self.actions.extend([Action::Crash { node, kept: 0 }, Action::Start(node), Action::Steps(STEPS_MAX)]);
                self.use_node(node);
            }
        }
        self.actions.push(Action::Wait { ms: WAIT_MS_MAX, ticks: TICKS_MAX });
    }

    fn use_node(&mut self, node: NodeId) {
        for key in self.some_keys() {
            self.actions.extend([Action::Read { node, key }, Action::Write { node, key, replaces: true }]);
        }
    }

    fn crash(&mut self) {
        let kept = self.random.logarithmic(0, 6) as usize;
        self.stop(|node| Action::Crash { node, kept });
    }

    fn set_clock(&mut self, node: NodeId) {
        let offset_ms = self.random.logarithmic(0, SKEW_MS_MAX) as i64 * self.random.pick(&[-1, 1]);
        self.actions.push(Action::SetClock { node, offset_ms });
    }

    fn skew(&mut self) {
        let node = self.node();
        self.set_clock(node);
        self.later(Action::SetClock { node, offset_ms: 0 });
    }

    fn back_up_or_restore(&mut self) {
        if self.random.one_in(3) {
            self.actions.extend((1..=self.nodes).map(|node| Action::BackUp(NodeId(node))))
        } else {
            self.stop(Action::Restore)
        }
    }

    fn add_node(&mut self, action: impl FnOnce(NodeId) -> Action) {
        self.at_node(action);
        self.nodes = NODES_MAX.min(self.nodes + 1);
    }

    fn remove(&mut self) {
        let via = self.node();
        self.at_node(|node| Action::Remove { node, via });
    }
}
