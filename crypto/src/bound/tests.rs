//! Tests the field, the sketch and the proof, with honest and with cheating provers.

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::field::{ELEMENT_BYTES, FieldElement};
use super::proof::{combine, find_witness, prove_witness};
use super::squares::{self, CALLS};
use super::*;
use crate::fe::keystream::{Keystream, KeystreamBlock};
use crate::merkle::{Hash, hash_parts, leaf_hash};
use crate::secret::Secret;
use crate::sum::{PadSuite, Ring};

const SUITE: PadSuite = PadSuite::Aes256Ctr;
/// The shortest vector that is sketched, plus enough words to forge one.
const LONG: usize = 2100;
const BOUND: i64 = 6000;

fn norm(ring: Ring, authorities: u32, words: usize, most: i64) -> BoundShape {
    let segment = BoundSegment::Norm { words: words as u64, most: most.unsigned_abs() };
    BoundShape::new(ring, SUITE, authorities, vec![segment]).unwrap()
}

fn seed(number: u64) -> Hash {
    hash_parts("test", &[&number.to_le_bytes()])
}

fn to_bytes(ring: Ring, values: &[i64]) -> Vec<u8> {
    values
        .iter()
        .flat_map(|value| value.to_le_bytes().into_iter().take(ring.word_bytes()))
        .collect()
}

fn sketch(shape: &BoundShape, seed: &Hash, bytes: &[u8]) -> VectorSketch {
    let mut sketcher = Sketcher::new(shape, seed, Vec::new());
    sketcher.absorb(bytes).unwrap();
    sketcher.finish().unwrap()
}

/// Returns a vector that begins with `head`.
fn sparse(head: &[i64]) -> Vec<i64> {
    let mut values = head.to_vec();
    values.resize(LONG, 0);
    values
}

/// An encrypted vector, as the aggregator and the authorities see it.
struct SharedVector {
    shape: BoundShape,
    seed: Hash,
    ciphertext: VectorSketch,
    pads: Vec<PadShare>,
}

impl SharedVector {
    fn new(shape: &BoundShape, seed: Hash, values: &[i64]) -> Self {
        let key = |domain, index: u32| hash_parts(domain, &[&seed.0, &index.to_le_bytes()]).0;
        let pad = |index| Keystream::new(SUITE, &key("pad", index));
        let mut streams: Vec<Keystream> = (0..shape.authorities).map(pad).collect();
        let mut bytes = to_bytes(shape.ring, values);
        KeystreamBlock::default().add_pads(&mut streams, shape.ring, 0, &mut bytes).unwrap();
        let pads = (0..shape.authorities).map(|index| PadShare {
            sketch: sketch_pad(shape, &seed, pad(index)).unwrap(),
            masks: Secret::new(key("masks", index)),
        });
        let (ciphertext, pads) = (sketch(shape, &seed, &bytes), pads.collect());
        Self { shape: shape.clone(), seed, ciphertext, pads }
    }

    fn prove(&self) -> ProvedVector {
        let shares = (&self.ciphertext, self.pads.as_slice());
        prove(&self.shape, &self.seed, shares, &Secret::new([9; 32])).unwrap()
    }

    /// Follows the protocol with any witness.
    fn cheat(&self, witness: &[FieldElement]) -> ProvedVector {
        let (shares, secret) = ((&self.ciphertext, self.pads.as_slice()), Secret::new([9; 32]));
        prove_witness(&self.shape, &self.seed, shares, (witness, true), &secret).unwrap()
    }

    fn answers(&self, digests: &ProofDigests) -> Vec<Vec<u8>> {
        self.pads.iter().map(|pad| answer(&self.shape, &self.seed, digests, pad).unwrap()).collect()
    }

    fn accepts(&self, share: &[u8]) -> bool {
        let Ok(digests) = digest_proof(&self.shape, share) else { return false };
        let answers = self.answers(&digests);
        verify(&self.shape, &self.seed, (&self.ciphertext, share), &answers).unwrap()
    }

    /// Returns the verdict, which must be the same for an honest and for an insistent prover.
    fn passes(&self) -> bool {
        let honest = self.prove();
        let (witness, _) = find_witness(&self.shape, &self.ciphertext, &self.pads);
        assert_eq!(self.accepts(&honest.share), honest.is_within_bound);
        assert_eq!(self.accepts(&self.cheat(&witness).share), honest.is_within_bound);
        honest.is_within_bound
    }
}

fn passes(shape: &BoundShape, values: &[i64]) -> bool {
    SharedVector::new(shape, seed(1), values).passes()
}

