//! The wire format, and what hostile bytes may do to it: nothing.

mod sealed_records;
mod transcript;

use proptest::prelude::*;
use quorate_crypto::keys::{ExchangeKey, VerifyKey};
use quorate_crypto::merkle::hash_parts;
use quorate_protocols::job::{AuthorityKey, Manifest};
use quorate_protocols::round::messages::{Message, SubmitHeader};
use quorate_protocols::wire::{Name, Signed, encode};
use quorate_protocols::workload::{
    AuditSpec, AuditedTraining, BayesSpec, BoostSpec, Column, ColumnKind, DEFAULT_CODE,
    EvaluateSpec, EvaluatedSpec, FairBy, FairSpec, Fairness, FullAuditSpec, ModelSpec, ModelState,
    Packed, Robust, RobustSpec, Schema, StatsSpec, TrainSpec, TreeSpec, Workload,
};
use quorate_simulation::payments::fuzz as payments;
use quorate_simulation::sim::fuzz;
use quorate_simulation::vertical::fuzz as vertical;

/// One line per message: its name and its bytes in hex.
const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../vectors/wire.txt");

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn present() -> String {
    let mut lines = vec![format!("submit-header {}", hex(fuzz::header_sample()))];
    lines.extend(fuzz::samples().iter().map(|(name, bytes)| format!("{name} {}", hex(bytes))));
    let all = vertical::samples().iter();
    lines.extend(all.map(|(name, bytes)| format!("{name} {}", hex(bytes))));
    let all = payments::samples().iter();
    lines.extend(all.map(|(name, bytes)| format!("{name} {}", hex(bytes))));
    let all = payments::inner_samples().iter();
    lines.extend(all.map(|(name, bytes)| format!("payments/{name} {}", hex(bytes))));
    lines.extend(manifests().iter().map(|(name, bytes)| format!("manifest/{name} {}", hex(bytes))));
    lines.join("\n") + "\n"
}

/// Manifests of jobs over tables: a job's id is the hash of these bytes.
fn manifests() -> Vec<(&'static str, Vec<u8>)> {
    let numeric = ColumnKind::Numeric { offset: 0.5, scale_log2: 3 };
    let category = ColumnKind::Category { levels: vec!["x".into(), "y".into()] };
    let column = |name: &str, kind| Column { name: name.into(), kind };
    let schema = Schema {
        columns: vec![column("a", numeric), column("b", category)],
        target: "t".into(),
        classes: vec!["0".into(), "1".into()],
    };
    let train = TrainSpec::default_for(schema.clone(), ModelSpec::LOGISTIC);
    let steps = TrainSpec::steps_for(schema.clone(), ModelSpec::LOGISTIC);
    let trees = BoostSpec::default_for(schema.clone());
    let released = BoostSpec { edition: 1, max_step: 0.0, l2: 1.0, ..trees.clone() };
    let newton = TrainSpec::of_all(schema.clone(), ModelSpec::LOGISTIC, 3);
    let by = vec![vec!["b".into()]];
    let stats = StatsSpec { schema: schema.clone(), by, max_rows: 9 };
    let evaluate = EvaluateSpec::of_scores(schema.clone(), Some("a".into()));
    let models = [(1, &ModelState::default())];
    let training =
        Packed(Box::new(AuditedTraining::new(&train.clone().into(), DEFAULT_CODE, &models)));
    let audit =
        AuditSpec { schema: schema.clone(), training, member: Some("b".into()), max_rows: 9 };
    let fair = Fairness { column: "b".into(), by: FairBy::Weights, strength: 1.0 };
    let workloads = [
        ("train", Workload::Train(train.clone())),
        ("steps", Workload::Train(steps)),
        ("tree", Workload::Tree(TreeSpec::default_for(schema.clone()))),
        ("bayes", Workload::Bayes(BayesSpec::default_for(schema.clone()))),
        (
            "evaluated",
            Workload::Evaluated(EvaluatedSpec { train: train.clone(), held_out_permille: 200 }),
        ),
        ("boost", Workload::Boost(released)),
        ("stats", Workload::Stats(stats)),
        ("trees", Workload::Boost(BoostSpec { edition: 2, ..trees.clone() })),
        ("bundled-trees", Workload::Boost(BoostSpec { edition: 4, ..trees.clone() })),
        ("staggered-trees", Workload::Boost(trees)),
        ("newton", Workload::Train(newton)),
        ("evaluate", Workload::Evaluate(evaluate)),
        ("audit", Workload::Audit(audit.clone())),
        ("full-audit", Workload::FullAudit(FullAuditSpec { workload: audit })),
        ("fair", Workload::Fair(FairSpec { train: train.clone(), fair })),
        ("robust", Workload::Robust(RobustSpec { train, robust: Robust::of_groups(3) })),
    ];
    let name = |text: &str| Name::new(text).expect("a name");
    let (verify, exchange) = (VerifyKey([1; 32]), ExchangeKey([1; 32]));
    let authority = AuthorityKey { name: name("a"), epoch: 0, verify, exchange };
    let manifest = |workload| {
        let authorities = vec![authority.clone()];
        let protocol = quorate_protocols::hybrid_alpha::PROTOCOL_ID;
        Manifest::plain(name("t"), VerifyKey([2; 32]), authorities, protocol, workload)
    };
    workloads.map(|(name, workload)| (name, encode(&manifest(workload)))).into()
}

