//! The clients that write and read preloaded keys. The history omits their requests.

use async_trait::async_trait;
use hearsay_core::{ClientRequest, ClientResponse, Key, Level, NodeId, Value, WriteOptions};
use hearsay_faults::Primitives;

use super::process::CallError;
use super::values::{FOREIGN_VALUE, decode_value, encode_value_of};
use crate::schedule::ClientSettings;

/// An operation on a preloaded key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Writes the first value.
    Create(u64),
    /// Reads at the workload's level.
    Read,
    /// Replaces the value that this client has just read. `None` deletes it.
    Change(Option<u64>),
    /// Reads the node's own replica, if the client can.
    Inspect,
}

/// The values that a node returned, or `None` after a write and from a node that is not a replica.
/// [`FOREIGN_VALUE`] stands for a corrupt value.
pub type Held = Option<Vec<u64>>;

/// A client that sends one request at a time.
#[async_trait(?Send)]
pub trait PreloadClient {
    /// Executes an operation within a limited time.
    async fn send(&mut self, node: NodeId, key: String, access: Access) -> Result<Held, CallError>;

    /// Returns whether a delete removes a key for good.
    fn can_delete(&self) -> bool {
        true
    }

    /// Returns whether [`Access::Inspect`] involves no other node.
    fn reads_locally(&self) -> bool {
        false
    }
}

/// A client of Hearsay's own nodes.
pub(crate) struct NodeClient<'a> {
    pub(crate) primitives: &'a dyn Primitives,
    pub(crate) settings: ClientSettings,
    /// The causal context of the last read.
    pub(crate) context: Vec<u8>,
}

#[async_trait(?Send)]
impl PreloadClient for NodeClient<'_> {
    async fn send(&mut self, node: NodeId, key: String, access: Access) -> Result<Held, CallError> {
        let ClientSettings { value_bytes, read_level, write_level, write_primaries, .. } = self.settings;
        let key = Key(key.into_bytes());
        let encode = |number| encode_value_of(number, value_bytes);
        let request = match access {
            Access::Create(number) => ClientRequest::Put { key, value: encode(number), level: Level::All },
            Access::Read | Access::Inspect => ClientRequest::Get { key, level: read_level },
            Access::Change(number) => {
                let value = number.map(encode);
                let options = WriteOptions { level: write_level, primaries: write_primaries, durable: None };
                match std::mem::take(&mut self.context) {
                    context if context.is_empty() => ClientRequest::PutWith { key, value, options },
                    context => ClientRequest::Write { key, value, options, context },
                }
            }
        };

        let decode = |values: &[Value]| Some(values.iter().map(|value| number_in(value, value_bytes)).collect());
        match self.primitives.ask(node, request).await.map_err(|error| CallError::Unknown(error.0))? {
            ClientResponse::Written { .. } => Ok(None),
            ClientResponse::Read { value, .. } => Ok(decode(value.as_slice())),
            ClientResponse::Siblings { values, context } => {
                self.context = context;
                Ok(decode(&values))
            }
            ClientResponse::Failed(error) if error.kind.is_definite() => Err(CallError::NotSent(error.message)),
            ClientResponse::Failed(error) => Err(CallError::Unknown(error.message)),
            _ => Err(CallError::Unknown("the node sent a response of the wrong type".to_owned())),
        }
    }
}

/// Returns the number in a value that was padded to `bytes`, or [`FOREIGN_VALUE`] if any byte is wrong.
pub(crate) fn number_in(value: &Value, bytes: usize) -> u64 {
    let has_full_length = |number: &u64| value.0.len() == bytes.max(itoa::Buffer::new().format(*number).len());
    decode_value(value).ok().filter(has_full_length).unwrap_or(FOREIGN_VALUE)
}
