//! This board's identity: its key, its boot, its folders, and the machine that the card is in.

use super::join_key::KeptJoinKey;
use super::{SavedMembership, copies, formats, membership, renewable, replacement, set_aside};
use anyhow::Context as _;
use appliance::serial;
use model::{NodeId, Timestamp};
use pki::BoardKey;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The file with the board's key.
pub(super) const FILE: &str = "board.json";
/// Changes with every boot of the kernel.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// The number of earlier machines that a card remembers.
const MACHINES: usize = 8;

/// This board, as it names itself to others.
#[derive(Clone, Debug)]
pub struct BoardIdentity {
    /// Its own key: random, made once.
    pub key: String,
    /// The key pair that proves ownership of the key.
    pub proof: BoardKey,
    /// The boot's ID: it changes after a power cut, but not after a restart of the daemon.
    pub boot: String,
    /// The serial number of the machine that the card is in, or what stands in for one; empty if it has none.
    pub machine: String,
    /// The machines that the card was in before, oldest first.
    pub machines_before: Vec<String>,
    /// The state folder.
    pub state: PathBuf,
}

/// `board.json` in the state folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Note {
    key: String,
    /// The machine's serial number. Daemons that know nothing of `machine` compare it.
    serial: Option<String>,
    /// The private half of the key pair that proves the key; boards of older releases have none.
    #[serde(default)]
    proof: Option<model::Hidden<String>>,
    /// The serial number, or what stands in for one.
    #[serde(default)]
    machine: Option<String>,
    /// The machines that the card was in before, oldest first.
    #[serde(default)]
    before: Vec<String>,
}

impl BoardIdentity {
    /// Loads this board's identity from its card. A card moved to another machine keeps its identity and records the new machine. Only
    /// a clone of a card in a running machine gets a new key (see `manager::copied_card`). `root` is the root of the kernel's files
    /// about the board.
    ///
    /// # Errors
    /// If the folders can't be used.
    pub fn open(state: &Path, run: &Path, root: &Path) -> anyhow::Result<Self> {
        for dir in [state, run] {
            std::fs::create_dir_all(dir).with_context(|| format!("creating {}", dir.display()))?;
        }
        formats::check(state)?;
        super::erase::settle(state).context("resetting the board")?;
        set_aside::settle(state, Timestamp::now()).context("recovering the set-aside memberships")?;
        replacement::settle(state).context("recovering an interrupted change of membership")?;
        membership::repair(state)?;
        membership::settle(state).context("cleaning up an ended membership")?;

        let saved = SavedMembership::load(state)?;
        if saved.member {
            KeptJoinKey::repair(state);
        }
        renewable::check(state);

        let (path, known) = (state.join(FILE), Note::load(state)?);
        // Managers would treat a member with a different key as a cloned card, and it would lose its containers.
        let members_key = Some(saved.board).filter(|key| saved.member && !key.is_empty());
        let mut note = known.clone().unwrap_or_else(|| Note {
            key: members_key.unwrap_or_else(random_id),
            ..Note::default()
        });
        if let Some(before) = note.record_machine(serial::serial(root), serial::hardware_address(root)) {
            let now = note
                .machine
                .as_deref()
                .unwrap_or("a board without a serial number");
            if saved.member {
                tracing::warn!(%before, %now, "this card was moved here from another board: it keeps its node identity");
            } else {
                // Nothing is lost, and cards cloned before they joined a cluster are meant to be separate boards.
                note.key = random_id();
                note.proof = None;
            }
        }
        let read = note.proof.as_ref().and_then(|text| BoardKey::read(text.reveal()));
        let proof = match read {
            Some(proof) => proof,
            None => {
                let (proof, text) = BoardKey::generate()?;
                note.proof = Some(text);
                proof
            }
        };
        if known.as_ref() != Some(&note) {
            let text = serde_json::to_vec_pretty(&note)?;
            match atomicfile::write(&path, &text, atomicfile::PRIVATE) {
                // A temporarily unwritable card must not stop a board that already has a key.
                Err(error) if known.as_ref().is_some_and(|known| known.key == note.key) => {
                    tracing::warn!(%error, "writing board.json failed");
                }
                written => written.context("writing the board's key")?,
            }
        }
        if saved.member {
            copies::try_renew(state, FILE);
        }

        Ok(Self {
            key: note.key,
            proof,
            boot: boot(run)?,
            machine: note.machine.unwrap_or_default(),
            machines_before: note.before,
            state: state.to_owned(),
        })
    }
}

impl Note {
    /// Reads the file or its copy; none if a new one has to be written.
    fn load(state: &Path) -> anyhow::Result<Option<Self>> {
        let loaded = copies::load(state, FILE, |folder| {
            Ok(atomicfile::read_json(&folder.join(FILE))?)
        });
        let is_damage = |error: &std::io::Error| error.kind() == std::io::ErrorKind::InvalidData;
        match loaded {
            Err(error) if error.downcast_ref().is_some_and(is_damage) => {
                fsutil::repairs::record(state, "board.json was damaged, and was written anew");
                Ok(None)
            }
            loaded => loaded,
        }
    }

