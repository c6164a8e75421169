//! Implements the [rule](super::rule) as a circuit.
//!
//! Candidate `c` of node `n` has lane `c nodes + n`, so each member of a tournament's group is a run of lanes.

use super::gates::{Bits, Circuit, ONE, Wire, ZERO, constant};
use super::noise::{TERMS, VALUES};
use super::rule::{CURVATURE_BITS, DROPPED_BITS, OCTAVE, SplitRule, Stage, fraction, lg, stages};

/// The numbers that each share puts in. Only the first share has the last two.
/// The lots of the noise follow them, one number for each term.
///
/// # Security
/// Only [`Self::ExactGradient`] and [`Self::LeftGradient`] lack the rule's noise on the sums. They
/// must reach no output without the lots, and no comparison at all.
#[derive(Clone, Copy)]
pub(super) enum Number {
    Gradient,
    /// H + l2.
    Curvature,
    /// T.
    Total,
    /// D.
    Apart,
    /// a.
    LeftCurvature,
    /// b.
    RightCurvature,
    ExactGradient,
    LeftGradient,
    /// The rows of both sides, with their offset.
    Rows,
    /// The largest discount less the candidate's, in [`BONUS_BITS`]. Two more bits forbid a negative D, and any other D.
    Hints,
    /// Whether the node is a root, whether its value is known, and the shift of gamma in [`SHIFT_BITS`].
    NodeHints,
}

impl Number {
    pub(super) const ALL: [Self; 11] = [
        Self::Gradient,
        Self::Curvature,
        Self::Total,
        Self::Apart,
        Self::LeftCurvature,
        Self::RightCurvature,
        Self::ExactGradient,
        Self::LeftGradient,
        Self::Rows,
        Self::Hints,
        Self::NodeHints,
    ];
}

pub(super) const BONUS_BITS: usize = 10;
const SHIFT_BITS: usize = 12;
/// Bits of a sum of gradients, with its sign.
const GRADIENT_BITS: usize = 32;
/// Bits of a discounted score, which has an offset of twice [`COMPLEMENT`].
const KEY_BITS: usize = 14;
/// The complement of the logarithm of a curvature is this less the logarithm.
const COMPLEMENT: i64 = 2047;
/// How wide adders trade gates against layers.
pub(super) const SPARSITY: u32 = 1;

/// What competes in a tournament. The key comes first, with the validity as its highest bit.
type Entry = Vec<Bits>;

impl Circuit {
    fn shares(&mut self, number: Number, bits: usize, lanes: usize) -> [Bits; 2] {
        let shares = self.inputs(number as usize, bits, lanes);
        self.keep_two(&shares, bits)
    }

    fn shared(&mut self, number: Number, bits: usize, lanes: usize) -> Bits {
        let [first, second] = self.shares(number, bits, lanes);
        self.add(&first, &second, SPARSITY)
    }

    /// Returns the [noise](super::noise) of each value of so many nodes, which is 0 if a term has no bits.
    fn draw_noise(&mut self, bits: usize, nodes: usize) -> [Bits; VALUES] {
        let width = bits + TERMS.next_power_of_two().ilog2() as usize;
        // A complement is this much larger than the negated number.
        let excess = ((1 << bits) - 1) * (TERMS / 2).cast_signed() as i64;
        let mut sum = [constant(-excess, width), Vec::new()];
        for term in 0..TERMS {
            let lots = self.inputs(Number::ALL.len() + term, bits, VALUES * nodes);
            let flip = if term % 2 == 0 { ZERO } else { ONE };
            let of_bit = |bit: usize| self.xor_all(lots.iter().map(|own| own[bit]).chain([flip]));
            let lot: Bits = (0..bits).map(of_bit).collect();
            sum = self.compress([&sum[0], &sum[1], &lot], width);
        }
        let sum = self.add(&sum[0], &sum[1], 0);
        core::array::from_fn(|value| {
            let mut noise = self.slice(&sum, value * nodes, nodes);
            noise.resize(GRADIENT_BITS, noise[width - 1]);
            noise
        })
    }

