//! What a party contributes to a round: the hook that local training plugs into.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context as _;
use quorate_models::internal::{
    FittedBlocks, GainFigures, Remark, RemarkKind, RowBlocks, contribute_blocks,
};
use quorate_protocols::job::{Manifest, Privacy};
use quorate_protocols::model::ModelState;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Column, ColumnKind, Purpose, Schema, Workload};
use zeroize::Zeroizing;

use crate::learn::LearnError;
use crate::learn::compare::{JointAndOwn, JointAndOwnErrors, compare_blocks, doubt_joint_labels};
use crate::learn::data::{Dataset, UnusableValues};
use crate::learn::learner::{Learner, Model, RoundInput, contribute};
use crate::numbers::VectorDigest;
use crate::policy::table_memory::{ExaminedTable, TableMemory};
use crate::schema_file::SchemaDocument;
use crate::table::{self, OwnColumns, ReadOptions, Reading, Table, TableOrigin};
use crate::values::{EncodedVector, Unfit};
pub use quorate_protocols::payload::Contribution;

pub use crate::scoring::{MOST_LOST, OTHERWISE};

/// Why a party sends no table to a job of vectors.
pub(crate) const TABLE_AS_VECTORS: &str = "the file is a table, and the job would send its single rows, one in each round. \
    If its lines are the vectors that you mean to add up, name their columns with --columns";

/// Computes a party's exact contributions, to which the driver adds the noise of the job; runs on a
/// thread of its own and may take its time.
///
/// After a crash a round's contribution may be asked for again; once it is stored, never. A vector
/// of a plain sum may not repeat the numbers of an earlier one: the run ends with it. A trained
/// model may.
///
/// # Security
/// Numbers that do not fit an exact job of vectors, and [`Unfit`] ones, void the sum: this party's
/// contribution is random, the round opens to nothing, and nobody learns whose numbers were beyond
/// the limit. Return [`Unfit`], which names the numbers: the party then refuses to give them a
/// second time, as it does with numbers that fit. Any other error ends the run, which the other
/// parties see.
pub trait LocalTraining: Send {
    /// The contribution to round `round`, starting from `state`.
    ///
    /// # Errors
    /// Whatever keeps this party from contributing; the run ends with it.
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> anyhow::Result<Contribution>;

    /// The plaintext of round `round`, from a trainer that makes it without
    /// [`LocalTraining::contribution`], which is then not asked. Jobs with noise do not ask for it:
    /// the driver adds this party's share to the contribution.
    ///
    /// # Errors
    /// As [`LocalTraining::contribution`].
    fn plaintext(
        &mut self,
        _job: &Manifest,
        _round: u32,
        _state: &ModelState,
    ) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
        Ok(None)
    }

    /// The name of the vector behind the last plaintext or contribution, before limits of the job
    /// have changed it. By this name the party recognises the vector in another job. Without it,
    /// the party names the values of the contribution, or the bytes of the plaintext.
    fn numbers(&mut self) -> Option<VectorDigest> {
        None
    }

    /// Takes the memory of the tables that this party gave before, which gives this table its
    /// version. Called before the first round. A trainer that reads no table needs none.
    fn remember(&mut self, _memory: TableMemory) {}

    /// Forgets the table: the next contribution reads it again.
    fn forget(&mut self) {}

    /// Reads the table, which the memory compares with the rows that a resumed job has counted.
    #[doc(hidden)]
    fn read_rows(&mut self, _job: &Manifest) -> anyhow::Result<()> {
        Ok(())
    }

    /// How the final model of a job does beside one of this party's rows alone, for its owner;
    /// `None` where nothing tells. Asked once, when the job is done.
    ///
    /// # Errors
    /// Whatever keeps it from comparing; nothing depends on it.
    fn compare(
        &mut self,
        _job: &Manifest,
        _state: &ModelState,
    ) -> anyhow::Result<Option<JointAndOwn>> {
        Ok(None)
    }

    /// As [`LocalTraining::compare`], for a target that is a number.
    #[doc(hidden)]
    fn compare_errors(
        &mut self,
        _job: &Manifest,
        _state: &ModelState,
    ) -> anyhow::Result<Option<JointAndOwnErrors>> {
        Ok(None)
    }

    /// Returns what the final model of a job shows about faults in other parties' tables, as
    /// sentences for the owner of this one. Asked once, when the job is done.
    ///
    /// # Errors
    /// Whatever keeps it from looking; nothing depends on it.
    fn doubts(&mut self, _job: &Manifest, _state: &ModelState) -> anyhow::Result<Vec<String>> {
        Ok(Vec::new())
    }
}

