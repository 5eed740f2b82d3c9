//! Certificates of routes: the local authority, its certificates, and keys for ACME orders.
//!
//! People install the local authority on their devices. Its name constraints limit it to [`PRIVATE_DOMAINS`], so its key is of no use against
//! any site on the internet.

use std::time::Duration;

use jiff::Timestamp;
use model::Hidden;
use model::https::{KeyedCertificate, PRIVATE_DOMAINS};
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DistinguishedName, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, KeyPair, KeyUsagePurpose, NameConstraints, PublicKeyData as _,
};
use x509_parser::extensions::{GeneralName, ParsedExtension};

use crate::ca::{Ca, ROOT_VALIDITY, params};
use crate::pem::certificate;
use crate::{Error, secret};

const DAY: u64 = 24 * 3600;
/// With [`BACKDATING`], this stays below the 398 days that the strictest clients accept.
const VALIDITY: Duration = Duration::from_secs(365 * DAY);
/// A leader's clock may be ahead by a month before it counts as wrong.
const BACKDATING: Duration = Duration::from_secs(30 * DAY);
/// The longest chain that is stored, in bytes.
const MAX_CHAIN: usize = 32 << 10;
const WHAT: &str = "the certificate";

fn unusable(why: rcgen::Error) -> Error {
    Error::unusable(WHAT, why)
}

fn new_key() -> Result<KeyPair, Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(unusable)
}

/// A new local authority for the cluster with this name.
///
/// # Errors
/// [`Error::Random`] and [`Error::Unusable`] if no key or certificate can be made.
pub fn authority(cluster: &str, now: Timestamp) -> Result<KeyedCertificate, Error> {
    let key = new_key()?;
    let mut params = params(now, ROOT_VALIDITY)?;
    // Clients confuse authorities that have the same name, and a common name has at most 64 characters.
    let suffix = u32::from_be_bytes(secret::random::<4>()?);
    let name = format!("Bramble {cluster:.40} {suffix:08x}");
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let domains = PRIVATE_DOMAINS.map(|domain| GeneralSubtree::DnsName(domain.to_owned()));
    // A type of name that no constraint mentions is unrestricted.
    let addresses = [CidrSubnet::V4([0; 4], [0; 4]), CidrSubnet::V6([0; 16], [0; 16])];
    params.name_constraints = Some(NameConstraints {
        permitted_subtrees: domains.into(),
        excluded_subtrees: addresses.map(GeneralSubtree::IpAddress).into(),
    });
    let chain = params.self_signed(&key).map_err(unusable)?.pem();
    describe(chain, &key, None, now)
}

/// A certificate of the local authority for one name. Clients refuse it for a name outside of the authority's constraints.
///
/// # Errors
/// [`Error::Unusable`] if the authority is damaged, or the name can't be in a certificate.
pub fn sign(authority: &KeyedCertificate, name: &str, now: Timestamp) -> Result<KeyedCertificate, Error> {
    let ca = Ca::from_pem("", &authority.chain, &authority.key)?;
    let key = new_key()?;
    let mut params = params(now, VALIDITY)?;
    params.not_before = params.not_after - VALIDITY - BACKDATING;
    params.subject_alt_names = named(name)?.subject_alt_names;
    // Not a common name: that has at most 64 characters.
    params
        .distinguished_name
        .push(DnType::OrganizationName, "Bramble route");
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.use_authority_key_identifier_extension = true;
    let chain = params.signed_by(&key, ca.issuer()).map_err(unusable)?.pem();
    describe(chain, &key, None, now)
}

fn named(name: &str) -> Result<CertificateParams, Error> {
    let mut params = CertificateParams::new([name.to_owned()]).map_err(unusable)?;
    params.distinguished_name = DistinguishedName::new();
    Ok(params)
}

/// A new key, and the request to certify it for one name.
pub struct Request {
    name: String,
    key: KeyPair,
    der: Vec<u8>,
}

impl Request {
    /// A request for this name.
    ///
    /// # Errors
    /// [`Error::Unusable`] if the name can't be in a certificate.
    pub fn new(name: &str) -> Result<Self, Error> {
        let key = new_key()?;
        let request = named(name)?.serialize_request(&key).map_err(unusable)?;
        Ok(Self {
            name: name.to_owned(),
            der: request.der().to_vec(),
            key,
        })
    }

    /// The request in DER.
    #[must_use]
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// Joins the key with the chain that an authority has sent.
    ///
    /// # Errors
    /// [`Error::Unusable`] unless the chain begins with a certificate for the requested key and name.
    pub fn complete(&self, chain: String, now: Timestamp) -> Result<KeyedCertificate, Error> {
        describe(chain, &self.key, Some(&self.name), now)
    }
}

