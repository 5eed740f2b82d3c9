//! The JSON of images: manifests and indexes, the OCI's and Docker's, which differ in media types only.

use crate::platform::rank;
use containerd_client::types;
use exec::Error;
use model::Platform;
use oci_spec::image::{Descriptor, ImageIndex, ImageManifest, MediaType};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// The object that a name or a digest stands for.
#[derive(Clone, Debug)]
pub(crate) enum Manifest {
    /// One image.
    Image(Box<ImageManifest>),
    /// Images for several platforms, or other indexes.
    Index(Box<ImageIndex>),
}

/// Reads JSON that came from elsewhere.
///
/// # Errors
/// [`Error::Fatal`] with what is wrong with it.
pub(crate) fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(bytes).map_err(|error| invalid(&error))
}

fn invalid(error: &serde_json::Error) -> Error {
    Error::Fatal(format!("invalid image: {error}"))
}

impl Manifest {
    /// Reads a manifest or an index: its fields tell which, for its media type may be absent.
    ///
    /// # Errors
    /// [`Error::Fatal`] with what is wrong with it.
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let mut read: Value = parse(bytes)?;
        if read.get("manifests").is_some_and(Value::is_array) {
            return Ok(Self::Index(parse(bytes)?));
        }
        if read.get("fsLayers").is_some() {
            return Err(Error::Fatal(
                "this image uses the obsolete manifest schema 1, which Docker no longer runs either: rebuild it or push it again"
                    .to_owned(),
            ));
        }
        // An image without files, as BuildKit writes it.
        if let Some(layers) = read.get_mut("layers").filter(|layers| layers.is_null()) {
            *layers = json!([]);
        }
        let image = serde_json::from_value(read);
        image.map(Self::Image).map_err(|error| invalid(&error))
    }
}

/// The media type of a manifest or an index, and whether it is an index.
///
/// # Errors
/// [`Error::Fatal`] with what is wrong with it.
pub(crate) fn media_type_of(bytes: &[u8]) -> Result<(String, bool), Error> {
    Ok(match Manifest::parse(bytes)? {
        Manifest::Image(image) => {
            let media_type = image.media_type().clone().unwrap_or(MediaType::ImageManifest);
            (media_type.to_string(), false)
        }
        Manifest::Index(index) => {
            let media_type = index.media_type().clone().unwrap_or(MediaType::ImageIndex);
            (media_type.to_string(), true)
        }
    })
}

/// The platform of an entry of an index; none if it does not say.
pub(crate) fn platform_of(entry: &Descriptor) -> Option<Platform> {
    let platform = entry.platform().as_ref()?;
    Some(Platform {
        os: Some(platform.os().to_string()),
        architecture: Some(platform.architecture().to_string()),
        variant: platform.variant().clone(),
    })
}

/// True of an entry of an index that may be an image. Attestations are listed as images of an unknown platform.
pub(crate) fn is_image(entry: &Descriptor) -> bool {
    platform_of(entry).is_none_or(|platform| platform.os.as_deref() != Some("unknown"))
}

/// The entries of an index that may be an image for a platform, best first. Those that name no platform come last: only their
/// configs tell.
pub(crate) fn candidates(index: &ImageIndex, wanted: &Platform) -> Vec<Descriptor> {
    let ranked = index.manifests().iter().filter_map(|entry| {
        let rank = match platform_of(entry) {
            Some(platform) => (false, rank(&platform, wanted)?),
            None => (true, 0),
        };
        Some((rank, entry.clone()))
    });
    let mut ranked: Vec<_> = ranked.collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, entry)| entry).collect()
}

/// The platforms of an index's images; none if some of its entries name none.
pub(crate) fn platforms(index: &ImageIndex) -> Vec<Platform> {
    let images = index.manifests().iter().filter(|entry| is_image(entry));
    let all: Option<Vec<Platform>> = images.map(platform_of).collect();
    all.unwrap_or_default()
}

/// The OCI media type of a layer, which every containerd and registry knows: containerd 1.7 and older don't know Docker's zstd type.
pub(crate) fn layer_type(media_type: &MediaType) -> String {
    let docker = media_type
        .as_ref()
        .strip_prefix("application/vnd.docker.image.rootfs.");
    match docker {
        Some(kind) if kind.ends_with(".zstd") => MediaType::ImageLayerZstd.to_string(),
        Some(kind) if kind.ends_with(".gzip") => MediaType::ImageLayerGzip.to_string(),
        Some(_) => MediaType::ImageLayer.to_string(),
        None => media_type.to_string(),
    }
}

