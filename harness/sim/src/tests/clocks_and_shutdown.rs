//! Tests of clock skew, and of processes that shut down gracefully and rejoin.

use super::*;
use crate::connection::Frame;
use crate::settings::{ClockSettings, MILLISECOND};
use crate::simulate;
use crate::world::ClientEvent;
use crate::world::node::Process;
use crate::world::shutdown::ShutdownResult;
use hearsay_core::{ClientErrorKind, Key, Level, Value, WallTime};
use hearsay_engine::exit::Outcome;
use hearsay_plan::{ClockSkew, Disk, Fault, campaign, make_plan};
use hearsay_report::render;

fn as_expected(campaign: &str, seeds: impl IntoIterator<Item = u64>) {
    for seed in seeds {
        let plan = make_plan(&campaign::load(campaign).unwrap(), seed);
        let report = simulate(&plan, Settings::default()).build_report(&plan, String::new(), String::new());
        assert_eq!(report.outcome, Outcome::AsExpected, "{}", render(&report));
        assert!(report.faults.iter().all(|fault| fault.bit && fault.healed), "{}", render(&report));
    }
}

#[test]
fn clock_skew_loses_later_writes_and_is_caught() {
    as_expected("clock-skew", 1..=4);
}

#[test]
fn churn_is_as_expected() {
    as_expected("churn", 1..=soak::seeds(4));
}

#[test]
fn timestamps_increase_while_a_fault_sets_the_clock_back() {
    let mut world = settled(1, Settings::default());
    let mut faults = Faults::new();
    let skew = ClockSkew { node: n(1), offset_ns: -5_000_000_000, drift_ppb: 1_000_000 };
    let clock = fault("f1", Fault::Clock { clocks: vec![skew] });
    let ahead = |world: &mut World| {
        let truth = ClockSettings::default().now(world.now()).wall.0;
        status(world, 1).wall.0 as i64 - truth as i64
    };
    let write = |world: &mut World| {
        let request = ClientRequest::Put { key: Key(b"k".to_vec()), value: Value(b"v".to_vec()), level: Level::One };
        match world.ask(n(1), request).expect("a node of one answers at once") {
            ClientResponse::Written { stamp } => stamp,
            other => panic!("{other:?}"),
        }
    };
    let first = write(&mut world);
    assert_eq!(ahead(&mut world), 0);
    faults.inject(&mut world, &clock);
    assert_eq!(ahead(&mut world), -5_000_000_000);
    let second = write(&mut world);
    assert_eq!(second, WallTime(first.0 + 1), "behind by seconds, and yet newer than the last");
    pass(&mut world, 2 * SECOND);
    assert_eq!(ahead(&mut world), -5_000_000_000 + 2_000_000);
    assert_eq!(faults.heal(&mut world, &clock).healed, Some(true));
    assert_eq!(ahead(&mut world), 0);
    assert!(write(&mut world) > second);
}

/// Sends a write at `level` over a client connection. The response arrives as a client event.
fn begin_write(world: &mut World, connection: ConnectionId, call: u64, level: Level) {
    let key = Key(format!("k{call}").into_bytes());
    world.send_request(connection, call, ClientRequest::Put { key, value: Value(b"v".to_vec()), level });
}

#[test]
fn a_stopping_node_answers_accepted_requests_and_rejects_new_ones() {
    let mut world = settled(3, Settings::default());
    let connection = world.dial(Party::Client(0), n(1));
    pass(&mut world, 50 * MILLISECOND);
    assert!(matches!(world.next_client_event(), Some(ClientEvent::Connected { .. })));

    // Pause the other nodes so that a quorum write has to wait.
    assert!(world.pause(n(2)) && world.pause(n(3)));
    begin_write(&mut world, connection, 1, Level::Quorum);
    pass(&mut world, 10 * MILLISECOND);

    assert!(world.leave(n(1)) && !world.leave(n(1)));
    begin_write(&mut world, connection, 2, Level::One);
    pass(&mut world, 100 * MILLISECOND);
    assert_eq!(world.nodes[node_index(n(1))].process, Process::Running, "it waits for its answer");
    let refused = world.next_client_event();
    let Some(ClientEvent::Response { call: 2, response: ClientResponse::Failed(error), .. }) = refused else {
        panic!("{refused:?}")
    };
    assert_eq!(error.kind, ClientErrorKind::Unavailable);

    assert!(world.resume(n(2)) && world.resume(n(3)));
    pass(&mut world, 200 * MILLISECOND);
    let answered = world.next_client_event();
    let written = |event: &Option<ClientEvent>| {
        matches!(event, Some(ClientEvent::Response { call: 1, response: ClientResponse::Written { .. }, .. }))
    };
    assert!(written(&answered), "{answered:?}");
    assert!(matches!(world.next_client_event(), Some(ClientEvent::Lost { reason: "closed by peer", .. })));

    let node = &world.nodes[node_index(n(1))];
    assert_eq!(node.process, Process::Down);
    assert!(matches!(node.last_shutdown, Some(ShutdownResult { unanswered: 0, .. })), "{:?}", node.last_shutdown);
    assert!(!linked(&mut world, 2, 1) && !linked(&mut world, 3, 1), "its peers were told");
}

