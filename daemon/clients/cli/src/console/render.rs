//! The screen's text. Pure: the same view gives the same lines.

use super::page::{PORT, PagePassword};
use super::view::View;
use model::{BoardReport, BoardSeen, BoardState};

/// Most discovered boards to list by name.
const NAMED: usize = 8;
/// The column at which values begin.
const COLUMN: usize = 13;

/// A line of the screen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Line {
    /// No longer than the screen is wide; no control characters.
    pub text: String,
    /// Shown in bold.
    pub strong: bool,
}

/// The screen for a view: at most `height` lines of at most `width` characters.
pub(crate) fn render(view: &View, width: usize, height: usize) -> Vec<Line> {
    let mut page = Page {
        width: width.max(20),
        lines: Vec::new(),
    };
    page.head(view);
    let mut advice = Page {
        width: page.width,
        lines: Vec::new(),
    };
    advice.blank();
    advice.strong("Next steps");
    for text in next(view) {
        advice.wrapped("  ", &text, false);
    }
    let room = height.saturating_sub(page.lines.len() + advice.lines.len());
    page.problems(&view.problems, room);
    page.lines.append(&mut advice.lines);
    page.lines.truncate(height);
    page.lines
}

struct Page {
    width: usize,
    lines: Vec<Line>,
}

impl Page {
    fn head(&mut self, view: &View) {
        let title = match view.report.as_ref().and_then(|report| report.model.as_deref()) {
            Some(model) => format!("{}  -  {model}", view.name),
            None => format!("{}  -  bramble", view.name),
        };
        self.strong(&title);
        self.blank();
        self.row("State", &state(view));
        let addresses = match view.addresses.is_empty() {
            true => "none yet: no cable, no Wi-Fi, or no response from the network".to_owned(),
            false => view.addresses.join("  "),
        };
        self.row("Address", &addresses);
        if let Some((password, address)) = view.page.as_ref().zip(view.addresses.first()) {
            self.row("Web page", &format!("http://{address}:{PORT}"));
            let password = match password {
                PagePassword::First(password) => password.reveal().as_str(),
                PagePassword::Changed => "changed (reset it with bramble password --new)",
                PagePassword::Unknown => "see bramble password",
            };
            self.row("Password", password);
        }
        if let Some(code) = &view.code {
            self.row(
                "Code",
                &format!("{code}  (to adopt this board on a cluster's web page)"),
            );
        }
        let Some(report) = &view.report else { return };
        if let Some(cluster) = report.cluster_title.as_ref().or(report.cluster.as_ref()) {
            self.row("Cluster", &format!("{cluster}{}", counts(report)));
        }
        if !report.seen.is_empty() {
            self.row("Discovered", &describe_seen(&report.seen));
        }
        if let Some(tasks) = &report.tasks {
            self.row("Tasks", &format!("{} of {} running", tasks.running, tasks.wanted));
        }
        let temperature = report
            .readings
            .get("TemperatureCelsius")
            .and_then(serde_json::Value::as_f64);
        if let Some(temperature) = temperature {
            self.row("Temperature", &format!("{temperature:.0} C"));
        }
        let system = &report.system;
        let image = system
            .image
            .as_ref()
            .map(|image| format!(", image {image}"))
            .unwrap_or_default();
        self.row("System", &format!("bramble {}{image}", system.version));
    }

    /// In no more than `room` lines.
    fn problems(&mut self, problems: &[String], room: usize) {
        if problems.is_empty() || room < 3 {
            return;
        }
        let most = self.lines.len() + room;
        self.blank();
        self.strong("Problems");
        for (number, problem) in problems.iter().enumerate() {
            let before = self.lines.len();
            self.wrapped("  ", problem, true);
            let last = number + 1 == problems.len();
            if self.lines.len() > most || (self.lines.len() == most && !last) {
                self.lines.truncate(before.min(most - 1));
                let more = problems.len() - number;
                self.line(&format!("  and {more} more: see docker info"), false);
                return;
            }
        }
    }

    fn row(&mut self, name: &str, value: &str) {
        let start = self.lines.len();
        self.wrapped(&" ".repeat(COLUMN), value, false);
        if let Some(first) = self.lines.get_mut(start) {
            let rest: String = first.text.chars().skip(COLUMN).collect();
            first.text = format!("{name:<COLUMN$}{rest}");
        }
    }

    /// Wraps indented text at spaces. A word longer than a line is truncated.
    fn wrapped(&mut self, indent: &str, text: &str, strong: bool) {
        let room = self.width.saturating_sub(indent.len()).max(1);
        let mut line = String::new();
        for word in plain(text).split(' ').filter(|word| !word.is_empty()) {
            let word: String = word.chars().take(room).collect();
            if !line.is_empty() && line.chars().count() + 1 + word.chars().count() > room {
                self.line(&format!("{indent}{line}"), strong);
                line.clear();
            }
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(&word);
        }
        self.line(&format!("{indent}{line}"), strong);
    }

