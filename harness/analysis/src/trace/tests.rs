//! Tests of trace charts and of the comparison of runs.

use std::collections::BTreeSet;

use hearsay_checkers::{Event as HistoryEvent, EventType, Function, OpIndex, ProcessId, RunHistory};
use hearsay_core::message::OperationId;
use hearsay_core::{ClientResponse, Key, NodeId, RequestId, Value, Version, WallTime};
use hearsay_engine::load::Load;
use hearsay_plan::{campaign, make_plan};
use hearsay_sim::{
    ClockSettings, DropReason, MessageRef, Note, Say, Settings, Trace, Watch, What, simulate, simulate_with,
};

use super::*;

fn n(number: u16) -> NodeId {
    NodeId(number)
}

fn tape_of(focus: &Focus) -> Watch {
    Watch { tape: Some(Trace::of(focus.keys.iter().cloned())), ..Watch::default() }
}

fn version(value: &str) -> Version {
    Version { stamp: WallTime(value.parse().unwrap()), value: Some(Value(value.as_bytes().to_vec())) }
}

fn event(index: u64, time: u64, kind: EventType) -> HistoryEvent {
    let process = ProcessId(4);
    let f = Function::Write;
    let key = "k7".to_owned();
    let node = Some("n1".to_owned());
    HistoryEvent { index, time, kind, process, f, key, value: Some(311), items: None, node, error: None }
}

/// A write by c4 at n1. It reaches n2 late and n3 never, and n2 is killed before it syncs.
fn a_write() -> (Trace, Focus, RunHistory) {
    const MS: u64 = 1_000_000;
    let key = Key(b"k7".to_vec());
    let write = || vec![Say::Write(OperationId(9), key.clone(), version("311"))];
    let stores = |step, node, batch| {
        let version = Some(version("311"));
        What::Stores { step, node, batch, key: key.clone(), version }
    };

    let happened = [
        (0, What::History(event(0, 0, EventType::Invoke))),
        (0, What::Call { operation: 0, call: 1, slot: 4, node: n(1) }),
        (0, What::Leaves(MessageRef::Request(1))),
        (MS, What::Taken { node: n(1), call: 1, request: RequestId(5) }),
        (MS, What::Asked { step: 1, node: n(1), request: RequestId(5) }),
        (MS, stores(1, n(1), 1)),
        (MS, What::Sends { step: 1, from: n(1), to: n(2), number: 21, says: write() }),
        (MS, What::Sends { step: 1, from: n(1), to: n(3), number: 22, says: write() }),
        (2 * MS, What::Synced(n(1), 1)),
        (2 * MS, What::Leaves(MessageRef::Message(21))),
        (2 * MS, What::Leaves(MessageRef::Message(22))),
        (2 * MS, What::Hindered(MessageRef::Message(22), DropReason::Blocked)),
        (9 * MS, What::Arrives { step: 2, node: n(2), number: 21 }),
        (9 * MS, stores(2, n(2), 7)),
        (9 * MS, What::Sends { step: 2, from: n(2), to: n(1), number: 23, says: vec![Say::Ack(OperationId(9))] }),
        (10 * MS, What::Killed { node: n(2), kept: 6 }),
        (
            11 * MS,
            What::Replies {
                step: 3,
                node: n(1),
                request: RequestId(5),
                response: ClientResponse::Written { stamp: WallTime(311) },
            },
        ),
        (11 * MS, What::Leaves(MessageRef::Response(1))),
        (12 * MS, What::Answered(1)),
        (12 * MS, What::History(event(1, 12 * MS, EventType::Ok))),
        (50 * MS, What::Boots { node: n(2), empty: false }),
    ];
    let notes = happened.into_iter().map(|(time, what)| Note { time, what }).collect();

    let events = vec![event(0, 0, EventType::Invoke), event(1, 12 * MS, EventType::Ok)];
    let focus = Focus {
        operations: BTreeSet::from([OpIndex(0)]),
        keys: BTreeSet::from(["k7".to_owned()]),
        span: (0, 60 * MS),
        everything: false,
        why: Vec::new(),
    };
    (Trace::with_notes(notes), focus, RunHistory::from_events(events).unwrap())
}

