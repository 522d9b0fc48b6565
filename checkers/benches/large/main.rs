//! Measures the time and peak memory from a file of one million operations to its verdicts.
//!
//! Run `cargo bench -p hearsay-checkers --bench large`. Add `-- NAME` to select a history, and
//! `-- --keep DIRECTORY` to keep the files, for example to profile `hearsay check` on them.
//! `-- --limits` also estimates the lowest memory limit that admits each compact form.
//!
//! Each history is checked in its own process, with the default models and the allocator of
//! `hearsay check`. An imported history is measured twice: in its compact form, as the command checks
//! it by default, and with all records in memory. The benchmark needs Linux's /proc.

#![expect(clippy::disallowed_methods, reason = "a benchmark reads files and the clock")]

#[path = "../../tests/support/database.rs"]
mod database;
#[path = "../histories/mod.rs"]
mod histories;
#[path = "../usage/mod.rs"]
mod usage;
#[path = "../../tests/support/workloads.rs"]
mod workloads;

use std::fs::{self, File};
use std::io::{BufReader, BufWriter, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use database::{Isolation, Shape};
use hearsay_checkers::import::Settings;
use hearsay_checkers::stream::{Reader, Request, Route, check_compact};
use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict, judge, models_for, read_jsonl, strongest};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const OPERATIONS: usize = 1_000_000;

const LISTS: Shape = Shape {
    isolation: Isolation::Serializable,
    lists: true,
    transactions: OPERATIONS,
    operations: 4,
    processes: 20,
    keys: 100,
    writes_per_key: 16,
    seed: 1,
};

/// The forms in which a history can be held in memory.
const COMPACT: &str = "compact";
const RECORDS: &str = "records";

/// A history, and the calls that check it with all records in memory.
struct Benchmark {
    file: &'static str,
    write: fn(&mut BufWriter<File>),
    check: fn(File) -> Vec<Verdict>,
}

const BENCHMARKS: [Benchmark; 5] = [
    Benchmark {
        file: "list-append.edn",
        write: |out| {
            out.write_all(database::edn(&database::simulate(LISTS)).as_bytes()).expect("the history is written");
        },
        check: |file| check_hierarchy(import(file)),
    },
    Benchmark {
        file: "log.edn",
        write: |out| workloads::write_log(OPERATIONS, out),
        check: |file| check_each_model(import(file)),
    },
    Benchmark {
        file: "set.edn",
        write: |out| workloads::write_set(OPERATIONS, out),
        check: |file| check_each_model(import(file)),
    },
    Benchmark {
        file: "registers.edn",
        write: |out| workloads::write_registers(OPERATIONS, out),
        check: |file| check_hierarchy(import(file)),
    },
    Benchmark {
        file: "registers.jsonl",
        write: |out| histories::write_jsonl(OPERATIONS as u64, 100, 10, 0, 0, out),
        check: |file| {
            let history = read_jsonl(BufReader::with_capacity(1 << 18, file)).expect("the history is valid");
            strongest(Box::leak(Box::new(Case { history, ..Case::default() })), &CheckOptions::default()).verdicts()
        },
    },
];

fn settings() -> Settings {
    let mut settings = Settings::default();
    // With a limit, the importer measures every record, as it does for the command.
    settings.memory_bytes_max = 1 << 40;
    settings.threads = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    settings
}

fn check_compact_form(path: &Path, bytes: u64) -> Vec<Verdict> {
    let settings = settings();
    let reader = Reader::new(&settings).file("", bytes, || File::open(path).expect("the file exists"));
    let routed = reader.check_or_load(&Request::default(), &CheckOptions::default).expect("the history is valid");
    assert_eq!(routed.route, Route::Compact);
    routed.checked.map_or_else(|| check_hierarchy(Box::leak(Box::new(routed.case))), |checked| checked.verdicts)
}

/// Returns the memory limit in megabytes that the compact form needs. It extrapolates from the part
/// of the file that a lower limit admits.
fn limit_mb(path: &Path) -> f64 {
    let file = File::open(path).expect("the file exists");
    let bytes = file.metadata().expect("the file has a size").len();
    let mut settings = settings();
    settings.memory_bytes_max = 90_000_000;

    let open = &mut || (&file).rewind().map(|()| Box::new(&file) as Box<dyn Read>);
    check_compact(open, bytes, &settings, &[], &CheckOptions::default);
    let read = (&file).stream_position().expect("the file has a position");
    settings.memory_bytes_max as f64 / 1e6 * bytes as f64 / read as f64
}

