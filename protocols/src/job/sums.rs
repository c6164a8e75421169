//! What is summed in each round of a job: payload, shape, lengths.

use quorate_crypto::fixed::{CodecError, bits_needed};
use quorate_crypto::schemes;
use quorate_crypto::sum::{SumScheme, SumShape};
use quorate_crypto::threshold::{KeyMaking, ThresholdScheme};

use super::manifest::Manifest;
use crate::model::ModelState;
use crate::payload::PayloadSpec;
use crate::policy::noise::word_room;
use crate::rejection::{Code, Rejection};
use crate::round::STEP_SUBMIT;
use crate::test_switches::are_weak_parameters_allowed;
use crate::wire::submission::BLIND_BYTES;

impl Manifest {
    /// The registered scheme.
    ///
    /// # Errors
    /// [`Code::BadManifest`] when the scheme is unknown or never served.
    pub fn sum_scheme(&self) -> Result<&'static dyn SumScheme, Rejection> {
        schemes::by_id(self.scheme)
            .filter(|scheme| scheme.info().served || are_weak_parameters_allowed())
            .ok_or_else(|| Rejection::new(Code::BadManifest, "unknown scheme"))
    }

    /// Payload of a round.
    ///
    /// # Errors
    /// [`Code::OutOfOrder`] past the last round.
    pub fn payload(&self, round: u32) -> Result<PayloadSpec, Rejection> {
        let payload = self
            .workload
            .payload(round)
            .ok_or_else(|| Rejection::new(Code::OutOfOrder, "the job has no such round"))?;
        let (noise, proven) = (word_room(self, round), self.is_threshold());
        Ok(PayloadSpec { noise, proven, ..payload })
    }

    /// Shape of the sum of a round.
    ///
    /// # Errors
    /// [`Code::OutOfOrder`] past the last round.
    pub fn shape(&self, round: u32) -> Result<SumShape, Rejection> {
        // A scheme counts only the authorities that hold key material.
        let keyed_authorities =
            self.authorities.iter().filter(|authority| !self.has_key_without(&authority.name));
        Ok(SumShape {
            ring: self.ring,
            dim: self.payload(round)?.dim().saturating_add(self.count_tag_words()),
            parties: self.max_parties,
            authorities: u32::try_from(keyed_authorities.count()).unwrap_or(u32::MAX),
            bits: self.value_bits(round)?,
        })
    }

    /// Bits of one party's value in a round, its noise included.
    ///
    /// # Errors
    /// [`Code::OutOfOrder`] past the last round, [`Code::BadManifest`] when the code is invalid.
    pub fn value_bits(&self, round: u32) -> Result<u32, Rejection> {
        let bad = |e: CodecError| Rejection::new(Code::BadManifest, e.to_string());
        let bound =
            self.payload(round)?.bound(&self.code, self.workload.max_rows()).map_err(bad)?;
        Ok(bits_needed(1, bound).min(self.ring.bits()))
    }

    /// The threshold scheme of a threshold job.
    ///
    /// # Errors
    /// [`Code::BadManifest`] when the scheme is unknown or never served.
    pub fn threshold_scheme(&self) -> Result<&'static dyn ThresholdScheme, Rejection> {
        schemes::threshold_by_id(self.scheme)
            .filter(|scheme| scheme.info().served || are_weak_parameters_allowed())
            .ok_or_else(|| Rejection::new(Code::BadManifest, "no threshold scheme"))
    }

    /// How this job's parties make keys.
    ///
    /// # Errors
    /// [`Code::BadManifest`] when the scheme is unknown, never served, or needs none.
    pub fn key_making(&self) -> Result<&'static dyn KeyMaking, Rejection> {
        schemes::keys_by_id(self.scheme)
            .filter(|keys| keys.scheme().served || are_weak_parameters_allowed())
            .ok_or_else(|| {
                Rejection::new(Code::BadManifest, "the parties generate no keys in this scheme")
            })
    }

    /// Bytes of one party's ciphertext in a round.
    ///
    /// # Errors
    /// [`Code::BadManifest`] when the scheme has no such step or the length overflows.
    pub fn step_bytes(&self, round: u32, step: usize) -> Result<u64, Rejection> {
        let shape = self.shape(round)?;
        self.sum_scheme()?
            .encoded_len(&shape, step)
            .and_then(|len| len.total(shape.dim))
            .ok_or_else(|| Rejection::new(Code::BadManifest, "the scheme has no such step"))
    }

    /// Bytes that one party uploads in a round: its ciphertext and, if its header has an extension, the
    /// [`BLIND_BYTES`] that hide the ciphertext's hash. Schemes with a public key need none, since their ciphertexts
    /// cannot be computed again from a guess.
    ///
    /// # Errors
    /// As [`Manifest::step_bytes`].
    pub fn submission_bytes(&self, round: u32, is_extended: bool) -> Result<u64, Rejection> {
        let blind = if is_extended && self.has_blinds() { BLIND_BYTES as u64 } else { 0 };
        Ok(self.step_bytes(round, STEP_SUBMIT)?.saturating_add(blind))
    }

    /// Whether parties hide the hashes of their ciphertexts.
    #[must_use]
    pub fn has_blinds(&self) -> bool {
        !self.is_threshold()
    }
}

impl ModelState {
    /// The state before round 0 of the job of `manifest`.
    #[must_use]
    pub fn of_job(manifest: &Manifest) -> Self {
        Self::initial(&manifest.workload, &manifest.code, &manifest.hash())
    }
}
