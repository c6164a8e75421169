//! Points in a few groups of near ones.

use crate::draw::RandomDraws;

/// Beginnings that are tried.
const RESTARTS: u64 = 4;

/// Steps until a grouping stands still, at most.
const STEPS: usize = 30;

/// The group of each point, of `count` groups: k-means, begun as k-means++ does, the best of some tries.
pub(super) fn groups(points: &[Vec<f64>], count: usize) -> Vec<usize> {
    let tries = (0..RESTARTS).map(|seed| tried(points, count, seed));
    tries.min_by(|a, b| a.0.total_cmp(&b.0)).map_or(Vec::new(), |best| best.1)
}

fn distance(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| (a - b) * (a - b)).sum()
}

fn tried(points: &[Vec<f64>], count: usize, seed: u64) -> (f64, Vec<usize>) {
    let mut draw = RandomDraws::new(seed, "groups of rows", count as u64);
    let mut centres: Vec<Vec<f64>> =
        points.get(draw.below(points.len())).cloned().into_iter().collect();
    let nearest = |centres: &[Vec<f64>], point: &[f64]| {
        let all = centres.iter().map(|centre| distance(centre, point)).enumerate();
        all.min_by(|a, b| a.1.total_cmp(&b.1)).unwrap_or_default()
    };
    while centres.len() < count {
        // The next one by its distance from those that there are.
        let far: Vec<f64> = points.iter().map(|point| nearest(&centres, point).1).collect();
        let mut left = draw.unit() * far.iter().sum::<f64>();
        let found = far.iter().position(|far| {
            left -= far;
            left < 0.0
        });
        let Some(next) = points.get(found.unwrap_or(0)) else { break };
        centres.push(next.clone());
    }
    let mut of = vec![usize::MAX; points.len()];
    let mut spread = 0.0;
    for _ in 0..STEPS {
        let mut moved = false;
        spread = 0.0;
        let width = points.first().map_or(0, Vec::len);
        let mut sums = vec![(vec![0.0; width], 0.0); centres.len()];
        for (point, of) in points.iter().zip(&mut of) {
            let (own, far) = nearest(&centres, point);
            moved |= *of != own;
            *of = own;
            spread += far;
            let (sum, rows) = &mut sums[own];
            sum.iter_mut().zip(point).for_each(|(sum, value)| *sum += value);
            *rows += 1.0;
        }
        if !moved {
            break;
        }
        for (centre, (sum, rows)) in
            centres.iter_mut().zip(sums).filter(|(_, (_, rows))| *rows > 0.0)
        {
            *centre = sum.into_iter().map(|sum| sum / rows).collect();
        }
    }
    (spread, of)
}
