//! Measures the full synchronization of a Redis replica, which is a reference for the repair benchmark.

use std::io::{BufWriter, ErrorKind, Write};
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::local_cluster::Process;

const TIMEOUT: Duration = Duration::from_secs(120);

/// A server on a loopback port.
struct Server {
    port: String,
    _process: Process,
    directory: tempfile::TempDir,
}

impl Server {
    fn start() -> std::io::Result<Server> {
        let directory = tempfile::tempdir()?;
        let port = TcpListener::bind(("127.0.0.1", 0))?.local_addr()?.port().to_string();
        // By default, Redis waits five seconds for more replicas.
        let child = Command::new("redis-server")
            .args(["--bind", "127.0.0.1", "--port", &port, "--unixsocket", "socket"])
            .args(["--save", "", "--repl-diskless-sync-delay", "0"])
            .current_dir(directory.path())
            .stdout(Stdio::null())
            .spawn()?;
        Ok(Server { port, _process: Process(child), directory })
    }

    /// Returns a client command. It uses the socket file, which no other server can have.
    fn client(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("redis-cli");
        command.args(["-s", "socket"]).args(arguments).current_dir(self.directory.path());
        command
    }

    fn wait_for_keys(&self, count: usize) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        let size = || self.client(&["dbsize"]).output().context("cannot run redis-cli");
        while size()?.stdout != format!("{count}\n").as_bytes() {
            ensure!(Instant::now() < deadline, "Redis did not have {count} keys within {TIMEOUT:?}");
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }
}

/// Returns the median time in which an empty replica copies the entries, or `None` if Redis is not installed.
pub(super) fn full_sync(
    entries: impl ExactSizeIterator<Item = (String, String)>,
    rounds: usize,
) -> Result<Option<Duration>> {
    let primary = match Server::start() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        started => started?,
    };
    primary.wait_for_keys(0)?;

    let count = entries.len();
    let mut loader = Process(primary.client(&["--pipe"]).stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?);
    let mut input = BufWriter::new(loader.0.stdin.take().context("redis-cli has no standard input")?);
    for (key, value) in entries {
        write!(input, "SET {key} {value}\r\n")?;
    }
    drop(input.into_inner()?);
    primary.wait_for_keys(count)?;

    let mut times = Vec::new();
    for _ in 0..rounds {
        let replica = Server::start()?;
        replica.wait_for_keys(0)?;
        let began = Instant::now();
        replica.client(&["replicaof", "127.0.0.1", &primary.port]).output()?;
        replica.wait_for_keys(count)?;
        times.push(began.elapsed());
    }
    times.sort();
    Ok(Some(times[rounds / 2]))
}
