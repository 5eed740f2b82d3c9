//! Finds all reasons why this machine can't run the lab, before anything is installed or the daemon compiled.
//!
//! The check writes only below `target`, except that apt fetches its lists if they lack a package.

use std::{env, fs, panic::resume_unwind, thread};

use anyhow::{Context, Error, Result, anyhow, bail, ensure};
use nix::{
    mount::{MsFlags, mount, umount},
    sched::{CloneFlags, unshare},
    sys::statvfs::statvfs,
    unistd::{AccessFlags, access, chdir, geteuid},
};

use super::{
    host,
    needs::{self, Missing, Need},
};
use crate::{
    call, cargo,
    cgroups::hierarchies,
    docker::on_path,
    paths::{labs, tools},
    run, typed_words,
};

/// Gigabytes for the tools and a lab, for the daemon's build, and for the first tier's build.
const SPACE_FOR_LAB: u64 = 1;
const SPACE_FOR_DAEMON: u64 = 4;
const SPACE_FOR_TESTS: u64 = 10;

/// The kernel's modules, and a command that needs each of them.
const NETWORK_PROBES: [(&str, &str); 5] = [
    ("bridge", "ip link add probe0 type bridge"),
    ("veth", "ip link add probe1 type veth peer name probe2"),
    ("vxlan", "ip link add probe3 type vxlan id 1 dstport 4789"),
    ("nf_tables", "nft add table inet probe"),
    (
        "nft_masq",
        "nft table ip probe { chain out { type nat hook postrouting priority 0; masquerade; }; }",
    ),
];

/// What the machine is checked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Lab,
    Tests,
}

/// Checks that this process may make labs.
///
/// # Errors
/// When it does not run as root; with the command to type.
pub fn require_root() -> Result<()> {
    if geteuid().is_root() {
        return Ok(());
    }

    // Root's PATH lacks rustup's cargo, and root's home lacks its toolchains. CARGO_HOME is left out, so that
    // the user's cache gets no files of root's.
    let is_needed = |name: &str| ["RUSTUP_HOME", "BRAMBLE_BIN"].contains(&name) || name.starts_with("LAB_");
    let mut words: Vec<String> = env::vars_os()
        .filter(|(name, _)| name.to_str().is_some_and(is_needed))
        .map(|(name, value)| format!("{}={}", name.display(), value.display()))
        .collect();

    let mut arguments = env::args();
    let program = arguments.next().unwrap_or_default();
    if program.ends_with("bramble-lab") {
        words.extend(["cargo".to_owned(), "lab".to_owned()]);
    } else {
        words.push(program);
    }
    words.extend(arguments);

    let command = typed_words(&words.iter().map(String::as_str).collect::<Vec<_>>());
    bail!(
        "the lab needs root; type: sudo env \"PATH=$PATH\" {command}\n\
         Plain `cargo test` runs the tests that need no root."
    )
}

/// Fails with every problem of this machine. It uses the network only if a need is not met.
pub(super) fn machine(needs: &[Need], purpose: Purpose, mut tell: impl FnMut(&str)) -> Result<()> {
    require_root()?;
    fs::create_dir_all(tools()).with_context(|| format!("cannot make {}", tools().display()))?;

    let mut results = vec![architecture(purpose), disk_space(purpose), control_groups()];
    if purpose == Purpose::Tests {
        results.extend(test_tools());
    }

    let missing = Missing::of(needs);
    if !missing.is_empty() {
        tell("checking this machine and its sources of packages");
        results.extend(packages(&missing, tell));
    }

    // The namespaces, and all that the probes make in them, end with the thread.
    results.extend(
        thread::spawn(kernel)
            .join()
            .unwrap_or_else(|panic| resume_unwind(panic)),
    );

    let problems: Vec<String> = results
        .into_iter()
        .filter_map(Result::err)
        .map(|error| item(&error))
        .collect();
    ensure!(
        problems.is_empty(),
        "this machine can't run the lab, and nothing was installed:\n{}",
        problems.join("\n")
    );
    Ok(())
}

fn item(problem: &Error) -> String {
    format!("- {problem:#}").replace('\n', "\n  ")
}

fn architecture(purpose: Purpose) -> Result<()> {
    match (env::consts::ARCH, purpose) {
        ("x86_64", _) | ("aarch64", Purpose::Lab) => Ok(()),
        (other, _) => bail!("the processor is {other}: use amd64, or arm64 for all but `cargo lab test`"),
    }
}

