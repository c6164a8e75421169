use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;

use super::*;

const SESSION: [u8; 32] = [9; 32];
const NAMES: [&str; 4] = ["bank", "bureau", "network", "shop"];

fn rng(seed: u64) -> ChaCha20Rng {
    ChaCha20Rng::seed_from_u64(seed)
}

fn group(seed: u64) -> GroupKey {
    let mut rng = rng(seed);
    let contributions = NAMES.map(|name| (name, GroupKeyPart::generate(&mut rng)));
    let members: Vec<_> =
        contributions.iter().map(|(name, c)| (*name, c.commitment(&SESSION, name), c)).collect();
    GroupKey::combine(&SESSION, &members).unwrap()
}

fn identifiers(rows: &[Option<u8>]) -> Vec<Option<IdentifierHash>> {
    rows.iter().map(|row| row.map(|id| IdentifierHash::of(&[&[id]]))).collect()
}

/// Returns each party's alignment. Here a tag is part of the identifier's hash; `transfer/tests.rs` tests the real ones.
fn run(parties: &[Vec<Option<u8>>], declared: u32) -> Vec<Alignment> {
    let list_tags = |(seed, rows): (u64, &Vec<Option<u8>>)| {
        let rows = PartyRows::new(&identifiers(rows), declared, &mut rng(seed)).unwrap();
        let tags = Vec::from_iter(
            rows.inputs.expose().iter().map(|input| Tag(*input.first_chunk().unwrap())),
        );
        (PartyTags::new(&rows, &tags).unwrap(), tags)
    };
    let (parties, lists): (Vec<_>, Vec<_>) = (10..).zip(parties).map(list_tags).unzip();
    let mut common = lists[0].clone();
    common.retain(|tag| lists.iter().all(|list| list.contains(tag)));
    common.sort();
    let aligned =
        Vec::from_iter(parties.iter().map(|tags| tags.align(&encode_tags(&common), 0).unwrap()));
    let hashes = BTreeSet::from_iter(aligned.iter().map(|one| one.hash_order(&group(1))));
    assert_eq!(hashes.len(), 1, "all parties bind the same order");
    aligned
}

/// Each identifier's row, of those that a party has once.
fn once(rows: &[Option<u8>]) -> BTreeMap<u8, u32> {
    let mut found: BTreeMap<u8, Vec<u32>> = BTreeMap::new();
    for (row, id) in (0..).zip(rows) {
        if let Some(id) = id {
            found.entry(*id).or_default().push(row);
        }
    }
    found.into_iter().filter(|(_, rows)| rows.len() == 1).map(|(id, rows)| (id, rows[0])).collect()
}

#[test]
fn three_parties_find_their_common_rows_in_one_order() {
    let a = vec![Some(1), Some(2), None, Some(3), Some(4), Some(5), Some(4)];
    let b = vec![Some(5), Some(4), Some(3), Some(1)];
    let c = vec![Some(9), Some(1), Some(3), Some(8), Some(5), None, None];
    let aligned = run(&[a.clone(), b.clone(), c.clone()], 8);
    let ids = |rows: &[Option<u8>], alignment: &Alignment| -> Vec<u8> {
        alignment.rows().iter().map(|row| rows[*row as usize].unwrap()).collect()
    };
    let order = ids(&a, &aligned[0]);
    assert_eq!(order.iter().copied().collect::<BTreeSet<_>>(), BTreeSet::from([1, 3, 5]));
    assert_eq!(order.len(), 3);
    assert_eq!(ids(&b, &aligned[1]), order);
    assert_eq!(ids(&c, &aligned[2]), order);
}

