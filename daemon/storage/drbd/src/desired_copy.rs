//! Orders of the managers for a copy.

use model::{GoneVolume, VolumeAssignment};
use std::sync::Arc;

/// The managers' order for a copy.
#[derive(Clone, Debug)]
pub(crate) enum DesiredCopy {
    /// The last list of a leader has it.
    Keep {
        assignment: Arc<VolumeAssignment>,
        /// True if most managers have confirmed that this one leads.
        confirmed: bool,
    },
    /// The last list of a leader does not have it, since it was removed, or is on other boards. None if that leader does not know the volume.
    LeftOut(Option<Arc<GoneVolume>>),
    /// The board is being switched off.
    Off,
}
