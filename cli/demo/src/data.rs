//! The demo's data: finding or generating a table, holding a fold out, and giving each bank a file of its
//! own.

use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use quorate_client::internal::invent_tables;
use quorate_client::learn::portfolio;
use quorate_client::learn::sweep::party_name;
use quorate_client::rows::data::Dataset;
use quorate_client::rows::split::{PartySplit, hold_out, share_out};
use quorate_client::schema_file::infer::{Hints, Inferred, LeftOut, infer, infer_columns};
use quorate_client::table::{ReadOptions, Table};
use quorate_protocols::workload::{Column, ColumnKind, Schema};

/// The data set of demos that train one model on amounts.
pub(crate) const CREDIT: &str = "credit_default";

/// The tables of `quorate data banks` as one. Fold 0 is June.
pub(crate) const INVENTED: &str = "invented_banks";

/// The number of banks in [`INVENTED`].
const INVENTED_BANKS: usize = 3;

/// With fewer training rows, banks take one step per round.
pub(crate) const FEW_ROWS: usize = 2000;

/// Variable that names the folder with the project's data sets.
const FOLDER: &str = "QUORATE_DATA";

/// A table and where it comes from.
#[derive(Clone, Debug)]
pub struct InputTable {
    /// File name without `.csv` and `.gz`.
    pub name: String,
    /// Its file; [`LearningSource::settle`] writes that of a generated table.
    pub path: PathBuf,
    /// The seed of a generated table.
    pub seed: Option<u64>,
    table: Table,
}

/// A table and what is to be learned from it.
#[derive(Debug)]
pub struct LearningSource {
    /// The table.
    pub input: InputTable,
    /// Column to predict.
    pub target: String,
    /// Columns that hold codes, not amounts.
    pub categorical: Vec<String>,
    /// Columns left out.
    pub ignored: Vec<String>,
    schema: Schema,
}

/// One bank's part of the training rows.
#[derive(Debug)]
pub struct DemoBank {
    /// Its name.
    pub name: String,
    /// Its own file.
    pub file: PathBuf,
    /// Its rows, as the schema sees them.
    pub rows: Dataset,
}

/// What the demo trains and scores on.
#[derive(Debug)]
pub struct PreparedData {
    /// Columns, levels and classes.
    pub schema: Schema,
    /// The banks, in roster order, the largest first.
    pub banks: Vec<DemoBank>,
    /// All training rows in one place, for the pooled reference only.
    pub pooled: Dataset,
    /// Held-out rows.
    pub test: Dataset,
}

impl InputTable {
    /// The table that a demo uses: the one asked for, by default the project's data set `usual`, and where
    /// that is not at hand, a credit portfolio generated from `seed`.
    ///
    /// # Errors
    /// When the one asked for is not at hand, or no table; with what to do.
    pub fn find(
        asked: Option<&str>,
        usual: &str,
        seed: u64,
        reading: &ReadOptions,
    ) -> anyhow::Result<Self> {
        if asked == Some(portfolio::NAME) {
            return Self::generate(seed);
        }
        if asked.unwrap_or(usual) == INVENTED {
            return Self::invent(seed);
        }
        if let Some(path) = locate(asked.unwrap_or(usual))? {
            let table = Table::read_with(&path, reading)?;
            table
                .notes()
                .iter()
                .for_each(|note| eprintln!("warning: {path:?}: {note}", path = stem(&path)));
            return Ok(Self { name: stem(&path), path, seed: None, table });
        }
        let Some(data) = asked else { return Self::generate(seed) };
        bail!(
            "cannot find a file or data set named {data}; pass a path with --data FILE.csv, set {FOLDER} to the \
             project's `data` folder, or use generated data with --data {}",
            portfolio::NAME
        )
    }

    fn generate(seed: u64) -> anyhow::Result<Self> {
        let name = portfolio::NAME.to_owned();
        let table = Table::parse(portfolio::generate(seed, portfolio::ROWS).as_bytes())?;
        Ok(Self { path: PathBuf::from(format!("{name}.csv")), name, seed: Some(seed), table })
    }