#[test]
fn a_stopping_node_syncs_pending_writes_before_it_exits() {
    let mut settings = Settings::default();
    settings.disk.sync_ns = 10 * SECOND;
    settings.disk.jitter_ns = 0;
    settings.disk.hiccups_per_thousand = 0;
    let config = ClusterConfig { members: vec![n(1)], replication: 1, ..ClusterConfig::default() };
    let mut world = World::new(&config, 7, settings, Watch::default()).unwrap();
    assert!(world.start(n(1)));
    pass(&mut world, 15 * SECOND);
    let connection = world.dial(Party::Client(0), n(1));
    pass(&mut world, 50 * MILLISECOND);
    begin_write(&mut world, connection, 1, Level::One);
    pass(&mut world, 50 * MILLISECOND);
    assert!(world.leave(n(1)));
    pass(&mut world, 5 * SECOND);
    assert_eq!(
        world.nodes[node_index(n(1))].process,
        Process::Running,
        "what it was told to store is not on the disk yet"
    );
    pass(&mut world, 7 * SECOND);
    let node = &world.nodes[node_index(n(1))];
    assert_eq!((node.process, node.disk.entries() > 0), (Process::Down, true));
    assert!(
        matches!(node.last_shutdown, Some(ShutdownResult { unanswered: 0, took }) if took > 9 * SECOND),
        "{:?}",
        node.last_shutdown
    );
}

#[test]
fn a_node_that_rejoins_with_an_empty_disk_catches_up() {
    let mut world = settled(3, Settings::default());
    let mut faults = Faults::new();
    let leave = fault("f1", Fault::Leave { nodes: vec![n(2)], join: Disk::Empty });
    let began = world.now();
    let evidence = faults.inject(&mut world, &leave);
    assert!(world.now() > began, "the shutdown takes time");
    assert_eq!(evidence.bit, Some(true), "{evidence:?}");
    assert!(evidence.numbers["entries_removed"] > 0);
    let healed = faults.heal(&mut world, &leave);
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    pass(&mut world, 2 * SECOND);
    assert!(status(&mut world, 2).ready && linked(&mut world, 1, 2));
}

#[test]
fn a_node_that_is_down_can_not_leave() {
    let mut world = settled(3, Settings::default());
    let mut faults = Faults::new();
    assert!(world.kill(n(2)).is_some());
    let leave = fault("f1", Fault::Leave { nodes: vec![n(1), n(2)], join: Disk::Kept });
    let evidence = faults.inject(&mut world, &leave);
    assert_eq!(evidence.bit, Some(false), "{evidence:?}");
}

#[test]
fn a_crash_ends_a_process_that_is_leaving() {
    let mut world = settled(3, Settings::default());
    assert!(world.leave(n(1)));
    assert!(world.kill(n(1)).is_some());
    assert!(world.start(n(1)));
    pass(&mut world, SECOND);
    assert!(status(&mut world, 1).ready, "the shutdown does not affect the new process");
    let (connection, side) = link(&world, 1, 2).expect("it is linked again");
    world.send_frame(connection, side, hearsay_core::Lane::Control, Frame::Probe, 10);
}

#[test]
fn a_node_stopped_during_a_sync_has_a_working_disk_after_a_restart() {
    let mut world = settled(3, Settings::default());
    let connection = world.dial(Party::Client(0), n(2));
    pass(&mut world, 50 * MILLISECOND);
    assert!(world.leave(n(1)));
    // Writes through n2 keep n1 syncing until it exits.
    for call in 0..400 {
        begin_write(&mut world, connection, call, Level::Quorum);
        pass(&mut world, MILLISECOND / 4);
    }
    assert_eq!(world.nodes[node_index(n(1))].process, Process::Down);
    let disk = &world.nodes[node_index(n(1))].disk;
    assert!(disk.is_durable(disk.last()), "nothing is left half done");
    assert!(world.start(n(1)));
    pass(&mut world, SECOND);
    let connection = world.dial(Party::Client(1), n(1));
    while world.next_client_event().is_some() {}
    pass(&mut world, 50 * MILLISECOND);
    begin_write(&mut world, connection, 1_000, Level::All);
    pass(&mut world, 100 * MILLISECOND);
    let answers: Vec<_> = std::iter::from_fn(|| world.next_client_event()).collect();
    let written = |event: &ClientEvent| {
        matches!(event, ClientEvent::Response { call: 1_000, response: ClientResponse::Written { .. }, .. })
    };
    assert!(answers.iter().any(written), "{answers:?}");
}
