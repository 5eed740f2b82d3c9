//! The boards' settings as users see them.

use super::stored;
use crate::ClusterView;
use model::board_settings::{
    BoardListing, BoardSettings, SettingName, SettingRow, SettingSource, SettingsListing,
};
use model::{Condition, ConditionKind, Node, Subject};

pub(crate) fn listing(cluster: &ClusterView) -> SettingsListing {
    let settings = stored(&cluster.view).cloned().unwrap_or_default();
    let mut boards = Vec::from_iter(
        cluster
            .view
            .nodes()
            .map(|node| of_board(cluster, &settings, node)),
    );
    boards.sort_by(|one, other| one.name.cmp(&other.name));

    SettingsListing {
        all: settings.all.rows(SettingSource::Cluster),
        boards,
    }
}

fn of_board(cluster: &ClusterView, settings: &BoardSettings, node: &Node) -> BoardListing {
    let own = settings.exceptions.get(&node.id);
    let exceptions = own
        .map(|own| own.settings.rows(SettingSource::Exception))
        .unwrap_or_default();

    let refined = |row: &SettingRow| {
        let is_own = |own: &SettingRow| (own.name, &own.value) == (row.name, &row.value);
        let is_exception = row.source == SettingSource::Cluster && exceptions.iter().any(is_own);
        SettingRow {
            name: row.name,
            // The text comes from the board, and goes to a terminal.
            value: row.value.replace(char::is_control, " "),
            source: if is_exception {
                SettingSource::Exception
            } else {
                row.source
            },
        }
    };
    let report = node.description.settings.as_ref();
    let in_effect = report
        .iter()
        .flat_map(|report| &report.rows)
        .map(refined)
        .collect();

    BoardListing {
        node: node.id.clone(),
        name: node.description.hostname.clone(),
        takes_settings: report.is_some(),
        has_failed: settings.failures.contains_key(&node.id),
        in_effect,
        exceptions,
        notes: notes(cluster, settings, node),
    }
}

fn notes(cluster: &ClusterView, settings: &BoardSettings, node: &Node) -> Vec<String> {
    let Some(report) = &node.description.settings else {
        return Vec::from_iter(plan::why_without_settings(node).map(str::to_owned));
    };
    let order = settings.order_for(node, cluster.view.cluster().map(AsRef::as_ref), None);
    let mut notes = Vec::new();

    if cluster.reports.is_down(&node.id) {
        notes.push("does not answer, and gets all changes when it is back".to_owned());
    } else if report.is_on_trial() {
        notes.push("has new settings on trial".to_owned());
    } else if let Some(failure) = settings.failures.get(&node.id) {
        notes.push(format!("lacks settings of the cluster: {}", failure.reason));
    } else if order.is_due_on(node) && stored(&cluster.view).is_some() && settings.proposal.is_none() {
        notes.push("has yet to try settings of the cluster".to_owned());
    }

    if order.keeps_wifi && settings.all.tried.wifi.is_some() {
        notes.push("is not trusted, and does not get the cluster's Wi-Fi network".to_owned());
    }

    let is_from_card = |name| {
        let mut rows = report.rows.iter();
        !rows.any(|row| row.name == name && row.source != SettingSource::Card)
    };
    for (name, revision) in [
        (SettingName::Wifi, report.revisions.wifi),
        (SettingName::Address, report.revisions.address),
    ] {
        if revision.is_some() && is_from_card(name) && !report.is_on_trial() {
            notes.push(format!(
                "takes {name} from its card, which was edited after the cluster's setting"
            ));
        }
    }
    notes
}

/// A condition for each board on which the cluster's settings have failed.
pub(crate) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let failures = stored(&cluster.view)
        .into_iter()
        .flat_map(|settings| &settings.failures);
    let conditions = failures.filter_map(|(id, failure)| {
        let node = cluster.view.node(id)?;
        let message = format!("the board lacks settings of the cluster: {}", failure.reason);
        let advice = format!(
            "change the settings, for all boards or for this one, or try again: bramble board settings apply --board {}",
            node.description.hostname
        );
        let condition = Condition::new(ConditionKind::SettingsFailed, message);
        Some(condition.about(Subject::board(node)).advise(advice))
    });
    conditions.collect()
}
