//! Chooses the address at which a peer is dialed.
//!
//! A peer may have moved, and its name may be outdated or fail to resolve. After each failed dial, a node therefore
//! tries the next of the addresses that it knows. A wrong address is harmless, because the certificate names the node.

use crate::planted;
use crate::planted::Planted;

/// The sources of an address, in the order in which they are tried.
#[derive(Clone, Copy)]
enum Source {
    /// The `join.address` of the peer, which the members pass on.
    Announced,
    /// The configuration file of this node.
    Configured,
    /// The peer's end of the latest connection.
    Seen,
}

/// The known addresses of one peer. `A` is a host name or an IP address, which the driver resolves for every dial.
#[derive(Clone, Debug)]
pub struct PeerAddresses<A> {
    known: [Option<A>; 3],
    /// The index of the address for the next dial.
    current: usize,
    /// Whether that address was learned after the latest dial had started.
    is_untried: bool,
}

impl<A: PartialEq> PeerAddresses<A> {
    /// Starts with the address in the configuration file, if it lists the peer.
    pub fn new(configured: Option<A>) -> PeerAddresses<A> {
        PeerAddresses { known: [None, configured, None], current: Source::Configured as usize, is_untried: false }
    }

    /// Returns the address for a dial that is starting.
    pub fn for_dial(&mut self) -> Option<&A> {
        self.is_untried = false;
        self.known[self.current].as_ref()
    }

    /// Returns the address that the operator has given the peer.
    pub fn assigned(&self) -> Option<&A> {
        self.known[..Source::Seen as usize].iter().flatten().next()
    }

    /// Records the address in the peer's entry of the members.
    pub fn on_announced(&mut self, address: A) {
        if self.known[Source::Announced as usize].as_ref() != Some(&address) {
            self.prefer(Source::Announced, address);
        }
    }

    /// Records the peer's end of a new connection, even if this node prefers its own dial.
    pub fn on_connected(&mut self, address: A) {
        self.prefer(Source::Seen, address);
    }

    /// Moves on to another address. `resolved` is the IP address of the failed dial, if there was one.
    pub fn on_failed(&mut self, resolved: Option<A>, planted: Planted) {
        if self.is_untried {
            return;
        }
        if resolved.is_some() && planted!(planted, NameResolvedOnce) {
            self.known[self.current] = resolved;
        }
        let mut others = (1..self.known.len()).map(|step| (self.current + step) % self.known.len());
        let is_other = |index: &usize| self.known[*index].is_some() && self.known[*index] != self.known[self.current];
        self.current = others.find(is_other).unwrap_or(self.current);
    }

    fn prefer(&mut self, source: Source, address: A) {
        self.is_untried = true;
        self.current = source as usize;
        self.known[self.current] = Some(address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_dials_try_every_address_and_a_new_address_first() {
        let mut addresses = PeerAddresses::new(Some("name"));
        assert_eq!(addresses.for_dial(), Some(&"name"));
        addresses.on_announced("announced");
        addresses.on_connected("seen");
        for expected in ["seen", "announced", "name", "seen"] {
            addresses.on_failed(None, Planted::default());
            assert_eq!(addresses.for_dial(), Some(&expected));
        }
    }
}
