use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::*;

fn party(number: u32) -> DataSet {
    DataSet { party: Name::new(&format!("bank-{number}")).unwrap(), id: [0; 16] }
}

fn below(rng: &mut ChaCha20Rng, bound: u32) -> u32 {
    rng.next_u32() % bound
}

/// Sums that a ledger accepts in a random history of parties that come, go, and change their tables.
fn history(rng: &mut ChaCha20Rng, length: usize, least: u32) -> Vec<Tables> {
    let parties = 6 + below(rng, 6);
    let (mut groups, mut opened) = (Companions::default(), Vec::<Tables>::new());
    let mut versions: BTreeMap<DataSet, u32> = (0..parties).map(|p| (party(p), 0)).collect();
    for _ in 0..60 {
        if opened.len() == length {
            break;
        }
        let mut members: BTreeSet<DataSet> = match opened.last() {
            Some(last) if below(rng, 10) < 7 => last.keys().cloned().collect(),
            _ => versions.keys().cloned().collect(),
        };
        for _ in 0..[0, 0, 1, 2, 3, 4][below(rng, 6) as usize] {
            let one = party(below(rng, parties));
            if !members.remove(&one) {
                members.insert(one);
            }
        }
        let share = [0, 0, 5, 10][below(rng, 4) as usize];
        let mut next = versions.clone();
        let mut tables = Tables::new();
        for data in members {
            let version = next.get_mut(&data).unwrap();
            *version += u32::from(below(rng, 10) < share);
            // At times another job of this party is ahead.
            let is_late = below(rng, 20) == 0;
            tables.insert(data, version.saturating_sub(u32::from(is_late)));
        }
        let is_refused = !groups.alone(&tables, least, |_| false, Name::clone).is_empty()
            || !groups.out_of_order(&tables).is_empty();
        if tables.len() < 3 || is_refused {
            continue;
        }
        groups.open(&tables);
        opened.push(tables);
        versions = next;
    }
    opened
}

/// The fewest parties whose tables, or else changes of tables, a combination of sums with small factors shows.
fn fewest_shown(opened: &[Tables]) -> Option<usize> {
    let all: BTreeSet<&DataSet> = opened.iter().flat_map(|tables| tables.keys()).collect();
    let mut versions: Vec<(&DataSet, u32, bool)> = Vec::new();
    for data in all {
        let given: BTreeSet<u32> =
            opened.iter().filter_map(|tables| tables.get(data).copied()).collect();
        let first = given.first().copied();
        versions.extend(given.into_iter().map(|version| (data, version, Some(version) == first)));
    }
    let combinations = 5usize.pow(u32::try_from(opened.len()).unwrap());
    let shown = (0..combinations).filter_map(|mut code| {
        let factors: Vec<i64> = opened
            .iter()
            .map(|_| {
                let factor = i64::try_from(code % 5).unwrap() - 2;
                code /= 5;
                factor
            })
            .collect();
        let (mut tables, mut changes) = (BTreeSet::new(), BTreeSet::new());
        for (data, version, is_first) in &versions {
            let factor: i64 = opened
                .iter()
                .zip(&factors)
                .filter(|(tables, _)| tables.get(*data).is_some_and(|given| given >= version))
                .map(|(_, factor)| factor)
                .sum();
            if factor != 0 {
                if *is_first { &mut tables } else { &mut changes }.insert(*data);
            }
        }
        let shown = if tables.is_empty() { changes } else { tables };
        (!shown.is_empty()).then_some(shown.len())
    });
    shown.min()
}

fn search_histories(count: u32) {
    let mut rng = ChaCha20Rng::seed_from_u64(5);
    let fewest = |least, rng: &mut ChaCha20Rng| {
        let histories = (0..count).map(|_| history(rng, 4, least));
        histories.filter_map(|opened| fewest_shown(&opened)).min()
    };
    assert_eq!(fewest(LEAST_COMPANIONS, &mut rng), Some(3));
    // The same search finds leaks as soon as two are enough.
    assert_eq!(fewest(2, &mut rng), Some(2));
}

#[test]
fn no_combination_of_accepted_sums_shows_fewer_than_three_parties() {
    search_histories(200);
}

fn tables(letters: &str, changed: &str) -> Tables {
    let one =
        |letter: char| (party(letter as u32 - 'A' as u32), u32::from(changed.contains(letter)));
    letters.chars().map(one).collect()
}

/// The letters of the parties that would be singled out after sums over `past`.
fn alone(past: &[&str], members: &str, changed: &str) -> String {
    let mut groups = Companions::default();
    past.iter().for_each(|members| groups.open(&tables(members, "")));
    let alone = groups.alone(&tables(members, changed), LEAST_COMPANIONS, |_| false, Name::clone);
    ('A'..='J').filter(|letter| alone.contains(&party(*letter as u32 - 'A' as u32))).collect()
}

