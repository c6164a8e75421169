//! What people write: job files, schema files, models, JSON bodies and tables; the first byte picks the reader.
#![no_main]
use libfuzzer_sys::fuzz_target;
use quorate_client::api::{self, JobSpec, PartyView};
use quorate_client::learn::model_file::ModelFile;
use quorate_client::rows::data::Dataset;
use quorate_client::schema_file::infer::{Hints, infer_schema};
use quorate_client::schema_file::{PartySchema, agree_on};
use quorate_client::table::Table;
use quorate_protocols::wire::decode;

fuzz_target!(|data: &[u8]| {
    let Some((kind, rest)) = data.split_first() else {
        return;
    };
    match kind % 5 {
        0 => {
            if let Ok(text) = core::str::from_utf8(rest) {
                let _ = toml::from_str::<JobSpec>(text);
                if let Ok(file) = toml::from_str::<PartySchema>(text) {
                    let _ = agree_on(&[("a".to_owned(), file.clone()), ("b".to_owned(), file)]);
                }
            }
        }
        1 => drop(api::from_json::<JobSpec>(rest)),
        2 => drop(decode::<PartyView>(rest)),
        3 => drop(serde_json::from_slice::<ModelFile>(rest)),
        _ => {
            let Ok(table) = Table::parse(rest) else {
                return;
            };
            let Some(target) = table.header().last().cloned() else {
                return;
            };
            let _ = table.folds();
            if let Ok(schema) = infer_schema(&table, &target, &Hints::default()) {
                let rows: Vec<usize> = (0..table.rows()).collect();
                let _ = Dataset::new(&table, &schema, &rows);
            }
        }
    }
});
