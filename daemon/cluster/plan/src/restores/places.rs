//! Looks for a backup at every place that can be reached.

use super::{Chooser, Inquiry, Unplanned, to_the_second};
use crate::draft::time::after;
use jiff::SignedDuration;
use management::{BackupListing, RestoreNotice, RestoreNoticeKind};
use model::errdefs::Error;
use model::{BackupPlace, Timestamp};

/// One run saves to the first place, and then to the second.
const SAME_RUN: SignedDuration = SignedDuration::from_mins(15);

/// A backup, and the place that has it.
pub(super) struct Found<T> {
    pub place: BackupPlace,
    pub backup: T,
    /// What the user has to know about the place.
    pub notices: Vec<RestoreNotice>,
}

/// Returns what `pick` finds at `place`. If the first place is away or lacks the backup, the second is used.
pub(super) fn search<T>(
    chooser: &Chooser<'_>,
    place: BackupPlace,
    pick: impl Fn(&BackupListing) -> Result<T, Error>,
) -> Result<Found<T>, Unplanned> {
    let has_fallback = place.is_first() && chooser.input.places.contains(&BackupPlace::Second);
    let first_error = match look(chooser, place, &pick) {
        Err(Unplanned::Refused(error)) if has_fallback => error,
        found => return found,
    };

    let mut found = match look(chooser, BackupPlace::Second, &pick) {
        Err(Unplanned::Refused(error)) if error != first_error => {
            return Err(Error::Invalid(format!("{first_error}. At the second place: {error}")).into());
        }
        found => found?,
    };

    let text = format!(
        "The backup is from the second place, and may be older than the first place's. At the first place: \
         {first_error}."
    );
    found
        .notices
        .push(RestoreNotice::new(RestoreNoticeKind::OtherPlace, text));
    Ok(found)
}

/// Returns what `pick` finds at exactly this place.
pub(super) fn look<T>(
    chooser: &Chooser<'_>,
    place: BackupPlace,
    pick: impl Fn(&BackupListing) -> Result<T, Error>,
) -> Result<Found<T>, Unplanned> {
    if !chooser.input.places.contains(&place) {
        return Err(Error::NotFound(place.missing().to_owned()).into());
    }

    let listing = chooser.findings.listings.get(&place);
    let listing = listing.ok_or(Unplanned::Needs(Inquiry::Listing(place)))?;
    let listing = listing.as_ref().map_err(Error::clone)?;

    let unreadable = listing.unreadable.iter().map(|id| {
        let text =
            format!("skipping unreadable snapshots/{id}: bramble backup check removes it if it is damaged");
        RestoreNotice::new(RestoreNoticeKind::Unreadable, text)
    });
    Ok(Found {
        place,
        backup: pick(listing)?,
        notices: unreadable.collect(),
    })
}

/// The notice if the second place's last backup is newer than the first place's. The times come from the
/// store, so a second place that is away delays no restore.
pub(super) fn newer_notice(first: Option<Timestamp>, second: Option<Timestamp>) -> Option<RestoreNotice> {
    if second <= first.map(|first| after(first, SAME_RUN)) {
        return None;
    }

    let text = format!(
        "The second place has a newer backup, of {}. To restore that, add --second.",
        to_the_second(second?)
    );
    Some(RestoreNotice::new(RestoreNoticeKind::OtherPlace, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_place_is_named_only_if_its_backup_is_newer() {
        let at = |second| Timestamp::from_second(second).ok();
        let is_named = [None, at(1), at(60), at(3600)].map(|second| newer_notice(at(2), second).is_some());
        assert_eq!(is_named, [false, false, false, true]);
    }
}
