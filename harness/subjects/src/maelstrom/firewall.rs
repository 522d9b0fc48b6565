//! Partitions the links between nodes that communicate through the router.

use std::collections::{BTreeMap, BTreeSet};

use hearsay_sandbox::firewall::AddressPair;
use hearsay_sandbox::{Firewall, FirewallError};
use tokio::time::Instant;

use super::router::Router;

/// A firewall that blocks links in the router. It also blocks them in the kernel, because a node
/// may open its own sockets.
pub(super) struct RouterFirewall {
    pub(super) router: Router,
    pub(super) kernel: Box<dyn Firewall>,
}

impl Firewall for RouterFirewall {
    fn name(&self) -> &'static str {
        self.kernel.name()
    }

    fn apply(&mut self, blocked: &BTreeSet<AddressPair>) -> Result<(), FirewallError> {
        self.kernel.apply(blocked)?;
        self.router.net().block(blocked, Instant::now());
        Ok(())
    }

    fn blocked(&mut self) -> Result<BTreeSet<AddressPair>, FirewallError> {
        Ok(&self.kernel.blocked()? & self.router.net().blocked())
    }

    fn drops(&mut self) -> Result<BTreeMap<AddressPair, u64>, FirewallError> {
        let mut drops = self.kernel.drops()?;
        for (pair, count) in self.router.net().drops() {
            *drops.entry(*pair).or_default() += count;
        }
        Ok(drops)
    }
}
