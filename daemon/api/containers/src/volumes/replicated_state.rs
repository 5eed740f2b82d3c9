//! Replicated volumes among the cluster's: the store has them, and the leader knows what their boards report.

use super::ClusterVolume;
use model::{
    CopyState, Node, NodeId, REPLICATED, ReplicatedVolume, Volume, VolumeCopyStatus, VolumeReport,
    VolumeStatus,
};
use serde::{Deserialize, Serialize};

/// A replicated volume, as the leader knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ReplicatedVolumeState {
    /// The volume, without its secret.
    pub volume: ReplicatedVolume,
    /// The newest report of each board that has a copy.
    pub reports: Vec<(NodeId, VolumeReport)>,
    /// The number of services and standalone containers that mount it.
    pub users: usize,
    /// The reason why it has fewer copies than it is to have.
    pub missing_copy: Option<String>,
    /// The reason why its move to another board has to wait.
    pub move_obstacle: Option<String>,
}

impl ReplicatedVolumeState {
    /// A volume of which this board knows only the name, as no manager tells it more. It may be in use.
    pub fn named(name: String) -> Self {
        let mut state = Self {
            users: 1,
            ..Self::default()
        };
        state.volume.spec.name = name;
        state
    }

    /// The first report that fits.
    fn report(&self, fits: impl Fn(&VolumeReport) -> bool) -> Option<&VolumeReport> {
        self.reports
            .iter()
            .map(|(_, report)| report)
            .find(|report| fits(report))
    }

    /// The boards where it can be opened: the one that has it open, else those whose copies have everything. Copies of a new one go
    /// where it is used first.
    fn homes(&self, members: &[Node]) -> Vec<Node> {
        let volume = &self.volume;
        let may = |node: &&Node| match &volume.writer {
            Some(writer) if self.users > 0 => *writer == node.id,
            _ if volume.epoch == 0 => node.description.replicates_volumes(),
            _ => volume
                .copy_on(&node.id)
                .is_some_and(|copy| copy.state == CopyState::InStep),
        };
        members.iter().filter(may).cloned().collect()
    }

