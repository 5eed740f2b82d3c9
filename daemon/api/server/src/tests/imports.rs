//! The volumes of an unfinished import.

use super::mock_backend::{MockBackend, ask_as};
use management::UnfinishedImport;
use serde_json::json;
use std::sync::Arc;

fn record() -> String {
    let import = UnfinishedImport {
        app: "blog".to_owned(),
        volumes: ["posts".to_owned()].into(),
        ..UnfinishedImport::default()
    };
    json!(import.to_config()).to_string()
}

fn service(name: &str) -> String {
    let mounts = json!([{ "Type": "volume", "Source": "posts", "Target": "/data" }]);
    json!({ "Name": name, "TaskTemplate": { "ContainerSpec": { "Image": "x", "Mounts": mounts } } })
        .to_string()
}

#[tokio::test]
async fn no_service_mounts_a_half_copied_volume() {
    let backend = Arc::<MockBackend>::default();
    let (status, ..) = ask_as("admin", backend.clone(), "POST", "/configs/create", &record()).await;
    assert_eq!(status, 201);

    for (path, name) in [
        ("/services/create", "blog"),
        ("/services/s1234/update?version=7", "web"),
    ] {
        let (status, _, body) = ask_as("admin", backend.clone(), "POST", path, &service(name)).await;
        assert!(
            status == 409 && body.contains("unfinished import"),
            "{path}: {body}"
        );
    }

    ask_as("admin", backend.clone(), "DELETE", "/configs/blog.import", "").await;
    let (status, _, body) = ask_as("admin", backend, "POST", "/services/create", &service("blog")).await;
    assert_eq!(status, 201, "{body}");
}

#[tokio::test]
async fn no_import_overwrites_a_volume_that_is_in_use() {
    let backend = Arc::<MockBackend>::default();
    let (status, ..) = ask_as(
        "admin",
        backend.clone(),
        "POST",
        "/services/create",
        &service("blog"),
    )
    .await;
    assert_eq!(status, 201);

    let (status, _, body) = ask_as("admin", backend, "POST", "/configs/create", &record()).await;
    assert!(status == 409 && body.contains("in use by blog"), "{body}");
}
