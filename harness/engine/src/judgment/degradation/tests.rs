//! Tests the notes and the limits on runs whose only fault lasts from 3 s to 4 s, and which end at 20 s.

use hearsay_checkers::Judgement::{self, Holds, Unknown, Violated};

use crate::judgment::rules::fixture::{Fixture, stall};
use crate::record::{ResourceSample, SECOND};

const MIB: u64 = 1 << 20;

/// Returns a run with 10 writes in each second. The functions get the milliseconds since the heal, or 0 before it.
fn run(limits: &str, latency_ms: fn(u64) -> u64, change: fn(u64, &mut ResourceSample)) -> Fixture {
    let line = |number: u64| {
        let time_ms = number * 100;
        let end_ms = time_ms + latency_ms(time_ms.saturating_sub(4_000));
        format!("p{} w k{}={} [{time_ms}..{end_ms}] ok @n{}\n", number % 10, number % 5, number + 1, number % 3 + 1)
    };
    let phases = "phase warmup [0..3000]\nphase faults [3000..4000]\nphase healed [4000..20000]\n";
    let history = String::from_iter((0..200).map(line)) + phases + "fault f1 [3000..4000]";
    let campaign = "cluster: {nodes: 3}\nworkload: {register: {}}\nphases: {warmup: 1s}\nexpect: {recovery: any}";

    let sample = |round: u64| {
        let mut sample = ResourceSample {
            time: round * SECOND / 2,
            node: "n1".to_owned(),
            pid: 7,
            cpu_ms: Some(round * 10),
            memory_bytes: Some(20 * MIB),
            disk_bytes: Some(MIB),
            open_files: Some(10),
            sent_bytes: Some(round * 1_000),
        };
        change((round * 500).saturating_sub(4_000), &mut sample);
        sample
    };
    let limits = if limits.is_empty() { String::new() } else { format!("limits: {{{limits}}}") };
    Fixture::new(&format!("{campaign}\n{limits}"), &history)
        .with(|it| it.record.records.to_mut().resources = (0..40).map(sample).collect())
}

fn add(value: &mut Option<u64>, amount: u64) {
    *value = value.map(|value| value + amount);
}

fn notes(fixture: Fixture) -> String {
    let notes = fixture.report().notes;
    String::from_iter(
        notes.iter().filter_map(|note| note.strip_prefix("degradation until 16.0 s after the last fault: ")),
    )
}

fn notes_of(change: fn(u64, &mut ResourceSample)) -> String {
    notes(run("", |_| 2, change))
}

fn slow(age_ms: u64) -> u64 {
    if age_ms > 0 { 300 } else { 2 }
}

fn leak(age_ms: u64, sample: &mut ResourceSample) {
    add(&mut sample.memory_bytes, age_ms * 2 * MIB / 1_000);
}

#[test]
fn a_lasting_latency_is_noted_unless_the_machine_explains_it() {
    let note = "the median latency of `write` stayed at 300 ms, after 2.0 ms in the warm-up";
    assert_eq!(notes(run("", slow, |_, _| ())), note);
    let of_one_node = notes(run("", |age| if age % 300 == 0 { slow(age) } else { 2 }, |_, _| ()));
    assert_eq!(of_one_node, note.replace("stayed", "through n2 stayed"));
    assert_eq!(notes(run("", |age| if age < 11_000 { slow(age) } else { 2 }, |_, _| ())), "", "it ends");
    assert_eq!(notes(run("", |age| slow(age) / 10 + 1, |_, _| ())), "", "it is small");
    assert_eq!(notes(run("", |_| 300, |_, _| ())), "", "it is usual");
    assert_eq!(notes(run("", slow, |_, _| ()).with(|it| it.record.records.to_mut().delays = stall(13_000, 2_000))), "");
}

#[test]
fn a_lasting_rate_is_noted_unless_the_process_is_starting() {
    let traffic = notes_of(|age, it| add(&mut it.sent_bytes, age * 100));
    assert_eq!(traffic, "the traffic of n1 stayed at 102.0 kB/s, after 2.0 kB/s in the warm-up");
    assert_eq!(notes_of(|age, it| add(&mut it.sent_bytes, age.min(10_000) * 100)), "", "the repair ends");
    assert_eq!(
        notes_of(|age, it| add(&mut it.cpu_ms, age)),
        "the CPU usage of n1 stayed at 102%, after 2% in the warm-up"
    );
    let restarted = |age, it: &mut ResourceSample| {
        add(&mut it.cpu_ms, age);
        it.pid += u32::from(age > 0);
    };
    assert_eq!(notes_of(restarted), "");
}

#[test]
fn growth_is_noted_unless_the_writes_or_the_warmup_explain_it() {
    let note = "the memory of n1 kept growing, from 36.0 MiB to 51.0 MiB, after 20.0 MiB in the warm-up";
    assert_eq!(notes_of(leak), note);
    assert_eq!(notes_of(|_, it| leak(it.time / 1_000_000, it)), "", "a heap fills as in the warm-up");
    assert_eq!(notes_of(|age, it| add(&mut it.disk_bytes, age * 160)), "", "a log grows with the writes");
    assert_eq!(notes_of(|age, it| add(&mut it.disk_bytes, age / 12_000 * 64 * MIB)), "", "a new segment");
    assert!(notes_of(|age, it| add(&mut it.open_files, age / 100)).contains("open files of n1 kept growing"));
    assert!(notes_of(|age, it| add(&mut it.memory_bytes, age.min(1) * 400 * MIB)).contains("stayed at 420.0 MiB"));
}

#[test]
fn a_limit_replaces_the_note() {
    let judgement = |fixture: Fixture| -> Judgement { fixture.verdict("limits").judgement };
    assert_eq!(judgement(run("memory: 51MiB, latency: 300ms", slow, leak)), Holds);
    assert_eq!(judgement(run("memory: 50MiB", slow, leak)), Violated);
    assert_eq!(judgement(run("latency: 299ms", slow, leak)), Violated);
    assert_eq!(notes(run("memory: 51MiB, latency: 300ms", slow, leak)), "");
    assert_eq!(judgement(run("open_files: 50", slow, |_, it| it.open_files = None)), Unknown);
    let unreadable_node = |age, it: &mut ResourceSample| {
        if age % 1_000 == 0 {
            it.node = "n2".to_owned();
            it.memory_bytes = None;
        }
    };
    assert_eq!(judgement(run("memory: 51MiB", slow, unreadable_node)), Unknown);

    assert_eq!(
        judgement(run("latency: 299ms", slow, leak).with(|it| it.record.records.to_mut().delays = stall(1_000, 1_000))),
        Violated
    );
    assert_eq!(
        judgement(
            run("latency: 299ms", slow, leak).with(|it| it.record.records.to_mut().delays = stall(13_000, 2_000))
        ),
        Unknown
    );
}

#[test]
fn a_stall_does_not_explain_memory() {
    let large = run("memory: 150MiB", |_| 1, |_, sample| add(&mut sample.memory_bytes, 400 * MIB));
    let stalled = large.with(|it| it.record.records.to_mut().delays = stall(15_000, 1_000));
    assert_eq!(stalled.verdict("limits").judgement, Violated);
}
