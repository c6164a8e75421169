//! Who holds which columns, and each party's own file: rows in another order, spelt in another way,
//! some of them missing and some twice.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use quorate_client::learn::portfolio;
use quorate_client::learn::sweep::party_name;
use quorate_client::rows::split::hold_out;
use quorate_client::table::Table;
use quorate_models::vertical::identify::IdentifierRule;
use quorate_models::vertical::replay::join;
use quorate_protocols::wire::Name;
use quorate_protocols::workload::{Block, Column};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};

use crate::data::LearningSource;
use crate::staged::{DemoParty, KnownColumns};

/// The column that identifies a row at every party.
pub(super) const IDENTIFIER: &str = "id";

/// Of so many rows a party lacks one.
const LACKS_ONE_OF: u32 = 100;
/// Of so many rows it has one twice.
const TWICE_ONE_OF: u32 = 200;

/// Names of parties with the names of their columns; a `*` stands for any text. The first party holds
/// the target.
type ColumnAssignment = &'static [(&'static str, &'static [&'static str])];

/// Cuts of the data sets that the demo knows. A party's folder is cleared only if `folder.rs` lists its name.
fn known_rule(name: &str) -> Option<ColumnAssignment> {
    Some(match name {
        "credit_default" => &[
            ("lender", &["limit_bal", "sex", "education", "marriage", "age"]),
            ("bureau", &["pay_0", "pay_2", "pay_3", "pay_4", "pay_5", "pay_6"]),
            ("network", &["bill_amt*", "pay_amt*"]),
        ],
        portfolio::NAME => &[
            ("lender", &["age", "education", "employment", "region", "income", "limit"]),
            ("bureau", &["inquiries", "late_*"]),
            ("network", &["bill_*", "paid_*"]),
        ],
        "adult" => &[
            ("treasury", &["capital_gain", "capital_loss"]),
            ("employer", &["workclass", "occupation", "hours_per_week", "education*"]),
            (
                "registry",
                &["age", "sex", "race", "native_country", "marital_status", "relationship"],
            ),
        ],
        "ionosphere" => &[
            ("antenna-a", &["*01", "*02", "*03", "*04", "*05"]),
            ("antenna-b", &["*06", "*07", "*08", "*09", "*10", "*11"]),
            ("antenna-c", &["*12", "*13", "*14", "*15", "*16", "*17"]),
        ],
        "landsat" => &[
            ("band-1", &["*_b1"]),
            ("band-2", &["*_b2"]),
            ("band-3", &["*_b3"]),
            ("band-4", &["*_b4"]),
        ],
        _ => return None,
    })
}

/// Whether `name` is what `pattern` says, in which one `*` stands for any text.
fn matches(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == name,
        Some((before, after)) => {
            name.len() >= before.len() + after.len()
                && name.starts_with(before)
                && name.ends_with(after)
        }
    }
}

/// How columns are cut into blocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cut {
    /// As the data set's parties would hold them where the demo knows it, else [`Cut::Even`] among
    /// three.
    Known,
    /// Evenly among so many parties, in the order of the file.
    Even(usize),
    /// By name, one list per party: the first holds the target.
    Named(Vec<Vec<String>>),
}

impl Cut {
    /// Reads `a,b;c,d;e,f`.
    pub fn parse(text: &str) -> Self {
        let names = |list: &str| -> Vec<String> {
            list.split(',')
                .map(str::trim)
                .filter(|name| !name.is_empty())
                .map(str::to_owned)
                .collect()
        };
        Self::Named(text.split(';').map(names).collect())
    }

