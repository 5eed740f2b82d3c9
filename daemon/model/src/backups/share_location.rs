//! A place of backups on a share.

use crate::ShareSource;
use std::fmt;
use std::path::Path;

/// `share:NAME`, or `share:NAME/FOLDER`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareLocation<'a> {
    /// The share's name.
    pub share: &'a str,
    /// The folder in the share, without a slash at either end; empty for the share's top.
    pub folder: &'a str,
}

impl<'a> ShareLocation<'a> {
    /// None for any other kind of place, and for a folder that would lead out of the share. `share:/backups` is a folder of a board
    /// that is called `share`.
    pub fn parse(location: &'a str) -> Option<Self> {
        let rest = location.trim().strip_prefix("share:")?;
        let (share, folder) = rest.split_once('/').unwrap_or((rest, ""));
        let folder = folder.trim_matches('/');

        let leads_elsewhere = folder.split('/').any(|name| [".", ".."].contains(&name));
        let is_valid =
            crate::check_volume_name(share).is_ok() && !leads_elsewhere && !folder.contains(char::is_control);
        is_valid.then_some(Self { share, folder })
    }

    /// The place's path among the files of the share `other`, if that has the place. `own` is the source of the place's share.
    pub fn path_within(&self, own: &ShareSource, other: &ShareSource) -> Option<String> {
        let place = Path::new(&own.address()).join(self.folder);
        let below = place.strip_prefix(other.address()).ok()?;
        Some(below.to_string_lossy().into_owned())
    }
}

impl fmt::Display for ShareLocation<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.folder {
            "" => write!(out, "share:{}", self.share),
            folder => write!(out, "share:{}/{folder}", self.share),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ShareWish;

    #[test]
    fn a_location_stays_within_its_share() {
        let plain = |text| ShareLocation::parse(text).map(|location| location.to_string());
        assert_eq!(plain("share:nas/").as_deref(), Some("share:nas"));
        assert_eq!(
            plain(" share:nas//my backups/a/").as_deref(),
            Some("share:nas/my backups/a")
        );
        for other in [
            "share:",
            "share:/backups",
            "share:nas/../x",
            "share:a b",
            "nas:/backups",
        ] {
            assert_eq!(plain(other), None, "{other}");
        }
    }

    #[test]
    fn a_place_is_found_in_every_share_that_has_its_files() {
        let source = |address: &str| {
            let wish = ShareWish {
                address: Some(address.to_owned()),
                ..ShareWish::default()
            };
            wish.apply(None).unwrap()
        };
        let place = ShareLocation::parse("share:nas/pi").unwrap();
        let within = |other| place.path_within(&source("nas:/home/backups"), &source(other));

        assert_eq!(within("nas:/home/backups").as_deref(), Some("pi"));
        assert_eq!(within("nas:/").as_deref(), Some("home/backups/pi"));
        assert_eq!(within("nas:/home/backups/pi").as_deref(), Some(""));
        assert_eq!(within("nas:/home/back"), None);
        assert_eq!(within("other:/home"), None);
    }
}
