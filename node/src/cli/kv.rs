//! `hearsay kv`: sends one request to a node and prints the response.
//!
//! In a cluster with `conflict: dcc` (dotted causal containers), concurrent writes to a key remain
//! as *siblings*. A read also returns a *causal context*, which a later write passes back to
//! replace the values that were read.

use std::io::Write;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::process::ExitCode;
use std::time::Duration;

use hearsay_core::{
    ClientError, ClientRequest, ClientResponse, Key, KeyBound, KeyRange, KnownMember, Level, NodeId, NodeOption,
    ReadOptions, RepairReport, StatusReport, Value, WriteOptions,
};

use super::{AskedNode, EXIT_USAGE, fail, ring};
use crate::certificates::Identity;
use crate::client::{ClientConnection, ClientEndpoint};
use crate::config::{Member, NodeConfig};

/// Send one request to a node: put, get, delete, status, scan and others.
///
/// Exit codes: 0 success, 1 get found no value, 2 the request failed or its outcome is unknown, 64
/// bad usage.
#[derive(Clone, Debug, clap::Args)]
pub struct KvArgs {
    /// The node to contact.
    #[command(flatten)]
    pub asked: AskedNode,
    /// The request to send.
    #[command(subcommand)]
    pub command: KvCommand,
}

/// The request to send.
#[derive(Clone, Debug, clap::Subcommand)]
pub enum KvCommand {
    /// Write a value.
    Put {
        /// The key.
        key: String,
        /// The value.
        value: String,
        /// Number of replicas that must store the write durably: any, one, two, three, quorum, all,
        /// or a number.
        #[arg(long, default_value = "quorum")]
        level: Level,
        /// How many of them must be primary rather than fallback replicas: one, two, three, quorum,
        /// all, or a number.
        #[arg(long)]
        primaries: Option<Level>,
        /// Causal context printed by `get`. The write replaces the values that this read returned.
        /// For clusters with `conflict: dcc`.
        #[arg(long, value_name = "HEX")]
        context: Option<Context>,
    },
    /// Read a value and print it.
    ///
    /// Exits with code 1 if the key has no value. With `conflict: dcc`, prints one line per sibling
    /// and writes the causal context for the next write to stderr.
    Get {
        /// The key.
        key: String,
        /// Number of replicas that must respond: one, two, three, quorum, all, or a number.
        #[arg(long, default_value = "quorum")]
        level: Level,
        /// How many of them must be primary rather than fallback replicas: one, two, three, quorum,
        /// all, or a number.
        #[arg(long)]
        primaries: Option<Level>,
    },
    /// Delete a value.
    Delete {
        /// The key.
        key: String,
        /// Number of replicas that must store the delete durably: any, one, two, three, quorum,
        /// all, or a number.
        #[arg(long, default_value = "quorum")]
        level: Level,
        /// Causal context printed by `get`. The delete removes the values that this read returned.
        /// For clusters with `conflict: dcc`.
        #[arg(long, value_name = "HEX")]
        context: Option<Context>,
    },
    /// Broadcast a message to all members and print its ID.
    Publish {
        /// The message to broadcast.
        text: String,
    },
    /// Print the broadcasts that the node has delivered, one per line: number, origin, text.
    Delivered {
        /// Print only deliveries after this number.
        #[arg(long, default_value_t = 0)]
        after: u64,
    },
    /// Print the members that the node knows.
    ///
    /// Each line shows the node, its state, its incarnation number, its number of tokens and, if it
    /// is marked down, the node that reported it.
    Members,
    /// Set or print options of the running cluster.
    ///
    /// Each printed line shows an option's name, version and value.
    Option {
        /// Name of the option. If omitted, all options are printed.
        #[arg(value_parser = stored_option_name)]
        name: Option<String>,
        /// New value. If omitted, the option is printed; the exit code is 1 if it is not set.
        value: Option<String>,
    },
    /// Print the node's links, digests and counters.
    Status,
    /// Make the node compare all its data with the other replicas and repair both sides.
    ///
    /// Prints the differences. Exits with code 1 if a replica was skipped. A large repair needs a
    /// longer --timeout.
    Repair,
    /// Print the members of the ring, their phases, and the progress of ring changes.
    Ring,
    /// Decommission the node: it hands over its ranges, leaves the cluster and exits.
    ///
    /// `ring` shows the progress.
    Leave,
    /// Remove a dead node permanently. The other nodes take over its ranges.
    ///
    /// To replace the node instead, start the new node with `join: {replaces: ...}`.
    Remove {
        /// The node to remove.
        node: Member,
    },
    /// Print rows in key order, one per line: key, timestamp, value.
    ///
    /// Without --level, prints the node's local data, including tombstones, which have no value.
    /// With --level, prints the result of reading each key at that consistency level. With
    /// `conflict: dcc`, prints one line per sibling, with the causal context for `put` instead of
    /// the timestamp.
    Scan {
        /// Number of replicas that must respond for each key: one, two, three, quorum, all, or a
        /// number.
        #[arg(long)]
        level: Option<Level>,
        /// Print only keys with this prefix.
        #[arg(long, requires = "level", conflicts_with_all = ["from", "to"])]
        prefix: Option<String>,
        /// Start at this key (inclusive).
        #[arg(long, requires = "level")]
        from: Option<String>,
        /// Stop at this key (exclusive).
        #[arg(long, requires = "level")]
        to: Option<String>,
        /// Maximum number of rows.
        #[arg(long, requires = "level")]
        limit: Option<u32>,
    },
}

