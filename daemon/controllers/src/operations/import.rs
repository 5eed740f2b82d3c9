//! Copies a disk's files into a volume. Each file is an upload, so a repeated step goes on where the last one ended.

use disks::Disks;
use executor::StepContext;
use fsutil::file_tree::FileTree;
use management::{Import, Progress, StepOutput};
use model::errdefs::Reason;
use model::{FileChange, FileEntry, FileKind, FileUpload, file_path, size_in_words};
use server::Error;
use std::os::unix::fs::FileExt as _;
use volumes::{VolumeFiles, Volumes};

/// Folders that systems keep on a disk for themselves.
const OF_SYSTEMS: [&str; 6] = [
    "System Volume Information",
    "$RECYCLE.BIN",
    ".Trashes",
    ".Spotlight-V100",
    ".fseventsd",
    "lost+found",
];
const PIECE: usize = 1 << 20;
/// The most files that a note names.
const NAMED: usize = 5;

/// Performs the step of an import.
pub(super) async fn perform(
    disks: &Disks,
    volumes: &Volumes,
    context: &StepContext,
    import: Import,
) -> Result<StepOutput, Error> {
    let files = volumes.files(&import.volume).await?;
    let disk = disks.read_partition(&import.partition).await?;

    let context = context.clone();
    let imported = files.run(move |files| {
        let importer = Importer {
            context: &context,
            import: &import,
            disk: &disk,
            files,
        };
        importer.run()
    });
    imported.await
}

struct Importer<'a> {
    context: &'a StepContext,
    import: &'a Import,
    disk: &'a FileTree,
    files: &'a VolumeFiles,
}

/// Files that were left out for one reason.
#[derive(Default)]
struct LeftOut {
    count: usize,
    first: Vec<String>,
}

impl LeftOut {
    fn add(&mut self, path: &str) {
        self.count += 1;
        self.first.extend((self.count <= NAMED).then(|| path.to_owned()));
    }

    fn note(&self, reason: &str) -> Option<String> {
        let more = if self.count > NAMED { ", …" } else { "" };
        (self.count > 0).then(|| {
            format!(
                "files that {reason}: {} ({}{more})",
                self.count,
                self.first.join(", ")
            )
        })
    }
}

impl Importer<'_> {
    fn run(&self) -> Result<StepOutput, Error> {
        self.context.report(Progress::message("adding up the files"));
        let mut progress = Progress::message("copying");
        self.walk(|upload, _, entry| {
            let status = self.files.access(|tree| tree.upload_status(upload));
            progress.total += status.map_or(0, |status| entry.size.saturating_sub(status.received));
            Ok(())
        })?;
        self.files.access(|tree| tree.check_room(progress.total))?;
        let (mut whole, mut taken, mut unreadable) = (0, LeftOut::default(), LeftOut::default());
        let mut piece = vec![0; PIECE];
        self.walk(|upload, source, entry| {
            if entry.kind == FileKind::Folder {
                return self
                    .files
                    .access(|tree| tree.change(&FileChange::MakeFolder(upload.path.clone())));
            }
            match self.copy(upload, source, &mut piece, &mut progress) {
                Ok(true) => whole += 1,
                Ok(false) => unreadable.add(source),
                Err(error) if error.is(Reason::AlreadyExists) => taken.add(source),
                Err(error) => return Err(error),
            }
            Ok(())
        })?;
        let copied = format!(
            "{whole} files of the disk are in the volume; {} were copied now",
            size_in_words(progress.current)
        );
        let notes: Vec<String> = [
            Some(copied),
            taken.note("were not copied, as the volume has other files of their names"),
        ]
        .into_iter()
        .flatten()
        .collect();
        match unreadable.note("could not be read") {
            Some(failure) => Err(Error::Internal(format!("{failure}; {}", notes.join("; ")))),
            None => Ok(StepOutput {
                notes,
                ..StepOutput::default()
            }),
        }
    }

    /// Visits the files and folders to copy, each with its upload and its path on the disk.
    fn walk(
        &self,
        mut visit: impl FnMut(&FileUpload, &str, &FileEntry) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.disk.walk(&self.import.from, |path, entry| {
            self.check_cancelled()?;
            let path = path.trim_start_matches('/');
            if !matches!(entry.kind, FileKind::File | FileKind::Folder) || OF_SYSTEMS.contains(&path) {
                return Ok(false);
            }
            let upload = FileUpload {
                path: file_path(&self.import.to, path),
                size: Some(entry.size),
                modified: entry.modified,
                ..FileUpload::default()
            };
            visit(&upload, &file_path(&self.import.from, path), entry).map(|()| true)
        })
    }

    /// Returns false if the disk can't read the file.
    fn copy(
        &self,
        upload: &FileUpload,
        source: &str,
        piece: &mut [u8],
        progress: &mut Progress,
    ) -> Result<bool, Error> {
        let status = self.files.access(|tree| tree.upload_status(upload))?;
        if status.is_done {
            return Ok(true);
        }
        let Ok(file) = self.disk.open(source) else {
            return Ok(false);
        };
        let (size, upload) = (
            upload.size.unwrap_or_default(),
            &FileUpload {
                offset: Some(status.received),
                ..upload.clone()
            },
        );
        self.files.access(|tree| tree.begin_upload(upload))?;
        for offset in (status.received..size).step_by(PIECE) {
            self.check_cancelled()?;
            let piece = &mut piece[..usize::try_from(size - offset).map_or(PIECE, |rest| rest.min(PIECE))];
            if file.read_exact_at(piece, offset).is_err() {
                return Ok(false);
            }
            self.files
                .access(|tree| tree.write_upload(upload, offset, piece))?;
            progress.current += piece.len() as u64;
            self.context.report(progress.clone());
        }
        self.files
            .access(|tree| tree.end_upload(upload, size))
            .map(|status| status.is_done)
    }

    fn check_cancelled(&self) -> Result<(), Error> {
        match self.context.cancel.is_cancelled() {
            true => Err(Error::Conflict("the step was cancelled".to_owned())),
            false => Ok(()),
        }
    }
}
