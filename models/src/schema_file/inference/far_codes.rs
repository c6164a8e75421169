//! Finds codes among the numbers of a column, such as 9999999999 for "never".
//!
//! Bins are only as fine as a column's range allows, so a range that holds such a code puts all
//! other values into one bin. A range that ends a little beyond them clips the code instead, which
//! keeps the order of the values.

/// Most codes at each end of a column.
const MOST_CODES: usize = 3;
/// Least distance of a repeated code from the other values, in multiples of their span.
const FAR: f64 = 64.0;
/// The same for a code that consists of nines. If most rows have it, the range keeps it, because
/// clipping them all would look like a wrong unit.
const FAR_NINES: f64 = 4.0;

fn is_nines(value: f64) -> bool {
    let digits = value.abs().to_string();
    digits.len() >= 2 && digits.bytes().all(|digit| matches!(digit, b'9' | b'.'))
}

/// Returns whether programs tend to write this value for "none": nines, a round number, or the
/// limit of a type.
fn is_usual_code(value: f64) -> bool {
    let digits = value.abs().to_string();
    let is_limit = |bits: i32| value == 2f64.powi(bits) - 1.0 || value == -(2f64.powi(bits));
    is_nines(value)
        || digits.trim_end_matches('0').len() == 1
        || value.abs() >= 1e18
        || (15..=53).any(is_limit)
}

/// Returns whether some runs of equal values are codes, at a `distance` in spans of the others.
/// Any other value that a tenth of the `rows` share counts as an amount.
fn are_codes(runs: &[&[f64]], distance: f64, rows: usize) -> bool {
    let count: usize = runs.iter().map(|run| run.len()).sum();
    let is_code = |run: &&[f64]| run.len() > 1 && (10 * count < rows || is_usual_code(run[0]));
    runs.is_empty()
        || distance >= FAR && runs.iter().any(is_code)
        || distance >= FAR_NINES && 2 * count <= rows && runs.iter().any(|run| is_nines(run[0]))
}

/// Returns the least and the largest of the sorted `values` that are no codes, if there are codes.
fn find_ordinary(values: &[f64]) -> Option<[f64; 2]> {
    let runs: Vec<&[f64]> = values.chunk_by(|a, b| a == b).collect();
    let counts = || (0..=MOST_CODES).rev();
    let choices = counts().flat_map(|low| counts().map(move |high| (low, high)));
    let mut choices = choices.filter(|(low, high)| low + high > 0 && runs.len() > 2 * (low + high));
    choices.find_map(|(low, high)| {
        let (below, above) = (&runs[..low], &runs[runs.len() - high..]);
        let [least, most] = [runs[low][0], runs[runs.len() - high - 1][0]];
        let measure = |code: Option<&&[f64]>, end: f64| {
            code.map_or(0.0, |run| (run[0] - end).abs() / (most - least))
        };
        let is_apart = are_codes(below, measure(below.last(), least), values.len())
            && are_codes(above, measure(above.first(), most), values.len());
        is_apart.then_some([least, most])
    })
}

/// Sorts the values, and moves their codes next to the others. Returns what to tell the owner.
pub(super) fn pull_in_codes(values: &mut [f64]) -> Option<String> {
    values.sort_by(f64::total_cmp);
    let [least, most] = find_ordinary(values)?;
    let codes = || values.iter().filter(|value| !(least..=most).contains(*value));
    let (example, rows) = (*codes().next_back()?, codes().count());
    let room = (most - least) / 64.0;
    values.iter_mut().for_each(|value| *value = value.clamp(least - room, most + room));
    Some(format!(
        "{rows} rows have a code such as {}, far from all other values. The range leaves \
         it out, so it counts as the range's end; if it is a real amount, widen the range",
        if example.abs() < 1e15 { example.to_string() } else { format!("{example:e}") }
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(others: impl IntoIterator<Item = u32>, codes: &[(f64, usize)]) -> Option<[f64; 2]> {
        let codes = codes.iter().flat_map(|(code, rows)| std::iter::repeat_n(*code, *rows));
        let mut values = Vec::from_iter(others.into_iter().map(f64::from).chain(codes));
        values.sort_by(f64::total_cmp);
        find_ordinary(&values)
    }

    #[test]
    fn codes_are_found_at_both_ends_and_in_any_share() {
        for codes in [
            &[(9_999_999_999.0, 12)][..],
            &[(9_999_999_999.0, 4000)],
            &[(9999.0, 1)],
            &[(123_456_789.0, 20)],
            &[(1e9, 400), (-2_147_483_648.0, 400)],
            &[(-9999.0, 30)],
            &[(2_147_483_647.0, 2), (-2_147_483_648.0, 2)],
            &[(99_997.0, 5), (99_998.0, 5), (99_999.0, 5), (f64::MIN, 3)],
            &[(1e9, 10), (3.4e38, 1)],
        ] {
            assert_eq!(find(0..400, codes), Some([0.0, 399.0]), "{codes:?}");
        }
        assert_eq!(find(0..2, &[(999.0, 3)]), Some([0.0, 1.0]));
        assert_eq!(find(0..28, &[(999.0, 28)]), Some([0.0, 27.0]));
    }

    #[test]
    fn large_amounts_are_no_codes() {
        assert_eq!(find(0..400, &[(5000.0, 20)]), None);
        assert_eq!(find(0..400, &[(999.0, 20)]), None);
        assert_eq!(find(0..28, &[(999.0, 250)]), None);
        assert_eq!(find(0..400, &[(1e6, 1)]), None);
        assert_eq!(find(0..400, &[(123_456_789.0, 100)]), None);
        assert_eq!(find((0..30).flat_map(|power| [1 << power; 2]), &[]), None);
        assert_eq!(find([0, 0], &[(1e6, 20)]), None);
        assert_eq!(find([], &[]), None);
    }
}
