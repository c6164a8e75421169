//! Boosted trees over columns: exactness under faults, what the sums and scores reveal, and quality.

use std::fmt::Write as _;

use quorate_crypto::keys::Identity;
use quorate_models::learn::local_trees::LocalTrees;
use quorate_models::learn::metrics::{auc, average_precision};
use quorate_models::rows::data::Dataset;
use quorate_models::schema_file::infer::{Hints, infer_schema};
use quorate_models::table::Table;
use quorate_models::vertical::block::targets;
use quorate_models::vertical::fit::explained;
use quorate_models::vertical::trees::{LastModel, find_revealed, read_columns};
use quorate_protocols::fedv::PROTOCOL_ID;
use quorate_protocols::fedv::authority::VerticalAuthorityJob;
use quorate_protocols::fedv::linear::Targets;
use quorate_protocols::fedv::messages::{LeafRequest, VerticalMessage};
use quorate_protocols::fedv::trees::grow::{DrawnTree, LEAF_ONE, TreeColumn};
use quorate_protocols::fedv::trees::{OPENED_BITS, residual_bits};
use quorate_protocols::job::{AcceptanceMinimums, AuthorityKey, Manifest, Outcome};
use quorate_protocols::machine::Context;
use quorate_protocols::rejection::Code;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::message::Message;
use quorate_protocols::wire::{Name, Signature, Signed, encode};
use quorate_protocols::workload::{
    Column, ColumnKind, LabelPrivacy, RealTarget, Schema, VerticalModel, VerticalSpec,
    VerticalTrees, Workload,
};
use quorate_simulation::vertical::trees::attacks::{
    ATTACKS, FULL_LEAF_ROWS, count_steered_trees, download_single_uploads, fuzz_leaves,
    misuse_a_tree,
};
use quorate_simulation::vertical::trees::leaks::guess_labels;
use quorate_simulation::vertical::trees::{TreePlan, TreeWorld};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use super::{NOISE, read, spec};

fn small(parties: usize, trees: u32) -> TreePlan {
    let trees = VerticalTrees { trees, depth: 3, ..VerticalTrees::default() };
    TreePlan { trees, labelled: 450, ..TreePlan::generate(3, (parties, 2), 500) }
}

fn opened_scores(world: &TreeWorld) -> Vec<f64> {
    world.opened.iter().map(|score| f64::from(*score) / f64::from(1u32 << OPENED_BITS)).collect()
}

#[test]
fn trees_equal_the_plaintext_reference_under_faults() {
    for (seed, (parties, authorities)) in
        (0u64..).zip([(2, 1), (2, 2), (3, 1), (3, 2), (5, 1), (5, 2)])
    {
        let labels = if seed % 3 == 1 { LabelPrivacy::Visible } else { NOISE };
        let mut world = TreeWorld::new(
            seed,
            TreePlan { authorities, labels, faults: 15, ..small(parties, 11) },
        );
        assert_eq!(world.run(), Outcome::Done, "seed {seed}");
        world.assert_exact(&(1..parties).collect::<Vec<_>>());
        assert_eq!((0..parties).map(|party| world.trees(party).len()).sum::<usize>(), 11);
        let charged: Vec<&str> = world.charged.iter().map(|name| name.as_str()).collect();
        let all = ["authority-0", "authority-1"].into_iter().take(authorities).chain(["party-0"]);
        assert_eq!(charged, all.filter(|_| labels == NOISE).collect::<Vec<_>>());
    }
}

#[test]
fn parties_prepare_every_tree_but_the_first() {
    let mut world = TreeWorld::new(1, small(3, 6));
    assert_eq!(world.run(), Outcome::Done);
    world.assert_exact(&[1, 2]);
    assert_eq!(world.unpredicted_trees(), [0]);
}

#[test]
fn the_plaintext_reference_notices_one_wrong_bit_and_a_missing_score() {
    for (flips_a_bit, deviation) in [(true, "trees"), (false, "scores")] {
        let mut world = TreeWorld::new(1, small(3, 6));
        world.flips_a_bit = flips_a_bit;
        assert_eq!(world.run(), Outcome::Done);
        let scorers: &[usize] = if flips_a_bit { &[1, 2] } else { &[1] };
        assert_eq!(world.find_deviation(scorers), Some(deviation));
    }
}

