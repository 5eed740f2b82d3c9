//! Containers and images of the board that is asked.

use super::check;
use super::mock_backend::{MockBackend, ask};
use super::mock_runtime::HEAD_READ;
use crate::roles::Client;
use crate::{for_client, router};
use client::ApiClient;
use futures::StreamExt as _;
use httpd::body::whole;
use httpd::connection;
use model::AccessRole;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// A local client's connection to the API.
fn connect() -> tokio::io::DuplexStream {
    let (client, server) = tokio::io::duplex(4096);
    let router = router(std::sync::Arc::new(MockBackend::default()));
    let router = for_client(router, Client::local());
    tokio::spawn(connection(server, router, Default::default()));
    client
}

/// Some clients lose what comes in one piece with the head.
#[tokio::test]
async fn a_command_begins_when_the_answers_head_is_out() {
    let mut client = connect();
    let request = "POST /exec/patient/start HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\
                   Content-Length: 2\r\n\r\n{}";
    client.write_all(request.as_bytes()).await.unwrap();
    let mut head = vec![0; 4096];
    let count = client.read(&mut head).await.unwrap();
    let head = String::from_utf8_lossy(&head[..count]);
    assert!(
        head.starts_with("HTTP/1.1 101 ") && head.ends_with("\r\n\r\n"),
        "{head}"
    );
    HEAD_READ.notify_one();
    let mut output = Vec::new();
    client.read_to_end(&mut output).await.unwrap();
    assert_eq!(output, b"\x01\0\0\0\0\0\0\x03out");
}

