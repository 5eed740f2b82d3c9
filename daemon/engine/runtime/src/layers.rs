//! The layers of a root file system, read from the mounts that containerd would make of them.

use containerd_client::types::Mount;
use model::LocalLayers;

/// Returns the layers of a snapshot's mounts.
pub(crate) fn layers(mounts: &[Mount]) -> LocalLayers {
    let mut layers = LocalLayers::default();
    for mount in mounts {
        let option = |name: &str| {
            let mut options = mount.options.iter();
            options
                .find_map(|option| option.strip_prefix(name))
                .unwrap_or_default()
        };
        if mount.r#type == "bind" {
            layers.upper.clone_from(&mount.source);
            continue;
        }
        layers.upper = option("upperdir=").to_owned();
        layers.work = option("workdir=").to_owned();
        layers.lower = option("lowerdir=").split(':').map(str::to_owned).collect();
    }
    layers
}
