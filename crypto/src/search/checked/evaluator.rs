//! Implements one server's two shares of a part's circuit.
//!
//! For a product, a server multiplies the sums of its shares. It sends the result to one peer, under
//! a mask that the other peer knows. The three results contain each cross term once and each
//! share's own product twice, so every holder subtracts that once.
//!
//! The first exchange carries D, if the rule needs it, and each later one a layer of gates.

use zeroize::Zeroizing;

use super::super::gates::{Circuit, Gate, Wire};
use super::super::inputs::NodeWords;
use super::super::lanes::{Wiped, Wires, combine, draw, plane_bytes, take, xor_into};
use super::super::secrets::StreamUse;
use super::super::{MalformedStep, NoiseLots, RunSecret, SearchRule, SearchShape};
use super::product::{self, Factors, Longs};
use super::tapes::Tapes;
use super::transcript::{read_all, write_all};
use super::{Server, Share};
use crate::fe::keystream::Keystream;

/// What a server puts into a part, by slot.
pub struct PartInputs {
    /// The shares of the nodes' words.
    pub words: [Zeroizing<Vec<u64>>; 2],
    pub lots: [NoiseLots; 2],
    /// The nodes' encoded hints. The dealer has none.
    pub hints: Vec<u8>,
}

/// One server in one part of a search.
///
/// # Security
/// The masks follow from the secrets and the part. The aggregator and the searcher must evaluate a
/// part only once, because two messages under one mask reveal shares.
pub struct CheckedEvaluator {
    pub(super) server: Server,
    pub(super) secrets: [RunSecret; 2],
    pub(super) part: u32,
    shape: SearchShape,
    inputs: PartInputs,
    own_masks: Keystream,
    /// The masks of the peer in each slot, if that peer's messages go to the third server.
    peer_masks: [Keystream; 2],
    wires: Wires,
    /// The layer that is exchanged next. Layer 0 has only inputs, and stands for D.
    layer: usize,
    /// This server's masks of D, until the exchange is complete.
    masks: Longs,
    pub(super) factors: [Factors; 2],
    /// What each peer has contributed to D, less the common share's own product.
    pub(super) claims: [Longs; 2],
    pub(super) tapes: Tapes,
}

impl Circuit {
    fn list_products(&self, layer: usize) -> impl Iterator<Item = (Wire, &[(Wire, Wire)])> {
        self.layers[layer].sent.iter().filter_map(|wire| match &self.gates[*wire] {
            Gate::Dot(terms) => Some((*wire, terms.as_slice())),
            _ => None,
        })
    }

    fn count_product_bytes(&self, layer: usize) -> usize {
        self.list_products(layer).map(|(wire, _)| self.bytes(wire)).sum()
    }
}

impl CheckedEvaluator {
    /// Begins a `part` with so many nodes, which may be none.
    ///
    /// # Errors
    /// [`MalformedStep`] if an input has the wrong length.
    pub fn new(
        (server, secrets): (Server, &[RunSecret; 2]),
        (shape, part): (&SearchShape, u32),
        inputs: PartInputs,
    ) -> Result<Self, MalformedStep> {
        let words = shape.nodes * shape.rule.count_node_words(shape.candidates);
        let hints = if server == Server::Dealer { 0 } else { shape.count_hint_bytes() };
        let lots = if shape.rule.has_lots() { shape.nodes } else { 0 };
        if inputs.words.iter().any(|own| own.len() != words)
            || inputs.lots.iter().any(|own| own.count_nodes() != lots)
            || inputs.lots.iter().any(|own| own.sums.len() != shape.count_noisy_words())
            || inputs.hints.len() != hints
        {
            return Err(MalformedStep);
        }
        let circuit =
            if shape.nodes == 0 { Circuit::new().into() } else { shape.find_checked_circuit() };
        let gates = (0..circuit.layers.len()).flat_map(|layer| circuit.list_products(layer));
        let gates = gates.map(|(wire, terms)| (terms.len(), circuit.bytes(wire)));
        let masks = |slot: usize, of| secrets[slot].stream(StreamUse::Masks, of, part);
        let mut own = Self {
            server,
            secrets: secrets.each_ref().map(RunSecret::duplicate),
            part,
            shape: *shape,
            inputs,
            own_masks: masks(1 - server.message_slot(), server),
            peer_masks: [0, 1].map(|slot| masks(slot, server.peers()[slot])),
            tapes: Tapes::new(gates),
            wires: Wires::new(circuit, 2, server != Server::Dealer),
            layer: 0,
            masks: Longs::default(),
            factors: Default::default(),
            claims: Default::default(),
        };
        match shape.rule {
            _ if shape.nodes == 0 => {}
            SearchRule::Gain(rule) => {
                own.factors = [0, 1].map(|slot| {
                    let widen = |pair: [u64; 2]| pair.map(u128::from);
                    let words = own.read_words(slot);
                    let of_node = |node| {
                        let [g, t] = words.find_node_factors(&rule, node);
                        widen([t, g.wrapping_neg()])
                    };
                    let of_lane = |lane| widen(words.find_lane_factors(&rule, lane));
                    let lanes = (0..shape.nodes * shape.candidates).map(of_lane);
                    Factors {
                        nodes: Zeroizing::new((0..shape.nodes).flat_map(of_node).collect()),
                        lanes: Zeroizing::new(Vec::from_iter(lanes).into_flattened()),
                    }
                });
            }
            SearchRule::Private(_) => own.put_inputs(&Default::default()),
        }
        Ok(own)
    }