/// Vectors for a job of plain sums, from a closure that is given the round.
pub struct VectorTrainer<F>(pub F);

impl<F: FnMut(u32) -> anyhow::Result<Vec<i64>> + Send> LocalTraining for VectorTrainer<F> {
    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> anyhow::Result<Contribution> {
        if job.workload.purpose(round) != Some(Purpose::Sum) {
            anyhow::bail!("this job trains a model; only plain sum jobs accept vectors");
        }
        Ok(Contribution { rows: 1, body: (self.0)(round)? })
    }
}

/// The rows of a table in one job.
struct JobRows {
    workload: Workload,
    has_noise: bool,
    data: Arc<RowBlocks>,
    /// Why the result does not rest on these rows as their owner wants.
    lost: Option<String>,
    /// Whether none of them counts.
    is_empty: bool,
    /// What the party stores of them before it counts them.
    examined: Option<ExaminedTable>,
}

/// Contributes a file: rows of a table to a job that trains, vectors to a job of plain sums or
/// means.
///
/// For training, the file has the schema's columns and the target, in any order and beside others.
/// For vectors, line r of a text or row r of an array holds the numbers of round r; arrays are
/// NumPy files (`.npy`) and raw little-endian numbers (`.f32`, `.f64`, `.i32`, `.i64`). The file is
/// read when the first round asks for it.
pub struct CsvTrainer {
    party: Name,
    origin: TableOrigin,
    options: ReadOptions,
    own: OwnColumns,
    most_lost: f64,
    remarks: Vec<Remark>,
    // The texts of the remarks, which a released method lends.
    notes: Vec<String>,
    unread_column: Option<String>,
    losses: Vec<UnusableValues>,
    // The rows, as the job that they were read for sees them.
    rows: Option<JobRows>,
    // Rows behind a vector of a job of means.
    weight: u64,
    // The tables that its party gave before.
    memory: Option<TableMemory>,
    // What learns from them, and need not compute everything again in each round.
    learner: Option<Box<dyn Learner>>,
    // The vectors, and how many were taken: rounds follow one another.
    vectors: Option<(u32, table::VectorFile)>,
    // That of a job with one round, as its check has read it.
    only: Option<EncodedVector>,
    // The last one that was given.
    numbers: Option<VectorDigest>,
}

impl CsvTrainer {
    /// A trainer of `party`, whose name enters the seed of its shuffles, on the file at `path`.
    #[must_use]
    pub fn new(party: Name, path: impl Into<PathBuf>) -> Self {
        Self::of(party, TableOrigin::File(path.into()))
    }

    /// As [`CsvTrainer::new`], on a table of whatever origin.
    #[must_use]
    pub fn of(party: Name, origin: TableOrigin) -> Self {
        Self {
            party,
            origin,
            options: ReadOptions::default(),
            own: OwnColumns::default(),
            most_lost: 1.0,
            remarks: Vec::new(),
            notes: Vec::new(),
            unread_column: None,
            losses: Vec::new(),
            rows: None,
            weight: 1,
            memory: None,
            learner: None,
            vectors: None,
            only: None,
            numbers: None,
        }
    }

    /// With what is known about the file, and what it calls otherwise than the job.
    #[must_use]
    pub fn reading(mut self, options: ReadOptions, own: OwnColumns) -> Self {
        (self.options, self.own) = (options, own);
        self
    }

    /// Contributes no rows if more than this share of a column's values is clipped or unknown to
    /// the schema. The target is such a column.
    ///
    /// # Security
    /// The party takes part all the same, with a weight of 0, so that the other parties learn
    /// nothing of its values. In a job with noise its rows count, because one row could decide
    /// about all of them. Unless the owner agrees to be seen alone, the first exact sum on a data
    /// set decides for all later ones, because two sums would show the table. [`CsvTrainer::notes`]
    /// and [`CsvTrainer::lost`] tell the owner what happened.
    #[must_use]
    pub const fn losing(mut self, most_lost: f64) -> Self {
        self.most_lost = most_lost;
        self
    }

