//! Tests FUSE disks and disk faults with real processes.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use hearsay::disk::{Disk, DiskOptions, Loss};
use hearsay::faults::DiskMode;
use hearsay::plan::{FailureMode, Fault, PlannedFault};
use hearsay::sandbox::process::Here;
use hearsay::sandbox::{DiskPlace, FirewallKind, Machine, NodeDied, NodePlaces, Nodes};
use hearsay_core::NodeId;
use hearsay_soak::skip::{self, Need};

use crate::disk_client::BLOCK;
use crate::support::{Case, Context, Faults, until};

const SEEDS: u64 = 4;
const STEPS: u64 = 1500;

const FUSE: &[Need] = &[skip::fuse];
const FUSE_AND_PYTHON: &[Need] = &[skip::fuse, skip::python];

pub(crate) const CASES: &[Case] = &[
    ("a_disk_does_what_a_plain_directory_does", FUSE_AND_PYTHON, |context| with_disk(context, "same", same_as_plain)),
    ("a_kill_keeps_and_a_power_cut_loses_what_was_not_synced", FUSE, |context| {
        with_disk(context, "loss", loses_unsynced_data)
    }),
    ("a_lock_ends_with_its_process", FUSE, |context| with_disk(context, "lock", locks)),
    ("a_power_cut_kills_a_node_that_waits_for_a_sync", FUSE, |context| with_disk(context, "cut", power_cut)),
    ("a_slow_disk_is_measured_and_healed", FUSE, |context| with_disk(context, "slow", slow)),
    ("a_node_whose_disk_fails_may_end", FUSE, |context| with_disk(context, "fail", failing)),
    ("a_wiped_disk_is_empty_and_can_be_used_again", FUSE, |context| with_disk(context, "wipe", wiped)),
    ("a_node_whose_disk_is_full_is_restarted", FUSE, |context| with_disk(context, "full", full)),
    ("a_corrupted_disk_is_not_hidden_by_the_cache", FUSE_AND_PYTHON, |context| with_disk(context, "rot", corrupted)),
    ("a_disk_loses_mapped_pages_without_leaving_an_error", &[skip::fuse, skip::python, small_pages], |context| {
        with_disk(context, "map", mapped_pages)
    }),
    ("a_disk_makes_synchronous_writes_durable", FUSE_AND_PYTHON, |context| {
        with_disk(context, "dsync", synchronous_writes)
    }),
    ("a_disk_drops_the_data_of_a_failed_sync", FUSE_AND_PYTHON, |context| {
        with_options(context, "retry", |options| options.failure_mode = FailureMode::Transient, retried_sync)
    }),
    ("a_disk_writes_dirty_data_back", FUSE_AND_PYTHON, |context| {
        with_options(context, "back", |options| options.writeback = Some(Duration::from_millis(50)), written_back)
    }),
    ("a_disk_has_its_size_and_reserves_space", FUSE_AND_PYTHON, |context| {
        with_options(context, "size", |options| options.size = 1 << 20, reserved_space)
    }),
];

fn with_disk(context: &Context<'_>, name: &str, case: fn(&Arc<Disk>, &Path)) {
    // Writeback would make the results depend on the speed of the machine.
    with_options(context, name, |options| options.writeback = None, case)
}

fn with_options(context: &Context<'_>, name: &str, configure: fn(&mut DiskOptions), case: fn(&Arc<Disk>, &Path)) {
    let sandbox = context.sandbox.expect("this case runs inside of a sandbox");
    let mut options = DiskOptions::default();
    configure(&mut options);
    let disk = Arc::new(Disk::serve_with(sandbox, name, options).expect("a disk"));
    let plain = sandbox.scratch().join("plain").join(name);
    fs::create_dir_all(&plain).expect("a plain directory");
    case(&disk, &plain);
}

fn client(arguments: &[&str]) -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg("disk-client").args(arguments).env_remove(hearsay::sandbox::enter::MARKER);
    command
}

fn path(disk: &Disk) -> &str {
    disk.path().to_str().expect("UTF-8")
}

/// Starts a client, and waits for its first line of output.
fn start(arguments: &[&str]) -> (Child, String, BufReader<ChildStdout>) {
    let mut child = client(arguments).stdout(Stdio::piped()).spawn().expect("a client");
    let mut output = BufReader::new(child.stdout.take().expect("its output"));
    let mut line = String::new();
    output.read_line(&mut line).expect("a line");
    (child, line.trim().to_owned(), output)
}

