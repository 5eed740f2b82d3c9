//! Ranges of a file's bytes: merging them, and searching for the dirty ones.

use std::ops::Range;

/// The smallest size of a page.
pub(super) const PAGE: u64 = 4096;

/// Sorts and merges the ranges, and cuts them off at `size`.
pub(super) fn normalize(ranges: &mut Vec<Range<u64>>, size: u64) {
    ranges.retain_mut(|range| {
        range.end = range.end.min(size);
        range.start < range.end
    });
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        if touches {
            kept.end = kept.end.max(next.end);
        }
        touches
    });
}

/// The dirty parts of a file. `count` tells the number of dirty pages in a range.
pub(super) fn find_dirty(size: u64, count: impl Fn(&Range<u64>) -> Option<u64>) -> Option<Vec<Range<u64>>> {
    let mut dirty = Vec::new();
    search(0..size, &count, &mut dirty)?;
    normalize(&mut dirty, size);
    // The kernel counts without a lock, and may miss a page in the instant in which its writeback begins. So the gaps are searched again.
    let (mut missed, mut start) = (Vec::new(), 0);
    for range in &dirty {
        search(start..range.start, &count, &mut missed)?;
        start = range.end;
    }
    search(start..size, &count, &mut missed)?;
    dirty.append(&mut missed);
    Some(dirty)
}

fn search(
    range: Range<u64>,
    count: &impl Fn(&Range<u64>) -> Option<u64>,
    found: &mut Vec<Range<u64>>,
) -> Option<()> {
    let pages = (range.end - range.start).div_ceil(PAGE);
    let dirty = if pages == 0 { 0 } else { count(&range)? };
    if dirty == 0 {
        return Some(());
    }
    if dirty >= pages {
        found.push(range);
        return Some(());
    }
    // Each level visits all cached pages again, so long ranges are split into more parts.
    let step = pages.div_ceil(if pages > 1024 { 64 } else { 4 }) * PAGE;
    let mut start = range.start;
    while start < range.end {
        search(start..range.end.min(start + step), count, found)?;
        start += step;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn ranges_are_sorted_merged_and_cut() {
        let mut ranges = vec![30..50, 0..10, 2..4, 10..12, 20..20, 60..70];
        normalize(&mut ranges, 40);
        assert_eq!(ranges, [0..12, 30..40]);
    }

    #[test]
    fn dirty_pages_are_found_in_few_calls_even_if_one_count_is_wrong() {
        let last = 1_u64 << 30;
        for wrong in [0, 1, 2, u32::MAX] {
            let calls = Cell::new(0);
            let count = |range: &Range<u64>| {
                let is_right = calls.replace(calls.get() + 1) != wrong;
                Some(
                    [PAGE, last]
                        .into_iter()
                        .filter(|at| is_right && range.contains(at))
                        .count() as u64,
                )
            };
            let mut dirty = find_dirty(last + 5, count).unwrap();
            normalize(&mut dirty, u64::MAX);
            assert_eq!(dirty, [PAGE..2 * PAGE, last..last + 5]);
            assert!(calls.get() < 500);
        }
    }
}
