//! Boosted trees over columns: exactness under faults, what the sums and scores reveal, and quality.

use quorate_client::learn::data::{Dataset, Hints, infer_schema};
use quorate_client::learn::local_trees::LocalTrees;
use quorate_client::learn::metrics::auc;
use quorate_client::vertical::block::targets;
use quorate_client::vertical::fit::explained;
use quorate_client::vertical::trees::{LastModel, find_revealed, read_columns};
use quorate_crypto::keys::Identity;
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::fedv::linear::Targets;
use quorate_protocols::fedv::trees::grow::{DrawnTree, LEAF_ONE};
use quorate_protocols::fedv::trees::{OPENED_BITS, leaf_noise, leaf_sigma, residual_bits};
use quorate_protocols::job::Outcome;
use quorate_protocols::rejection::Code;
use quorate_protocols::workload::{
    Column, ColumnKind, LabelPrivacy, RealTarget, Schema, VerticalModel, VerticalSpec,
    VerticalTrees, Workload,
};
use quorate_tests::vertical::trees::attacks::{ATTACKS, fuzz_leaves, misuse_a_tree};
use quorate_tests::vertical::trees::{TreePlan, TreeWorld};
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

#[test]
fn the_largest_sum_fits_its_word_and_no_service_stores_a_value() {
    const ROWS: u32 = 131_000;
    const CANARY: f32 = 1234.567;
    let trees = VerticalTrees { trees: 4, depth: 1, ..VerticalTrees::default() };
    let mut plan =
        TreePlan { trees, labels: LabelPrivacy::Visible, ..TreePlan::generate(1, (3, 1), ROWS) };
    plan.classes.fill(1);
    plan.columns[1][0].1[..ROWS as usize / 2].fill(CANARY);
    assert_eq!(
        (residual_bits(&plan.spec(), ROWS), residual_bits(&plan.spec(), ROWS + 100)),
        (Ok(12), Ok(11))
    );
    let mut world = TreeWorld::new(1, plan);
    world.run_until(|job| job.status().opened == 1 && job.status().phase == "opening");
    for state in world.service_states() {
        assert!(!state.windows(4).any(|bytes| bytes == CANARY.to_le_bytes()));
    }
    assert_eq!(world.run(), Outcome::Done);
    assert_eq!(world.trees(0)[0].nodes[0].value, 1 << 30);
    world.assert_exact(&[1, 2]);
}

/// A party solves its own sums for random labels, by least squares with the penalty that suits the noise.
#[test]
fn noise_hides_the_labels_that_exact_sums_reveal() {
    let mut rng = ChaCha20Rng::seed_from_u64(2);
    let classes: Vec<u32> = (0..2000).map(|_| rng.next_u32() & 1).collect();
    let plan = TreePlan { classes, ..TreePlan::generate(2, (3, 5), 2000) };
    let mut world = TreeWorld::new(2, plan.clone());
    assert_eq!(world.run(), Outcome::Done);
    let grower = plan.grower(1, Vec::new());
    let mut leaves: Vec<Vec<usize>> = Vec::new();
    for tree in world.trees(1) {
        let mut own = vec![Vec::new(); tree.nodes.len()];
        (0..2000).for_each(|row| own[tree.find_leaf(grower.columns(), row)].push(row));
        leaves.extend(own.into_iter().filter(|rows| !rows.is_empty()));
    }
    let truth: Vec<bool> = plan.classes.iter().map(|class| *class == 1).collect();
    let authority = Identity::generate(&mut rng);
    let attack = |labels| {
        let spec = VerticalSpec { labels, ..plan.spec() };
        let noise =
            leaf_noise(&authority, &spec, &hash_parts("test", &[]), (leaves.len(), 12)).unwrap();
        let penalty = 4.0 * leaf_sigma(&spec).powi(2);
        let (mut guess, mut duals) = (vec![0.0; 2000], vec![0.0; leaves.len()]);
        for _ in 0..30 {
            for ((rows, noise), dual) in leaves.iter().zip(noise.iter()).zip(&mut duals) {
                let miss: f64 =
                    rows.iter().map(|row| f64::from(plan.classes[*row]) - 0.5 - guess[*row]).sum();
                let change = (miss + *noise as f64 / 4096.0 - penalty * *dual)
                    / (rows.len() as f64 + penalty);
                *dual += change;
                rows.iter().for_each(|row| guess[*row] += change);
            }
        }
        auc(&guess, &truth)
    };
    let (exact, noised) = (attack(LabelPrivacy::Visible), attack(NOISE));
    assert!(exact > 0.72 && noised < 0.65, "AUC {exact} without noise, {noised} with it");
}

/// The label holder knows a column of another party for 1,000 rows, and guesses it for the rest.
#[test]
fn final_scores_reveal_little_of_a_column_that_scores_of_every_tree_give_away() {
    let plan = TreePlan::generate(4, (3, 5), 3000);
    let mut world = TreeWorld::new(4, plan.clone());
    assert_eq!(world.run(), Outcome::Done);
    let secret: Vec<f64> = plan.columns[1][0].1.iter().map(|value| f64::from(*value)).collect();
    let guess = |seen: Vec<Vec<f64>>| {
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
    let (last, every) =
        (guess(vec![opened_scores(&world)]), guess(world.trees(1).iter().map(of_tree).collect()));
    assert!(
        last < 0.2 && every > 0.7,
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
        .map(|own| own.iter().map(|column| (column.is_category, column.values.to_vec())).collect())
        .collect();
    let (labels, _) = targets(&table, &spec, &rows).unwrap();
    let Targets::Classes(classes) = &labels else { panic!("the target has classes") };
    let labelled = u32::try_from(train.len()).unwrap();
    let mut world = TreeWorld::new(
        6,
        TreePlan {
            columns,
            classes: classes.clone(),
            labelled,
            ..TreePlan::generate(0, (0, 0), 0)
        },
    );
    assert_eq!(world.run(), Outcome::Done);
    let others = opened_scores(&world);
    let (seen, unseen) = others.split_at(train.len());
    let last = LastModel::train(&table, &spec, (&train, seen)).unwrap();
    let scores = last.score(&table, &spec.blocks[0].columns, (&test, unseen)).unwrap();
    let area =
        auc(&scores, &classes[train.len()..].iter().map(|class| *class == 1).collect::<Vec<_>>());
    assert!(area >= 0.77, "AUC {area}");
    let gain = last.gain.unwrap();
    assert!(gain.joint > gain.own + 0.1, "{gain:?}");
}
