//! What a party contributes to a round: the hook that local training plugs into.

use std::sync::Arc;

use quorate_models::internal::RowBlocks;
use quorate_protocols::job::Manifest;
use quorate_protocols::model::ModelState;
use quorate_protocols::workload::Purpose;
use zeroize::Zeroizing;

use crate::numbers::VectorDigest;
use crate::policy::table_memory::TableMemory;
pub use quorate_protocols::payload::Contribution;

pub use super::table_trainer::TableTrainer;
pub use super::vector_file::VectorFileTrainer;

/// Computes a party's exact contributions, to which the driver adds the noise of the job; runs on a
/// thread of its own and may take its time.
///
/// After a crash a round's contribution may be asked for again; once it is stored, never. A vector
/// of a plain sum may not repeat the numbers of an earlier one: the run ends with it. A trained
/// model may.
///
/// # Security
/// Numbers that do not fit an exact job of vectors, and [`Unfit`](crate::values::Unfit) ones, void the sum: this party's
/// contribution is random, the round opens to nothing, and nobody learns whose numbers were beyond
/// the limit. Return `Unfit`, which names the numbers: the party then refuses to give them a
/// second time, as it does with numbers that fit. Any other error ends the run, which the other
/// parties see.
pub trait LocalTraining: Send {
    /// The contribution to round `round`, starting from `state`.
    ///
    /// # Errors
    /// Whatever keeps this party from contributing; the run ends with it.
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> anyhow::Result<Contribution>;

    /// The plaintext of round `round`, from a trainer that makes it without
    /// [`LocalTraining::contribution`], which is then not asked. Jobs with noise do not ask for it:
    /// the driver adds this party's share to the contribution.
    ///
    /// # Errors
    /// As [`LocalTraining::contribution`].
    fn plaintext(
        &mut self,
        _job: &Manifest,
        _round: u32,
        _state: &ModelState,
    ) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
        Ok(None)
    }

    /// The name of the vector behind the last plaintext or contribution, before limits of the job
    /// have changed it. By this name the party recognises the vector in another job. Without it,
    /// the party names the values of the contribution, or the bytes of the plaintext.
    fn numbers(&mut self) -> Option<VectorDigest> {
        None
    }

    /// Takes the memory of the tables that this party gave before, which gives this table its
    /// version. Called before the first round. A trainer that reads no table needs none.
    fn remember(&mut self, _memory: TableMemory) {}

    /// Returns the rows of the trainer's table, and reads it if that is still to do. The memory then compares it with the rows that
    /// a resumed job has counted.
    #[doc(hidden)]
    fn share_rows(&mut self, _job: &Manifest) -> anyhow::Result<Option<Arc<RowBlocks>>> {
        Ok(None)
    }
}

/// Vectors for a job of plain sums, from a closure that is given the round.
pub struct VectorTrainer<F>(pub F);

impl<F: FnMut(u32) -> anyhow::Result<Vec<i64>> + Send> LocalTraining for VectorTrainer<F> {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> anyhow::Result<Contribution> {
        if job.workload.purpose(round) != Some(Purpose::Sum) {
            anyhow::bail!("this job trains a model; only plain sum jobs accept vectors");
        }
        Ok(Contribution { rows: 1, body: (self.0)(round)? })
    }
}
