//! Writes a party's adapted model beside the joint one, and shows what the party has gained.

use std::path::Path;

use quorate_client::internal::{BankModel, Trial};
use quorate_client::learn::model_document::ModelDocument;
use quorate_client::party::PartyEvent;
use quorate_client::ports::compute;
use quorate_client::result_file::replace_file;
use quorate_client::table::Table;
use serde_json::json;

use super::lines;
use crate::gains::{GainTable, Gains, describe_adapted};

/// Returns the model in a file, if a last step follows it.
fn read_joint(file: &Path) -> Option<ModelDocument> {
    // Reading a device, such as standard output, may never end.
    let model = file.is_file().then(|| ModelDocument::read(file).ok()).flatten();
    model.filter(|model| BankModel::follows(&model.workload))
}

/// Says how to adapt the model of a party that keeps running.
///
/// # Security
/// Such a party does not adapt it, because the time of its next request or upload would tell the aggregator about its rows.
pub(super) fn advise(file: &Path) {
    if read_joint(file).is_some() {
        lines::print_text(&format!(
            "a party that keeps running writes no adapted model; run `quorate model adapt {} TABLE --out {}`",
            file.display(),
            BankModel::locate(file).display()
        ));
    }
}

/// Runs the last step for the new model in `file`, on the `table` that has trained it. The job has succeeded whatever happens here, so
/// a failure only warns.
pub(super) async fn write_beside(bank: &str, file: &Path, table: Table, as_json: bool) {
    let Some(joint) = read_joint(file) else { return };
    let place = BankModel::locate(file);
    if !as_json {
        lines::print_text("adapting it to your rows");
    }
    match adapt(joint, &place, table).await {
        Ok(ending) if as_json => lines::print_object(&ending.to_json(file, &place)),
        Ok(ending) => ending.print(bank, file, &place),
        Err(error) => {
            let stale = if place.is_file() { ", so that file is outdated" } else { "" };
            let detail = format!(
                "cannot write {} ({error:#}){stale}. Use the joint model, or run `quorate model adapt {} TABLE`",
                place.display(),
                file.display()
            );
            let print = if as_json { lines::print_json } else { lines::print_line };
            print(&PartyEvent::DataNote { detail });
        }
    }
}

/// What a party tells its owner after the last step.
struct Ending {
    unchanged_because: Option<&'static str>,
    /// `None` if the job holds no rows out.
    gains: Option<Gains>,
    /// How the held-out rows were chosen.
    choice: &'static str,
}

async fn adapt(joint: ModelDocument, place: &Path, table: Table) -> anyhow::Result<Ending> {
    let place = place.to_owned();
    let work = move || {
        let BankModel { model, unchanged_because, scores } = BankModel::new(&joint, table)?;
        replace_file(&place, &serde_json::to_vec(&model.document(None)?)?)?;
        Ok(Ending {
            unchanged_because,
            gains: scores.map(|scores| Gains::judge_adapted(vec![scores])),
            choice: Trial::describe_held_out(&joint.workload),
        })
    };
    compute(work).await?
}

impl Ending {
    fn to_json(&self, joint: &Path, adapted: &Path) -> serde_json::Value {
        let gains = self.gains.as_ref();
        json!({
            "event": "adapted",
            "model": joint.to_string_lossy(),
            "adapted_model": adapted.to_string_lossy(),
            "unchanged_because": self.unchanged_because,
            "comparison": gains.and_then(|gains| gains.all),
            "adapted_comparison": describe_adapted(gains.and_then(|gains| gains.adapted.as_ref()?.all)),
        })
    }

    fn print(&self, bank: &str, joint: &Path, adapted: &Path) {
        let (joint, adapted) = (joint.display(), adapted.display());
        let mut text = vec![match self.unchanged_because {
            None => format!(
                "score your rows with {adapted}, and keep that file to yourself; only {joint} may be shared"
            ),
            Some(why) => format!("{adapted} holds the joint model unchanged, because {why}"),
        }];
        let table =
            self.gains.as_ref().map(|gains| GainTable::of_one_bank(bank, gains, self.choice));
        match table {
            Some(Some(table)) => {
                text.push(table.to_text());
                text.extend(table.notes);
                text.push(table.verdict);
            }
            // The party has said that too few cases were held out.
            Some(None) => {}
            None => text.push(format!(
                "the job has held no rows out; to compare the models, run `quorate model adapt {joint} TABLE --validation LATER_TABLE`"
            )),
        }
        text.iter().flat_map(|part| part.lines()).for_each(lines::print_text);
    }
}