    /// With so many rows behind each vector of a job of means, instead of one.
    #[must_use]
    pub const fn weighing(mut self, rows: u64) -> Self {
        self.weight = rows;
        self
    }

    /// What was left out or assumed when the file was read, as sentences for its owner.
    #[must_use]
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Returns the [notes](CsvTrainer::notes) with their kinds.
    pub(crate) fn remarks(&self) -> &[Remark] {
        &self.remarks
    }

    /// Returns the schema of the job for which the rows were read.
    pub(crate) fn schema(&self) -> Option<&Schema> {
        self.rows.as_ref()?.workload.schema()
    }

    fn set_remarks(&mut self, remarks: Vec<Remark>) {
        self.notes = remarks.iter().map(|remark| remark.text.clone()).collect();
        self.remarks = remarks;
    }

    /// Returns the fault of the first column that cannot be read at all.
    pub(crate) fn unread_column(&self) -> Option<&str> {
        self.unread_column.as_deref()
    }

    /// What of the file's values the job has no place for, column by column.
    #[must_use]
    pub fn losses(&self) -> &[UnusableValues] {
        &self.losses
    }

    /// Why none of the rows counts in the job, or why they count although [`CsvTrainer::losing`]
    /// would leave them out.
    #[must_use]
    pub fn lost(&self) -> Option<&str> {
        self.rows.as_ref()?.lost.as_deref()
    }

    /// Returns whether [`CsvTrainer::check`] has read a table in which no row counts.
    ///
    /// # Security
    /// A creator can name any column as the target, and any values as its classes. With noise, the answer therefore depends on
    /// the cells only if these are the target and the classes of the `own` schema.
    pub(crate) fn has_no_rows(&self, own: Option<&SchemaDocument>) -> bool {
        let Some(JobRows { workload, has_noise, data, .. }) = &self.rows else { return false };
        let own = own.map(|own| own.file.adapted());
        let has_own_labels = own.zip(workload.schema()).is_some_and(|(own, job)| {
            own.target.as_ref() == Some(&job.target)
                && own.classes.iter().all(|class| job.classes.contains(class))
        });
        let counted = if *has_noise && !has_own_labels { data.rows() } else { data.count() };
        counted == 0
    }

    /// Returns the rows that [`CsvTrainer::check`] has read for a sealed job, to count covers on
    /// them once it is done.
    #[doc(hidden)]
    #[must_use]
    pub fn share_sealed_rows(&self) -> Option<Arc<RowBlocks>> {
        let rows = self.rows.as_ref().filter(|rows| rows.workload.is_sealed())?;
        Some(Arc::clone(&rows.data))
    }

    /// Reads the file, so that its owner hears what of it does not fit the job. Rows that do not
    /// fit follow [one rule](crate::learn::fit). An exact vector that does not fit [voids the
    /// sum](LocalTraining).
    ///
    /// # Errors
    /// A missing column or line, or a file that cannot be read.
    pub fn check(&mut self, job: &Manifest) -> anyhow::Result<()> {
        if job.workload.vector_len().is_some() {
            let exact = Manifest { privacy: Privacy::None, ..job.clone() };
            let checked = self.check_vectors(&exact, job.privacy.noise().is_none());
            if job.privacy.noise().is_none() {
                let notes = match checked {
                    Err(error) if error.is::<Unfit>() => vec![format!(
                        "{error}. If this party takes part, it makes the sum void, so that no other party learns \
                         of this problem. Correct the file, or ask for a job with wider limits"
                    )],
                    checked => checked?,
                };
                self.set_remarks(notes.into_iter().map(Remark::warning).collect());
                return Ok(());
            }
            // What was read is without noise.
            self.only = None;
            let notes = checked.unwrap_or_else(|error| {
                vec![format!(
                    "{error}. Numbers beyond the job's limit are clipped to the limit, and unreadable lines are \
                     replaced by zeros"
                )]
            });
            self.set_remarks(notes.into_iter().map(Remark::warning).collect());
            return Ok(());
        }
        self.rows(job).map(drop)
    }

    fn open(&self, job: &Manifest) -> anyhow::Result<table::VectorFile> {
        let dim =
            job.workload.vector_len().context("this job requires a table of rows, not vectors")?;
        let file =
            self.origin.file().context("vectors must come from a file or from `Party::rounds`")?;
        let open = || table::VectorFile::open(file, &self.options, dim);
        anyhow::ensure!(!self.options.vector.is_empty() || !open()?.has_names()?, TABLE_AS_VECTORS);
        Ok(open()?)
    }

