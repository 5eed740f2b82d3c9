use super::*;

/// An archive of files and folders (these end with a slash), as the user who runs the test has them.
fn archive(entries: &[(&str, &str)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, content) in entries {
        let mut header = Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(if name.ends_with('/') { 0o755 } else { 0o644 });
        header.set_entry_type(if name.ends_with('/') {
            EntryType::Directory
        } else {
            EntryType::Regular
        });
        header.set_uid(nix::unistd::getuid().as_raw().into());
        header.set_gid(nix::unistd::getgid().as_raw().into());
        header.set_mtime(1_000_000_000);
        archive
            .append_data(&mut header, name, content.as_bytes())
            .unwrap();
    }
    archive.into_inner().unwrap()
}

fn unpacked(at: &Path, keep_kinds: bool, bytes: &[u8]) -> Result<()> {
    let to = Unpack {
        root: &Root::at(at).unwrap(),
        into: Path::new("/"),
        keep_kinds,
        owner: None,
    };
    unpack(&to, bytes)
}

#[test]
fn folders_on_the_way_are_made_and_times_kept() {
    use std::os::unix::fs::MetadataExt as _;
    let into = tempfile::tempdir().unwrap();
    let bytes = archive(&[("etc/", ""), ("etc/new/app.conf", "well")]);
    let mut small = flate2::read::GzEncoder::new(&bytes[..], flate2::Compression::fast());
    let mut gzip = Vec::new();
    small.read_to_end(&mut gzip).unwrap();
    unpacked(into.path(), true, &gzip).unwrap();
    assert_eq!(
        std::fs::read_to_string(into.path().join("etc/new/app.conf")).unwrap(),
        "well"
    );
    assert_eq!(
        std::fs::metadata(into.path().join("etc")).unwrap().mtime(),
        1_000_000_000
    );
}

#[test]
fn files_and_folders_replace_each_other_only_if_that_is_asked_for() {
    let into = tempfile::tempdir().unwrap();
    let at = |path: &str| into.path().join(path);
    std::fs::create_dir_all(at("folder/sub")).unwrap();
    std::fs::write(at("file"), "").unwrap();
    let (file, folder) = (archive(&[("folder", "now a file")]), archive(&[("file/", "")]));
    for (bytes, says) in [
        (
            &file,
            "cannot overwrite directory \"/folder\" with non-directory \"/\"",
        ),
        (
            &folder,
            "cannot overwrite non-directory \"/file\" with directory \"/\"",
        ),
    ] {
        assert_eq!(unpacked(into.path(), true, bytes).unwrap_err().to_string(), says);
    }
    unpacked(into.path(), false, &file).unwrap();
    unpacked(into.path(), false, &folder).unwrap();
    assert!(at("folder").is_file() && at("file").is_dir());
}

#[test]
fn an_archive_never_leads_out() {
    let place = tempfile::tempdir().unwrap();
    let inside = place.path().join("inside");
    std::fs::create_dir(&inside).unwrap();
    std::os::unix::fs::symlink("..", inside.join("up")).unwrap();
    unpacked(&inside, false, &archive(&[("up/escaped", "x")])).unwrap();
    assert!(!place.path().join("escaped").exists());
    assert!(inside.join("escaped").exists());
    assert!(super::inside(Path::new("a/../../b")).is_err());
    assert_eq!(super::inside(Path::new("/a/./../b")).unwrap(), Path::new("b"));
}
