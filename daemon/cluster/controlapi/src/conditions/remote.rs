//! Conditions of the access from outside. The holder of the floating address reports its own part of the VPN.

use crate::{ClusterView, remote};
use model::settings::{DNS_UPSTREAM, FLOATING_ADDRESS, ROUTES_PASSWORD};
use model::{Condition, ConditionKind, Subject, SubjectKind, first_names};
use state::View;
use std::collections::BTreeMap;

pub(super) fn conditions(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    let found = [of_address, of_record, of_password].map(|find| find(&cluster.view));
    found
        .into_iter()
        .flatten()
        .map(|condition| condition.about(Subject::cluster()))
        .chain(of_bypasses(&cluster.view))
}

fn of_bypasses(view: &View) -> Vec<Condition> {
    let mut by_app: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for service in view
        .services()
        .filter(|service| service.spec.labels.contains_key(spec::SIGN_IN_LABEL))
    {
        for bypass in plan::entrances(view, service).iter().filter(|one| one.is_bypass) {
            by_app.entry(service.app()).or_default().push(bypass.title());
        }
    }
    let condition = |(app, ways): (&str, Vec<String>)| {
        Condition::new(ConditionKind::SignInBypassed, format!("it answers without its sign-in at {}", first_names(&ways)))
            .about(Subject::new(SubjectKind::App, app, ""))
            .advise("close the port on the app's page, or remove the port or network from the app: routes need neither")
    };
    by_app.into_iter().map(condition).collect()
}

fn of_address(view: &View) -> Option<Condition> {
    let users = match (remote::devices(view), view.setting(DNS_UPSTREAM)) {
        ([], None) => return None,
        ([], Some(_)) => "the cluster's name server needs",
        _ => "devices need",
    };
    view.setting(FLOATING_ADDRESS).is_none().then(|| {
        Condition::new(
            ConditionKind::Vpn,
            format!("{users} a floating address, and the cluster has none"),
        )
        .advise("set one with bramble address set")
        .offer(model::RemedyAction::SetAddress, "")
    })
}

fn of_record(view: &View) -> Option<Condition> {
    let record = remote::record(view)?;
    let message = format!(
        "updating the address of {} failed: {}",
        record.name, record.error?
    );
    Some(
        Condition::new(ConditionKind::DynamicDns, message)
            .advise("check the line and the DNS provider's secret; the cluster retries"),
    )
}

fn of_password(view: &View) -> Option<Condition> {
    if view.setting(ROUTES_PASSWORD).is_some() {
        return None;
    }
    let routes = view.services().flat_map(|service| spec::routes_of(service));
    let names: Vec<String> = routes
        .filter(|route| route.sign_in.is_some())
        .map(|route| route.name)
        .collect();
    (!names.is_empty()).then(|| {
        let message = format!(
            "nobody can sign in at {}, as routes have no password",
            first_names(&names)
        );
        Condition::new(ConditionKind::NoSignInPassword, message).advise("run bramble password --routes --new")
    })
}
