//! Reads and writes the records of unfinished imports.

use crate::api;
use crate::problem::Problem;
use crate::translate::Wanted;
use client::ApiClient;
use management::UnfinishedImport;
use management::api::Call;
use model::Config;
use model::errdefs::Error;
use serde::de::IgnoredAny;

/// All records, each with its config.
async fn all(api: &ApiClient) -> Result<Vec<(Config, UnfinishedImport)>, Error> {
    let filter = api::filter("label", UnfinishedImport::LABEL);
    let configs: Vec<Config> = api.get(&format!("/configs?{filter}")).await?;

    let with_record =
        |config: Config| UnfinishedImport::of_config(&config.spec).map(|record| (config, record));
    Ok(configs.into_iter().filter_map(with_record).collect())
}

/// The record of an app.
///
/// # Errors
/// The API's error.
pub async fn find(api: &ApiClient, app: &str) -> Result<Option<UnfinishedImport>, Error> {
    let mut records = all(api).await?.into_iter().map(|(_, record)| record);
    Ok(records.find(|record| record.app == app))
}

/// Stores a record in place of the app's earlier record.
///
/// # Errors
/// The API's error. The leader refuses if a program mounts one of the volumes.
pub async fn store(api: &ApiClient, record: &UnfinishedImport) -> Result<(), Error> {
    let mut stored = all(api).await?.into_iter();
    if let Some((config, earlier)) = stored.find(|(_, earlier)| earlier.app == record.app) {
        // This update changes nothing, but has the leader check the volumes while the record still exists.
        let path = format!(
            "/configs/{}/update?version={}",
            config.id, config.meta.version.index
        );
        api.call(Call::<IgnoredAny>::new("POST", path).with(&config.spec))
            .await?;

        if earlier == *record {
            return Ok(());
        }
        remove(api, &record.app).await?;
    }

    let create = Call::<IgnoredAny>::new("POST", "/configs/create");
    api.call(create.with(&record.to_config())).await.map(drop)
}

/// Removes an app's record, if there is one.
///
/// # Errors
/// The API's error.
pub async fn remove(api: &ApiClient, app: &str) -> Result<(), Error> {
    for (config, record) in all(api).await? {
        if record.app == app {
            api::delete(api, "configs", config.id.as_str()).await?;
        }
    }
    Ok(())
}

/// Shows in an app's plan what the leader would refuse at the commit. `importing` is the app whose own import
/// asks.
pub(crate) async fn refusal(
    api: &ApiClient,
    wanted: &Wanted,
    importing: Option<&str>,
) -> Result<Option<Problem>, Error> {
    let mut records = all(api).await?;
    records.retain(|(_, record)| Some(record.app.as_str()) != importing);

    let templates = wanted.services.iter().map(|service| &service.spec.task_template);
    for volume in templates.flat_map(|template| template.volumes()) {
        if let Some((_, record)) = records.iter().find(|(_, record)| record.volumes.contains(volume)) {
            return Ok(Some(Problem::error(None, record.refusal(volume))));
        }
    }
    Ok(None)
}
