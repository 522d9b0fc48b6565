//! `hearsay overlay`: renders and summarizes the gossip overlay (the graph of connections between
//! nodes) of a stored run, a running cluster, or a simulated mass failure. A `Round` is one
//! snapshot.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use hearsay_core::NodeId;
use hearsay_lab::overlay::mass_failure;
use hearsay_lab::overlay::snapshots::{Drawn, Round, choose, draw, stored};
use hearsay_runs::OwnFiles;

use crate::cli::output::{failed, print, report_usage_error};
use crate::cli::{overwrites, platform};

/// Arguments of `hearsay overlay`.
#[derive(Args, Debug)]
pub(crate) struct OverlayArgs {
    /// A stored run or its metrics.jsonl, to plot its overlay over time
    #[arg(conflicts_with_all = ["config", "nodes", "kill", "seed"], value_parser = crate::cli::paths::resolve_run)]
    run: Option<PathBuf>,
    /// The configuration file of a node in a running cluster. client.pem and client.key must be in
    /// the same directory as its ca.pem
    #[arg(long, value_name = "FILE", conflicts_with_all = ["nodes", "kill", "seed"])]
    config: Option<PathBuf>,
    /// The number of snapshots to plot, for a stored run or a running cluster
    #[arg(long = "snapshots", visible_alias = "moments", value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=12))]
    moments: u64,
    /// The interval between snapshots of a running cluster, in seconds
    #[arg(long, default_value_t = 2.0)]
    every: f64,
    /// The number of nodes to simulate, if neither a run nor --config is given
    #[arg(long, default_value_t = 100)]
    nodes: u16,
    /// The fraction of the simulated nodes that fail at the same time
    #[arg(long, default_value_t = 0.3)]
    kill: f64,
    /// The seed of the simulation
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The file to write the diagram to. The default is overlay.svg
    #[arg(long)]
    svg: Option<PathBuf>,
}

impl OverlayArgs {
    fn file(&self) -> &Path {
        self.svg.as_deref().unwrap_or(Path::new("overlay.svg"))
    }

    /// Reserves the default file. The user can name any file except an input.
    fn reserve(&self) -> Result<Option<OwnFiles>, String> {
        overwrites::check(&[("--svg", Some(self.file()))], self.run.iter().chain(&self.config))?;
        let reserved = self.svg.is_none().then(|| OwnFiles::reserve_file(self.file(), "name a file with --svg"));
        reserved.transpose().map_err(|error| error.to_string())
    }
}

/// Runs the command on the source that the arguments select.
pub(crate) fn run(args: &OverlayArgs) -> ExitCode {
    if let Err(error) = args.reserve() {
        return report_usage_error(&error);
    }

    if let Some(run) = &args.run {
        return match stored(run) {
            Ok(rounds) => render_snapshots(
                &format!("hearsay overlay: {}", run.display()),
                args,
                &choose(&rounds, args.moments as usize),
                &[],
            ),
            Err(error) => report_usage_error(&error),
        };
    }

    if let Some(config) = &args.config {
        if let Err(error) = platform::require_sandbox("watching a running cluster") {
            return failed(&error);
        }
        if !(0.0..=3_600.0).contains(&args.every) {
            return report_usage_error(&"--every is out of range\nhelp: use a value from 0 to 3600 seconds");
        }

        return match platform::watch_overlay(config, args.moments, args.every) {
            Ok((rounds, members)) => render_snapshots(
                &format!("hearsay overlay: the cluster of {}", config.display()),
                args,
                &rounds.iter().collect::<Vec<_>>(),
                &members,
            ),
            Err(error) => report_usage_error(&format!("{error:#}")),
        };
    }

    run_simulation(args)
}

fn render_snapshots(title: &str, args: &OverlayArgs, rounds: &[&Round], members: &[NodeId]) -> ExitCode {
    write(title, args, &draw(rounds, members))
}

fn write(title: &str, args: &OverlayArgs, Drawn { picture, summary }: &Drawn) -> ExitCode {
    let file = args.file();
    let write = || {
        std::fs::write(file, picture).map_err(|error| {
            format!("cannot write {}: {error}\nhelp: choose a writable file with --svg", file.display())
        })
    };
    let written = args.reserve().and_then(|reserved| match reserved {
        Some(reserved) => reserved.write(write).map_err(|error| error.to_string())?,
        None => write(),
    });
    if let Err(error) = written {
        return failed(&error);
    }
    print(&format!("{title}\n\n{summary}\ndiagram: {}\n", file.display()));
    ExitCode::SUCCESS
}

fn run_simulation(args: &OverlayArgs) -> ExitCode {
    if !(2..=10_000).contains(&args.nodes) || !(0.0..1.0).contains(&args.kill) {
        return report_usage_error(
            &"--nodes or --kill is out of range\n\
             help: --nodes must be from 2 to 10000, and --kill at least 0 and less than 1",
        );
    }
    let title = format!(
        "hearsay overlay: {} nodes, HyParView and Plumtree, {:.0}% fail at the same time, seed {}",
        args.nodes,
        args.kill * 100.0,
        args.seed
    );
    write(&title, args, &mass_failure(args.nodes, args.kill, args.seed))
}