    /// The volume as one of the cluster's.
    pub(super) fn in_cluster(self, members: &[Node]) -> ClusterVolume {
        let name_of = |id: &NodeId| {
            let node = members.iter().find(|node| node.id == *id);
            node.map_or_else(|| id.to_string(), |node| node.description.hostname.clone())
        };
        let copies = self.volume.copies.iter().map(|copy| {
            let own = self.reports.iter().find(|(node, _)| *node == copy.node);
            let in_step = copy.state == CopyState::InStep;
            VolumeCopyStatus {
                board: name_of(&copy.node),
                state: copy.state.as_str().to_owned(),
                // Either side of the connection knows it.
                percent: match in_step {
                    true => None,
                    false => self
                        .report(|report| report.percent.is_some())
                        .and_then(|report| report.percent),
                },
                since: copy.since,
                mixed: !in_step && own.is_some_and(|(_, report)| report.mixed && !report.incomplete),
                error: own.and_then(|(_, report)| report.error.clone()),
            }
        });
        let spec = &self.volume.spec;
        let status = VolumeStatus {
            board: self.volume.writer.as_ref().map(name_of).unwrap_or_default(),
            in_use: self.users > 0,
            copies: copies.collect(),
            size: Some(spec.size).filter(|size| *size > 0),
            used: self.report(|report| report.open).and_then(|report| report.used),
            full: self.report(|report| report.full).is_some(),
            missing_copy: self.missing_copy.clone(),
            moves_to: self.volume.move_to.as_ref().map(name_of),
            move_obstacle: self.move_obstacle.clone(),
            ..VolumeStatus::default()
        };
        let volume = Volume {
            created_at: self.volume.meta.created_at,
            driver: REPLICATED.to_owned(),
            labels: Some(spec.labels.clone()).filter(|labels| !labels.is_empty()),
            name: spec.name.clone(),
            options: Some(spec.options.clone()).filter(|options| !options.is_empty()),
            scope: "global".to_owned(),
            status: Some(status),
            ..Volume::default()
        };
        ClusterVolume {
            name: volume.name.clone(),
            volume,
            homes: self.homes(members),
            replicated: Some(self.into()),
            ..ClusterVolume::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Labels, PluginDescription, VolumeCopy};

    fn state(users: usize, writer: Option<&str>, copies: &[(&str, CopyState)]) -> ReplicatedVolumeState {
        let mut volume = ReplicatedVolume {
            writer: writer.map(Into::into),
            epoch: 1,
            copies: copies
                .iter()
                .map(|(node, state)| VolumeCopy {
                    node: (*node).into(),
                    state: *state,
                    ..VolumeCopy::default()
                })
                .collect(),
            ..ReplicatedVolume::default()
        };
        volume.spec = spec::replicated_volume("db", Labels::new(), Labels::new()).unwrap();
        ReplicatedVolumeState {
            volume,
            users,
            ..ReplicatedVolumeState::default()
        }
    }

    fn members() -> Vec<Node> {
        let named = |name: &str| {
            let mut node = Node {
                id: name.into(),
                ..Node::default()
            };
            node.description.hostname = format!("board-{name}");
            let plugin = PluginDescription {
                kind: "Volume".to_owned(),
                name: REPLICATED.to_owned(),
            };
            node.description.engine.plugins = (name != "1").then(|| vec![plugin]);
            node
        };
        ["1", "2", "3"].map(named).into()
    }

    #[test]
    fn inspect_shows_where_the_copies_are() {
        let mut state = state(
            1,
            Some("1"),
            &[("1", CopyState::InStep), ("2", CopyState::Outdated)],
        );
        let report = VolumeReport {
            open: true,
            used: Some(7),
            percent: Some(43),
            ..VolumeReport::default()
        };
        state.reports = vec![("1".into(), report)];
        let shown = state.in_cluster(&members()).shown();
        assert_eq!(
            (shown.driver.as_str(), shown.scope.as_str()),
            ("replicated", "global")
        );
        let status = serde_json::to_value(shown.status).unwrap();
        let expected = serde_json::json!({
            "Board": "board-1",
            "Copies": [
                { "Board": "board-1", "State": "in step" },
                { "Board": "board-2", "State": "behind", "Percent": 43 },
            ],
            "Size": 1 << 30,
            "Used": 7,
        });
        assert_eq!(status, expected);
    }

    #[test]
    fn a_board_that_no_manager_answers_shows_the_volumes_that_it_has() {
        let one = ReplicatedVolumeState::named("db".to_owned()).in_cluster(&[]);
        assert!(one.is_used(), "nobody may prune it");
        let shown = one.shown();
        assert_eq!((shown.name.as_str(), shown.driver.as_str()), ("db", "replicated"));
        assert_eq!(shown.status, Some(VolumeStatus::default()));
    }

    #[test]
    fn a_volume_takes_its_whole_size_on_each_card() {
        let both = [("1", CopyState::InStep), ("2", CopyState::InStep)];
        let usage = state(0, None, &both)
            .in_cluster(&members())
            .with_usage()
            .usage_data;
        let usage = usage.unwrap();
        assert_eq!((usage.size, usage.ref_count), (2 << 30, 0));
    }

    #[test]
    fn a_volume_is_opened_where_it_is_open_or_else_where_it_is_complete() {
        let both = [("1", CopyState::InStep), ("2", CopyState::InStep)];
        let behind = [("1", CopyState::InStep), ("2", CopyState::Outdated)];
        let homes = |state: ReplicatedVolumeState| {
            let homes = state.homes(&members()).into_iter();
            homes.map(|node| node.id.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(homes(state(0, None, &both)), ["1", "2"]);
        assert_eq!(homes(state(1, Some("2"), &both)), ["2"]);
        assert_eq!(homes(state(0, Some("2"), &both)), ["1", "2"]);
        assert_eq!(homes(state(0, None, &behind)), ["1"]);
        let mut new = state(0, None, &[]);
        new.volume.epoch = 0;
        assert_eq!(homes(new), ["2", "3"]);
    }
}
