//! Names, seals and seeds that are the same on every node and in every release: the first bytes of BLAKE3.

/// The first `N` bytes, 32 at most, of the hash of these parts one behind the other.
pub(crate) fn hash_of<const N: usize>(parts: &[&[u8]]) -> [u8; N] {
    let mut hasher = blake3::Hasher::new();
    parts.iter().for_each(|part| _ = hasher.update(part));
    first_bytes(hasher.finalize().as_bytes())
}

/// Where a process begins to number its questions: the upper half is its own, so no answer to a former one is taken for it.
pub(crate) fn first_number(label: &[u8], incarnation: u64) -> u64 {
    u64::from(u32::from_be_bytes(hash_of(&[label, &incarnation.to_be_bytes()]))) << 32
}

/// The first `N` bytes of a hash that has so many.
pub(crate) fn first_bytes<const N: usize>(hash: &[u8]) -> [u8; N] {
    *hash.first_chunk().expect("a hash is no shorter than what is taken of it")
}

/// Digest of a key with its version, or with its absence.
pub type Digest = [u8; 16];
