//! `quorate demo`: a whole deployment on this machine that trains one model.

use std::path::PathBuf;
use std::pin::Pin;

use anyhow::bail;
use quorate_protocols::job::Protection;
use quorate_protocols::workload::{VerticalModel, VerticalTrees};

use crate::staged::StagedDemo;
use crate::table_args::TableArgs;
use crate::{DemoModel, RoundsOptions, attacks, payments, plain, threshold, vertical};

/// The protocol that the demo shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Protocol {
    /// Functional encryption with injected faults. The model equals the plaintext reference bit for bit.
    HybridAlpha,
    /// Threshold encryption with noise, and the accuracy that the noise costs.
    Threshold,
    /// Vertical training with injected faults: the parties hold different columns. The model equals the plaintext
    /// reference bit for bit.
    Fedv,
    /// A payment network and its banks, with injected faults. The result equals the plaintext reference bit for bit.
    Pv4fad,
}

/// A model of any protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum AnyModel {
    /// Logistic regression, or softmax regression for more than two classes.
    Logistic,
    /// A neural network with one hidden layer, by federated averaging (hybrid-alpha).
    Mlp,
    /// Gradient-boosted trees: private rules (hybrid-alpha), or drawn by each party on its own columns (fedv).
    Boost,
    /// An ID3 decision tree from noisy counts (threshold).
    Id3,
    /// A linear support vector machine, by noisy gradient steps (threshold) or by batches (fedv).
    Svm,
    /// A neural network with one hidden layer, by noisy gradient steps (threshold).
    Nn,
    /// Least squares for a numeric or categorical target (fedv).
    Linear,
    /// Logistic regression with a second-order approximation of the loss (fedv).
    Taylor,
}

/// Arguments of `quorate demo`.
#[derive(Debug, clap::Args)]
pub struct DemoArgs {
    /// Protocol to demonstrate.
    #[arg(long, value_enum, default_value_t = Protocol::HybridAlpha)]
    protocol: Protocol,
    /// Shorthand for --protocol fedv, in which the parties hold different columns of the same rows.
    #[arg(long, conflicts_with = "protocol")]
    vertical: bool,
    /// Model to train. The default is logistic, or id3 with protocol threshold.
    #[arg(long, value_enum)]
    model: Option<AnyModel>,
    /// Sealed trees instead of private rules, with which a member who invents rows can rebuild frauds (hybrid-alpha).
    #[arg(long, conflicts_with = "exact")]
    sealed: bool,
    /// Trees without noise, whose results can show single rows. The models logistic and mlp are always exact (hybrid-alpha).
    #[arg(long)]
    exact: bool,
    /// Data set: a CSV file (optionally gzipped), credit_portfolio or invented_banks (generated from --seed), or a bundled data set. The
    /// bundled ones are adult, credit_default, ionosphere, landsat, mnist7, nursery and tricky. The demo looks for them
    /// in QUORATE_DATA, or else in a folder `data` in or above the current folder, or next to the program. The default
    /// is credit_default; for private rules it is invented_banks, and with protocol threshold nursery, or mnist7 for nn. If the default is missing, the demo
    /// uses credit_portfolio.
    #[arg(long, value_name = "NAME|FILE")]
    data: Option<String>,
    /// Column to predict. Named data sets have a default.
    #[arg(long, value_name = "COLUMN")]
    target: Option<String>,
    /// Columns that hold category codes rather than amounts.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    categorical: Vec<String>,
    #[command(flatten)]
    table: TableArgs,
    /// Encryption scheme for the sums: pad or ddh-mcfe, or with protocol threshold elgamal or paillier. The default
    /// depends on the model.
    #[arg(long)]
    scheme: Option<String>,
    /// Number of parties. The default is 5, or 3 for invented_banks, or 10 with protocol threshold. Protocol fedv splits the columns evenly
    /// among them; by default it uses the data set's own split, or else 3 parties.
    #[arg(long)]
    parties: Option<usize>,
    /// Columns of each party. The first party holds the target, and `*` matches any text (fedv).
    #[arg(long, value_name = "A,B;C,D;E,F", conflicts_with = "parties")]
    blocks: Option<String>,
    /// Number of passes over the rows. The default is 3, or 10 with few rows, or 20 with more than two classes (fedv).
    #[arg(long)]
    epochs: Option<u32>,
    /// Epsilon for one label over the whole job. The default is 4 (fedv).
    #[arg(long, value_name = "EPSILON")]
    label_epsilon: Option<f64>,
    /// Training without label noise. The other parties can then infer the labels (fedv).
    #[arg(long, conflicts_with = "label_epsilon")]
    labels_visible: bool,
    /// A single upload of each party's columns for all batches (fedv).
    #[arg(long)]
    static_features: bool,
    /// Number of banks. The default is 5 (pv4fad).
    #[arg(long)]
    banks: Option<u32>,
    /// Number of payments to generate. The default is 30000 (pv4fad).
    #[arg(long)]
    rows: Option<u64>,
    /// Strict mode: leaf tables stay encrypted, and a query reveals only the pooled counts of one class (pv4fad).
    #[arg(long)]
    strict: bool,
    /// Number of training rounds, not counting the round for means and variances. The default is 15, or 40 with fewer
    /// than 2000 rows. For a decision tree it is the depth, and for boosting the number of rules (default 90) or trees (default 12).
    #[arg(long)]
    rounds: Option<u32>,
    /// Seed for the initial weights, all shuffles and generated data. It also seeds the noise of the real run
    /// (threshold) and the parties' files (fedv).
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Fold to use for validation: the rows with this number in the column `fold`, or else every fifth row.
    #[arg(long, default_value_t = 0)]
    fold: u32,
    /// A run without injected faults, in which no process is killed (hybrid-alpha, fedv, pv4fad).
    #[arg(long)]
    no_faults: bool,
    /// Bit-for-bit comparison with the same training in plaintext (hybrid-alpha; threshold and
    /// fedv always compare).
    #[arg(long)]
    check: bool,
    /// Total epsilon of all rounds (threshold).
    #[arg(long)]
    epsilon: Option<f64>,
    /// Delta at which that epsilon is stated (threshold).
    #[arg(long)]
    delta: Option<f64>,
    /// Number of seeds for the simulated noise in each reported mean. The default is 5 (threshold).
    #[arg(long)]
    seeds: Option<u64>,
    /// Simulation of only the requested epsilon and number of parties (threshold).
    #[arg(long)]
    no_sweep: bool,
    /// Poisoning attack on a neural network to simulate instead, with and without defences. By default 2 of 15 parties
    /// attack; --parties changes the number of parties.
    #[arg(long, value_enum, conflicts_with_all = ["protocol", "vertical", "model"])]
    attack: Option<attacks::DemoAttack>,
    /// Fraction of the rows that are assigned to parties by class, so that the parties' data differs (--attack).
    #[arg(long, value_name = "SHARE", default_value_t = 0.0, requires = "attack")]
    unlike: f64,
    /// Table of every defence with alike and with different parties, with and without attackers (--attack).
    #[arg(long, requires = "attack")]
    all_defences: bool,
    /// Output file for a copy of the summary.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Output folder
    #[arg(long, value_name = "DIR", default_value = "demo-out")]
    out: PathBuf,
    /// Retention of the services' stores after the demo.
    #[arg(long)]
    keep: bool,
}

