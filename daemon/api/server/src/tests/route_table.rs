//! Every route with every role, against `route_table.txt`.

use super::mock_backend::store::SECRET;
use super::mock_backend::{MockBackend, ask_as, streamed};
use crate::builds::NoBuilds;
use crate::roles::{Client, HEADER};
use crate::state::ApiState;
use crate::{answer, for_client, router, routes};
use axum::body::Body;
use bytes::Bytes;
use model::AccessRole::{self, Admin, Deploy, View};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tower::ServiceExt as _;

/// The routes of the crate `builder`, which depends on this one.
const OF_BUILDER: [&str; 4] = ["POST /build", "POST /build/prune", "POST /grpc", "POST /session"];

struct Row {
    least: AccessRole,
    route: String,
    method: &'static str,
    target: String,
}

fn rows() -> Vec<Row> {
    let lines = include_str!("route_table.txt").lines();
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let row = |line: &'static str| {
        let words: Vec<&str> = line.split(' ').collect();
        let (method, target) = match words[1..] {
            [method, path] => (method, path.replace(['{', '*', '}'], "")),
            [method, _, target] | [_, _, method, target] => (method, target.to_owned()),
            _ => panic!("not a row: {line}"),
        };
        Row {
            least: AccessRole::parse(words[0]).unwrap(),
            route: words[1..3].join(" "),
            method,
            target,
        }
    };
    lines.map(row).collect()
}

/// True if a request is refused for its role. A client's own header claims the role admin; a manager's says the truth.
async fn is_refused(row: &Row, role: AccessRole, is_forwarded: bool) -> bool {
    let api = router(Arc::<MockBackend>::default());
    let request = http::Request::builder()
        .method(row.method)
        .uri(format!("/v1.45{}", row.target))
        .header(HEADER, if is_forwarded { role } else { Admin }.as_str())
        .body(Bytes::new())
        .unwrap();
    let status = async {
        if is_forwarded {
            return answer(&api, streamed(request)).await.status();
        }
        let client = Client {
            role,
            certificate: None,
            author: None,
        };
        let answered = for_client(api, client).oneshot(request.map(Body::from));
        answered.await.unwrap().status()
    };
    // A request that waits was let in.
    let status = tokio::time::timeout(Duration::from_secs(600), status).await;
    status.is_ok_and(|status| status == 403)
}

#[tokio::test(start_paused = true)]
async fn every_route_has_a_row_and_admits_exactly_its_roles() {
    let state = ApiState::new(Arc::<MockBackend>::default(), Arc::new(NoBuilds));
    let mut all = verdict::routes_of(&routes::routes(state));
    all.extend(OF_BUILDER.map(str::to_owned));
    let rows = rows();
    let listed: BTreeSet<String> = rows.iter().map(|row| row.route.clone()).collect();
    let unmatched: Vec<&String> = all.symmetric_difference(&listed).collect();
    assert!(
        unmatched.is_empty(),
        "routes without a row, or rows without a route: {unmatched:?}"
    );
    for row in &rows {
        for role in [View, Deploy, Admin] {
            for is_forwarded in [false, true] {
                assert_eq!(
                    Box::pin(is_refused(row, role, is_forwarded)).await,
                    role < row.least,
                    "{} {} as {role}, forwarded: {is_forwarded}",
                    row.method,
                    row.target
                );
            }
        }
    }
}

/// Every secret that the store holds is planted in the mock's store, so a new route or a new reader of the store is covered too.
#[tokio::test(start_paused = true)]
async fn only_four_routes_reveal_secrets_and_only_to_administrators() {
    let objects = [
        "/services/web",
        "/secrets/s",
        "/secrets/b1234",
        "/tasks/t1234",
        "/nodes/n1234",
        "/networks/onet",
    ];
    let reads = rows().into_iter().filter(|row| row.method == "GET");
    let targets: Vec<String> = reads
        .map(|row| row.target)
        .chain(objects.map(str::to_owned))
        .collect();
    let mut revealing = Vec::new();
    for role in [View, Deploy, Admin] {
        for target in &targets {
            let answer = ask_as(role.as_str(), Arc::default(), "GET", target, "");
            // Streams without an end, such as events, time out.
            let answer = tokio::time::timeout(Duration::from_secs(5), Box::pin(answer)).await;
            let text = answer.map(|(_, _, text)| text).unwrap_or_default();
            assert!(!text.contains("PRIVATE KEY"), "{role} {target}");
            if text.contains(SECRET) || text.contains("SWMTKN") {
                revealing.push(format!("{role} {target}"));
            }
        }
    }
    revealing.sort();
    let expected = ["/bramble/backup", "/bramble/keys", "/swarm", "/swarm/unlockkey"];
    assert_eq!(revealing, expected.map(|target| format!("admin {target}")));
}
