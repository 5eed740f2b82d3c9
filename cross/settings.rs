//! Settings that have to be written twice for `cross` or the workflows are the same in both places.

use std::collections::BTreeSet;
use toml::{Table, Value};

#[test]
fn every_member_of_the_workspace_is_a_default_member() {
    let manifest: Table = include_str!("../Cargo.toml").parse().unwrap();
    let list = |key: &str| manifest["workspace"][key].as_array().unwrap().clone();
    let all = [vec![Value::from(".")], list("members")].concat();
    assert_eq!(list("default-members"), all);
}

#[test]
fn the_container_compiles_with_the_flags_of_the_scripts() {
    let flags = |file: &'static str, keyword: &str| -> Vec<&str> {
        let variables = file.lines().filter_map(|line| line.strip_prefix(keyword));
        variables.filter(|line| line.contains("FLAGS=")).collect()
    };
    let of_scripts = flags(include_str!("static.sh"), "export ");
    assert!(!of_scripts.is_empty());
    assert_eq!(flags(include_str!("Dockerfile"), "ENV "), of_scripts);
}

#[test]
fn all_workflows_pin_the_same_rust() {
    let workflows = [
        include_str!("../.github/workflows/advisories.yml"),
        include_str!("../.github/workflows/lab.yml"),
        include_str!("../.github/workflows/nightly.yml"),
        include_str!("../.github/workflows/release.yml"),
        include_str!("../.github/workflows/weekly.yml"),
    ]
    .concat();
    let versions: BTreeSet<&str> = [" rust:", "rustup default "]
        .into_iter()
        .flat_map(|before| workflows.split(before).skip(1))
        .filter_map(|rest| rest.split(['-', '\n']).next())
        .collect();
    assert_eq!(versions.len(), 1, "{versions:?}");
    assert!(
        versions.iter().all(|version| version.split('.').count() == 3),
        "{versions:?}"
    );
}