    /// The vector of a round.
    fn vector(&mut self, job: &Manifest, round: u32) -> anyhow::Result<EncodedVector> {
        if let Some(only) = self.only.take() {
            return Ok(only);
        }
        let bends = job.privacy.noise().is_some();
        let (mut next, mut vectors) = match self.vectors.take() {
            Some((next, vectors)) if next <= round => (next, vectors),
            _ => (0, self.open(job)?),
        };
        loop {
            let is_first = next == 0;
            next += 1;
            if next <= round {
                let skipped = vectors.next(is_first, job.workload.has_reals());
                if !bends && matches!(skipped, Ok(None)) {
                    anyhow::bail!(self.no_line(round));
                }
                continue;
            }
            let numbers = vectors.encode_next(is_first, job, self.weight);
            self.vectors = Some((next, vectors));
            let zeros = |unfit| EncodedVector::zeros(job.workload.vector_len().unwrap_or(0), unfit);
            let given = match numbers {
                Ok(Some(table::EncodedLine { line, given, .. })) => {
                    given.map_err(|unfit| unfit.within(&format!("{}: line {line}", self.origin)))
                }
                Ok(None) if bends => Ok(zeros(None)),
                Ok(None) => anyhow::bail!(self.no_line(round)),
                Err(unfit) => Err(unfit),
            };
            return match given {
                Err(unfit) if bends => Ok(zeros(Some(unfit.numbers))),
                given => Ok(given?),
            };
        }
    }

    fn no_line(&self, round: u32) -> String {
        format!("{} has no line for round {round}", self.origin)
    }

    /// Checks the vectors of a job in one pass, and returns what their owner should know. Exact
    /// sums take no vector twice: each `once`.
    fn check_vectors(&mut self, job: &Manifest, once: bool) -> anyhow::Result<Vec<String>> {
        let mut vectors = self.open(job)?;
        let (name, reals, rounds) =
            (vectors.name().to_owned(), job.workload.has_reals(), job.workload.rounds());
        let exact = !reals && once && rounds > 1;
        let dim = job.workload.vector_len().unwrap_or(0);
        let (mut seen, mut unread, mut beyond) = (HashMap::new(), None, None);
        // Whether the file is refused must not depend on the limits: they count only once all lines
        // were read.
        for round in 0..rounds {
            let next = vectors.encode_next(round == 0, job, self.weight);
            let table::EncodedLine { line, len, given } = match next {
                Ok(Some(next)) => next,
                Ok(None) if unread.is_some() => break,
                Ok(None) => anyhow::bail!(
                    "{name}: the file has {round} lines, but the job has {rounds} rounds and requires one line per round"
                ),
                Err(unfit) => {
                    unread.get_or_insert(unfit);
                    continue;
                }
            };
            if len as u64 != dim {
                anyhow::bail!("{name}: line {line} has {len} values, but the job requires {dim}");
            }
            let numbers = given.as_ref().map_or_else(|unfit| unfit.numbers, EncodedVector::numbers);
            if exact && let Some(before) = seen.insert(numbers.to_string(), line) {
                anyhow::bail!(
                    "{name}: lines {before} and {line} are the same; a party may submit each vector only once, \
                     because two exact sums that include the same vector can reveal it"
                );
            }
            match given {
                Ok(given) => self.only = (rounds == 1).then_some(given),
                Err(unfit) => {
                    beyond.get_or_insert(unfit.within(&format!("{name}: line {line}")));
                }
            }
        }
        if let Some(unfit) = unread.or(beyond) {
            return Err(unfit.into());
        }
        // A heading of years looks like a vector.
        let left_over = match vectors.next(false, reals) {
            Ok(None) => return Ok(Vec::new()),
            Ok(Some((line, _))) => format!("line {line}"),
            Err(_) => "an unreadable line".to_owned(),
        };
        Ok(vec![format!(
            "the job has {rounds} rounds, so {left_over} and all later lines are ignored; if line 1 is a header, delete it"
        )])
    }

