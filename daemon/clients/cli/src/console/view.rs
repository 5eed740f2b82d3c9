//! The facts that the screen shows, gathered.

use super::page::PagePassword;
use client::ApiClient;
use management::api;
use model::{BoardReport, Condition};
use nix::ifaddrs::getifaddrs;
use std::path::Path;
use std::time::Duration;

/// Mistakes on the card, as `bramble setup` wrote them down.
const PROBLEMS: &str = "/run/bramble/problems";
/// The keys that may log in, as `bramble setup` made the file.
const KEYS: &str = "/run/bramble/authorized_keys";
/// Problems that are read of the file.
const MAX_PROBLEMS: usize = 32;

/// The board as it is known now.
#[derive(Clone, Debug, Default)]
pub(crate) struct View {
    /// The daemon's report; none if it does not answer.
    pub report: Option<BoardReport>,
    /// The reason why it does not.
    pub silence: String,
    /// The kernel's host name.
    pub name: String,
    /// The board's addresses.
    pub addresses: Vec<String>,
    /// The cluster's conditions, a line each; mistakes on the card if the daemon does not answer.
    pub problems: Vec<String>,
    /// True if somebody may log in.
    pub ssh: bool,
    /// The code by which a cluster can adopt the board.
    pub code: Option<String>,
    /// The web page's password, if this board shows the page.
    pub page: Option<PagePassword>,
}

/// Asks the daemon, and looks for oneself where it does not answer.
pub(crate) async fn look(api_client: &ApiClient, timeout: Duration) -> View {
    let asked = tokio::time::timeout(timeout, api_client.call(api::board()));
    let ssh = Path::new(KEYS).exists();
    let silence = match asked.await {
        Ok(Ok(report)) => {
            let conditions = api_client.call(api::conditions());
            let problems = match tokio::time::timeout(timeout, conditions).await {
                Ok(Ok(conditions)) => lines(&conditions, &report),
                _ => report.problems.clone(),
            };
            // Only a board without other members has a code.
            let code = match report.nodes.unwrap_or(0) <= 1 {
                true => tokio::time::timeout(timeout, api_client.call(api::own_code()))
                    .await
                    .ok(),
                false => None,
            };
            return View {
                code: code.and_then(|code| code.ok()?),
                name: report.name.clone(),
                addresses: report.addresses.clone(),
                problems,
                report: Some(report),
                ssh,
                ..View::default()
            };
        }
        Ok(Err(error)) => format!("{error:#}"),
        Err(_) => format!("no answer within {} s", timeout.as_secs()),
    };
    let problems = std::fs::read_to_string(PROBLEMS).unwrap_or_default();
    View {
        report: None,
        silence,
        name: nix::unistd::gethostname()
            .map(|name| name.to_string_lossy().into_owned())
            .unwrap_or_default(),
        addresses: addresses(),
        problems: problems.lines().take(MAX_PROBLEMS).map(str::to_owned).collect(),
        ssh,
        code: None,
        page: None,
    }
}

fn lines(conditions: &[Condition], report: &BoardReport) -> Vec<String> {
    let own_id = report.node_id.as_deref().unwrap_or_default();
    let line = |condition: &Condition| match condition.is_warning() {
        true => condition.line(own_id),
        false => format!("Hint: {}", condition.line(own_id)),
    };
    conditions.iter().map(line).collect()
}

/// Of all interfaces but loopback and what the daemon made.
fn addresses() -> Vec<String> {
    let Ok(all) = getifaddrs() else { return Vec::new() };
    let ours = |name: &str| name == "lo" || name.starts_with("bramble") || name.starts_with("veth");
    all.filter(|interface| !ours(&interface.interface_name))
        .filter_map(|interface| Some(interface.address?.as_sockaddr_in()?.ip().to_string()))
        .collect()
}