/// Reads all records of a history. Like the command, the benchmark never frees them.
fn import(mut file: File) -> &'static Case {
    let recording = settings().read(&mut [("", &mut file)]).recording.expect("the history is valid");
    recording.operations().expect("the records can be paired");
    Box::leak(Box::new(Case { recording: Some(recording), ..Case::default() }))
}

/// Checks the register models or the isolation levels, strongest first.
fn check_hierarchy(case: &Case) -> Vec<Verdict> {
    let options = CheckOptions::default();
    assert!(models_for(case, &options).len() > 1, "several models apply");
    strongest(case, &options).verdicts()
}

fn check_each_model(case: &Case) -> Vec<Verdict> {
    let options = CheckOptions::default();
    let check = |model| judge(case, &[model], &options).expect("the model exists");
    models_for(case, &options).into_iter().flat_map(check).collect()
}

fn main() {
    let mut arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    if let [mode, path, form] = arguments.as_slice()
        && mode == "--measure"
    {
        return measure(Path::new(path), form);
    }
    let shows_limits = arguments.extract_if(.., |argument| argument == "--limits").count() > 0;
    let kept = arguments.iter().position(|argument| argument == "--keep").map(|at| {
        assert!(at + 1 < arguments.len(), "--keep needs a directory");
        arguments.remove(at);
        PathBuf::from(arguments.remove(at))
    });
    let temporary = std::env::temp_dir().join(format!("hearsay-large-{}", std::process::id()));
    let directory = kept.as_ref().unwrap_or(&temporary);
    fs::create_dir_all(directory).expect("the directory is created");
    println!("{:<16} {:<8} {:>8} {:>8} {:>8} {:>8}", "history", "form", "file MB", "CPU s", "peak MB", "wall s");
    let mut has_failed = false;
    for benchmark in BENCHMARKS.iter().filter(|benchmark| arguments.iter().all(|name| benchmark.file.contains(name))) {
        let path = directory.join(benchmark.file);
        let mut out = BufWriter::new(File::create(&path).expect("the file is created"));
        (benchmark.write)(&mut out);
        out.flush().expect("the history is written");
        let program = std::env::current_exe().expect("the benchmark has a path");
        let is_imported = path.extension().is_some_and(|extension| extension == "edn");
        for form in [COMPACT, RECORDS].into_iter().filter(|form| is_imported || *form == RECORDS) {
            let status = Command::new(&program).arg("--measure").arg(&path).arg(form).status();
            has_failed |= !status.is_ok_and(|status| status.success());
        }
        if shows_limits && is_imported {
            println!("{:<16} {:<8} {:>26.0}", benchmark.file, "limit", limit_mb(&path));
        }
    }
    if kept.is_none() {
        fs::remove_dir_all(&temporary).expect("the temporary directory is removed");
    }
    assert!(!has_failed, "a measurement failed");
}

/// Checks one history and prints its row.
fn measure(path: &Path, form: &str) {
    let benchmark = BENCHMARKS.iter().find(|benchmark| path.ends_with(benchmark.file)).expect("a benchmark's file");
    let file = File::open(path).expect("the file exists");
    let bytes = file.metadata().expect("the file has a size").len();

    let started = Instant::now();
    let verdicts = if form == COMPACT { check_compact_form(path, bytes) } else { (benchmark.check)(file) };
    assert!(!verdicts.is_empty(), "no model applies");
    for verdict in verdicts {
        assert_eq!(verdict.judgement, Judgement::Holds, "{}: {:?}", verdict.checker, verdict.explanation);
    }

    let cpu = usage::cpu_seconds();
    let peak = usage::peak_mb();
    let wall = started.elapsed().as_secs_f64();
    let file_mb = bytes as f64 / 1e6;
    println!("{:<16} {form:<8} {file_mb:>8.0} {cpu:>8.2} {peak:>8.0} {wall:>8.2}", benchmark.file);
}
