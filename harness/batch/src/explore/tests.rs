//! Tests the decisions of a search without running any process.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use hearsay_checkers::{Judgement, Reason, Verdict};
use hearsay_core::NodeId;
use hearsay_engine::exit::Outcome;
use hearsay_engine::facts::Facts;
use hearsay_engine::report::{FaultReport, JudgedVerdict};
use hearsay_engine::sightings::Sightings;
use hearsay_engine::{Request, RunOutcome, RunRecord, judge};
use hearsay_faults::{ActiveFaults, Event, FileOperation, Operation};
use hearsay_plan::campaign::Campaign;
use hearsay_plan::{Plan, campaign, make_plan};
use hearsay_workloads::Expectation;

use super::allowed::Allowed;
use super::diagnosis::{Diagnosis, Replay};
use super::episode::{Action, Aim, Episode, Exposure, Route};
use super::failure::{Failure, Played, StoredRun, Symptom, failures, played, suspects};
use super::script::Script;
use super::search::{Options, Ran, Search};
use crate::{BatchError, Shard};

const ONE_CRASH: &str = "kinds: [crash: {nodes: one, for: 1s}]";
const EVERYTHING: &str = "max_concurrent: 2, kinds: [crash: {nodes: all, for: 1s}, power-cut: {nodes: all, for: 1s}, \
    full-disk: {nodes: one, for: 1s}, failing-disk: {nodes: one, for: 1s}, pause: {nodes: one, for: 1s}]";

fn campaign(nodes: u16, faults: &str) -> Campaign {
    campaign_of("etcd", nodes, faults)
}

fn campaign_of(subject: &str, nodes: u16, faults: &str) -> Campaign {
    let text = format!(
        "campaign: test\nsubject: {subject}\ncluster: {{nodes: {nodes}}}\nphases: {{warmup: 1s, faults: 60s}}\n\
         workload: {{register: {{keys: 1, clients: 1, rate: 1}}}}\nfaults: {{between: 2s, {faults}}}\n"
    );
    campaign::parse("test.yaml", &text).unwrap_or_else(|errors| panic!("{errors}"))
}

fn write(path: &str) -> Event {
    Event::Before(FileOperation::new(Operation::Write, path.to_owned(), None))
}

fn crash_at(path: &str) -> Episode {
    let aim = Some(Aim { event: write(path), occurrence: 1, within_ms: 1_000, watches_one_node: false });
    Episode { action: Some(Action::Crash), aim, exposure: Exposure::Failover, ..Episode::survey(Route::Steady, 0) }
}

/// Returns a plan for each kind of episode that a campaign permits.
fn all_plans(campaign: &Campaign) -> Vec<(Episode, Plan)> {
    let allowed = Allowed::of(campaign);
    let mut routes = vec![Route::Steady, Route::Restart, Route::RestartAll, Route::CatchUp(500)];
    routes.extend(allowed.routes());
    let aftermath = |route| Route::Aftermath(Box::new(Episode { route, exposure: Exposure::None, ..crash_at("wal") }));

    let mut approaches: Vec<_> =
        routes.iter().flat_map(|it| [(it.clone(), false), (aftermath(it.clone()), false)]).collect();
    approaches.extend([Route::Failover, Route::Restart].into_iter().chain(routes.split_off(3)).map(|it| (it, true)));

    let mut episodes = Vec::new();
    for ((route, on_peer), seed) in approaches.into_iter().zip(0..) {
        episodes.extend((route != Route::Steady).then(|| Episode::survey(route.clone(), seed)));
        for exposure in [Exposure::None, Exposure::Failover, Exposure::AllNodes] {
            let episode = Episode { route: route.clone(), on_peer, exposure, seed, ..crash_at("wal") };
            episodes.extend(Action::ALL.map(|action| Episode { action: Some(action), ..episode.clone() }));
        }
    }

    episodes.retain(|episode| allowed.permits(episode));
    episodes.iter().map(|it| (it.clone(), Script::new(campaign, &allowed, &it.repeated(2), 0, 1).plan)).collect()
}

