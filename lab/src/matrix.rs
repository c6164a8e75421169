//! The matrix: schemes by parties, coordinates and bits, smallest sums first, in the time that is given.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{bail, ensure};
use quorate_crypto::schemes;
use quorate_crypto::sum::{Family, SchemeInfo};
use quorate_protocols::security_properties::SecurityProperties;
use quorate_protocols::{hybrid_alpha, masking, threshold};
use serde::{Deserialize, Serialize};

use crate::folder::{Measurements, RunSpread, SecurityLevel, build_of};
use crate::program::Program;
use crate::sum::{PhaseTimes, SumCase, SumFigures};

/// Measure every scheme for several numbers of parties, coordinates and bits, with and without dropouts. Results that
/// the output folder already holds are reused.
#[derive(clap::Args, Clone, Debug)]
pub struct MatrixArgs {
    /// Time limit, in minutes. Measurements that would exceed it are skipped and reported.
    #[arg(long, default_value_t = 10.0)]
    pub minutes: f64,
    /// Numbers of parties.
    #[arg(long, value_name = "N,M", value_delimiter = ',', default_values_t = [3, 10, 30, 100])]
    pub parties: Vec<u32>,
    /// Numbers of coordinates per vector.
    #[arg(long, value_name = "N,M", value_delimiter = ',', default_values_t = [1_000, 10_000, 100_000, 1_000_000, 10_000_000])]
    pub dims: Vec<u64>,
    /// Sizes of one party's value, in bits, including the sign.
    #[arg(long, value_name = "N,M", value_delimiter = ',', default_values_t = [16, 32])]
    pub bits: Vec<u32>,
    /// Schemes to measure. The default is all.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    pub schemes: Vec<String>,
    /// Program that adds further schemes; see `lab/example`. The default is `quorate-lab`, if it is in the same folder
    /// as this program.
    #[arg(long, value_name = "PROGRAM")]
    pub also: Vec<PathBuf>,
    /// Output folder for matrix.json, matrix.html, matrix.csv and matrix.tex.
    #[arg(long, default_value = "quorate-matrix")]
    pub out: PathBuf,
    /// Fresh measurements of these schemes and sizes, even if the output folder already holds them.
    #[arg(long)]
    pub again: bool,
    /// A copy of matrix.json on standard output.
    #[arg(long)]
    pub json: bool,
}

/// What a scheme is, and who learns what where it is served.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchemeInfoRow {
    /// Its name.
    pub name: String,
    /// Its construction.
    pub family: Family,
    /// The paper.
    pub source: String,
    /// What the opener learns beyond the sum.
    pub leakage: String,
    /// Whether services accept it.
    pub served: bool,
    /// What each role learns: role and guarantee of the protocol's card.
    pub learns: Vec<[String; 2]>,
}

impl SchemeInfoRow {
    /// What the registry says of a scheme, and the card of the protocol that serves its family.
    #[must_use]
    pub fn of(info: &SchemeInfo) -> Self {
        let card: SecurityProperties = match info.family {
            Family::Threshold => threshold::CARD,
            Family::PairwiseMasking => masking::CARD,
            _ => hybrid_alpha::CARD,
        };
        let learns = card.guarantees.iter().map(|of| [of.role.to_owned(), of.learns.to_owned()]);
        Self {
            name: info.name.to_owned(),
            family: info.family,
            source: info.source.to_owned(),
            leakage: info.leakage.to_owned(),
            served: info.served,
            learns: if info.served { learns.collect() } else { Vec::new() },
        }
    }
}

/// A scheme that can be measured.
pub trait MeasuredScheme {
    /// What it is.
    fn about(&self) -> SchemeInfoRow;

    /// Returns what tells this build of the scheme from others, whose figures are then measured again. By default that is the
    /// running program, unless services accept the scheme: such a scheme changes only with the version.
    fn build(&self) -> Option<String> {
        let program = std::env::current_exe().ok().filter(|_| !self.about().served);
        program.map(|program| build_of(&program))
    }

    /// Returns the security level, if the scheme states one.
    fn describe_security(&self) -> Option<SecurityLevel> {
        let about = self.about();
        SecurityLevel::of_served(&about.name).filter(|_| about.served)
    }

    /// Takes one sum.
    ///
    /// # Errors
    /// When the scheme refuses a sum of this size.
    fn measure(&mut self, case: &SumCase) -> anyhow::Result<SumFigures>;
}

/// One scheme and one size.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MatrixRow {
    /// The scheme.
    pub scheme: String,
    /// The size.
    #[serde(flatten)]
    pub case: SumCase,
    /// What was measured.
    pub figures: Option<SumFigures>,
    /// Why nothing was.
    pub left_out: Option<String>,
    /// Time that the row took.
    pub seconds: f64,
}

