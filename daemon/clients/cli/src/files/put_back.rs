//! `bramble files put-back`.

use super::{Remote, is_taken};
use crate::operation::carry_out;
use anyhow::{Context as _, anyhow};
use clap::Args;
use management::{OperationSpec, RestoreSubject, RestoreWish};
use model::BackupPlace;
use workflows::backup::plan_restore;
use workflows::put_back::{Begun, IfPresent, Wanted, begin};

/// The backup, and what happens to today's files.
#[derive(Args)]
pub struct Options {
    /// The backup's ID, from bramble backup ls [default: the last backup].
    #[arg(long, value_name = "ID")]
    snapshot: Option<String>,
    /// Use the second place of backups, even if the first answers.
    #[arg(long)]
    second: bool,
    /// Replace today's files of the same names. Other files stay.
    #[arg(long)]
    replace: bool,
    /// If the path exists, use a new name beside it.
    #[arg(long, conflicts_with = "replace")]
    beside: bool,
}

pub(super) async fn run(remote: &Remote<'_>, path: &str, options: Options) -> anyhow::Result<()> {
    let (api_client, volume) = (remote.api_client, &remote.place);
    let wish = RestoreWish {
        subject: RestoreSubject::Files(volume.volume.clone()),
        snapshot: options.snapshot,
        place: BackupPlace::of_option(options.second),
        without: Vec::new(),
    };

    let plan = plan_restore(api_client, &wish).await?;
    let snapshot = plan
        .snapshots
        .first()
        .context("the leader's plan has no backup")?;
    for notice in &plan.notices {
        eprintln!("{}", notice.text);
    }

    let wanted = Wanted {
        place: plan.place,
        snapshot: &snapshot.id,
        path,
        if_present: match (options.replace, options.beside) {
            (true, _) => IfPresent::Over,
            (_, true) => IfPresent::Beside,
            _ => IfPresent::Refuse,
        },
    };
    let begun = begin(api_client, volume, wanted).await.map_err(|error| match is_taken(&error) {
        true => anyhow!(
            "{error}: add --replace to replace its files by those of the backup, or --beside to put those under a new name"
        ),
        false => error,
    });
    match begun? {
        Begun::File(path) => println!("{path} is as it was at {}", snapshot.time),
        Begun::Operation(spec) => {
            let path = spec.to.clone();
            carry_out(api_client, &OperationSpec::PutBack(spec)).await?;
            println!("{path} has its files of {}", snapshot.time);
        }
    }
    Ok(())
}
