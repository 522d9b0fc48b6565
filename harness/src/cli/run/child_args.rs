//! Converts the options of `hearsay run` back to arguments, for the child processes that run one
//! campaign of a batch or one seed of a campaign.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use clap::ValueEnum;
use hearsay_batch::Job;

use super::args::RunArgs;
use crate::cli::output::verbosity_flag;
use crate::cli::platform::{self, DiskKind, FirewallKind};

impl RunArgs {
    /// Returns the arguments that run one campaign, or the plan if `campaign` is `None`, within
    /// `time`. The report options are omitted.
    pub(super) fn child_args(&self, campaign: Option<&str>, time: Option<Duration>) -> Vec<OsString> {
        let mut arguments: Vec<OsString> = vec!["run".into()];
        arguments.extend(campaign.map(OsString::from));

        let mut option = |name: &str, value: Option<OsString>| {
            if let Some(value) = value {
                arguments.extend([name.into(), value]);
            }
        };

        let number = |number: Option<u64>| number.map(|number| number.to_string().into());
        option("--plan", self.plan.as_ref().map(Into::into));
        option("--seed", number(self.seed));
        option("--seeds", number(self.seeds));
        option("--for", time.map(|time| format!("{}ms", time.as_millis()).into()));
        option("--shard", self.batch.shard.map(|shard| shard.to_string().into()));
        option("--at-least", number(self.batch.at_least));
        option("--jobs", self.runs_max().and(self.jobs).map(|jobs| jobs.to_string().into()));
        for setting in &self.set {
            option("--set", Some(setting.to_string().into()));
        }
        option("--stop-after", number(self.stop_after));
        option("--retry", number(self.retry));
        option("--stop-on", self.stop_on.as_ref().map(Into::into));
        option("--plant", self.planted().map(Into::into));
        option("--events", self.events.as_ref().map(Into::into));
        option("--store", Some(self.store.as_os_str().to_owned()));

        // Pass these only if they differ from the default, because `--sim` rejects both.
        let firewall = if self.firewall == FirewallKind::default() { None } else { self.firewall.to_possible_value() };
        option("--firewall", firewall.map(|value| value.get_name().into()));
        option("--disks", (self.disks != DiskKind::default()).then(|| self.disks.to_string().into()));

        for (name, is_set) in [
            ("--swarm", self.swarm),
            ("--no-swarm", self.no_swarm),
            ("--json", self.json),
            ("--keep-data", self.keep_data),
            ("--require-faults", self.require_faults),
            ("--sim", self.sim),
            ("--store-all", self.store_all),
            ("--twice", self.twice),
            ("--require-coverage", self.require_marks),
        ] {
            if is_set {
                arguments.push(name.into());
            }
        }
        arguments
    }

    /// Returns the child process that executes one real run of several and prints its report as
    /// JSON. If `is_silent` is set, the child shows no progress of its own.
    pub(super) fn job_command(&self, job: &Job, is_silent: bool) -> Command {
        let mut command = platform::own_command();
        command.args(["run", "--json"]).args(if is_silent { Some("--quiet") } else { verbosity_flag() });
        match &job.plan {
            Some(path) => {
                // A plan lacks the secrets of `--set`.
                let subject = self.campaign.as_ref().and_then(|name| self.load(name).ok()?.subject);
                for (name, secret) in subject.iter().flat_map(|subject| subject.given_secrets()) {
                    command.env(name, secret.expose());
                }
                command.arg("--plan").arg(path)
            }
            None => command
                .args(&self.campaign)
                .args(["--seed", &job.seed.to_string()])
                .args(self.set.iter().map(|setting| format!("--set={setting}")))
                .args(self.swarm_option()),
        };
        command.arg("--store").arg(&self.store);
        let firewall = self.firewall.to_possible_value().expect("every kind of firewall has a name");
        command.args(["--firewall", firewall.get_name(), "--disks", &self.disks.to_string()]);
        command.args(self.keep_data.then_some("--keep-data"));
        command.args(self.require_faults.then_some("--require-faults"));
        command.args(self.planted().map(|bug| format!("--plant={bug}")));
        command
    }

    /// Returns the command that runs the campaign without a seed, or that runs the plan.
    pub(super) fn command(&self, campaign: &str) -> String {
        match &self.plan {
            Some(plan) => {
                let sim = if self.sim { " --sim" } else { "" };
                format!("hearsay run{sim} --plan {}", hearsay_engine::shell_word(Path::new(plan)))
            }
            None => self.replay_prefix(campaign).trim_end_matches(" --seed").to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        args: RunArgs,
    }

    #[test]
    fn child_arguments_parse_to_the_same_options() {
        for line in [
            "run q",
            "run q --seed 7 --firewall iptables --disks plain --json --keep-data --require-faults --store s",
            "run q --seed 7 --seeds 20 --for 1500ms --swarm --stop-after 2 --stop-on stale-read --retry 3",
            "run q --sim --seeds 20 --jobs 2 --store-all --require-marks",
            "run q --sim --seed 3 --seeds 20 --shard 2/3 --at-least 5",
            "run q --seeds 4 --jobs 2 --set rate=5 --set between=[1s,2s]",
            "run q --seeds 4 --jobs auto",
            "run q --sim --twice --seed 1",
            "run q --sim --events e.jsonl",
            "run --plan p.yaml --sim",
        ] {
            let parsed = Line::try_parse_from(line.split(' ')).expect(line);
            let again = Line::try_parse_from(parsed.args.child_args(parsed.args.campaign.as_deref(), parsed.args.time));
            assert_eq!(format!("{:?}", again.expect(line)), format!("{parsed:?}"));
        }
    }
}