#[test]
fn a_write_is_shown_from_request_to_reply() {
    let (trace, focus, history) = a_write();
    let fault = serde_json::from_value(serde_json::json!({
        "id": "f1", "name": "crash", "nodes": "n2", "from": 10_000_000, "to": 50_000_000,
        "bit": true, "bit_evidence": "", "healed": true, "heal_evidence": "",
    }));
    let fault = fault.expect("a fault report");
    let text = render_text(&tell(&trace, &focus, &history, &[fault]), 100);
    let expected = "\
op 0: write k7=311, process 4 at n1, 0.000000 to 0.012000 s, ok

     seconds     c4      n1      n2      n3
    0.000000     |------>|       |       |      write k7=311
    0.001000     |       *       |       |      n1 stores k7=311 (not yet synced)
    0.002000     |       *       |       |      n1 has synced k7=311
    0.002000     |       |------>|       |      write k7=311 (arrives 7.0 ms later)
    0.002000     |       |-------x       |      write k7=311 (blocked, never arrives)
    0.009000     |       |......>|       |      write k7=311 arrives, 7.0 ms after it left
    0.009000     |       |       *       |      n2 stores k7=311 (not yet synced)
    0.010000     |       |       x       |      n2 is killed and loses unsynced k7=311
    0.010000  ================================  f1 crash n2 begins
    0.011000     |<------|               |      ok
                 |       |               |      ... 39.0 ms later
    0.050000     |       |       *       |      n2 starts
    0.050000  ================================  f1 crash n2 is healed
";
    assert_eq!(text, expected, "\n{text}");
}

#[test]
fn a_chart_that_is_too_long_says_what_is_missing() {
    let (trace, focus, history) = a_write();
    let text = render_text(&tell(&trace, &focus, &history, &[]), 3);
    assert!(text.ends_with("8 more rows: narrow the trace with --at and --window, or raise --rows\n"), "{text}");
}

