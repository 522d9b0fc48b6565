//! Measures CPU time and memory on the workloads for which other checkers were measured. Each row
//! runs in its own process.
//!
//! Run `cargo bench -p hearsay-checkers --bench cpu_time`, and add a filter such as `-- one-key` to
//! select rows. Wall time is unreliable on a busy machine, so this reports the CPU time of all
//! threads. It also reports that time relative to a reference task in the same process: counting
//! the lines of the input file. It needs Linux's /proc.

#![expect(clippy::disallowed_methods, reason = "a benchmark reads files")]

#[path = "../tests/support/database.rs"]
mod database;
mod histories;
mod usage;

use std::fs::{self, File};
use std::hint::black_box;
use std::io::{BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use database::{Isolation, Shape, edn, plume, simulate};
use hearsay_checkers::History;
use hearsay_checkers::import::{ImportOptions, Settings, read_recording, read_transactions};
use hearsay_checkers::stream::{Reader, Request, check_stream};
use hearsay_checkers::transactions::TransactionHistory;
use hearsay_checkers::{Case, CheckOptions, Judgement, Verdict, judge};
use usage::{cpu_seconds, peak_mb};

const LISTS: Shape = Shape {
    isolation: Isolation::Serializable,
    lists: true,
    transactions: 100_000,
    operations: 4,
    processes: 20,
    keys: 100,
    writes_per_key: 64,
    seed: 1,
};
const REGISTERS: Shape = Shape { lists: false, operations: 8, keys: 1_000, writes_per_key: usize::MAX, ..LISTS };

/// The input of a row.
#[derive(Clone, Copy)]
enum Input {
    /// A `history.jsonl`: operations, keys, clients, and the percentage of indeterminate
    /// operations.
    Jsonl(u64, u64, u64, u64),
    /// A history with stale reads: operations, keys, clients, and the percentage of stale reads.
    StaleReads(u64, u64, u64, u64),
    /// A history of lagging replicas: operations, keys, clients, and the lag in writes.
    LaggingReplicas(u64, u64, u64, u64),
    Edn(Shape),
    Plume(Shape),
}

impl Input {
    fn write(self, out: &mut impl Write) {
        let text = match self {
            Input::Jsonl(operations, keys, clients, info) => {
                return histories::write_jsonl(operations, keys, clients, info, 0, out);
            }
            Input::StaleReads(operations, keys, clients, stale_percent) => {
                return histories::write_jsonl(operations, keys, clients, 0, stale_percent, out);
            }
            Input::LaggingReplicas(operations, keys, clients, lag) => {
                return histories::write_lagging_replicas_jsonl(operations, keys, clients, lag, out);
            }
            Input::Edn(shape) => edn(&simulate(shape)),
            Input::Plume(shape) => plume(&simulate(shape)),
        };
        out.write_all(text.as_bytes()).expect("the history is written");
    }
}

/// The part of the work that is measured.
#[derive(Clone, Copy, PartialEq)]
enum Measured {
    /// Checking a history that is already in memory.
    Check,
    /// Reading the history, and checking it if the row has a model.
    Read,
    /// Checking the history while streaming it.
    Stream,
}

/// A benchmark row: its name, its input, its model, and its target in CPU seconds.
struct Row {
    name: &'static str,
    input: Input,
    /// The model, or `None` if the row only reads.
    model: Option<&'static str>,
    measured: Measured,
    goal_s: f64,
}

const fn row(name: &'static str, input: Input, model: Option<&'static str>, measured: Measured, goal_s: f64) -> Row {
    Row { name, input, model, measured, goal_s }
}

const ONE_KEY: Input = Input::Jsonl(100_000, 1, 5, 0);
const TEN_MILLION: Input = Input::Jsonl(10_000_000, 1, 5, 0);
const MILLION: Input = Input::Jsonl(1_000_000, 100, 10, 0);

const LAGGING: Input = Input::LaggingReplicas(100_000, 100, 10, 20);
const LAGGING_MILLION: Input = Input::LaggingReplicas(1_000_000, 100, 10, 20);

const REGISTERS_100K: Input = Input::Plume(REGISTERS);

const ROWS: &[Row] = &[
    row("one-key-100k linearizable, parsing included", ONE_KEY, Some("linearizable"), Measured::Read, 0.05),
    row("one-key-10M linearizable, parsing included", TEN_MILLION, Some("linearizable"), Measured::Read, 5.0),
    row("one-key-100k linearizable, streamed", ONE_KEY, Some("linearizable"), Measured::Stream, 0.05),
    row("one-key-10M linearizable, streamed", TEN_MILLION, Some("linearizable"), Measured::Stream, 5.0),
    row("sessions-1M causal, streamed", MILLION, Some("causal"), Measured::Stream, 2.0),
    row("sessions-1M monotonic-reads", MILLION, Some("monotonic-reads"), Measured::Check, 2.0),
    row("sessions-1M read-your-writes", MILLION, Some("read-your-writes"), Measured::Check, 2.0),
    row("sessions-1M monotonic-writes", MILLION, Some("monotonic-writes"), Measured::Check, 2.0),
    row("sessions-1M writes-follow-reads", MILLION, Some("writes-follow-reads"), Measured::Check, 2.0),
    row("sessions-1M pram", MILLION, Some("pram"), Measured::Check, 2.0),
    row("sessions-1M causal", MILLION, Some("causal"), Measured::Check, 2.0),
    row("sessions-1M causal-convergence", MILLION, Some("causal-convergence"), Measured::Check, 2.0),
    row("sessions-100k causal-memory", Input::Jsonl(100_000, 100, 10, 0), Some("causal-memory"), Measured::Check, 5.0),
    row("late-copies-100k pram", LAGGING, Some("pram"), Measured::Check, 2.0),
    row("late-copies-100k causal", LAGGING, Some("causal"), Measured::Check, 2.0),
    row("late-copies-100k causal-memory", LAGGING, Some("causal-memory"), Measured::Check, 5.0),
    row("late-copies-1M causal-memory", LAGGING_MILLION, Some("causal-memory"), Measured::Check, 50.0),
    row("late-copies-1M pram", LAGGING_MILLION, Some("pram"), Measured::Check, 20.0),
    row(
        "old-reads-100k two-atomic, 5 clients",
        Input::StaleReads(100_000, 1, 5, 10),
        Some("two-atomic"),
        Measured::Check,
        0.05,
    ),
    row(
        "old-reads-100k two-atomic, 20 clients",
        Input::StaleReads(100_000, 1, 20, 10),
        Some("two-atomic"),
        Measured::Check,
        0.05,
    ),
    row(
        "old-reads-1M two-atomic, 100 keys",
        Input::StaleReads(1_000_000, 100, 20, 10),
        Some("two-atomic"),
        Measured::Check,
        0.5,
    ),
    row("registers-100k x 8 parsing", REGISTERS_100K, None, Measured::Read, 0.15),
    row("registers-100k x 8 read-committed", REGISTERS_100K, Some("read-committed"), Measured::Check, 0.14),
    row(
        "registers-100k x 8 session-read-committed",
        REGISTERS_100K,
        Some("session-read-committed"),
        Measured::Check,
        0.14,
    ),
    row("registers-100k x 8 read-atomic", REGISTERS_100K, Some("read-atomic"), Measured::Check, 0.24),
    row("registers-100k x 8 session-read-atomic", REGISTERS_100K, Some("session-read-atomic"), Measured::Check, 0.24),
    row("registers-100k x 8 causal", REGISTERS_100K, Some("transactional-causal"), Measured::Check, 0.91),
    row("lists-100k parsing", Input::Edn(LISTS), None, Measured::Read, 0.7),
    row("lists-100k strict-serializable", Input::Edn(LISTS), Some("strict-serializable"), Measured::Check, 1.0),
];

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| !argument.starts_with("--")).collect();
    if let [mode, name, path] = arguments.as_slice()
        && mode == "one"
    {
        let row = ROWS.iter().find(|row| row.name == name).expect("a row of the table");
        return measure(row, Path::new(path));
    }
    println!("{:<48} {:>9} {:>9} {:>9} {:>9}  goal, s", "row", "processor", "reference", "MB before", "MB peak");
    println!("{:<48} {:>9} {:>9} {:>9} {:>9}", "", "s", "x lines", "", "");
    for row in ROWS.iter().filter(|row| arguments.iter().all(|word| row.name.contains(word.as_str()))) {
        let path = temporary(row);
        let mut out = BufWriter::new(File::create(&path).expect("the temporary file is created"));
        row.input.write(&mut out);
        out.flush().expect("the history is written");
        let exe = std::env::current_exe().expect("the program has a path");
        let ended = Command::new(exe).args(["one", row.name]).arg(&path).status();
        fs::remove_file(&path).expect("the temporary file is removed");
        assert!(ended.expect("the benchmark starts its child process").success(), "{} failed", row.name);
    }
}

