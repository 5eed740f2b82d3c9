//! `bramble files`: the files in volumes, on whichever board they are.

mod archive;
mod download;
mod local_links;
mod put_back;
mod upload;

pub(crate) use upload::copy_into_volume;

use crate::operation::carry_out;
use crate::terminal::{size, table};
use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use client::ApiClient;
use management::{Import, OperationSpec, RestoreNoticeKind, api};
use model::{
    DiskState, FileAttributes, FileChange, FileEntry, FileKind, FileOwner, ReadablePartition, UnpackOptions,
};
use std::path::PathBuf;
use workflows::files::Place;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble files ls photos:/2026                  list a folder of the volume photos
  bramble files upload Holidays photos:/2026     copy a folder of this computer to /2026/Holidays
  bramble files download photos:/2026 .          copy that folder to ./2026
  bramble files download photos - > photos.tar   get the whole volume as one archive
  bramble files unpack photos:/2026/trip.zip     unpack an uploaded archive into /2026
  bramble files mkdir photos:/2027               make a folder
  bramble files mv photos:/a.jpg /2027/a.jpg     move or rename a file
  bramble files rm --recursive photos:/2027      delete a folder with all that is in it
  bramble files chmod 600 proxy:/acme.json       let only its owner read a file
  bramble files chown 1000:1000 photos:/2026     give a folder to the user and group 1000
  bramble files put-back photos:/2026/Holidays   get a deleted folder or file back from the last backup
  bramble files put-back photos:/2026 --beside   get that backup's folder as /2026-restored
  bramble files import photos:/camera            copy all files of the USB disk in the volume's board

An interrupted upload or import resumes when you repeat the command.
Copies keep their modes, times and links. Without --owners, uploaded files get the owner of their folder.
Links are never followed. If several boards have the volume, write BOARD/VOLUME:PATH.";

/// A path in a volume.
#[derive(Clone)]
pub struct VolumePath {
    volume: String,
    path: String,
}

fn volume_path(text: &str) -> Result<VolumePath, String> {
    let (volume, path) = text.split_once(':').unwrap_or((text, ""));
    model::check_volume_name(volume.rsplit('/').next().unwrap_or(volume))?;
    Ok(VolumePath {
        volume: volume.to_owned(),
        path: format!("/{}", path.trim_matches('/')),
    })
}

/// A second path of a command, which may repeat the volume's name, as the first path has it.
fn path_within(place: &Place, text: &str) -> anyhow::Result<String> {
    let Place { board, volume, .. } = place;
    let Some((named, path)) = text.split_once(':') else {
        return Ok(text.to_owned());
    };
    if named == volume || named.split_once('/') == Some((board, volume)) {
        return Ok(format!("/{}", path.trim_start_matches('/')));
    }

    let names_a_volume = path.starts_with('/') && !named.starts_with('/') && volume_path(text).is_ok();
    ensure!(
        !names_a_volume,
        "{text} is not in the volume {volume}: to copy files to another volume, download and upload them"
    );
    Ok(text.to_owned())
}

fn octal_mode(text: &str) -> Result<u32, String> {
    let mode = u32::from_str_radix(text, 8).ok().filter(|mode| *mode <= 0o7777);
    mode.ok_or_else(|| "expected an octal mode, such as 644".to_owned())
}

/// The options of a copy.
#[derive(Args, Clone, Copy)]
pub struct CopyOptions {
    /// Replace other files of the same names.
    #[arg(long)]
    replace: bool,
    /// Keep the files' numeric owners and groups.
    #[arg(long)]
    owners: bool,
}

impl CopyOptions {
    /// Fails if this computer can't follow the options.
    fn check(self) -> anyhow::Result<()> {
        ensure!(
            !(self.owners && cfg!(windows)),
            "files on Windows have no numeric owners: leave out --owners, and use bramble files chown"
        );
        Ok(())
    }
}

