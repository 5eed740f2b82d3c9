//! Waits until a record is at its domain's authoritative servers, where the ACME server looks for it.
//!
//! The LAN's resolver can't tell: it caches the record's absence, and with split DNS it answers for the domain itself.

use super::{Txt, ancestors, wire};
use crate::Error;
use futures::future::join_all;
use hickory_proto::op::Message;
use hickory_proto::rr::{Name, RData, RecordType};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const TIMEOUT: Duration = Duration::from_secs(180);
/// The wait if no server can be asked, as behind a firewall that blocks DNS.
const BLIND_WAIT: Duration = Duration::from_secs(60);
const INTERVAL: Duration = Duration::from_secs(2);
const MAX_SERVERS: usize = 8;
const MAX_REFERRALS: usize = 4;

/// What one server says about the record.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Finding {
    Present,
    Absent,
    /// These servers have a zone closer to the record.
    Referral(Vec<String>),
    /// The server is silent, or not authoritative.
    Unknown,
}

pub(crate) async fn wait(record: &Txt) -> Result<(), Error> {
    let (name, begun) = (wire::name(&record.name)?, Instant::now());
    let (mut servers, mut referrals) = (closest_servers(&record.name).await, 0);
    loop {
        let asked = servers.iter().map(|server| ask(server, &name, &record.value));
        let findings = join_all(asked.collect::<Vec<_>>()).await;
        let lacking = findings.iter().position(|finding| *finding == Finding::Absent);
        match lacking.and_then(|at| servers.get(at)) {
            // A name server of the LAN may have a zone of its own for the domain, which the ACME server does not see.
            Some(server) if begun.elapsed() >= TIMEOUT => {
                tracing::warn!(
                    server,
                    record = record.name,
                    "a name server still lacks the TXT record: trying the validation anyway"
                );
                return Ok(());
            }
            Some(_) => {}
            None if findings.contains(&Finding::Present) || begun.elapsed() >= BLIND_WAIT => return Ok(()),
            None => {
                let closer = findings.into_iter().find_map(|finding| match finding {
                    Finding::Referral(closer) => Some(closer),
                    _ => None,
                });
                if let Some(closer) = closer.filter(|_| referrals < MAX_REFERRALS) {
                    (servers, referrals) = (closer, referrals + 1);
                    continue;
                }
            }
        }
        sleep(INTERVAL).await;
    }
}

/// The servers of the closest zone that the LAN's resolver knows. If it hides the domain, these are a parent's, which refer to the domain's.
async fn closest_servers(name: &str) -> Vec<String> {
    let zones: Vec<&str> = ancestors(name).skip(1).chain(name.rsplit('.').next()).collect();
    for zone in zones {
        let mut servers = resolver::name_servers(zone).await;
        servers.truncate(MAX_SERVERS);
        if !servers.is_empty() {
            return servers;
        }
    }
    Vec::new()
}

async fn ask(server: &str, name: &Name, value: &str) -> Finding {
    let query = wire::query(name, RecordType::TXT);
    for address in resolver::first_few(resolver::addresses(server).await.unwrap_or_default()) {
        if let Ok(answer) = wire::ask(SocketAddr::new(address, wire::PORT), &query).await {
            return finding(&answer, value);
        }
    }
    Finding::Unknown
}

pub(super) fn finding(answer: &Message, value: &str) -> Finding {
    let has_value =
        |data: &RData| matches!(data, RData::TXT(text) if text.txt_data.concat() == value.as_bytes());
    if answer.answers.iter().any(|record| has_value(&record.data)) {
        return Finding::Present;
    }
    if answer.metadata.authoritative {
        return Finding::Absent;
    }
    let closer = answer.authorities.iter().filter_map(|record| match &record.data {
        RData::NS(server) => Some(server.0.to_ascii()),
        _ => None,
    });
    match closer.take(MAX_SERVERS).collect::<Vec<_>>() {
        closer if closer.is_empty() => Finding::Unknown,
        closer => Finding::Referral(closer),
    }
}
