//! Everything that a container needs before it can start: root file system, network, volumes, files, spec, and containerd's record.

use super::{Container, IMAGE_LABEL, TASK_LABEL};
use crate::container_files;
use crate::copied_configs::{self, Copies};
use crate::docker_layout;
use crate::health::Check;
use crate::layers::layers;
use crate::oci::{self, Joined, Parts, SecretMount, User};
use crate::route_hosts::RouteHosts;
use crate::secrets;
use containerd::{SNAPSHOTTER, ignore_exists, status_error};
use containerd_client::services::v1::container::Runtime as RuntimeName;
use containerd_client::services::v1::{Container as Record, CreateContainerRequest, UpdateContainerRequest};
use exec::Error;
use fsutil::rootfs::RootFs;
use fsutil::threads::run_blocking;
use images::ImageConfig;
use model::{ContainerSpec, LocalLayers, Task};
use prost_types::{Any, FieldMask};
use spec::template;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use volumes::Use;

/// Small static init programs, as distributions install them.
const INITS: [&str; 3] = [
    "/usr/libexec/docker/docker-init",
    "/usr/bin/docker-init",
    "/usr/bin/tini-static",
];

impl Container {
    /// Makes all of it. What an earlier try has made is made anew, but for its root file system.
    pub async fn make(&self) -> Result<(), Error> {
        self.engine.recovery.wait_until_usable().await?;
        match Box::pin(self.make_unredacted()).await {
            Ok(()) => Ok(()),
            Err(error) => {
                self.engine.failing_images.note_failure(&self.task);
                Err(self.redacted(error).await)
            }
        }
    }

    async fn make_unredacted(&self) -> Result<(), Error> {
        let default = ContainerSpec::default();
        let mut task = self.expanded()?;
        if let Some(container) = &mut task.spec.container_spec
            && !Path::new(oci::DOCKERS_VOLUMES).exists()
        {
            oci::find_volumes(container, &self.engine.places(&self.id).volumes);
        }
        if let Some(container) = &task.spec.container_spec {
            Box::pin(self.engine.volumes.check_folders(container)).await?;
        }
        self.make_sources(&mut task).await?;
        secrets::fill_placeholders(&self.engine.secrets, &mut task).await?;
        let container = task.spec.container_spec.as_ref().unwrap_or(&default);
        let image = self
            .with_rootfs(container.image.as_deref().unwrap_or_default())
            .await?;
        secrets::mount_files(
            &self.engine.secrets,
            &self.files_folder(),
            &task,
            &self.engine.board,
        )
        .await?;
        let (network, joined) = (self.attach_unstarted().await?, self.joined().await?);
        let layers = layers(&self.rootfs().await?);
        let upper = PathBuf::from(&layers.upper);
        let marked = run_blocking(move || docker_layout::mark(&upper)).await?;
        marked.map_err(not_written)?;
        let user = user(container, &image.config, layers.clone()).await?;
        let mut uses = oci::uses(&self.id, &image.config, container)?;
        uses.iter_mut().for_each(|used| set_owner(used, &user));
        Box::pin(self.acquire_volumes(uses.clone(), layers)).await?;
        Box::pin(self.engine.volumes.begin_checks(self.lasting_data(&uses))).await;

        keep_read_only(
            &mut task,
            &Box::pin(self.engine.volumes.read_only_among(&uses)).await?,
        );
        let container = task.spec.container_spec.as_ref().unwrap_or(&default);
        let (mounted, copies) = self.secrets_and_configs(container);
        give_to(&user, copies).await?;
        let mounted_images = Box::pin(self.hold_mounted_images(container)).await?;
        // Before the spec reads the nodes: a reset in between then shows as a change.
        self.record_devices().await?;
        let files = self.run_folder();
        let parts = Parts {
            task: &task,
            image: &image.config,
            user,
            network: network.as_ref(),
            joined: &joined,
            namespaces: self.joined_namespaces().await?,
            board: &self.engine.board,
            files: &files,
            options: &self.options,
            devices: &oci::devices_of(&self.options)?,
            secrets: &mounted,
            uses: &uses,
            mounted_images: &mounted_images,
            places: &self.engine.places(&self.id),
            init: INITS.iter().map(Path::new).find(|path| path.is_file()),
            sysinfo: self.engine.sysinfo,
        };
        let spec = self.oci_spec(&parts)?;
        let check = health_check(&task, container, &image.config)?;
        self.write_files(&parts, check).await?;
        self.record(image.name, image.id, spec).await
    }

