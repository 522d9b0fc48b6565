//! Names, seals and seeds that are the same on every node and in every release: the first bytes of BLAKE3.

/// The first `N` bytes, 32 at most, of the hash of these parts one behind the other.
pub(crate) fn hash_of<const N: usize>(parts: &[&[u8]]) -> [u8; N] {
    let mut hasher = blake3::Hasher::new();
    parts.iter().for_each(|part| _ = hasher.update(part));
    first_bytes(hasher.finalize().as_bytes())
}

/// The first `N` bytes of a hash that has so many.
pub(crate) fn first_bytes<const N: usize>(hash: &[u8]) -> [u8; N] {
    *hash.first_chunk().expect("a hash is no shorter than what is taken of it")
}
