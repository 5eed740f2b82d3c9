//! The certificates that the proxy presents, by name.

use model::route::{ServedCertificate, covers};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use std::sync::Arc;

/// Certificates with their names, in order of preference.
#[derive(Debug, Default)]
pub struct Certificates(Vec<(Vec<String>, Arc<CertifiedKey>)>);

impl Certificates {
    /// Parses certificates, and skips the invalid ones. Returns what is wrong with those.
    pub fn parse(all: &[ServedCertificate]) -> (Arc<Self>, Vec<String>) {
        let (mut parsed, mut problems) = (Vec::new(), Vec::new());
        for certificate in all {
            match certified_key(certificate) {
                Ok(key) => parsed.push((certificate.names.clone(), Arc::new(key))),
                Err(error) => problems.push(format!("{}: {error}", certificate.names.join(", "))),
            }
        }
        (Arc::new(Self(parsed)), problems)
    }

    /// The first certificate that is valid for a name in lower case.
    pub fn of(&self, name: &str) -> Option<&Arc<CertifiedKey>> {
        let mut all = self.0.iter();
        let (_, key) = all.find(|(names, _)| names.iter().any(|pattern| covers(pattern, name)))?;
        Some(key)
    }
}

#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange; see rustls in Cargo.toml"
)]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

fn certified_key(certificate: &ServedCertificate) -> Result<CertifiedKey, Box<dyn std::error::Error>> {
    let chain = CertificateDer::pem_slice_iter(certificate.chain.as_bytes()).collect::<Result<_, _>>()?;
    let key = PrivateKeyDer::from_pem_slice(certificate.key.reveal().as_bytes())?;
    Ok(CertifiedKey::from_der(chain, key, &provider())?)
}
