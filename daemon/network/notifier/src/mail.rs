//! Composes a mail, signs in, and sends the mail.

use crate::smtp::{connect, explain};
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Mailbox, Message};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use model::Timestamp;
use model::alert::{AlertMessage, AlertTarget};
use model::errdefs::{Error, Reason};
use std::time::Duration;
use url::Url;

/// For the reply to QUIT. The server has taken the mail by then.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn send(target: &AlertTarget, url: &Url, message: &AlertMessage) -> Result<(), Error> {
    let mail = compose(target, message).map_err(Error::Invalid)?;
    let mut connection = connect(target, url).await.map_err(Error::Unavailable)?;

    if let (Some(user), Some(password)) = (&target.user, &target.secret) {
        let login = Credentials::new(user.clone(), password.reveal().clone());
        let accepted = connection.auth(DEFAULT_MECHANISMS, &login).await;
        accepted.map_err(|error| {
            let reply = outgoing::cause(&error);
            let Some(code) = error.status() else {
                return Error::Unavailable(format!("the login failed: {reply}"));
            };
            let advice = advice(&reply);
            let text = format!("the server refused the login; {advice}. It said: {code} {reply}");
            Error::mistake(Reason::LoginRefused, text)
        })?;
    }

    let sent = connection.send(mail.envelope(), &mail.formatted()).await;
    sent.map_err(|error| Error::Unavailable(explain(error)))?;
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

/// What to do about a refused login, by the reply's extended code.
fn advice(reply: &str) -> &'static str {
    match reply.split(' ').next() {
        Some("5.7.9" | "5.7.14") => "create an app password for this account, and use that",
        Some("5.7.139") => "this provider takes no passwords for sending mail, so use another",
        _ => "check the user and the password (Gmail needs an app password)",
    }
}
