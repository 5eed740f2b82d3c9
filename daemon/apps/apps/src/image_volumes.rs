//! Names the volumes that an image declares. Compose keeps such a volume when it recreates a container, but each new task would get an
//! empty one.

use crate::api::{self, items, text};
use crate::cluster::Cluster;
use crate::data::{Places, Substitutes};
use crate::problem::{Problem, Severity};
use crate::source::Source;
use crate::translate::{Wanted, WantedService};
use crate::{lines, names, ready};
use client::ApiClient;
use futures::future::join_all;
use model::errdefs::Error;
use model::{Mount, STACK_LABEL, Service, ServiceSpec, VolumeOptions};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The number of concurrent lookups.
const AT_ONCE: usize = 6;
/// The most volumes of one image that get names.
const MAX_VOLUMES: usize = 32;

/// Adds the volumes of images to an app's services.
pub(crate) struct ImageVolumes<'a> {
    pub api: &'a ApiClient,
    pub app: &'a str,
    pub source: &'a Source,
    pub cluster: &'a Cluster,
    /// The places of the app's data. The anonymous volumes of running tasks are added.
    pub before: &'a mut Places,
    /// Those anonymous volumes that stay in use, by the names that they would have got.
    pub adopted: Substitutes,
    pub problems: Vec<Problem>,
}

impl ImageVolumes<'_> {
    pub async fn add(&mut self, services: &mut [WantedService]) -> Result<(), Error> {
        for some in services.chunks_mut(AT_ONCE) {
            let lookups: Vec<_> = some.iter().map(|service| self.declared(service)).collect();
            let answers = join_all(lookups).await;
            for (service, declared) in some.iter_mut().zip(answers) {
                let declared = declared.unwrap_or_else(|| self.named_before(service));
                for target in declared.iter().take(MAX_VOLUMES) {
                    self.add_one(service, target.trim_end_matches('/')).await?;
                }
            }
        }
        Ok(())
    }

    /// The paths that a service's image declares; none if they can't be known now, or only by a later release.
    async fn declared(&self, service: &WantedService) -> Option<Vec<String>> {
        let (tagged, _) = service.spec.image().split_once('@')?;
        // Files of the catalog name all paths with data, and a lookup can count against a registry's limit of pulls.
        let entry = self.source.origin.as_deref().and_then(ready::find);
        if entry.is_some_and(|entry| entry.file().contains(tagged)) {
            return None;
        }
        self.api
            .get(&format!("/distribution/{}/volumes", service.spec.image()))
            .await
            .ok()
    }

    /// The paths to which an earlier deployment has given such volumes.
    fn named_before(&self, service: &WantedService) -> Vec<String> {
        let places = self.before.get(&service.spec.name).into_iter().flatten();
        let is_named = |(target, source): &(&String, &String)| {
            let name = self.name(service, target);
            self.source.volumes.get(&name).unwrap_or(&name) == *source
        };
        places
            .filter(is_named)
            .map(|(target, _)| target.clone())
            .collect()
    }

    /// The name that an anonymous volume in the file would get. As under Compose, each replica has a volume of its own.
    fn name(&self, service: &WantedService, target: &str) -> String {
        let has_replicas = service.spec.replicas().is_some_and(|replicas| replicas > 1);
        let slot = if has_replicas { "-{{.Task.Slot}}" } else { "" };
        format!("{}_{}-{}{slot}", self.app, service.key, names::slug(target))
    }

    async fn add_one(&mut self, service: &mut WantedService, target: &str) -> Result<(), Error> {
        let name = self.name(service, target);
        let container = service.spec.task_template.container_spec.get_or_insert_default();
        let is_there = |mount: &Mount| mount.target.as_deref() == Some(target);
        if !target.starts_with('/') || container.mounts.iter().flatten().any(is_there) {
            return Ok(());
        }
        container.mounts.get_or_insert_default().push(Mount {
            kind: Some("volume".to_owned()),
            source: Some(name.clone()),
            target: Some(target.to_owned()),
            volume_options: Some(VolumeOptions {
                labels: Some([(STACK_LABEL.to_owned(), self.app.to_owned())].into()),
                ..VolumeOptions::default()
            }),
            ..Mount::default()
        });
        let places = self.before.entry(service.spec.name.clone()).or_default();
        if places.contains_key(target) {
            return Ok(());
        }
        let anonymous = match self.cluster.service(&service.spec.name) {
            Some(current) => anonymous_volumes(self.api, current, target).await?,
            None => Vec::new(),
        };
        places.extend(anonymous.first().map(|first| (target.to_owned(), first.clone())));
        if let [only] = anonymous.as_slice()
            && crate::data::is_plain_volume(&name)
        {
            self.adopted.insert(name, only.clone());
        }
        let key = &service.key;
        let text = format!(
            "{key}: its image keeps files at {target}, so a volume is mounted there, and the service stays with that volume. If the files \
             are disposable, add tmpfs: {target}."
        );
        let line = lines::of_key(&self.source.file, &["services", key, "image"], "");
        self.problems.push(Problem::new(Severity::Note, line, text));
        Ok(())
    }
}