fn temporary(row: &Row) -> PathBuf {
    let at = ROWS.iter().position(|known| known.name == row.name).unwrap_or_default();
    std::env::temp_dir().join(format!("hearsay-processor-{}-{at}", std::process::id()))
}

/// Measures one row and prints its line.
fn measure(row: &Row, path: &Path) {
    let begun = cpu_seconds();
    let lines = count_lines(path);
    let reference = cpu_seconds() - begun;
    black_box(lines);
    let before_mb = peak_mb();
    let holds = |verdict: &Verdict| {
        assert_ne!(verdict.judgement, Judgement::Violated, "{:?}", verdict.explanation);
        if verdict.judgement == Judgement::Unknown {
            println!("{} is unknown: {}", verdict.checker, verdict.explanation.join(" "));
        }
    };
    let begun = cpu_seconds();
    let spent = if let Measured::Stream = row.measured
        && let Some(model) = row.model
    {
        let open = &mut || File::open(path).map(|file| Box::new(file) as Box<dyn Read>);
        let checked =
            check_stream(open, file_bytes(path), &Settings::default(), &[model.to_owned()], &CheckOptions::default());
        for verdict in &checked.expect("the history is valid").judged.verdicts {
            holds(verdict);
        }
        cpu_seconds() - begun
    } else {
        let case = read(row, path);
        let read_s = cpu_seconds() - begun;
        if let Some(model) = row.model {
            holds(&judge(&case, &[model], &CheckOptions::default()).expect("the model exists")[0]);
        }
        let all_s = cpu_seconds() - begun;
        if row.measured == Measured::Read { all_s } else { all_s - read_s }
    };
    println!(
        "{:<48} {spent:>9.3} {:>9.1} {before_mb:>9.0} {:>9.0}  {}",
        row.name,
        spent / reference.max(1e-6),
        peak_mb(),
        row.goal_s
    );
}