/// Docker.DotNet can't read output that comes in chunks.
#[tokio::test]
async fn without_an_upgrade_the_output_is_the_rest_of_the_connection() {
    for path in ["/exec/e1234/start", "/bramble/nodes/board-1/exec/e1234/start"] {
        let mut client = connect();
        let request = format!("POST {path} HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{{}}");
        client.write_all(request.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        client.read_to_end(&mut answer).await.unwrap();
        let output = b"\r\n\r\n\x01\0\0\0\0\0\0\x03out";
        let text = String::from_utf8_lossy(&answer);
        assert!(answer.ends_with(output) && text.contains(" 200 OK"), "{text}");
    }
}

#[tokio::test]
async fn a_client_in_this_process_runs_a_command() {
    let router = router(std::sync::Arc::new(MockBackend::default()));
    let engine = ApiClient::in_process(router, AccessRole::Admin, "a test");
    let created = engine.create_exec("/containers/c1234", json!({ "Cmd": ["x"] }));
    let path = format!("/exec/{}/start", created.await.unwrap());
    let input = futures::stream::pending().boxed();
    let output = engine
        .start_exec(&path, &json!({ "Tty": true }), httpd::hijack::input(input))
        .await;
    assert_eq!(whole(output.unwrap(), 100).await.unwrap(), "out");
}

#[tokio::test]
async fn a_browser_attaches_by_a_websocket() {
    for (streams, message) in [("stderr=1", &b"\x82\x03hi\n"[..]), ("stdout=1", b"")] {
        let mut client = connect();
        // The key and its answer are those of RFC 6455.
        let request = format!(
            "GET /containers/c1234/attach/ws?stream=1&{streams} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n\
             Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
        );
        client.write_all(request.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        client.read_to_end(&mut answer).await.unwrap();
        let end = answer.windows(4).position(|four| four == b"\r\n\r\n").unwrap();
        let (head, messages) = answer.split_at(end + 4);
        let head = String::from_utf8_lossy(head);
        assert!(head.starts_with("HTTP/1.1 101 "), "{head}");
        assert!(head.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{head}");
        // The last one closes it.
        assert_eq!(messages, [message, b"\x88\0"].concat());
    }
}

/// `curl --data fromImage=nginx --data tag=1 …/images/create`
#[tokio::test]
async fn clients_may_send_options_in_a_form() {
    let form = "fromImage=nginx&tag=1";
    let request = http::Request::post("/v1.41/images/create")
        .header("content-type", "application/x-www-form-urlencoded")
        .header("content-length", form.len())
        .body(axum::body::Body::from(form))
        .unwrap();
    let router = router(std::sync::Arc::new(MockBackend::default()));
    let answer = tower::ServiceExt::oneshot(for_client(router, Client::local()), request);
    let said = axum::body::to_bytes(answer.await.unwrap().into_body(), usize::MAX).await;
    let said = String::from_utf8_lossy(&said.unwrap()).into_owned();
    assert!(said.contains("Downloaded newer image for nginx:1"), "{said}");
}

/// Docker-py makes commands with a terminal and starts them without a word of it: it reads frames then.
#[tokio::test]
async fn the_start_of_a_command_decides_on_its_framing() {
    for (body, output) in [("{}", "\u{1}\0\0\0\0\0\0\u{3}out"), ("{\"Tty\":true}", "out")] {
        let (_, text) = ask("POST", "/exec/e1234/start", body).await;
        assert_eq!(text, output);
    }
}

/// `docker logs --details`
#[tokio::test]
async fn a_space_ends_the_attributes_of_a_line() {
    for (query, output) in [
        ("details=1", "\u{2}\0\0\0\0\0\0\u{4} hi\n"),
        (
            "details=1&timestamps=1",
            "\u{2}\0\0\0\0\0\0\u{23}1970-01-01T00:00:00.000000000Z  hi\n",
        ),
    ] {
        let (_, text) = ask("GET", &format!("/containers/c1234/logs?stderr=1&{query}"), "").await;
        assert_eq!(text, output);
    }
}

#[tokio::test]
async fn containers_are_answered_by_the_board_itself() {
    for exchange in [
        "GET /containers/json -> 200 /web.1.t1234",
        r#"GET /containers/c12/json -> 200 "Running":true"#,
        "GET /containers/web.1.t1234/logs?stderr=1 -> 200 hi\n",
        "GET /containers/c1234/logs?stderr=1&tail=-1 -> 200 hi\n",
        "GET /containers/c1234/logs -> 400 at least one stream",
        r#"POST /containers/c1234/wait -> 200 "StatusCode":3}"#,
        "POST /containers/c1234/wait?condition=x -> 400 invalid condition",
        "POST /containers/c1234/resize?h=x&w=1 -> 400 invalid resize h",
        "GET /containers/c1234/attach/ws -> 400 requires a WebSocket",
        "POST /containers/c1234/rename?name=x -> 409 service web",
        "DELETE /containers/c1234 -> 409 docker service",
        "POST /containers/c1234/exec { -> 400 invalid JSON",
        r#"POST /containers/c1234/exec {"Cmd":["x"]} -> 201 e1234"#,
        r#"POST /containers/c1234/exec {"cmd":["x"],"detachKeys":"ctrl-1"} -> 400 Invalid detach keys (ctrl-1) provided"#,
        r#"POST /containers/c1234/exec {"Cmd":["x"],"ConsoleSize":[24,80]} -> 201 sized"#,
        "POST /exec/e1234/start {} -> 200 out",
        "POST /exec/sized/start {} -> 200 24x80",
        r#"POST /exec/sized/start {"Tty":true,"ConsoleSize":[30,90]} -> 200 30x90"#,
        "POST /bramble/nodes/board-1/exec/e1234/start {} -> 200 out",
        "POST /bramble/nodes/m12/exec/e1234/start {} -> 200 POST /exec/e1234/start {} to board-2 by admin",
        "POST /bramble/nodes/m12/containers/c9/exec {} -> 200 POST /containers/c9/exec {} to board-2 by admin",
        "POST /bramble/nodes/none/containers/c9/exec {} -> 404 none",
        r#"GET /exec/e1234/json -> 200 "ExitCode":null"#,
        "GET /images/json -> 200 nginx:1.10",
        "GET /images/nginx:1.10/json -> 200 sha256:aabb",
        "GET /images/docker.io/library/nginx:1.10/history -> 200 []",
        "GET /images/w/json -> 404 No such image: w:latest",
        "POST /images/nginx:1.10/tag?repo=a/b&tag=1 -> 201",
        r#"DELETE /images/nginx:1.10 -> 200 [{"Untagged":"nginx:1.10"},{"Deleted":"sha256:aabb"}]"#,
        "POST /images/create?fromImage=nginx&tag=1 -> 200 Downloaded newer image for nginx:1",
        r#"POST /images/create?fromImage=nginx:1.9&tag=1 -> 200 Downloaded newer image for nginx:1""#,
        "POST /images/create?fromImage=nginx&tag=1&platform=armhf -> 200 Downloaded newer image for nginx:1",
        "POST /images/create?fromImage=nginx&tag=1&platform=nonsense -> 400 unknown operating system or architecture",
        r#"POST /images/create?fromImage=nosuch&tag=1 -> 404 {"message":"manifest for nosuch:1 not found"}"#,
        "POST /images/create?fromSrc=-&changes=RUN+x -> 400 invalid change",
        "POST /images/create?fromSrc=- x -> 200 sha256:dd",
        "POST /images/create?fromSrc=-&platform=linux/arm/v6 x -> 200 v6",
        "POST /images/create -> 400 specify an image",
        concat!(
            r#"POST /commit?container=c12&repo=a/b&tag=1&author=me&changes=USER+x {"Cmd":["b"],"Hostname":"c","Env":null}"#,
            r#" -> 201 Some(\"a/b:1\") by me: {\"Cmd\":[\"b\"],\"User\":\"x\"}"#
        ),
        r#"POST /commit?container=c12&changes=LABEL+a=b {"labels":"x"} -> 400 invalid JSON: Labels: invalid type"#,
        "POST /commit?container=x -> 404 No such container: x",
        "POST /commit?container=c12&changes=RUN+x -> 400 invalid change",
        "POST /images/load x -> 200 Loaded image: nginx:1.10",
        r#"POST /images/load no archive -> 200 "errorDetail""#,
        "GET /images/get?names=aabb -> 200 tar",
        r#"POST /images/prune -> 200 "SpaceReclaimed":0"#,
        "GET /images/json?filters=%7B%22until%22%3A%5B%22x%22%5D%7D -> 400 until=x",
        "HEAD /containers/c1234/archive?path=/a -> 200",
        "GET /containers/c1234/archive?path=/a -> 200 tar",
        "GET /containers/c1234/archive -> 400 path is empty",
        "PUT /containers/c1234/archive?path=/a tar -> 200",
        "GET /containers/c1234/export -> 200 tar",
        r#"GET /containers/c1234/changes -> 200 [{"Kind":1,"Path":"/a"}]"#,
        r#"GET /system/df -> 200 "LayersSize":0"#,
        r#"GET /system/df -> 200 "BuildCache":[]"#,
        r#"GET /system/df?type=volume&type=container -> 200 "Containers":[{"#,
        "POST /containers/x/kill -> 404 No such container: x",
    ] {
        check(exchange, ask).await;
    }
}
