//! Implements the tamper-evident log of a service, in the [C2SP](https://c2sp.org) formats for transparency logs.
//!
//! Every audit event is one [entry] of a Merkle [tree]. The service signs the tree's root in a checkpoint, which is a signed
//! [note]. A party [cosigns](cosigner) a checkpoint only if it extends the last one that the party cosigned. An auditor reads
//! the entries from static [tiles], and [verifies](verify) them against a bank's [policy].

pub mod checks;
pub mod cosigner;
pub mod entry;
pub mod exchange;
pub(crate) mod internal;
pub mod note;
pub mod policy;
pub mod receipt;
pub mod tiles;
pub mod tree;
pub mod verify;

#[cfg(test)]
mod tests;
