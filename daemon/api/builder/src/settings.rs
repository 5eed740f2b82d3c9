//! BuildKit's own file of settings: the room for its cache, the name server for the steps of builds, and the board's registries. Beside it
//! go the certificate authorities that the board trusts, and its proxy.

use images::Config;
use model::{DEFAULT_REGISTRY, NAME_SERVER, split_registry};
use std::collections::BTreeMap;

/// The folder of the files, and their paths there.
pub const FOLDER: &str = "/etc";
const FILE: &str = "buildkit/buildkitd.toml";
/// Debian and BuildKit's image have them at the same place. Registries, and git, are checked by them.
pub const AUTHORITIES: &str = "ssl/certs/ca-certificates.crt";
/// The owner's authorities for all registries, if the board has no bundle to add them to. Go reads every file of that folder.
const OWN_AUTHORITIES: &str = "ssl/certs/bramble.pem";
/// Variables for the proxy, which [`with_proxy`] reads. In the container's environment, `docker inspect` would show their password.
const PROXY: &str = "buildkit/proxy.env";

/// BuildKit by itself fills a disk until a fifth is free. A card has images and volumes, too, and they go on growing when nobody builds.
const CACHE: &str = "[worker.oci]\nmaxUsedSpace = \"25%\"\nminFreeSpace = \"20%\"\nreservedSpace = \"5%\"\n";

/// The files in an archive, for the container's folder. Without `authorities` BuildKit keeps those of its image.
///
/// # Errors
/// Never in fact: it is written to memory.
pub fn archive(registries: &Config, authorities: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    let mut folder = header(tar::EntryType::Directory, 0o755, 0);
    archive.append_data(&mut folder, "buildkit/", std::io::empty())?;
    let mut add = |path: &str, mode: u32, content: &[u8]| {
        let mut file = header(tar::EntryType::Regular, mode, content.len());
        archive.append_data(&mut file, path, content)
    };
    add(FILE, 0o644, file(registries).as_bytes())?;
    add(PROXY, 0o600, proxy(registries).as_bytes())?;
    let mut bundle = authorities.to_vec();
    for (number, authority) in registries.authorities.iter().enumerate() {
        match authority.registry {
            Some(_) => add(&authority_file(number), 0o644, &authority.pem)?,
            None => bundle.extend([&b"\n"[..], &authority.pem].concat()),
        }
    }
    if !bundle.is_empty() {
        let path = if authorities.is_empty() {
            OWN_AUTHORITIES
        } else {
            AUTHORITIES
        };
        add(path, 0o644, &bundle)?;
    }
    archive.into_inner()
}

fn authority_file(number: usize) -> String {
    format!("buildkit/authority-{number}.pem")
}

/// The proxy's variables as a shell script; empty without a proxy.
fn proxy(registries: &Config) -> String {
    let variables = registries.proxy_variables().into_iter();
    let lines =
        variables.map(|(name, value)| format!("export {name}='{}'\n", value.reveal().replace('\'', "'\\''")));
    lines.collect()
}

/// The words before an image's entrypoint that start it with the proxy's variables.
pub fn with_proxy() -> [String; 4] {
    let script = format!("[ ! -e {FOLDER}/{PROXY} ] || . {FOLDER}/{PROXY}; exec \"$@\"");
    ["/bin/sh", "-c", &script, "sh"].map(str::to_owned)
}

/// The header of root's folder or file.
fn header(kind: tar::EntryType, mode: u32, size: usize) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size as u64);
    header.set_mtime(0);
    header.set_uid(0);
    header.set_gid(0);
    header
}

fn file(registries: &Config) -> String {
    // Steps share the network of BuildKit's container. But BuildKit assumes that they don't, and replaces local name servers by public
    // ones unless some are set here.
    let mut lines = format!("{CACHE}[dns]\nnameservers = [\"{NAME_SERVER}\"]\n");
    // A table may stand in the file only once.
    let mut tables: BTreeMap<&str, String> = BTreeMap::new();
    let is_host = |host: &&str| !host.contains('/') && is_place(host);
    // BuildKit knows hosts only, no networks: see `is_insecure_unlisted`. With both keys it tries TLS first.
    for host in registries.insecure.iter().map(String::as_str).filter(is_host) {
        tables.insert(host, "http = true\ninsecure = true\n".to_owned());
    }
    if let Some(mirror) = &registries.mirror {
        let (scheme, place) = mirror.split_once("://").unwrap_or(("https", mirror));
        let place = place.trim_end_matches('/');
        if is_place(place) {
            let mirrors = format!("mirrors = [\"{place}\"]\n");
            tables.entry(DEFAULT_REGISTRY).or_default().push_str(&mirrors);
            if scheme == "http" {
                let host = place.split('/').next().unwrap_or_default();
                tables.entry(host).or_insert_with(|| "http = true\n".to_owned());
            }
        }
    }
    let mut own: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (number, authority) in registries.authorities.iter().enumerate() {
        if let Some(host) = authority.registry.as_deref().filter(is_host) {
            let path = format!("\"{FOLDER}/{}\"", authority_file(number));
            own.entry(host).or_default().push(path);
        }
    }
    for (host, files) in own {
        let line = format!("ca = [{}]\n", files.join(", "));
        tables.entry(host).or_default().push_str(&line);
    }
    for (host, keys) in tables {
        lines.push_str(&format!("[registry.\"{host}\"]\n{keys}"));
    }
    lines
}

