//! `convergence` and `acknowledged-writes` on simulated runs, as they ended and with edited results.

use hearsay_checkers::{Case, FinalEntry, Function, Judgement, Outcome, Verdict};
use hearsay_plan::{Plan, campaign, make_plan};

use crate::{Settings, simulate};

const PARTITION: &str = "kinds: [partition: {shapes: isolate-one, for: 2500ms}]";
const MODELS: [&str; 2] = ["convergence", "acknowledged-writes"];

fn plan(cluster: &str, workload: &str, faults: &str) -> Plan {
    let text = format!(
        "campaign: replicas\ncluster: {{{cluster}}}\n\
         workload: {{register: {{keys: 3, clients: 6, rate: 60, client_timeout: 100ms, \
         mix: {{read: 5, write: 4, delete: 1}}, {workload}}}}}\n\
         phases: {{warmup: 1s, faults: 6s, healed: 1s}}\nfaults: {{between: 200ms, {faults}}}\n\
         expect: {{convergence: holds, acknowledged-writes: holds}}"
    );
    make_plan(&campaign::parse("replicas.yaml", &text).unwrap_or_else(|error| panic!("{error}")), 1)
}

fn verdicts(plan: &Plan, edit: impl Fn(&mut Case)) -> [Verdict; 2] {
    let mut simulated = simulate(plan, Settings::default());
    edit(simulated.case.as_mut().unwrap().as_mut().unwrap());
    let report = simulated.build_report(plan, String::new(), String::new());
    MODELS.map(|model| report.verdicts.iter().find(|judged| judged.verdict.checker == model).unwrap().verdict.clone())
}

/// Returns the first kind of violation of each model, or its judgement.
fn results(plan: &Plan, edit: impl Fn(&mut Case)) -> [String; 2] {
    verdicts(plan, edit)
        .map(|verdict| verdict.kinds.first().map_or(verdict.judgement.to_string(), |found| found.kind.clone()))
}

/// Returns the entries of a key that has a value, and the first value that a client read from it.
fn copies(case: &mut Case) -> (Vec<&mut FinalEntry>, u64) {
    let entries = &mut case.final_state.as_mut().unwrap().entries;
    let key = entries.iter().find(|entry| entry.value.is_some()).unwrap().key.clone();
    let mut reads = case.history.operations.iter().filter(|read| read.key == key && read.f == Function::Read);
    (entries.iter_mut().filter(|entry| entry.key == key).collect(), reads.find_map(|read| read.value).unwrap())
}

#[test]
fn replicas_show_a_repair_only_on_keys_that_went_cold() {
    for (faults, count) in
        [(PARTITION, "keys_repaired"), ("kinds: [crash: {nodes: one, for: 2500ms}]", "keys_caught_up")]
    {
        let [hot, _] = verdicts(&plan("nodes: 3", "cold_keys: 0", faults), |_| ());
        assert_eq!((hot.judgement, hot.evidence[count]), (Judgement::Holds, 0.0), "{hot:?}");

        let [cold, _] = verdicts(&plan("nodes: 3", "", faults), |_| ());
        assert!((1.0..cold.evidence[count]).contains(&cold.evidence["deletes_repaired"]), "{cold:?}");
    }
}

#[test]
fn replicas_keep_no_sibling_that_a_client_replaced() {
    let plan = plan("nodes: 3, conflict: dcc", "", PARTITION);
    let restore = |replicas: usize| {
        results(&plan, |case| {
            let (entries, old) = copies(case);
            for entry in entries.into_iter().take(replicas) {
                entry.content = entry.content.as_ref().map(|list| list.replace('[', &format!("[{old}, ")));
            }
        })
    };
    assert_eq!([0, 1, 3].map(restore), [["holds"; 2], ["equal-no-longer", "holds"], ["resurrection"; 2]]);
}

#[test]
fn replicas_are_on_their_owners_after_a_ring_change() {
    let plan = plan("nodes: 4", "cold_keys: 20", "spares: 1, kinds: [join: {for: 3s}]");
    assert_eq!(results(&plan, |_| ()), ["holds"; 2]);

    let misplace = |case: &mut Case| {
        let (mut entries, _) = copies(case);
        let mut nodes = (1..=5).map(|number| format!("n{number}"));
        entries[0].node = nodes.find(|node| entries.iter().all(|entry| entry.node != *node)).unwrap();
    };
    assert_eq!(results(&plan, misplace)[0], "equal-no-longer");
}

#[test]
fn replicas_and_final_reads_have_the_newest_version_under_any_skew() {
    let plan = plan("nodes: 3", "", "kinds: [clock: {nodes: all, offset: -60s, for: 5500ms}]");
    assert_eq!(results(&plan, |_| ())[0], "holds");

    let revert = |case: &mut Case| {
        // With a fault that spans the run, only the versions order the writes.
        case.faults[0].from = 0;
        case.faults[0].to = case.phases.last().unwrap().to;
        let (entries, old) = copies(case);
        for entry in entries {
            entry.value = Some(old);
        }
    };
    let [reverted, _] = verdicts(&plan, revert);
    assert!(reverted.explanation.concat().contains("is older: its version"), "{reverted:?}");

    let misread = |case: &mut Case| {
        let mut reads = case.history.operations.iter_mut().filter(|read| read.outcome == Outcome::Ok);
        reads.rfind(|read| read.value.is_some()).unwrap().value = None;
    };
    assert_eq!(results(&plan, misread)[0], "final-read-differs");
}

#[test]
fn replicas_hold_only_the_tombstones_of_successful_deletes() {
    let restamp = |case: &mut Case| {
        let entries = case.final_state.iter_mut().flat_map(|state| &mut state.entries);
        for entry in entries.filter(|entry| entry.value.is_none()) {
            entry.stamp += 1;
        }
    };
    assert_eq!(results(&plan("nodes: 3", "cold_keys: 20", PARTITION), restamp)[0], "failed-write-kept");
}
