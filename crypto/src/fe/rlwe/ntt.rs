//! Arithmetic in Z_p\[X\] / (X^N + 1) for the primes of the parameter sets, by number-theoretic transforms.
//!
//! Numbers are whole ones in double precision, whose products modulo p take two fused multiplications: van der Hoeven, Lecerf
//! and Quintin, *Modular SIMD arithmetic in Mathemagic* (ACM Transactions on Mathematical Software 43, 2016). Processors do
//! several of them at a time, and every processor comes to the same numbers: none exceeds 2^52, so all are exact.
//!
//! # Security
//! No branch and no index depends on a value, and no value makes a multiplication slower: all are 0 or normal numbers.

use std::sync::OnceLock;

use pulp::Simd;

/// Values that are computed together.
const LANES: usize = 8;
/// Values whose last steps are done together: as many groups of eight as there are lanes.
const GROUP: usize = LANES * LANES;

type Lanes = [f64; LANES];

/// 2^52: added to a whole number below it, the sum's lowest bits are that number.
const WHOLE: f64 = 4_503_599_627_370_496.0;
const WHOLE_MASK: u64 = (1 << 52) - 1;

/// A whole number below 2^52.
#[inline(always)]
pub(super) const fn to_double(x: u64) -> f64 {
    f64::from_bits(WHOLE.to_bits() | x) - WHOLE
}

/// The same backwards.
#[inline(always)]
pub(super) const fn from_double(x: f64) -> u64 {
    (x + WHOLE).to_bits() & WHOLE_MASK
}

/// A prime below 2^45.
#[derive(Clone, Copy, Debug)]
pub(super) struct Prime {
    pub(super) p: u64,
    double: f64,
    inverse: f64,
}

impl Prime {
    pub(super) const fn new(p: u64) -> Self {
        let double = to_double(p);
        Self { p, double, inverse: 1.0 / double }
    }

    /// The bits of a random word that are compared with p.
    pub(super) const fn mask(self) -> u64 {
        u64::MAX >> self.p.leading_zeros()
    }

    /// x w modulo p, below 2 p in magnitude, for x below 2^50 and w below p.
    #[inline(always)]
    pub(super) fn times(self, x: f64, w: f64) -> f64 {
        let high = x * w;
        let low = x.mul_add(w, -high);
        let quotient = (high * self.inverse).round_ties_even();
        (-quotient).mul_add(self.double, high) + low
    }

    /// x modulo p, at most about p / 2 in magnitude.
    #[inline(always)]
    fn centred(self, x: f64) -> f64 {
        (-(x * self.inverse).round_ties_even()).mul_add(self.double, x)
    }

    /// The least residue of x.
    #[inline(always)]
    pub(super) fn least(self, x: f64) -> f64 {
        let x = self.centred(x);
        x + if x < 0.0 { self.double } else { 0.0 }
    }

    /// `base` to the `exponent`.
    pub(super) const fn power(self, base: u64, mut exponent: u64) -> u64 {
        let (mut base, mut out) = (base % self.p, 1);
        while exponent > 0 {
            if exponent & 1 == 1 {
                out = self.product(out, base);
            }
            base = self.product(base, base);
            exponent >>= 1;
        }
        out
    }

    #[expect(clippy::cast_possible_truncation, reason = "a residue has fewer bits than p")]
    const fn product(self, a: u64, b: u64) -> u64 {
        (a as u128 * b as u128 % self.p as u128) as u64
    }

    pub(super) const fn invert(self, x: u64) -> u64 {
        self.power(x, self.p - 2)
    }
}

/// Powers of a root, in the order in which transforms use them.
struct Roots {
    /// Exponents with reversed bits.
    all: Vec<f64>,
    /// Those of the last three steps, by group: one, two and four for each lane.
    last: Vec<[Lanes; 7]>,
}