    /// Records the machine that the card is in; returns the previous machine, if it differs.
    fn record_machine(&mut self, serial: Option<String>, address: Option<String>) -> Option<String> {
        let known = self.machine.take().or_else(|| self.serial.clone());
        // A network interface that has not appeared yet does not mean a different machine.
        let lacking = self.serial.is_none() && serial.is_none() && address.is_none();
        self.machine = serial.clone().or(address);
        self.serial = serial;
        if lacking {
            self.machine = known;
            return None;
        }
        let before = known.filter(|known| self.machine.as_ref() != Some(known))?;
        self.before
            .retain(|one| *one != before && Some(one) != self.machine.as_ref());
        self.before.push(before.clone());
        let surplus = self.before.len().saturating_sub(MACHINES);
        self.before.drain(..surplus);
        Some(before)
    }
}

fn random_id() -> String {
    NodeId::generate(&mut rand::rng()).to_string()
}

/// Combines the kernel's boot ID and a file that a reboot removes: a change of either indicates a power cut.
fn boot(run: &Path) -> anyhow::Result<String> {
    // In Bramble's image that name is taken by the initramfs's settings, which are the same in every boot.
    let is_taken = std::fs::read_to_string(run.join("boot")).is_ok_and(|text| text.contains('='));
    let path = run.join(if is_taken { "boot-id" } else { "boot" });
    let ours = match std::fs::read_to_string(&path) {
        Ok(ours) => ours,
        Err(_) => {
            let ours = random_id();
            std::fs::write(&path, &ours).with_context(|| format!("writing {}", path.display()))?;
            ours
        }
    };
    let kernels = std::fs::read_to_string(BOOT_ID).unwrap_or_default();
    Ok(format!("{}-{ours}", kernels.trim()))
}

#[cfg(test)]
mod tests {
    use super::super::tests::{repaired, replace};
    use super::*;

    /// A card, and boards to put it into.
    struct TestCard(tempfile::TempDir);

    impl TestCard {
        fn state(&self) -> PathBuf {
            self.0.path().join("state")
        }

