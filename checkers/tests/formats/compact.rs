//! Tests that a compact check gives either no result or exactly the result of checking all records.
//!
//! Each test damages valid histories with random edits, before and after the sample from which the
//! compact check selects its models.

use std::io::Read;

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::Settings;
use hearsay_checkers::stream::{CompactCheck, Reader, Request, Route, Routed, check_compact};
use hearsay_checkers::{
    Case, CheckOptions, Judgement, NilReads, applicable, implies, judge, linearizations, models_for, strongest,
};

use crate::soak;
use crate::support::database::{self, Isolation, Shape, draw};
use crate::support::workloads;

/// Twice this many records exceed the sample.
const OPERATIONS: usize = 400;

const VALUES: [&str; 20] = [
    "nil",
    "0",
    "1",
    "7",
    "-1",
    "\"a\"",
    ":timeout",
    "[]",
    "[3 0]",
    "[3 1]",
    "[3 nil]",
    "[3 \"a\"]",
    "[3 [1 2]]",
    "[nil 2]",
    "#{1 [2]}",
    "{:a 1}",
    "[[:send 1 2]]",
    "[[:r 1 nil]]",
    "[[:r 1 #{1}]]",
    "[[:w 1 nil] [:scan 1]]",
];
const FUNCTIONS: [&str; 13] = [
    "read",
    "final-read",
    "read-init",
    "write",
    "delete",
    "add",
    "remove",
    "cas",
    "txn",
    "poll",
    "crash",
    "ping",
    "transfer",
];
const FIELDS: [&str; 7] = [
    ":final? true",
    ":node \"n1\", :final? true",
    ":version 3",
    ":key 4",
    ":hearsay {:sessions-only true}",
    ":color :red",
    ":error :timeout",
];

/// A history with one event per line, and the state of its random edits.
struct Editor {
    lines: Vec<String>,
    seed: u64,
}

/// Returns the range of a field's value in a line. The last field is `:value`.
fn field(line: &str, name: &str) -> Option<std::ops::Range<usize>> {
    let start = line.find(&format!(":{name} "))? + name.len() + 2;
    Some(start..if name == "value" { line.len() - 1 } else { start + line[start..].find(',')? })
}

impl Editor {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[draw(&mut self.seed, choices.len())]
    }

    fn get(&self, at: usize, name: &str) -> Option<&str> {
        field(&self.lines[at], name).map(|range| &self.lines[at][range])
    }

    fn set(&mut self, at: usize, name: &str, value: &str) {
        if let Some(range) = field(&self.lines[at], name) {
            self.lines[at].replace_range(range, value);
        }
    }

    fn remove(&mut self, at: usize, name: &str) {
        if let Some(range) = field(&self.lines[at], name) {
            self.lines[at].replace_range(range.start - name.len() - 2..range.end, "");
        }
    }

    /// Returns the lines of a random operation's invocation and completion.
    fn operation(&mut self) -> Option<[usize; 2]> {
        let from = draw(&mut self.seed, self.lines.len());
        let start = (from..self.lines.len()).find(|at| self.get(*at, "type") == Some(":invoke"))?;
        let end = (start + 1..self.lines.len()).find(|at| self.get(*at, "process") == self.get(start, "process"))?;
        Some([start, end])
    }

    fn edit(&mut self) {
        let Some(both @ [start, end]) = self.operation() else { return };
        let either = self.pick(&both);
        let value = self.pick(&VALUES);
        let f = format!(":{}", self.pick(&FUNCTIONS));
        match draw(&mut self.seed, 24) {
            0 | 1 => self.set(end, "type", ":info"),
            2 | 3 => self.set(end, "type", ":fail"),
            4 => drop(self.lines.remove(either)),
            5 => self.lines.swap(end - 1, end),
            6 => self.set(either, "value", value),
            7 => {
                for at in both {
                    self.set(at, "value", value);
                }
            }
            8 => self.set(either, "f", &f),
            9 => {
                for at in both {
                    self.set(at, "f", &f);
                }
            }
            10 => {
                let process = self.pick(&["\"a\"", "nil", "99", "2305843009213693953"]);
                for at in both {
                    self.set(at, "process", process);
                }
            }
            11 => {
                self.set(start, "process", ":nemesis");
                self.set(end, "process", ":nemesis");
            }
            12 => {
                let time = self.pick(&["0", "1715000000000000000"]);
                let first = self.pick(&[0, end]);
                for at in first..self.lines.len() {
                    self.set(at, "time", time);
                }
            }
            13 => {
                let name = self.pick(&["index", "time"]);
                self.remove(either, name);
            }
            14 | 15 => {
                let name = self.pick(&["index", "time"]);
                for at in 0..self.lines.len() {
                    self.remove(at, name);
                }
            }
            16 => self.lines.truncate(end),
            17 => {
                let extra = format!("{{{}, ", self.pick(&FIELDS));
                self.lines[either].replace_range(..1, &extra);
            }
            18 => {
                let kind = self.pick(&[":info", ":fail"]);
                self.set(end, "type", kind);
                self.set(end, "value", value);
            }
            // Repeat an earlier operation's values, which may also make a read stale.
            19..=21 => {
                let Some(other) = self.operation().filter(|other| self.get(other[0], "f") == self.get(start, "f"))
                else {
                    return;
                };
                for (from, to) in other.into_iter().zip(both) {
                    let copied = self.get(from, "value").unwrap_or("nil").to_owned();
                    self.set(to, "value", &copied);
                }
                let kind = self.pick(&[":ok", ":ok", ":fail"]);
                self.set(end, "type", kind);
            }
            _ => {
                let last_digit = self.lines[end].rfind(|letter: char| letter.is_ascii_digit()).unwrap();
                self.lines[end].replace_range(last_digit..=last_digit, "4");
            }
        }
    }

    /// Returns the history as a file, which may be JSON or may be cut off.
    fn file(&mut self) -> Vec<u8> {
        let mut file = (self.lines.join("\n") + "\n").into_bytes();
        if draw(&mut self.seed, 6) == 0
            && let Ok(recording) = Settings::default().read(&mut [("", &mut file.as_slice())]).recording
        {
            let mut json = Vec::new();
            write_recording(&recording, ExportFormat::find("jsonl").unwrap(), &mut json).unwrap();
            file = json;
        }
        file.truncate(file.len() - self.pick(&[0, 0, 0, 0, 0, 0, 1, 9]));
        file
    }
}

