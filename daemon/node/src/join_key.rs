//! Moves the join key of a board that is in its cluster from the card to the state folder.
//!
//! A card can be pulled and read by anyone, and it lies around. A key that is on the card wins over the kept one: a user has put it there.

use crate::config::Config;
use appliance::card_file;
use appliance::conditions::{BoardConditions, Source};
use appliance::setup::DATA_TROUBLE;
use card::{CardSecret, WithoutSecret};
use model::{Condition, ConditionKind};
use statedir::join_key::KeptJoinKey;
use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

/// After the disk or the card could not be written.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);

/// Keeps the key of the cluster that this board is in by its card, then takes it off the card. A failure is a condition until
/// it is done.
pub(crate) async fn keep(config: &Config, cluster: &str, conditions: &BoardConditions) -> Infallible {
    let of_card = config
        .cluster
        .as_ref()
        .filter(|named| named.eq_ignore_ascii_case(cluster));
    let Some((cluster, key)) = of_card.zip(config.join_key.as_ref()) else {
        // In a cluster by hand: the card's key is of another one.
        return std::future::pending().await;
    };
    let kept = KeptJoinKey::new(cluster.clone(), key.clone());
    loop {
        let (state, card, kept) = (config.state_dir.clone(), config.card.clone(), kept.clone());
        let done = tokio::task::spawn_blocking(move || settle(&kept, &state, card.as_deref()));
        let done = done.await.map_err(anyhow::Error::from).and_then(|done| done);
        let Err(error) = done else {
            conditions.set(Source::JoinKey, None);
            return std::future::pending().await;
        };
        let message = format!("the join key stays on the card: {error:#}");
        tracing::warn!("{message}");
        let condition = Condition::new(ConditionKind::JoinKeyOnCard, message);
        conditions.set(
            Source::JoinKey,
            [condition.advise("keep the card where nobody else can read it")],
        );
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

fn settle(kept: &KeptJoinKey, state: &Path, card: Option<&Path>) -> anyhow::Result<()> {
    if KeptJoinKey::load(state)?.as_ref() != Some(kept) {
        kept.save(state)?;
    }
    // A system of the user's own may have no such folder, and the key in another file.
    let Some(card) = card.filter(|card| card.parent().is_some_and(Path::is_dir)) else {
        return Ok(());
    };
    anyhow::ensure!(
        !Path::new(DATA_TROUBLE).exists(),
        "the data partition is in memory only: the join key stays on the card"
    );
    card_file::recover(card)?;
    let now = jiff::Timestamp::now().strftime("%Y-%m-%d");
    let note = format!(
        "taken off on {now} when the board was in the cluster, and kept on its data partition; write it here again to change it"
    );
    let mut stuck = false;
    let taken = card_file::change(card, |text| {
        match card::remove_secret(text, CardSecret::JoinKey, &note) {
            WithoutSecret::Text(text) => Some(text),
            WithoutSecret::Same => None,
            WithoutSecret::NotRemovable => {
                stuck = true;
                None
            }
        }
    })?;
    if taken {
        tracing::info!(card = %card.display(), "moved the join key from the card to the state folder");
    }
    anyhow::ensure!(
        !stuck,
        "{}: the line with the join key can't be removed without changing other settings: remove it by hand",
        card.display()
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Hidden;

    #[test]
    fn the_key_moves_from_the_card_to_the_state_folder() {
        use std::os::unix::fs::PermissionsExt as _;
        let dir = tempfile::tempdir().unwrap();
        let card = dir.path().join("bramble.toml");
        std::fs::write(&card, "cluster = 'home'\njoin-key = 'hunter22'\n").unwrap();
        assert_eq!(KeptJoinKey::load(dir.path()).unwrap(), None);
        let kept = KeptJoinKey::new("home".into(), Hidden::new("hunter22".into()));
        for _ in 0..2 {
            settle(&kept, dir.path(), Some(&card)).unwrap();
            let read = KeptJoinKey::load(dir.path()).unwrap().unwrap();
            for spelling in ["home", "Home"] {
                assert_eq!(read.key_of(spelling), Some(Hidden::new("hunter22".to_owned())));
            }
            assert_eq!(read.key_of("other"), None);
        }
        settle(
            &kept,
            dir.path(),
            Some(&dir.path().join("boot/firmware/bramble.toml")),
        )
        .unwrap();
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
