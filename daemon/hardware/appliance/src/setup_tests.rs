//! Setup in a folder that stands for a board.

use super::*;
use card::AUTHORIZED_KEYS;
use std::cell::RefCell;
use std::os::unix::fs::PermissionsExt as _;

#[derive(Default)]
struct Fake {
    named: RefCell<String>,
}

impl Tools for Fake {
    fn name(&self, name: &str) -> anyhow::Result<()> {
        name.clone_into(&mut self.named.borrow_mut());
        Ok(())
    }

    fn host_key(&self, to: &Path) -> anyhow::Result<()> {
        fs::write(to, format!("{:x}", rand::random::<u64>()))?;
        fs::write(to.with_extension("pub"), "public")?;
        Ok(())
    }
}

struct TestSystem {
    dir: tempfile::TempDir,
    tools: Fake,
}

const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIO2mK9vqUcqwS4p4g3sP0m0Zk2pLJ0yq0yAk1m0f1nQz me";

impl TestSystem {
    fn new() -> Self {
        let system = Self {
            dir: tempfile::tempdir().unwrap(),
            tools: Fake::default(),
        };
        system.put("/proc/device-tree/serial-number", "100000003d1d1c36\0");
        system.put("/proc/device-tree/model", "Raspberry Pi 4 Model B Rev 1.4\0");
        system.put("/usr/share/zoneinfo/Europe/Berlin", "zone");
        system
    }

    fn path(&self, path: &str) -> PathBuf {
        inside(self.dir.path(), path)
    }

    fn put(&self, path: &str, text: &str) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), text).unwrap();
    }

    fn text(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap_or_default()
    }

    fn boot(&self) -> Vec<String> {
        let (root, tools) = (self.dir.path(), &self.tools);
        Setup { root, tools }.run()
    }

    /// All files of the board but the card, with their content.
    fn all(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let mut found = Vec::new();
        let mut folders = vec![self.path("/run"), self.path("/data")];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                match fs::symlink_metadata(&path).unwrap().is_dir() {
                    true => folders.push(path),
                    false => found.push((path.clone(), fs::read(&path).unwrap_or_default())),
                }
            }
        }
        found.sort();
        found
    }
}

#[test]
fn a_card_makes_a_board() {
    let system = TestSystem::new();
    let card = format!(
        "hostname = 'shop-{{serial}}'\nssh-keys = ['{KEY}']\ntimezone = 'Europe/Berlin'\n[wifi]\nssid = 'home'\npassphrase = \
         'hunter22'\n"
    );
    system.put(CARD, &card);
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_eq!(*system.tools.named.borrow(), "shop-1d1c36");
    assert_eq!(system.text(AUTHORIZED_KEYS), format!("{KEY}\n"));
    assert_eq!(
        fs::read_link(system.path(card::LOCALTIME)).unwrap(),
        Path::new("/usr/share/zoneinfo/Europe/Berlin")
    );
    assert!(system.text(card::WIFI).contains("psk=\"hunter22\""));
    for secret in [card::WIFI, KEPT_CARD, HOST_KEY] {
        let mode = fs::metadata(system.path(secret)).unwrap().permissions().mode();
        assert!(mode & 0o077 == 0 || secret == HOST_KEY, "{secret}: {mode:o}");
    }
    let mode = fs::metadata(system.path(SETUP)).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o700);
    // The passphrase went, and the next start is the same.
    let left = system.text(CARD);
    assert!(
        !left.contains("hunter22") && left.contains("# wifi.passphrase: taken off on "),
        "{left}"
    );
    let before = system.all();
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_eq!(system.all(), before);
    assert_eq!(system.text(CARD), left);
    assert!(system.text(card::WIFI).contains("psk=\"hunter22\""));
}

#[test]
fn a_board_that_keeps_nothing_leaves_secrets_on_the_card() {
    let system = TestSystem::new();
    system.put(DATA_TROUBLE, "its file system cannot be mended");
    let card = "[wifi]\nssid = 'home'\npassphrase = 'hunter22'\n";
    system.put(CARD, card);
    assert_eq!(system.boot().len(), 1);
    assert!(system.text(card::WIFI).contains("psk=\"hunter22\""));
    assert_eq!(system.text(CARD), card);
}

#[test]
fn a_changed_card_wins() {
    let system = TestSystem::new();
    system.put(
        CARD,
        &format!("ssh-keys = ['{KEY}']\n[wifi]\nssid = 'home'\npassphrase = 'hunter22'\n"),
    );
    system.boot();
    let host_key = system.text(HOST_KEY);
    system.put(
        CARD,
        &system
            .text(CARD)
            .replace("# wifi.passphrase", "passphrase = 'newer one' #"),
    );
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert!(system.text(card::WIFI).contains("psk=\"newer one\""));
    assert_eq!(system.text(HOST_KEY), host_key);
    system.put(CARD, "boards = 3");
    system.boot();
    assert!(!system.path(card::WIFI).exists() && !system.path(AUTHORIZED_KEYS).exists());
    assert_eq!(*system.tools.named.borrow(), "bramble-1d1c36");
}

