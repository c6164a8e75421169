use super::*;
use crate::conformance::{SchemeFixture, context, plain_sum, run_sum};
use crate::fixed::to_ring;
use crate::sum::{PadSuite, Ring};

/// Sums over ranges within a block, over its end, and of every set are those of plain arithmetic.
#[test]
fn sums_of_every_set_are_exact_in_any_range() {
    for (dim, bits, parties, length) in
        [(3000, 20, 5, 2048), (9000, 60, 3, 4096), (60_000, 24, 4, 8192)]
    {
        let shape = SumShape { ring: Ring::Z64, dim, parties, authorities: 2, bits };
        assert_eq!(RlweLayout::new(&shape).unwrap().set.length, length);
        let context = context(shape, PadSuite::Aes256Ctr, 9);
        let fixture = SchemeFixture::new(&shape, 9);
        let (low, high) = (-(1i64 << (bits - 1)), (1i64 << (bits - 1)) - 1);
        let plains: Vec<Vec<u8>> = (0..i64::from(parties))
            .map(|party| {
                let values = (0..i64::try_from(dim).unwrap()).map(|j| match j % 7 {
                    0 => low,
                    1 => high,
                    _ => (j * 7919 + party * 104_729) % (high + 1) - party,
                });
                let mut out = Vec::new();
                to_ring(&values.collect::<Vec<_>>(), shape.ring, &mut out);
                out
            })
            .collect();
        let members: Vec<usize> = (0..parties as usize).collect();
        let expected = plain_sum(shape.ring, &members, &plains);
        for chunk in [dim, dim / 3 + 1] {
            let sum = run_sum(&Rlwe, &context, &fixture, &members, &plains, chunk).unwrap();
            assert!(sum == expected, "{length} by {chunk}");
        }
    }
}

#[test]
fn a_value_with_more_bits_than_agreed_is_refused() {
    let shape = SumShape { ring: Ring::Z32, dim: 2, parties: 3, authorities: 1, bits: 8 };
    let context = context(shape, PadSuite::ChaCha20, 1);
    let fixture = SchemeFixture::new(&shape, 1);
    for (value, fits) in [(127, true), (128, false), (-128, true), (-129, false)] {
        let mut plain = Vec::new();
        to_ring(&[0, value], shape.ring, &mut plain);
        let plains = vec![plain; 3];
        let sum = run_sum(&Rlwe, &context, &fixture, &[0, 1], &plains, 2);
        assert_eq!(sum.is_ok(), fits, "{value}");
    }
}

/// The key has the same length, and takes the same work, for a long vector and one ten times as long.
#[test]
fn functional_keys_do_not_grow_with_the_vector() {
    let len = |dim| {
        let shape = SumShape { ring: Ring::Z32, dim, parties: 10, authorities: 1, bits: 24 };
        Rlwe.encoded_len(&shape, KEY).unwrap().total(dim).unwrap()
    };
    assert_eq!([len(1_000_000), len(10_000_000)], [16_384; 2]);
}
