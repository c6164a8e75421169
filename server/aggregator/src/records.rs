//! What an aggregator stores: the kinds of its records, and the names of its objects. Machines of jobs stand under the names
//! of their protocols, facts and tokens in files of their own. Who changes one of these changes a stored format.

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::Label;
use quorate_protocols::wire::Name;
pub(crate) use quorate_service::records::{ROUNDS_JOB, SUSPENDED_JOB, VERTICAL_JOB};

/// Its keys: one record.
pub(crate) const IDENTITY: &str = "aggregator";
/// Kind of the records that pin an authority's keys, by its address.
pub(crate) const AUTHORITY: &str = "authority";
/// Kind of the records with the keys that the line of an authority named, by its address.
pub(crate) const AUTHORITY_LINE: &str = "authority-line";
/// Kind of the records with the name of the token that created a job, by job.
pub(crate) const JOB_OWNER: &str = "job-owner";
/// Kind of the records with the earlier model that a training continues from, as its creator named it, by job.
pub(crate) const EARLIER_MODEL: &str = "earlier-model";
/// Kind of the records with a job's key `expected` as JSON, by job.
pub(crate) const EXPECTED_VALUES: &str = "expected-values";
/// Kind of the record of a shared store with those who wait.
pub(crate) const SEEKERS: &str = "seekers";
/// Kind of the records of uploads under way or complete: header, then leaves.
pub(crate) const UPLOAD: &str = "upload";
/// Kind of the records with the header and the proof behind a proved bound, by job, label and party.
pub(crate) const BOUND: &str = "bound";
/// Kind of the records with the leaves of fetched functional keys, by job, label and authority.
pub(crate) const FUNCTIONAL_KEY: &str = "func-key";
/// Kind of the records with the leaves of partial decryptions, by job, label and holder.
pub(crate) const PARTIAL: &str = "partial";
/// Kind of the records with the leaves of opened sums, by job and round.
pub(crate) const RESULT: &str = "result";
/// Kind of the records with the tags of sums, by job and label. The members' tags of an adopted sum are also by party.
pub(crate) const SUM_TAG: &str = "sum-tag";
/// Kind of the records with the signed model of an ended job, by job.
pub(crate) const FINAL_MODEL: &str = "final-model";
/// Kind of the records with the tags by which parties confirm the signed model, by job and party.
pub(crate) const MODEL_TAG: &str = "model-tag";
/// Kind of the records with the bytes of an ended job's sums that wait for their erasure, by job.
pub(crate) const ERASABLE_SUMS: &str = "erasable-sums";
/// Kind of the records with the leaves of model states, by job and round.
pub(crate) const MODEL_STATE: &str = "model-state";
/// Kind of the records with a job's newest evaluations, by job.
pub(crate) const EVALUATIONS: &str = "evaluations";
/// Kind of the records with the leaves of a job's common tags.
pub(crate) const COMMON_TAGS: &str = "common-tags";
/// Kind of the records that say what waits, by job, receiver and number.
pub(crate) const LETTER: &str = "letter";
/// Kind of the records with the letters themselves, under the same keys.
pub(crate) const LETTER_BODY: &str = "letter-body";
/// Kind of the records with the last number that a box gave, by job and receiver.
pub(crate) const LAST_LETTER: &str = "letter-last";
/// Kind of the records with what one role ever sent another, by job, receiver and sender.
pub(crate) const TAKEN_LETTERS: &str = "letter-taken";
/// Kind of the records that say to other processes that a job is over, by job.
pub(crate) const CLOSED_BOX: &str = "letter-over";
/// Kind of the records with the network's last word on a job, until the authority has it.
pub(crate) const CLOSE_ACCOUNTS: &str = "payments-close";
/// Kind of the empty records of ended threshold and payments jobs whose authority has answered the notice of the end, by job.
pub(crate) const END_TOLD: &str = "end-told";
/// Kind of the records with the most that an erased job may have cost, under `of/` and the job.
pub(crate) const ERASED_CHARGES: &str = "erased-charges";
/// Kind of the records with the time of enrolment of a removed party, by the authority's address and the party.
pub(crate) const REMOVED_PARTY: &str = "removed-party";
/// Kind of the records of a shared store that change when an authority reports a revocation, by the authority's address.
pub(crate) const REVOCATION_NOTICE: &str = "revocation-notice";
/// Kind of the records with the aggregator's halves of a complete search, by job, label and run.
pub(crate) const SEARCH_HALVES: &str = "search-halves";
/// Kind of the records with the newest checkpoint of each authority, by its name.
pub(crate) const HELD_CHECKPOINT: &str = "held-checkpoint";
/// Kind of the record with the aggregator's earlier public keys.
pub(crate) const EARLIER_KEYS: &str = "earlier-keys";

/// The first half of a label's hex: enough to tell labels apart in a path of limited length.
fn short(label: &Label) -> String {
    hex::encode(&label.0[..16])
}

/// Chunks of the ciphertexts of one label, by party.
pub(crate) fn uploads_space(job: &Hash, label: &Label) -> String {
    format!("{job}/up/{}", short(label))
}

/// Chunks of one party's ciphertext.
pub(crate) fn upload_space(job: &Hash, label: &Label, party: &Name) -> String {
    let party = hash_parts("upload-space", &[party.as_str().as_bytes()]);
    let party = hex::encode(&party.0[..12]);
    format!("{}/{party}", uploads_space(job, label))
}

/// Chunks of the functional keys and partial decryptions of one label.
pub(crate) fn key_space(job: &Hash, label: &Label) -> String {
    format!("{job}/keys/{}", short(label))
}

/// Chunks of the opened sum of one round.
pub(crate) fn result_space(job: &Hash, round: u32) -> String {
    format!("{job}/results/{round}")
}

/// Chunks of the model state after one round.
pub(crate) fn state_space(job: &Hash, round: u32) -> String {
    format!("{job}/states/{round}")
}

/// Chunks of a job's common tags.
pub(crate) fn common_space(job: &Hash) -> String {
    format!("{job}/common")
}
