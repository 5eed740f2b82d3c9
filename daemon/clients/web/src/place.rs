//! The page's places, and their addresses. An address is the fragment of the browser's URL: the server gets no session with a navigation, so
//! the script asks for the place.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The characters that are escaped in a segment.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The decoded segments of an address such as `/apps/blog/log`.
pub(crate) fn segments(address: &str) -> Vec<String> {
    let segments = address.split('/').filter(|segment| !segment.is_empty());
    segments
        .map(|segment| percent_decode_str(segment).decode_utf8_lossy().into_owned())
        .collect()
}

/// Text that is safe as a segment of a path, or as a value in a query.
pub(crate) fn escape(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// The link to a place.
pub(crate) fn link(segments: &[&str]) -> String {
    let segments: Vec<String> = segments.iter().map(|segment| escape(segment)).collect();
    format!("#/{}", segments.join("/"))
}

/// The link to a path of a volume. `options`: the cursor or the search of a listing.
pub(crate) fn file_link(volume: &str, path: &str, options: &[&str]) -> String {
    let path = format!("/{}", path.trim_matches('/'));
    link(&[&["files", volume, &path], options].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_is_one_segment() {
        let parts = ["storage", "volume", "board-2/my files?#%ä"];
        let link = link(&parts);
        assert_eq!(link.matches(['/', '#', '?']).count(), 4, "{link}");
        assert_eq!(segments(&link[1..]), parts);
    }
}