    /// Returns the complement of a curvature's logarithm.
    fn complement(&mut self, curvature: &[Wire]) -> Bits {
        let log = self.lg(curvature, SPARSITY).0;
        self.not(&log)
    }

    fn add_to_curvature(&mut self, curvature: &[Wire], public: i64) -> Bits {
        self.add(curvature, &constant(public, CURVATURE_BITS), SPARSITY)
    }

    fn magnitude(&mut self, signed: &[Wire]) -> Bits {
        let (bits, sign) = signed.split_at(signed.len() - 1);
        bits.iter().map(|bit| self.xor(*bit, sign[0])).collect()
    }

    /// Returns the products of all subsets of three wires.
    fn monomials(&mut self, wires: &[Wire]) -> Bits {
        let product = |subset: usize| {
            let chosen: Bits =
                (0..3).filter(|at| subset >> at & 1 == 1).map(|at| wires[at]).collect();
            self.all(&chosen)
        };
        (0..8).map(product).collect()
    }

    /// Returns the six bits below the leading one, with half the terms of a single shift. It shifts
    /// by whole bytes first, which sparse prefixes allow a layer before the `leads` are known.
    fn shift_twice(&mut self, number: &[Wire], is_below: &[Wire], leads: &[Wire]) -> Bits {
        let tops = || (0..number.len()).rev().step_by(8);
        let below = |by: usize| tops().filter_map(move |top| top.checked_sub(by));
        // The number 0 may select the lowest byte too.
        let is_lower = |top: usize| if top < 8 { ZERO } else { is_below[top - 7] };
        let has_lead = |top: usize| self.xor(is_lower(top), is_below[top + 1]);
        let bytes: Bits = tops().map(has_lead).collect();
        let select = |by| self.dot(bytes.iter().zip(below(by)).map(|(own, at)| (*own, number[at])));
        let window: Bits = (1..8 + 6).map(select).collect();
        let places: Bits = (0..8).map(|by| self.xor_all(below(by).map(|at| leads[at]))).collect();
        let shifted = |bits: &[Wire]| self.dot(places.iter().copied().zip(bits.iter().copied()));
        window.windows(8).rev().map(shifted).collect()
    }

    /// Returns the logarithm of an unsigned number, and whether the number is 0.
    fn lg(&mut self, number: &[Wire], sparsity: u32) -> (Bits, Wire) {
        let bits = number.len();
        let zeros: Bits = self.not(number).into_iter().rev().collect();
        let mut is_below: Bits = self.all_so_far(&zeros, sparsity).into_iter().rev().collect();
        is_below.push(ONE);
        let leads: Bits = (0..bits).map(|at| self.xor(is_below[at], is_below[at + 1])).collect();
        let mantissa = if sparsity > 0 {
            self.shift_twice(number, &is_below, &leads)
        } else {
            let shifted = |by: usize| self.dot((by..bits).map(|at| (leads[at], number[at - by])));
            (1..=6).rev().map(shifted).collect()
        };
        let (low, high) = (self.monomials(&mantissa[..3]), self.monomials(&mantissa[3..]));
        // The Moebius transform turns the table into the coefficients of polynomials.
        let mut table: Vec<i64> = (0..64).map(fraction).collect();
        for bit in (0..6).map(|bit| 1 << bit) {
            (0..64)
                .filter(|term| term & bit != 0)
                .for_each(|term| table[term] ^= table[term ^ bit]);
        }
        let mut log = Vec::new();
        for bit in 0..6 {
            let factor = |row: &[i64]| {
                self.xor_all(
                    row.iter()
                        .zip(&low)
                        .filter(|(of, _)| *of >> bit & 1 == 1)
                        .map(|(_, wire)| *wire),
                )
            };
            let factors: Bits = table.chunks(8).map(factor).collect();
            log.push(self.dot(high.iter().copied().zip(factors)));
        }
        for bit in 0..bits.next_power_of_two().ilog2() {
            log.push(self.xor_all((0..bits).filter(|at| at >> bit & 1 == 1).map(|at| leads[at])));
        }
        (log, is_below[0])
    }

