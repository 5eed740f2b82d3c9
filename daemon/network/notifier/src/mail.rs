//! Mail by SMTP: `smtp://` requires STARTTLS, `smtps://` begins with TLS, and `smtp+plain://` has neither.

use crate::{cause, load_tls};
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, Message};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, Certificate, CertificateStore, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::transport::smtp::{Error, SMTP_PORT, SUBMISSION_PORT, SUBMISSIONS_PORT};
use model::Timestamp;
use model::alert::{AlertMessage, AlertTarget};
use std::net::SocketAddr;
use std::time::Duration;
use url::Url;

/// For each of the server's addresses.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// For the reply to QUIT. The server has taken the mail by then.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn send(target: &AlertTarget, url: &Url, message: &AlertMessage) -> Result<(), String> {
    let mail = compose(target, message)?;
    let mut connection = connect(target, url).await?;
    if let (Some(user), Some(password)) = (&target.user, &target.secret) {
        let login = Credentials::new(user.clone(), password.reveal().clone());
        let accepted = connection.auth(DEFAULT_MECHANISMS, &login).await;
        // The reply is left out, as a server may repeat what it was sent.
        accepted.map_err(|error| match error.status() {
            Some(code) => {
                format!("the server refused the login with code {code}; check the user and the password")
            }
            None => format!("the login failed: {}", cause(&error)),
        })?;
    }
    let sent = connection.send(mail.envelope(), &mail.formatted()).await;
    sent.map_err(explain)?;
    let _ = tokio::time::timeout(QUIT_TIMEOUT, connection.quit()).await;
    Ok(())
}

fn compose(target: &AlertTarget, message: &AlertMessage) -> Result<Message, String> {
    let mailbox = |address: &String| match address.parse() {
        Ok(address) => Ok(Mailbox::new(None, address)),
        Err(error) => Err(format!("invalid mail address {address}: {error}")),
    };
    let from = target.from.as_ref().or(target.to.first());
    let from = mailbox(from.ok_or("the target has no recipient")?)?;
    let id = format!(
        "<{}.bramble@{}>",
        Timestamp::now().as_nanosecond(),
        from.email.domain()
    );
    // Asks other servers not to send automatic replies (RFC 3834).
    let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
    let mut builder = Message::builder()
        .from(from)
        .message_id(Some(id))
        // Readers would decode a name that looks like an encoded word, line breaks included.
        .subject(message.title.replace("=?", "= ?"))
        .raw_header(HeaderValue::new(automatic, "auto-generated".to_owned()))
        .header(ContentType::TEXT_PLAIN);
    for address in &target.to {
        builder = builder.to(mailbox(address)?);
    }
    builder
        .body(message.message.clone())
        .map_err(|error| error.to_string())
}

async fn connect(target: &AlertTarget, url: &Url) -> Result<AsyncSmtpConnection, String> {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let (port, tls, starttls) = match url.scheme() {
        "smtp+plain" => (SMTP_PORT, None, None),
        "smtps" => (SUBMISSIONS_PORT, Some(tls(host, target).await?), None),
        _ => (SUBMISSION_PORT, None, Some(tls(host, target).await?)),
    };
    let mut found = match host.parse() {
        Ok(address) => vec![address],
        Err(_) => resolver::first_few(resolver::addresses(host).await?),
    };
    // They are tried in turn, and a broken route for IPv6 would use up the time.
    found.sort_by_key(std::net::IpAddr::is_ipv6);
    let port = url.port().unwrap_or(port);
    let addresses: Vec<SocketAddr> = found.into_iter().map(|address| (address, port).into()).collect();
    let hello = ClientId::default();
    let connecting =
        AsyncSmtpConnection::connect_tokio1(&addresses[..], Some(CONNECT_TIMEOUT), &hello, tls, None);
    let mut connection = connecting.await.map_err(explain)?;
    if let Some(tls) = starttls {
        if !connection.can_starttls() {
            return Err(
                "the server does not offer STARTTLS; a relay without TLS needs smtp+plain://".to_owned(),
            );
        }
        connection.starttls(tls, &hello).await.map_err(explain)?;
    }
    Ok(connection)
}

async fn tls(host: &str, target: &AlertTarget) -> Result<TlsParameters, String> {
    let (mut builder, root) = (TlsParameters::builder(host.to_owned()), target.root.clone());
    load_tls(move || {
        if let Some(root) = root {
            builder = builder
                .certificate_store(CertificateStore::None)
                .add_root_certificate(Certificate::from_pem(root.as_bytes())?);
        }
        builder.build_rustls()
    })
    .await
}

fn explain(error: Error) -> String {
    match error.status() {
        Some(code) => format!("the server answered {code} {}", cause(&error)),
        None => cause(&error),
    }
}
