//! The guard against a catalog's file whose image is older than the installed image. Pure.

use crate::problem::{Problem, Severity};
use model::Reference;

/// The numbers at the start of a tag: 3 and 1 of `v3.1-alpine`, and none of `latest`.
fn version(image: &Reference) -> Vec<u64> {
    let tag = image.tag.as_deref().unwrap_or_default().trim_start_matches('v');
    let start = tag.split('-').next().unwrap_or_default();
    start.split('.').map_while(|number| number.parse().ok()).collect()
}

/// A question if a service's new image may be older. A tag such as `latest` may have led past the version that the file names.
pub(crate) fn downgrade(service: &str, old: &str, new: &str) -> Option<Problem> {
    let (old, new) = (Reference::lenient(old), Reference::lenient(new));
    let (from, to) = (version(&old), version(&new));
    let is_same = old.digest.is_some() && old.digest == new.digest;
    let first_change = from.iter().zip(&to).find(|(from, to)| from != to);
    let may_be_older = first_change.map_or(from.len() < to.len(), |(from, to)| to < from);
    (may_be_older && !is_same && old.familiar_name() == new.familiar_name()).then(|| {
        let [old, new] = [&old, &new].map(|image| image.tag.as_deref().unwrap_or("latest"));
        let text = format!(
            "{service} goes from the tag {old} to {new}, which may be an older version that can't read the data. Compare it with the version that the program shows."
        );
        Problem::new(Severity::Question, None, text)
    })
}