fn disk_space(purpose: Purpose) -> Result<()> {
    let needed = match purpose {
        _ if cargo::daemon_binary().exists() => SPACE_FOR_LAB,
        Purpose::Lab => SPACE_FOR_DAEMON,
        Purpose::Tests => SPACE_FOR_TESTS,
    };
    let disk = statvfs(&labs())?;
    let free = disk.blocks_free() * disk.fragment_size() / 1_000_000;
    ensure!(
        free >= needed * 1000,
        "{} has {free} MB free: make room for at least {needed} GB",
        labs().display()
    );
    Ok(())
}

fn control_groups() -> Result<()> {
    let all = hierarchies()?;
    let is_writable = all
        .iter()
        .all(|hierarchy| access(&hierarchy.mount, AccessFlags::W_OK).is_ok());
    ensure!(
        is_writable && !all.is_empty(),
        "the control groups in /sys/fs/cgroup are missing or read-only: a container needs --privileged"
    );
    Ok(())
}

fn test_tools() -> Vec<Result<()>> {
    let mut problems = Vec::new();
    for (command, component) in [("clippy", "clippy"), ("fmt", "rustfmt")] {
        if !run(&mut cargo::cargo(&[command, "--version"])).success() {
            problems.push(Err(anyhow!(
                "{component} not found: run `rustup component add {component}`"
            )));
        }
    }

    let is_there = |name: &str| on_path(name).is_some() || tools().join(format!("conda-{name}/bin")).exists();
    let mut lacking = vec!["actionlint", "cargo-deny", "cargo-nextest"];
    lacking.retain(|name| !is_there(name));
    if !lacking.is_empty() && on_path("micromamba").is_none() {
        let names = lacking.join(", ");
        problems.push(Err(anyhow!(
            "{names} not found: install micromamba, which fetches the tests' tools"
        )));
    }
    problems
}

fn packages(missing: &Missing, tell: impl FnMut(&str)) -> Vec<Result<()>> {
    if on_path("apt-get").is_none() {
        return vec![Err(anyhow!(
            "apt-get not found: use Debian 12 or 13, or Ubuntu 24.04"
        ))];
    }

    let installable = host::check(&missing.packages);
    let reachable = missing
        .bundles
        .iter()
        .try_for_each(|bundle| bundle.archive.fetch_list());
    vec![
        installable,
        reachable.and_then(|()| super::provide(needs::NETWORK, tell).map(drop)),
    ]
}

/// Moves the calling thread into new namespaces, and tries there what boards do.
fn kernel() -> Vec<Result<()>> {
    let namespaces = CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWUTS
        | CloneFlags::CLONE_NEWCGROUP;
    let private = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    let entered =
        unshare(namespaces).and_then(|()| mount::<str, _, str, str>(None, "/", None, private, None));
    if let Err(error) = entered {
        return vec![Err(anyhow!(
            "cannot make namespaces ({error}): a container needs --privileged, and a chroot does not work"
        ))];
    }

    let mut results = vec![overlay()];
    // Otherwise the check of the packages has failed already.
    if Missing::of(needs::NETWORK).is_empty() {
        results.extend(NETWORK_PROBES.map(|(module, command)| {
            let words: Vec<&str> = command.split(' ').collect();
            let tried = call(words[0], &words[1..]).map(drop);
            tried.with_context(|| format!("the kernel lacks {module}; try `modprobe {module}`"))
        }));
    }
    results
}

/// Containers' layers are below `target/lab`, and can't be on NFS, for example, or on another overlay.
fn overlay() -> Result<()> {
    let turn = fs::File::open(labs())?;
    turn.lock()?;
    let folder = labs().join(".overlay");
    for part in ["lower", "upper", "work", "merged"] {
        fs::create_dir_all(folder.join(part))?;
    }

    // Relative paths need no escaping. With its own mounts, the thread has its own working folder.
    chdir(&folder)?;
    let layers = "lowerdir=lower,upperdir=upper,workdir=work";
    let mounted = mount(
        Some("overlay"),
        "merged",
        Some("overlay"),
        MsFlags::empty(),
        Some(layers),
    );
    let tried = mounted.and_then(|()| umount("merged"));
    chdir("/")?;
    fs::remove_dir_all(&folder)?;

    tried.map_err(|error| {
        anyhow!(
            "cannot mount an overlay below {} ({error}): put the repository on ext4, XFS or Btrfs, or \
             on a container's volume",
            labs().display()
        )
    })
}