        fn open(&self, serial: &str) -> BoardIdentity {
            let root = self.0.path().join(format!("board-{serial}"));
            let file = root.join("proc/device-tree/serial-number");
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, serial).unwrap();
            BoardIdentity::open(&self.state(), &self.0.path().join("run"), &root).unwrap()
        }
    }

    #[test]
    fn the_file_of_the_images_initramfs_is_no_boot_id() {
        let boot_of_image = || {
            let run = tempfile::tempdir().unwrap();
            std::fs::write(run.path().join("boot"), "SLOT=a\nROOT=2cd3e4f\n").unwrap();
            let id = boot(run.path()).unwrap();
            assert_eq!(boot(run.path()).unwrap(), id);
            id
        };
        assert_ne!(boot_of_image(), boot_of_image());
    }

    #[test]
    fn a_board_keeps_its_key_and_knows_a_new_boot() {
        let card = TestCard(tempfile::tempdir().unwrap());
        let first = card.open("");
        let same = card.open("");
        assert_eq!((&same.key, &same.boot), (&first.key, &first.boot));
        assert_eq!(same.proof.public(), first.proof.public());
        std::fs::remove_dir_all(card.0.path().join("run")).unwrap();
        let second = card.open("");
        assert_eq!(second.key, first.key);
        assert_ne!(second.boot, first.boot);
    }

    #[test]
    fn a_card_in_another_board_stays_who_it_was() {
        let card = TestCard(tempfile::tempdir().unwrap());
        let first = card.open("1");
        std::fs::write(card.state().join("node.json"), r#"{"member":true}"#).unwrap();
        let second = card.open("2");
        assert_eq!(second.key, first.key);
        assert_eq!(second.proof.public(), first.proof.public());
        assert_eq!(
            (second.machine.as_str(), second.machines_before),
            ("2", vec!["1".to_owned()])
        );
        // And back.
        assert_eq!(card.open("1").machines_before, ["2"]);
    }

    #[test]
    fn a_member_keeps_its_key_when_the_file_is_damaged() {
        let card = TestCard(tempfile::tempdir().unwrap());
        let key = card.open("1").key;
        let membership = |member: bool| format!(r#"{{"member":{member},"board":"{key}"}}"#);
        for (member, kept) in [(true, true), (false, false)] {
            replace(&card.state().join("node.json"), membership(member));
            atomicfile::remove_folder(&copies::folder(&card.state())).unwrap();
            std::fs::write(card.state().join("board.json"), [0; 64]).unwrap();
            assert_eq!(card.open("1").key == key, kept);
        }
    }

    #[test]
    fn a_member_whose_membership_is_damaged_goes_on_with_its_copy_or_not_at_all() {
        let card = TestCard(tempfile::tempdir().unwrap());
        let membership = r#"{"member":true,"cluster":"home","raft_id":7}"#;
        std::fs::create_dir_all(card.state().join("raft")).unwrap();
        std::fs::write(card.state().join("node.json"), membership).unwrap();
        card.open("1");
        std::fs::write(card.state().join("node.json"), [0; 64]).unwrap();
        card.open("1");
        let repairs = repaired(&card.state());
        assert!(
            repairs.len() == 1 && repairs[0].contains("node.json was damaged"),
            "{repairs:?}"
        );
        assert_eq!(SavedMembership::load(&card.state()).unwrap().raft_id, Some(7));

        for file in ["node.json", "copies/node.json"] {
            std::fs::write(card.state().join(file), [0; 64]).unwrap();
        }
        let (state, run) = (card.state(), card.0.path().join("run"));
        let error = format!(
            "{:#}",
            BoardIdentity::open(&state, &run, card.0.path()).unwrap_err()
        );
        let command = format!("mv {0}/node.json {0}/node.json.damaged", state.display());
        assert!(
            error.contains(&command) && error.contains("is damaged"),
            "{error}"
        );
        assert!(state.join("raft").exists());
    }

    #[test]
    fn a_board_outside_of_clusters_needs_no_membership() {
        let card = TestCard(tempfile::tempdir().unwrap());
        let key = card.open("1").key;
        std::fs::write(card.state().join("node.json"), [0; 64]).unwrap();
        let board = card.open("1");
        assert!(
            board.key == key && repaired(&card.state()).len() == 1,
            "{board:?}"
        );
        assert!(card.state().join("node.json.damaged").exists());
    }

    #[test]
    fn a_member_keeps_its_proof_and_its_join_key() {
        let card = TestCard(tempfile::tempdir().unwrap());
        let (state, first) = (card.state(), card.open("1"));
        let join_key = KeptJoinKey::new("home".into(), model::Hidden::new("hunter22".into()));
        join_key.save(&state).unwrap();
        replace(&state.join("node.json"), r#"{"member":true}"#);
        card.open("1");

        for file in [FILE, "join-key.json"] {
            std::fs::write(state.join(file), [0; 64]).unwrap();
        }
        // The settings are read before the repair.
        assert_eq!(KeptJoinKey::load(&state).unwrap(), Some(join_key));
        assert_eq!(card.open("1").proof.public(), first.proof.public());
        assert_eq!(repaired(&state).len(), 2);
    }

    /// The next start may read it: a new key would be written over it.
    #[test]
    fn a_board_whose_key_cannot_be_read_does_not_start() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("state/board.json")).unwrap();
        let opened = BoardIdentity::open(&dir.path().join("state"), &dir.path().join("run"), dir.path());
        assert!(format!("{:#}", opened.unwrap_err()).contains("board.json"));
    }

    #[test]
    fn a_card_that_was_copied_before_it_was_in_a_cluster_is_many_boards() {
        let card = TestCard(tempfile::tempdir().unwrap());
        let first = card.open("1");
        let second = card.open("2");
        assert_ne!(second.key, first.key);
        assert_ne!(second.proof.public(), first.proof.public());
    }

    #[test]
    fn files_of_the_release_before_are_read() {
        let card = TestCard(tempfile::tempdir().unwrap());
        std::fs::create_dir_all(card.state()).unwrap();
        std::fs::write(card.state().join("board.json"), r#"{"key":"k1","serial":"1"}"#).unwrap();
        let board = card.open("1");
        assert_eq!((board.key.as_str(), board.machines_before.len()), ("k1", 0));
        assert_eq!(card.open("1").proof.public(), board.proof.public());
    }

    #[test]
    fn a_machine_is_known_by_what_it_has() {
        let some = |text: &str| Some(text.to_owned());
        let rows = [
            (
                "a serial number as before",
                (some("1"), None),
                (some("1"), some("aa")),
                None,
            ),
            ("another one", (some("1"), None), (some("2"), None), some("1")),
            ("none any more", (some("1"), None), (None, None), some("1")),
            (
                "a network card as before",
                (None, some("aa")),
                (None, some("aa")),
                None,
            ),
            ("another one", (None, some("aa")), (None, some("bb")), some("aa")),
            (
                "one that is not there yet",
                (None, some("aa")),
                (None, None),
                None,
            ),
            ("a first one", (None, None), (None, some("aa")), None),
        ];
        for (what, (serial, machine), now, expected) in rows {
            let mut note = Note {
                serial,
                machine,
                ..Note::default()
            };
            assert_eq!(note.record_machine(now.0, now.1), expected, "{what}");
        }
    }
}