#[test]
fn those_without_companions_are_asked_and_nobody_else() {
    let five: &[&str] = &["ABCDE"];
    for (past, members, changed, asked) in [
        (&[][..], "ABCDE", "", ""),
        (&[], "AB", "", "AB"),
        (five, "ABCDE", "", ""),
        (five, "ABCDE", "ABCDE", ""),
        (five, "ABCDE", "ABC", ""),
        (five, "ABCDE", "AB", "AB"),
        (five, "ABCDEF", "", "F"),
        (five, "ABCDEFG", "", "FG"),
        (five, "ABCDEFGH", "", ""),
        (five, "ABCD", "", "E"),
        (five, "ABCD", "ABCD", "E"),
        (&["ABC"], "ABCDE", "", "DE"),
        (&["ABCDEF"], "ABC", "", ""),
        (five, "AB", "", "AB"),
        (&["ABC", "DEF", "GHI"], "ADGJ", "", "ABCDEFGHIJ"),
        (&["ABC", "DEF", "GHI"], "GHIJ", "", "J"),
        (&["ABCD"], "AEFG", "", "A"),
    ] {
        assert_eq!(alone(past, members, changed), asked, "{past:?}, then {members} ({changed})");
    }
}

/// A bank that agrees to show its change may have changed a single row, which hides nobody else's.
#[test]
fn changes_that_may_show_are_no_companions() {
    let mut groups = Companions::default();
    groups.open(&tables("ABCDE", ""));
    let has_agreed = |data: &DataSet| *data != party(0);
    let asked = groups.alone(&tables("ABCDE", "ABC"), 3, has_agreed, Name::clone);
    assert_eq!(asked, BTreeSet::from([party(0)]));
}

#[test]
fn parties_of_one_organisation_count_once() {
    let groups = Companions::default();
    let shared = |_: &Name| Name::new("one").unwrap();
    assert_eq!(groups.alone(&tables("ABCD", ""), 3, |_| false, shared).len(), 4);
}

fn manifest(title: &str) -> Manifest {
    use quorate_crypto::keys::VerifyKey;

    use crate::workload::Workload;
    let workload = Workload::Sum { dim: 1, rounds: 1, max_abs: 1 };
    let mut job =
        Manifest::plain(Name::new("t").unwrap(), VerifyKey([0; 32]), Vec::new(), 1, workload);
    title.clone_into(&mut job.title);
    job
}

#[test]
fn a_promised_sum_counts_until_it_is_aborted() {
    let (first, second) = (manifest("first"), manifest("second"));
    let check = |ledger: &CompanionHistory, job: &Manifest, tables: &Tables| {
        let asked = ledger.check((job, 0), (tables, &BTreeSet::new()), Name::clone);
        asked
            .map_err(|rejection| rejection.concerns.iter().map(Name::to_string).collect::<Vec<_>>())
    };
    let (four, three) = (tables("ABCD", ""), tables("ABC", ""));
    let mut ledger = CompanionHistory::default();
    assert_eq!(check(&ledger, &first, &four), Ok(()));
    ledger.promise(first.hash(), 0, four.clone());
    // Another job at the same time is judged as if the first one were opened. A retry of the first one is not.
    assert_eq!(check(&ledger, &second, &three), Err(vec!["bank-3".to_owned()]));
    assert_eq!(check(&ledger, &first, &three), Ok(()));
    assert!(ledger.clone().abort(first.hash(), 0) && ledger.release(first.hash(), 0));
    assert!(!ledger.release(first.hash(), 0) && ledger.is_settled(&four, &BTreeSet::new()));
    assert_eq!(check(&ledger, &second, &three), Err(vec!["bank-3".to_owned()]));
    let decided = |seen_alone, at_ms| Consent {
        tenant: Name::new("t").unwrap(),
        data: party(3),
        seen_alone,
        at_ms,
    };
    assert!(ledger.decide(&decided(true, 5)) && check(&ledger, &second, &three).is_ok());
    // So does the word of its last submission.
    let mut willing = ledger.clone();
    let owner = BTreeSet::from([party(3)]);
    assert!(!willing.is_settled(&four, &owner));
    willing.hear(&four, &owner);
    assert!(willing.is_settled(&four, &owner) && check(&willing, &second, &three).is_ok());
    willing.hear(&four, &BTreeSet::new());
    assert!(willing.decide(&decided(false, 9)) && check(&willing, &second, &three).is_err());
    // A submission that was signed before the withdrawal does not undo it.
    willing.hear(&four, &owner);
    assert!(willing.is_settled(&four, &owner) && check(&willing, &second, &three).is_err());
    // An old decision that somebody sends again changes nothing.
    assert!(!ledger.decide(&decided(false, 4)) && check(&ledger, &second, &three).is_ok());
    assert!(ledger.decide(&decided(false, 6)) && check(&ledger, &second, &three).is_err());
}