#[test]
fn a_fixed_address_is_for_wi_fi_where_a_model_has_nothing_else() {
    for (model, matched) in [
        ("Raspberry Pi 4 Model B Rev 1.4\0", "Type=ether"),
        ("Raspberry Pi Zero 2 W Rev 1.0\0", "Type=wlan"),
        ("Raspberry Pi 3 Model A Plus Rev 1.0\0", "Type=wlan"),
    ] {
        let system = TestSystem::new();
        system.put("/proc/device-tree/model", model);
        system.put(
            CARD,
            "[wifi]\nssid = 'home'\npassphrase = 'hunter22'\n[network]\naddress = '192.168.1.10/24'\n",
        );
        assert_eq!(system.boot(), [] as [&str; 0]);
        let network = system.text("/run/systemd/network/10-bramble.network");
        assert!(network.contains(matched), "{model}: {network}");
    }
}

#[test]
fn a_card_that_is_none_leaves_what_was() {
    let system = TestSystem::new();
    // A fresh board has nothing to miss.
    assert_eq!(system.boot(), [] as [&str; 0]);
    system.put(CARD, "hostname = 'kitchen'\n[network]\naddress = '10.0.0.2/8'\n[wifi]\nssid = 'home'\npassphrase = 'hunter22'\n");
    system.boot();
    let before = system.all();
    for (card, says) in [
        ("rubbish\n".repeat(40), "line 1"),
        ("\u{1}\u{2}rub\nbish".to_owned(), "line 1"),
        (String::new(), "is empty"),
        ("\0".repeat(512), "is empty"),
    ] {
        system.put(CARD, &card);
        let problems = system.boot().join("\n");
        assert!(
            problems.contains(says) && problems.contains("using its last valid settings"),
            "{problems}"
        );
        assert_eq!(system.all(), before);
        assert_eq!(*system.tools.named.borrow(), "kitchen");
    }
    fs::remove_file(system.path(CARD)).unwrap();
    assert!(system.boot().join("\n").contains("no bramble.toml"));
    assert_eq!(system.all(), before);
}

#[test]
fn mistakes_are_reported_and_the_rest_is_done() {
    let system = TestSystem::new();
    system.put(
        CARD,
        "hostname = 'kitchen'\ntimezone = 'Europe/Berlim'\nboards = 0\n[wifi]\nssid = 'home'\npassphrase = 'short'\n",
    );
    let problems = system.boot();
    assert_eq!(problems.len(), 3, "{problems:?}");
    assert!(
        problems[0].starts_with("bramble.toml, line 3: boards = 0"),
        "{problems:?}"
    );
    assert!(
        problems[2].contains("timezone = \"Europe/Berlim\""),
        "{problems:?}"
    );
    assert!(!problems.join("").contains("short"));
    assert_eq!(*system.tools.named.borrow(), "kitchen");
    assert!(!system.path(card::WIFI).exists());
}

#[test]
fn a_copied_card_gets_keys_of_its_own() {
    let system = TestSystem::new();
    system.put(CARD, &format!("ssh-keys = ['{KEY}']"));
    system.boot();
    let (host_key, name) = (system.text(HOST_KEY), system.tools.named.borrow().clone());
    assert_eq!(system.text(MACHINE_ID), "");
    system.put("/proc/device-tree/serial-number", "10000000aabbccdd\0");
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_ne!(system.text(HOST_KEY), host_key);
    assert_ne!(*system.tools.named.borrow(), name);
    let id = system.text(MACHINE_ID);
    assert_eq!(id.trim().len(), 32);
    system.boot();
    assert_eq!(system.text(MACHINE_ID), id);
}

#[test]
fn a_power_cut_while_the_passphrase_goes_is_made_up_for() {
    let system = TestSystem::new();
    system.put(CARD, "[wifi]\nssid = 'home'\npassphrase = 'hunter22'\n");
    // Written beside it, not yet renamed.
    system.put("/boot/firmware/bramble.new", "[wifi]\nssid = 'ho");
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert!(!system.text(CARD).contains("hunter22"));
    assert!(!system.path("/boot/firmware/bramble.new").exists());
    assert!(system.text(card::WIFI).contains("hunter22"));
}

const PRESEED: &str = "/boot/firmware/rpi-preseed.toml";

/// As Raspberry Pi Imager 2 writes it.
fn preseed(hostname: &str) -> String {
    format!(
        "config_version = \"1.0\"\n\n[system]\nhostname = \"{hostname}\"\n\n[user]\nname = \"anna\"\npassword = \"$y$j9T$salt$hash\"\n\
         password_encrypted = true\n\n[ssh]\nenabled = true\npassword_authentication = false\nauthorized_keys = [\n  \"{KEY}\",\n]\n\n\
         [wlan]\nssid = \"home\"\npassword = \"{}\"\npassword_encrypted = true\nhidden = false\ncountry = \"DE\"\n\n[locale]\n\
         keymap = \"de\"\ntimezone = \"Europe/Berlin\"\n",
        "ab".repeat(32)
    )
}