    fn invent(seed: u64) -> anyhow::Result<Self> {
        let mut lines = Vec::new();
        // Each bank's May comes before its June.
        for (at, table) in invent_tables(seed).iter().enumerate() {
            let (header, rows) = table.text.split_once('\n').context("a table has no header")?;
            lines.extend((at == 0).then(|| format!("{header},bank,fold")));
            lines.extend(rows.lines().map(|row| format!("{row},{},{}", at / 2 + 1, 1 - at % 2)));
        }
        let (name, table) = (INVENTED.to_owned(), Table::parse(lines.join("\n").as_bytes())?);
        Ok(Self { path: PathBuf::from(format!("{name}.csv")), name, seed: Some(seed), table })
    }

    /// Returns the number of banks, if the table names the bank of each row.
    pub(crate) fn count_banks(&self) -> Option<usize> {
        (self.name == INVENTED && self.seed.is_some()).then_some(INVENTED_BANKS)
    }

    /// Its file as text, whatever bytes the path has.
    #[must_use]
    pub fn file(&self) -> String {
        self.path.display().to_string()
    }

    /// Its name, and whether it was generated.
    #[must_use]
    pub fn title(&self) -> String {
        match self.seed {
            None => self.name.clone(),
            Some(seed) => format!("{}, generated from seed {seed}", self.name),
        }
    }
}

/// The file that was read, or that there was none.
impl fmt::Display for InputTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.seed {
            None => self.path.display().fmt(f),
            Some(_) => f.write_str(&self.title()),
        }
    }
}

impl LearningSource {
    /// Reads the data set `data`: a file, or a name in the project's `data` folder.
    ///
    /// # Errors
    /// As [`InputTable::find`] and [`LearningSource::of`].
    pub fn read(data: &str, target: Option<&str>, categorical: &[String]) -> anyhow::Result<Self> {
        Self::of(
            InputTable::find(Some(data), data, 0, &ReadOptions::default())?,
            target,
            categorical,
        )
    }

    /// Infers what is to be learned from `input`.
    ///
    /// # Errors
    /// When the target is unknown, or no schema fits.
    pub fn of(
        input: InputTable,
        target: Option<&str>,
        categorical: &[String],
    ) -> anyhow::Result<Self> {
        let Some(target) = target.or_else(|| known_target(&input.name)) else {
            bail!(
                "specify the column of {input} to predict with --target COLUMN, one of {}",
                input.table.header().join(", ")
            );
        };
        let hints = hints(&input, categorical);
        let Inferred { schema, left_out, notes } = infer(&input.table, target, &hints)?;
        for LeftOut { column, why } in left_out {
            eprintln!("warning: column {column} is ignored: {why}");
        }
        notes.iter().for_each(|note| eprintln!("warning: {note}"));
        let target = target.to_owned();
        let Hints { categorical, ignored } = hints;
        Ok(Self { input, target, categorical, ignored, schema })
    }

    /// The same with a target that is a number: the schema has no classes.
    ///
    /// # Errors
    /// As [`LearningSource::of`], and when a row has no number there.
    pub fn of_real(
        input: InputTable,
        target: &str,
        categorical: &[String],
    ) -> anyhow::Result<Self> {
        let hints = hints(&input, categorical);
        let table = &input.table;
        let columns = infer_columns(table, target, &hints)?;
        let position = table.position(target)?;
        let numbers = table.numbers(position)?;
        for row in 0..table.rows() {
            numbers.must(row).context("--model linear needs a numeric target")?;
        }
        let target = target.to_owned();
        let schema = Schema { columns, target: target.clone(), classes: Vec::new() };
        let Hints { categorical, ignored } = hints;
        Ok(Self { input, target, categorical, ignored, schema })
    }

    /// As [`LearningSource::of_real`], for a table by its name or path.
    ///
    /// # Errors
    /// As [`LearningSource::read`] and [`LearningSource::of_real`].
    pub fn read_real(data: &str, target: &str, categorical: &[String]) -> anyhow::Result<Self> {
        Self::of_real(
            InputTable::find(Some(data), data, 0, &ReadOptions::default())?,
            target,
            categorical,
        )
    }

