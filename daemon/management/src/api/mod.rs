//! The routes below `/bramble`, which Docker lacks. Each row has the least role, the request and the reply.
//!
//! Clients make their requests by the rows' functions, and the server takes its roles from [`ROUTES`]. A test turns the table into
//! `daemon/docs/reference/openapi.json`, which the server's tests hold against the router. Routes that are not listed need the role admin.

mod call;
#[cfg(test)]
mod openapi;

pub use call::{Call, Route};

use crate::catalog::{AppIcon, CatalogEntry, CatalogPage, StoreSpec, StoreStatus};
use crate::compose::{ComposeInput, ComposeOutput, ComposePlan, ComposeProject};
use crate::places::HoldRelease;
use crate::{
    AppRecall, AppStatus, BalanceProposal, BundleManifest, ClusterUsage, DeployedService, Deployment,
    DeploymentReview, GitCommit, GitSettings, ImageUpdateStatus, Operation, OperationSpec, OutlookWish,
    RestoreClusterPlan, RestoreClusterRequest, RestoreNotice, RestorePlan, RestoreWish, UndoOutcome,
    UndoWish, Undoable,
};
use call::routes;
use model::alert::{AlertOptions, AlertPing, AlertStatus, AlertTarget, TestResult};
use model::https::{AcmeSettings, HttpsStatus};
use model::remote::{NewDevice, RemoteStatus};
use model::settings::login::RegistryLogin;
use model::usage_history::UsageHistory;
use model::{
    AppSnapshot, BoardReport, ClientCredentials, Condition, ContextRequest, DataDisk, DiscoverySource,
    DiskAction, DiskList, FileChange, FileEntry, FileListing, FileUpload, FloatingStatus, Grant, HistoryPage,
    KeyStatus, LastKnown, LocalVolume, OperationId, Replace, Secret, SecretSpec, TakeoverStatus, Unpacked,
    UploadStatus, WifiSettings,
};
use serde_json::Value;

