//! `bramble app run`: a command in a [one-off container](model::one_off).

use super::process::{Process, exit_code, window_size};
use crate::platform::Signals;
use crate::terminal::show_progress;
use anyhow::Context as _;
use clap::Args;
use client::ApiClient;
use futures::TryStreamExt as _;
use http::Method;
use management::api::Call;
use model::one_off::{DATA_LABEL, READ_ONLY, SHARED, SOURCE_LABEL};
use serde_json::{Value, json};

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble app run shop migrate                           the service's own command, once
  bramble app run --share-data shop web ./manage import  write to the volumes beside the running service
  bramble app run --read-only --entrypoint sh shop web   look around in a service that does not start

The container has no ports or routes, and is removed at its end. The exit code is the command's.
A service with volumes must be stopped, unless you add --read-only or --share-data.";

/// The arguments of `bramble app run`.
#[derive(Args)]
pub struct OneOff {
    #[command(flatten)]
    process: Process,
    /// Run this program in place of the image's entry point.
    #[arg(long, value_name = "PROGRAM")]
    entrypoint: Option<String>,
    /// Mount the service's volumes and folders read-only.
    #[arg(long, conflicts_with = "share_data")]
    read_only: bool,
    /// Write to the service's volumes and folders while the service runs.
    #[arg(long)]
    share_data: bool,
    /// As in docker compose run; the container is always removed.
    #[arg(long = "rm")]
    _rm: bool,
    /// As in docker compose run; other services are never started.
    #[arg(long = "no-deps")]
    _no_deps: bool,
}

impl OneOff {
    /// Returns the command's exit code.
    pub(super) async fn run(self, api: &ApiClient) -> anyhow::Result<u8> {
        let name = Box::pin(self.create(api)).await?;
        let path = format!("/containers/{name}");
        let mut signals = Signals::catch()?;
        let start = async {
            let attached = api
                .attach(&format!("{path}/attach?stream=1&stdin=1&stdout=1&stderr=1"), None)
                .await?;
            // The wait begins before the start, as the exit code is removed with the container.
            let ending = api.open(post(format!("{path}/wait?condition=removed"))).await?;
            api.open(post(format!("{path}/start"))).await.map(drop)?;
            anyhow::Ok((attached, ending))
        };
        let started = tokio::select! {
            started = Box::pin(start) => started,
            _ = signals.next() => Err(anyhow::anyhow!("interrupted while the container was starting")),
        };
        if started.is_err() {
            remove(api, &name).await;
        }
        let (attached, ending) = started?;
        let lost = || format!("the command may still be running: see docker logs --follow {name}");
        let relayed = Box::pin(self.process.relay(api, &path, attached, &mut signals)).await;
        let reply = ending
            .into_data_stream()
            .map_ok(|piece| piece.to_vec())
            .try_concat();
        let code = match relayed.with_context(lost)? {
            Some(code) => code,
            None => tokio::select! {
                code = signals.next() => code,
                reply = reply => {
                    let reply: Value = serde_json::from_slice(&reply.with_context(lost)?).with_context(lost)?;
                    exit_code(&reply["StatusCode"]).with_context(lost)?
                }
            },
        };
        // An interrupted program gets its time to stop, unless a second signal comes.
        tokio::select! {
            _ = api.open(post(format!("{path}/stop"))) => {}
            _ = signals.next() => {}
        }
        // The leader hears late of a board's own removal, and would keep the data from the user's next command.
        remove(api, &name).await;
        Ok(code)
    }

    /// Returns the container's name.
    async fn create(&self, api: &ApiClient) -> anyhow::Result<String> {
        let Process { app, service, .. } = &self.process;
        let programs = apps::programs(api, app, std::slice::from_ref(service)).await?;
        let source = &programs.first().context("the service was removed")?.full_name;
        let name = format!("{source:.50}-run-{:08x}", rand::random::<u32>());
        let call = post(format!("/containers/create?name={name}")).with(&self.request(source));
        show_progress(&format!("creating the container {name}"));
        // Without a timeout: the board may have to pull the image.
        api.work(call).await?;
        show_progress("");
        Ok(name)
    }

    fn request(&self, source: &str) -> Value {
        let mut request = self.process.request();
        request["OpenStdin"] = true.into();
        request["StdinOnce"] = true.into();
        request["HostConfig"] = json!({ "ConsoleSize": window_size() });
        request["Labels"] = json!({ (SOURCE_LABEL): source });
        if let Some(access) = self
            .read_only
            .then_some(READ_ONLY)
            .or(self.share_data.then_some(SHARED))
        {
            request["Labels"][DATA_LABEL] = access.into();
        }
        if let Some(program) = &self.entrypoint {
            request["Entrypoint"] = json!([program]);
        }
        request
    }
}

fn post(path: String) -> Call<Value> {
    Call::new("POST", path)
}

async fn remove(api: &ApiClient, name: &str) {
    let removed = api
        .ask(Method::DELETE, &format!("/containers/{name}?force=1&v=1"), None)
        .await;
    // 409: its removal is in progress.
    if removed.is_err_and(|error| !matches!(error.status(), 404 | 409)) {
        eprintln!("warning: the container may be left: remove it with docker rm --force {name}");
    }
}
