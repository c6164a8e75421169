//! Heavy work on stored vectors: encrypting, adding, opening, and the model that follows.
//!
//! Vectors are worked on one range of coordinates at a time, so memory does not grow with their length.

mod results;
mod states;
#[cfg(test)]
mod tests;

pub(crate) use quorate_runtime::internal::vectors::working;
pub(crate) use quorate_runtime::internal::vectors::{
    Cover, can_encrypt_in_place, encrypt_in_place, make_void, store_plaintext, submission_to_bulk,
    tag_plaintext,
};
pub use quorate_runtime::internal::vectors::{
    EngineError, answer_to_bulk, bulk_info, bulk_ref, encrypt_to_bulk, key_post, key_share,
    key_to_bulk, key_to_reader, mask_to_bulk, open_to_bulk, opening_context, partial_to_bulk,
    reply_fault, reply_to_bulk, secret_to_bulk, sum_context, verify_reply,
};
use quorate_runtime::internal::vectors::{blocking, ranges, read_coordinates};
pub use results::{Advanced, Real, advance, read_means, read_sum, state_from_bulk, state_to_bulk};
pub(crate) use results::{verify_and_advance, warn_of_few_cases};
pub use states::{forget_trees, load_state, store_job_state, store_state};
