//! `quorate model export`: a model as a file that other systems read.

use std::io::{IsTerminal as _, Write as _};
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;
use quorate_client::export::{ExportFormat, ExportedModel};
use quorate_client::learn::boost::OwnCovers;
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::result_file::replace_file;
use quorate_protocols::text::quote;
use quorate_service::{note, say, warning};
use serde_json::json;

use crate::output_file::{OutputArg as _, check_ending};

/// Export a model to XGBoost, ONNX, PMML or SQL.
#[derive(Debug, Args)]
pub(crate) struct ExportArgs {
    /// Model file from `quorate job result --out` or `quorate party --model`.
    model: PathBuf,
    /// Output format: xgboost, onnx, pmml or sql.
    #[arg(long)]
    format: ExportFormat,
    /// Output file. The default is standard output.
    #[arg(long, value_name = "FILE", output_file())]
    out: Option<PathBuf>,
    /// Export without the counts of your own rows. By default, sealed trees in XGBoost's format contain those in
    /// MODEL.covers.json, so that XGBoost computes the same reasons as `quorate predict`.
    #[arg(long)]
    no_covers: bool,
    /// Description of the exported model's inputs and output, as JSON.
    #[arg(long, requires = "out")]
    json: bool,
}

pub(super) fn run(args: &ExportArgs) -> anyhow::Result<()> {
    let endings: &[&str] = match args.format {
        ExportFormat::Xgboost => &["json"],
        ExportFormat::Onnx => &["onnx"],
        ExportFormat::Pmml => &["pmml", "xml"],
        ExportFormat::Sql => &["sql"],
    };
    args.out.iter().try_for_each(|out| check_ending(out, endings))?;
    let model = ModelDocument::read(&args.model)?;
    let covers = match args.format {
        ExportFormat::Xgboost if !args.no_covers => OwnCovers::read_beside(&args.model, &model)?,
        _ => None,
    };
    let exported = match &covers {
        Some(covers) => covers.export_xgboost(&model),
        None => model.export(args.format),
    };
    let exported = exported.with_context(|| format!("cannot export {}", args.model.display()))?;
    if covers.is_some() {
        warning!("{}; to share the file, export it with --no-covers", OwnCovers::EXPORT_NOTE);
    }
    if covers.is_none() && args.format == ExportFormat::Xgboost && model.workload.is_sealed() {
        note!(
            "XGBoost computes the scores of this file, but no contributions: {}",
            OwnCovers::NO_REASONS
        );
    }
    if model.is_adapted() {
        warning!("an adapted model describes your own rows, so this export is not for sharing");
    }
    let ExportedModel { content, inputs, output } = &exported;
    match &args.out {
        Some(file) => {
            replace_file(file, content)
                .with_context(|| format!("cannot write {}", file.display()))?;
        }
        None => {
            let mut out = std::io::stdout().lock();
            ensure!(
                args.format != ExportFormat::Onnx || !out.is_terminal(),
                "an ONNX file is not text; name a file for it (--out model.onnx)"
            );
            match out.write_all(content).and_then(|()| out.flush()) {
                Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => return Ok(()),
                done => done.context("cannot write the model")?,
            }
        }
    }
    if args.json {
        let report = json!({
            "format": args.format, "out": args.out, "inputs": inputs, "output": output, "own_covers": covers.is_some(),
        });
        say!("{report}");
        return Ok(());
    }
    eprintln!("The file computes {output}. It reads:");
    for input in inputs {
        eprintln!("  {}: {}; if missing, {}", quote(&input.name), input.holds, input.missing);
    }
    if args.format == ExportFormat::Xgboost {
        eprintln!(
            "`quorate predict MODEL ROWS --features FILE.csv` computes these columns from a table."
        );
    }
    Ok(())
}
