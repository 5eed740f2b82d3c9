//! Gathers the facts for the plan of an import, and shows the plan. The old project and the cluster stay as they are.

use super::Job;
use super::copying::source_of;
use super::probe::Found;
use crate::app::report;
use crate::terminal::{show_progress, size};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use apps::import::{self, NewApp, Reused, Transfer};
use apps::{Problem, Severity};
use client::Upload;
use management::UnfinishedImport;
use model::{FileEntry, Node, first_names};
use std::collections::{BTreeMap, BTreeSet};
use workflows::copy::{Reader, Source};
use workflows::files::Place;

/// The unused half of a file's last block.
const BYTES_PER_ENTRY: u64 = 2048;

pub(super) struct Plan {
    pub app: NewApp,
    pub transfers: Vec<Transfer>,
    pub reused: Vec<Reused>,
    pub covered: Vec<Reused>,
    pub left_behind: BTreeSet<String>,
    pub record: UnfinishedImport,
    /// The [`import::questions`] that the user has seen.
    pub questions: BTreeMap<String, String>,
}

/// What the user gets to read.
#[derive(Default)]
struct Findings {
    steps: Vec<String>,
    problems: Vec<Problem>,
}

impl Findings {
    fn add(&mut self, severity: Severity, text: String) {
        self.problems.push(Problem::new(severity, None, text));
    }

    fn ensure_no_error(&self) -> Result<()> {
        ensure!(
            self.problems
                .iter()
                .all(|problem| problem.severity != Severity::Error),
            "the plan has errors"
        );
        Ok(())
    }
}

impl Job {
    pub(super) async fn plan(&self) -> Result<Box<Plan>> {
        let mut findings = Findings::default();
        let plan = Box::pin(self.make_plan(&mut findings)).await;
        show_progress("");
        report::print(findings.steps);
        findings.problems.sort_by_key(|problem| problem.severity);
        for line in report::problems(&findings.problems) {
            eprintln!("{}", line.replace(char::is_control, " "));
        }
        plan.map_err(|error| anyhow!("{} was not imported: {error:#}", self.old.name))
    }