fn down_at(plan: &Plan, time_ms: u64) -> BTreeSet<NodeId> {
    let active = plan.faults.iter().filter(|planned| (planned.at_ms..planned.until_ms()).contains(&time_ms));
    ActiveFaults::combined(active.map(|planned| &planned.fault)).down
}

#[test]
fn every_episode_gives_a_valid_plan_within_the_limits_of_its_campaign() {
    let partitions = "max_concurrent: 2, kinds: [crash: {nodes: one, for: 1s}, partition: {shapes: halves, for: 1s}]";
    let majority = "kinds: [power-cut: {nodes: majority, for: 1s}]";
    let mut cases = vec![(3, ONE_CRASH, 1, false), (5, partitions, 1, true), (5, majority, 3, true)];
    cases.extend([1, 2, 3, 4, 25].map(|nodes| (nodes, EVERYTHING, usize::from(nodes), nodes > 2)));

    for (nodes, faults, down_max, has_failover) in cases {
        let plans = all_plans(&campaign(nodes, faults));
        assert_eq!(plans.iter().any(|(it, _)| it.exposure == Exposure::Failover), has_failover, "{nodes}: {faults}");

        for (episode, plan) in plans {
            assert_eq!(plan.validate(), [""; 0], "{nodes} nodes: {episode}");
            assert!(plan.faults.iter().all(|it| down_at(&plan, it.at_ms).len() <= down_max), "{faults}: {episode}");
        }
    }
}

#[test]
fn a_fault_interrupts_a_maintenance_command() {
    let campaign =
        campaign_of("cassandra", 3, &EVERYTHING.replace("kinds: [", "kinds: [custom: {name: compact, for: 1s}, "));
    let mut plans = all_plans(&campaign);
    plans.retain(|(episode, _)| matches!(episode.route, Route::During(_)) && episode.action.is_some());
    assert!(plans.iter().any(|(episode, _)| episode.on_peer));

    for (episode, plan) in plans {
        assert_eq!(plan.validate(), [""; 0], "{episode}");
        for (command, (fault, _)) in plan.faults.iter().step_by(2).zip(plan.triggered_faults()) {
            assert!(command.fault.custom_name().is_some() && plan.is_interruption(fault, command), "{episode}");
        }
    }
}

#[test]
fn a_subject_that_rules_out_interruptions_gets_faults_only_after_its_commands() {
    let mut campaign =
        campaign_of("cassandra", 3, &EVERYTHING.replace("kinds: [", "kinds: [custom: {name: compact, for: 1s}, "));
    campaign.subject.as_mut().unwrap().swarm.without.push("interruptions".to_owned());

    assert!(Allowed::of(&campaign).routes().contains(&Route::After("compact".to_owned())));
    assert!(all_plans(&campaign).iter().all(|(_, plan)| plan.interruptions.is_empty()));
}

#[test]
fn a_run_ends_with_one_change_of_the_members_and_interrupts_it_on_another_node() {
    let kinds = "kinds: [join: {for: 2s}, retire: {for: 2s}, partition: {shapes: isolate-one, for: 1s}, ";
    let campaign = campaign(3, &format!("spares: 1, {}", EVERYTHING.replace("kinds: [", kinds)));
    let allowed = Allowed::of(&campaign);
    assert!(allowed.unused_faults().is_empty());

    let mut kinds = BTreeSet::new();
    for (episode, _) in all_plans(&campaign).into_iter().filter(|(it, _)| it.changes_members() && it.action.is_some()) {
        let episodes = [episode.clone(), crash_at("wal"), episode.clone()];
        let plan = Script::new(&campaign, &allowed, &episodes, 0, 1).plan;
        assert_eq!(plan.validate(), [""; 0], "{episode}");
        let [.., change, fault] = &plan.faults[..] else { panic!("{episode}") };
        let changes = plan.faults.iter().filter(|planned| planned.fault.changes_ring()).count();
        assert!(plan.is_interruption(fault, change) && changes == 1, "{episode}");

        let change = change.fault.ring_change().unwrap();
        let changed = change.joining_node().or(change.leaving_node()).unwrap();
        assert!(!plan.triggers[&fault.id].nodes.contains(&changed) && !fault.fault.processes().contains(&changed));
        let mut last_operations = plan.operations.iter().filter(|it| it.at_ms > fault.until_ms() + 2_000);
        assert_eq!(last_operations.any(|it| it.node == changed), plan.spares == 1, "{episode}");
        kinds.insert((plan.spares, episode.action));
    }
    assert_eq!(kinds.len(), 2 * 6);
}

