//! Adding and changing shares: what works, and how each mistake is named.

use super::home::{Home, PASSWORD, step};
use crate::backup::with_volume;
use anyhow::{Result, ensure};
use bramble_e2e::contains;

const AS_ANNA: &str = "--user anna --password-stdin";

#[test]
#[ignore = "needs boards that are machines: tests/vm/run shares"]
fn on_machines_shares_are_added_and_mistakes_are_named() -> Result<()> {
    let home = &Home::start("nas-adding", 2)?;
    step("each kind of share", || each_kind(home))?;
    step("mistakes", || mistakes(home))?;
    step("root_squash", || root_squash(home))?;
    step("Docker's volume options", || volume_options(home))?;
    step("a changed password", || changed_password(home))?;
    step("a server with only NFS 3", || only_nfs_3(home))
}

fn each_kind(home: &Home) -> Result<()> {
    home.add_shares()?;
    home.share(&format!("add public //{}/public", home.nas().address()), "")
        .ok()?;

    let mounts = "-v four:/four -v three:/three -v films:/films -v public:/public";
    let script =
        "for share in four three films public; do echo $share >/$share/grüße; done; cat /proc/mounts";
    let run = format!("run --rm --user 1000 {mounts} busybox sh -c");
    let mounts = home
        .lab
        .board(2)
        .docker(&bramble_e2e::words_with(&run, script))
        .ok()?;
    // The server has no 4.2.
    contains(&mounts, "vers=4.1")?;
    contains(&mounts, "vers=3,")?;
    assert_eq!(
        home.on_nas("cat {four,three,films,public}/grüße")?,
        "four\nthree\nfilms\npublic"
    );
    Ok(())
}

fn mistakes(home: &Home) -> Result<()> {
    let films = "'//nas.local/My Films'";
    let cases = [
        ("nas.local:/volume1/flims".to_owned(), "", "path"),
        ("nas.local:/volume1/flims --options vers=3".to_owned(), "", "path"),
        (
            "nas.local:/volume1/four --options vers=4.2".to_owned(),
            "",
            "does not offer",
        ),
        (
            "nas.local:/volume1/four --options colour=red".to_owned(),
            "",
            "does not accept an option",
        ),
        ("nas.local:/volume1/first".to_owned(), "", "on board-2, "),
        (format!("//nas.local/flims {AS_ANNA}"), PASSWORD, "path"),
        (format!("{films} {AS_ANNA}"), "open", "password"),
        (
            format!("{films} {AS_ANNA} --options vers=1.0"),
            PASSWORD,
            "does not offer",
        ),
        (films.to_owned(), "", "guest"),
        ("nsa.local:/volume1/four".to_owned(), "", "nsa.local"),
    ];
    let mut wrong = Vec::new();
    for (line, password, expected) in cases {
        let said = home.share(&format!("add wrong {line}"), password).fails()?;
        println!("{line}: {said}");
        if !said.contains(expected) || said.contains("sesame") {
            wrong.push(format!(
                "{line}: expected {expected:?} and no password in: {said}"
            ));
        }
    }
    ensure!(wrong.is_empty(), wrong.join("\n"));

    let listed = home.share("ls", "").ok()?;
    ensure!(!listed.contains("wrong"), "{listed}");
    Ok(())
}

/// The image's files are copied into the empty share, although the server refuses to change their owners.
fn root_squash(home: &Home) -> Result<()> {
    contains(
        &home.share("add squashed nas.local:/volume1/squashed", "").ok()?,
        "root_squash",
    )?;
    let run = "run --rm -v squashed:/etc busybox touch /etc/mine";
    bramble_e2e::docker(home.lab.board(1), run)?;
    assert_eq!(home.on_nas("stat -c %u squashed/{passwd,mine}")?, "65534\n65534");
    Ok(())
}

fn volume_options(home: &Home) -> Result<()> {
    let (first, second) = (home.lab.board(1), home.lab.board(2));
    let options = format!("o=username=anna,password={}", PASSWORD.replace(',', ",,"));
    let create = [
        "volume",
        "create",
        "-o",
        "type=cifs",
        "-o",
        "device=//nas.local/My Films",
        "-o",
        &options,
        "docker",
    ];
    first.docker(&create).ok()?;

    let listed = home.share("ls", "").ok()?;
    let row = listed
        .lines()
        .find(|line| line.starts_with("docker "))
        .unwrap_or_default();
    ensure!(row.contains("//nas.local/My Films"), "{listed}");
    let shown = first.docker(&["volume", "inspect", "docker"]).ok()?;
    ensure!(!shown.contains("sesame"), "{shown}");

    with_volume(second, "docker", "echo second >/data/by-docker")?;
    assert_eq!(home.on_nas("cat films/by-docker")?, "second");
    Ok(())
}

/// A container keeps a session with the old password open meanwhile.
fn changed_password(home: &Home) -> Result<()> {
    const NEW: &str = "two, words,";

    let board = home.lab.board(1);
    bramble_e2e::docker(
        board,
        "run -d -e constraint:node==board-1 -v films:/data busybox sleep 1000",
    )?;
    home.set_nas(&format!("password '{NEW}'"))?;
    let refusal = home.share("check films", "");
    ensure!(
        !refusal.success() && refusal.stdout.matches("password is wrong").count() == 2,
        "{refusal:?}"
    );

    home.share("set films --password-stdin", NEW).ok()?;
    with_volume(home.lab.board(2), "films", "echo new >/data/password")?;
    assert_eq!(with_volume(board, "films", "cat /data/password")?, "new");
    Ok(())
}

fn only_nfs_3(home: &Home) -> Result<()> {
    home.set_nas("nfs --no-nfs-version 4")?;
    home.share("add old nas.local:/volume1/three", "").ok()?;
    contains(
        &with_volume(home.lab.board(1), "old", "grep /data /proc/mounts")?,
        "vers=3,",
    )
}
