//! Settings whose addresses stayed behind in a subnet that the boards have left, as after a new router.
//!
//! An address outside the boards' subnets may well be behind a router, so only subnets that boards were in count.

use crate::ClusterView;
use model::settings::{self, Labelled as _, backup, login};
use model::{BackupPlace, Condition, ConditionKind, Node, Severity, Subject, SubjectKind, Subnet};
use state::View;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The former subnets that are kept for a board.
const MAX_FORMER: usize = 8;
/// The old subnet may still be reachable, and nothing dismisses the warning. So it is a hint after this many seconds.
const WARNING_TIME: i64 = 14 * 24 * 3600;

/// The cluster's settings that may have an address, beside the floating address.
const PLAIN_SETTINGS: [&str; 5] = [
    settings::DNS_UPSTREAM.label,
    settings::TRUSTED_PROXIES.label,
    settings::PUBLIC_NAME.label,
    settings::PUBLIC_ADDRESS_URL.label,
    settings::RELEASES_URL.label,
];

/// A setting that may have an address.
struct Candidate<'a> {
    /// Its name in messages.
    name: String,
    /// Its value. It may contain secrets, so only the address is shown.
    value: &'a str,
    advice: String,
}

/// The subnets of a board's links and routes. Its routers and name servers are single addresses.
fn subnets(node: &Node) -> impl Iterator<Item = Subnet> {
    let all = node.description.lan.iter().flatten();
    all.filter_map(|text| text.parse::<Subnet>().ok())
        .filter(|subnet| subnet.prefix() < 32)
}

/// The subnets that a board has left, after its description has changed from `old` to `new`.
pub fn former_subnets(old: &Node, new: &Node) -> Vec<String> {
    let present: Vec<String> = subnets(new).map(|subnet| subnet.to_string()).collect();

    let mut former = old.former_subnets.clone();
    former.extend(subnets(old).map(|subnet| subnet.to_string()));
    former.retain(|subnet| !present.contains(subnet));
    former.split_off(former.len().saturating_sub(MAX_FORMER))
}

pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let mut former = Vec::new();
    for node in cluster.view.nodes() {
        let left = node
            .former_subnets
            .iter()
            .filter_map(|text| text.parse::<Subnet>().ok());
        former.extend(left.map(|subnet| (subnet, node.lan_since)));
    }
    if former.is_empty() {
        return Vec::new();
    }

    // A board that is off still has the description of its last session.
    let online = cluster
        .view
        .nodes()
        .filter(|node| !cluster.reports.is_down(&node.id));
    let present: Vec<Subnet> = online.flat_map(|node| subnets(node)).collect();
    let find_former = |address: Ipv4Addr| {
        if present.iter().any(|subnet| subnet.contains(address)) {
            return None;
        }
        let around = former.iter().filter(|(subnet, _)| subnet.contains(address));
        Some((address, *around.max_by_key(|(_, since)| *since)?))
    };

    // By name, as several services may mount one volume.
    let mut found = BTreeMap::new();
    for Candidate { name, value, advice } in candidates(&cluster.view) {
        let Some((address, (subnet, since))) = addresses(value).find_map(find_former) else {
            continue;
        };
        let is_recent = since.is_none_or(|since| cluster.seconds_since(since) < WARNING_TIME);
        let severity = if is_recent {
            Severity::Warning
        } else {
            Severity::Hint
        };

        let message =
            format!("{name} has the address {address}, but the boards have left the subnet {subnet}");
        let condition = Condition::new(ConditionKind::SettingStranded, message)
            .about(Subject::new(SubjectKind::Cluster, &name, ""))
            .with_severity(severity)
            .advise(advice);
        found.insert(name, condition);
    }
    found.into_values().collect()
}

/// The IPv4 addresses in a URL, a list or mount options.
fn addresses(text: &str) -> impl Iterator<Item = Ipv4Addr> {
    let words = text.split(|one: char| !one.is_ascii_alphanumeric() && !matches!(one, '.' | '-'));
    words.filter_map(|word| word.parse().ok())
}

