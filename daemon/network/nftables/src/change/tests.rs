use std::net::Ipv4Addr;

use super::*;
use crate::{Family, Rule, value::Type};

const HOOK: &str = "nat hook output priority -100";

fn table(jumps: &[(u8, &str)], chains: &[(&'static str, &[&'static str])]) -> Table {
    let mut table = Table::new(TableId {
        family: Family::Ip,
        name: "t",
    });
    let jump = |(last, chain): &(u8, &str)| {
        let address = Ipv4Addr::new(10, 0, 0, *last);
        (vec![address.into()], (*chain).to_owned())
    };
    table.set("v", Set::jumps(&[Type::Ipv4], jumps.iter().map(jump)));
    for (name, rules) in chains {
        table.chain(*name, rules.iter().map(|rule| Rule::from(*rule)));
    }
    table.base_chain("out", HOOK, ["ip daddr vmap @v".into()]);
    table
}

#[test]
fn unchanged_parts_are_not_touched() {
    let before = table(
        &[(1, "x"), (2, "y")],
        &[("x", &["to 1"]), ("y", &["to 2"]), ("same", &["accept"])],
    );
    assert!(Change::between(&before, &before).unwrap().is_empty());
    let after = table(
        &[(1, "x"), (3, "z")],
        &[("x", &["to 1", "to 3"]), ("z", &["to 4"]), ("same", &["accept"])],
    );
    assert_eq!(
        Change::between(&before, &after).unwrap().to_string(),
        "delete element ip t v { 10.0.0.2 : jump y }\n\
         flush chain ip t x\n\
         flush chain ip t y\n\
         table ip t {\n\
         \tchain x {\n\t\tto 1\n\t\tto 3\n\t}\n\
         \tchain z {\n\t\tto 4\n\t}\n\
         }\n\
         add element ip t v { 10.0.0.3 : jump z }\n\
         delete chain ip t y\n"
    );
}

#[test]
fn an_element_that_leads_elsewhere_is_replaced() {
    let (before, after) = (table(&[(1, "x")], &[]), table(&[(1, "y")], &[]));
    assert_eq!(
        Change::between(&before, &after).unwrap().to_string(),
        "delete element ip t v { 10.0.0.1 : jump x }\nadd element ip t v { 10.0.0.1 : jump y }\n"
    );
}

#[test]
fn other_sets_and_other_hooks_need_the_whole_table() {
    let before = table(&[], &[]);
    let mut other = before.clone();
    other.set("w", Set::new(&[Type::Port], []));
    assert!(Change::between(&before, &other).is_none());
    assert!(Change::between(&other, &before).is_none());
    let mut other = before.clone();
    other.set("v", Set::jumps(&[Type::Ipv6], []));
    assert!(Change::between(&before, &other).is_none());
    let mut other = before.clone();
    other.base_chain("out", "nat hook output priority 0", ["ip daddr vmap @v".into()]);
    assert!(Change::between(&before, &other).is_none());
}
