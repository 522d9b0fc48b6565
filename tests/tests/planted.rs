//! Tests that the intended checker finds every planted bug within its seed budget, and that the
//! same seeds pass without the bug. One bug is also tested on real processes.
//!
//! These tests use every core for minutes, so they run only when selected: `cargo test --workspace
//! --test planted`.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use hearsay_tests::{TestDirectory, small_campaign};

use hearsay::planted::{CASES, Case, FIRST_SEED, ShrunkBug, case, hunt, is_as_expected, seeds, shrink_planted};
use hearsay::shrink::Budget;
use hearsay_core::Bug;

// Use the same allocator as the binary, because simulated clusters allocate heavily.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Caches whether each campaign and seed passes without a bug, because several bugs share a
/// campaign.
static BASELINE_RESULTS: Mutex<BTreeMap<(&str, u64), bool>> = Mutex::new(BTreeMap::new());

fn passes_without_bug(campaign: &'static str, seed: u64) -> bool {
    let cache = || BASELINE_RESULTS.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(&passes) = cache().get(&(campaign, seed)) {
        return passes;
    }
    let passes = is_as_expected(campaign, seed).expect("the campaign is built in");
    cache().insert((campaign, seed), passes);
    passes
}

fn assert_found_only_with_bug(bug: Bug) {
    let case = case(bug).expect("the bug has a campaign");
    let found = hunt(case).expect("the campaign is built in");
    let (campaign, within, checker) = (case.campaign, case.within, case.checker);
    assert!(found.is_some(), "{}: {checker} did not find it in {within} seeds of {campaign}", bug.name());
    for seed in seeds(case) {
        assert!(passes_without_bug(campaign, seed), "{campaign} with seed {seed} and no bug is not as expected");
    }
}

macro_rules! tests {
    ($($name:ident = $bug:ident,)+) => {
        $(#[test]
        fn $name() {
            assert_found_only_with_bug(Bug::$bug);
        })+

        #[test]
        fn every_bug_has_its_test() {
            let tested = [$(Bug::$bug),+];
            for case in CASES {
                assert!(tested.contains(&case.bug), "{}", case.bug.name());
            }
        }
    };
}

