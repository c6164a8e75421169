//! Reads a table as one job sees it: the rows that count, and their values as numbers and levels.
//!
//! [`data`] reads rows by a schema, and [`fit`] checks that they suit a job. `table_read` and `blocks` do the same for
//! tables that exceed the memory, and `shards` for those on a cluster.

pub(crate) mod blocks;
pub(crate) mod customers;
pub mod data;
pub(crate) mod expected;
pub mod fit;
pub mod positive;
pub(crate) mod role_column;
pub(crate) mod roles;
pub(crate) mod scaling_check;
pub(crate) mod shards;
pub mod split;
pub(crate) mod table_read;
pub(crate) mod units;
