//! `hardware/test --quick`: the scripts for cards and boards, by recorded sessions, and shellcheck of every script in the repository.

use std::process::Command;

/// Programs that the scripts and their tests call, with their packages.
const PROGRAMS: [(&str, &str); 9] = [
    ("/usr/sbin/mkfs.vfat", "dosfstools"),
    ("/usr/sbin/sfdisk", "fdisk"),
    ("git", "git"),
    ("mcopy", "mtools"),
    ("openssl", "openssl"),
    ("python3", "python3"),
    ("shellcheck", "shellcheck"),
    ("xz", "xz-utils"),
    ("zstd", "zstd"),
];

#[test]
fn the_scripts_for_cards_and_boards_do_as_recorded() {
    if verdict::skip_without(&PROGRAMS) {
        return;
    }
    let script = lab::repository().join("hardware/test");
    let done = Command::new(&script)
        .arg("--quick")
        .output()
        .expect("hardware/test starts");
    assert!(
        done.status.success(),
        "{}{}",
        String::from_utf8_lossy(&done.stdout),
        String::from_utf8_lossy(&done.stderr)
    );
}
