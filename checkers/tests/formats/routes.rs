//! Tests that the result depends neither on the route by which a file is read nor on the threads.

use std::io::{self, Read};

use hearsay_checkers::import::{ImportOptions, Settings};
use hearsay_checkers::stream::{Reader, Request, Route, RouteError};
use hearsay_checkers::{CheckOptions, Judgement, judge};

use crate::soak;
use crate::support::database::draw;
use crate::support::files::stream;

/// A limit for which the records of [`PADDING`] operations are too large, unlike a compact form.
const TIGHT: u64 = 325_000;
/// The number of ordinary operations that put the end of a history beyond the sample.
const PADDING: u64 = 450;

fn check(file: &str, model: &str, memory_bytes_max: u64) -> Result<(Route, Judgement), RouteError> {
    let mut settings = Settings::default();
    let mut options = CheckOptions::default();
    let mut request = Request::default();
    let models = [model.to_owned()];
    settings.interpret_for_built_in_models(&[]);
    settings.memory_bytes_max = memory_bytes_max;
    options.budget.memory_bytes_max = memory_bytes_max;
    request.models = &models;
    request.accepts_unknown = true;

    let reader = Reader::new(&settings).file("history", file.len() as u64, || file.as_bytes());
    let routed = reader.check_or_load(&request, &|| options.clone())?;
    let verdicts = routed.checked.map_or_else(|| judge(&routed.case, &models, &options).unwrap(), |it| it.verdicts);
    Ok((routed.route, verdicts[0].judgement))
}

/// Asserts the verdict of all records, and that a tight limit leads to the same verdict by `route`.
/// Without a route, the tight limit must lead to `unknown`.
#[track_caller]
pub(super) fn assert_routes(file: &str, model: &str, expected: Judgement, route: Option<Route>) {
    assert_eq!(check(file, model, 1 << 30).unwrap(), (Route::Records, expected));
    let limited = route.map_or((Route::Streamed, Judgement::Unknown), |route| (route, expected));
    assert_eq!(check(file, model, TIGHT).unwrap(), limited);
}

/// Like [`assert_routes`], for registers that can be both compact and streamed.
#[track_caller]
fn assert_all_routes(file: &str, expected: Judgement) {
    assert_routes(file, "linearizable", expected, Some(Route::Compact));
    let streamed = stream(file.as_bytes(), ImportOptions::default(), &["linearizable"], &CheckOptions::default());
    assert_eq!(streamed.unwrap().judged.verdicts[0].judgement, expected);
}

fn operation(f: &str, argument: &str, result: &str) -> String {
    let record = |kind, value| format!("{{:type :{kind}, :process 0, :time 1, :f :{f}, :value {value}}}\n");
    record("invoke", argument) + &record("ok", result)
}

fn update(f: &str, value: &str) -> String {
    operation(f, value, value)
}

#[test]
fn registers_get_one_verdict() {
    let both = |value: u64| update("write", &value.to_string()) + &operation("read", "nil", &value.to_string());
    let start: String = (1..=PADDING / 2).map(both).collect::<String>() + &update("write", "900");
    let read = |result| operation("read", "nil", result);
    let by_name = update("cas", "[900 901]").replace(":process 0", ":process \"a\"");

    for (end, expected) in [
        (read("900"), Judgement::Holds),
        (read("1"), Judgement::Violated),
        (update("delete", "nil") + &read("nil"), Judgement::Holds),
        (update("delete", "nil") + &read("900"), Judgement::Violated),
        (operation("read-init", "nil", "1"), Judgement::Violated),
    ] {
        println!("{end}");
        assert_all_routes(&format!("{start}{end}"), expected);
    }
    for (result, expected) in [("901", Judgement::Holds), ("900", Judgement::Violated)] {
        assert_routes(&format!("{start}{by_name}{}", read(result)), "linearizable", expected, None);
    }
}

#[test]
fn a_read_that_maelstrom_records_as_failed_is_not_skipped() {
    let both = |value: u64| update("write", &value.to_string()) + &operation("read", "nil", &value.to_string());
    let start: String = (1..=PADDING / 2).map(both).collect();
    let check_with = |error: &str| {
        let read = operation("read", "nil", &format!("nil, :error [:{error} \"text\"]")).replace(":ok", ":fail");
        check(&format!("{start}{read}"), "linearizable", TIGHT).unwrap()
    };

    assert_eq!(check_with("temporarily-unavailable"), (Route::Compact, Judgement::Holds));
    assert_eq!(check_with("key-does-not-exist"), (Route::Streamed, Judgement::Unknown));
}

