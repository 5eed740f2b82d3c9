//! Gives the board another host name. The card stays the only place that has the name.

use crate::card_file;
use crate::slots::Paths;
use anyhow::{Context, ensure};
use std::path::Path;

/// Writes the name to the card. On Bramble's image, the running system takes it too, and with it `NAME.local`. Blocks.
///
/// # Errors
/// If the card's file can't be changed.
pub fn set(card: &Path, paths: &Paths, name: &str) -> anyhow::Result<()> {
    let is_changed = card_file::change_or_make(card, |text| card::with_hostname(text, name))?;
    ensure!(
        is_changed,
        "{} can't be changed safely: set hostname in that file yourself",
        card.display()
    );

    take(paths, name)
}

/// Gives the running system the name, on Bramble's image.
///
/// # Errors
/// If the kernel refuses.
pub fn take(paths: &Paths, name: &str) -> anyhow::Result<()> {
    if paths.release().exists() {
        nix::unistd::sethostname(name).context("setting the host name")?;
    }
    Ok(())
}