tests! {
    acknowledge_before_durable = AcknowledgeBeforeDurable,
    update_not_logged = UpdateNotLogged,
    restart_forgets_tombstones = RestartForgetsTombstones,
    restart_reuses_stamps = RestartReusesStamps,
    dropped_but_acknowledged = DroppedButAcknowledged,
    replica_counted_twice = ReplicaCountedTwice,
    dead_replica_counts = DeadReplicaCounts,
    timeout_reported_as_failed = TimeoutReportedAsFailed,
    retry_restamped = RetryRestamped,
    delete_keeps_stamp = DeleteKeepsStamp,
    tie_broken_by_arrival = TieBrokenByArrival,
    digest_mismatch_ignored = DigestMismatchIgnored,
    stale_digest = StaleDigest,
    digest_without_stamp = DigestWithoutStamp,
    oldest_wins = OldestWins,
    repair_after_answer = RepairAfterAnswer,
    downgraded_read = DowngradedRead,
    merkle_misses_deletes = MerkleMissesDeletes,
    merkle_last_child_skipped = MerkleLastChildSkipped,
    exchange_merges_nothing = ExchangeMergesNothing,
    tombstone_dropped_early = TombstoneDroppedEarly,
    empty_node_answers = EmptyNodeAnswers,
    dead_for_ever = DeadForEver,
    hint_removed_unsent = HintRemovedUnsent,
    hint_ack_removes_newer = HintAckRemovesNewer,
    hint_keeps_oldest = HintKeepsOldest,
    hint_without_context = HintWithoutContext,
    broadcast_delivered_twice = BroadcastDeliveredTwice,
    exchange_never_started = ExchangeNeverStarted,
    missing_without_timer = MissingWithoutTimer,
    new_neighbour_hears_nothing = NewNeighbourHearsNothing,
    lost_peers_forgotten = LostPeersForgotten,
    options_share_a_version = OptionsShareAVersion,
    no_short_read_protection = NoShortReadProtection,
    siblings_dropped = SiblingsDropped,
    split_drops_tail = SplitDropsTail,
    failure_not_refuted = FailureNotRefuted,
    metadata_never_exchanged = MetadataNeverExchanged,
    options_not_durable = OptionsNotDurable,
    hint_counts = HintCounts,
    expired_hint_sent = ExpiredHintSent,
    stand_in_not_read = StandInNotRead,
    stand_in_counts_as_primary = StandInCountsAsPrimary,
    speculative_counts_twice = SpeculativeCountsTwice,
    exchange_merges_all_entries = ExchangeMergesAllEntries,
    exchange_claims_first_page = ExchangeClaimsFirstPage,
    dot_log_pruned_early = DotLogPrunedEarly,
    log_gone_unnoticed = LogGoneUnnoticed,
    strip_without_fill = StripWithoutFill,
    clock_before_fill = ClockBeforeFill,
    counter_reused = CounterReused,
    empty_container_removed_early = EmptyContainerRemovedEarly,
    merkle_page_end_skipped = MerklePageEndSkipped,
    any_without_hint = AnyWithoutHint,
    read_primaries_ignored = ReadPrimariesIgnored,
    context_ignored = ContextIgnored,
    deletes_not_hinted = DeletesNotHinted,
    late_not_hinted = LateNotHinted,
    stand_in_never_hands_over = StandInNeverHandsOver,
    walk_never_ends = WalkNeverEnds,
    lost_neighbour_stays_eager = LostNeighbourStaysEager,
    rejoin_on_each_loss = RejoinOnEachLoss,
    rumor_never_removed = RumorNeverRemoved,
    removed_rumor_returns = RemovedRumorReturns,
    failure_mark_outlives = FailureMarkOutlives,
    option_tie_by_arrival = OptionTieByArrival,
    roots_count_records = RootsCountRecords,
    graft_not_answered = GraftNotAnswered,
    announcement_not_sent = AnnouncementNotSent,
    lazy_neighbour_pushed = LazyNeighbourPushed,
    leaves_too_early = LeavesTooEarly,
    clock_kept_for_gained = ClockKeptForGained,
    prune_not_sent = PruneNotSent,
    join_serves_unsure = JoinServesUnsure,
    pending_not_written = PendingNotWritten,
    pending_counts = PendingCounts,
    unsure_acknowledges = UnsureAcknowledges,
    drops_too_early = DropsTooEarly,
    leaves_with_kept = LeavesWithKept,
    evicted_keeps_writes = EvictedKeepsWrites,
    kept_not_awaited = KeptNotAwaited,
    kept_news_not_compared = KeptNewsNotCompared,
    expired_tombstone_spread = ExpiredTombstoneSpread,
    sender_stays_lazy = SenderStaysLazy,
    disconnect_names_nobody = DisconnectNamesNobody,
    join_stays_with_contact = JoinStaysWithContact,
    other_view_served = OtherViewServed,
    collected_member_revived = CollectedMemberRevived,
    state_moves_backward = StateMovesBackward,
    foreign_incarnation = ForeignIncarnation,
    symbols_miss_deletes = SymbolsMissDeletes,
    symbols_not_rebuilt = SymbolsNotRebuilt,
    rateless_fallback_skipped = RatelessFallbackSkipped,
    incarnation_not_durable = IncarnationNotDurable,
}

#[test]
fn a_replaced_node_hands_over_its_siblings() {
    let workdir = TestDirectory::new();
    let run = ["run", "returning-nodes", "--sim", "--seed", "6", "--set", "conflict=dcc"];
    workdir.run(&run).expect_code(0);
    workdir.run(&[&run[..], &["--plant", "evicted-keeps-writes"]].concat()).expect_code(1);
}

#[test]
fn shrinking_is_refused_if_the_campaign_fails_without_the_bug() {
    let found = case(Bug::StaleDigest).expect("the bug has a campaign");
    let elsewhere = Case { campaign: "stale-reads", checker: "monotonic-reads", ..*found };
    let budget = Budget { until: None, processor: None, trials_max: 10 };
    let refused =
        shrink_planted(&elsewhere, 4, 1, budget).expect_err("reads are non-monotonic without the bug").to_string();
    assert!(refused.starts_with("stale-reads with seed 4 fails in the same way without the planted bug"), "{refused}");
}

