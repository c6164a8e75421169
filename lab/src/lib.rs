//! The laboratory: schemes for secure sums side by side, on one payload and with one set of checks.
//!
//! A scheme of one's own implements [`SumScheme`] and gets its place in the matrix by a program of its own, which is
//! [`main`] with that scheme: `lab/example`.

mod bench_sum;
pub mod clock;
mod folder;
pub mod keys;
pub mod matrix;
mod page;
mod product;
mod program;
#[cfg(feature = "published")]
mod published;
mod sum;
mod tables;

use std::io::Write as _;
use std::process::ExitCode;

use clap::Parser;
use quorate_crypto::sum::SumScheme;

pub use folder::SecurityLevel;
pub use matrix::{MatrixArgs, run};
#[cfg(feature = "published")]
pub use published::published;
pub use sum::{PhaseTimes, SumCase, SumFigures, SumTraffic, mix, value};

/// The frame of a report, and text and figures as they stand in it.
pub mod html {
    pub use quorate_pages::{CLOSE, Clean, Escaped, bytes, millis, open};
}

/// What the program `quorate` needs. It can change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::bench_sum::{BenchSum, round, run as run_sum};
    pub use crate::product::{ProductArgs, run_products};
}

use matrix::{MeasuredScheme, SchemeInfoRow};
use program::ListedScheme;

/// Compare the cost of secure-sum schemes.
#[derive(Parser, Debug)]
enum LabCommand {
    /// Measure all schemes and write a page with tables and plots.
    Matrix(MatrixArgs),
    Product(product::ProductArgs),
    /// List the schemes that this program adds, as JSON.
    Schemes,
    /// Measure one sum with a scheme that this program adds, and print the result as JSON.
    Sum {
        /// Name of the scheme.
        scheme: String,
        /// Size of the sum.
        #[command(flatten)]
        case: SumCase,
    },
}

/// The main function of a program that adds schemes to the matrix.
pub fn main(own: Vec<Box<dyn MeasuredScheme>>) -> ExitCode {
    let done = match LabCommand::parse() {
        LabCommand::Matrix(args) => matrix::run(&args, own),
        LabCommand::Product(args) => product::run_products(&args),
        LabCommand::Schemes => print(
            &own.iter().map(|subject| ListedScheme::new(subject.as_ref())).collect::<Vec<_>>(),
        ),
        LabCommand::Sum { scheme, case } => program::answer(own, &scheme, &case),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// A scheme as [`main`] and [`run`] take it.
#[must_use]
pub fn scheme(scheme: &'static dyn SumScheme) -> Box<dyn MeasuredScheme> {
    Box::new(sum::Registered::new(scheme))
}

/// Returns the scheme with a security level, which fills the columns `security_bits` and `parameters` of the tables.
#[must_use]
pub fn with_security(
    scheme: Box<dyn MeasuredScheme>,
    security_bits: u32,
    parameters: &str,
) -> Box<dyn MeasuredScheme> {
    Box::new(RatedScheme {
        scheme,
        level: SecurityLevel { security_bits, parameters: parameters.to_owned() },
    })
}

struct RatedScheme {
    scheme: Box<dyn MeasuredScheme>,
    level: SecurityLevel,
}

impl MeasuredScheme for RatedScheme {
    fn about(&self) -> SchemeInfoRow {
        self.scheme.about()
    }

    fn build(&self) -> Option<String> {
        self.scheme.build()
    }

    fn describe_security(&self) -> Option<SecurityLevel> {
        Some(self.level.clone())
    }

    fn measure(&mut self, case: &SumCase) -> anyhow::Result<SumFigures> {
        self.scheme.measure(case)
    }
}

fn print(value: &impl serde::Serialize) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    serde_json::to_writer(&mut out, value)?;
    Ok(writeln!(out)?)
}
