//! Implements the list of all workloads, and generates everything that depends on the list.

use serde::de::{DeserializeSeed, Error as _};
use serde::{Deserialize, Deserializer};
use utoipa::ToSchema;
use utoipa::openapi::{RefOr, Schema};

/// Passes the list of all workloads to the macro `$callback`.
///
/// A line has the variant of `Workload` with its settings, the `WorkloadKind`, and the input of a party: `rows` of a
/// table, `vectors`, or the data of a `protocol` of its own. If the workload has a table in job files, the line ends with
/// the table's key and type. The key is also the name of the module that holds the `DEFINITION`. `mod` declares that
/// module in this crate and in `quorate_models::learn`, whereas `in` refers to a module that is declared by hand.
///
/// Add lines only at the end, because manifests encode a variant by its position. `Workload::Sum` comes before all lines.
#[doc(hidden)]
#[macro_export]
macro_rules! list_workloads {
    ($callback:ident $($extra:tt)?) => {
        $callback! { $($extra)?
            Train(TrainSpec) is Train, rows in train(TrainSpec);
            Tree(TreeSpec) is Tree, rows in tree(TreeTable);
            Bayes(BayesSpec) is Bayes, rows in bayes(BayesTable);
            Vertical(VerticalSpec) is Vertical, protocol in vertical(VerticalSpec);
            Payments(PaymentsJobSpec) is Payments, protocol in payments(PaymentsJobSpec);
            Evaluated(EvaluatedSpec) is Train, rows;
            Average(AverageSpec) is Average, vectors in average(AverageSpec);
            Stats(StatsSpec) is Stats, rows in stats(StatsSpec);
            Boost(BoostSpec) is Boost, rows in boost(BoostSpec);
            Tune(TuneSpec) is Tune, rows in tune(TuneSpec);
            Next(Box<NextSpec>) is Train, rows;
            Evaluate(EvaluateSpec) is Evaluate, rows in evaluate(EvaluateSpec);
            Audit(AuditSpec) is Audit, rows in audit(AuditSpec);
            Fair(FairSpec) is Train, rows;
            Robust(RobustSpec) is Train, rows;
            Compare(CompareSpec) is Evaluate, rows in compare(CompareSpec);
            SumByName(ByName<SumSpec>) is Sum, vectors;
            AverageByName(ByName<AverageSpec>) is Average, vectors;
            Histogram(HistogramSpec) is Stats, rows mod histogram(HistogramTable);
            FullAudit(FullAuditSpec) is Audit, rows;
            Scaled(ScaledSpec) is Train, rows;
        }
    };
}

/// Generates `Workload`, `WORKLOAD_TABLES` and the macro `each!` from the list.
macro_rules! define_workloads {
    ($d:tt $(
        $variant:ident($spec:ty) is $kind:ident, $input:ident
        $(in $key:ident($table:ty))? $(mod $module:ident($module_table:ty))?;
    )*) => {
        /// Evaluates `$call` with the settings of any workload of secure sums, and `$other` for the other workloads.
        macro_rules! each {
            ($d workload:expr, $d spec:ident => $d call:expr, alone _ => $d other:expr) => {
                match $d workload {
                    $crate::workload::Workload::Sum { dim, rounds, max_abs } => {
                        let $d spec = &$crate::workload::SumSpec { dim: *dim, rounds: *rounds, max_abs: *max_abs };
                        $d call
                    }
                    $($crate::workload::Workload::$variant($d spec) => if_summed!($input, $d spec, $d call, $d other),)*
                }
            };
        }

        $($(
            mod $module;
            pub use $module::*;
        )?)*

        /// What a job computes.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Workload {
            /// Sums of integer vectors supplied by the parties, one per round.
            Sum {
                /// Values per vector.
                dim: u64,
                /// Number of sums.
                rounds: u32,
                /// Bound on the magnitude of one party's value.
                max_abs: u64,
            },
            $(
                #[doc = concat!("The workload that `", stringify!($spec), "` describes.")]
                $variant($spec),
            )*
        }

        $(impl From<$spec> for Workload {
            fn from(spec: $spec) -> Self {
                Self::$variant(spec)
            }
        })*

        impl From<&Workload> for WorkloadKind {
            fn from(workload: &Workload) -> Self {
                match workload.whole() {
                    Workload::Sum { .. } => Self::Sum,
                    $(Workload::$variant(_) => Self::$kind,)*
                }
            }
        }

        /// The workload tables that a job file can have.
        pub const WORKLOAD_TABLES: &[WorkloadTable] = &[
            WorkloadTable::new::<SumSpec>("sum", &sum::DEFINITION),
            $(
                $(WorkloadTable::new::<$table>(stringify!($key), &$key::DEFINITION),)?
                $(WorkloadTable::new::<$module_table>(stringify!($module), &$module::DEFINITION),)?
            )*
        ];

        impl Workload {
            /// Returns the key of this variant's table in a job file, or `None` if it has no table of its own.
            #[must_use]
            pub fn table_key(&self) -> Option<&'static str> {
                let keys: &[&'static str] = match self {
                    Self::Sum { .. } => &["sum"],
                    $(Self::$variant(_) => &[$(stringify!($key))? $(stringify!($module))?],)*
                };
                keys.first().copied()
            }
        }

        impl WorkloadTable {
            /// Parses this table, or returns `None` if its key is not in the list.
            fn parse<'de, D: serde::Deserializer<'de>>(&self, from: D) -> Option<Result<Workload, D::Error>> {
                match self.key {
                    "sum" => Some(list::parse::<SumSpec, D>(from)),
                    $(
                        $(stringify!($key) => Some(list::parse::<$table, D>(from)),)?
                        $(stringify!($module) => Some(list::parse::<$module_table, D>(from)),)?
                    )*
                    _ => None,
                }
            }
        }
    };
}