#[test]
fn the_job_continues_without_an_absent_party_and_takes_it_back() {
    // Party 3 goes before it must upload, or before its own tree.
    for (opened, returns) in [(5, false), (7, false), (5, true)] {
        let mut world = TreeWorld::new(opened, small(4, 20));
        world.run_until(|job| job.status().opened == opened);
        world.absent.insert(3);
        world.run_until(|job| job.status().opened == 10);
        assert_eq!(world.trees(3).len(), 1);
        if returns {
            world.absent.clear();
        }
        assert_eq!(world.run(), Outcome::Done);
        world.assert_exact(if returns { &[1, 2, 3] } else { &[1, 2] });
        assert_eq!(world.trees(3).len() > 1, returns);
    }
    let mut world = TreeWorld::new(1, small(3, 20));
    world.run_until(|job| job.status().opened == 5);
    world.absent.insert(2);
    assert!(
        matches!(world.run(), Outcome::Failed(rejection) if rejection.code == Code::BelowFloor)
    );
    assert!(world.opened.is_empty());
}

#[test]
fn the_checks_stop_their_attacks() {
    for (check, attack) in ATTACKS {
        assert_eq!(attack(), Ok(()), "{check:?}");
    }
    assert_eq!(misuse_a_tree(), [Code::WrongState, Code::NotFrozen, Code::BadSignature]);
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    for len in [0, 1, 3, 7, 399, 400, 401] {
        fuzz_leaves(&(0..len).map(|_| rng.next_u32().to_le_bytes()[0] % 10).collect::<Vec<u8>>());
    }
}

#[test]
fn the_aggregator_serves_no_single_upload() {
    assert_eq!(download_single_uploads(), [false; 4]);
}

#[test]
fn jobs_that_would_reveal_too_much_are_rejected() {
    // T7: 4 x 34 x 64 labelled rows are required.
    let mut world = TreeWorld::new(
        1,
        TreePlan { labels: LabelPrivacy::Visible, ..TreePlan::generate(1, (3, 1), 8703) },
    );
    assert!(
        matches!(world.run(), Outcome::Failed(rejection) if rejection.code == Code::BelowFloor)
    );
    let check = |spec: VerticalSpec| Workload::Vertical(spec).check().is_ok();
    let (two, three) = (small(2, 8).spec(), small(3, 8).spec());
    assert!(check(two.clone()) && check(three.clone()));
    assert!(!check(VerticalSpec { model: three.model, ..two }));
    assert!(!check(VerticalSpec { epochs: 3, ..three }));
}

/// T7 requires 32 labelled rows for each tree of depth 3.
#[test]
fn an_owner_gets_as_many_exact_trees_as_the_labelled_rows_allow() {
    let counts = [128, 191, 192].map(|rows| count_steered_trees(1, LabelPrivacy::Visible, rows));
    assert_eq!(counts, [4, 5, 6]);
    // Tree 0 does not count against the label holder.
    assert_eq!(count_steered_trees(0, LabelPrivacy::Visible, 128), 5);
    assert_eq!(count_steered_trees(1, NOISE, 128), 6);
}

#[test]
fn a_stored_state_without_a_count_of_trees_opens() {
    let spec = small(3, 6).spec();
    let mut rng = ChaCha20Rng::seed_from_u64(1);
    let (identity, me) = (Identity::generate(&mut rng), Name::new("authority").unwrap());
    let keys = vec![AuthorityKey::of(&me, 1, &identity)];
    let aggregator = Identity::generate(&mut rng).verify_key();
    let plain = Manifest::plain(
        Name::new("lab").unwrap(),
        aggregator,
        keys,
        PROTOCOL_ID,
        Workload::Vertical(spec),
    );
    let manifest = Manifest { max_parties: 3, ..plain };
    let cx = Context { now_ms: 0, identity: &identity, rng: &mut rng };
    let (job, _) =
        VerticalAuthorityJob::register(&cx, &me, 1, &AcceptanceMinimums::default(), manifest)
            .unwrap();
    let bytes = encode(&job);
    let released = bytes.strip_suffix(&[0u8]).unwrap();
    for state in [released.to_vec(), [&[0u8, 2][..], released].concat(), job.to_state()] {
        assert_eq!(encode(&VerticalAuthorityJob::from_state(&state).unwrap()), bytes);
    }
}

/// `ATTACKS` fills a leaf of this size with the largest residuals.
#[test]
fn residuals_get_the_most_bits_that_fit_a_word() {
    let spec = TreePlan { labels: LabelPrivacy::Visible, ..small(3, 4) }.spec();
    let bits = [103_800, 103_900, FULL_LEAF_ROWS, FULL_LEAF_ROWS + 100];
    assert_eq!(bits.map(|rows| residual_bits(&spec, rows).unwrap()), [12, 11, 11, 10]);
}

