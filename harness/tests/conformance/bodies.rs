//! The conformance test cases. Times are in milliseconds since the start of the workload.

use hearsay::plan::{ClockSkew, Disk, Fault};
use hearsay_checkers::{EventType, Function};

use crate::support::{
    Environment, PlanOptions, REQUEST_TIMEOUT_MS, WARMUP_MS, blocks, everywhere, fault, n, observe, plan, read, write,
};

/// A test case, which runs in either environment.
pub(crate) type Body = fn(&dyn Environment);

/// All test cases. Those that run alone come last, so that they hold up no others.
pub(crate) const BODIES: &[(&str, Body)] = &[
    (LOST_DATAGRAM, crate::traffic::datagrams),
    ("a_short_partition_only_delays_messages", partition),
    ("a_broken_connection_loses_undelivered_messages", broken_connection),
    ("a_one_way_partition_leaves_the_reverse_direction_open", one_way),
    ("acknowledged_writes_survive_a_crash_of_all_nodes", crash),
    ("timeouts_fire_on_time_and_are_indeterminate", request_timeouts),
    ("a_paused_node_responds_after_resuming", pause),
    ("a_stalled_client_continues_in_its_other_sessions", sessions),
    ("a_later_write_with_a_slow_clock_loses", clock),
    (LEAVE, leave),
    (LANE_ORDER, crate::traffic::lane_order),
];

const LEAVE: &str = "a_leaving_node_answers_its_accepted_requests";

const LANE_ORDER: &str = "bulk_delays_neither_requests_nor_heartbeats";

const LOST_DATAGRAM: &str = "a_lost_datagram_stays_lost_and_a_stream_loses_nothing";

/// The cases that degrade links and therefore need a TUN device.
pub(crate) const WITH_BAD_LINKS: &[&str] = &[LANE_ORDER, LOST_DATAGRAM];

/// The cases that run alone on real processes, because they make hundreds of requests per second.
pub(crate) const ALONE: &[&str] = &[LEAVE, LANE_ORDER];

/// The time by which a simulated response may be late.
const LATE_MS: u64 = 1_000;

/// The pairs that isolate n1 in both directions.
const ISOLATED: [(u16, u16); 4] = [(1, 2), (2, 1), (1, 3), (3, 1)];

/// After a partition shorter than the idle timeout, streams resume where they stopped.
fn partition(environment: &dyn Environment) {
    let options = PlanOptions { faults_ms: 3_500, ..PlanOptions::default() };
    let plan = plan(
        &options,
        vec![fault(WARMUP_MS, 2_000, blocks(&ISOLATED))],
        vec![
            read(100, 0, 1, "warm"),
            read(100, 1, 2, "warm"),
            write(1_000, 0, 1, "a", 1),
            write(1_000, 1, 2, "b", 2),
            read(1_500, 0, 1, "b"),
            read(1_500, 1, 2, "a"),
            read(3_500, 0, 1, "b"),
            read(3_500, 1, 2, "a"),
        ],
    );
    let observed = observe(environment, &plan);
    for (key, value) in [("a", 1), ("b", 2)] {
        let history = observed.on(key, plan.phases.load_ms());
        let ended: Vec<_> = history.iter().map(|operation| (operation.kind(), operation.ended.value)).collect();
        let ok = |value| (EventType::Ok, value);
        assert_eq!(ended[1..], [ok(None), ok(Some(value))], "{key}: {history:#?}");
        assert_eq!(ended[0].0, EventType::Ok);
        assert_eq!(observed.held(key), everywhere(value), "{key}");
    }
}

/// A partition longer than the idle timeout breaks the connections and loses their unsent data.
fn broken_connection(environment: &dyn Environment) {
    let options = PlanOptions { faults_ms: 9_000, ..PlanOptions::default() };
    let plan = plan(
        &options,
        vec![fault(WARMUP_MS, 6_000, blocks(&ISOLATED))],
        vec![read(100, 0, 1, "warm"), write(700, 0, 1, "a", 1), write(8_500, 0, 1, "b", 2)],
    );
    let observed = observe(environment, &plan);
    assert_eq!(observed.on("a", plan.phases.load_ms())[0].kind(), EventType::Ok);
    assert_eq!(observed.held("a"), [("n1".to_owned(), Some(1))], "nobody has sent it again");
    assert_eq!(observed.held("b"), everywhere(2), "there are new connections");
}

