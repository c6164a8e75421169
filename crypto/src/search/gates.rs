//! Implements bit-sliced Boolean circuits, and adders and comparisons of low depth.
//!
//! A wire carries one bit in each of its lanes. XOR and moving lanes are free. A sum of products costs each evaluator one bit per
//! lane, however many terms it has (ASTRA, section 5.1), and each layer of such gates costs half a round trip.

/// A wire, by the number of its gate.
pub(super) type Wire = usize;
/// A number, from its lowest bit.
pub(super) type Bits = Vec<Wire>;

pub(super) const ZERO: Wire = 0;
pub(super) const ONE: Wire = 1;
/// Most terms of a gate whose products are proved. The proof pads each size of gate to a block.
pub(super) const MOST_PROVED_TERMS: usize = 8;

pub(super) enum Gate {
    Constant,
    /// One bit of a number of one additive share.
    Input {
        holder: usize,
        number: usize,
        bit: usize,
    },
    Xor(Wire, Wire),
    Not(Wire),
    Dot(Vec<(Wire, Wire)>),
    /// The lanes from this one on, followed by zeros.
    Slice(Wire, usize),
    /// All lanes, again and again.
    Repeat(Wire),
}

impl Gate {
    pub(super) fn for_each_source(&self, mut visit: impl FnMut(Wire)) {
        match self {
            Self::Constant | Self::Input { .. } => {}
            Self::Xor(a, b) => [*a, *b].into_iter().for_each(visit),
            Self::Not(a) | Self::Slice(a, _) | Self::Repeat(a) => visit(*a),
            Self::Dot(terms) => {
                terms.iter().for_each(|(a, b)| [*a, *b].into_iter().for_each(&mut visit))
            }
        }
    }
}

/// The gates of one depth, in the order of evaluation.
#[derive(Default)]
pub(super) struct Layer {
    /// Inputs and products, which need a message.
    pub(super) sent: Vec<Wire>,
    pub(super) free: Vec<Wire>,
}

/// The additive shares of an input.
const HOLDERS: usize = 3;

pub(super) struct Circuit {
    pub(super) gates: Vec<Gate>,
    pub(super) lanes: Vec<usize>,
    depths: Vec<usize>,
    pub(super) layers: Vec<Layer>,
    pub(super) outputs: Bits,
    /// For each wire, the last gate that reads it, or [`ZERO`] for an output.
    pub(super) last_readers: Vec<Wire>,
}

pub(super) fn constant(value: i64, bits: usize) -> Bits {
    (0..bits).map(|bit| usize::from(value >> bit & 1 == 1)).collect()
}

fn widen(number: &[Wire], bits: usize) -> Bits {
    number.iter().copied().chain(core::iter::repeat(ZERO)).take(bits).collect()
}

/// Whether a run of positions generates a carry, and whether it propagates one. The first counts only if the second is 0.
type Carry = (Wire, Wire);

impl Circuit {
    pub(super) fn new() -> Self {
        let (gates, lanes, depths) = (vec![Gate::Constant, Gate::Constant], vec![0; 2], vec![0; 2]);
        Self {
            gates,
            lanes,
            depths,
            layers: Vec::new(),
            outputs: Vec::new(),
            last_readers: Vec::new(),
        }
    }

    fn push(&mut self, gate: Gate, lanes: usize) -> Wire {
        let mut depth = 0;
        gate.for_each_source(|source| depth = depth.max(self.depths[source]));
        self.depths.push(depth + usize::from(matches!(gate, Gate::Dot(_))));
        self.gates.push(gate);
        self.lanes.push(lanes);
        self.gates.len() - 1
    }

    /// Sets the outputs, and orders the gates that they depend on.
    pub(super) fn finish(mut self, outputs: Bits) -> Self {
        let mut is_needed = vec![false; self.gates.len()];
        outputs.iter().for_each(|wire| is_needed[*wire] = true);
        for wire in (0..self.gates.len()).rev() {
            if is_needed[wire] {
                self.gates[wire].for_each_source(|source| is_needed[source] = true);
            }
        }
        let depth = outputs.iter().map(|wire| self.depths[*wire]).max().unwrap_or(0);
        self.layers.resize_with(depth + 1, Layer::default);
        for wire in (ONE + 1..self.gates.len()).filter(|wire| is_needed[*wire]) {
            let layer = &mut self.layers[self.depths[wire]];
            match self.gates[wire] {
                Gate::Input { .. } | Gate::Dot(_) => layer.sent.push(wire),
                _ => layer.free.push(wire),
            }
        }
        self.last_readers = vec![ZERO; self.gates.len()];
        for wire in self.layers.iter().flat_map(|own| own.sent.iter().chain(&own.free)) {
            self.gates[*wire].for_each_source(|source| self.last_readers[source] = *wire);
        }
        outputs.iter().for_each(|wire| self.last_readers[*wire] = ZERO);
        Self { outputs, ..self }
    }

