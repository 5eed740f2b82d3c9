use super::*;
use crate::digest::digest_of;
use crate::testing::{MockRegistry, fake};
use crate::{Config, Credentials};
use futures::stream;
use std::sync::{Arc, Mutex};

fn registry(login: Option<(&str, &str)>) -> Registry {
    let credentials = login.map(|(name, password)| Credentials {
        basic: Some((name.to_owned(), password.to_owned())),
        identity: None,
        registry: None,
    });
    Registry::new(Config::default()).with(credentials)
}

fn data(pieces: &[&'static str]) -> impl Stream<Item = Result<Bytes, Error>> + Send + Unpin + use<> {
    let pieces: Vec<_> = pieces
        .iter()
        .map(|piece| Ok(Bytes::from_static(piece.as_bytes())))
        .collect();
    stream::iter(pieces)
}

fn name(mock: &MockRegistry, repository: &str) -> Reference {
    Reference::parse(&format!("{}/{repository}:1", mock.host)).unwrap()
}

#[tokio::test]
async fn a_blob_is_sent_in_one_stream_and_mounted_elsewhere() {
    let login = Some(("a", "b"));
    let (mock, registry) = (MockRegistry::start(login).await, registry(login));
    let (first, second) = (name(&mock, "first"), name(&mock, "some/other"));
    let digest = digest_of(b"some data");
    assert_eq!(registry.blob_size(&first, &digest).await, Ok(None));
    let sent = registry.upload(&first, data(&["some ", "data"])).await;
    assert_eq!(sent, Ok((digest.clone(), 9)));
    assert_eq!(mock.blob("first", &digest).unwrap(), "some data");
    assert_eq!(registry.blob_size(&first, &digest).await, Ok(Some(9)));
    assert_eq!(mock.asked(), ["PATCH blobs", "POST blobs", "PUT blobs"]);

    assert!(registry.mount(&second, &digest, "first").await);
    assert_eq!(mock.asked(), ["POST blobs"]);
    assert_eq!(registry.blob_size(&second, &digest).await, Ok(Some(9)));
    // The upload that has begun instead is given up.
    assert!(!registry.mount(&second, &digest_of(b"none"), "first").await);
    assert_eq!(mock.asked(), ["DELETE blobs", "POST blobs"]);
}

#[tokio::test]
async fn a_blob_whose_data_breaks_off_is_not_there() {
    let (mock, registry) = (MockRegistry::start(None).await, registry(None));
    let broken = Error::Fatal("the card can't be read".to_owned());
    let data = data(&["some "]).chain(stream::iter([Err(broken.clone())]));
    let sent = registry.upload(&name(&mock, "a"), data).await;
    assert_eq!(sent, Err(broken));
    let asked = mock.asked();
    // The registry does not keep the part that it has got.
    assert!(asked.contains(&"DELETE blobs".to_owned()), "{asked:?}");
    assert!(!asked.contains(&"PUT blobs".to_owned()), "{asked:?}");
}

/// A token may expire between the begin of an upload and its data.
#[tokio::test]
async fn an_upload_whose_authorization_expires_may_be_tried_again() {
    let (mock, registry) = (MockRegistry::start(None).await, registry(None));
    mock.answer_next("PATCH blobs", &[401]);
    let to = name(&mock, "a");
    let refused = registry.upload(&to, data(&["x"])).await.unwrap_err();
    assert!(refused.is_temporary(), "{refused}");
    assert_eq!(registry.upload(&to, data(&["x"])).await, Ok((digest_of(b"x"), 1)));
}

#[tokio::test]
async fn credentials_are_not_shown_to_a_server_that_a_registry_names() {
    let seen = Arc::new(Mutex::new(Vec::new()));
    let log = seen.clone();
    let other = fake(move |request, _| {
        log.lock().unwrap().push(request.to_owned());
        "HTTP/1.1 401 No\r\nconnection: close\r\ncontent-length: 0\r\nwww-authenticate: Basic realm=\"x\"\r\n\r\n".to_owned()
    })
    .await;
    let first = fake(move |_, _| {
        format!(
            "HTTP/1.1 202 Go\r\nconnection: close\r\ncontent-length: 0\r\nlocation: http://{other}/1\r\n\r\n"
        )
    })
    .await;
    let to = Reference::parse(&format!("{first}/a:1")).unwrap();
    let registry = registry(Some(("a", "b")));
    assert!(!registry.mount(&to, &digest_of(b"x"), "b").await);
    let seen = seen.lock().unwrap().clone();
    assert!(
        !seen.is_empty() && !seen.concat().contains("authorization"),
        "{seen:?}"
    );
}

#[tokio::test]
async fn who_may_not_push_is_told_so_as_by_docker() {
    let mock = MockRegistry::start(Some(("a", "b"))).await;
    let to = name(&mock, "a");
    for login in [None, Some(("a", "wrong"))] {
        let registry = registry(login);
        assert_eq!(registry.blob_size(&to, &digest_of(b"")).await, Ok(None));
        let refused = registry.upload(&to, data(&["x"])).await.unwrap_err();
        assert_eq!(
            refused.to_string(),
            "denied: requested access to the resource is denied"
        );
    }
    assert!(mock.asked().is_empty());
}
