//! Prerequisites of all labs: packages, programs and images.

use std::{
    fs,
    sync::{Mutex, PoisonError},
};

use anyhow::Result;

use crate::{cargo, images, paths::labs, setup};

/// Installs, builds and makes what labs need: once in a process, and one process at a time.
pub(crate) fn install() -> Result<()> {
    static DONE: Mutex<bool> = Mutex::new(false);
    let mut done = DONE.lock().unwrap_or_else(PoisonError::into_inner);
    if !*done {
        setup::require_root()?;
        fs::create_dir_all(labs())?;
        let lock = fs::File::create(labs().join("lock"))?;
        lock.lock()?;
        setup::quietly()?;
        cargo::build_quietly()?;
        images::make()?;
        *done = true;
    }
    Ok(())
}
