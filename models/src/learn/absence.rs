//! Finds the parties whose rows the last sum of a job lacks.

use std::collections::BTreeSet;

use quorate_protocols::text::listed;
use quorate_protocols::wire::Name;

use super::model_file::OpenedRound;

/// Returns the parties that are in an earlier sum of `history` or in `reported`, but not in the last sum, sorted by name.
///
/// Only the aggregator knows the parties that joined and never contributed, and `reported` names them.
#[must_use]
pub fn find_absent(history: &[OpenedRound], reported: &[Name]) -> Vec<Name> {
    let Some(last) = history.last() else { return Vec::new() };
    let all: BTreeSet<&Name> =
        history.iter().flat_map(|opened| &opened.members).chain(reported).collect();
    all.into_iter().filter(|party| !last.members.contains(party)).cloned().collect()
}

/// Returns a sentence that names the `absent` parties, or `None` if there are none.
#[must_use]
pub fn describe_absent(absent: &[Name]) -> Option<String> {
    (!absent.is_empty()).then(|| {
        format!(
            "the last sum lacks the rows of {}, so the result may not fit their data. To wait for every party, set quorum to \
             the number of parties",
            listed(absent)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_sum_decides_who_is_absent() {
        let names = |text: &str| -> Vec<Name> {
            text.split(' ').map(|name| Name::new(name).unwrap()).collect()
        };
        let history = [(0, "a b c d"), (1, "a b"), (2, "a b c")]
            .map(|(round, members)| OpenedRound { round, attempt: 0, members: names(members) });
        assert!(find_absent(&history[..1], &[]).is_empty());
        assert_eq!(find_absent(&history[..2], &[]), names("c d"));
        assert_eq!(find_absent(&history, &names("e a")), names("d e"));
    }
}
