//! Tests the lazy, sparse tree against an eagerly built complete tree.

use alloc::vec;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;

/// Every level of the tree over these leaves, the root first.
fn build(leaves: Vec<Hash>) -> Vec<Vec<Hash>> {
    let mut levels = vec![leaves];
    while levels[0].len() > 1 {
        let parents = levels[0]
            .chunks(2)
            .map(|pair| if pair == [EMPTY, EMPTY] { EMPTY } else { blake3::hash(&pair.concat()).into() });
        let parents = parents.collect();
        levels.insert(0, parents);
    }
    levels
}

/// The hash of a leaf with these digests, from its definition.
fn leaf_hash(digests: &[Digest]) -> Hash {
    let lane = |at: usize| {
        let lanes = digests.iter().map(|digest| u64::from_be_bytes(digest[at..at + 8].try_into().unwrap()));
        lanes.fold(0_u64, u64::wrapping_add).to_be_bytes()
    };
    let count = (digests.len() as u32).to_be_bytes();
    [&lane(0)[..], &lane(8), &count, &[0; 12]].concat().try_into().unwrap()
}

fn digest(number: u8) -> Digest {
    blake3::hash(&[number]).as_bytes()[..16].try_into().unwrap()
}

#[test]
fn a_leaf_is_listed_once_until_its_hashes_are_made() {
    let mut tree = MerkleTree::new(3);
    for (leaf, number) in [(2, 1), (7, 1), (2, 2)] {
        tree.change(leaf, None, Some(&digest(number)));
    }
    assert_eq!(tree.dirty_count(), 2);
    tree.refresh();
    assert_eq!(tree.dirty_count(), 0);
    tree.change(2, Some(&digest(2)), None);
    assert_eq!(tree.dirty_count(), 1);
}

#[test]
fn there_are_no_nodes_outside_the_tree() {
    let tree = MerkleTree::new(2);
    assert_eq!(tree.hash(0, 0), Some(EMPTY));
    assert_eq!(tree.hash(2, 3), Some(EMPTY));
    assert_eq!(tree.hash(2, 4), None);
    assert_eq!(tree.hash(0, 1), None);
    assert_eq!(tree.hash(3, 0), None);
    assert_eq!(tree.hash(200, u32::MAX), None);
}

#[test]
fn a_leaf_that_is_empty_again_leaves_nothing_behind() {
    let mut tree = MerkleTree::new(16);
    tree.change(12_345, None, Some(&digest(1)));
    tree.change(12_346, None, Some(&digest(1)));
    tree.refresh();
    assert_eq!((tree.hashes.len(), tree.leaves.len()), (17, 1));
    tree.change(12_345, Some(&digest(1)), None);
    tree.refresh();
    assert_eq!((tree.hashes.len(), tree.leaves.len()), (16, 1));
    tree.change(12_346, Some(&digest(1)), None);
    tree.refresh();
    assert!(tree.hashes.is_empty() && tree.leaves.is_empty());
}

#[test]
#[should_panic(expected = "before it was refreshed")]
fn a_tree_with_dirty_leaves_gives_no_hash() {
    let mut tree = MerkleTree::new(1);
    tree.change(0, None, Some(&digest(1)));
    tree.hash(0, 0);
}

#[test]
#[should_panic(expected = "an empty leaf has a sum")]
fn a_leaf_without_keys_has_no_sum() {
    let mut tree = MerkleTree::new(1);
    tree.change(0, None, Some(&digest(1)));
    tree.change(0, Some(&digest(2)), None);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn hashes_match_an_eagerly_built_tree(
        depth in 0_u8..7, writes in prop::collection::vec((any::<u32>(), 0_u8..6, any::<bool>()), 0..80),
    ) {
        let mut tree = MerkleTree::new(depth);
        let mut leaves: Vec<Vec<Digest>> = vec![Vec::new(); 1 << depth];

        for (choice, number, refresh) in writes {
            let leaf = choice % (1 << depth);
            let held = &mut leaves[leaf as usize];
            // Insert an absent digest, and replace or remove a present digest.
            match held.iter().position(|held| *held == digest(number)) {
                None => {
                    tree.change(leaf, None, Some(&digest(number)));
                    held.push(digest(number));
                }
                Some(at) if choice % 3 == 0 => {
                    tree.change(leaf, Some(&held[at]), Some(&digest(number + 100)));
                    held[at] = digest(number + 100);
                }
                Some(at) => {
                    tree.change(leaf, Some(&held[at]), None);
                    held.remove(at);
                }
            }
            if refresh {
                tree.refresh();
            }
        }

        tree.refresh();
        for (level, hashes) in (0..).zip(build(leaves.iter().map(|leaf| leaf_hash(leaf)).collect())) {
            for (position, hash) in (0..).zip(hashes) {
                prop_assert_eq!(tree.hash(level, position), Some(hash), "level {} position {}", level, position);
            }
        }
    }
}
