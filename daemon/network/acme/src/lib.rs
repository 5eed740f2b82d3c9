//! A client of ACME servers (RFC 8555), and of the DNS providers that publish its DNS-01 challenges and the home's address.
//!
//! It takes an order through its steps, each with a time limit. The caller decides when to order, keeps the account, makes the keys and answers
//! HTTP-01 challenges. This crate must not know the store or routes.

mod dns;
mod error;
mod order;
mod renewal;
mod web;

pub use error::Error;
pub use order::Order;

use instant_acme::{Account, Identifier, NewAccount, NewOrder};
use model::Hidden;
use model::https::{AcmeSettings, DnsSettings};
use std::net::Ipv4Addr;
use web::{AcmeTransport, Web};

/// A client with one set of settings.
pub struct Client {
    settings: AcmeSettings,
    web: Web,
    transport: AcmeTransport,
}

impl Client {
    /// A client that has not yet contacted the server.
    ///
    /// # Errors
    /// If the root certificates are unusable.
    pub async fn new(settings: &AcmeSettings) -> Result<Self, Error> {
        let web = Web::new(settings.root.clone()).await?;
        Ok(Self {
            settings: settings.clone(),
            transport: AcmeTransport::new(web.clone()),
            web,
        })
    }

    /// Registers a new account, which accepts the server's terms of service. Returns the account's URL and key.
    ///
    /// # Errors
    /// If the server can't be reached, or refuses.
    pub async fn register(&self) -> Result<Hidden<String>, Error> {
        let contact = self
            .settings
            .email
            .as_ref()
            .map(|email| format!("mailto:{email}"));
        let contact = contact.as_deref();
        let account = NewAccount {
            contact: contact.as_slice(),
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let builder = Account::builder_with_http(Box::new(self.transport.clone()));
        let created = builder
            .create(&account, self.settings.directory.clone(), None)
            .await;
        let (_, credentials) = created.map_err(|error| self.transport.explain(error))?;
        serde_json::to_string(&credentials)
            .map(Hidden::new)
            .map_err(Error::new)
    }

    /// Places an order for one name, which may be a wildcard.
    ///
    /// # Errors
    /// If the server can't be reached, or refuses.
    pub async fn order(&self, account: &Hidden<String>, name: &str) -> Result<Order, Error> {
        let credentials = serde_json::from_str(account.reveal()).map_err(|_| Error {
            is_account_lost: true,
            ..Error::new("the stored ACME account is damaged")
        })?;
        let explain = |error| self.transport.explain(error);
        let builder = Account::builder_with_http(Box::new(self.transport.clone()));
        let account = builder.from_credentials(credentials).await.map_err(explain)?;
        let names = [Identifier::Dns(name.to_owned())];
        let order = account.new_order(&NewOrder::new(&names)).await.map_err(explain)?;
        Ok(Order::new(order, self.transport.clone()))
    }

    /// Creates the TXT record of a name's challenge, and waits until the domain's authoritative servers have it.
    ///
    /// # Errors
    /// If the provider refuses, or the record doesn't appear.
    pub async fn publish(&self, name: &str, value: &str) -> Result<(), Error> {
        let record = dns::Txt::of_challenge(name, value);
        dns::change(&self.web, self.dns()?, dns::Change::Add, &record).await?;
        dns::propagation::wait(&record).await
    }

    /// Removes that record. A failure is only logged: a record that stays is harmless.
    pub async fn withdraw(&self, name: &str, value: &str) {
        let Ok(settings) = self.dns() else { return };
        let record = dns::Txt::of_challenge(name, value);
        if let Err(error) = dns::change(&self.web, settings, dns::Change::Remove, &record).await {
            tracing::info!(%error, record = record.name, "removing the record of a challenge failed");
        }
    }

    /// Makes an address the only IPv4 address of a name in the provider's domain.
    ///
    /// # Errors
    /// If the provider can't be reached, or refuses.
    pub async fn set_address(&self, name: &str, address: Ipv4Addr) -> Result<(), Error> {
        dns::set_address(&self.web, self.dns()?, name, address).await
    }

    /// Asks a server on the internet for the address at which it sees this board.
    ///
    /// # Errors
    /// If the server can't be reached, or its answer is no public IPv4 address.
    pub async fn public_address(&self, url: &str) -> Result<Ipv4Addr, Error> {
        let request = http::Request::get(url).body(bytes::Bytes::new());
        let response = self.web.send(request.map_err(Error::new)?).await?;
        let text = String::from_utf8_lossy(response.body());
        let address = text
            .trim()
            .parse()
            .ok()
            .filter(|address| model::remote::is_public(*address));
        address.ok_or_else(|| {
            Error::new(format!(
                "{url} answered with no public IPv4 address (status {})",
                response.status().as_u16()
            ))
        })
    }

    fn dns(&self) -> Result<&DnsSettings, Error> {
        let dns = self.settings.dns.as_ref();
        dns.ok_or_else(|| Error::new("no DNS provider is set"))
    }
}

#[cfg(test)]
mod mock;
