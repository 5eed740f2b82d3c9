//! Answers that wait for a newer network map, and the routes' names.

use crate::serve::Server as _;
use std::{pin::pin, sync::Arc};

use exec::Link;
use futures::poll;
use model::route::RouteNames;
use tokio::sync::watch;

use super::*;
use crate::{forward::Transport, serve::TaskServer, state::TaskNamespace};

const OWN: &str = "10.0.1.41";
const VIRTUAL: &str = "10.0.1.4";

/// The map with the container `queue`, and with the service `idle`, which has no tasks.
fn with_container(runs: bool) -> Option<Arc<NetworkMap>> {
    let mut network_map = network_map();
    let front = &mut network_map.networks[2];
    front.endpoints.push(Endpoint {
        name: "queue".to_owned(),
        ..endpoint("queue", 7, OWN, runs)
    });
    front.services.push(service("queue", &["mq"], Some(VIRTUAL)));
    front.services.push(service("idle", &[], Some("10.0.1.5")));
    Some(Arc::new(network_map))
}

/// A task's server while `queue` does not run, and the sender of its maps.
fn server() -> (TaskServer, watch::Sender<Option<Arc<NetworkMap>>>) {
    let mut dns = dns();
    dns.links.push(Link {
        network: dns.places[1].network.clone(),
        name: "queue".to_owned(),
        alias: "linked".to_owned(),
    });
    let namespace = TaskNamespace {
        path: "/nonexistent".into(),
        inode: 0,
        gateway: ip("172.30.0.1"),
        resolv_conf: "/nonexistent".into(),
    };
    let (maps, network_map) = watch::channel(with_container(false));
    let (_, dns) = watch::channel(Arc::new(dns));
    let (_, routes) = watch::channel(Arc::new(RouteNames {
        names: ["blog.example.org".to_owned()].into(),
        floating: None,
    }));
    (TaskServer::new(network_map, routes, dns, namespace), maps)
}

async fn ask(server: &TaskServer, name: &str) -> Vec<String> {
    let question = question(name, RecordType::A, None);
    let answer = server.answer(&asked(&question), &question, Transport::Udp).await;
    addresses(&Message::from_vec(&answer).unwrap())
}

/// Compose starts a container as soon as the start of the one that it depends on is answered.
#[tokio::test(start_paused = true)]
async fn a_container_that_has_just_been_started_is_found_once_the_map_knows_it() {
    for name in ["queue.", "mq.", "queue.front.", "linked."] {
        let (server, maps) = server();
        let mut answer = pin!(ask(&server, name));
        assert!(poll!(&mut answer).is_pending(), "{name}");
        maps.send_replace(with_container(true));
        assert_eq!(poll!(&mut answer), vec![OWN.to_owned()].into(), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stopped_container_is_answered_in_the_end_and_services_at_once() {
    let (server, _maps) = server();
    assert_eq!(ask(&server, "queue.").await, [VIRTUAL]);
    for name in ["web.", "idle."] {
        assert!(poll!(pin!(ask(&server, name))).is_ready(), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_routes_name_leads_to_the_board_and_keeps_its_mail_records() {
    let (server, _maps) = server();
    assert_eq!(ask(&server, "Blog.example.org.").await, ["172.30.0.1"]);
    for (kind, is_own) in [
        (RecordType::AAAA, true),
        (RecordType::HTTPS, true),
        (RecordType::MX, false),
    ] {
        let asked = asked(&question("blog.example.org.", kind, None));
        assert_eq!(
            server.answer_now(&asked, Transport::Udp).is_some(),
            is_own,
            "{kind}"
        );
    }
}
