//! Truncated BLAKE3 hashes for IDs, checksums and seeds. They are equal on every node and in every
//! release.

/// Returns the first `N` bytes (at most 32) of the hash of the concatenated parts.
pub(crate) fn hash_of<const N: usize>(parts: &[&[u8]]) -> [u8; N] {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(part);
    }
    first_bytes(hasher.finalize().as_bytes())
}

/// Returns the first request number of a process. The upper 32 bits derive from `label` and the
/// incarnation, which is the random ID of the process. Replies to a previous process therefore do
/// not match the requests of this one.
pub(crate) fn first_number(label: &[u8], incarnation: u64) -> u64 {
    u64::from(u32::from_be_bytes(hash_of(&[label, &incarnation.to_be_bytes()]))) << 32
}

/// Returns the first `N` bytes of `hash`, which must be long enough.
pub(crate) fn first_bytes<const N: usize>(hash: &[u8]) -> [u8; N] {
    *hash.first_chunk().expect("the hash is at least as long as the prefix")
}

/// Digest of a key with its version, or with its absence.
pub type Digest = [u8; 16];