#[test]
fn merging_an_earlier_and_a_later_history_yields_the_later_groups() {
    let mut rng = ChaCha20Rng::seed_from_u64(7);
    let groups = |of: &CompanionHistory| of.opened.0.iter().cloned().collect::<BTreeSet<_>>();
    for _ in 0..50 {
        let sums = history(&mut rng, 6, 3);
        let (mut earlier, mut later) = (CompanionHistory::default(), CompanionHistory::default());
        sums.iter().take(2).for_each(|tables| earlier.open(tables));
        sums.iter().for_each(|tables| later.open(tables));
        for (mut own, other) in [(earlier.clone(), &later), (later.clone(), &earlier)] {
            let before = own.clone();
            own.merge(other);
            assert_eq!(groups(&own), groups(&later));
            assert_eq!(before.find_exposed(&own, Name::clone), BTreeSet::new());
        }
    }
}

#[test]
fn merging_takes_over_withdrawals_but_no_consents() {
    let consent = |number, seen_alone, at_ms| Consent {
        tenant: Name::new("default").unwrap(),
        data: party(number),
        seen_alone,
        at_ms,
    };
    let mut own = CompanionHistory::default();
    own.decide(&consent(1, true, 1));
    own.decide(&consent(2, true, 1));
    let mut other = own.clone();
    other.decide(&consent(1, false, 2));
    other.decide(&consent(3, true, 2));
    own.merge(&other);
    assert_eq!([1, 2, 3].map(|number| own.has_agreed(&party(number))), [false, true, false]);
    own.withdraw_consents();
    assert!(!own.decide(&consent(2, true, 1)) && !own.has_agreed(&party(2)));
}

/// Returns a history of opened sums, each given by its members and those among them with a changed table.
fn open_all(sums: &[(&str, &str)]) -> CompanionHistory {
    let mut history = CompanionHistory::default();
    sums.iter().for_each(|(members, changed)| history.open(&tables(members, changed)));
    history
}

/// Returns the letters of the parties that merging `other` into `own` exposes.
fn exposed_by(own: &CompanionHistory, other: &CompanionHistory) -> String {
    let mut merged = own.clone();
    merged.merge(other);
    let exposed = own.find_exposed(&merged, Name::clone);
    ('A'..='J').filter(|letter| exposed.contains(&party(*letter as u32 - 'A' as u32))).collect()
}

#[test]
fn a_dishonest_history_cannot_split_groups_unnoticed() {
    let mut own = open_all(&[("ABCDE", "")]);
    let singles = open_all(&[("A", ""), ("B", ""), ("C", ""), ("D", ""), ("E", "")]);
    assert_eq!(exposed_by(&own, &singles), "ABCDE");
    // The other history omits E, or gives it invented companions.
    assert_eq!(exposed_by(&own, &open_all(&[("ABCD", "")])), "E");
    assert_eq!(exposed_by(&own, &open_all(&[("ABCD", ""), ("EFGH", "")])), "E");
    assert_eq!(exposed_by(&own, &open_all(&[("ABCDE", ""), ("ABCDE", "A")])), "A");
    let mut promising = own.clone();
    promising.promise(Hash([1; 32]), 0, tables("ABCD", ""));
    assert_eq!(exposed_by(&own, &promising), "E");

    // A consent counts only if this authority has received it.
    let tenant = Name::new("t").unwrap();
    let consent = Consent { tenant, data: party(4), seen_alone: true, at_ms: 1 };
    promising.decide(&consent);
    assert_eq!(exposed_by(&own, &promising), "E");
    own.decide(&consent);
    assert_eq!(exposed_by(&own, &promising), "");
}

#[test]
fn a_dishonest_history_cannot_use_promises_or_versions_to_split_groups() {
    let mut own = open_all(&[("ABCDEF", "")]);
    let other = open_all(&[("ABD", ""), ("CEF", "")]);
    assert_eq!(exposed_by(&own, &other), "");
    own.promise(Hash([1; 32]), 0, tables("ABC", ""));
    assert_eq!(exposed_by(&own, &other), "ABCDEF");

    let own = open_all(&[("ABC", "ABC")]);
    assert_eq!(exposed_by(&own, &open_all(&[("ABC", ""), ("ABC", "ABC")])), "ABC");
}

#[test]
fn a_small_change_needs_companions_and_is_none() {
    let small = number_version(1, true);
    assert_eq!([number_version(1, false), small], [1, 65_537]);
    assert_eq!([true, false].map(|is_small| number_version(small + 1, is_small)), [65_539, 65_538]);
    let mut groups = Companions::default();
    groups.open(&tables("ABCDE", ""));
    let count_alone = |large: &str| {
        let mut tables = tables("ABCDE", large);
        tables.values_mut().rev().take(2).for_each(|version| *version = small);
        groups.alone(&tables, 3, |_| false, Name::clone).len()
    };
    assert_eq!([count_alone("ABC"), count_alone("AB"), count_alone("")], [0, 4, 2]);
}

mod long {
    use super::*;

    #[test]
    fn no_combination_of_accepted_sums_shows_fewer_than_three_parties() {
        search_histories(1000);
    }
}
