//! Measures how fast files are parsed and paired: `cargo bench -p hearsay-checkers --bench import`.
//!
//! Each format has 100,000 operations by five clients on one register, with unique values.

use std::hint::black_box;
use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use hearsay_checkers::export::{ExportFormat, write_recording};
use hearsay_checkers::import::{ImportOptions, read_recording, stream_records};
use hearsay_checkers::record::{Datum, Process, Record, Recording};
use hearsay_checkers::{Event, EventType, read_jsonl};

mod histories;

const OPERATIONS: u64 = 100_000;

/// Clients take turns: all five begin, then all five end.
fn recording() -> Recording {
    let mut records = Vec::new();
    let mut written = 0;
    for round in 0..OPERATIONS / 5 {
        for kind in [EventType::Invoke, EventType::Ok] {
            for process in 0..5 {
                let (f, value) = match (process < 2, kind) {
                    (true, _) => ("write", Datum::Int((round * 2 + process) as i64)),
                    (false, EventType::Invoke) => ("read", Datum::Nil),
                    (false, _) => ("read", Datum::Int(written)),
                };
                let mut record = Record::new(kind, Process::Client(process), f, value);
                record.index = records.len() as u64;
                record.time = Some(record.index * 1_234);
                records.push(record);
            }
        }
        written = (round * 2) as i64;
    }
    Recording { records, ..Recording::default() }
}

fn import(criterion: &mut Criterion) {
    let recording = recording();
    let mut group = criterion.benchmark_group("import-100k");
    group.sample_size(10).warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(3));
    for format in ExportFormat::ALL {
        let mut bytes = Vec::new();
        write_recording(&recording, format, &mut bytes).expect("writing to memory cannot fail");
        group.throughput(Throughput::Bytes(bytes.len() as u64));
        group.bench_function(format!("{} read", format.name()), |bencher| {
            bencher.iter(|| {
                read_recording(black_box(bytes.as_slice()), &ImportOptions::default()).expect("the file is valid")
            });
        });
        group.bench_function(format!("{} streamed", format.name()), |bencher| {
            bencher.iter(|| {
                let mut count = 0_u64;
                stream_records(black_box(bytes.as_slice()), None, |_| count += 1).expect("the file is valid");
                count
            });
        });
        group.bench_function(format!("{} written", format.name()), |bencher| {
            let mut out = Vec::with_capacity(bytes.len());
            bencher.iter(|| {
                out.clear();
                write_recording(&recording, format, &mut out).expect("writing to memory cannot fail");
            });
        });
    }
    group.throughput(Throughput::Elements(OPERATIONS));
    group.bench_function("paired", |bencher| {
        bencher.iter(|| recording.operations().expect("the recording is valid").all.len());
    });
    group.finish();
}

/// Compares the crate's own JSON readers with serde_json, on a history in Hearsay's format.
fn json_parsers(criterion: &mut Criterion) {
    let text = histories::jsonl(20_000, 10, 5, 0);
    let lines = || black_box(text.as_slice()).split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let mut group = criterion.benchmark_group("json-parsers");
    group.sample_size(10).warm_up_time(Duration::from_millis(200)).measurement_time(Duration::from_secs(1));
    group.bench_function("own format, fast path", |bencher| {
        bencher.iter(|| read_jsonl(black_box(text.as_slice())).expect("the history is valid"));
    });
    group.bench_function("own format, serde_json", |bencher| {
        bencher.iter(|| lines().filter(|line| serde_json::from_slice::<Event>(line).is_ok()).count());
    });
    group.bench_function("any fields, importer", |bencher| {
        bencher.iter(|| stream_records(black_box(text.as_slice()), None, |_| {}).expect("the history is valid"));
    });
    group.bench_function("any fields, serde_json", |bencher| {
        bencher.iter(|| lines().filter(|line| serde_json::from_slice::<serde_json::Value>(line).is_ok()).count());
    });
    group.finish();
}

criterion_group!(benches, import, json_parsers);
criterion_main!(benches);