/// All that is stored, and all that the page shows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Matrix {
    /// Version of the program.
    pub version: String,
    /// The processor.
    pub processor: String,
    /// What is measured.
    pub clock: String,
    /// The schemes.
    pub schemes: Vec<SchemeInfoRow>,
    /// The rows, by size.
    pub rows: Vec<MatrixRow>,
}

/// Measures and writes the matrix.
///
/// # Errors
/// An unknown scheme, a folder that cannot be written, a sum that is not exact.
pub fn run(args: &MatrixArgs, own: Vec<Box<dyn MeasuredScheme>>) -> anyhow::Result<()> {
    ensure!(args.minutes > 0.0, "--minutes must be above 0");
    let served = schemes::all().iter().filter(|scheme| scheme.info().served);
    let mut subjects: Vec<Box<dyn MeasuredScheme>> =
        served.map(|scheme| crate::scheme(*scheme)).collect();
    subjects.extend(own);
    for program in programs(args) {
        subjects.extend(Program::subjects(&program)?);
    }
    if !args.schemes.is_empty() {
        let known: Vec<String> = subjects.iter().map(|subject| subject.about().name).collect();
        if let Some(unknown) = args.schemes.iter().find(|name| !known.contains(name)) {
            bail!("no scheme {unknown:?}; known: {}", known.join(", "));
        }
        subjects.retain(|subject| args.schemes.contains(&subject.about().name));
    }
    let mut run = MatrixRun::new(args, &subjects)?;
    let all = |case| (0..subjects.len()).map(move |subject| (subject, case));
    let mut open: Vec<(usize, SumCase)> = cases(args).into_iter().flat_map(all).collect();
    // A slow moment of the machine can make a sum look too long, so those that were left out get a second look.
    for longest in LONGEST_SHARES {
        run.probed.clear();
        for (subject, case) in std::mem::take(&mut open) {
            if !run.row(subjects[subject].as_mut(), case, longest)? {
                open.push((subject, case));
            }
        }
    }
    run.finish(open.len())
}

/// Programs with more schemes: those that are named, or the one with the published schemes.
fn programs(args: &MatrixArgs) -> Vec<PathBuf> {
    if !args.also.is_empty() {
        return args.also.clone();
    }
    let here = std::env::current_exe().ok();
    let beside = here.filter(|path| path.file_stem().is_none_or(|name| name != "quorate-lab"));
    let beside = beside.map(|path| path.with_file_name("quorate-lab")).filter(|path| path.exists());
    if beside.is_none() && args.schemes.is_empty() {
        eprintln!(
            "skipping the reference implementations of the published schemes; build them with `cargo build --release -p \
             quorate-lab --features published`"
        );
    }
    beside.into_iter().collect()
}

/// All sizes, the smallest sums first.
fn cases(args: &MatrixArgs) -> Vec<SumCase> {
    let mut cases = Vec::new();
    for &parties in &args.parties {
        for &dim in &args.dims {
            for &bits in &args.bits {
                // Everybody stays, or a third drops out.
                let gone = [0, parties / 3];
                cases.extend(gone.map(|gone| SumCase { parties, gone, dim, bits }));
            }
        }
    }
    cases.sort_by_key(|case| (u64::from(case.parties) * case.dim, *case));
    cases.dedup();
    cases
}

/// Of how many coordinates one is tried before the first sum of a kind.
const PROBE: u64 = 100;
/// The share of all time from which a probe takes no more coordinates.
const PROBE_SHARE: f64 = 0.005;

/// The share of all time that one sum may take, at the first look and at the second.
const LONGEST_SHARES: [f64; 2] = [0.05, 0.1];

/// Runs of a sum whose median is taken, as long as they need no more than [`RUNS_SHARE`] of all time.
const RUNS: usize = 10;
const RUNS_SHARE: f64 = 0.001;

/// A matrix that is being made.
struct MatrixRun<'a> {
    args: &'a MatrixArgs,
    stored: Measurements,
    /// Seconds of a scheme's sums of so many bits until one was measured: of each, and for each party and coordinate.
    probed: BTreeMap<(String, u32), [f64; 2]>,
    started: Instant,
    saved: Instant,
    wrong: Vec<String>,
    /// Number of cases that a scheme rejected, by scheme and reason.
    unsupported: BTreeMap<(String, String), usize>,
}