#[test]
fn faults_stay_on_their_targets() {
    for (episode, plan) in all_plans(&campaign(3, "kinds: [crash: {nodes: all, target: [n1, n2], for: 1s}]")) {
        let watched = plan.triggers.values().flat_map(|trigger| trigger.nodes.clone());
        let mut nodes = plan.faults.iter().flat_map(|planned| planned.fault.processes()).chain(watched);
        assert!(nodes.all(|node| node != NodeId(3)) && plan.leader_faults.is_empty(), "{episode}");
    }
}

#[test]
fn after_a_failover_only_the_damaged_node_has_seen_the_latest_writes() {
    let campaign = campaign(5, EVERYTHING);
    let plan = Script::new(&campaign, &Allowed::of(&campaign), &[crash_at("wal")], 0, 1).plan;
    let (damage, _) = plan.triggered_faults().next().unwrap();

    let absent = &down_at(&plan, damage.at_ms - 1) | &down_at(&plan, damage.until_ms());
    let witnesses = plan.cluster.members.iter().copied().filter(|node| !absent.contains(node));
    assert_eq!(Vec::from_iter(witnesses), damage.fault.processes());
    assert_eq!(down_at(&plan, damage.until_ms()).len(), 2);
}

fn open(store: &Path, shard: Option<Shard>) -> Result<Search, BatchError> {
    let campaign = campaign(3, EVERYTHING);
    Search::from_campaign(
        campaign.clone(),
        Options::from_campaign(&campaign, &[], shard, store, Duration::from_secs(60)),
    )
}

fn restart() -> Played {
    Played {
        episode: Episode::survey(Route::Restart, 0),
        time_ms: 4_800..6_000,
        fault_ms: 4_800..5_000,
        node: Some(NodeId(1)),
        has_struck: true,
        is_unfired: false,
        is_complete: true,
    }
}

/// Returns a search that has seen n1 restart at 5 s.
fn surveyed(store: &Path, shard: Option<Shard>) -> Search {
    let mut sightings = Sightings::default();
    for step in 0..600 {
        sightings.add(NodeId(1), &write(&format!("wal-{step}")), step * 10);
    }
    for (node, path, at_ms) in [(1, "index", 2_000), (1, "index", 5_050), (1, "epoch", 5_100), (2, "transfer", 5_200)] {
        sightings.add(NodeId(node), &write(path), at_ms);
    }

    let mut search = open(store, shard).unwrap();
    search.state.sites.learn(&sightings, 4_000, &[restart()]);
    search
}

/// Completes runs until they have tried `count` pairs, and returns these pairs.
fn try_pairs(search: &mut Search, count: usize) -> Vec<(Option<usize>, Option<Action>)> {
    let mut pairs = Vec::new();
    for _ in 0..100 {
        let trial = search.next_trial(1);
        search.release(&trial);
        if let Some(episode) = trial.episodes.first().filter(|it| it.aim.is_some() && pairs.len() < count) {
            search.state.sites.record_attempt(episode, true, true);
            pairs.push((search.state.sites.index_of(episode), episode.action));
        }
    }
    pairs
}