#[test]
fn settings_of_raspberry_pi_imager_become_the_cards_own() {
    let system = TestSystem::new();
    system.put(CARD, "# All lines may stay as they are.\n# cluster = \"home\"\n");
    system.put(PRESEED, &preseed("kitchen"));
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_eq!(*system.tools.named.borrow(), "kitchen");
    assert_eq!(system.text(AUTHORIZED_KEYS), format!("{KEY}\n"));
    let wifi = system.text(card::WIFI);
    assert!(
        wifi.contains(&format!("psk={}", "ab".repeat(32))) && wifi.contains("country=DE"),
        "{wifi}"
    );
    // It is one file from then on, without the passphrase; the daemon takes the join key off once the board is in.
    assert!(!system.path(PRESEED).exists());
    let text = system.text(CARD);
    assert!(
        !text.contains("abab") && text.contains("# All lines may stay"),
        "{text}"
    );
    let card = card::read(&text).card;
    assert!(card.cluster.unwrap().starts_with("anna-") && card.join_key.is_some());
    let before = system.all();
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_eq!(system.all(), before);
    assert_eq!(system.text(CARD), text);
}

#[test]
fn a_card_that_says_something_itself_wins_over_imager() {
    let system = TestSystem::new();
    system.put(CARD, "hostname = 'attic'\ncluster = ''\n");
    system.put(PRESEED, &preseed("kitchen"));
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_eq!(*system.tools.named.borrow(), "attic");
    let card = card::read(&system.text(CARD)).card;
    assert_eq!((card.cluster.as_deref(), card.join_key), (Some(""), None));
}

#[test]
fn a_power_cut_while_imagers_file_goes_is_made_up_for() {
    let system = TestSystem::new();
    system.put(CARD, "");
    system.put(PRESEED, &preseed("kitchen"));
    system.boot();
    let (text, files) = (system.text(CARD), system.all());
    system.put(PRESEED, &preseed("kitchen"));
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_eq!(card::read(&system.text(CARD)).card, card::read(&text).card);
    assert_eq!(system.all(), files);
    assert!(!system.path(PRESEED).exists());
}

#[test]
fn a_card_that_notepad_named_is_the_card() {
    let system = TestSystem::new();
    system.put(CARD, "# cluster = \"home\"\n");
    system.put(
        "/boot/firmware/bramble.toml.txt",
        "hostname = 'kitchen'\ntimezone = 'europe/berlin'\n",
    );
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert_eq!(*system.tools.named.borrow(), "kitchen");
    assert!(
        system.text(CARD).contains("kitchen") && !system.path("/boot/firmware/bramble.toml.txt").exists()
    );
    // Of two that say something nobody knows which one is meant.
    system.put("/boot/firmware/bramble.toml.txt", "hostname = 'attic'\n");
    let problems = system.boot().join("\n");
    assert!(problems.contains("bramble.toml.txt is ignored"), "{problems}");
    assert_eq!(*system.tools.named.borrow(), "kitchen");
}

#[test]
fn a_name_in_unknown_letters_keeps_its_passphrase_on_the_card() {
    let system = TestSystem::new();
    system.put(CARD, "");
    fs::write(
        system.path(CARD),
        b"[wifi]\r\nssid = \"Caf\xe9\"\r\npassphrase = \"hunter22\"\r\n",
    )
    .unwrap();
    let problems = system.boot().join("\n");
    assert!(problems.contains("save it again with UTF-8"), "{problems}");
    assert!(system.text(card::WIFI).contains("ssid=436166c3a9"));
    assert!(String::from_utf8_lossy(&fs::read(system.path(CARD)).unwrap()).contains("hunter22"));
    system.put(CARD, "[wifi]\r\nssid = \"Café\"\r\npassphrase = \"hunter22\"\r\n");
    assert_eq!(system.boot(), [] as [&str; 0]);
    assert!(!system.text(CARD).contains("hunter22"));
}

#[test]
fn files_for_another_system_are_named() {
    let system = TestSystem::new();
    system.put(CARD, "");
    system.put("/boot/firmware/firstrun.sh", "#!/bin/bash\n");
    let problems = system.boot();
    assert!(
        problems.len() == 1
            && problems[0].starts_with("firstrun.sh on the card has no effect: Raspberry Pi Imager 1"),
        "{problems:?}"
    );
}

#[test]
fn a_huge_file_of_imager_is_named_and_left() {
    let system = TestSystem::new();
    system.put(CARD, "hostname = 'kitchen'\n");
    system.put(PRESEED, &"# \n".repeat(card::MAX_SIZE));
    let problems = system.boot().join("\n");
    assert!(problems.contains("rpi-preseed.toml is too long"), "{problems}");
    assert!(system.path(PRESEED).exists());
    assert_eq!(*system.tools.named.borrow(), "kitchen");
}
