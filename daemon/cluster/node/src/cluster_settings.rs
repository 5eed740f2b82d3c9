//! Saves the cluster's settings that boards need, so that they hold without a leader. Loops read them from the membership.

use crate::floating;
use crate::node::{Node, changed};
use crate::statedir::membership::Membership;
use model::LastMessage;
use std::convert::Infallible;
use std::time::Duration;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Saves what the leader sends, and the floating address's lease. Leaders of older releases send nothing, and the saved settings stay.
pub(crate) async fn remember(node: &Node, membership: &Membership) -> Infallible {
    let (mut session, mut status) = (node.session_state.clone(), node.floating.subscribe());
    let mut last_error = LastMessage::default();
    loop {
        let (address, settings) = {
            let session = session.borrow_and_update();
            (session.floating_address.clone(), session.settings.clone())
        };
        let seen = status.borrow_and_update().clone();
        let saved = membership.update(|saved| {
            saved.floating = floating::updated(saved.floating.take(), address, &seen);
            if let Some(settings) = settings {
                saved.settings = settings;
            }
        });
        let error = saved.err().map(|error| format!("{error:#}"));
        match &error {
            Some(error) if last_error.is_news(error) => {
                tracing::warn!(error, "saving the cluster's settings failed, retrying")
            }
            Some(_) => {}
            None => last_error.clear(),
        }
        tokio::select! {
            () = changed(&mut session) => {}
            () = changed(&mut status) => {}
            () = tokio::time::sleep(RETRY_INTERVAL), if error.is_some() => {}
        }
    }
}