#[test]
fn an_event_belongs_to_a_route_only_if_its_normal_rate_does_not_explain_it() {
    let store = tempfile::tempdir().unwrap();
    let sites = surveyed(store.path(), None).state.sites.all;

    let found = sites.iter().map(|site| (site.event.clone(), site.is_steady, site.approaches[0].on_peer));
    let expected = [
        ("index", true, false),
        ("wal-*", true, false),
        ("epoch", false, false),
        ("index", false, false),
        ("transfer", false, true),
    ];
    assert_eq!(Vec::from_iter(found), expected.map(|(path, is_steady, on_peer)| (write(path), is_steady, on_peer)));
}

#[test]
fn the_next_search_continues_with_the_untried_pairs() {
    let store = tempfile::tempdir().unwrap();
    let mut first = surveyed(store.path(), None);
    let mut pairs = try_pairs(&mut first, 10);
    first.save().unwrap();

    pairs.extend(try_pairs(&mut open(store.path(), None).unwrap(), 15));
    assert_eq!(BTreeSet::from_iter(pairs).len(), 25);
}

#[test]
fn each_pair_belongs_to_one_shard() {
    let store = tempfile::tempdir().unwrap();
    let shards = [1, 2]
        .map(|number| BTreeSet::from_iter(try_pairs(&mut surveyed(store.path(), Some(Shard { of: 2, number })), 25)));
    assert!(shards[0].is_disjoint(&shards[1]) && shards[0].len() + shards[1].len() == 25, "{shards:?}");
}

#[test]
fn a_damaged_state_is_refused_and_kept() {
    let store = tempfile::tempdir().unwrap();
    let path = open(store.path(), None).unwrap().options.state;
    std::fs::write(&path, "{").unwrap();

    assert!(matches!(open(store.path(), None), Err(BatchError::ReadState(..))));
    assert_eq!(std::fs::read_to_string(path).unwrap(), "{");
}

/// Returns a violation whose suspect is the last episode.
fn violation(episodes: &[Episode]) -> Failure {
    Failure {
        symptom: Symptom::Violation("set".to_owned()),
        outcome: Outcome::Violation,
        effect: "set is violated".to_owned(),
        details: String::new(),
        episodes: episodes.to_vec(),
        suspects: Vec::from_iter(episodes.last().cloned()),
        run: StoredRun::default(),
    }
}

fn diagnose(failure: Failure, is_cause: impl Fn(&Episode) -> bool) -> Diagnosis {
    Diagnosis::of(failure, &BTreeSet::new(), &mut |episodes| match episodes.iter().any(&is_cause) {
        true => Replay::Reproduced(Box::new(violation(episodes))),
        false => Replay::NotReproduced,
    })
}

#[test]
fn a_diagnosis_keeps_only_the_faults_that_the_failure_needs() {
    let failure = violation(&["index", "vote", "wal", "epoch"].map(crash_at));
    let check = |is_cause: &dyn Fn(&Episode) -> bool, expected: &str| {
        let diagnosis = diagnose(failure.clone(), is_cause);
        assert_eq!(diagnosis.sentence(), format!("set is violated after {expected}"));
        (diagnosis.episodes.len(), diagnosis.replays.found, diagnosis.replays.times)
    };

    assert_eq!(check(&|it| it.aim == crash_at("vote").aim, "a crash before the write of `vote`"), (1, 3, 3));
    assert_eq!(
        check(&|it| it.exposure == Exposure::Failover, "a crash, followed by a failover to that node"),
        (1, 3, 3)
    );
    assert_eq!(check(&|_| false, &format!("a series of faults that includes {}", crash_at("epoch"))), (4, 0, 3));
}

#[test]
fn a_fault_that_was_not_injected_is_no_suspect() {
    let episode = Episode { route: Route::Restart, ..crash_at("epoch") };
    assert_eq!(suspects(&[Played { episode, has_struck: false, ..restart() }], &[]), [restart().episode]);
}

