//! Client certificates, as files for `docker context import`.

mod bundle;

use anyhow::{Context as _, bail};
use bundle::Bundle;
use client::ApiClient;
use management::api;
use model::{AccessRole, Grant};
use serde_json::Value;
use std::net::IpAddr;

/// Docker's port for TLS.
const PORT: u16 = 2376;

/// A certificate to be issued.
pub struct Wanted<'a> {
    /// Its holder's name.
    pub name: &'a str,
    /// Its holder's role.
    pub role: AccessRole,
    /// Days until it expires.
    pub days: u64,
    /// The name or address by which its holder reaches the cluster; by default the board's address.
    pub host: Option<&'a str>,
}

/// Requests a certificate, and returns it with the content of its file.
///
/// # Errors
/// If the host is invalid or unknown, or the API refuses.
pub async fn issue(api_client: &ApiClient, wanted: &Wanted<'_>) -> anyhow::Result<(Grant, Vec<u8>)> {
    let host = match wanted.host {
        Some(host) => url(host)?,
        None => own(api_client).await?,
    };
    let request = model::ContextRequest {
        name: wanted.name.to_owned(),
        role: wanted.role,
        days: wanted.days,
    };
    let made = api_client.call(api::create_context(&request)).await?;
    let Grant { role, expires_at, .. } = &made.grant;
    let bundle = Bundle {
        name: &made.grant.name,
        description: &format!("Bramble, role {role}, until {expires_at}"),
        host: &host,
        root: &made.root,
        certificate: &made.certificate,
        key: made.key.reveal(),
    };
    let mut file = Vec::new();
    bundle.write(&mut file).context("packing the certificate")?;
    Ok((made.grant, file))
}

/// The default name of the file with this holder's certificate.
pub fn file_name(holder: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let stem = holder.trim_start_matches('.').replace(|c| !is_safe(c), "-");
    format!("{stem}.dockercontext")
}

/// The address of this board, or of a manager if this is a worker: workers have no key to serve TCP with.
async fn own(api_client: &ApiClient) -> anyhow::Result<String> {
    let info: Value = api_client.get("/info").await?;
    match reached(&info["Swarm"]) {
        Some(address) => url(&address),
        None => bail!(
            "this board is not in a cluster yet: run docker swarm init or join first, and pass its address \
             with --host"
        ),
    }
}

fn reached(swarm: &Value) -> Option<String> {
    let own = swarm["NodeAddr"].as_str().filter(|address| !address.is_empty())?;
    let managers = swarm["RemoteManagers"].as_array().map_or(&[][..], Vec::as_slice);
    let is_manager = managers
        .iter()
        .any(|manager| manager["NodeID"] == swarm["NodeID"]);
    let address = |manager: &Value| manager["Addr"].as_str()?.parse::<std::net::SocketAddr>().ok();
    let other = managers.iter().find_map(address).filter(|_| !is_manager);
    Some(other.map_or_else(|| own.to_owned(), |other| other.ip().to_string()))
}

/// `tcp://HOST:PORT` of a host name or address, with or without a port.
fn url(host: &str) -> anyhow::Result<String> {
    let host = host.strip_prefix("tcp://").unwrap_or(host);
    if let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() {
        return Ok(format!("tcp://{}", std::net::SocketAddr::new(address, PORT)));
    }
    let (name, port) = host.rsplit_once(':').unwrap_or((host, ""));
    let port = match port {
        "" => PORT,
        port => port
            .parse()
            .with_context(|| format!("--host {host}: invalid port"))?,
    };
    let is_name = |c: char| c.is_ascii_alphanumeric() || "-._[]:".contains(c);
    if name.is_empty() || !name.chars().all(is_name) {
        bail!("--host {host}: expected a host name or an address, with or without a port");
    }
    Ok(format!("tcp://{name}:{port}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_worker_names_a_manager() {
        let managers = json!([{ "NodeID": "m", "Addr": "10.0.0.1:2377" }]);
        for (id, managers, wanted) in [
            ("m", managers.clone(), Some("10.0.0.9")),
            ("w", managers, Some("10.0.0.1")),
            ("w", Value::Null, Some("10.0.0.9")),
        ] {
            let swarm = json!({ "NodeID": id, "NodeAddr": "10.0.0.9", "RemoteManagers": managers });
            assert_eq!(reached(&swarm).as_deref(), wanted);
        }
        assert_eq!(reached(&json!({ "NodeAddr": "" })), None);
    }

    #[test]
    fn a_host_becomes_a_url() {
        for (host, wanted) in [
            ("10.0.0.1", "tcp://10.0.0.1:2376"),
            ("tcp://kitchen:99", "tcp://kitchen:99"),
            ("kitchen.local", "tcp://kitchen.local:2376"),
            ("fd00::1", "tcp://[fd00::1]:2376"),
            ("[fd00::1]:99", "tcp://[fd00::1]:99"),
        ] {
            assert_eq!(url(host).unwrap(), wanted);
        }
        for host in ["", ":1", "a b", "kitchen:port", "kitchen:99999"] {
            assert!(url(host).is_err(), "{host}");
        }
    }
}
