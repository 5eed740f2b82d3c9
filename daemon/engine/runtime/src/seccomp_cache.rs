//! The seccomp filters that crun has compiled. Compiling takes two fifths of crun's time for a container, and most containers have the same
//! profile. crun's own cache needs a library that Debian's build lacks.
//!
//! A spec keeps its profile beside the compiled filter, as runc ignores the annotation.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use oci_spec::runtime::{LinuxSeccomp, Spec};
use parking_lot::Mutex;
use std::path::Path;

/// crun takes the filter from this annotation, if a spec has it.
const ANNOTATION: &str = "run.oci.seccomp_bpf_data";
/// The folder in which containerd's shim has crun keep its containers, by their IDs.
pub(crate) const STATE: &str = "/run/containerd/runc/bramble";
/// The profiles that are remembered. Each takes about 30 KB.
const MAX_PROFILES: usize = 4;

/// Profiles with their filters in base 64, the newest first.
#[derive(Default)]
pub(crate) struct SeccompCache(Mutex<Vec<(LinuxSeccomp, String)>>);

impl SeccompCache {
    /// Adds the filter of its profile to a spec, if that is known.
    pub fn annotate(&self, spec: &mut Spec) {
        let known = self.0.lock();
        let found = known.iter().find(|(known, _)| Some(known) == profile(spec));
        if let Some((_, filter)) = found {
            spec.annotations_mut()
                .get_or_insert_default()
                .insert(ANNOTATION.to_owned(), filter.clone());
        }
    }

    /// Remembers the filter in crun's folder of a container that it has just created. Blocks.
    pub fn learn(&self, folder: &Path) -> Option<()> {
        let spec = std::fs::read_to_string(folder.join("config.json")).ok();
        let spec: Spec = serde_json::from_str(&spec.filter(|spec| !spec.contains(ANNOTATION))?).ok()?;
        let filter = std::fs::read(folder.join("seccomp.bpf"))
            .ok()
            .filter(|filter| !filter.is_empty())?;
        let (new, mut known) = (profile(&spec)?, self.0.lock());
        known.retain(|(known, _)| known != new);
        known.insert(0, (new.clone(), BASE64_STANDARD.encode(filter)));
        known.truncate(MAX_PROFILES);
        Some(())
    }
}

fn profile(spec: &Spec) -> Option<&LinuxSeccomp> {
    spec.linux().as_ref()?.seccomp().as_ref()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_the_same_profile_gets_a_filter() {
        let spec =
            |action: &str| json!({ "ociVersion": "1", "linux": { "seccomp": { "defaultAction": action } } });
        let (cache, folder) = (SeccompCache::default(), tempfile::tempdir().unwrap());
        std::fs::write(
            folder.path().join("config.json"),
            spec("SCMP_ACT_ERRNO").to_string(),
        )
        .unwrap();
        std::fs::write(folder.path().join("seccomp.bpf"), "abc").unwrap();
        cache.learn(folder.path());
        let filter = |action| {
            let mut spec: Spec = serde_json::from_value(spec(action)).unwrap();
            cache.annotate(&mut spec);
            spec.annotations().as_ref()?.get(ANNOTATION).cloned()
        };
        assert_eq!(filter("SCMP_ACT_ERRNO").as_deref(), Some("YWJj"));
        assert_eq!(filter("SCMP_ACT_ALLOW"), None);
    }
}
