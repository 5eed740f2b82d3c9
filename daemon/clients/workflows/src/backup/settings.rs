//! A place of backups and its key: a secret of the cluster, with the settings in its labels.

use anyhow::Context as _;
use client::{ApiClient, status};
use http::Method;
use management::api;
use management::places::PlaceStatus;
use model::settings::backup::{self, REPOSITORY};
use model::{BackupPlace, Labels, Secret, SecretSpec};
use serde_json::{Value, json};

/// A repository of the cluster.
pub struct Settings {
    /// The place that it is, or is to be.
    pub place: BackupPlace,
    /// Its location, as restic writes it; a folder is `BOARD:PATH`.
    pub repository: String,
    /// Its key.
    pub key: String,
    /// The credentials for the repository's server; null for a disk.
    pub access: Value,
    /// The secret's labels, with the schedule and the status.
    pub labels: Labels,
    secret: Secret,
}

impl Settings {
    /// Settings for a repository that the cluster may not know yet.
    pub fn new(repository: String, key: String) -> Self {
        Self {
            place: BackupPlace::First,
            repository,
            key,
            access: Value::Null,
            labels: Labels::new(),
            secret: Secret::default(),
        }
    }

    /// The first place.
    ///
    /// # Errors
    /// If backups are not set up. The error says what to do.
    pub async fn read(api_client: &ApiClient) -> anyhow::Result<Self> {
        Self::of(api_client, BackupPlace::First).await
    }

    /// Asks the leader for a place.
    ///
    /// # Errors
    /// If that place is not set up. The error says what to do.
    pub async fn of(api_client: &ApiClient, place: BackupPlace) -> anyhow::Result<Self> {
        let secret = api_client
            .call(api::backup_place((!place.is_first()).then_some("second")))
            .await?;
        let labels = secret.spec.labels.clone().unwrap_or_default();
        let (key, access) =
            backup::key_and_access(&secret.spec).context("the backup secret contains no key")?;
        Ok(Self {
            place,
            repository: REPOSITORY.get(&labels).unwrap_or_default(),
            key,
            access,
            labels,
            secret,
        })
    }

    /// All places, the first one first.
    ///
    /// # Errors
    /// If backups are not set up. The error says what to do.
    pub async fn all(api_client: &ApiClient) -> anyhow::Result<Vec<Self>> {
        let first = Self::read(api_client).await?;
        match Self::of(api_client, BackupPlace::Second).await {
            Ok(second) => Ok(vec![first, second]),
            Err(error) if status(&error).is_some_and(|status| status != 404) => Err(error),
            Err(_) => Ok(vec![first]),
        }
    }

    /// What the leader remembers about the place.
    pub fn status(&self) -> PlaceStatus {
        PlaceStatus::of_labels(&self.labels)
    }

    /// The location without the user and password of its URL.
    pub fn public_location(&self) -> String {
        without_login(&self.repository)
    }

    /// The body of a request for work on the repository. `more`: the action's arguments.
    pub fn request(&self, action: &str, more: Value) -> Value {
        let mut request = json!({
            "Repository": self.repository, "Key": self.key, "Access": self.access, "Action": action,
        });
        if let (Some(all), Value::Object(more)) = (request.as_object_mut(), more) {
            all.extend(more);
        }
        request
    }

    /// Changes the labels.
    ///
    /// # Errors
    /// If the leader rejects the change.
    pub(super) async fn write_labels(&self, api_client: &ApiClient) -> anyhow::Result<()> {
        let Secret { id, meta, .. } = &self.secret;
        let path = format!("/secrets/{id}/update?version={}", meta.version.index);
        let spec = json!({ "Name": self.place.secret(), "Labels": self.labels });
        api_client.ask(Method::POST, &path, Some(spec)).await?;
        Ok(())
    }

    /// Makes this the cluster's place, with these labels. The schedule stays.
    ///
    /// # Errors
    /// If the cluster rejects the place. Nothing is changed then.
    pub async fn store(&self, api_client: &ApiClient) -> anyhow::Result<()> {
        Ok(api_client.call(api::set_backup_place(&self.spec())).await?)
    }

    fn spec(&self) -> SecretSpec {
        let mut labels = self.labels.clone();
        REPOSITORY.set(&mut labels, Some(self.repository.clone()));
        backup::secret(self.place, labels, &self.key, &self.access)
    }

    /// Ends the backups to this place. Its repository stays.
    ///
    /// # Errors
    /// If the leader rejects the change.
    pub async fn remove(&self, api_client: &ApiClient) -> anyhow::Result<()> {
        api_client
            .ask(Method::DELETE, &format!("/secrets/{}", self.secret.id), None)
            .await?;
        Ok(())
    }
}

/// A repository's location without the user and password of its URL.
pub fn without_login(repository: &str) -> String {
    let parts = repository
        .split_once("://")
        .and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once('@')?.1)));
    parts.map_or(repository.to_owned(), |(scheme, rest)| {
        format!("{scheme}://{rest}")
    })
}
