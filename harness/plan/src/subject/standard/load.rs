//! The workload of a standard campaign.

use std::fmt;

use hearsay_workloads::COMMAND;

use super::{CampaignShape, DELETE, Needs};
use crate::subject::{Client, Deletes, Direction, Subject};

const CLIENTS: u32 = 6;
const RATE: u64 = 100;
/// The rate of large values is at most this many bytes per second, unless it would fall below the minimum.
const BYTES_PER_S_MAX: u64 = 1_000_000;
const RATE_MIN: u64 = 25;

/// The number and the heat of the keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum KeyPattern {
    #[default]
    Usual,
    /// All clients compete for two keys.
    Hot,
    /// Most keys are idle most of the time.
    Many,
}

impl KeyPattern {
    /// Returns the patterns for a workload, beginning with the default.
    pub(crate) fn suitable(workload: &str) -> &'static [KeyPattern] {
        match workload {
            "register" | "set" | "counter" => &[KeyPattern::Usual, KeyPattern::Hot, KeyPattern::Many],
            _ => &[KeyPattern::Usual],
        }
    }
}

impl fmt::Display for KeyPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            KeyPattern::Usual => "usual",
            KeyPattern::Hot => "hot",
            KeyPattern::Many => "many",
        })
    }
}

/// Returns the numbers of clients to try, beginning with the default. The checkers of the other workloads take too
/// long with many concurrent operations.
pub(crate) fn client_counts(subject: &Subject, workload: &str) -> Vec<u32> {
    let needs_processes = matches!(subject.client, Client::Program { shared: false, .. });
    match workload {
        _ if subject.maelstrom().is_some() => vec![CLIENTS],
        "register" if !needs_processes => vec![CLIENTS, 24, 64],
        "register" | "set" | "counter" | "scan" | "list-append" | "unique-ids" => vec![CLIENTS, 24],
        _ => vec![CLIENTS],
    }
}

/// Returns the sizes of values to try, beginning with no padding. A read of a collection would return too much data.
pub(crate) fn value_sizes(subject: &Subject, workload: &str) -> Vec<u64> {
    let mut sizes = vec![0];
    if let Some(largest) = subject.swarm.value_bytes
        && matches!(workload, "register" | "cas")
    {
        sizes.extend(Some(largest / 8).filter(|smaller| *smaller >= 100));
        sizes.push(largest);
    }
    sizes
}

/// Returns the settings of the workload.
pub(super) fn settings(subject: &Subject, workload: &str, needs: Needs, shape: &CampaignShape) -> String {
    match workload {
        "membership" | COMMAND => return String::new(),
        "broadcast" => return "clients: 3, rate: 10".to_owned(),
        _ => {}
    }
    let clients = shape.clients.unwrap_or(CLIENTS);
    let mut settings = vec![format!("clients: {clients}, rate: {}", rate(workload, clients, shape))];
    settings.extend(keys(workload, needs, shape.keys).map(str::to_owned));
    settings.extend(mix(subject, workload, needs, shape).map(str::to_owned));
    if matches!(workload, "set" | "counter") && may_skip_cold_keys(subject, workload) && !needs.sessions {
        settings.push("sessions: 4".to_owned());
    }
    if shape.value_bytes > 0 {
        settings.push(format!("value_bytes: {}", shape.value_bytes));
    }
    // An overwrite hides the loss of a write. With `acknowledged-writes`, the default has more such keys.
    let has_cold_keys = subject.promised_checkers(workload).contains_key("acknowledged-writes");
    if shape.has_cold_keys && workload == "register" && !has_cold_keys {
        settings.push("cold_keys: 50".to_owned());
    }
    if shape.has_revisits && matches!(workload, "register" | "set" | "counter") {
        settings.push("revisits: 50".to_owned());
    }
    settings.join(", ")
}

/// More clients need more operations to meet each other. The cost of a collection grows with the square of its size.
fn rate(workload: &str, clients: u32, shape: &CampaignShape) -> u64 {
    let rate = match clients {
        _ if workload != "register" => RATE,
        64.. => 250,
        24.. => 150,
        _ => RATE,
    };
    rate.min(BYTES_PER_S_MAX / shape.value_bytes.max(1)).max(RATE_MIN)
}

fn keys(workload: &str, needs: Needs, pattern: KeyPattern) -> Option<&'static str> {
    // Keys retire all the time, so every fault leaves some that only anti-entropy can repair. The popular
    // keys provoke races. The others live for many seconds, so they reach every replica before a fault.
    let retires_keys = workload == "register" && needs.stale_replicas();
    Some(match (workload, pattern) {
        ("unique-ids", _) => return None,
        // A page is shorter than most scans.
        ("scan", _) => "keys: 60, groups: 3, page: 3",
        (_, KeyPattern::Usual) if retires_keys => "keys: 10, key_choice: zipf, writes_per_key: 8",
        (_, KeyPattern::Hot) if retires_keys => "keys: 2, writes_per_key: 24",
        (_, KeyPattern::Usual) => "keys: 5",
        (_, KeyPattern::Hot) => "keys: 2",
        ("register", KeyPattern::Many) => "keys: 150, key_choice: zipf, writes_per_key: 24",
        (_, KeyPattern::Many) => "keys: 40",
    })
}

fn mix(subject: &Subject, workload: &str, needs: Needs, shape: &CampaignShape) -> Option<&'static str> {
    let may_delete = !shape.rules_out(DELETE);
    Some(match workload {
        "register" if may_delete && (needs.convergence || (needs.sessions && subject.deletes().is_some())) => {
            "mix: {read: 70, write: 20, delete: 10}, deletes: if-supported"
        }
        "register" if needs.stale_replicas() => "mix: {read: 75, write: 25}",
        "register" if may_delete && subject.deletes() == Some(Deletes::Permanent) => {
            "mix: {read: 50, write: 40, delete: 10}"
        }
        "scan" if may_delete && subject.deletes() != Some(Deletes::Unsupported) => {
            "mix: {read: 10, scan: 30, write: 40, delete: 20}"
        }
        "scan" => "mix: {read: 10, scan: 30, write: 40}",
        _ => return None,
    })
}

/// Only the cold keys of the last partition can show the repair of a collection. A client that waits for a quorum would
/// skip their adds, unless it has further sessions. Those of a shared program need no further process.
fn may_skip_cold_keys(subject: &Subject, workload: &str) -> bool {
    subject.promised_checkers(workload).contains_key("eventual")
        && !subject.levels.names(Direction::Write).is_empty()
        && matches!(subject.client, Client::Program { shared: true, .. } | Client::Http(_))
}
