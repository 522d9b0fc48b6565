//! Measures one-way latency by sending UDP probes between the nodes' network namespaces.
//!
//! Probes pass through the router like the nodes' packets. The harness sends and receives them, so
//! they also work if a node is down or paused.

use std::collections::BTreeMap;
use std::io;
use std::net::UdpSocket;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::Network;
use hearsay_faults::Endpoint;

/// The maximum number of pairs probed per fault.
const PAIRS_MAX: usize = 4;
/// The number of probes per pair.
const PACKETS: u64 = 5;
/// A probe that takes longer than this counts as lost.
const TIMEOUT: Duration = Duration::from_millis(100);

/// Sends probes.
pub struct Probes {
    network: Arc<Network>,
    sockets: BTreeMap<Endpoint, UdpSocket>,
    sent: u64,
}

impl Probes {
    /// Creates a prober for `network`.
    pub fn new(network: Arc<Network>) -> Probes {
        Probes { network, sockets: BTreeMap::new(), sent: 0 }
    }

    /// Returns the median one-way latency over a sample of `pairs`, or `None` if no probe arrived.
    ///
    /// # Errors
    /// Returns an error if an endpoint does not exist or a socket operation fails.
    pub fn one_way(&mut self, pairs: &[(Endpoint, Endpoint)]) -> io::Result<Option<Duration>> {
        // A machine may have booted or moved since the last measurement.
        self.sockets.clear();
        let step = pairs.len().div_ceil(PAIRS_MAX).max(1);
        let mut times = Vec::new();
        for &(from, to) in pairs.iter().step_by(step) {
            for _ in 0..PACKETS {
                times.extend(self.probe(from, to)?);
            }
        }
        times.sort_unstable();
        Ok(times.get(times.len() / 2).copied())
    }

    fn probe(&mut self, from: Endpoint, to: Endpoint) -> io::Result<Option<Duration>> {
        for end in [from, to] {
            if !self.sockets.contains_key(&end) {
                let socket = self.network.socket_at(end, 0)?;
                socket.set_read_timeout(Some(TIMEOUT))?;
                self.sockets.insert(end, socket);
            }
        }
        let source = &self.sockets[&from];
        let destination = &self.sockets[&to];
        self.sent += 1;
        let packet = self.sent.to_be_bytes();
        let address = destination.local_addr()?;
        let began = Instant::now();
        source.send_to(&packet, address)?;
        let mut buffer = [0; 16];
        while began.elapsed() < TIMEOUT {
            match destination.recv(&mut buffer) {
                Ok(bytes) if buffer[..bytes] == packet => return Ok(Some(began.elapsed())),
                // Ignore an earlier probe that arrived late.
                Ok(_) => {}
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}