/// The expected hash was computed with Python's integers.
#[test]
fn the_field_agrees_with_integer_arithmetic() {
    let (number, zero) = (FieldElement::new, FieldElement::ZERO);
    let top = number(1 << 64) * number(1 << 64);
    let mut edges =
        [0, 1, 2, 236, 237, 238, (1 << 64) - 1, 1 << 64, u128::MAX].map(number).to_vec();
    edges.extend([top, top * number(1 << 63)]);
    edges.extend([238, 237, 2, 1].map(|small| zero - number(small)));
    edges.push((0..1000).fold(FieldElement::ONE, |power, _| power * number(3)));
    let results = edges.iter().flat_map(|a| edges.iter().flat_map(|b| [*a + *b, *a - *b, *a * *b]));
    let bytes: Vec<u8> = results.flat_map(FieldElement::to_bytes).collect();
    assert_eq!(
        leaf_hash(&bytes).to_string(),
        "ad18bb24036a5caf01ae3747adc0f3a65677d29557813beddc4961d84ca7b9de"
    );
    assert!(edges.iter().skip(1).all(|edge| *edge * edge.invert() == FieldElement::ONE));
    let mut modulus = (zero - FieldElement::ONE).to_bytes();
    assert!(FieldElement::from_bytes(&modulus).is_some());
    modulus[0] += 1;
    assert!(FieldElement::from_bytes(&modulus).is_none());
}

#[test]
fn a_sketch_does_not_depend_on_the_pieces_and_subtracts_the_centre() {
    let segments = vec![
        BoundSegment::Count { most: 9 },
        BoundSegment::Norm { words: LONG as u64, most: 9 },
        BoundSegment::Norm { words: 3, most: 9 },
    ];
    for ring in [Ring::Z32, Ring::Z64] {
        let shape = BoundShape::new(ring, SUITE, 1, segments.clone()).unwrap();
        let values: Vec<i64> = (-1000..).take(LONG + 4).collect();
        let whole = sketch(&shape, &seed(1), &to_bytes(ring, &values));
        let centre = vec![-77; 1500];
        let mut moved = values.clone();
        moved.iter_mut().zip(&centre).for_each(|(value, centre)| *value += centre);
        for words in [1, 7, 513] {
            let mut sketcher = Sketcher::new(&shape, &seed(1), centre.clone());
            for piece in to_bytes(ring, &moved).chunks(words * ring.word_bytes()) {
                sketcher.absorb(piece).unwrap();
            }
            assert_eq!(sketcher.absorb(&[0; 8]), Err(BoundError::Malformed));
            assert_eq!(*sketcher.finish().unwrap().0, *whole.0);
        }
        assert!(Sketcher::new(&shape, &seed(1), Vec::new()).finish().is_err());
    }
}

#[test]
fn short_segments_are_checked_exactly() {
    let segments = vec![
        BoundSegment::Norm { words: 2, most: 0 },
        BoundSegment::Count { most: 7 },
        BoundSegment::Norm { words: 2, most: 5 },
    ];
    for (ring, authorities) in [(Ring::Z32, 1), (Ring::Z64, 2), (Ring::Z64, 3), (Ring::Z32, 4)] {
        let shape = BoundShape::new(ring, SUITE, authorities, segments.clone()).unwrap();
        let half = -1 << (ring.bits() - 1);
        for (values, is_valid) in [
            ([0, 0, 0, 0, 0], true),
            ([0, 0, 7, -3, 4], true),
            ([0, 0, 3, 5, 0], true),
            ([0, 1, 3, 0, 0], false),
            ([0, 0, 8, 0, 0], false),
            ([0, 0, -1, 0, 0], false),
            ([0, 0, 3, 5, -1], false),
            ([half; 5], false),
        ] {
            assert_eq!(passes(&shape, &values), is_valid, "{ring:?} {values:?}");
        }
    }
}

#[test]
fn long_vectors_pass_at_the_bound_and_fail_above_twice_the_bound() {
    for (ring, authorities) in [(Ring::Z64, 1), (Ring::Z32, 2)] {
        let shape = norm(ring, authorities, LONG, BOUND);
        for (count, root) in [(1, 1), (4, 2), (1600, 40)] {
            let of_norm = |length: i64| sparse(&vec![length / root; count]);
            assert!(passes(&shape, &of_norm(BOUND)));
            assert!(!passes(&shape, &of_norm(2 * BOUND + 40)));
            assert!(!passes(&shape, &of_norm(7 * BOUND)));
        }
    }
}