#[test]
fn application_logs_get_one_verdict() {
    // Each operation is its function, its outcome, its value and its time to live.
    let file = |end: &[(&str, &str, &str, &str)]| {
        let values: Vec<String> = (1..=PADDING / 2).map(|value| value.to_string()).collect();
        let start = values.iter().flat_map(|value| [("put", "ok", &**value, ""), ("get", "ok", &**value, "")]);
        let lines = start.chain(end.iter().copied()).zip(0..).map(|((f, outcome, value, ttl), at)| {
            let argument = if f == "put" { value } else { "" };
            format!("{},1,invoke,{f},x,{argument},{ttl}\n{},1,{outcome},{f},x,{value},{ttl}\n", at * 100, at * 100 + 1)
        });
        format!("time_ms,client,status,op,key,value,ttl_ms\n{}", lines.collect::<String>())
    };

    for (end, expected, route) in [
        (&[("put", "ok", "900", ""), ("SELECT", "ok", "900", "")], Judgement::Holds, Some(Route::Streamed)),
        (&[("put", "ok", "900", ""), ("SELECT", "ok", "1", "")], Judgement::Violated, Some(Route::Streamed)),
        (&[("put", "ok", "900", "5"), ("get", "not_found", "", "")], Judgement::Holds, None),
        (&[("put", "ok", "900", ""), ("delete", "not_found", "", "")], Judgement::Violated, None),
        (&[("remove", "ok", "", ""), ("get", "ok", "225", "")], Judgement::Violated, None),
    ] {
        println!("{end:?}");
        assert_routes(&file(end), "linearizable", expected, route);
    }
}

#[test]
fn a_read_beyond_the_sample_can_show_that_writes_are_not_on_a_register() {
    let writes: String = (1..=PADDING).map(|value| update("write", &value.to_string())).collect();
    let check_with = |result| check(&(writes.clone() + &operation("read", "nil", result)), "linearizable", TIGHT);

    assert_eq!(check_with("1").unwrap(), (Route::Compact, Judgement::Violated));
    assert_eq!(check_with("#{1 2}").unwrap().1, Judgement::Unknown);
}

#[test]
fn reads_that_could_not_be_stale_are_evidence_on_every_route() {
    let file = update("put", "1").replace(":ok", ":info") + &operation("get", "nil", "1").repeat(PADDING as usize);
    assert_all_routes(&file, Judgement::Holds);
}

#[test]
fn sets_get_one_verdict() {
    let elements: Vec<String> = (0..PADDING).map(|element| element.to_string()).collect();
    let start: String = elements.iter().map(|element| update("add", element)).collect();
    let read = |from: usize| {
        operation("read", "nil, :final? true", &format!("[{}], :final? true", elements[from..].join(" ")))
    };

    for (first, second, expected) in
        [(0, 0, Judgement::Holds), (1, 0, Judgement::Violated), (0, 1, Judgement::Violated)]
    {
        let file = format!("{start}{}{}", read(first), read(second).replace(":process 0", ":process 1"));
        assert_routes(&file, "set", expected, Some(Route::Compact));
    }
}

#[test]
fn transactions_get_one_verdict() {
    let start: String = (0..PADDING * 2 / 3).map(|value| update("txn", &format!("[[:w 0 {value}]]"))).collect();
    for (result, expected) in [(7, Judgement::Holds), (99, Judgement::Violated)] {
        let end = operation("txn", "[[:w 1 7] [:r 1 nil] [:r 0 nil]]", &format!("[[:w 1 7] [:r 1 {result}] [:r 0 5]]"));
        assert_routes(&format!("{start}{end}"), "read-committed", expected, Some(Route::Compact));
    }
}

#[test]
fn a_file_with_native_fields_may_have_registers_that_start_at_zero() {
    let file = |last: u64| {
        let middle = (1..PADDING).flat_map(|value| [("write", value), ("read", value)]);
        let operations = [("read", 0)].into_iter().chain(middle).chain([("read", last)]);
        let events = operations.flat_map(|(f, value)| [("invoke", f, value), ("ok", f, value)]);
        let line = |(at, (kind, f, value)): (usize, (&str, &str, u64))| {
            let value = if (kind, f) == ("invoke", "read") { "null".to_owned() } else { value.to_string() };
            format!(r#"{{"index":{at},"time":{at},"type":"{kind}","process":0,"f":"{f}","key":"x","value":{value}}}"#)
                + "\n"
        };
        events.enumerate().map(line).collect::<String>()
    };
    assert_all_routes(&file(PADDING - 1), Judgement::Holds);
    assert_all_routes(&file(1), Judgement::Violated);
}

#[test]
fn the_limit_counts_the_records_and_not_the_file() {
    let file = update("add", "1") + &"; a comment\n".repeat(10_000) + &operation("read", "nil", "1");
    assert_eq!(check(&file, "counter", 50_000).unwrap().1, Judgement::Holds);
    assert_eq!(check(&file, "counter", 50).unwrap(), (Route::Streamed, Judgement::Unknown));
}

#[test]
fn the_limit_counts_the_records_that_wait_for_an_unfinished_operation() {
    let elements: Vec<String> = (0..100).map(|element| element.to_string()).collect();
    let adds: String = elements.iter().map(|element| update("add", element)).collect();
    let file = adds + &operation("read", "nil", &format!("[{}]", elements.join(" "))).repeat(100);

    assert_routes(&file, "set", Judgement::Holds, Some(Route::Compact));
    let unfinished = "{:type :invoke, :process 1, :time 1, :f :add, :value 100}\n";
    assert_routes(&format!("{unfinished}{file}"), "set", Judgement::Holds, None);
}

/// The end of a file that cannot be read completely.
struct Failing;

impl Read for Failing {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::other("the disk failed"))
    }
}

