//! Volumes of a new container: it runs on the board that has them.

use super::new_container::NewContainer;
use crate::volumes::home;
use crate::{Containers, Error};
use model::Node;
use model::errdefs::Reason;
use spec::Constraint;

/// The board that has a container's volumes.
pub(super) struct VolumesBoard {
    /// Its node id.
    pub node: String,
    /// The reason why a folder of the board that was asked may be missing there; empty if it is that board.
    elsewhere: String,
}

impl VolumesBoard {
    /// Adds the board's name to the error for a missing bind source: the user expects the container on another board.
    pub fn explain(&self, error: Error) -> Error {
        match error.is(Reason::MissingBindSource) && !self.elsewhere.is_empty() {
            true => Error::Invalid(format!("{error}{}", self.elsewhere)).because(error.reason()),
            false => error,
        }
    }
}

impl Containers {
    /// Finds the board of the volumes that a container names; none if no board has one of them. `asked` is the board of its folders, and
    /// `only` the one on which the container has to run.
    ///
    /// # Errors
    /// If they are on different boards, or their board does not answer.
    pub(super) async fn board_of_volumes(
        &self,
        new: &mut NewContainer,
        asked: Option<&str>,
        only: Option<&str>,
    ) -> Result<Option<VolumesBoard>, Error> {
        let task = &new.spec.task_template;
        let names: Vec<&str> = task.volumes().collect();
        if names.is_empty() {
            return Ok(None);
        }
        let texts = task
            .placement
            .iter()
            .flat_map(|placement| placement.constraints.iter().flatten());
        let constraints: Vec<Constraint> = texts.filter_map(|text| Constraint::parse(text).ok()).collect();
        let may = |node: &Node| constraints.iter().all(|one| one.is_soft() || one.holds(node));
        let all = self.volumes().await?;
        let members = match only {
            Some(_) => self.cluster.members().await?,
            None => Vec::new(),
        };
        let only = members.iter().find(|node| Some(node.id.as_str()) == only);
        let Some(home) = home(&all, &names, may, only)? else {
            return Ok(None);
        };
        for one in &home.bring {
            self.move_volume(home.node, one).await?;
        }
        let mut board = VolumesBoard {
            node: home.node.id.to_string(),
            elsewhere: String::new(),
        };
        if new.binds && asked != Some(board.node.as_str()) {
            board.elsewhere = format!(
                ": the container runs on {}, which has its volume {}",
                home.node.description.hostname, home.volume
            );
            // Folders of the board that was asked are meant: an empty one in the place of a missing one would be another.
            let container = new.spec.task_template.container_spec.iter_mut();
            for mount in container.flat_map(|container| container.mounts.iter_mut().flatten()) {
                if let Some(options) = &mut mount.bind_options {
                    options.create_mountpoint = None;
                }
            }
        }
        new.warnings.extend(home.warnings);
        Ok(Some(board))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_bind_source_is_recognised_by_its_reason() {
        let board = VolumesBoard {
            node: "n2".to_owned(),
            elsewhere: ": on board-2".to_owned(),
        };
        let explained = board.explain(Error::internal("reworded").because(Reason::MissingBindSource));
        assert_eq!(
            explained,
            Error::invalid("reworded: on board-2").because(Reason::MissingBindSource)
        );
        let other = Error::internal("bind source path does not exist");
        assert_eq!(board.explain(other.clone()), other);
    }
}
