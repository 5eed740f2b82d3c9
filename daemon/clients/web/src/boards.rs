//! A board, as the page shows it. Pure.

use crate::conditions;
use management::BoardFigures;
use model::{
    Availability, BoardReport, BoardState, Condition, Node, NodeState, Reachability, SubjectKind, UPDATING,
};

/// The severity of a state, which chooses the colour next to its text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Level {
    /// Neutral.
    #[default]
    Quiet,
    Well,
    /// Needs attention.
    Warm,
    Bad,
}

impl Level {
    /// The class of its colour in the style sheet.
    pub fn class(self) -> &'static str {
        match self {
            Self::Quiet => "quiet",
            Self::Well => "well",
            Self::Warm => "warm",
            Self::Bad => "bad",
        }
    }
}

/// A board.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Board {
    /// Its node ID; empty if this board is not in a cluster, or cannot reach it.
    pub id: String,
    pub name: String,
    /// Its model and its role in the cluster.
    pub about: Vec<String>,
    pub level: Level,
    /// Its state in a word or two.
    pub state: &'static str,
    pub gauges: Vec<Gauge>,
    /// True of a PC, which is drawn with a case.
    pub is_pc: bool,
}

/// A reading, with its warning and critical thresholds.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Gauge {
    pub name: &'static str,
    pub value: f64,
    pub unit: &'static str,
    pub high: f64,
    pub too_high: f64,
    pub most: f64,
    /// Such as `23 GB of 32 GB`; empty for a temperature.
    pub amount: String,
}

impl Gauge {
    fn percent(name: &'static str, value: f64, amount: String) -> Self {
        Self {
            name,
            value,
            unit: "%",
            high: 80.0,
            too_high: 92.0,
            most: 100.0,
            amount,
        }
    }
}

impl Board {
    /// True if the board does not answer, and no update explains that. No other state is bad.
    pub fn is_offline(&self) -> bool {
        self.level == Level::Bad
    }

    /// A member of the cluster, and what it reports if it answers. `all`: the cluster's conditions.
    pub fn of_node(node: &Node, report: Option<&BoardReport>, all: &[Condition]) -> Self {
        let own = conditions::about(all, SubjectKind::Board, node.id.as_str());
        let has_warning = own.iter().any(|condition| condition.is_warning());
        let manager = node.manager_status.as_ref();
        let part = match manager {
            Some(manager) if manager.leader => "leader",
            Some(_) => "manager",
            None if node.membership.standby => "standby",
            None => "worker",
        };
        let cut_off = manager.is_some_and(|manager| manager.reachability == Reachability::Unreachable);
        // An offline board has no report, but keeps its label.
        let has_model =
            model_of(report).is_some() || node.description.engine_label("bramble.model").is_some();
        let mut board = Self {
            id: node.id.to_string(),
            name: node.description.hostname.clone(),
            about: model_of(report).into_iter().chain([part.to_owned()]).collect(),
            gauges: report.map(gauges).unwrap_or_default(),
            is_pc: node.description.platform.normal().1 == "amd64" && !has_model,
            ..Self::default()
        };
        if node.spec.labels.contains_key(UPDATING) {
            board.state = "Updating";
            return board;
        }
        (board.level, board.state) = match (node.status.state, node.spec.availability) {
            (NodeState::Down, _) => (Level::Bad, "Offline"),
            (NodeState::Unknown | NodeState::Disconnected, _) => (Level::Quiet, "Connecting"),
            (NodeState::Ready, _) if cut_off => (Level::Bad, "Offline"),
            (NodeState::Ready, _) if has_warning => (Level::Warm, "Needs attention"),
            (NodeState::Ready, _) if node.description.witness => (Level::Well, "Witness"),
            (NodeState::Ready, Availability::Active) => (Level::Well, "Healthy"),
            (NodeState::Ready, Availability::Pause) => (Level::Quiet, "Paused"),
            (NodeState::Ready, Availability::Drain) => (Level::Quiet, "Drained"),
        };
        board
    }

    /// This board alone, for when the cluster is unreachable.
    pub fn alone(report: &BoardReport) -> Self {
        let (level, state) = match report.state {
            _ if report.conditions.iter().flatten().any(Condition::is_warning) => {
                (Level::Warm, "Needs attention")
            }
            BoardState::Searching => (Level::Quiet, "Looking for its cluster"),
            BoardState::Idle => (Level::Quiet, "Not in a cluster"),
            BoardState::Locked => (Level::Warm, "Locked"),
            BoardState::Trouble => (Level::Warm, "Needs attention"),
            BoardState::Worker | BoardState::Manager | BoardState::Leader => (Level::Well, "Healthy"),
        };
        Self {
            id: String::new(),
            name: report.name.clone(),
            about: model_of(Some(report)).into_iter().collect(),
            level,
            state,
            gauges: gauges(report),
            ..Self::default()
        }
    }
}

/// `Raspberry Pi 4 Model B`, without its revision.
fn model_of(report: Option<&BoardReport>) -> Option<String> {
    let model = report?.model.as_deref()?;
    Some(model.split(" Rev ").next().unwrap_or(model).to_owned())
}

/// A number of bytes in two or three digits.
pub(crate) fn size(bytes: u64) -> String {
    match bytes {
        1_000_000_000..10_000_000_000 => format!("{}.{} GB", bytes / 1_000_000_000, bytes / 100_000_000 % 10),
        _ => model::size_in_words(bytes),
    }
}

/// A part in whole percent, at most 100; none of an unknown total.
pub(crate) fn share(part: u64, total: u64) -> Option<f64> {
    (total > 0).then(|| (100.0 * part.min(total) as f64 / total as f64).round())
}