/// A difference here is a new wire version. `QUORATE_BLESS=1` writes the file anew.
#[test]
fn the_wire_format_is_the_committed_one() {
    if std::env::var_os("QUORATE_BLESS").is_some() {
        std::fs::write(GOLDEN, present()).expect("the file can be written");
    }
    let golden = std::fs::read_to_string(GOLDEN).expect("vectors are committed");
    for (golden, present) in golden.lines().zip(present().lines()) {
        assert_eq!(golden, present);
    }
    assert_eq!(golden.lines().count(), present().lines().count());
    assert_eq!(fuzz::samples().len(), 20, "one of each message");
    assert_eq!(vertical::samples().len(), 9, "one of each message of vertical jobs");
    assert_eq!(payments::samples().len(), 7, "one of each message of payments jobs");
    assert_eq!(payments::inner_samples().len(), 22, "one of each message in letters");
}

#[test]
fn samples_read_back() {
    for (name, bytes) in fuzz::samples() {
        let message = Message::from_wire(bytes).expect(name);
        assert_eq!(message.to_wire(), *bytes, "{name}");
        fuzz::fuzz_message(bytes);
        for cut in 0..bytes.len() {
            assert!(Message::from_wire(&bytes[..cut]).is_err(), "{name} cut at {cut}");
        }
        let mut longer = bytes.clone();
        longer.push(0);
        assert!(Message::from_wire(&longer).is_err(), "{name} with a byte more");
    }
    for (name, bytes) in vertical::samples() {
        assert_eq!(Message::from_wire(bytes).expect(name).to_wire(), *bytes, "{name}");
        vertical::fuzz_message(bytes);
        // What a seed share or a key seals, 100 bytes and more, is cut anywhere to the same effect.
        for cut in (0..bytes.len()).step_by(1 + bytes.len() / 400) {
            assert!(Message::from_wire(&bytes[..cut]).is_err(), "{name} cut at {cut}");
        }
    }
    for (name, bytes) in payments::samples() {
        assert_eq!(Message::from_wire(bytes).expect(name).to_wire(), *bytes, "{name}");
        payments::fuzz_message(bytes);
        for cut in (0..bytes.len()).step_by(1 + bytes.len() / 400) {
            assert!(Message::from_wire(&bytes[..cut]).is_err(), "{name} cut at {cut}");
        }
    }
    payments::inner_samples().values().for_each(|bytes| payments::fuzz_inner(bytes));
    vertical::views().into_iter().for_each(vertical::fuzz_view);
    let header = fuzz::header_sample();
    assert_eq!(header.len(), 256);
    fuzz::fuzz_submit_header(header);
    for cut in 0..header.len() {
        assert!(Signed::<SubmitHeader>::from_wire(&header[..cut]).is_err());
    }
}

/// Writes what the fuzzers of vertical and payments jobs begin with: every message, view and state of the
/// simulators, behind the bytes by which the target tells them apart.
#[test]
#[ignore = "writes files: CONTRIBUTING.md says when"]
fn seeds_of_the_fuzzers() -> std::io::Result<()> {
    let corpus = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/corpus");
    let write = |target: &str, kind: &[u8], bytes: &[u8]| {
        let input = [kind, bytes].concat();
        std::fs::create_dir_all(corpus.join(target))?;
        std::fs::write(corpus.join(target).join(hash_parts("seed", &[&input]).to_string()), input)
    };
    for bytes in vertical::samples().values() {
        write("vertical", &[0], bytes)?;
        for which in 0..vertical::SIGNED {
            write("vertical", &[1, which], &bytes[5..])?;
        }
    }
    vertical::views().into_iter().try_for_each(|bytes| write("vertical", &[2], bytes))?;
    vertical::states().into_iter().try_for_each(|bytes| write("vertical", &[3], bytes))?;
    payments::samples().values().try_for_each(|bytes| write("payments", &[0], bytes))?;
    for bytes in payments::inner_samples().values() {
        write("payments", &[1], bytes)?;
        for which in 0..payments::SIGNED {
            write("payments", &[2, which], &bytes[3..])?;
        }
    }
    payments::states().into_iter().try_for_each(|bytes| write("payments", &[3], bytes))
}