fn read(row: &Row, path: &Path) -> Case {
    let file = File::open(path).expect("the input file exists");
    match row.input {
        Input::Jsonl(..) | Input::StaleReads(..) | Input::LaggingReplicas(..) => {
            let settings = Settings::default();
            let reader =
                Reader::new(&settings).file("", file_bytes(path), || File::open(path).expect("the file exists"));
            reader.check_or_load(&Request::default(), &CheckOptions::default).expect("the history is valid").case
        }
        Input::Plume(_) => {
            let (_, transactions) = read_transactions(file, None).expect("the file is valid").expect("transactions");
            Case { transactions: Some(transactions), ..Case::default() }
        }
        Input::Edn(_) => {
            let recording = read_recording(file, &ImportOptions::default()).expect("the file is valid");
            let transactions = TransactionHistory::of(&History::of(&recording)).expect("transactions");
            Case { transactions, ..Case::default() }
        }
    }
}

fn file_bytes(path: &Path) -> u64 {
    fs::metadata(path).expect("the input file exists").len()
}

fn count_lines(path: &Path) -> usize {
    let mut file = File::open(path).expect("the input file exists");
    let mut buffer = vec![0; 1 << 18];
    let mut lines = 0;
    loop {
        match file.read(&mut buffer).expect("the file is readable") {
            0 => return lines,
            read => lines += buffer[..read].iter().filter(|byte| **byte == b'\n').count(),
        }
    }
}
