//! What Bramble adds to Swarm's objects for an owner: apps, operations with their steps, and the routes below `/bramble`.
//!
//! These types change with most features. `engine`, `network` and `storage` don't import them, and so are not compiled again.
//!
//! A user writes every `spec`, through `controlapi`. The leader's plan writes [`Operation::status`], and the rest of an [`App`].
//!
//! This crate must not know clocks, sockets or logs.
#![deny(missing_docs)]

pub mod adoption;
pub mod api;
mod app;
mod app_sleep;
pub mod backup_checkpoint;
pub mod backup_groups;
mod backup_listing;
mod balance;
pub mod catalog;
pub mod compose;
mod deployment;
pub mod diagnosis;
mod entrance;
mod git;
mod mention_table;
mod operation;
pub mod places;
mod recovery_offer;
mod restore_plan;
mod review;
pub mod rollout;
mod secret_names;
mod shares;
mod undo;
mod unfinished_import;
mod usage;
mod version_contents;

pub use app::*;
pub use app_sleep::{AppSleep, LastUse};
pub use backup_listing::BackupListing;
pub use balance::{Balance, BalanceProposal, CrowdedBoard, ProposedMove};
pub use deployment::*;
pub use entrance::{Audience, Entrance, EntranceKind};
pub use git::*;
pub use mention_table::MentionTable;
pub use operation::*;
pub use recovery_offer::RecoveryOffer;
pub use restore_plan::*;
pub use review::{Consequence, ConsequenceKind, Verdict};
pub use secret_names::is_secret_name;
pub use shares::{ShareReport, ShareStatus};
pub use undo::{OutlookWish, UndoOutcome, UndoWish, Undoable};
pub use unfinished_import::UnfinishedImport;
pub use usage::{BoardFigures, ClusterUsage, UsageOfApp, UsageOfBoard, UsageOfService};
pub use version_contents::VersionContents;

/// Compiles the JSON code of operations once, as [`model::json`] does for the other objects.
#[doc(hidden)]
#[inline(never)]
pub fn instantiate(text: &[u8]) -> bool {
    model::json::round_trip::<Operation>(text).is_ok()
}