    fn read_words(&self, slot: usize) -> NodeWords<'_> {
        let is_lead = self.server.shares()[slot] == Share::AggregatorAndSearcher;
        let hints = if is_lead { self.inputs.hints.as_slice() } else { &[] };
        let (words, noise) = (&self.inputs.words[slot], &self.inputs.lots[slot].sums);
        NodeWords { shape: self.shape, words, noise, is_lead, hints }
    }

    /// Returns the length of a server's messages in the layers of gates that are left.
    #[must_use]
    pub fn count_bytes_left(&self) -> usize {
        let circuit = &self.wires.circuit;
        (self.layer.max(1)..circuit.layers.len()).map(|at| circuit.count_product_bytes(at)).sum()
    }

    /// Returns the length of every server's message in the next exchange, or `None` after the last.
    #[must_use]
    pub fn count_next_bytes(&self) -> Option<usize> {
        (self.layer < self.wires.circuit.layers.len()).then(|| match self.layer {
            0 => 16 * self.shape.nodes * self.shape.candidates,
            layer => self.wires.circuit.count_product_bytes(layer),
        })
    }

    /// Appends this server's message of the next exchange. [`Self::take`] must follow.
    pub fn send(&mut self, message: &mut Vec<u8>) {
        let Some(len) = self.count_next_bytes() else { return };
        let masks = draw(&mut self.own_masks, len);
        if self.layer > 0 {
            return send_layer(self, &masks, message);
        }
        self.masks = Zeroizing::new(read_all(masks.as_chunks().0));
        let products = self.factors[0].add(&self.factors[1]).multiply();
        message.extend(write_all(&product::subtract(&products, &self.masks)).as_flattened());
    }

    /// Completes an exchange with this server's own message, and with those that it has received
    /// from its peers, by slot. Each has [the length](Self::count_next_bytes) of the exchange.
    pub fn take(&mut self, own: &[u8], received: [Option<&[u8]>; 2]) {
        let drawn = [0, 1].map(|slot| {
            draw(&mut self.peer_masks[slot], if received[slot].is_some() { 0 } else { own.len() })
        });
        let theirs = [0, 1].map(|slot| received[slot].unwrap_or(&drawn[slot]));
        if self.layer > 0 {
            return take_layer(self, own, theirs);
        }
        let read = |bytes: &[u8]| Zeroizing::new(read_all(bytes.as_chunks().0));
        self.claims = [0, 1]
            .map(|slot| product::subtract(&read(theirs[slot]), &self.factors[slot].multiply()));
        let mut ours = [read(own), core::mem::take(&mut self.masks)];
        ours.rotate_left(self.server.message_slot());
        self.put_inputs(&[0, 1].map(|slot| product::add(&ours[slot], &self.claims[slot])));
    }

    /// Evaluates layer 0, given the shares of D.
    fn put_inputs(&mut self, products: &[Longs; 2]) {
        #[expect(clippy::cast_possible_truncation, reason = "the circuit uses the low half")]
        let planes = [0, 1].map(|slot| {
            self.read_words(slot).slice(|lane| products[slot][lane] as u64, &self.inputs.lots[slot])
        });
        for place in 0..self.wires.circuit.layers[0].sent.len() {
            let wire = self.wires.circuit.layers[0].sent[place];
            let (mut value, bytes) =
                (self.wires.allocate(wire), plane_bytes(self.wires.circuit.lanes[wire]));
            value.fill(0);
            if let Gate::Input { holder, number, bit } = self.wires.circuit.gates[wire]
                && let Some(slot) =
                    self.server.shares().iter().position(|own| *own as usize == holder)
            {
                let plane = &planes[slot][number][bit * bytes..][..bytes];
                value[slot * bytes..][..bytes].copy_from_slice(plane);
            }
            self.wires.set(wire, value);
        }
        self.wires.evaluate_free(0);
        self.layer = 1;
    }

    /// Returns this server's shares of each node's word, by slot, after the last exchange.
    #[must_use]
    pub fn read_outputs(&self) -> [Vec<u64>; 2] {
        [0, 1].map(|slot| self.wires.read_outputs(self.shape.nodes, slot..slot + 1))
    }
}

