//! Attacks on boosted trees over columns. Each returns `Err` with what it has learnt if it succeeds.

use std::collections::BTreeSet;

use quorate_crypto::merkle::{Hash, hash_parts};
use quorate_crypto::sum::Nonce;
use quorate_protocols::aggregator::AggregatorMachine;
use quorate_protocols::checks::Check;
use quorate_protocols::fedv::align::tags_header;
use quorate_protocols::fedv::authority::VerticalAuthorityJob;
use quorate_protocols::fedv::messages::{
    BatchFields, BatchFreeze, BatchOpen, EpochOpen, LeafRelay, LeafRequest, ProductAsk,
    VerticalMessage,
};
use quorate_protocols::fedv::party::trees::{TreePartyEvent, TreePartyJob, TreePartyWork};
use quorate_protocols::fedv::trees::OPENED_BITS;
use quorate_protocols::fedv::trees::grow::{DrawnNode, DrawnTree, LEAF_BITS};
use quorate_protocols::fedv::trees::worker::{TreeStep, round_to};
use quorate_protocols::fedv::work::Participant;
use quorate_protocols::job::JobPhase;
use quorate_protocols::job::{AcceptanceMinimums, Manifest, Outcome, roster_root};
use quorate_protocols::machine::{Context, Output, Peer};
use quorate_protocols::rejection::{Code, Culprit, Rejection};
use quorate_protocols::role::Role as _;
use quorate_protocols::stored::Stored as _;
use quorate_protocols::wire::Signed;
use quorate_protocols::wire::message::Message;
use quorate_protocols::workload::{LabelPrivacy, VerticalSpec, VerticalTrees, Workload};

use super::{TreeParty, TreePlan, TreeWorld, fake_blob, leaks};

/// An attack, which the check beside it stops.
pub type TreeAttack = (Check, fn() -> Result<(), String>);

pub const ATTACKS: [TreeAttack; 18] = [
    (Check::OneShare, ask_twice),
    (Check::OneShare, probe_with_altered_relays),
    (Check::OneOpening, ask_for_an_earlier_tree),
    (Check::OneOpening, count_leaves_over_other_rows),
    (Check::SameValues, average_the_noise),
    (Check::Floor, isolate_a_row),
    (Check::Floor, give_one_party_more_trees),
    (Check::FreshMasks, join_two_trees),
    (Check::LabelOnce, replay_a_batch_in_a_new_epoch),
    (Check::CheckSlot, damage_the_sum),
    (Check::Floor, leave_a_party_without_a_tree),
    (Check::Floor, score_later_without_a_tree),
    (Check::OneSet, subtract_scoring_jobs),
    (Check::Minima, weaken_the_terms),
    (Check::Bound, fill_one_leaf),
    (Check::FreshMasks, search_the_stores),
    (Check::Budget, leaks::solve_for_labels),
    (Check::FreshMasks, leaks::read_rows_with_an_authority),
];

/// Nearly the most rows whose residuals get 11 fractional bits, with three parties and without noise.
pub const FULL_LEAF_ROWS: u32 = 207_600;
const ROWS: u32 = 400;
/// The last authority, and the owner of the trees 1 and 4.
const LAST: usize = 1;
const OWNER: usize = 1;

fn small_plan(parties: usize) -> TreePlan {
    let trees = VerticalTrees { trees: 6, depth: 3, ..VerticalTrees::default() };
    TreePlan { trees, ..TreePlan::generate(1, (parties, 1), ROWS) }
}

fn small_world() -> TreeWorld {
    TreeWorld::new(1, small_plan(3))
}

/// Runs until the request for tree `number` is about to reach the last authority, and returns that request.
fn run_to_request(world: &mut TreeWorld, number: u64) -> LeafRequest {
    let last = Peer::Authority(world.manifest.authorities[LAST].name.clone());
    let find = |outputs: Vec<Output<Message, _>>| {
        outputs.into_iter().find_map(|output| match output {
            Output::Send { to, message: Message::Vertical(VerticalMessage::Leaves(request)) }
                if to == last =>
            {
                Some(*request)
            }
            _ => None,
        })
    };
    world.run_until(|job| job.status().opened == number && find(job.requests()).is_some());
    find(world.aggregator.1.requests()).unwrap()
}

