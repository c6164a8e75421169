//! The model between rounds: every party, authority and auditor computes it from opened sums.

pub use crate::workload::{
    BestTrees, Boost, BoostNode, BoostSplit, BoostTree, Forest, ModelError, ModelState, Moment,
    MomentTable, Newton, Progress, SCORE_BITS, Steps, TABLE_BITS, Tree, TreeNode, factor,
    mean_loss, model_after, model_after_all, reaches, rotation_seed, solve, tree_columns,
};