fn compact(file: &[u8], settings: &Settings, models: &[String], options: &CheckOptions) -> Option<CompactCheck> {
    let open = &mut || Ok(Box::new(file) as Box<dyn Read>);
    check_compact(open, file.len() as u64, settings, models, &|| options.clone())
}

/// Asserts that a compact result equals the result of checking all records.
fn compare(checked: &CompactCheck, file: &[u8], settings: &Settings, models: &[String], options: &CheckOptions) {
    let imported = settings.read(&mut [("", &mut &*file)]);
    let recording = imported.recording.unwrap();
    assert_eq!(format!("{:?}", checked.description), format!("{:?}", imported.description));
    assert_eq!((Some(checked.format), checked.records), (recording.format, recording.records.len() as u64));
    assert_eq!(checked.notes, [recording.notes.clone(), recording.operations().unwrap().notes].concat());
    let case = Case { recording: Some(recording), ..Case::default() };
    let defaults = models_for(&case, options);
    let is_ordered = defaults.len() > 1 && defaults.iter().any(|top| defaults.iter().all(|model| implies(top, model)));
    let lattice = (models.is_empty() && is_ordered).then(|| strongest(&case, options));
    let verdicts = match &lattice {
        Some(lattice) => lattice.verdicts(),
        None if models.is_empty() => judge(&case, &defaults, options).unwrap(),
        None => judge(&case, models, options).unwrap(),
    };
    assert_eq!(checked.verdicts, verdicts);
    assert_eq!(checked.lattice, lattice);
    let model = &verdicts[0].checker;
    assert_eq!(checked.linearizations(model, options), linearizations(&case, model, options));
}

/// Reads a file under a memory limit that favors a compact history, and returns that history.
fn compact_history(file: &[u8], settings: &Settings) -> Option<Routed> {
    let mut settings = settings.clone();
    settings.memory_bytes_max = 15 * file.len() as u64;
    let reader = Reader::new(&settings).file("", file.len() as u64, || file);
    let routed = reader.check_or_load(&Request::default(), &CheckOptions::default).ok()?;
    (routed.route == Route::Compact && routed.checked.is_none()).then_some(routed)
}

/// Compares a compact form with all records. Returns whether it has a violation, or `None` if the file has no such form.
type Comparison = fn(&[u8], &Settings, &[String], &CheckOptions) -> Option<bool>;

fn by_collector(file: &[u8], settings: &Settings, models: &[String], options: &CheckOptions) -> Option<bool> {
    let checked = compact(file, settings, models, options)?;
    compare(&checked, file, settings, models, options);
    Some(checked.verdicts.iter().any(|verdict| verdict.judgement == Judgement::Violated))
}