/// The opening, the record and the ending of files. `@` stands for a number and `~` for long text.
const LAYOUTS: [[&str; 3]; 5] = [
    ["", "{:type :ok, :process @, :f :read, :value \"~\"}\n", ""],
    ["[", "#jepsen.history.Op{:type :ok, :process @, :f :read, :value [\"~\" {:f 1}]} ", "]"],
    [
        "(",
        "{:type :ok,\r\n :process @, :f :read, :value [\"~\n{:type :fail}\n\"\n{:type :info}]} ; {:f 1}\n#_{:f 2}\n",
        ")",
    ],
    ["", "{\"index\":@,\"type\":\"ok\",\"process\":1,\"f\":\"read\",\"value\":\"é{~\"}\n", ""],
    [
        "[",
        "{\n \"index\": @, \"type\": \"ok\", \"process\": 1,\n \"f\": \"read\", \"value\": [\"~\",\n{\"f\": 1}]\n},\n",
        "]",
    ],
];

#[test]
fn threads_change_neither_records_nor_errors() {
    let seeds = soak::seeds(40);
    let mut errors = 0;
    for case in 0..seeds as usize {
        let [opening, record, ending] = LAYOUTS[case % LAYOUTS.len()];
        let mut seed = case as u64;
        let variant = case % 8;
        let unusual = 900 + draw(&mut seed, 900);
        let records = (0..2_000).map(|number| {
            let length = if (variant, number) == (0, unusual) { 700_000 } else { draw(&mut seed, 600) };
            let record = record.replace('@', &number.to_string()).replace('~', &"x".repeat(length));
            match variant {
                1 if number >= unusual => {
                    record.replace(":process", ":node 1 :process").replace("\"process\"", "\"node\":1,\"process\"")
                }
                2 if number == unusual => record.replace("ok", "what"),
                3 if number == unusual => record.replace('}', "]"),
                4 if number == unusual => record + "\0",
                5 if number == unusual => record.replacen('"', "", 1),
                _ => record,
            }
        });
        let mut file = format!("{opening}{}{ending}", records.collect::<String>()).into_bytes();
        if variant == 6 {
            file[unusual * 300..].fill(0);
        }

        let read = |threads| {
            let mut settings = Settings::default();
            settings.threads = threads;
            let mut reader = file.as_slice().chain(Failing.take(u64::from(variant == 7)));
            settings.read(&mut [("", &mut reader)]).recording.map_err(|error| error.to_string())
        };
        let sequential = read(1);
        let parallel = read(2 + case as u64 % 3);
        assert_eq!(sequential.as_ref().err(), parallel.as_ref().err(), "case {case}");
        assert!(sequential == parallel, "case {case}");
        assert!(variant > 1 || sequential.is_ok(), "case {case}: {:?}", sequential.err());
        errors += u64::from(sequential.is_err());
    }
    assert!(errors >= seeds / 3, "{errors} of {seeds} files were invalid");
}

#[test]
fn a_stream_names_the_suspected_fields_of_all_windows() {
    let operation = |f: &str, value: u64, more: &str| {
        let argument = if f == "put" { format!("v{value}") } else { String::new() };
        let start = format!(r#"{{"client":1,"op":"{f}","key":"k","event""#);
        format!("{start}:\"invoke\",\"value\":\"{argument}\"}}\n{start}:\"ok\",\"value\":\"v{value}\"{more}}}\n")
    };
    let both = |value: u64| {
        let more = if value % 1_200 == 1_199 { format!(r#","z{value}":"v7""#) } else { String::new() };
        operation("put", value, "") + &operation("get", value, &more)
    };
    let file: String = (0..2_400).map(both).collect();
    let mut settings = Settings::default();
    settings.interpret_for_built_in_models(&[]);
    settings.memory_bytes_max = TIGHT;
    let mut request = Request::default();
    let models = ["linearizable".to_owned()];
    request.models = &models;
    request.accepts_unknown = true;

    let reader = Reader::new(&settings).file("history", file.len() as u64, || file.as_bytes());
    let checked = reader.check_or_load(&request, &CheckOptions::default).unwrap().checked.unwrap();
    let text = checked.verdicts[0].explanation.concat();
    assert!(text.contains("contents.z1199=ignored") && text.contains("contents.z2399=ignored"), "{text}");
}