    /// The blocks of `source`, the label holder's first.
    ///
    /// # Errors
    /// When there are fewer than `floor` passive parties, a column is unknown, named twice or no
    /// feature, or a passive party has none.
    pub(super) fn blocks(
        &self,
        source: &LearningSource,
        floor: usize,
    ) -> anyhow::Result<Vec<Block>> {
        let columns = &source.schema().columns;
        let fits = |rule: &ColumnAssignment| {
            let known =
                |pattern: &&str| columns.iter().any(|column| matches(pattern, &column.name));
            source.has_known_target() && rule.iter().all(|(_, own)| own.iter().all(known))
        };
        let known = known_rule(&source.input.name).filter(fits);
        let named: Vec<(String, Vec<String>)> = match (self, known) {
            (Self::Known, Some(rule)) => {
                let owned = |names: &[&str]| names.iter().map(|&name| name.to_owned()).collect();
                rule.iter().map(|(party, names)| ((*party).to_owned(), owned(names))).collect()
            }
            (Self::Known, None) => even(columns, 3),
            (Self::Even(parties), _) => even(columns, *parties),
            (Self::Named(lists), _) => (0..).map(party_name).zip(lists.iter().cloned()).collect(),
        };
        ensure!(
            named.len() > floor,
            "a vertical job needs at least {} parties, including {floor} with features besides the label holder, \
             so that no score reveals one party's contribution; specify {} blocks, as in --blocks \"a,b;c,d;e,f\"",
            floor + 1,
            floor + 1
        );
        let mut left: Vec<&Column> = columns.iter().collect();
        let mut blocks = Vec::with_capacity(named.len());
        for (party, patterns) in named {
            let mut own = Vec::new();
            for pattern in &patterns {
                let before = own.len();
                left.retain(|column| {
                    let taken = matches(pattern, &column.name);
                    if taken {
                        own.push((*column).clone());
                    }
                    !taken
                });
                if own.len() == before {
                    let names: Vec<&str> = columns.iter().map(|c| c.name.as_str()).collect();
                    bail!(
                        "{pattern:?} matches no unassigned feature for {party}; each column belongs to only one \
                         party, and the features are {}",
                        names.join(", ")
                    );
                }
            }
            ensure!(
                !own.is_empty() || blocks.is_empty(),
                "{party} has no column: only the first party, which holds the target, may have none"
            );
            blocks.push(Block { party: Name::new(&party)?, columns: own });
        }
        Ok(blocks)
    }
}

/// The columns in runs of about equal length.
fn even(columns: &[Column], parties: usize) -> Vec<(String, Vec<String>)> {
    let names = |from: usize, to: usize| {
        columns.iter().take(to).skip(from).map(|column| column.name.clone()).collect()
    };
    let place = |party: usize| party * columns.len() / parties.max(1);
    (0..parties).map(|party| (party_name(party), names(place(party), place(party + 1)))).collect()
}

/// The files of all parties.
#[derive(Debug)]
pub(super) struct PartyFiles {
    /// The label holder's first, as the blocks are.
    pub(super) parties: Vec<DemoParty>,
    pub(super) known: KnownColumns,
    /// Rows of the whole table that every party has once: those with a label.
    pub(super) train: Vec<usize>,
}

impl PartyFiles {
    /// Writes each party's file under `out/NAME`; the rows of `fold` have no label there.
    ///
    /// # Errors
    /// When the table has no identifiers, too few rows are common, or files cannot be written.
    pub(super) fn write(
        source: &LearningSource,
        blocks: &[Block],
        fold: u32,
        seed: u64,
        out: &Path,
    ) -> anyhow::Result<Self> {
        let table = source.table();
        let key = table.position(IDENTIFIER).map_err(|_| {
            anyhow::anyhow!(
                "{} has no column {IDENTIFIER:?}, which the parties need to find their common rows; add this \
                 column with a unique value in every row",
                source.input
            )
        })?;
        ensure!(
            source.target != IDENTIFIER,
            "the column {IDENTIFIER:?} identifies rows and cannot be the target"
        );
        let (_, test) = hold_out(table, fold)?;
        let hidden: BTreeSet<usize> = test.iter().copied().collect();
        let target = table.position(&source.target)?;
        let mut parties = Vec::with_capacity(blocks.len());
        let mut tables = Vec::with_capacity(blocks.len());
        let mut holder_rows = Vec::new();
        for (number, block) in (0u64..).zip(blocks) {
            let party = DemoParty::new(block.party.clone(), out);
            std::fs::create_dir_all(&party.folder)
                .with_context(|| format!("cannot create {}", party.folder.display()))?;
            let mut rng =
                ChaCha20Rng::seed_from_u64(seed.wrapping_mul(1 << 16).wrapping_add(number));
            // A job keeps one of the rows that the label holder repeats, which a plain join would drop.
            let rows = own_rows(table.rows(), number > 0, &mut rng);
            let mut columns = Vec::with_capacity(block.columns.len() + 1);
            for column in &block.columns {
                columns.push(table.position(&column.name)?);
            }
            if number == 0 {
                columns.push(target);
            }
            let write_csv = |hidden: &BTreeSet<usize>| -> anyhow::Result<Vec<u8>> {
                let mut writer = csv::Writer::from_writer(Vec::new());
                let names = columns.iter().filter_map(|column| table.header().get(*column));
                writer.write_record([IDENTIFIER].into_iter().chain(names.map(String::as_str)))?;
                for row in &rows {
                    // Every other party writes identifiers in its own way.
                    let id = match number % 2 {
                        0 => table.text(*row, key).to_owned(),
                        _ => format!(" {} ", table.text(*row, key).to_uppercase()),
                    };
                    let text = |column: &usize| {
                        let shown = *column != target || !hidden.contains(row);
                        if shown { table.plain(*row, *column) } else { String::new() }
                    };
                    writer.write_record([id].into_iter().chain(columns.iter().map(text)))?;
                }
                Ok(writer.into_inner()?)
            };
            let path = party.data();
            std::fs::write(&path, write_csv(&hidden)?)
                .with_context(|| format!("cannot write {}", path.display()))?;
            tables.push(Table::parse(&write_csv(&BTreeSet::new())?)?);
            parties.push(party);
            if number == 0 {
                holder_rows = rows;
            }
        }
        // What a plain join of the files gives; the services have to find the same.
        let rule = IdentifierRule::of_columns(&[IDENTIFIER.to_owned()]);
        let joined = join(&rule, &tables.iter().collect::<Vec<_>>())?;
        let common = joined.into_iter().next().unwrap_or_default();
        let (unlabelled, seen): (Vec<usize>, Vec<usize>) =
            common.into_iter().partition(|row| hidden.contains(&holder_rows[*row]));
        let mut train = Vec::from_iter(seen.iter().map(|row| holder_rows[*row]));
        train.sort_unstable();
        ensure!(
            !train.is_empty() && !unlabelled.is_empty(),
            "no rows are common to all parties: the values of column {IDENTIFIER:?} must be unique"
        );
        Ok(Self { parties, known: KnownColumns { tables, seen, hidden: unlabelled }, train })
    }
}

