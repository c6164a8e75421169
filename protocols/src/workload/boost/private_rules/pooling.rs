//! Implements the monotone constraints of private rules, by pooling the leaves that violate them.

/// Returns the value of each leaf of a rule, given the two `sums` of each.
///
/// `orders` has 1 for each condition whose rows must not score below those that fail it, -1 if they must not score above
/// them, and otherwise 0. `find_value` takes a leaf and the sums of its pool.
pub(super) fn pool_leaves(
    sums: &[[i64; 2]],
    orders: &[i8],
    find_value: impl Fn(usize, [f64; 2]) -> f64,
) -> Vec<f64> {
    // For each leaf, the leaf that stands for its pool.
    let mut pools = Vec::from_iter(0..sums.len());
    loop {
        let find_pooled_value = |pool: &usize| {
            let members = sums.iter().zip(&pools).filter(|(_, own)| *own == pool);
            let add = |[first, second]: [f64; 2], (own, _): (&[i64; 2], _)| {
                [first + own[0] as f64, second + own[1] as f64]
            };
            find_value(*pool, members.fold([0.0; 2], add))
        };
        let values = Vec::from_iter(pools.iter().map(find_pooled_value));
        let Some(leaves) = find_violation(&values, orders) else { return values };
        let [kept, joined] = leaves.map(|leaf| pools.get(leaf).copied().unwrap_or(leaf));
        // Leaves of one pool have one value, so every pass leaves one pool less.
        pools.iter_mut().filter(|pool| **pool == joined).for_each(|pool| *pool = kept);
    }
}

/// Returns the deepest leaf whose condition is violated, and the leaf below it that violates it most.
fn find_violation(values: &[f64], orders: &[i8]) -> Option<[usize; 2]> {
    values.iter().zip(orders).enumerate().rev().find_map(|(leaf, (value, order))| {
        let below = values.iter().enumerate().skip(leaf + 1);
        let leads = below.map(|(other, own)| (other, f64::from(*order) * (own - value)));
        let (worst, lead) = leads.min_by(|a, b| a.1.total_cmp(&b.1))?;
        (lead < 0.0).then_some([leaf, worst])
    })
}
