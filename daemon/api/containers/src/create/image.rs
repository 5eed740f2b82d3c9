//! The image of a new container: which image its name means, and which boards can run that image.
//!
//! A name that a user gave means the image in the store. For any other name, an image on a manager or a trusted worker comes before the
//! registry's. Boards copy images from each other, so the container may run on any board.

use super::AskedBoard;
use super::new_container::NewContainer;
use super::ports::publish_all;
use crate::{BoardImage, Containers, Error};
use futures::future::join_all;
use model::{Hidden, Node, NodeState, Platform, familiar};
use std::time::Duration;

/// For a board to report an image. It applies to the leader too, whose hanging containerd would block every creation.
const TIMEOUT: Duration = Duration::from_secs(3);

impl Containers {
    /// Chooses the image, and keeps the container to boards that it runs on.
    ///
    /// # Errors
    /// 400 for an invalid name. 404 if no board has the image, and the client is to pull it or the registry lacks it.
    pub(super) async fn choose_image(
        &self,
        new: &mut NewContainer,
        name: &str,
        asked: Option<&AskedBoard>,
        auth: Option<Hidden<String>>,
    ) -> Result<(), Error> {
        let known = asked.and_then(|asked| asked.image.clone());
        if self.choose_known_image(new, name, known).await? {
            return Ok(());
        }
        let missing = || Error::NotFound(format!("No such image: {}", familiar(name)));
        if !model::is_digest(name) {
            model::Reference::parse(name).map_err(Error::Invalid)?;
        }
        match self.boards.registry_platforms(name, auth).await {
            Ok(platforms) if self.is_for_client(asked, new, &platforms).await? => Err(missing()),
            Ok(platforms) => {
                let runs = platforms.into_iter().filter(|one| *one != Platform::default());
                let wanted = new.standalone.platform.clone();
                let platforms = wanted.map_or_else(|| runs.collect(), |platform| vec![platform]);
                let placement = new.spec.task_template.placement.get_or_insert_default();
                placement.platforms = Some(platforms);
                Ok(())
            }
            Err(error) => {
                tracing::debug!(image = name, %error, "no registry has the image of a new container");
                Err(missing())
            }
        }
    }

    /// True if the pull of an image with these platforms is left to the client. Its board can't pull an image that only other boards run.
    async fn is_for_client(
        &self,
        asked: Option<&AskedBoard>,
        new: &NewContainer,
        platforms: &[Platform],
    ) -> Result<bool, Error> {
        let Some(asked) = asked.filter(|asked| asked.client_pulls) else {
            return Ok(false);
        };
        let nodes = self.cluster.members().await?;
        let runs = |node: &Node| {
            let own = &node.description.platform;
            let architectures = platforms.iter().map(|platform| platform.normal().1);
            architectures
                .into_iter()
                .any(|one| one == own.normal().1 || own.compat_architecture() == Some(&one))
        };
        let (here, others): (Vec<&Node>, Vec<&Node>) =
            nodes.iter().partition(|node| node.id.as_str() == asked.node);
        Ok(new.standalone.platform.is_some() || here.into_iter().any(runs) || !others.into_iter().any(runs))
    }

    /// Chooses an image that a board has; false if none has it.
    async fn choose_known_image(
        &self,
        new: &mut NewContainer,
        name: &str,
        asked: Option<BoardImage>,
    ) -> Result<bool, Error> {
        let (names, short) = (self.cluster.view().await?.image_names(), familiar(name));
        let stored = names.names.get(&short);
        let counts = |image: &BoardImage| names.admits(&short, &image.claim);
        let platform = new.standalone.platform.clone();
        let suits = |image: BoardImage| for_platform(image, platform.as_ref());
        let image = match asked.filter(counts).and_then(suits) {
            Some(image) if image.image.repo_digest.is_some() => image,
            asked => {
                let mut all = self.holders(stored.map_or(name, |stored| &stored.image)).await?;
                all.retain(counts);
                // Not 404: the docker command would pull the name, and so take it from the user's image.
                if stored.is_some() && all.is_empty() && asked.is_none() {
                    return Err(Error::Conflict(format!(
                        "no running board has the image {short}: start the board that has it, build or load the image again, or \
                         remove the name with docker rmi {short}"
                    )));
                }
                let all = all.into_iter().filter_map(suits).chain(asked);
                match all.max_by_key(|image| image.claim.clone()) {
                    Some(image) => image,
                    None => return Ok(false),
                }
            }
        };
        let placement = new.spec.task_template.placement.get_or_insert_default();
        placement.platforms = Some(match platform {
            Some(platform) => vec![platform],
            None => image.platforms,
        });
        publish_all(new, &image.exposed);
        new.standalone.image = Some(image.image);
        Ok(true)
    }

    /// The images that trusted boards have by a name or an id.
    async fn holders(&self, name: &str) -> Result<Vec<BoardImage>, Error> {
        let nodes = self.cluster.members().await?;
        let asked = nodes.iter().map(async |node| {
            let is_asked = node.status.state != NodeState::Down && node.is_trusted();
            if !is_asked && !self.cluster.is_me(node) {
                return None;
            }
            let board = self.boards.of(node);
            tokio::time::timeout(TIMEOUT, board.image(name)).await.ok()?.ok()
        });
        Ok(join_all(asked).await.into_iter().flatten().collect())
    }
}

/// The same image for a platform that the user asks for; none if it has nothing for that.
fn for_platform(mut image: BoardImage, wanted: Option<&Platform>) -> Option<BoardImage> {
    let Some(wanted) = wanted else {
        return Some(image);
    };
    let same = |had: &Platform| had.satisfies(wanted);
    if same(&image.platform) {
        return Some(image);
    }
    let registry_has = image.image.repo_digest.is_some() && image.platforms.iter().any(same);
    // Its registry's digest stands for both platforms, its id only for the one that is here.
    image.image.id.clear();
    registry_has.then_some(image)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ContainerImage;

    fn found(repo_digest: Option<&str>) -> BoardImage {
        let platform = |text| Platform::read(text).unwrap();
        BoardImage {
            image: ContainerImage {
                id: "sha256:a".to_owned(),
                repo_digest: repo_digest.map(str::to_owned),
            },
            platform: platform("linux/arm64"),
            platforms: vec![platform("linux/arm64"), platform("linux/arm/v7")],
            ..BoardImage::default()
        }
    }

    #[test]
    fn an_image_for_another_platform_is_had_by_its_registrys_digest() {
        let of = |repo_digest, platform| {
            for_platform(found(repo_digest), Some(&Platform::read(platform).unwrap()))
        };
        assert_eq!(of(None, "linux/arm64/v8"), Some(found(None)));
        assert_eq!(of(None, "linux/arm/v7"), None);
        let other = of(Some("a@sha256:b"), "linux/arm/v7").unwrap();
        assert_eq!(
            (other.image.id.as_str(), other.image.repo_digest.as_deref()),
            ("", Some("a@sha256:b"))
        );
        assert_eq!(of(Some("a@sha256:b"), "linux/s390x"), None);
    }
}
