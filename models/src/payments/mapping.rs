//! Checks that every key of a schema file acts on a table of payments or accounts.

use std::collections::BTreeMap;

use super::record::{ACCOUNT_COLUMNS, HISTORY_COLUMN, NETWORK_COLUMNS};
use crate::learn::LearnError;
use crate::schema_file::SchemaDocument;
use crate::table::name_key;

impl SchemaDocument {
    /// Returns the file with the job's name of each column. One file can serve the network and the banks.
    ///
    /// # Errors
    /// [`LearnError::Data`] with a key that has no effect on payments or accounts.
    #[doc(hidden)]
    pub fn to_payments(&self) -> Result<Self, LearnError> {
        let unfit =
            |key: &str, why: &str| LearnError::Data(format!("the schema file's key {key} {why}"));
        let known = || NETWORK_COLUMNS.into_iter().chain(ACCOUNT_COLUMNS).chain([HISTORY_COLUMN]);
        let find = |name: &str| known().find(|column| name_key(column) == name_key(name));
        let unknown = |key: &str| {
            let columns = Vec::from_iter(known()).join(", ");
            unfit(key, &format!("names no column of payments or accounts; choose one of {columns}"))
        };
        let file = &self.file;
        if let Some((own, _)) = file.rename.iter().find(|(_, column)| find(column).is_none()) {
            return Err(unknown(&format!("rename.{own}")));
        }
        let resolve = |name: &str| {
            let mut renamed = file.rename.iter().filter(|(own, _)| name_key(own) == name_key(name));
            find(name).or_else(|| find(renamed.next()?.1))
        };
        let column = |table: &str, name: &str, allowed: &[&str]| {
            let key = format!("{table}.{name}");
            let column = resolve(name).ok_or_else(|| unknown(&key))?;
            let why = || format!("applies only to {}; delete it", allowed.join(" and "));
            let is_allowed = allowed.is_empty() || allowed.contains(&column);
            if is_allowed { Ok(column.to_owned()) } else { Err(unfit(&key, &why())) }
        };
        fn rekey<T: Clone>(
            lines: &BTreeMap<String, T>,
            column: impl Fn(&str) -> Result<String, LearnError>,
        ) -> Result<BTreeMap<String, T>, LearnError> {
            let mut all = BTreeMap::new();
            for (name, value) in lines {
                if all.insert(column(name)?, value.clone()).is_some() {
                    let why = format!(
                        "the schema file has the column {name} under two names; delete one"
                    );
                    return Err(LearnError::Data(why));
                }
            }
            Ok(all)
        }
        if let Some(name) = self.unit_names.keys().find(|name| !file.units.contains_key(*name)) {
            let why = "has no factor, and the table's own columns give the currency; write a factor such as 0.01";
            return Err(unfit(&format!("units.{name}"), why));
        }
        // These three may repeat what holds anyway.
        let is_usual_label = |text: &String| text == "0" || text == "1";
        let idle = [
            ("target", file.target.as_ref().is_some_and(|name| resolve(name) != Some("label"))),
            ("classes", !file.classes.iter().all(is_usual_label)),
            ("positive", file.positive.as_ref().is_some_and(|class| class != "1")),
            ("target_range", self.target_range.is_some()),
            ("mostly_positive", self.mostly_positive),
            ("identifiers", !file.identifiers.is_empty()),
            ("customer", self.customer.is_some()),
            ("columns", !file.columns.is_empty()),
            ("ignore", !file.ignore.is_empty()),
        ];
        if let Some((key, _)) = idle.into_iter().find(|(_, is_given)| *is_given) {
            return Err(unfit(
                key,
                "has no effect on payments; use only rename, values, units and zones",
            ));
        }
        let mut mapped = self.clone();
        let (amounts, times) =
            (["settlement_amount", "instructed_amount"], ["timestamp", "settlement_date"]);
        mapped.file.values = rekey(&file.values, |name| column("values", name, &[]))?;
        mapped.file.units = rekey(&file.units, |name| column("units", name, &amounts))?;
        mapped.zones = rekey(&self.zones, |name| column("zones", name, &times))?;
        mapped.unit_names.clear();
        Ok(mapped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_acts_or_fails() {
        let map = |text: &str| SchemaDocument::parse(text, "f")?.to_payments();
        let renamed =
            "rename = { Amt = 'settlement_amount', Zeit = 'timestamp', Status = 'flag' }\n";
        let own =
            "units.Amt = 0.01\nzones.zeit = 'UTC'\nvalues.Status = { x = '6' }\ntarget = 'label'";
        let mapped = map(&format!("{renamed}{own}")).unwrap();
        let keys =
            mapped.file.units.keys().chain(mapped.zones.keys()).chain(mapped.file.values.keys());
        assert_eq!(Vec::from_iter(keys), ["settlement_amount", "timestamp", "flag"]);
        assert!(map("zones.timestamp = 'UTC'").is_ok());
        for (line, named) in [
            ("units.Amount = 0.01", "units.Amount"),
            ("units.flag = 2", "units.flag"),
            ("units.Amt = 'EUR'", "units.Amt"),
            ("units = { Amt = 2, settlement_amount = 3 }", "two names"),
            ("zones.label = 'UTC'", "zones.label"),
            ("values.state = { x = '6' }", "values.state"),
            ("target = 'fraud'", "target"),
            ("positive = '0'", "positive"),
            ("ignore.name = true", "ignore"),
            ("identifiers = ['account']", "identifiers"),
        ] {
            let why = map(&format!("{renamed}{line}")).unwrap_err().to_string();
            assert!(why.contains(named), "{why}");
        }
        assert!(map("rename.Amt = 'amount'").unwrap_err().to_string().contains("rename.Amt"));
    }
}
