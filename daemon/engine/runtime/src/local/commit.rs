//! `docker commit`: an image of a container, as it is now.

use super::Local;
use images::Commit;
use model::{LocalContainer, errdefs};

impl Local {
    /// Makes an image of a container: its own, and what the container changed of it, in one more layer.
    ///
    /// # Errors
    /// [`errdefs::Error::Invalid`] for what is no name.
    pub async fn commit(&self, container: &LocalContainer, commit: Commit) -> Result<String, errdefs::Error> {
        let comment = commit.comment.clone();
        let images = &self.engine.images;
        let id = images.commit(&container.image_id, &container.id, commit).await?;
        self.publish(container, "commit", &[("comment", comment)]);
        Ok(id)
    }
}