#[test]
fn vectors_that_wrap_around_fail() {
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    for ring in [Ring::Z32, Ring::Z64] {
        let (shape, half) = (norm(ring, 1, LONG, BOUND), -1 << (ring.bits() - 1));
        let random = (0..LONG).map(|_| rng.next_u64().cast_signed()).collect();
        for values in [sparse(&[half; 2]), sparse(&[half; 3]), vec![half; LONG], random] {
            assert!(!passes(&shape, &values));
        }
    }
    let segments = vec![BoundSegment::Norm { words: LONG as u64, most: 1 << 16 }];
    let too_large = BoundError::Limit { limit: 1 << 16, most: 1 << 15 };
    assert_eq!(BoundShape::new(Ring::Z32, SUITE, 1, segments), Err(too_large));
}

#[test]
fn a_witness_that_does_not_consist_of_bits_fails() {
    let shape = norm(Ring::Z64, 1, 1, 5);
    let shared = SharedVector::new(&shape, seed(1), &[6]);
    let (mut witness, _) = find_witness(&shape, &shared.ciphertext, &shared.pads);
    witness[1..].fill(FieldElement::ZERO);
    // A slack of 25 - 36 satisfies the equation.
    let mut negative_slack = witness.to_vec();
    negative_slack[1] = FieldElement::ZERO - FieldElement::new(11);
    assert!(!shared.accepts(&shared.cheat(&negative_slack).share));
    // So does a fractional carry that turns 6 into 5.
    witness[0] = witness[0] - FieldElement::new(1 << 64).invert();
    assert!(!shared.accepts(&shared.cheat(&witness).share));
}

#[test]
fn a_polynomial_that_is_adjusted_to_the_total_fails() {
    let number = FieldElement::new;
    let (blinds, terms) = ([number(11)], [number(3), number(4)]);
    let mut proof = squares::prove(&blinds, &terms);
    let accepts = |proof: &[FieldElement], total| {
        squares::decide(&squares::query(number(1000), (&blinds, proof), (&terms, number(total))))
    };
    assert!(accepts(&proof, 25) && !accepts(&proof, 24));
    proof[CALLS] = proof[CALLS] - FieldElement::ONE;
    assert!(!accepts(&proof, 24));
}

#[test]
fn a_changed_proof_or_answer_fails() {
    let shape = norm(Ring::Z64, 2, 3, 5);
    let shared = SharedVector::new(&shape, seed(1), &[1, 2, 3]);
    let ProvedVector { share, digests, .. } = shared.prove();
    assert!(shared.accepts(&share));
    for at in (0..share.len()).step_by(ELEMENT_BYTES + 1) {
        let mut changed = share.clone();
        changed[at] ^= 1;
        assert!(!shared.accepts(&changed), "byte {at}");
        assert_eq!(digest_proof(&shape, &share[..at]), Err(BoundError::Malformed));
    }
    assert!(!SharedVector::new(&shape, seed(2), &[1, 2, 3]).accepts(&share));
    let check =
        |answers: &[Vec<u8>]| verify(&shape, &seed(1), (&shared.ciphertext, &share), answers);
    let answers = shared.answers(&digests);
    assert_eq!(check(&answers[..1]), Err(BoundError::Malformed));
    for at in (0..answers[1].len()).step_by(ELEMENT_BYTES) {
        let mut changed = answers.clone();
        changed[1][at] ^= 1;
        assert_eq!(check(&changed), Ok(false), "byte {at}");
    }
}

/// The error of an insistent prover depends only on the plaintext and on public values. That of an honest prover is masked.
#[test]
fn a_failed_proof_does_not_reveal_the_excess() {
    let shape = norm(Ring::Z64, 1, 1, 0);
    let shared = SharedVector::new(&shape, seed(1), &[6]);
    let error = |proved: ProvedVector| {
        let (transcript, answers) =
            ((&shared.seed, &proved.digests), shared.answers(&proved.digests));
        combine(&shape, transcript, (&shared.ciphertext, &proved.share), &answers).unwrap()[0]
    };
    let (witness, _) = find_witness(&shape, &shared.ciphertext, &shared.pads);
    assert!(error(shared.cheat(&witness)) == FieldElement::new(36));
    assert!(error(shared.prove()) != FieldElement::new(36));
}

/// Shows why an authority answers only the digests that the party has signed.
#[test]
fn a_second_query_would_reveal_a_term() {
    let number = FieldElement::new;
    let wire = |point, blind, term| {
        squares::query(number(point), (&[number(blind)], &[]), (&[number(term)], number(0)))[2]
    };
    let seen = [100, 200].map(|point| wire(point, 987_654_321, 42));
    let [of_blind, of_term] =
        [(1, 0), (0, 1)].map(|(blind, term)| [100, 200].map(|point| wire(point, blind, term)));
    let eliminate = |pair: [FieldElement; 2]| pair[0] * of_blind[1] - pair[1] * of_blind[0];
    assert!(eliminate(seen) * eliminate(of_term).invert() == number(42));
}

