//! Paths that this crate had at commit `c1efd43`, for programs that were written then. The harness itself uses none of them.

/// Where the run and its parts were.
#[deprecated(note = "use `hearsay::engine`, `hearsay::faults` and `hearsay::sandbox`")]
pub mod run {
    pub use crate::engine::*;
    pub use crate::sandbox::{cluster, observer};

    /// Looks at wall clocks.
    pub mod clocks {
        pub use crate::faults::{Reading, Readings, still_off};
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
        pub use crate::engine::non_members::{NonMembers as Outside, all_nodes, left_before};
        pub use crate::engine::settled::*;
        pub use crate::faults::Rings;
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

    /// Blocked pairs of addresses.
    pub mod firewall {
        pub use hearsay_sandbox::firewall::{AddressPair as Pair, *};
    }
}
