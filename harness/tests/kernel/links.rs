//! Tests that the evidence of degraded links matches the packets in a real network.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::UdpSocket;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay::faults::HarnessError;
use hearsay::plan::{Endpoint, Fault, LinkConditions, LinkScope, PartitionShape, PlannedFault};
use hearsay::sandbox::links::BadLinks;
use hearsay::sandbox::process::Here;
use hearsay::sandbox::{FirewallKind, Machine, Nodes};
use hearsay_faults::ActionError;
use hearsay_soak::skip::{tool, tun};

use crate::network::{node, socket};
use crate::support::{Case, Context, Faults, TIMEOUT, until};

/// A latency that no test outlasts. A packet that arrives was therefore released, or never held.
const FOREVER_MS: u64 = 3_600_000;

pub(crate) const CASES: &[Case] = &[
    ("a_degraded_link_delays_one_direction_until_healed", &[tun], |c| with_links(c, holds_one_way)),
    ("a_degraded_link_drops_duplicates_and_reorders_as_planned", &[tun], |c| {
        with_links(c, drops_duplicates_and_reorders)
    }),
    ("limited_bandwidth_slows_packets", &[tun], |c| with_links(c, narrow)),
    ("a_held_packet_does_not_cross_a_new_partition", &[tun], |c| with_links(c, held_packet_meets_partition)),
    ("healing_releases_queued_packets_immediately", &[tun], |c| with_links(c, heal_releases_queued_packets)),
    ("client_links_can_be_degraded_and_idle_links_show_no_effect", &[tun], |c| with_links(c, clients_and_idle_links)),
    ("an_emulator_that_ended_is_an_error", &[tun, || tool("ip", "iproute2")], |c| with_links(c, ended_emulator)),
    ("link_faults_are_skipped_without_a_tun_device", &[], left_out),
];

fn injector(links: Result<BadLinks, ActionError>) -> Faults {
    let firewall = FirewallKind::Nftables.open(1_000).expect("the firewall");
    let (nodes, _) = Nodes::new(Arc::new(Here), Arc::new(|_| Command::new("true")), BTreeMap::new());
    Faults::new(Machine::new(firewall, nodes).with_links(links))
}

fn with_links(context: &Context, test: fn(&Context, Faults)) {
    let links = BadLinks::open(context.shared_network(), 7).expect("the emulator starts");
    test(context, injector(Ok(links)));
}

fn links_fault(id: &str, impaired: &[(Endpoint, Endpoint)], conditions: LinkConditions) -> PlannedFault {
    let fault = Fault::Links { scope: LinkScope::Nodes, impaired: impaired.to_vec(), conditions };
    PlannedFault { id: id.to_string(), at_ms: 0, duration_ms: 1, fault }
}

fn latency(latency_ms: u64) -> LinkConditions {
    LinkConditions { latency_ms, ..LinkConditions::default() }
}

struct Link {
    from: UdpSocket,
    to: UdpSocket,
}

impl Link {
    fn of(context: &Context, from: Endpoint, to: Endpoint) -> Link {
        Link { from: socket(context, from), to: socket(context, to) }
    }

    fn send(&self, number: u16) {
        self.from.send_to(&number.to_be_bytes(), self.to.local_addr().expect("an address")).expect("sending");
    }

    /// Collects packets until none has arrived for `silence`.
    fn received(&self, silence: Duration) -> Vec<u16> {
        self.to.set_read_timeout(Some(silence)).expect("a read timeout");
        let mut numbers = Vec::new();
        let mut buffer = [0; 2];
        loop {
            match self.to.recv(&mut buffer) {
                Ok(_) => numbers.push(u16::from_be_bytes(buffer)),
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => return numbers,
                Err(error) => panic!("receiving: {error}"),
            }
        }
    }

    /// Waits for the next packet.
    fn receive(&self) -> u16 {
        self.to.set_read_timeout(Some(TIMEOUT)).expect("a read timeout");
        let mut buffer = [0; 2];
        self.to.recv(&mut buffer).expect("a packet");
        u16::from_be_bytes(buffer)
    }

