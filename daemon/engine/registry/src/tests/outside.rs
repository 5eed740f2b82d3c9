//! Registries as they are outside: with TLS and tokens, far away, busy, behind a reverse proxy, and reached through a proxy.

use super::{credentials, unauthorized};
use crate::digest::digest_of;
use crate::testing::{MockRegistry, fake, ok};
use crate::{Authority, Config, Proxy, Reference, Registry};
use bytes::Bytes;
use exec::Error;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;

/// A name that only the test's proxy knows.
const NAME: &str = "registry.example";
/// `ann:sesame`
const PROXY_LOGIN: &str = "Basic YW5uOnNlc2FtZQ==";

/// A server's TLS for [`NAME`], and the certificate that vouches for it: its authority's, or its own as `openssl req -x509` makes it.
fn certified(is_self_signed: bool) -> (TlsAcceptor, Vec<u8>) {
    let mut root = CertificateParams::new([NAME.to_owned()]).unwrap();
    root.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    root.distinguished_name.push(DnType::CommonName, "own authority");
    let root_key = KeyPair::generate().unwrap();
    let root_certificate = root.self_signed(&root_key).unwrap();
    let pem = root_certificate.pem().into_bytes();
    let (certificate, key) = match is_self_signed {
        true => (root_certificate, root_key),
        false => {
            let (key, issuer) = (KeyPair::generate().unwrap(), Issuer::new(root, root_key));
            let leaf = CertificateParams::new([NAME.to_owned()]).unwrap();
            (leaf.signed_by(&key, &issuer).unwrap(), key)
        }
    };
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange; see rustls in Cargo.toml"
    )]
    let tls = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], key)
        .unwrap();
    (Arc::new(tls).into(), pem)
}

/// A reverse proxy that only terminates TLS, after a delay for each connection. Returns its host and port.
async fn with_tls(tls: TlsAcceptor, backend: String, delay: Duration) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (tls, backend) = (tls.clone(), backend.clone());
            tokio::spawn(async move {
                sleep(delay).await;
                let mut client = tls.accept(client).await?;
                copy_bidirectional(&mut client, &mut TcpStream::connect(backend).await?).await
            });
        }
    });
    host
}

/// An HTTP proxy that wants [`PROXY_LOGIN`], and leads each tunnel to `server`. Returns its host and port.
async fn tunnels_to(server: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let server = server.clone();
            tokio::spawn(async move {
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    head.push(client.read_u8().await?.into());
                }
                if !head.starts_with("CONNECT ") || !head.contains(PROXY_LOGIN) {
                    return client.write_all(b"HTTP/1.1 407 Who\r\n\r\n").await;
                }
                client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
                let mut server = TcpStream::connect(server).await?;
                copy_bidirectional(&mut client, &mut server).await.map(drop)
            });
        }
    });
    host
}

fn behind_proxy(url: &str, authorities: Vec<Authority>) -> Registry {
    Registry::new(Config {
        authorities,
        proxy: Proxy::new(url, None),
        ..Config::default()
    })
}

fn image(host: &str) -> Reference {
    Reference::parse(&format!("{host}/a:1")).unwrap()
}

