//! Each way to lose a test, as one edit of a small repository.

use std::fs;

use super::{super::targets::Target, *};

const FILES: [(&str, &str); 7] = [
    (
        filters::FILE,
        "profile.default.default-filter = 'not (test(::child_) | test(::on_machines_))'\n\
         profile.first-tier.default-filter = 'test(=mesh::inner::turns) | test(#mesh::after*)'",
    ),
    (
        VM_SCRIPT,
        "vpn)\n    run vpn::\n    ;;\ndisks)\n    run vpn::on_ mesh::\n    ;;",
    ),
    ("src/main.rs", "fn main() {}"),
    (
        "tests/main.rs",
        "mod mesh;\npub(crate) mod vpn;\n#[path = \"other.rs\"]\nmod extra;",
    ),
    (
        "tests/mesh.rs",
        "mod inner {\n    #[test]\n    fn turns() {}\n}\nproptest! {\n    #[test]\n    fn after() {}\n}",
    ),
    (
        "tests/vpn/mod.rs",
        "#[test]\n#[ignore = \"slow: tests/vm/run vpn\"]\nfn on_machines_a() { start(\"child_b\") }\n\
         #[test]\nfn child_b() {}",
    ),
    (
        "tests/other.rs",
        "#[tokio::test(start_paused = true)]\nasync fn waits() {}",
    ),
];

/// Replaces a text in all files, and expects exactly one problem.
#[track_caller]
fn assert_rejected(old: &str, new: &str, expected: &str) {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().canonicalize().unwrap();
    for (file, text) in FILES {
        fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
        fs::write(root.join(file), text.replace(old, new)).unwrap();
    }

    let targets = [("bin", "src/main.rs"), ("test", "tests/main.rs")].map(|(kind, file)| Target {
        kind: vec![kind.to_owned()],
        src_path: root.join(file),
        ..Target::default()
    });
    let inventory = Inventory::of(&targets).unwrap();

    let problems = check_functions(&root, &inventory, &[&Work::Vm(&["tests/vm/run vpn"])]).unwrap();
    assert!(
        problems.len() == 1 && problems[0].contains(expected),
        "{problems:?}"
    );
}

#[test]
fn a_test_in_a_target_without_tests_is_rejected() {
    assert_rejected("fn main", "#[test]\nfn lost", "src/main.rs: lost is in a target");
}

#[test]
fn a_file_without_a_mod_line_is_rejected() {
    assert_rejected("mod extra;", "// mod extra;", "tests/other.rs: no target");
}

#[test]
fn a_hidden_test_needs_a_piece_that_selects_it() {
    assert_rejected("vm/run vpn", "vm/run disks", "on_machines_a is left out");
    assert_rejected("run vpn::\n", "run mesh::\n", "on_machines_a is left out");
    assert_rejected("start(\"child_b\")", "", "child_b is left out");
}

#[test]
fn a_name_without_a_test_is_rejected() {
    assert_rejected(
        "fn turns",
        "fn turns_twice",
        "test(=mesh::inner::turns) matches no",
    );
    assert_rejected("#mesh::after*", "/after|gone/", "test(/after|gone/) matches no");
    assert_rejected(" mesh::\n", " gone::\n", "tests/vm/run: gone:: matches no");
}

#[test]
fn pieces_must_name_exactly_the_tests_in_qemu() {
    let problems = check_qemu_tests(&[&Work::Image(&["wifi", "gone"]), &Work::Release(&["boot"])]).join("\n");

    for expected in ["image --only cuts`", "release --only package`", "no test `gone`"] {
        assert!(problems.contains(expected), "{problems}");
    }
    assert!(
        !problems.contains("--only wifi`") && !problems.contains("release --only boot`"),
        "{problems}"
    );
}