    async fn make_plan(&self, findings: &mut Findings) -> Result<Box<Plan>> {
        let (api, old) = (&self.cluster, &self.old);
        Box::pin(self.ensure_app_is_new()).await?;
        let mut record = Box::pin(self.record()).await?;
        let (source, preview) = Box::pin(self.read_source(&mut findings.problems)).await?;
        let nodes: Vec<Node> = api.get("/nodes").await?;
        let wanted = self.wanted_board(&nodes, &record)?;
        findings.problems.extend(import::unplaceable(&nodes, &preview));
        findings.ensure_no_error()?;

        let mut boards = import::candidates(nodes, &preview, old, wanted.as_deref());
        let first = boards.first().with_context(|| {
            let board = wanted.as_deref().unwrap_or("a board");
            format!("{board} must be online and active, run this release, and meet the file's constraints: see bramble status")
        })?;
        show_progress("Checking the file and its images");
        let (images, problems) = Box::pin(import::choose_images(
            api,
            &preview,
            old,
            &first.description.platform,
        ))
        .await;
        let mut app = NewApp::new(self.name.clone(), source, images, old);
        let mut check = Box::pin(app.check(api, &self.loader, Some(old))).await?;

        let mut own = record.volumes.clone();
        let tentative = import::transfers(&check, old, &self.options.skipped, &own);
        app.own_folders = tentative.own_folders;
        if !app.own_folders.is_empty() {
            own.extend(app.own_folders.iter().cloned());
            check = Box::pin(app.check(api, &self.loader, Some(old))).await?;
            let text = "The project's own folders get a new copy: that in the folder around them is older.";
            findings.add(Severity::Note, text.to_owned());
        }
        findings
            .problems
            .extend(problems.into_iter().chain(check.problems.iter().cloned()));
        findings.ensure_no_error()?;
        ensure!(check.is_ready(), "its file has no services");

        let mut data = import::transfers(&check, old, &self.options.skipped, &own);
        findings.problems.extend(data.problems);
        findings.ensure_no_error()?;

        // A folder can be shared again only on the board of the folder around it.
        let is_near = |node: &Node| tentative.boards.contains(&node.description.hostname);
        if boards.iter().any(is_near) {
            boards.retain(is_near);
        }
        boards.retain(|node| data.boards.is_empty() || data.boards.contains(&node.description.hostname));
        ensure!(
            !boards.is_empty(),
            "the app needs volumes on {}: name that board with --board, or use bramble volume move",
            first_names(&Vec::from_iter(data.boards))
        );
        findings.steps = report::plan(&check);
        findings.steps.extend(app.images.iter().map(|image| {
            let verb = if image.copied_id.is_some() { "copy" } else { "pull" };
            format!("{verb:9} image {}, for {}", image.reference(), image.service)
        }));

        // The owner may have deleted an inner folder after its project has moved in.
        for covered in std::mem::take(&mut data.covered) {
            if matches!(Box::pin(self.read(&covered.from)).await?, Found::Folder) {
                data.covered.push(covered);
            }
        }
        Box::pin(self.open_reader(&data.transfers, &[&data.reused[..], &data.covered].concat())).await?;
        let bytes = Box::pin(self.measure(&data.transfers, findings)).await?;
        for reused in &data.reused {
            findings.steps.push(format!(
                "reuse     the copy of {} in {}",
                reused.from, reused.volume
            ));
            if let Err(error) = Box::pin(self.verify(reused)).await {
                findings.add(Severity::Error, format!("{error:#}."));
            }
        }
        for covered in &data.covered {
            if let Some(path) = Box::pin(self.first_lacking(covered)).await? {
                let text = format!(
                    "The app sees {} in the volume {}, which lacks {path:?} or has an older version. Bring what you need over with bramble files upload.",
                    covered.from, covered.volume
                );
                findings.add(Severity::Question, text);
            }
        }

        let images = Box::pin(self.missing_image_bytes(&app)).await;
        match import::choose_board(&import::rooms(api, &boards).await?, bytes, images) {
            Ok(board) => record.board = board,
            Err(problem) => findings.problems.push(problem),
        }
        self.describe_stop(findings);
        findings.ensure_no_error()?;
        if !data.transfers.is_empty() {
            findings.add(Severity::Note, format!("The data goes to {}.", record.board));
        }
        record
            .volumes
            .extend(data.transfers.iter().map(|transfer| transfer.volume.clone()));
        Ok(Box::new(Plan {
            app,
            transfers: data.transfers,
            reused: data.reused,
            covered: data.covered,
            left_behind: data.left_behind,
            record,
            questions: import::questions(&check),
        }))
    }

    /// The record of an earlier attempt, or a new record without a board.
    async fn record(&self) -> Result<UnfinishedImport> {
        let project = &self.old.name;
        let mut record = match import::record::find(&self.cluster, &self.name).await? {
            Some(other) if other.project != *project => {
                bail!("another import has the name {}. {}", self.name, other.advice())
            }
            Some(earlier) => {
                println!("Resuming the import of {project}.");
                earlier
            }
            None => UnfinishedImport {
                app: self.name.clone(),
                project: project.clone(),
                ..UnfinishedImport::default()
            },
        };
        record.host.clone_from(&self.options.host);
        let running = self
            .old
            .containers
            .iter()
            .filter(|container| container.is_running());
        record
            .running
            .extend(running.map(|container| container.name().to_owned()));
        Ok(record)
    }

    /// The board that the user has asked for, or that has data of the project already.
    fn wanted_board(&self, nodes: &[Node], record: &UnfinishedImport) -> Result<Option<String>> {
        let settled = Some(record.board.clone())
            .filter(|board| !board.is_empty())
            .or_else(|| self.old.board.clone());
        let Some(asked) = &self.options.board else {
            return Ok(settled);
        };
        let asked = crate::volume::board(nodes, asked)?.description.hostname.clone();
        match settled {
            Some(board) if board != asked => {
                bail!("its data is on {board}: leave out --board, and use bramble app move afterwards")
            }
            _ => Ok(Some(asked)),
        }
    }