/// `ATTACKS` holds the attack of a single party, which must stay below 0.65. No attack can exceed 0.73 at epsilon 4.
#[test]
fn noise_hides_the_labels_that_exact_sums_reveal() {
    let [exact, noised] =
        [LabelPrivacy::Visible, NOISE].map(|labels| guess_labels(labels, &[1, 2]));
    assert!(exact > 0.86 && noised < 0.73, "AUC {exact} without noise, {noised} with it");
}

/// The label holder knows a column of another party for 1,000 rows, and guesses it for the rest.
#[test]
fn final_scores_reveal_little_of_a_column_that_scores_of_every_tree_give_away() {
    let plan = TreePlan::generate(4, (3, 8), 3000);
    let mut world = TreeWorld::new(4, plan.clone());
    assert_eq!(world.run(), Outcome::Done);
    let guess = |column: usize, seen: Vec<Vec<f64>>| {
        let secret: Vec<f64> =
            plan.columns[1][column].1.iter().map(|value| f64::from(*value)).collect();
        let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
        let columns = (0..seen.len())
            .map(|number| Column { name: format!("x{number}"), kind: kind.clone() })
            .collect();
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "from 0 to 2^21"
        )]
        let labels =
            secret.iter().map(|value| ((value + 1.0) * f64::from(1u32 << 20)) as u32).collect();
        let numeric =
            (0..3000).flat_map(|row| seen.iter().map(move |column| column[row])).collect();
        let data = Dataset { rows: 3000, numeric, levels: Vec::new(), labels };
        let schema = Schema { columns, target: "secret".into(), classes: Vec::new() };
        let known = data.select(&(0..1000).collect::<Vec<_>>());
        let model =
            LocalTrees::train(schema, Some(RealTarget { offset: 0.0, scale_log2: 0 }), &known)
                .unwrap();
        explained(&model.score(&data).unwrap()[1000..], &secret[1000..])
    };
    let of_tree = |tree: &DrawnTree| -> Vec<f64> {
        plan.grower(1, vec![tree.clone()])
            .scores()
            .iter()
            .map(|score| *score as f64 / LEAF_ONE)
            .collect()
    };
    // The label holder's own columns are independent of the secret, so they explain nothing.
    let last = (0..8).map(|column| guess(column, vec![opened_scores(&world)])).sum::<f64>() / 8.0;
    let every = guess(0, world.trees(1).iter().map(of_tree).collect());
    assert!(
        last <= 0.1 && every > 0.7,
        "R2 {last} from final scores, {every} from those of every tree"
    );
}

#[test]
fn a_party_finds_the_column_that_its_score_gives_away() {
    let mut plan = TreePlan::generate(5, (3, 2), 3000);
    plan.classes = plan.columns[1][1].1.iter().map(|value| u32::from(*value > 0.0)).collect();
    plan.trees.trees = 30;
    let mut world = TreeWorld::new(5, plan.clone());
    assert_eq!(world.run(), Outcome::Done);
    let names =
        ["other", "decisive"].map(|name| Column { name: name.into(), kind: ColumnKind::Weekday });
    let grower = plan.grower(1, world.trees(1).to_vec());
    let found = find_revealed(&names, grower.columns(), grower.scores());
    assert_eq!(found.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["decisive"]);
}

#[test]
fn a_party_finds_a_column_that_only_equal_scores_give_away() {
    let names = [Column { name: "odd".into(), kind: ColumnKind::Weekday }];
    let values: Vec<f32> = (0..2560u16).map(|row| f32::from(row % 2)).collect();
    let columns = [TreeColumn { is_category: true, values: values.into() }];
    let count = |levels: i64, shift: u32| {
        let scores: Vec<i64> = (0..2560i64).map(|row| (row % levels) << shift).collect();
        find_revealed(&names, &columns, &scores).len()
    };
    assert_eq!(count(128, 30 - OPENED_BITS), 1);
    // The upload rounds these differences away.
    assert_eq!(count(128, 22 - OPENED_BITS), 0);
}