/// True of an image whose registry is insecure for boards, while BuildKit's file does not say so: a network is allowed, or all ports of
/// a host.
pub async fn is_insecure_unlisted(registries: &Config, image: &str) -> bool {
    let (registry, _) = split_registry(image);
    !registries.insecure.iter().any(|known| known == registry) && registries.is_insecure(registry).await
}

/// True of what needs no quoting.
fn is_place(text: &str) -> bool {
    let fits = |letter: char| letter.is_ascii_alphanumeric() || ".:-_/[]".contains(letter);
    !text.is_empty() && text.chars().all(fits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn buildkit_has_the_boards_registries_and_the_clusters_names() {
        let registries = Config {
            mirror: Some("http://10.0.0.2:5000/".to_owned()),
            insecure: ["10.0.0.0/24", "r.lan:5000", "\"x"].map(str::to_owned).into(),
            authorities: vec![authority(None), authority(Some("own.lan"))],
            ..Config::default()
        };
        let always = format!("{CACHE}[dns]\nnameservers = [\"127.0.0.11\"]\n");
        assert_eq!(file(&Config::default()), always);
        assert_eq!(
            file(&registries).strip_prefix(&always).unwrap(),
            "[registry.\"10.0.0.2:5000\"]\nhttp = true\n[registry.\"docker.io\"]\nmirrors = [\"10.0.0.2:5000\"]\n\
             [registry.\"own.lan\"]\nca = [\"/etc/buildkit/authority-1.pem\"]\n\
             [registry.\"r.lan:5000\"]\nhttp = true\ninsecure = true\n"
        );
        assert!(is_insecure_unlisted(&registries, "10.0.0.7:5000/a:1").await);
        for image in ["10.0.1.7:5000/a", "r.lan:5000/a", "me/a", "a"] {
            assert!(!is_insecure_unlisted(&registries, image).await, "{image}");
        }
    }

    fn authority(registry: Option<&str>) -> images::Authority {
        images::Authority {
            registry: registry.map(str::to_owned),
            pem: b"OWN".to_vec(),
        }
    }

    #[test]
    fn buildkit_gets_the_cards_authorities_and_its_proxy() {
        let registries = Config {
            insecure: vec!["nas:5000".to_owned()],
            authorities: vec![authority(None)],
            proxy: images::Proxy::new("http://ann:it's@proxy.lan:3128", None),
            ..Config::default()
        };
        let archive = archive(&registries, b"SYSTEM").unwrap();
        assert!(String::from_utf8_lossy(&archive).contains("SYSTEM\nOWN"));
        let script = format!("{}echo $HTTPS_PROXY $NO_PROXY", proxy(&registries));
        let said = std::process::Command::new("sh").args(["-c", &script]).output();
        let said = String::from_utf8(said.unwrap().stdout).unwrap();
        assert!(
            said.starts_with("http://ann:it's@proxy.lan:3128/ 10.0.0.0/8,"),
            "{said}"
        );
        assert!(said.ends_with(",nas:5000\n"), "{said}");
    }

    #[test]
    fn files_have_an_owner_without_whom_they_are_not_unpacked() {
        let archive = archive(&Config::default(), b"PEM").unwrap();
        let mut archive = tar::Archive::new(archive.as_slice());
        let mut paths = Vec::new();
        for entry in archive.entries().unwrap() {
            let entry = entry.unwrap();
            let header = entry.header();
            assert_eq!((header.uid().unwrap(), header.gid().unwrap()), (0, 0));
            paths.push(entry.path().unwrap().display().to_string());
        }
        assert_eq!(paths, ["buildkit/", FILE, PROXY, AUTHORITIES]);
    }

    #[test]
    fn buildkit_keeps_its_authorities_if_the_board_has_none() {
        let archive = archive(&Config::default(), b"").unwrap();
        let mut archive = tar::Archive::new(archive.as_slice());
        assert_eq!(archive.entries().unwrap().count(), 3);
    }
}
