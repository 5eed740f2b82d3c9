//! `bramble password`: the passwords of the web page, and of routes with a sign-in. The cluster stores a hash of each password that a user has set. Until then, the
//! administrators' password is derived from the join key, which boards keep in their state folder.

use crate::{Output, Socket, print_json};
use anyhow::{bail, ensure};
use clap::Args;
use client::ApiClient;
use management::api;
use model::password;
use model::settings::{ROUTES_PASSWORD, Setting};
use model::{AccessRole, BoardReport, Cluster, ClusterSpec, Hidden, settings};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use workflows::credentials::Credentials;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble password                              on a board: show the first password of the web page
  bramble password --new                        generate a new password
  echo 'my own password' | bramble password --stdin
  bramble password --role view --new            generate a password for read-only access
  bramble password --role view --off            remove that password
  bramble password --routes --new               generate the password for routes with a sign-in

The page is at http://CLUSTER.local:2378, and on that port of every board. Sign in only there: port 80 may
belong to a service. The admin password gives full access. The view role is read-only, and the deploy role
can also start and change services. Changing a password signs out everyone who used the old password.
Until the admin password is changed, the password from Raspberry Pi Imager opens a new cluster's page too.";

/// Reads the join key of the named cluster from a board's state folder. Only the daemon's program can.
pub type JoinKeys = fn(&Path, &str) -> anyhow::Result<Option<Hidden<String>>>;

/// `bramble password`
#[derive(Args)]
pub struct Arguments {
    /// Role of the password: view, deploy or admin.
    #[arg(long, value_parser = role, default_value = "admin")]
    role: AccessRole,
    /// Change the password for routes with the label bramble.sign_in instead.
    #[arg(long, conflicts_with = "role")]
    routes: bool,
    /// Generate a new password and print it.
    #[arg(long, conflicts_with = "stdin")]
    new: bool,
    /// Read the new password from the first line of standard input.
    #[arg(long, conflicts_with = "json")]
    stdin: bool,
    /// Remove the password of the view or deploy role, or of routes.
    #[arg(long, conflicts_with_all = ["new", "stdin", "json"])]
    off: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    socket: Socket,
}

fn role(text: &str) -> Result<AccessRole, String> {
    AccessRole::parse(text).ok_or_else(|| "must be view, deploy or admin".to_owned())
}

pub(crate) async fn run(arguments: Arguments, keys: JoinKeys) -> anyhow::Result<()> {
    let api_client = arguments.socket.client()?;
    if arguments.routes {
        return of_routes(&api_client, &arguments, keys).await;
    }
    let role = arguments.role;
    if arguments.off {
        ensure!(
            role != AccessRole::Admin,
            "the admin password cannot be removed: use --new to change it"
        );
        store(&api_client, &settings::password(role), None).await?;
        println!("Removed the password of the role {role}.");
        return Ok(());
    }
    if arguments.stdin {
        let password = ask()?;
        choose(&api_client, Some(role), &password, keys).await?;
        println!("The password is changed.");
        return Ok(());
    }
    let password = match arguments.new {
        true => renew(&api_client, &settings::password(role)).await?,
        false => current(&api_client, role, keys).await?,
    };
    show(&password, arguments.output)
}

fn show(password: &Hidden<String>, output: Output) -> anyhow::Result<()> {
    if output.json {
        return print_json(&serde_json::json!({ "Password": password.reveal() }));
    }
    println!("{}", password.reveal());
    Ok(())
}

fn ask() -> anyhow::Result<Hidden<String>> {
    let question = format!("New password, {} characters or more: ", password::MIN_LENGTH);
    Ok(Hidden::new(crate::question::ask(&question)?))
}

async fn of_routes(api_client: &ApiClient, arguments: &Arguments, keys: JoinKeys) -> anyhow::Result<()> {
    if arguments.off {
        store(api_client, &ROUTES_PASSWORD, None).await?;
        println!("Removed the password for routes. Nobody can sign in there now.");
    } else if arguments.stdin {
        choose(api_client, None, &ask()?, keys).await?;
        println!("The password is changed.");
    } else {
        ensure!(
            arguments.new,
            "the password for routes cannot be shown: run bramble password --routes --new to generate a new one"
        );
        show(&renew(api_client, &ROUTES_PASSWORD).await?, arguments.output)?;
    }
    Ok(())
}

