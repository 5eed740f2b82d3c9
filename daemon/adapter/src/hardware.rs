//! Requests about the board itself: its light, its disks, its restart.

use crate::Adapter;
use async_trait::async_trait;
use controllers::OwnBoard;
use controllers::access::data_disks::describe;
use management::adoption::{Adopted, Adoption, Arrivals};
use management::{BoardStep, ResetPlan};
use model::{DataDisk, DiskAction};
use server::Error;
use server::backend::hardware::Hardware;
use std::time::Duration;
use tokio::time::Instant;

/// The time for which the LED blinks: long enough to walk to the board.
const BLINK_TIME: Duration = Duration::from_secs(30);

impl Adapter {
    fn own_board(&self) -> OwnBoard {
        OwnBoard {
            node: self.backend.node.clone(),
            runtime: self.backend.runtime.clone(),
        }
    }
}

#[async_trait]
impl Hardware for Adapter {
    fn blink(&self) {
        self.backend
            .blinking
            .send_replace(Some(Instant::now() + BLINK_TIME));
    }

    async fn disks(&self) -> Vec<DataDisk> {
        let disks = self.backend.disks.list().await;
        describe(&self.backend.node, self.backend.runtime.volumes(), disks).await
    }

    async fn change_disk(&self, id: &str, action: DiskAction) -> Result<(), Error> {
        if action == DiskAction::Eject {
            let disks = self.backend.disks.last_seen().await;
            let disks = describe(&self.backend.node, self.backend.runtime.volumes(), disks).await;
            let mut volumes = disks
                .iter()
                .filter(|disk| disk.is_called(id))
                .flat_map(|disk| &disk.volumes);
            if let Some(volume) = volumes.find(|volume| self.backend.runtime.volumes().is_open(volume)) {
                return Err(Error::Conflict(format!(
                    "the replicated volume {volume} is open on {id}: stop its containers, or drain the board (docker node update \
                     --availability drain {})",
                    self.backend.node.config.hostname
                )));
            }
        }
        self.backend.disks.act(id, action).await
    }

    async fn set_wifi(&self, wifi: model::WifiSettings) -> Result<(), Error> {
        let missing = || {
            Error::Unimplemented(
                "this machine has no card with bramble.toml: set up its network yourself".to_owned(),
            )
        };
        let card = self.backend.node.config.card.clone().ok_or_else(missing)?;
        let written = tokio::task::spawn_blocking(move || appliance::wifi::set(&card, wifi));
        written.await.map_err(Error::internal)?
    }

    async fn set_clock(&self, time: model::Timestamp) -> Result<(), Error> {
        controllers::upkeep::clock::set_by_owner(&self.backend, time).await
    }

    async fn shut_down(&self) -> Result<(), Error> {
        self.own_board().perform(BoardStep::SwitchOff).await.map(drop)
    }

    fn arrivals(&self) -> Arrivals {
        self.backend.adopter.arrivals(self.backend.newcomer.is_asking())
    }

    async fn blink_code(&self, id: &str) -> Result<(), Error> {
        self.backend.adopter.blink_code(id).await
    }

    async fn adopt_board(&self, id: &str, adoption: Adoption) -> Result<Adopted, Error> {
        let (name, by) = (adoption.name.clone(), server::roles::current_author());
        let adopted = self.backend.adopter.adopt(id, adoption).await;

        let message = match &adopted {
            Ok(_) => "was adopted, and has got the join key",
            Err(error) if error.reason() == Some(model::errdefs::Reason::InvalidSecret) => {
                "was not adopted: the password or code was wrong"
            }
            Err(_) => return adopted,
        };
        let entry = model::HistoryEntry::event(model::Timestamp::now(), "board", &name, "adoption", message);
        self.backend.history.add(model::HistoryEntry { by, ..entry });
        adopted
    }

    fn own_code(&self) -> Option<String> {
        self.backend.newcomer.code()
    }

    async fn plan_system_move(&self, disk: &str) -> Result<management::SystemMovePlan, Error> {
        let system_move = controllers::SystemMove {
            node: &self.backend.node,
            disks: &self.backend.disks,
            volumes: self.backend.runtime.volumes(),
        };
        Box::pin(system_move.plan(disk)).await
    }

    async fn plan_reset(&self) -> ResetPlan {
        self.own_board().plan_reset().await
    }

    fn reset(&self) -> Result<(), Error> {
        self.own_board().reset()
    }

    async fn repair(&self) -> Result<(), Error> {
        self.backend.runtime.repair_containerd().await
    }

    async fn restart(&self) -> Result<(), Error> {
        let paths = self.backend.node.installer.paths().clone();
        let restarted =
            tokio::task::spawn_blocking(move || appliance::slots::restart::as_usual(&paths)).await;
        let failed =
            |error: &dyn std::fmt::Display| Error::Internal(format!("restarting the board: {error}"));
        restarted
            .map_err(|error| failed(&error))?
            .map_err(|error| failed(&error))
    }
}
