//! Tests that a single unusable reply of an otherwise correct store decides the verdict of every workload.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;
use hearsay_checkers::{Judgement, Reason, Verdict};
use hearsay_core::NodeId;
use serde_json::{Value, json};

use super::entries::{SUITES, Suite};
use super::run::{campaign, run_through};
use super::store::Connection;
use crate::Answer;
use crate::clients::Session;
use crate::replies::corrupt;
use crate::request::Request;

/// Returns the replacement of a successful result, if the result is suitable.
type Damage = fn(&Request, Value) -> Option<Answer>;

/// A proxy that damages one result in a run.
struct Damaging {
    connection: Connection,
    damage: Damage,
    is_done: Arc<AtomicBool>,
}

impl Session for Damaging {
    fn ask<'a>(&'a mut self, node: NodeId, request: &'a Request) -> BoxFuture<'a, Answer> {
        async move {
            let answer = self.connection.ask(node, request).await;
            let Answer::Ok(result) = &answer else { return answer };
            let damaged = (self.damage)(request, result.clone());
            match damaged {
                Some(damaged) if !self.is_done.swap(true, Ordering::Relaxed) => damaged,
                _ => answer,
            }
        }
        .boxed()
    }

    fn forget(&mut self, node: NodeId) {
        self.connection.forget(node);
    }
}

/// Returns the verdict of a run, or `None` if no result was suitable for the damage.
fn verdict(suite: &Suite, in_final_reads: bool, damage: Damage) -> Option<Verdict> {
    let (flaw, model) = suite.controls[0];
    let is_done = Arc::new(AtomicBool::new(false));
    let mut report = run_through(&campaign(suite.workload, model, ""), flaw, 1, &|connection, is_final_reader| {
        if is_final_reader != in_final_reads {
            return Box::new(connection);
        }
        Box::new(Damaging { connection, damage, is_done: is_done.clone() })
    });

    is_done.load(Ordering::Relaxed).then(|| report.verdicts.remove(0).verdict)
}

/// Replaces the last stored value in the result of a read.
fn replace_value(request: &Request, mut result: Value, replacement: Value) -> Option<Answer> {
    fn last(value: &mut Value) -> Option<&mut Value> {
        match value {
            Value::Array(items) => last(items.last_mut()?),
            Value::Object(entries) => entries.values_mut().find_map(last),
            scalar => Some(scalar),
        }
    }

    let reads_values =
        request.data == "queue" && request.f != "enqueue" || request.is_read() && request.f != "revision";
    if !reads_values {
        return None;
    }
    *last(&mut result)? = replacement;
    Some(Answer::Ok(result))
}

#[test]
fn one_corrupt_reply_violates_every_workload() {
    let reported: Damage = |_, _| Some(corrupt("12#x"));
    let passed_on: Damage = |request, result| replace_value(request, result, json!("12#x"));

    for suite in SUITES {
        let stores_values = !["lock", "revision", "unique-ids"].iter().any(|name| suite.workload.starts_with(name));
        let cases = [(false, reported), (true, reported), (false, passed_on)];
        for (in_final_reads, damage) in cases.into_iter().take(if stores_values { 3 } else { 1 }) {
            let verdict = verdict(suite, in_final_reads, damage).expect(suite.workload);
            assert_eq!(verdict.judgement, Judgement::Violated, "{}: {verdict:?}", suite.workload);
            assert!(!verdict.liveness && verdict.explanation[0].contains("12#x"), "{verdict:?}");
        }
    }
}

#[test]
fn a_malformed_result_prevents_a_pass_but_an_error_does_not() {
    let quoted: Damage = |request, result| replace_value(request, result, json!("12"));
    let reset: Damage = |request, _| request.is_read().then(|| Answer::Unknown("corrupt packet".to_owned()));

    for suite in SUITES.iter().filter(|suite| ["set: {}", "log: {}", "list-append: {}"].contains(&suite.workload)) {
        assert_eq!(verdict(suite, false, quoted).unwrap().reason(), Some(Reason::Malformed), "{}", suite.workload);
        assert_eq!(verdict(suite, false, reset).unwrap().judgement, Judgement::Holds, "{}", suite.workload);
    }
}
