//! `bramble update` on this computer, against machines: its bundles, its runs, and what boards say of their slots.

use std::{
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use lab::{
    cargo::{build_daemon, daemon_binary, given},
    repository,
};
use machine::Machine;

use super::super::{show, test::aside::Aside};

/// For all of an update of one board: its trial alone takes a start and a minute.
pub const UPDATE: Duration = Duration::from_secs(1800);

/// The version of [`next`].
pub const NEXT: &str = "lab-next";

/// As image/lib/bundle.sh writes it.
const FOREIGN_MANIFEST: &str = "[update]
compatible=bramble-arm64
version=lab-foreign

[bundle]
format=verity

[image.rootfs]
filename=root.img
";

/// A bundle of the last image that was built, the same but for its version. Makes the daemon whose `bramble update` sends it, too.
pub fn next() -> Result<PathBuf> {
    if given().is_none() {
        show(&mut build_daemon())?;
    }
    bundle(NEXT, &[], Aside::Alone)
}

/// A bundle whose daemon is another program. It is made at low priority, as machines may be running.
pub fn broken() -> Result<PathBuf> {
    let no_daemon = built().join("work/tree/usr/bin/busybox");
    bundle("lab-broken", &[("--daemon", &no_daemon)], Aside::Behind)
}

/// A small bundle with another signature: boards refuse it before they read its contents.
pub struct Foreign {
    pub bundle: PathBuf,
    pub certificate: PathBuf,
}

/// Makes one, with a new key pair.
pub fn foreign() -> Result<Foreign> {
    let [key, cert] = ["key", "pem"].map(|kind| built().join(format!("stranger.{kind}")));
    let mut pair = Command::new("openssl");
    pair.args([
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
    ])
    .args([
        "-noenc",
        "-subj",
        "/CN=a stranger",
        "-addext",
        "extendedKeyUsage=emailProtection",
    ])
    .arg("-keyout")
    .arg(&key)
    .arg("-out")
    .arg(&cert);
    show(&mut pair)?;
    let (folder, bundle) = (built().join("foreign"), built().join("bramble-lab-foreign.raucb"));
    fs::create_dir_all(&folder)?;
    fs::write(folder.join("manifest.raucm"), FOREIGN_MANIFEST)?;
    // RAUC wants some contents that can't be compressed to nothing.
    let root: Vec<u8> = (1..=1_u32 << 16)
        .flat_map(|number| number.wrapping_mul(2_654_435_761).to_le_bytes())
        .collect();
    fs::write(folder.join("root.img"), root)?;
    if bundle.exists() {
        fs::remove_file(&bundle)?;
    }
    let mut make = Command::new("rauc");
    make.arg("bundle");
    for (option, file) in [("--cert", &cert), ("--key", &key), ("--keyring", &cert)] {
        make.arg(option).arg(file);
    }
    show(make.arg(&folder).arg(&bundle))?;
    Ok(Foreign {
        bundle,
        certificate: cert,
    })
}

/// The folder that the last image was built in.
fn built() -> PathBuf {
    repository().join("target/image")
}

/// Made once for each build of the image.
fn bundle(version: &str, options: &[(&str, &Path)], aside: Aside) -> Result<PathBuf> {
    let bundle = built().join(format!("bramble-{version}.raucb"));
    let made = |file: &Path| fs::metadata(file).and_then(|one| one.modified()).ok();
    if made(&bundle) > made(&built().join("work/root.hash")) {
        return Ok(bundle);
    }
    let mut make = Command::new(repository().join("image/bundle"));
    make.args(["--version", version]);
    for (option, file) in options {
        make.arg(option).arg(file);
    }
    aside.show(&mut make)?;
    Ok(bundle)
}

/// Makes a client certificate, as a person does for another computer: a file of `bramble context create`, in `dir`.
pub fn context(machine: &Machine, dir: &Path) -> Result<PathBuf> {
    let file = dir.join("lab.dockercontext");
    fs::write(&file, machine.sh("bramble context create --output -").ok()?)?;
    Ok(file)
}

/// A run of `bramble update`, which ends with the value.
pub struct Update {
    run: Child,
    log: PathBuf,
}

impl Update {
    /// Begins one, on this computer, which sends the bundle.
    pub fn begin(machine: &Machine, context: &Path, bundle: &Path) -> Result<Self> {
        Self::by(&daemon_binary(), machine, context, bundle)
    }

    /// The same with the `bramble` command of another build.
    pub fn by(program: &Path, machine: &Machine, context: &Path, bundle: &Path) -> Result<Self> {
        Self::of(program, machine, context, ("--bundle", bundle.as_os_str()))
    }

    /// Begins one of a bundle that the board reads from a URL.
    pub fn streamed(machine: &Machine, context: &Path, url: &str) -> Result<Self> {
        Self::of(&daemon_binary(), machine, context, ("--url", url.as_ref()))
    }

    fn of(
        program: &Path,
        machine: &Machine,
        context: &Path,
        (option, bundle): (&str, &OsStr),
    ) -> Result<Self> {
        let log = context.with_extension("log");
        let said = fs::File::create(&log)?;
        let run = Command::new(program)
            .args(["update", "--host", &machine.api()?, "--context"])
            .arg(context)
            .arg(option)
            .arg(bundle)
            .stdin(Stdio::null())
            .stdout(said.try_clone()?)
            .stderr(said)
            .spawn()
            .context("cannot start bramble update")?;
        Ok(Update { run, log })
    }

    /// All that it has said.
    pub fn said(&self) -> Result<String> {
        Ok(fs::read_to_string(&self.log)?)
    }

    /// Waits until it has said this.
    pub fn says(&mut self, machine: &Machine, text: &str) -> Result<()> {
        machine.wait_for(&format!("{text:?} of bramble update"), UPDATE, || {
            let said = self.said()?;
            if said.contains(text) {
                return Ok(Some(()));
            }
            ensure!(self.run.try_wait()?.is_none(), "it ended: {said}");
            Ok(None)
        })
    }

    /// True if its end was a good one, once it has ended.
    pub fn over(&mut self) -> Result<Option<bool>> {
        Ok(self.run.try_wait()?.map(|status| status.success()))
    }

    /// Waits for its end: whether it was a good one, and what it said.
    pub fn ended(mut self, machine: &Machine) -> Result<(bool, String)> {
        let good = machine.wait_for("the end of bramble update", UPDATE, || self.over())?;
        Ok((good, self.said()?))
    }
}

impl Drop for Update {
    fn drop(&mut self) {
        let _ = self.run.kill();
        let _ = self.run.wait();
    }
}

/// A board's report of its slots.
#[derive(Debug, PartialEq, Eq)]
pub struct Slots {
    /// The version that runs.
    pub version: String,
    /// The slot that runs: A or B.
    pub runs: String,
    /// The slot that the next start takes.
    pub starts: String,
}

/// Asks a board for them.
pub fn slots(machine: &Machine) -> Result<Slots> {
    let ask =
        "sed -n s/^VERSION=//p /etc/bramble/release; bramble slot get-current; bramble slot get-primary";
    let said = machine.sh(ask).ok()?;
    let [version, runs, starts] = said.lines().collect::<Vec<_>>()[..] else {
        anyhow::bail!("{} says of its slots: {said}", machine.name());
    };
    Ok(Slots {
        version: version.into(),
        runs: runs.into(),
        starts: starts.into(),
    })
}
