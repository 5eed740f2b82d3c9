//! Several requests at a time, so that their round trips overlap.

use pariter::IteratorExt as _;

/// Concurrent requests for small files.
pub(crate) const SMALL_REQUESTS: usize = 8;

/// Maps items on up to so many threads, keeping their order. Stops at the first error.
pub(crate) fn map<I: Send, O: Send, E: Send>(
    items: Vec<I>,
    threads: usize,
    work: impl Fn(I) -> Result<O, E> + Sync,
) -> Result<Vec<O>, E> {
    let (threads, work) = (threads.min(items.len()), &work);
    if threads <= 1 {
        return items.into_iter().map(work).collect();
    }
    std::thread::scope(|scope| {
        items
            .into_iter()
            .parallel_map_scoped_custom(scope, |map| map.threads(threads), work)
            .collect()
    })
}