/// Shows why the seed must come after the ciphertext: Gaussian elimination finds words of q/2 that cancel in every bucket.
#[test]
fn a_party_that_knows_the_seed_in_advance_can_forge_a_vector() {
    let shape = norm(Ring::Z64, 1, LONG, BOUND);
    let mut choices = vec![0; LONG * SKETCH_ROWS];
    Keystream::new(SUITE, &seed(1).0).write(&mut choices).unwrap();
    // Each row has 128 buckets, so its parities fit one integer. The further integers record which words were added.
    type Equation = [u128; SKETCH_ROWS + LONG.div_ceil(128)];
    let mut pivots = std::collections::HashMap::<(usize, u32), Equation>::new();
    let kernel = choices.chunks(SKETCH_ROWS).enumerate().find_map(|(word, choices)| {
        let mut equation: Equation = [0; _];
        equation.iter_mut().zip(choices).for_each(|(row, choice)| *row = 1 << (choice % 128));
        equation[SKETCH_ROWS + word / 128] = 1 << (word % 128);
        while let Some(row) = equation[..SKETCH_ROWS].iter().position(|row| *row != 0) {
            let lead = (row, equation[row].trailing_zeros());
            let Some(pivot) = pivots.get(&lead) else {
                pivots.insert(lead, equation);
                return None;
            };
            equation.iter_mut().zip(pivot).for_each(|(own, other)| *own ^= other);
        }
        Some(equation)
    });
    let kernel = kernel.unwrap();
    let is_used = |word: usize| kernel[SKETCH_ROWS + word / 128] >> (word % 128) & 1 == 1;
    let forged: Vec<i64> = (0..LONG).map(|word| if is_used(word) { i64::MIN } else { 0 }).collect();
    assert!(forged.contains(&i64::MIN));
    assert!(SharedVector::new(&shape, seed(1), &forged).passes());
    assert!(!SharedVector::new(&shape, seed(2), &forged).passes());
}

/// Sketches vectors of norm B and of more than 2B, each under its own seed. Every thousandth vector gets the whole proof.
fn sweep(vectors: u64) {
    const SCALE: i64 = 1 << 24;
    let shape = norm(Ring::Z64, 1, LONG, SCALE);
    // Few equal values collide most often.
    let kinds = [1, 2, 3, 4, 5, 6, 8, 16, 64, LONG].map(|count| {
        let value = (SCALE * SCALE / i64::try_from(count).unwrap()).isqrt();
        [value, 2 * value + 2].map(|value| sparse(&vec![value; count]))
    });
    let bytes = kinds.each_ref().map(|pair| pair.each_ref().map(|one| to_bytes(Ring::Z64, one)));
    for (number, kind) in (0..vectors).zip((0..kinds.len()).cycle()) {
        let is_valid =
            |bytes: &Vec<u8>| is_within_bound(&shape, &sketch(&shape, &seed(number), bytes));
        assert_eq!(bytes[kind].each_ref().map(is_valid), [true, false], "vector {number}");
        if number.is_multiple_of(1001) {
            assert!(SharedVector::new(&shape, seed(number), &kinds[kind][0]).passes());
        }
    }
}

#[test]
fn no_honest_vector_is_rejected() {
    sweep(500);
}

#[test]
#[ignore = "takes minutes; `make soak` runs it"]
fn none_of_a_million_honest_vectors_is_rejected() {
    sweep(1_000_000);
}

#[test]
fn covered_words_pass_at_both_ends_of_their_range() {
    for (words, most, count) in [(0, 9, 0), (3, 1 << 61, 1), (600, 1 << 58, 3), (2049, 7, 2)] {
        let mut segments = BoundSegment::cover(Ring::Z64, words, most);
        assert_eq!(segments.len(), count);
        segments.push(BoundSegment::Count { most: 1 });
        let shape = BoundShape::new(Ring::Z64, SUITE, 2, segments).unwrap();
        let ends = [most.cast_signed(), -most.cast_signed()].into_iter().cycle();
        let mut values: Vec<i64> = ends.take(usize::try_from(words).unwrap()).chain([1]).collect();
        assert!(passes(&shape, &values), "{words}");
        values[0] *= 2;
        assert!(!passes(&shape, &values), "{words}");
    }
    for (words, most) in [(129, 1 << 62), (40_961, 1)] {
        let segments = BoundSegment::cover(Ring::Z64, words, most);
        assert_eq!(BoundShape::new(Ring::Z64, SUITE, 1, segments), Err(BoundError::Shape));
    }
}
