//! The names process, which outlives the daemon.

use std::cell::Cell;

use exec::Networking;
use hickory_proto::op::ResponseCode;

use super::*;
use crate::place::{self, sh};

/// The process that answers in a task's namespace.
fn answering(task: &Path) -> i32 {
    let sockets = sh(&format!("nsenter --net={} ss -Hlnup", task.display()));
    let process = sockets.split_once("pid=").unwrap().1.split(',').next().unwrap();
    process.parse().unwrap()
}

/// The files of the names process in a board's folder.
fn files(place: &Place) -> String {
    sh(&format!("cd {} && ls | grep names || true", place.dir.display()))
}

#[test]
fn names_are_answered_while_no_daemon_runs() {
    place::run(async |place| {
        let network = board(&place, "").await;
        assert_eq!(files(&place), "", "nobody is there to be answered");
        Networking::apply(&network, network_map(1)).await.unwrap();
        let a = network.attach(&attachment("a")).await.unwrap().namespace;
        let b = network.attach(&options("b", &[])).await.unwrap().namespace;
        let process = answering(&a);
        drop(network);
        for way in [Way::Udp, Way::Tcp] {
            assert_eq!(ask(&a, "tasks.web.", RecordType::A, way).await.answers.len(), 1);
        }
        // The next daemon goes on with the same process, and tells it what has changed meanwhile.
        let network = board(&place, "").await;
        assert_eq!(
            ask(&a, "tasks.web.", RecordType::A, Way::Udp).await.answers.len(),
            1
        );
        Networking::apply(&network, network_map(3)).await.unwrap();
        assert_eq!(
            ask(&a, "tasks.web.", RecordType::A, Way::Udp).await.answers.len(),
            3
        );
        assert_eq!((answering(&a), answering(&b)), (process, process));

        // This link ends with the task's namespace, unless a socket holds that.
        sh(&format!(
            "ip link add witness type veth peer name w netns {}",
            a.display()
        ));
        network.detach(&"a".into()).await.unwrap();
        assert!(!a.exists());
        for _ in 0..100 {
            if !sh("ip -o link").contains("witness") {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        assert!(!sh("ip -o link").contains("witness"));
        assert_eq!(
            ask(&b, "b.", RecordType::A, Way::Udp)
                .await
                .metadata
                .response_code,
            ResponseCode::ServFail
        );
        network.detach(&"b".into()).await.unwrap();
        assert_eq!(files(&place), "");
        assert!(!Path::new(&format!("/proc/{process}/fd/0")).exists());
    });
}

#[test]
fn a_names_process_that_dies_is_started_again_with_all_it_served() {
    place::run(async |place| {
        let network = board(&place, "").await;
        Networking::apply(&network, network_map(2)).await.unwrap();
        let task = network.attach(&attachment("a")).await.unwrap().namespace;
        let ports = || {
            sh(&format!(
                "nsenter --net={} nft list table ip bramble_names",
                task.display()
            ))
        };
        let (process, before) = (answering(&task), ports());
        sh(&format!("kill -9 {process}"));
        assert_eq!(patiently(&task).await, 2);
        assert_eq!(
            ports(),
            before,
            "a program that keeps its socket asks the same port for ever"
        );

        // Both die: the next daemon knows from its notes.
        let process = answering(&task);
        drop(network);
        sh(&format!("kill -9 {process}"));
        let network = board(&place, "").await;
        assert_eq!(patiently(&task).await, 2);
        assert_eq!(ask(&task, "me.", RecordType::A, Way::Udp).await.answers.len(), 1);
        network.detach(&"a".into()).await.unwrap();
        assert_eq!(files(&place), "");
    });
}

/// The number of tasks of `web` that a task finds, once somebody answers it.
async fn patiently(task: &Path) -> usize {
    for _ in 0..100 {
        if let Ok(answer) = try_to_ask(task, "tasks.web.", RecordType::A, Way::Udp).await {
            return answer.answers.len();
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("nobody answers");
}

#[test]
fn another_version_takes_over_without_an_unanswered_question() {
    place::run(async |place| {
        let network = board(&place, "").await;
        Networking::apply(&network, network_map(2)).await.unwrap();
        let task = network.attach(&attachment("a")).await.unwrap().namespace;
        let process = answering(&task);
        drop(network);
        // Whose process it is stands in the socket's name.
        sh(&format!(
            "cd {} && mv names-*.sock names-0-0.sock",
            place.dir.display()
        ));
        let open = Cell::new(false);
        let opening = async {
            let network = board(&place, "").await;
            open.set(true);
            network
        };
        let asking = async {
            while !open.get() {
                let answer = ask(&task, "tasks.web.", RecordType::A, Way::Udp).await;
                assert_eq!(answer.answers.len(), 2);
            }
        };
        let (network, ()) = tokio::join!(opening, asking);
        assert_ne!(answering(&task), process);
        assert!(!Path::new(&format!("/proc/{process}/fd/0")).exists());
        assert!(!files(&place).contains("names-0-0"));
        network.detach(&"a".into()).await.unwrap();
        assert_eq!(files(&place), "");
    });
}
