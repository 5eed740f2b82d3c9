//! Roles.

use super::mock_backend::{MockBackend, ask_as};
use crate::roles::Client;
use crate::{Place, router};
use axum::body::Body;
use model::AccessRole;
use std::sync::Arc;
use tower::ServiceExt as _;

#[tokio::test]
async fn a_role_is_enforced_and_carried_to_the_leader() {
    let mock_backend = Arc::<MockBackend>::default();
    for (role, method, path, status) in [
        ("view", "GET", "/v1.41/nodes", 200),
        ("view", "POST", "/v1.41/services/create", 403),
        ("", "POST", "/v1.41/services/create", 403),
        ("deploy", "POST", "/v1.41/services/create", 400),
        ("deploy", "GET", "/v1.41/swarm/unlockkey", 403),
        ("deploy", "DELETE", "/v1.41/nodes/n1234", 403),
        ("admin", "GET", "/v1.41/swarm/unlockkey", 200),
    ] {
        let (answered, _, body) = ask_as(role, mock_backend.clone(), method, path, "").await;
        assert_eq!(answered, status, "{role} {method} {path}: {body}");
    }
    *mock_backend.place.lock().unwrap() = Some(Place::Elsewhere);
    for (role, status, forwarded) in [
        ("view", 403, vec![]),
        ("deploy", 207, vec!["POST /services/create for deploy"]),
    ] {
        let answer = ask_as(role, mock_backend.clone(), "POST", "/services/create", "").await;
        assert_eq!(answer.0, status, "{role}");
        assert_eq!(*mock_backend.forwarded.lock().unwrap(), forwarded, "{role}");
    }
}

#[tokio::test]
async fn deployers_have_no_access_to_boards() {
    let spec = r#"{"Name":"x","Mode":{"Replicated":{}},"TaskTemplate":{"ContainerSpec":{"Image":"x",
        "Mounts":[{"Type":"bind","Source":"/run","Target":"/x"}]}}}"#;
    let web = spec.replacen(r#""Name":"x""#, r#""Name":"web""#, 1);
    for (role, path, spec, status) in [
        ("deploy", "/services/create", spec, 403),
        ("deploy", "/services/s1234/update?version=7", web.as_str(), 403),
        ("admin", "/services/create", spec, 201),
    ] {
        assert_eq!(asked_as(role, "POST", path, spec).await, status, "{role} {path}");
    }
}

#[tokio::test]
async fn the_review_of_a_service_has_the_clients_role() {
    let body = r#"{"Replaces":{"ID":"s1234","Version":{"Index":7}},
        "Spec":{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"nginx","CapabilityAdd":["SYS_ADMIN"]}}}}"#;
    for (role, part) in [("deploy", "you have the role deploy"), ("admin", "board-access")] {
        let (status, _, review) = ask_as(
            role,
            Arc::default(),
            "PUT",
            "/bramble/deployments/check-service",
            body,
        )
        .await;
        assert!(status == 200 && review.contains(part), "{role}: {review}");
    }
}

#[tokio::test]
async fn deployers_bring_back_no_access_to_boards() {
    for (role, status) in [("deploy", 403), ("admin", 200)] {
        let path = "/services/s1234/update?version=7&rollback=previous";
        assert_eq!(asked_as(role, "POST", path, "{}").await, status, "{role}");
    }
}

/// Volume `far` is a folder of the other board. Boards check the names that templates yield.
#[tokio::test]
async fn deployers_name_no_reserved_volume() {
    for (source, is_open) in [
        ("data", true),
        ("data-{{.Task.Slot}}", true),
        ("far", false),
        ("{{.Service.Name}}", true),
        ("bramble-buildkit-2", false),
    ] {
        let mount = serde_json::json!({ "Type": "Volume", "Source": source, "Target": "/x" });
        let container = serde_json::json!({ "Image": "x", "Mounts": [mount] });
        for (name, path, done) in [
            ("x", "/services/create", 201),
            ("web", "/services/s1234/update?version=7", 200),
        ] {
            let spec = serde_json::json!({ "Name": name, "TaskTemplate": { "ContainerSpec": container } })
                .to_string();
            let expected = if is_open { done } else { 403 };
            assert_eq!(
                asked_as("deploy", "POST", path, &spec).await,
                expected,
                "{source} {path}"
            );
            assert_eq!(
                asked_as("admin", "POST", path, &spec).await,
                done,
                "{source} {path}"
            );
        }
    }
}

