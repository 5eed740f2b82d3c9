//! Keeps programs and unfinished imports apart: a program would start on half-copied data, and the import
//! would overwrite what the program writes.
//!
//! The check is not part of the review, because an import has its own deployment reviewed while it copies.

use management::UnfinishedImport;
use model::errdefs::Error;
use model::{Service, first_names};
use state::{Change, Object, Transaction, View};

/// Refuses a transaction that lets a program and an import have the same volume.
pub(crate) fn check(view: &View, transaction: &Transaction) -> Result<(), Error> {
    for change in &transaction.changes {
        match change {
            Change::Create(Object::Service(new)) | Change::Update(Object::Service(new)) => {
                check_mounts(view, new)?;
            }
            Change::Create(Object::Config(new)) | Change::Update(Object::Config(new)) => {
                if let Some(import) = UnfinishedImport::of_config(&new.spec) {
                    check_unused(view, &import)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}

fn check_mounts(view: &View, service: &Service) -> Result<(), Error> {
    // Earlier releases let services mount such volumes. Those services can still be changed.
    let old = view.service(&service.id);
    let is_new = |name: &&str| old.is_none_or(|old| !old.spec.task_template.mounts_volume(name));

    for volume in service.spec.task_template.volumes().filter(is_new) {
        if let Some(import) = view.import_of_volume(volume) {
            return Err(Error::Conflict(import.refusal(volume)));
        }
    }
    Ok(())
}

fn check_unused(view: &View, import: &UnfinishedImport) -> Result<(), Error> {
    for volume in &import.volumes {
        if let Some(operation) = view.operations().find(|operation| operation.locks(volume)) {
            return Err(Error::Conflict(format!(
                "the import of {} would overwrite the volume {volume}, which is in use by the operation \"{}\": \
                 wait for it (bramble operation follow {}), or cancel it",
                import.app, operation.title, operation.id
            )));
        }

        let users = view.users_of_volume(volume);
        let users: Vec<String> = users.map(|user| user.spec.name.clone()).collect();

        if !users.is_empty() {
            return Err(Error::Conflict(format!(
                "the import of {} would overwrite the volume {volume}, which is in use by {}. To keep that \
                 data, give the import up: docker config rm {}",
                import.app,
                first_names(&users),
                import.config_name()
            )));
        }
    }
    Ok(())
}