fn python_command() -> Command {
    let mut command = Command::new("python3");
    command.env("PATH", skip::search_path());
    command
}

/// Runs a Python script with these arguments, and checks that it succeeds.
fn python(script: &str, arguments: &[&str]) {
    let output = python_command().args(["-c", script]).args(arguments).output().expect("python3");
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Returns Python statements with a prelude that enters the disk and opens `file` as `fd`.
fn script(statements: &str) -> String {
    format!(
        "import errno, mmap, os, signal, sys, time\nos.chdir(sys.argv[1])\nfd = os.open('file', os.O_RDWR | os.O_CREAT)\n\
         def fails(call):\n  try: call()\n  except OSError as error: return error.errno\n{statements}"
    )
}

/// Starts a [`script`], and waits until it has executed the statements. It then keeps running.
fn start_script(disk: &Disk, statements: &str) -> Child {
    let script = script(&format!("{statements}\nprint('ready', flush=True); signal.alarm(60); signal.pause()"));
    let mut command = python_command();
    let mut child = command.args(["-c", &script, path(disk)]).stdout(Stdio::piped()).spawn().expect("python3");
    let mut line = String::new();
    BufReader::new(child.stdout.take().expect("its output")).read_line(&mut line).expect("a line");
    assert_eq!(line, "ready\n");
    child
}

fn cut_power(disk: &Disk, mut child: Child) -> Loss {
    disk.cut();
    child.kill().expect("killing the process");
    child.wait().expect("the exit status");
    disk.restore(None)
}

fn same_as_plain(disk: &Arc<Disk>, plain: &Path) {
    for seed in 0..SEEDS {
        let reference = plain.join(seed.to_string());
        fs::create_dir(&reference).expect("a plain directory");
        let arguments = [path(disk), reference.to_str().expect("UTF-8"), &seed.to_string(), &STEPS.to_string()];
        python(include_str!("disk_differential.py"), &arguments);
        disk.wipe();
    }
}

/// With larger pages, the `msync` in [`mapped_pages`] would write both blocks.
fn small_pages() -> Result<(), String> {
    let size = nix::unistd::sysconf(nix::unistd::SysconfVar::PAGE_SIZE);
    if size == Ok(Some(BLOCK as _)) { Ok(()) } else { Err("needs a page size of 4 KiB".to_owned()) }
}

fn mapped_pages(disk: &Arc<Disk>, _: &Path) {
    let write =
        "os.write(fd, b'a' * 8192); os.fsync(fd); m = mmap.mmap(fd, 8192); m[:] = b'b' * 8192; m.flush(0, 4096)";
    assert_eq!(cut_power(disk, start_script(disk, write)).bytes_lost, BLOCK as u64);
    python(&script("os.fsync(fd); assert os.read(fd, 9000) == b'b' * 4096 + b'a' * 4096"), &[path(disk)]);
}

fn synchronous_writes(disk: &Arc<Disk>, _: &Path) {
    for (flags, expected) in [("O_SYNC", 4096), ("O_DSYNC", 4096), ("O_DSYNC | os.O_DIRECT", 4096), ("O_DIRECT", 0)] {
        let write = format!("os.write(os.open('file', os.O_RDWR | os.{flags}), mmap.mmap(-1, 4096))");
        cut_power(disk, start_script(disk, &write));
        assert_eq!(disk.contents().1, expected, "{flags}");
        disk.wipe();
    }
    // A synchronous write does not sync the rest of the file.
    let writes = "os.write(fd, b'a' * 4096); os.pwrite(os.open('file', os.O_RDWR | os.O_DSYNC), b'b' * 200000, 4096)";
    cut_power(disk, start_script(disk, writes));
    python(&script("assert os.read(fd, 300000) == bytes(4096) + b'b' * 200000"), &[path(disk)]);
}

fn retried_sync(disk: &Arc<Disk>, _: &Path) {
    python(&script("os.write(fd, b'old'); os.fsync(fd)"), &[path(disk)]);
    disk.set_mode(DiskMode::Refusing).expect("a failing disk");
    let retry = "os.write(fd, b'new'); assert fails(lambda: os.fsync(fd)) == errno.EIO; os.fsync(fd)\n\
                 assert os.pread(fd, 9, 0) == b'new'";
    cut_power(disk, start_script(disk, retry));
    python(&script("assert os.read(fd, 9) == b'old'"), &[path(disk)]);
}

fn written_back(disk: &Arc<Disk>, _: &Path) {
    let child = start_script(disk, "os.write(fd, b'data')");
    until("the writeback", || if disk.has_unsynced() { Err("the data is dirty".to_owned()) } else { Ok(()) });
    cut_power(disk, child);
    assert_eq!(disk.contents(), (1, 4));
}

fn reserved_space(disk: &Arc<Disk>, _: &Path) {
    let fill = "assert os.statvfs('.').f_bavail == 256; os.posix_fallocate(fd, 0, 1 << 20)\n\
                assert fails(lambda: os.write(os.open('other', os.O_RDWR | os.O_CREAT), b'x')) == errno.ENOSPC\n\
                assert os.write(fd, b'x' * (1 << 20)) == 1 << 20";
    python(&script(fill), &[path(disk)]);
    assert!(disk.filled_at().is_some());
}

fn corrupted(disk: &Arc<Disk>, _: &Path) {
    python(&script("os.write(fd, bytes(100000))"), &[path(disk)]);
    assert!(disk.damage(1) > 0);
    python(&script("assert any(os.read(fd, 100000))"), &[path(disk)]);
}

fn exported(disk: &Disk, plain: &Path) -> BTreeMap<String, Vec<u8>> {
    let _ = fs::remove_dir_all(plain);
    fs::create_dir_all(plain).expect("a directory");
    disk.export(plain).expect("a copy");
    let entries = fs::read_dir(plain).expect("the copy").map(|entry| entry.expect("an entry"));
    entries
        .map(|entry| (entry.file_name().into_string().expect("UTF-8"), fs::read(entry.path()).expect("a file")))
        .collect()
}

fn loses_unsynced_data(disk: &Arc<Disk>, plain: &Path) {
    let blocks = |count: u8| -> Vec<u8> { (1..=count).flat_map(|block| [block; BLOCK]).collect() };
    let (mut child, line, _output) = start(&["count", path(disk)]);
    assert_eq!(line, "written");
    child.kill().expect("killing it");
    child.wait().expect("the exit status");
    assert_eq!(exported(disk, plain), [("renamed".to_owned(), blocks(5))].into(), "a kill loses nothing");
    disk.wipe();

    let (mut child, ..) = start(&["count", path(disk)]);
    assert!(disk.has_unsynced());
    child.kill().expect("killing it");
    disk.cut();
    child.wait().expect("the exit status");
    let loss = disk.restore(None);
    assert_eq!((loss.bytes_lost, loss.changes_lost, loss.files), (2 * BLOCK as u64, 1, 1));
    assert_eq!(exported(disk, plain), [("count".to_owned(), blocks(3))].into(), "only what was synced is left");
    // The next process finds three blocks and appends its own.
    let (mut child, ..) = start(&["count", path(disk)]);
    child.kill().expect("killing it");
    child.wait().expect("the exit status");
    let expected = [blocks(3), blocks(5)].concat();
    assert_eq!(exported(disk, plain), [("renamed".to_owned(), expected)].into());
}

fn locks(disk: &Arc<Disk>, _: &Path) {
    let (mut holder, line, _output) = start(&["lock", path(disk)]);
    assert_eq!(line, "locked");
    let (mut other, line, _output) = start(&["lock", path(disk)]);
    assert!(line.starts_with("failed: "), "{line}");
    other.wait().expect("the exit status");
    holder.kill().expect("killing it");
    holder.wait().expect("the exit status");
    let (mut next, line, _output) = start(&["lock", path(disk)]);
    assert_eq!(line, "locked");
    next.kill().expect("killing it");
    next.wait().expect("the exit status");
}

struct Fixture {
    injector: Faults,
    nodes: Nodes,
    deaths: tokio::sync::mpsc::Receiver<NodeDied>,
}

/// Starts a node that writes and syncs in a loop, and exits at the first error.
fn fixture(disk: &Arc<Disk>, plain: &Path) -> Fixture {
    let directory = path(disk).to_owned();
    let factory = Arc::new(move |_| client(&["sync", &directory]));
    let places = NodePlaces { log: plain.join("log"), disk: DiskPlace::Served(Arc::clone(disk)) };
    let (nodes, deaths) = Nodes::new(Arc::new(Here), factory, [(NodeId(1), places)].into());
    nodes.start(NodeId(1)).expect("starting it");
    let firewall = FirewallKind::Nftables.open(16).expect("the firewall");
    let fixture = Fixture { injector: Faults::new(Machine::new(firewall, nodes.clone())), nodes, deaths };
    wait_for_syncs(disk);
    fixture
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = self.nodes.kill(&self.nodes.running());
    }
}

