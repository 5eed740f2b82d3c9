//! The cluster's certificate authority: a root, generated at founding or supplied by a user, that signs node certificates.
//!
//! During a rotation, the old root cross-signs the new one ([`Ca::cross_sign`]). A node that trusts only the old root verifies
//! `certificate → cross-signed new root → old root`; a node that trusts the new root needs no intermediate.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose, PublicKeyData,
    SerialNumber, SubjectPublicKeyInfo,
};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, CertificateSigningRequestDer};
use x509_parser::prelude::{FromDer as _, X509CertificationRequest};

use crate::clock::not_before_build;
use crate::names::{self, Role};
use crate::pem::certificate;
use crate::{Digest, Error};
use model::Hidden;

/// A node's certificate is valid for so long unless the cluster says otherwise: 90 days, as in Swarm.
pub const DEFAULT_VALIDITY: Duration = Duration::from_secs(90 * 24 * 3600);
/// The shortest validity that is given: one hour, as in Swarm.
pub const MIN_VALIDITY: Duration = Duration::from_secs(3600);
/// The root's validity and the longest that a node's certificate can have: 20 years.
pub const ROOT_VALIDITY: Duration = Duration::from_secs(20 * 365 * 24 * 3600);
/// What errors call a certificate request.
const REQUEST: &str = "the certificate request";

/// The subject of a certificate. It is set by the CA; the names in the request are ignored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    /// The node's id.
    pub node_id: String,
    /// The role that it may act in.
    pub role: Role,
    /// The cluster's id.
    pub cluster_id: String,
}

/// A root certificate with its key.
#[derive(Clone)]
pub struct Ca {
    cert_pem: String,
    cert: CertificateDer<'static>,
    cluster_id: String,
    issuer: Arc<Issuer<'static, KeyPair>>,
}

impl std::fmt::Debug for Ca {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Ca")
            .field("cluster_id", &self.cluster_id)
            .finish_non_exhaustive()
    }
}

impl Ca {
    /// Makes a new root for a cluster: ECDSA P-256, CN `swarm-ca`, O the cluster's id, 20 years.
    ///
    /// # Errors
    /// [`Error::Random`] and [`Error::Unusable`] if no key or certificate can be made.
    pub fn found(cluster_id: &str, now: Timestamp) -> Result<Self, Error> {
        Self::named(cluster_id, "swarm-ca", now)
    }

    /// The same under another common name: for another purpose.
    ///
    /// # Errors
    /// As [`Ca::found`].
    pub fn named(cluster_id: &str, common_name: &str, now: Timestamp) -> Result<Self, Error> {
        let unusable = |why| Error::unusable("the new root", why);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(unusable)?;
        let mut params = params(now, ROOT_VALIDITY)?;
        params.distinguished_name.push(DnType::CommonName, common_name);
        params
            .distinguished_name
            .push(DnType::OrganizationName, cluster_id);
        // The new root is an intermediate of the old one until all nodes trust it.
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let cert = params.self_signed(&key).map_err(unusable)?;
        Self::from_pem(cluster_id, &cert.pem(), &Hidden::new(key.serialize_pem()))
    }

    /// Loads an existing root for this cluster.
    ///
    /// # Errors
    /// [`Error::Unusable`] if either is damaged, or the key is not the certificate's.
    pub fn from_pem(cluster_id: &str, cert_pem: &str, key_pem: &Hidden<String>) -> Result<Self, Error> {
        const WHAT: &str = "the cluster's root";
        let unusable = |why: rcgen::Error| Error::unusable(WHAT, why);
        let cert = certificate(WHAT, cert_pem)?;
        let key = KeyPair::from_pem(key_pem.reveal()).map_err(unusable)?;
        let (_, parsed) =
            x509_parser::parse_x509_certificate(&cert).map_err(|why| Error::unusable(WHAT, why))?;
        if parsed.public_key().raw != key.subject_public_key_info() {
            return Err(Error::unusable(WHAT, "the key does not match the certificate"));
        }
        let issuer = Arc::new(Issuer::from_ca_cert_der(&cert, key).map_err(unusable)?);
        Ok(Self {
            cert_pem: cert_pem.to_owned(),
            cert,
            cluster_id: cluster_id.to_owned(),
            issuer,
        })
    }

    /// The root certificate in PEM.
    #[must_use]
    pub fn cert_pem(&self) -> &str {
        &self.cert_pem
    }

    /// The root's key in PEM (PKCS #8). Its holder can impersonate any node.
    #[must_use]
    pub fn key_pem(&self) -> Hidden<String> {
        Hidden::new(self.issuer.key().serialize_pem())
    }

