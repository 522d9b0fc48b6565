//! Tests of how a node boots from the contents of its disk.

use CoverageProbe::{BootWhileCatchingUp, BootWithData, BootWithOtherRing};

use super::ring::{NEW, receive_member_update};
use super::*;
use crate::replica::cluster::ring_fingerprint;
use crate::ring::topology::{Phase, RingMember};
use crate::storage::disk_format;

type Entries = Vec<(Vec<u8>, Vec<u8>)>;

fn boot(config: ClusterConfig, joining: Option<Joining>, entries: Entries) -> Result<(Single, Output), ConfigError> {
    let now = Now { time: Time(0), wall: WallTime(WALL) };
    let node = if joining.is_some() { NEW } else { NodeId(1) };
    let cluster = Cluster::new(config)?;
    let recovered = RecoveredState { entries };
    let (replica, output) = Replica::start(&cluster, joining, Planted::NONE, node, 77, recovered, [3; 32], now)?;
    Ok((Single::of(replica), output))
}

fn warns(output: &Output) -> bool {
    output.events.iter().any(|event| matches!(event, Event::Warning(_)))
}

fn data(key: &Key) -> (Vec<u8>, Vec<u8>) {
    (disk_format::data_key(key), disk_format::data_value(&version(1)))
}

#[test]
fn a_node_catches_up_unless_it_did_so_in_this_very_ring() {
    let identity = disk_format::identity_entry(NodeId(1));
    let caught_up = |vnodes| disk_format::caught_up_entry(ring_fingerprint(&ClusterConfig { vnodes, ..config() }));
    for (entries, marks, catches_up) in [
        (vec![], [0, 0, 0], true),
        (vec![identity.clone()], [0, 1, 0], true),
        (vec![identity.clone(), caught_up(config().vnodes), data(&key("k"))], [1, 0, 0], false),
        (vec![identity, caught_up(5)], [0, 0, 1], true),
    ] {
        let (node, output) = boot(config(), None, entries).expect("the node boots");
        assert_eq!(node.marks([BootWithData, BootWhileCatchingUp, BootWithOtherRing]), marks);
        assert_eq!((output.events.contains(&Event::CatchingUp), warns(&output)), (catches_up, marks[2] == 1));
    }
    let (node, _) = boot(ClusterConfig { conflict: Conflict::Dcc, ..config() }, None, vec![]).expect("the node boots");
    assert_eq!(node.marks([BootWithData]), [0]);
}

#[test]
fn a_boot_in_a_changed_ring_restores_addresses_and_synced_ranges() {
    let changed = receive_member_update(&mut Single::new(config(), &[]), NEW, Phase::Joining, b"there").durable.puts;
    let members = changed.iter().filter(|(key, _)| key == b"mring").cloned().collect();
    for (entries, is_sure) in [(changed, true), (members, false)] {
        let (node, output) = boot(config(), None, entries).expect("the node boots");
        assert_eq!(output.addresses, [(NEW, b"there".to_vec())]);
        assert_eq!((node.replica.ring_report().ranges_unsure == 0, warns(&output)), (is_sure, false));
    }
}

/// A different ring in the configuration may be an error, so it must not cause data to be deleted.
#[test]
fn keys_of_others_are_dropped_only_where_the_members_have_changed() {
    let config = || ClusterConfig { replication: 1, ..config() };
    let mut before = Single::new(config(), &[]);
    let foreign = data(&before.key_of(&[A]));
    for (mut entries, dropped) in
        [(vec![], 0), (receive_member_update(&mut before, NEW, Phase::Left, b"").durable.puts, 1)]
    {
        entries.push(foreign.clone());
        let (mut node, _) = boot(config(), None, entries).expect("the node boots");
        assert_eq!(node.pass_ms(1_000).durable.deletes, vec![foreign.0.clone(); dropped]);
        assert_eq!(node.counters(["recovered_not_owned", "ring_keys_dropped"]), [1, dropped as u64]);
    }
}

#[test]
fn the_address_of_a_joining_node_is_bounded() {
    for beyond in [0, 1] {
        let joining = Joining { replaces: None, address: vec![b'x'; RingMember::ADDRESS_MAX + beyond] };
        assert_eq!(boot(config(), Some(joining), vec![]).is_err(), beyond == 1);
    }
}

#[test]
fn hints_of_the_other_conflict_policy_are_refused_with_its_name() {
    for (written, name, now) in [(Conflict::Lww, "lww", Conflict::Dcc), (Conflict::Dcc, "dcc", Conflict::Lww)] {
        let config = |conflict| ClusterConfig { conflict, hints: Hints::Coordinator, ..config() };
        let mut node = Single::new(config(written), &[]);
        node.input(Input::Link { peer: A, state: Link::Down });
        let mut hints = node.put(Level::One).durable.puts;
        hints.retain(|(store_key, _)| *store_key == crate::storage::hints::codec::hint_key(A, &key("k")));
        let error = boot(config(now), None, hints).err().expect("the boot is refused");
        assert!(error.0.contains(&format!("set conflict: {name}")), "{error}");
    }
}

#[test]
fn tools_read_the_versions_that_a_node_could_have_written() {
    let (store_key, store_value) = data(&key("k"));
    assert_eq!(stored_version(&store_key, &store_value), Some((key("k"), version(1))));
    assert_eq!(stored_key(&store_key[..1]), None);
    let too_long = [store_value, vec![7; Value::LENGTH_MAX]].concat();
    assert_eq!(stored_version(&store_key, &too_long), None);
}

/// Nodes compare digests of these bytes, including with releases that lack the setting.
#[test]
fn digest_reads_are_in_the_bytes_of_a_configuration_only_when_they_are_off() {
    let length = |digest_reads| codec::encode(&ClusterConfig { digest_reads, ..config() }).len();
    assert_eq!(length(true) + 1, length(false));
}