#[pulp::with_simd(send_layer = pulp::Arch::new())]
#[inline(always)]
fn send_layer_with_simd<'a, S: pulp::Simd>(
    _: S,
    own: &'a mut CheckedEvaluator,
    masks: &'a [u8],
    message: &'a mut Vec<u8>,
) {
    let (wires, mut masks) = (&mut own.wires, masks);
    let mut spare = Wiped::zeros(plane_bytes(own.shape.nodes * own.shape.candidates.max(3)));
    message.reserve(masks.len());
    for place in 0..wires.circuit.layers[own.layer].sent.len() {
        let wire = wires.circuit.layers[own.layer].sent[place];
        let (mut planes, len) = (wires.allocate(wire), wires.circuit.bytes(wire));
        let Gate::Dot(terms) = &wires.circuit.gates[wire] else { continue };
        let bytes = planes.len() / 2;
        let (square, mask) = (&mut spare[..bytes], take(&mut masks, len));
        square.fill(0);
        planes.fill(0);
        let (u, v) = planes.split_at_mut(bytes);
        for (x, y) in terms {
            let (x, y) = (wires.get(*x).split_at(bytes), wires.get(*y).split_at(bytes));
            combine(u, [x.0, y.0], |sum, [x, y]| sum ^ (x & y));
            combine(v, [x.1, y.1], |sum, [x, y]| sum ^ (x & y));
            combine(square, [x.0, x.1, y.0, y.1], |sum, [a, b, c, d]| sum ^ ((a ^ b) & (c ^ d)));
        }
        xor_into(square, mask);
        message.extend_from_slice(&square[..len]);
        xor_into(if own.server.message_slot() == 0 { v } else { u }, mask);
        let operands = terms.iter().flat_map(|(x, y)| [*x, *y]);
        let operands = operands.map(|operand| wires.get(operand).split_at(bytes).into());
        own.tapes.push_operands((terms.len(), len), operands);
        wires.set(wire, planes);
    }
}

#[pulp::with_simd(take_layer = pulp::Arch::new())]
#[inline(always)]
fn take_layer_with_simd<'a, S: pulp::Simd>(
    _: S,
    own: &'a mut CheckedEvaluator,
    message: &'a [u8],
    theirs: [&'a [u8]; 2],
) {
    let (wires, mut start) = (&mut own.wires, 0);
    for place in 0..wires.circuit.layers[own.layer].sent.len() {
        let wire = wires.circuit.layers[own.layer].sent[place];
        let end = start + wires.circuit.bytes(wire);
        let theirs = [&theirs[0][start..end], &theirs[1][start..end]];
        if let Gate::Dot(terms) = &wires.circuit.gates[wire] {
            own.tapes.push_results(terms.len(), theirs);
        }
        let planes = wires.get_mut(wire);
        let planes: [_; 2] = planes.split_at_mut(planes.len() / 2).into();
        xor_into(planes[own.server.message_slot()], &message[start..end]);
        xor_into(planes[0], theirs[0]);
        xor_into(planes[1], theirs[1]);
        start = end;
    }
    wires.evaluate_free(own.layer);
    own.layer += 1;
}