/// The volumes of renamed services, each with the volume that the service had at the same path. Of several services that are gone, the
/// image tells which was renamed.
pub(crate) fn of_renamed(before: &Places, wanted: &Wanted, cluster: &Cluster) -> Vec<(String, String)> {
    let specs = || wanted.services.iter().map(|service| &service.spec);
    let is_new = |new: &&ServiceSpec| {
        cluster.service(&new.name).is_none() && before.get(&new.name).is_none_or(|places| places.is_empty())
    };
    let repository = |spec: &ServiceSpec| {
        let tagged = spec.image().split('@').next().unwrap_or_default();
        tagged
            .rsplit_once(':')
            .filter(|(_, tag)| !tag.contains('/'))
            .map_or(tagged, |(name, _)| name)
            .to_owned()
    };
    let mut pairs: BTreeMap<(String, String), bool> = BTreeMap::new();
    for (name, places) in before
        .iter()
        .filter(|(name, _)| specs().all(|new| new.name != **name))
    {
        let image = cluster.service(name).map(|old| repository(&old.spec));
        for new in specs().filter(is_new) {
            for (target, volume) in spec::data_places(new) {
                if let Some(old) = places.get(&target) {
                    *pairs.entry((volume, old.clone())).or_default() |= image == Some(repository(new));
                }
            }
        }
    }
    let certain = pairs.iter().filter(|(pair, has_image)| {
        let mut rivals = pairs
            .iter()
            .filter(|(other, _)| (other.0 == pair.0) != (other.1 == pair.1));
        rivals.all(|(_, rival_has_image)| **has_image && !*rival_has_image)
    });
    certain.map(|(pair, _)| pair.clone()).collect()
}

/// The volumes that a service's running tasks have at a path.
async fn anonymous_volumes(api: &ApiClient, service: &Service, target: &str) -> Result<Vec<String>, Error> {
    let tasks: Vec<Json> = api
        .get(&format!("/tasks?{}", api::filter("service", service.id.as_str())))
        .await?;
    let runs = |task: &&Json| task["Status"]["State"] == "running" && task["DesiredState"] == "running";
    let mut found = Vec::new();
    // Of several volumes, none can be adopted.
    for task in tasks.iter().filter(runs).take(2) {
        let id = text(&task["Status"]["ContainerStatus"]["ContainerID"]);
        // Only its own board knows a task's container.
        let path = format!("/bramble/nodes/{}/containers/{id}/json", text(&task["NodeID"]));
        let container: Json = api.get(&path).await?;
        let is_there = |mount: &&Json| {
            mount["Type"] == "volume" && text(&mount["Destination"]).trim_end_matches('/') == target
        };
        let mounts = items(&container["Mounts"]).iter().filter(is_there);
        found.extend(mounts.map(|mount| crate::cluster::volume_name(mount).to_owned()));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data;
    use crate::translate::translate;
    use serde_json::json;

    /// Services by their keys and images, each with a volume that is named after the service.
    fn wanted(services: &[(&str, &str)]) -> Wanted {
        let mut project = json!({});
        for (key, image) in services {
            project["services"][*key] =
                json!({ "image": image, "volumes": [{ "type": "volume", "target": "/data" }] });
        }
        translate("a", &Source::default(), &project, &Cluster::default())
    }

    #[test]
    fn a_renamed_service_can_keep_its_volume_unless_two_could_be_meant() {
        let mut cluster = Cluster::default();
        for WantedService { spec, .. } in wanted(&[("db", "mongo:7"), ("queue", "redis")]).services {
            cluster.services.push(Service {
                spec,
                ..Service::default()
            });
        }
        let kept = |services: &[(&str, &str)]| {
            json!(data::substitutes(
                &data::places("a", &cluster),
                &wanted(services),
                &cluster
            ))
        };
        assert_eq!(
            kept(&[("db", "mongo:7"), ("jobs", "valkey")]),
            json!({ "a_jobs-data": "a_queue-data" })
        );
        assert_eq!(
            kept(&[("store", "mongo:8"), ("jobs", "redis")]),
            json!({ "a_jobs-data": "a_queue-data", "a_store-data": "a_db-data" })
        );
        assert_eq!(kept(&[("jobs", "valkey")]), json!({}));
    }
}
