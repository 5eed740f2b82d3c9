//! The board's join key: it moves from the card to the state folder once the board has joined, and follows rotations.
//!
//! Anyone can remove and read a card. A key in the settings overrides the stored one, as a user has put it there, unless it was replaced.

use crate::cluster_news::ClusterNews;
use crate::config::Config;
use crate::node::Node;
use crate::statedir::join_key::KeptJoinKey;
use appliance::card_file;
use appliance::conditions::Source;
use appliance::setup::DATA_TROUBLE;
use card::CardSecret;
use model::{Condition, ConditionKind, Hidden};
use pki::JoinKey;
use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// The delay before retrying a failed write to the disk or the card.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);

/// The only writer of the current join key and the values derived from it.
pub(crate) struct JoinKeys {
    /// What the state folder is to have.
    kept: watch::Sender<Option<KeptJoinKey>>,
    text: watch::Sender<Option<Hidden<String>>>,
    stretched: watch::Sender<Option<JoinKey>>,
    saved_id: watch::Sender<Option<String>>,
}

impl JoinKeys {
    /// Begins with the key of the settings. Blocks.
    ///
    /// # Errors
    /// If the state folder can't be read.
    pub fn open(config: &Config) -> anyhow::Result<Self> {
        let kept = KeptJoinKey::load(&config.state_dir)?;
        let stretched = config.join_key.as_ref().map(|key| JoinKey::new(key.reveal()));
        Ok(Self {
            saved_id: watch::Sender::new(kept.as_ref().and_then(KeptJoinKey::given_id)),
            kept: watch::Sender::new(kept),
            text: watch::Sender::new(config.join_key.clone()),
            stretched: watch::Sender::new(stretched),
        })
    }

    pub fn text(&self) -> watch::Receiver<Option<Hidden<String>>> {
        self.text.subscribe()
    }

    pub fn stretched(&self) -> watch::Receiver<Option<JoinKey>> {
        self.stretched.subscribe()
    }

    /// The key of the cluster that this board has joined, whatever its card names now.
    pub fn kept(&self) -> watch::Receiver<Option<KeptJoinKey>> {
        self.kept.subscribe()
    }

    /// The id of the key that the cluster gave, once it is on the disk.
    pub fn saved_id(&self) -> watch::Receiver<Option<String>> {
        self.saved_id.subscribe()
    }

    /// Uses and saves the cluster's latest join key, and removes the key from the card. A failure is reported as a condition until a
    /// retry succeeds.
    pub async fn keep(&self, node: &Node) -> Infallible {
        let cluster = node.membership.borrow().cluster.clone();
        if cluster.is_empty() {
            // It joined by token: a key on its card is of another cluster.
            match std::future::pending::<Infallible>().await {}
        }
        let named = node.config.cluster.as_ref();
        let is_on_card = named.is_some_and(|named| named.eq_ignore_ascii_case(&cluster));
        // A card on which only the name was edited has no key of its own, and boards must still be able to join.
        let is_in_use = is_on_card || node.config.join_key.is_none();

        let (mut news, mut tried, mut retry_at) = (ClusterNews::new(node), None, None);
        loop {
            let wanted = self.wanted(&cluster, is_on_card, &mut news);
            let is_due = wanted != tried || retry_at.is_some_and(|at| at <= Instant::now());
            if let Some(kept) = wanted.filter(|_| is_due) {
                // Use the key before saving it: a failing card must not keep the old key valid.
                if is_in_use {
                    self.take_into_use(kept.key()).await;
                }
                self.kept.send_replace(Some(kept.clone()));
                let failure = self.settle(node, &kept, is_on_card).await.err();
                retry_at = failure.as_ref().map(|_| Instant::now() + RETRY_INTERVAL);
                node.conditions
                    .set(Source::JoinKey, failure.map(|failure| *failure));
                tried = Some(kept);
            }
            tokio::select! {
                () = news.changed() => {}
                () = tokio::time::sleep_until(retry_at.unwrap_or_else(Instant::now)), if retry_at.is_some() => {}
            }
        }
    }

    /// The key to store for the cluster. `is_on_card`: the settings name this cluster, so the current key belongs to it.
    fn wanted(&self, cluster: &str, is_on_card: bool, news: &mut ClusterNews) -> Option<KeptJoinKey> {
        let (session, view) = news.read();
        let stored = view.and_then(|view| manager::join_key_update(view.cluster_keys()?));
        let mut kept = self.kept.borrow().clone().filter(|kept| kept.is_of(cluster));
        let or_new = |kept: Option<KeptJoinKey>, key: &Hidden<String>| {
            kept.unwrap_or_else(|| KeptJoinKey::new(cluster.to_owned(), key.clone()))
        };
        if let Some(key) = self.text.borrow().clone().filter(|_| is_on_card) {
            kept = Some(or_new(kept, &key).with_configured(key));
        }
        for update in stored.iter().chain(&session.join_key) {
            kept = Some(or_new(kept, &update.key).with_update(update));
        }
        kept
    }