fn by_history(file: &[u8], settings: &Settings, models: &[String], options: &CheckOptions) -> Option<bool> {
    let routed = compact_history(file, settings)?;
    let recording = settings.read(&mut [("", &mut &*file)]).recording.unwrap();
    assert_eq!(routed.notes, [recording.notes.clone(), recording.operations().unwrap().notes].concat());
    let records = Case { recording: Some(recording), ..Case::default() };
    let defaults = models_for(&records, options);
    assert_eq!(models_for(&routed.case, options), defaults);

    let models: Vec<&str> = if models.is_empty() { defaults } else { models.iter().map(String::as_str).collect() };
    let verdicts = judge(&routed.case, &models, options).unwrap();
    assert_eq!(verdicts, judge(&records, &models, options).unwrap());
    Some(verdicts.iter().any(|verdict| verdict.judgement == Judgement::Violated))
}

/// Compares the two checks on edited copies of a history. `names` are models to request. Returns
/// how many compact checks found a violation.
fn compare_edited(history: &str, names: &[&str], comparison: Comparison) -> u64 {
    let seeds = soak::seeds(500);
    let mut results = 0;
    let mut violations = 0;
    for seed in 0..seeds {
        let mut editor = Editor { lines: history.lines().map(str::to_owned).collect(), seed };
        for _ in 0..seed % 4 {
            editor.edit();
        }
        let file = editor.file();
        let mut settings = Settings::default();
        let mut options = CheckOptions::default();
        let mut models = Vec::new();
        settings.interpret_for_built_in_models(&[]);
        // An edit that repeats a value starts a search, which should end quickly.
        options.budget.steps_max = 10_000;
        match draw(&mut editor.seed, 16) {
            0 => settings.options.keyed = Some(editor.pick(&[true, false])),
            1 => options.nil_reads = Some(editor.pick(&[NilReads::Absent, NilReads::Unknown])),
            2 => options.real_time_writes = !options.real_time_writes,
            3 => options.clock_error = 50_000,
            4 => options.data.set_linearizable = true,
            5..=7 => models.push(editor.pick(names).to_owned()),
            _ => {}
        }
        // The test harness shows this output only if the test fails.
        println!("seed {seed}");
        let Some(is_violated) = comparison(&file, &settings, &models, &options) else { continue };
        results += 1;
        violations += u64::from(is_violated);
    }
    assert!(results > seeds / 4 && results < seeds, "{results} of {seeds} histories had a compact result");
    violations
}

fn generated(write: fn(usize, &mut Vec<u8>)) -> String {
    let mut text = Vec::new();
    write(OPERATIONS, &mut text);
    String::from_utf8(text).unwrap()
}

fn lists(transactions: usize) -> String {
    let isolation = Isolation::Serializable;
    let lists = true;
    let shape =
        Shape { isolation, lists, transactions, operations: 2, processes: 5, keys: 8, writes_per_key: 8, seed: 1 };
    database::edn(&database::simulate(shape))
}

#[test]
fn transactions_get_the_same_result() {
    assert!(
        compare_edited(&lists(OPERATIONS), &["serializable", "list-append", "read-committed", "set"], by_collector) > 0
    );
}

#[test]
fn sets_get_the_same_result() {
    assert!(compare_edited(&generated(workloads::write_set), &["set", "set-full", "counter"], by_collector) > 0);
}

#[test]
fn logs_get_the_same_result() {
    assert!(compare_edited(&generated(workloads::write_log), &["log", "serializable"], by_collector) > 0);
}

#[test]
fn registers_get_the_same_result() {
    assert!(compare_edited(&generated(workloads::write_registers), &["linearizable", "sequential"], by_history) > 0);
}

#[test]
fn a_register_without_a_key_gets_the_same_result() {
    assert!(compare_edited(&writes_and_reads(1..=OPERATIONS / 2), &["linearizable"], by_history) > 0);
}

#[test]
fn counters_get_the_same_result() {
    let step = |total: usize| [("add", "1".to_owned(), "1".to_owned()), ("read", "nil".to_owned(), total.to_string())];
    let history = sequential((1..=OPERATIONS / 2).flat_map(step));
    assert!(compare_edited(&history, &["counter", "linearizable", "eventual"], by_history) > 0);
}

/// Returns a history that writes each value to one register and reads it back.
fn writes_and_reads(values: impl Iterator<Item = usize>) -> String {
    let both = |value: String| [("write", value.clone(), value.clone()), ("read", "nil".to_owned(), value)];
    sequential(values.flat_map(|value| both(value.to_string())))
}

