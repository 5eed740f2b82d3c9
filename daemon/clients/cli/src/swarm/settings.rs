//! `bramble swarm settings`: shows and changes the rows of [`model::settings`].

use crate::terminal::table;
use crate::{Output, print_json};
use client::ApiClient;
use model::route::AddressList;
use model::settings::{
    ALL, Audience, BACKUP_TRACING, FIRST_STEPS, Labelled as _, NAME, Row, TRUSTED_PROXIES,
};
use model::{Cluster, ClusterSpec};
use serde_json::json;
use std::io::{IsTerminal as _, stderr, stdin};

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble swarm settings                            list the settings
  bramble swarm settings volume_driver=replicated   change a setting
  bramble swarm settings volume_driver=             return to its default";

/// Settings that a neighbouring release would store and ignore, each with the first release that knows it.
const SINCE: [(&str, &str); 3] = [
    (NAME.label, "0.5.0"),
    (BACKUP_TRACING.label, "0.5.0"),
    (FIRST_STEPS.label, "0.5.0"),
];

/// Passwords have a command of their own, which hashes them. So have the floating address and the UPS, which are probed first.
fn rows() -> impl Iterator<Item = &'static Row> {
    use model::settings::{FLOATING_ADDRESS, UPS, UPS_RESUMED};
    const PROBED: [&str; 3] = [FLOATING_ADDRESS.label, UPS.label, UPS_RESUMED.label];
    let is_plain = |row: &&Row| row.audience != Audience::Admins && !PROBED.contains(&row.label);
    ALL.iter().filter(is_plain)
}

fn name(row: &Row) -> &'static str {
    row.label.trim_start_matches("bramble.")
}

/// Parses `NAME=VALUE` into a label and its value.
pub(super) fn assignment(text: &str) -> Result<(&'static str, String), String> {
    let (wanted, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    let row = rows().find(|row| [name(row), row.label].contains(&wanted));
    let row =
        row.ok_or_else(|| format!("the settings are {}", Vec::from_iter(rows().map(name)).join(", ")))?;
    Ok((row.label, value.to_owned()))
}

pub(super) async fn run(
    api_client: &ApiClient,
    changes: &[(&str, String)],
    output: Output,
) -> anyhow::Result<()> {
    if !changes.is_empty() {
        confirm_removed_proxies(api_client, changes).await?;
        set(api_client, changes).await?;
    }
    let cluster: Cluster = api_client.get("/swarm").await?;
    let labels = cluster.spec.labels.unwrap_or_default();
    if output.json {
        let entry =
            |row: &Row| json!({ "Name": name(row), "Value": labels.get(row.label), "Meaning": row.about });
        return print_json(&Vec::from_iter(rows().map(entry)));
    }
    let line = |row: &Row| {
        let value = labels.get(row.label).map_or("(default)", String::as_str);
        [name(row), value, row.about].map(str::to_owned)
    };
    println!(
        "{}",
        table(["NAME", "VALUE", "MEANING"], rows().map(line).collect()).join("\n")
    );
    Ok(())
}

/// A proxy that is no longer named opens every route to its clients. A script only gets the warning.
async fn confirm_removed_proxies(api_client: &ApiClient, changes: &[(&str, String)]) -> anyhow::Result<()> {
    let change = changes.iter().rfind(|(label, _)| *label == TRUSTED_PROXIES.label);
    let Some(wanted) = change.and_then(|(_, value)| value.parse::<AddressList>().ok()) else {
        return Ok(());
    };
    let cluster: Cluster = api_client.get("/swarm").await?;
    let mut removed = TRUSTED_PROXIES.get(&cluster.spec).unwrap_or_default();
    removed
        .0
        .retain(|old| !wanted.0.iter().any(|new| new.contains(old)));
    if removed.0.is_empty() {
        return Ok(());
    }
    eprintln!(
        "Warning: if a proxy still runs at {removed}, its clients may reach all routes and the web page."
    );
    if stdin().is_terminal() && stderr().is_terminal() {
        crate::question::confirm("Change the setting?")?;
    }
    Ok(())
}

/// Changes labels of the cluster in one transaction. An empty value removes its label.
pub(crate) async fn set(
    api_client: &ApiClient,
    changes: &[(&str, impl AsRef<str> + Sync)],
) -> anyhow::Result<()> {
    for (label, release) in SINCE {
        if changes.iter().any(|(changed, _)| *changed == label) {
            api_client
                .require_release(release, &format!("the setting {label}"))
                .await?;
        }
    }

    let apply = |spec: &mut ClusterSpec| {
        for (label, value) in changes {
            match value.as_ref() {
                "" => spec.labels_mut().remove(*label),
                value => spec.labels_mut().insert((*label).to_owned(), value.to_owned()),
            };
        }
    };
    Ok(api_client.change("/swarm", apply).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../",
        "docs/reference/settings.md"
    );
    const HEAD: &str = "| name | meaning | values | default | more |\n|---|---|---|---|---|\n";

    /// The code generates the first three columns of the page's table. The other two are written in the page, and kept.
    #[test]
    fn the_manual_has_each_setting() {
        let page = std::fs::read_to_string(PAGE).unwrap();
        let (before, rest) = page.split_once(HEAD).unwrap();
        let (old_rows, after) = rest.split_once("\n\n").unwrap();

        let line = |row: &Row| {
            let start = format!("| `{}` |", name(row));
            let old = old_rows.lines().find(|line| line.starts_with(&start));
            let written = old.and_then(|line| line.splitn(5, '|').nth(4));
            let written = written
                .unwrap_or_else(|| panic!("{PAGE} lacks a row with a default: {start} | | DEFAULT | LINK |"));
            format!("{start} {} | {} |{written}\n", row.about, row.allowed)
        };
        let table: String = rows().map(line).collect();
        verdict::check_generated(PAGE, &format!("{before}{HEAD}{table}\n{after}"));
    }
}
