//! The former paths of items that have moved to other crates, and the functions that return a released report.

pub mod testing;

#[cfg(sandbox)]
pub use with_sandbox::*;

/// The former location of the functions that read input files.
#[deprecated(note = "use `hearsay::reading`")]
pub mod input {
    pub use crate::reading::{cut_around, cut_lines, read_text};
}

/// The paths that exist only in builds with the sandbox.
#[cfg(sandbox)]
mod with_sandbox {
    /// Faults and the primitives that inject them.
    pub mod faults {
        pub use hearsay_faults::*;

        #[doc(hidden)]
        pub use super::former_faults::*;
        /// A pair of addresses. A pair of nodes is a [`hearsay_faults::Pair`].
        pub use hearsay_sandbox::firewall::AddressPair as Pair;
    }

    /// The former location of the engine and its parts.
    #[deprecated(note = "use `hearsay::engine`, `hearsay::faults` and `hearsay::sandbox`")]
    pub mod run {
        pub use crate::engine::*;
        pub use crate::faults::clock_readings as clocks;
        pub use crate::sandbox::{cluster, observer};

        /// The clients of a run.
        pub mod client {
            pub use crate::engine::client::*;
            pub use crate::sandbox::Connections;
        }

        /// Descriptions of fault evidence.
        pub mod evidence_text {
            use crate::faults::{Evidence, Fault};

            /// [`Fault::effect_summary`].
            #[inline]
            pub fn bit_text(fault: &Fault, inject: &Evidence, heal: Option<&Evidence>) -> String {
                fault.effect_summary(inject, heal)
            }

            /// [`Fault::heal_summary`].
            #[inline]
            pub fn heal_text(fault: &Fault, heal: &Evidence) -> String {
                fault.heal_summary(heal)
            }
        }

        /// A run on real processes.
        pub mod execute {
            pub use crate::engine::{RunOutcome as Ran, tombstones_collected};
            pub use crate::sandbox::execute;
        }

        /// The operations that clients issue.
        pub mod load {
            pub use crate::engine::Undone;
            pub use crate::engine::load::*;
        }

        /// The titles of faults.
        pub mod nemesis {
            /// [`Fault::title`](crate::faults::Fault::title).
            #[inline]
            pub fn name(fault: &crate::faults::Fault) -> String {
                fault.title()
            }
        }

        /// Checks that a cluster has recovered.
        pub mod proof {
            pub use crate::engine::proof::*;
            pub use crate::faults::{ActiveFaults as InForce, Requirements};
        }

        /// Changes to ring membership.
        pub mod ring {
            use std::collections::BTreeMap;

            use hearsay_core::NodeId;
            use hearsay_core::ring::topology::Phase;

            pub use crate::engine::non_members::{NonMembers as Outside, all_nodes, left_before};
            pub use crate::engine::settled::*;
            pub use crate::faults::Rings;
            use crate::faults::{Evidence, Fault, RingChange};

            /// [`crate::faults::phases_after`], of a fault that changes the ring.
            #[inline]
            pub fn phases_after(fault: &Fault) -> BTreeMap<NodeId, Phase> {
                fault.ring_change().map(crate::faults::phases_after).unwrap_or_default()
            }

            /// The member that a fault retires permanently.
            #[inline]
            pub fn told_to_leave(fault: &Fault) -> Option<NodeId> {
                fault.ring_change().filter(|change| change.joining_node().is_none()).and_then(RingChange::leaving_node)
            }

            /// [`RingChange::note_phases`], of a fault that changes the ring.
            #[inline]
            pub fn note_phases(evidence: &mut Evidence, fault: &Fault, rings: &Rings) -> bool {
                fault.ring_change().is_some_and(|change| change.note_phases(evidence, rings))
            }
        }

        /// The reasons for which a run stops.
        pub mod stop {
            pub use crate::sandbox::stop::*;

            /// Whether the run must stop before its plan is complete.
            #[inline]
            pub fn ended_early(stop: &tokio::sync::watch::Receiver<Option<Stop>>) -> bool {
                stop.borrow().as_ref().is_some_and(|reason| *reason != Stop::LoadEnded)
            }
        }

        /// The order of faults and their effects.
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
            #[inline]
            pub fn proof_of_healing(fault: &Fault, former: BTreeMap<NodeId, u64>) -> Requirements {
                let mut required = Requirements { restarted_from: former, ..Requirements::default() };
                fault.require(&mut required);
                required
            }
        }
    }

    /// The former location of link faults.
    #[deprecated(note = "use `hearsay::faults::link` and `hearsay::sandbox::links`")]
    pub mod links {
        pub use crate::faults::link::*;
        pub use crate::sandbox::links::*;
    }

    /// Former names in `faults`.
    pub(crate) mod former_faults {
        pub use hearsay_faults::HarnessError as FaultError;
        pub use hearsay_sandbox::firewall::{
            self as iptables, self as nftables, Firewall, FirewallError, FirewallKind,
        };

        /// The evidence that a fault took effect.
        pub mod evidence {
            pub use hearsay_faults::{Evidence, Step};
        }

        /// Injects and heals faults.
        pub mod injector {
            pub use hearsay_faults::{HarnessError as FaultError, Injector};
        }

        /// Blocked pairs of addresses.
        pub mod firewall {
            pub use hearsay_sandbox::firewall::{AddressPair as Pair, *};
        }
    }
}
