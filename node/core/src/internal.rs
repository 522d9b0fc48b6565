//! Items that Hearsay's own crates share. They are not part of the public API and may change in any
//! release.

pub use crate::api::io::{Input, Output, Send};
pub use crate::api::peer::PeerMessage;
pub use crate::api::peer::dissemination::DisseminationMessage;
pub use crate::api::peer::protocol::PeerProtocol;
pub use crate::api::peer::proximity::{Costs, ProximityMessage, TradeId};
pub use crate::api::peer::recovery::{CrashVector, ProcessId, RecoveryMessage, RecoveryStep};
pub use crate::api::peer::retirement::{RetirementReport, RetirementStep};
pub use crate::api::peer::swim::{ProbeStep, Standing, SwimMessage};
pub use crate::config::settings::{Setting, SettingDefault, SettingValues};
pub use crate::config::{ClusterConfig, Detection, SETTINGS};
pub use crate::gossip::dissemination::{DisseminationInput, Effects};
pub use crate::membership::links::addresses::PeerAddresses;
#[cfg(feature = "planted-bugs")]
pub use crate::planted::Bug;
pub use crate::planted::Planted;
pub use crate::replica::cluster::Cluster;
pub use crate::storage::causal::CausalConfig;
