use super::*;
use model::Hidden;
use model::board_settings::{FixedAddress, SettingsChange, WifiNetwork};

const ANNA: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA anna";
const BERT: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBB bert";
const COMMAND_LINE: &str = "console=ttyS0,115200 console=tty1 quiet usb-storage.quirks=1111:2222:u\n";

fn strings(all: &[&str]) -> Vec<String> {
    all.iter().map(|&one| one.to_owned()).collect()
}

fn card(ssid: &str, keys: &[&str]) -> Card {
    Card {
        ssh_keys: Some(strings(keys)),
        wifi: Some(Wifi {
            ssid: ssid.to_owned(),
            ..Wifi::default()
        }),
        ..Card::default()
    }
}

fn wifi(ssid: &str, revision: Revision) -> TriedSettings {
    let network = WifiNetwork {
        ssid: ssid.to_owned(),
        ..WifiNetwork::default()
    };
    let change = SettingsChange {
        wifi: Some(WifiChoice::Join(network)),
        ..SettingsChange::default()
    };
    change.applied_to(TriedSettings::default(), revision)
}

fn boot_settings() -> TriedSettings {
    let change = SettingsChange {
        overlays: Some(strings(&["dtoverlay=rpi-poe,poe_fan_temp0=65000"])),
        modules: Some(strings(&["sg", "dummy"])),
        usb_quirks: Some(strings(&["152d:0578:u", "1111:2222:u"])),
        serial_console: Some(false),
        ..SettingsChange::default()
    };
    change.applied_to(TriedSettings::default(), 10)
}

fn ssid(held: &FromCluster, card: &Card) -> String {
    held.applied_to(card).wifi.unwrap().ssid
}

fn set_key(held: &mut FromCluster, key: &str, is_allowed: bool, revision: Revision) {
    let value = is_allowed.then(|| key.to_owned());
    let entry = Revised { value, revision };
    held.live.ssh_keys.insert(ssh_fingerprint(key).unwrap(), entry);
}

fn requested(settings: TriedSettings, slot: bool) -> FromCluster {
    let trial = Trial {
        operation: "operation".into(),
        settings,
        proofs: Proofs {
            slot,
            ..Proofs::default()
        },
        state: TrialState::Requested("1".to_owned()),
        rejection: None,
    };
    FromCluster {
        trial: Some(trial),
        ..FromCluster::default()
    }
}

fn start(held: &mut FromCluster, id: &str, command_line: &str, is_slot_on_trial: bool) {
    held.begin_boot(Boot {
        id,
        command_line,
        is_slot_on_trial,
    });
}

#[test]
fn the_later_change_of_the_wifi_network_wins() {
    let (first, edited) = (card("first", &[]), card("edited", &[]));
    let mut held = FromCluster {
        tried: wifi("cluster", 7),
        ..FromCluster::default()
    };
    held.note_edits(&first, &first, false);
    assert_eq!(ssid(&held, &first), "cluster");

    held.note_edits(&first, &edited, false);
    held.note_edits(&edited, &edited, false);
    assert_eq!(ssid(&held, &edited), "edited");
    assert_eq!(held.rows(&edited, "")[0].source, SettingSource::Card);

    // A leader whose clock is behind still wins.
    held.tried = wifi("cluster", 3);
    assert_eq!(ssid(&held, &edited), "cluster");

    held.note_edits(&edited, &edited, true);
    assert_eq!(ssid(&held, &edited), "edited");
}

#[test]
fn a_revoked_key_of_the_card_fails_until_it_is_written_there_again() {
    let (with, without) = (card("home", &[ANNA]), card("home", &[]));
    let keys = |held: &FromCluster| held.applied_to(&with).ssh_keys.unwrap();
    let mut held = FromCluster::default();
    set_key(&mut held, BERT, true, 1);
    assert_eq!(keys(&held), [ANNA, BERT]);

    set_key(&mut held, ANNA, false, 2);
    held.note_edits(&with, &card("home", &[&ANNA.replace("anna", "renamed")]), false);
    assert_eq!(keys(&held), [BERT]);

    held.note_edits(&without, &with, false);
    assert_eq!(keys(&held), [ANNA, BERT]);

    set_key(&mut held, ANNA, false, 3);
    assert_eq!(keys(&held), [BERT]);
}

