//! Creates volumes. Only the leader does, if there is one: two boards may be asked for one name at the same time.

use super::{ClusterVolume, NewVolume, find};
use crate::{Containers, Error};
use model::{Node, Volume, VolumeId, VolumeStatus};
use std::time::Duration;
use tokio::sync::Mutex;

/// For a board to create a volume. All others who want one wait meanwhile.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Held while a volume is created: two users that want the same name get the same volume.
static CREATING: Mutex<()> = Mutex::const_new(());

impl Containers {
    /// Creates a volume on the board that was asked, a node's id, unless some board has one of that name; a replicated one, with
    /// this id, where the managers choose.
    ///
    /// # Errors
    /// 503 if that board does not answer, 409 if a volume of another driver has the name.
    pub async fn create_volume(&self, asked: &str, id: &VolumeId, new: NewVolume) -> Result<Volume, Error> {
        let _creating = CREATING.lock().await;
        let all = self.volumes().await?;
        if let Some(replicated) = self.create_replicated(&all, id, &new).await? {
            return Ok(replicated);
        }
        if let Some(share) = self.create_share(&new).await? {
            return Ok(share);
        }
        if let Some(known) = find(&all, &new.name)
            && model::check_volume_name(&new.name).is_ok()
        {
            return Ok(known.clone().shown());
        }
        let members = self.cluster.members().await?;
        let node = members.into_iter().find(|node| node.id.as_str() == asked);
        let node =
            node.ok_or_else(|| Error::Unavailable(format!("create {}: its board is unknown", new.name)))?;
        let name = new.name.clone();
        let board = self.boards.of(&node);
        let created = tokio::time::timeout(TIMEOUT, board.create_volume(new)).await;
        let late = |_| {
            let board = &node.description.hostname;
            Error::Unavailable(format!(
                "create {name}: board {board} does not answer, try again later"
            ))
        };
        let mut volume = created.map_err(late)??;
        // As it is shown from now on.
        volume.status.get_or_insert_with(|| VolumeStatus {
            empty: volume.options.is_none(),
            ..VolumeStatus::default()
        });
        let created = ClusterVolume {
            name: volume.name.clone(),
            volume,
            node: Some(node),
            ..ClusterVolume::default()
        };
        Ok(created.shown())
    }

    /// Creates a volume of another board on this one too. It is empty or on a server: its files don't have to go there.
    ///
    /// # Errors
    /// If that board does not create it.
    pub(crate) async fn move_volume(&self, node: &Node, one: &ClusterVolume) -> Result<(), Error> {
        let new = NewVolume {
            name: one.volume.name.clone(),
            driver: "local".to_owned(),
            options: one.volume.options.clone(),
            labels: one.volume.labels.clone(),
        };
        self.boards.of(node).create_volume(new).await?;
        if one.is_fresh()
            && let Err(error) = self.remove_volume(one, false).await
        {
            tracing::info!(volume = %one.volume.name, %error, "removing an empty volume failed");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::Fake;
    use model::Labels;
    use std::sync::Arc;

    #[tokio::test]
    async fn a_name_is_the_clusters_whatever_the_driver() {
        let containers = Arc::new(Fake::default()).containers();
        let create = async |name: &str, driver: &str, size: &str| {
            let options = [("size".to_owned(), size.to_owned())];
            let new = NewVolume {
                name: name.to_owned(),
                driver: driver.to_owned(),
                options: (!size.is_empty()).then(|| Labels::from(options)),
                labels: None,
            };
            let created = containers.create_volume("board-1", &"new".into(), new).await;
            created
                .map(|volume| (volume.driver, volume.status.and_then(|status| status.size)))
                .map_err(|error| error.to_string())
        };
        let replicated = |size: u64| Ok(("replicated".to_owned(), Some(size << 30)));
        assert_eq!(create("db", "replicated", "2g").await, replicated(2));
        // Again, by whoever uses it; and larger.
        assert_eq!(create("db", "", "").await, replicated(2));
        assert_eq!(create("db", "replicated", "4g").await, replicated(4));
        for (name, driver, size, says) in [
            ("db", "replicated", "1g", "can't shrink"),
            ("db", "local", "", "a replicated volume has this name"),
            (
                "files",
                "replicated",
                "",
                "board board-2 has a local volume of this name",
            ),
            ("db", "rexray", "", "plugin \"rexray\" not found"),
        ] {
            let refused = create(name, driver, size).await.unwrap_err();
            assert!(refused.contains(says), "{refused}");
        }
        assert_eq!(create("files", "", "").await, Ok((String::new(), None)));
    }
}
