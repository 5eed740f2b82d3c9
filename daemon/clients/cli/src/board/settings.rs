//! `bramble board settings`

use super::find;
use crate::operation::{carry_out, carry_out_by, patiently};
use crate::options::Output;
use crate::question::{ask, confirm};
use crate::small_file;
use crate::terminal::table;
use anyhow::ensure;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Args, Subcommand};
use client::ApiClient;
use management::{ApplySettings, OperationSpec, api};
use model::board_settings::{
    AddressChoice, BoardListing, FixedAddress, SettingName, SettingRow, SettingsChange, SettingsListing,
    WifiChoice, WifiNetwork,
};
use model::{Hidden, NodeId, OperationId};
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble board settings                                  what is in effect on each board, and why
  bramble board settings add-key ~/.ssh/id_ed25519.pub    for all boards
  bramble board settings revoke-key ann@old-laptop        also if the key is on the cards
  bramble board settings wifi Home --country DE
  bramble board settings overlays rpi-poe --board home-2  for one board
  bramble board settings unset overlays --board home-2    it follows the settings of all boards again

SSH keys and time servers take effect at once. The other settings can cut a board off, so the boards restart
and try them one at a time. A board that does not come back takes the change back, which ends the operation.
A setting holds until it is edited on a board's card. The card then holds until it is set here again.";

/// `bramble board settings`
#[derive(Args)]
pub struct Settings {
    #[command(subcommand)]
    command: Option<Command>,
    /// Only this board [default: all boards].
    #[arg(long, value_name = "BOARD", global = true)]
    board: Option<String>,
    /// Do not ask before boards restart.
    #[arg(long, global = true)]
    yes: bool,
    #[command(flatten)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    /// Let an SSH key log in as root.
    #[command(after_help = "Example:\n  bramble board settings add-key ~/.ssh/id_ed25519.pub")]
    AddKey {
        /// A file of public keys, - for standard input, or a key itself.
        key: String,
    },
    /// Lock an SSH key out, wherever a board has it from.
    #[command(after_help = "Example:\n  bramble board settings revoke-key ann@old-laptop")]
    RevokeKey {
        /// The key's fingerprint or comment, as the listing shows them, or the key itself.
        key: String,
    },
    /// Set the NTP servers.
    #[command(after_help = "Example:\n  bramble board settings time-servers 192.168.1.1 pool.ntp.org")]
    TimeServers(Entries),
    /// Set the Wi-Fi network. Asks for its passphrase.
    #[command(after_help = "Examples:\n  bramble board settings wifi Home --country DE\n  \
        bramble board settings wifi --off --board home-3")]
    Wifi(Wifi),
    /// Give one board a fixed address, or let it use DHCP.
    #[command(after_help = "Examples:\n  \
        bramble board settings address 192.168.1.12/24 --gateway 192.168.1.1 --board home-2\n  \
        bramble board settings address dhcp --board home-2")]
    Address(Address),
    /// Set the overlays, and other harmless lines of config.txt.
    #[command(after_help = "Example:\n  \
        bramble board settings overlays rpi-poe,poe_fan_temp0=65000 dtparam=i2c_arm=on")]
    Overlays(Entries),
    /// Set the kernel modules that are loaded at boot.
    #[command(after_help = "Example:\n  bramble board settings modules w1-gpio w1-therm")]
    Modules(Entries),
    /// Set the quirks of USB disks, each as VENDOR:PRODUCT:FLAGS.
    #[command(after_help = "Example:\n  bramble board settings usb-quirks 152d:0578:u")]
    UsbQuirks(Entries),
    /// Switch the console on the serial port off, so that a HAT can use the port, or on.
    #[command(after_help = "Example:\n  bramble board settings serial-console off --board home-2")]
    SerialConsole {
        /// Whether the port has a console.
        #[arg(value_parser = ["on", "off"])]
        state: String,
    },
    /// Remove a setting: one board follows all boards again, and all boards their cards.
    #[command(after_help = "Example:\n  bramble board settings unset wifi")]
    Unset {
        /// time-servers, wifi, address, overlays, modules, usb-quirks or serial-console.
        #[arg(value_name = "SETTING", required = true, hide_possible_values = true)]
        #[arg(value_parser = setting_name())]
        names: Vec<SettingName>,
    },
    /// Try the stored settings again on the boards where they have failed.
    #[command(after_help = "Example:\n  bramble board settings apply --board home-4")]
    Apply,
}