    fn rows(&mut self, job: &Manifest) -> anyhow::Result<&JobRows> {
        let (workload, has_noise) = (&job.workload, job.privacy.noise().is_some());
        let is_known = |rows: &JobRows| rows.workload == *workload && rows.has_noise == has_noise;
        if !self.rows.as_ref().is_some_and(is_known) {
            let schema = workload.schema().context("this job does not accept a table of rows")?;
            let mut table = self.read(schema, has_noise)?;
            let units = self.own.warn_of_units(&table);
            table.adapt(&self.own.for_table(&table))?;
            if let Some(memory) = &self.memory {
                memory.check_against_copy(&table)?;
            }
            let doubts = if has_noise { doubts(&table, workload) } else { Vec::new() };
            let fitted = FittedBlocks::of_job(&table, job, self.party.as_str())?;
            let customers = fitted.hash_customers(workload);
            let notes = table.notes().iter().chain(&units).chain(&doubts).map(Remark::warning);
            let mut remarks: Vec<Remark> = notes.chain(fitted.remarks).collect();
            (self.losses, self.unread_column) = (fitted.losses, fitted.unread_column);
            let (unknown, all) = fitted.unknown_classes;
            let why =
                self.judge_losses(describe_unknown_classes(schema, unknown, all), &mut remarks);
            // One row more could tip the balance, and noise would not hide that all others count
            // for it.
            let is_lost = why.is_some() && !has_noise;
            let mut examined = self.examine(&table, customers, job, is_lost)?;
            remarks.extend(examined.iter_mut().flat_map(|table| std::mem::take(&mut table.notes)));
            let is_empty = examined.as_ref().map_or(is_lost, ExaminedTable::is_empty);
            // With noise all rows count, so a feature beyond the owner's limit is only a warning.
            let is_fault =
                is_lost || why.is_some() && refuse_lost(&self.losses, self.most_lost).is_ok();
            let kind = if is_fault { RemarkKind::ValuesLost } else { RemarkKind::Other };
            let lost = match why {
                Some(why) if is_empty => Some(format!("{NONE_COUNTS}. {why}")),
                Some(why) if has_noise => Some(format!("{ALL_COUNT}. {why}")),
                Some(why) => Some(format!("{COUNTS_AS_BEFORE}. {why}")),
                None => is_empty.then(|| EMPTY_AS_BEFORE.to_owned()),
            };
            // The party takes part all the same, or a creator could probe any column by naming it
            // the weight.
            let lost = lost.or(fitted.role_fault);
            let weight =
                schema.find_weight().filter(|(name, _)| table.source_position(name).is_err());
            remarks.extend(weight.map(|(name, _)| {
                Remark::warning(format!(
                    "the table has no column {name}, so every row has the weight 1"
                ))
            }));
            remarks.extend(lost.as_ref().map(|text| Remark { kind, ..Remark::warning(text) }));
            self.set_remarks(remarks);
            let rows = match &self.memory {
                Some(memory) => fitted.rows.with_lots(memory.lots.expose()),
                None => fitted.rows,
            };
            let (workload, data) = (workload.clone(), Arc::new(rows));
            let lost = lost.filter(|_| !has_noise);
            self.rows = Some(JobRows { workload, has_noise, data, lost, is_empty, examined });
            self.learner = None;
        }
        self.rows.as_ref().context("no rows")
    }

    fn measure_gain(
        &mut self,
        job: &Manifest,
        state: &ModelState,
    ) -> anyhow::Result<Option<GainFigures>> {
        let party = self.party.clone();
        Ok(compare_blocks(job, state, &self.rows(job)?.data, party.as_str())?)
    }

    /// Returns the rows on which the party compares the joint model with its own, if the job has
    /// validation rows.
    fn sample_compared_rows(&mut self, job: &Manifest) -> anyhow::Result<Option<&Dataset>> {
        let rows = &self.rows(job)?.data;
        Ok(job.workload.holds_out().then(|| rows.sample()).transpose()?)
    }