fn wait_for_syncs(disk: &Disk) {
    let before = disk.syncs().done;
    until("a few syncs", || match disk.syncs().done {
        count if count > before + 3 => Ok(()),
        count => Err(format!("{count}")),
    });
}

fn planned(fault: Fault) -> PlannedFault {
    PlannedFault { id: "f1".to_owned(), at_ms: 0, duration_ms: 1, fault }
}

fn power_cut(disk: &Arc<Disk>, plain: &Path) {
    let mut fixture = fixture(disk, plain);
    for torn in [false, true] {
        let fault = planned(Fault::PowerCut { nodes: vec![NodeId(1)], hold_ms: 500, torn, seed: 7 });
        let made = fixture.injector.inject(&fault).expect("a power cut");
        assert_eq!(made.bit, Some(true), "{made:?}");
        assert_eq!(made.numbers["syncs_held"], 1, "{made:?}");
        assert!(made.numbers["held_us"] >= 500_000, "{made:?}");
        assert_eq!(made.numbers["bytes_lost"] + made.numbers["bytes_kept"], BLOCK as u64, "{made:?}");
        assert!(made.sentences.iter().any(|sentence| sentence.contains("signal: 9")), "{made:?}");
        assert_eq!(fixture.nodes.running(), []);
        let healed = fixture.injector.heal(&fault).expect("restoring power");
        assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
        wait_for_syncs(disk);
    }
    assert!(fixture.deaths.try_recv().is_err(), "it was killed, it did not die");
}

