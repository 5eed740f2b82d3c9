//! Changes of the boards' settings.

use super::{Context, operation};
use crate::form::{Fields, Reply};
use crate::refusal::{Refusal, at, mistake};
use management::{ApplySettings, OperationSpec, api};
use model::board_settings::{
    AddressChoice, FixedAddress, SettingName, SettingsChange, WifiChoice, WifiNetwork,
};
use model::errdefs::Error;
use model::{Hidden, NodeId, OperationId};
use std::str::FromStr;

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    let node = form.optional("node").map(NodeId::from);
    if form.act() == "settings-apply" {
        let spec = OperationSpec::ApplySettings(ApplySettings { node });
        return Ok(operation::start(context, spec).await?);
    }

    let change = change_of(form, node)?;
    let id = OperationId::generate(&mut rand::rng());
    let changed = context
        .engine
        .call(api::change_board_settings(id.as_str(), &change))
        .await;
    changed.map_err(|error| mistake(error, form.has("value").then_some("value")))?;

    Ok(match change.needs_trial() {
        true => operation::started(&id),
        false => "Saved. Boards that are off get the change when they are back.".into(),
    })
}

fn change_of(form: &Fields, node: Option<NodeId>) -> Result<SettingsChange, Refusal> {
    let lines = |text: &str| {
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        Vec::from_iter(lines.map(str::to_owned))
    };
    let list = || Some(lines(form.text("value")));

    let mut change = SettingsChange {
        node,
        ..SettingsChange::default()
    };
    match (form.act(), SettingName::removable(form.text("setting"))) {
        ("settings-add-key", _) => change.add_keys = lines(form.required("value")?),
        ("settings-revoke-key", _) => change.revoke_keys = lines(form.required("value")?),
        ("settings-unset", Some(name)) => change.unset = vec![name],
        ("settings-set", Some(SettingName::TimeServers)) => change.time_servers = list(),
        ("settings-set", Some(SettingName::Wifi)) => change.wifi = Some(wifi(form)?),
        ("settings-set", Some(SettingName::Address)) => change.address = Some(address(form)?),
        ("settings-set", Some(SettingName::Overlays)) => change.overlays = list(),
        ("settings-set", Some(SettingName::Modules)) => change.modules = list(),
        ("settings-set", Some(SettingName::UsbQuirks)) => change.usb_quirks = list(),
        ("settings-set", Some(SettingName::SerialConsole)) => {
            change.serial_console = Some(form.text("value") != "off");
        }
        _ => return Err(form.unknown().into()),
    }
    Ok(change)
}

fn wifi(form: &Fields) -> Result<WifiChoice, Refusal> {
    if form.is_set("off") {
        return Ok(WifiChoice::Off);
    }
    let passphrase = form
        .is_set("passphrase")
        .then(|| form.raw("passphrase").to_owned());
    Ok(WifiChoice::Join(WifiNetwork {
        ssid: form.required("ssid")?.to_owned(),
        passphrase: passphrase.map(Hidden::new),
        country: form.optional("country"),
        hidden: form.is_set("hidden"),
    }))
}

fn address(form: &Fields) -> Result<AddressChoice, Refusal> {
    fn parsed<T: FromStr>(text: &str, field: &'static str) -> Result<T, Refusal> {
        let invalid = |_| at(field)(Error::invalid("Enter an address such as 192.168.1.1."));
        text.parse().map_err(invalid)
    }

    let Some(address) = form.optional("value") else {
        return Ok(AddressChoice::Dhcp);
    };
    let gateway = form
        .optional("gateway")
        .map(|gateway| parsed(&gateway, "gateway"));
    let servers = form
        .text("dns")
        .split([' ', ','])
        .filter(|server| !server.is_empty());
    Ok(AddressChoice::Fixed(FixedAddress {
        address,
        gateway: gateway.transpose()?,
        dns: servers
            .map(|server| parsed(server, "dns"))
            .collect::<Result<_, _>>()?,
        interface: form.optional("interface"),
    }))
}