fn candidates(view: &View) -> Vec<Candidate<'_>> {
    let mut all = Vec::new();
    let mut add = |name: &str, value, advice: &str| {
        all.push(Candidate {
            name: name.to_owned(),
            value,
            advice: advice.to_owned(),
        });
    };

    let setting = |label: &str| view.cluster()?.spec.labels()?.get(label).map(String::as_str);
    if let Some(value) = setting(settings::FLOATING_ADDRESS.label) {
        add(
            "the floating address",
            value,
            "choose a new one with bramble address set ADDRESS",
        );
    }
    for (label, value) in PLAIN_SETTINGS
        .into_iter()
        .filter_map(|label| Some((label, setting(label)?)))
    {
        let name = label.trim_start_matches("bramble.");
        let advice = format!("change it with bramble swarm settings {name}=VALUE");
        add(&format!("the setting {name}"), value, &advice);
    }

    for (place, name, flag) in [
        (BackupPlace::First, "the place of backups", ""),
        (BackupPlace::Second, "the second place of backups", " --second"),
    ] {
        let secret = view.backup_place(place);
        if let Some(value) = secret.and_then(|secret| secret.spec.labels()?.get(backup::REPOSITORY.label)) {
            add(
                name,
                value,
                &format!("give its new address with bramble backup init{flag} PLACE"),
            );
        }
    }

    if let Some(alerting) = crate::alerts::stored(view) {
        for (name, target) in &alerting.spec.targets {
            let advice = format!(
                "add it again with bramble alert add {} URL --name {name}",
                target.kind.as_str()
            );
            add(&format!("the alert target {name}"), target.url.reveal(), &advice);
        }
        if let Some(ping) = &alerting.spec.ping {
            add(
                "the ping",
                ping.url.reveal(),
                "change it with bramble alert ping URL",
            );
        }
    }

    for secret in view.secrets() {
        if let Some(registry) = secret
            .spec
            .labels()
            .and_then(|labels| labels.get(login::REGISTRY.label))
        {
            let name = &secret.spec.name;
            let advice = format!("log in at the new address on the page, and run docker secret rm {name}");
            add(&format!("the registry login {name}"), registry, &advice);
        }
    }

    for network in view.networks().filter(|network| network.lan().is_some()) {
        if let Some(subnet) = network.asked().and_then(|asked| asked.subnet.as_deref()) {
            let name = &network.spec.name;
            let advice = format!(
                "remove its apps' services, run docker network rm {name}, and deploy them again with the new subnet"
            );
            add(&format!("the network {name}"), subnet, &advice);
        }
    }

    for share in view.shares() {
        let (name, source) = (&share.name, &share.source);
        let advice = format!("give its new address with bramble share set {name} --address ADDRESS");
        for value in [&source.device, &source.options] {
            add(&format!("the share {name}"), value, &advice);
        }
    }
    for service in view.services() {
        let redeploy = format!("deploy its file again with bramble app deploy {}", service.app());
        if let Some((registry, _)) = service.spec.image().split_once('/') {
            let advice = format!("change the image's name, and {redeploy}");
            add(
                &format!("the registry of {}", service.spec.name),
                registry,
                &advice,
            );
        }

        let containers = service.spec.task_template.container_spec.iter();
        for mount in containers.flat_map(|container| container.mounts.iter().flatten()) {
            let driver = mount
                .volume_options
                .as_ref()
                .and_then(|options| options.driver_config.as_ref());
            let name = mount.source.as_deref().unwrap_or_default();
            // A share's own address counts, whatever the app's file still says.
            let driver = driver.filter(|_| view.share(name).is_none());
            for value in driver
                .iter()
                .flat_map(|driver| &driver.options)
                .flat_map(|options| options.values())
            {
                let advice = format!("give the volume its new address and another name, and {redeploy}");
                add(&format!("the volume {name}"), value, &advice);
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::alert::{AlertTarget, Alerting};
    use model::{Cluster, Hidden, Service, Timestamp};
    use serde_json::json;
    use state::Transaction;

    /// A board that was in each of these subnets in turn.
    fn board(id: &str, subnets: &[&str]) -> Node {
        let mut node = Node {
            id: id.into(),
            lan_since: Some(Timestamp::default()),
            ..Node::default()
        };
        for subnet in subnets {
            let old = node.clone();
            node.description.lan = Some(vec![(*subnet).to_owned(), "9.9.9.9/32".to_owned()]);
            node.former_subnets = former_subnets(&old, &node);
        }
        node
    }

    fn cluster(boards: &[Node]) -> ClusterView {
        let mut objects = Transaction::new();
        for board in boards {
            objects.create(board.clone());
        }

        let labels = json!({
            "bramble.dns_upstream": "10.0.0.1",
            "bramble.trusted_proxies": "10.8.0.0/24,10.0.0.5",
            "bramble.releases.url": "http://192.168.7.7/routed.raucb",
        });
        objects.create(serde_json::from_value::<Cluster>(json!({ "Spec": { "Labels": labels } })).unwrap());

        let mut alerting = Alerting {
            id: Alerting::ID.to_owned(),
            ..Alerting::default()
        };
        let target = AlertTarget {
            url: Hidden::new("http://me:secret@10.0.0.6:8123/secret".to_owned()),
            ..AlertTarget::default()
        };
        alerting.spec.targets.insert("hook".to_owned(), target);
        objects.create(alerting);

        let driver = json!({ "Options": { "type": "nfs", "o": "addr=10.0.0.7,password=secret" } });
        let mount =
            json!({ "Type": "volume", "Source": "media", "VolumeOptions": { "DriverConfig": driver } });
        let container = json!({ "Image": "10.0.0.8:5000/web:1", "Mounts": [mount] });
        let service =
            json!({ "ID": "s", "Spec": { "Name": "web", "TaskTemplate": { "ContainerSpec": container } } });
        objects.create(serde_json::from_value::<Service>(service).unwrap());

        let share = json!({ "Name": "films", "Source": { "Kind": "cifs", "Device": "//10.0.0.9/films" } });
        objects.create(serde_json::from_value::<model::Share>(share).unwrap());

        ClusterView {
            view: View::default().apply(1, &objects).unwrap(),
            ..ClusterView::default()
        }
    }

    #[test]
    fn each_setting_in_a_former_subnet_is_named_without_its_secrets() {
        let mut cluster = cluster(&[board("a", &["10.0.0.0/24", "10.0.7.0/24"])]);
        let found = conditions(&cluster);
        let names = Vec::from_iter(found.iter().filter_map(|one| one.message.split(" has ").next()));
        assert_eq!(
            names.join(", "),
            "the alert target hook, the registry of web, the setting dns_upstream, the setting trusted_proxies, \
             the share films, the volume media"
        );
        assert!(
            found
                .iter()
                .all(|one| one.is_warning() && !one.text().contains("secret"))
        );

        cluster.now = Timestamp::from_second(WARNING_TIME).unwrap();
        assert!(!conditions(&cluster).iter().any(Condition::is_warning));
    }

    #[test]
    fn a_subnet_that_has_a_board_strands_nothing() {
        let (moved, stayed) = (
            board("a", &["10.0.0.0/24", "10.0.7.0/24"]),
            board("b", &["10.0.0.0/24"]),
        );
        assert_eq!(conditions(&cluster(&[moved, stayed])), []);

        let returned = board("a", &["10.0.0.0/24", "10.0.7.0/24", "10.0.0.0/24"]);
        assert_eq!(returned.former_subnets, ["10.0.7.0/24"]);
    }

    #[test]
    fn few_subnets_are_remembered() {
        let subnets = Vec::from_iter((0..50).map(|number| format!("10.0.{number}.0/24")));
        let former = board("a", &Vec::from_iter(subnets.iter().map(String::as_str))).former_subnets;
        assert_eq!(former, subnets[49 - MAX_FORMER..49]);
    }
}