/// Backups have the keys of the cluster's authority.
#[tokio::test]
async fn deployers_have_no_access_to_backups() {
    let service = r#"{"Name":"x","Mode":{"Replicated":{}},"TaskTemplate":{"ContainerSpec":{"Image":"x",
        "Secrets":[{"SecretID":"b1234","SecretName":"other","File":{"Name":"x"}}]}}}"#;
    let web = service.replacen(r#""Name":"x""#, r#""Name":"web""#, 1);
    let secret = r#"{"Name":"bramble-backup","Data":"eA=="}"#;
    for (method, path, body, done) in [
        ("POST", "/services/create", service, 201),
        ("POST", "/services/s1234/update?version=7", web.as_str(), 200),
        // It exists already.
        ("POST", "/secrets/create", secret, 409),
        ("POST", "/secrets/b1234/update?version=1", "{}", 200),
        ("DELETE", "/secrets/b1234", "", 204),
    ] {
        for (role, status) in [("deploy", 403), ("admin", done)] {
            let answered = asked_as(role, method, path, body).await;
            assert_eq!(answered, status, "{role} {method} {path}");
        }
    }
}

/// They could have the name of an image that an administrator runs.
#[tokio::test]
async fn deployers_import_no_images() {
    for (role, status) in [("deploy", 403), ("admin", 200)] {
        let path = "/images/create?fromSrc=-&repo=moby/buildkit";
        assert_eq!(asked_as(role, "POST", path, "").await, status, "{role}");
    }
}

/// Container `d1234` is on another board, which may have an earlier release and would run `ps` for anybody.
#[tokio::test]
async fn only_administrators_give_arguments_to_ps() {
    for (query, is_open) in [
        ("", true),
        ("ps_args=", true),
        ("ps_args=-ef", true),
        ("ps_args=axe", false),
        ("ps_args=-ef+e", false),
        ("ps_args=-ef&ps_args=axe", false),
        ("ps%5Fargs=axe", false),
    ] {
        for role in ["view", "deploy", "admin"] {
            for container in ["abcd1234", "d1234"] {
                let path = format!("/v1.41/containers/{container}/top?{query}");
                let is_refused = asked_as(role, "GET", &path, "").await == 403;
                assert_eq!(is_refused, !is_open && role != "admin", "{role} {path}");
            }
        }
    }
}

#[tokio::test]
async fn only_administrators_see_urls_with_passwords() {
    let filtered = "/secrets?filters=%7B%22label%22%3A%5B%22bramble.backup.repository%22%5D%7D";
    for role in ["view", "deploy", "admin"] {
        for (path, text) in [
            ("/info", "pa55"),
            ("/secrets", "pa55"),
            ("/secrets/b1234", "pa55"),
            (filtered, "b1234"),
        ] {
            let (status, _, shown) = ask_as(role, Arc::default(), "GET", path, "").await;
            assert_eq!(
                (status, shown.contains(text)),
                (200, role == "admin"),
                "{role} {path}"
            );
        }
    }
}

async fn asked_as(role: &str, method: &str, path: &str, body: &str) -> u16 {
    ask_as(role, Arc::default(), method, path, body).await.0
}

/// A board that has just started has not read yet whom the cluster knows.
#[tokio::test]
async fn a_certificate_is_called_revoked_only_by_who_knows() {
    for (certificate, path, status) in [
        ("good", "/v1.41/version", 200),
        ("revoked", "/v1.41/version", 403),
        ("early", "/v1.41/version", 503),
        ("good", "/v1.99/version", 400),
        ("revoked", "/v1.99/version", 403),
        ("early", "/v1.99/version", 503),
    ] {
        let mut request = http::Request::new(Body::empty());
        *request.uri_mut() = http::Uri::from_static(path);
        request.extensions_mut().insert(Client {
            role: AccessRole::View,
            certificate: Some(certificate.to_owned()),
            author: None,
        });
        let answered = router(Arc::<MockBackend>::default())
            .oneshot(request)
            .await
            .unwrap();
        assert_eq!(answered.status().as_u16(), status, "{certificate}");
    }
}
