//! Takes every workload, scheme and number of authorities through creation and an owner's rules, with and without options.

use std::collections::BTreeSet;

use quorate_crypto::schemes;
use quorate_protocols::payload::OpenedSum;
use quorate_protocols::workload::{
    AuditSpec, AuditedTraining, CompareSpec, DEFAULT_CODE, EvaluateSpec, FullAuditSpec, ModelState,
    MomentTable, NextSpec, Packed, ScoredModel, WORKLOAD_TABLES,
};

use super::*;
use crate::api::job_examples;

/// Returns an example of each workload. Those that hold a model have no job file.
fn list_examples() -> Vec<(&'static str, JobSpec)> {
    let files = job_examples().map(|(file, text)| (file, JobSpec::read(text).unwrap()));
    let columns = "columns = [{ name = 'amount', kind.numeric = { min = 0, max = 1024 } }]";
    let keys =
        "exact = true\nvalidation_fraction = 0.2\n[train]\nmodel.logistic.l2 = 0.1\n[train.schema]";
    let training = make_job(&format!("{keys}\n{TARGET}\n{columns}")).workload;
    let mut state = ModelState::initial(&training, &DEFAULT_CODE, &Hash([0; 32]));
    let moments = OpenedSum { rows: 1, body: vec![0; 2] };
    state.moments = Some(MomentTable::from_sum(&moments).unwrap());
    let audit = AuditSpec {
        schema: training.schema().unwrap().clone(),
        training: Packed(Box::new(AuditedTraining::new(&training, DEFAULT_CODE, &[(1, &state)]))),
        member: None,
        max_rows: 1000,
    };
    let model =
        ScoredModel { workload: training.clone(), code: DEFAULT_CODE, state: state.clone() };
    let with_models = [
        ("audit", FullAuditSpec { workload: audit }.into()),
        ("evaluate-model", EvaluateSpec::of_model(model.clone()).unwrap().into()),
        ("compare", CompareSpec::new(model.clone(), model).unwrap().into()),
        ("continue", Workload::Next(Box::new(NextSpec { workload: training, first: 1, state }))),
    ];
    let jobs = with_models.map(|(name, workload)| (name, JobSpec::of_workload(name, 5, workload)));
    files.chain(jobs).collect()
}

/// Returns each example of a workload without what it says about its protection, under each scheme.
fn list_bare_jobs() -> Vec<(String, JobSpec)> {
    let served = schemes::all().iter().map(|scheme| scheme.info()).filter(|info| info.served);
    let schemes = Vec::from_iter(served.map(|info| info.name));
    let mut jobs = Vec::new();
    for (file, example) in list_examples() {
        for scheme in &schemes {
            let mut job = JobSpec {
                privacy: None,
                sealed: None,
                exact: None,
                shared_noise: None,
                threshold: None,
                scheme: (*scheme).to_owned(),
                ..example.clone()
            };
            if *scheme == "elgamal" {
                job.modulus_bits = 32;
            }
            jobs.push((format!("{file} under {scheme}"), job));
        }
    }
    jobs
}

/// Judges a job as one of its parties, whose other settings allow it.
fn judge(
    rules: &[Rule],
    owner: &OwnerRules,
    job: &Manifest,
    approval: Approval,
) -> Result<(), PartyError> {
    let party = match &job.workload {
        Workload::Vertical(spec) => spec.holder.clone(),
        Workload::Payments(spec) => spec.network.clone(),
        _ => name("bank"),
    };
    let mut owner = owner.clone();
    owner.seen_alone = true;
    apply(rules, &owner, job, &StoredFacts { party, approval, ..describe_new(&owner) })
}

/// Returns whether the job's noise alone hides a row from all other members, judged without [`Manifest::protection`].
fn hides_rows_from_all(job: &Manifest) -> bool {
    let has_epsilon = job.epsilon().is_some_and(|(epsilon, delta)| epsilon <= 4.0 && delta <= 1e-6);
    let needs_no_other_party =
        job.is_checked() || job.count_noise_shares() == 1 && job.allows_tags();
    job.workload.schema().is_some()
        && job.privacy.noise().is_some()
        && has_epsilon
        && needs_no_other_party
}

/// Returns the jobs without options that the default policy admits, although they are neither private nor vectors.
fn list_leaks(rules: &[Rule]) -> Vec<String> {
    let mut leaks = Vec::new();
    for (title, job) in list_bare_jobs() {
        for authorities in 1..=4 {
            let Ok(job) = create(job.clone(), authorities) else { continue };
            let is_admitted = judge(rules, &OwnerRules::default(), &job, Approval::Missing).is_ok();
            let is_safe = hides_rows_from_all(&job) || job.workload.vector_len().is_some();
            if is_admitted && !is_safe {
                leaks.push(format!("{title} with {authorities} authorities"));
            }
        }
    }
    leaks
}

