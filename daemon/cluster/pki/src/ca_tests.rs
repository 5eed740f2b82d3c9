use base64::Engine as _;

use super::*;
use crate::{build_time, new_key};

// rcgen pairs each curve with one hash, so these two are from `openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:CURVE -HASH -subj /`.
const P384_WITH_SHA256: &str = "-----BEGIN CERTIFICATE REQUEST-----
MIH3MH8CAQAwADB2MBAGByqGSM49AgEGBSuBBAAiA2IABCUNUt2spJbFAl4xoNCg
0h7IqFpTH93v8RolJXXKKqzBAuvSEzwXYI+2gzZbBg2nPMvwuypc8FNO0UdjeceL
SYL+tbRiR2h3YrAkxcVTTMyctxR3Ob7LBjuC55rTTDPJM6AAMAoGCCqGSM49BAMC
A2gAMGUCMCUu9CWvwEJfjwHcDvk+tXYmK4SaUMzdsav+MD1g5laORmWCkkLrSY4K
wR2EFe0z7AIxAMFYBBYs1x3qpzf22n98wcriQnUpgsOQ/rb5KuME9MpSZWidLweQ
lJe9Y2Z/dmwQKw==
-----END CERTIFICATE REQUEST-----
";
const P256_WITH_SHA384: &str = "-----BEGIN CERTIFICATE REQUEST-----
MIG5MGICAQAwADBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABHi0/S0VzcVQHCCJ
i1+7thc5GSJYhAZHClZxDgvW4bOZ6VgEUBqz5icbWE5OYFVnZnpTr2uW6so0gTpo
FbQ1Q++gADAKBggqhkjOPQQDAwNHADBEAiBNamfwDYWXtAN3yRcFvtTGBljsM4XP
hrD1utOyCYu/OQIgU8hJIkRPUnZuo2efSd03sH/H7cM4QgXS3K7v+sLbqVQ=
-----END CERTIFICATE REQUEST-----
";

fn sign(request: &str) -> Result<String, Error> {
    let subject = Subject {
        node_id: "n".into(),
        role: Role::Worker,
        cluster_id: "c".into(),
    };
    Ca::found("c", build_time())?.sign(request, &subject, DEFAULT_VALIDITY, build_time())
}

fn der(request: &str) -> CertificateSigningRequestDer<'static> {
    CertificateSigningRequestDer::from_pem_slice(request.as_bytes()).unwrap()
}

#[test]
fn a_certificate_has_the_p256_key_of_its_request_whatever_the_hash() {
    for request in [new_key().unwrap().1.as_str(), P256_WITH_SHA384] {
        let signed = certificate("it", &sign(request).unwrap()).unwrap();
        let (_, signed) = x509_parser::parse_x509_certificate(&signed).unwrap();
        let request = der(request);
        let (_, request) = X509CertificationRequest::from_der(&request).unwrap();
        assert_eq!(
            signed.public_key().raw,
            request.certification_request_info.subject_pki.raw
        );
    }
}

#[test]
fn other_keys_are_refused_whatever_the_hash() {
    let [p384, ed25519] = [&rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519].map(|algorithm| {
        let key = KeyPair::generate_for(algorithm).unwrap();
        let request = CertificateParams::default().serialize_request(&key);
        request.unwrap().pem().unwrap()
    });
    for request in [p384.as_str(), ed25519.as_str(), P384_WITH_SHA256] {
        let error = sign(request).unwrap_err().to_string();
        assert!(error.ends_with("its key is not ECDSA P-256"), "{error}");
    }
}

#[test]
fn a_request_with_a_wrong_signature_is_refused() {
    let mut request = der(&new_key().unwrap().1).to_vec();
    *request.last_mut().unwrap() ^= 1;
    let request = base64::engine::general_purpose::STANDARD.encode(request);
    let request =
        format!("-----BEGIN CERTIFICATE REQUEST-----\n{request}\n-----END CERTIFICATE REQUEST-----\n");
    let error = sign(&request).unwrap_err().to_string();
    assert!(error.contains("signature"), "{error}");
}

/// rcgen's default curve differs between its versions.
#[test]
fn a_new_key_is_p256_and_signs_its_request_with_sha256() {
    let (key, request) = new_key().unwrap();
    let key = KeyPair::from_pem(key.reveal()).unwrap();
    let request = CertificateSigningRequestParams::from_pem(&request).unwrap();
    assert_eq!(key.algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
    assert_eq!(request.public_key.algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
}