routes! {
    // === Boards ===

    /// The report on the board that is asked.
    View GET "/bramble/board" board() -> BoardReport;
    /// The report on a node's board.
    View GET "/bramble/nodes/{id}/board" node_board(id) -> BoardReport;
    /// The conditions of the whole cluster, the most serious first. Without a leader, only the board's own.
    View GET "/bramble/conditions" conditions() -> Vec<Condition>;
    /// The memory, processor time and disk space that boards and apps use, and the room that is left.
    View GET "/bramble/usage" usage() -> ClusterUsage;
    /// The entries of all boards that answer. Times are written as for `docker events`. `logs` needs the role admin.
    View GET "/bramble/history"
        history(; since: Option<&str>, until: Option<&str>, board: Option<&str>, service: Option<&str>, logs: bool, limit: Option<usize>)
        -> HistoryPage;
    /// The past usage of all boards and apps, or of the named ones. The period is `day` (the default), `week` or `month`.
    View GET "/bramble/usage/history" usage_history(; period: Option<&str>, board: Option<&str>, app: Option<&str>) -> UsageHistory;
    /// What the board's discovery sources see.
    View GET "/bramble/discovery" discovery_sources() -> Vec<DiscoverySource>;
    /// Measures a part of the board: `hardware`, `clock`, `paths`, `line` with an optional host name, or `image` with a name.
    Admin POST "/bramble/board/checkup" checkup(; part: &str, name: Option<&str>) -> Value;
    /// The same on a node's board.
    Admin POST "/bramble/nodes/{id}/checkup" node_checkup(id; part: &str, name: Option<&str>) -> Value;
    /// Has a board's LED blink for 30 seconds.
    Admin POST "/bramble/nodes/{id}/blink" blink(id) -> ();
    /// Has a board give up containerd's damaged state, and consents to the losses that its condition `containerd` names. Volumes stay.
    Admin POST "/bramble/nodes/{id}/repair" repair_board(id) -> ();
    /// Restarts a board at once. The operation `Board` moves its services first.
    Admin POST "/bramble/nodes/{id}/restart" restart(id) -> ();
    /// Shuts a board down.
    Admin POST "/bramble/nodes/{id}/shutdown" shut_down(id) -> ();
    /// Plans the retirement of a board, or the replacement of a board that is down, and changes nothing.
    Admin GET "/bramble/nodes/{id}/departure"
        plan_departure(id; successor: Option<&str>, same_folders: bool, leaves_files: bool) -> crate::DeparturePlan;
    /// The boards on the network that ask to join; at most 16.
    View GET "/bramble/arrivals" arrivals() -> crate::adoption::Arrivals;
    /// Has such a board's LED show its code.
    Admin POST "/bramble/arrivals/{id}/blink" blink_code(id) -> ();
    /// Adopts such a board.
    Admin POST "/bramble/arrivals/{id}/adopt" adopt(id) with (crate::adoption::Adoption) -> crate::adoption::Adopted;
    /// The code of the board that is asked, while a cluster can adopt it by a code.
    Admin GET "/bramble/board/code" own_code() -> Option<String>;
    /// What the reset of the board that is asked would erase. It needs no cluster.
    Admin GET "/bramble/board/reset" plan_own_reset() -> crate::ResetPlan;
    /// Erases the apps' data, the images and the membership of the board that is asked.
    Admin POST "/bramble/board/reset" reset_own_board() -> ();
    /// What the reset of a node's board would erase.
    Admin GET "/bramble/nodes/{id}/reset" plan_reset(id) -> crate::ResetPlan;
    /// Resets a node's board.
    Admin POST "/bramble/nodes/{id}/reset" reset_board(id) -> ();
    /// The cluster's settings for its boards, and those in effect on each board.
    View GET "/bramble/board-settings" board_settings() -> model::board_settings::SettingsListing;
    /// Changes those settings. A change that can cut a board off starts an operation under the ID `operation`, and is stored if that succeeds.
    Admin PUT "/bramble/board-settings" change_board_settings(; operation: &str) with (model::board_settings::SettingsChange) -> ();
    /// Writes a Wi-Fi network to a board's card. The board uses it from its next start.
    Admin PUT "/bramble/nodes/{id}/wifi" set_wifi(id) with (WifiSettings) -> ();
    /// Sets the clock of the board that is asked to a time of RFC 3339. Boards without a time server follow it.
    Admin PUT "/bramble/board/clock" set_clock(; time: &str) -> ();
    /// The managers that do not answer, and the apps in this manager's own store. It needs no leader.
    View GET "/bramble/board/last-known" last_known() -> LastKnown;
    /// Whether the board can take over from the only manager. It needs no leader.
    View GET "/bramble/takeover" takeover_status() -> TakeoverStatus;
    /// Makes this standby the manager, and returns the status from before.
    Admin POST "/bramble/takeover" take_over(; force: bool, accept_outdated: bool) -> TakeoverStatus;

    // === System updates ===

    /// The verified manifest of the bundle at a URL.
    Admin GET "/bramble/board/update" bundle_manifest(; remote: &str) -> BundleManifest;
    /// Installs the bundle in the body, or the one at `remote`, and restarts the board. Each line of the reply reports progress.
    Admin POST "/bramble/nodes/{id}/update" install_bundle(id; remote: Option<&str>, bundle_version: Option<&str>) -> Value;
    /// Verifies the bundle in the body, and keeps it on a board for an operation.
    Admin POST "/bramble/nodes/{id}/bundle" keep_bundle(id) -> BundleManifest;

    // === Operations ===

    /// Running and recent operations, oldest first.
    View GET "/bramble/operations" operations() -> Vec<Operation>;
    /// The operation whose ID has this prefix, or into which the backup with this ID was merged.
    View GET "/bramble/operations/{id}" operation(id) -> Operation;
    /// Starts an operation. The client chooses an ID of 25 lowercase letters and digits, so that a retry starts no second one.
    Admin PUT "/bramble/operations/{id}" start_operation(id) with (OperationSpec) -> ();
    /// Has an operation undone.
    Admin PUT "/bramble/operations/{id}/cancel" cancel_operation(id) -> ();

    // === Apps ===

    /// All apps, or the one with this name.
    View GET "/bramble/applications" apps(; name: Option<&str>) -> Vec<AppStatus>;
    /// The crowded boards, and the moves of apps that would even the boards out.
    View GET "/bramble/balance" balance() -> BalanceProposal;
    /// Starts an app that is stopped.
    Deploy PUT "/bramble/applications/{name}/start" start_app(name) -> ();
    /// Gives up an app's unfinished restore, and starts the app on its volumes as they are.
    Admin PUT "/bramble/applications/{name}/start-mixed" start_mixed_app(name) -> ();
    /// Stops an app's services.
    Deploy PUT "/bramble/applications/{name}/stop" stop_app(name) -> ();
    /// Starts the operation that removes an app, under the ID `operation`. An app with standalone containers needs the role admin.
    Deploy PUT "/bramble/applications/{name}/remove" remove_app(name; operation: &str, forget: bool) -> ();
    /// Ends the warnings about an app's protection.
    Admin PUT "/bramble/applications/{name}/unprotect" unprotect_app(name) -> ();
    /// Makes an app follow a Git repository, or changes the settings for that.
    Admin PUT "/bramble/applications/{name}/git" follow_git(name) with (GitSettings) -> ();
    /// Ends that, and deletes the token.
    Admin DELETE "/bramble/applications/{name}/git" unfollow_git(name) -> ();
    /// Fetches the newest commit of a branch, and stores nothing. Without a token, that of `app` is used for the same URL.
    Admin PUT "/bramble/git/fetch" fetch_commit(; app: &str) with (GitSettings) -> GitCommit;
    /// Plans the deployment of a compose file, and changes nothing. Mistakes in the file are problems of the plan.
    Deploy POST "/bramble/applications/{name}/plan" plan_compose(name) with (ComposeProject) -> ComposePlan;
    /// Deploys a compose file. 400 if its plan is not ready; 409 if the plan needs an agreement, or is not the agreed plan.
    Deploy POST "/bramble/applications/{name}/deploy" deploy_compose(name) with (ComposeProject) -> ComposePlan;
    /// Runs the board's Compose on these files in a sandbox, for a client without Compose, and changes nothing.
    Deploy PUT "/bramble/compose/load" load_compose() with (ComposeInput) -> ComposeOutput;
    /// Reviews a version of an app, and changes nothing.
    Deploy PUT "/bramble/deployments/check" check_deployment() with (Deployment) -> DeploymentReview;
    /// Reviews a new or changed service as Docker's routes would take it, and changes nothing.
    Deploy PUT "/bramble/deployments/check-service" review_service() with (DeployedService) -> DeploymentReview;
    /// Commits a version of an app in one transaction.
    Deploy POST "/bramble/deployments/create" deploy() with (Deployment) -> ();
    /// The services that follow their images' tags.
    View GET "/bramble/apps" image_updates() -> Vec<ImageUpdateStatus>;
    /// One of these services.
    View GET "/bramble/apps/{id}" image_update(id) -> ImageUpdateStatus;
    /// Asks the service's registry now. Its error is part of the status.
    Admin PUT "/bramble/apps/{id}/check" check_image(id) -> ImageUpdateStatus;
    /// Forgets the service's failed update.
    Admin PUT "/bramble/apps/{id}/dismiss" dismiss_update(id) -> ();

    // === App stores ===

    /// The stores that were added.
    View GET "/bramble/stores" stores() -> Vec<StoreStatus>;
    /// Adds or replaces a store, and starts to fetch it. The list of stores has the progress and the outcome.
    Admin PUT "/bramble/stores/{name}" set_store(name) with (StoreSpec) -> ();
    /// Removes a store. Its installed apps stay.
    Admin DELETE "/bramble/stores/{name}" remove_store(name) -> ();
    /// Starts to fetch a store again.
    Admin PUT "/bramble/stores/{name}/refresh" refresh_store(name) -> ();
    /// The apps that have all words of `search`, and that the boards can run: of one store, or of all but `bramble`. `limit` is at most 500.
    View GET "/bramble/catalog" catalog(; search: Option<&str>, store: Option<&str>, offset: Option<usize>, limit: Option<usize>) -> CatalogPage;
    /// An app of a store, with its compose file and its questions.
    View GET "/bramble/stores/{name}/apps/{app}" store_app(name, app) -> CatalogEntry;
    /// The icon of a store's app.
    View GET "/bramble/stores/{name}/apps/{app}/icon" store_icon(name, app) -> AppIcon;

    // === Storage ===

    /// All shares, by name.
    View GET "/bramble/shares" shares() -> Vec<crate::ShareStatus>;
    /// Adds a share, if every board that answers can mount it. With `force`, also if not.
    Admin POST "/bramble/shares/{name}" add_share(name; force: bool) with (model::ShareWish) -> crate::ShareReport;
    /// Changes a share, on the same terms. The containers that use it restart.
    Admin PUT "/bramble/shares/{name}" change_share(name; force: bool) with (model::ShareWish) -> crate::ShareReport;
    /// Tries a share from every board.
    Admin POST "/bramble/shares/{name}/trial" try_share(name) -> crate::ShareReport;
    /// Removes a share that nothing uses. Its files stay on the server.
    Admin DELETE "/bramble/shares/{name}" remove_share(name) -> ();
    /// Which boards have which local volumes and folders.
    View GET "/bramble/local-volumes" local_volumes() -> Vec<LocalVolume>;
    /// Makes a node's copy of a local volume the valid one.
    Admin PUT "/bramble/local-volumes/use" use_copy(; name: &str, node: &str) -> ();
    /// Lets a local volume's services start without its lost copies.
    Admin POST "/bramble/local-volumes/start-empty" start_empty(; name: &str) -> ();
    /// The replicated volumes, each as its `Volume` and the `Reports` of its boards.
    Admin GET "/bramble/volumes" replicated_volumes() -> Value;
    /// Continues with a board's outdated copy of a replicated volume.
    Admin POST "/bramble/volumes/{name}/accept-outdated" accept_outdated(name; board: &str) -> ();
    /// The disks of all boards.
    View GET "/bramble/disks" disks() -> DiskList;
    /// The disks of the board that is asked.
    View GET "/bramble/board/disks" board_disks() -> Vec<DataDisk>;
    /// What the move of its system to one of its disks would do to the board that is asked.
    Admin GET "/bramble/board/system-move/{disk}" plan_own_system_move(disk) -> crate::SystemMovePlan;
    /// The same for a node's board.
    Admin GET "/bramble/nodes/{id}/system-move/{disk}" plan_system_move(id, disk) -> crate::SystemMovePlan;
    /// Acts on a disk of the board that is asked.
    Admin POST "/bramble/board/disks/{disk}" change_disk(disk) with (DiskAction) -> ();
    /// Acts on a disk of a node's board.
    Admin POST "/bramble/nodes/{id}/disks/{disk}" change_node_disk(id, disk) with (DiskAction) -> ();

    // === Undo ===

    /// The restores, put-backs, deletions and removals whose files are set aside on boards that answer, the newest first.
    Admin GET "/bramble/undo" undoable() -> Vec<Undoable>;
    /// Undoes such an action.
    Admin POST "/bramble/undo" undo() with (UndoWish) -> UndoOutcome;
    /// Deletes an action's files for good.
    Admin POST "/bramble/undo/delete" delete_set_aside() with (UndoWish) -> ();
    /// Says how many files an action would take, and whether it could be undone. Changes nothing.
    Admin PUT "/bramble/undo/outlook" undo_outlook() with (OutlookWish) -> Vec<RestoreNotice>;

    // === Files ===

    /// The entry at a path of a board's volume, and of a folder the next 500 entries whose names contain `search`. Links are never followed. `unsorted` is faster for reading all pages.
    Admin GET "/bramble/nodes/{id}/files/{volume}" list_files(id, volume; path: &str, after: Option<&str>, search: Option<&str>, unsorted: bool) -> FileListing;
    /// Makes a folder, renames or deletes entries, or sets an entry's attributes. With `undo`, an ID as for an operation, deleted entries are set aside.
    Admin POST "/bramble/nodes/{id}/files/{volume}" change_files(id, volume; undo: Option<&str>) with (FileChange) -> ();
    /// The bytes of a file, or at most `length` bytes from `offset`.
    Admin GET "/bramble/nodes/{id}/files/{volume}/content" read_file(id, volume; path: &str, offset: Option<u64>, length: Option<u64>) -> Value;
    /// Writes the body at `offset`, and puts the file in place once it has `size` bytes. Without `offset`, only the status. `replace` is `any`, or the time of the file to replace. `mode` is decimal, and `owner` is `UID:GID`.
    Admin PUT "/bramble/nodes/{id}/files/{volume}/content" write_file(id, volume; path: &str, size: Option<u64>, modified: &str, offset: Option<u64>, replace: Option<&str>, mode: Option<u64>, owner: Option<&str>) -> UploadStatus;
    /// All entries below a folder, one on each line, parents first. Each name is a path from that folder.
    Admin GET "/bramble/nodes/{id}/files/{volume}/tree" walk_files(id, volume; path: &str) -> FileEntry;
    /// A folder as a tar archive.
    Admin GET "/bramble/nodes/{id}/files/{volume}/archive" pack_files(id, volume; path: &str) -> Value;
    /// Unpacks the body into a folder: a tar archive, which may be compressed by gzip or zstd. Without `owners`, entries get the owner of their folder. Devices and pipes are left out.
    Admin PUT "/bramble/nodes/{id}/files/{volume}/archive" unpack_files(id, volume; path: &str, owners: bool, replace: bool) -> Unpacked;
    /// Unpacks the volume's tar or zip archive `from` into a folder. Each line of the response has the progress, and the last has the result or `error`.
    Admin POST "/bramble/nodes/{id}/files/{volume}/archive" unpack_stored(id, volume; from: &str, path: &str, owners: bool, replace: bool, codepage: Option<&str>) -> Unpacked;
    /// A listing of a readable partition. The disk is never written to.
    Admin GET "/bramble/nodes/{id}/partitions/{partition}" list_partition(id, partition; path: &str, after: Option<&str>) -> FileListing;

    // === Backups ===

    /// The secret of the first place, or of the place `second`, with its data.
    Admin GET "/bramble/backup" backup_place(; place: Option<&str>) -> Secret;
    /// Sets the place whose secret has this name, and keeps its schedule.
    Admin POST "/bramble/backup" set_backup_place() with (SecretSpec) -> ();
    /// Lets held snapshots expire, and returns them.
    Admin POST "/bramble/backup/release" release_holds() with (HoldRelease) -> Vec<AppSnapshot>;
    /// Has the board perform an `Action` on a `Repository` with its `Key`. Lines of the reply report progress, and the last one the result.
    Admin POST "/bramble/board/backup" backup_work() with (Value) -> Value;
    /// Chooses the backups for a restore, and changes nothing. To agree to the plan, start its operations.
    Admin PUT "/bramble/restores/plan" plan_restore() with (RestoreWish) -> RestorePlan;
    /// Takes the version and the secrets of a forgotten app from a backup of the cluster, as a plan asks. Deploys nothing.
    Admin POST "/bramble/restores/recall" recall_app() with (AppRecall) -> ();
    /// Says what the restore of a cluster would do, and changes nothing.
    Admin POST "/bramble/board/restore-cluster/plan" plan_cluster_restore() with (RestoreClusterRequest) -> RestoreClusterPlan;
    /// Makes the board the manager of a saved cluster, and returns the operation that brings the rest back. If that cluster is running, the operation only brings back what is missing.
    Admin POST "/bramble/board/restore-cluster" restore_cluster() with (RestoreClusterRequest) -> OperationId;

    // === Settings ===

    /// The floating address as the board sees it, also without a quorum.
    View GET "/bramble/address" floating_address() -> FloatingStatus;
    /// Sets the floating address to an IPv4 address, or to `dhcp`. 400 if it is in another subnet, 409 if it is in use.
    Admin PUT "/bramble/address" set_floating_address(; setting: &str) -> FloatingStatus;
    /// Removes the floating address.
    Admin DELETE "/bramble/address" remove_floating_address() -> FloatingStatus;
    /// The routes and their certificates.
    View GET "/bramble/https" https() -> HttpsStatus;
    /// Has the cluster order certificates from an ACME server.
    Admin PUT "/bramble/https/acme" set_acme() with (AcmeSettings) -> ();
    /// Ends the orders.
    Admin DELETE "/bramble/https/acme" stop_acme() -> ();
    /// Replaces the local authority and its certificates.
    Admin POST "/bramble/https/authority/replace" replace_authority() -> ();
    /// Replaces a certificate now.
    Admin POST "/bramble/https/certificates/{name}/renew" renew_certificate(name) -> ();
    /// The alerts and their targets, without URLs and logins.
    View GET "/bramble/alerts" alerts() -> AlertStatus;
    /// Changes the options that are given.
    Admin PUT "/bramble/alerts/settings" set_alert_options() with (AlertOptions) -> ();
    /// Adds or replaces a target.
    Admin PUT "/bramble/alerts/targets/{name}" set_alert_target(name) with (AlertTarget) -> ();
    /// Removes a target.
    Admin DELETE "/bramble/alerts/targets/{name}" remove_alert_target(name) -> ();
    /// Sends a test to one target. A failure is part of the reply.
    Admin POST "/bramble/alerts/targets/{name}/test" test_alert_target(name) -> Vec<TestResult>;
    /// Sends a test to all targets, and to the ping's server.
    Admin POST "/bramble/alerts/test" test_alerts() -> Vec<TestResult>;
    /// Has the leader ping a URL regularly.
    Admin PUT "/bramble/alerts/ping" set_ping() with (AlertPing) -> ();
    /// Ends the ping.
    Admin DELETE "/bramble/alerts/ping" stop_ping() -> ();
    /// The UPS that the boards watch, and what it reports now.
    View GET "/bramble/ups" ups() -> model::ups::UpsStatus;
    /// Tries a NUT server, and has the boards watch its UPS.
    Admin PUT "/bramble/ups" set_ups() with (model::ups::UpsRequest) -> ();
    /// Ends the watch. Apps that were stopped for a low battery start again.
    Admin DELETE "/bramble/ups" remove_ups() -> ();
    /// Starts the apps that were stopped for a low battery, without waiting for the NUT server.
    Admin POST "/bramble/ups/resume" resume_after_outage() -> ();
    /// Adds or replaces the cluster's login to a registry.
    Deploy PUT "/bramble/logins/{registry}" set_login(registry) with (RegistryLogin) -> ();

    // === Access ===

    /// The client certificates that have not expired.
    Admin GET "/bramble/contexts" contexts() -> Vec<Grant>;
    /// Issues a client certificate.
    Admin POST "/bramble/contexts" create_context() with (ContextRequest) -> ClientCredentials;
    /// Revokes the client certificate whose ID has this prefix.
    Admin DELETE "/bramble/contexts/{id}" revoke_context(id) -> ();
    /// The devices of the VPN with their last contacts, and the way from the internet to the cluster.
    Admin GET "/bramble/devices" devices() -> RemoteStatus;
    /// Adds a device. The client makes its keys, and sends only the public key.
    Admin POST "/bramble/devices" add_device() with (NewDevice) -> RemoteStatus;
    /// Revokes a device.
    Admin DELETE "/bramble/devices/{name}" revoke_device(name) -> ();
    /// The join key, the unlock key, and the nodes that lack the current keys.
    Admin GET "/bramble/keys" keys() -> KeyStatus;
    /// Replaces the join key, or with `all` every key. That ends the client's own certificate too.
    Admin POST "/bramble/keys/rotate" rotate_keys(; all: bool) -> KeyStatus;
}

/// [`write_file`] for an upload.
pub fn upload_file(node: &str, volume: &str, upload: &FileUpload) -> Call<UploadStatus> {
    let replace = match upload.replace {
        Replace::Nothing => None,
        Replace::Any => Some("any".to_owned()),
        Replace::Version(time) => Some(time.to_string()),
    };
    write_file(
        node,
        volume,
        &upload.path,
        upload.size,
        &upload.modified.to_string(),
        upload.offset,
        replace.as_deref(),
        upload.mode.map(u64::from),
        upload.owner.map(|owner| owner.to_string()).as_deref(),
    )
}