    /// Returns the sign of a number, whether its magnitude is 0, and then the logarithm of that.
    fn signed_lg(&mut self, signed: &[Wire]) -> Bits {
        let size = self.magnitude(signed);
        let (log, is_zero) = self.lg(&size, 0);
        [&[signed[signed.len() - 1], is_zero], &*log].concat()
    }

    /// Returns the code of a value, or zeros unless `is_shown`. `gradient` is a [`Self::signed_lg`], whose sign `flip` inverts.
    fn value(
        &mut self,
        rule: &SplitRule,
        (gradient, flip): (&[Wire], Wire),
        complement: &[Wire],
        is_shown: Wire,
    ) -> Bits {
        let (sign, is_zero, log) = (self.xor(gradient[0], flip), gradient[1], &gradient[2..]);
        // Bit 12 is set from the least value on.
        let offset = constant((1 << 12) - COMPLEMENT + OCTAVE * rule.value_octaves, 13);
        let steps = self.add_three([log, complement, &offset], 13);
        let (size, above) = steps[DROPPED_BITS as usize..12].split_at(rule.value_bits as usize);
        let (zeros, has_gradient) = (self.not(above), self.xor(is_zero, ONE));
        let (fits, counts) = (self.all(&zeros), self.all(&[steps[12], has_gradient, is_shown]));
        let overflows = self.xor(fits, ONE);
        let code: Bits = size.iter().map(|bit| self.or(*bit, overflows)).chain([sign]).collect();
        code.into_iter().map(|bit| self.and(bit, counts)).collect()
    }

    /// Returns the first best member of each group, followed by its place in the group.
    pub(super) fn compete(&mut self, entry: &Entry, stage: Stage, nodes: usize) -> Entry {
        let lanes = stage.stride * nodes;
        let member = |place: usize| -> Entry {
            entry.iter().map(|number| self.slice(number, place * lanes, lanes)).collect()
        };
        let members: Vec<Entry> = (0..stage.members).map(member).collect();
        let mut beats = vec![Vec::new(); members.len()];
        for later in 0..members.len() {
            for earlier in 0..later {
                let is_better = self.is_greater(&members[later][0], &members[earlier][0]);
                beats[later].push(is_better);
                beats[earlier].push(self.xor(is_better, ONE));
            }
        }
        let wins: Bits = beats.iter().map(|beats| self.all(beats)).collect();
        let choose = |(field, number): (usize, &Bits)| -> Bits {
            let bit = |bit| {
                self.dot(wins.iter().zip(&members).map(|(wins, own)| (*wins, own[field][bit])))
            };
            (0..number.len()).map(bit).collect()
        };
        let mut winner: Entry = entry.iter().enumerate().map(choose).collect();
        let places = || wins.iter().enumerate();
        let digit = |bit| {
            self.xor_all(places().filter(|(at, _)| at >> bit & 1 == 1).map(|(_, wins)| *wins))
        };
        winner.push((0..stage.digit_bits()).map(digit).collect());
        winner
    }
}