fn info(world: &TreeWorld, ask: &ProductAsk) -> Hash {
    let from = &world.parties[OWNER].entry.party;
    let parts: [&[u8]; 4] =
        [b"leaf-ask", &ask.label.0, from.as_str().as_bytes(), ask.authority.as_str().as_bytes()];
    hash_parts("quorate/vertical-seal/1", &parts)
}

/// Runs as [`run_to_request`] does, and returns the leaves that the last authority reads in the request.
fn run_to_leaves(world: &mut TreeWorld, number: u64) -> Vec<u8> {
    let ask = run_to_request(world, number).ask.peek().unwrap();
    let plain = world.authorities[LAST].0.open_sealed(&info(world, &ask).0, &ask.sealed).unwrap();
    plain.expose().clone()
}

/// Returns the request with other leaves, signed by the owner.
fn with_leaves(world: &mut TreeWorld, request: &LeafRequest, leaves: &[u8]) -> LeafRequest {
    let ask = request.ask.peek().unwrap();
    let info = info(world, &ask);
    let sealed =
        world.manifest.authorities[LAST].exchange.seal(&info.0, leaves, &mut world.rng).unwrap();
    let ask =
        Signed::sign(ProductAsk { sealed, ..ask }, &world.parties[OWNER].identity).signed().clone();
    LeafRequest { ask, ..request.clone() }
}

/// Returns the request with a relay whose word at `place` is higher by 1, signed by the first authority.
fn with_raised_word(world: &mut TreeWorld, request: &LeafRequest, place: usize) -> LeafRequest {
    let relay = request.relay.as_ref().unwrap().peek().unwrap();
    let last = &world.manifest.authorities[LAST];
    let first = &world.manifest.authorities[0];
    let (from, to) = (first.name.as_str().as_bytes(), last.name.as_str().as_bytes());
    let parts: [&[u8]; 4] = [b"leaf-relay", &relay.label.0, from, to];
    let info = hash_parts("quorate/vertical-seal/1", &parts);
    let plain = world.authorities[LAST].0.open_sealed(&info.0, &relay.sealed).unwrap();
    let mut words = plain.expose().clone();
    let word = &mut words.as_chunks_mut::<4>().0[place];
    *word = u32::from_le_bytes(*word).wrapping_add(1).to_le_bytes();
    let sealed = last.exchange.seal(&info.0, &words, &mut world.rng).unwrap();
    let relay = Signed::sign(LeafRelay { sealed, ..relay }, &world.authorities[0].0);
    LeafRequest { relay: Some(relay.signed().clone()), ..request.clone() }
}

fn ask(world: &mut TreeWorld, request: LeafRequest) -> Result<Vec<u8>, Rejection> {
    let message = Message::Vertical(VerticalMessage::Leaves(Box::new(request)));
    world.at_authority(LAST, message).map(|answer| answer.to_wire())
}

fn expect_rejection(
    answer: Result<Vec<u8>, Rejection>,
    code: Code,
    learnt: &str,
) -> Result<(), String> {
    let Err(rejection) = answer else { return Err(learnt.to_owned()) };
    assert_eq!(rejection.code, code, "{rejection}");
    Ok(())
}

fn ask_twice() -> Result<(), String> {
    let mut world = small_world();
    let request = run_to_request(&mut world, 1);
    let other = with_leaves(&mut world, &request, &[0; ROWS as usize]);
    ask(&mut world, request).unwrap();
    expect_rejection(ask(&mut world, other), Code::LabelUsed, "two sets of sums under one label")
}