/// Subcommands of `bramble files`.
#[derive(Subcommand)]
pub enum Command {
    /// List a folder.
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls {
        /// The folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        folder: VolumePath,
        #[command(flatten)]
        output: crate::Output,
    },
    /// Copy files and folders of this computer into a folder of a volume.
    #[command(after_help = EXAMPLES)]
    Upload {
        /// Files and folders.
        #[arg(required = true, value_name = "FILE")]
        sources: Vec<PathBuf>,
        /// The folder; it is made if it is missing.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        folder: VolumePath,
        #[command(flatten)]
        options: CopyOptions,
    },
    /// Copy a file or folder of a volume into a folder of this computer.
    #[command(after_help = EXAMPLES)]
    Download {
        /// The file or folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        source: VolumePath,
        /// The folder, or - to print a file, or a folder as a tar archive.
        #[arg(default_value = ".")]
        folder: PathBuf,
        #[command(flatten)]
        options: CopyOptions,
    },
    /// Unpack a tar, tar.gz, tar.zst or zip archive that is in a volume.
    #[command(after_help = EXAMPLES)]
    Unpack {
        /// The archive; it stays.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        archive: VolumePath,
        /// The volume's folder that gets the files [default: that of the archive].
        folder: Option<String>,
        /// For the names in a zip archive of Windows: what chcp shows there [default: 437].
        #[arg(long, value_name = "NUMBER")]
        code_page: Option<u16>,
        #[command(flatten)]
        options: CopyOptions,
    },
    /// Change the mode of a file or folder.
    #[command(after_help = EXAMPLES)]
    Chmod {
        /// The octal mode.
        #[arg(value_parser = octal_mode)]
        mode: u32,
        /// The file or folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        entry: VolumePath,
    },
    /// Change the owner of a file or folder.
    #[command(after_help = EXAMPLES)]
    Chown {
        /// The numbers of the user and the group.
        #[arg(value_name = "UID:GID")]
        owner: FileOwner,
        /// The file or folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        entry: VolumePath,
    },
    /// Make a folder.
    #[command(after_help = EXAMPLES)]
    Mkdir {
        /// The folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        folder: VolumePath,
    },
    /// Give a file or folder another path in its volume.
    #[command(after_help = EXAMPLES)]
    Mv {
        /// The file or folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        source: VolumePath,
        /// Its new path.
        path: String,
    },
    /// Delete a file or folder.
    #[command(alias = "remove", after_help = EXAMPLES)]
    Rm {
        /// The file or folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        entry: VolumePath,
        /// Also delete a folder that is not empty.
        #[arg(short, long)]
        recursive: bool,
        /// Don't set the files aside for bramble undo.
        #[arg(long)]
        for_good: bool,
    },
    /// Copy a file or folder from a backup to its old path, while the apps keep running.
    #[command(after_help = EXAMPLES)]
    PutBack {
        /// The file or folder.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        entry: VolumePath,
        #[command(flatten)]
        options: put_back::Options,
    },
    /// Copy from an exFAT, NTFS, FAT or ext4 disk in the volume's board, which is only read.
    #[command(after_help = EXAMPLES)]
    Import {
        /// The folder that gets the files.
        #[arg(value_name = "VOLUME:PATH", value_parser = volume_path)]
        folder: VolumePath,
        /// The partition's label or device, if the board has several.
        #[arg(long, value_name = "NAME")]
        partition: Option<String>,
        /// The folder on the disk whose content is copied.
        #[arg(long, value_name = "PATH", default_value = "/")]
        from: String,
    },
}

/// A volume, and the client that reaches it.
struct Remote<'a> {
    api_client: &'a ApiClient,
    place: Place,
}

