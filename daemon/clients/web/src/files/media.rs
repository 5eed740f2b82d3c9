//! Tells pictures, videos and archives by their names. Only the browser looks into a picture.

/// SVG is absent, because it can have scripts.
const PICTURES: [&str; 12] = [
    "jpg", "jpeg", "png", "gif", "webp", "avif", "bmp", "heic", "heif", "jxl", "tif", "tiff",
];
const ARCHIVES: [&str; 5] = [".zip", ".tar", ".tar.gz", ".tgz", ".tar.zst"];

/// The end of a name behind its last dot, in lower case.
pub(crate) fn extension(name: &str) -> String {
    name.rsplit_once('.').unwrap_or_default().1.to_ascii_lowercase()
}

pub(crate) fn is_picture(name: &str) -> bool {
    PICTURES.contains(&extension(name).as_str())
}

/// The media type of a video.
pub(crate) fn video_type(name: &str) -> Option<&'static str> {
    match extension(name).as_str() {
        "mp4" | "m4v" => Some("video/mp4"),
        "mov" => Some("video/quicktime"),
        "webm" | "mkv" => Some("video/webm"),
        _ => None,
    }
}

/// The path of an archive without its extension; none of another file.
pub(crate) fn archive_stem(path: &str) -> Option<&str> {
    let lowercase = path.to_ascii_lowercase();
    path.get(
        ..ARCHIVES
            .into_iter()
            .find_map(|end| lowercase.strip_suffix(end))?
            .len(),
    )
}