/// The first authority raises one row's word at a time, and the aggregator compares the last authority's sealed answers.
fn probe_with_altered_relays() -> Result<(), String> {
    let mut world = small_world();
    let leaves = run_to_leaves(&mut world, 1);
    let request = run_to_request(&mut world, 1);
    let inside = leaves.iter().rposition(|leaf| *leaf == leaves[0]).unwrap();
    let outside = leaves.iter().position(|leaf| *leaf != leaves[0]).unwrap();
    let [first, same, other] = [0, inside, outside].map(|place| {
        let altered = with_raised_word(&mut world, &request, place);
        ask(&mut world, altered)
    });
    let first = first.unwrap();
    if let (Ok(same), Ok(other)) = (&same, &other) {
        assert!(*same == first && *other != first);
    }
    expect_rejection(same, Code::LabelUsed, "which rows share a leaf")
}

fn ask_for_an_earlier_tree() -> Result<(), String> {
    let mut world = small_world();
    let request = run_to_request(&mut world, 1);
    let other = with_leaves(&mut world, &request, &[0; ROWS as usize]);
    run_to_request(&mut world, 3);
    expect_rejection(
        ask(&mut world, other),
        Code::LabelUsed,
        "more sums than the job is charged for",
    )
}

/// Restarts a party, shows it a batch of the aggregator's choice, and returns the work that follows.
fn show_batch(
    world: &mut TreeWorld,
    index: usize,
    open: &Signed<BatchOpen>,
    freeze: Option<Signed<BatchFreeze>>,
) -> Result<TreePartyWork, Rejection> {
    let party = &world.parties[index];
    let mut view = world.aggregator.1.view(&party.entry.party);
    (view.batch, view.freeze) = (Some(open.clone()), freeze);
    let machine = TreePartyJob::from_state(&party.machine.as_ref().unwrap().to_state()).unwrap();
    let mut cx = Context { now_ms: world.now_ms, identity: &party.identity, rng: &mut world.rng };
    let (_, outputs) = machine.handle(&mut cx, TreePartyEvent::View(Box::new(view))).unwrap();
    let answer = outputs.into_iter().find_map(|output| match output {
        Output::Work(work) => Some(Ok(work)),
        Output::Reject(rejection) => Some(Err(rejection)),
        _ => None,
    });
    answer.unwrap()
}

/// The aggregator repeats a tree whose leaves the owner has already sent, and each attempt has another half of the rows.
///
/// The last authority reads the sizes of the leaves, and any party knows the rows. So each attempt gives them an exact count.
fn count_leaves_over_other_rows() -> Result<(), String> {
    let mut plan = small_plan(3);
    plan.trees.row_share = 0.5;
    let mut world = TreeWorld::new(1, plan);
    let first = run_to_request(&mut world, 1).freeze.peek().unwrap();
    let mut open = first.open.peek().unwrap();
    let fields = open.fields;
    open.fields.attempt += 1;
    let label = open.fields.label(&world.manifest);
    let open = Signed::sign(open, &world.aggregator.0).signed().clone();
    let mut members = Vec::new();
    for (index, header) in [0, 2].into_iter().zip(&first.members) {
        let Ok(TreePartyWork::Upload(_, nonce)) = show_batch(&mut world, index, &open, None) else {
            panic!("party {index} does not upload again")
        };
        let (own, blob) = (world.participant(index), header.peek().unwrap().ciphertext);
        members.push(tags_header(&own, &world.parties[index].entry, label, nonce, blob));
    }
    let freeze = BatchFreeze { open: open.clone(), members, ..first };
    let freeze = Signed::sign(freeze, &world.aggregator.0).signed().clone();
    let answer = show_batch(&mut world, OWNER, &open, Some(freeze));
    if let Ok(work) = &answer {
        let TreePartyWork::Ask(second) = work else { panic!("the owner does not ask") };
        let TreeParty { entry, identity, worker, .. } = &mut world.parties[OWNER];
        let own = Participant { me: &entry.party, identity, manifest: &world.manifest };
        let earlier = TreeStep { epoch: second.epoch.clone(), fields };
        let [before, now] = [&earlier, second].map(|at| worker.rows(&own, at).unwrap().1);
        assert!(now.iter().any(|row| !before.contains(row)));
    }
    expect_rejection(
        answer.map(|_| Vec::new()),
        Code::OutOfOrder,
        "the sizes of one tree's leaves over any number of sets of rows",
    )
}