/// In a one-way partition, n1's messages arrive but it receives no responses.
fn one_way(environment: &dyn Environment) {
    let options = PlanOptions { write_level: "two", faults_ms: 3_000, ..PlanOptions::default() };
    let plan = plan(
        &options,
        vec![fault(WARMUP_MS, 2_200, blocks(&[(2, 1), (3, 1)]))],
        vec![read(100, 0, 1, "warm"), read(100, 1, 2, "warm"), write(800, 0, 1, "a", 1), read(1_600, 1, 2, "a")],
    );
    let observed = observe(environment, &plan);
    let history = observed.on("a", plan.phases.load_ms());
    assert_eq!(history[0].kind(), EventType::Info, "{:?}", history[0]);
    assert_eq!((history[1].kind(), history[1].ended.value), (EventType::Ok, Some(1)), "{:?}", history[1]);
    assert_eq!(observed.held("a"), everywhere(1));
}

/// Acknowledged writes survive a crash of all nodes. Each client writes increasing values to its
/// own key.
fn crash(environment: &dyn Environment) {
    const CLIENTS: u32 = 6;
    let options = PlanOptions { write_level: "all", faults_ms: 3_500, ..PlanOptions::default() };
    let values = |client: u32| (0_u64..40).map(move |step| (step, u64::from(client) * 1_000 + step + 1));
    let operations = (0..CLIENTS).flat_map(|client| {
        let node = u16::try_from(client % 3 + 1).expect("three nodes");
        values(client).map(move |(step, value)| write(200 + 40 * step, client, node, &format!("k{client}"), value))
    });
    let nodes = vec![n(1), n(2), n(3)];
    let plan = plan(&options, vec![fault(1_200, 2_000, Fault::Crash { nodes })], operations.collect());
    let observed = observe(environment, &plan);
    for client in 0..CLIENTS {
        let key = format!("k{client}");
        let history = observed.on(&key, plan.phases.load_ms());
        let acknowledged = history.iter().filter(|operation| operation.kind() == EventType::Ok);
        let last =
            acknowledged.filter_map(|operation| operation.invocation.value).max().expect("some were acknowledged");
        let held = observed.held(&key);
        assert_eq!(held.len(), 3, "{key}: {held:?}");
        for (node, value) in held {
            // A later, unacknowledged write may also have been applied.
            assert!(value >= Some(last), "{node} holds {value:?} under {key}, and {last} was acknowledged by all");
        }
    }
}

/// While n2 and n3 are paused, the coordinator n1 times out, and so does a client of n2.
fn request_timeouts(environment: &dyn Environment) {
    let options = PlanOptions {
        read_level: "two",
        write_level: "two",
        heartbeat_timeout_ms: 10_000,
        faults_ms: 4_000,
        ..PlanOptions::default()
    };
    let plan = plan(
        &options,
        vec![fault(WARMUP_MS, 2_600, Fault::Pause { nodes: vec![n(2), n(3)] })],
        vec![
            read(100, 0, 1, "warm"),
            read(100, 1, 2, "warm"),
            write(900, 0, 1, "a", 1),
            write(900, 1, 2, "b", 2),
            read(4_000, 0, 1, "a"),
        ],
    );

    let observed = observe(environment, &plan);
    let load_ms = plan.phases.load_ms();
    let by_coordinator = observed.on("a", load_ms);
    let by_client = observed.on("b", load_ms);
    for (operation, wanted_ms) in [(by_coordinator[0], REQUEST_TIMEOUT_MS), (by_client[0], options.client_timeout_ms)] {
        assert_eq!(operation.kind(), EventType::Info, "{operation:?}");
        let is_late = environment.has_virtual_time() && operation.took_ms() >= wanted_ms + LATE_MS;
        assert!(operation.took_ms() >= wanted_ms && !is_late, "{wanted_ms} ms: {operation:?}");
    }

    // The simulator keeps the second wording, because run hashes cover it.
    let timeouts = ["n2 did not respond within", "n2 did not answer within"];
    assert!(timeouts.iter().any(|message| by_client[0].error().contains(message)), "{}", by_client[0].error());
    assert_eq!((by_coordinator[1].kind(), by_coordinator[1].ended.value), (EventType::Ok, Some(1)));
    // The paused nodes applied the write after they resumed.
    assert_eq!(observed.held("a"), everywhere(1));
}

/// A client with a long timeout gets its response once the paused node resumes.
fn pause(environment: &dyn Environment) {
    let options = PlanOptions { client_timeout_ms: 4_000, faults_ms: 2_500, ..PlanOptions::default() };
    let plan = plan(
        &options,
        vec![fault(WARMUP_MS, 1_700, Fault::Pause { nodes: vec![n(1)] })],
        vec![read(100, 0, 1, "warm"), write(900, 0, 1, "a", 1)],
    );
    let observed = observe(environment, &plan);
    let operation = observed.on("a", plan.phases.load_ms())[0];
    assert_eq!(operation.kind(), EventType::Ok, "{operation:?}");
    let healed = observed.faults[0].to.expect("it was healed") / 1_000_000;
    let ended = operation.ended.time / 1_000_000;
    let is_late = environment.has_virtual_time() && ended >= healed + LATE_MS;
    assert!(ended >= 1_690 && !is_late, "ended at {ended}, healed at {healed}: {operation:?}");
    assert_eq!(observed.held("a"), everywhere(1));
}