    /// Compares the table with those that the party gave before.
    fn examine(
        &self,
        table: &Table,
        customers: u64,
        job: &Manifest,
        is_lost: bool,
    ) -> anyhow::Result<Option<ExaminedTable>> {
        let Some(memory) = &self.memory else { return Ok(None) };
        // A job with noise reads each cell on its own, but one file must be one table for all jobs.
        let differs = job.privacy.noise().is_some() && memory.guard.is_some();
        let whole = job.workload.schema().filter(|_| differs).and_then(|schema| {
            let mut whole = self.read(schema, false).ok()?;
            whole.adapt(&self.own.for_table(&whole)).ok().map(|()| whole)
        });
        let examined = memory.examine((table, whole.as_ref()), customers, job, is_lost);
        // A column that could not be decoded would look like a change.
        whole.iter().chain([table]).try_for_each(Table::check_decoding)?;
        examined.map(Some)
    }

    /// Returns why the rows should not count, if a column loses more than the owner wants.
    /// `classes` are the share of the rows whose target is no class, and what to say about it.
    fn judge_losses(
        &self,
        classes: Option<(f64, Remark)>,
        remarks: &mut Vec<Remark>,
    ) -> Option<String> {
        let classes_beyond =
            |most| Some(classes.as_ref().filter(|(share, _)| *share > most)?.1.clone());
        let lost = refuse_lost(&self.losses, self.most_lost).err().map(|why| why.to_string());
        let why = lost.or_else(|| Some(classes_beyond(self.most_lost)?.text));
        remarks.extend(classes_beyond(MOST_LOST).filter(|_| why.is_none()));
        why
    }

    /// Reads the table by the rules of the job. A row that cannot be read is left out: the other
    /// parties would see it if this one left because of a row.
    fn read(&self, schema: &Schema, has_noise: bool) -> Result<Table, LearnError> {
        let names: Vec<&str> = schema.column_names().map(String::as_str).collect();
        let mut options = self.options.clone().using(names.iter().copied(), &self.own);
        options.rowless = true;
        let options = options.deferring();
        let read = |reading| self.origin.read(&expect_header(&self.origin, &options, reading)?);
        if has_noise {
            return read(Reading::ByCell);
        }
        self.origin.read(&options).or_else(|refused| {
            let has_names = |table: &Table| {
                let own = self.own.for_table(table);
                names.iter().all(|name| table.source_position(&own.supplied_name(name)).is_ok())
            };
            read(Reading::ByRow).ok().filter(has_names).ok_or(refused)
        })
    }
}

/// Returns `options` that read the rows below [the header](TableOrigin::find_header).
///
/// # Errors
/// When the table has no header.
#[doc(hidden)]
pub fn expect_header(
    origin: &TableOrigin,
    options: &ReadOptions,
    reading: Reading,
) -> Result<ReadOptions, LearnError> {
    let names = origin.find_header(options)?;
    Ok(options.clone().expecting(reading, names.iter().map(String::as_str)))
}

/// What the owner of a table should declare before a job with noise.
fn doubts(table: &Table, workload: &Workload) -> Vec<String> {
    let Some(schema) = workload.schema() else { return Vec::new() };
    let target = workload.real_target().map(|real| Column {
        name: schema.target.clone(),
        kind: ColumnKind::Numeric { offset: real.offset, scale_log2: real.scale_log2 },
    });
    schema.columns.iter().chain(&target).filter_map(|column| table.doubt(column)).collect()
}

/// Returns the share of the rows whose target is no class of the job, and what to tell their owner.
fn describe_unknown_classes(schema: &Schema, unknown: usize, rows: usize) -> Option<(f64, Remark)> {
    let classes = schema.classes.join(", ");
    let what = format!(
        "{unknown} of {rows} values do not match any of the classes {classes}. {OTHERWISE}"
    );
    let remark = Remark::of_column(RemarkKind::ValuesLost, &schema.target, &what);
    (unknown > 0).then_some((unknown as f64 / rows as f64, remark))
}

/// What becomes of rows of which a column loses more than their owner wants.
const NONE_COUNTS: &str =
    "no row of this party counts in the job, because too many values are lost";
const COUNTS_AS_BEFORE: &str = "too many values are lost, but all rows count, because leaving them out of an exact sum would \
    show them in the difference to earlier sums";
const EMPTY_AS_BEFORE: &str = "no row of this party counts in the job, because its last exact sum on this data set had none, and \
    the difference would show them; to let them count, consent with --seen-alone";
const ALL_COUNT: &str = "too many values are lost, but all rows count because the job adds noise; to withdraw, \
    leave the job (quorate party leave)";

