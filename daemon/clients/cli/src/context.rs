//! `bramble context`: creates, lists and revokes client certificates.

use crate::bundle::Bundle;
use anyhow::{Context as _, bail};
use clap::{Subcommand, ValueEnum};
use client::ApiClient;
use http::Method;
use model::{AccessRole, Grant, Hidden};
use serde::Deserialize;
use serde_json::{Value, json};
use std::fs::OpenOptions;
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// Docker's port for TLS.
const PORT: u16 = 2376;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble context create                           write bramble.dockercontext: full access, valid for a year
  bramble context create --role deploy --name ci   write ci.dockercontext: start and change services
  bramble context ls                               list certificates
  bramble context revoke 5c0ffee5                  revoke the certificate with this ID prefix

On your own computer:
  ssh root@home-1.local bramble context create --output - >home.dockercontext
  docker context import home home.dockercontext
  docker --context home node ls";

pub(crate) const CREATE: &str = "\
Examples:
  bramble context create                             full access, valid for a year, in bramble.dockercontext
  bramble context create --role view --name ann      read-only access for ann, in ann.dockercontext
  bramble context create --days 30                   valid for a month
  bramble context create --host home.example.org     for clients that reach this board by that name
  ssh root@home-1.local bramble context create --output - >home.dockercontext
                                                     run this on your own computer

The file contains a private key: anyone with the file has its role.
Import it with docker context import NAME FILE.";

const LS: &str = "\
Example:
  bramble context ls";

const REVOKE: &str = "\
Examples:
  bramble context revoke 5c0ffee51e1eafa2   the full ID, as shown by bramble context ls
  bramble context revoke 5c0                a unique prefix of the ID

All boards reject the certificate from then on.";

/// Subcommands of `bramble context`.
#[derive(Subcommand)]
pub enum Context {
    /// Create a client certificate, in a file for `docker context import`.
    #[command(after_help = CREATE)]
    Create {
        /// Permissions of the certificate.
        #[arg(long, value_enum, default_value_t = Role::Admin)]
        role: Role,
        /// Name of the person or program that will use the certificate.
        #[arg(long, default_value = "bramble")]
        name: String,
        /// Days until the certificate expires.
        #[arg(long, default_value_t = 365)]
        days: u64,
        /// Name or address by which the client reaches this board, HOST[:PORT] [default: the board's address].
        #[arg(long, value_name = "HOST")]
        host: Option<String>,
        /// File to write, which must not exist yet; "-" is standard output [default: NAME.dockercontext].
        #[arg(long, short, value_name = "FILE")]
        output: Option<PathBuf>,
    },
    /// List the certificates that have not expired.
    #[command(after_help = LS)]
    Ls,
    /// Revoke a certificate.
    #[command(after_help = REVOKE)]
    Revoke {
        /// ID of the certificate, or a unique prefix.
        id: String,
    },
}

/// Permissions of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Role {
    /// Read everything except secrets, tokens and keys.
    View,
    /// Also create, change and remove services, networks, secrets and configs.
    Deploy,
    /// Full access.
    Admin,
}

