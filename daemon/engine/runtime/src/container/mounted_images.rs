//! Images that a container mounts (`--mount type=image`).
//!
//! Each has a view of its layers. Labels of the container's root snapshot keep the view and the image's config from containerd's garbage collector,
//! so they outlive the image's name, and go with the container.

use super::{Container, IMAGE_LABEL};
use crate::layers::layers;
use crate::oci::{self, MountedImage};
use containerd::{SNAPSHOTTER, snapshot};
use exec::Error;
use fsutil::subpath::{self, Mounted};
use fsutil::threads::run_blocking;
use model::{ContainerSpec, Mount};
use volumes::anonymous_id;

impl Container {
    fn view_key(&self, mount: &Mount) -> String {
        anonymous_id(&self.id, mount.target.as_deref().unwrap_or_default())
    }

    /// Gets the images, unless the container has them from an earlier start. Its root file system must exist.
    pub(super) async fn hold_mounted_images(
        &self,
        container: &ContainerSpec,
    ) -> Result<Vec<MountedImage>, Error> {
        let (client, mut all) = (&self.engine.client, Vec::new());
        for mount in container.image_mounts() {
            let (key, name) = (self.view_key(mount), mount.source.clone().unwrap_or_default());
            let id_label = format!("{IMAGE_LABEL}.{key}");
            let held = snapshot::labels(client, &self.id).await?.remove(&id_label);
            let has_view = snapshot::parent_of(client, &key).await?.is_some();
            let id = match held.filter(|_| has_view) {
                Some(id) => id,
                None => {
                    let image = self
                        .engine
                        .images
                        .for_service(&name, self.credentials(&name))
                        .await?;
                    let view_label = format!("containerd.io/gc.ref.snapshot.{SNAPSHOTTER}/{key}");
                    let labels = [(id_label, image.id.clone()), (view_label, key.clone())];
                    snapshot::remove(client, key.clone()).await;
                    snapshot::label(client, &self.id, labels.into()).await?;
                    snapshot::view(client, &key, &image.snapshot).await?;
                    image.id
                }
            };
            let place = oci::image_part(&self.engine.places(&self.id), mount).place;
            all.push(MountedImage { name, id, place });
        }
        Ok(all)
    }

    /// Mounts the images where the OCI runtime finds them, until the result is dropped.
    pub(super) async fn mount_images(&self) -> Result<Vec<Mounted>, Error> {
        let container = self.expanded()?.spec.container_spec.unwrap_or_default();
        let mut all = Vec::new();
        for mount in container.image_mounts() {
            let view = layers(&snapshot::mounts(&self.engine.client, &self.view_key(mount)).await?);
            let folders = if view.lower.is_empty() {
                vec![view.upper]
            } else {
                view.lower
            };
            let part = oci::image_part(&self.engine.places(&self.id), mount);
            all.push(run_blocking(move || subpath::mount_of_image(&folders, &part)).await??);
        }
        Ok(all)
    }
}