/// Refuses a file that loses more of a column than `most`.
///
/// # Errors
/// What is lost of the column, and what to do.
pub fn refuse_lost(losses: &[UnusableValues], most: f64) -> anyhow::Result<()> {
    let Some(loss) = losses.iter().find(|loss| loss.share() > most) else { return Ok(()) };
    anyhow::bail!(
        "{loss}. {OTHERWISE}, or continue anyway (--max-unusable-share {:.2})",
        (loss.share() * 100.0).ceil() / 100.0
    );
}

impl LocalTraining for CsvTrainer {
    fn remember(&mut self, memory: TableMemory) {
        if self.memory.as_ref().is_none_or(|known| known.job != memory.job) {
            memory.reading.apply(&mut self.options, &mut self.own);
            self.memory = Some(memory);
            self.forget();
        }
    }

    fn read_rows(&mut self, job: &Manifest) -> anyhow::Result<()> {
        self.rows(job).map(drop)
    }

    fn forget(&mut self) {
        (self.rows, self.learner) = (None, None);
    }

    fn plaintext(
        &mut self,
        job: &Manifest,
        round: u32,
        _: &ModelState,
    ) -> anyhow::Result<Option<Zeroizing<Vec<u8>>>> {
        if job.workload.vector_len().is_none() || job.privacy.noise().is_some() {
            return Ok(None);
        }
        let given = self.vector(job, round)?;
        self.numbers = Some(given.numbers());
        match given {
            EncodedVector::Plaintext(bytes, _) => Ok(Some(bytes)),
            EncodedVector::Values(..) => anyhow::bail!("this job adds noise to the vector"),
        }
    }

    fn numbers(&mut self) -> Option<VectorDigest> {
        self.numbers.take()
    }

    fn compare(
        &mut self,
        job: &Manifest,
        state: &ModelState,
    ) -> anyhow::Result<Option<JointAndOwn>> {
        let has_classes = job.workload.real_target().is_none();
        Ok(match has_classes.then(|| self.measure_gain(job, state)).transpose()? {
            Some(Some(GainFigures::Classes(figures))) => Some(figures),
            _ => None,
        })
    }

    fn compare_errors(
        &mut self,
        job: &Manifest,
        state: &ModelState,
    ) -> anyhow::Result<Option<JointAndOwnErrors>> {
        let is_number = job.workload.real_target().is_some();
        Ok(match is_number.then(|| self.measure_gain(job, state)).transpose()? {
            Some(Some(GainFigures::Number(errors))) => Some(errors),
            _ => None,
        })
    }

    fn doubts(&mut self, job: &Manifest, state: &ModelState) -> anyhow::Result<Vec<String>> {
        if job.workload.schema().is_none() {
            return Ok(Vec::new());
        }
        // The job is done, and the comparisons need the memory.
        self.learner = None;
        let compared = self.sample_compared_rows(job)?.map(|sample| sample.rows);
        let (rows, mut found) = (&self.rows(job)?.data, Vec::new());
        if let Some(compared) = compared.filter(|compared| *compared < rows.rows()) {
            found.push(format!(
                "the comparison with a model of our own uses {compared} of our {} rows, so it favours the joint model",
                rows.rows()
            ));
        }
        // Noise alone can make a model expect too many cases.
        if job.privacy.noise().is_none() {
            let sample = rows.thin_out()?;
            found.extend(doubt_joint_labels(&job.workload, &job.code, state, &sample)?);
        }
        Ok(found)
    }

    fn contribution(
        &mut self,
        job: &Manifest,
        round: u32,
        state: &ModelState,
    ) -> anyhow::Result<Contribution> {
        if job.workload.schema().is_none() {
            let given = self.vector(job, round)?;
            self.numbers = Some(given.numbers());
            return Ok(given.into_contribution(job)?);
        }
        let party = self.party.clone();
        self.rows(job)?;
        let examined = self.rows.as_mut().and_then(|rows| rows.examined.take());
        if let Some((memory, examined)) = self.memory.as_ref().zip(examined) {
            memory.commit(examined)?;
        }
        let mut learner = self.learner.take();
        let JobRows { data, is_empty, .. } = self.rows(job)?;
        let model = Model { code: &job.code, state };
        let turn = RoundInput { model, data: &Dataset::empty(), party: party.as_str(), round };
        let own = contribute_blocks(&mut learner, &job.workload, &turn, data);
        let (rows, body) = if *is_empty {
            // The own contribution is dropped. It was computed because a quick answer would show
            // that there are no rows.
            contribute(&mut None, &job.workload, &turn)?
        } else {
            own?
        };
        self.learner = learner;
        Ok(Contribution { rows, body })
    }
}

