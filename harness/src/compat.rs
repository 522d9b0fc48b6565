//! Deprecated module paths that keep programs written for earlier releases compiling. Hearsay itself
//! does not use them.

/// Where the run and its parts were.
#[deprecated(note = "use `hearsay::engine`, `hearsay::faults` and `hearsay::sandbox`")]
pub mod run {
    pub use crate::engine::*;
    pub use crate::faults::clock_readings as clocks;
    pub use crate::sandbox::{cluster, observer};

    /// Clients.
    pub mod client {
        pub use crate::engine::client::*;
        pub use crate::sandbox::Connections;
    }

    /// Evidence in words.
    pub mod evidence_text {
        use crate::faults::{Evidence, Fault};

        /// [`Fault::told_bit`].
        pub fn bit_text(fault: &Fault, inject: &Evidence, heal: Option<&Evidence>) -> String {
            fault.told_bit(inject, heal)
        }

        /// [`Fault::told_healed`].
        pub fn heal_text(fault: &Fault, heal: &Evidence) -> String {
            fault.told_healed(heal)
        }
    }

    /// A run on real processes.
    pub mod execute {
        pub use crate::engine::{RunOutcome as Ran, tombstones_collected};
        pub use crate::sandbox::execute;
    }

    /// What clients do.
    pub mod load {
        pub use crate::engine::Undone;
        pub use crate::engine::load::*;
    }

    /// Faults by name.
    pub mod nemesis {
        /// [`Fault::title`](crate::faults::Fault::title).
        pub fn name(fault: &crate::faults::Fault) -> String {
            fault.title()
        }
    }

    /// Proofs that a cluster is whole.
    pub mod proof {
        pub use crate::engine::proof::*;
        pub use crate::faults::{ActiveFaults as InForce, Requirements};
    }

    /// Changes of the ring.
    pub mod ring {
        use std::collections::BTreeMap;

        use hearsay_core::NodeId;
        use hearsay_core::ring::topology::Phase;

        pub use crate::engine::non_members::{NonMembers as Outside, all_nodes, left_before};
        pub use crate::engine::settled::*;
        pub use crate::faults::Rings;
        use crate::faults::{Evidence, Fault, RingChange};

        /// [`crate::faults::phases_after`], of a fault that changes the ring.
        pub fn phases_after(fault: &Fault) -> BTreeMap<NodeId, Phase> {
            fault.ring_change().map(crate::faults::phases_after).unwrap_or_default()
        }

        /// The member that a fault tells to leave for good.
        pub fn told_to_leave(fault: &Fault) -> Option<NodeId> {
            fault.ring_change().filter(|change| change.comes().is_none()).and_then(RingChange::goes)
        }

        /// [`RingChange::note_phases`], of a fault that changes the ring.
        pub fn note_phases(evidence: &mut Evidence, fault: &Fault, rings: &Rings) -> bool {
            fault.ring_change().is_some_and(|change| change.note_phases(evidence, rings))
        }
    }

    /// Why a run ends.
    pub mod stop {
        pub use crate::sandbox::stop::*;

        /// Whether there is a reason to stop before the plan is done with.
        pub fn ended_early(stop: &tokio::sync::watch::Receiver<Option<Stop>>) -> bool {
            stop.borrow().as_ref().is_some_and(|reason| *reason != Stop::LoadEnded)
        }
    }

    /// The order of faults, and what they break.
    pub mod timeline {
        use std::collections::BTreeMap;

        use hearsay_core::NodeId;

        pub use crate::engine::timeline::{FaultStep as Turn, *};
        use crate::faults::{ActiveFaults, Fault, Requirements};

        /// [`ActiveFaults::of`].
        pub fn broken_by<'a>(faults: impl IntoIterator<Item = &'a Fault>) -> ActiveFaults {
            ActiveFaults::of(faults)
        }

        /// [`Fault::require`], of nodes that had these incarnations before the fault.
        pub fn proof_of_healing(fault: &Fault, former: BTreeMap<NodeId, u64>) -> Requirements {
            let mut required = Requirements { restarted_from: former, ..Requirements::default() };
            fault.require(&mut required);
            required
        }
    }
}

/// Where bad links were.
#[deprecated(note = "use `hearsay::faults::link` and `hearsay::sandbox::links`")]
pub mod links {
    pub use crate::faults::link::*;
    pub use crate::sandbox::links::*;
}

/// Where files of people were read.
#[deprecated(note = "use `hearsay::reading`")]
pub mod input {
    pub use crate::reading::{cut_around, cut_lines, read_text};
}

/// What `faults` had besides.
pub(crate) mod faults {
    pub use hearsay_faults::HarnessError as FaultError;
    pub use hearsay_sandbox::firewall::{self as iptables, self as nftables, Firewall, FirewallError, FirewallKind};

    /// What a fault brings as its proof.
    pub mod evidence {
        pub use hearsay_faults::{Evidence, Step};
    }

    /// What makes and heals faults.
    pub mod injector {
        pub use hearsay_faults::{HarnessError as FaultError, Injector};
    }

    /// Blocked pairs of addresses.
    pub mod firewall {
        pub use hearsay_sandbox::firewall::{AddressPair as Pair, *};
    }
}