/// Returns the circuit that searches so many nodes with so many candidates each.
pub(super) fn build(rule: &SplitRule, mut c: Circuit, nodes: usize, candidates: usize) -> Circuit {
    let lanes = nodes * candidates;
    let doubled = |log: &[Wire]| [&[ZERO], log].concat();
    let complement_of = |c: &mut Circuit, number, lanes| {
        let curvature = c.shared(number, CURVATURE_BITS, lanes);
        (c.complement(&curvature), curvature)
    };

    // Step 3 of the rule: the two bars of each node, with the offset of the scores.
    let gradient = c.shared(Number::Gradient, GRADIENT_BITS, nodes);
    let log_gradient = c.signed_lg(&gradient);
    let (mut curvature, own_sum) = complement_of(&mut c, Number::Curvature, nodes);
    let offset = constant(lg(rule.choice_l2()) + COMPLEMENT, KEY_BITS);
    let penalty = c.add_three([&doubled(&log_gradient[2..]), &curvature, &offset], KEY_BITS);
    let (total, total_sum) = complement_of(&mut c, Number::Total, nodes);
    let (total, offset) = (c.not(&total), constant(rule.log_gamma + 2 * COMPLEMENT, KEY_BITS));
    let of_node = c.input((0, Number::NodeHints as usize), 2 + SHIFT_BITS, nodes);
    let gamma = c.add_three([&total, &offset, &of_node[2..]], KEY_BITS);

    // Step 2: the score of each candidate.
    let apart = c.shared(Number::Apart, 64, lanes);
    let (falls, apart) = (apart[63], c.magnitude(&apart));
    let apart = c.lg(&apart, SPARSITY).0;
    let (left, left_sum) = complement_of(&mut c, Number::LeftCurvature, lanes);
    let right = complement_of(&mut c, Number::RightCurvature, lanes).0;
    let score = c.compress([&doubled(&apart), &left, &right], KEY_BITS);

    // Step 3: the tests of each candidate.
    let mut tests = Vec::new();
    if rule.sum_noise.is_none() {
        let row_bits = rule.row_bits as usize;
        let rows = c.shared(Number::Rows, 2 * row_bits, lanes);
        tests.extend([rows[row_bits - 1], rows[2 * row_bits - 1]]);
    }
    let too_light = constant(COMPLEMENT + 1 - lg(rule.least_weight + rule.choice_l2()), left.len());
    tests.extend([&left, &right].map(|complement| c.is_greater(&too_light, complement)));
    let mut is_allowed = c.all(&tests);
    let gains = [penalty, gamma].map(|bar| {
        let bar = c.not(&bar);
        let bar = c.repeat(&bar, lanes);
        c.add_three([&score[0], &score[1], &bar], KEY_BITS + 1)[KEY_BITS]
    });
    let gains = c.all(&gains);
    let hints = c.input((0, Number::Hints as usize), BONUS_BITS + 2, lanes);
    let (bonus, forbids) = hints.split_at(BONUS_BITS);
    if rule.has_directions {
        let rises = c.xor(falls, ONE);
        let is_forbidden = c.dot([(falls, forbids[0]), (rises, forbids[1])]);
        let has_direction = c.xor(is_forbidden, ONE);
        is_allowed = c.and(is_allowed, has_direction);
    }

    // Step 4: the tournament. The gradients are added during its last stage but one, and get their logarithms during the last.
    // Earlier, that would take gates for more candidates; later, it would take more layers.
    let mut key = c.add_three([&score[0], &score[1], bonus], KEY_BITS);
    key.push(c.and(is_allowed, gains));
    let [first, second] = c.shares(Number::LeftGradient, GRADIENT_BITS, lanes);
    let mut stages: Vec<Stage> = stages(candidates).collect();
    let (last, last_but_one) = (stages.pop(), stages.pop());
    let play = |c: &mut Circuit, entry: Entry, stages: &[Stage]| {
        stages.iter().fold(entry, |entry, stage| c.compete(&entry, *stage, nodes))
    };
    // With another l2 in the choice, the values need other logarithms, so the entries carry a itself.
    let sides = if rule.sum_noise.is_some() { [left_sum, Vec::new()] } else { [left, right] };
    let mut entry = play(&mut c, [[key, first, second].as_slice(), &sides].concat(), &stages);
    let mut gradient = gradient;
    if let Some(noise) = rule.sum_noise {
        gradient = c.shared(Number::ExactGradient, GRADIENT_BITS, nodes);
        let own_sum = c.add_to_curvature(&own_sum, -noise.extra_l2);
        curvature = c.complement(&own_sum);
        let rest = c.add_to_curvature(&total_sum, 1 - noise.extra_l2);
        let (rest, negated) = (c.repeat(&rest, c.lanes[entry[3][0]]), c.not(&entry[3]));
        entry[4] = c.add(&rest, &negated, SPARSITY);
        entry[3] = c.add_to_curvature(&entry[3], -noise.extra_l2);
    }
    // No key depends on this noise, and only the winner's values are opened. So the candidates of a node can share it.
    let [own_noise, left_noise, right_noise] = c.draw_noise(rule.noise_bits as usize, nodes);
    let negated = c.add(&gradient, &right_noise, SPARSITY);
    let negated = c.not(&negated);
    let negated = c.repeat(&negated, c.lanes[entry[1][0]]);
    // The complement of G - GL, which has the same magnitude and the other sign.
    let right = c.compress([&negated, &entry[1], &entry[2]], GRADIENT_BITS);
    let noise = c.repeat(&left_noise, c.lanes[entry[1][0]]);
    [entry[1], entry[2]] = c.compress([&entry[1], &entry[2], &noise], GRADIENT_BITS);
    entry[1] = c.add(&entry[1], &entry[2], SPARSITY);
    entry[2] = c.add(&right[0], &right[1], SPARSITY);
    let mut entry = play(&mut c, entry, last_but_one.as_slice());
    for side in &mut entry[1..3] {
        *side = c.signed_lg(side);
    }
    if rule.sum_noise.is_some() {
        entry[3..5].iter_mut().for_each(|side| *side = c.complement(side));
    }
    let winner = play(&mut c, entry, last.as_slice());
    let splits = winner[0][KEY_BITS];

    // Step 5: the values.
    let is_root = of_node[0];
    let blurred = c.add(&gradient, &own_noise, SPARSITY);
    let log_gradient = c.signed_lg(&blurred);
    let is_new = c.xor(of_node[1], ONE);
    let is_shown = c.and(splits, is_new);
    let is_shown = c.or(is_shown, is_root);
    let mut outputs = vec![splits];
    outputs.extend(c.value(rule, (&log_gradient, ZERO), &curvature, is_shown));
    outputs.extend(c.value(rule, (&winner[1], ZERO), &winner[3], splits));
    outputs.extend(c.value(rule, (&winner[2], ONE), &winner[4], splits));
    outputs.extend(winner[5..].concat().into_iter().map(|bit| c.and(bit, splits)));
    c.finish(outputs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_numbers_of_six_bits_add_and_compare_also_as_constants() {
        for sparsity in [0, SPARSITY] {
            for b in 0..64u32 {
                let mut c = Circuit::new();
                let first = c.input((0, 0), 6, 1);
                for second in [c.input((0, 1), 6, 1), constant(b.into(), 6)] {
                    let mut outputs = c.add(&first, &second, sparsity);
                    outputs.extend([c.is_greater(&first, &second), c.is_greater(&second, &first)]);
                    for (a, b) in (0..64).map(|a| (a, u64::from(b))) {
                        let order = 64 * u64::from(a > b) + 128 * u64::from(b > a);
                        assert_eq!(c.evaluate_plain(&[a, b], &outputs), (a + b) % 64 + order);
                    }
                }
            }
        }
    }

    #[test]
    fn every_mantissa_at_every_place_has_the_logarithm_of_the_rule() {
        for sparsity in [0, SPARSITY] {
            for bits in [CURVATURE_BITS, 63] {
                let mut c = Circuit::new();
                let input = c.input((0, 0), bits, 1);
                let log = c.lg(&input, sparsity).0;
                for highest in (64..128i64).flat_map(|own| [own << 56, own << 56 | i64::MAX >> 7]) {
                    for number in (63 - bits..64).map(|by| highest >> by) {
                        let found = c.evaluate_plain(&[number.cast_unsigned()], &log);
                        assert_eq!(found.cast_signed(), lg(number), "{number}");
                    }
                }
            }
        }
    }
}