/// The rows of one party in its own order: a few are missing, and if it `repeats`, a few are there twice.
fn own_rows(all: usize, repeats: bool, rng: &mut ChaCha20Rng) -> Vec<usize> {
    let mut rows = Vec::with_capacity(all + all / 100);
    for row in 0..all {
        if rng.next_u32().is_multiple_of(LACKS_ONE_OF) {
            continue;
        }
        rows.push(row);
        if rng.next_u32().is_multiple_of(TWICE_ONE_OF) && repeats {
            rows.push(row);
        }
    }
    for last in (1..rows.len()).rev() {
        let other = rng.next_u64() % (last as u64 + 1);
        rows.swap(last, usize::try_from(other).unwrap_or(last));
    }
    rows
}

#[cfg(test)]
mod tests {
    use quorate_client::table::ReadOptions;

    use super::*;
    use crate::data::InputTable;

    fn widths(data: &str, cut: &Cut) -> Vec<(String, usize)> {
        let source = LearningSource::read(data, None, &[]).unwrap();
        let blocks = cut.blocks(&source, 2).unwrap();
        blocks.iter().map(|block| (block.party.to_string(), block.columns.len())).collect()
    }

    #[test]
    fn every_column_goes_to_one_party() {
        let of = |list: &[(&str, usize)]| -> Vec<(String, usize)> {
            list.iter().map(|(name, width)| ((*name).to_owned(), *width)).collect()
        };
        let credit = of(&[("lender", 5), ("bureau", 6), ("network", 12)]);
        assert_eq!(widths("credit_default", &Cut::Known), credit);
        let portfolio = of(&[("lender", 6), ("bureau", 7), ("network", 12)]);
        assert_eq!(widths(portfolio::NAME, &Cut::Known), portfolio);
        let adult = of(&[("treasury", 2), ("employer", 5), ("registry", 6)]);
        assert_eq!(widths("adult", &Cut::Known), adult);
        let antennas = of(&[("antenna-a", 10), ("antenna-b", 12), ("antenna-c", 12)]);
        assert_eq!(widths("ionosphere", &Cut::Known), antennas);
        let bands = of(&[("band-1", 9), ("band-2", 9), ("band-3", 9), ("band-4", 9)]);
        assert_eq!(widths("landsat", &Cut::Known), bands);
        let even = of(&[("party-0", 8), ("party-1", 9), ("party-2", 8), ("party-3", 9)]);
        assert_eq!(widths("ionosphere", &Cut::Even(4)), even);
        let named = Cut::parse(" ; re01, im02;re03 ;*_17,re04");
        assert!(named.blocks(&LearningSource::read("ionosphere", None, &[]).unwrap(), 2).is_err());
        let named = Cut::parse(" ; re01, im02;re03 ;*17,re04");
        let of_named = of(&[("party-0", 0), ("party-1", 2), ("party-2", 1), ("party-3", 3)]);
        assert_eq!(widths("ionosphere", &named), of_named);
    }