#[test]
fn only_a_complete_run_without_failures_marks_its_pairs_as_tried() {
    let store = tempfile::tempdir().unwrap();
    for (failures, interrupted, tried) in [(vec![], false, 1), (vec![], true, 0), (vec![violation(&[])], false, 0)] {
        let mut search = surveyed(store.path(), None);
        let outcome = RunOutcome { interrupted, ..RunOutcome::default() };
        let report = judge(
            Some(&make_plan(&search.campaign, 1)),
            RunRecord { outcome, ..Default::default() },
            Request::default(),
        );
        let played = vec![Played { episode: crash_at("index"), ..restart() }];

        search.learn(&Ran { report, sightings: Sightings::default(), played, failures });
        assert_eq!(search.summary(Duration::ZERO).coverage.tried, tried);
    }
}

#[test]
fn a_power_cut_also_allows_a_crash() {
    let allowed = Allowed::of(&campaign(1, "kinds: [power-cut: {nodes: one, for: 1s}]"));
    assert_eq!(allowed.actions(), [Action::Crash, Action::PowerCut]);
}

#[test]
fn a_failure_can_need_two_episodes() {
    let needed = ["vote", "wal"].map(crash_at);
    let failure = violation(&["index", "vote", "lock", "wal", "epoch"].map(crash_at));
    let mut replay = |episodes: &[Episode]| match needed.iter().all(|episode| episodes.contains(episode)) {
        true => Replay::Reproduced(Box::new(violation(episodes))),
        false => Replay::NotReproduced,
    };
    assert_eq!(Diagnosis::of(failure, &BTreeSet::new(), &mut replay).episodes, needed);
}

#[test]
fn failures_are_grouped_by_their_causes() {
    let store = tempfile::tempdir().unwrap();
    let Search { findings, state, .. } = &mut surveyed(store.path(), None);
    for path in ["index", "epoch", "index.tmp"] {
        findings.add(violation(&[crash_at(path)]), &mut state.sites);
    }
    while let Some(failure) = findings.begin_diagnosis(false) {
        findings.end_diagnosis(diagnose(failure, |episode| episode.aim.is_some()), &mut state.sites);
    }

    let found = findings.all().into_iter().map(|finding| format!("{}: {}", finding.key(), finding.seeds.len()));
    assert_eq!(Vec::from_iter(found), ["a fault at `index`: 2", "a fault at `epoch`: 1"]);
}

#[test]
fn a_search_passes_only_if_it_tried_a_site_and_has_no_finding() {
    let store = tempfile::tempdir().unwrap();
    let outcome = |search: &Search, interrupted| search.final_summary(Duration::ZERO, interrupted).outcome;
    let mut search = surveyed(store.path(), None);
    assert_eq!(outcome(&search, false), Outcome::Unknown);

    search.counts.tries = 1;
    assert_eq!([outcome(&search, false), outcome(&search, true)], [Outcome::AsExpected, Outcome::Unknown]);

    // A violation counts even if it does not recur, but a missing verdict does not.
    let failure = violation(&[crash_at("index")]);
    let undecided = Failure { symptom: Symptom::Undecided, outcome: Outcome::Unknown, ..failure.clone() };
    for (failure, expected) in [(undecided, Outcome::AsExpected), (failure, Outcome::Violation)] {
        search.findings.add(failure.clone(), &mut search.state.sites);
        assert_eq!(outcome(&search, false), failure.outcome);

        let diagnosis = diagnose(search.findings.begin_diagnosis(false).unwrap(), |_| false);
        search.findings.end_diagnosis(diagnosis, &mut search.state.sites);
        assert_eq!(outcome(&search, false), expected);
    }

    search.save().unwrap();
    let mut next = open(store.path(), None).unwrap();
    next.counts.tries = 1;
    assert_eq!(outcome(&next, false), Outcome::Unknown, "the finding has not been checked again");
    assert_eq!(next.next_trial(1).episodes, [crash_at("index")]);
}

