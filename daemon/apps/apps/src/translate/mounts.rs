//! A service's mounts. A relative folder becomes a volume, and the source's files in that folder are mounted over the volume.

use super::keys::{number, put, take};
use super::{Draft, Translator};
use crate::api::{items, members, text};
use crate::load::DOT_ENV;
use crate::problem::{Field, Severity};
use crate::{board_paths, cluster, names, paths, shared_folders};
use serde_json::{Value as Json, json};

/// The beginning of paths that guides leave to their readers.
const PLACEHOLDER: &str = "/path/to/";
const NOT_PERSISTENT: &str =
    " On Bramble's image, that path is read-only or in memory: use a relative folder, or one below /data.";
/// The longest chain of `volumes_from`.
const MAX_CHAIN: usize = 4;

/// The path of a source that is relative, or only an example.
fn own_path(source: &str) -> Option<String> {
    paths::relative(source).or_else(|| {
        source
            .starts_with(PLACEHOLDER)
            .then(|| source.trim_matches('/').to_owned())
    })
}

impl Translator<'_> {
    /// The path of a bind mount's source that is not on a board.
    fn kept_path(&self, source: &str) -> Option<String> {
        own_path(source).or_else(|| {
            spec::folder(source).filter(|folder| board_paths::is_volume(self.cluster, self.app, folder))
        })
    }

    /// Names anonymous volumes, resolves `volumes_from`, and finds the relative folders.
    pub(super) fn prepare_mounts(&mut self) {
        let Some(services) = self.project.get_mut("services").and_then(Json::as_object_mut) else {
            return;
        };
        // Compose keeps an anonymous volume when it recreates a container, but a new task would get an empty one.
        for (key, service) in services.iter_mut() {
            for mount in service
                .get_mut("volumes")
                .and_then(Json::as_array_mut)
                .into_iter()
                .flatten()
            {
                if mount["type"] == "volume" && text(&mount["source"]).is_empty() {
                    mount["source"] = format!("{key}-{}", names::slug(text(&mount["target"]))).into();
                }
            }
        }
        for _ in 0..MAX_CHAIN {
            let before = services.clone();
            for service in services
                .values_mut()
                .filter(|service| service["volumes_from"].is_array())
            {
                let mut mounts = items(&service["volumes"]).to_vec();
                for from in items(&service["volumes_from"]).iter().map(text) {
                    let other = before.get(from.split(':').next().unwrap_or_default());
                    for mount in other.map_or(&[][..], |other| items(&other["volumes"])) {
                        if mount.is_object() && mounts.iter().all(|known| known["target"] != mount["target"])
                        {
                            let mut mount = mount.clone();
                            mount["read_only"] = (mount["read_only"] == true || from.ends_with(":ro")).into();
                            mounts.push(mount);
                        }
                    }
                }
                service["volumes"] = mounts.into();
            }
        }
        for mount in members(&self.project["services"]).flat_map(|(_, service)| items(&service["volumes"])) {
            let path = self
                .kept_path(text(&mount["source"]))
                .filter(|path| mount["type"] == "bind" && !self.is_file(path));
            if let Some(path) = path {
                *self.folders.entry(path).or_default() |= mount["read_only"] != true;
            }
        }
    }

    fn files_below<'a>(&'a self, folder: &'a str) -> impl Iterator<Item = (&'a String, &'a str)> {
        self.source
            .files
            .keys()
            .filter_map(move |path| Some((path, paths::below(folder, path)?)))
    }

    fn is_file(&self, path: &str) -> bool {
        let is_folder = self.source.folders.contains(path) || self.files_below(path).next().is_some();
        self.source.files.contains_key(path) || !is_folder && paths::looks_like_file(path)
    }

    pub(super) fn mounts(&mut self, draft: &mut Draft) {
        for from in items(&draft.take("volumes_from"))
            .iter()
            .map(text)
            .filter(|from| from.starts_with("container:"))
        {
            let text = format!("volumes_from can't name {from}. Name its volumes, with external: true.");
            self.report(Severity::Error, draft, ("volumes_from", from), &text);
        }
        for line in items(&draft.take("tmpfs")).iter().map(text) {
            let (target, options) = line.split_once(':').unwrap_or((line, ""));
            let options = options.split(',').filter(|option| !option.is_empty());
            let options: Vec<Vec<&str>> = options.map(|option| option.splitn(2, '=').collect()).collect();
            let mut mount = json!({ "Type": "tmpfs", "Target": target });
            put(&mut mount, "TmpfsOptions.Options", json!(options));
            draft.placed.insert(target.to_owned(), ("Mounts", mount));
        }
        let mut mounts = items(&draft.take("volumes")).to_vec();
        // An outer folder brings its contents along, which a mount further in then replaces.
        mounts.sort_by_key(|mount| text(&mount["target"]).len());
        for mut mount in mounts {
            self.mount(draft, &mut mount);
            self.report_rest(&["services", &draft.key, "volumes"], &mount);
        }
    }

    fn mount(&mut self, draft: &mut Draft, mount: &mut Json) {
        // Boards have no SELinux, and consistency only matters on macOS.
        let [kind, source, target, read_only, creates, ..] = [
            "type",
            "source",
            "target",
            "read_only",
            "bind.create_host_path",
            "bind.selinux",
            "consistency",
        ]
        .map(|key| take(mount, key));
        let (source, target, read_only) = (text(&source), text(&target), read_only == true);
        let target = if target.len() > 1 {
            target.trim_end_matches('/')
        } else {
            target
        };
        let mut spec = json!({ "Type": kind, "Target": target, "ReadOnly": read_only });
        match (text(&kind), self.kept_path(source)) {
            ("bind", Some(path)) if path.starts_with('/') && self.is_file(&path) => {
                let name = path.rsplit('/').next().unwrap_or_default();
                let text = format!(
                    "no board can have {path}. Write ./{name} instead, and add that file or folder to the app."
                );
                return self.report(Severity::Error, draft, ("volumes", source), &text);
            }
            ("bind", Some(path)) if self.is_file(&path) => {
                return self.bind_file(draft, &path, target, read_only);
            }
            ("bind", Some(path)) => return self.bind_folder(draft, &path, target, read_only),
            ("bind", None) => {
                spec["Source"] = source.into();
                put(
                    &mut spec,
                    "BindOptions.Propagation",
                    take(mount, "bind.propagation"),
                );
                match text(&take(mount, "bind.recursive")) {
                    "disabled" => spec["BindOptions"]["NonRecursive"] = true.into(),
                    "writable" => spec["BindOptions"]["ReadOnlyNonRecursive"] = true.into(),
                    "readonly" => spec["BindOptions"]["ReadOnlyForceRecursive"] = true.into(),
                    _ => {}
                }
                if let Some(folder) = spec::folder(source) {
                    // In the place of a missing file, a folder would only be in the way.
                    spec["BindOptions"]["CreateMountpoint"] =
                        (creates == true && !paths::looks_like_file(source)).into();
                    self.board_folder(draft, &folder);
                }
            }
            ("volume", _) => {
                (spec["Source"], spec["VolumeOptions"]) = self.volume(source);
                put(&mut spec, "VolumeOptions.NoCopy", take(mount, "volume.nocopy"));
                put(&mut spec, "VolumeOptions.Subpath", take(mount, "volume.subpath"));
            }
            _ => {
                put(
                    &mut spec,
                    "TmpfsOptions.SizeBytes",
                    number(take(mount, "tmpfs.size")),
                );
                put(
                    &mut spec,
                    "TmpfsOptions.Mode",
                    super::files::mode(&take(mount, "tmpfs.mode")).into(),
                );
            }
        }
        draft.placed.insert(target.to_owned(), ("Mounts", spec));
    }

    fn board_folder(&mut self, draft: &Draft, folder: &str) {
        let (severity, more) = match board_paths::is_persistent(folder) {
            true => (Severity::Note, ""),
            false => (Severity::Warning, NOT_PERSISTENT),
        };
        let text = format!(
            "{folder} is a path on the service's board, so it is not backed up and never moves.{more}"
        );
        self.report(severity, draft, ("volumes", folder), &text);
    }

    /// The name of a volume of the project, and the options of its mounts.
    fn volume(&mut self, key: &str) -> (Json, Json) {
        let mut volume = self.project["volumes"][key].clone();
        let name = take(&mut volume, "name")
            .as_str()
            .map_or_else(|| format!("{}_{key}", self.app), str::to_owned);
        if take(&mut volume, "external") == true {
            self.wanted.external_volumes.insert(name.clone());
            return (name.into(), json!({}));
        }
        let mut options = json!({ "Labels": self.stack_labels(&take(&mut volume, "labels")) });
        let mut driver_options = take(&mut volume, "driver_opts");
        let device = text(&driver_options["device"]).to_owned();
        if text(&driver_options["o"]).contains("bind") && own_path(&device).is_some() {
            driver_options = Json::Null;
            let text = format!("{key}: the files are in the volume {name}, and not in the folder {device}.");
            self.report_at(Severity::Note, &["volumes", key], "device", text);
        } else if text(&driver_options["o"]).contains("bind") && !board_paths::is_persistent(&device) {
            let text = format!("{key}: {device} must exist on the service's board.{NOT_PERSISTENT}");
            self.report_at(Severity::Warning, &["volumes", key], "device", text);
        }
        put(&mut options, "DriverConfig.Name", take(&mut volume, "driver"));
        put(&mut options, "DriverConfig.Options", driver_options);
        self.report_rest(&["volumes", key], &volume);
        (name.into(), options)
    }

    /// True if a service may write to this relative folder.
    fn is_written(&self, path: &str) -> bool {
        self.folders.iter().any(|(folder, is_written)| {
            *is_written && (folder == path || paths::below(folder, path).is_some())
        })
    }

    /// Mounts a relative folder, with the folders and files in it that the project knows. A folder inside another has a volume of its own, since
    /// a mount can't create a folder in a volume.
    fn bind_folder(&mut self, draft: &mut Draft, path: &str, target: &str, read_only: bool) {
        let inner = self.folders.keys().filter_map(|folder| {
            Some((
                folder.clone(),
                format!("{target}/{}", paths::below(path, folder)?),
            ))
        });
        let folders: Vec<(String, String)> = [(path.to_owned(), target.to_owned())]
            .into_iter()
            .chain(inner)
            .collect();
        for (folder, target) in folders {
            self.folder_volume(draft, &folder, target, read_only);
        }
        let files: Vec<(String, String)> = self
            .files_below(path)
            .map(|(file, rest)| (file.clone(), format!("{target}/{rest}")))
            .collect();
        for (file, target) in &files {
            self.place_file(draft, file, target, &mut Json::Null);
            let is_plain = self.source.files.get(file).is_some_and(|file| !file.is_secret());
            if !read_only && is_plain && file != DOT_ENV && !target.contains('\n') {
                draft.copy_config(target);
            }
        }
        let (shown, at) = (paths::shown(path), ("volumes", target));
        if !files.is_empty() && !read_only {
            self.report(
                Severity::Note,
                draft,
                at,
                &format!("the files given for {shown} are copied into its volume, and again when you change them. Secret files are read-only."),
            );
        } else if !paths::is_shared(path)
            && self
                .wanted
                .folders
                .get(path)
                .is_some_and(|volume| !volume.is_empty())
            && !self.is_written(path)
        {
            let text = format!(
                "{shown} is empty, and no service writes to it. Add its files to the app, or use the full path of \
                 a board's folder."
            );
            let problem = self.problem(Severity::Warning, draft, at, &text);
            self.add(problem.of(Field::EmptyFolder(path.to_owned())));
        } else if path.starts_with(PLACEHOLDER.trim_start_matches('/')) {
            let text = format!(
                "/{path} is only an example, so it becomes an empty volume. For files that a board has, write their real path."
            );
            self.report(Severity::Warning, draft, at, &text);
        }
    }

    fn folder_volume(&mut self, draft: &mut Draft, path: &str, target: String, read_only: bool) {
        let has_files = self.files_below(path).next().is_some();
        let has_folders = self
            .folders
            .keys()
            .any(|folder| paths::below(path, folder).is_some());
        // Only a shared folder gets mount points in an empty read-only volume.
        let can_nest = paths::is_shared(path) && shared_folders::can_nest(self.app, self.cluster);
        if !self.is_written(path) && (has_files || has_folders && !can_nest) {
            self.wanted.folders.insert(path.to_owned(), String::new());
            return;
        }
        let mut name = match path.starts_with('/') {
            true => board_paths::volume(path),
            false => names::folder_volume(self.app, path),
        };
        if members(&self.project["volumes"]).any(|(_, volume)| volume["name"] == name) {
            name += "-folder";
        }
        // An empty volume gets the image's files and owner, as programs without root need. Beside given files, the image's would be in the way.
        let mut options = json!({ "Labels": self.stack_labels(&Json::Null), "NoCopy": has_files });
        // Under Compose, the owner creates the folder for that user.
        if !read_only && (has_files || !text(&self.project["services"][&draft.key]["user"]).is_empty()) {
            options["Labels"][model::USER_OWNED_LABEL] = "true".into();
        } else if !read_only
            && paths::is_shared(path)
            && let Some(owner) = self.declared_owner(draft, &target)
        {
            options["Labels"][model::USER_OWNED_LABEL] = owner.into();
        }
        let mount = json!({ "Type": "volume", "Source": name, "Target": target, "ReadOnly": read_only, "VolumeOptions": options });
        draft.placed.insert(target, ("Mounts", mount));
        self.wanted.folders.insert(path.to_owned(), name);
    }

    /// `PUID:PGID`. Images with these variables start as root, and then write as that user to shared folders that they leave as they are.
    fn declared_owner(&self, draft: &Draft, target: &str) -> Option<String> {
        let environment = &self.project["services"][&draft.key]["environment"];
        let id = |name: &str| text(&environment[name]).parse::<u32>().ok();
        let user = id("PUID")?;
        // A new label would restart the service.
        let current = self.cluster.service(text(&draft.spec["Name"]));
        let runs_without = current.is_some_and(|current| {
            cluster::mounts(&current.spec).any(|mount| {
                mount.target.as_deref() == Some(target)
                    && cluster::mount_label(mount, model::USER_OWNED_LABEL).is_none()
            })
        });
        (!runs_without).then(|| format!("{user}:{}", id("PGID").unwrap_or(user)))
    }

    fn bind_file(&mut self, draft: &mut Draft, path: &str, target: &str, read_only: bool) {
        self.wanted.bound.insert(path.to_owned());
        self.place_file(draft, path, target, &mut Json::Null);
        if !read_only && self.source.files.contains_key(path) {
            let text = format!(
                "{} is read-only here. If the program writes to it, mount its folder instead.",
                paths::shown(path)
            );
            self.report(Severity::Note, draft, ("volumes", target), &text);
        }
    }
}
