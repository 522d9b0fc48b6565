//! The interfaces of a node: [`client`] requests and responses, [`status`] reports, [`peer`] messages,
//! and the inputs and outputs of the state machine ([`io`]).

pub(crate) mod client;
pub(crate) mod error;
pub(crate) mod io;
pub(crate) mod level;
pub(crate) mod overlay;
pub(crate) mod peer;
pub(crate) mod status;
pub(crate) mod traffic;
mod wire;
