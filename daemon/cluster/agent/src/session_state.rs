//! The state of the session with the leader.

use rpc::proto;
use std::collections::BTreeSet;

/// The state of the session, and the managers' messages to the node beside its tasks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SessionState {
    /// The role that it is to have.
    pub role: Option<proto::Role>,
    /// The root certificates that it is to trust.
    pub trust: Option<proto::Trust>,
    /// Removed nodes and managers. The managers are known only during a session.
    pub standing: Option<proto::Standing>,
    /// The cluster's join key, once it was rotated.
    pub join_key: Option<model::JoinKeyUpdate>,
    /// The cluster's floating address; leaders of older releases send none.
    pub floating_address: Option<proto::FloatingAddress>,
    /// The cluster's settings that boards need; leaders of older releases send none.
    pub settings: Option<model::Labels>,
    /// This board's SSH keys and time servers; none until a leader has sent them.
    pub board_settings: Option<model::board_settings::LiveOrder>,
    /// The settings for alerts without a leader, if this node is to have them; none until a leader has said so.
    pub alert_fallback: Option<Option<model::alert::AlertFallback>>,
    /// The login to the UPS's server, and the order of stops; none unless the cluster has a UPS and trusts this node.
    pub ups_order: Option<std::sync::Arc<model::ups::UpsOrder>>,
    /// The managers and their addresses, leader first.
    pub managers: Vec<proto::Manager>,
    /// Names of all replicated volumes; empty without a session.
    pub volume_names: BTreeSet<String>,
    /// Counts how often leaders have told the node to read the image names.
    pub image_name_changes: u64,
    /// The pace of this session and the next, as the last leader asked for it.
    pub pace: rpc::Pace,
    /// True while there is a session.
    pub connected: bool,
    /// When the last session ended, or the first attempt at one failed.
    pub lost_at: Option<tokio::time::Instant>,
    /// The reason why there is none.
    pub trouble: Option<String>,
}