/// Runs a demo, or only stages one that `quorate train`'s launcher runs.
///
/// # Errors
/// When anything the demo promises did not hold, or options do not go together.
pub async fn run(args: DemoArgs) -> anyhow::Result<Option<StagedDemo>> {
    start(args).await
}

/// Boxes the future, so that it is compiled in this crate and not again in each caller.
fn start(
    args: DemoArgs,
) -> Pin<Box<dyn Future<Output = anyhow::Result<Option<StagedDemo>>> + Send>> {
    Box::pin(dispatch(args))
}

async fn dispatch(args: DemoArgs) -> anyhow::Result<Option<StagedDemo>> {
    let protocol = if args.vertical { Protocol::Fedv } else { args.protocol };
    if args.attack.is_some() || protocol != Protocol::HybridAlpha {
        let protections = [("--sealed", args.sealed), ("--exact", args.exact)];
        refuse(&protections, "remove it, because this demo has only one protection")?;
    }
    if let Some(attack) = args.attack {
        let run = if args.all_defences { attacks::compare } else { attacks::run };
        return run(&under_attack(args, attack)?).map(|()| None);
    }
    match protocol {
        Protocol::Fedv => vertical::stage(over_columns(args)?).map(Some),
        Protocol::HybridAlpha => crate::rounds::run(&hybrid_alpha(args)?).await.map(|()| None),
        Protocol::Pv4fad => payments::stage(&on_payments(args)?).map(Some),
        Protocol::Threshold => threshold::run(&with_noise(args)?).await.map(|()| None),
    }
}

/// Options of a simulated attack.
fn under_attack(
    args: DemoArgs,
    attack: attacks::DemoAttack,
) -> anyhow::Result<attacks::AttackOptions> {
    let foreign = [
        ("--epsilon", args.epsilon.is_some()),
        ("--scheme", args.scheme.is_some()),
        ("--check", args.check),
        ("--categorical", !args.categorical.is_empty()),
    ];
    refuse(&foreign, "remove it, because attacks are simulated with plaintext sums")?;
    refuse(&columns_only(&args), "remove --attack")?;
    refuse(&payments_only(&args), "remove --attack")?;
    if !(0.0..=1.0).contains(&args.unlike) {
        bail!("--unlike must be between 0 and 1");
    }
    Ok(attacks::AttackOptions {
        attack,
        parties: args.parties.unwrap_or(15),
        rounds: args.rounds.unwrap_or(15),
        unlike: args.unlike,
        data: args.data,
        target: args.target,
        reading: args.table.options(),
        seed: args.seed,
        json: args.json,
        out: args.out,
    })
}