/// The number of rows requested per page.
const PAGE_ROWS: u32 = 1_000;

/// The position at which the next page of a paginated request starts.
enum Cursor {
    /// After this key of a local scan.
    Local(Key),
    /// At this bound of a cluster-wide scan.
    Rows(KeyBound),
    /// After this delivery number.
    Delivery(u64),
    /// After this member.
    Member(NodeId),
    /// After this option.
    Option(String),
}

/// A causal context in hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Context(pub Vec<u8>);

/// A text that is not a context.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected an even number of hexadecimal digits, as printed by `get`")]
pub struct InvalidContext;

impl std::str::FromStr for Context {
    type Err = InvalidContext;
    fn from_str(text: &str) -> Result<Context, InvalidContext> {
        let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
        let bytes: Option<Vec<u8>> =
            text.as_bytes().chunks(2).map(|pair| if pair.len() == 2 { byte(pair) } else { None }).collect();
        bytes.map(Context).ok_or(InvalidContext)
    }
}

/// Maps an option's standard name to the name under which the cluster stores it.
fn stored_option_name(name: &str) -> Result<String, std::convert::Infallible> {
    Ok(if name == "repair_timeout_ms" { "repair_patience_ms" } else { name }.to_owned())
}

/// An exit code and an error message.
struct Failure(u8, String);

impl KvArgs {
    /// Sends the request, prints the response and returns the exit code.
    pub fn run(self) -> ExitCode {
        let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(error) => return fail(2, &error),
        };
        match runtime.block_on(self.connect_and_execute()) {
            Ok(code) => code,
            Err(Failure(code, message)) => fail(code, &message),
        }
    }

    /// Finds the node and the certificates from the flags or the configuration file, connects, and
    /// executes the command.
    async fn connect_and_execute(&self) -> Result<ExitCode, Failure> {
        let usage = |error: &dyn std::fmt::Display| Failure(EXIT_USAGE, error.to_string());
        let failed = |error: &dyn std::fmt::Display| Failure(2, error.to_string());

        if self.asked.config.is_some() && (self.asked.node.is_some() || self.asked.cluster.is_some()) {
            return Err(usage(
                &"--config cannot be combined with --node or --cluster\n\
                 help: remove --node and --cluster; the file specifies both",
            ));
        }

        let (directory, cluster, node, address) = match &self.asked.config {
            Some(file) => {
                let config = NodeConfig::read(file).map_err(|error| usage(&error))?;
                let ca_directory =
                    config.certificates.authority.parent().map(std::path::PathBuf::from).unwrap_or_default();
                let address =
                    config.address().resolve(config.listen_address().is_ipv6()).map_err(|error| failed(&error))?;
                (self.asked.certificates.clone().unwrap_or(ca_directory), config.cluster, Some(config.node.0), address)
            }
            None => match (&self.asked.certificates, &self.asked.cluster, self.asked.node) {
                (Some(directory), Some(cluster), Some(address)) => (directory.clone(), cluster.clone(), None, address),
                _ => {
                    return Err(usage(
                        &"the node to contact is not fully specified\n\
                     help: pass --config, or all of --node, --certificates and --cluster",
                    ));
                }
            },
        };

        let identity = Identity::read(&directory.join("client.pem"), &directory.join("client.key"))
            .map_err(|error| usage(&error))?;
        let authority = directory.join("ca.pem");
        let authority_pem = std::fs::read_to_string(&authority)
            .map_err(|error| usage(&format_args!("{}: {error}", authority.display())))?;

        let any: SocketAddr = match address {
            SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
            SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
        };
        let socket = UdpSocket::bind(any).map_err(|error| failed(&error))?;
        let endpoint =
            ClientEndpoint::new(socket, &identity, &authority_pem, &cluster).map_err(|error| usage(&error))?;

        let timeout = Duration::from_millis(self.asked.timeout_ms);
        let connection = match node {
            Some(node) => endpoint.connect(node, address, timeout).await,
            None => endpoint.connect_any(address, timeout).await,
        }
        .map_err(|error| failed(&error))?;

        let code = self.command.execute(&connection, timeout).await;
        endpoint.close().await;
        code
    }
}

