//! A PC beside a board of another architecture: the Debian package, and images that only one of the two can run.
//!
//! The board's daemon runs under `setarch i686`, so the kernel tells it that it is a 32-bit machine. The PC installs the package with dpkg,
//! into overlays that only its own mount namespace has.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, script, settled, tasks, until};
use lab::{Board, Lab};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// Makes all that dpkg writes private to the board, and records the calls of systemctl: the lab has no systemd.
const PRIVATE_SYSTEM: &str = r#"set -e
for folder in /usr /etc /var/lib/dpkg /var/log; do
    mkdir -p /run/upper$folder /run/work$folder
    mount -t overlay -o lowerdir=$folder,upperdir=/run/upper$folder,workdir=/run/work$folder overlay $folder
done
mount --bind /run/hosts /etc/hosts
mkdir -p /run/programs /run/systemd
printf '#!/bin/sh\necho "$*" >>/run/systemctl.log\n' >/run/programs/systemctl
chmod +x /run/programs/systemctl
# The lab unpacks these programs, so dpkg does not know of them.
cat >>/var/lib/dpkg/status <<END
Package: lab-tools
Status: install ok installed
Maintainer: none
Architecture: all
Version: 1
Provides: containerd, runc, e2fsprogs, nftables
Description: the lab's programs
END
"#;
const SETTINGS: &str = "/etc/bramble/bramble.toml";

#[test]
fn a_pc_joins_by_its_package_and_gets_the_images_that_only_it_can_run() -> Result<()> {
    if lab::call("setarch", &["i686", "true"]).is_err() {
        verdict::skip("this kernel has no 32-bit mode");
        return Ok(());
    }

    let lab = Lab::prepare("e2e-machines", 2)?;
    let (board, pc) = (lab.board(1), lab.board(2));
    pc.use_own_system()?;
    let folder = tempfile::tempdir_in(lab.name().dir())?;
    let daemon = board.daemon().display().to_string();
    starts_with(board, folder.path(), &format!("setarch i686 '{daemon}' \"$@\""))?;
    let packager = lab::repository().join("image/package").display().to_string();
    let output = folder.path().display().to_string();
    let package = lab::call(
        &packager,
        &["--daemon", &daemon, "--output", &output, "--compress", "none"],
    )?;
    let install = format!("--install '{}'", package.trim());

    lab.part("installation", || {
        pc.power_on()?;
        script(pc, PRIVATE_SYSTEM)?;
        contains(&dpkg(pc, &install)?, "systemctl enable --now bramble")?;
        assert_eq!(script(pc, &format!("stat --format %a {SETTINGS}"))?.trim(), "600");
        script(pc, &format!("cat '{}' >>{SETTINGS}", pc.config().display()))?;
        let unit = "/usr/lib/systemd/system/bramble.service";
        starts_with(pc, folder.path(), &format!("$(sed -n s/^ExecStart=//p {unit})"))?;
        lab.start_all()?;
        lab.ready()
    })?;
    lab.part("the package's manual", || {
        let page = || lab.get((pc.address(), 2378).into(), "/manual/guide/laptop.html");
        lab.wait_for("the manual", TIMEOUT, || {
            contains(&page()?.body, "Choose the cluster").map(Some)
        })
    })?;
    lab.add_image_for("both", &["386", "amd64"])?;
    lab.add_image_for("exotic", &["riscv64"])?;
    lab.part("images of one architecture", || one_architecture(&lab))?;
    lab.part("an image of both architectures", || both_architectures(&lab))?;
    lab.part("images that no node can run", || no_architecture(&lab))?;
    lab.part("upgrade and removal", || upgrade_and_removal(pc, &install))
}

/// Makes a shell command the board's daemon.
fn starts_with(board: &Board, folder: &Path, command: &str) -> Result<()> {
    let file = folder.join(board.name());
    std::fs::write(&file, format!("#!/bin/sh\nexec {command}\n"))?;
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o755))?;
    board.install(&file)
}

/// The output of dpkg, and then the calls of systemctl. Only dpkg sees the folder that indicates systemd.
fn dpkg(pc: &Board, arguments: &str) -> Result<String> {
    let lines = format!(
        "mount -t tmpfs tmpfs /run/systemd && mkdir /run/systemd/system && : >/run/systemctl.log && \
         PATH=/run/programs:$PATH:/usr/sbin:/sbin dpkg --no-triggers {arguments} && cat /run/systemctl.log"
    );
    pc.sh(&["unshare", "--mount", "sh", "-c", &lines]).ok()
}

