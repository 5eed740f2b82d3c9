//! The choice of an image for a platform.

use model::Platform;

/// The rank of an image's platform for a board, or for a platform that a user asks for: less is better, none if it does not run there.
pub(crate) fn rank(image: &Platform, wanted: &Platform) -> Option<u32> {
    // Not all builders know Go's words.
    let (image_os, image_architecture) = image.normal();
    let (os, architecture) = wanted.normal();
    let number = |variant: &Option<String>| {
        variant
            .as_deref()
            .and_then(|text| text.strip_prefix('v')?.parse::<u32>().ok())
    };
    if image_os == os && wanted.compat_architecture() == Some(image_architecture.as_str()) {
        // A 64-bit board runs the 32-bit image of its family, if there is nothing better.
        return Some(u32::MAX - number(&image.variant).unwrap_or(0).min(8));
    }
    if image_os != os || image_architecture != architecture {
        return None;
    }
    match (number(&image.variant), number(&wanted.variant)) {
        // An ARM board runs its own variant and older ones; the newest of them is best.
        (Some(theirs), Some(ours)) if theirs > ours => None,
        (Some(theirs), Some(ours)) => Some(ours - theirs),
        // `amd64/v3` needs a newer processor than `amd64`, and a board does not say which it has.
        (Some(theirs), None) if architecture == "amd64" && theirs > 1 => None,
        _ => Some(0),
    }
}