    /// Writes the table to the emptied output folder `out` if it has no file: because it was generated, or
    /// because an earlier demo had written it there.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn settle(&mut self, out: &Path) -> anyhow::Result<()> {
        if self.input.seed.is_some() || !self.input.path.is_file() {
            let path = out.join(format!("{}.csv", self.input.name));
            self.write(&path, 0..self.input.table.rows())
                .with_context(|| format!("cannot write {}", path.display()))?;
            self.input.path = path;
        }
        Ok(())
    }

    /// Makes a known table fit for training with noise. Of the generated portfolio's history only the last
    /// month stays, because every column adds noise and ciphertexts.
    pub fn suit_noise(&mut self) {
        if self.input.name == portfolio::NAME {
            let older = |column: &mut Column| portfolio::is_older(&column.name);
            let columns = self.schema.columns.extract_if(.., older);
            self.ignored.extend(columns.map(|column| column.name));
        }
        self.declare_ranges();
    }

    /// Replaces ranges that were read off the data, which no noise hides, by known ones: the pixels of `mnist7` are bytes.
    pub fn declare_ranges(&mut self) {
        if self.input.name == "mnist7" {
            for column in &mut self.schema.columns {
                column.kind = ColumnKind::Numeric { offset: 0.0, scale_log2: 8 };
            }
        }
    }

    /// Holds `fold` out, shares the other rows out unevenly among `parties` banks and writes each
    /// bank's file under `out/NAME/data.csv`.
    ///
    /// # Errors
    /// When a part would be empty, or files cannot be written.
    pub fn prepare(&self, fold: u32, parties: usize, out: &Path) -> anyhow::Result<PreparedData> {
        let names = (1..=parties).map(|number| format!("bank-{number}")).collect();
        self.prepare_for(names, fold, &PartySplit::named(&self.input.name), out)
    }

    /// The same with an even split, and parties named as a sweep names them.
    ///
    /// # Errors
    /// As [`LearningSource::prepare`].
    pub fn prepare_evenly(
        &self,
        fold: u32,
        parties: usize,
        out: &Path,
    ) -> anyhow::Result<PreparedData> {
        let names = (0..parties).map(party_name).collect();
        self.prepare_for(names, fold, &PartySplit::Even, out)
    }

    fn prepare_for(
        &self,
        names: Vec<String>,
        fold: u32,
        split: &PartySplit,
        out: &Path,
    ) -> anyhow::Result<PreparedData> {
        let parties = names.len();
        let (train, test) = hold_out(&self.input.table, fold)?;
        let shares = if self.input.count_banks() == Some(parties) {
            self.group_by_bank(&train, parties)?
        } else {
            share_out(&self.input.table, &train, parties, split).with_context(|| {
                format!("{} training rows are too few for {parties} parties", train.len())
            })?
        };
        let rows = |rows: &[usize]| Dataset::new(&self.input.table, &self.schema, rows);
        let mut banks = Vec::with_capacity(parties);
        for (name, share) in names.into_iter().zip(&shares) {
            let folder = out.join(&name);
            std::fs::create_dir_all(&folder)
                .with_context(|| format!("cannot create {}", folder.display()))?;
            let file = folder.join("data.csv");
            self.write(&file, share.iter().copied())
                .with_context(|| format!("cannot write {}", file.display()))?;
            banks.push(DemoBank { name, file, rows: rows(share)? });
        }
        Ok(PreparedData {
            schema: self.schema.clone(),
            banks,
            pooled: rows(&train)?,
            test: rows(&test)?,
        })
    }

    /// Returns the rows of `fold` as a job with this `schema` reads them.
    pub(crate) fn read_fold(&self, fold: u32, schema: &Schema) -> anyhow::Result<Dataset> {
        let (_, rows) = hold_out(&self.input.table, fold)?;
        Ok(Dataset::new(&self.input.table, schema, &rows)?)
    }

    fn group_by_bank(&self, rows: &[usize], banks: usize) -> anyhow::Result<Vec<Vec<usize>>> {
        let (table, mut groups) = (&self.input.table, vec![Vec::new(); banks]);
        let column = table.position("bank")?;
        for row in rows {
            groups[table.plain(*row, column).parse::<usize>()? - 1].push(*row);
        }
        Ok(groups)
    }

    /// The whole table.
    #[must_use]
    pub const fn table(&self) -> &Table {
        &self.input.table
    }

    /// Whether the target is the one that the set of this name is known for.
    #[must_use]
    pub fn has_known_target(&self) -> bool {
        known_target(&self.input.name) == Some(self.target.as_str())
    }

    /// Columns, levels and classes.
    #[must_use]
    pub const fn schema(&self) -> &Schema {
        &self.schema
    }

    fn write(&self, file: &Path, rows: impl Iterator<Item = usize>) -> anyhow::Result<()> {
        let table = &self.input.table;
        let mut writer = csv::Writer::from_path(file)?;
        writer.write_record(table.header())?;
        for row in rows {
            let columns = 0..table.header().len();
            writer.write_record(columns.map(|column| table.plain(row, column)))?;
        }
        Ok(writer.flush()?)
    }
}

