mod outside;

use super::*;
use crate::testing::{fake, ok};
use std::sync::Mutex;

fn unauthorized(challenge: &str) -> String {
    format!(
        "HTTP/1.1 401 No\r\nconnection: close\r\ncontent-length: 0\r\nwww-authenticate: {challenge}\r\n\r\n"
    )
}

fn credentials(basic: Option<(&str, &str)>, identity: Option<&str>) -> Option<Credentials> {
    Some(Credentials {
        basic: basic.map(|(name, password)| (name.to_owned(), password.to_owned())),
        identity: identity.map(str::to_owned),
        registry: None,
    })
}

fn password(name: &str, password: &str) -> Option<Credentials> {
    credentials(Some((name, password)), None)
}

async fn pulled(host: &str, credentials: Option<Credentials>) -> Result<String, Error> {
    let registry = Registry::new(Config::default()).with(credentials);
    let reference = Reference::parse(&format!("{host}/a:1")).unwrap();
    let answered = registry.manifest(&reference, "1").await?;
    Ok(String::from_utf8(answered.body).unwrap())
}

#[tokio::test]
async fn a_name_and_a_password_are_shown_where_they_are_asked_for() {
    let host = fake(
        |request, _| match request.contains("authorization: Basic YTpi\r\n") {
            true => ok("{}"),
            false => unauthorized("Basic realm=\"x\""),
        },
    )
    .await;
    assert_eq!(pulled(&host, password("a", "b")).await.as_deref(), Ok("{}"));
    for wrong in [None, password("a", "c")] {
        let refused = pulled(&host, wrong).await.unwrap_err();
        assert!(
            refused.to_string().starts_with("pull access denied for"),
            "{refused}"
        );
    }
    let registry = Registry::new(Config::default());
    assert_eq!(registry.with(password("a", "b")).log_in(&host).await, Ok(()));
    assert!(matches!(registry.log_in(&host).await, Err(Error::Fatal(_))));
}

#[tokio::test]
async fn a_login_to_a_server_that_is_no_registry_does_not_blame_the_password() {
    let host = fake(|_, _| ok("").replace("200 OK", "404 Not Found")).await;
    let registry = Registry::new(Config::default()).with(password("a", "b"));
    let text = format!("login attempt to http://{host}/v2/ failed with status: 404 Not Found");
    assert_eq!(registry.log_in(&host).await, Err(Error::NotFound(text)));
}

