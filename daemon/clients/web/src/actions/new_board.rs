//! A further board: its adoption, or the files for its card.

use super::Context;
use crate::form::{Fields, Reply};
use crate::refusal::{Refusal, at, by_reason};
use card::{Card, Wifi};
use management::adoption::Adoption;
use management::api;
use model::errdefs::{Error, Reason};
use model::{Hidden, KeyStatus, Node};

/// The form's fields, which have the names of their keys on the card.
const FIELDS: [&str; 5] = ["hostname", "ssh-keys", "ssid", "passphrase", "country"];

pub(super) async fn blink_code(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context
        .engine
        .call(api::blink_code(form.required("arrival")?))
        .await?;
    Ok("Its green light shows the code for three minutes.".into())
}

pub(super) async fn adopt(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let adoption = Adoption {
        name: form.required("name")?.to_owned(),
        secret: Hidden::new(form.raw("secret").to_owned()),
    };
    let adopted = context
        .engine
        .call(api::adopt(form.required("arrival")?, &adoption))
        .await;

    let fields = [(Reason::InvalidName, "name"), (Reason::InvalidSecret, "secret")];
    let note = adopted
        .map_err(|error| by_reason(error, &fields, None))?
        .release_note;
    let message = format!(
        "{} is adopted, and joins within a minute. {}",
        adoption.name,
        note.unwrap_or_default()
    );
    Ok(message.trim_end().into())
}

/// The join key by itself, or `bramble.toml` with it.
pub(super) async fn download(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let keys: KeyStatus = context.engine.call(api::keys()).await?;
    let missing = "This cluster was founded by hand, and has no join key: use docker swarm join-token.";
    let key = keys.join_key.ok_or_else(|| Error::Conflict(missing.to_owned()))?;
    if form.act() == "join-key" {
        let line = format!("{}\n", key.reveal());
        return Ok(Reply::File(format!("{}.key", keys.cluster), line.into()));
    }
    let (nodes, name): (Vec<Node>, _) = (context.engine.get("/nodes").await?, form.required("hostname")?);
    if management::adoption::is_name_taken(name, &nodes) {
        let text = format!("The cluster has a board {name}, which works. Choose another name.");
        return Err(at("hostname")(Error::Invalid(text)));
    }
    Ok(Reply::File(
        "bramble.toml".to_owned(),
        settings(keys.cluster, key, form)?.into(),
    ))
}

/// The text of `bramble.toml`. It is read as a board would read it, so that a mistake shows here and not on the board's screen.
fn settings(cluster: String, join_key: Hidden<String>, form: &Fields) -> Result<String, Refusal> {
    let wifi = match form.is_set("ssid") || form.is_set("passphrase") {
        true => Some(Wifi {
            ssid: form.required("ssid")?.to_owned(),
            passphrase: form
                .is_set("passphrase")
                .then(|| Hidden::new(form.raw("passphrase").to_owned())),
            country: form.optional("country"),
            ..Wifi::default()
        }),
        false => None,
    };
    let card = Card {
        cluster: Some(cluster),
        join_key: Some(join_key),
        hostname: form.optional("hostname"),
        ssh_keys: form.optional("ssh-keys").map(|key| vec![key]),
        timezone: form.optional("zone"),
        wifi,
        ..Card::default()
    };
    let text = card.text();
    let Some(problem) = card::read(&text).problems.into_iter().next() else {
        return Ok(text);
    };
    let line = text
        .lines()
        .nth(problem.line.saturating_sub(1))
        .unwrap_or_default();
    Err(Refusal {
        error: Error::Invalid(problem.text),
        field: FIELDS.into_iter().find(|key| line.starts_with(key)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(form: &str) -> Result<String, Refusal> {
        let key = Hidden::new("a long \"join\" key".to_owned());
        settings("home".to_owned(), key, &Fields::parse(form.as_bytes()))
    }

    #[test]
    fn typed_text_stays_a_value() {
        let text = of("hostname=home-4&ssid=a%22+boards=1&passphrase=+pass%5Cword+&country=de").unwrap();
        let card = card::read(&text).card;
        let wifi = card.wifi.unwrap();
        assert_eq!((card.boards, wifi.ssid.as_str()), (None, "a\" boards=1"));
        assert_eq!(wifi.passphrase.unwrap().reveal(), " pass\\word ");
        assert_eq!(card.join_key.unwrap().reveal(), "a long \"join\" key");
    }

    #[test]
    fn a_mistake_is_at_its_field() {
        for (form, field) in [
            ("hostname=my+board", "hostname"),
            ("ssh-keys=hello", "ssh-keys"),
            ("passphrase=long+enough", "ssid"),
            ("ssid=a%0Aboards=1", "ssid"),
            ("ssid=Attic&passphrase=short", "passphrase"),
            ("ssid=Attic&country=Germany", "country"),
        ] {
            assert_eq!(of(form).unwrap_err().field, Some(field), "{form}");
        }
    }
}