/// What is known of the columns of the set of this name.
fn hints(input: &InputTable, categorical: &[String]) -> Hints {
    let mut hints = Hints::named(&input.name);
    // A hint that only the known table of this name deserves must not refuse another one.
    let known = |column: &String| input.table.header().contains(column);
    if categorical.is_empty() {
        hints.categorical.retain(known);
    } else {
        hints.categorical = categorical.to_vec();
    }
    if input.name == INVENTED {
        hints.ignored.extend(["date", "bank"].map(str::to_owned));
    }
    hints.ignored.retain(known);
    hints
}

/// The file that `data` means, if there is one.
fn locate(data: &str) -> anyhow::Result<Option<PathBuf>> {
    let absolute = |path: &Path| path.canonicalize().with_context(|| format!("cannot read {data}"));
    let given = Path::new(data);
    if given.is_file() {
        return absolute(given).map(Some);
    }
    let named = std::env::var_os(FOLDER).filter(|folder| !folder.is_empty()).map(PathBuf::from);
    if let Some(folder) = &named {
        ensure!(folder.is_dir(), "{FOLDER} is set to {}, which is not a folder", folder.display());
    }
    let folders = named.map_or_else(data_folders, |folder| vec![folder]);
    for folder in folders {
        for ending in ["csv.gz", "csv"] {
            let path = folder.join(format!("{data}.{ending}"));
            if path.is_file() {
                return absolute(&path).map(Some);
            }
        }
    }
    Ok(None)
}

/// Where the project's data sets may be: here, above, beside the program, and where it was built.
fn data_folders() -> Vec<PathBuf> {
    let executable = std::env::current_exe().ok();
    let above = executable.iter().flat_map(|path| path.ancestors().skip(1));
    let here = std::env::current_dir().ok();
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    let roots = here.iter().flat_map(|path| path.ancestors()).chain(above).chain(source);
    roots.map(|root| root.join("data")).collect()
}

fn stem(path: &Path) -> String {
    let file = path.file_name().unwrap_or_default().to_string_lossy();
    let file = file.strip_suffix(".gz").unwrap_or(&file);
    file.strip_suffix(".csv").unwrap_or(file).to_owned()
}