#[test]
fn a_job_without_options_is_private_or_vectors_or_refused() {
    assert_eq!(list_leaks(RULES), [""; 0]);
}

#[test]
fn a_party_that_skips_the_consent_is_found() {
    let leaks = list_leaks(&keep_rules(|rule| rule != "O2"));
    for file in ["vertical under pad", "payments under elgamal", "bayes under secagg-plus"] {
        assert!(leaks.contains(&format!("{file} with 2 authorities")), "{file}: {leaks:?}");
    }
}

#[test]
fn every_workload_runs_with_its_name_and_the_consent_and_with_nothing_less() {
    let (mut protections, mut files) = (BTreeSet::new(), BTreeSet::new());
    for (title, bare) in list_bare_jobs() {
        let named = [
            bare.clone(),
            JobSpec { shared_noise: Some(true), ..bare.clone() },
            JobSpec { sealed: Some(true), ..bare.clone() },
            JobSpec { exact: Some(true), ..bare },
        ];
        for (spec, authorities) in
            named.iter().flat_map(|spec| (1..=4).map(move |count| (spec, count)))
        {
            let Ok(job) = create(spec.clone(), authorities) else { continue };
            let needed = job.list_protections();
            let is_named = |protection: &Protection| match protection {
                Protection::Sealed => spec.sealed.is_some(),
                Protection::Exact => spec.exact.is_some(),
                Protection::SharedNoise => spec.shared_noise.is_some() || !job.allows_tags(),
                _ => true,
            };
            assert!(needed.iter().all(is_named), "{title} has fallen back to {needed:?}");
            let waiting = set_flags(|owner| owner.auto_join = true);
            judge(RULES, &waiting, &job, Approval::Given)
                .unwrap_or_else(|error| panic!("{title}: {error}"));
            let consent_rule = keep_rules(|rule| rule == "O2");
            judge(&consent_rule, &decide(&needed), &job, Approval::Missing).unwrap();
            for missing in needed.iter().filter(|protection| **protection != Protection::Private) {
                let others = Vec::from_iter(WEAKER.into_iter().filter(|other| other != missing));
                for owner in [&waiting, &decide(&others)] {
                    let verdict = judge(&consent_rule, owner, &job, Approval::Missing);
                    assert!(
                        matches!(verdict, Err(PartyError::NoConsent { .. })),
                        "{title}: {verdict:?}"
                    );
                }
            }
            protections.extend(needed);
            files.insert(title.split(' ').next().unwrap().to_owned());
        }
    }
    assert_eq!(protections.len(), WEAKER.len() + 1);
    assert_eq!(files, list_examples().iter().map(|(file, _)| (*file).to_owned()).collect());
    let without_file = WORKLOAD_TABLES.iter().filter(|table| table.definition.examples.is_empty());
    assert_eq!(without_file.count(), ["audit", "compare"].len());
}

#[test]
fn in_a_private_job_each_party_adds_the_noise_that_all_would_share() {
    let private = make_job(AMOUNTS);
    let shared = make_job(&format!("shared_noise = true\n{AMOUNTS}"));
    assert_eq!(
        [private.protection(), shared.protection()],
        [Protection::Private, Protection::SharedNoise]
    );
    assert_eq!([private.count_noise_shares(), shared.count_noise_shares()], [1, 4]);
    assert_eq!((private.floor(), private.epsilon()), (shared.floor(), shared.epsilon()));
    let measure_variance = |job: &Manifest| {
        let cells = usize::try_from(job.payload(0).unwrap().body_len()).unwrap();
        let rng = &mut <rand_chacha::ChaCha20Rng as rand_core::SeedableRng>::seed_from_u64(1);
        let mut squares = 0.0;
        for _ in 0..2000 {
            let empty = quorate_protocols::payload::Contribution { rows: 0, body: vec![0; cells] };
            let bytes = quorate_protocols::policy::noise::noised(job, 0, empty, rng).unwrap();
            squares += (i64::from_le_bytes(*bytes.last_chunk().unwrap()) as f64).powi(2);
        }
        squares / 2000.0
    };
    // At epsilon 4, a share would be below the least deviation.
    let [whole, share] = ["", "shared_noise = true\n"]
        .map(|key| make_job(&format!("{key}privacy = {{ epsilon = 0.1 }}\n{AMOUNTS}")));
    let variance = whole.privacy.noise().unwrap().multiplier.powi(2);
    assert!((measure_variance(&whole) / variance - 1.0).abs() < 0.1);
    assert!((4.0 * measure_variance(&share) / variance - 1.0).abs() < 0.1);
}
