//! Who holds shares of whose secrets, and so who has masks in common.
//!
//! Up to [`COMPLETE`] parties deal to everyone. More of them deal to k others each, whom every party draws itself, so that nobody
//! else chooses its neighbours (Bell et al., CCS 2020, section 4). Two parties have a mask in common where either drew the other.

use crate::threshold::elgamal::proof::ScalarStream;

/// Most parties that deal to everyone.
pub(super) const COMPLETE: u32 = 128;

/// How a party shares out its two secrets. It keeps a share of each itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SecretSharing {
    /// k, the others that it draws to deal to; `None` where it deals to everyone.
    pub(super) drawn: Option<u32>,
    /// t, the shares that recover a secret.
    pub(super) threshold: u32,
}

impl SecretSharing {
    /// The sharing among n parties, of whom T answer.
    ///
    /// It tolerates the colluders that a complete graph does, c = 2 T - n - 1. k is the least number, and t the greatest for it,
    /// with which
    /// 1. any T answers recover all secrets, if silence does not depend on the graph: each party has fewer than t holders among
    ///    those who answer with a chance of at most 2^-40 / n;
    /// 2. behind each opened b stand its owner and h >= 1 other honest members of the set: colluders hold t - h or more of its
    ///    shares with a chance of at most 2^-41 / n;
    /// 3. no frozen set falls apart into smaller sums: see [`is_connected`].
    ///
    /// Where no k does, everyone is drawn. The arithmetic is that of IEEE 754 without functions of a library, so that all
    /// machines come to the same numbers. `scripts/graph.py` repeats the estimate in whole numbers.
    pub(super) fn of(parties: u32, openers: u32) -> Self {
        if parties <= COMPLETE {
            return Self { drawn: None, threshold: openers };
        }
        let others = parties.saturating_sub(1);
        let colluders = openers.saturating_mul(2).saturating_sub(parties).saturating_sub(1);
        let honest = openers.saturating_sub(colluders);
        let rare = 1.0 / (f64::from(parties) * (1u64 << 40) as f64);
        let sharing = |drawn: u32| {
            let threshold = first_within(chances(others, openers, drawn).iter(), rare);
            let held = chances(others, colluders, drawn);
            let held = drawn.saturating_sub(first_within(held.iter().rev(), rare / 2.0));
            let behind = threshold.saturating_sub(1).saturating_sub(held);
            (behind > 0 && is_connected(parties, honest, drawn, behind))
                .then_some(Self { drawn: Some(drawn), threshold })
        };
        let everyone = Self { drawn: Some(others), threshold: openers };
        (1..others).find_map(sharing).unwrap_or(everyone)
    }

    /// The numbers of those that party `number` deals to, sorted; none where it deals to everyone.
    pub(super) fn draw(&self, parties: u32, number: u32, draw: &mut ScalarStream) -> Vec<u32> {
        let mut others: Vec<u32> = (1..=parties).filter(|other| *other != number).collect();
        let drawn = (self.drawn.unwrap_or(0) as usize).min(others.len());
        // The first steps of a shuffle. Remainders of 128 bits are even but for 2^-118.
        for at in 0..drawn {
            let left = others.len().saturating_sub(at) as u128;
            let offset = usize::try_from(draw.word() % left).unwrap_or(0);
            others.swap(at, at.saturating_add(offset));
        }
        others.truncate(drawn);
        others.sort_unstable();
        others
    }
}

/// The chances that among `drawn` of `all`, `marked` of whom are marked, there are 0, 1, and up to `drawn` marked ones: the
/// hypergeometric distribution.
fn chances(all: u32, marked: u32, drawn: u32) -> Vec<f64> {
    let marked = marked.min(all);
    let [n, m, k] = [all, marked, drawn].map(f64::from);
    let least = marked.saturating_add(drawn).saturating_sub(all);
    let most = marked.min(drawn);
    // From the middle to both sides, so that the likely ones do not vanish.
    let middle = u64::from(drawn) * u64::from(marked) / u64::from(all.max(1));
    let middle = u32::try_from(middle).unwrap_or(most).clamp(least, most);
    // The chance of i + 1 to that of i.
    let ratio = |i: u32| {
        let i = f64::from(i);
        (m - i) * (k - i) / ((i + 1.0) * (n - m - k + i + 1.0))
    };
    let up = (middle..most).scan(1.0, |chance, i| {
        *chance *= ratio(i);
        Some(*chance)
    });
    let down = (least..middle).rev().scan(1.0, |chance, i| {
        *chance /= ratio(i);
        Some(*chance)
    });
    let mut chances: Vec<f64> = down.collect();
    chances.resize(middle as usize, 0.0);
    chances.reverse();
    chances.push(1.0);
    chances.extend(up);
    chances.resize(drawn as usize + 1, 0.0);
    let sum: f64 = chances.iter().sum();
    chances.iter_mut().for_each(|chance| *chance /= sum);
    chances
}

/// How many of these chances, from the first on, are together no more than `most`.
fn first_within<'a>(chances: impl Iterator<Item = &'a f64>, most: f64) -> u32 {
    let sums = chances.scan(0.0, |sum, chance| {
        *sum += chance;
        Some(*sum)
    });
    u32::try_from(sums.take_while(|sum| *sum <= most).count()).unwrap_or(u32::MAX)
}

/// Whether the honest members of every frozen set are connected, but for a chance of 2^-40, also where the set was chosen after
/// the graph. There are at least m = `honest`, and each has h = `behind` others among them that it drew.
///
/// If they fell apart, some s of them would have no edge to r = m - s others, where h < s <= m / 2, or s = m / 2 < h. None of the
/// s drew any of the r with a chance below e^(-k s r / n), and the other way round as well. Both can be chosen in fewer than
/// n^s 2^n ways. So a given s happens with a chance below 2^-50 if 2 k s r log2(e) / n >= n + s log2(n) + 50, and there are fewer
/// than 2^10 of them. The left side less the right one is concave in s: it is enough to look at both ends.
fn is_connected(parties: u32, honest: u32, drawn: u32, behind: u32) -> bool {
    let [n, m, k] = [parties, honest, drawn].map(u64::from);
    let log = u64::from(parties.checked_ilog2().unwrap_or(0)) + 1;
    // log2(e) > 1.44
    let is_rare = |s: u64| 288 * k * s * (m - s) >= 100 * n * (n + s * log + 50);
    let half = m / 2;
    is_rare(half) && is_rare(half.min(u64::from(behind) + 1))
}
