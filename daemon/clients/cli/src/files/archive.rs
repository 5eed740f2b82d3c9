//! `bramble files unpack`

use super::Remote;
use crate::terminal::{show_progress, size};
use anyhow::{bail, ensure};
use client::Upload;
use model::{UnpackOptions, Unpacked};
use serde_json::Value;

pub(super) async fn unpack(
    remote: &Remote<'_>,
    archive: &str,
    options: &UnpackOptions,
) -> anyhow::Result<()> {
    let place = &remote.place;
    let call = management::api::unpack_stored(
        &place.node,
        &place.volume,
        archive,
        &options.folder,
        options.keeps_owners,
        options.replaces,
        options.code_page.map(|number| number.to_string()).as_deref(),
    );
    let mut last = Value::Null;
    let follow = |line: &[u8]| {
        last = serde_json::from_slice(line).unwrap_or_default();
        show_progress(&format!(
            "{} unpacked",
            size(last["Bytes"].as_u64().unwrap_or_default())
        ));
    };
    let sent = remote.api_client.upload(call, Upload::default(), follow).await;
    show_progress("");
    sent?;
    if let Some(error) = last["error"].as_str() {
        bail!("unpacking {archive}: {error}");
    }
    let unpacked: Unpacked = serde_json::from_value(last)?;
    println!("Entries unpacked: {}", unpacked.entries);
    if let Some(name) = &unpacked.guessed_name {
        eprintln!(
            "note: the archive does not name its encoding, so names were read in code page 437, such as {name:?}. If that is wrong, \
             delete the files, and unpack with --code-page."
        );
    }
    name_left_out(&unpacked, options.replaces);
    ensure!(unpacked.left_out == 0, "entries left out: {}", unpacked.left_out);
    Ok(())
}

pub(super) fn name_left_out(unpacked: &Unpacked, replaces: bool) {
    for reason in &unpacked.reasons {
        eprintln!("{}", reason.replace(char::is_control, " "));
    }
    if unpacked.left_out > 0 && !replaces {
        eprintln!("To replace existing entries, add --replace.");
    }
}