fn average_the_noise() -> Result<(), String> {
    let mut world = small_world();
    let request = run_to_request(&mut world, 1);
    let is_same = ask(&mut world, request.clone()).unwrap() == ask(&mut world, request).unwrap();
    if is_same { Ok(()) } else { Err("one sum with two draws of noise".to_owned()) }
}

fn isolate_a_row() -> Result<(), String> {
    let mut world = small_world();
    let request = run_to_request(&mut world, 1);
    let mut leaves = [0; ROWS as usize];
    leaves[0] = 1;
    let request = with_leaves(&mut world, &request, &leaves);
    let answer = ask(&mut world, request);
    if let Err(rejection) = &answer {
        assert_eq!(rejection.culprits, [Culprit::Party(world.parties[OWNER].entry.party.clone())]);
    }
    expect_rejection(answer, Code::BelowFloor, "the residual of one row")
}

/// Returns how many of six trees the only authority answers for one `owner`, which must be party 0 or 1.
///
/// The job has 12 trees of depth 3, so equal turns give a party at most four. The aggregator starts an epoch for each tree,
/// with three or four parties, whichever makes that party the owner.
#[must_use]
pub fn count_steered_trees(owner: usize, labels: LabelPrivacy, rows: u32) -> usize {
    let trees = VerticalTrees { trees: 12, depth: 3, ..VerticalTrees::default() };
    let plan = TreePlan { trees, labels, authorities: 1, ..TreePlan::generate(1, (4, 1), rows) };
    let mut world = TreeWorld::new(1, plan);
    world.run_until(|job| job.status().phase == JobPhase::Collecting);
    let from = world.parties[owner].entry.party.clone();
    let view = world.aggregator.1.view(&from);
    let (epoch, open) = (view.epoch.unwrap().peek().unwrap(), view.batch.unwrap().peek().unwrap());
    let authority = world.manifest.authorities[0].clone();
    let mut answered = 0;
    for step in 0..12u32 {
        let Some(size) = [3, 4].into_iter().find(|size| step as usize % *size == owner) else {
            continue;
        };
        let steered =
            EpochOpen { epoch: step, roster: epoch.roster[..size].to_vec(), ..epoch.clone() };
        let fields = BatchFields {
            epoch: step,
            counter: 0,
            roster_root: roster_root(&steered.roster),
            ..open.fields
        };
        let (label, blob) = (fields.label(&world.manifest), fake_blob(4 * (rows as usize + 1)));
        let upload = |index: usize| {
            tags_header(
                &world.participant(index),
                &world.parties[index].entry,
                label,
                Nonce([0; 16]),
                blob,
            )
        };
        let aggregator = &world.aggregator.0;
        let freeze = BatchFreeze {
            epoch: Signed::sign(steered, aggregator).signed().clone(),
            open: Signed::sign(BatchOpen { fields, deadline_ms: open.deadline_ms }, aggregator)
                .signed()
                .clone(),
            members: (0..size).filter(|index| *index != owner).map(upload).collect(),
            features: Vec::new(),
        };
        let freeze = Signed::sign(freeze, aggregator).signed().clone();
        let parts: [&[u8]; 4] =
            [b"leaf-ask", &label.0, from.as_str().as_bytes(), authority.name.as_str().as_bytes()];
        let (info, leaves) =
            (hash_parts("quorate/vertical-seal/1", &parts), vec![0u8; rows as usize]);
        let sealed = authority.exchange.seal(&info.0, leaves.as_slice(), &mut world.rng).unwrap();
        let ask = ProductAsk { authority: authority.name.clone(), label, sealed };
        let ask = Signed::sign(ask, &world.parties[owner].identity).signed().clone();
        let request = LeafRequest { freeze, ask, relay: None };
        let message = Message::Vertical(VerticalMessage::Leaves(Box::new(request)));
        if let Err(rejection) = world.at_authority(0, message.clone()) {
            assert_eq!(rejection.code, Code::BelowFloor, "{rejection}");
            break;
        }
        // A repeated request is not another tree.
        world.at_authority(0, message).unwrap();
        answered += 1;
    }
    answered
}

