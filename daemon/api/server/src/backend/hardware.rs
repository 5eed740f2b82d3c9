//! The board itself, as the Engine API needs it.

use crate::Error;
use async_trait::async_trait;
use model::{DataDisk, DiskAction};

/// This board as a piece of hardware.
#[async_trait]
pub trait Hardware: Send + Sync {
    /// Blinks the LED for 30 seconds, to identify the board.
    fn blink(&self);
    /// The disks that are plugged in, and the data disks that the board misses.
    async fn disks(&self) -> Vec<DataDisk>;
    /// Carries out a request about the disk with this name or device.
    async fn change_disk(&self, disk: &str, action: DiskAction) -> Result<(), Error>;
    /// Writes a Wi-Fi network to the board's card.
    async fn set_wifi(&self, wifi: model::WifiSettings) -> Result<(), Error>;
    /// Sets the board's clock for the owner.
    async fn set_clock(&self, time: model::Timestamp) -> Result<(), Error>;
    /// Gives up containerd's damaged state, whatever is lost with it.
    async fn repair(&self) -> Result<(), Error>;

    /// The boards on the network that ask to join.
    fn arrivals(&self) -> management::adoption::Arrivals;

    /// Has the LED of the arrival with this key show its code.
    async fn blink_code(&self, id: &str) -> Result<(), Error>;

    /// Adopts the arrival with this key.
    async fn adopt_board(
        &self,
        id: &str,
        adoption: management::adoption::Adoption,
    ) -> Result<management::adoption::Adopted, Error>;

    /// This board's code, while a cluster can adopt it by a code.
    fn own_code(&self) -> Option<String>;

    /// What the move of the board's system to the disk with this name or device would do.
    async fn plan_system_move(&self, disk: &str) -> Result<management::SystemMovePlan, Error>;

    /// What a reset would erase.
    async fn plan_reset(&self) -> management::ResetPlan;

    /// Resets the board in a few seconds.
    fn reset(&self) -> Result<(), Error>;

    /// Reboots the board.
    async fn restart(&self) -> Result<(), Error>;
    /// Switches the board off in a few seconds, in which it still passes the same request on to other boards.
    async fn shut_down(&self) -> Result<(), Error>;
}
