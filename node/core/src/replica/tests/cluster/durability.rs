//! Checks that a node sends no message before the state that it reports is on its disk.

use super::{EPOCH_NS, MS, TestCluster};
use crate::api::peer::causal::CausalMessage;
use crate::api::peer::{PeerMessage, ReadAnswer};
use crate::replica::tests::prelude::*;
use crate::storage::causal::ExchangeMessage;
use crate::storage::hints::content::ContainerUpdate;

impl TestCluster {
    /// Asserts that the state that an outgoing message claims is on the sender's disk.
    pub(super) fn check_durable(&self, node: NodeId, send: &Send) {
        let holds = |key: &Key, version: &Version| self.on_disk(node, key).is_some_and(|stored| stored >= *version);
        let gone = |version: &Version| {
            let expired = version.stamp.0 + self.config.tombstone_grace_ms * MS < EPOCH_NS + self.now;
            version.value.is_none() && expired
        };

        match send.message.bare() {
            PeerMessage::WriteAck { operation } | PeerMessage::WriteSuperseded { operation, .. } => {
                let asked = (send.to, node, *operation);
                if let Some((_, key, version)) = self.fallback_writes_sent.get(&asked) {
                    let hinted = self.newest_hint_on_disk(node, key).is_some_and(|hinted| hinted >= *version);
                    assert!(hinted, "seed {}: {node} acknowledged a fallback write before it was durable", self.seed);
                    return;
                }

                let (key, version) = &self.writes_sent[&asked];
                assert!(gone(version) || holds(key, version), "seed {}: {node} acknowledged before durable", self.seed);
            }
            PeerMessage::MergeAck { operation, foreign } => {
                let entries = &self.merges_sent[&(send.to, node, *operation)];
                let own = entries.iter().enumerate().filter(|(index, _)| !foreign.contains(&(*index as u32)));
                for (_, (key, version)) in own {
                    assert!(gone(version) || holds(key, version), "seed {}: {node} merged before durable", self.seed);
                }
            }
            PeerMessage::Causal(
                CausalMessage::WriteAck { operation } | CausalMessage::HandedOver { operation, .. },
            ) => {
                if let Some((_, update)) = self.fallback_updates_sent.get(&(send.to, node, *operation)) {
                    let covers_update =
                        |hinted: ContainerUpdate| update.container.dots().all(|dot| hinted.container.accounts_for(dot));
                    // The hint may have been rerouted from its owner to the key's new holders.
                    let mut owners = self.all().into_iter();
                    let durable =
                        owners.any(|owner| self.dcc_hint_on_disk(node, owner, &update.key).is_some_and(covers_update));
                    assert!(durable, "seed {}: {node} acknowledged a fallback write before it was durable", self.seed);
                    return;
                }

                let clock = self.clock_on_disk(node);
                let updates = &self.updates_sent[&(send.to, node, *operation)];
                let mut dots = updates.iter().flat_map(|update| update.container.dots().chain(update.dots.clone()));
                assert!(dots.all(|dot| clock.contains(dot)), "seed {}: {node} acknowledged before durable", self.seed);
            }
            PeerMessage::Causal(CausalMessage::Exchange(
                ExchangeMessage::Request { clock, .. } | ExchangeMessage::Page { clock, .. },
            )) => {
                let disk = self.clock_on_disk(node);
                let mut joined = disk.clone();
                joined.join(clock);
                assert!(joined == disk, "seed {}: {node} claims what is not on its disk", self.seed);
            }
            PeerMessage::ReadReply { operation, answer: ReadAnswer::Full(Some(version)) } => {
                let key = &self.reads_sent[&(send.to, node, *operation)];
                let hinted = self.newest_hint_on_disk(node, key).is_some_and(|hinted| hinted >= *version);
                let gone = version.value.is_none();
                assert!(gone || hinted || holds(key, version), "seed {}: {node} answered before durable", self.seed);
            }
            _ => {}
        }
    }
}