/// Returns whether a client spent most of its timeout reconnecting. The restarted node then got the
/// request, and had too little time to respond.
fn was_sent_late(error: &str) -> bool {
    let Some((_, remaining)) = error.split_once("did not respond within ") else { return false };
    remaining.ends_with("µs") || remaining.trim_end_matches("ms").parse().is_ok_and(|ms: f64| ms < 500.0)
}

/// Clients send requests to n1 every few milliseconds while it shuts down. The node announces its
/// shutdown before it exits, so no operation may be indeterminate.
fn leave(environment: &dyn Environment) {
    const CLIENTS: u32 = 6;
    let options = PlanOptions { write_level: "quorum", faults_ms: 4_000, ..PlanOptions::default() };
    let write_of = |client: u32, step: u64| {
        let value = u64::from(client) * 1_000 + step + 1;
        write(200 + 25 * step + 4 * u64::from(client), client, 1, &format!("k{client}"), value)
    };
    let operations = (0..CLIENTS).flat_map(|client| (0..160).map(move |step| write_of(client, step)));
    let shutdown = Fault::Leave { nodes: vec![n(1)], join: Disk::Kept };
    let plan = plan(&options, vec![fault(1_200, 2_000, shutdown)], operations.collect());
    let observed = observe(environment, &plan);
    let load_ms = plan.phases.load_ms();
    let mut refused = 0;
    let mut after_rejoin = 0;
    for client in 0..CLIENTS {
        for operation in observed.on(&format!("k{client}"), load_ms) {
            let is_excused = operation.ended.error.as_deref().is_some_and(was_sent_late);
            assert!(operation.kind() != EventType::Info || is_excused, "in doubt: {operation:?}");
            assert_eq!(operation.invocation.f, Function::Write);
            refused += u32::from(operation.kind() == EventType::Fail);
            after_rejoin +=
                u32::from(operation.kind() == EventType::Ok && operation.invocation.time > 2_200 * 1_000_000);
        }
    }
    assert!(refused > 0, "the node refused no request");
    assert!(after_rejoin > 0, "it has not come back");
}

/// Last-write-wins orders writes by their coordinators' clocks.
fn clock(environment: &dyn Environment) {
    let options = PlanOptions { write_level: "all", faults_ms: 4_500, ..PlanOptions::default() };
    let skew = ClockSkew { node: n(1), offset_ns: -20_000_000_000, drift_ppb: 0 };
    let mut plan = plan(
        &options,
        vec![fault(WARMUP_MS, 3_000, Fault::Clock { clocks: vec![skew] })],
        vec![
            write(1_500, 0, 2, "a", 1),
            write(2_000, 0, 1, "a", 2),
            read(2_500, 0, 3, "a"),
            write(4_000, 0, 1, "a", 3),
            read(4_500, 0, 3, "a"),
        ],
    );
    plan.cluster.skew_protection = false;
    let observed = observe(environment, &plan);
    let history = observed.on("a", plan.phases.load_ms());
    assert!(history.iter().all(|operation| operation.kind() == EventType::Ok), "{history:#?}");
    assert_eq!(history[2].ended.value, Some(1), "the later write was stamped by a clock that is behind");
    assert_eq!(history[4].ended.value, Some(3), "the clock is right again");
    assert_eq!(observed.held("a"), everywhere(3));
}

/// A client with two sessions passes one stalled operation, but not two.
fn sessions(environment: &dyn Environment) {
    let options = PlanOptions { client_timeout_ms: 10_000, faults_ms: 4_000, clients: 1, ..PlanOptions::default() };
    let during = [(1, "stalled"), (2, "passes"), (1, "stalled-too"), (2, "waits")];
    let operations = [read(0, 0, 1, "first")].into_iter().chain(during.map(|(node, key)| read(2_000, 0, node, key)));
    let pause = fault(1_000, 3_500, Fault::Pause { nodes: vec![n(1)] });
    let mut plan = plan(&options, vec![pause], operations.collect());
    plan.workload.load_mut().settings.set_number("sessions", 2);

    let observed = observe(environment, &plan);
    let [stalled, passes, stalled_too, waits] = during.map(|(_, key)| observed.on(key, plan.phases.load_ms())[0]);
    assert_eq!([stalled, passes, stalled_too].map(|operation| operation.invocation.process.0), [0, 1, 1]);
    assert_eq!(passes.kind(), EventType::Ok);
    assert!(passes.ended.time < stalled.ended.time, "{passes:?}\n{stalled:?}");
    assert!(waits.invocation.time >= stalled.ended.time.min(stalled_too.ended.time), "{waits:?}");
}
