//! Tests of disk faults: power cuts, slow syncs and failing syncs.

use super::*;
use crate::settings::MILLISECOND;
use crate::world::node::Process;
use hearsay_faults::DiskMode;
use hearsay_plan::Fault;

/// Sends a write for each key to node `to`, without waiting for the responses.
fn write(world: &mut World, to: u16, keys: std::ops::Range<u16>) {
    let connection = world.dial(Party::Client(0), n(to));
    pass(world, 50 * MILLISECOND);
    for key in keys {
        let request = hearsay_core::ClientRequest::Put {
            key: hearsay_core::Key(key.to_string().into_bytes()),
            value: hearsay_engine::client::encode_value(u64::from(key) + 1),
            level: hearsay_core::Level::One,
        };
        world.send_request(connection, u64::from(key) + 1, request);
    }
}

#[test]
fn a_power_cut_loses_unsynced_batches_that_survive_a_crash() {
    let mut survived = 0;
    let mut lost = 0;
    for (seed, torn, crash) in (0..20).flat_map(|seed| [(seed, false, true), (seed, false, false), (seed, true, false)])
    {
        let mut world = settled(1, Settings::default());
        let nodes = vec![n(1)];
        world.nodes[node_index(n(1))].disk_mode = DiskMode::Holding;
        write(&mut world, 1, 0..1);
        pass(&mut world, 100 * MILLISECOND);
        assert!(world.nodes[node_index(n(1))].disk.has_unsynced(), "its sync is held");

        // These batches stay pending behind the held sync, so both a crash and a power cut lose
        // them.
        write(&mut world, 1, 1..4);
        pass(&mut world, 100 * MILLISECOND);

        let mut faults = Faults::new();
        let planned = fault(
            "f1",
            match crash {
                true => Fault::Crash { nodes },
                false => Fault::PowerCut { nodes, hold_ms: 0, torn, seed },
            },
        );
        let evidence = faults.inject(&mut world, &planned);
        assert_eq!(evidence.bit, Some(true), "{evidence:?}");

        world.nodes[node_index(n(1))].disk_mode = DiskMode::Well;
        assert_eq!(faults.heal(&mut world, &planned).healed, Some(true));
        pass(&mut world, SECOND);
        let keys = status(&mut world, 1).keys;
        match (crash, torn) {
            (true, _) => assert_eq!(keys, 1, "the page cache has it"),
            (false, false) => assert_eq!(keys, 0, "nothing was synced"),
            (false, true) => match keys {
                0 => lost += 1,
                1 => survived += 1,
                more => panic!("{more} keys: what gathered was never handed to the disk"),
            },
        }
    }

    assert!(survived > 0 && lost > 0, "{survived} and {lost} of 20 torn ones");
}

#[test]
fn a_power_cut_of_idle_nodes_takes_effect() {
    let mut world = settled(1, Settings::default());
    let evidence = Faults::new()
        .inject(&mut world, &fault("f1", Fault::PowerCut { nodes: vec![n(1)], hold_ms: 0, torn: false, seed: 0 }));
    assert_eq!(evidence.bit, Some(true));
    assert!(evidence.sentences.iter().any(|line| line == "Nothing was unsynced."), "{evidence:?}");
}

#[test]
fn syncs_of_a_slow_disk_take_longer_until_it_is_healed() {
    let mut world = settled(1, Settings::default());
    let planned = fault("f1", Fault::SlowDisk { nodes: vec![n(1)], sync_ms: 30 });
    let mut faults = Faults::new();
    let injected = faults.inject(&mut world, &planned);
    write(&mut world, 1, 0..5);
    pass(&mut world, SECOND);
    let healed = faults.heal(&mut world, &planned);
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{injected:?} {healed:?}");
    assert!(healed.numbers["syncs"] > 0 && healed.numbers["sync_mean_us"] >= 30_000, "{healed:?}");
    let silent = faults.inject(&mut world, &planned);
    let healed = faults.heal(&mut world, &planned);
    assert_eq!(healed.bit, Some(false), "no sync was made: {silent:?} {healed:?}");
}

#[test]
fn a_node_whose_sync_fails_exits_without_acknowledging() {
    let mut world = settled(1, Settings::default());
    let planned = fault("f1", Fault::FailingDisk { nodes: vec![n(1)] });
    let mut faults = Faults::new();
    faults.inject(&mut world, &planned);
    write(&mut world, 1, 0..5);
    pass(&mut world, SECOND);
    assert_eq!(world.nodes[node_index(n(1))].process, Process::Down);
    let answered = std::iter::from_fn(|| world.next_client_event())
        .any(|event| matches!(event, crate::world::ClientEvent::Response { .. }));
    assert!(!answered, "what can't be made durable is not acknowledged");
    assert!(world.died().is_none(), "the exit was planned");
    let healed = faults.heal(&mut world, &planned);
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    pass(&mut world, SECOND);
    assert_eq!(status(&mut world, 1).keys, 0);
}
