//! Takes a forgotten app's version and secrets from a backup of the whole cluster.

use super::disaster_recovery::{FOLDER, check_formats, restore_files};
use super::process::run_quietly;
use super::{Backups, Repository};
use backup::job::Work;
use containers::Cluster as _;
use controlapi::Request;
use controlapi::saved_apps::SavedApp;
use fsutil::threads::run_blocking;
use management::AppRecall;
use model::settings::backup::{REPOSITORY, key_and_access};
use model::{CLUSTER_PATH, Hidden, Snapshot};
use server::Error;

impl Backups {
    /// Gives the cluster the app's version and secrets back. Runs on the leader.
    ///
    /// # Errors
    /// If none of the snapshots has the app, or the cluster has a version of the app again.
    pub async fn recall_app(&self, wish: &AppRecall) -> Result<(), Error> {
        let view = self.cluster.manager()?.merged().await?.view;
        let secret = view.backup_place(wish.place);
        let secret = secret.ok_or_else(|| Error::NotFound(wish.place.missing().to_owned()))?;
        let location = REPOSITORY.get(&secret.spec).unwrap_or_default();
        let (key, access) = key_and_access(&secret.spec).unwrap_or_default();
        let (key, access) = (Hidden::new(key), Hidden::new(access));
        let repository = self.places.repository(&location, &key, &access).await?;

        // The slot also keeps the restore of a cluster away from the folder.
        let _slot = self.slot.acquire().await;
        let all: Vec<Snapshot> = run_quietly(&repository.job(Work::List))
            .await
            .map_err(Error::Invalid)?;
        let find = |id: &String| all.iter().find(|one| one.path == CLUSTER_PATH && one.id == *id);

        let mut failure = Error::NotFound(format!(
            "no backup of the whole cluster has the compose file of {0} from that time. Deploy {0} with its old \
             passwords, and repeat the restore",
            wish.app
        ));
        for state in wish.states.iter().take(AppRecall::MAX_STATES).filter_map(find) {
            match Box::pin(self.read_app(&repository, state, wish)).await {
                Ok(Some(saved)) => return self.cluster.submit(Request::RecallApp(Box::new(saved))).await,
                Ok(None) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    async fn read_app(
        &self,
        repository: &Repository,
        state: &Snapshot,
        wish: &AppRecall,
    ) -> Result<Option<SavedApp>, Error> {
        let folder = self.cluster.node.config.state_dir.join(FOLDER);
        let restored = restore_files(repository, state, &folder).await;

        let (app, time) = (wish.app.clone(), wish.time);
        let read = run_blocking(move || {
            let store = restored.and_then(|()| {
                let store = check_formats(&folder).and_then(|()| node::read_cluster_copy(&folder));
                store.map_err(|error| Error::Invalid(format!("{error:#}")))
            });

            // The folder has the cluster's keys unencrypted.
            atomicfile::remove_folder(&folder)?;
            Ok(SavedApp::of(&store?, &app, time, &mut rand::rng()))
        });
        read.await.map_err(Error::internal)?
    }
}
