//! Requests that are refused.

use super::check;
use super::mock_backend::ask;
use proptest::prelude::*;

#[tokio::test]
async fn errors_have_dockers_code_and_form() {
    for exchange in [
        "GET /nothing -> 404 page not found",
        "PUT /v1.41/services -> 404 page not found",
        "GET /v1.99/info -> 400 too new",
        "GET /services/x -> 404 service x not found",
        "POST /services/create { -> 400 invalid JSON",
        "POST /services/create -> 400 invalid JSON",
        r#"POST /services/create {"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"x"}}} -> 409 service web already exists"#,
        r#"POST /services/create {"name":"web","TaskTemplate":{"ContainerSpec":{"Image":"x"}}} -> 409 rpc error: code = AlreadyExists"#,
        r#"POST /networks/create {"name":"onet","driver":"overlay"} -> 409 network with name onet already exists"#,
        "POST /services/web/update {} -> 400 invalid version",
        "POST /services/web/update?version=1 {} -> 500 out of sequence",
        "POST /services/web/update?version=1&rollback=none {} -> 500 out of sequence",
        "POST /services/web/update?version=7&rollback=next {} -> 400 rollback option",
        "POST /swarm/leave -> 503 a manager",
        "POST /containers/create {} -> 400 no image",
        r#"POST /containers/create?name=a%20b {"Image":"busybox"} -> 400 Invalid container name"#,
        "GET /containers/x/json -> 404 No such container: x",
        r#"POST /networks/create {"Name":"n","Driver":"weave"} -> 404 plugin "weave" not found"#,
        r#"POST /networks/create {"Name":"host","Driver":"overlay"} -> 403 not permitted on predefined host network"#,
        r#"POST /networks/create {"Name":"onet","Driver":"overlay"} -> 409 network with name onet already exists"#,
        concat!(
            r#"POST /networks/create {"Name":"n","Driver":"overlay","IPAM":{"Config":[{"AuxiliaryAddresses":{"a":"router"}}]}}"#,
            " -> 400 invalid auxiliary address: router"
        ),
        "DELETE /networks/bridge -> 403 pre-defined network and cannot be removed",
        "POST /networks/onet/connect {} -> 404 No such container",
        r#"POST /networks/onet/connect {"Container":".1.t1234"} -> 403 --network-add"#,
        "POST /networks/prune?filters=%7B%22until%22%3A%5B%22soon%22%5D%7D -> 400 until=soon",
        "GET /networks/onet?scope=local -> 404 network onet not found",
        "GET /networks/x -> 404 network x not found",
        "GET /tasks?filters=x -> 400 invalid filters",
        "GET /tasks?filters=%7B%22desired-state%22%3A%5B%22gone%22%5D%7D -> 400 Invalid desired-state filter: 'gone'",
        "GET /networks?filters=%7B%22name%22%3A%5B%22%5B%22%5D%7D -> 400 invalid filter 'name'",
        r#"GET /plugins/typo/json -> 404 plugin "typo" not found"#,
        r#"GET /plugins/a/b:1/json -> 404 plugin "a/b:1" not found"#,
        "GET /plugins/privileges?remote=a -> 501 not implemented",
        "POST /plugins/a/enable -> 501 not implemented",
    ] {
        check(exchange, async |method, path, body| {
            let (status, said) = ask(method, path, body).await;
            let said: serde_json::Value = serde_json::from_str(&said).unwrap();
            (status, said["message"].as_str().unwrap().to_owned())
        })
        .await;
    }
}

/// docker-py sends `null` for all that its caller left out.
#[tokio::test]
async fn null_is_as_good_as_absent() {
    for exchange in [
        r#"POST /services/create {"Name":null,"Labels":null,"Mode":null,"TaskTemplate":{"ContainerSpec":{"Image":"x"}}} -> 201"#,
        r#"POST /secrets/create {"Name":"new","Labels":null,"Data":"eA=="} -> 201"#,
        r#"POST /secrets/s/update?version=1 {"Name":"s","Labels":null,"Data":null} -> 200"#,
        r#"POST /volumes/create {"Name":null,"Driver":null,"DriverOpts":null} -> 201"#,
        r#"POST /networks/create {"Name":"n","Driver":"overlay","Internal":null} -> 201"#,
        r#"POST /swarm/join {"ListenAddr":null,"RemoteAddrs":null} -> 200"#,
        r#"POST /containers/c1234/exec {"Cmd":["x"],"Tty":null} -> 201"#,
    ] {
        check(exchange, ask).await;
    }
}

#[tokio::test]
async fn a_body_that_is_too_large_is_refused_by_its_length() {
    let body = "x".repeat(httpd::body::MAX_BODY + 1);
    assert_eq!(ask("POST", "/services/create", &body).await.0, 413);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    /// Whatever is sent, a handler answers, and never with a fault of its own.
    #[test]
    fn no_input_is_a_fault(
        route in 0..8usize,
        query in "[a-z=&%0-9{}\":]{0,40}",
        body in "[\\[\\]{}\",:a-zA-Z0-9.\\-]{0,80}",
    ) {
        let routes = [
            ("GET", "/services"), ("GET", "/tasks"), ("GET", "/nodes"), ("GET", "/services/web/logs"),
            ("POST", "/services/create"), ("POST", "/nodes/n1234/update"), ("POST", "/swarm/init"), ("GET", "/events"),
        ];
        let (method, path) = routes[route];
        let Ok(uri) = format!("{path}?{query}").parse::<http::Uri>() else { return Ok(()) };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (status, text) = runtime.block_on(ask(method, &uri.to_string(), &body));
        prop_assert!(status < 500 || status == 501 || status == 503, "{status} {text}");
    }
}
