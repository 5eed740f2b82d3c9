//! `docker tag` and `docker rmi`: names that users give to images and take away.

use crate::commit::parse_tag;
use crate::records::{self, LOCAL_LABEL, TAGGED_LABEL};
use crate::{Images, Reference};
use containerd::Client;
use containerd_client::types::Descriptor;
use exec::Error;
use jiff::SignedDuration;
use model::{LocalImage, Timestamp, errdefs};
use std::collections::HashMap;

impl Images {
    /// Gives an image another name, which another image may have had.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for what is no name, [`errdefs::Error::NotFound`] if the image is not here.
    pub async fn tag(&self, image: &LocalImage, to: &str) -> Result<(), errdefs::Error> {
        let reference = parse_tag(to)?;
        for record in records::list(&self.client).await? {
            let id = records::id_of(&self.client, &record).await;
            if id.is_ok_and(|id| id == image.id) {
                let (target, names) = (record.target.unwrap_or_default(), [reference.clone()]);
                let named = self.give_names(&self.client, &image.id, &target, &names);
                named.await?;
                self.publish("tag", &image.id, &reference.familiar());
                return Ok(());
            }
        }
        Err(errdefs::Error::NotFound(format!("No such image: {}", image.id)))
    }

    /// Gives an image names of the user's own, which other images may have had. One without any is recorded by its id: containerd would
    /// collect it otherwise.
    ///
    /// On all boards a name means the image that got it last, by the clock of the board where it did. So if another board's
    /// clock is ahead, the name gets a time just after the one that is noted there.
    pub(crate) async fn give_names(
        &self,
        client: &Client,
        id: &str,
        target: &Descriptor,
        names: &[Reference],
    ) -> Result<(), Error> {
        let local = || HashMap::from([(LOCAL_LABEL.to_owned(), "true".to_owned())]);
        if names.is_empty() {
            return records::put(client, id, target.clone(), local()).await;
        }
        let sources = self.sources().await;
        for name in names {
            let (full, mut labels) = (name.to_string(), local());
            let others = sources.find(&full).await.into_iter();
            let others = others.filter(|(_, image)| image.is_local);
            if let Some(newest) = others.map(|(_, image)| image.tagged).max()
                && newest.as_millisecond() >= Timestamp::now().as_millisecond()
                && let Ok(next) = newest.checked_add(SignedDuration::from_millis(1))
            {
                labels.insert(TAGGED_LABEL.to_owned(), next.to_string());
            }
            records::put(client, &full, target.clone(), labels).await?;
        }
        Ok(())
    }

    /// Takes a name away from an image: a tag, a name with a digest, or its id, which keeps an image without other names. Take the id last: its
    /// event says that the image was deleted. What nothing else holds is gone afterwards.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for what is no name.
    pub async fn untag(&self, image: &LocalImage, name: &str) -> Result<(), errdefs::Error> {
        let (action, full) = if name == image.id {
            ("delete", name.to_owned())
        } else {
            let reference = Reference::parse(name).map_err(errdefs::Error::Invalid)?;
            ("untag", reference.to_string())
        };
        records::remove(&self.client, &full).await?;
        self.publish(action, &image.id, name);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::fetch::tests::{archive, images, import};
    use containerd::testing::Containerd;

    #[tokio::test]
    async fn an_image_without_a_name_stays_until_its_id_is_taken_away() {
        let engine = Containerd::start().await.unwrap();
        let images = images(&engine);
        let id = import(&images, archive(&[("file", b"hello")]), &[]).await;
        let image = images.list().await.unwrap().remove(0);
        images.tag(&image, "mine:1").await.unwrap();
        images.untag(&image, "mine:1").await.unwrap();
        assert_eq!(images.list().await.unwrap().len(), 1);
        images.untag(&image, &id).await.unwrap();
        assert!(images.list().await.unwrap().is_empty());
        let (events, _) = images.events.subscribe();
        let actions: Vec<&str> = events.iter().map(|event| event.action.as_str()).collect();
        assert_eq!(actions, ["import", "tag", "untag", "delete"]);
    }
}