/// Returns the records of sequential operations, each given as its function, argument and result.
fn sequential(operations: impl IntoIterator<Item = (&'static str, String, String)>) -> String {
    let records = |(f, argument, result)| {
        let record = |kind, value| format!("{{:type :{kind}, :process 0, :time 1, :f :{f}, :value {value}}}\n");
        record("invoke", argument) + &record("ok", result)
    };
    operations.into_iter().map(records).collect()
}

/// Asserts that `end` changes the default models of a history, which then has no compact result.
fn assert_gives_up(start: &str, end: &str) {
    let file = format!("{start}{end}");
    let default_models =
        |text: &str| applicable(&Settings::default().read(&mut [("", &mut text.as_bytes())]).recording.unwrap());
    assert_ne!(default_models(start), default_models(&file), "{end}");
    assert!(compact(file.as_bytes(), &Settings::default(), &[], &CheckOptions::default()).is_none(), "{end}");
}

#[test]
fn later_operations_that_change_the_default_models_prevent_a_result() {
    let updates = |f, value: fn(usize) -> String| sequential((1..=OPERATIONS).map(|n| (f, value(n), value(n))));
    let once = |f, argument: &str, result: &str| sequential([(f, argument.to_owned(), result.to_owned())]);
    let adds = updates("add", |number| number.to_string());
    // These are counters.
    assert_gives_up(&adds, &once("add", "1", "1"));
    assert_gives_up(&adds, &once("read", "nil", "7"));
    // This read returns rows, not elements.
    assert_gives_up(&adds, &once("read", "nil", "[[1 2]]"));
    // This is the long-fork workload.
    let writes = updates("txn", |key| format!("[[:w {key} 1]]"));
    assert_gives_up(&writes, &once("txn", "[[:r 1 nil] [:r 2 nil]]", "[[:r 1 1] [:r 2 1]]"));
    // The value of an indeterminate completion can also suggest another workload.
    let appends = updates("txn", |value| format!("[[:append 1 {value}]]"));
    assert_gives_up(&appends, &once("txn", "[[:r 1 nil]]", "[[:send 1 2]]").replace(":ok", ":info"));
    assert_gives_up(&writes_and_reads(1..=OPERATIONS), &once("read", "nil", "[[:r 1 nil]]").replace(":ok", ":info"));
}

#[test]
fn registers_may_turn_out_to_start_at_zero() {
    let history = writes_and_reads((1..=OPERATIONS).chain([0]));
    assert_eq!(by_history(history.as_bytes(), &Settings::default(), &[], &CheckOptions::default()), Some(false));
}

#[test]
fn unix_times_prevent_a_result() {
    let history = writes_and_reads(1..=OPERATIONS);
    let check = |text: &str| compact_history(text.as_bytes(), &Settings::default());
    assert!(check(&history).is_some());
    assert!(check(&history.replace(":time 1,", ":time 1715000000000000000,")).is_none());
}

#[test]
fn a_late_text_value_is_not_confused_with_an_integer() {
    let end =
        [("write", "\"a\"", "nil"), ("read", "nil", "1")].map(|(f, from, to)| (f, from.to_owned(), to.to_owned()));
    let start = sequential([("read", "nil".to_owned(), "nil".to_owned())]) + &writes_and_reads(2..=OPERATIONS);
    // The second text would get the number 1.
    let history = start + &sequential([("write", "\"b\"".to_owned(), "nil".to_owned())]) + &sequential(end);
    let settings = Settings::default();
    assert_eq!(by_history(history.as_bytes(), &settings, &[], &CheckOptions::default()), Some(true));
}

#[test]
fn formats_without_events_are_refused_before_they_are_parsed() {
    let file = "w(1,1,1,1)\n".repeat(100_000);
    let mut unread = file.as_bytes();
    let mut reader = Some(&mut unread);
    let open = &mut || Ok(Box::new(reader.take().expect("the file is opened once")) as Box<dyn Read>);
    assert!(check_compact(open, file.len() as u64, &Settings::default(), &[], &CheckOptions::default).is_none());
    assert!(unread.len() > file.len() / 2);
}

#[test]
fn a_history_beyond_the_memory_limit_has_no_result() {
    let history = lists(OPERATIONS);
    let mut settings = Settings::default();
    assert!(compact(history.as_bytes(), &settings, &[], &CheckOptions::default()).is_some());
    settings.memory_bytes_max = 100_000;
    assert!(compact(history.as_bytes(), &settings, &[], &CheckOptions::default()).is_none());
}
