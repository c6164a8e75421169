//! What an authority stores: the kinds of its records. Machines of jobs stand under the names of their protocols, ledgers,
//! facts and tokens in files of their own. Who changes one of these changes a stored format.

pub(crate) use quorate_service::records::RELEASED_KEY;

/// Kind of the machines of horizontal jobs.
pub(crate) const JOB: &str = "authority-job";
/// Kind of the machines of vertical jobs.
pub(crate) const VERTICAL_JOB: &str = "vertical-authority-job";
/// Kind of the machines of payments jobs.
pub(crate) const PAYMENTS_JOB: &str = "payments-authority-job";
/// Kind of the records with the hash of the counts that were charged for another authority's key, by job and version.
pub(crate) const CHARGED_VERSION: &str = "charged-version";
/// Kind of the records with the bank that has retired a forest, by forest.
pub(crate) const RETIRING_BANK: &str = "retiring-bank";
/// Kind of the record with the jobs that the authority has from a backup or from other authorities.
pub(crate) const INHERITED_JOBS: &str = "inherited-jobs";
/// Its keys: one record.
pub(crate) const IDENTITY: &str = "authority";
/// Kind of the records with whose store it is: its name, and under [`TENANT`] its tenant.
pub(crate) const NAME: &str = "authority-name";
/// Its tenant.
pub(crate) const TENANT: &str = "tenant";
/// Key of the record beside the name with what a successor has taken over.
pub(crate) const SUCCESSOR: &str = "successor";
/// Kind of the records with the keys of parties.
pub(crate) const PARTY: &str = "party";
/// Kind of the records with what else is known of them. Parties of the first format have none.
pub(crate) const MEMBER: &str = "member";
/// Kind of the records with the signed encapsulations of parties, by party, its epoch and the authority's epoch.
pub(crate) const ENCAPSULATION: &str = "encapsulation";
/// Kind of the empty records of aggregators that said that they can tag, by key. Only earlier stores have them.
pub(crate) const TAGGING_AGGREGATOR: &str = "tagging-aggregator";
/// The record of the aggregator that was invited.
pub(crate) const INVITED_AGGREGATOR: &str = "invited-aggregator";
/// Kind of the records with what posts leave secret, by job and number of the call.
pub(crate) const KEY_SECRET: &str = "key-secret";
/// Kind of the empty records of threshold and payments jobs whose end the aggregator has announced, by job.
pub(crate) const JOB_ENDED: &str = "job-ended";
/// Kind of the record with the first epoch whose jobs go on.
pub(crate) const FIRST_EPOCH: &str = "first-epoch";
/// Kind of the record with the successions of the keys, oldest first.
pub(crate) const SUCCESSIONS: &str = "succession";
/// Kind of the record with what running jobs may have cost; there until the accounts were compared.
pub(crate) const CLOSED_ACCOUNTS: &str = "accounts-closed";
/// Key of the record beside it with the gap that a review has closed only for the history of sums.
pub(crate) const ACCOUNTS_GAP: &str = "gap";
/// Kind of the record with the time of the last backup, in milliseconds.
pub(crate) const LAST_BACKUP: &str = "last-backup";
/// Kind of the records of the differencing guard: the ledger of companions, and the jobs that are older than it.
pub(crate) const COMPANIONS: &str = "companions";
/// Kind of the records of frozen sets, by hash.
pub(crate) const FREEZE: &str = "freeze";
/// Kind of the record that exists from a recovery until the operator has decided about the sums that the history lacks.
/// It describes the gap, or is empty if an earlier version wrote it.
pub(crate) const HISTORY_INCOMPLETE: &str = "history-incomplete";
/// Kind of the record with the losses of sums that an operator has accepted.
pub(crate) const LOSSES: &str = "accepted-losses";
/// Key of the empty record beside it that exists while the aggregator names all authorities in every job.
pub(crate) const UPGRADED_AGGREGATOR: &str = "upgraded-aggregator";
/// Kind of the records with the chunks of long functional keys in PostgreSQL, by job, label and hash.
pub(crate) const KEY_CHUNK: &str = "released-key-chunk";
/// Kind of the records with the newest opened run of a search, by job.
pub(crate) const OPENED_SEARCH: &str = "opened-search";
/// Kind of the records with the newest position of each party and aggregator, by its key.
pub(crate) const HELD_POSITION: &str = "held-position";
