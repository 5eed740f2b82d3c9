//! The image of a new container: which one its name means, and which boards can run it therefore.
//!
//! An image that a manager or a trusted worker has is the one that is meant, and no registry is asked for it. It runs on all boards: they copy it from each
//! other. Of several that users gave the same name on different boards, the newest is meant.

use super::AskedBoard;
use super::new_container::NewContainer;
use super::ports::publish_all;
use crate::images::familiar;
use crate::{BoardImage, Containers, Error};
use futures::future::join_all;
use model::{Hidden, NameClaim, Node, NodeState, Platform};
use std::time::Duration;

/// For a board to say whether it has an image. Also for the leader's own: nobody could create containers while its containerd hangs.
const TIMEOUT: Duration = Duration::from_secs(3);

impl Containers {
    /// Chooses the image, and keeps the container to boards that it runs on.
    ///
    /// # Errors
    /// 404 if neither a board nor the registry has it: then the docker command pulls it, and tells its user what is wrong with it.
    pub(super) async fn choose_image(
        &self,
        new: &mut NewContainer,
        name: &str,
        asked: Option<&AskedBoard>,
        auth: Option<Hidden<String>>,
    ) -> Result<(), Error> {
        let known = asked.and_then(|asked| Some((asked.node.as_str(), asked.image.clone()?)));
        if self.choose_known_image(new, name, known).await? {
            return Ok(());
        }
        match self.boards.registry_platforms(name, auth).await {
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
                Err(Error::NotFound(format!("No such image: {}", familiar(name))))
            }
        }
    }

    /// Chooses an image that a board has; false if none has it.
    async fn choose_known_image(
        &self,
        new: &mut NewContainer,
        name: &str,
        asked: Option<(&str, BoardImage)>,
    ) -> Result<bool, Error> {
        let platform = new.standalone.platform.clone();
        let suits =
            |(node, image): (String, BoardImage)| Some((node, for_platform(image, platform.as_ref())?));
        let asked = asked.and_then(|(node, image)| suits((node.to_owned(), image)));
        let image = match asked {
            Some((_, image)) if image.image.repo_digest.is_some() => image,
            asked => {
                let nodes = self.cluster.members().await?;
                let all = self.holders(&nodes, name).await.into_iter();
                let all: Vec<_> = all.filter_map(suits).chain(asked).collect();
                match newest(&all) {
                    Some(image) => image.clone(),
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

    /// Trusted boards that have an image by this name or id, and that image.
    async fn holders(&self, nodes: &[Node], name: &str) -> Vec<(String, BoardImage)> {
        let asked = nodes.iter().map(async |node| {
            let is_asked = node.status.state != NodeState::Down && node.is_trusted();
            if !is_asked && !self.cluster.is_me(node) {
                return None;
            }
            let board = self.boards.of(node);
            let image = tokio::time::timeout(TIMEOUT, board.image(name)).await.ok()?;
            Some((node.id.to_string(), image.ok()?))
        });
        join_all(asked).await.into_iter().flatten().collect()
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

/// The image that got its name last, as boards choose it for services, too.
fn newest(all: &[(String, BoardImage)]) -> Option<&BoardImage> {
    let all = all.iter().map(|(_, image)| image);
    all.max_by_key(|image| NameClaim::new(image.tagged, &image.image.id))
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
            exposed: Vec::new(),
            tagged: None,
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

    #[test]
    fn the_image_that_got_its_name_last_is_meant() {
        let image = |id: &str, second| {
            let mut image = found(None);
            image.image.id = id.to_owned();
            image.tagged = Some(model::Timestamp::from_second(second).unwrap());
            (id.to_owned(), image)
        };
        let all = [image("b", 2), image("c", 3), image("a", 3)];
        assert_eq!(newest(&all), Some(&all[1].1));
        assert_eq!(newest(&[]), None);
    }
}