#[test]
fn only_the_entire_search_must_give_a_model_an_opportunity_to_fail() {
    let store = tempfile::tempdir().unwrap();
    let mut search = surveyed(store.path(), None);
    search.counts.tries = 1;
    let script = Script::new(&search.campaign, &search.allowed, &[], 0, 1);
    let untested = Verdict::new("convergence").unknown(Reason::NothingToJudge, "No key needed a repair.");
    let held = Verdict::new("convergence").because(Judgement::Holds, "The replicas agreed.");

    for (verdict, outcome) in [(untested, Outcome::Unknown), (held, Outcome::AsExpected)] {
        let mut report = judge(Some(&script.plan), RunRecord::default(), Request::default());
        report.problems.clear();
        report.outcome = outcome;
        report.verdicts = vec![JudgedVerdict { expectation: Expectation::Holds, outcome, verdict }];
        let failures = failures(&script, &report, &Facts::default(), &[]);
        assert!(failures.is_empty(), "{failures:?}");

        search.count(&Ran { report, sightings: Sightings::default(), played: Vec::new(), failures });
        assert_eq!(search.final_summary(Duration::ZERO, false).outcome, outcome);
    }
}

/// Runs a search in which only the recheck with the number `failing` fails. Returns its outcome and
/// its number of rechecks.
fn recheck(store: &Path, failing: u32) -> (Outcome, u32) {
    let mut search = open(store, None).unwrap();
    let mut rechecks = 0;
    search.counts.tries = 1;
    for _ in 0..20 {
        let trial = search.next_trial(1);
        if trial.seed == StoredRun::default().seed {
            rechecks += 1;
            let report = judge(Some(&make_plan(&search.campaign, 1)), RunRecord::default(), Request::default());
            let failures = Vec::from_iter((rechecks == failing).then(|| violation(&trial.episodes)));
            let mut ran = Ran { report, sightings: Sightings::default(), played: Vec::new(), failures };
            search.settle_recheck(&trial, &mut ran);
        }
    }

    search.save().unwrap();
    (search.final_summary(Duration::ZERO, false).outcome, rechecks)
}

#[test]
fn an_intermittent_finding_is_kept_until_it_has_passed_in_several_searches() {
    let store = tempfile::tempdir().unwrap();
    let mut search = surveyed(store.path(), None);
    let diagnosis = diagnose(violation(&[crash_at("index")]), |episode| episode.aim.is_some());
    search.findings.add_diagnosed(diagnosis, &mut search.state.sites);
    search.save().unwrap();

    let passed = |rechecks| (Outcome::AsExpected, rechecks);
    let searches = [0, 2, 0, 0, 0, 0].map(|failing| recheck(store.path(), failing));
    assert_eq!(searches, [passed(3), (Outcome::Violation, 2), passed(3), passed(3), passed(3), passed(0)]);
}

#[test]
fn faults_on_connections_keep_their_servers_and_callers() {
    let faults = "kinds: [lost-replies: {target: n1}, connection-reset: {from: [n1, n2]}]";
    let mut described = BTreeSet::new();
    for (_, plan) in all_plans(&campaign(3, faults)) {
        assert_eq!(plan.validate(), Vec::<String>::new());
        described.extend(plan.faults.iter().map(|planned| hearsay_engine::timeline::targets(&planned.fault)));
    }
    assert_eq!(Vec::from_iter(described), ["n1 > clients", "n3 > n1 n2"]);
}

#[test]
fn the_node_of_an_episode_does_not_depend_on_its_name_in_the_report() {
    let campaign = campaign(2, ONE_CRASH);
    let script = Script::new(&campaign, &Allowed::of(&campaign), &[crash_at("wal")], 0, 1);
    let id = script.plan.faults[script.scenes[0].main].id.clone();
    let fault = FaultReport { id: id.clone(), nodes: "west (n2)".to_owned(), from: Some(0), ..FaultReport::default() };
    let outcome = RunOutcome { faults: vec![fault], ..RunOutcome::default() };
    let report = judge(Some(&script.plan), RunRecord { outcome, ..RunRecord::default() }, Request::default());

    let mut facts = Facts::default();
    facts.targets.insert(id, vec![NodeId(2)]);
    assert_eq!(played(&script, &report, &facts)[0].node, Some(NodeId(2)));
}
