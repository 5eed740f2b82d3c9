//! The move of a board's system: the choice of a disk, and the board's plan for it.

use super::departure::list;
use super::forms::Target;
use super::parts::{head, with_commands};
use crate::place::link;
use crate::view::View;
use management::{SystemMovePlan, api};
use maud::{Html, html};
use model::{DataDisk, DiskState, Node, Protocol};

/// The address of the choice of a disk.
pub(super) fn address(node: &str) -> String {
    link(&["boards", node, "move-system"])
}

pub(super) fn place(view: &View<'_>, node: &Node, device: Option<&str>) -> Html {
    let (id, name) = (node.id.as_str(), &node.description.hostname);
    html! {
        (head(&format!("Move {name} to another disk"), Some((&link(&["boards", id]), name)), html! {}))
        @if node.protocol() < Protocol::V5 {
            p.note { (name) " runs an older release. Update it first." }
        } @else {
            (choice(view, node, device).unwrap_or_else(|note| note))
        }
    }
}

fn choice(view: &View<'_>, node: &Node, chosen: Option<&str>) -> Result<Html, Html> {
    let (id, all) = (node.id.as_str(), view.call(api::disks())?);
    let is_offered = |disk: &&DataDisk| disk.node_id == id && disk.state != DiskState::System;
    let disks = all.disks.iter().filter(is_offered);
    let disks: Vec<(&str, &DataDisk)> = disks
        .filter_map(|disk| Some((disk.device.as_deref()?, disk)))
        .collect();
    if disks.is_empty() {
        return Ok(html! {
            p { "Plug an SSD into " (node.description.hostname) ", or a new card in a USB reader. It appears here." }
        });
    }

    let plan = chosen.map(|device| view.call(api::plan_system_move(id, device)));
    Ok(html! {
        p { "Which disk gets its system and its data?" }
        div.buttons #system-disks {
            @for (device, disk) in disks {
                @let is_chosen = chosen == Some(device);
                a.button.first[is_chosen] href=(link(&["boards", id, "move-system", device])) aria-current=[is_chosen.then_some("page")] {
                    (disk.summary()) " (" (device) ")"
                }
            }
        }
        @if let Some(plan) = plan {
            div.card #system-move { (plan.map_or_else(|note| note, |plan| question(view, node, &plan))) }
        }
    })
}

fn question(view: &View<'_>, node: &Node, plan: &SystemMovePlan) -> Html {
    if let Some(refusal) = &plan.refusal {
        return html! { p.note { (with_commands(refusal)) } };
    }

    let (disk, name) = (plan.target(), &node.description.hostname);
    let content = html! {
        (list(view, "The plan:", &plan.steps))
        @if plan.disk.contents.is_empty() { p { "The disk is blank." } } @else {
            div {
                h3 { "This is lost:" }
                @for line in &plan.disk.contents { p { (line) } }
            }
            // A tick must not outlast the contents that it was for.
            label.tick id={ "erase-" (disk.consent) } { input type="checkbox" required; "I need nothing that is on this disk." }
        }
        @if view.state.own.node_id.as_deref() == Some(node.id.as_str()) {
            p.note { "This page comes from " (name) ", and pauses while the board restarts." }
        }
    };
    let hidden = [
        ("device", disk.device.as_str()),
        ("consent", disk.consent.as_str()),
    ];
    Target(&format!("/act/nodes/{}", node.id), &hidden).question(
        "move-system",
        content,
        ("move-system", &format!("Erase the disk, and move {name}")),
    )
}

#[cfg(test)]
mod tests {
    use crate::cluster::ClusterState;
    use crate::lookups::Query;
    use crate::view::tests::shown;
    use model::AccessRole;
    use serde_json::{Value, json};

    fn answer(query: &Query) -> Option<Value> {
        let (Query::Api(path) | Query::Slow(path)) = query else {
            return None;
        };
        let disk = |device: &str, state: &str| json!({ "NodeID": "n1", "Device": device, "State": state, "Contents": ["vfat <PHOTOS>"], "Consent": "code" });
        Some(match path.as_str() {
            "/bramble/disks" => json!({ "Disks": [disk("sda", "unused"), disk("nvme0n1", "system")] }),
            "/bramble/nodes/n1/system-move/sda" => json!({ "Disk": disk("sda", "unused") }),
            "/bramble/nodes/n1/system-move/sdb" => json!({ "Refusal": "sdb is too small" }),
            _ => return None,
        })
    }

    fn page(protocol: u32, device: &str) -> String {
        let nodes = json!([{ "ID": "n1", "Description": { "Hostname": "home-1" } }]);
        let mut state = ClusterState {
            nodes: serde_json::from_value(nodes).unwrap(),
            ..ClusterState::default()
        };
        state.nodes[0].description.protocol = serde_json::from_value(json!(protocol)).unwrap();
        let address = format!("/boards/n1/move-system/{device}");
        shown(&state, AccessRole::Admin, &address, answer)
    }

    #[test]
    fn the_button_comes_only_with_the_contents_that_it_erases() {
        let offer = page(5, "sda");
        for text in ["vfat &lt;PHOTOS&gt;", r#"value="code""#, "Erase the disk"] {
            assert!(offer.contains(text), "{text}: {offer}");
        }
        assert!(!offer.contains("nvme0n1"));

        for (refusal, reason) in [(page(5, "sdb"), "too small"), (page(4, "sda"), "older release")] {
            assert!(
                refusal.contains(reason) && !refusal.contains("Erase the disk"),
                "{refusal}"
            );
        }
    }
}
