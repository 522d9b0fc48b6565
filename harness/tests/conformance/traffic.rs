//! Cases for traffic that shares a link: prioritized lanes on a saturated link, and datagrams
//! alongside streams.

use hearsay::plan::{Distribution, Endpoint, Fault, LinkConditions, LinkScope, PlannedFault, PlannedOperation};
use hearsay_checkers::EventType;

use crate::support::{Environment, Observed, PlanOptions, Sample, everywhere, fault, n, observe, plan, read, write};

fn links(pairs: &[(u16, u16)], conditions: LinkConditions) -> Fault {
    let ends = |&(from, to): &(u16, u16)| (Endpoint::Node(n(from)), Endpoint::Node(n(to)));
    Fault::Links { scope: LinkScope::RandomPairs, impaired: pairs.iter().map(ends).collect(), conditions }
}

/// Returns the sorted latencies in milliseconds of the operations on keys with `prefix`, and
/// asserts that all of them succeeded.
fn latencies(observed: &Observed, prefix: &str, load_ms: u64) -> Vec<u64> {
    let matching = observed.operations.iter().filter(|operation| operation.invocation.key.starts_with(prefix));
    let mut took: Vec<u64> = matching
        .filter(|operation| operation.invocation.time < load_ms * 1_000_000)
        .map(|operation| {
            assert_eq!(
                operation.kind(),
                EventType::Ok,
                "{} waits too long: {}",
                operation.invocation.key,
                operation.error()
            );
            operation.took_ms()
        })
        .collect();
    took.sort_unstable();
    took
}

/// Bulk transfers must not delay requests or heartbeats.
///
/// n3 loses its disk and refetches all data over 2 Mbit/s links, in 250 kB frames that take a
/// second each. Writes that need its acknowledgment may only wait for data that is already on the
/// link: one part of a frame, or at most 100 ms of queued packets.
///
/// The writes use 75% of the link from n1. Both FIFO and round-robin scheduling would delay them,
/// because half of the link is not enough.
pub(crate) fn lane_order(environment: &dyn Environment) {
    const KEYS: u64 = 1_600;
    const CLIENTS: u64 = 8;
    /// The number of 1 kB writes, of which 180 start per second. Each has its own client, so that
    /// none waits for another.
    const HEAVY: u64 = 360;
    const NARROW: LinkConditions = LinkConditions {
        latency_ms: 0,
        jitter_ms: 0,
        distribution: Distribution::Uniform,
        loss_per_million: 0,
        duplicate_per_million: 0,
        reorder_per_million: 0,
        bandwidth_bytes_per_s: 250_000,
        queue_ms: 100,
        stall_ms: 0,
        after_pause_ms: 0,
    };
    /// The allowance for data already on the link.
    const SLACK_MS: u64 = 300;
    const BUSY_MS: std::ops::Range<u64> = 11_200..13_200;
    let options = PlanOptions {
        write_level: "all",
        merkle_interval_ms: 200,
        faults_ms: 21_000,
        client_timeout_ms: 2_000,
        clients: u32::try_from(CLIENTS + HEAVY).expect("the client count fits in a u32"),
        ..PlanOptions::default()
    };

    // These writes must be over before the links become narrow, also on a busy machine.
    let filling = (0..KEYS).map(|at| {
        // The long key provides the bytes to transfer.
        let key = format!("{at:0>1000}");
        write(200 + at / CLIENTS * 40, (at % CLIENTS) as u32, (at % 2 + 1) as u16, &key, at + 1)
    });
    let busy_for_ms = BUSY_MS.end - BUSY_MS.start;
    let heavy = (0..HEAVY).map(|at| {
        let key = format!("heavy{at:0>995}");
        write(BUSY_MS.start + at * busy_for_ms / HEAVY, (CLIENTS + at) as u32, 1, &key, 200_000 + at)
    });
    let probe = |prefix: &str, at_ms: u64| write(at_ms, 0, 1, &format!("{prefix}{at_ms}"), 100_000 + at_ms);
    let mut operations: Vec<PlannedOperation> = filling.collect();
    // The clients connect early, because a busy machine cannot complete 180 handshakes per second.
    operations.extend((0..HEAVY).map(|at| read(200 + at * 25, (CLIENTS + at) as u32, 1, "warm")));
    operations.extend(heavy);
    operations.extend(BUSY_MS.step_by(100).map(|at_ms| probe("busy", at_ms)));
    operations.extend((19_500..20_500).step_by(100).map(|at_ms| probe("idle", at_ms)));
    let wipe = fault(10_300, 10_500, Fault::Wipe { node: n(3) });
    let narrow = PlannedFault { id: "f2".to_owned(), ..fault(10_000, 20_800, links(&[(1, 3), (2, 3)], NARROW)) };
    let plan = plan(&options, vec![narrow, wipe], operations);
    let observed = observe(environment, &plan);
    let load_ms = plan.phases.load_ms();

    let ms = |sample: &Sample| sample.time / 1_000_000;
    let n3_samples: Vec<&Sample> = observed.samples.iter().filter(|sample| sample.node == "n3").collect();
    let catching_up: Vec<_> = n3_samples
        .iter()
        .filter(|sample| ms(sample) >= BUSY_MS.start - 500 && (1..KEYS).contains(&sample.keys))
        .collect();
    let until_ms = catching_up.last().map_or(0, |sample| ms(sample));
    let meanwhile = BUSY_MS.step_by(100).filter(|at_ms| *at_ms < until_ms).count();
    assert!(meanwhile >= 8, "n3 lacks keys until {until_ms} ms only: the line was not full for long enough");
    if let Some(first) = catching_up.first()
        && let Some(last) = catching_up.last()
    {
        let received = last.count("heartbeats_received") - first.count("heartbeats_received");
        let due = 2 * (ms(last) - ms(first)) / options.heartbeat_interval_ms;
        assert!(received >= due / 2, "{received} of about {due} heartbeats came while the line was full");
    }
    let planned = observed.operations.iter().filter(|operation| operation.invocation.time < load_ms * 1_000_000);
    let succeeded = planned
        .filter(|operation| operation.invocation.key.starts_with("heavy") && operation.kind() == EventType::Ok)
        .count() as u64;
    // With only half of the link, the backlog would make more than half of the writes time out.
    let needed = if environment.has_virtual_time() { HEAVY * 9 / 10 } else { HEAVY * 2 / 3 };
    assert!(succeeded >= needed, "{succeeded} of {HEAVY} writes came through beside bulk");

    if environment.has_virtual_time() {
        let busy = latencies(&observed, "busy", load_ms);
        let idle = latencies(&observed, "idle", load_ms);
        let median = |took: &[u64]| took[took.len() / 2];
        let median_busy = median(&busy);
        let median_idle = median(&idle);
        assert!(
            median_busy <= median_idle + SLACK_MS,
            "{median_busy} ms beside bulk, {median_idle} ms without: {busy:?}, {idle:?}"
        );
    }
}

