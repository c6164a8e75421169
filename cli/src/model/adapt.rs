//! `quorate model adapt`: a joint model together with one bank's own rows and columns.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::Args;
use quorate_client::internal::{AdaptEvent, AdaptInput, adapt};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::result_file::replace_file;
use quorate_client::schema_file::SchemaDocument;
use quorate_client::schema_file::infer::Hints;
use quorate_client::table::TableOrigin;
use quorate_client::table::args::TableArgs;
use quorate_service::commands::messages::{MessageLevel, tell, tell_plain};
use quorate_service::say;
use serde_json::json;

use crate::output_file::OutputArg as _;

/// Combine a joint model of boosted trees with your own rows and columns. The command sends nothing.
#[derive(Debug, Args)]
pub(crate) struct AdaptArgs {
    /// File of the joint model.
    model: PathBuf,
    /// Table with your labelled rows and all your columns: a file, a folder of parts, or - for standard input.
    rows: PathBuf,
    /// Table with labelled rows that the joint model has not seen, on which the models are measured. The default is the
    /// newest part of ROWS.
    #[arg(long, value_name = "TABLE")]
    validation: Option<PathBuf>,
    /// Output file for the adapted model. Protect it like your table.
    #[arg(long, value_name = "FILE.json", default_value = "adapted.json", output_file())]
    out: PathBuf,
    /// Schema file whose keys `rename`, `values` and `units` map the tables to the joint model's columns. Its `customer`,
    /// `ignore` and further columns apply too.
    #[arg(long, value_name = "FILE.toml")]
    schema: Option<PathBuf>,
    /// Own columns that hold category codes rather than amounts.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    categorical: Vec<String>,
    /// Own columns to omit, such as those that are filled in only after a case is known.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    ignore: Vec<String>,
    /// Own columns to keep even though their values seem to identify people or accounts.
    #[arg(long, value_name = "A,B", value_delimiter = ',')]
    keep: Vec<String>,
    /// Your own trees as the result, instead of a mix with the joint model. They miss the cases that only other banks have seen.
    #[arg(long)]
    own_trees: bool,
    /// Output as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    table: TableArgs,
}

pub(super) fn run(args: &AdaptArgs) -> anyhow::Result<()> {
    let input = AdaptInput {
        table: TableOrigin::File(args.rows.clone()),
        validation: args.validation.clone().map(TableOrigin::File),
        options: args.table.options(),
        schema: args.schema.as_deref().map(SchemaDocument::read).transpose()?.unwrap_or_default(),
        hints: Hints { categorical: args.categorical.clone(), ignored: args.ignore.clone() },
        kept: args.keep.clone(),
        keeps_own_trees: args.own_trees,
    };
    let (model, report) =
        adapt(&ModelDocument::read(&args.model)?, &input, &mut |event| match event {
            AdaptEvent::Warning(text) => tell(MessageLevel::Warning, text),
            AdaptEvent::Step(text) => tell_plain(text),
        })?;
    let out = args.out.display();
    replace_file(&args.out, &serde_json::to_vec(&model.document(None)?)?)
        .with_context(|| format!("cannot write {out}"))?;
    if args.json {
        let mut keys = json!(report);
        keys["model"] = out.to_string().into();
        say!("{keys}");
    } else {
        say!("{report}");
        tell(MessageLevel::Saved, format_args!("wrote {out}, which is not for sharing"));
    }
    Ok(())
}
