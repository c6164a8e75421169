//! Implements the Merkle tree of a log and its proofs ([RFC 9162](https://www.rfc-editor.org/rfc/rfc9162), section 2.1).

use quorate_crypto::merkle::{self, Hash};

/// The maximum number of hashes in a proof.
pub const MAX_PROOF_HASHES: usize = 63;

fn hash_children(left: Hash, right: Hash) -> Hash {
    merkle::root(&[left, right])
}

/// Returns the size of the left subtree of a tree with at least two leaves.
const fn split(size: u64) -> u64 {
    1 << (size - 1).ilog2()
}

/// A source of the complete subtrees of a log. The provided methods return `None` if the source lacks a subtree.
pub trait TreeNodes {
    /// Returns the root over the 2^`level` leaves that start at `index` × 2^`level`.
    fn node(&self, level: u32, index: u64) -> Option<Hash>;

    /// Returns the root of the first `size` leaves.
    fn root(&self, size: u64) -> Option<Hash> {
        if size == 0 { Some(merkle::root(&[])) } else { hash_range(self, 0, size) }
    }

    /// Returns the proof that leaf `index` is in the tree of `size` leaves (section 2.1.3.1).
    fn prove_inclusion(&self, index: u64, size: u64) -> Option<Vec<Hash>> {
        if index >= size {
            return None;
        }
        let (mut start, mut end, mut proof) = (0, size, Vec::new());
        while end - start > 1 {
            let middle = start + split(end - start);
            if index < middle {
                proof.push(hash_range(self, middle, end)?);
                end = middle;
            } else {
                proof.push(hash_range(self, start, middle)?);
                start = middle;
            }
        }
        proof.reverse();
        Some(proof)
    }

    /// Returns the proof that the tree of `size` leaves extends the tree of `old` leaves (section 2.1.4.1).
    fn prove_consistency(&self, old: u64, size: u64) -> Option<Vec<Hash>> {
        if old == 0 || old >= size {
            return (old <= size).then(Vec::new);
        }
        let (mut start, mut end, mut proof) = (0, size, Vec::new());
        while old != end {
            let middle = start + split(end - start);
            if old <= middle {
                proof.push(hash_range(self, middle, end)?);
                end = middle;
            } else {
                proof.push(hash_range(self, start, middle)?);
                start = middle;
            }
        }
        if start > 0 {
            proof.push(hash_range(self, start, end)?);
        }
        proof.reverse();
        Some(proof)
    }
}

fn hash_range<T: TreeNodes + ?Sized>(nodes: &T, start: u64, end: u64) -> Option<Hash> {
    let size = end - start;
    if size.is_power_of_two() {
        return nodes.node(size.ilog2(), start / size);
    }
    let middle = start + split(size);
    Some(hash_children(hash_range(nodes, start, middle)?, hash_range(nodes, middle, end)?))
}

/// A tree that keeps all of its complete subtrees in memory.
#[derive(Clone, Debug, Default)]
pub struct LogTree {
    levels: Vec<Vec<Hash>>,
}

impl LogTree {
    /// Returns the number of leaves.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.levels.first().map_or(0, |leaves| leaves.len() as u64)
    }

    /// Appends the hash of a leaf.
    pub fn push(&mut self, mut hash: Hash) {
        for level in &mut self.levels {
            let left = level.last().copied().filter(|_| level.len() % 2 == 1);
            level.push(hash);
            let Some(left) = left else { return };
            hash = hash_children(left, hash);
        }
        self.levels.push(vec![hash]);
    }
}

impl FromIterator<Hash> for LogTree {
    fn from_iter<I: IntoIterator<Item = Hash>>(leaves: I) -> Self {
        let mut tree = Self::default();
        leaves.into_iter().for_each(|leaf| tree.push(leaf));
        tree
    }
}

impl TreeNodes for LogTree {
    fn node(&self, level: u32, index: u64) -> Option<Hash> {
        self.levels.get(level as usize)?.get(usize::try_from(index).ok()?).copied()
    }
}

/// Follows a proof upwards from position `index` of `last`. Returns the root over the left siblings alone, and the whole root.
fn climb(mut index: u64, mut last: u64, start: Hash, proof: &[Hash]) -> Option<(Hash, Hash)> {
    let (mut left_root, mut root) = (start, start);
    for &sibling in proof {
        if last == 0 {
            return None;
        }
        if index % 2 == 1 || index == last {
            left_root = hash_children(sibling, left_root);
            root = hash_children(sibling, root);
            let levels = index.trailing_zeros();
            (index, last) = (index >> levels, last >> levels);
        } else {
            root = hash_children(root, sibling);
        }
        (index, last) = (index / 2, last / 2);
    }
    (last == 0).then_some((left_root, root))
}

/// Returns whether `proof` places `leaf` at `index` in a tree, which is given by its size and root (section 2.1.3.2).
#[must_use]
pub fn is_included(leaf: Hash, index: u64, (size, root): (u64, Hash), proof: &[Hash]) -> bool {
    index < size && climb(index, size - 1, leaf, proof).is_some_and(|(_, found)| found == root)
}

/// Returns whether `proof` shows that the second tree extends the first one (section 2.1.4.2).
///
/// Every tree extends the empty tree, as C2SP's `tlog-witness` requires.
#[must_use]
pub fn is_consistent(
    (old, old_root): (u64, Hash),
    (size, root): (u64, Hash),
    proof: &[Hash],
) -> bool {
    if old == 0 {
        return proof.is_empty() && old_root == merkle::root(&[]) && (size > 0 || root == old_root);
    }
    if old >= size {
        return old == size && proof.is_empty() && old_root == root;
    }
    let (start, rest) = match proof.split_first() {
        None => return false,
        Some(_) if old.is_power_of_two() => (old_root, proof),
        Some((first, rest)) => (*first, rest),
    };
    let levels = (old - 1).trailing_ones();
    climb((old - 1) >> levels, (size - 1) >> levels, start, rest) == Some((old_root, root))
}
