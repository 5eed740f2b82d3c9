use super::*;

#[test]
fn a_worker_names_a_manager() {
    let managers = json!([{ "NodeID": "m", "Addr": "10.0.0.1:2377" }]);
    for (id, managers, wanted) in [
        ("m", managers.clone(), Some("10.0.0.9")),
        ("w", managers, Some("10.0.0.1")),
        ("w", Value::Null, Some("10.0.0.9")),
    ] {
        let swarm = json!({ "NodeID": id, "NodeAddr": "10.0.0.9", "RemoteManagers": managers });
        assert_eq!(reached(&swarm).as_deref(), wanted);
    }
    assert_eq!(reached(&json!({ "NodeAddr": "" })), None);
}

#[test]
fn a_host_becomes_a_url() {
    for (host, wanted) in [
        ("10.0.0.1", "tcp://10.0.0.1:2376"),
        ("tcp://kitchen:99", "tcp://kitchen:99"),
        ("kitchen.local", "tcp://kitchen.local:2376"),
        ("fd00::1", "tcp://[fd00::1]:2376"),
        ("[fd00::1]:99", "tcp://[fd00::1]:99"),
    ] {
        assert_eq!(url(host).unwrap(), wanted);
    }
    for host in ["", ":1", "a b", "kitchen:port", "kitchen:99999"] {
        assert!(url(host).is_err(), "{host}");
    }
}

#[test]
fn a_file_that_exists_is_kept_and_the_option_for_another_one_named() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let error = open(file.path()).err().unwrap().to_string();
    assert!(error.contains("--output"), "{error}");
}