impl Roots {
    fn new(prime: Prime, length: usize, root: u64) -> Self {
        let mut all = vec![0.0; length];
        let (mut power, shift) = (1, u64::BITS - length.trailing_zeros());
        for exponent in 0..length as u64 {
            let place = usize::try_from(exponent.reverse_bits() >> shift).unwrap_or(0);
            if let Some(entry) = all.get_mut(place) {
                *entry = prime.centred(to_double(power));
            }
            power = prime.product(power, root);
        }
        let root_at = |place: usize| all.get(place).copied().unwrap_or_default();
        let last = (0..length / GROUP).map(|group| {
            // The step with `count` roots for each eight values, of which `which` is wanted.
            let lanes = |count: usize, which: usize| {
                core::array::from_fn(|lane| {
                    root_at(count * (length / LANES + group * LANES + lane) + which)
                })
            };
            [(1, 0), (2, 0), (2, 1), (4, 0), (4, 1), (4, 2), (4, 3)]
                .map(|(count, w)| lanes(count, w))
        });
        let last = last.collect();
        Self { all, last }
    }
}

/// The transform of one prime and length, which must be a multiple of 64.
pub(super) struct Transform {
    pub(super) prime: Prime,
    /// Of a 2N-th root of one, and of its inverse.
    forward: Roots,
    inverse: Roots,
    /// 1 / N.
    scale: f64,
}

impl Transform {
    /// `p` must be 1 mod 2 `length`, a power of two.
    pub(super) fn new(p: u64, length: usize) -> Self {
        let (prime, size) = (Prime::new(p), length as u64);
        // The least base gives the root: everybody must have the same.
        let order = (p - 1) / (2 * size);
        let is_root = |root: &u64| prime.power(*root, size) == p - 1;
        let root = (2..).map(|base| prime.power(base, order)).find(is_root).unwrap_or(1);
        let roots = |root| Roots::new(prime, length, root);
        let scale = to_double(prime.invert(size));
        Self { prime, forward: roots(root), inverse: roots(prime.invert(root)), scale }
    }

    /// Transforms values below 2^45 in magnitude in place; each step adds p to that at most. The values come out in an order
    /// of their own.
    #[inline(always)]
    pub(super) fn forward<S: Simd>(&self, simd: S, values: &mut [f64]) {
        let prime = VectorPrime::new(simd, self.prime);
        let (mut half, mut count) = (values.len() / 2, 1);
        while half >= LANES {
            let roots = self.forward.all.iter().skip(count);
            for (part, root) in values.chunks_exact_mut(2 * half).zip(roots) {
                let (low, high) = part.split_at_mut(half);
                let root = simd.splat_f64s(*root);
                let pairs = S::as_mut_simd_f64s(low).0.iter_mut().zip(S::as_mut_simd_f64s(high).0);
                for (x, y) in pairs {
                    (*x, *y) = prime.split(*x, *y, root);
                }
            }
            (half, count) = (half / 2, count * 2);
        }
        for (group, roots) in values.as_chunks_mut::<GROUP>().0.iter_mut().zip(&self.forward.last) {
            let mut rows = turned(group);
            let ([a, b, c, d, e, f, g, h], [one, two, three, four, five, six, seven]) =
                (&mut rows, roots);
            split(prime, a, e, one);
            split(prime, b, f, one);
            split(prime, c, g, one);
            split(prime, d, h, one);
            split(prime, a, c, two);
            split(prime, b, d, two);
            split(prime, e, g, three);
            split(prime, f, h, three);
            split(prime, a, b, four);
            split(prime, c, d, five);
            split(prime, e, f, six);
            split(prime, g, h, seven);
            group.copy_from_slice(rows.as_flattened());
        }
    }

    /// Adds `factor` times the numbers below 2^50 in `words`, modulo p.
    #[inline(always)]
    pub(super) fn add_product<S: Simd>(
        &self,
        simd: S,
        words: &[u64],
        factor: f64,
        sums: &mut [f64],
    ) {
        let (prime, factor) = (VectorPrime::new(simd, self.prime), simd.splat_f64s(factor));
        let (bits, whole) = (simd.splat_u64s(WHOLE.to_bits()), simd.splat_f64s(WHOLE));
        let sums = S::as_mut_simd_f64s(sums).0.iter_mut();
        for (sum, word) in sums.zip(S::as_simd_u64s(words).0) {
            let word = simd.transmute_f64s_u64s(simd.or_u64s(*word, bits));
            let product = prime.times(simd.sub_f64s(word, whole), factor);
            *sum = simd.add_f64s(*sum, product);
        }
    }