#[test]
fn a_violation_of_a_simulated_run_is_shown_from_write_to_stale_read() {
    let plan = make_plan(&campaign::load("stale-reads").unwrap(), 1);
    let plain = simulate(&plan, Settings::default());
    let report = plain.build_report(&plan, String::new(), String::new());
    let Some(Ok(case)) = &plain.case else { panic!("a history") };
    let timeout = u64::try_from(Load::from_plan(&plan).timeout().as_nanos()).unwrap();
    let focus = find_focus(&Around::FirstViolation, None, None, case, &report, timeout).unwrap();
    assert!(focus.operations.len() >= 2, "{focus:?}");

    let traced = simulate_with(&plan, Settings::default(), tape_of(&focus));
    assert_eq!(plain.run_hash(), traced.run_hash(), "a trace must not change the run");
    let chart = tell(&traced.tape.unwrap(), &focus, &case.history, &report.faults);
    for operation in case.history.operations.iter().filter(|operation| focus.operations.contains(&operation.index)) {
        let at = |time: u64| chart.rows.iter().find(|row| row.time == time && matches!(row.shape, Shape::Arrow { .. }));
        let asked = at(operation.invoked).unwrap_or_else(|| panic!("no request of {operation:?}"));
        assert!(asked.text.contains(&operation.key), "{asked:?}");
        let answered = chart.rows.iter().any(
            |row| matches!(row.shape, Shape::Arrow { arrives, .. } if arrives.is_some() && arrives == operation.completed),
        );
        assert!(answered, "no reply of {operation:?}");
    }
    assert!(chart.rows.is_sorted_by_key(|row| row.time));
    let windowed = find_focus(&Around::Key("k0".to_owned()), Some(3_000_000_000), Some(50_000_000), case, &report, 0);
    let windowed = windowed.unwrap();
    assert!(windowed.everything && !windowed.operations.is_empty());
    for (around, expected) in
        [(Around::Operation(u64::MAX), "has no operation"), (Around::Key("nobody".to_owned()), " keys, such as k0")]
    {
        let error = find_focus(&around, None, None, case, &report, timeout).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

/// Returns default settings, except that wall clocks gain 1 µs per second from `second` on.
fn drifting_from(second: u64) -> Settings {
    let clock = ClockSettings { drift_ns_per_s: 1_000, since_ns: second * 1_000_000_000, ..ClockSettings::default() };
    Settings { clock, ..Settings::default() }
}

#[test]
fn diverging_runs_report_the_first_differing_event() {
    let mut plan = make_plan(&campaign::load("stale-reads").unwrap(), 2);
    plan.operations.truncate(1_500);
    let same = Settings::default();
    let (runs, none) = run_both((&plan, same), (&plan, same));
    assert_eq!((runs[0].run_hash(), none), (runs[1].run_hash(), None));

    let altered = drifting_from(8);
    let (runs, difference) = run_both((&plan, same), (&plan, altered));
    assert_ne!(runs[0].run_hash(), runs[1].run_hash());
    let difference = difference.expect("a microsecond is a difference");
    let [first, second] = [&difference.first, &difference.second].map(|event| event.as_ref().unwrap());
    assert!(first.time.abs_diff(second.time) <= 1_000_000, "{difference:?}");
    assert!(difference.position > 1_000 && difference.before.is_some(), "{difference:?}");
    // The reported event must match a separate simulation of the first run.
    let alone = words_at(&plan, same, difference.position).unwrap();
    assert_eq!(&alone, first);
    let rendered = difference.render(["one", "other"]);
    assert!(
        rendered.contains("first differing event in one\n") && rendered.contains("first differing event in other\n"),
        "{rendered}"
    );
    assert!(
        !first.words.is_empty() && rendered.contains(&first.words[0][..20.min(first.words[0].len())]),
        "{rendered}"
    );
}

#[test]
fn event_files_locate_the_first_difference() {
    let directory = tempfile::tempdir().unwrap();
    let mut plan = make_plan(&campaign::load("stale-reads").unwrap(), 3);
    plan.operations.truncate(600);
    let same = Settings::default();
    let altered = drifting_from(6);
    let header = EventsHeader::new(&plan.campaign, plan.seed, directory.path().join("plan.yaml"));
    let record = |name: &str, settings| {
        let path = directory.path().join(name);
        let hash = record_events(&plan, settings, &path, &header).unwrap().run_hash().to_owned();
        (EventFile::open(&path).unwrap().unwrap(), hash)
    };
    let (mut one, hash) = record("one", same);
    let (mut again, _) = record("again", same);
    let (mut other, _) = record("other", altered);
    assert_eq!(hash, simulate(&plan, same).run_hash(), "writing events must not change the run");
    assert_eq!(both_files(&mut one, &mut again).unwrap(), None);
    let mut one = record("one", same).0;
    let recorded = both_files(&mut one, &mut other).unwrap().expect("they differ");
    let (_, now) = run_both((&plan, same), (&plan, altered));
    assert_eq!(recorded.position, now.unwrap().position);
}

#[test]
fn a_run_of_another_build_is_traced_only_if_its_history_repeats() {
    use hearsay_engine::store::{RunDirectory, write_json};

    let text = "campaign: c\ncluster: {nodes: 3}\nworkload: {register: {rate: 20}}\nphases: {warmup: 1s}";
    let plan = make_plan(&campaign::parse("c.yaml", text).unwrap(), 1);
    let simulated = simulate(&plan, Settings::default());
    let directory = tempfile::tempdir().unwrap();
    let run = RunDirectory::open(directory.path());
    std::fs::create_dir(run.logs()).unwrap();
    plan.save(&run.plan()).unwrap();
    simulated.write(&run).unwrap();

    let trace = |commit: &str| {
        let mut report = simulated.build_report(&plan, String::new(), String::new());
        report.commit = commit.to_owned();
        report.simulation.as_mut().unwrap().run_hash = "another hash".to_owned();
        write_json(&run.verdict(), &report).unwrap();
        replay::chart_of(run.path(), Around::Operation(0), None, None)
            .map(|chart| chart.title.join("\n"))
            .map_err(|error| error.to_string())
    };
    assert!(!trace("older").unwrap().contains("repeats the stored run"));
    assert!(trace(hearsay_engine::commit()).unwrap_err().contains("not deterministic"));

    let history = std::fs::read_to_string(run.history()).unwrap();
    std::fs::write(run.history(), history.replace(r#""node":"n1"#, r#""node":"n2"#)).unwrap();
    assert!(trace("older").unwrap().contains("only a build of commit older repeats the stored run"));
}