fn slow(disk: &Arc<Disk>, plain: &Path) {
    let mut fixture = fixture(disk, plain);
    let fault = planned(Fault::SlowDisk { nodes: vec![NodeId(1)], sync_ms: 30 });
    fixture.injector.inject(&fault).expect("a slow disk");
    wait_for_syncs(disk);
    let healed = fixture.injector.heal(&fault).expect("healing the slow disk");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    assert!(healed.numbers["sync_shortest_us"] >= 30_000, "{healed:?}");
    wait_for_syncs(disk);
    until("a sync without the delay", || match disk.syncs().shortest_ns {
        ..30_000_000 => Ok(()),
        shortest => Err(format!("the shortest took {shortest} ns")),
    });
}

fn failing(disk: &Arc<Disk>, plain: &Path) {
    let mut fixture = fixture(disk, plain);
    let fault = planned(Fault::FailingDisk { nodes: vec![NodeId(1)] });
    fixture.injector.inject(&fault).expect("a failing disk");
    until("the end of the node", || match fixture.nodes.running()[..] {
        [] => Ok(()),
        _ => Err("the process is still running".to_owned()),
    });
    let healed = fixture.injector.heal(&fault).expect("healing the failing disk");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    assert_eq!((healed.numbers["syncs_refused"], healed.numbers["ended_by_themselves"]), (1, 1), "{healed:?}");
    wait_for_syncs(disk);
    assert!(fixture.deaths.try_recv().is_err(), "the exit was expected");
}

fn full(disk: &Arc<Disk>, plain: &Path) {
    let mut fixture = fixture(disk, plain);
    let fault = planned(Fault::FullDisk { nodes: vec![NodeId(1)] });
    fixture.injector.inject(&fault).expect("a full disk");
    until("the exit of the node", || {
        if fixture.nodes.running().is_empty() { Ok(()) } else { Err("the process is still running".to_owned()) }
    });
    let healed = fixture.injector.heal(&fault).expect("free space");
    assert_eq!(
        (healed.bit, healed.healed, healed.numbers["writes_refused"]),
        (Some(true), Some(true), 1),
        "{healed:?}"
    );
    wait_for_syncs(disk);
}

fn wiped(disk: &Arc<Disk>, plain: &Path) {
    let mut fixture = fixture(disk, plain);
    let fault = planned(Fault::Wipe { node: NodeId(1) });
    let made = fixture.injector.inject(&fault).expect("a wipe");
    assert_eq!(made.bit, Some(true), "{made:?}");
    assert_eq!((made.numbers["files_removed"], made.numbers["bytes_removed"]), (1, BLOCK as u64), "{made:?}");
    assert_eq!(disk.contents(), (0, 0));
    let healed = fixture.injector.heal(&fault).expect("a new start");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    wait_for_syncs(disk);
    assert_eq!(disk.contents(), (1, BLOCK as u64));
}
