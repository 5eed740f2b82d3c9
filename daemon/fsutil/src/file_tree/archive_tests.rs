use super::*;
use model::{UnpackOptions, Unpacked};
use std::process::Command;
use tar::EntryType;
use tempfile::TempDir;

const SAMPLE: &str = "mkdir -p in/empty in/db && cd in && seq 200000 >db/rows && echo true >run && ln run again && ln -s db/rows link \
    && chmod 600 db/rows && chmod 755 run && chmod 700 db && touch -h -d @1000000000 * db/rows";

fn shell(folder: &TempDir, script: &str) -> String {
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(folder.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn tree_after(script: &str) -> (TempDir, FileTree) {
    let folder = tempfile::tempdir().unwrap();
    shell(&folder, script);
    let tree = FileTree::at(folder.path()).unwrap();
    (folder, tree)
}

fn assert_copied(folder: &TempDir) {
    let facts = |top: &str| {
        shell(
            folder,
            &format!("find {top} -mindepth 1 -printf '%P %y %m %n %l %T@\\n' | sort"),
        )
    };
    assert_eq!(facts("in"), facts("out"));
    shell(folder, "diff -r in out");
}

fn options(replaces: bool) -> UnpackOptions {
    UnpackOptions {
        code_page: None,
        folder: "/out".to_owned(),
        keeps_owners: false,
        replaces,
    }
}

/// An archive of members with a name, a kind, and a content or target. All are set-user-ID.
fn archive(members: &[(&str, EntryType, &str)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for &(name, kind, text) in members {
        let (content, target) = if kind.is_file() { (text, "") } else { ("", text) };
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
        header.set_entry_type(kind);
        header.set_mode(0o4755);
        header.set_size(content.len() as u64);
        header.set_cksum();
        archive.append(&header, content.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap()
}

fn unpack(tree: &FileTree, replaces: bool, mut archive: &[u8]) -> Result<Unpacked, Error> {
    unpack_stream(tree, &options(replaces), &mut archive)
}

#[test]
fn an_archive_of_tar_arrives_exactly_and_can_be_repeated() {
    let (folder, tree) = tree_after(&format!("{SAMPLE} && tar czf ../all.tgz ."));
    for _ in 0..2 {
        let done = unpack_file(&tree, &options(false), "all.tgz", &mut |_| Ok(())).unwrap();
        assert_eq!((done.entries, done.left_out), (6, 0));
        assert_copied(&folder);
    }
    assert_eq!(shell(&folder, "ls -A"), "all.tgz\nin\nout\n");
}

#[test]
fn tar_unpacks_a_packed_folder_of_several_pages() {
    let (folder, tree) = tree_after(&format!(
        "{SAMPLE} && touch -d @1000000000 $(seq 1200) {}",
        "n".repeat(200)
    ));
    pack(
        &tree,
        "/in",
        &mut File::create(folder.path().join("all.tar")).unwrap(),
    )
    .unwrap();
    shell(&folder, "mkdir out && tar xpf all.tar -C out");
    assert_copied(&folder);
}

#[test]
fn no_member_leads_out_of_its_folder() {
    let (folder, tree) = tree_after("echo key >secret");
    let link = ("up", EntryType::Symlink, "..");
    for member in [
        ("../secret", EntryType::Regular, "new"),
        ("up/secret", EntryType::Regular, "new"),
        ("mine", EntryType::Link, "../secret"),
        ("mine", EntryType::Link, "up/secret"),
    ] {
        assert!(
            unpack(&tree, true, &archive(&[link, member])).is_err(),
            "{member:?}"
        );
    }
    assert_eq!(shell(&folder, "cat secret; ls out"), "key\nup\n");
}

#[test]
fn devices_and_set_user_id_are_left_out() {
    let (folder, tree) = tree_after("true");
    let members = archive(&[
        ("disk", EntryType::Block, ""),
        ("program", EntryType::Regular, "x"),
    ]);
    assert_eq!(unpack(&tree, false, &members).unwrap().left_out, 1);
    assert_eq!(shell(&folder, "stat -c '%n %a' out/*"), "out/program 755\n");
}

#[test]
fn only_whole_files_replace_others_and_only_on_request() {
    let (folder, tree) = tree_after("mkdir -p out/full/inner && printf old >out/file");
    let members = archive(&[
        ("file", EntryType::Regular, "new"),
        ("full", EntryType::Regular, "new"),
    ]);
    assert_eq!(unpack(&tree, false, &members).unwrap().left_out, 2);
    assert!(unpack(&tree, true, &members[..514]).is_err());
    assert_eq!(shell(&folder, "ls -A; cat out/file"), "out\nold");
    assert_eq!(unpack(&tree, true, &members).unwrap().left_out, 1);
    assert_eq!(shell(&folder, "ls out/full; cat out/file"), "inner\nnew");
}

/// Python's zipfile wrote the archive.
#[test]
fn a_zip_archive_keeps_modes_links_and_empty_folders() {
    let (folder, tree) = tree_after("true");
    fs::write(folder.path().join("all.zip"), include_bytes!("sample.zip")).unwrap();
    unpack_file(&tree, &options(false), "all.zip", &mut |_| Ok(())).unwrap();
    assert_eq!(
        shell(&folder, "cd out; stat -c %a bin/run empty; cat link"),
        "750\n700\necho hello\n"
    );
}

/// A zip archive of Windows, with an empty file for each name and its extra fields.
fn zip_of_windows(members: &[(&[u8], &[u8])]) -> Vec<u8> {
    let (mut files, mut directory) = (Vec::new(), Vec::new());
    let two_bytes = |number: usize| u16::try_from(number).unwrap().to_le_bytes();
    let four_bytes = |number: usize| u32::try_from(number).unwrap().to_le_bytes();
    for (name, extra) in members {
        let lengths = [two_bytes(name.len()), two_bytes(extra.len())].concat();
        let offset = four_bytes(files.len());
        directory.extend(
            [
                b"PK\x01\x02",
                &[0; 24][..],
                &lengths,
                &[0; 10],
                &offset,
                name,
                extra,
            ]
            .concat(),
        );
        files.extend([b"PK\x03\x04", &[0; 22][..], &lengths, name, extra].concat());
    }

    let (count, size, start) = (
        two_bytes(members.len()),
        four_bytes(directory.len()),
        four_bytes(files.len()),
    );
    [
        &files[..],
        &directory,
        b"PK\x05\x06\0\0\0\0",
        &count,
        &count,
        &size,
        &start,
        &[0; 2],
    ]
    .concat()
}

#[test]
fn names_of_windows_arrive_in_utf_8() {
    let sea = b"\xac\xae\xe0\xa5";
    let field = [
        b"up\x0d\0\x01",
        &rawzip::crc32(sea).to_le_bytes()[..],
        "море".as_bytes(),
    ]
    .concat();
    let long = "n".repeat(256);

    for (name, extra, code_page, expected, is_guess) in [
        (&b"M\x81nchen"[..], &[][..], None, "München\n", true),
        (sea, &field, None, "море\n", false),
        (sea, &[], Some(866), "море\n", false),
        // The last byte is that of a backslash.
        (b"\x97\x5c\x92\xe8\x95\x5c", &[], Some(932), "予定表\n", false),
        ("grün\\a".as_bytes(), &[], Some(866), "grün\ngrün/a\n", false),
        (b"__MACOSX/._a.jpg", &[], None, "", false),
        (long.as_bytes(), &[], None, "", false),
    ] {
        let (folder, tree) = tree_after("mkdir out");
        fs::write(folder.path().join("all.zip"), zip_of_windows(&[(name, extra)])).unwrap();

        let options = UnpackOptions {
            code_page,
            ..options(false)
        };
        let done = unpack_file(&tree, &options, "all.zip", &mut |_| Ok(())).unwrap();
        assert_eq!(shell(&folder, "find out -mindepth 1 -printf '%P\\n'"), expected);
        assert_eq!(done.guessed_name.is_some(), is_guess, "{expected}");
    }
}
