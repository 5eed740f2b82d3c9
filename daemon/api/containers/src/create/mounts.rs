//! Mounts of a new container, in the forms that `docker run` has for them.

use crate::Error;
use model::{Driver, HostConfig, Mount, TmpfsOptions, path_parts};

/// Reads `--mount`, `--volume` and `--tmpfs`.
///
/// # Errors
/// 400 for a wrong value.
pub(super) fn read(config: &HostConfig) -> Result<Vec<Mount>, Error> {
    let mut mounts = config.mounts.clone().unwrap_or_default();
    for text in config.binds.iter().flatten() {
        let mut mount = spec::volume_option(text)?;
        let names_volume = mount.kind.as_deref() == Some("volume") && mount.source.is_some();
        // Also `local`: without a name it would be the cluster's usual driver.
        if names_volume && !config.volume_driver.is_empty() {
            let options = mount.volume_options.get_or_insert_default();
            options.driver_config = Some(Driver {
                name: Some(config.volume_driver.clone()),
                ..Driver::default()
            });
        }
        mounts.push(mount);
    }
    for (target, options) in config.tmpfs.iter().flatten() {
        mounts.push(in_memory(target.clone(), options)?);
    }
    for target in mounts.iter_mut().filter_map(|mount| mount.target.as_mut()) {
        *target = cleaned(target);
    }
    Ok(mounts)
}

/// A path as Docker keeps it: `/data` for `/data/`, `//data` and `/x/../data`. Mounts at the same place are found by it.
pub(super) fn cleaned(path: &str) -> String {
    let root = if path.starts_with('/') { "/" } else { "" };
    format!("{root}{}", path_parts(path).join("/"))
}

/// `size=64m,mode=1777,noexec`
fn in_memory(target: String, text: &str) -> Result<Mount, Error> {
    let mut options = TmpfsOptions::default();
    let mut others = Vec::new();
    for option in text.split(',').filter(|option| !option.is_empty()) {
        let invalid = || Error::Invalid(format!("invalid tmpfs option {option:?}"));
        match option.split_once('=') {
            Some(("size", size)) if !size.ends_with('%') => {
                let size = spec::bytes(size).and_then(|size| i64::try_from(size).ok());
                options.size_bytes = Some(size.ok_or_else(invalid)?);
            }
            Some(("mode", mode)) => {
                options.mode = Some(u32::from_str_radix(mode, 8).map_err(|_| invalid())?);
            }
            Some((name, value)) => others.push(vec![name.to_owned(), value.to_owned()]),
            None => others.push(vec![option.to_owned()]),
        }
    }
    options.options = Some(others).filter(|others| !others.is_empty());
    Ok(Mount {
        kind: Some("tmpfs".to_owned()),
        target: Some(target),
        tmpfs_options: Some(options),
        ..Mount::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_and_volumes_are_distinguished() {
        let config = HostConfig {
            binds: Some(vec!["/srv:/a:ro,rslave".to_owned(), "v:/b:nocopy".to_owned()]),
            tmpfs: Some([("/c".to_owned(), "size=1m,mode=700,noexec".to_owned())].into()),
            ..HostConfig::default()
        };
        let mounts = read(&config).unwrap();
        let kinds: Vec<&str> = mounts.iter().filter_map(|mount| mount.kind.as_deref()).collect();
        assert_eq!(kinds, ["bind", "volume", "tmpfs"]);
        assert_eq!(mounts[0].read_only, Some(true));
        let tmpfs = mounts[2].tmpfs_options.as_ref().unwrap();
        assert_eq!((tmpfs.size_bytes, tmpfs.mode), (Some(1 << 20), Some(0o700)));
    }

    #[test]
    fn a_volume_has_the_driver_that_was_named() {
        for named in ["", "local", "replicated"] {
            let config = HostConfig {
                binds: Some(vec!["/srv:/a".to_owned(), "v:/b".to_owned()]),
                volume_driver: named.to_owned(),
                ..HostConfig::default()
            };
            let mounts = read(&config).unwrap();
            let driver = |mount: &Mount| mount.volume_options.clone()?.driver_config?.name;
            let drivers: Vec<_> = mounts.iter().map(driver).collect();
            let expected = Some(named.to_owned()).filter(|name| !name.is_empty());
            assert_eq!(drivers, [None, expected]);
        }
    }

    #[test]
    fn a_place_has_one_name() {
        for path in ["/data", "/data/", "//data/.", "/x/../data", "/../data"] {
            assert_eq!(cleaned(path), "/data", "{path}");
        }
        assert_eq!(
            (cleaned("/"), cleaned("a/b/")),
            ("/".to_owned(), "a/b".to_owned())
        );
        let config = HostConfig {
            binds: Some(vec!["v:/a/".to_owned()]),
            ..HostConfig::default()
        };
        assert_eq!(read(&config).unwrap()[0].target.as_deref(), Some("/a"));
    }
}