    async fn open_reader(&self, transfers: &[Transfer], reused: &[Reused]) -> Result<()> {
        let all = transfers
            .iter()
            .map(|one| &one.from)
            .chain(reused.iter().map(|one| &one.from));
        let sources: Vec<Source> = all
            .collect::<BTreeSet<_>>()
            .into_iter()
            .map(|from| source_of(from))
            .collect();
        if !sources.is_empty() {
            show_progress("Measuring the data");
            let opened = Reader::open(
                &self.engine.api,
                &self.old.name,
                self.old.board.as_deref(),
                &sources,
            )
            .await?;
            self.reader.get_or_init(|| opened);
        }
        Ok(())
    }

    /// Returns the bytes that the board has yet to store.
    async fn measure(&self, transfers: &[Transfer], findings: &mut Findings) -> Result<u64> {
        let Some(reader) = self.reader.get() else {
            return Ok(0);
        };

        let mut total = 0_u64;
        for transfer in transfers {
            let source = &source_of(&transfer.from);
            let found = Box::pin(reader.measure(source)).await?;
            findings.steps.push(format!(
                "copy      {source} to {}: {}",
                transfer.volume,
                size(found.bytes)
            ));
            if !found.special.is_empty() {
                findings.add(
                    Severity::Warning,
                    format!(
                        "Pipes and devices in the {source} stay behind: {}.",
                        first_names(&found.special)
                    ),
                );
            }
            let writers = self.engine.other_writers(&self.old.name, &transfer.from);
            if !writers.is_empty() {
                findings.add(
                    Severity::Question,
                    format!(
                        "{} can write to the {source} too. The app will not see later changes.",
                        first_names(&writers)
                    ),
                );
            }
            let needed = found
                .bytes
                .saturating_add(found.entries.saturating_mul(BYTES_PER_ENTRY));
            total = total
                .saturating_add(needed.saturating_sub(Box::pin(self.copied_bytes(&transfer.volume)).await?));
        }
        Ok(total)
    }

    /// The bytes that an earlier attempt has put into a volume.
    async fn copied_bytes(&self, volume: &str) -> Result<u64> {
        let place = match Place::find(&self.cluster, volume).await {
            Err(error) if client::is_missing(&error) => return Ok(0),
            place => place?,
        };
        let mut total = 0_u64;
        let add = |line: &[u8]| {
            let bytes = serde_json::from_slice::<FileEntry>(line).map_or(0, |entry| entry.size);
            total = total.saturating_add(bytes).saturating_add(BYTES_PER_ENTRY);
        };
        self.cluster
            .upload(
                management::api::walk_files(&place.node, &place.volume, "/"),
                Upload::default(),
                add,
            )
            .await?;
        Ok(total)
    }

    async fn missing_image_bytes(&self, app: &NewApp) -> u64 {
        let mut sizes = BTreeMap::new();
        for image in &app.images {
            if !self.has_image(image).await {
                sizes.insert(&image.name, image.size);
            }
        }
        sizes.into_values().fold(0, u64::saturating_add)
    }

    fn describe_stop(&self, findings: &mut Findings) {
        let verb = if self.old.board.is_some() {
            "remove"
        } else {
            "stop"
        };
        for container in &self.old.containers {
            let (name, host) = (container.name(), &container.details["HostConfig"]);
            findings
                .steps
                .push(format!("{verb:9} container {name} on {}", self.engine.title));
            if host["AutoRemove"] == true {
                findings.add(
                    Severity::Error,
                    format!(
                        "{name} runs with --rm, so stopping it would delete it. Run it without --rm first."
                    ),
                );
            }
            if host["RestartPolicy"]["Name"] == "always" && self.old.board.is_none() {
                findings.add(Severity::Warning, format!("{name} starts again when the old server boots. To prevent that, run docker update --restart no {name} there afterwards."));
            }
        }
        findings.add(
            Severity::Note,
            "The containers' logs, and their files outside volumes and folders, are not copied.".to_owned(),
        );
    }
}