/// Waits for a service's tasks, and returns the names of their nodes.
fn nodes_of(lab: &Lab, service: &str, count: usize) -> Result<String> {
    let board = lab.board(1);
    settled(lab, board, service, count)?;
    let listed = docker(
        board,
        &format!("service ps --filter desired-state=running --format {{{{.Node}}}} {service}"),
    )?;
    let mut nodes: Vec<&str> = listed.lines().collect();
    nodes.sort_unstable();
    Ok(nodes.join(" "))
}

fn one_architecture(lab: &Lab) -> Result<()> {
    let (board, pc) = (lab.board(1), lab.board(2));
    docker(pc, "pull alpine")?;
    docker(pc, "tag alpine mine:1")?;
    // Without restarts, a task that fails on the wrong node would be lost.
    let unresolved = "service create -d --no-resolve-image --restart-condition none --replicas 2";
    docker(board, &format!("{unresolved} --name pulled busybox sleep 999"))?;
    docker(board, &format!("{unresolved} --name local mine:1 sleep 999"))?;
    for service in ["pulled", "local"] {
        assert_eq!(nodes_of(lab, service, 2)?, "board-2 board-2", "{service}");
    }
    // These commands return only when the service has converged.
    let global = "service create --mode global --update-monitor 1s";
    for (service, option) in [("resolved", ""), ("unresolved", "--no-resolve-image")] {
        docker(
            board,
            &format!("{global} --name {service} {option} mine:1 sleep 999"),
        )?;
        assert_eq!(nodes_of(lab, service, 1)?, "board-2", "{service}");
    }
    let rejected = docker(board, "service ps --no-trunc unresolved")?;
    contains(
        &rejected,
        "the image mine:1 is for linux/amd64, and this node is linux/386",
    )?;
    docker(board, "create --name one mine:1")?;
    contains(&docker(board, "inspect --format {{.Node.Name}} one")?, "board-2")
}

fn both_architectures(lab: &Lab) -> Result<()> {
    let (board, pc) = (lab.board(1), lab.board(2));
    docker(pc, "pull both:1")?;
    // For this the board copies the PC's image.
    script(board, "docker save both:1 >/dev/null")?;
    for (node, architecture) in [("board-1", "386"), ("board-2", "amd64")] {
        let run = format!("run --rm --env constraint:node=={node} both:1 cat /architecture");
        assert_eq!(docker(board, &run)?.trim(), architecture, "{node}");
    }
    Ok(())
}

fn no_architecture(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "service create -d --name waits exotic:1")?;
    until(lab, board, "service ps --no-trunc waits", |said| {
        said.contains("no suitable node (unsupported platform on 2 nodes)")
    })?;
    docker(
        board,
        "service create -d --no-resolve-image --name fails exotic:1",
    )?;
    lab.wait_for("a rejection by each node", TIMEOUT, || {
        let all = serde_json::to_string(&tasks(board, "fails")?)?;
        let has = |platform| all.contains(&format!("no matching manifest for linux/{platform}"));
        Ok((has("386") && has("amd64")).then_some(()))
    })?;
    // The lab's images have programs for amd64, whatever their configs say.
    docker(board, "pull --platform linux/riscv64 exotic:1")?;
    docker(board, "tag exotic:1 mislabelled:1")?;
    docker(
        board,
        "service create -d --no-resolve-image --name mislabelled mislabelled:1",
    )?;
    assert_eq!(nodes_of(lab, "mislabelled", 1)?, "board-2");
    Ok(())
}

fn upgrade_and_removal(pc: &Board, install: &str) -> Result<()> {
    let settings = || script(pc, &format!("cat {SETTINGS}"));
    let before = settings()?;
    let calls = dpkg(pc, install)?;
    contains(&calls, "try-restart bramble.service")?;
    ensure!(
        !calls.contains("stop bramble"),
        "an upgrade stops the daemon:\n{calls}"
    );
    let calls = dpkg(pc, "--remove bramble")?;
    contains(&calls, "stop bramble.service\ndisable bramble.service")?;
    assert_eq!(settings()?, before);
    dpkg(pc, "--purge bramble")?;
    script(pc, "test ! -e /usr/bin/bramble && test ! -e /etc/bramble")
        .context("files are left after the purge")?;
    Ok(())
}