/// Expands to `$call` if the rounds of a workload with this input are secure sums, and to `$other` otherwise.
macro_rules! if_summed {
    (protocol, $spec:ident, $call:expr, $other:expr) => {{
        let _ = $spec;
        $other
    }};
    ($input:ident, $spec:ident, $call:expr, $other:expr) => {
        $call
    };
}

/// Includes an example from `docs/examples`, for [`WorkloadDefinition::examples`].
macro_rules! example {
    ($name:literal) => {
        (
            $name,
            include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/examples/", $name, ".toml")),
        )
    };
}

/// The documentation and the Python names of a workload. The comments on the fields of its table document its keys.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct WorkloadDefinition {
    /// What the workload computes, as a noun phrase.
    pub summary: &'static str,
    /// Python class that describes such a job. The package generates it unless it has a class of this name.
    pub python_class: &'static str,
    /// Method of the Python class `Job` with which a party takes part. It is generated in the same way.
    pub python_method: &'static str,
    /// Names and texts of job files. The first line of each text is a comment that describes the job.
    pub examples: &'static [(&'static str, &'static str)],
    /// Markdown for the workload's section of the job reference.
    pub documentation: &'static str,
}

/// JSON schemas by type name.
pub type NamedSchemas = Vec<(String, RefOr<Schema>)>;

/// A workload table of job files. As a [`DeserializeSeed`], it parses the table's content.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct WorkloadTable {
    /// Key of the table in a job file.
    pub key: &'static str,
    /// Documentation and Python names of the workload.
    pub definition: &'static WorkloadDefinition,
    /// Adds the JSON schemas of the table and of the types in it, and returns the name of the table's schema.
    pub add_schemas: fn(&mut NamedSchemas) -> String,
}

impl WorkloadTable {
    pub(super) const fn new<T: ToSchema>(
        key: &'static str,
        definition: &'static WorkloadDefinition,
    ) -> Self {
        Self { key, definition, add_schemas: add_schemas::<T> }
    }
}

/// Adds the JSON schemas of `T` and of the types in it, and returns the name of the schema of `T`.
pub fn add_schemas<T: ToSchema>(schemas: &mut NamedSchemas) -> String {
    schemas.push((T::name().into_owned(), T::schema()));
    T::schemas(schemas);
    T::name().into_owned()
}

pub(super) fn parse<'de, T: Deserialize<'de> + Into<super::Workload>, D: Deserializer<'de>>(
    from: D,
) -> Result<super::Workload, D::Error> {
    T::deserialize(from).map(Into::into)
}

impl<'de> DeserializeSeed<'de> for &WorkloadTable {
    type Value = super::Workload;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        let unknown = || Err(D::Error::custom(format!("`[{}]` is not a workload", self.key)));
        self.parse(from).unwrap_or_else(unknown)
    }
}
