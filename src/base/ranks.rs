//! Medians and quantiles of sorted values. Each is zero if there are no values.

/// For an even number of values, the mean of the two in the middle.
pub fn median(sorted: &[u64]) -> u64 {
    let middle = sorted.len() / 2;
    match sorted.len() {
        0 => 0,
        count if count % 2 == 1 => sorted[middle],
        _ => sorted[middle - 1].midpoint(sorted[middle]),
    }
}

/// The nearest rank: the smallest value that at least `hundredths` of the values don't exceed.
pub fn percentile<T: Copy + Default>(sorted: &[T], hundredths: usize) -> T {
    let rank = (sorted.len() * hundredths).div_ceil(100);
    sorted.get(rank.saturating_sub(1)).copied().unwrap_or_default()
}

/// The value at `per_mille` of the way from the first index to the last, rounded down. The
/// latencies of clients use this rule, and digests depend on it.
pub fn lower_quantile<T: Copy + Default>(sorted: &[T], per_mille: usize) -> T {
    sorted.get(sorted.len().saturating_sub(1) * per_mille / 1000).copied().unwrap_or_default()
}
