//! Judging the certificates of other nodes: by their nodes' standing, by the cluster that this node is in, and by the time.

use crate::standing::Standing;
use parking_lot::Mutex;
use pki::{Clock, Identity, Trust};
use std::sync::Arc;
use tokio::sync::watch;

/// The reason why a member's certificate last counted as expired. A board that is refused for that by all others has a wrong clock.
#[derive(Clone, Default)]
pub struct LastExpired(Arc<Mutex<Noted>>);

#[derive(Default)]
struct Noted {
    why: Option<String>,
    /// True while this board has a session with a manager.
    is_connected: bool,
}

impl LastExpired {
    /// The reason, if there was such a member since the last session.
    pub fn get(&self) -> Option<String> {
        self.0.lock().why.clone()
    }

    /// Notes whether there is a session. Whoever is refused during one was off for long: this board's clock is not the cause.
    pub(crate) fn follow_session(&self, is_connected: bool) {
        let mut noted = self.0.lock();
        noted.is_connected = is_connected;
        if is_connected {
            noted.why = None;
        }
    }

    fn note(&self, why: String) {
        let mut noted = self.0.lock();
        if !noted.is_connected {
            noted.why = Some(why);
        }
    }
}

/// The rules that certificates are judged by. `identity`: that of this node.
pub(crate) fn trust(
    standing: watch::Receiver<Standing>,
    expired: &LastExpired,
    identity: watch::Receiver<Arc<Identity>>,
    clock: &Clock,
) -> Trust {
    let (removed, expired) = (standing.clone(), expired.clone());
    Trust {
        barred: Arc::new(move |id| removed.borrow().is_removed(id)),
        is_manager: Arc::new(move |id| standing.borrow().is_manager(id)),
        in_cluster: Arc::new(move |id| identity.borrow().cluster_id() == id),
        clock: clock.clone(),
        on_expired: Arc::new(move |why| expired.note(why)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Its certificate would explain the next loss of the session, whatever the cause of that is.
    #[test]
    fn a_board_that_was_off_for_months_makes_no_other_board_s_clock_wrong() {
        let expired = LastExpired::default();
        let refuse = || expired.note("its certificate expired".to_owned());
        refuse();
        assert!(expired.get().is_some());
        expired.follow_session(true);
        refuse();
        expired.follow_session(false);
        assert_eq!(expired.get(), None);
        refuse();
        assert!(expired.get().is_some());
    }
}
