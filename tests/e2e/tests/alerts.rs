//! Alerts reach real servers: each problem once, and its all-clear once.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, leader, settled, words};
use lab::inboxes::{Inboxes, Message, PASSWORD, USER};
use lab::{Board, CommandOutput, Lab, Repository};
use serde_json::Value;
use std::path::Path;

const NAME: &str = "<b>cellar</b>\r\nBcc: eve@example.test";
/// [`NAME`] as receivers show it.
const SHOWN_NAME: &str = "<b>cellar</b>  Bcc: eve@example.test";

struct Site<'a> {
    lab: &'a Lab,
    inboxes: Inboxes<'a>,
    /// Not the first leader. It stays on.
    board: &'a Board,
}

#[test]
fn problems_are_sent_once_and_so_is_their_end() -> Result<()> {
    let lab = &Lab::prepare("alerts", 3)?;
    let mut boards = lab.boards().iter();
    boards.try_for_each(|board| board.insert_card(crate::disks::MEGABYTES))?;
    lab.start_all()?;
    let inboxes = Inboxes::start(lab)?;
    lab.ready()?;
    let board = lab.board(leader(lab, lab.board(1))? % 3 + 1);
    let site = &Site { lab, inboxes, board };
    // It accepts connections, and never answers.
    let silent = lab.listen()?;
    site.command(&format!(
        "alert add webhook http://{}/ --name hangs --no-test",
        silent.local_addr()?
    ))
    .ok()?;
    lab.part("targets", || targets_get_a_test(site))?;
    let repository = Repository::init(lab, board)?;
    lab.part("idle", || idle_leader_writes_nothing(site))?;

    // The backup takes up to a minute to fail: the next part runs meanwhile.
    let away = repository.folder().with_extension("away");
    std::fs::rename(repository.folder(), &away)?;
    let soon = board.sh(&["date", "-d", "+65 seconds", "+%H:%M"]).ok()?;
    site.command(&format!("backup --schedule {soon}")).ok()?;
    lab.part("a full card, while the line is down", || full_card(site))?;
    lab.part("a failed backup", || site.got("backup-failed", "", [1, 0]))?;
    lab.part("a lost leader", || lost_leader(site))?;
    lab.part("a backup that works", || {
        std::fs::rename(&away, repository.folder())?;
        lab.wait_for("a backup", TIMEOUT, || site.command("backup").ok().map(Some))?;
        site.got("backup-failed", "", [1, 1])
    })?;
    lab.part("a board without a quorum", || no_quorum(site))?;
    lab.part("a server that hangs", || {
        lab.wait_for("the failure of the target", TIMEOUT, || {
            contains(&site.command("alert").ok()?, "no answer within 20 seconds").map(Some)
        })?;
        site.command("alert rm hangs").ok().map(drop)
    })
}

impl Site<'_> {
    fn command(&self, line: &str) -> CommandOutput {
        bramble(self.board, &words(line))
    }

    /// True if the store says that a target other than `hangs` lacks news.
    fn has_unsent(&self) -> Result<bool> {
        let status = self.board.api("GET", "/bramble/alerts", None)?.ok()?.json()?;
        let mut targets = status["Targets"].as_array().into_iter().flatten();
        Ok(targets.any(|target| target["Name"] != "hangs" && target["Unsent"] != 0))
    }

    /// Waits until each target has got so many alerts and all-clears of a kind of condition. `subject` is a board's name, or empty.
    fn got(&self, kind: &str, subject: &str, expected: [usize; 2]) -> Result<()> {
        self.lab
            .wait_for(&format!("{expected:?} of {kind}"), TIMEOUT, || {
                let posted = self.inboxes.topic("open-hook")?;
                let bodies = posted.iter().map(|post| serde_json::from_str(&post.text));
                let bodies: Vec<Value> = bodies.collect::<Result<_, _>>()?;
                let [open, resolved] = ["Open", "Resolved"].map(|list| {
                    let all = bodies.iter().filter_map(|body| body[list].as_array()).flatten();
                    all.filter(|one| {
                        one["Kind"] == kind && (subject.is_empty() || one["Subject"]["Name"] == subject)
                    })
                    .collect::<Vec<_>>()
                });
                ensure!([open.len(), resolved.len()] == expected, "{bodies:#?}");
                let text = |field: &str| open[0][field].as_str().context("no text");
                let statement = format!("{subject}: {}", text("Message")?);
                for messages in [self.inboxes.topic("home")?, self.inboxes.mails()?] {
                    let lines = messages.iter().flat_map(|message| message.text.lines());
                    let (ends, starts): (Vec<_>, Vec<_>) = lines
                        .filter(|line| line.contains(&statement))
                        .partition(|line| line.starts_with("Resolved: "));
                    ensure!(
                        [starts.len(), ends.len()] == expected,
                        "{statement}: {messages:#?}"
                    );
                    let advice = format!("What to do: {}", text("Advice")?);
                    let is_advised = |message: &Message| message.text.contains(&advice);
                    ensure!(messages.iter().any(is_advised), "{advice}: {messages:#?}");
                }
                Ok(Some(()))
            })
    }

    /// Waits until the store knows what was sent. A leader that dies before that leaves its successor to send the message again.
    fn recorded(&self) -> Result<()> {
        self.lab.wait_for("the record of the alerts", TIMEOUT, || {
            Ok((!self.has_unsent()?).then_some(()))
        })
    }
}