    pub(super) fn input(
        &mut self,
        (holder, number): (usize, usize),
        bits: usize,
        lanes: usize,
    ) -> Bits {
        (0..bits).map(|bit| self.push(Gate::Input { holder, number, bit }, lanes)).collect()
    }

    /// Returns a number of each share.
    pub(super) fn inputs(&mut self, number: usize, bits: usize, lanes: usize) -> Vec<Bits> {
        (0..HOLDERS).map(|holder| self.input((holder, number), bits, lanes)).collect()
    }

    /// Returns two numbers whose sum is that of two or three, modulo 2^`bits`.
    pub(super) fn keep_two(&mut self, numbers: &[Bits], bits: usize) -> [Bits; 2] {
        match numbers {
            [a, b, c] => self.compress([a, b, c], bits),
            _ => [0, 1].map(|at| numbers[at].clone()),
        }
    }

    /// Returns the bytes that a wire takes in a message.
    pub(super) fn bytes(&self, wire: Wire) -> usize {
        self.lanes[wire].div_ceil(8)
    }

    pub(super) fn slice(&mut self, number: &[Wire], first: usize, lanes: usize) -> Bits {
        let slice = |wire: &Wire| {
            if *wire <= ONE { *wire } else { self.push(Gate::Slice(*wire, first), lanes) }
        };
        number.iter().map(slice).collect()
    }

    pub(super) fn repeat(&mut self, number: &[Wire], lanes: usize) -> Bits {
        let repeat =
            |wire: &Wire| if *wire <= ONE { *wire } else { self.push(Gate::Repeat(*wire), lanes) };
        number.iter().map(repeat).collect()
    }

    pub(super) fn xor(&mut self, a: Wire, b: Wire) -> Wire {
        match (a.min(b), a.max(b)) {
            (a, b) if a == b => ZERO,
            (ZERO, b) => b,
            (ONE, b) => match self.gates[b] {
                Gate::Not(source) => source,
                _ => self.push(Gate::Not(b), self.lanes[b]),
            },
            (a, b) => self.push(Gate::Xor(a, b), self.lanes[b]),
        }
    }

    pub(super) fn xor_all(&mut self, wires: impl IntoIterator<Item = Wire>) -> Wire {
        wires.into_iter().fold(ZERO, |sum, wire| self.xor(sum, wire))
    }

    pub(super) fn not(&mut self, number: &[Wire]) -> Bits {
        number.iter().map(|wire| self.xor(*wire, ONE)).collect()
    }

    /// Returns the XOR of the products.
    pub(super) fn dot(&mut self, terms: impl IntoIterator<Item = (Wire, Wire)>) -> Wire {
        let (mut products, mut linear) = (Vec::new(), ZERO);
        for (a, b) in terms {
            match a.min(b) {
                ZERO => {}
                ONE => linear = self.xor(linear, a.max(b)),
                _ => products.push((a, b)),
            }
        }
        while products.len() > MOST_PROVED_TERMS {
            let last = self.dot(products.split_off(products.len() - MOST_PROVED_TERMS));
            linear = self.xor(linear, last);
        }
        let Some(&(first, _)) = products.first() else { return linear };
        let sum = self.push(Gate::Dot(products), self.lanes[first]);
        self.xor(sum, linear)
    }

    pub(super) fn and(&mut self, a: Wire, b: Wire) -> Wire {
        self.dot([(a, b)])
    }

    pub(super) fn or(&mut self, a: Wire, b: Wire) -> Wire {
        let both = self.and(a, b);
        self.xor_all([a, b, both])
    }

    pub(super) fn all(&mut self, wires: &[Wire]) -> Wire {
        if wires.len() < 2 {
            return wires.first().copied().unwrap_or(ONE);
        }
        let (low, high) = wires.split_at(wires.len() / 2);
        let (low, high) = (self.all(low), self.all(high));
        self.and(low, high)
    }

    fn join(&mut self, low: Carry, high: Carry) -> Carry {
        let change = self.xor(low.0, high.0);
        let passed = self.and(high.1, change);
        (self.xor(high.0, passed), self.and(high.1, low.1))
    }

