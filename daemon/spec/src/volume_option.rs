//! The short form of a mount, as in `docker run --volume`.

use model::errdefs::Error;
use model::{BindOptions, Mount, VolumeOptions};

/// Reads a value of `--volume`: `/srv:/data:ro`, `volume:/data`, or `/data` for a volume of its own.
///
/// # Errors
/// 400 for an invalid value.
pub fn volume_option(text: &str) -> Result<Mount, Error> {
    let invalid = |why: &str| Error::Invalid(format!("invalid volume specification: '{text}'{why}"));
    let parts: Vec<&str> = text.split(':').collect();
    let (source, target, options) = match parts[..] {
        [target] if target.starts_with('/') => {
            return Ok(Mount {
                kind: Some("volume".to_owned()),
                target: Some(target.to_owned()),
                ..Mount::default()
            });
        }
        [source, target] => (source, target, ""),
        [source, target, options] => (source, target, options),
        _ => return Err(invalid("")),
    };
    if source.is_empty() || !target.starts_with('/') {
        return Err(invalid(": the path in the container must be absolute"));
    }
    let is_folder = source.starts_with('/');
    let (mut read_only, mut no_copy, mut propagation) = (false, false, None);
    for option in options.split(',').filter(|option| !option.is_empty()) {
        match option {
            "ro" => read_only = true,
            "nocopy" if !is_folder => no_copy = true,
            "shared" | "rshared" | "slave" | "rslave" | "private" | "rprivate" if is_folder => {
                propagation = Some(option.to_owned());
            }
            // Labels of SELinux, which boards have not; and what is so anyway.
            "rw" | "z" | "Z" | "cached" | "delegated" | "consistent" => {}
            other => return Err(invalid(&format!(": unknown option {other}"))),
        }
    }
    Ok(Mount {
        kind: Some(if is_folder { "bind" } else { "volume" }.to_owned()),
        source: Some(source.to_owned()),
        target: Some(target.to_owned()),
        read_only: Some(read_only).filter(|set| *set),
        bind_options: is_folder.then(|| BindOptions {
            propagation,
            create_mountpoint: Some(true),
            ..BindOptions::default()
        }),
        volume_options: (!is_folder && no_copy).then(|| VolumeOptions {
            no_copy: Some(true),
            ..VolumeOptions::default()
        }),
        ..Mount::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_alone_is_an_anonymous_volume_and_malformed_values_are_refused() {
        let own = volume_option("/a").unwrap();
        assert!(own.is_anonymous() && own.target.as_deref() == Some("/a"));
        for wrong in ["a", "v:b", ":/b", "v:/b:what", "a:/b:ro:x"] {
            assert!(volume_option(wrong).is_err(), "{wrong}");
        }
    }
}
