//! The kinds of stored records that a restore and retention touch. Changing one changes a stored format.

/// At an aggregator: kind of the machines of jobs in rounds.
pub const ROUNDS_JOB: &str = "aggregator-job";
/// At an aggregator: kind of the machines of vertical jobs.
pub const VERTICAL_JOB: &str = "vertical-aggregator-job";
/// At an aggregator: kind of the records of jobs that wait for the operator after a restore, by job.
pub const SUSPENDED_JOB: &str = "suspended-job";
/// At an authority: kind of the records with the leaves of functional keys, by job and label.
pub const RELEASED_KEY: &str = "key";