impl KvCommand {
    /// Sends the request, following pagination, and prints each page.
    async fn execute(&self, connection: &ClientConnection, timeout: Duration) -> Result<ExitCode, Failure> {
        let mut out = Vec::new();
        let mut after: Option<Cursor> = None;
        let mut rows_left = self.limit();

        loop {
            let request = self.request(after.take(), rows_left);
            let response =
                connection.request(&request, timeout).await.map_err(|error| Failure(2, error.to_string()))?;

            let mut code = ExitCode::SUCCESS;
            match response {
                ClientResponse::Failed(error) => {
                    return Err(Failure(2, describe_error(&request, &error)));
                }
                ClientResponse::Written { .. } => {}
                ClientResponse::Read { value: Some(Value(value)), .. } => {
                    out.extend_from_slice(&value);
                    out.push(b'\n');
                }
                ClientResponse::Read { value: None, .. } => code = ExitCode::from(1),
                ClientResponse::Siblings { values, context } => {
                    if values.is_empty() {
                        code = ExitCode::from(1);
                    }
                    for Value(value) in values {
                        out.extend_from_slice(&value);
                        out.push(b'\n');
                    }
                    eprintln!("context: {}", hexadecimal(&context));
                }
                ClientResponse::Status(report) => print_status(&report, &mut out),
                ClientResponse::Entries { entries, more } => {
                    for entry in &entries {
                        let key = String::from_utf8_lossy(&entry.key.0);
                        let value = entry.value.as_ref().map(|value| String::from_utf8_lossy(&value.0));
                        let line = format!("{key}\t{}\t{}\n", entry.stamp.0, value.unwrap_or_default());
                        out.extend_from_slice(line.as_bytes());
                    }
                    after =
                        if more { entries.into_iter().next_back().map(|entry| Cursor::Local(entry.key)) } else { None };
                }
                ClientResponse::Rows { rows, next } => {
                    for row in &rows {
                        let key = String::from_utf8_lossy(&row.key.0);
                        let value = String::from_utf8_lossy(&row.value.0);
                        out.extend_from_slice(format!("{key}\t{}\t{value}\n", row.stamp.0).as_bytes());
                    }
                    let printed = u32::try_from(rows.len()).unwrap_or(u32::MAX);
                    rows_left = rows_left.map(|remaining| remaining.saturating_sub(printed));
                    after = if rows_left == Some(0) { None } else { next.map(Cursor::Rows) };
                }
                ClientResponse::SiblingRows { rows, next } => {
                    for row in &rows {
                        let key = String::from_utf8_lossy(&row.key.0);
                        let context = hexadecimal(&row.context);
                        for Value(value) in &row.values {
                            let value = String::from_utf8_lossy(value);
                            out.extend_from_slice(format!("{key}\t{context}\t{value}\n").as_bytes());
                        }
                    }
                    let printed = u32::try_from(rows.len()).unwrap_or(u32::MAX);
                    rows_left = rows_left.map(|remaining| remaining.saturating_sub(printed));
                    after = if rows_left == Some(0) { None } else { next.map(Cursor::Rows) };
                }
                ClientResponse::Published { id } => {
                    let line = format!("{} {:016x} {}\n", id.origin, id.incarnation, id.sequence);
                    out.extend_from_slice(line.as_bytes());
                }
                ClientResponse::Deliveries { deliveries, next, .. } => {
                    for delivered in &deliveries {
                        let payload = String::from_utf8_lossy(&delivered.payload.0);
                        let line = format!("{}\t{}\t{payload}\n", delivered.number, delivered.id.origin);
                        out.extend_from_slice(line.as_bytes());
                    }
                    after = (!deliveries.is_empty()).then_some(Cursor::Delivery(next));
                }
                ClientResponse::Members { members, more } => {
                    print_members(&members, &mut out);
                    after = if more { members.last().map(|last| Cursor::Member(last.member.node)) } else { None };
                }
                ClientResponse::Options { options, more } => {
                    let wanted = self.option_name();
                    print_options(options.iter().filter(|row| wanted.is_none_or(|name| *name == row.name)), &mut out);
                    let found = wanted.is_some() && !out.is_empty();
                    after = if more && !found {
                        options.into_iter().next_back().map(|row| Cursor::Option(row.name))
                    } else {
                        None
                    };
                    if wanted.is_some() && !found && after.is_none() {
                        code = ExitCode::from(1);
                    }
                }
                ClientResponse::OptionSet { .. } => {}
                // `left_out` lists the replicas that were skipped.
                ClientResponse::Repaired { done, left_out } => {
                    if !left_out.is_empty() {
                        code = ExitCode::from(1);
                    }
                    print_repaired(&done, &left_out, &mut out);
                }
                ClientResponse::Ring(report) => {
                    out.extend_from_slice(ring::text(&report).as_bytes());
                    let (done, all) = report.taken_over;
                    // If a handover is incomplete, check whether it waits for nodes that are down.
                    if done < all
                        && let Ok(ClientResponse::Status(status)) =
                            connection.request(&ClientRequest::Status, timeout).await
                    {
                        out.extend_from_slice(ring::describe_blocked_handover(&status).as_bytes());
                    }
                }
                ClientResponse::Replicas(_) | ClientResponse::Overlay(_) => {
                    return Err(Failure(
                        2,
                        format!("{} sent a response that does not match the request", connection.node()),
                    ));
                }
            }

            // It is not an error if the reader closes the pipe early, as `head` does.
            if std::io::stdout().write_all(&out).is_err() || after.is_none() {
                return Ok(code);
            }
            out.clear();
        }
    }

