//! TLS and HTTP to servers outside the cluster: registries, backup servers, ACME, alerts and discovery's stores.
//!
//! All of them trust a certificate by the same rules, resolve names by the same resolver, and share the system's authorities, which are loaded
//! once. This crate must not know what is sent.

mod verify;

use rustls::client::WantsClientCert;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, ConfigBuilder};
use std::sync::{Arc, OnceLock};
use verify::{AnyCertificate, Authorities};

/// The certificates that are accepted of a server. A listed certificate may be an authority's, or the server's own.
pub enum Trust {
    /// Those of the system's authorities, and of the listed ones.
    SystemAnd(Vec<CertificateDer<'static>>),
    /// Only those of the listed ones.
    Only(Vec<CertificateDer<'static>>),
    /// All.
    Any,
}

impl Trust {
    /// The system's authorities alone.
    pub const SYSTEM: Self = Self::SystemAnd(Vec::new());
}

/// The certificates in a PEM file, up to its first error.
pub fn certificates(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem)
        .map_while(Result::ok)
        .collect()
}

/// A client's TLS settings, without its identity. Blocks: the first use of the system's authorities takes a slow board seconds.
///
/// # Errors
/// If rustls lacks the usual versions of TLS.
pub fn tls(trust: Trust) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, rustls::Error> {
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange; see rustls in Cargo.toml"
    )]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let algorithms = provider.signature_verification_algorithms;
    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        Trust::SystemAnd(listed) => Arc::new(Authorities::new(listed, system(&provider), algorithms)),
        Trust::Only(listed) => Arc::new(Authorities::new(listed, None, algorithms)),
        Trust::Any => Arc::new(AnyCertificate(algorithms)),
    };
    let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    Ok(builder.dangerous().with_custom_certificate_verifier(verifier))
}

fn system(provider: &Arc<CryptoProvider>) -> Option<Arc<dyn ServerCertVerifier>> {
    static LOADED: OnceLock<Arc<dyn ServerCertVerifier>> = OnceLock::new();
    if LOADED.get().is_none() {
        match rustls_platform_verifier::Verifier::new(provider.clone()) {
            Ok(verifier) => drop(LOADED.set(Arc::new(verifier))),
            Err(error) => {
                tracing::warn!(%error, "the system has no certificate authorities: install ca-certificates")
            }
        }
    }
    LOADED.get().cloned()
}

/// An HTTP client with these TLS settings. It follows no redirects, which would take a token to another host.
pub fn http_with(mut tls: ClientConfig) -> reqwest::ClientBuilder {
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    reqwest::Client::builder()
        .tls_backend_preconfigured(tls)
        .dns_resolver(resolver::Lookup)
        .redirect(reqwest::redirect::Policy::none())
        .user_agent(concat!("bramble/", env!("CARGO_PKG_VERSION")))
}

/// The same without an identity. Blocks as [`tls`] does.
///
/// # Errors
/// Those of [`tls`].
pub fn http(trust: Trust) -> Result<reqwest::ClientBuilder, rustls::Error> {
    Ok(http_with(tls(trust)?.with_no_client_auth()))
}

/// The innermost error, which has the reason and no URL, for the owner of a command with `--root`.
pub fn cause(mut error: &dyn std::error::Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    let text = error.to_string();
    let says = |words: &[&str]| words.iter().any(|word| text.contains(word));
    if says(&["UnknownIssuer", "BadSignature", "CaUsedAsEndEntity"]) {
        "its certificate is not signed by a trusted authority; a private server needs --root".to_owned()
    } else if says(&["InvalidContentType"]) {
        "it does not speak TLS on this port; check the URL's scheme and port".to_owned()
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::pki_types::UnixTime;

    #[test]
    fn a_server_that_signed_itself_is_trusted_by_its_own_file_and_name() {
        let [own, other] = [(); 2].map(|()| {
            let mut params = rcgen::CertificateParams::new(["nas.lan".to_owned()]).unwrap();
            params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
            let made = params.self_signed(&rcgen::KeyPair::generate().unwrap());
            made.unwrap().der().clone()
        });
        let config = tls(Trust::Any).unwrap().with_no_client_auth();
        let algorithms = config.crypto_provider().signature_verification_algorithms;
        let verifier = Authorities::new(vec![own.clone()], None, algorithms);
        let verify = |shown, name: &'static str| {
            verifier.verify_server_cert(shown, &[], &name.try_into().unwrap(), &[], UnixTime::now())
        };
        assert!(verify(&own, "nas.lan").is_ok());
        assert!(verify(&own, "other.lan").is_err());
        assert!(cause(&verify(&other, "nas.lan").unwrap_err()).contains("--root"));
    }
}