/// The new value of a setting that is a list.
#[derive(Args)]
struct Entries {
    /// The whole list. It replaces the earlier one.
    #[arg(value_name = "ENTRY", required_unless_present = "none")]
    entries: Vec<String>,
    /// An empty list, for a board that is not to have the list of all boards.
    #[arg(long, conflicts_with = "entries")]
    none: bool,
}

#[derive(Args)]
struct Wifi {
    /// The network's name.
    #[arg(required_unless_present = "off")]
    ssid: Option<String>,
    /// Read the passphrase from this file, or from standard input for -.
    #[arg(long, value_name = "FILE", conflicts_with = "open")]
    passphrase_file: Option<PathBuf>,
    /// The network has no passphrase.
    #[arg(long)]
    open: bool,
    /// Two letters, such as DE [default: the card's].
    #[arg(long)]
    country: Option<String>,
    /// The network does not announce its name.
    #[arg(long)]
    hidden: bool,
    /// Join no network, even if the card names one.
    #[arg(long, conflicts_with_all = ["ssid", "passphrase_file", "open", "country", "hidden"])]
    off: bool,
}

#[derive(Args)]
struct Address {
    /// An IPv4 address with the length of its prefix, or dhcp.
    address: String,
    /// The router.
    #[arg(long, value_name = "ADDRESS")]
    gateway: Option<Ipv4Addr>,
    /// A name server; may be repeated [default: the router].
    #[arg(long, value_name = "ADDRESS")]
    dns: Vec<IpAddr>,
    /// The interface, such as wlan0 [default: the wired one].
    #[arg(long, value_name = "NAME")]
    interface: Option<String>,
}

fn setting_name() -> impl clap::builder::TypedValueParser<Value = SettingName> {
    let names = PossibleValuesParser::new(SettingName::REMOVABLE.map(SettingName::as_str));
    names.try_map(|name| SettingName::removable(&name).ok_or("no such setting"))
}

pub(super) async fn run(api_client: &ApiClient, asked: Settings) -> anyhow::Result<()> {
    let node = match &asked.board {
        Some(board) => Some(find(api_client, board).await?.id),
        None => None,
    };
    let Some(command) = asked.command else {
        let listing = listing(api_client, node.as_ref()).await?;
        return asked.output.print(&listing, render);
    };
    ensure!(!asked.output.json, "--json is only for the listing");

    let Some(change) = change_of(command, node.clone())? else {
        confirm_restarts(asked.board.as_deref(), asked.yes)?;
        let spec = OperationSpec::ApplySettings(ApplySettings { node: node.clone() });
        Box::pin(carry_out(api_client, &spec)).await?;
        return print_notes(api_client, node.as_ref()).await;
    };

    let start = |id: &str| api::change_board_settings(id, &change);
    if change.needs_trial() {
        confirm_restarts(asked.board.as_deref(), asked.yes)?;
        Box::pin(carry_out_by(api_client, &start, |_| false)).await?;
    } else {
        let id = OperationId::generate(&mut rand::rng());
        patiently(|| api_client.call(start(id.as_str()))).await?;
    }
    println!("The setting is saved.");
    print_notes(api_client, node.as_ref()).await
}

fn confirm_restarts(board: Option<&str>, is_confirmed: bool) -> anyhow::Result<()> {
    if is_confirmed {
        return Ok(());
    }
    let who = match board {
        Some(board) => format!("{board} restarts"),
        None => "The boards restart one at a time".to_owned(),
    };
    confirm(&format!(
        "{who} to try the settings. If that ends this command, bramble operation ls shows the outcome. Go on?"
    ))
}

/// None for the command that changes nothing.
fn change_of(command: Command, node: Option<NodeId>) -> anyhow::Result<Option<SettingsChange>> {
    let mut change = SettingsChange {
        node,
        ..SettingsChange::default()
    };
    match command {
        Command::AddKey { key } => change.add_keys = keys(&key)?,
        Command::RevokeKey { key } => change.revoke_keys = vec![key],
        Command::TimeServers(list) => change.time_servers = Some(list.entries),
        Command::Wifi(wifi) => change.wifi = Some(wifi.choice()?),
        Command::Address(address) => change.address = Some(address.choice()?),
        Command::Overlays(list) => change.overlays = Some(list.entries),
        Command::Modules(list) => change.modules = Some(list.entries),
        Command::UsbQuirks(list) => change.usb_quirks = Some(list.entries),
        Command::SerialConsole { state } => change.serial_console = Some(state == "on"),
        Command::Unset { names } => change.unset = names,
        Command::Apply => return Ok(None),
    }
    Ok(Some(change))
}

