//! The causal context: opaque bytes that record the writes a client has seen of a key. The client
//! receives it from a read and sends it with its next write.
//!
//! A *dot* is the unique ID of a write.
//!
//! | byte | |
//! |---|---|
//! | 0 | format, [`FORMAT`] |
//! | 1.. | the version vector, postcard |
//! | last 4 | checksum: a BLAKE3 prefix over the key and the preceding bytes |

use alloc::vec::Vec;

use super::VersionVector;
use crate::common::codec::decode_exact;
use crate::common::hash::hash_of;
use crate::common::types::Key;

/// The first byte of every context. Increment it whenever the layout changes.
const FORMAT: u8 = 1;
const CHECKSUM_BYTES: usize = 4;

/// A causal context.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CausalContext {
    /// The dots that were seen.
    pub vector: VersionVector,
}

/// Why a context was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ContextError {
    /// Too long.
    #[error("the causal context has {0} bytes, but the limit is {max}\nhelp: use a context that a read returned", max = CausalContext::LENGTH_MAX)]
    TooLong(usize),
    /// Another format.
    #[error(
        "the causal context has format {0}, but this node reads format {FORMAT}\n\
         help: read the key again to get a new context"
    )]
    Format(u8),
    /// Damaged, or of another key.
    #[error("the causal context is corrupt or belongs to another key\nhelp: read this key again to get a new context")]
    Foreign,
}

impl CausalContext {
    /// Longest context, in bytes.
    pub const LENGTH_MAX: usize = 16 * 1024;

    /// Encodes the context for a client that read `key`.
    pub fn encode(&self, key: &Key) -> Vec<u8> {
        let mut bytes =
            postcard::serialize_with_flavor(&self.vector, alloc::vec![FORMAT]).expect("a vector always serializes");
        let checksum = checksum(&bytes, key);
        bytes.extend_from_slice(&checksum);
        bytes
    }

    /// Decodes a client's context. Empty input is a context that has seen nothing.
    ///
    /// # Errors
    /// Returns an error if the bytes did not come from a read of `key`.
    pub fn decode(bytes: &[u8], key: &Key) -> Result<CausalContext, ContextError> {
        if bytes.is_empty() {
            return Ok(CausalContext::default());
        }
        if bytes.len() > Self::LENGTH_MAX {
            return Err(ContextError::TooLong(bytes.len()));
        }
        if bytes[0] != FORMAT {
            return Err(ContextError::Format(bytes[0]));
        }
        let (body, stored_checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(ContextError::Foreign)?;
        if body.is_empty() || *stored_checksum != checksum(body, key) {
            return Err(ContextError::Foreign);
        }
        decode_exact(&body[1..]).map(|vector| CausalContext { vector }).ok_or(ContextError::Foreign)
    }
}

fn checksum(body: &[u8], key: &Key) -> [u8; CHECKSUM_BYTES] {
    hash_of(&[b"hearsay context", &key.0, body])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::common::types::NodeId;
    use crate::storage::causal::ActorId;

    fn key(name: &str) -> Key {
        Key(name.as_bytes().to_vec())
    }

    fn context() -> CausalContext {
        let actors = (1..4).map(|node| (ActorId { node: NodeId(node), life: 77 }, u64::from(node) * 1000));
        CausalContext { vector: actors.collect() }
    }

    #[test]
    fn a_context_comes_back_for_its_own_key_only() {
        let bytes = context().encode(&key("k"));
        assert_eq!(CausalContext::decode(&bytes, &key("k")), Ok(context()));
        assert_eq!(CausalContext::decode(&bytes, &key("l")), Err(ContextError::Foreign));
        assert_eq!(CausalContext::decode(&[], &key("k")), Ok(CausalContext::default()));
    }

    #[test]
    fn invalid_context_is_rejected_with_the_reason() {
        let mut bytes = context().encode(&key("k"));
        bytes[0] = 2;
        assert_eq!(CausalContext::decode(&bytes, &key("k")), Err(ContextError::Format(2)));
        let long = alloc::vec![1; CausalContext::LENGTH_MAX + 1];
        assert_eq!(CausalContext::decode(&long, &key("k")), Err(ContextError::TooLong(long.len())));
        assert_eq!(CausalContext::decode(&[1], &key("k")), Err(ContextError::Foreign));
        // The checksum is valid, but the vector lists an actor twice.
        let twice = (ActorId { node: NodeId(1), life: 1 }, 5_u64);
        let mut bytes = postcard::serialize_with_flavor(&alloc::vec![twice, twice], alloc::vec![1]).unwrap();
        let checksum = checksum(&bytes, &key("k"));
        bytes.extend_from_slice(&checksum);
        assert_eq!(CausalContext::decode(&bytes, &key("k")), Err(ContextError::Foreign));
    }

    proptest! {
        #[test]
        fn decoding_never_panics_and_detects_a_flipped_bit(
            bytes in prop::collection::vec(any::<u8>(), 0..60), flip in any::<u16>(),
        ) {
            let _ = CausalContext::decode(&bytes, &key("k"));
            let mut damaged = context().encode(&key("k"));
            let bit = usize::from(flip) % (damaged.len() * 8);
            damaged[bit / 8] ^= 1 << (bit % 8);
            prop_assert!(CausalContext::decode(&damaged, &key("k")).is_err());
        }
    }
}
