//! The public module paths of this crate.
//!
//! The source directories are private, so that files can move without breaking users. Each module
//! here keeps a released path and re-exports the items from the directories that define them.

pub use crate::common::codec;
pub use crate::repair::merkle_exchange as anti_entropy;
pub use crate::storage::{merkle, table};

pub mod causal {
    //! Dotted causal containers and bitmap version vectors: the conflict policy `dcc`.

    pub use crate::api::peer::causal::{CausalAnswer, CausalMessage};
    #[cfg(not(without_legacy))]
    pub use crate::legacy::causal::CausalConfig;
    pub use crate::storage::causal::{
        ANSWER_TIMEOUT_MS, ActorId, CLOCK_WORDS_MAX, CausalContent, CausalContext, CausalCounters, CausalStore,
        Container, ContextError, Dot, DotLog, ExchangeMessage, ExchangeOutcome, Exchanges, Members, NodeClock,
        RangeClocks, Reaction, SIBLINGS_MAX, Update, VersionVector, Watermarks, WriteRefused,
    };
}

pub mod dissemination {
    //! Broadcast protocols and the overlays that they run on.

    pub use crate::api::peer::dissemination::*;
    pub use crate::config::dissemination::*;
    pub use crate::gossip::dissemination::*;
}

pub mod links {
    //! Connection management: which connection links two nodes, and when to dial a peer.

    pub use crate::membership::links::duplicate_node as contest;
    pub use crate::membership::links::*;
}

pub mod message {
    //! The messages that nodes send to each other.

    pub use crate::api::peer::*;
}

pub mod metadata {
    //! Cluster metadata: a replicated map of members and options.

    pub use crate::api::peer::metadata::{MetadataMessage, Page};
    pub use crate::gossip::metadata::plane::{self, LEFT_KEPT_MS, Plane, PlaneCounters, PlaneEffects};
    pub use crate::storage::metadata::map::{self, Merged, MetadataMap, Name, Record};
    pub use crate::storage::metadata::members::{self, Member, MemberRecord, MemberState};
    pub use crate::storage::metadata::options::{self, OptionRecord};

    pub mod exchange {
        //! The exchange of digests between two metadata maps.

        pub use crate::api::peer::metadata::{MetadataMessage, Page};
        pub use crate::gossip::metadata::exchange::*;
    }
}
