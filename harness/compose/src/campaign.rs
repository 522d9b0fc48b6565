//! Renders the first campaign, which runs as written but cannot pass without the user's check.
//!
//! Each service and each dependency has its own entries in `faults.kinds`. A plan contains every entry,
//! so no seed misses one.

use std::collections::BTreeSet;

use crate::project::Project;
use crate::role::Role;
use crate::yaml::{Block, scalar};

/// The longest gap between two faults in the template.
const GAP_SECONDS: usize = 1;

/// A kind of fault with its schedule.
#[derive(Clone, Copy)]
struct Fault {
    name: &'static str,
    seconds: usize,
    count: usize,
}

/// A crash finds a bug only if it interrupts the right step, so crashes are short and frequent.
const CRASH: Fault = Fault { name: "crash", seconds: 1, count: 3 };
const POWER_CUT: Fault = Fault { name: "power-cut", seconds: 1, count: 2 };
const PAUSE: Fault = Fault { name: "pause", seconds: 3, count: 1 };
const PARTITION: Fault = Fault { name: "partition", seconds: 3, count: 1 };
const ON_CONNECTIONS: [Fault; 3] = [
    Fault { name: "lost-replies", seconds: 2, count: 2 },
    Fault { name: "connection-reset", seconds: 2, count: 1 },
    Fault { name: "connection-drop", seconds: 1, count: 1 },
];

pub(crate) fn render(project: &Project) -> String {
    let services = Vec::from_iter(project.roles.iter().filter(|role| !role.job));
    let mut kinds = Kinds::default();
    kinds.add_outages(&services);
    kinds.add_power_cuts(project, &services);
    kinds.add_connection_faults(project, &services);

    let server = services.iter().filter(|role| role.clients).max_by_key(|role| role.depends_on.len());
    let head = include_str!("campaign.yaml")
        .replace("LENGTH", &format!("{}s", kinds.seconds + GAP_SECONDS))
        .replace("PROJECT", &scalar(&project.name))
        .replace("SERVER", server.map_or("ROLE", |role| &role.name));
    head + &kinds.text
}

/// The entries of `faults.kinds`, and the time that they need.
#[derive(Default)]
struct Kinds {
    text: String,
    seconds: usize,
}

impl Kinds {
    fn add_outages(&mut self, services: &[&Role]) {
        self.heading("Each service fails. To test a timeout or a lease, make `for` longer than it.");
        for role in services {
            let target = format!("target: {}", scalar(&role.name));
            self.add(CRASH, &format!("{target}, nodes: one"));
            self.add(PAUSE, &format!("{target}, nodes: one"));
            if has_several_nodes(services) {
                self.add(PARTITION, &format!("{target}, shapes: isolate-one"));
            }
        }
    }

    fn add_power_cuts(&mut self, project: &Project, services: &[&Role]) {
        let stateful = services.iter().copied().filter(|role| role.keeps_data);
        let (stores, callers): (Vec<_>, Vec<_>) = stateful.partition(|role| dependencies(project, role).is_empty());
        if stores.is_empty() && callers.is_empty() {
            return;
        }

        // A power cut counts only if a target has files, which a cache may lack. The stores therefore lose power
        // together. A caller does not join them, because it may need them to start.
        self.heading("These services lose the data in their volumes that they have not synced.");
        for group in [&stores[..]].into_iter().chain(callers.chunks(1)).filter(|group| !group.is_empty()) {
            self.add(POWER_CUT, &format!("target: {}, nodes: all, torn: false", list(group)));
        }
    }

    fn add_connection_faults(&mut self, project: &Project, services: &[&Role]) {
        self.heading("The connections of your load.");
        let servers = Vec::from_iter(services.iter().copied().filter(|role| role.clients));
        self.add_link(&list(&servers), "clients");

        for caller in services {
            for server in dependencies(project, caller) {
                self.heading(&format!("{} depends on {server}.", caller.name));
                self.add_link(&scalar(server), &scalar(&caller.name));
            }
        }

        if has_several_nodes(services) {
            self.heading("All connections between the services, including those that `depends_on` omits.");
            self.add_link(&list(services), &list(services));
        }
    }

    fn add_link(&mut self, servers: &str, callers: &str) {
        for fault in ON_CONNECTIONS {
            self.add(fault, &format!("target: {servers}, from: {callers}"));
        }
    }

    fn add(&mut self, Fault { name, seconds, count }: Fault, targets: &str) {
        let at_least = if count == 1 { String::new() } else { format!(", at_least: {count}") };
        self.block().line(&format!("- {name}: {{{targets}, for: {seconds}s{at_least}}}"));
        self.seconds += count * (seconds + GAP_SECONDS);
    }

    fn heading(&mut self, comment: &str) {
        if !self.text.is_empty() {
            self.text.push('\n');
        }
        self.block().comment(comment);
    }

    fn block(&mut self) -> Block<'_> {
        Block { text: &mut self.text, indent: 4 }
    }
}

/// Returns the running services on which a role depends. A role that waits for a job, such as a migration,
/// also depends on the services of that job.
fn dependencies<'a>(project: &'a Project, role: &'a Role) -> Vec<&'a str> {
    let mut reached = BTreeSet::new();
    let mut pending = vec![role];
    while let Some(next) = pending.pop() {
        for other in project.roles.iter().filter(|other| next.depends_on.contains_key(&other.name)) {
            if reached.insert(&other.name) && other.job {
                pending.push(other);
            }
        }
    }
    let running = project.roles.iter().filter(|other| !other.job && reached.contains(&other.name));
    running.map(|other| other.name.as_str()).collect()
}

fn has_several_nodes(services: &[&Role]) -> bool {
    services.iter().map(|role| role.nodes).sum::<u64>() > 1
}

fn list(roles: &[&Role]) -> String {
    let names = Vec::from_iter(roles.iter().map(|role| scalar(&role.name))).join(", ");
    if roles.len() == 1 { names } else { format!("[{names}]") }
}
