//! Answers about the cluster's networks.

use exec::Networking;
use hickory_proto::op::ResponseCode;

use super::*;
use crate::place::{self, call, serve};

#[test]
fn names_are_answered_by_datagrams_and_streams() {
    place::run(async |place| {
        let network = board(&place, "").await;
        // The kernel's part is another test's.
        Networking::apply(&network, network_map(60)).await.unwrap();
        let task = network.attach(&attachment("a")).await.unwrap().namespace;
        for way in [Way::Udp, Way::Tcp, Way::Edns(4096)] {
            let answer = ask(&task, "web.", RecordType::A, way).await;
            assert_eq!(addresses(&answer), [Ipv4Addr::new(10, 0, 1, 2)]);
            let itself = ask(&task, "me.", RecordType::A, way).await;
            assert_eq!(addresses(&itself), [Ipv4Addr::new(10, 0, 1, 100)]);
            let none = ask(&task, "web.", RecordType::AAAA, way).await;
            assert_eq!(
                (none.metadata.response_code, none.answers.len()),
                (ResponseCode::NoError, 0)
            );
        }
        let short = ask(&task, "tasks.web.", RecordType::A, Way::Udp).await;
        assert!(short.metadata.truncation && (20..60).contains(&short.answers.len()));
        for way in [Way::Tcp, Way::Edns(1232)] {
            let whole = ask(&task, "tasks.web.", RecordType::A, way).await;
            assert!(!whole.metadata.truncation);
            assert_eq!(whole.answers.len(), 60);
        }
        // The next question after a change is answered from it.
        for tasks in [1, 3, 2] {
            Networking::apply(&network, network_map(tasks)).await.unwrap();
            let now = ask(&task, "tasks.web.", RecordType::A, Way::Udp).await;
            assert_eq!(now.answers.len(), usize::from(tasks));
        }
        // Several questions in one stream, nonsense at its end.
        let internal_only = inside(Some(&task), || {
            let mut stream = TcpStream::connect(SERVER).unwrap();
            stream.set_read_timeout(Some(TIMEOUT)).unwrap();
            let mut question = Message::query();
            question.add_query(Query::query(Name::from_ascii("web.").unwrap(), RecordType::A));
            let question = question.to_vec().unwrap();
            let framed = [
                &u16::try_from(question.len()).unwrap().to_be_bytes()[..],
                &question,
            ]
            .concat();
            stream.write_all(&[framed.clone(), framed].concat()).unwrap();
            assert_eq!(read_framed(&mut stream), read_framed(&mut stream));
            stream.write_all(&[255, 255, 1, 2, 3]).unwrap();
            stream.read(&mut [0]).unwrap_or(0) == 0
        });
        assert!(internal_only.await);
    });
}

#[test]
fn a_container_may_be_a_dns_server_itself() {
    place::run(async |place| {
        let network = board(&place, "").await;
        Networking::apply(&network, network_map(1)).await.unwrap();
        let task = network.attach(&attachment("a")).await.unwrap().namespace;
        serve(Some(&task), 53, "pihole").await;
        let itself = ask(&task, "me.", RecordType::A, Way::Udp).await;
        assert_eq!(itself.answers.len(), 1);
        assert_eq!(
            call(Some(&task), Ipv4Addr::LOCALHOST, 53).await.unwrap(),
            "pihole saw 127.0.0.1"
        );
    });
}

#[test]
fn a_question_waits_for_a_network_map_that_is_on_its_way() {
    place::run(async |place| {
        let network = board(&place, "").await;
        Networking::apply(&network, network_map(1)).await.unwrap();
        let task = network.attach(&attachment("a")).await.unwrap().namespace;
        Networking::apply(&network, Arc::default()).await.unwrap();
        let (early, ()) = tokio::join!(ask(&task, "web.", RecordType::A, Way::Udp), async {
            tokio::time::sleep(Duration::from_millis(100)).await;
            Networking::apply(&network, network_map(1)).await.unwrap();
        });
        assert_eq!(addresses(&early), [Ipv4Addr::new(10, 0, 1, 2)]);
    });
}
