//! Finds the managers that are off. Without a leader nobody keeps track of them, so this board tries to connect to each.

use crate::Adapter;
use futures::future::join_all;
use model::{LastKnown, Timestamp};
use server::Error;
use std::time::Duration;
use tokio::net::TcpStream;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

impl Adapter {
    pub(crate) async fn by_own_store(&self) -> Result<LastKnown, Error> {
        let missing = || {
            Error::Unavailable("this board is no manager, and has no copy of the cluster's state".to_owned())
        };
        let store = self.backend.node.store().ok_or_else(missing)?;
        let members = store.status().borrow().members.clone();
        let voters = members.into_iter().filter(|member| member.voter);
        let voters =
            join_all(voters.map(|member| async move { (member.node, answers(&member.address).await) })).await;
        Ok(controlapi::last_known::of(
            &store.view(),
            &voters,
            Timestamp::now(),
        ))
    }
}

async fn answers(address: &str) -> bool {
    let connect = async {
        TcpStream::connect(&node::names::resolve(address).await.ok()?[..])
            .await
            .ok()
    };
    matches!(
        tokio::time::timeout(CONNECT_TIMEOUT, Box::pin(connect)).await,
        Ok(Some(_))
    )
}