#[test]
fn a_party_finds_a_category_whose_revealed_levels_are_rare() {
    let names = [Column { name: "region".into(), kind: ColumnKind::Weekday }];
    let count = |level: fn(u16) -> u16, score: fn(u16) -> u16| {
        let values: Vec<f32> = (0..5000).map(|row| f32::from(level(row))).collect();
        let columns = [TreeColumn { is_category: true, values: values.into() }];
        let scores: Vec<i64> =
            (0..5000).map(|row| i64::from(score(row)) << (30 - OPENED_BITS)).collect();
        find_revealed(&names, &columns, &scores).len()
    };
    // Each of 50 levels has its own score.
    assert_eq!(count(|row| row % 50, |row| row % 50), 1);
    // The score identifies a level of 20 rows, and does not separate the two common levels.
    assert_eq!(count(|row| if row < 20 { 2 } else { row % 2 }, |row| u16::from(row < 20)), 1);
    // A level of 40 rows has the highest scores, and no two of them are equal.
    assert_eq!(
        count(|row| u16::from(row < 40), |row| if row < 40 { 100 + row } else { row % 50 }),
        1
    );
    // Among the highest scores, the rare level alternates with the common one.
    assert_eq!(
        count(
            |row| u16::from(row < 80 && row % 2 == 1),
            |row| if row < 80 { 100 + row } else { row % 50 }
        ),
        0
    );
    // The score is independent of the level.
    assert_eq!(count(|row| row % 50, |row| row / 50), 0);
    // The column has only one level.
    assert_eq!(count(|_| 0, |row| row % 50), 0);
}

#[test]
fn a_numeric_target_is_learnt_from_a_fresh_half_of_the_rows_for_each_tree() {
    let trees = VerticalTrees {
        trees: 30,
        row_share: 0.5,
        learning_rate: 0.3,
        depth: 3,
        ..VerticalTrees::default()
    };
    let plan = TreePlan { trees, labelled: 2500, faults: 5, ..TreePlan::generate(8, (3, 1), 3000) };
    let sum = |row: usize| plan.columns.iter().map(|own| f64::from(own[0].1[row])).sum::<f64>();
    let truth: Vec<f64> = (0..3000).map(sum).collect();
    #[expect(clippy::cast_possible_truncation, reason = "at most 3 x 2^16")]
    let numbers = Some(truth.iter().map(|value| (value * 65_536.0) as i64).collect());
    let mut world = TreeWorld::new(8, TreePlan { numbers, ..plan });
    assert_eq!(world.run(), Outcome::Done);
    world.assert_exact(&[1, 2]);
    let used: Vec<&[u32]> = world.tree_rows().collect();
    assert!(used.len() == 30 && used.windows(2).all(|pair| pair[0] != pair[1]));
    for rows in used {
        assert!(rows.len() == 1250 && rows.is_sorted_by(|a, b| a < b) && rows[1249] < 2500);
    }
    let growers = world.repeat_in_plaintext();
    let score = |row: usize| {
        8.0 * growers.iter().map(|own| own.scores()[row]).sum::<i64>() as f64 / LEAF_ONE
    };
    let share = explained(&(2500..3000).map(score).collect::<Vec<_>>(), &truth[2500..]);
    assert!(share > 0.7, "R2 {share}");
}

#[test]
fn a_later_job_of_the_same_parties_opens_the_same_scores_without_a_charge() {
    let mut world = TreeWorld::new(9, small(3, 6));
    assert_eq!(world.run(), Outcome::Done);
    let mut later = world.score_later();
    assert_eq!(later.run(), Outcome::Done);
    assert!(later.opened.len() == 500 && later.opened == world.opened && later.charged.is_empty());
}

#[test]
fn the_request_for_leaves_keeps_its_bytes() {
    let request = LeafRequest {
        freeze: Signed::from_parts(vec![1], Signature([2; 64])),
        ask: Signed::from_parts(vec![3, 4], Signature([5; 64])),
        relay: Some(Signed::from_parts(vec![6], Signature([7; 64]))),
    };
    let message = Message::Vertical(VerticalMessage::Leaves(Box::new(request)));
    let parts: [&[u8]; 7] =
        [&[1, 1, 0, 0x12, 0x0b], &[1, 1], &[2; 64], &[2, 3, 4], &[5; 64], &[1, 1, 6], &[7; 64]];
    let golden = parts.concat();
    assert_eq!(message.to_wire(), golden);
    assert_eq!(Message::from_wire(&golden).unwrap().to_wire(), golden);
    assert!((0..golden.len()).all(|cut| Message::from_wire(&golden[..cut]).is_err()));
}

mod long {
    use super::*;

