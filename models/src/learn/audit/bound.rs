//! The least epsilon that explains how often an attack was right.

/// Beyond it a bound tells nothing more.
const MOST: f64 = 40.0;

/// A lower bound on epsilon that is too high with a chance of `doubt` for each of two tests.
///
/// `found` are members that an attack took for members, and others that it did, of `rows` of either kind. Under (epsilon,
/// delta)-differential privacy an attacker who knows everything else is right about one row with odds of at most e^epsilon, so
/// that right guesses are at most binomial: Steinke, Nasr and Jagielski, "Privacy Auditing with One (1) Training Run" (arXiv
/// 2305.08846). Rows that were not taken for members are guesses, too.
pub(super) fn epsilon(found: (u64, u64), rows: u64, delta: f64, doubt: f64) -> f64 {
    let taken = Guesses { right: found.0, wrong: found.1 };
    let left = Guesses { right: rows.saturating_sub(found.1), wrong: rows.saturating_sub(found.0) };
    // Twice for each of all rows.
    let lost = 4.0 * delta * rows as f64;
    taken.epsilon(0.0, lost, doubt).max(left.epsilon(0.0, lost, doubt))
}

/// The guesses of one test.
pub(super) struct Guesses {
    pub(super) right: u64,
    pub(super) wrong: u64,
}

impl Guesses {
    /// Returns a lower bound on epsilon that is too high with a chance of `doubt`.
    ///
    /// `prior` is the logarithm of the odds that a blind guess is right, to which privacy adds at most epsilon. `lost` is twice
    /// delta for each attacked row.
    pub(super) fn epsilon(&self, prior: f64, lost: f64, doubt: f64) -> f64 {
        let is_explained = |epsilon: f64| self.chance(prior + epsilon, lost) > doubt;
        if is_explained(0.0) {
            return 0.0;
        }
        let (mut low, mut high) = (0.0, MOST);
        for _ in 0..40 {
            let middle = f64::midpoint(low, high);
            if is_explained(middle) { high = middle } else { low = middle }
        }
        low
    }

    /// Chance of so many right guesses or more.
    fn chance(&self, epsilon: f64, lost: f64) -> f64 {
        let (right, all) = (self.right as f64, (self.right + self.wrong) as f64);
        let odds = libm::exp(epsilon);
        let share = odds / (1.0 + odds);
        if right <= all * share {
            return 1.0;
        }
        let log_choose =
            libm::lgamma(all + 1.0) - libm::lgamma(right + 1.0) - libm::lgamma(all - right + 1.0);
        let log_wrong = (all - right) * -libm::log1p(odds);
        let at = libm::exp(log_choose + right * libm::log(share) + log_wrong);
        if at < f64::MIN_POSITIVE {
            // The sums below would vanish. Lost rows must cover at least half of the distance from the mean.
            return 2.0 * lost / (right - all * share);
        }
        // Each further right guess is less likely than the one before.
        let (mut tail, mut term, mut k) = (at, at, right);
        while k < all && term > tail * 1e-12 {
            term *= (all - k) / (k + 1.0) * odds;
            k += 1.0;
            tail += term;
        }
        if lost == 0.0 {
            return tail;
        }
        // The most that lost rows can add, by how many they make right.
        let (mut below, mut term, mut k, mut most) = (0.0, at, right, 0.0f64);
        for guesses in 1..=self.right {
            term *= k / ((all - k + 1.0) * odds);
            k -= 1.0;
            below += term;
            most = most.max(below / guesses as f64);
            if 1.0 / guesses as f64 <= most {
                break;
            }
        }
        tail + lost * most
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sums of the binomial distribution, term by term.
    #[test]
    fn right_guesses_are_as_likely_as_a_binomial_says() {
        for (right, wrong, epsilon) in [(8, 2, 0.0), (19, 3, 0.1137), (60, 10, 1.586)] {
            let guesses = Guesses { right, wrong };
            let (all, odds) = (right + wrong, libm::exp(epsilon));
            let share: f64 = odds / (1.0 + odds);
            let term = |k: u64| {
                let choose: f64 = (0..k).map(|i| (all - i) as f64 / (i + 1) as f64).product();
                choose * share.powf(k as f64) * (1.0 - share).powf((all - k) as f64)
            };
            let exact: f64 = (right..=all).map(term).sum();
            let found = guesses.chance(epsilon, 0.0);
            let is_likely = right as f64 <= all as f64 * share;
            assert!(is_likely || (found / exact - 1.0).abs() < 1e-9, "{found} {exact}");
            let lost = (1..=right).map(|i| (right - i..right).map(term).sum::<f64>() / i as f64);
            let exact = exact + 0.01 * lost.fold(0.0, f64::max);
            assert!(is_likely || (guesses.chance(epsilon, 0.01) / exact - 1.0).abs() < 1e-9);
        }
    }

    #[test]
    fn the_bound_grows_with_the_rows_and_stays_below_the_truth() {
        // Randomised response of epsilon 1 is right for 73 of 100.
        let of = |rows: u64| epsilon((rows * 73 / 100, rows * 27 / 100), rows, 0.0, 0.025);
        let bounds = [of(100), of(1000), of(10_000), of(1_000_000)];
        assert!(bounds.is_sorted_by(|a, b| a < b) && bounds[0] > 0.3, "{bounds:?}");
        assert!(bounds[3] < 1.0 && bounds[3] > 0.98, "{bounds:?}");
        assert_eq!(epsilon((50, 50), 100, 1e-5, 0.025), 0.0);
        assert_eq!(epsilon((0, 0), 0, 1e-5, 0.025), 0.0);
        // A delta that explains everything leaves nothing to find.
        assert_eq!(epsilon((990, 10), 1000, 0.5, 0.025), 0.0);
        assert_eq!(epsilon((99_000, 1000), 100_000, 0.5, 0.025), 0.0);
    }
}