/// A registry with a relative realm and redirects, whose answers have neither a length nor a digest. Returns the number of its tokens too.
async fn with_tokens_and_redirects() -> (String, Arc<AtomicUsize>) {
    let tokens = Arc::new(AtomicUsize::new(0));
    let given = tokens.clone();
    let host = fake(move |request, _| {
        let chunked = "HTTP/1.1 200 OK\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n";
        if request.starts_with("GET /token?") {
            given.fetch_add(1, Relaxed);
            ok(r#"{"token":"T"}"#)
        } else if !request.contains("authorization: Bearer T\r\n") {
            unauthorized("Bearer realm=\"/token\",service=\"s\"")
        } else if request.contains(" /v2/a/") {
            ok("").replace("200 OK", "307 There\r\nlocation: ../../moved/manifests/1")
        } else if request.starts_with("HEAD") {
            chunked.to_owned()
        } else {
            format!("{chunked}2\r\n{{}}\r\n0\r\n\r\n")
        }
    });
    (host.await, tokens)
}

#[tokio::test]
async fn a_distant_registry_is_waited_for_and_gives_one_token() {
    let (backend, tokens) = with_tokens_and_redirects().await;
    // Each of its eight connections takes so long: together longer than a task waits.
    let host = with_tls(certified(true).0, backend, Duration::from_millis(500)).await;
    let registry = Registry::new(Config::default()).with(credentials(Some(("a", "b")), None));
    let head = registry.head_patiently(&image(&host)).await.unwrap();
    assert_eq!((head.digest, head.size), (digest_of(b"{}"), 2));
    assert_eq!(registry.manifest(&image(&host), "1").await.unwrap().body, b"{}");
    assert_eq!(tokens.load(Relaxed), 1);
}

#[tokio::test]
async fn a_busy_registry_is_asked_again_unless_it_wants_a_long_pause() {
    let script = Arc::new(Mutex::new(Vec::new()));
    let next = script.clone();
    let host = fake(move |_, _| ok("{}").replace("200 OK", next.lock().unwrap().pop().unwrap_or("200 OK")));
    let image = image(&host.await);
    let registry = Registry::new(Config::default());
    for (statuses, error) in [
        (vec!["429 No", "503 No\r\nretry-after: 1"], None),
        (vec!["429 No"; 4], Some("toomanyrequests")),
        (vec!["500 No"; 2], Some("500 Internal Server Error")),
        // Earlier refusals don't keep the registry from being asked.
        (Vec::new(), None),
        (vec!["429 No\r\nretry-after: 60"; 2], Some("in 60 seconds")),
        // The pause does.
        (Vec::new(), Some("in 60 seconds")),
    ] {
        *script.lock().unwrap() = statuses;
        let asked = registry.with(None).with_retries().head_patiently(&image).await;
        match (asked, error) {
            (Ok(_), None) => {}
            (Err(Error::Temporary(text)), Some(part)) if text.contains(part) => {}
            other => panic!("{other:?}"),
        }
        assert!(script.lock().unwrap().is_empty(), "{error:?}");
    }
}

#[tokio::test]
async fn a_certificate_counts_if_the_owner_trusts_it_for_this_registry() {
    for is_self_signed in [false, true] {
        let (tls, pem) = certified(is_self_signed);
        let server = with_tls(tls, with_tokens_and_redirects().await.0, Duration::ZERO).await;
        let proxy = format!("http://ann:sesame@{}", tunnels_to(server).await);
        for (registry, asked, is_trusted) in [
            (None, NAME, true),
            (Some(NAME), NAME, true),
            (Some("other.example"), NAME, false),
            (None, "other.example", false),
        ] {
            let authority = Authority {
                registry: registry.map(str::to_owned),
                pem: pem.clone(),
            };
            let error = behind_proxy(&proxy, vec![authority]).log_in(asked).await.err();
            assert_eq!(error.is_none(), is_trusted, "{registry:?} {asked}: {error:?}");
            let has_advice = |error: Error| error.to_string().contains("registries.pem");
            assert!(error.is_none_or(has_advice), "{registry:?} {asked}");
        }
    }
}

#[tokio::test]
async fn a_proxys_refusal_names_the_proxy_and_not_its_password() {
    let proxy = tunnels_to(String::new()).await;
    let registry = behind_proxy(&format!("http://ann:wrong@{proxy}"), Vec::new());
    let error = registry.head(&image(NAME)).await.unwrap_err().to_string();
    assert!(
        error.contains("authorization required") && error.contains(&proxy),
        "{error}"
    );
    assert!(!error.contains("wrong"), "{error}");
}

/// The mock names its own address, in plain HTTP, as the location of uploads.
#[tokio::test]
async fn a_push_passes_a_reverse_proxy_that_the_registry_does_not_know_of() {
    let mock = MockRegistry::start(None).await;
    let host = with_tls(certified(true).0, mock.host.clone(), Duration::ZERO).await;
    let (registry, to) = (Registry::new(Config::default()), image(&host));
    let data = || futures::stream::iter([Ok(Bytes::from_static(b"x"))]);
    assert_eq!(registry.upload(&to, data()).await, Ok((digest_of(b"x"), 1)));
    mock.answer_next("PATCH blobs", &[413]);
    let refused = registry.upload(&to, data()).await.unwrap_err();
    assert!(
        !refused.is_temporary() && refused.to_string().contains("reverse proxy"),
        "{refused}"
    );
}

#[tokio::test]
async fn a_web_page_is_not_taken_for_a_manifest() {
    let host = fake(|_, _| ok("\n<!doctype html><title>Sign in</title>")).await;
    let asked = Registry::new(Config::default()).head(&image(&host)).await;
    assert!(
        matches!(&asked, Err(Error::Temporary(text)) if text.contains("web page")),
        "{asked:?}"
    );
}
