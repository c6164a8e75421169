//! Implements `quorate bench sum`: what one secure sum costs, by role, against bare primitives.
//!
//! All times are CPU time of one thread, unless their name or the key `clock` says otherwise.

mod functional;
mod sum_report;
mod threshold;
mod whole_vector;

use std::fmt::Arguments;
use std::io::Write as _;
use std::time::Instant;

use anyhow::{Context, ensure};
use quorate_crypto::schemes;
use quorate_crypto::sum::PadSuite;
use quorate_protocols::job::MAX_PARTIES;
use quorate_protocols::workload::MAX_DIM;

use crate::clock::cpu_ns;

/// Measure one secure sum of random vectors.
#[derive(clap::Args, Debug, Clone)]
pub struct BenchSum {
    /// Name of the scheme, as `quorate security` lists it.
    #[arg(long, default_value = "pad")]
    pub scheme: String,
    /// Number of contributors.
    #[arg(long, default_value_t = 10)]
    pub parties: u32,
    /// Number of coordinates per vector.
    #[arg(long, default_value_t = 1_000_000)]
    pub dim: u64,
    /// Size of a value in bits, including the sign. The modulus has 32 bits if the sums fit, and otherwise 64.
    #[arg(long, default_value_t = 24)]
    pub bits: u32,
    /// Number of authorities, all of which are needed to decrypt (pad, ddh-mcfe).
    #[arg(long, default_value_t = 1)]
    pub authorities: u32,
    /// Cipher that generates the pads: aes256-ctr (or 1), or chacha20 (or 2).
    #[arg(long = "pad-cipher", value_name = "CIPHER")]
    #[arg(default_value = "aes256-ctr", value_parser = parse_suite)]
    pub suite: PadSuite,
    /// Number of holders of a threshold key, not counting the authority.
    #[arg(long, default_value_t = 3)]
    pub holders: u32,
    /// Number of holders that decrypt a sum together with the authority.
    #[arg(long, default_value_t = 2)]
    pub threshold: u32,
    /// Seed for the keys, values and randomness of a threshold scheme.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// A new Paillier key instead of one from known primes. The search takes a minute or more.
    #[arg(long)]
    pub fresh_key: bool,
    /// Number of measured runs after one warm-up run. The default is 9 for pad, 1 for threshold schemes, and otherwise
    /// 3.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub repeats: Option<u32>,
    /// Output as one JSON object.
    #[arg(long)]
    pub json: bool,
}

fn parse_suite(text: &str) -> Result<PadSuite, String> {
    [PadSuite::Aes256Ctr, PadSuite::ChaCha20]
        .into_iter()
        .zip(["aes256-ctr", "chacha20"])
        .find(|(suite, name)| text == *name || text == suite.number().to_string())
        .map(|(suite, _)| suite)
        .ok_or_else(|| "expected aes256-ctr (or 1), or chacha20 (or 2)".to_owned())
}

/// A report of either kind of scheme.
#[derive(Debug, serde::Serialize)]
#[serde(untagged)]
enum AnySumReport {
    Common(sum_report::SumReport),
    Threshold(threshold::ThresholdBenchReport),
}

/// Runs the bench and prints its report.
///
/// # Errors
/// An unknown scheme, a shape the scheme refuses, or a sum that is wrong.
pub fn run(args: &BenchSum) -> anyhow::Result<()> {
    let (report, exact) = measure(args)?;
    let mut out = std::io::stdout().lock();
    if args.json {
        serde_json::to_writer(&mut out, &report)?;
        writeln!(out)?;
    } else {
        match &report {
            AnySumReport::Common(report) => sum_report::print(&mut out, report)?,
            AnySumReport::Threshold(report) => {
                sum_report::print(&mut out, &report.sum)?;
                threshold::print(&mut out, report)?;
            }
        }
    }
    ensure!(exact, "the opened sum differs from plain integer arithmetic");
    Ok(())
}

/// The report, and whether all sums were exact.
fn measure(args: &BenchSum) -> anyhow::Result<(AnySumReport, bool)> {
    ensure!((2..=MAX_PARTIES).contains(&args.parties), "parties must be within 2..={MAX_PARTIES}");
    ensure!((1..=MAX_DIM).contains(&args.dim), "dim must be within 1..={MAX_DIM}");
    let known = || schemes::all().iter().map(|s| s.info().name).collect::<Vec<_>>().join(", ");
    let scheme = schemes::by_name(&args.scheme)
        .with_context(|| format!("no scheme {:?}; known: {}", args.scheme, known()))?;
    if let Some(scheme) = schemes::threshold_by_id(scheme.info().id) {
        let report = threshold::measure(args, scheme)?;
        let exact = report.sum.exact;
        return Ok((AnySumReport::Threshold(report), exact));
    }
    let report = if functional::can_stream(scheme) {
        functional::measure(args, scheme)?
    } else {
        whole_vector::measure(args, scheme)?
    };
    let exact = report.exact;
    Ok((AnySumReport::Common(report), exact))
}

fn timed<T>(total: &mut u64, work: impl FnOnce() -> T) -> T {
    let start = cpu_ns();
    let out = work();
    *total += cpu_ns() - start;
    out
}

