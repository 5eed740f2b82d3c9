//! TLS for the three stores: the client's configuration from the files that the URL names, and advice on TLS errors.

use crate::{Error, Identity, Tls};
use outgoing::Trust;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{CertificateError, ClientConfig};
use std::path::Path;

/// The limit for a PEM file. Debian's bundle of all authorities has 220 kB.
const MAX_FILE: u64 = 1 << 20;

/// Reads the files anew, so that a renewed certificate is used from the next connection on. Without `tls`, no server is trusted.
pub(crate) async fn config(tls: Option<&Tls>, alpn: Option<&'static [u8]>) -> Result<ClientConfig, Error> {
    let tls = tls.cloned();
    let loading = tokio::task::spawn_blocking(move || load(tls.as_ref()));
    let mut config = loading.await.map_err(Error::new)??;
    config.alpn_protocols.extend(alpn.map(<[u8]>::to_vec));
    Ok(config)
}

fn load(tls: Option<&Tls>) -> Result<ClientConfig, Error> {
    let trust = match tls.map(|tls| &tls.ca_file) {
        None => Trust::Only(Vec::new()),
        Some(Some(file)) => Trust::Only(certificates("kv.cacertfile", file)?),
        Some(None) => Trust::SYSTEM,
    };
    let builder = outgoing::tls(trust).map_err(Error::new)?;
    let Some(Identity { cert_file, key_file }) = tls.and_then(|tls| tls.identity.as_ref()) else {
        return Ok(builder.with_no_client_auth());
    };
    let chain = certificates("kv.certfile", cert_file)?;
    // The parser's error may quote a line of the key.
    let key = PrivateKeyDer::from_pem_slice(&read("kv.keyfile", key_file)?).map_err(|_| {
        unusable(
            "kv.keyfile",
            key_file,
            "it has no unencrypted private key in PEM format",
        )
    })?;
    builder.with_client_auth_cert(chain, key).map_err(|error| {
        let why = format!("it doesn't work with {}: {error}", cert_file.display());
        unusable("kv.keyfile", key_file, why)
    })
}

fn certificates(option: &str, file: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let text = read(option, file)?;
    let all: Option<Vec<_>> = CertificateDer::pem_slice_iter(&text).map(Result::ok).collect();
    all.filter(|all| !all.is_empty())
        .ok_or_else(|| unusable(option, file, "it has no certificate in PEM format"))
}

fn read(option: &str, file: &Path) -> Result<Vec<u8>, Error> {
    let metadata = std::fs::metadata(file).map_err(|error| unusable(option, file, error))?;
    if !metadata.is_file() || metadata.len() > MAX_FILE {
        return Err(unusable(
            option,
            file,
            "it must be a regular file of at most 1 MiB",
        ));
    }
    std::fs::read(file).map_err(|error| unusable(option, file, error))
}

fn unusable(option: &str, file: &Path, why: impl std::fmt::Display) -> Error {
    Error(format!("can't use {option} {}: {why}", file.display()))
}

/// What a TLS error means for the owner. The text has no time of day, so that a condition stays the same between retries.
pub(crate) fn explain(error: &rustls::Error) -> String {
    use CertificateError as Why;
    match error {
        rustls::Error::InvalidCertificate(Why::UnknownIssuer | Why::BadSignature) => {
            "the server's certificate is not signed by a trusted authority; check kv.cacertfile".into()
        }
        rustls::Error::InvalidCertificate(Why::ExpiredContext { .. } | Why::NotValidYetContext { .. }) => {
            "the server's certificate has expired or is not valid yet; check its dates and this board's clock"
                .into()
        }
        rustls::Error::InvalidCertificate(why) => format!("the server's certificate is not valid: {why}"),
        rustls::Error::AlertReceived(alert) => {
            format!("the server refused TLS with the alert {alert:?}; check kv.certfile and kv.keyfile")
        }
        rustls::Error::InvalidMessage(_) => "the server doesn't speak TLS on this port".into(),
        other => format!("TLS failed: {other}"),
    }
}

/// Advice for a server that accepts a connection and then hangs up or answers in another protocol.
pub(crate) fn mismatch_advice(has_tls: bool) -> &'static str {
    match has_tls {
        true => {
            "check the port, and that the server speaks TLS and accepts the client certificate (kv.certfile)"
        }
        false => "check the port, and set kv.cacertfile if the server expects TLS",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The error of loading these files, of which `a.pem`, `a.key` and `b.key` are valid.
    fn problem(ca: &str, certificate: &str, key: &str) -> Option<String> {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        for name in ["a", "b"] {
            let made = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
            std::fs::write(at(&format!("{name}.pem")), made.cert.pem()).unwrap();
            std::fs::write(at(&format!("{name}.key")), made.signing_key.serialize_pem()).unwrap();
        }
        std::fs::write(at("torn.key"), "-----BEGIN PRIVATE KEY s3cret\n").unwrap();
        let tls = Tls {
            ca_file: Some(at(ca)),
            identity: Some(Identity {
                cert_file: at(certificate),
                key_file: at(key),
            }),
        };
        load(Some(&tls)).err().map(|error| error.0)
    }

    #[test]
    fn an_unusable_file_is_named_with_its_option() {
        assert_eq!(problem("b.pem", "a.pem", "a.key"), None);
        for ([ca, certificate, key], option, why) in [
            (
                ["gone.pem", "a.pem", "a.key"],
                "kv.cacertfile",
                "gone.pem: No such file",
            ),
            ([".", "a.pem", "a.key"], "kv.cacertfile", "regular file"),
            (["a.key", "a.pem", "a.key"], "kv.cacertfile", "no certificate"),
            (["b.pem", "a.key", "a.key"], "kv.certfile", "no certificate"),
            (
                ["b.pem", "a.pem", "torn.key"],
                "kv.keyfile",
                "no unencrypted private key",
            ),
            (["b.pem", "a.pem", "b.key"], "kv.keyfile", "doesn't work with"),
        ] {
            let problem = problem(ca, certificate, key).unwrap();
            assert!(problem.contains(option) && problem.contains(why), "{problem}");
            assert!(!problem.contains("s3cret"), "{problem}");
        }
    }
}