/// Options of the demo of HybridAlpha.
fn hybrid_alpha(args: DemoArgs) -> anyhow::Result<RoundsOptions> {
    let foreign = [
        ("--epsilon", args.epsilon.is_some()),
        ("--delta", args.delta.is_some()),
        ("--seeds", args.seeds.is_some()),
        ("--no-sweep", args.no_sweep),
    ];
    refuse(&foreign, "add --protocol threshold, whose demo varies the noise")?;
    refuse(&columns_only(&args), "add --vertical")?;
    refuse(&payments_only(&args), "add --protocol pv4fad")?;
    let model = match args.model {
        None | Some(AnyModel::Logistic) => DemoModel::Logistic,
        Some(AnyModel::Mlp) => DemoModel::Mlp,
        Some(AnyModel::Boost) => DemoModel::Boost,
        Some(AnyModel::Id3 | AnyModel::Svm | AnyModel::Nn) => {
            bail!(
                "models id3, svm and nn need --protocol threshold; this protocol supports logistic, mlp and boost"
            )
        }
        Some(AnyModel::Linear | AnyModel::Taylor) => {
            bail!(
                "models linear and taylor need --vertical; this protocol supports logistic, mlp and boost"
            )
        }
    };
    let protection = match (model, args.sealed, args.exact) {
        (DemoModel::Boost, true, _) => Protection::Sealed,
        (DemoModel::Boost, false, false) => Protection::Private,
        (_, true, _) => bail!("only boosted trees can be sealed; add --model boost"),
        _ => Protection::Exact,
    };
    Ok(RoundsOptions {
        protection,
        data: args.data,
        target: args.target,
        categorical: args.categorical,
        reading: args.table.options(),
        scheme: args.scheme.unwrap_or_else(|| "pad".to_owned()),
        parties: args.parties,
        rounds: args.rounds,
        seed: args.seed,
        model,
        fold: args.fold,
        faults: !args.no_faults,
        check: args.check,
        json: args.json,
        out: args.out,
        keep: args.keep,
    })
}

/// Options of the demo of the threshold protocol.
fn with_noise(args: DemoArgs) -> anyhow::Result<threshold::ThresholdOptions> {
    let foreign = [("--no-faults", args.no_faults), ("--check", args.check)];
    refuse(
        &foreign,
        "remove it, because this demo injects no faults and always compares all sums",
    )?;
    refuse(&columns_only(&args), "use --vertical instead of --protocol threshold")?;
    refuse(&payments_only(&args), "use --protocol pv4fad instead of threshold")?;
    let model = match args.model {
        None | Some(AnyModel::Id3) => threshold::ThresholdDemoModel::Id3,
        Some(AnyModel::Svm) => threshold::ThresholdDemoModel::Svm,
        Some(AnyModel::Nn) => threshold::ThresholdDemoModel::Nn,
        Some(AnyModel::Linear | AnyModel::Taylor) => {
            bail!(
                "--protocol threshold supports id3, svm and nn; linear and taylor need --vertical"
            )
        }
        Some(AnyModel::Logistic | AnyModel::Mlp | AnyModel::Boost) => {
            bail!(
                "--protocol threshold supports id3, svm and nn; logistic, mlp and boost need hybrid-alpha"
            )
        }
    };
    Ok(threshold::ThresholdOptions {
        model,
        data: args.data,
        target: args.target,
        categorical: args.categorical,
        reading: args.table.options(),
        scheme: args.scheme,
        parties: args.parties.unwrap_or(10),
        rounds: args.rounds,
        epsilon: args.epsilon,
        delta: args.delta,
        seeds: args.seeds.unwrap_or(5),
        seed: args.seed,
        fold: args.fold,
        sweep: !args.no_sweep,
        json: args.json,
        out: args.out,
        keep: args.keep,
    })
}