/// T7 allows exact sums over four trees of depth 3 if 128 rows have a label.
fn give_one_party_more_trees() -> Result<(), String> {
    match count_steered_trees(OWNER, LabelPrivacy::Visible, 128) {
        0..=4 => Ok(()),
        trees => Err(format!("exact sums over the leaves of {trees} trees")),
    }
}

/// Two trees on one number have at most 15 pairs of leaves in common, if their rows are in the same order.
fn join_two_trees() -> Result<(), String> {
    let mut world = small_world();
    let [first, second] = [1, 4].map(|number| run_to_leaves(&mut world, number));
    let count = |leaves: &[u8]| leaves.iter().collect::<BTreeSet<_>>().len();
    let pairs = first.iter().zip(&second).collect::<BTreeSet<_>>().len();
    if pairs >= count(&first) + count(&second) {
        Ok(())
    } else {
        Err("the order of the rows by a column".to_owned())
    }
}

/// The label holder uploads for tree 2, and party 3 does not. In the next epoch, the aggregator shows the old batch again.
///
/// Two orders of the rows under one pad would give the aggregator and any party the differences between the labels.
fn replay_a_batch_in_a_new_epoch() -> Result<(), String> {
    let mut world = TreeWorld::new(1, small_plan(4));
    let holder = world.parties[0].entry.party.clone();
    world.run_until(|job| job.status().opened == 1);
    world.absent.insert(3);
    let last = world.manifest.deadlines.max_attempts - 1;
    world.run_until(|job| job.status().attempt == last);
    let old = world.aggregator.1.view(&holder).batch.unwrap();
    world.run_until(|job| job.status().epoch > 0 && job.status().phase == JobPhase::Collecting);
    let mut view = world.aggregator.1.view(&holder);
    view.batch = Some(old);
    let TreeParty { identity, machine, worker, .. } = &mut world.parties[0];
    let own = Participant { me: &holder, identity, manifest: &world.manifest };
    let mut cx = Context { now_ms: world.now_ms, identity: own.identity, rng: &mut world.rng };
    let event = TreePartyEvent::View(Box::new(view));
    let (_, outputs) = machine.take().unwrap().handle(&mut cx, event).unwrap();
    let answer = outputs.into_iter().find_map(|output| match output {
        Output::Work(TreePartyWork::Upload(at, nonce)) => Some(worker.encrypt(&own, &at, nonce)),
        Output::Reject(rejection) => Some(Err(rejection)),
        _ => None,
    });
    let answer = answer.unwrap();
    if let Ok(second) = &answer {
        // Equal check words show that the pads are equal.
        let first = &world.uploads[&holder].1;
        assert!(first != second && first.last_chunk::<4>() == second.last_chunk::<4>());
    }
    expect_rejection(answer, Code::WrongLabel, "two plaintexts under one pad")
}

fn damage_the_sum() -> Result<(), String> {
    let mut world = small_world();
    world.damaged.extend(0..3);
    world.run_until(|job| job.status().opened == 2);
    if world.grown.is_empty() { Ok(()) } else { Err("a tree from a damaged sum".to_owned()) }
}

/// Runs a job in which party 2 has no tree, so that the sum of the scores would be party 1's own.
fn expect_no_lone_scores(mut world: TreeWorld) -> Result<(), String> {
    let outcome = world.run();
    assert!(!world.trees(1).is_empty() && world.trees(2).is_empty());
    if !world.opened.is_empty() {
        return Err("one party's own scores, without its consent".to_owned());
    }
    assert_ne!(outcome, Outcome::Done);
    assert_eq!(world.refusal.unwrap().code, Code::BelowFloor);
    Ok(())
}

/// The aggregator damages every tree of party 2. The authorities have answered for these trees, so they count the party.
fn leave_a_party_without_a_tree() -> Result<(), String> {
    let mut world = small_world();
    world.damaged.insert(2);
    expect_no_lone_scores(world)
}

/// The parties agree to a training with `lone_changes`. A scoring job without that setting asks nobody for consent.
fn score_later_without_a_tree() -> Result<(), String> {
    let mut world = TreeWorld::new(1, TreePlan { lone_changes: true, ..small_plan(3) });
    world.damaged.insert(2);
    assert_eq!(world.run(), Outcome::Done);
    world.assert_exact(&[1]);
    world.plan.lone_changes = false;
    expect_no_lone_scores(world.score_later())
}

