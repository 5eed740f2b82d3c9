//! `bramble context`: creates, lists and revokes client certificates.

use crate::{Noun, Output, print_json};
use anyhow::{Context as _, bail};
use clap::{Subcommand, ValueEnum};
use client::ApiClient;
use management::api;
use model::{AccessRole, Grant};
use std::io::Write;
use std::path::{Path, PathBuf};
use workflows::context::{Wanted, file_name, issue};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble context create                           write bramble.dockercontext: full access, valid for a year
  bramble context create --role deploy --name ci   write ci.dockercontext: start and change services
  bramble context ls                               list certificates
  bramble context revoke 5c0ffee5                  revoke the certificate with this ID prefix

On your own computer:
  ssh root@home-1.local bramble context create --output - >home.dockercontext
  docker context import home home.dockercontext
  docker --context home node ls
  bramble status --context home                    or --context home.dockercontext, without Docker";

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
    #[command(alias = "list", after_help = LS)]
    Ls(Output),
    /// Revoke a certificate.
    #[command(alias = "rm", after_help = REVOKE)]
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

pub(crate) async fn run(noun: Noun<Context>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Context::Ls)?;
    let api_client = &socket.client()?;
    match command {
        Context::Create {
            role,
            name,
            days,
            host,
            output,
        } => {
            let output = output.unwrap_or_else(|| file_name(&name).into());
            // Open the file first, so that no certificate is issued that cannot be saved.
            let mut file = open(&output)?;
            let wanted = Wanted {
                name: &name,
                role: role.into(),
                days,
                host: host.as_deref(),
            };
            let made = issue(api_client, &wanted).await.and_then(|(grant, content)| {
                let written = file.write_all(&content).and_then(|()| file.flush());
                written.with_context(|| format!("writing {}", output.display()))?;
                Ok(grant)
            });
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
            eprintln!(
                "On your computer, use the file with \"bramble --context FILE\" or \"docker context import NAME FILE\"."
            );
            Ok(())
        }
        Context::Ls(output) => list(api_client, output).await,
        Context::Revoke { id } => {
            let usable = !id.is_empty() && id.chars().all(|c| c.is_ascii_alphanumeric());
            if !usable {
                bail!("\"{id}\" is not a certificate ID: see bramble context ls");
            }
            api_client.call(api::revoke_context(&id)).await?;
            println!("{id}");
            Ok(())
        }
    }
}

fn open(output: &Path) -> anyhow::Result<Box<dyn Write>> {
    if output == Path::new("-") {
        return Ok(Box::new(std::io::stdout()));
    }
    let file = crate::platform::create_private(output).with_context(|| {
        format!(
            "writing {} (use --output FILE to choose another file)",
            output.display()
        )
    })?;
    Ok(Box::new(file))
}

async fn list(api_client: &ApiClient, output: Output) -> anyhow::Result<()> {
    let grants: Vec<Grant> = api_client.call(api::contexts()).await?;
    if output.json {
        return print_json(&grants);
    }
    if grants.is_empty() {
        eprintln!(
            "No certificate is valid now, and expired ones are not listed. Run bramble context create to create one."
        );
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
mod tests {
    use super::*;

    #[test]
    fn a_file_that_exists_is_kept_and_the_option_for_another_one_named() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = open(file.path()).err().unwrap().to_string();
        assert!(error.contains("--output"), "{error}");
    }
}