/// The keys in a file, or the argument itself if it has a key's spaces and names no file.
fn keys(argument: &str) -> anyhow::Result<Vec<String>> {
    let path = Path::new(argument);
    if argument.contains(' ') && !path.exists() {
        return Ok(vec![argument.to_owned()]);
    }

    let text = small_file::read(path)?;
    ensure!(
        !text.contains("PRIVATE KEY"),
        "{argument} is a private key: use the public one, whose file ends in .pub"
    );
    let lines = text.lines().map(str::trim);
    let keys = Vec::from_iter(
        lines
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
            .map(str::to_owned),
    );
    ensure!(!keys.is_empty(), "{argument} has no key");
    Ok(keys)
}

impl Wifi {
    fn choice(self) -> anyhow::Result<WifiChoice> {
        let Some(ssid) = self.ssid else {
            return Ok(WifiChoice::Off);
        };

        let passphrase = match &self.passphrase_file {
            _ if self.open => None,
            Some(file) => Some(small_file::read(file)?),
            None => Some(ask(&format!("Passphrase of {ssid}: "))?),
        };
        ensure!(
            passphrase.as_deref() != Some(""),
            "the passphrase is empty: for a network without one, add --open"
        );
        Ok(WifiChoice::Join(WifiNetwork {
            ssid,
            passphrase: passphrase.map(Hidden::new),
            country: self.country,
            hidden: self.hidden,
        }))
    }
}

impl Address {
    fn choice(self) -> anyhow::Result<AddressChoice> {
        if self.address.eq_ignore_ascii_case("dhcp") {
            let has_options = self.gateway.is_some() || !self.dns.is_empty() || self.interface.is_some();
            ensure!(
                !has_options,
                "--gateway, --dns and --interface are only for a fixed address"
            );
            return Ok(AddressChoice::Dhcp);
        }
        Ok(AddressChoice::Fixed(FixedAddress {
            address: self.address,
            gateway: self.gateway,
            dns: self.dns,
            interface: self.interface,
        }))
    }
}

async fn listing(api_client: &ApiClient, node: Option<&NodeId>) -> anyhow::Result<SettingsListing> {
    let mut listing = api_client.call(api::board_settings()).await?;
    listing
        .boards
        .retain(|board| node.is_none_or(|node| board.node == *node));
    Ok(listing)
}

/// Names the boards that a change has not reached.
async fn print_notes(api_client: &ApiClient, node: Option<&NodeId>) -> anyhow::Result<()> {
    for note in listing(api_client, node).await?.boards.iter().flat_map(notes) {
        println!("{note}");
    }
    Ok(())
}

fn notes(board: &BoardListing) -> impl Iterator<Item = String> {
    let sentence = |note: &String| format!("{} {note}.", board.name).replace(char::is_control, " ");
    board.notes.iter().map(sentence)
}

fn render(listing: &SettingsListing) -> String {
    let cells = |board: &str, row: &SettingRow, from: String| {
        [board.to_owned(), row.name.to_string(), from, row.value.clone()]
    };
    let mut rows = Vec::from_iter(
        listing
            .all
            .iter()
            .map(|row| cells("(all)", row, row.source.to_string())),
    );

    for board in &listing.boards {
        rows.extend(
            board
                .in_effect
                .iter()
                .map(|row| cells(&board.name, row, row.source.to_string())),
        );
        for row in board
            .exceptions
            .iter()
            .filter(|row| !board.in_effect.contains(row))
        {
            let state = if row.name == SettingName::RevokedKey {
                ""
            } else {
                ", not in effect"
            };
            rows.push(cells(&board.name, row, format!("{}{state}", row.source)));
        }
    }

    let mut lines = match rows.is_empty() {
        true => vec!["No board has any of these settings: see bramble board settings --help.".to_owned()],
        false => table(["BOARD", "SETTING", "FROM", "VALUE"], rows),
    };
    lines.extend(listing.boards.iter().flat_map(notes));
    lines.join("\n")
}
