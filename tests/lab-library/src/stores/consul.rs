//! Consul in its development mode, which keeps all data in memory.

use std::{collections::BTreeSet, ffi::OsString, fs, path::PathBuf, time::Duration};

use anyhow::Result;
use serde_json::json;

use super::{ADMIN_SECRET, Access, PREFIX, Product, SECRET, Site, USER};
use crate::{
    Response,
    ask::TIMEOUT,
    http::Request,
    net::{self, SWITCH},
    packages, wait_for,
};

const PLAIN: u16 = 8500;
const TLS: u16 = 8501;

#[derive(Debug)]
pub(super) struct Consul {
    program: PathBuf,
}

impl Consul {
    pub fn fetch() -> Result<Self> {
        let program = packages::program("consul", "conda install --channel conda-forge consul")?;
        Ok(Self { program })
    }
}

/// A request as the administrator. An open server ignores the token.
fn ask(site: &Site, method: &str, path: &str, body: &str) -> Result<Response> {
    let sign = if path.contains('?') { '&' } else { '?' };
    let path = format!("/v1/{path}{sign}token={ADMIN_SECRET}");
    let stream = net::connect(
        &site.lab.switch(),
        (SWITCH, PLAIN).into(),
        Duration::from_secs(20),
    )?;
    let request = Request::new(method, "consul", &path).with("", body.as_bytes());
    request.send(stream)
}

impl Product for Consul {
    fn ports(&self) -> (u16, u16) {
        (PLAIN, TLS)
    }

    fn configure(&self, site: &Site, access: Access) -> Result<(PathBuf, Vec<OsString>)> {
        let config = json!({
            "node_name": "switch",
            "bind_addr": "127.0.0.1",
            "client_addr": SWITCH.to_string(),
            "ports": {"http": PLAIN, "https": TLS, "dns": -1, "grpc": -1, "serf_wan": -1},
            "log_level": "warn",
            "disable_update_check": true,
            "connect": {"enabled": false},
            "ca_file": site.file("ca.pem"),
            "cert_file": site.file("server.pem"),
            "key_file": site.file("server.key"),
            "verify_incoming_https": true,
            "acl": {
                "enabled": access == Access::Protected,
                "default_policy": "deny",
                "tokens": {"master": ADMIN_SECRET, "agent": ADMIN_SECRET},
            },
        });
        let file = site.file("consul.json");
        fs::write(&file, config.to_string())?;
        let arguments = vec!["agent".into(), "-dev".into(), "-config-file".into(), file.into()];
        Ok((self.program.clone(), arguments))
    }

    fn probe(&self, site: &Site) -> Result<()> {
        self.keys(site).map(drop)
    }

    fn protect(&self, site: &Site) -> Result<()> {
        let rules = format!(
            "key_prefix \"{PREFIX}/\" {{ policy = \"write\" }}\nsession_prefix \"\" {{ policy = \"write\" }}"
        );
        let policy = json!({"Name": USER, "Rules": rules}).to_string();
        // A new leader is in the legacy mode of ACLs for a moment.
        wait_for("Consul's ACLs", TIMEOUT, || {
            ask(site, "PUT", "acl/policy", &policy)?.ok().map(Some)
        })?;
        let token = json!({"SecretID": SECRET, "Policies": [{"Name": USER}]}).to_string();
        ask(site, "PUT", "acl/token", &token)?.ok().map(drop)
    }

    fn keys(&self, site: &Site) -> Result<BTreeSet<String>> {
        let answer = ask(site, "GET", "kv/?keys", "")?;
        match answer.status {
            404 => Ok(BTreeSet::new()),
            _ => Ok(serde_json::from_str(&answer.ok()?.body)?),
        }
    }

    fn put(&self, site: &Site, folder: &str, entries: &[&str]) -> Result<()> {
        for entry in entries {
            ask(site, "PUT", &format!("kv/{folder}/{entry}"), entry)?.ok()?;
        }
        Ok(())
    }
}
