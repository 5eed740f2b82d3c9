//! Checks the conditions while no client asks for them.

use crate::Backend;
use model::Condition;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The polling interval of the LED while it shows another board's warning.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

/// Checks the card's files, so that the leader can show what is found.
pub async fn check_files(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        backend.conditions.check_files().await;
        inputs.changed().await;
    }
}

/// Tells the LED whether anything but this board has a warning. Ends when `elsewhere` has no receiver: the
/// board has no LED.
pub async fn follow_warnings(backend: Arc<Backend>, mut inputs: Inputs, elsewhere: watch::Sender<bool>) {
    loop {
        let all = backend.conditions.all().await;
        let own_id = backend.node.id();
        let is_elsewhere = |one: &Condition| one.is_warning() && !one.subject.is_own_board(&own_id);
        let found = all.iter().any(is_elsewhere);
        if elsewhere.send(found).is_err() {
            return;
        }

        // A warning often ends soon: after a start, or when the owner follows its advice and watches the LED.
        inputs.changed_or(found.then_some(WARNING_INTERVAL)).await;
    }
}