impl From<Role> for AccessRole {
    fn from(role: Role) -> Self {
        match role {
            Role::View => Self::View,
            Role::Deploy => Self::Deploy,
            Role::Admin => Self::Admin,
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct CreatedContext {
    grant: Grant,
    root: String,
    certificate: String,
    key: Hidden<String>,
}

pub(crate) async fn run(command: Context, api_client: &ApiClient) -> anyhow::Result<()> {
    match command {
        Context::Create {
            role,
            name,
            days,
            host,
            output,
        } => {
            let output = output.unwrap_or_else(|| format!("{}.dockercontext", plain(&name)).into());
            // Open the file first, so that no certificate is issued that cannot be saved.
            let mut file = open(&output)?;
            let wanted = json!({ "Name": name, "Role": AccessRole::from(role), "Days": days });
            let made = create(api_client, wanted, host.as_deref(), &mut file).await;
            if made.is_err() && output != Path::new("-") {
                let _ = std::fs::remove_file(&output);
            }
            let grant = made?;
            eprintln!(
                "{}: certificate {} for {}, role {}, until {}",
                output.display(),
                grant.id,
                grant.name,
                grant.role,
                grant.expires_at
            );
            eprintln!("Copy the file to your computer and run: docker context import NAME FILE");
            Ok(())
        }
        Context::Ls => list(api_client).await,
        Context::Revoke { id } => {
            let usable = !id.is_empty() && id.chars().all(|c| c.is_ascii_alphanumeric());
            if !usable {
                bail!("\"{id}\" is not a certificate ID: see bramble context ls");
            }
            api_client
                .ask(Method::DELETE, &format!("/bramble/contexts/{id}"), None)
                .await?;
            println!("{id}");
            Ok(())
        }
    }
}

fn open(output: &Path) -> anyhow::Result<Box<dyn std::io::Write + Send>> {
    if output == Path::new("-") {
        return Ok(Box::new(std::io::stdout()));
    }
    let file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(output)
        .with_context(|| {
            format!(
                "writing {} (use --output FILE to choose another file)",
                output.display()
            )
        })?;
    Ok(Box::new(file))
}

/// Requests a certificate, and returns the name and the content of a file for `docker context import`.
///
/// # Errors
/// The API's error.
pub async fn issue_context(
    api_client: &ApiClient,
    name: &str,
    role: AccessRole,
    days: u64,
) -> anyhow::Result<(String, Vec<u8>)> {
    let mut file = Vec::new();
    let wanted = json!({ "Name": name, "Role": role, "Days": days });
    create(api_client, wanted, None, &mut file).await?;
    Ok((format!("{}.dockercontext", plain(name)), file))
}

/// Requests a certificate, and writes a bundle with it to `into`.
async fn create(
    api_client: &ApiClient,
    wanted: Value,
    host: Option<&str>,
    into: &mut (dyn std::io::Write + Send),
) -> anyhow::Result<Grant> {
    let host = match host {
        Some(host) => url(host)?,
        None => own(api_client).await?,
    };
    let made: CreatedContext = api_client
        .json(Method::POST, "/bramble/contexts", Some(wanted))
        .await?;
    let Grant { role, expires_at, .. } = &made.grant;
    let bundle = Bundle {
        name: &made.grant.name,
        description: &format!("Bramble, role {role}, until {expires_at}"),
        host: &host,
        root: &made.root,
        certificate: &made.certificate,
        key: made.key.reveal(),
    };
    bundle.write(into).context("writing the bundle")?;
    Ok(made.grant)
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

fn plain(name: &str) -> String {
    let keep = |c: char| {
        if c.is_ascii_alphanumeric() || "-_.".contains(c) {
            c
        } else {
            '-'
        }
    };
    name.trim_start_matches('.').chars().map(keep).collect()
}

async fn list(api_client: &ApiClient) -> anyhow::Result<()> {
    let grants: Vec<Grant> = api_client.get("/bramble/contexts").await?;
    if grants.is_empty() {
        eprintln!("There are no certificates yet: run bramble context create to create one.");
        return Ok(());
    }
    let width = grants.iter().map(|grant| grant.name.chars().count()).max();
    let width = width.unwrap_or_default().max(4);
    println!(
        "{:<16}  {:<width$}  {:<6}  {:<20}  STATUS",
        "ID", "NAME", "ROLE", "EXPIRES"
    );
    for grant in grants {
        let status = if grant.revoked { "revoked" } else { "good" };
        println!(
            "{:<16}  {:<width$}  {:<6}  {:<20}  {status}",
            grant.id,
            grant.name,
            grant.role.as_str(),
            grant.expires_at.to_string(),
        );
    }
    Ok(())
}

#[cfg(test)]
#[path = "context_tests.rs"]
mod tests;
