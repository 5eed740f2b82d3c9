//! The household's page on a board whose cluster does not answer.

use super::*;
use crate::access::tests::settings;
use axum::body::{Body, to_bytes};
use serde_json::json;
use tower::ServiceExt as _;

const HOME: [(&str, &str); 1] = [("host", "home.local")];

fn routing(chosen: &[&str]) -> watch::Sender<Arc<Routing>> {
    let names = ["git.local", "git.internal", "git.example.org"];
    let routes = names.map(|name| json!({ "name": name, "service": "g", "port": 80 }));
    let routing = json!({
        "routes": routes,
        "https": { "certificates": [{ "names": names, "chain": "", "key": "" }] },
        "apps": [
            { "name": "gitea", "route": "git.local", "services": ["g"], "availability": "board-off" },
            { "name": "lights", "page": "http://:8123/", "address": "192.168.1.12" },
            { "name": "diary", "route": "diary.local", "origin": "casa/diary" },
        ],
        "household": chosen,
    });
    watch::Sender::new(Arc::new(serde_json::from_value(routing).unwrap()))
}

async fn ask(chosen: &[&str], path: &str, headers: &[(&str, &str)]) -> (u16, String) {
    let sources = HouseholdSources {
        routing: routing(chosen).subscribe(),
        faces: watch::channel(Faces::new()).1,
        admin: watch::channel("0.0.0.0:2378".parse().ok()).1,
    };
    let routers = crate::routers(settings(), Router::new(), Some(sources)).unwrap();
    let mut request = axum::http::Request::get(path);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let response = routers
        .port_80
        .oneshot(request.body(Body::empty()).unwrap())
        .await
        .unwrap();
    let status = response.status().as_u16();
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    (status, String::from_utf8_lossy(&body).into_owned())
}

#[tokio::test]
async fn only_chosen_apps_are_shown_at_addresses_that_the_browser_reaches() {
    for (host, links) in [
        (
            "home.local",
            [
                "http://192.168.1.12:8123/",
                "http://git.local/",
                "http://home.local:2378/",
            ],
        ),
        (
            "home.internal",
            [
                "http://home.internal:8123/",
                "https://git.example.org/",
                "http://home.internal:2378/",
            ],
        ),
    ] {
        let (status, page) = ask(&["lights", "removed", "gitea"], "/", &[("host", host)]).await;
        let found = page.split("href=\"").filter_map(|rest| rest.split('"').next());
        assert_eq!(status, 200);
        assert_eq!(Vec::from_iter(found.filter(|url| url.starts_with("http"))), links);
        assert!(page.contains("Its board is off") && !page.contains("diary") && !page.contains("removed"));
    }
    assert_eq!(ask(&["gitea"], "/household/icons/diary", &HOME).await.0, 404);
}

#[tokio::test]
async fn strangers_get_the_answer_of_a_cluster_without_chosen_apps() {
    for path in ["/", PATH, MANIFEST, "/household/icons/gitea"] {
        let unused = ask(&[], path, &HOME).await;
        assert_eq!(unused, (307, String::new()));
        for headers in [
            &[("host", "home.example.org")][..],
            &[("host", "home.local.example.org")],
            &[("host", "203.0.113.9")],
            &[HOME[0], ("x-forwarded-for", "192.168.1.7")],
        ] {
            assert_eq!(
                ask(&["gitea"], path, headers).await,
                unused,
                "{path}: {headers:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn titles_come_from_the_catalog() {
    let entry = async || axum::Json(json!({ "Listing": { "Title": "Dear Diary" } }));
    let engine_api = Router::new().route("/bramble/stores/casa/apps/diary", get(entry));
    let (sender, faces) = watch::channel(Faces::new());
    let last_routing = routing(&[]).subscribe();
    Box::pin(follow_faces(engine_api, last_routing, sender)).await;
    let titles = Vec::from_iter(faces.borrow().values().map(|face| face.title.clone()));
    assert_eq!(titles, ["Dear Diary", "Gitea", "lights"]);
}