    /// Joins every prefix (Ladner and Fischer, JACM 1980). Each step of `sparsity` saves gates and adds a layer.
    fn prefixes(&mut self, runs: &[Carry], sparsity: u32) -> Vec<Carry> {
        if runs.len() < 2 {
            return runs.to_vec();
        }
        if sparsity > 0 {
            let pairs = runs.as_chunks().0.iter();
            let pairs: Vec<_> = pairs.map(|[low, high]| self.join(*low, *high)).collect();
            let pairs = self.prefixes(&pairs, sparsity - 1);
            let prefix = |end: usize| match end {
                0 => runs[0],
                _ if end % 2 == 1 => pairs[end / 2],
                _ => self.join(pairs[end / 2 - 1], runs[end]),
            };
            return (0..runs.len()).map(prefix).collect();
        }
        let (low, high) = runs.split_at(runs.len().next_power_of_two() / 2);
        let (mut all, high) = (self.prefixes(low, 0), self.prefixes(high, 0));
        let last = all[low.len() - 1];
        all.extend(high.into_iter().map(|high| self.join(last, high)));
        all
    }

    /// Returns for each wire whether it and all wires before it are 1.
    pub(super) fn all_so_far(&mut self, wires: &[Wire], sparsity: u32) -> Bits {
        let runs: Vec<_> = wires.iter().map(|wire| (ZERO, *wire)).collect();
        self.prefixes(&runs, sparsity).into_iter().map(|(_, all)| all).collect()
    }

    fn carries(&mut self, a: &[Wire], b: &[Wire]) -> Vec<Carry> {
        let carry = |(at, (a, b)): (usize, (&Wire, &Wire))| {
            // Two bits that do not propagate equal their carry. A constant has the lower wire.
            let generates = if at > 0 { *a.min(b) } else { self.and(*a, *b) };
            (generates, self.xor(*a, *b))
        };
        a.iter().zip(b).enumerate().map(carry).collect()
    }

    /// Adds two numbers of the same width, modulo that width.
    pub(super) fn add(&mut self, a: &[Wire], b: &[Wire], sparsity: u32) -> Bits {
        let runs = self.carries(a, b);
        let below = self.prefixes(&runs[..runs.len() - 1], sparsity);
        let carries = core::iter::once(ZERO).chain(below.into_iter().map(|(carry, _)| carry));
        runs.iter().zip(carries).map(|((_, sum), carry)| self.xor(*sum, carry)).collect()
    }

    /// Returns two numbers with the same sum as three, in one layer.
    pub(super) fn compress(&mut self, numbers: [&[Wire]; 3], bits: usize) -> [Bits; 2] {
        let [a, b, c] = numbers.map(|number| widen(number, bits));
        let (mut sums, mut carries) = (Vec::new(), vec![ZERO]);
        for ((a, b), c) in a.into_iter().zip(b).zip(c) {
            let (ab, ac) = (self.xor(a, b), self.xor(a, c));
            let differs = self.and(ab, ac);
            sums.push(self.xor(ab, c));
            carries.push(self.xor(differs, a));
        }
        carries.truncate(bits);
        [sums, carries]
    }

    pub(super) fn add_three(&mut self, numbers: [&[Wire]; 3], bits: usize) -> Bits {
        let [sums, carries] = self.compress(numbers, bits);
        self.add(&sums, &carries, 0)
    }

    /// Compares two unsigned numbers of the same width.
    pub(super) fn is_greater(&mut self, a: &[Wire], b: &[Wire]) -> Wire {
        let complement = self.not(b);
        let runs = self.carries(a, &complement);
        self.prefixes(&runs, 0)[runs.len() - 1].0
    }
}

#[cfg(test)]
impl Circuit {
    /// Returns the value of the `outputs` in one lane, if input `n` is `numbers[n]`.
    pub(super) fn evaluate_plain(&self, numbers: &[u64], outputs: &[Wire]) -> u64 {
        let mut values = vec![0, 1];
        for gate in &self.gates[2..] {
            values.push(match gate {
                Gate::Input { number, bit, .. } => numbers[*number] >> bit & 1,
                Gate::Xor(a, b) => values[*a] ^ values[*b],
                Gate::Not(a) => values[*a] ^ 1,
                Gate::Dot(terms) => {
                    terms.iter().fold(0, |sum, (a, b)| sum ^ (values[*a] & values[*b]))
                }
                _ => unreachable!("one lane"),
            });
        }
        outputs.iter().rev().fold(0, |word, wire| word << 1 | values[*wire])
    }
}