    /// Returns the row limit of a scan, if there is one.
    fn limit(&self) -> Option<u32> {
        match self {
            KvCommand::Scan { limit, .. } => *limit,
            _ => None,
        }
    }

    /// Returns the name given to the `option` command, if any.
    fn option_name(&self) -> Option<&String> {
        match self {
            KvCommand::Option { name, .. } => name.as_ref(),
            _ => None,
        }
    }

    /// Builds the request for the page that starts at `after`, or for the first page. `rows_left`
    /// is the remainder of a scan's row limit.
    fn request(&self, after: Option<Cursor>, rows_left: Option<u32>) -> ClientRequest {
        let bytes = |text: &String| text.clone().into_bytes();
        match self {
            KvCommand::Put { key, value, level, primaries, context: Some(Context(context)) } => {
                let options = WriteOptions { level: *level, primaries: *primaries, durable: None };
                ClientRequest::Write {
                    key: Key(bytes(key)),
                    value: Some(Value(bytes(value))),
                    options,
                    context: context.clone(),
                }
            }
            KvCommand::Delete { key, level, context: Some(Context(context)) } => ClientRequest::Write {
                key: Key(bytes(key)),
                value: None,
                options: (*level).into(),
                context: context.clone(),
            },
            KvCommand::Repair => ClientRequest::Repair,
            KvCommand::Ring => ClientRequest::Ring,
            KvCommand::Leave => ClientRequest::Leave,
            KvCommand::Remove { node } => ClientRequest::Remove { node: node.0 },
            KvCommand::Put { key, value, level, primaries, context: None } => ClientRequest::PutWith {
                key: Key(bytes(key)),
                value: Some(Value(bytes(value))),
                options: WriteOptions { level: *level, primaries: *primaries, durable: None },
            },
            KvCommand::Get { key, level, primaries } => ClientRequest::GetWith {
                key: Key(bytes(key)),
                options: ReadOptions { level: *level, primaries: *primaries },
            },
            KvCommand::Delete { key, level, context: None } => {
                ClientRequest::Delete { key: Key(bytes(key)), level: *level }
            }
            KvCommand::Publish { text } => ClientRequest::Publish { payload: Value(bytes(text)) },
            KvCommand::Delivered { after: first } => {
                let after = match after {
                    Some(Cursor::Delivery(number)) => number,
                    _ => *first,
                };
                ClientRequest::Deliveries { after, limit: PAGE_ROWS }
            }
            KvCommand::Members => {
                let after = match after {
                    Some(Cursor::Member(node)) => Some(node),
                    _ => None,
                };
                ClientRequest::Members { after, limit: PAGE_ROWS }
            }
            KvCommand::Option { name: Some(name), value: Some(value) } => {
                ClientRequest::SetOption { name: name.clone(), value: value.clone() }
            }
            KvCommand::Option { .. } => {
                let after = match after {
                    Some(Cursor::Option(name)) => Some(name),
                    _ => None,
                };
                ClientRequest::Options { after, limit: PAGE_ROWS }
            }
            KvCommand::Status => ClientRequest::Status,
            KvCommand::Scan { level: None, .. } => {
                let after = match after {
                    Some(Cursor::Local(key)) => Some(key),
                    _ => None,
                };
                ClientRequest::LocalScan { after, limit: PAGE_ROWS }
            }
            KvCommand::Scan { level: Some(level), prefix, from, to, .. } => {
                let bound = |text: &String| KeyBound(bytes(text));
                let mut range = match prefix {
                    Some(prefix) => KeyRange::prefix(prefix.as_bytes()),
                    None => KeyRange { from: from.as_ref().map(bound).unwrap_or_default(), to: to.as_ref().map(bound) },
                };
                if let Some(Cursor::Rows(next)) = after {
                    range.from = next;
                }
                ClientRequest::Scan {
                    range,
                    limit: rows_left.map_or(PAGE_ROWS, |left| left.min(PAGE_ROWS)),
                    level: *level,
                }
            }
        }
    }
}

