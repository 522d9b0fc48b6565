//! A firewall that runs the iptables programs, for systems without nftables.
//!
//! ```text
//! FORWARD, OUTPUT -> hearsay -> from-10.66.0.1 -> drop if the destination is blocked
//!                            -> from-10.66.0.2 -> ...
//! ```
//!
//! One chain per source keeps lookups short, whereas a linear list of 20,000 rules costs 74 us per
//! packet. `iptables-restore` replaces the entire filter table in one transaction. That resets the
//! counters, so they are read and accumulated before every change.
//!
//! Unlike with nftables, packets that are dropped between that read and the change are not counted.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use hearsay_faults::PacketFilter;

use super::{AddressPair, Firewall, FirewallError, PortField, rules_of};

/// The programs in order of preference. The legacy ones are several times faster. Those that
/// translate to nftables cannot change tens of thousands of rules at once in a user namespace,
/// where their send buffer is limited.
const PROGRAMS: [(&str, &str); 2] =
    [("iptables-legacy-restore", "iptables-legacy-save"), ("iptables-restore", "iptables-save")];
/// Directories that are often missing from an ordinary user's PATH.
const MORE_DIRECTORIES: [&str; 3] = ["/usr/sbin", "/sbin", "/usr/local/sbin"];
const CHAIN_PREFIX: &str = "from-";
const FILTER_PREFIX: &str = "filter-";

/// The iptables firewall of one network namespace.
pub struct Iptables {
    restore: PathBuf,
    save: PathBuf,
    active: BTreeSet<AddressPair>,
    /// The chains and rules of the filters, in the format of `iptables-restore`.
    filters: String,
    counted_before: BTreeMap<AddressPair, u64>,
    pairs_max: usize,
}

