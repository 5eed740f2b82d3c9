//! Programs of other projects that tests run against clusters, each at a fixed version.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use crate::{
    command::run,
    docker_releases,
    packages::{debian, pip, python},
};

const DOCKER_PY: &str = include_str!("../../clients/docker-py/requirements.txt");
const ANSIBLE: &str = include_str!("../../clients/ansible/requirements.txt");
/// The package with all collections that Ansible's makers choose; only Docker's is unpacked.
const COLLECTIONS: &str = "ansible==11.13.0";
const UNPACK: &str = "import glob, sys, zipfile\n\
    package = zipfile.ZipFile(glob.glob(sys.argv[1] + '/*.whl')[0])\n\
    wanted = ('ansible_collections/community/docker/', 'ansible_collections/community/library_inventory_filtering_v1/')\n\
    package.extractall(sys.argv[1], [name for name in package.namelist() if name.startswith(wanted)])\n";

/// Fetches the clients that the first tier of `cargo lab test` runs. Otherwise its tests would wait for each other's downloads.
///
/// # Errors
/// When one cannot be had.
pub fn fetch_for_first_tier() -> Result<()> {
    docker_releases::of_image()?;
    docker_releases::recorded()?;
    debian("docker-buildx").map(drop)
}

/// A Python environment with docker-py and, in its folder `source`, docker-py's own tests.
///
/// # Errors
/// When a package cannot be had.
pub fn docker_py() -> Result<PathBuf> {
    python("docker-py", DOCKER_PY, docker_py_source)
}

/// A Python environment with Ansible and, in its folder `collections`, those for Docker.
///
/// # Errors
/// When a package cannot be had.
pub fn ansible() -> Result<PathBuf> {
    python("ansible", ANSIBLE, collections)
}

/// The source package, which has the tests that the installed one lacks.
fn docker_py_source(environment: &Path) -> Result<()> {
    let folder = environment.join("source");
    fs::create_dir(&folder)?;
    let download = [
        "download",
        "--no-deps",
        "--no-binary=docker",
        "docker==5.0.3",
        "--dest",
    ];
    pip(environment, &download, &folder)?;
    run(Command::new("tar")
        .args([
            "--extract",
            "--strip-components=1",
            "--file",
            "docker-5.0.3.tar.gz",
        ])
        .current_dir(folder))
    .ok()
    .map(drop)
}

fn collections(environment: &Path) -> Result<()> {
    let folder = environment.join("collections");
    fs::create_dir(&folder)?;
    let download = [
        "download",
        "--no-deps",
        "--only-binary=:all:",
        COLLECTIONS,
        "--dest",
    ];
    pip(environment, &download, &folder)?;
    let mut unpack = Command::new(environment.join("bin/python"));
    run(unpack.args(["-c", UNPACK]).arg(&folder)).ok()?;
    let archives = fs::read_dir(&folder)?.flatten().map(|entry| entry.path());
    for archive in archives.filter(|path| path.extension().is_some_and(|one| one == "whl")) {
        fs::remove_file(archive)?;
    }
    Ok(())
}