    async fn take_into_use(&self, key: &Hidden<String>) {
        if self.text.borrow().as_ref() == Some(key) {
            return;
        }
        let text = key.clone();
        let stretched = spawn_blocking(move || JoinKey::new(text.reveal())).await;
        self.stretched.send_replace(stretched.ok());
        self.text.send_replace(Some(key.clone()));
        tracing::info!("using the cluster's new join key");
    }

    async fn settle(&self, node: &Node, kept: &KeptJoinKey, is_on_card: bool) -> Result<(), Box<Condition>> {
        let failed = |what: &str, advice: &str, error: anyhow::Error| {
            let message = format!("{what}: {error:#}");
            tracing::warn!("{message}");
            Box::new(Condition::new(ConditionKind::JoinKeyOnCard, message).advise(advice))
        };
        let (state, saved) = (node.config.state_dir.clone(), kept.clone());
        blocking(move || save(&saved, &state)).await.map_err(|error| {
            failed(
                "saving the join key failed",
                "free space on the card, or replace it",
                error,
            )
        })?;
        self.saved_id.send_replace(kept.given_id());
        let Some(card) = node.config.card.clone().filter(|_| is_on_card) else {
            return Ok(());
        };
        let key = kept.key().clone();
        blocking(move || take_off_card(&card, &key))
            .await
            .map_err(|error| {
                failed(
                    "removing the join key from the card failed",
                    "protect the card from unauthorized access",
                    error,
                )
            })
    }
}

async fn blocking(work: impl FnOnce() -> anyhow::Result<()> + Send + 'static) -> anyhow::Result<()> {
    spawn_blocking(work).await?
}

fn save(kept: &KeptJoinKey, state: &Path) -> anyhow::Result<()> {
    match KeptJoinKey::load(state)?.as_ref() == Some(kept) {
        true => Ok(()),
        false => kept.save(state),
    }
}

fn take_off_card(card: &Path, key: &Hidden<String>) -> anyhow::Result<()> {
    // A system of the user's own may have no such folder, and the key in another file.
    if !card.parent().is_some_and(Path::is_dir) {
        return Ok(());
    }
    anyhow::ensure!(
        !Path::new(DATA_TROUBLE).exists(),
        "the data partition is in memory only"
    );
    card_file::recover(card)?;
    let now = jiff::Timestamp::now().strftime("%Y-%m-%d");
    let note = format!(
        "taken off on {now} after the board joined the cluster, and stored on its data partition; bramble swarm join-key shows \
         and replaces it"
    );
    if card_file::take_off(card, CardSecret::JoinKey, key.reveal(), &note)? {
        tracing::info!(card = %card.display(), "moved the join key from the card to the state folder");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_moves_from_the_card_to_the_state_folder() {
        use std::os::unix::fs::PermissionsExt as _;
        let dir = tempfile::tempdir().unwrap();
        let card = dir.path().join("bramble.toml");
        std::fs::write(&card, "cluster = 'home'\njoin-key = 'hunter22'\n").unwrap();
        assert_eq!(KeptJoinKey::load(dir.path()).unwrap(), None);
        let kept = KeptJoinKey::new("home".into(), Hidden::new("hunter22".into()));
        for _ in 0..2 {
            save(&kept, dir.path()).unwrap();
            take_off_card(&card, kept.key()).unwrap();
            let read = KeptJoinKey::load(dir.path()).unwrap().unwrap();
            for spelling in ["home", "Home"] {
                assert_eq!(read.key_of(spelling), Some(Hidden::new("hunter22".to_owned())));
            }
            assert_eq!(read.key_of("other"), None);
        }
        take_off_card(&dir.path().join("boot/firmware/bramble.toml"), kept.key()).unwrap();
        let left = std::fs::read_to_string(&card).unwrap();
        assert!(
            left.starts_with("cluster = 'home'\n# join-key: taken off on ") && !left.contains("hunter"),
            "{left}"
        );
        let mode = std::fs::metadata(dir.path().join("join-key.json"))
            .unwrap()
            .permissions()
            .mode();
        assert_eq!(mode & 0o777, 0o600);
    }
}
