//! `cargo lab arrows`

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail};
use clap::Args;
use lab::{cargo::cargo, run};
use serde_json::Value;

use crate::arrows_table::{CLIENTS, CRATES, FOR_TESTS, OWNED, PURE, UNSEEN_BY_CLIENTS, UNSEEN_BY_PURE};

/// Check that each crate only has the allowed dependencies
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  cargo lab arrows       the table is in tests/lab/src/arrows_table.rs")]
pub struct Arrows {}

impl Arrows {
    pub fn run(self) -> Result<()> {
        let text = run(&mut cargo(&["metadata", "--no-deps", "--format-version", "1"])).ok()?;
        let metadata: Value = serde_json::from_str(&text).context("cargo metadata is no JSON")?;
        let wrong = wrong(&packages(&metadata)?);
        if !wrong.is_empty() {
            bail!(
                "crates break the rules of tests/lab/src/arrows_table.rs:\n  {}",
                wrong.join("\n  ")
            );
        }
        Ok(())
    }
}

/// A package's name to the names of what it needs, other than for its tests.
type Packages = BTreeMap<String, Vec<String>>;

fn packages(metadata: &Value) -> Result<Packages> {
    let packages = metadata["packages"]
        .as_array()
        .context("cargo metadata names no packages")?;
    let name = |one: &Value| one["name"].as_str().map(short_name);
    let needs = |one: &Value| {
        let all = one["dependencies"].as_array().into_iter().flatten();
        all.filter(|need| need["kind"] != "dev")
            .filter_map(name)
            .collect()
    };
    Ok(packages
        .iter()
        .filter_map(|one| Some((name(one)?, needs(one))))
        .collect())
}

/// A package's name in the table: `model` for `bramble-model`.
fn short_name(package: &str) -> String {
    package.strip_prefix("bramble-").unwrap_or(package).to_owned()
}

fn wrong(packages: &Packages) -> Vec<String> {
    let mut found = Vec::new();
    for (name, needs) in packages {
        let Some((_, may)) = CRATES.iter().find(|(known, _)| known == name) else {
            found.push(format!("{name} is not in the table"));
            continue;
        };
        for need in needs.iter().filter(|need| packages.contains_key(*need)) {
            if !may.contains(&need.as_str()) {
                found.push(format!("{name} depends on {need}"));
            }
        }
        for need in needs
            .iter()
            .filter(|need| PURE.contains(&name.as_str()) && UNSEEN_BY_PURE.contains(&need.as_str()))
        {
            found.push(format!("{name} is pure, and depends on {need}"));
        }
        let is_of_daemon = !FOR_TESTS.contains(&name.as_str())
            && name != "fuzz"
            && !reached(packages, name).contains("lab-library");
        for (library, owners) in OWNED
            .iter()
            .filter(|(library, _)| needs.iter().any(|need| need == library))
        {
            if is_of_daemon && !owners.contains(&name.as_str()) {
                found.push(format!(
                    "{name} depends on {library}, which belongs to {}",
                    owners.join(", ")
                ));
            }
        }
    }
    for client in CLIENTS {
        let reached = reached(packages, client);
        let unseen = UNSEEN_BY_CLIENTS
            .iter()
            .filter(|unseen| reached.contains(*unseen));
        found.extend(unseen.map(|unseen| format!("{client} is a client, and reaches {unseen}")));
    }
    found
}

/// All packages that a package needs, directly or not.
fn reached<'a>(packages: &'a Packages, from: &'a str) -> BTreeSet<&'a str> {
    let (mut reached, mut open) = (BTreeSet::new(), vec![from]);
    while let Some(name) = open.pop() {
        let needs = packages.get(name).into_iter().flatten();
        open.extend(needs.map(String::as_str).filter(|need| reached.insert(*need)));
    }
    reached
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn package(name: &str, needs: &[(&str, Option<&str>)]) -> Value {
        let needs = needs
            .iter()
            .map(|(name, kind)| json!({ "name": name, "kind": kind }));
        json!({ "name": name, "dependencies": needs.collect::<Vec<_>>() })
    }

    fn judged(packages_: &[Value]) -> Vec<String> {
        wrong(&packages(&json!({ "packages": packages_ })).unwrap())
    }

    #[test]
    fn arrows_go_one_way() {
        let model = package("bramble-model", &[("serde", None)]);
        let state = package("bramble-state", &[("bramble-model", None), ("imbl", None)]);
        assert_eq!(judged(&[model, state.clone()]), [""; 0]);
        let upside_down = package("bramble-model", &[("bramble-state", None)]);
        assert_eq!(judged(&[upside_down, state]), ["model depends on state"]);
    }

    #[test]
    fn the_binary_has_no_exemption() {
        let binary = package("bramble", &[("bramble-plan", None)]);
        assert_eq!(
            judged(&[binary, package("bramble-plan", &[])]),
            ["bramble depends on plan"]
        );
    }

    #[test]
    fn pure_crates_see_no_tokio_outside_of_tests() {
        assert_eq!(
            judged(&[package("bramble-plan", &[("tokio", Some("dev"))])]),
            [""; 0]
        );
        assert_eq!(
            judged(&[package("bramble-plan", &[("tokio", None)])]),
            ["plan is pure, and depends on tokio"]
        );
    }

    #[test]
    fn a_client_reaches_no_decision_through_another_crate() {
        let found = judged(&[
            package(
                "bramble-web",
                &[("bramble-httpd", None), ("bramble-server", Some("dev"))],
            ),
            package("bramble-httpd", &[("bramble-controlapi", None)]),
            package("bramble-controlapi", &[]),
        ]);
        assert_eq!(
            found,
            [
                "httpd depends on controlapi",
                "web is a client, and reaches controlapi"
            ]
        );
    }

    #[test]
    fn a_second_client_of_the_api_is_refused() {
        let found = judged(&[
            package("bramble-web", &[("hyper", None)]),
            package("bramble-client", &[("hyper", None)]),
        ]);
        assert_eq!(
            found,
            ["web depends on hyper, which belongs to client, httpd, builder, proxy"]
        );
    }

    #[test]
    fn a_new_crate_needs_a_line_in_the_table() {
        assert_eq!(
            judged(&[package("bramble-attic", &[])]),
            ["attic is not in the table"]
        );
    }
}
