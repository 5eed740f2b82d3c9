//! The process of a command in a container: the container's own, with what the command has differently.

use super::Local;
use crate::exec_store::Exec;
use crate::oci::{self, User};
use exec::local::ContainerList as _;
use fsutil::threads::run_blocking;
use model::errdefs::Error;
use model::{ContainerSpec, LocalContainer, LocalLayers};
use oci_spec::runtime::Process;
use prost_types::Any;
use serde::Deserialize;
use std::path::Path;

/// The part of a container's spec that is read. An earlier release may have written the rest in other words than the crate knows.
#[derive(Deserialize)]
struct OwnProcess {
    process: Process,
}

/// The process that a container was started with.
async fn own_process(local: &Local, id: &str) -> Result<Process, Error> {
    let record = local.engine.client.record(id).await?;
    let record = record.ok_or_else(|| Error::NotFound(format!("No such container: {id}")))?;
    let spec: OwnProcess = serde_json::from_slice(&record.spec.unwrap_or_default().value)
        .map_err(|error| Error::Internal(format!("a container's spec can't be read: {error}")))?;
    Ok(spec.process)
}

/// The process of a command, in a terminal of so many rows and columns.
///
/// # Errors
/// [`Error::Invalid`] if there is no such user, or the working directory is no absolute path.
pub(super) async fn process(local: &Local, exec: &Exec, size: Option<(u32, u32)>) -> Result<Any, Error> {
    let (id, wanted) = (&exec.container.id, &exec.wanted);
    let mut process = own_process(local, id).await?;
    let mut env = process.env().clone().unwrap_or_default();
    if let Some(user) = user(local, &exec.container, &wanted.user).await? {
        process.set_user(oci::user(&user));
        set(&mut env, &format!("HOME={}", user.home.as_deref().unwrap_or("/")));
    }
    if wanted.tty && !env.iter().any(|line| line.starts_with("TERM=")) {
        env.push("TERM=xterm".to_owned());
    }
    wanted.env.iter().for_each(|line| set(&mut env, line));
    let size = size.filter(|_| wanted.tty);
    let size = size.and_then(|(height, width)| oci::console_size((height.into(), width.into())));
    process
        .set_args(Some(wanted.args.clone()))
        .set_env(Some(env))
        .set_terminal(Some(wanted.tty))
        .set_console_size(size);
    if !wanted.dir.is_empty() {
        if !Path::new(&wanted.dir).is_absolute() {
            return Err(Error::Invalid(format!(
                "the working directory '{}' is invalid, it needs to be an absolute path",
                wanted.dir
            )));
        }
        process.set_cwd(wanted.dir.clone().into());
    }
    if wanted.privileged {
        let all = oci::every_capability(local.engine.sysinfo);
        process
            .set_capabilities(Some(oci::all_sets(&all)?))
            .set_no_new_privileges(Some(false));
    }
    Ok(Any {
        type_url: "types.containerd.io/opencontainers/runtime-spec/1/Process".to_owned(),
        value: serde_json::to_vec(&process).map_err(Error::internal)?,
    })
}

/// The user that a command names, if it names one.
///
/// # Errors
/// [`Error::Invalid`] if the container has no such user.
pub(super) async fn user(
    local: &Local,
    container: &LocalContainer,
    name: &str,
) -> Result<Option<User>, Error> {
    if name.is_empty() {
        return Ok(None);
    }
    let (name, layers) = (name.to_owned(), local.layers(&container.id).await?);
    let spec = container.task.spec.container_spec.clone();
    let found = run_blocking(move || find_user(&name, &spec.unwrap_or_default(), &layers)).await?;
    found.map(Some).map_err(|error| Error::Invalid(error.to_string()))
}

/// Finds the user of a command, who is in the groups that the container was given (`--group-add`), too.
fn find_user(name: &str, container: &ContainerSpec, layers: &LocalLayers) -> Result<User, exec::Error> {
    oci::resolve_user(name, container.groups.as_deref().unwrap_or_default(), layers)
}

/// Puts `NAME=value` in, or takes `NAME` out.
fn set(env: &mut Vec<String>, line: &str) {
    let name = line.split('=').next().unwrap_or_default();
    env.retain(|known| known.split('=').next() != Some(name));
    if line.contains('=') {
        env.push(line.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commands_user_is_in_the_containers_groups() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("etc")).unwrap();
        std::fs::write(root.path().join("etc/group"), "dialout:x:20:\n").unwrap();
        let layers = LocalLayers {
            upper: root.path().display().to_string(),
            ..LocalLayers::default()
        };
        let container = ContainerSpec {
            groups: Some(vec!["dialout".to_owned()]),
            ..ContainerSpec::default()
        };
        let user = find_user("1000:5", &container, &layers).unwrap();
        assert_eq!(user.groups, [5, 20]);
    }

    #[test]
    fn an_environment_is_changed_line_by_line() {
        let mut env = vec!["A=1".to_owned(), "AB=2".to_owned(), "C=3".to_owned()];
        for line in ["A=x=y", "C", "D=4", "AB="] {
            set(&mut env, line);
        }
        assert_eq!(env, ["A=x=y", "D=4", "AB="]);
    }
}