/// Targets of the data sets that tests and demos use.
fn known_target(name: &str) -> Option<&'static str> {
    Some(match name {
        "credit_default" => "default",
        portfolio::NAME => portfolio::TARGET,
        INVENTED => "fraud",
        "ionosphere" => "good",
        "tricky" => "repaid in full?",
        "adult" => "income_gt_50k",
        "digits" | "mnist" | "mnist7" => "digit",
        "landsat" => "soil",
        "nursery" => "rank",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use quorate_client::learn::sweep::shared_evenly;
    use quorate_protocols::workload::{TreeSpec, Workload};

    use super::*;

    #[test]
    fn banks_get_all_training_rows_once_and_no_held_out_row() {
        let folder = tempfile::tempdir().unwrap();
        let source = LearningSource::read("tricky", None, &[]).unwrap();
        let prepared = source.prepare(0, 5, folder.path()).unwrap();
        assert_eq!(prepared.pooled.rows + prepared.test.rows, source.table().rows());
        let mut ids = Vec::new();
        for bank in &prepared.banks {
            let own = Table::read(&bank.file).unwrap();
            assert_eq!(own.header(), source.table().header());
            let rows: Vec<usize> = (0..own.rows()).collect();
            assert_eq!(Dataset::new(&own, &prepared.schema, &rows).unwrap(), bank.rows);
            assert!(own.folds().unwrap().iter().all(|fold| *fold != 0));
            ids.extend(rows.iter().map(|row| own.text(*row, 0).to_owned()));
        }
        assert_eq!(ids.len(), prepared.pooled.rows);
        ids.sort();
        ids.dedup();
        assert_eq!(ids.len(), prepared.pooled.rows);
        assert!(prepared.banks[0].rows.rows > 5 * prepared.banks[1].rows.rows);
    }

    #[test]
    fn even_parts_differ_by_one_row_and_are_those_of_a_sweep() {
        let folder = tempfile::tempdir().unwrap();
        let source = LearningSource::read("tricky", None, &[]).unwrap();
        let prepared = source.prepare_evenly(1, 3, folder.path()).unwrap();
        let rows: Vec<usize> = prepared.banks.iter().map(|bank| bank.rows.rows).collect();
        assert_eq!(rows, [107, 107, 106]);
        let (train, _) = hold_out(source.table(), 1).unwrap();
        let spec = TreeSpec::default_for(prepared.schema.clone());
        let sweep = shared_evenly(&Workload::Tree(spec), source.table(), &train, 3).unwrap();
        for (bank, (name, rows)) in prepared.banks.iter().zip(&sweep) {
            assert_eq!((bank.name.as_str(), &bank.rows), (name.as_str(), rows));
        }
    }

    #[test]
    fn what_is_not_at_hand_is_generated_unless_asked_for() {
        let found = InputTable::find(None, "tricky", 7, &ReadOptions::default()).unwrap();
        assert_eq!((found.title().as_str(), found.seed), ("tricky", None));
        for (asked, usual) in [(None, "no-such-set"), (Some(portfolio::NAME), "tricky")] {
            let found = InputTable::find(asked, usual, 7, &ReadOptions::default()).unwrap();
            assert_eq!(found.title(), "credit_portfolio, generated from seed 7");
            assert_eq!(found.table.rows(), portfolio::ROWS);
        }
        assert!(
            InputTable::find(Some("no-such-set"), "tricky", 7, &ReadOptions::default()).is_err()
        );
    }

    #[test]
    fn training_with_noise_sees_the_last_month_of_a_generated_history() {
        let input =
            InputTable::find(Some(portfolio::NAME), "", 7, &ReadOptions::default()).unwrap();
        let mut source = LearningSource::of(input, None, &[]).unwrap();
        source.suit_noise();
        let names: Vec<&str> = source.schema.columns.iter().map(|own| own.name.as_str()).collect();
        assert_eq!((names.len(), &names[7..]), (10, &["late_1", "bill_1", "paid_1"][..]));
        assert_eq!(source.ignored.len(), 15);
    }

    #[test]
    fn a_table_without_a_file_gets_one_and_reads_the_same() {
        let folder = tempfile::tempdir().unwrap();
        let input =
            InputTable::find(Some(portfolio::NAME), "", 7, &ReadOptions::default()).unwrap();
        let mut source = LearningSource::of(input, None, &[]).unwrap();
        source.settle(folder.path()).unwrap();
        let file = source.input.file();
        let text = std::fs::read_to_string(&file).unwrap();
        assert!(text == portfolio::generate(7, portfolio::ROWS));
        let again = LearningSource::read(&file, None, &[]).unwrap();
        assert_eq!((&again.schema, &again.target), (&source.schema, &source.target));

        // A demo that reads what an earlier one wrote has emptied that folder before it begins.
        let mut again = again;
        std::fs::remove_file(&file).unwrap();
        again.settle(folder.path()).unwrap();
        assert!(std::fs::read_to_string(&file).unwrap() == text);
    }

    #[test]
    fn what_is_missing_is_said() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("own.csv.gz.csv");
        std::fs::write(&file, "a,b\n1,x\n2,y\n").unwrap();
        let path = file.to_str().unwrap();
        let error = |data: &str, target| {
            format!("{:#}", LearningSource::read(data, target, &[]).unwrap_err())
        };
        assert!(error(path, None).contains("--target COLUMN, one of a, b"));
        assert!(error(path, Some("c")).contains("no column \"c\""));
        assert!(error("no-such-set", None).contains("--data FILE.csv"));
        let source = LearningSource::read(path, Some("b"), &[]).unwrap();
        assert!(source.prepare(0, 5, folder.path()).is_err());
    }
}
