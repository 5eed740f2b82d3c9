//! A root CA supplied by a user.

use jiff::Timestamp;
use model::Hidden;

use crate::clock::not_before_build;
use crate::names::{self, Role};
use crate::pem::certificate;
use crate::{Ca, DEFAULT_VALIDITY, Error, Identity};

impl Ca {
    /// Loads a root supplied by a user, and checks that a test certificate signed by it verifies.
    ///
    /// # Errors
    /// [`Error::Unusable`] with what is wrong with it.
    pub fn given(
        cluster_id: &str,
        cert_pem: &str,
        key_pem: &Hidden<String>,
        now: Timestamp,
    ) -> Result<Self, Error> {
        const WHAT: &str = "the signing CA";
        const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
        const END: &str = "-----END CERTIFICATE-----";
        if !key_pem.reveal().contains("-----BEGIN PRIVATE KEY-----") {
            return Err(Error::unusable(
                WHAT,
                "its key must be unencrypted PKCS #8 in PEM format (openssl pkcs8 -topk8 -nocrypt)",
            ));
        }
        let section = cert_pem
            .split_once(BEGIN)
            .and_then(|(_, rest)| rest.split_once(END));
        let Some((content, _)) = section.filter(|_| cert_pem.matches(BEGIN).count() == 1) else {
            return Err(Error::unusable(
                WHAT,
                "expected exactly one certificate in PEM format",
            ));
        };
        // Strip everything else: the file may also contain the key, and all nodes receive this text.
        let cert_pem = format!("{BEGIN}{content}{END}\n");
        let cert = certificate(WHAT, &cert_pem)?;
        let (_, parsed) =
            x509_parser::parse_x509_certificate(&cert).map_err(|why| Error::unusable(WHAT, why))?;
        names::subject_of(&parsed)?;
        let now_seconds = not_before_build(now).as_second();
        if !parsed.is_ca() {
            return Err(Error::unusable(WHAT, "its certificate is not a CA certificate"));
        }
        if parsed.validity().not_after.timestamp() < now_seconds {
            return Err(Error::unusable(WHAT, "its certificate has expired"));
        }
        let ca = Self::from_pem(cluster_id, &cert_pem, key_pem)?;
        Identity::issue(&ca, "trial", Role::Manager, DEFAULT_VALIDITY, now)?;
        Ok(ca)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_get_the_certificate_alone_from_a_file_that_has_the_key_too() {
        let now = Timestamp::UNIX_EPOCH;
        let root = Ca::found("elsewhere", now).unwrap();
        let file = format!("My root\n{}{}", root.cert_pem(), root.key_pem().reveal());
        let ca = Ca::given("c", &file, &root.key_pem(), now).unwrap();
        assert_eq!(ca.cert_pem(), root.cert_pem());

        let state = tempfile::tempdir().unwrap();
        let identity = Identity::issue(&ca, "n", Role::Worker, DEFAULT_VALIDITY, now).unwrap();
        identity.save(state.path(), None).unwrap();
        let loaded = Identity::load(state.path(), None).unwrap().unwrap();
        assert_eq!(loaded.ca_pem(), root.cert_pem());
    }
}