pub(crate) async fn run(command: Command, api_client: &ApiClient) -> anyhow::Result<()> {
    let (Command::Ls { folder: named, .. }
    | Command::Unpack { archive: named, .. }
    | Command::Chmod { entry: named, .. }
    | Command::Chown { entry: named, .. }
    | Command::Upload { folder: named, .. }
    | Command::Download { source: named, .. }
    | Command::Mkdir { folder: named }
    | Command::Mv { source: named, .. }
    | Command::Rm { entry: named, .. }
    | Command::PutBack { entry: named, .. }
    | Command::Import { folder: named, .. }) = &command;
    let (place, path) = (Place::find(api_client, &named.volume).await?, named.path.clone());
    let remote = Remote { api_client, place };
    match command {
        Command::Ls { output, .. } => remote.list(&path, output.json).await,
        Command::Upload { sources, options, .. } => {
            remote.add_board_to_error(Box::pin(upload::run(&remote, &sources, &path, options)).await)
        }
        Command::Download { folder, options, .. } => {
            remote.add_board_to_error(Box::pin(download::run(&remote, &path, &folder, options)).await)
        }
        Command::Unpack {
            folder,
            code_page,
            options,
            ..
        } => {
            let beside = path.rsplit_once('/').unwrap_or_default().0;
            let options = UnpackOptions {
                folder: path_within(&remote.place, folder.as_deref().unwrap_or(beside))?,
                keeps_owners: options.owners,
                replaces: options.replace,
                code_page,
            };
            Box::pin(archive::unpack(&remote, &path, &options)).await
        }
        Command::Chmod { mode, .. } => remote.set_attributes(path, Some(mode), None).await,
        Command::Chown { owner, .. } => remote.set_attributes(path, None, Some(owner)).await,
        Command::Mkdir { .. } => remote.change(FileChange::MakeFolder(path)).await,
        Command::Mv { path: to, .. } => {
            let to = path_within(&remote.place, &to)?;
            remote.change(FileChange::Rename(path, to)).await
        }
        Command::Rm {
            recursive, for_good, ..
        } => {
            ensure!(
                recursive || remote.page(&path, None).await?.entries.is_empty(),
                "{path} is not empty: add --recursive to delete all that is in it"
            );
            if for_good {
                return remote.change(FileChange::Remove(path)).await;
            }
            Box::pin(remote.set_aside(path)).await
        }
        Command::PutBack { options, .. } => Box::pin(put_back::run(&remote, &path, options)).await,
        Command::Import { partition, from, .. } => {
            Box::pin(remote.import(partition.as_deref(), from, path)).await
        }
    }
}