#[cfg(test)]
mod rows_tests;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::sample_jobs::exact;

    fn sums(dim: u64, rounds: u32, max_abs: u64) -> Manifest {
        exact(Workload::Sum { dim, rounds, max_abs })
    }

    #[test]
    fn a_line_of_integers_per_round() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vectors.csv");
        let vector = |trainer: &mut CsvTrainer, dim, round| {
            let job = sums(dim, 4, 10_000);
            let given = trainer.vector(&job, round)?;
            let EncodedVector::Plaintext(bytes, _) = given else {
                anyhow::bail!("no noise is added")
            };
            let words = bytes.as_chunks().0.iter().map(|word| i64::from_le_bytes(*word));
            anyhow::Ok(words.skip(5).collect::<Vec<_>>())
        };
        fs::write(&path, "1, -2,3\n4,5,6\n6,x,1\n").unwrap();
        let mut trainer = CsvTrainer::new(Name::new("p").unwrap(), &path);
        assert_eq!(vector(&mut trainer, 3, 0).unwrap(), [1, -2, 3]);
        assert_eq!(vector(&mut trainer, 3, 1).unwrap(), [4, 5, 6]);
        assert!(vector(&mut trainer, 3, 2).unwrap_err().to_string().contains("line 3"));
        assert!(vector(&mut trainer, 3, 3).is_err());
        // An earlier round may be asked for again, after a crash.
        assert_eq!(vector(&mut trainer, 3, 1).unwrap(), [4, 5, 6]);
        fs::write(&path, "january;february\n\n1;2.0;\n3;1e3;\n").unwrap();
        let mut trainer = CsvTrainer::new(Name::new("p").unwrap(), &path);
        assert_eq!(vector(&mut trainer, 2, 1).unwrap_err().to_string(), TABLE_AS_VECTORS);
        trainer.options.vector = vec!["january".to_owned(), "february".to_owned()];
        assert_eq!(vector(&mut trainer, 2, 1).unwrap(), [3, 1000]);
        assert!(vector(&mut trainer, 2, 2).unwrap_err().to_string().contains("round 2"));
        assert_eq!(vector(&mut trainer, 2, 0).unwrap(), [1, 2]);
    }

    #[test]
    fn lines_that_do_not_serve_every_round_are_found_before_the_first() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("vectors.csv");
        let check = |text: &str, exact| {
            fs::write(&path, text).unwrap();
            let mut trainer = CsvTrainer::new(Name::new("p").unwrap(), &path);
            trainer.check_vectors(&sums(2, 3, 100), exact).map_err(|error| error.to_string())
        };
        assert_eq!(check("1,2\n-100, 4\n5,6\n", true), Ok(Vec::new()));
        assert_eq!(check("a,b\n1,2\n-100, 4\n5,6\n", true), Err(TABLE_AS_VECTORS.to_owned()));
        let left = check("2021,2022\n1,2\n3,4\n", true).unwrap_err();
        assert!(left.contains("2021 is beyond max_abs"), "{left}");
        let left = check("1,2\n3,4\n5,6\n\n7,8\n", true).unwrap();
        assert!(left[0].contains("line 5"), "{left:?}");
        for (text, what) in [
            ("1,2\n3,4\n", "has 2 lines"),
            ("1,2\n3,4,5\n6,7\n", "line 2 has 3 values"),
            ("1,2\n3,4\n5,-101\n", "line 3: -101"),
            ("1,2\n1,b\n5,6\n", "line 2 has \"b\""),
            ("1,b\n1,2\n3,4\n5,6\n", TABLE_AS_VECTORS),
            ("1,2\n3,4\n1,2\n", "lines 1 and 3"),
            // The limit decides about nothing else.
            ("1,200\n3,4\n1,200\n", "lines 1 and 3"),
            ("1,200\n3,4\n", "has 2 lines"),
        ] {
            let error = check(text, true).unwrap_err();
            assert!(error.contains(what), "{text:?}: {error}");
        }
        // Noise makes two of one.
        assert_eq!(check("1,2\n3,4\n1,2\n", false), Ok(Vec::new()));
    }
}