#[test]
fn missing_and_duplicated_rows_are_left_out_and_counted() {
    let rows = [Some(1), Some(2), None, Some(1), Some(1), Some(3), None, Some(3), Some(4)];
    let party = PartyRows::new(&identifiers(&rows), 2, &mut rng(1)).unwrap();
    let expected = RowCounts { rows: 9, missing: 2, duplicated: 5, distinct: 2 };
    assert_eq!(party.counts(), expected);
    let small = PartyRows::new(&identifiers(&rows), 1, &mut rng(1)).err();
    assert_eq!(small, Some(PsiError::Declared { distinct: 2, declared: 1 }));
    assert_eq!(PartyRows::new(&[], 0, &mut rng(1)).unwrap().inputs.expose().len(), 0);
}

/// Padding hides the number of rows and matches nothing, not even other padding.
#[test]
fn padding_fills_up_to_the_declared_size() {
    let party = PartyRows::new(&identifiers(&[Some(1), None]), 5000, &mut rng(1)).unwrap();
    assert_eq!(party.inputs.expose().len(), 5000);
    let aligned = run(&[vec![Some(1)], vec![Some(1), Some(2)]], 6);
    assert_eq!(aligned[0].rows(), [0]);
    assert_eq!(aligned[1].rows(), [0]);
}

#[test]
fn identifiers_are_injective_in_their_columns() {
    let all = [
        IdentifierHash::of(&[b"ab", b"c"]).0,
        IdentifierHash::of(&[b"a", b"bc"]).0,
        IdentifierHash::of(&[b"abc"]).0,
        IdentifierHash::of(&[b"abc", b""]).0,
    ];
    assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), 4);
}

fn tag(byte: u8) -> Tag {
    Tag([byte; TAG_BYTES])
}

#[test]
fn a_wrong_list_of_tags_is_refused() {
    let check = |tags: &[Tag]| check_tags(&encode_tags(tags)).err();
    assert_eq!(check(&[tag(1), tag(2)]), None);
    assert_eq!(check(&[tag(2), tag(1)]), Some(PsiError::Order(1)));
    assert_eq!(check(&[tag(1), tag(1)]), Some(PsiError::Order(1)));
    assert_eq!(check_tags(&[0; 31]), Err(PsiError::Length { expected: 16, got: 31 }));
}

/// What a lying aggregator may send.
#[test]
fn a_wrong_common_list_is_refused() {
    let rows = PartyRows::new(&identifiers(&[Some(1), Some(2), Some(3)]), 4, &mut rng(1)).unwrap();
    let own: Vec<_> = (1..=4).map(|byte| tag(2 * byte)).collect();
    let party = PartyTags::new(&rows, &own).unwrap();
    let align = |tags: &[Tag]| party.align(&encode_tags(tags), 1);
    assert_eq!(align(&own[..3]).unwrap().rows().len(), 3);
    assert_eq!(align(&[own[1]]).unwrap().rows(), [rows.rows[1]]);
    // One that nobody holds, below, between and above; the padding's; repeated; turned round.
    for byte in [1, 3, 99] {
        assert_eq!(align(&[tag(byte)]).err(), Some(PsiError::NotHeld(0)));
    }
    assert_eq!(align(&own).err(), Some(PsiError::NotHeld(3)));
    assert_eq!(align(&[own[0], own[0]]).err(), Some(PsiError::Order(1)));
    assert_eq!(align(&[own[1], own[0]]).err(), Some(PsiError::Order(1)));
    assert_eq!(align(&[]).err(), Some(PsiError::TooFew { least: 1, got: 0 }));
    assert_eq!(party.align(&[0; 17], 1).err(), Some(PsiError::Length { expected: 16, got: 17 }));
    // And a wrong list of one's own.
    assert_eq!(
        PartyTags::new(&rows, &own[..3]).err(),
        Some(PsiError::Length { expected: 64, got: 48 })
    );
    assert_eq!(PartyTags::new(&rows, &[tag(1); 4]).err(), Some(PsiError::Order(1)));
}

