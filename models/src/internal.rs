//! What the party needs of this crate. Only Quorate's own crates may use this module; it can change
//! in any release.

pub use crate::invented_banks::{InventedTable, invent_tables};
pub use crate::job::payments::{PaymentsRequest, plan_payments, plan_scoring};
pub use crate::job::resolve::GROWING_BATCHES_EDITION;
pub use crate::job::resolved::Job;
pub use crate::job::trees_draft::TreesDraft;
pub use crate::judge::adapt::{
    AdaptEvent, AdaptInput, AdaptReport, BankModel, ChosenModel, MonthlyModels, adapt,
};
pub use crate::judge::choice::gain::{BankScores, Gain, GainFigures, PairedScores, Verdict};
pub use crate::judge::choice::regression::find_regression;
pub use crate::judge::choice::trial::{Trial, TrialBank};
pub use crate::judge::month::labels::find_label_fault;
pub use crate::judge::month::{MonthRecord, MonthlyExport, find_export_faults};
pub use crate::learn::evaluate::slice_doubts::list_slice_doubts;
pub use crate::learn::learner::contribute_blocks;
pub use crate::learn::presets::use_clipped_steps;
pub use crate::learn::reasons::rank_columns;
pub use crate::learn::shard_answers::answer_request;
pub use crate::payments::account_rows::CellRule;
pub use crate::payments::file::{PaymentFile, PaymentScore, count_unscored, pair_scores};
pub use crate::payments::kept_model::{PaymentRating, PaymentsModel, spread_classes};
pub use crate::payments::matches::{AccountMatches, RequestedAccounts};
pub use crate::payments::reader::PaymentsSource;
pub use crate::payments::rules::PaymentRules;
pub use crate::payments::training::{
    ForestSeeds, ForestTraining, ListedRows, PaymentsTraining, find_count_sigma, find_sides,
    plan_in_clear, score_held_out,
};
pub use crate::remark::{
    InferenceReport, OmissionCause, OmittedColumn, Remark, RemarkExtent, RemarkKind, RemarkLevel,
};
pub use crate::replacing::{create_file, write_beside};
pub use crate::rows::blocks::RowBlocks;
pub use crate::rows::expected::Expectations;
pub use crate::rows::fit::{FittedBlocks, check_sharded};
pub use crate::rows::scaling_check::find_scaling_fault;
pub use crate::rows::table_read::read_all_rows;
pub use crate::rows::units::is_mostly_lost;
pub use crate::schema_file::agreement::{JoinedSchemas, join_schema_files};
pub use crate::schema_file::describe::infer_schema_file;
pub use crate::schema_file::document::find_aimed_schema;
pub use crate::schema_file::inference::identifiers::repeats::{
    RepeatingIdentifier, find_repeating_identifier,
};
pub use crate::schema_file::keys::LabelCheck;
pub use crate::score::input_check::InputCheck;
pub use crate::score::scored_table::{ScoredTable, ScoringInput, count_alerts};
#[cfg(feature = "arrow")]
pub use crate::table::batches::wrap_batches;
pub use crate::table::folder::list_table_files;
pub use crate::table::keys::{KeyRule, MergedKeys, identify};
pub use crate::table::month_filter::{MonthFilter, is_month};
pub use crate::table::shards::{AnswerVisitor, ShardRunner, wrap_shards};
pub use crate::table::sketch::{
    LARGE_CHANGE, RowSelection, TableChange, TableSketch, depends_on_order,
};
pub use crate::table::window::OtherMonths;
pub use crate::table::words::code_key;
pub use crate::table::words::warn_of_merged_levels;
pub use crate::vertical::joined::{JoinedModel, JoinedScore, VerticalPart, hide_people};
pub use crate::vertical::linear_ending::{LinearEnding, RowScores};
pub use crate::vertical::linear_part::{LinearPart, OthersScores};
pub use crate::vertical::plan::{VerticalMember, VerticalRequest, choose_quorum, plan_vertical};
