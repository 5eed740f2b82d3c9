//! Queries that the upstream server sends back.

use super::*;
use crate::{
    forward::{Source, Transport},
    loop_guard::LoopGuard,
};
use futures::future::join;
use tokio::net::UdpSocket;

#[tokio::test]
async fn a_query_that_comes_back_is_denied_and_not_forwarded_again() {
    let (guard, router) = (LoopGuard::new(), UdpSocket::bind("127.0.0.1:0").await.unwrap());
    let servers = [router.local_addr().unwrap()];
    let forward = async |bytes: Vec<u8>| {
        let response = guard
            .forward(&asked(&bytes), &bytes, &servers, &Source::Board, Transport::Udp)
            .await;
        // The ID and the spelling of the name are each client's own.
        assert_eq!((&response[..2], &response[12..]), (&bytes[..2], &bytes[12..]));
        Message::from_vec(&response).unwrap().metadata.response_code
    };
    let receive = async || {
        let mut buffer = [0; 512];
        let length = router.recv(&mut buffer).await.unwrap();
        buffer[..length].to_vec()
    };
    let send_back = async {
        let returned = receive().await;
        let probe = async { assert!(guard.answer_probe(&asked(&receive().await)).is_some()) };
        join(forward(returned), probe).await.0
    };
    let codes = join(
        forward(question("typo.internal.", RecordType::A, None)),
        send_back,
    )
    .await;
    assert_eq!(codes, (ResponseCode::NXDomain, ResponseCode::NXDomain));
    let retry = forward(question("TYPO.internal.", RecordType::A, None)).await;
    assert_eq!(retry, ResponseCode::NXDomain);
}