    /// The id of the cluster whose root this is.
    #[must_use]
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Signs certificates.
    pub(crate) fn issuer(&self) -> &Issuer<'static, KeyPair> {
        &self.issuer
    }

    /// The digest by which join tokens name this root.
    #[must_use]
    pub fn digest(&self) -> Digest {
        Digest::of(&self.cert)
    }

    /// The `new` root's certificate signed by this one, in PEM.
    ///
    /// # Errors
    /// [`Error::Unusable`] if it can't be made.
    pub fn cross_sign(&self, new: &Self, now: Timestamp) -> Result<String, Error> {
        let unusable = |why: rcgen::Error| Error::unusable("the new root", why);
        let (_, theirs) = x509_parser::parse_x509_certificate(&new.cert)
            .map_err(|why| Error::unusable("the new root", why))?;
        // It must outlive everything that the new root signs meanwhile, which may be valid as long as a root.
        let mut params = params(now, 2 * ROOT_VALIDITY)?;
        params.distinguished_name = names::subject_of(&theirs)?;
        if let Some(id) = names::key_id_of(&theirs) {
            params.key_identifier_method = KeyIdMethod::PreSpecified(id);
        }
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        params.use_authority_key_identifier_extension = true;
        let signed = params.signed_by(new.issuer.key(), &self.issuer);
        Ok(signed.map_err(unusable)?.pem())
    }

    /// Signs a node's certificate and returns it in PEM. Only the public key is taken from the request, after
    /// checking that it signed the request. `validity` counts from `now` (or the build's time, if that is later)
    /// and is kept between [`MIN_VALIDITY`] and [`ROOT_VALIDITY`].
    ///
    /// # Errors
    /// [`Error::Unusable`] if the request is invalid, or its key is not ECDSA P-256.
    pub fn sign(
        &self,
        csr_pem: &str,
        subject: &Subject,
        validity: Duration,
        now: Timestamp,
    ) -> Result<String, Error> {
        let unusable = |why: rcgen::Error| Error::unusable(REQUEST, why);
        let key = requested_key(csr_pem)?;
        let mut params = params(now, validity.clamp(MIN_VALIDITY, ROOT_VALIDITY))?;
        let role = subject.role.as_str();
        let alternatives = CertificateParams::new(vec![subject.node_id.clone(), role.to_owned()]);
        params.subject_alt_names = alternatives.map_err(unusable)?.subject_alt_names;
        params
            .distinguished_name
            .push(DnType::CommonName, subject.node_id.as_str());
        params
            .distinguished_name
            .push(DnType::OrganizationalUnitName, role);
        params
            .distinguished_name
            .push(DnType::OrganizationName, subject.cluster_id.as_str());
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        params.use_authority_key_identifier_extension = true;
        Ok(params.signed_by(&key, &self.issuer).map_err(unusable)?.pem())
    }
}

/// The P-256 key of a certificate request that is signed with that key.
fn requested_key(csr_pem: &str) -> Result<SubjectPublicKeyInfo, Error> {
    let der = CertificateSigningRequestDer::from_pem_slice(csr_pem.as_bytes())
        .map_err(|why| Error::unusable(REQUEST, why))?;
    // rcgen verifies the signature. Its `public_key` is of no use: it infers the curve from the signature's hash.
    CertificateSigningRequestParams::from_der(&der).map_err(|why| Error::unusable(REQUEST, why))?;
    let (_, request) =
        X509CertificationRequest::from_der(&der).map_err(|why| Error::unusable(REQUEST, why))?;
    SubjectPublicKeyInfo::from_der(request.certification_request_info.subject_pki.raw)
        .ok()
        .filter(|key| key.algorithm() == &rcgen::PKCS_ECDSA_P256_SHA256)
        .ok_or_else(|| Error::unusable(REQUEST, "its key is not ECDSA P-256"))
}

/// Certificate parameters with only the validity set: from 1970 until `validity` after now.
pub(crate) fn params(now: Timestamp, validity: Duration) -> Result<CertificateParams, Error> {
    let now = not_before_build(now);
    let issued = Duration::from_secs(u64::try_from(now.as_second()).unwrap_or(0));
    let mut params = CertificateParams::default();
    params.not_before = rcgen::date_time_ymd(1970, 1, 1);
    params.not_after = params.not_before + issued + validity;
    params.serial_number = Some(SerialNumber::from(names::serial(now)?));
    params.distinguished_name = DistinguishedName::new();
    Ok(params)
}

/// Subject and public key of a root certificate, DER in base 64, as `docker node inspect` shows them.
///
/// # Errors
/// [`Error::Unusable`] if it is not a certificate.
pub fn issuer_of(ca_pem: &str) -> Result<(String, String), Error> {
    issuer_of_der(&certificate("the root", ca_pem)?)
}

pub(crate) fn issuer_of_der(cert: &CertificateDer<'_>) -> Result<(String, String), Error> {
    use base64::Engine as _;
    let (_, parsed) =
        x509_parser::parse_x509_certificate(cert).map_err(|why| Error::unusable("the root", why))?;
    let text = |der: &[u8]| base64::engine::general_purpose::STANDARD.encode(der);
    Ok((
        text(parsed.tbs_certificate.subject.as_raw()),
        text(parsed.tbs_certificate.subject_pki.raw),
    ))
}

#[cfg(test)]
#[path = "ca_tests.rs"]
mod tests;
