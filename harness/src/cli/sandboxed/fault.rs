//! `hearsay fault`: asks the harness of the surrounding `hearsay shell` to inject, list or heal faults.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use hearsay_faults::{KINDS, KindDoc};
use hearsay_plan::ManualFault;
use hearsay_sandbox::shell::{self, Reply, Request};
use hearsay_support::durations::parse_time;

use crate::cli::output::{announce, failed, print, print_error, print_json, report_usage_error, warn};

const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);

const EXAMPLES: &str = "\
Examples:
  hearsay fault crash leader
  hearsay fault partition n1 n2
  hearsay fault links n3 latency=50ms loss=5%
  hearsay fault heal";

/// The arguments of `hearsay fault`.
#[derive(Debug, Args)]
#[command(after_help = kinds_help())]
pub(crate) struct FaultArgs {
    /// The kind of fault to inject, `heal`, `list` for the nodes and active faults, or `leader` for
    /// the leader's name
    #[arg(value_name = "ACTION")]
    action: String,
    /// The targets of the fault (nodes, roles, `leader` or `all`), and its parameters as KEY=VALUE.
    /// `heal` takes the IDs of faults. Without any, it heals all faults and restarts exited nodes
    #[arg(value_name = "ARGUMENT")]
    arguments: Vec<String>,
    /// How long `heal` waits for the cluster to recover once no fault is active [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    wait: Option<Duration>,
    /// Make `heal` return without waiting for the cluster to recover
    #[arg(long, conflicts_with = "wait")]
    no_wait: bool,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
}

fn kinds_help() -> String {
    let line = |kind: &KindDoc| {
        let keys = Vec::from_iter(ManualFault::keys(kind).chunks(6).map(|keys| keys.join(", ")));
        format!("  {:20}{}", kind.name, keys.join(&format!(",\n{:22}", ""))).trim_end().to_owned()
    };
    let kinds = Vec::from_iter(KINDS.iter().map(line)).join("\n");
    format!("Faults and their keys (see docs/reference/faults.md):\n{kinds}\n\n{EXAMPLES}")
}

pub(crate) fn run(args: &FaultArgs) -> ExitCode {
    let request = match args.request() {
        Ok(request) => request,
        Err(error) => return report_usage_error(&error),
    };
    let reply = match shell::send(&request) {
        Ok(reply) => reply,
        Err(error) => return failed(&format!("cannot communicate with `hearsay shell`: {error}")),
    };

    if args.json {
        print_json(&reply);
    } else {
        print_reply(&request, &reply);
    }
    reply.failure.map_or(ExitCode::SUCCESS, |failure| {
        print_error(&failure.error);
        ExitCode::from(failure.exit_code)
    })
}

impl FaultArgs {
    fn request(&self) -> Result<Request, String> {
        if !shell::is_inside() {
            return Err("`hearsay fault` works only inside `hearsay shell`\n\
                        help: start a cluster first, for example with `hearsay shell quickstart`"
                .to_owned());
        }

        let action = self.action.as_str();
        let arguments = self.arguments.clone();
        let wait = (!self.no_wait).then_some(self.wait.unwrap_or(RECOVERY_TIMEOUT));
        match action {
            "heal" => Ok(Request::Heal { ids: arguments, wait }),
            _ if self.no_wait || self.wait.is_some() => {
                Err("--wait and --no-wait apply only to `heal`\nhelp: remove the option".to_owned())
            }
            "list" | "leader" if !arguments.is_empty() => {
                Err(format!("`{action}` takes no arguments\nhelp: remove `{}`", arguments.join(" ")))
            }
            "list" => Ok(Request::List),
            "leader" => Ok(Request::Leader),
            _ => Ok(Request::Inject { kind: action.to_owned(), arguments, wait }),
        }
    }
}

fn print_reply(request: &Request, reply: &Reply) {
    if let Some(leader) = &reply.leader {
        print(&format!("{leader}\n"));
    }
    for node in &reply.nodes {
        let process = node.pid.map(|pid| format!("process {pid}")).or(node.exit_status.clone()).unwrap_or_default();
        let role = node.role.as_ref().map(|role| format!(" ({role})")).unwrap_or_default();
        print(&format!("{}{role} {}: {}, {process}\n", node.name, node.state, node.address));
    }
    for fault in &reply.faults {
        print(&format!("{} {}: {} {}\n", fault.id, fault.state, fault.name, fault.targets));
        for sentence in &fault.evidence {
            announce(&format!("  {sentence}\n"));
        }
        if fault.took_effect == Some(false) && reply.failure.is_none() {
            warn(&format!("there is no evidence that {} affected the nodes, which may have been idle", fault.id));
        }
    }

    match (request, reply.recovered_ms) {
        (_, Some(took_ms)) => announce(&format!("The cluster recovered after {:.1} s.\n", took_ms as f64 / 1e3)),
        (Request::Heal { wait: Some(_), .. }, None) if reply.failure.is_none() => {
            announce("Recovery was not verified, because other faults are active.\n");
        }
        (Request::List, _) if reply.faults.is_empty() => announce("No fault is active.\n"),
        _ => {}
    }
}
