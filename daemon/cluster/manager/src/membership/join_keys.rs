//! Checks a joiner's proof against the cluster's join key, and against replaced ones to explain a refusal.

use super::context;
use model::Hidden;
use pki::{JoinKey, Side};
use rpc::proto::JoinCall;
use state::View;
use std::collections::VecDeque;
use tokio::sync::Mutex;
use tonic::Status;

/// Replaced keys that a wrong proof is compared with, the newest ones.
const MAX_EXPLAINED: usize = 4;

/// A join key that a joiner has proven.
#[derive(Debug)]
pub(super) struct Proven {
    /// The key, which may be replaced before the joiner is in the store.
    pub key: Hidden<String>,
    /// This member's own proof of it.
    pub proof: Vec<u8>,
}

/// A cache of stretched join keys. Stretching is deliberately slow, so it runs once, for one caller at a time, and off the async threads.
#[derive(Default)]
pub(crate) struct StretchedJoinKeys(Mutex<VecDeque<(Hidden<String>, JoinKey)>>);

impl StretchedJoinKeys {
    /// Checks the proof in a call that came by the channel with this exporter.
    pub(super) async fn check(
        &self,
        view: &View,
        exporter: &[u8; 32],
        call: &JoinCall,
    ) -> Result<Proven, Status> {
        let (Some(cluster), Some(keys)) = (view.cluster(), view.cluster_keys()) else {
            return Err(Status::unavailable("the cluster is being founded"));
        };
        let text = keys.join_key.as_ref().ok_or_else(|| {
            Status::permission_denied(
                "this cluster was founded manually: join it with a token (docker swarm join)",
            )
        })?;
        let context = context(&call.cluster, &call.board);
        let is_named = cluster.spec.name.as_deref() == Some(call.cluster.as_str());
        let proves =
            |key: &JoinKey| is_named && pki::verify(key, exporter, Side::Joiner, &context, &call.proof);
        let key = self.get(text).await?;
        if proves(&key) {
            return Ok(Proven {
                key: text.clone(),
                proof: pki::proof(&key, exporter, Side::Member, &context).to_vec(),
            });
        }
        for old in keys.replaced_join_keys.iter().rev().take(MAX_EXPLAINED) {
            if proves(&self.get(&old.key).await?) {
                return Err(Status::permission_denied(format!(
                    "this card's join key was replaced on {} (bramble swarm join-key on a member shows the new one)",
                    old.at.strftime("%Y-%m-%d")
                )));
            }
        }
        Err(Status::permission_denied(
            "the cluster name or the join key does not match this cluster",
        ))
    }

    async fn get(&self, text: &Hidden<String>) -> Result<JoinKey, Status> {
        let mut kept = self.0.lock().await;
        if let Some((_, key)) = kept.iter().find(|(of, _)| of == text) {
            return Ok(key.clone());
        }
        let of = text.clone();
        let made = tokio::task::spawn_blocking(move || JoinKey::new(of.reveal())).await;
        let key = made.map_err(|error| Status::internal(error.to_string()))?;
        kept.truncate(MAX_EXPLAINED);
        kept.push_front((text.clone(), key.clone()));
        Ok(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Cluster, ReplacedJoinKey};
    use state::Transaction;

    #[tokio::test]
    async fn a_replaced_key_is_refused_with_the_reason() {
        let mut cluster = Cluster::default();
        cluster.spec.name = Some("home".to_owned());
        let keys = cluster.keys.get_or_insert_default();
        keys.join_key = Some(Hidden::new("new".to_owned()));
        keys.replaced_join_keys.push(ReplacedJoinKey {
            key: Hidden::new("old".to_owned()),
            ..ReplacedJoinKey::default()
        });
        let mut first = Transaction::new();
        first.create(cluster);
        let view = View::default().apply(1, &first).unwrap();
        let stretched = StretchedJoinKeys::default();
        for (key, refusal) in [
            ("new", None),
            ("old", Some("was replaced on 1970-01-01")),
            ("other", Some("does not match this cluster")),
        ] {
            let proof = pki::proof(&JoinKey::new(key), &[0; 32], Side::Joiner, &context("home", ""));
            let call = JoinCall {
                cluster: "home".to_owned(),
                proof: proof.to_vec().into(),
                ..JoinCall::default()
            };
            let checked = stretched.check(&view, &[0; 32], &call).await;
            match refusal {
                None => assert_eq!(checked.unwrap().key.reveal(), key),
                Some(reason) => assert!(checked.unwrap_err().message().contains(reason), "{key}"),
            }
        }
    }
}
