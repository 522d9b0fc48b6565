//! Small programs that use a disk. They run as separate processes, because a process must not
//! access a mount that it serves.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::ExitCode;

/// The size of each write in bytes.
pub(crate) const BLOCK: usize = 4096;

pub(crate) fn run(arguments: &[String]) -> ExitCode {
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match arguments[..] {
        ["count", directory] => count(Path::new(directory)),
        ["sync", directory] => sync(Path::new(directory)),
        ["lock", directory] => lock(Path::new(directory)),
        ["measure", directory] => measure(Path::new(directory)),
        _ => panic!("no such client: {arguments:?}"),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("failed: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Waits until this process is killed.
fn wait() -> ! {
    loop {
        std::thread::park();
    }
}

fn print_line(text: &str) {
    println!("{text}");
    io::stdout().flush().expect("standard output");
}

/// Writes three blocks and syncs them, writes two more without a sync, and waits.
fn count(directory: &Path) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).create(true).open(directory.join("count"))?;
    for block in 1..=3u8 {
        file.write_all(&[block; BLOCK])?;
    }
    file.sync_data()?;
    fs::rename(directory.join("count"), directory.join("renamed"))?;
    for block in 4..=5u8 {
        file.write_all(&[block; BLOCK])?;
    }
    print_line("written");
    wait()
}

/// Writes and syncs until it is killed. Like a database, it exits at the first error.
fn sync(directory: &Path) -> io::Result<()> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(directory.join("sync"))?;
    print_line("begins");
    loop {
        file.write_all_at(&[1; BLOCK], 0)?;
        file.sync_data()?;
    }
}

/// Holds a file lock, or fails if another process holds it.
fn lock(directory: &Path) -> io::Result<()> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(directory.join("lock"))?;
    file.try_lock().map_err(io::Error::from)?;
    print_line("locked");
    wait()
}

/// Prints the latency of a 4 KiB write followed by `fdatasync`.
fn measure(directory: &Path) -> io::Result<()> {
    let file = OpenOptions::new().write(true).create(true).truncate(false).open(directory.join("measure"))?;
    let mut times = Vec::new();
    for number in 0..4_000 {
        let began = std::time::Instant::now();
        file.write_all_at(&[number as u8; BLOCK], number % 256 * BLOCK as u64)?;
        file.sync_data()?;
        times.push(began.elapsed());
    }
    times.sort();
    let at = |share: usize| times[times.len() * share / 100].as_secs_f64() * 1e6;
    println!("median {:.0} us, 99 % within {:.0} us", at(50), at(99));
    Ok(())
}