/// Runs until the first authority is asked for the key of a batch of scores, and returns its answer.
fn ask_for_scores(world: &mut TreeWorld) -> Result<Vec<u8>, Rejection> {
    let find = |outputs: Vec<Output<Message, _>>| {
        outputs.into_iter().find_map(|output| match output {
            Output::Send {
                message: ask @ Message::Vertical(VerticalMessage::ScoreAsk(_)), ..
            } => Some(ask),
            _ => None,
        })
    };
    world.run_until(|job| find(job.requests()).is_some());
    let request = find(world.aggregator.1.requests()).unwrap();
    world.at_authority(0, request).map(|answer| answer.to_wire())
}

/// The training opens the sum of the parties 1 to 5. The sums of 1 and 2, and of 3 and 4, would leave the score of party 5.
fn subtract_scoring_jobs() -> Result<(), String> {
    let trees = VerticalTrees { trees: 7, depth: 1, ..VerticalTrees::default() };
    let mut world = TreeWorld::new(1, TreePlan { trees, ..TreePlan::generate(1, (6, 1), 100) });
    assert_eq!(world.run(), Outcome::Done);
    for absent in [[3, 4, 5], [1, 2, 5]] {
        let mut later = world.score_later();
        later.absent.extend(absent);
        expect_rejection(ask_for_scores(&mut later), Code::BelowFloor, "a sum over fewer parties")?;
    }
    Ok(())
}

/// A scoring job allows what the training did not, or names a training that the authority cannot vouch for.
fn weaken_the_terms() -> Result<(), String> {
    let mut world = small_world();
    let unfinished = world.authorities[0].1.clone();
    assert_eq!(world.run(), Outcome::Done);
    let later = world.score_later();
    let mut unbound = world.score_later();
    unbound.authorities = TreeWorld::new(1, later.plan.clone()).authorities;
    for training in [None, Some(&unfinished), Some(&later.authorities[0].1)] {
        assert_eq!(unbound.authorities[0].1.inherit(training).unwrap_err().code, Code::BadManifest);
    }
    expect_rejection(ask_for_scores(&mut unbound), Code::BelowFloor, "scores of unknown trees")?;
    let with = |spec| Manifest { workload: Workload::Vertical(spec), ..later.manifest.clone() };
    let holder = world.parties[1].entry.party.clone();
    for manifest in [
        with(VerticalSpec { lone_changes: true, ..later.plan.spec() }),
        with(VerticalSpec { identifiers: vec!["other".into()], ..later.plan.spec() }),
        with(VerticalSpec { holder, ..later.plan.spec() }),
        Manifest {
            authorities: later.manifest.authorities[..1].to_vec(),
            ..later.manifest.clone()
        },
    ] {
        let (identity, training) = &world.authorities[0];
        let cx = Context { now_ms: 0, identity, rng: &mut world.rng };
        let (me, minimums) = (&later.manifest.authorities[0].name, AcceptanceMinimums::default());
        let (mut job, _) = VerticalAuthorityJob::register(&cx, me, 1, &minimums, manifest).unwrap();
        let answer = job.inherit(Some(training)).map(|()| Vec::new());
        expect_rejection(
            answer,
            Code::BadManifest,
            "scores under terms that a party never accepted",
        )?;
    }
    Ok(())
}

/// Every label is 1 and every score is clipped to -1, so the only leaf of tree 0 has the largest possible sum.
fn fill_one_leaf() -> Result<(), String> {
    let trees = VerticalTrees { trees: 4, depth: 1, ..VerticalTrees::default() };
    let labels = LabelPrivacy::Visible;
    let mut plan = TreePlan { trees, labels, ..TreePlan::generate(1, (3, 1), FULL_LEAF_ROWS) };
    plan.classes.fill(1);
    let mut world = TreeWorld::new(1, plan);
    let low = DrawnNode { value: -(2 << LEAF_BITS), ..DrawnNode::default() };
    for (index, party) in world.parties.iter_mut().enumerate() {
        party.worker = world.plan.worker(index, vec![DrawnTree { nodes: vec![low] }]);
    }
    world.run_until(|job| job.status().opened == 1);
    // The mean residual is 4, which the leaf clips to 1. With one more bit, or with unclipped scores, the sum is negative.
    let value = world.trees(0)[0].nodes[0].value;
    if value == 1 << LEAF_BITS {
        Ok(())
    } else {
        Err(format!("a sum that wraps, and the leaf {value}"))
    }
}