impl Remote<'_> {
    /// A connection's error names only the board that the command talks to, which may be a proxy for the volume's board.
    fn add_board_to_error(&self, result: anyhow::Result<()>) -> anyhow::Result<()> {
        let Place { board, volume, .. } = &self.place;
        result.map_err(|error| match client::status(&error) {
            Some(503) => error.context(format!("the transfer has stopped ({volume} is on {board})")),
            _ => error,
        })
    }

    /// An unsorted page: for each sorted page, the board would read the whole folder.
    async fn page(&self, path: &str, after: Option<&str>) -> anyhow::Result<model::FileListing> {
        Ok(self
            .api_client
            .call(api::list_files(
                &self.place.node,
                &self.place.volume,
                path,
                after,
                None,
                true,
            ))
            .await?)
    }

    /// The entry at a path, and all entries of a folder: folders first, and by name.
    async fn entries(&self, path: &str) -> anyhow::Result<(FileEntry, Vec<FileEntry>)> {
        let mut all = self.page(path, None).await?;
        while let Some(after) = all.next.take() {
            let page = self.page(path, Some(&after)).await?;
            all.entries.extend(page.entries);
            all.next = page.next;
        }
        all.entries.sort_by_cached_key(|entry| {
            (
                entry.kind != FileKind::Folder,
                entry.name.to_lowercase(),
                entry.name.clone(),
            )
        });
        all.entries.dedup_by(|one, other| one.name == other.name);
        Ok((all.entry, all.entries))
    }

    async fn change(&self, change: FileChange) -> anyhow::Result<()> {
        Ok(self
            .api_client
            .call(api::change_files(
                &self.place.node,
                &self.place.volume,
                None,
                &change,
            ))
            .await?)
    }

    /// Deletes an entry so that the deletion can be undone, and says if it can't.
    async fn set_aside(&self, path: String) -> anyhow::Result<()> {
        let Place { node, volume, .. } = &self.place;
        let outlook = workflows::undo::outlook_of_files(self.api_client, volume).await;

        let id = model::OperationId::generate(&mut rand::rng());
        let call = api::change_files(node, volume, Some(id.as_str()), &FileChange::Remove(path));
        self.api_client.call(call).await?;

        match outlook
            .iter()
            .find(|notice| notice.kind == RestoreNoticeKind::NoUndo)
        {
            Some(notice) => eprintln!("{}", notice.text),
            None => eprintln!("To get it back: bramble undo {:.12}", id.as_str()),
        }
        Ok(())
    }

    async fn set_attributes(
        &self,
        path: String,
        mode: Option<u32>,
        owner: Option<FileOwner>,
    ) -> anyhow::Result<()> {
        self.change(FileChange::SetAttributes(
            path,
            FileAttributes {
                mode,
                owner,
                modified: None,
            },
        ))
        .await
    }

    async fn list(&self, path: &str, as_json: bool) -> anyhow::Result<()> {
        let (own, entries) = self.entries(path).await?;
        let row = |entry: FileEntry| {
            let size = match entry.kind {
                FileKind::File => size(entry.size),
                FileKind::Folder => "folder".to_owned(),
                FileKind::Link => "link".to_owned(),
                FileKind::Other => "special".to_owned(),
            };
            [
                size,
                entry.modified.strftime("%Y-%m-%d %H:%M").to_string(),
                entry.name,
            ]
        };
        let entries = if own.kind == FileKind::Folder {
            entries
        } else {
            vec![own]
        };
        if as_json {
            return crate::print_json(&entries);
        }
        println!(
            "{}",
            table(
                ["SIZE", "CHANGED (UTC)", "NAME"],
                entries.into_iter().map(row).collect()
            )
            .join("\n")
        );
        Ok(())
    }

    async fn import(&self, name: Option<&str>, from: String, to: String) -> anyhow::Result<()> {
        let Place { node, volume, .. } = self.place.clone();
        let disks = self.api_client.call(api::disks()).await?.disks.into_iter();
        let own = disks.filter(|disk| disk.node_id == node && disk.state == DiskState::Unused);
        let mut found: Vec<ReadablePartition> = own.flat_map(|disk| disk.readable).collect();
        found.retain(|one| {
            name.is_none_or(|name| [&one.label, &one.device, &one.id].iter().any(|own| *own == name))
        });
        let names: Vec<String> = found
            .iter()
            .map(|one| format!("{} {:?} ({})", one.device, one.label, size(one.size)))
            .collect();
        let partition = found.pop().with_context(|| {
            format!("the board of {volume} has no such disk: plug it in there, and see bramble disk ls")
        })?;
        if !found.is_empty() {
            bail!("choose one of these with --partition: {}", names.join(", "));
        }
        let import = Import {
            node: node.as_str().into(),
            partition: partition.id,
            from,
            volume,
            to,
        };
        carry_out(self.api_client, &OperationSpec::Import(import))
            .await
            .map(drop)
    }
}

fn is_taken(error: &anyhow::Error) -> bool {
    error
        .downcast_ref::<model::errdefs::Error>()
        .is_some_and(|error| error.is(model::errdefs::Reason::AlreadyExists))
}

fn with_advice(error: anyhow::Error) -> anyhow::Error {
    match is_taken(&error) {
        true => anyhow::anyhow!("{error}: add --replace to replace it"),
        false => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_path_may_name_its_own_volume_only() {
        let place = Place {
            node: "id".to_owned(),
            board: "home-1".to_owned(),
            volume: "photos".to_owned(),
        };
        for (text, path) in [
            ("/a/b", "/a/b"),
            ("photos:/a/b", "/a/b"),
            ("photos:b", "/b"),
            ("home-1/photos:/b", "/b"),
            ("10:30.txt", "10:30.txt"),
            ("/music:/b", "/music:/b"),
        ] {
            assert_eq!(path_within(&place, text).unwrap(), path);
        }
        for text in ["music:/b", "home-2/photos:/b"] {
            let error = path_within(&place, text).unwrap_err().to_string();
            assert!(error.contains("not in the volume photos"), "{error}");
        }
    }
}