    fn line(&mut self, text: &str, strong: bool) {
        let text: String = plain(text).chars().take(self.width).collect();
        self.lines.push(Line {
            text: text.trim_end().to_owned(),
            strong,
        });
    }

    fn strong(&mut self, text: &str) {
        self.line(text, true);
    }

    fn blank(&mut self) {
        self.line("", false);
    }
}

/// Names and error messages are untrusted: control characters must not reach the terminal.
fn plain(text: &str) -> String {
    text.chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect()
}

fn state(view: &View) -> String {
    let Some(report) = &view.report else {
        return format!("the daemon does not answer ({})", view.silence);
    };
    match report.state {
        BoardState::Idle => "not in a cluster".to_owned(),
        BoardState::Searching => match report.expected {
            Some(expected) => format!(
                "forming: found {} of {expected} boards",
                here(report).min(expected)
            ),
            None => format!("looking for its cluster; boards found: {}", here(report)),
        },
        BoardState::Worker => "worker: runs tasks".to_owned(),
        BoardState::Manager => "manager".to_owned(),
        BoardState::Leader => "leader: manages the cluster".to_owned(),
        BoardState::Trouble => "TROUBLE: see below".to_owned(),
        BoardState::Locked => "locked: keys are sealed, tasks keep running".to_owned(),
    }
}

/// Counts this board and the discovered boards that are in its cluster or want to join it.
fn here(report: &BoardReport) -> usize {
    let ours = |seen: &&BoardSeen| seen.cluster == report.cluster && seen.role != "left";
    1 + report.seen.iter().filter(ours).count()
}

fn counts(report: &BoardReport) -> String {
    let of = |count: usize, one: &str| format!("{count} {one}{}", if count == 1 { "" } else { "s" });
    match (report.nodes, report.managers) {
        (Some(nodes), Some(managers)) => format!(" ({}, {})", of(nodes, "board"), of(managers, "manager")),
        (None, Some(managers)) => format!(" ({})", of(managers, "manager")),
        _ => String::new(),
    }
}

fn describe_seen(seen: &[BoardSeen]) -> String {
    let one = |seen: &BoardSeen| {
        let trouble = if seen.trouble.is_some() { ", trouble" } else { "" };
        format!("{} ({}{trouble})", seen.name, seen.role)
    };
    let mut text = seen.iter().take(NAMED).map(one).collect::<Vec<_>>().join(", ");
    if seen.len() > NAMED {
        text.push_str(&format!(", and {} more", seen.len() - NAMED));
    }
    text
}

/// Next steps for the user at the console.
fn next(view: &View) -> Vec<String> {
    let address = view.addresses.first().map_or("ADDRESS", String::as_str);
    let docker = |words: &str| format!("docker -H ssh://root@{address} {words}");
    let mut all = Vec::new();
    let mut login = true;
    match view.report.as_ref().map(|report| report.state) {
        None => {
            all.push("The daemon restarts automatically. If this persists: journalctl -u bramble".to_owned());
        }
        Some(BoardState::Idle) => {
            if view.code.is_some() {
                all.push(
                    "Open your cluster's web page, and adopt this board with its code. For a new cluster:"
                        .to_owned(),
                );
            }
            all.push("Put cluster = \"NAME\" and join-key = \"...\" into bramble.toml on the card, the same on all cards,".to_owned());
            all.push(format!("or: {}", docker("swarm init")));
        }
        Some(BoardState::Searching) => {
            all.push(
                "Switch on the other boards. Their cards need the same cluster and join-key.".to_owned(),
            );
            login = false;
        }
        Some(BoardState::Worker) => all.push(ask_a_manager(view)),
        Some(BoardState::Manager | BoardState::Leader) => {
            all.push(docker("node ls"));
            all.push(docker("service create --name web --publish 80:80 nginx"));
        }
        Some(BoardState::Locked) => all.push(docker("swarm unlock")),
        Some(BoardState::Trouble) => {
            all.push("Fix the problems listed above; the board then continues automatically.".to_owned())
        }
    }
    if login && view.ssh {
        all.push(format!("ssh root@{address}"));
    } else if login {
        all.push(
            "To log in, put ssh-keys = [\"ssh-ed25519 ...\"] into bramble.toml on the card and reboot."
                .to_owned(),
        );
    }
    all
}

fn ask_a_manager(view: &View) -> String {
    let seen = view.report.iter().flat_map(|report| &report.seen);
    match seen.into_iter().find(|seen| seen.role == "manager") {
        Some(manager) => format!(
            "Use a manager, such as {}: docker -H ssh://root@{} node ls",
            manager.name, manager.name
        ),
        None => "Use a manager: docker -H ssh://root@MANAGER node ls".to_owned(),
    }
}

#[cfg(test)]
#[path = "render_tests.rs"]
mod tests;