    /// Transforms values below 2^45 in magnitude back, to some residues below p in magnitude.
    #[inline(always)]
    pub(super) fn backward<S: Simd>(&self, simd: S, values: &mut [f64]) {
        let prime = VectorPrime::new(simd, self.prime);
        for (group, roots) in values.as_chunks_mut::<GROUP>().0.iter_mut().zip(&self.inverse.last) {
            let mut rows = [[0.0; LANES]; LANES];
            rows.as_flattened_mut().copy_from_slice(group);
            let ([a, b, c, d, e, f, g, h], [one, two, three, four, five, six, seven]) =
                (&mut rows, roots);
            join(prime, a, b, four);
            join(prime, c, d, five);
            join(prime, e, f, six);
            join(prime, g, h, seven);
            join(prime, a, c, two);
            join(prime, b, d, two);
            join(prime, e, g, three);
            join(prime, f, h, three);
            join(prime, a, e, one);
            join(prime, b, f, one);
            join(prime, c, g, one);
            join(prime, d, h, one);
            let rows = turned(rows.as_flattened().as_array().unwrap_or(group));
            group.copy_from_slice(rows.as_flattened());
        }
        let (mut half, mut count) = (LANES, values.len() / GROUP * LANES / 2);
        while count > 0 {
            let roots = self.inverse.all.iter().skip(count);
            for (part, root) in values.chunks_exact_mut(2 * half).zip(roots) {
                let (low, high) = part.split_at_mut(half);
                let root = simd.splat_f64s(*root);
                let pairs = S::as_mut_simd_f64s(low).0.iter_mut().zip(S::as_mut_simd_f64s(high).0);
                for (x, y) in pairs {
                    (*x, *y) = prime.join(*x, *y, root);
                    // Sums would double with every step.
                    *x = prime.centred(*x);
                }
            }
            (half, count) = (half * 2, count / 2);
        }
        for value in values {
            *value = self.prime.times(*value, self.scale);
        }
    }
}

/// A prime at work on as many numbers as a register holds.
#[derive(Clone, Copy)]
struct VectorPrime<S: Simd> {
    simd: S,
    p: S::f64s,
    inverse: S::f64s,
    /// 1.5 2^52: added and taken off again, it leaves a rounded number.
    whole: S::f64s,
}

impl<S: Simd> VectorPrime<S> {
    #[inline(always)]
    fn new(simd: S, prime: Prime) -> Self {
        let [p, inverse, whole] =
            [prime.double, prime.inverse, 1.5 * WHOLE].map(|value| simd.splat_f64s(value));
        Self { simd, p, inverse, whole }
    }

    #[inline(always)]
    fn rounded(self, x: S::f64s) -> S::f64s {
        self.simd.sub_f64s(self.simd.add_f64s(x, self.whole), self.whole)
    }

    /// As [`Prime::times`].
    #[inline(always)]
    fn times(self, x: S::f64s, w: S::f64s) -> S::f64s {
        let Self { simd, p, inverse, .. } = self;
        let high = simd.mul_f64s(x, w);
        let low = simd.negate_mul_add_f64s(x, w, high);
        let quotient = self.rounded(simd.mul_f64s(high, inverse));
        simd.sub_f64s(simd.negate_mul_add_f64s(quotient, p, high), low)
    }

    /// As [`Prime::centred`].
    #[inline(always)]
    fn centred(self, x: S::f64s) -> S::f64s {
        let quotient = self.rounded(self.simd.mul_f64s(x, self.inverse));
        self.simd.negate_mul_add_f64s(quotient, self.p, x)
    }

    /// A pair of a transform's step.
    #[inline(always)]
    fn split(self, x: S::f64s, y: S::f64s, root: S::f64s) -> (S::f64s, S::f64s) {
        let product = self.times(y, root);
        (self.simd.add_f64s(x, product), self.simd.sub_f64s(x, product))
    }

    /// The same backwards.
    #[inline(always)]
    fn join(self, x: S::f64s, y: S::f64s, root: S::f64s) -> (S::f64s, S::f64s) {
        (self.simd.add_f64s(x, y), self.times(self.simd.sub_f64s(x, y), root))
    }
}

/// One step for as many pairs as there are lanes, each with a root of its own.
#[inline(always)]
fn split<S: Simd>(prime: VectorPrime<S>, x: &mut Lanes, y: &mut Lanes, roots: &Lanes) {
    let pairs = S::as_mut_simd_f64s(x).0.iter_mut().zip(S::as_mut_simd_f64s(y).0);
    for ((x, y), root) in pairs.zip(S::as_simd_f64s(roots).0) {
        (*x, *y) = prime.split(*x, *y, *root);
    }
}