    async fn record_devices(&self) -> Result<(), Error> {
        if self.options.devices.is_empty() {
            return Ok(());
        }
        let given = self.engine.given_devices.clone();
        let (id, devices) = (self.id.clone(), self.options.devices.clone());
        run_blocking(move || given.record(&id, &devices)).await
    }

    /// Its included folders, and the anonymous volumes that it will mount again. A service's next task gets
    /// new anonymous volumes.
    fn lasting_data(&self, uses: &[Use]) -> Vec<String> {
        let standalone = self.task.origin.standalone.as_ref();
        let is_kept = standalone.is_some_and(|container| !container.auto_remove);
        let anonymous = uses
            .iter()
            .filter(|used| is_kept && used.anonymous && used.options.is_none());

        let included = spec::BackupChoice::checked(&self.task.spec).included;
        anonymous.map(|used| used.name.clone()).chain(included).collect()
    }

    /// The secrets and configs that it mounts, and the configs that are copied into its volumes.
    fn secrets_and_configs(&self, container: &ContainerSpec) -> (Vec<SecretMount>, Copies) {
        let mut mounted = secrets::mounts(&self.files_folder(), container);
        let copies = copied_configs::take(&mut mounted, container, &self.engine.places(&self.id).volumes);
        (mounted, copies)
    }

    /// Copies configs into its volumes. Not before its start: while it is made, its predecessor may still write there.
    pub(super) async fn copy_configs(&self) -> Result<(), Error> {
        if !self
            .spec()
            .and_then(|spec| spec.labels.as_ref())
            .is_some_and(|labels| labels.contains_key(model::COPIED_CONFIGS_LABEL))
        {
            return Ok(());
        }
        let (_, copies) = self.secrets_and_configs(&self.expanded()?.spec.container_spec.unwrap_or_default());
        let copied = self
            .engine
            .volumes
            .run_remote(move || copied_configs::apply(&copies))
            .await?;
        copied.map_err(|error| Error::Fatal(format!("copying the app's files into its volume: {error}")))
    }

    /// Builds its spec, as JSON, and chooses its shim.
    fn oci_spec(&self, parts: &Parts<'_>) -> Result<Vec<u8>, Error> {
        let mut spec = oci::build(parts)?;
        if let Some(resources) = spec
            .linux_mut()
            .as_mut()
            .and_then(|linux| linux.resources_mut().as_mut())
        {
            self.engine.oci_runtime.adapt(resources, parts.sysinfo.cgroup_v2);
        }
        self.engine.oci_runtime.filters.annotate(&mut spec);
        let has_volumes = !parts.uses.is_empty();
        self.engine.shims.assign(
            &self.id,
            parts.task,
            has_volumes,
            &self.engine.hangs.ids(),
            &mut spec,
        );
        serde_json::to_vec(&spec).map_err(|error| Error::Fatal(format!("a container's spec: {error}")))
    }

    /// Makes folders of the board that it mounts, and says which are not there. Some may be on a server that is gone.
    async fn make_sources(&self, task: &mut Task) -> Result<(), Error> {
        let Some(mut container) = task
            .spec
            .container_spec
            .take_if(|container| oci::binds(container))
        else {
            return Ok(());
        };
        let make = move || oci::make_sources(&mut container).map(|()| Box::new(container));
        task.spec.container_spec = Some(*self.engine.volumes.run_remote(make).await??);
        Ok(())
    }

    /// The replicated volumes that its predecessor may have open on another board.
    fn handed_over_volumes(&self) -> &[String] {
        let handover = self.task.origin.handover.as_ref();
        handover.map_or(&[], |handover| &handover.volumes)
    }

    /// Acquires its volumes, and says which of their parts are not there, before the container is.
    async fn acquire_volumes(&self, uses: Vec<Use>, layers: LocalLayers) -> Result<(), Error> {
        self.check_reserved_volumes(&uses).await?;
        let volumes = &self.engine.volumes;
        let mut later = self.handed_over_volumes().to_vec();
        later.retain(|name| !volumes.is_open(name));
        let image = root(layers);
        loop {
            match volumes
                .acquire_except(&self.id, uses.clone(), image.clone(), &later)
                .await
            {
                // A user waits for a standalone container's answer. After a boot, its agent retries.
                Err(Error::Because(model::errdefs::Reason::WaitsForShare, text))
                    if self.task.is_standalone() =>
                {
                    return Err(Error::Temporary(text));
                }
                Err(Error::Because(model::errdefs::Reason::WaitsForShare, _)) => {
                    Box::pin(volumes.wait_for_shares(&self.id)).await;
                }
                acquired => break acquired?,
            }
        }
        // Another container may create a standalone container's folder before the start.
        if !later.is_empty() || self.task.is_standalone() {
            return Ok(());
        }
        let subpaths = volumes.mount_subpaths(self.subpaths()?).await?;
        run_blocking(move || drop(subpaths)).await
    }