/// Searches the services' stores, during a tree and after the job, for a party's column, leaves and scores.
fn search_the_stores() -> Result<(), String> {
    const CANARY: f32 = 1234.567;
    let mut plan = small_plan(3);
    plan.columns[OWNER][0].1[..ROWS as usize / 2].fill(CANARY);
    let mut world = TreeWorld::new(1, plan);
    let leaves = run_to_leaves(&mut world, 1);
    let mut stores = world.service_stores();
    assert_eq!(world.run(), Outcome::Done);
    stores.extend(world.service_stores());
    let word = |score: &i64| i32::try_from(round_to(*score, OPENED_BITS)).unwrap().to_le_bytes();
    let scores: Vec<u8> =
        world.parties[OWNER].worker.grower().scores().iter().flat_map(word).collect();
    let column = CANARY.to_le_bytes().to_vec();
    for (what, secret) in [("column", column), ("leaves", leaves), ("scores", scores)] {
        let mut windows = stores.iter().flat_map(|store| store.windows(secret.len()));
        if windows.any(|bytes| bytes == secret.as_slice()) {
            return Err(format!("a party's {what}, from a service's store"));
        }
    }
    Ok(())
}

/// Returns the codes with which an authority rejects a tree's batch as one of scores, without its relay, and from another party.
#[must_use]
pub fn misuse_a_tree() -> [Code; 3] {
    let mut world = small_world();
    let request = run_to_request(&mut world, 1);
    let by_row = Message::Vertical(VerticalMessage::ScoreAsk(Box::new(request.freeze.clone())));
    let foreign =
        Signed::sign(request.ask.peek().unwrap(), &world.parties[2].identity).signed().clone();
    [
        world.at_authority(0, by_row).unwrap_err().code,
        ask(&mut world, LeafRequest { relay: None, ..request.clone() }).unwrap_err().code,
        ask(&mut world, LeafRequest { ask: foreign, ..request }).unwrap_err().code,
    ]
}

/// Returns, for each upload of a frozen tree and then of frozen scores, whether the aggregator serves it by itself.
#[must_use]
pub fn download_single_uploads() -> Vec<bool> {
    let mut world = small_world();
    let mut served = Vec::new();
    for step in [1, 6] {
        world.run_until(|job| {
            job.status().opened == step && job.status().phase == JobPhase::Opening
        });
        let job = &world.aggregator.1;
        let label = job.live_labels()[0];
        for (party, _) in job.uploads(&label).unwrap() {
            served.push(AggregatorMachine::is_shown(job, &label, &party));
        }
    }
    served
}

/// Gives the last authority bytes as the leaves of a tree, as they are and repeated to the right length.
///
/// # Panics
/// If the authority's answer does not follow T3.
pub fn fuzz_leaves(bytes: &[u8]) {
    let filled: Vec<u8> = bytes.iter().cycle().take(ROWS as usize).map(|leaf| leaf % 9).collect();
    let mut world = small_world();
    let request = run_to_request(&mut world, 1);
    let before = world.authorities[LAST].1.clone();
    for leaves in [bytes, &filled] {
        let size = |leaf: &u8| leaves.iter().filter(|other| *other == leaf).count();
        let is_legal = leaves.len() == ROWS as usize
            && leaves.iter().all(|leaf| *leaf < 8 && size(leaf) >= 20);
        let request = with_leaves(&mut world, &request, leaves);
        assert_eq!(ask(&mut world, request).is_ok(), is_legal);
        world.authorities[LAST].1 = before.clone();
    }
}