/// A length that promises more than the bytes hold is refused before anything is allocated for it.
#[test]
fn declared_lengths_allocate_nothing() {
    for (_, bytes) in fuzz::samples() {
        for at in 3..bytes.len().min(64) {
            let mut hostile = bytes.clone();
            hostile.truncate(at);
            hostile.extend_from_slice(&[0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f]);
            fuzz::fuzz_message(&hostile);
        }
    }
}

/// A sample with some bytes changed, inserted or cut: this reaches far behind the first decoder.
fn mutated(bytes: &[u8], edits: &[(usize, u8)], cut: usize) -> Vec<u8> {
    let mut out = bytes.to_vec();
    for (at, value) in edits {
        let at = at % out.len();
        out[at] = *value;
    }
    if cut < out.len() {
        out.truncate(cut);
    }
    out
}

/// Returns 100, and in `make soak` 1,000.
fn count_cases() -> u32 {
    std::env::var("QUORATE_SIM_SEEDS")
        .map_or(0, |seeds| seeds.parse::<u32>().unwrap() / 100)
        .max(100)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(count_cases()))]

    #[test]
    fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..600)) {
        fuzz::fuzz_message(&bytes);
        fuzz::fuzz_submit_header(&bytes);
        fuzz::fuzz_signed(&bytes);
        fuzz::fuzz_state(&bytes);
        fuzz::fuzz_holder(&bytes);
    }

    #[test]
    fn mutated_asks_and_transcripts_never_panic(
        which in 0usize..2,
        edits in proptest::collection::vec((any::<usize>(), any::<u8>()), 0..4),
        cut in 0usize..20_000,
    ) {
        fuzz::fuzz_holder(&mutated(&fuzz::holder_samples()[which], &edits, cut));
    }

    #[test]
    fn mutated_messages_never_panic(
        which in 0usize..20,
        edits in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..4),
        cut in 0usize..8_000,
    ) {
        let (_, bytes) = &fuzz::samples()[which];
        fuzz::fuzz_message(&mutated(bytes, &edits, cut));
        // The body of a signed sample, signed again: 3 bytes of frame and 1 of variant come first.
        fuzz::fuzz_signed(&mutated(&bytes[4..], &edits, cut));
    }

    #[test]
    fn mutated_vertical_messages_never_panic(
        which in any::<usize>(),
        edits in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..4),
        cut in 0usize..4_000,
    ) {
        let samples = vertical::samples();
        let bytes = samples.values().nth(which % samples.len()).expect("a sample");
        vertical::fuzz_message(&mutated(bytes, &edits, cut));
        // The body of a signed sample: 3 bytes of frame and 2 of variants come first.
        vertical::fuzz_signed(&mutated(&bytes[5..], &edits, cut));
        let views = vertical::views();
        vertical::fuzz_view(&mutated(views[which % views.len()], &edits, cut));
        let states = vertical::states();
        vertical::fuzz_state(&mutated(states[which % states.len()], &edits, usize::MAX));
    }

    #[test]
    fn mutated_headers_never_panic(
        edits in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..4),
    ) {
        let bytes = mutated(fuzz::header_sample(), &edits, usize::MAX);
        fuzz::fuzz_submit_header(&bytes);
        fuzz::fuzz_signed(&bytes[..192]);
    }

    #[test]
    fn mutated_states_never_panic(
        which in any::<usize>(),
        edits in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..4),
    ) {
        let states = fuzz::state_samples();
        fuzz::fuzz_state(&mutated(&states[which % states.len()], &edits, usize::MAX));
    }
}

proptest! {
    // Each goes to nine machines, with real keys.
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn mutated_payments_messages_never_panic(
        which in any::<usize>(),
        edits in proptest::collection::vec((any::<usize>(), any::<u8>()), 1..4),
        cut in 0usize..4_000,
    ) {
        let samples = payments::samples();
        let bytes = samples.values().nth(which % samples.len()).expect("a sample");
        payments::fuzz_message(&mutated(bytes, &edits, cut));
        let samples = payments::inner_samples();
        let bytes = samples.values().nth(which % samples.len()).expect("a sample");
        payments::fuzz_inner(&mutated(bytes, &edits, cut));
        // The body of a signed sample: a byte of its variant and its length come first.
        payments::fuzz_signed(&mutated(&bytes[3..], &edits, cut));
        let states = payments::states();
        payments::fuzz_state(&mutated(states[which % states.len()], &edits, usize::MAX));
    }
}