    /// Sends one packet, asserts that it is the next to arrive, and returns its latency.
    fn transmit(&self) -> Duration {
        let began = Instant::now();
        self.send(u16::MAX);
        assert_eq!(self.receive(), u16::MAX);
        began.elapsed()
    }
}

/// Returns another degraded link. The emulator has one queue, so once a packet has crossed this link,
/// the emulator has read all earlier packets and has delivered those with a shorter delay.
fn barrier(context: &Context, injector: &mut Faults) -> Link {
    injector.inject(&links_fault("barrier", &[(node(4), node(5))], latency(100))).expect("injecting");
    Link::of(context, node(4), node(5))
}

fn holds_one_way(context: &Context, mut injector: Faults) {
    let there = Link::of(context, node(1), node(2));
    let back = Link::of(context, node(2), node(1));
    let other = Link::of(context, node(1), node(3));
    let fault = links_fault("f1", &[(node(1), node(2))], latency(60));
    let injected = injector.inject(&fault).expect("injecting");
    assert_eq!((injected.bit, injected.healed, injected.left_out.as_ref()), (None, None, None), "{injected:?}");
    assert!(injected.numbers.contains_key("probe_before_us"), "{injected:?}");

    let mut slowest = Duration::ZERO;
    for _ in 0..5 {
        let took = there.transmit();
        assert!(took >= Duration::from_millis(60), "{took:?}");
        slowest = slowest.max(took);
    }
    // Only one direction of one pair is degraded, so the emulator must not count these packets.
    back.transmit();
    other.transmit();

    let healed = injector.heal(&fault).expect("healing");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    assert_eq!((healed.numbers["packets"], healed.numbers["packets_held"]), (5, 5), "{healed:?}");
    assert!((60_000..=slowest.as_micros() as u64 * 2).contains(&healed.numbers["delay_p50_us"]), "{healed:?}");
    there.transmit();
}

fn drops_duplicates_and_reorders(context: &Context, mut injector: Faults) {
    const COUNT: u16 = 1_000;
    let link = Link::of(context, node(1), node(2));
    let conditions = LinkConditions {
        latency_ms: 5,
        jitter_ms: 20,
        loss_per_million: 200_000,
        duplicate_per_million: 100_000,
        ..LinkConditions::default()
    };
    let fault = links_fault("f1", &[(node(1), node(2))], conditions);
    injector.inject(&fault).expect("injecting");

    let barrier = barrier(context, &mut injector);
    let mut received = Vec::new();
    // Receive in batches, because the socket's buffer is small.
    for number in 0..COUNT {
        link.send(number);
        if number % 100 == 99 {
            barrier.transmit();
            received.extend(link.received(Duration::from_millis(50)));
        }
    }

    let healed = injector.heal(&fault).expect("healing");
    assert_eq!((healed.bit, healed.healed), (Some(true), Some(true)), "{healed:?}");
    let distinct: BTreeSet<u16> = received.iter().copied().collect();
    let lost = usize::from(COUNT) - distinct.len();
    let duplicated = received.len() - distinct.len();
    let overtaken = received.windows(2).filter(|pair| pair[1] < pair[0]).count();
    assert!((140..=260).contains(&lost), "{lost} lost");
    assert!((50..=120).contains(&duplicated), "{duplicated} doubled");
    assert!(overtaken > 50, "{overtaken} overtaken");

    assert_eq!(healed.numbers["packets"], u64::from(COUNT));
    assert_eq!((healed.numbers["packets_lost"], healed.numbers["packets_overflowed"]), (lost as u64, 0));
    assert_eq!(healed.numbers["packets_duplicated"], duplicated as u64);
    assert!(healed.numbers["packets_reordered"] > 0, "{healed:?}");
}

fn narrow(context: &Context, mut injector: Faults) {
    let link = Link::of(context, node(1), node(2));
    // 20 packets of 30 bytes at 8 kB/s: 75 ms.
    let narrow = LinkConditions { bandwidth_bytes_per_s: 8_000, ..LinkConditions::default() };
    let fault = links_fault("f1", &[(node(1), node(2))], narrow);
    injector.inject(&fault).expect("injecting");
    let began = Instant::now();
    for number in 0..20 {
        link.send(number);
    }
    for number in 0..20 {
        assert_eq!(link.receive(), number);
    }
    assert!(began.elapsed() >= Duration::from_millis(70), "{:?}", began.elapsed());
    assert_eq!(injector.heal(&fault).expect("healing").bit, Some(true));
}

