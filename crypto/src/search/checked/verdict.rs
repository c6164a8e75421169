//! Implements the three roles in the check of a server's products: prover, observer and judge.
//!
//! # Security
//! A verdict must not depend on a share that the cheater lacks. So the prover vouches for every
//! number of the observer that the judge multiplies by a secret.

use serde::{Deserialize, Serialize};

use super::super::secrets::StreamUse;
use super::field::multiply;
use super::gate_proof::{self, GateChallenges};
use super::product::{self, ProductChallenges, ProductReport, Repeated};
use super::simd::{Backend, with_simd};
use super::transcript::{Element, Transcript, draw_elements, read_all};
use super::{CheckedEvaluator, Server};
use crate::fe::keystream::Keystream;
use crate::merkle::{Hash, hash_parts};

/// What the prover sends the judge.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Proof {
    pub(super) gates: Vec<Element>,
    product: Repeated,
    /// The hash of the final x and y, and of the observer's mixed lanes.
    pub(super) vouched: Hash,
}

/// What the prover sends the observer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Challenges {
    pub(super) gates: GateChallenges,
    product: ProductChallenges,
}

impl Challenges {
    fn hash(&self) -> Hash {
        let bytes = postcard::to_vec(self).unwrap_or_else(|_| unreachable!("plain data"));
        hash_parts("quorate/proof-challenges/1", &[&bytes])
    }
}

/// What the observer sends the judge.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The hash of the challenges that the observer got.
    echo: Hash,
    /// Its shares of the final x and y, and of their product.
    pub(super) gates: [Element; 3],
    pub(super) product: ProductReport,
}

/// What the judge has found. The prover's messages are right only if all of it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub has_right_gates: bool,
    pub has_right_product: bool,
    /// Whether the observer got the judge's challenges.
    pub is_echoed: bool,
    /// Whether the prover confirms the observer's factors.
    pub is_vouched: bool,
}

pub(super) fn vouch([x, y]: [u128; 2], mixed: &[Element]) -> Hash {
    let parts = [&x.to_le_bytes(), &y.to_le_bytes(), mixed.as_flattened()];
    hash_parts("quorate/proof-factors/1", &parts)
}

impl CheckedEvaluator {
    fn open_stream(&self, slot: usize, prover: Server) -> Keystream {
        self.secrets[slot].stream(StreamUse::Proof, prover, self.part)
    }

    fn begin_transcript(&self, slot: usize, prover: Server, statement: &Hash) -> Transcript {
        let key = self.secrets[slot].derive_stream_key(StreamUse::Challenges, prover, self.part);
        let mut transcript = Transcript(key);
        transcript.absorb(&statement.0);
        transcript
    }

    /// Proves this server's messages, after the last exchange. `statement` must hash all that the
    /// server has sent in this part.
    pub fn prove(&mut self, statement: &Hash) -> (Proof, Challenges) {
        self.prove_with(Backend::best(), statement)
    }

    pub(super) fn prove_with(&mut self, backend: Backend, statement: &Hash) -> (Proof, Challenges) {
        let mut transcript = self.begin_transcript(0, self.server, statement);
        let mut streams = [0, 1].map(|slot| self.open_stream(slot, self.server));
        let (product, of_product, mixed) =
            product::prove(&self.factors, streams.each_mut(), &mut transcript);
        let tapes = &mut self.tapes;
        let masks = draw_elements(&mut streams[1], gate_proof::count_sent(tapes) + 2);
        let (gates, of_gates, factors) =
            with_simd!(backend, |simd| gate_proof::prove(simd, tapes, &mut transcript, &masks));
        let proof = Proof { gates, product, vouched: vouch(factors, &mixed) };
        (proof, Challenges { gates: of_gates, product: of_product })
    }

    /// Returns this observer's report on a `prover`, or `None` for challenges of a wrong length.
    #[must_use]
    pub fn report(&self, prover: Server, challenges: &Challenges) -> Option<Report> {
        let (slot, tapes) = (self.server.find_slot(prover), &self.tapes);
        let (own, mut stream) =
            ((&self.factors[slot], self.claims[slot].as_slice()), self.open_stream(slot, prover));
        let product = product::report(own, &mut stream, &challenges.product)?;
        let masks = draw_elements(&mut stream, gate_proof::count_sent(tapes) + 2);
        let gates = self.verify_gates(slot, &challenges.gates, &masks)?.map(u128::to_le_bytes);
        Some(Report { echo: challenges.hash(), gates, product })
    }

    fn verify_gates(
        &self,
        slot: usize,
        challenges: &GateChallenges,
        sent: &[u128],
    ) -> Option<[u128; 3]> {
        let share = (&self.tapes, slot);
        with_simd!(Backend::best(), |simd| gate_proof::verify(simd, share, challenges, sent))
    }

    /// Returns the challenges of a proof, the verdict on D, and this judge's shares of the final x,
    /// y and product.
    pub(super) fn read_proof(
        &self,
        (prover, statement): (Server, &Hash),
        proof: &Proof,
        report: &Report,
    ) -> Option<(Challenges, bool, [u128; 3])> {
        if proof.gates.len() != gate_proof::count_sent(&self.tapes) {
            return None;
        }
        let slot = self.server.find_slot(prover);
        let mut transcript = self.begin_transcript(slot, prover, statement);
        let own = (&self.factors[slot], self.claims[slot].as_slice());
        let secrets = (&mut self.open_stream(slot, prover), &mut transcript);
        let (product, is_right) = product::judge(own, secrets, &proof.product, &report.product)?;
        let gates = gate_proof::derive_challenges(&mut transcript, &proof.gates);
        let sent = [read_all(&proof.gates), vec![0; 2]].concat();
        let shares = self.verify_gates(slot, &gates, &sent)?;
        Some((Challenges { gates, product }, is_right, shares))
    }

    /// Judges a prover's messages, which `statement` hashes. Returns `None` for a proof or a report
    /// of a wrong length.
    #[must_use]
    pub fn judge(
        &self,
        (prover, statement): (Server, &Hash),
        proof: &Proof,
        report: &Report,
    ) -> Option<Verdict> {
        let (challenges, has_right_product, own) =
            self.read_proof((prover, statement), proof, report)?;
        let [x, y, product] = [0, 1, 2].map(|at| own[at] ^ u128::from_le_bytes(report.gates[at]));
        Some(Verdict {
            has_right_gates: with_simd!(Backend::best(), |simd| multiply(simd, x, y)) == product,
            has_right_product,
            is_echoed: challenges.hash() == report.echo,
            is_vouched: vouch([x, y], &report.product.mixed) == proof.vouched,
        })
    }
}