/// With 30% packet loss between nodes, about 30% of heartbeats are lost, but no writes on streams.
pub(crate) fn datagrams(environment: &dyn Environment) {
    const LOST: LinkConditions = LinkConditions {
        latency_ms: 0,
        jitter_ms: 0,
        distribution: Distribution::Uniform,
        loss_per_million: 300_000,
        duplicate_per_million: 0,
        reorder_per_million: 0,
        bandwidth_bytes_per_s: 0,
        queue_ms: 0,
        stall_ms: 0,
        after_pause_ms: 0,
    };
    const ALL: [(u16, u16); 6] = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];

    let options = PlanOptions { heartbeat_interval_ms: 20, faults_ms: 7_000, ..PlanOptions::default() };
    let writes = (0..50).map(|step| write(1_200 + 60 * step, 1, 1, &format!("k{step}"), step + 1));
    let warm = [read(100, 0, 1, "warm"), read(100, 1, 2, "warm")];
    let operations = warm.into_iter().chain(writes).collect();
    let plan = plan(&options, vec![fault(1_000, 5_500, links(&ALL, LOST))], operations);
    let observed = observe(environment, &plan);

    let mut sent = 0;
    let mut received = 0;
    for node in ["n1", "n2", "n3"] {
        let inside = |sample: &&Sample| sample.node == node && (1_100_000_000..5_500_000_000).contains(&sample.time);
        let samples: Vec<&Sample> = observed.samples.iter().filter(inside).collect();
        assert!(samples.len() >= 3, "{node} was looked at {} times", samples.len());
        let grown = |name: &str| samples[samples.len() - 1].count(name) - samples[0].count(name);
        sent += grown("transport_datagrams_sent");
        received += grown("transport_datagrams_received");
    }

    assert!(sent >= 300, "{sent} datagrams");
    let share = 100 - 100 * received.min(sent) / sent;
    assert!((15..45).contains(&share), "{share} % of {sent} datagrams were lost, and 30 % of the packets");
    for step in 0..50 {
        assert_eq!(observed.held(&format!("k{step}")), everywhere(step + 1), "a stream lost a write");
    }
}