    /// Each party has 20 columns, of which at most two matter.
    #[test]
    fn the_last_model_gains_from_useful_partners_and_loses_little_to_useless_ones() {
        const LABELLED: usize = 8000;
        let mut plan = TreePlan::generate(10, (4, 20), 12_000);
        let hidden = plan.columns.pop().unwrap();
        (plan.trees.trees, plan.labelled) = (30, u32::try_from(LABELLED).unwrap());
        let rows: Vec<usize> = (0..12_000).collect();
        let (train, test) = rows.split_at(LABELLED);
        for (weight, least_gain) in [(1.0f32, 0.1), (0.0, -0.01)] {
            let part = |party: usize, row: usize| {
                plan.columns[party][0].1[row] + plan.columns[party][1].1[row]
            };
            let is_positive = |row: &usize| {
                part(0, *row) + hidden[0].1[*row] + weight * (part(1, *row) + part(2, *row)) > 1.0
            };
            let truth: Vec<bool> = rows.iter().map(is_positive).collect();
            let mut text = "a,b,target\n".to_owned();
            for (row, is_positive) in truth.iter().enumerate() {
                let (own, label) = (&plan.columns[0], if *is_positive { "yes" } else { "no" });
                writeln!(text, "{},{},{label}", own[0].1[row], own[1].1[row]).unwrap();
            }
            let (table, mut spec) = (Table::parse(text.as_bytes()).unwrap(), plan.spec());
            let kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 0 };
            spec.blocks[0].columns =
                ["a", "b"].map(|name| Column { name: name.into(), kind: kind.clone() }).to_vec();
            let classes = truth.iter().map(|is_positive| u32::from(*is_positive)).collect();
            let mut world = TreeWorld::new(10, TreePlan { classes, ..plan.clone() });
            assert_eq!(world.run(), Outcome::Done);
            let measure = |spec: &VerticalSpec, others: &[f64]| {
                let last = LastModel::train(&table, spec, (train, &others[..LABELLED])).unwrap();
                let scores =
                    last.score(&table, &spec.blocks[0].columns, (test, &others[LABELLED..]));
                average_precision(&scores.unwrap(), &truth[LABELLED..])
            };
            let (mut others, zeros) = (opened_scores(&world), vec![0.0; rows.len()]);
            let (own, joint) = (measure(&spec, &zeros), measure(&spec, &others));
            assert!(joint >= own + least_gain, "average precision {joint}, alone {own}");
            // The controls give useful scores to the wrong rows, or rely on useless scores without the own columns.
            if weight > 0.0 {
                others.rotate_left(1);
            } else {
                spec.blocks[0].columns.clear();
            }
            let control = measure(&spec, &others);
            assert!(
                control < own + least_gain,
                "average precision {control} in the control, alone {own}"
            );
        }
    }

    #[test]
    fn credit_default_reaches_its_auc_at_epsilon_4() {
        let table = read("credit_default.csv.gz");
        let all = infer_schema(&table, "default", &Hints::named("credit_default")).unwrap().columns;
        let mut spec = spec(&table, "credit_default.csv.gz", "default", VerticalModel::Linear, 2);
        for (block, columns) in spec.blocks.iter_mut().zip([&all[..5], &all[5..11], &all[11..]]) {
            block.columns = columns.to_vec();
        }
        let fold = table.position("fold").unwrap();
        let (test, train): (Vec<usize>, Vec<usize>) =
            (0..table.rows()).partition(|row| table.text(*row, fold) == "0");
        let rows = [train.as_slice(), &test].concat();
        let columns =
            spec.blocks.iter().map(|block| read_columns(&table, &block.columns, &rows).unwrap());
        let columns = columns
            .map(|own| {
                own.iter().map(|column| (column.is_category, column.values.to_vec())).collect()
            })
            .collect();
        let (labels, _) = targets(&table, &spec, &rows).unwrap();
        let Targets::Classes(classes) = &labels else { panic!("the target has classes") };
        let labelled = u32::try_from(train.len()).unwrap();
        let mut plan = TreePlan {
            columns,
            classes: classes.clone(),
            labelled,
            ..TreePlan::generate(0, (0, 0), 0)
        };
        let truth: Vec<bool> = classes[train.len()..].iter().map(|class| *class == 1).collect();
        let measure = |plan: TreePlan| {
            let mut world = TreeWorld::new(6, plan);
            assert_eq!(world.run(), Outcome::Done);
            let others = opened_scores(&world);
            let (seen, unseen) = others.split_at(train.len());
            let last = LastModel::train(&table, &spec, (&train, seen)).unwrap();
            let scores = last.score(&table, &spec.blocks[0].columns, (&test, unseen)).unwrap();
            (auc(&scores, &truth), last.gain.unwrap())
        };
        let (area, gain) = measure(plan.clone());
        assert!(area >= 0.77, "AUC {area}");
        assert!(gain.joint > gain.own + 0.1, "{gain:?}");
        // In the control, the rows of one party are misaligned.
        for (_, values) in &mut plan.columns[1] {
            values.rotate_left(rows.len() / 2);
        }
        let (area, _) = measure(plan);
        assert!(area < 0.77, "AUC {area} in the control");
    }
}
