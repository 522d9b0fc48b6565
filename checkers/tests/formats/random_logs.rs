//! A valid history and a copy with one stale read, written as random application logs.
//!
//! The format, the field names, the time unit and the extra fields are random, and some names are
//! unknown to the importer. The valid history must never be violated, and the broken one must never
//! hold. With `--map`, both verdicts must be exact, and they must survive a conversion to every
//! output format.

use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::{Reading, Settings};
use hearsay_checkers::record::Recording;
use hearsay_checkers::{Case, CheckOptions, Judgement, applicable, judge};

use crate::soak;

/// SplitMix64, so that a seed gives the same case everywhere.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last + 1));
        }
    }
}

#[derive(Clone, Debug)]
struct Operation {
    client: usize,
    is_write: bool,
    key: usize,
    value: Option<usize>,
    start: u64,
    end: u64,
    timed_out: bool,
}

/// A linearizable history. It ends with two writes and a read of one key, which do not overlap.
fn valid_history(random: &mut Random) -> Vec<Operation> {
    let mut registers = [None; 3];
    let mut free_from = [0; 4];
    let mut operations = Vec::new();
    let count = 8 + random.below(30);
    for number in 0..count + 3 {
        // The operation takes effect at this moment.
        let moment = 100 + 20 * number as u64 + if number >= count { 100 * (number - count + 1) as u64 } else { 0 };
        let free: Vec<usize> = (0..4).filter(|client| free_from[*client] < moment).collect();
        let client = random.pick(&free);
        let is_last = number >= count;
        let is_write = if is_last { number < count + 2 } else { random.one_in(2) };
        let key = if is_last { 0 } else { random.below(3) };
        let timed_out = !is_last && random.one_in(6);
        let value = if is_write {
            Some(number + 1)
        } else if timed_out {
            None
        } else {
            registers[key]
        };
        if is_write && (!timed_out || random.one_in(2)) {
            registers[key] = value;
        }
        let start = (moment - random.below(40) as u64).max(free_from[client] + 1);
        let end = moment + 1 + random.below(40) as u64;
        free_from[client] = end;
        operations.push(Operation { client, is_write, key, value, start, end, timed_out });
    }
    operations
}