#[test]
fn only_a_new_board_inherits_keys_and_only_once() {
    let offer = |key: &str| LiveOrder {
        shared_keys: strings(&[key]),
        ..LiveOrder::default()
    };
    let mut held = FromCluster::default();
    held.receive(offer(ANNA));
    assert!(held.own_keys(&Card::default()).is_empty());

    held.awaits_keys = true;
    held.receive(LiveOrder::default());
    held.receive(offer(ANNA));
    held.receive(offer(BERT));
    assert_eq!(held.own_keys(&Card::default()), [ANNA]);
    assert_eq!(held.own_keys(&card("home", &[BERT])), [BERT]);

    // A cluster without settings ends no revocation.
    set_key(&mut held, ANNA, false, 1);
    held.receive(offer(ANNA));
    assert!(held.own_keys(&Card::default()).is_empty());
}

#[test]
fn a_trial_lasts_for_one_boot() {
    let card = card("old", &[]);
    let mut held = requested(wifi("new", 1), false);
    start(&mut held, "1", "", false);
    assert_eq!(ssid(&held, &card), "old");

    start(&mut held, "2", "", false);
    start(&mut held, "2", "", false);
    assert_eq!(ssid(&held, &card), "new");

    let mut confirmed = held.clone();
    confirmed.confirm_trial();
    start(&mut confirmed, "3", "", false);
    assert_eq!(ssid(&confirmed, &card), "new");

    start(&mut held, "3", "", false);
    assert_eq!(ssid(&held, &card), "old");
    assert!(matches!(held.trial.unwrap().state, TrialState::Failed(why) if why.contains("lost power")));
}

#[test]
fn a_rejected_trial_ends_only_with_the_restart() {
    let mut held = requested(wifi("new", 1), false);
    start(&mut held, "2", "", false);
    held.reject_trial("wrong passphrase".to_owned());
    assert!(held.running_trial().is_some());

    start(&mut held, "3", "", false);
    let failed = TrialState::Failed("wrong passphrase".to_owned());
    assert_eq!(held.trial.unwrap().state, failed);
}

#[test]
fn the_slot_that_starts_decides_a_trial_of_boot_settings() {
    let new_slot = boot::command_line(COMMAND_LINE, &boot_settings());

    let mut held = requested(boot_settings(), true);
    start(&mut held, "2", COMMAND_LINE, false);
    assert!(matches!(held.trial.unwrap().state, TrialState::Failed(why) if why.contains("did not start")));

    let mut held = requested(boot_settings(), true);
    start(&mut held, "2", &new_slot, true);
    assert!(held.running_trial().is_some());

    let mut cut_early = held.clone();
    start(&mut cut_early, "3", COMMAND_LINE, false);
    assert_eq!(cut_early.tried, TriedSettings::default());

    // The power failed between the slot's confirmation and its record.
    start(&mut held, "3", &new_slot, false);
    assert_eq!((held.tried, held.trial), (boot_settings(), None));
}

#[test]
fn the_command_line_keeps_the_owners_words() {
    let changed = boot::command_line(COMMAND_LINE, &boot_settings());
    assert_eq!(
        changed,
        "bramble.off.console=ttyS0,115200 console=tty1 quiet usb-storage.quirks=152d:0578:u,1111:2222:u \
         bramble.quirks=152d:0578:u modules_load=sg,dummy bramble.settings=a-a-a-a\n"
    );
    assert_eq!(boot::command_line(&changed, &boot_settings()), changed);
    assert_eq!(
        boot::command_line(&changed, &TriedSettings::default()),
        COMMAND_LINE
    );
}

