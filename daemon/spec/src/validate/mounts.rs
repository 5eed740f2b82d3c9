//! Checks of the mounts in a container's spec.

use super::invalid_container;
use model::errdefs::Error;
use model::{BindOptions, Labels, Mount, REPLICATED, TmpfsOptions};

/// Checks one mount.
pub(super) fn mount(mount: &Mount) -> Result<(), Error> {
    let target = mount.target.as_deref().unwrap_or_default();
    let source = mount.source.as_deref().unwrap_or_default();
    let templated = |text: &str| text.contains("{{");
    if !target.starts_with('/') && !templated(target) {
        return Err(invalid_container(format!(
            "invalid mount target, must be an absolute path: {target}"
        )));
    }
    if target == "/" {
        return Err(invalid_container(
            "invalid specification: destination can't be '/'",
        ));
    }
    let kind = mount.kind.as_deref().unwrap_or_default();
    for (other, given) in [
        ("bind", mount.bind_options.is_some()),
        ("volume", mount.volume_options.is_some()),
        ("tmpfs", mount.tmpfs_options.is_some()),
        ("image", mount.image_options.is_some()),
        ("cluster", mount.cluster_options.is_some()),
    ] {
        if given && other != kind {
            return Err(invalid_container(format!(
                "{other} options are not allowed on a mount of type {kind}"
            )));
        }
    }
    match kind {
        "bind" if !source.starts_with('/') && !templated(source) => Err(invalid_container(format!(
            "invalid bind mount source, must be an absolute path: {source}"
        ))),
        "bind" => mount
            .bind_options
            .as_ref()
            .map_or(Ok(()), |options| bind(mount, options)),
        "volume" => volume(mount, source, templated(source)),
        "image" => image(mount, source),
        "tmpfs" if !source.is_empty() => Err(invalid_container(
            "invalid tmpfs source, source must be empty",
        )),
        "tmpfs" => mount.tmpfs_options.as_ref().map_or(Ok(()), tmpfs),
        "cluster" => Err(Error::Unimplemented(
            "cluster volumes (CSI) are not supported: use type=volume with volume-driver=replicated to keep the files on two boards"
                .to_owned(),
        )),
        kind => Err(Error::Unimplemented(format!(
            "mount type '{kind}' is not supported: use bind, volume, image or tmpfs"
        ))),
    }
}

fn bind(mount: &Mount, options: &BindOptions) -> Result<(), Error> {
    let propagation = options.propagation.as_deref().unwrap_or_default();
    let known = ["", "private", "rprivate", "shared", "rshared", "slave", "rslave"];
    if !known.contains(&propagation) {
        return Err(invalid_container(format!(
            "invalid propagation mode: {propagation}"
        )));
    }
    let on = |flag: Option<bool>| flag.unwrap_or(false);
    let (not, force) = (
        on(options.read_only_non_recursive),
        on(options.read_only_force_recursive),
    );
    if not && force {
        return Err(invalid_container(
            "ReadOnlyNonRecursive and ReadOnlyForceRecursive are mutually exclusive",
        ));
    }
    if (not || force) && !on(mount.read_only) {
        return Err(invalid_container(
            "ReadOnlyNonRecursive and ReadOnlyForceRecursive require a read-only mount",
        ));
    }
    if force && on(options.non_recursive) {
        return Err(invalid_container(
            "ReadOnlyForceRecursive needs a recursive mount",
        ));
    }
    Ok(())
}

fn check_subpath(path: &str) -> Result<(), Error> {
    match path.starts_with('/') || path.split('/').any(|part| part == "..") {
        true => Err(invalid_container(
            "subpath must be a relative path within the volume",
        )),
        false => Ok(()),
    }
}

fn image(mount: &Mount, source: &str) -> Result<(), Error> {
    if !model::is_digest(source) {
        model::Reference::parse(source).map_err(invalid_container)?;
    }
    let subpath = mount
        .image_options
        .as_ref()
        .and_then(|options| options.subpath.as_deref());
    check_subpath(subpath.unwrap_or_default())
}

fn volume(mount: &Mount, source: &str, templated: bool) -> Result<(), Error> {
    if source.starts_with('/') {
        return Err(invalid_container(format!(
            "invalid volume mount source, must not be an absolute path: {source}"
        )));
    }
    if !source.is_empty() && !templated {
        model::check_volume_name(source).map_err(invalid_container)?;
    }
    let options = mount.volume_options.clone().unwrap_or_default();
    let subpath = options.subpath.unwrap_or_default();
    check_subpath(&subpath)?;
    if source.is_empty() && !subpath.is_empty() {
        return Err(invalid_container(
            "must not set Subpath when using anonymous volumes",
        ));
    }
    let driver = options.driver_config.unwrap_or_default();
    if driver.name.as_deref() == Some(REPLICATED) {
        if source.is_empty() || templated {
            return Err(invalid_container(
                "a replicated volume needs a fixed name, the same for all tasks",
            ));
        }
        let spec = crate::replicated_volume(source, Labels::new(), driver.options.unwrap_or_default());
        return spec.map(drop).map_err(invalid_container);
    }
    if let Some(name) = driver.name.filter(|name| !matches!(name.as_str(), "" | "local")) {
        return Err(invalid_container(format!(
            "error looking up volume plugin {name}: plugin {name:?} not found"
        )));
    }
    model::check_volume_options(&driver.options.unwrap_or_default()).map_err(invalid_container)
}

fn tmpfs(options: &TmpfsOptions) -> Result<(), Error> {
    if options.size_bytes.is_some_and(|size| size < 0) {
        return Err(invalid_container("invalid tmpfs size: must not be negative"));
    }
    if options.mode.is_some_and(|mode| mode > 0o7777) {
        return Err(invalid_container("invalid tmpfs mode"));
    }
    for option in options.options.iter().flatten() {
        if model::tmpfs_opposite(option).is_none() {
            return Err(invalid_container(format!(
                "invalid tmpfs option: {}",
                option.join("=")
            )));
        }
    }
    Ok(())
}
