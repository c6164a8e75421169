//! Measures the proof of a bound at each role, for 10^4 to 10^7 values and one authority.

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use quorate_crypto::bound::{
    BoundSegment, BoundShape, PadShare, Sketcher, answer, prove, sketch_pad, verify,
};
use quorate_crypto::fe::keystream::Keystream;
use quorate_crypto::merkle::Hash;
use quorate_crypto::secret::Secret;
use quorate_crypto::sum::{PadSuite, Ring};

const SUITE: PadSuite = PadSuite::Aes256Ctr;
const SEED: Hash = Hash([1; 32]);

fn bound(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("bound");
    group.sample_size(10);
    for words in [10_000, 100_000, 1_000_000, 10_000_000] {
        let segments = vec![BoundSegment::Norm { words, most: 3 << 24 }];
        let shape = BoundShape::new(Ring::Z64, SUITE, 1, segments).unwrap();
        let pad = || Keystream::new(SUITE, &[2; 32]);
        // The time does not depend on the plaintext, which is zero here.
        let mut ciphertext = vec![0; usize::try_from(shape.vector_bytes()).unwrap()];
        pad().write(&mut ciphertext).unwrap();
        let sketch = || {
            let mut sketcher = Sketcher::new(&shape, &SEED, Vec::new());
            sketcher.absorb(&ciphertext).unwrap();
            sketcher.finish().unwrap()
        };
        let pad_share = || PadShare {
            sketch: sketch_pad(&shape, &SEED, pad()).unwrap(),
            masks: Secret::new([3; 32]),
        };
        // The party also computes the answer that it expects.
        let party = || {
            let (pads, secret) = ([pad_share()], Secret::new([4; 32]));
            let proved = prove(&shape, &SEED, (&sketch(), pads.as_slice()), &secret).unwrap();
            let answers = [answer(&shape, &SEED, &proved.digests, &pads[0]).unwrap()];
            (proved, answers)
        };
        let (proved, answers) = party();
        let authority = || answer(&shape, &SEED, &proved.digests, &pad_share()).unwrap();
        let aggregator =
            || verify(&shape, &SEED, (&sketch(), proved.share.as_slice()), &answers).unwrap();
        assert!(aggregator());
        println!(
            "{words} values: proof {} bytes, answer {} bytes",
            proved.share.len(),
            answers[0].len()
        );
        group.throughput(Throughput::Elements(words));
        group.bench_function(BenchmarkId::new("party", words), |b| b.iter(party));
        group.bench_function(BenchmarkId::new("authority", words), |b| b.iter(authority));
        group.bench_function(BenchmarkId::new("aggregator", words), |b| b.iter(aggregator));
    }
    group.finish();
}

criterion_group!(benches, bound);
criterion_main!(benches);