fn describe(
    chain: String,
    key: &KeyPair,
    name: Option<&str>,
    now: Timestamp,
) -> Result<KeyedCertificate, Error> {
    if chain.len() > MAX_CHAIN {
        return Err(Error::unusable(WHAT, "its chain is larger than 32 KiB"));
    }
    let der = certificate(WHAT, &chain)?;
    let (_, parsed) = x509_parser::parse_x509_certificate(&der).map_err(|why| Error::unusable(WHAT, why))?;
    if parsed.public_key().raw != key.subject_public_key_info() {
        return Err(Error::unusable(WHAT, "it is for another key"));
    }
    let names = parsed.subject_alternative_name().ok().flatten();
    let has = |name| names.is_some_and(|all| all.value.general_names.contains(&GeneralName::DNSName(name)));
    if !name.is_none_or(has) {
        return Err(Error::unusable(WHAT, "it is for another name"));
    }
    let time = |seconds| Timestamp::from_second(seconds).map_err(|why| Error::unusable(WHAT, why));
    let issuer = parsed.issuer();
    let parts = issuer.iter_organization().chain(issuer.iter_common_name());
    let issuer: Vec<&str> = parts.filter_map(|part| part.as_str().ok()).collect();
    Ok(KeyedCertificate {
        issuer: issuer.join(" ").replace(char::is_control, " "),
        not_before: time(parsed.validity().not_before.timestamp())?,
        not_after: time(parsed.validity().not_after.timestamp())?,
        obtained_at: now,
        directory: None,
        key: Hidden::new(key.serialize_pem()),
        chain,
    })
}

/// The ID of the issuer's key and the serial number, by which an ACME server knows a certificate.
#[must_use]
pub fn issuer_and_serial(pem: &str) -> Option<(Vec<u8>, Vec<u8>)> {
    let der = certificate(WHAT, pem).ok()?;
    let (_, parsed) = x509_parser::parse_x509_certificate(&der).ok()?;
    let issuer = parsed
        .iter_extensions()
        .find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref(),
            _ => None,
        })?;
    Some((issuer.0.to_vec(), parsed.raw_serial().to_vec()))
}

/// The SHA-256 digest of a certificate as devices show it, `AB:CD:…`; none if the text has no certificate.
#[must_use]
pub fn fingerprint(pem: &str) -> Option<String> {
    let digest = ring::digest::digest(&ring::digest::SHA256, &certificate(WHAT, pem).ok()?);
    let bytes: Vec<String> = digest.as_ref().iter().map(|byte| format!("{byte:02X}")).collect();
    Some(bytes.join(":"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier as _;
    use std::sync::Arc;

    #[test]
    fn certificates_of_one_authority_differ_only_in_their_serial() {
        let now = crate::build_time();
        let authority = authority("home", now).unwrap();
        let id = |name| issuer_and_serial(&sign(&authority, name, now).unwrap().chain).unwrap();
        let (one, other) = (id("a.local"), id("b.local"));
        assert!(one.0 == other.0 && one.1 != other.1);
    }

    #[test]
    fn the_authority_vouches_only_for_private_names() {
        let now = crate::build_time();
        let authority = authority("home", now).unwrap();
        assert!(authority.issuer.starts_with("Bramble home "));
        let roots = crate::chain::roots(&certificate(WHAT, &authority.chain).unwrap()).unwrap();
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), crate::tls::provider());
        let verifier = verifier.build().unwrap();
        let is_accepted = |name: &'static str| {
            let signed = sign(&authority, name, now).unwrap();
            assert!(signed.not_after.duration_since(signed.not_before).as_hours() < 398 * 24);
            let (der, time) = (certificate(WHAT, &signed.chain).unwrap(), crate::clock::unix(now));
            let verified = verifier.verify_server_cert(&der, &[], &name.try_into().unwrap(), &[], time);
            verified.is_ok()
        };
        for name in ["photos.local", "a.b.internal", "tv.home.arpa", "nas.lan"] {
            assert!(is_accepted(name), "{name}");
        }
        for name in [
            "bank.example.org",
            "local.example.org",
            "a.milan",
            "x.arpa",
            "10.0.0.1",
            "fd00::1",
        ] {
            assert!(!is_accepted(name), "{name}");
        }
    }

    #[test]
    fn a_chain_for_another_key_or_name_is_refused() {
        let now = crate::build_time();
        let request = Request::new("*.example.org").unwrap();
        let answer = |name: &str, key: &KeyPair| {
            let chain = named(name).unwrap().self_signed(key).unwrap().pem();
            request.complete(chain, now).map_err(|error| error.to_string())
        };
        assert!(answer("*.example.org", &request.key).is_ok());
        assert!(
            answer("example.org", &request.key)
                .unwrap_err()
                .contains("another name")
        );
        let other = answer("*.example.org", &new_key().unwrap());
        assert!(other.unwrap_err().contains("another key"));
        assert!(request.complete("<html>".to_owned(), now).is_err());
    }
}