/// The current password, if it can be shown.
async fn current(api_client: &ApiClient, role: AccessRole, keys: JoinKeys) -> anyhow::Result<Hidden<String>> {
    let new = match role {
        AccessRole::Admin => "bramble password --new".to_owned(),
        role => format!("bramble password --role {role} --new"),
    };
    let labels = cluster(api_client).await?.spec.labels.unwrap_or_default();
    if settings::password(role).is_set(&labels) {
        bail!("the password was changed and cannot be shown: run {new} to generate a new one");
    }
    ensure!(
        role == AccessRole::Admin,
        "the role {role} has no password: run {new} to generate one"
    );
    match first(api_client, keys).await? {
        Some(password) => Ok(password),
        None => bail!(
            "the initial password cannot be shown: the cluster has no join key, or the board's state folder is not visible from here. \
             Run bramble password on a board, or {new} to generate a new password"
        ),
    }
}

/// The initial password, derived from the join key, if this board has its cluster's key.
pub(crate) async fn first(api_client: &ApiClient, keys: JoinKeys) -> anyhow::Result<Option<Hidden<String>>> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Info {
        docker_root_dir: PathBuf,
    }
    if !api_client.is_local() {
        return Ok(None);
    }
    let info: Info = api_client.get("/info").await?;
    let report: BoardReport = api_client.call(api::board()).await?;
    let key = report
        .cluster
        .map(|cluster| keys(&info.docker_root_dir, &cluster));
    Ok(key.transpose()?.flatten().map(|key| password::first(&key)))
}

async fn renew(api_client: &ApiClient, setting: &Setting<String>) -> anyhow::Result<Hidden<String>> {
    let password = password::random().map_err(anyhow::Error::msg)?;
    set(api_client, setting, &password).await?;
    Ok(password)
}

/// Sets a password chosen by the user for a role, or without a role for routes. No two of them may share a password.
///
/// # Errors
/// If the password is too short or taken, or the cluster can't store it.
pub async fn choose(
    api_client: &ApiClient,
    role: Option<AccessRole>,
    password: &Hidden<String>,
    keys: JoinKeys,
) -> anyhow::Result<()> {
    let labels = cluster(api_client).await?.spec.labels.unwrap_or_default();
    let first = match settings::ADMIN_PASSWORD.is_set(&labels) {
        true => None,
        // Non-root users of the socket cannot read the join key, but may still set a password.
        false => first(api_client, keys).await.unwrap_or_default(),
    };
    let is_first_unknown = first.is_none() && !settings::ADMIN_PASSWORD.is_set(&labels);
    let credentials = Credentials::new(&labels, first);
    let Some(role) = role else {
        if let Some(other) = credentials.role_of(password) {
            bail!("the role {other} has this password already: choose another one for routes");
        }
        ensure!(
            !(is_first_unknown && password::looks_generated(password.reveal())),
            "this may be the initial admin password, which cannot be checked from here: choose another one for routes"
        );
        return set(api_client, &ROUTES_PASSWORD, password).await;
    };
    ensure!(
        !Credentials::opens_routes(&labels, password),
        "routes have this password already: choose another one for the role {role}"
    );
    if let Some(other) = credentials.other_role(password, role) {
        bail!("the role {other} has this password already: choose another one for the role {role}");
    }
    set(api_client, &settings::password(role), password).await
}

async fn set(
    api_client: &ApiClient,
    setting: &Setting<String>,
    password: &Hidden<String>,
) -> anyhow::Result<()> {
    let record = password::record(password).map_err(anyhow::Error::msg)?;
    store(api_client, setting, Some(record)).await
}

async fn store(
    api_client: &ApiClient,
    setting: &Setting<String>,
    record: Option<String>,
) -> anyhow::Result<()> {
    let set = |spec: &mut ClusterSpec| setting.set(spec, record.clone());
    Ok(api_client.change("/swarm", set).await?)
}

/// The cluster. Without a quorum, it comes from this board's own copy, as the page's passwords do.
pub(crate) async fn cluster(api_client: &ApiClient) -> anyhow::Result<Cluster> {
    let error = match api_client.get("/swarm").await {
        Err(error) if error.status() == 503 => error,
        found => return Ok(found?),
    };

    let info: serde_json::Value = api_client.get("/info").await?;
    let own = Option::<Cluster>::deserialize(&info["Swarm"]["Cluster"])?;
    Ok(own.ok_or(error)?)
}
