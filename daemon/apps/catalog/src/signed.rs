//! Verifies Bramble's own catalog, which `image/catalog` signs with the key of the releases.

use crate::{RELEASE, archive};
use management::catalog::Edition;
use ring::signature::{self, UnparsedPublicKey, VerificationAlgorithm};
use std::io::{self, Read as _};
use std::path::Path;

/// As for system updates, the first of these files that has content counts.
const KEYRINGS: [&str; 2] = ["boot/firmware/update.pem", "etc/bramble/update.pem"];
const MAX_EDITION: u64 = 4096;

/// The edition of a catalog that is signed, and older than neither the previous one nor the built-in one.
pub(crate) fn verify(
    board_root: &Path,
    catalog: &[u8],
    signature: &[u8],
    previous: Option<&Edition>,
) -> io::Result<Edition> {
    let mut keyrings = KEYRINGS
        .iter()
        .filter_map(|path| std::fs::read(board_root.join(path)).ok());
    let keyring = keyrings.find(|pem| !pem.is_empty()).ok_or_else(|| {
        io::Error::other("the leader has no certificate to verify the catalog: copy a release's update.pem to /etc/bramble")
    })?;
    let certificates = outgoing::certificates(&keyring);
    if !certificates
        .iter()
        .any(|certificate| is_signed_by(certificate, catalog, signature))
    {
        return Err(io::Error::other(
            "the catalog is not signed by the key of the leader's update.pem",
        ));
    }
    let mut text = String::new();
    archive::read(catalog, &mut |path, content| match path {
        "edition.json" => content.take(MAX_EDITION).read_to_string(&mut text).map(drop),
        _ => Ok(()),
    })?;
    let edition: Edition =
        serde_json::from_str(&text).map_err(|_| io::Error::other("the catalog has no valid edition.json"))?;
    if previous.is_some_and(|previous| edition.serial < previous.serial) {
        return Err(io::Error::other(
            "the server's catalog is older than the cluster's copy",
        ));
    }
    if edition.is_before(RELEASE) {
        return Err(io::Error::other(
            "the server's catalog is older than the built-in one",
        ));
    }
    Ok(edition)
}

fn is_signed_by(certificate: &[u8], message: &[u8], signed: &[u8]) -> bool {
    let algorithms: [&'static dyn VerificationAlgorithm; 3] = [
        &signature::ECDSA_P256_SHA256_ASN1,
        &signature::ECDSA_P384_SHA256_ASN1,
        &signature::RSA_PKCS1_2048_8192_SHA256,
    ];
    x509_parser::parse_x509_certificate(certificate).is_ok_and(|(_, certificate)| {
        let key: &[u8] = &certificate.public_key().subject_public_key.data;
        algorithms.into_iter().any(|algorithm| {
            UnparsedPublicKey::new(algorithm, key)
                .verify(message, signed)
                .is_ok()
        })
    })
}
