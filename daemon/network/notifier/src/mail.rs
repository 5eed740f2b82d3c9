//! Composes a mail, signs in, and sends the mail.

use crate::smtp::{connect, explain};
use lettre::address::{Address, Envelope};
use lettre::message::header::{self, ContentType, HeaderName, HeaderValue, Headers};
use lettre::message::{Body, Mailbox, Mailboxes};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use model::Timestamp;
use model::alert::{AlertMessage, AlertTarget};
use model::errdefs::{Error, Reason};
use std::time::Duration;
use url::Url;

/// For the reply to QUIT. The server has taken the mail by then.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn send(target: &AlertTarget, url: &Url, message: &AlertMessage) -> Result<(), Error> {
    let envelope = envelope(target).map_err(Error::Invalid)?;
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

    let sent = connection.send(&envelope, &compose(&envelope, message)).await;
    sent.map_err(|error| Error::Unavailable(explain(error)))?;
    let _ = tokio::time::timeout(QUIT_TIMEOUT, connection.quit()).await;
    Ok(())
}

/// The mail's text. lettre's builder would parse the addresses again, and refuse some that [`parse_address`] accepts.
fn compose(envelope: &Envelope, message: &AlertMessage) -> Vec<u8> {
    let mailboxes =
        |addresses: &[Address]| -> Mailboxes { addresses.iter().cloned().map(Mailbox::from).collect() };
    let mut headers = Headers::new();
    headers.set(header::To::from(mailboxes(envelope.to())));
    if let Some(from) = envelope.from() {
        let id = format!("<{}.bramble@{}>", Timestamp::now().as_nanosecond(), from.domain());
        headers.set(header::From::from(mailboxes(std::slice::from_ref(from))));
        headers.set(header::MessageId::from(id));
    }
    headers.set(header::Date::now());
    // Readers would decode a name that looks like an encoded word, line breaks included.
    headers.set(header::Subject::from(message.title.replace("=?", "= ?")));
    // Asks other servers not to send automatic replies (RFC 3834).
    let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
    headers.insert_raw(HeaderValue::new(automatic, "auto-generated".to_owned()));

    let body = Body::new(message.message.clone());
    headers.set(header::MIME_VERSION_1_0);
    headers.set(ContentType::TEXT_PLAIN);
    headers.set(body.encoding());
    [format!("{headers}\r\n").into_bytes(), body.into_vec()].concat()
}

fn envelope(target: &AlertTarget) -> Result<Envelope, String> {
    let from = target.from.as_ref().or(target.to.first());
    let from = parse_address(from.ok_or("the target has no recipient")?)?;
    let to = target.to.iter().map(|text| parse_address(text));
    Envelope::new(Some(from), to.collect::<Result<_, _>>()?).map_err(|error| error.to_string())
}

/// Also accepts an underscore in the domain, as in `root@home_nas.local`: servers on a LAN do, and lettre does not.
fn parse_address(text: &str) -> Result<Address, String> {
    let (user, domain) = text.rsplit_once('@').unwrap_or((text, ""));
    match Address::new(user, domain.replace('_', "x")) {
        Ok(_) => Ok(Address::new_dangerous(user, domain)),
        Err(error) => Err(format!("invalid mail address {text}: {error}")),
    }
}

/// What to do about a refused login, by the reply's extended code.
fn advice(reply: &str) -> &'static str {
    match reply.split(' ').next() {
        Some("5.7.9" | "5.7.14") => "create an app password for this account, and use that",
        Some("5.7.139") => "this provider takes no passwords for sending mail, so use another",
        _ => "check the user and the password (Gmail needs an app password)",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_domain_may_have_an_underscore() {
        let target = AlertTarget {
            from: Some("bramble@my_pi.lan".to_owned()),
            to: vec!["root@home_nas.local".to_owned(), "ann@example.org".to_owned()],
            ..AlertTarget::default()
        };
        let envelope = envelope(&target).unwrap();
        assert_eq!(envelope.to()[0].to_string(), "root@home_nas.local");

        let mail = String::from_utf8(compose(&envelope, &crate::tests::message("all is well"))).unwrap();
        assert!(
            mail.starts_with("To: root@home_nas.local, ann@example.org\r\nFrom: bramble@my_pi.lan\r\n"),
            "{mail}"
        );
        assert!(mail.ends_with("\r\n\r\nall is well"), "{mail}");
    }

    #[test]
    fn an_address_cannot_add_a_command_or_a_header() {
        for text in [
            "ann",
            "ann@my_pi>\r\nDATA",
            "ann\r\nBcc: bob@my_pi",
            "ann@my_pi, bob",
        ] {
            assert!(parse_address(text).is_err(), "{text}");
        }
    }
}