fn held_packet_meets_partition(context: &Context, mut injector: Faults) {
    let link = Link::of(context, node(1), node(2));
    let slow = links_fault("f1", &[(node(1), node(2))], latency(FOREVER_MS));
    let cut = Fault::Partition { shape: PartitionShape::OneWay, blocked: vec![(node(1), node(2))] };
    let cut = PlannedFault { id: "f2".to_string(), at_ms: 0, duration_ms: 1, fault: cut };
    let barrier = barrier(context, &mut injector);

    injector.inject(&slow).expect("injecting");
    for number in 0..10 {
        link.send(number);
    }
    barrier.transmit();

    // Healing the slow link releases its packets into the partition.
    injector.inject(&cut).expect("injecting");
    let healed = injector.heal(&slow).expect("healing");
    assert_eq!((healed.numbers["packets"], healed.healed), (10, Some(true)), "{healed:?}");
    barrier.transmit();

    let healed = injector.heal(&cut).expect("healing");
    assert_eq!((healed.bit, healed.numbers["packets_dropped"]), (Some(true), 10), "{healed:?}");
    link.transmit();
}

fn heal_releases_queued_packets(context: &Context, mut injector: Faults) {
    let link = Link::of(context, node(1), node(2));
    let fault = links_fault("f1", &[(node(1), node(2)), (node(2), node(1))], latency(FOREVER_MS));
    injector.inject(&fault).expect("injecting");
    for number in 0..10 {
        link.send(number);
    }
    barrier(context, &mut injector).transmit();

    let healed = injector.heal(&fault).expect("healing");
    assert_eq!(healed.healed, Some(true), "{healed:?}");
    for number in 0..10 {
        assert_eq!(link.receive(), number);
    }
    link.transmit();
}

fn clients_and_idle_links(context: &Context, mut injector: Faults) {
    let link = Link::of(context, Endpoint::Clients, node(3));
    let clients = links_fault("f1", &[(Endpoint::Clients, node(3))], latency(40));
    let idle = links_fault("f2", &[(node(4), node(5))], latency(40));
    injector.inject(&clients).expect("injecting");
    injector.inject(&idle).expect("injecting");
    assert!(link.transmit() >= Duration::from_millis(40));
    assert_eq!(injector.heal(&clients).expect("healing").bit, Some(true));
    let healed = injector.heal(&idle).expect("healing");
    assert_eq!((healed.bit, healed.healed), (Some(false), Some(true)), "{healed:?}");
}

fn ended_emulator(context: &Context, mut injector: Faults) {
    let link = Link::of(context, node(1), node(2));
    let fault = links_fault("f1", &[(node(1), node(2))], latency(FOREVER_MS));
    injector.inject(&fault).expect("injecting");
    assert!(Command::new("ip").args(["link", "delete", "bad-links"]).status().expect("ip starts").success());
    // Without its device, the fault is gone.
    link.transmit();
    let error = until("the end of the emulator", || {
        match injector.inject(&links_fault("f2", &[(node(3), node(4))], latency(1))) {
            Err(HarnessError(error)) => Ok(error),
            other => Err(format!("{other:?}")),
        }
    });
    assert!(
        error.contains("ended the link faults early") || error.contains("route packets through the link emulator"),
        "{error}"
    );
    assert!(injector.heal(&fault).is_err());
}

fn left_out(context: &Context) {
    let mut injector = injector(Err("no device: get one".into()));
    let fault = links_fault("f1", &[(node(1), node(2))], latency(FOREVER_MS));
    let injected = injector.inject(&fault).expect("a fault that is left out is no error");
    assert_eq!((injected.left_out.as_deref(), injected.bit), (Some("no device: get one"), None));
    assert!(injector.active_faults().is_empty());
    Link::of(context, node(1), node(2)).transmit();
}