fn targets_get_a_test(site: &Site<'_>) -> Result<()> {
    let (inboxes, secret) = (&site.inboxes, site.lab.name().dir().join("secret"));
    bramble(
        site.board,
        &["alert", "set", "--wait", "2s", "--cluster-name", NAME],
    )
    .ok()?;
    let login = format!("--user {USER} --secret-file {}", secret.display());
    let root = format!("--root {}", inboxes.authority().display());
    let ntfy = format!("alert add ntfy {} {login}", inboxes.topic_url("home"));
    let mail = format!(
        "alert add mail {} --to ann@example.test {login}",
        inboxes.mail_url()
    );
    std::fs::write(&secret, "wrong\n")?;
    for (add, refusal) in [(&ntfy, "check the login"), (&mail, "refused the login")] {
        contains(&site.command(add).stdout, "a private server needs --root")?;
        let refused = site.command(&format!("{add} {root}"));
        contains(&refused.stdout, refusal)?;
        refused.fails()?;
    }
    std::fs::write(&secret, format!("{PASSWORD}\n"))?;
    for add in [&ntfy, &mail] {
        site.command(&format!("{add} {root} --no-test")).ok()?;
    }
    site.command(&format!("alert add webhook {}", inboxes.open_url("hook")))
        .ok()?;
    for name in ["ntfy", "mail"] {
        site.command(&format!("alert test {name}")).ok()?;
    }
    for messages in [inboxes.topic("home")?, inboxes.mails()?] {
        // Mail readers may join spaces.
        let title = format!("{SHOWN_NAME}: test of alerts");
        let is_test = |message: &&Message| words(&message.title) == words(&title);
        let test = messages
            .iter()
            .find(is_test)
            .with_context(|| format!("{messages:?}"))?;
        contains(&test.text, SHOWN_NAME)?;
    }
    let status = site.board.api("GET", "/bramble/alerts", None)?.ok()?.body;
    ensure!(
        !status.contains(PASSWORD) && !status.contains("open-hook"),
        "{status}"
    );
    Ok(())
}

/// Everything that looks after the cluster is on, and what repeats does so every second.
fn idle_leader_writes_nothing(site: &Site<'_>) -> Result<()> {
    let (lab, inboxes) = (site.lab, &site.inboxes);
    let labels = "--label bramble.update=notify --label bramble.update.interval=1s";
    docker(
        site.board,
        &format!("service create -d --name web {labels} nginx:1.10"),
    )?;
    settled(lab, site.board, "web", 1)?;
    site.command(&format!(
        "alert ping {}/publish --every 1s",
        inboxes.open_url("ping")
    ))
    .ok()?;
    let pid = lab
        .board(leader(lab, site.board)?)
        .daemon_pid()
        .context("no daemon")?;
    let written = || -> Result<String> {
        let io = std::fs::read_to_string(Path::new("/proc").join(pid.to_string()).join("io"))?;
        let line = io.lines().find(|line| line.starts_with("write_bytes"));
        Ok(line.context("no write_bytes")?.to_owned())
    };
    let pings = || anyhow::Ok(inboxes.topic("open-ping")?.len());
    let mut quiet = (written()?, pings()?);
    lab.wait_for("five pings without a write", TIMEOUT, || {
        let (count, now) = (pings()?, written()?);
        if now != quiet.0 {
            quiet = (now, count);
        }
        Ok((count >= quiet.1 + 5).then_some(()))
    })?;
    site.command("alert ping off").ok()?;
    docker(site.board, "service rm web").map(drop)
}

fn full_card(site: &Site<'_>) -> Result<()> {
    let name = site.board.name();
    site.inboxes.set_reachable(false)?;
    site.board.fill_card()?;
    site.lab.wait_for("an alert that waits", TIMEOUT, || {
        let said = site.command("alert").ok()?;
        contains(&said, "unsent, failing")?;
        contains(&said, "data partition is full").map(Some)
    })?;
    site.inboxes.set_reachable(true)?;
    site.got("full", &name, [1, 0])?;
    site.board.free_card()?;
    site.got("full", &name, [1, 1])
}

fn no_quorum(site: &Site<'_>) -> Result<()> {
    let name = site.board.name();
    let others = || site.lab.boards().iter().filter(|board| board.name() != name);
    site.recorded()?;
    others().try_for_each(Board::power_off)?;
    site.got("no-leader", &name, [1, 0])?;
    others().try_for_each(Board::start)?;
    site.got("no-leader", &name, [1, 1])?;
    site.lab.ready()
}

/// The next leader reports the lost one, and doesn't repeat what that one has sent.
fn lost_leader(site: &Site<'_>) -> Result<()> {
    let lost = site.lab.board(leader(site.lab, site.board)?);
    site.recorded()?;
    lost.power_off()?;
    site.got("board-down", &lost.name(), [1, 0])?;
    lost.start()?;
    site.got("board-down", &lost.name(), [1, 1])?;
    site.lab.ready()
}