    #[test]
    fn a_known_cut_is_for_the_known_target() {
        let real = |data, target| {
            LearningSource::of_real(
                InputTable::find(Some(data), "", 0, &ReadOptions::default())?,
                target,
                &[],
            )
        };
        let source = real("credit_default", "age").unwrap();
        let blocks = Cut::Known.blocks(&source, 2).unwrap();
        let names: Vec<&str> = blocks.iter().map(|block| block.party.as_str()).collect();
        assert_eq!(names, ["party-0", "party-1", "party-2"]);
        let refused = format!("{:#}", real("adult", "sex").unwrap_err());
        assert!(refused.contains("is not a number"), "{refused}");
    }

    #[test]
    fn wrong_cuts_say_what_to_do() {
        let source = LearningSource::read("ionosphere", None, &[]).unwrap();
        let error = |cut: &str| Cut::parse(cut).blocks(&source, 2).unwrap_err().to_string();
        assert!(error("re01;im02").contains("at least 3 parties"));
        assert!(error("re01;im02;re01").contains("belongs to only one party"));
        assert!(error("re01;im02;nothing").contains("the features are re01, im01"));
        assert!(error("re01;im02;").contains("party-2 has no column"));
        assert!(error("re01;im02;good").contains("matches no unassigned feature"));
    }

    #[test]
    fn only_the_label_holder_lists_nobody_twice() {
        let folder = tempfile::tempdir().unwrap();
        let source = LearningSource::read("landsat", None, &[]).unwrap();
        let blocks = Cut::Known.blocks(&source, 2).unwrap();
        let files = PartyFiles::write(&source, &blocks, 0, 1, folder.path()).unwrap();
        let repeats = |table: &Table| {
            BTreeSet::from_iter((0..table.rows()).map(|row| table.text(row, 0))).len()
                < table.rows()
        };
        assert_eq!(
            Vec::from_iter(files.known.tables.iter().map(repeats)),
            [false, true, true, true]
        );
    }

    #[test]
    fn files_hold_the_cut_and_hide_the_labels_of_the_fold() {
        let folder = tempfile::tempdir().unwrap();
        let source = LearningSource::read("ionosphere", None, &[]).unwrap();
        let blocks = Cut::Known.blocks(&source, 2).unwrap();
        let shares = PartyFiles::write(&source, &blocks, 1, 5, folder.path()).unwrap();
        let rows = source.table().rows();
        let KnownColumns { tables, seen, hidden } = &shares.known;
        assert!((rows * 9 / 10 + 1..rows).contains(&(seen.len() + hidden.len())));
        let folds = source.table().folds().unwrap();
        let good = source.table().position("good").unwrap();
        let find_row = |id: &str| {
            (0..rows).find(|row| source.table().text(*row, 0).eq_ignore_ascii_case(id)).unwrap()
        };
        assert!(hidden.iter().all(|at| folds[find_row(tables[0].text(*at, 0))] == 1));
        assert!(seen.iter().all(|at| folds[find_row(tables[0].text(*at, 0))] != 1));
        for (number, (share, block)) in shares.parties.iter().zip(&blocks).enumerate() {
            let own = Table::read(&share.data()).unwrap();
            let mut header: Vec<&str> = vec![IDENTIFIER];
            header.extend(block.columns.iter().map(|column| column.name.as_str()));
            header.extend((number == 0).then_some("good"));
            assert_eq!(own.header(), header);
            assert_eq!(own.rows(), tables[number].rows());
            for at in 0..own.rows() {
                let row = find_row(own.text(at, 0));
                if number == 0 {
                    let label = source.table().text(row, good);
                    assert_eq!(
                        own.text(at, header.len() - 1),
                        if folds[row] == 1 { "" } else { label }
                    );
                    assert_eq!(tables[0].text(at, header.len() - 1), label);
                }
            }
        }
    }
}