impl Iptables {
    /// Finds working programs and empties the filter table.
    pub fn open(pairs_max: usize) -> Result<Iptables, FirewallError> {
        let mut failure = FirewallError::Missing("iptables-restore");
        for (restore, save) in PROGRAMS {
            let (Some(restore), Some(save)) = (find_program(restore), find_program(save)) else { continue };
            let active = BTreeSet::new();
            let counted_before = BTreeMap::new();
            let firewall = Iptables { restore, save, active, filters: String::new(), counted_before, pairs_max };
            match firewall.replace(&BTreeSet::new(), "").and_then(|()| firewall.read()) {
                Ok(_) => return Ok(firewall),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Returns whether the programs are installed, without checking that they work.
    pub fn installed() -> bool {
        PROGRAMS.iter().any(|(restore, save)| find_program(restore).is_some() && find_program(save).is_some())
    }

    fn replace(&self, blocked: &BTreeSet<AddressPair>, filters: &str) -> Result<(), FirewallError> {
        let failed = |error: io::Error| FirewallError::Iptables {
            what: "cannot run iptables-restore",
            reason: error.to_string(),
        };
        let mut child = Command::new(&self.restore)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(failed)?;
        let mut input = child.stdin.take().expect("stdin is piped");
        let sent = input.write_all(render_table(blocked, filters).as_bytes());
        drop(input);
        let output = child.wait_with_output().map_err(failed)?;
        check("iptables-restore rejected the table", output)?;
        sent.map_err(failed)
    }

    fn read(&self) -> Result<String, FirewallError> {
        let output = Command::new(&self.save)
            .args(["-c", "-t", "filter"])
            .output()
            .map_err(|error| FirewallError::Iptables { what: "cannot run iptables-save", reason: error.to_string() })?;
        let output = check("iptables-save failed", output)?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

impl Firewall for Iptables {
    fn name(&self) -> &'static str {
        "iptables"
    }

    fn apply(&mut self, blocked: &BTreeSet<AddressPair>) -> Result<(), FirewallError> {
        if blocked.len() > self.pairs_max {
            return Err(FirewallError::TooMany { wanted: blocked.len(), most: self.pairs_max });
        }
        if *blocked == self.active {
            return Ok(());
        }
        let counted =
            if self.active.is_empty() && self.filters.is_empty() { self.counted_before.clone() } else { self.drops()? };
        self.replace(blocked, &self.filters)?;
        self.counted_before = counted;
        self.active.clone_from(blocked);
        Ok(())
    }

    fn blocked(&mut self) -> Result<BTreeSet<AddressPair>, FirewallError> {
        Ok(self.read()?.lines().filter_map(parse_rule).map(|(pair, _)| pair).collect())
    }

    fn drops(&mut self) -> Result<BTreeMap<AddressPair, u64>, FirewallError> {
        let mut drops = self.counted_before.clone();
        for (pair, count) in
            self.read()?.lines().filter_map(|line| parse_rule(line).or_else(|| parse_filter_rule(line)))
        {
            *drops.entry(pair).or_default() += count;
        }
        Ok(drops)
    }

    fn set_filters(&mut self, filters: &[(Vec<AddressPair>, PacketFilter)]) -> Result<bool, FirewallError> {
        let counted = self.drops()?;
        let filters = render_filters(filters);
        self.replace(&self.active, &filters)?;
        self.counted_before = counted;
        self.filters = filters;
        Ok(true)
    }
}

fn find_program(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .chain(MORE_DIRECTORIES.map(PathBuf::from))
        .map(|directory| directory.join(program))
        .find(|candidate| candidate.is_file())
}

fn check(what: &'static str, output: Output) -> Result<Output, FirewallError> {
    match output.status.success() {
        true => Ok(output),
        false => {
            let stderr = String::from_utf8_lossy(&output.stderr);
            let reason = format!("{} ({})", stderr.trim(), output.status);
            Err(FirewallError::Iptables { what, reason })
        }
    }
}

/// Returns the complete filter table in the format of `iptables-restore`.
fn render_table(blocked: &BTreeSet<AddressPair>, filters: &str) -> String {
    let sources: BTreeSet<Ipv4Addr> = blocked.iter().map(|&(source, _)| source).collect();
    let mut text = "*filter\n:INPUT ACCEPT\n:FORWARD ACCEPT\n:OUTPUT ACCEPT\n:hearsay -\n".to_string();
    let mut rules = "-A FORWARD -j hearsay\n-A OUTPUT -j hearsay\n".to_string();
    // Writing to a string does not fail.
    for source in &sources {
        let _ = writeln!(text, ":{CHAIN_PREFIX}{source} -");
        let _ = writeln!(rules, "-A hearsay -s {source} -j {CHAIN_PREFIX}{source}");
    }
    for (source, destination) in blocked {
        let _ = writeln!(rules, "-A {CHAIN_PREFIX}{source} -d {destination} -j DROP");
    }
    text + &rules + filters + "COMMIT\n"
}

/// Returns a chain for each filter, and the rules that send the matching packets there.
fn render_filters(filters: &[(Vec<AddressPair>, PacketFilter)]) -> String {
    let mut lines = Vec::new();
    for (number, (pairs, filter)) in filters.iter().enumerate() {
        let chain = format!("{FILTER_PREFIX}{number}");
        lines.push(format!(":{chain} -\n"));
        for rule in rules_of(filter) {
            let protocol = rule.protocol.map_or("all".to_owned(), |protocol| protocol.to_string());
            let port = match rule.port {
                Some((PortField::Source, port)) => format!(" --sport {port}"),
                Some((PortField::Destination, port)) => format!(" --dport {port}"),
                None => String::new(),
            };
            lines.push(format!("-A FORWARD -p {protocol}{port} -j {chain}\n"));
        }
        let actions: &[&str] =
            if filter.reject { &["-p tcp -j REJECT --reject-with tcp-reset", "-j REJECT"] } else { &["-j DROP"] };
        for (source, destination) in pairs {
            lines.extend(actions.iter().map(|action| format!("-A {chain} -s {source} -d {destination} {action}\n")));
        }
    }
    lines.concat()
}

/// Parses a line of the form `[packets:bytes] -A filter-NUMBER -s SOURCE/32 -d DESTINATION/32 ...`.
fn parse_filter_rule(line: &str) -> Option<(AddressPair, u64)> {
    let [counters, "-A", chain, "-s", source, "-d", destination, ..] = Vec::from_iter(line.split(' '))[..] else {
        return None;
    };
    let address = |text: &str| text.strip_suffix("/32")?.parse().ok();
    let packets = counters.strip_prefix('[')?.split_once(':')?.0.parse().ok()?;
    chain.starts_with(FILTER_PREFIX).then_some(((address(source)?, address(destination)?), packets))
}

/// Parses the pair and packet count from a line of the form `[packets:bytes] -A from-SOURCE -d
/// DESTINATION/32 -j DROP`.
fn parse_rule(line: &str) -> Option<(AddressPair, u64)> {
    let (counters, rule) = line.strip_prefix('[')?.split_once("] -A ")?;
    let packets = counters.split_once(':')?.0.parse().ok()?;
    let (source, rest) = rule.strip_prefix(CHAIN_PREFIX)?.split_once(" -d ")?;
    let destination = rest.strip_suffix(" -j DROP")?;
    let destination = destination.strip_suffix("/32").unwrap_or(destination);
    Some(((source.parse().ok()?, destination.parse().ok()?), packets))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_of_a_saved_table_are_read() {
        let pair = (Ipv4Addr::new(10, 66, 0, 1), Ipv4Addr::new(10, 66, 0, 2));
        assert_eq!(parse_rule("[12:3456] -A from-10.66.0.1 -d 10.66.0.2/32 -j DROP"), Some((pair, 12)));
        assert_eq!(parse_rule("[12:3456] -A FORWARD -j hearsay"), None);
        assert_eq!(parse_rule(":FORWARD ACCEPT [0:0]"), None);
        assert_eq!(parse_rule("[12:3456] -A from-10.66.0.1 -d 10.66.0.2/24 -j DROP"), None);
    }

    #[test]
    fn a_table_has_one_chain_for_each_source() {
        let address = |last| Ipv4Addr::new(10, 66, 0, last);
        let table = render_table(
            &BTreeSet::from([(address(1), address(2)), (address(1), address(3)), (address(2), address(1))]),
            "",
        );
        assert_eq!(table.matches("-A hearsay -s").count(), 2, "{table}");
        assert_eq!(table.matches("-j DROP").count(), 3, "{table}");
        assert!(table.starts_with("*filter\n") && table.ends_with("COMMIT\n"));
    }
}