impl<'a> MatrixRun<'a> {
    fn new(args: &'a MatrixArgs, subjects: &[Box<dyn MeasuredScheme>]) -> anyhow::Result<Self> {
        let matrix = Matrix {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            processor: processor(),
            clock: "CPU time of one process".to_owned(),
            schemes: Vec::new(),
            rows: Vec::new(),
        };
        let mut stored = Measurements::read(&args.out, matrix)?;
        for subject in subjects {
            let about = subject.about();
            if let Some(build) = subject.build() {
                stored.set_build(&about.name, build);
            }
            stored.security.remove(&about.name);
            stored
                .security
                .extend(subject.describe_security().map(|security| (about.name.clone(), security)));
            match stored.matrix.schemes.iter_mut().find(|known| known.name == about.name) {
                Some(known) => *known = about,
                None => stored.matrix.schemes.push(about),
            }
        }
        if !stored.matrix.rows.is_empty() {
            eprintln!("found {} existing rows in {}", stored.matrix.rows.len(), args.out.display());
        }
        let (now, probed, unsupported) = (Instant::now(), BTreeMap::new(), BTreeMap::new());
        Ok(Self { args, stored, probed, started: now, saved: now, wrong: Vec::new(), unsupported })
    }

    /// Seconds that a row may take by those that were measured, if any says so.
    fn foreseen(&self, name: &str, case: &SumCase) -> Option<f64> {
        let smaller = self.stored.matrix.rows.iter().filter(|row| {
            let SumCase { parties, dim, bits, .. } = row.case;
            row.scheme == name
                && row.figures.is_some()
                && bits == case.bits
                && parties <= case.parties
                && dim <= case.dim
        });
        let size = |case: &SumCase| u64::from(case.parties) * case.dim;
        let nearest = smaller.max_by_key(|row| size(&row.case))?;
        let more = f64::from(case.parties) / f64::from(nearest.case.parties);
        // Masks are between all pairs.
        Some(nearest.seconds * more * size(case) as f64 / size(&nearest.case) as f64)
    }

    /// Seconds that a sum may take, by one over a part of its coordinates.
    fn probe(&mut self, subject: &mut dyn MeasuredScheme, scheme: &str, case: &SumCase) -> f64 {
        let size = f64::from(case.parties) * case.dim as f64;
        let kind = (scheme.to_owned(), case.bits);
        if let Some([fixed, each]) = self.probed.get(&kind) {
            return fixed + each * size;
        }
        let mut seconds = |dim| {
            let start = Instant::now();
            subject
                .measure(&SumCase { dim, ..*case })
                .map_or(0.0, |_| start.elapsed().as_secs_f64())
        };
        // The first makes keys and tables.
        seconds(1);
        // The probe grows only while it is quick, so that it keeps to the time limit too.
        let (longest, wanted) = (self.args.minutes * 60.0 * PROBE_SHARE, case.dim.div_ceil(PROBE));
        let (mut dim, mut once) = (1, seconds(1));
        while dim < wanted && once < longest {
            dim = wanted.min(4 * dim);
            once = seconds(dim);
        }
        let twice = seconds(2 * dim);
        let each = (twice - once).max(0.0) / (f64::from(case.parties) * dim as f64);
        let fixed = (2.0 * once - twice).max(0.0);
        self.probed.insert(kind, [fixed, each]);
        fixed + each * size
    }

    /// Measures a row, unless the folder has it. Returns false if it would take more than the share `longest` of all time.
    fn row(
        &mut self,
        subject: &mut dyn MeasuredScheme,
        case: SumCase,
        longest: f64,
    ) -> anyhow::Result<bool> {
        let scheme = subject.about().name;
        if !self.args.again && self.stored.has_figures(&scheme, &case) {
            return Ok(true);
        }
        let budget = self.args.minutes * 60.0;
        let left = budget - self.started.elapsed().as_secs_f64();
        let is_over = left < budget / 100.0;
        let foreseen = match self.foreseen(&scheme, &case) {
            Some(seconds) => seconds,
            None if is_over => 0.0,
            None => self.probe(subject, &scheme, &case),
        };
        // Some room for what takes longer than it should, and for the schemes that come after.
        let too_long = is_over || foreseen > budget * longest || foreseen * 1.5 > left;
        let mut row = MatrixRow { scheme, case, figures: None, left_out: None, seconds: 0.0 };
        let mut spread = None;
        if too_long {
            let takes = format!("would take about {} s", foreseen.ceil());
            row.left_out =
                Some(if is_over { "the time limit was reached".to_owned() } else { takes });
        } else {
            match repeat(subject, &case, budget * RUNS_SHARE) {
                Ok((runs, seconds)) => {
                    let figures = medians(&runs);
                    if !figures.exact {
                        self.wrong.push(format!("{} {case:?}", row.scheme));
                    }
                    spread = Some(RunSpread {
                        scheme: row.scheme.clone(),
                        case,
                        runs: runs.len(),
                        party_deviation_ms: deviation(&runs, |ms| ms.party_submit),
                        aggregator_deviation_ms: deviation(&runs, |ms| {
                            ms.aggregator_add + ms.aggregator_open
                        }),
                    });
                    (row.figures, row.seconds) = (Some(figures), seconds);
                }
                Err(rejection) => {
                    let why = format!("{rejection:#}");
                    *self.unsupported.entry((row.scheme.clone(), why.clone())).or_default() += 1;
                    row.left_out = Some(why);
                }
            }
        }
        self.say(&row, left);
        self.stored.insert(row, spread);
        // Not after each of a hundred rows in a second.
        if self.saved.elapsed().as_secs() >= 2 {
            self.save()?;
        }
        Ok(!too_long)
    }

