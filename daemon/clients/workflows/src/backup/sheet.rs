//! The sheet to print: all that an owner needs after the loss of all boards.

use super::Settings;
use client::ApiClient;
use management::{ShareStatus, api};
use model::{Node, ShareLocation};
use serde::{Deserialize, Serialize};

/// The sheet.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Sheet {
    /// Captions, each with its value.
    pub facts: Vec<(String, String)>,
    /// The key of the first place.
    pub key: String,
    /// The steps of the restore.
    pub steps: Vec<String>,
}

/// The cluster's sheet.
///
/// # Errors
/// If backups are not set up.
pub async fn read(api_client: &ApiClient) -> anyhow::Result<Sheet> {
    let (places, nodes): (_, Vec<Node>) = (Settings::all(api_client).await?, api_client.get("/nodes").await?);
    let mut boards: Vec<&str> = nodes
        .iter()
        .map(|node| node.description.hostname.as_str())
        .collect();
    boards.sort_unstable();
    let (mut facts, first) = (vec![("Boards".to_owned(), boards.join(", "))], &places[0]);
    for settings in &places {
        let caption = |what: &str| format!("{what}{}", settings.place.suffix());
        facts.push((caption("Backups"), settings.public_location()));
        facts.extend((settings.key != first.key).then(|| (caption("Key"), settings.key.clone())));
        let needs_login = !settings.access.is_null() || settings.public_location() != settings.repository;
        facts.extend(needs_login.then(|| {
            (
                caption("Login"),
                "write down how you sign in to that server:".to_owned(),
            )
        }));
    }
    let shares = shares_of(api_client, &places).await?;
    facts.extend(shares.iter().map(|share| {
        let login = share.user.as_ref().filter(|_| share.has_password);
        let login = login.map(|user| format!(", user {user}. Write down its password:"));
        (
            format!("Share {}", share.name),
            share.address.clone() + &login.unwrap_or_default(),
        )
    }));

    let mut steps = vec![
        "Write new cards with Bramble's image. Use the boards' old names if you can, and one cluster name and join key for all.".to_owned(),
        "Plug in the disk with the backups, and any data disk that is left. Switch on all boards, old ones too.".to_owned(),
        format!(
            "On the page, open Backups, and enter the place and the key. Or type on any board: bramble restore --cluster {}",
            first.public_location()
        ),
    ];
    for share in shares.iter().rev() {
        let step = format!(
            "Add the share {} again, on the page in Storage or with bramble share add.",
            share.name
        );
        steps.insert(2, step);
    }
    steps.extend(places.get(1).map(|second| {
        format!(
            "If that place is lost too, use the second place in the same way: bramble restore --cluster {}",
            second.public_location()
        )
    }));
    Ok(Sheet {
        facts,
        key: first.key.clone(),
        steps,
    })
}

/// The shares that have the places.
async fn shares_of(api_client: &ApiClient, places: &[Settings]) -> anyhow::Result<Vec<ShareStatus>> {
    let locations = places
        .iter()
        .filter_map(|place| ShareLocation::parse(&place.repository));
    let names = Vec::from_iter(locations.map(|location| location.share));
    if names.is_empty() {
        return Ok(Vec::new());
    }

    let mut shares = api_client.call(api::shares()).await?;
    shares.retain(|share| names.contains(&share.name.as_str()));
    Ok(shares)
}
