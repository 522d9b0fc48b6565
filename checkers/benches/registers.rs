//! Measures parsing and checking of register histories, separately and together, at the sizes for
//! which other checkers were measured.
//!
//! Run `cargo bench -p hearsay-checkers --bench registers`, and add a filter such as `-- one-key`
//! to select benchmarks. The histories come from simulated atomic registers, so every model holds
//! and does all of its work.

use std::hint::black_box;
use std::time::Duration;

use criterion::{Criterion, criterion_group, criterion_main};
use hearsay_checkers::import::Settings;
use hearsay_checkers::search::{CasRegister, Ended, Limits, linearize};
use hearsay_checkers::stream::{Reader, Request};
use hearsay_checkers::{Budget, Case, CheckOptions, Judgement, judge};

mod histories;

use histories::{compare_and_set, jsonl};

fn assert_holds(model: &str, case: &Case) {
    let verdict = judge(case, &[model], &CheckOptions::default()).expect("the model exists").remove(0);
    assert_eq!(verdict.judgement, Judgement::Holds, "{:?}", verdict.explanation);
    black_box(verdict);
}

fn read(text: &[u8]) -> Case {
    let settings = Settings::default();
    let reader = Reader::new(&settings).file("", text.len() as u64, || text);
    reader.check_or_load(&Request::default(), &CheckOptions::default).expect("the history is valid").case
}

fn one_key(c: &mut Criterion) {
    let text = jsonl(100_000, 1, 5, 0);
    let mut group = c.benchmark_group("one-key-100k");
    group.sample_size(20).warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(3));
    group.bench_function("parse", |b| b.iter(|| black_box(read(&text))));
    let case = read(&text);
    group.bench_function("linearizable", |b| b.iter(|| assert_holds("linearizable", &case)));
    group.bench_function("parse-and-linearizable", |b| b.iter(|| assert_holds("linearizable", &read(&text))));
    group.finish();
}

fn hundred_keys(c: &mut Criterion) {
    let mut group = c.benchmark_group("100-keys-100k");
    group.sample_size(20).warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(3));
    for (name, info) in [("parse-and-linearizable", 0), ("parse-and-linearizable-5-percent-info", 5)] {
        let text = jsonl(100_000, 100, 20, info);
        group.bench_function(name, |b| b.iter(|| assert_holds("linearizable", &read(&text))));
    }
    group.finish();
}

fn compare_and_set_search(c: &mut Criterion) {
    let mut group = c.benchmark_group("compare-and-set-20-clients");
    group.sample_size(10).warm_up_time(Duration::from_millis(300)).measurement_time(Duration::from_secs(3));
    for operations in [200, 1_000, 2_000, 10_000] {
        let calls = compare_and_set(operations, 20);
        let budget = Budget::default();
        group.bench_function(format!("{operations}"), |b| {
            b.iter(|| {
                assert_eq!(linearize(&CasRegister, &[0], &calls, Limits { budget: &budget }), Ended::Linearizable)
            });
        });
    }
    group.finish();
}

fn sessions(c: &mut Criterion) {
    let mut group = c.benchmark_group("sessions-1M-10-clients");
    group.sample_size(10).warm_up_time(Duration::from_millis(1)).measurement_time(Duration::from_secs(1));
    let case = read(&jsonl(1_000_000, 100, 10, 0));
    let models = [
        "monotonic-reads",
        "read-your-writes",
        "monotonic-writes",
        "writes-follow-reads",
        "pram",
        "causal",
        "causal-convergence",
    ];
    for model in models {
        group.bench_function(model, |b| b.iter(|| assert_holds(model, &case)));
    }
    group.finish();
    let mut group = c.benchmark_group("sessions-100k-10-clients");
    group.sample_size(10).warm_up_time(Duration::from_millis(1)).measurement_time(Duration::from_secs(1));
    let case = read(&jsonl(100_000, 100, 10, 0));
    group.bench_function("causal-memory", |b| b.iter(|| assert_holds("causal-memory", &case)));
    group.finish();
}

/// Benchmarks a history of ten million operations, with few runs because it is slow.
fn ten_million(c: &mut Criterion) {
    let mut group = c.benchmark_group("one-key-10M");
    group.sample_size(10).warm_up_time(Duration::from_millis(1)).measurement_time(Duration::from_secs(1));
    let mut text = Vec::new();
    group.bench_function("parse-and-linearizable", |b| {
        if text.is_empty() {
            text = jsonl(10_000_000, 1, 5, 0);
        }
        b.iter(|| assert_holds("linearizable", &read(&text)));
    });
    group.finish();
}

criterion_group!(benches, one_key, hundred_keys, compare_and_set_search, sessions, ten_million);
criterion_main!(benches);