/// A board's memory, processor and disk. Of its card and its data disks, the fuller counts.
pub(crate) fn load(figures: BoardFigures) -> Vec<Gauge> {
    let disks = [
        (figures.disk_total, figures.disk_free),
        (figures.data_disks_total, figures.data_disks_free),
    ];
    let disks = disks
        .into_iter()
        .filter_map(|(total, free)| share(total.saturating_sub(free), total));
    let shares = [
        ("Memory", share(figures.memory_used, figures.memory_total)),
        ("CPU", share(figures.millicores, figures.millicores_total)),
        ("Disk", disks.reduce(f64::max)),
    ];
    shares
        .into_iter()
        .filter_map(|(name, value)| Some(Gauge::percent(name, value?, String::new())))
        .collect()
}

/// A board's readings, as far as it has them.
pub(crate) fn gauges(report: &BoardReport) -> Vec<Gauge> {
    let number = |name: &str| report.readings.get(name).and_then(serde_json::Value::as_f64);
    let used = |free: &str, total: &str| {
        let [free, total] =
            [free, total].map(|name| report.readings.get(name).and_then(serde_json::Value::as_u64));
        let (free, total) = (free?, total.filter(|total| *total > 0)?);
        let used = total.saturating_sub(free);
        Some((
            100.0 * used as f64 / total as f64,
            format!("{} of {}", size(used), size(total)),
        ))
    };
    let hot = number("HotFromCelsius").unwrap_or(80.0);
    let temperature = number("TemperatureCelsius").map(|value| Gauge {
        name: "Temperature",
        value,
        unit: "°C",
        high: hot - 10.0,
        too_high: hot,
        most: hot + 10.0,
        amount: String::new(),
    });
    let memory = used("MemoryAvailableBytes", "MemoryTotalBytes");
    let device = report
        .readings
        .get("DataDevice")
        .and_then(serde_json::Value::as_str);
    let medium = match device.is_none_or(|device| device.contains("mmcblk")) {
        true => "Card",
        false => "Disk",
    };
    let data = used("DataFreeBytes", "DataTotalBytes");
    let shares = [
        memory.map(|(value, amount)| Gauge::percent("Memory", value, amount)),
        data.map(|(value, amount)| Gauge::percent(medium, value, amount)),
    ];
    temperature
        .into_iter()
        .chain(shares.into_iter().flatten())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ConditionKind, ManagerStatus, NodeStatus, Subject};
    use serde_json::json;

    fn report() -> BoardReport {
        let readings = json!({
            "TemperatureCelsius": 48.3, "MemoryTotalBytes": 1000, "MemoryAvailableBytes": 600,
            "DataTotalBytes": 100, "DataFreeBytes": 25, "DataDevice": "nvme0n1p3",
        });
        BoardReport {
            model: Some("Raspberry Pi 4 Model B Rev 1.4".to_owned()),
            readings: readings.as_object().unwrap().clone(),
            ..BoardReport::default()
        }
    }

    fn node(state: NodeState) -> Node {
        Node {
            status: NodeStatus {
                state,
                ..NodeStatus::default()
            },
            manager_status: Some(ManagerStatus {
                leader: true,
                ..ManagerStatus::default()
            }),
            ..Node::default()
        }
    }

    #[test]
    fn the_load_is_a_share_of_the_whole_board_and_an_empty_disk_hides_no_full_card() {
        let figures = BoardFigures {
            memory_total: 100,
            memory_used: 120,
            millicores_total: 4000,
            millicores: 1000,
            disk_total: 100,
            disk_free: 5,
            data_disks_total: 9000,
            data_disks_free: 9000,
            ..BoardFigures::default()
        };
        let values: Vec<f64> = load(figures).iter().map(|gauge| gauge.value).collect();
        assert_eq!(values, [100.0, 25.0, 95.0]);
        assert!(load(BoardFigures::default()).is_empty());
    }

    #[test]
    fn a_board_that_is_well_shows_its_readings() {
        let board = Board::of_node(&node(NodeState::Ready), Some(&report()), &[]);
        assert_eq!((board.level, board.state), (Level::Well, "Healthy"));
        assert_eq!(board.about, ["Raspberry Pi 4 Model B", "leader"]);
        let gauges: Vec<_> = board
            .gauges
            .iter()
            .map(|gauge| (gauge.name, gauge.value.round()))
            .collect();
        assert_eq!(gauges, [("Temperature", 48.0), ("Memory", 40.0), ("Disk", 75.0)]);
    }

    #[test]
    fn a_board_that_is_being_updated_is_not_in_trouble() {
        let mut away = node(NodeState::Down);
        away.spec.labels.insert(UPDATING.to_owned(), "active".to_owned());
        let board = Board::of_node(&away, None, &[]);
        assert_eq!((board.level, board.state), (Level::Quiet, "Updating"));
    }

    #[test]
    fn a_board_needs_attention_only_for_its_own_warnings() {
        let ready = node(NodeState::Ready);
        let level =
            |kind, subject| Board::of_node(&ready, None, &[Condition::new(kind, "").about(subject)]).level;
        assert_eq!(level(ConditionKind::Hot, Subject::board(&ready)), Level::Warm);
        assert_eq!(
            level(ConditionKind::SetAside, Subject::board(&ready)),
            Level::Well
        );
        assert_eq!(
            level(ConditionKind::BackupFailed, Subject::backups()),
            Level::Well
        );
        let silent = Board::of_node(&node(NodeState::Down), None, &[]);
        assert_eq!((silent.level, silent.state), (Level::Bad, "Offline"));
    }
}