/// Says how far a bench is that has been running for two seconds.
fn progress(started: Instant, what: Arguments<'_>) {
    if started.elapsed().as_secs() >= 2 {
        eprintln!("bench sum: {what}");
    }
}

/// Four decimals are more than any of these figures is worth.
#[must_use]
pub fn round(value: f64) -> f64 {
    (value * 1e4).round() / 1e4
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn args(scheme: &str, dim: u64, bits: u32) -> BenchSum {
        BenchSum {
            scheme: scheme.to_owned(),
            parties: 3,
            dim,
            bits,
            authorities: 2,
            suite: PadSuite::ChaCha20,
            holders: 3,
            threshold: 2,
            seed: 1,
            fresh_key: false,
            repeats: Some(1),
            json: true,
        }
    }

    /// Names that every report has, whatever the scheme.
    const NAMES: [&str; 18] = [
        "scheme",
        "parties",
        "dim",
        "bits",
        "ring_bits",
        "party_ns_per_coord",
        "aggregator_ns_per_coord",
        "authority_ns_per_coord",
        "decryptor_ns_per_coord",
        "opening_ns_per_coord",
        "commit_ns_per_coord",
        "bytes_up_per_coord",
        "bytes_down_per_coord",
        "key_bytes",
        "peak_rss_bytes",
        "baseline_ns_per_coord",
        "party_ratio",
        "exact",
    ];

    #[test]
    fn reports_have_the_stable_names_and_exact_sums() {
        for (scheme, dim, bits, ring) in
            [("pad", 40_000, 30, 32), ("pad", 9, 31, 64), ("ddh-mcfe", 9, 30, 32)]
        {
            let (report, exact) = measure(&args(scheme, dim, bits)).unwrap();
            let report = serde_json::to_value(report).unwrap();
            for name in NAMES {
                assert!(report.get(name).is_some(), "{name} is missing");
            }
            assert_eq!((report["exact"] == true, exact), (true, true));
            assert_eq!(report["ring_bits"], ring);
            assert!(report["decryptor_ns_per_coord"].is_null());
        }
    }

    #[test]
    fn every_scheme_reports_the_minimum_and_the_median_under_the_same_keys() {
        let report_of = |scheme: &str| {
            // One Paillier sum takes seconds.
            let repeats = Some(if scheme == "paillier" { 1 } else { 3 });
            let (report, exact) = measure(&BenchSum { repeats, ..args(scheme, 9, 16) }).unwrap();
            assert!(exact, "{scheme}");
            serde_json::to_value(report).unwrap()
        };
        let pad = report_of("pad");
        let served = schemes::all().iter().map(|scheme| scheme.info()).filter(|info| info.served);
        for scheme in served.map(|info| info.name) {
            let report = report_of(scheme);
            for key in pad.as_object().unwrap().keys() {
                assert!(report.get(key).is_some(), "{scheme} lacks {key}");
                if let Some(minimum) = key.strip_suffix("_median") {
                    let (minimum, median) = (report[minimum].as_f64(), report[key].as_f64());
                    assert!(
                        minimum <= median && minimum.is_some() == median.is_some(),
                        "{scheme} {key}"
                    );
                }
            }
            assert!(report["party_ns_per_coord"].is_f64(), "{scheme}");
        }
    }

    /// Names that threshold schemes add.
    const THRESHOLD_NAMES: [&str; 11] = [
        "holders",
        "threshold",
        "key_source",
        "verify_reply_ns_per_coord",
        "add_ns_per_coord",
        "verify_partial_ns_per_coord",
        "combine_ns_per_coord",
        "bytes_partial_per_coord",
        "share_baseline_ns_per_coord",
        "share_ratio",
        "key_setup_ns",
    ];

    #[test]
    fn threshold_schemes_report_every_name_and_exact_sums() {
        for (scheme, bits, ring, known) in
            [("elgamal", 20, 32, false), ("paillier", 32, 64, true), ("paillier", 20, 32, true)]
        {
            let (report, exact) = measure(&args(scheme, 9, bits)).unwrap();
            let report = serde_json::to_value(report).unwrap();
            for name in NAMES.iter().chain(&THRESHOLD_NAMES) {
                assert!(report.get(name).is_some(), "{name} is missing");
            }
            assert_eq!((report["exact"] == true, exact), (true, true));
            assert_eq!(report["ring_bits"], ring);
            assert_eq!(report["key_source"] == "dealt over known primes", known);
            assert!(report["decryptor_ns_per_coord"].is_f64());
        }
    }

    #[test]
    fn impossible_sums_are_refused() {
        assert!(measure(&args("none", 9, 24)).is_err());
        assert!(measure(&args("pad", 0, 24)).is_err());
        assert!(measure(&args("pad", 9, 63)).is_err());
        assert!(measure(&args("pad", 9, 0)).is_err());
        assert!(measure(&BenchSum { parties: 1, ..args("pad", 9, 24) }).is_err());
        assert!(measure(&args("elgamal", 9, 1)).is_err());
        assert!(measure(&args("paillier", 9, 63)).is_err());
        for (holders, threshold) in [(0, 0), (3, 0), (3, 4), (65, 2)] {
            assert!(measure(&BenchSum { holders, threshold, ..args("elgamal", 9, 20) }).is_err());
        }
    }
}