/// Formats an error. For a request that modifies data, adds whether it may have been applied.
fn describe_error(request: &ClientRequest, error: &ClientError) -> String {
    match request {
        ClientRequest::Put { .. }
        | ClientRequest::PutWith { .. }
        | ClientRequest::Delete { .. }
        | ClientRequest::Write { .. }
        | ClientRequest::SetOption { .. }
            if error.kind.is_definite() =>
        {
            with_outcome(&error.message, "the change was not applied")
        }
        ClientRequest::Put { .. }
        | ClientRequest::PutWith { .. }
        | ClientRequest::Delete { .. }
        | ClientRequest::Write { .. }
        | ClientRequest::SetOption { .. } => with_outcome(&error.message, "the change may have been applied"),
        ClientRequest::Get { .. }
        | ClientRequest::GetWith { .. }
        | ClientRequest::Scan { .. }
        | ClientRequest::Publish { .. }
        | ClientRequest::Deliveries { .. }
        | ClientRequest::Members { .. }
        | ClientRequest::Options { .. }
        | ClientRequest::Overlay
        | ClientRequest::Status
        | ClientRequest::QuickStatus
        | ClientRequest::Repair
        | ClientRequest::Ring
        | ClientRequest::Leave
        | ClientRequest::Remove { .. }
        | ClientRequest::LocalScan { .. }
        | ClientRequest::Locate { .. } => error.message.clone(),
    }
}

/// Appends the outcome of a request to the first line of its error, ahead of any `help:` line.
fn with_outcome(message: &str, outcome: &str) -> String {
    let (error, help) = message.split_at(message.find('\n').unwrap_or(message.len()));
    format!("{error} ({outcome}){help}")
}

fn print_members(members: &[KnownMember], out: &mut Vec<u8>) {
    for KnownMember { member, down } in members {
        let down = down.map_or(String::new(), |by| format!("\tmarked down by {by}"));
        let node = member.node;
        let state = member.state.name();
        let incarnation = member.incarnation;
        out.extend_from_slice(format!("{node}\t{state}\t{incarnation}\t{}{down}\n", member.vnodes).as_bytes());
    }
}

