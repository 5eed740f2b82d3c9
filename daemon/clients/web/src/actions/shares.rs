//! Actions on shares.

use super::Context;
use crate::form::{Fields, Reply};
use crate::html;
use crate::place::link;
use crate::refusal::{Refusal, at, by_reason};
use management::{ShareReport, ShareStatus, api};
use model::errdefs::{Error, Reason};
use model::{AccessRole, Hidden, ShareProtocol, ShareWish};

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let (engine, name) = (&context.engine, form.required("name")?);
    model::check_volume_name(name)
        .map_err(Error::Invalid)
        .map_err(at("name"))?;

    match form.act() {
        "add" => save(context, name, form, None).await,
        "change" => {
            let all = engine.call(api::shares()).await?;
            let before = all.iter().find(|share| share.name == name);
            let before = before.ok_or_else(|| Error::not_found(format!("share {name}")))?;
            save(context, name, form, Some(before)).await
        }
        "check" => Ok(Reply::Shown(html::shares::results(
            &engine.call(api::try_share(name)).await?,
        ))),
        "remove" => {
            engine.call(api::remove_share(name)).await?;
            let message = format!("The share {name} is removed. Its files stay on the server.");
            Ok(Reply::Go(message, link(&["storage"])))
        }
        _ => Err(form.unknown().into()),
    }
}

async fn save(
    context: &Context,
    name: &str,
    form: &Fields,
    before: Option<&ShareStatus>,
) -> Result<Reply, Refusal> {
    let (wish, force) = (wish(form, before), form.is_set("force"));
    let protocol = check_fields(form, before)?;
    let (call, done) = match before {
        None => (api::add_share(name, force, &wish), "added"),
        Some(_) => (api::change_share(name, force, &wish), "saved"),
    };

    let login = match protocol {
        ShareProtocol::Smb if form.is_set("user") => "password",
        ShareProtocol::Smb => "user",
        // An NFS server admits boards by their addresses.
        ShareProtocol::Nfs | ShareProtocol::Other => "address",
    };
    let fields = [
        (Reason::AlreadyExists, "name"),
        (Reason::InvalidUrl, "address"),
        (Reason::InvalidPath, "address"),
        (Reason::LoginRefused, login),
        (Reason::InvalidMount, "options"),
    ];
    let report = context
        .engine
        .call(call)
        .await
        .map_err(|error| by_reason(error, &fields, None))?;

    Ok(Reply::Go(
        format!("The share {name} is {done}. {}", verdict(&report)),
        link(&["storage", name]),
    ))
}

/// Only the fields that differ: the old options must not follow a share to another protocol.
fn wish(form: &Fields, before: Option<&ShareStatus>) -> ShareWish {
    let blank = ShareStatus::default();
    let before = before.unwrap_or(&blank);
    let changed = |field: &str, old: &str| Some(form.text(field).to_owned()).filter(|new| new != old);
    ShareWish {
        address: changed("address", &before.address),
        user: changed("user", before.user.as_deref().unwrap_or_default()),
        password: Some(form.raw("password").to_owned())
            .filter(|text| !text.is_empty())
            .map(Hidden::new),
        options: changed("options", &before.options),
    }
}

/// Adds one field at a time to find the field of a mistake, which the API's error does not name. Returns the protocol of the address.
fn check_fields(form: &Fields, before: Option<&ShareStatus>) -> Result<ShareProtocol, Refusal> {
    let whole = wish(form, before);
    if whole.address.is_none() && before.is_some_and(|share| share.protocol == ShareProtocol::Other) {
        return Ok(ShareProtocol::Other);
    }
    let check = |part: &ShareWish, field| part.apply(None).map_err(Error::Invalid).map_err(at(field));

    let mut part = ShareWish {
        address: Some(form.required("address")?.to_owned()),
        ..ShareWish::default()
    };
    let protocol = check(&part, "address")?.protocol();
    part.options = whole.options;
    check(&part, "options")?;
    // The user of an SMB share does not follow it to NFS.
    part.user = if protocol == ShareProtocol::Smb {
        form.optional("user")
    } else {
        whole.user
    };
    check(&part, "user")?;
    part.password = whole.password;
    check(&part, "password")?;
    Ok(protocol)
}

fn verdict(report: &ShareReport) -> String {
    if let Some(refusal) = report.refusal() {
        return format!("Its apps will wait, because {refusal}.");
    }
    let mut sentences = vec!["Every board that was tried can mount it.".to_owned()];
    sentences.extend(workflows::share::hints(report));
    sentences.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_found_at_its_field() {
        for (form, field) in [
            ("address=nas", Some("address")),
            ("address=nas:/films&user=pi", Some("user")),
            ("address=//nas/films&password=pw", Some("password")),
            ("address=//nas/films&options=password%3Dpw", Some("options")),
            ("address=//nas/films&user=pi&password=a,b", None),
        ] {
            let refusal = check_fields(&Fields::parse(form.as_bytes()), None).err();
            assert_eq!(refusal.and_then(|refusal| refusal.field), field, "{form}");
        }
    }

    #[test]
    fn a_change_has_only_the_edited_fields() {
        let before = ShareStatus {
            address: "//nas/films".to_owned(),
            user: Some("pi".to_owned()),
            options: "hard".to_owned(),
            ..ShareStatus::default()
        };
        let form = Fields::parse(b"address=nas:/films&user=pi&password=&options=hard");

        let expected = ShareWish {
            address: Some("nas:/films".to_owned()),
            ..ShareWish::default()
        };
        assert_eq!(wish(&form, Some(&before)), expected);
        assert_eq!(check_fields(&form, Some(&before)), Ok(ShareProtocol::Nfs));
    }
}