/// A registry whose token server gives `T` to a name and a password, or to an identity.
async fn with_tokens() -> String {
    fake(|request, own| {
        let line = request.lines().next().unwrap_or_default();
        if line.starts_with("GET /token?") && line.contains("scope=repository%3Aa%3Apull") {
            return match request.contains("authorization: Basic YTpi\r\n") {
                true => ok(r#"{"token":"T"}"#),
                false => unauthorized("Basic realm=\"x\""),
            };
        }
        if line.starts_with("POST /token ") {
            let right = request.contains("grant_type=refresh_token&refresh_token=I&");
            return if right {
                ok(r#"{"access_token":"T"}"#)
            } else {
                unauthorized("")
            };
        }
        match request.contains("authorization: Bearer T\r\n") {
            true => ok("{}"),
            false => unauthorized(&format!(
                "Bearer realm=\"http://{own}/token\",service=\"s\",scope=\"repository:a:pull\""
            )),
        }
    })
    .await
}

#[tokio::test]
async fn a_token_is_had_for_a_password_or_an_identity() {
    let host = with_tokens().await;
    assert_eq!(pulled(&host, password("a", "b")).await.as_deref(), Ok("{}"));
    assert_eq!(
        pulled(&host, credentials(None, Some("I"))).await.as_deref(),
        Ok("{}")
    );
    for wrong in [None, password("a", "x"), credentials(None, Some("J"))] {
        assert!(matches!(
            pulled(&host, wrong).await,
            Err(Error::Because(model::errdefs::Reason::PullDenied, _))
        ));
    }
}

#[tokio::test]
async fn a_mirror_is_shown_nothing() {
    let mirror = fake(|request, _| match request.contains("authorization") {
        true => ok("seen"),
        false => ok("{}"),
    })
    .await;
    let config = Config {
        mirror: Some(format!("http://{mirror}")),
        ..Config::default()
    };
    let mut shown = password("a", "b").unwrap();
    shown.registry = Some("R".to_owned());
    let registry = Registry::new(config).with(Some(shown));
    let answered = registry
        .manifest(&Reference::parse("a:1").unwrap(), "1")
        .await
        .unwrap();
    assert_eq!(answered.body, b"{}");
}

#[tokio::test]
async fn a_blob_is_gone_on_with() {
    let host = fake(|request, _| match request.contains("range: bytes=3-\r\n") {
        true => ok("def").replace("200 OK", "206 Partial Content"),
        false => ok("abcdef"),
    })
    .await;
    let registry = Registry::new(Config::default());
    let reference = Reference::parse(&format!("{host}/a")).unwrap();
    let rest = registry.blob(&reference, "sha256:x", 3).await.unwrap();
    assert_eq!(rest.status(), StatusCode::PARTIAL_CONTENT);
    assert_eq!(rest.text().await.unwrap(), "def");
    let whole = registry.small_blob(&reference, "sha256:x").await.unwrap();
    assert_eq!(whole, b"abcdef");
}

/// Docker Hub's kind: the way in that will do is in a header of its own, and not the first.
#[tokio::test]
async fn any_of_several_ways_in_will_do() {
    let host = fake(
        |request, _| match request.contains("authorization: Basic YTpi\r\n") {
            true => ok("{}"),
            false => {
                unauthorized("Negotiate\r\nwww-authenticate: Bearer realm=\"nowhere\", Basic realm=\"x\"")
            }
        },
    )
    .await;
    let right = password("a", "b");
    assert_eq!(pulled(&host, right).await.as_deref(), Ok("{}"));
}

#[tokio::test]
async fn a_registry_sends_on_to_another_one_that_wants_a_token_as_well() {
    let other = fake(|request, own| {
        let line = request.lines().next().unwrap_or_default();
        if line.starts_with("GET /token") {
            // Nobody's password is for this one.
            return ok(if request.contains("authorization") {
                "{}"
            } else {
                r#"{"token":"U"}"#
            });
        }
        match request.contains("authorization: Bearer U\r\n") {
            true => ok("{}"),
            false => unauthorized(&format!("Bearer realm=\"http://{own}/token\"")),
        }
    })
    .await;
    let first = fake(move |request, _| match request.contains("authorization: Basic YTpi\r\n") {
        true => format!(
            "HTTP/1.1 307 There\r\nconnection: close\r\ncontent-length: 0\r\nlocation: http://{other}/v2/b/manifests/1\r\n\r\n"
        ),
        false => unauthorized("Basic realm=\"x\""),
    })
    .await;
    let right = password("a", "b");
    assert_eq!(pulled(&first, right).await.as_deref(), Ok("{}"));
}

#[tokio::test]
async fn a_tag_is_resolved_without_a_pull() {
    let digest = format!("sha256:{}", "a".repeat(64));
    let (asked, named) = (Arc::new(Mutex::new(Vec::new())), digest.clone());
    let seen = asked.clone();
    let host = fake(move |request, _| {
        let line = request.lines().next().unwrap_or_default().to_owned();
        let knows = line.contains("/a/");
        seen.lock()
            .unwrap()
            .push(line.split(' ').next().unwrap_or_default().to_owned());
        match (line.starts_with("HEAD"), knows) {
            (true, true) => {
                format!("HTTP/1.1 200 OK\r\nconnection: close\r\ndocker-content-digest: {named}\r\n\r\n")
            }
            (true, false) => "HTTP/1.1 405 No\r\nconnection: close\r\n\r\n".to_owned(),
            (false, _) => ok("{}"),
        }
    })
    .await;
    let registry = Registry::new(Config::default());
    let digest_of = async |name: &str| {
        let reference = Reference::parse(&format!("{host}/{name}")).unwrap();
        registry.head(&reference).await.map(|head| head.digest)
    };
    assert_eq!(digest_of("a").await, Ok(digest));
    assert_eq!(digest_of("b").await, Ok(super::digest_of(b"{}")));
    assert_eq!(*asked.lock().unwrap(), ["HEAD", "HEAD", "GET"]);
}

#[tokio::test]
async fn a_registry_that_asks_for_a_pause_is_not_asked_again_at_once() {
    let asked = Arc::new(Mutex::new(0));
    let count = asked.clone();
    let host = fake(move |_, _| {
        *count.lock().unwrap() += 1;
        let reason = r#"{"errors":[{"code":"TOOMANYREQUESTS","message":"slow down"}]}"#;
        ok(reason).replace("200 OK", "429 No\r\nretry-after: 30")
    })
    .await;
    let registry = Registry::new(Config::default());
    let reference = Reference::parse(&format!("{host}/a")).unwrap();
    let text = "toomanyrequests: slow down (the registry asks to try again in 30 seconds)";
    for _ in 0..3 {
        let error = registry.manifest(&reference, "1").await.unwrap_err();
        assert_eq!(error, Error::Temporary(text.to_owned()));
    }
    assert_eq!(*asked.lock().unwrap(), 1);
}