    /// Waits for the volumes that its predecessor had open while it was made.
    pub(super) async fn take_over_volumes(&self) -> Result<(), Error> {
        if self.handed_over_volumes().is_empty() {
            return Ok(());
        }
        let image = root(layers(&self.rootfs().await?));
        self.engine.volumes.acquire_replicated(&self.id, image).await
    }

    /// Creates or updates containerd's record of it.
    async fn record(&self, image: String, image_id: String, spec: Vec<u8>) -> Result<(), Error> {
        let spec = Any {
            type_url: "types.containerd.io/opencontainers/runtime-spec/1/Spec".to_owned(),
            value: spec,
        };
        let record = Record {
            id: self.id.clone(),
            labels: HashMap::from([
                (TASK_LABEL.to_owned(), self.task.id.to_string()),
                // Held also when the image loses its name.
                (IMAGE_LABEL.to_owned(), image_id),
            ]),
            image,
            runtime: Some(RuntimeName {
                name: "io.containerd.runc.v2".to_owned(),
                options: None,
            }),
            spec: Some(spec),
            snapshotter: SNAPSHOTTER.to_owned(),
            snapshot_key: self.id.clone(),
            ..Record::default()
        };
        let has_share = self
            .task
            .spec
            .volumes()
            .any(|name| self.engine.volumes.share(name).is_some());

        let mut containers = self.engine.client.containers();
        let request = CreateContainerRequest {
            container: Some(record.clone()),
        };
        let created = ignore_exists(containers.create(request).await).map_err(status_error("container"))?;
        if created.is_some() {
            self.publish("create", &[]);
        } else if self.task.is_standalone() || !self.options.devices.is_empty() || has_share {
            // What is wanted of it, the numbers of its devices, or a share's option `ro` may have changed.
            let request = UpdateContainerRequest {
                container: Some(record),
                update_mask: Some(FieldMask {
                    paths: vec!["spec".to_owned()],
                }),
            };
            containers
                .update(request)
                .await
                .map_err(status_error("container"))?;
        }
        Ok(())
    }

    /// The task with all templates filled in. A standalone container has none.
    pub(super) fn expanded(&self) -> Result<Task, Error> {
        let mut task = self.task.clone();
        if let Some(container) = task
            .spec
            .container_spec
            .as_mut()
            .filter(|_| !self.task.is_standalone())
        {
            let data = template::fields(&self.task, &self.engine.board);
            *container = template::expand(container, &data).map_err(Error::Fatal)?;
        }
        Ok(task)
    }

    /// Writes what belongs to it: to its run folder what its `/etc` is to have, to its own what lasts.
    async fn write_files(&self, parts: &Parts<'_>, check: Option<Check>) -> Result<(), Error> {
        let default = ContainerSpec::default();
        let container = parts.task.spec.container_spec.as_ref().unwrap_or(&default);
        let (run, folder, task) = (self.run_folder(), self.folder(), self.task.clone());
        let hosts = match parts.joined {
            Joined::Other(other) => tokio::fs::read_to_string(other.folder.join("hosts"))
                .await
                .unwrap_or_default(),
            _ => {
                let boards = tokio::fs::read_to_string("/etc/hosts").await;
                oci::hosts(parts, container, &boards.unwrap_or_default())
            }
        };
        let dns = container.dns_config.clone();
        let stop_signal = parts.image.config.stop_signal.clone().unwrap_or_default();
        let files = [
            (run.join("hosts"), hosts),
            (
                run.join("hostname"),
                format!("{}\n", oci::hostname(parts, container)),
            ),
            (folder.join("stop-signal"), stop_signal),
            (folder.join(docker_layout::MOUNT_ID), String::new()),
        ];
        let (engine, id) = (self.engine.clone(), self.id.clone());
        let (joined, has_own_network) = (parts.joined.clone(), parts.network.is_some());
        let write = move || -> std::io::Result<()> {
            std::fs::create_dir_all(&run)?;
            std::fs::create_dir_all(&folder)?;
            for (path, text) in files {
                std::fs::write(path, text)?;
            }
            match &joined {
                Joined::Other(other) => engine.resolv_confs.copy(&other.folder, &run)?,
                _ => engine.resolv_confs.create(&run, dns, has_own_network)?,
            }
            let is_on_boards_network = match joined {
                Joined::Usual => !has_own_network,
                Joined::Nothing => false,
                Joined::Other(other) => RouteHosts::serves(&other.folder),
            };
            if is_on_boards_network {
                engine.route_hosts.serve(&run)?;
            }
            engine.shims.save(&id, &run)?;
            Check::save(check.as_ref(), &folder)?;
            container_files::save_task(&folder, &task)
        };
        run_blocking(write).await?.map_err(not_written)
    }
}