#[test]
fn the_hash_binds_the_order_and_the_group_key() {
    let rows = PartyRows::new(&identifiers(&[Some(1), Some(2), Some(3)]), 3, &mut rng(1)).unwrap();
    let tags = [1, 2, 3].map(tag);
    let party = PartyTags::new(&rows, &tags).unwrap();
    let hash =
        |common: &[Tag], key| party.align(&encode_tags(common), 1).unwrap().hash_order(&group(key));
    assert_eq!(hash(&tags, 1), hash(&tags, 1));
    for other in [hash(&tags, 2), hash(&tags[..2], 1), hash(&tags[1..], 1)] {
        assert_ne!(other, hash(&tags, 1));
    }
}

#[test]
fn contributions_are_checked_against_their_commitments() {
    let [a, b, c] = [1, 2, 3].map(|seed| GroupKeyPart::generate(&mut rng(seed)));
    let of = |name: &str, c: &GroupKeyPart| c.commitment(&SESSION, name);
    let combine = |members: &[(&str, Hash, &GroupKeyPart)]| {
        GroupKey::combine(&SESSION, members).map(|key| *key.0.expose())
    };
    let key = combine(&[("a", of("a", &a), &a), ("b", of("b", &b), &b)]).unwrap();
    assert_eq!(combine(&[("b", of("b", &b), &b), ("a", of("a", &a), &a)]), Ok(key));
    let received = GroupKeyPart::from_bytes(Secret::new(*b.expose()));
    assert_eq!(combine(&[("a", of("a", &a), &a), ("b", of("b", &b), &received)]), Ok(key));
    assert_ne!(combine(&[("a", of("a", &a), &a), ("b", of("b", &c), &c)]), Ok(key));
    let blamed = Err(PsiError::Contribution("b".to_owned()));
    assert_eq!(combine(&[("a", of("a", &a), &a), ("b", of("b", &b), &c)]), blamed);
    assert_eq!(combine(&[("a", of("a", &a), &a), ("b", of("a", &b), &b)]), blamed);
    let other = b.commitment(&[8; 32], "b");
    assert_eq!(combine(&[("a", of("a", &a), &a), ("b", other, &b)]), blamed);
    assert_eq!(combine(&[("a", of("a", &a), &a)]), Err(PsiError::Group));
    assert_eq!(combine(&[("a", of("a", &a), &a), ("a", of("a", &b), &b)]), Err(PsiError::Group));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, ..ProptestConfig::default() })]

    /// Exactly the plain intersection of what each party has once, in one order, whatever the rows.
    #[test]
    fn the_intersection_is_the_plain_one(
        parties in proptest::collection::vec(
            proptest::collection::vec(proptest::option::weighted(0.9, 0u8..20), 0..24), 2..5),
    ) {
        let aligned = run(&parties, 24);
        let plain: Vec<_> = parties.iter().map(|rows| once(rows)).collect();
        let expected: BTreeSet<u8> = plain[0]
            .keys()
            .copied()
            .filter(|id| plain.iter().all(|party| party.contains_key(id)))
            .collect();
        let ids: Vec<Vec<u8>> = aligned
            .iter()
            .zip(&parties)
            .map(|(a, rows)| a.rows().iter().map(|row| rows[*row as usize].unwrap()).collect())
            .collect();
        prop_assert_eq!(ids[0].len(), expected.len());
        prop_assert_eq!(ids[0].iter().copied().collect::<BTreeSet<_>>(), expected);
        prop_assert!(ids.iter().all(|other| *other == ids[0]));
    }

    #[test]
    fn any_tags_decode_or_are_refused(bytes in proptest::collection::vec(any::<u8>(), 0..100)) {
        prop_assert!(check_tags(&bytes).is_err() || bytes.len().is_multiple_of(TAG_BYTES));
        let rows = PartyRows::new(&identifiers(&[Some(1)]), 1, &mut rng(1)).unwrap();
        let party = PartyTags::new(&rows, &[tag(1)]).unwrap();
        prop_assert_eq!(party.align(&bytes, 0).is_ok(), bytes.is_empty());
    }
}