/// Options of the demo of vertical training.
fn over_columns(args: DemoArgs) -> anyhow::Result<vertical::VerticalOptions> {
    let foreign = [("--epsilon", args.epsilon.is_some()), ("--delta", args.delta.is_some())];
    refuse(&foreign, "use --label-epsilon, because a vertical job adds noise to its labels")?;
    refuse(&payments_only(&args), "use --protocol pv4fad instead of --vertical")?;
    refuse(&[("--rounds", args.rounds.is_some())], "use --epochs")?;
    refuse(
        &[("--scheme", args.scheme.is_some())],
        "remove it, because vertical jobs have only one scheme",
    )?;
    let model = match args.model {
        None | Some(AnyModel::Logistic) => VerticalModel::Logistic { taylor: false },
        Some(AnyModel::Taylor) => VerticalModel::Logistic { taylor: true },
        Some(AnyModel::Svm) => VerticalModel::Svm,
        Some(AnyModel::Linear) => VerticalModel::Linear,
        Some(AnyModel::Boost) => {
            let linear =
                [("--epochs", args.epochs.is_some()), ("--static-features", args.static_features)];
            refuse(&linear, "remove it, because it applies only to linear models")?;
            VerticalModel::Boost(VerticalTrees::default())
        }
        Some(AnyModel::Mlp | AnyModel::Id3 | AnyModel::Nn) => {
            bail!(
                "--vertical trains linear, logistic, taylor, svm and boost; mlp, id3 and nn need each party to \
                 hold all columns, so remove --vertical to train them"
            )
        }
    };
    let cut = match (&args.blocks, args.parties) {
        (Some(blocks), _) => vertical::Cut::parse(blocks),
        (None, Some(parties)) => vertical::Cut::Even(parties),
        (None, None) => vertical::Cut::Known,
    };
    let epsilon = (!args.labels_visible).then(|| args.label_epsilon.unwrap_or(4.0));
    Ok(vertical::VerticalOptions {
        data: args.data,
        target: args.target,
        categorical: args.categorical,
        reading: args.table.options(),
        cut,
        model,
        epochs: args.epochs,
        epsilon,
        static_features: args.static_features,
        seed: args.seed,
        fold: args.fold,
        faults: !args.no_faults,
        json: args.json,
        out: args.out,
        keep: args.keep,
    })
}

/// Options of the demo of a payment network and its banks.
fn on_payments(args: DemoArgs) -> anyhow::Result<payments::PaymentsOptions> {
    refuse(&columns_only(&args), "use --vertical instead of --protocol pv4fad")?;
    let foreign = [
        ("--data", args.data.is_some()),
        ("--target", args.target.is_some()),
        ("--categorical", !args.categorical.is_empty()),
        ("--model", args.model.is_some()),
        ("--scheme", args.scheme.is_some()),
        ("--rounds", args.rounds.is_some()),
        ("--epsilon", args.epsilon.is_some()),
        ("--delta", args.delta.is_some()),
        ("--seeds", args.seeds.is_some()),
        ("--no-sweep", args.no_sweep),
    ];
    refuse(
        &foreign,
        "remove it, because this demo generates its payments and always trains the same kind of forest",
    )?;
    refuse(&[("--parties", args.parties.is_some())], "use --banks")?;
    Ok(payments::PaymentsOptions {
        banks: args.banks.unwrap_or(5),
        rows: args.rows.unwrap_or(30_000),
        strict: args.strict,
        seed: args.seed,
        faults: !args.no_faults,
        json: args.json,
        out: args.out,
        keep: args.keep,
    })
}

/// Options that only vertical training has, and whether they were given.
fn columns_only(args: &DemoArgs) -> [(&'static str, bool); 5] {
    [
        ("--blocks", args.blocks.is_some()),
        ("--epochs", args.epochs.is_some()),
        ("--label-epsilon", args.label_epsilon.is_some()),
        ("--labels-visible", args.labels_visible),
        ("--static-features", args.static_features),
    ]
}

/// Options that only payments have, and whether they were given.
const fn payments_only(args: &DemoArgs) -> [(&'static str, bool); 3] {
    [("--banks", args.banks.is_some()), ("--rows", args.rows.is_some()), ("--strict", args.strict)]
}

/// Refuses the first option that was given and belongs to another protocol.
fn refuse(options: &[(&str, bool)], advice: &str) -> anyhow::Result<()> {
    match options.iter().find(|(_, given)| *given) {
        Some((option, _)) => bail!("{option} does not apply to this protocol: {advice}"),
        None => Ok(()),
    }
}

/// Arguments of `quorate plain`, the process that checks a demo.
#[derive(Debug, clap::Args)]
pub struct PlainArgs {
    /// JSON file that specifies the workload, the encoding, the parties' files and the file of recorded sets.
    #[arg(long, value_name = "FILE.json")]
    config: PathBuf,
}

impl PlainArgs {
    /// Trains in the clear over the recorded sets, and returns the line that names the model.
    ///
    /// # Errors
    /// When a file cannot be read or does not fit.
    pub fn run(&self) -> anyhow::Result<String> {
        Ok(plain::line(&plain::retrain(&self.config)?))
    }
}
