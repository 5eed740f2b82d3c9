//! Volumes that tasks of the role `deploy` don't get (`spec/src/confinement.rs`).

use super::Container;
use exec::Error;
use fsutil::threads::run_blocking;
use spec::{ReservedVolume, is_confined, is_privileged};
use volumes::Use;

impl Container {
    /// Rejects a confined task that would use a reserved volume. The names in `uses` have their templates filled in.
    pub(super) async fn check_reserved_volumes(&self, uses: &[Use]) -> Result<(), Error> {
        if !is_confined(&self.task.origin.service_labels) {
            return Ok(());
        }
        let volumes = self.engine.volumes.clone();
        let names: Vec<String> = uses.iter().map(|used| used.name.clone()).collect();
        let checked = run_blocking(move || {
            for name in names {
                let (options, users) = volumes.options_and_users(&name)?;
                let privileged = users
                    .iter()
                    .find(|task| is_privileged(&task.spec, &task.origin.service_labels));
                let user = privileged.map(|task| task.origin.service_name.as_str());
                if let Some(reserved) = ReservedVolume::of(&name, options.as_ref(), user) {
                    return Err(Error::Fatal(reserved.refusal(&name)));
                }
            }
            Ok(())
        });
        checked.await?
    }
}