#[test]
fn the_config_includes_the_clusters_lines_once_and_for_all_models() {
    let config = boot::config("arm_64bit=1\ninclude cluster.txt\n[pi5]\ndtparam=pciex1");
    assert_eq!(
        config,
        "arm_64bit=1\n[pi5]\ndtparam=pciex1\n[all]\ninclude cluster.txt\n"
    );
    assert_eq!(boot::config(&config), config);

    let settings = boot_settings();
    assert_eq!(
        Vec::from_iter(boot::overlays(&settings)),
        [("rpi-poe", vec!["poe_fan_temp0"])]
    );
}

#[test]
fn overlays_get_their_key() {
    let change = SettingsChange {
        overlays: Some(strings(&[
            "[pi4]",
            "i2c-rtc,ds3231,addr=0x68",
            "dtparam=i2c_arm=on",
        ])),
        ..SettingsChange::default()
    };
    assert_eq!(
        checked_change(change).unwrap().overlays.unwrap(),
        [
            "[pi4]",
            "dtoverlay=i2c-rtc,ds3231,addr=0x68",
            "dtparam=i2c_arm=on"
        ]
    );
}

#[test]
fn bad_input_is_refused_with_the_reason() {
    type Edit<'a> = &'a dyn Fn(&mut SettingsChange);
    let refusal = |edit: Edit<'_>| {
        let mut change = SettingsChange::default();
        edit(&mut change);
        checked_change(change).unwrap_err()
    };
    let address = |text: &str, gateway: [u8; 4]| {
        Some(AddressChoice::Fixed(FixedAddress {
            address: text.to_owned(),
            gateway: Some(gateway.into()),
            ..FixedAddress::default()
        }))
    };

    for (line, reason) in [
        ("kernel=other.img", "Bramble needs"),
        ("initramfs x followkernel", "Bramble needs"),
        ("dtparam=watchdog=off", "Bramble needs"),
        ("program_usb_boot_mode=1", "not among the keys"),
        ("dtparam=a\nkernel=x", "line breaks"),
        ("dtoverlay=../x", "invalid line"),
        ("dtoverlay=", "invalid line"),
        ("[tryboot]", "unknown filter"),
    ] {
        let said = refusal(&|change| change.overlays = Some(strings(&[line])));
        assert!(said.contains(reason), "{line}: {said}");
    }

    let secret = WifiNetwork {
        ssid: "home".to_owned(),
        passphrase: Some(Hidden::new("two\nlines here".to_owned())),
        ..WifiNetwork::default()
    };
    let on_board = |change: &mut SettingsChange, choice| {
        change.node = Some("node".into());
        change.address = choice;
    };
    let cases: [(Edit<'_>, &str); 12] = [
        (
            &|change| change.time_servers = Some(strings(&["10.9.0.999"])),
            "invalid time server",
        ),
        (
            &|change| on_board(change, address("10.0.0.0/24", [10, 0, 0, 1])),
            "first or last",
        ),
        (
            &|change| change.modules = Some(strings(&["sg init=/bin/sh"])),
            "invalid module",
        ),
        (
            &|change| change.usb_quirks = Some(strings(&["152d:0578"])),
            "invalid USB quirk",
        ),
        (
            &|change| change.time_servers = Some(strings(&["a\n[Time]"])),
            "invalid time server",
        ),
        (
            &|change| change.add_keys = strings(&["hello"]),
            "no public SSH key",
        ),
        (
            &|change| change.add_keys = vec![format!("{ANNA}\n{BERT}")],
            "no public SSH key",
        ),
        (
            &|change| change.wifi = Some(WifiChoice::Join(secret.clone())),
            "passphrase",
        ),
        (
            &|change| change.address = address("10.0.0.5/24", [10, 0, 0, 1]),
            "for one board",
        ),
        (
            &|change| on_board(change, address("10.0.0.5", [10, 0, 0, 1])),
            "prefix",
        ),
        (
            &|change| on_board(change, address("10.0.0.5/24", [10, 0, 1, 1])),
            "gateway",
        ),
        (
            &|change| change.unset = vec![SettingName::SshKey],
            "can't be unset",
        ),
    ];
    for (edit, reason) in cases {
        let said = refusal(edit);
        assert!(said.contains(reason) && !said.contains('\n'), "{said}");
    }
}
