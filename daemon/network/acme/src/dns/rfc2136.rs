//! Dynamic updates (RFC 2136), signed with a TSIG key (RFC 8945).

use super::{Change, TTL, Txt, wire};
use crate::Error;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hickory_proto::op::{Message, ResponseCode, UpdateMessage as _, update_message};
use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::rdata::tsig::{TsigAlgorithm, TsigError};
use hickory_proto::rr::{Name, RData, Record, RecordType, TSigner};
use model::Timestamp;
use model::https::DnsSettings;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The difference between the clocks that a signature allows, in seconds.
const FUDGE: u16 = 300;

pub(super) async fn change(
    settings: &DnsSettings,
    key: &str,
    change: Change,
    record: &Txt,
) -> Result<(), Error> {
    let data = RData::TXT(TXT::try_from(record.value.clone()).map_err(Error::new)?);
    let record = Record::from_rdata(wire::name(&record.name)?, TTL, data);
    let message = |record: Record, zone| match change {
        Change::Add => update_message::append(record.into(), zone, false, false),
        Change::Remove => update_message::delete_by_rdata(record.into(), zone, false),
    };
    send(settings, key, record, &message).await
}

pub(super) async fn set_address(
    settings: &DnsSettings,
    key: &str,
    name: &str,
    address: Ipv4Addr,
) -> Result<(), Error> {
    let record = Record::from_rdata(wire::name(name)?, TTL, RData::A(address.into()));
    let replacement = |record: Record, zone| {
        let mut message = update_message::delete_rrset(record.clone(), zone, false);
        message.add_update(record);
        message
    };
    send(settings, key, record, &replacement).await
}

/// Sends the update that `message` makes of a record and its zone.
async fn send(
    settings: &DnsSettings,
    key: &str,
    record: Record,
    message: &(dyn Fn(Record, Name) -> Message + Sync),
) -> Result<(), Error> {
    let server = settings.server.as_deref().unwrap_or_default();
    let failed = |why: &dyn std::fmt::Display| Error::new(format!("the name server {server} {why}"));
    let (address, zone) = find_zone(server, &record.name)
        .await
        .map_err(|why| failed(&why))?;
    let mut update = message(record, zone);
    let now = u64::try_from(Timestamp::now().as_second()).unwrap_or_default();
    let verifier = update
        .finalize(&signer(settings, key)?, now)
        .map_err(Error::new)?;
    let bytes = wire::by_tcp(address, &update).await;
    let bytes = bytes.map_err(|error| failed(&format!("did not answer the update: {error}")))?;
    let answer =
        Message::from_vec(&bytes).map_err(|error| failed(&format!("sent an invalid answer: {error}")))?;
    if answer.metadata.response_code != ResponseCode::NoError {
        return Err(failed(&format!("refused the update: {}", refusal(&answer))));
    }
    match verifier.map(|mut verifier| verifier.verify(&bytes)) {
        Some(Err(error)) => Err(failed(&format!("did not sign its answer with the key: {error}"))),
        _ => Ok(()),
    }
}

fn signer(settings: &DnsSettings, key: &str) -> Result<TSigner, Error> {
    let algorithm = match settings.key_algorithm.as_deref() {
        Some("hmac-sha384") => TsigAlgorithm::HmacSha384,
        Some("hmac-sha512") => TsigAlgorithm::HmacSha512,
        _ => TsigAlgorithm::HmacSha256,
    };
    let key = BASE64_STANDARD
        .decode(key)
        .map_err(|_| Error::new("the TSIG key is not base 64"))?;
    let name = wire::name(settings.key_name.as_deref().unwrap_or_default())?;
    TSigner::new(key, algorithm, name, FUDGE).map_err(Error::new)
}

fn refusal(answer: &Message) -> String {
    match answer
        .signature()
        .and_then(|signature| signature.data.error.as_ref())
    {
        Some(TsigError::BadKey) => {
            "it does not accept this key; check the key's name and algorithm, and its permissions".to_owned()
        }
        Some(TsigError::BadSig) => "the signature is wrong; check the key's secret".to_owned(),
        Some(TsigError::BadTime) => "its clock and the leader's differ by more than five minutes".to_owned(),
        _ => format!(
            "{}; allow the key to update TXT records, and the A record of the public name",
            answer.metadata.response_code
        ),
    }
}

/// `HOST`, `HOST:PORT`, or an address with or without a port.
async fn addresses(server: &str) -> Result<Vec<SocketAddr>, String> {
    let without_port = server
        .parse::<IpAddr>()
        .map(|address| SocketAddr::new(address, wire::PORT));
    if let Ok(address) = without_port.or_else(|_| server.parse()) {
        return Ok(vec![address]);
    }
    let (host, port) = match server.rsplit_once(':') {
        Some((host, port)) => (host, port.parse().map_err(|_| "has an invalid port")?),
        None => (server, wire::PORT),
    };
    let found = resolver::addresses(host).await;
    let found = resolver::first_few(found.map_err(|error| format!("can't be resolved: {error}"))?);
    Ok(found
        .into_iter()
        .map(|address| SocketAddr::new(address, port))
        .collect())
}

/// The first address at which the server answers, and the server's zone that contains `name`.
async fn find_zone(server: &str, name: &Name) -> Result<(SocketAddr, Name), String> {
    let mut failure = "has no address".to_owned();
    for address in addresses(server).await? {
        match wire::by_tcp(address, &wire::query(name, RecordType::SOA)).await {
            Ok(bytes) => {
                let answer =
                    Message::from_vec(&bytes).map_err(|error| format!("sent an invalid answer: {error}"))?;
                // hickory panics on an update outside of its zone.
                let is_zone =
                    |record: &&Record| record.record_type() == RecordType::SOA && record.name.zone_of(name);
                let zone = answer.answers.iter().chain(&answer.authorities).find(is_zone);
                let zone = zone.ok_or_else(|| format!("has no zone for {name}"))?;
                return Ok((address, zone.name.clone()));
            }
            Err(error) => failure = format!("does not answer by TCP: {error}"),
        }
    }
    Err(failure)
}