/// The manifest of an image created here. Its text determines its digest, so it must be the same in all releases.
pub(crate) fn compose(config: &str, config_size: usize, layers: &[types::Descriptor]) -> String {
    let layers = layers
        .iter()
        .map(|layer| json!({ "mediaType": layer.media_type, "digest": layer.digest, "size": layer.size }));
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": MediaType::ImageManifest,
        "config": { "mediaType": MediaType::ImageConfig, "digest": config, "size": config_size },
        "layers": layers.collect::<Vec<_>>(),
    });
    manifest.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn here(architecture: &str, variant: Option<&str>) -> Platform {
        Platform {
            architecture: Some(architecture.into()),
            os: Some("linux".into()),
            variant: variant.map(Into::into),
        }
    }

    fn digest(end: char) -> String {
        format!("sha256:{}{end}", "0".repeat(63))
    }

    fn entry(end: char, platform: Option<&str>) -> Value {
        let mut entry = json!({
            "mediaType": "application/vnd.oci.image.manifest.v1+json", "digest": digest(end), "size": 1,
        });
        if let Some(platform) = platform {
            let mut parts = platform.split('/');
            entry["platform"] = json!({ "os": parts.next(), "architecture": parts.next() });
            if let Some(variant) = parts.next() {
                entry["platform"]["variant"] = variant.into();
            }
        }
        entry
    }

    fn index(entries: &[Value]) -> ImageIndex {
        let index = json!({ "schemaVersion": 2, "manifests": entries, "extra": { "kept": true } });
        match Manifest::parse(index.to_string().as_bytes()).unwrap() {
            Manifest::Index(index) => *index,
            Manifest::Image(_) => panic!("an index is read as a manifest"),
        }
    }

    fn usual() -> Vec<Value> {
        vec![
            entry('6', Some("linux/arm/v6")),
            entry('7', Some("linux/arm/v7")),
            entry('8', Some("linux/arm64/v8")),
            entry('a', Some("linux/amd64")),
        ]
    }

    fn ends(index: &ImageIndex, wanted: &Platform) -> String {
        let found = candidates(index, wanted);
        found
            .iter()
            .filter_map(|entry| entry.digest().to_string().chars().last())
            .collect()
    }

    #[test]
    fn the_best_variant_is_chosen() {
        let first = |here| ends(&index(&usual()), &here).chars().next();
        assert_eq!(first(here("armv7l", Some("v7"))), Some('7'));
        assert_eq!(first(here("armv6l", Some("v6"))), Some('6'));
        assert_eq!(first(here("aarch64", None)), Some('8'));
        assert_eq!(first(here("x86_64", None)), Some('a'));
        assert_eq!(first(here("riscv64", None)), None);
        let mut old = usual();
        old.remove(2);
        assert_eq!(ends(&index(&old), &here("aarch64", None)), "76");
        old.insert(0, entry('3', Some("linux/386")));
        assert_eq!(ends(&index(&old), &here("x86_64", None)), "a3");
        assert_eq!(ends(&index(&old), &here("i686", None)), "3");
    }

    #[test]
    fn an_image_may_name_its_platform_in_the_kernels_words() {
        let entries = [
            entry('8', Some("linux/aarch64")),
            entry('a', Some("Linux/x86_64")),
        ];
        for (wanted, found) in [("arm64", "8"), ("amd64", "a")] {
            assert_eq!(ends(&index(&entries), &here(wanted, None)), found);
        }
    }

    #[test]
    fn entries_without_a_platform_come_last() {
        let mut entries = usual();
        entries.insert(0, entry('f', None));
        assert_eq!(ends(&index(&entries), &here("x86_64", None)), "af");
    }

    #[test]
    fn an_index_with_an_entry_that_names_no_platform_has_no_list_of_them() {
        let known = [
            entry('1', Some("linux/arm64")),
            entry('2', Some("unknown/unknown")),
        ];
        assert_eq!(platforms(&index(&known)).len(), 1);
        let unknown = [entry('1', Some("linux/arm64")), entry('2', None)];
        assert!(platforms(&index(&unknown)).is_empty());
    }

    #[test]
    fn dockers_manifests_are_read() {
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": "application/vnd.docker.distribution.manifest.v2+json",
            "config": { "mediaType": "application/vnd.docker.container.image.v1+json", "size": 7, "digest": digest('c') },
            "layers": [{ "mediaType": "application/vnd.docker.image.rootfs.diff.tar.gzip", "size": 9, "digest": digest('1') }],
        });
        let Manifest::Image(manifest) = Manifest::parse(manifest.to_string().as_bytes()).unwrap() else {
            panic!("a manifest is read as an index");
        };
        assert_eq!(manifest.config().digest().to_string(), digest('c'));
        assert_eq!(manifest.layers()[0].size(), 9);
        let old = Manifest::parse(br#"{"schemaVersion":1,"name":"a","fsLayers":[],"history":[]}"#);
        assert!(old.unwrap_err().to_string().contains("schema 1"));
        for wrong in ["[]", "{}", r#"{"manifests":[{"digest":"../x"}]}"#] {
            assert!(Manifest::parse(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }

    #[test]
    fn an_image_without_files_has_no_layers() {
        let manifest = json!({
            "schemaVersion": 2,
            "config": { "mediaType": MediaType::ImageConfig, "size": 7, "digest": digest('c') },
            "layers": null,
        });
        let Manifest::Image(manifest) = Manifest::parse(manifest.to_string().as_bytes()).unwrap() else {
            panic!("a manifest is read as an index");
        };
        assert!(manifest.layers().is_empty());
    }

    #[test]
    fn an_image_has_the_same_digest_in_all_releases() {
        let layer = types::Descriptor {
            media_type: MediaType::ImageLayer.to_string(),
            digest: "sha256:b".to_owned(),
            size: 2,
            ..types::Descriptor::default()
        };
        let golden = r#"{"config":{"digest":"sha256:a","mediaType":"application/vnd.oci.image.config.v1+json","size":1},"layers":[{"digest":"sha256:b","mediaType":"application/vnd.oci.image.layer.v1.tar","size":2}],"mediaType":"application/vnd.oci.image.manifest.v1+json","schemaVersion":2}"#;
        assert_eq!(compose("sha256:a", 1, &[layer]), golden);
    }

    #[test]
    fn dockers_layers_are_called_as_every_containerd_knows_them() {
        for (kind, known) in [
            ("diff.tar.zstd", "tar+zstd"),
            ("foreign.diff.tar.zstd", "tar+zstd"),
            ("diff.tar.gzip", "tar+gzip"),
            ("diff.tar", "tar"),
        ] {
            let known = format!("application/vnd.oci.image.layer.v1.{known}");
            for media_type in [&format!("application/vnd.docker.image.rootfs.{kind}"), &known] {
                assert_eq!(layer_type(&media_type.as_str().into()), known);
            }
        }
    }
}
