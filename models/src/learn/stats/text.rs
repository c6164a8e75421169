//! Statistics as people read them.

use super::Statistics;
use crate::words::{figure, printable};

/// Levels, and combinations, printed of each.
const SHOWN: usize = 12;

/// A line for each column of numbers, each category and each group.
pub(super) fn lines(found: &Statistics) -> Vec<String> {
    let mut lines = vec![format!("rows: {}", found.rows)];
    if !found.numbers.is_empty() {
        lines.push(format!(
            "{:24} {:>10} {:>12} {:>12} {:>12} {:>12} {:>12}",
            "column", "rows", "mean", "std", "5 %", "median", "95 %"
        ));
    }
    for number in &found.numbers {
        let at = |share| number.quantile(share).map_or(String::new(), figure);
        lines.push(format!(
            "{:24} {:>10} {:>12} {:>12} {:>12} {:>12} {:>12}",
            printable(&number.name),
            number.rows,
            figure(number.mean),
            figure(number.std),
            at(0.05),
            at(0.5),
            at(0.95)
        ));
    }
    let categories = found.categories.iter().map(|category| {
        let counts = category.counts.iter().map(|(level, rows)| (printable(level), *rows));
        (printable(&category.name), counts.collect())
    });
    let groups = found.groups.iter().map(|group| {
        let joined = |texts: &[String]| {
            texts.iter().map(|text| printable(text)).collect::<Vec<_>>().join(" / ")
        };
        let counts = group.counts.iter().map(|(values, rows)| (joined(values), *rows));
        (joined(&group.columns), counts.collect())
    });
    for (name, mut counts) in
        categories.chain(groups).collect::<Vec<(String, Vec<(String, u64)>)>>()
    {
        counts.sort_by_key(|(_, rows)| core::cmp::Reverse(*rows));
        let more = counts.len().saturating_sub(SHOWN);
        let most = counts.iter().take(SHOWN).map(|(value, rows)| format!("{value} {rows}"));
        let mut line = format!("{name}: {}", most.collect::<Vec<_>>().join(", "));
        if more > 0 {
            line += &format!(", and {more} more (all with --json)");
        }
        lines.push(line);
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::super::{CategoryStats, GroupStats, NumberStats};
    use super::*;

    #[test]
    fn a_line_for_each_column_and_group() {
        let name = |text: &str| text.to_owned();
        let histogram = vec![(-2.0, 5), (0.0, 90), (4000.0, 5)];
        let (mean, std) = (198.123_456, 871.0);
        let found = Statistics {
            rows: 100,
            numbers: vec![NumberStats { name: name("amount"), rows: 100, mean, std, histogram }],
            correlations: vec![vec![Some(1.0)]],
            categories: vec![CategoryStats {
                name: name("fraud\u{1b}[2J"),
                counts: vec![(name("0"), 7), (name("1"), 93)],
            }],
            groups: vec![GroupStats {
                columns: vec![name("a"), name("b")],
                counts: vec![(vec![name("x"), name("y")], 3)],
            }],
        };
        let lines = lines(&found);
        let words: Vec<&str> = lines[2].split_whitespace().collect();
        assert_eq!(words, ["amount", "100", "198.12", "871", "-2", "0", "0"]);
        assert_eq!(lines[3], "fraud [2J: 1 93, 0 7");
        assert_eq!(lines[4], "a / b: x / y 3");
        assert_eq!(
            (figure(0.0), figure(1.5e12), figure(12345.6)),
            (name("0"), name("1.500e12"), name("12346"))
        );
    }
}
