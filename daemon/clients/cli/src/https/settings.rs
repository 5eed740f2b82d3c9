//! The arguments of `bramble https acme`.

use crate::small_file::read;
use clap::{Args, ValueEnum};
use model::Hidden;
use model::https::{AcmeSettings, DnsProvider, DnsSettings, LETS_ENCRYPT};
use std::path::PathBuf;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble https acme --email ann@example.org
      HTTP-01 for each public name: the router must forward port 80 to the cluster
  bramble https acme --domain myhome.duckdns.org --dns duckdns --secret-file token.txt
  bramble https acme --domain example.org --dns cloudflare --secret-file - < token.txt
      DNS-01: one wildcard for the domain's names, without an open port
  bramble https acme --domain example.org --dns rfc2136 --dns-server ns.example.org \\
      --key-name bramble --secret-file tsig.txt
  bramble https acme --directory https://ca.example.org/acme/directory --root ca.pem
      a private ACME server

The command replaces all earlier ACME settings, and accepts the ACME server's terms of service. It waits for
the orders, and fails if one does. Names outside of --domain use HTTP-01.";

/// `bramble https acme`
#[derive(Args)]
pub struct Acme {
    /// Directory of the ACME server [default: Let's Encrypt's].
    #[arg(long, value_name = "URL")]
    directory: Option<String>,
    /// PEM file with the authority of a private server's own certificate.
    #[arg(long, value_name = "FILE")]
    root: Option<PathBuf>,
    /// Contact address of the account.
    #[arg(long, value_name = "ADDRESS")]
    email: Option<String>,
    /// Domain that gets a wildcard certificate by DNS-01.
    #[arg(long, requires_all = ["dns", "secret_file"])]
    domain: Option<String>,
    /// DNS provider [possible values: rfc2136, cloudflare, duckdns].
    #[arg(
        long,
        value_name = "PROVIDER",
        requires = "domain",
        hide_possible_values = true
    )]
    dns: Option<Provider>,
    /// File with the API token, or the TSIG key in base 64; - for standard input.
    #[arg(long, value_name = "FILE", requires = "domain")]
    secret_file: Option<PathBuf>,
    /// rfc2136: the primary server, HOST[:PORT]. Others: another URL of the API.
    #[arg(long, value_name = "SERVER", requires = "domain")]
    dns_server: Option<String>,
    /// rfc2136: name of the TSIG key.
    #[arg(long, value_name = "NAME", requires = "domain")]
    key_name: Option<String>,
    /// rfc2136: hmac-sha256 (default), hmac-sha384 or hmac-sha512.
    #[arg(long, value_name = "NAME", requires = "domain")]
    key_algorithm: Option<String>,
    /// Do not wait for the certificates.
    #[arg(long, short)]
    pub(super) detach: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Provider {
    Rfc2136,
    Cloudflare,
    Duckdns,
}

impl Acme {
    /// The settings, with the contents of the files.
    pub(super) fn settings(&self) -> anyhow::Result<AcmeSettings> {
        let secret = self.secret_file.as_deref().map(read).transpose()?;
        let dns = self
            .domain
            .clone()
            .zip(self.dns)
            .map(|(domain, provider)| DnsSettings {
                domain,
                provider: match provider {
                    Provider::Rfc2136 => DnsProvider::Rfc2136,
                    Provider::Cloudflare => DnsProvider::Cloudflare,
                    Provider::Duckdns => DnsProvider::DuckDns,
                },
                server: self.dns_server.clone(),
                key_name: self.key_name.clone(),
                key_algorithm: self.key_algorithm.clone(),
                secret: secret.map(Hidden::new),
            });
        Ok(AcmeSettings {
            directory: self.directory.as_deref().unwrap_or(LETS_ENCRYPT).to_owned(),
            root: self.root.as_deref().map(read).transpose()?,
            email: self.email.clone(),
            dns,
        })
    }
}
