//! Conditions of the access from outside. The holder of the floating address reports its own part of the VPN.

use crate::{ClusterView, remote};
use model::settings::{DNS_UPSTREAM, FLOATING_ADDRESS, ROUTES_PASSWORD};
use model::{Condition, ConditionKind, Subject, first_names};
use state::View;

pub(super) fn conditions(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    let found = [of_address, of_record, of_password].map(|find| find(&cluster.view));
    found
        .into_iter()
        .flatten()
        .map(|condition| condition.about(Subject::cluster()))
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