/// The same backwards.
#[inline(always)]
fn join<S: Simd>(prime: VectorPrime<S>, x: &mut Lanes, y: &mut Lanes, roots: &Lanes) {
    let pairs = S::as_mut_simd_f64s(x).0.iter_mut().zip(S::as_mut_simd_f64s(y).0);
    for ((x, y), root) in pairs.zip(S::as_simd_f64s(roots).0) {
        (*x, *y) = prime.join(*x, *y, *root);
    }
}

/// Rows made columns.
#[inline(always)]
fn turned(group: &[f64; GROUP]) -> [Lanes; LANES] {
    let mut out = [[0.0; LANES]; LANES];
    for (lane, row) in group.as_chunks::<LANES>().0.iter().enumerate() {
        for (out, value) in out.iter_mut().zip(row) {
            if let Some(to) = out.get_mut(lane) {
                *to = *value;
            }
        }
    }
    out
}

/// Transforms of a parameter set, made when they are first used.
pub(super) fn tables(
    cell: &'static OnceLock<Vec<Transform>>,
    primes: &[u64],
    length: usize,
) -> &'static [Transform] {
    cell.get_or_init(|| primes.iter().map(|p| Transform::new(*p, length)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The product of polynomials by the schoolbook.
    fn product(a: &[u64], b: &[u64], prime: Prime) -> Vec<u64> {
        let length = a.len();
        let mut out = vec![0; length];
        for (i, x) in a.iter().enumerate() {
            for (j, y) in b.iter().enumerate() {
                let term = prime.product(*x, *y);
                let place = &mut out[(i + j) % length];
                let term = if i + j < length { term } else { (prime.p - term) % prime.p };
                *place = (*place + term) % prime.p;
            }
        }
        out
    }

    #[test]
    fn products_are_those_of_the_schoolbook() {
        for (p, length) in [(134_176_769, 64), (17_592_186_028_033, 512)] {
            let transform = Transform::new(p, length);
            let prime = transform.prime;
            let mut state = 1u64;
            let mut draw = || {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                // The extremes are among them.
                if state & 7 == 0 { p - 1 } else { (state >> 9) % p }
            };
            let a: Vec<u64> = (0..length).map(|_| draw()).collect();
            let b: Vec<u64> = (0..length).map(|_| draw()).collect();
            let transformed = |x: &[u64]| {
                let mut x: Vec<f64> = x.iter().map(|x| to_double(*x)).collect();
                transform.forward(pulp::Scalar, &mut x);
                x.iter().map(|x| prime.least(*x)).collect::<Vec<f64>>()
            };
            let (x, y) = (transformed(&a), transformed(&b));
            let mut z: Vec<f64> = x.iter().zip(&y).map(|(x, y)| prime.times(*x, *y)).collect();
            transform.backward(pulp::Scalar, &mut z);
            let z: Vec<u64> = z.iter().map(|z| from_double(prime.least(*z))).collect();
            assert_eq!(z, product(&a, &b, prime));
        }
    }

    #[test]
    fn residues_are_right_at_the_ends_of_their_ranges() {
        for p in [134_111_233, 68_719_230_977, 17_592_186_028_033] {
            let prime = Prime::new(p);
            #[expect(clippy::cast_possible_truncation, reason = "it is a whole number")]
            let whole = |x: f64| x as i128;
            for x in [
                0.0,
                1.0,
                -1.0,
                WHOLE / 4.0 - 1.0,
                1.0 - WHOLE / 4.0,
                to_double(p),
                to_double(p / 2),
            ] {
                let least = prime.least(x);
                assert!((0.0..to_double(p)).contains(&least), "{x}");
                assert_eq!(whole(least), whole(x).rem_euclid(p.into()), "{x}");
                for w in [0, 1, p / 2, p - 1] {
                    let found = prime.least(prime.times(x, to_double(w)));
                    let wanted = (whole(x) * i128::from(w)).rem_euclid(p.into());
                    assert_eq!(whole(found), wanted, "{x} {w}");
                }
            }
        }
    }
}