/// Asserts that the shrunk plan is small, reproduces the failure, and passes without the bug.
fn assert_shrinks_to_small_plan(bug: Bug) {
    let budget = Budget { until: None, processor: None, trials_max: 1_500 };
    let shrunk = shrink_planted(case(bug).expect("the bug has a campaign"), FIRST_SEED, 1, budget)
        .expect("the first seed finds the bug");
    let ShrunkBug { before, after, plan, replays, needs_bug, anomaly, .. } = shrunk;
    assert!(before.faults >= 10 && before.operations > 10_000, "{before:?}");
    assert!(after.faults <= 5 && after.operations <= 20, "{}: {anomaly} needs {after:?}", bug.name());
    assert!(replays, "{}: {anomaly} was not reproduced:\n{}", bug.name(), plan.to_yaml());
    assert!(needs_bug, "{anomaly} also occurs without {}:\n{}", bug.name(), plan.to_yaml());
}

macro_rules! shrinking_tests {
    ($($name:ident = $bug:ident,)+) => {
        $(#[test]
        fn $name() {
            assert_shrinks_to_small_plan(Bug::$bug);
        })+
    };
}

// These are the fastest third of the bugs. `hearsay planted --shrink` shrinks all of them.
shrinking_tests! {
    an_early_acknowledgement_shrinks = AcknowledgeBeforeDurable,
    a_time_out_called_failure_shrinks = TimeoutReportedAsFailed,
    a_retry_under_a_new_stamp_shrinks = RetryRestamped,
    a_delete_that_keeps_its_stamp_shrinks = DeleteKeepsStamp,
    a_downgraded_read_shrinks = DowngradedRead,
    a_tree_that_misses_deletes_shrinks = MerkleMissesDeletes,
    a_tree_without_its_last_children_shrinks = MerkleLastChildSkipped,
    an_exchange_that_merges_nothing_shrinks = ExchangeMergesNothing,
    a_node_that_answers_empty_shrinks = EmptyNodeAnswers,
}

/// This bug loses durability without a power cut: a killed node recovers older data than it
/// acknowledged.
#[test]
fn a_plan_that_fails_in_the_simulator_fails_on_real_processes_and_only_with_the_bug() {
    let workdir = TestDirectory::new();
    let faults = "  between: [300ms, 500ms]\n  kinds:\n    - crash: {nodes: all, for: 500ms}";
    let phases = "{warmup: 1s, faults: 4s, healed: 1s, converge_within: 30s}";
    workdir.file("small.yaml", &small_campaign(faults, phases));
    let planted = ["run", "small.yaml", "--sim", "--seed", "1", "--plant", "update-not-logged"];
    workdir.run(&planted).expect_code(1).expect_output("PLANTED BUG: update-not-logged");
    let plan = std::fs::read_to_string(workdir.latest().join("plan.yaml")).expect("the plan is stored");
    let with = workdir.file("with.yaml", &plan);
    let without = workdir.file("without.yaml", &plan.replace("planted: update-not-logged\n", ""));
    let run = |plan: &std::path::Path| workdir.run(&["run", "--json", "--plan", &plan.display().to_string()]);
    let output = run(&with);
    output.expect_code(1);
    let report: serde_json::Value = serde_json::from_str(&output.stdout).expect("the report is valid");
    assert_eq!(report["planted"], "update-not-logged");
    let verdicts = report["verdicts"].as_array().expect("the verdicts are an array");
    let violated = verdicts.iter().filter(|result| result["outcome"] == "violation");
    let violated: Vec<&str> = violated.filter_map(|result| result["verdict"]["checker"].as_str()).collect();
    assert!(violated.contains(&"monotonic-quorum-reads"), "{violated:?}");
    let output = run(&without);
    output.expect_code(0);
    assert!(!output.stdout.contains("planted"), "{}", output.stdout);
}
