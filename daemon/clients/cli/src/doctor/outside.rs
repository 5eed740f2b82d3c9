//! The way from the internet to the cluster: the ports to forward, and whether the home's line can be reached at all.

use super::findings::Finding;
use client::ApiClient;
use management::api;
use model::LineCheckup;
use model::remote::{RemoteStatus, is_public};

const TOPIC: &str = "outside";
const NO_FORWARDING: &str = "ask your provider for a public IPv4 address, or install the app tailscale or cloudflare-tunnel; \
                             behind a second router of your own, forward the ports there too";

/// Has no findings for a cluster that nobody reaches from outside. Only a cluster with a public name asks a server on the internet.
pub async fn try_line(api_client: &ApiClient, is_offline: bool) -> Vec<Finding> {
    let (Ok(status), Ok(https)) = (
        api_client.call(api::devices()).await,
        api_client.call(api::https()).await,
    ) else {
        return Vec::new();
    };
    let has_public_routes = https.routes.iter().any(|route| !route.reach.is_lan());
    let mut findings = Vec::from_iter(ports(&status, has_public_routes));
    if let Some(name) = status.public_name.as_deref().filter(|_| !is_offline) {
        let line = api_client.work(api::checkup("line", Some(name))).await;
        match line.and_then(|line| Ok(model::json::from_value(&line)?)) {
            Ok(line) => findings.extend(of_line(&line).into_iter().chain(of_name(name, &line))),
            Err(error) => findings.push(Finding::note(TOPIC, format!("the line was not tried: {error:#}"))),
        }
    }
    findings
}

fn ports(status: &RemoteStatus, has_public_routes: bool) -> Option<Finding> {
    let for_devices = (!status.devices.is_empty()).then(|| format!("UDP port {}", status.port));
    let for_routes =
        has_public_routes.then(|| "TCP ports 80 and 443, unless a tunnel brings those requests,".to_owned());
    let ports = for_devices
        .into_iter()
        .chain(for_routes)
        .reduce(|one, other| format!("{one} and {other}"))?;
    let target = status
        .floating_address
        .map_or("a board".to_owned(), |address| address.to_string());
    Some(Finding::note(
        TOPIC,
        format!("your router must forward {ports} to {target}"),
    ))
}

fn of_line(line: &LineCheckup) -> Option<Finding> {
    let unreachable = |why: String| {
        Finding::problem(TOPIC, format!("the internet can't reach this line: {why}")).advise(NO_FORWARDING)
    };
    Some(match (line.router_address, line.public_address) {
        // An idle connection of the router answers so too, and so does a second router that only repeats Wi-Fi.
        (Some(own), Some(seen)) if own.is_unspecified() => Finding::note(
            TOPIC,
            format!(
                "the internet sees this line as {seen}; a router or repeater reports no public IPv4 address"
            ),
        )
        .advise(&format!(
            "if your router's page does not show {seen}, {NO_FORWARDING}"
        )),
        (Some(own), _) if !own.is_unspecified() && !is_public(own) => {
            unreachable("the router reports no public IPv4 address".to_owned())
        }
        (Some(own), Some(seen)) if own != seen => {
            unreachable(format!("the router has {own}, but the internet sees {seen}"))
        }
        (Some(own), Some(_)) => Finding::ok(TOPIC, format!("the router has the public address {own}")),
        (None, Some(seen)) => Finding::note(
            TOPIC,
            format!("the internet sees this line as {seen}; the router does not answer by UPnP"),
        )
        .advise("if the router's page shows another IPv4 address or none, no forwarded port can be reached"),
        (_, None) => Finding::warning(
            TOPIC,
            format!("the home's address is unknown: {}", line.error.as_ref()?),
        ),
    })
}

fn of_name(name: &str, line: &LineCheckup) -> Option<Finding> {
    let seen = line
        .public_address
        .filter(|seen| !line.name_addresses.contains(seen))?;
    let leads_to = line
        .name_addresses
        .first()
        .map_or("no IPv4 address".to_owned(), ToString::to_string);
    let finding = Finding::warning(
        TOPIC,
        format!("{name} leads to {leads_to}, but the home has {seen}"),
    );
    Some(
        finding
            .advise("correct the name's record; bramble device shows whether the cluster keeps it current"),
    )
}

#[cfg(test)]
mod tests {
    use super::super::findings::Level;
    use super::*;

    #[test]
    fn a_line_behind_another_nat_is_a_problem() {
        for (router, level) in [
            ("203.0.113.7", Level::Ok),
            ("203.0.113.8", Level::Problem),
            ("100.72.0.9", Level::Problem),
            ("192.0.0.2", Level::Problem),
            ("0.0.0.0", Level::Note),
            ("silent", Level::Note),
        ] {
            let line = LineCheckup {
                public_address: "203.0.113.7".parse().ok(),
                router_address: router.parse().ok(),
                ..LineCheckup::default()
            };
            assert_eq!(of_line(&line).unwrap().level, level, "{router}");
        }
    }
}
