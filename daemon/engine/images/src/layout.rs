//! The layout of images in archives (OCI image-spec, "image layout").

/// The place of content with this digest in an archive.
pub(crate) fn blob_path(digest: &str) -> String {
    format!("blobs/{}", digest.replacen(':', "/", 1))
}