/// How one log is written.
#[derive(Debug)]
struct Style {
    format: &'static str,
    has_events: bool,
    /// Each role with its field name, in the order of the columns. Extra fields have the role "".
    fields: Vec<(&'static str, &'static str)>,
    functions: [&'static str; 2],
    outcomes: [&'static str; 2],
    values: usize,
    times: usize,
    nil: &'static str,
    is_grouped_by_client: bool,
}

impl Style {
    fn new(random: &mut Random) -> Style {
        let has_events = random.one_in(3);
        let mut fields = Vec::new();
        let mut add = |random: &mut Random, role, known: &[&'static str], unknown: &[&'static str]| {
            let names = if random.one_in(6) { unknown } else { known };
            fields.push((role, random.pick(names)));
        };

        add(random, "process", &["process", "client", "clientId", "thread"], &["who", "actor"]);
        add(random, "function", &["f", "op", "operation", "method"], &["verb", "action"]);
        add(random, "key", &["key", "k", "Register"], &["object", "bucket", "id"]);
        add(random, "value", &["value", "val"], &["data", "payload", "content"]);
        if random.one_in(2) {
            add(random, "result", &["result", "output", "response"], &["body", "got"]);
        }

        let (role, known, outcomes): (_, &[&str], _) = match random.below(if has_events { 1 } else { 4 }) {
            0 => ("outcome", &["status", "outcome"], ["ok", random.pick(&["timeout", "error", "info"])]),
            1 => ("outcome", &["success", "ok"], random.pick(&[["true", "false"], ["1", "0"]])),
            2 => ("outcome", &["status", "status_code"], ["200", "504"]),
            _ => ("error", &["error", "err"], ["", random.pick(&["timeout", "connection reset by peer", "boom"])]),
        };
        add(random, role, known, &["state", "how", "problem"]);

        if has_events {
            add(random, "time", &["time", "ts", "timestamp"], &["when", "clock"]);
        } else {
            add(random, "start", &["start", "call", "startTime", "started_at"], &["t0", "sent"]);
            add(random, "end", &["end", "endTime", "finished_at"], &["t1", "received"]);
        }

        fields.extend(
            ["region", "request_id", "cost", "note"].map(|name| ("", name)).into_iter().filter(|_| random.one_in(3)),
        );
        random.shuffle(&mut fields);

        Style {
            format: random.pick(&[",", ";", "\t", "lines", "array"]),
            has_events,
            fields,
            functions: random.pick(&[["read", "write"], ["get", "set"], ["GET", "PUT"]]),
            outcomes,
            values: random.below(4),
            times: random.below(6),
            nil: random.pick(&["", "(nil)", "<nil>", "None", "NULL"]),
            is_grouped_by_client: random.one_in(2),
        }
    }

    fn time(&self, time: u64) -> String {
        match self.times {
            0 => time.to_string(),
            1 => (1_715_000_000 + time).to_string(),
            2 => (1_715_000_000_000 + time).to_string(),
            3 => (1_715_000_000_000_000 + time).to_string(),
            4 => format!("{}.{:03}", time / 1000, time % 1000),
            _ => format!("2024-05-06T07:08:{:02}.{:03}Z", time / 1000, time % 1000),
        }
    }

    fn value(&self, value: usize) -> String {
        match self.values {
            0 => value.to_string(),
            1 => format!("v{value}"),
            // Neighbors are the same number in two spellings.
            2 => format!("{}{}", "0".repeat(value % 2), value / 2 + 1),
            _ => format!("1.{}1{}", value / 2, "0".repeat(value % 2)),
        }
    }

    /// The cells of an operation, or of its invocation.
    fn cells(&self, number: usize, operation: &Operation, is_invocation: bool) -> Vec<String> {
        let has_result = self.fields.iter().any(|(role, _)| *role == "result");
        let value = operation.value.map_or(self.nil.to_owned(), |value| self.value(value));
        let returned = if is_invocation || operation.timed_out { String::new() } else { value.clone() };
        let cell = |&(role, name): &(&str, &str)| match (role, name) {
            ("process", _) => operation.client.to_string(),
            ("function", _) => self.functions[usize::from(operation.is_write)].to_owned(),
            ("key", _) => ["x", "y", "z"][operation.key].to_owned(),
            ("value", _) if operation.is_write => value.clone(),
            ("value", _) if !has_result => returned.clone(),
            ("result", _) if !operation.is_write => returned.clone(),
            ("outcome", _) if is_invocation => "invoke".to_owned(),
            ("outcome" | "error", _) => self.outcomes[usize::from(operation.timed_out)].to_owned(),
            ("start", _) => self.time(operation.start),
            ("time", _) if is_invocation => self.time(operation.start),
            ("end" | "time", _) => self.time(operation.end),
            (_, "region") => ["eu", "us"][number % 2].to_owned(),
            (_, "request_id") => format!("r{number}"),
            (_, "cost") => (number * 37 % 11 + 2).to_string(),
            (_, "note") if number.is_multiple_of(7) => "slow".to_owned(),
            _ => String::new(),
        };
        self.fields.iter().map(cell).collect()
    }

    fn write(&self, operations: &[Operation]) -> String {
        let mut rows = Vec::new();
        for (number, operation) in operations.iter().enumerate() {
            let group = if self.is_grouped_by_client { operation.client } else { 0 };
            if self.has_events {
                rows.push(((group, operation.start, 0), self.cells(number, operation, true)));
            }
            rows.push(((group, operation.end, 1), self.cells(number, operation, false)));
        }
        rows.sort();
        let names = self.fields.iter().map(|(_, name)| *name);
        let object = |(_, cells): &(_, Vec<String>)| {
            let entries = names.clone().zip(cells).filter(|(_, cell)| !cell.is_empty()).map(|(name, cell)| {
                let is_bare = serde_json::from_str::<serde_json::Value>(cell).is_ok();
                if is_bare { format!("\"{name}\": {cell}") } else { format!("\"{name}\": \"{cell}\"") }
            });
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        };
        match self.format {
            "lines" => rows.iter().map(|row| object(row) + "\n").collect(),
            "array" => format!("[{}]", rows.iter().map(object).collect::<Vec<_>>().join(",\n")),
            delimiter => {
                let header = names.collect::<Vec<_>>().join(delimiter);
                rows.iter().fold(header + "\n", |text, (_, cells)| text + &cells.join(delimiter) + "\n")
            }
        }
    }

    /// The settings of a user who knows the log. JSON omits a field that is always empty.
    fn settings(&self, log: &str) -> Settings {
        let known = self.fields.iter().filter(|(role, name)| !role.is_empty() && log.contains(name));
        let mut settings = Settings::default();
        settings.map =
            known.map(|(role, name)| format!("{role}={name}")).collect::<Vec<_>>().join(",").parse().unwrap();
        settings
    }
}

fn read(log: &[u8], settings: &Settings) -> Result<Recording, String> {
    settings.read(&mut [("log", &mut &*log)]).recording.map_err(|error| error.to_string())
}

/// The overall verdict of the models that fit.
fn check(recording: Recording) -> Judgement {
    let models = applicable(&recording);
    let case = Case { recording: Some(recording), ..Case::default() };
    let verdicts = judge(&case, &models, &CheckOptions::default()).unwrap();
    if verdicts.iter().any(|verdict| verdict.judgement == Judgement::Violated) {
        return Judgement::Violated;
    }
    verdicts
        .iter()
        .find(|verdict| verdict.checker == "linearizable")
        .map_or(Judgement::Unknown, |verdict| verdict.judgement)
}

#[test]
fn a_valid_log_is_never_violated_and_a_broken_log_never_holds() {
    let mut decided = 0;
    let mut refused = 0;
    for seed in 0..u64::from(soak::cases(1_500)) {
        let mut random = Random(seed);
        let valid = valid_history(&mut random);
        let mut broken = valid.clone();
        broken[valid.len() - 1].value = valid[valid.len() - 3].value;
        let style = Style::new(&mut random);

        for (operations, expected) in [(valid, Judgement::Holds), (broken, Judgement::Violated)] {
            let log = style.write(&operations);
            let context = format!("seed {seed}, {style:?}\n{log}");
            match read(log.as_bytes(), &Settings::default()) {
                Ok(recording) => {
                    let found = check(recording);
                    assert!(found == expected || found == Judgement::Unknown, "{found}: {context}");
                    decided += u32::from(found == expected);
                }
                Err(error) => {
                    assert!(error.contains("help: "), "{error}: {context}");
                    refused += 1;
                }
            }

            // Without this entry, the error could be the system's word for an absent key.
            let mut settings = style.settings(&log);
            let mut reading = Reading::default();
            reading.assume("errors.boom", &["indeterminate"]).unwrap();
            settings.use_reading(reading);
            let recording = read(log.as_bytes(), &settings).unwrap_or_else(|error| panic!("{error}: {context}"));
            let mut converted = Vec::new();
            write_recording(&recording, random.pick(&ExportFormat::ALL), &mut converted).unwrap();
            assert_eq!(check(recording), expected, "with --map: {context}");
            let again = read(&converted, &Settings::default()).unwrap_or_else(|error| panic!("{error}: {context}"));
            assert_eq!(check(again), expected, "{}\nconverted from {context}", String::from_utf8_lossy(&converted));
        }
    }

    assert!(decided * 5 > refused && refused * 5 > decided, "{decided} logs were decided, {refused} refused");
}