    fn say(&self, row: &MatrixRow, left: f64) {
        let SumCase { parties, gone, dim, bits } = row.case;
        let what = match (&row.figures, &row.left_out) {
            (Some(figures), _) => {
                let verdict = if figures.exact { "correct" } else { "WRONG" };
                format!("party {:.2} ms, sum {verdict}", figures.ms.party_submit)
            }
            (None, Some(why)) => format!("left out: {why}"),
            (None, None) => return,
        };
        let line = format!(
            "{:<12} {parties:>3} parties, {gone:>2} dropouts, {dim:>8} values of {bits} bits: {what}",
            row.scheme
        );
        if std::io::stderr().is_terminal() {
            eprint!("\r\x1b[K{left:>4.0} s left  {line}");
        } else if row.seconds > 2.0 {
            eprintln!("{line}");
        }
    }

    fn save(&mut self) -> anyhow::Result<()> {
        self.saved = Instant::now();
        self.stored.write(&self.args.out)
    }

    fn finish(mut self, left_out: usize) -> anyhow::Result<()> {
        self.save()?;
        if std::io::stderr().is_terminal() {
            eprintln!("\r\x1b[K");
        }
        for ((scheme, why), cases) in &self.unsupported {
            let plural = if *cases == 1 { "" } else { "s" };
            eprintln!("skipped {cases} case{plural} of {scheme}: {why}");
        }
        let measured = self.stored.matrix.rows.iter().filter(|row| row.figures.is_some()).count();
        let mut said =
            format!("{measured} of {} cases have results", self.stored.matrix.rows.len());
        if left_out > 0 {
            write!(
                said,
                "; {left_out} left out because of the time limit; raise --minutes to measure them"
            )?;
        }
        eprintln!("{said}\npage: {}", self.args.out.join("matrix.html").display());
        if self.args.json {
            crate::print(&self.stored)?;
        }
        ensure!(self.wrong.is_empty(), "these sums are not exact: {}", self.wrong.join("; "));
        Ok(())
    }
}

/// Takes a sum once, and again while that needs less than `seconds`. Returns the runs, and the seconds of the quickest.
fn repeat(
    subject: &mut dyn MeasuredScheme,
    case: &SumCase,
    seconds: f64,
) -> anyhow::Result<(Vec<SumFigures>, f64)> {
    let (begun, mut runs, mut quickest) = (Instant::now(), Vec::new(), f64::INFINITY);
    while runs.is_empty() || runs.len() < RUNS && begun.elapsed().as_secs_f64() + quickest < seconds
    {
        let start = Instant::now();
        runs.push(subject.measure(case)?);
        quickest = quickest.min(start.elapsed().as_secs_f64());
    }
    Ok((runs, quickest))
}

fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    Some(f64::midpoint(
        *values.get(values.len().checked_sub(1)? / 2)?,
        *values.get(values.len() / 2)?,
    ))
}

/// Returns the median absolute deviation of a time.
fn deviation(runs: &[SumFigures], time: fn(&PhaseTimes) -> f64) -> f64 {
    let times = || runs.iter().map(|run| time(&run.ms));
    median(times())
        .and_then(|middle| median(times().map(|own| (own - middle).abs())))
        .unwrap_or(0.0)
}

/// Returns the figures of several runs: the median of each time, and exact only if all runs were.
fn medians(runs: &[SumFigures]) -> SumFigures {
    let of =
        |time: fn(&PhaseTimes) -> Option<f64>| median(runs.iter().filter_map(|run| time(&run.ms)));
    let ms = PhaseTimes {
        party_keys: of(|ms| ms.party_keys),
        party_submit: of(|ms| Some(ms.party_submit)).unwrap_or(0.0),
        authority_keys: of(|ms| ms.authority_keys),
        authority_open: of(|ms| ms.authority_open),
        holder_open: of(|ms| ms.holder_open),
        aggregator_add: of(|ms| Some(ms.aggregator_add)).unwrap_or(0.0),
        aggregator_open: of(|ms| Some(ms.aggregator_open)).unwrap_or(0.0),
    };
    SumFigures {
        ms,
        exact: runs.iter().all(|run| run.exact),
        ..runs.first().cloned().unwrap_or_default()
    }
}

fn processor() -> String {
    let info = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let name = info.lines().find_map(|line| line.strip_prefix("model name"));
    name.map_or("unknown", |name| name.trim_start_matches([' ', '\t', ':'])).to_owned()
}