fn root(layers: LocalLayers) -> RootFs {
    RootFs {
        layers,
        ..RootFs::default()
    }
}

/// crun remounts each bind mount with the spec's flags, which would make a volume with the option `ro` writable.
fn keep_read_only(task: &mut Task, volumes: &[String]) {
    let containers = task.spec.container_spec.iter_mut();
    for mount in containers.flat_map(|container| container.mounts.iter_mut().flatten()) {
        if mount.source.as_ref().is_some_and(|name| volumes.contains(name)) {
            mount.read_only = Some(true);
        }
    }
}

fn not_written(error: std::io::Error) -> Error {
    Error::Temporary(format!("writing a container's files: {error}"))
}

/// The user that the container runs as, by the files of its root.
async fn user(container: &ContainerSpec, image: &ImageConfig, layers: LocalLayers) -> Result<User, Error> {
    let (name, groups) = (
        user_name(container, image),
        container.groups.clone().unwrap_or_default(),
    );
    run_blocking(move || oci::resolve_user(&name, &groups, &layers)).await?
}

/// Gives the files of copied configs to the container's user, who is to rewrite the copies.
async fn give_to(user: &User, copies: Copies) -> Result<(), Error> {
    if copies.is_empty() {
        return Ok(());
    }
    let (uid, gid) = (Some(user.uid), Some(user.gid));
    let give = move || {
        copies
            .values()
            .flat_map(|files| files.values())
            .try_for_each(|file| std::os::unix::fs::chown(file, uid, gid))
    };
    run_blocking(give).await?.map_err(not_written)
}

/// Gives a volume to the container's user or a named one, if its mount asks for that.
fn set_owner(used: &mut Use, user: &User) {
    let labels = used.labels.as_ref();
    let label = labels.and_then(|labels| labels.get(model::USER_OWNED_LABEL));
    let named = |label: &str| -> Option<(u32, u32)> {
        let (uid, gid) = label.split_once(':')?;
        uid.parse().ok().zip(gid.parse().ok())
    };
    let owner = label.map(|label| named(label).unwrap_or((user.uid, user.gid)));
    used.owner = owner.filter(|(uid, _)| *uid != 0);
}

/// The name of the container's user: the image's if the service's is missing or empty.
fn user_name(container: &ContainerSpec, image: &ImageConfig) -> String {
    let names = [&container.user, &image.config.user];
    let named = names.into_iter().flatten().find(|name| !name.is_empty());
    named.cloned().unwrap_or_default()
}

/// The container's health check. A request of `docker run` may name the shell for it.
fn health_check(task: &Task, container: &ContainerSpec, image: &ImageConfig) -> Result<Option<Check>, Error> {
    let standalone = task.origin.standalone.as_ref();
    let request = standalone.and_then(|standalone| standalone.request.as_ref());
    let shell = request.and_then(|request| request.shell.as_ref());
    let shell = shell.map(|words| words.0.as_slice());
    let check = Check::of(
        container.healthcheck.as_ref(),
        image.config.healthcheck.as_ref(),
        shell
            .filter(|words| !words.is_empty())
            .or(image.config.shell.as_deref()),
    );
    check.map_err(Error::Fatal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_user_leaves_the_images() {
        let mut image = ImageConfig::default();
        image.config.user = Some("app".to_owned());
        for (user, chosen) in [(None, "app"), (Some(""), "app"), (Some("web"), "web")] {
            let container = ContainerSpec {
                user: user.map(str::to_owned),
                ..ContainerSpec::default()
            };
            assert_eq!(user_name(&container, &image), chosen);
        }
    }
}
