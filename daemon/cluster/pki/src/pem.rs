//! Certificates in PEM.

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;

use crate::Error;

/// Reads the first certificate in a text. `what` names it in the error.
pub(crate) fn certificate(what: &'static str, pem: &str) -> Result<CertificateDer<'static>, Error> {
    CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|why| Error::unusable(what, why))
}
