use super::*;

fn header(kind: tar::EntryType, size: u64) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(kind);
    header.set_size(size);
    header.set_mode(0o640);
    header.set_mtime(77);
    header
}

fn layer() -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    let long = format!("etc/{}b", "long-name/".repeat(20));
    for (path, content) in [("etc/a", "hello"), ("etc/empty", ""), (long.as_str(), "b")] {
        let mut header = header(tar::EntryType::Regular, content.len() as u64);
        archive
            .append_data(&mut header, path, content.as_bytes())
            .unwrap();
    }
    let mut link = header(tar::EntryType::Link, 0);
    archive.append_link(&mut link, "etc/same", "etc/a").unwrap();
    let mut bytes = archive.into_inner().unwrap();
    // Whoever packs layers fills them up as he likes.
    bytes.extend([0; 5000]);
    bytes
}

fn again(description: &[u8], folder: &Path) -> Result<Vec<u8>> {
    again_from(0, description, folder)
}

fn again_from(from: u64, description: &[u8], folder: &Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    assemble(description, &Root::at(folder)?, from, |piece| {
        bytes.extend_from_slice(&piece);
        true
    })?;
    Ok(bytes)
}

#[test]
fn an_archive_goes_on_from_any_byte_without_the_files_before() {
    let (layer, folder) = (layer(), tempfile::tempdir().unwrap());
    tar::Archive::new(&layer[..]).unpack(folder.path()).unwrap();
    let description = describe(&layer[..]).unwrap();
    let content = layer.windows(5).position(|bytes| bytes == b"hello").unwrap();
    for from in [1, content, content + 3, content + 5, layer.len() - 1, layer.len()] {
        let rest = again_from(from as u64, &description, folder.path()).unwrap();
        assert!(rest == layer[from..], "{from}");
    }
    std::fs::remove_file(folder.path().join("etc/a")).unwrap();
    assert!(again_from(content as u64 + 4, &description, folder.path()).is_err());
    let rest = again_from(content as u64 + 5, &description, folder.path()).unwrap();
    assert!(rest == layer[content + 5..]);
}

#[test]
fn an_archive_is_made_again_byte_for_byte() {
    let (layer, folder) = (layer(), tempfile::tempdir().unwrap());
    tar::Archive::new(&layer[..]).unpack(folder.path()).unwrap();
    let description = describe(&layer[..]).unwrap();
    assert!(again(&description, folder.path()).unwrap() == layer);
    assert_eq!(size(&description).unwrap(), layer.len() as u64);
    let mut packed = GzEncoder::new(Vec::new(), Compression::best());
    packed.write_all(&layer).unwrap();
    assert_eq!(describe(&packed.finish().unwrap()[..]).unwrap(), description);
    let packed = zstd::encode_all(&layer[..], 0).unwrap();
    assert_eq!(describe(&packed[..]).unwrap(), description);
    std::fs::write(folder.path().join("etc/a"), "he").unwrap();
    assert!(again(&description, folder.path()).is_err());
}

#[test]
fn nothing_outside_of_the_layer_is_read() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("layer")).unwrap();
    std::fs::write(folder.path().join("secret"), "12345").unwrap();
    std::os::unix::fs::symlink("../secret", folder.path().join("layer/a")).unwrap();
    for name in ["a", "../secret", "/", ""] {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = header(tar::EntryType::Regular, 5);
        header.as_gnu_mut().unwrap().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_cksum();
        archive.append(&header, &b"hello"[..]).unwrap();
        let description = describe(&archive.into_inner().unwrap()[..]).unwrap();
        assert!(
            again(&description, &folder.path().join("layer")).is_err(),
            "{name}"
        );
    }
}

/// `tar --append` makes such archives.
#[test]
fn an_archive_with_a_file_twice_can_not_be_made_again() {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, content) in [("a", "old"), ("b", "b"), ("./a", "newer")] {
        let mut header = header(tar::EntryType::Regular, content.len() as u64);
        archive
            .append_data(&mut header, path, content.as_bytes())
            .unwrap();
    }
    let refused = describe(&archive.into_inner().unwrap()[..]).unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::Unsupported);
}