fn print_options<'a>(options: impl Iterator<Item = &'a NodeOption>, out: &mut Vec<u8>) {
    for NodeOption { name, option } in options {
        out.extend_from_slice(format!("{name}\t{}\t{}\n", option.version, option.value).as_bytes());
    }
}

/// Appends one line to `out` for each repaired replica and each skipped replica (`left_out`).
fn print_repaired(done: &[RepairReport], left_out: &[NodeId], out: &mut Vec<u8>) {
    let mut text = String::new();
    for report in done {
        text += &format!(
            "{}: {} of {} ranges differed, {} keys sent, {} received, {} round trips\n",
            report.peer,
            report.ranges_differing,
            report.ranges_compared,
            report.keys_sent,
            report.keys_received,
            report.rounds
        );
    }
    for node in left_out {
        text += &format!("{node}: skipped because it is down or did not finish in time\n");
    }
    if text.is_empty() {
        text += "no other node replicates this node's data\n";
    }
    out.extend_from_slice(text.as_bytes());
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Appends a status report to `out`: the node's state, peers, Merkle roots and counters.
fn print_status(report: &StatusReport, out: &mut Vec<u8>) {
    let hex = |bytes: &[u8]| hexadecimal(bytes);
    let mut text = format!("node          {}\nincarnation   {:016x}\n", report.node, report.incarnation);
    let waiting: Vec<String> = report.catching_up_from.iter().map(ToString::to_string).collect();
    let ready = if report.ready { "yes".to_owned() } else { format!("no, catching up from {}", waiting.join(" ")) };
    text += &format!("ready         {ready}\nkeys          {}\n", report.keys);
    text += &format!("state digest  {}\n", hex(&report.state_digest));
    if let Some(zone) = &report.zone {
        text += &format!("zone          {zone}\n");
    }
    for peer in &report.peers {
        let linked = if peer.linked { "linked" } else { "not linked" };
        let alive = if peer.alive { "alive" } else { "marked down" };
        text += &format!("peer {:<8} {linked}, {alive}\n", peer.peer.to_string());
    }
    for (token, root) in &report.merkle_roots {
        text += &format!("merkle root   {token:016x} {}\n", hex(root));
    }
    for (name, count) in &report.counters {
        text += &format!("{name} {count}\n");
    }
    out.extend_from_slice(text.as_bytes());
}

#[cfg(test)]
mod tests {
    use hearsay_core::ClientErrorKind;

    use super::*;

    #[test]
    fn a_context_is_read_as_it_was_printed() {
        let context = Context(vec![0, 17, 255]);
        assert_eq!(hexadecimal(&context.0).parse(), Ok(context));
        for wrong in ["1", "zz", "0\u{e9}"] {
            assert!(wrong.parse::<Context>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_outcome_precedes_the_help_line() {
        assert_eq!(with_outcome("bad\nhelp: fix it", "not applied"), "bad (not applied)\nhelp: fix it");
    }

    #[test]
    fn the_repair_timeout_option_has_both_names() {
        use clap::Parser;

        #[derive(Parser)]
        struct Line {
            #[command(subcommand)]
            command: KvCommand,
        }
        for name in ["repair_timeout_ms", "repair_patience_ms"] {
            let command = Line::parse_from(["kv", "option", name, "70"]).command;
            let ClientRequest::SetOption { name, .. } = command.request(None, None) else { panic!("{command:?}") };
            assert!(hearsay_core::ClusterConfig::is_option(&name), "{name}");
        }
    }

    #[test]
    fn only_errors_of_modifying_requests_report_an_outcome() {
        let error = |kind| ClientError { kind, message: "the time ran out".to_owned() };
        let key = Key(b"k".to_vec());
        let level = Level::One;
        let delete = ClientRequest::Delete { key: key.clone(), level };
        assert_eq!(
            describe_error(&delete, &error(ClientErrorKind::Timeout)),
            "the time ran out (the change may have been applied)"
        );
        assert_eq!(
            describe_error(&delete, &error(ClientErrorKind::Refused)),
            "the time ran out (the change was not applied)"
        );
        for kind in [ClientErrorKind::Timeout, ClientErrorKind::Refused] {
            assert_eq!(
                describe_error(&ClientRequest::Get { key: key.clone(), level }, &error(kind)),
                "the time ran out"
            );
        }
    }
}
