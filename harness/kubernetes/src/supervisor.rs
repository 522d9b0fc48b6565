//! The main process of a pod. It runs the shard, and keeps the results available for the client.
//!
//! The shard's output stays out of the container's log, because it quotes the user's settings.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use std::{env, io, thread};

use hearsay_engine::store::write_json;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::archive;
use crate::placeholders::Placeholders;
use crate::pod::{
    ERRORS, EVICTED, EXIT_CODE, FILES, INPUT, MISSING_INPUT, RELEASED, RESULTS, Request, STOP, STORE, request, status,
};

const OUTPUT: &str = "output.log";
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time for which a terminating pod offers its failures. By default, Kubernetes kills it after 30 s.
const HANDOVER_MAX: Duration = Duration::from_secs(28);

/// Runs the shard, and waits until the client releases the pod or Kubernetes terminates it.
pub(crate) fn run(root: &Path) -> io::Result<()> {
    let terminated = hearsay_batch::watch_signals(Arc::default()).map_err(io::Error::other)?;
    archive::unpack(File::open(Path::new(INPUT.0).join(INPUT.1))?, root)?;
    [STORE, RESULTS].iter().try_for_each(fs::create_dir_all)?;
    let mut shard = Shard::start(root)?;

    while !exists(RELEASED) && !terminated.load(Ordering::Relaxed) {
        shard.poll()?;
        thread::sleep(POLL_INTERVAL);
    }
    if !exists(RELEASED) {
        hand_over(&mut shard, root)?;
    }

    shard.process.kill()?;
    if exists(EVICTED) || !exists(RELEASED) {
        return Err(io::Error::other("the pod was terminated before its shard was complete"));
    }
    Ok(())
}

/// Stops the shard of a terminating pod. If the shard has found a failure, the pod waits for the
/// client, because its replacement may not find that failure again.
fn hand_over(shard: &mut Shard, root: &Path) -> io::Result<()> {
    if !shard.poll()? {
        [EVICTED, STOP].iter().try_for_each(|marker| fs::write(marker, ""))?;
    }

    let deadline = Instant::now() + HANDOVER_MAX;
    while Instant::now() < deadline && !exists(RELEASED) && (!shard.poll()? || status(root)?.has_failure()) {
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

fn exists(marker: &str) -> bool {
    Path::new(marker).exists()
}

struct Shard {
    process: Child,
    placeholders: Option<Placeholders>,
    is_interrupted: bool,
}

impl Shard {
    fn start(root: &Path) -> io::Result<Shard> {
        let Request { arguments, campaigns, directory, environment, shards, unsent, .. } = request()?;
        let index = env::var("JOB_COMPLETION_INDEX").ok().and_then(|index| index.parse::<u64>().ok());
        let index = index.ok_or_else(|| io::Error::other("the pod does not belong to an indexed Job"))?;
        let in_pod = |path: &Path| path.strip_prefix("/").map_or(path.to_owned(), |path| root.join(FILES).join(path));
        let placeholders = Placeholders::create(&unsent);

        let mut command = Command::new(env::current_exe()?);
        command.args(arguments).arg(format!("--shard={}/{shards}", index + 1));
        command.arg("--store").arg(root.join(STORE)).arg("--results").arg(root.join(RESULTS));
        command.arg("--").args(campaigns.iter().map(|campaign| in_pod(Path::new(campaign))));
        command.current_dir(in_pod(&directory)).envs(environment);
        command.stdin(Stdio::null()).stdout(File::create(OUTPUT)?).stderr(File::create(ERRORS)?);
        Ok(Shard { process: command.spawn()?, placeholders, is_interrupted: false })
    }

    /// Interrupts the shard if necessary, and publishes its exit code. Returns whether it has ended.
    fn poll(&mut self) -> io::Result<bool> {
        // The exit is checked first, so that no read before it is missed.
        let exit = self.process.try_wait()?;
        if let Some(path) = self.placeholders.as_ref().and_then(Placeholders::take_read) {
            write_json(Path::new(MISSING_INPUT), path).map_err(io::Error::other)?;
            self.placeholders = None;
        }

        match exit {
            Some(exit) if !exists(EXIT_CODE) => {
                let code = exit.code().or(exit.signal().map(|signal| 128 + signal));
                write_json(Path::new(EXIT_CODE), &code).map_err(io::Error::other)?;
            }
            None if !self.is_interrupted && (exists(STOP) || exists(MISSING_INPUT)) => {
                self.is_interrupted = true;
                kill(Pid::from_raw(self.process.id() as i32), Signal::SIGINT)?;
            }
            _ => {}
        }
        Ok(exit.is_some())
    }
}
