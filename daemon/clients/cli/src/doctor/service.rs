//! The trial of a service on each board, with a volume, an overlay network and a published port.
//!
//! It needs no registry: the image is empty, and each task mounts its board's `bramble` program. Each task calls the next board's.

use super::boards::Board;
use super::cleanup::RunName;
use super::findings::Finding;
use super::task;
use anyhow::Context as _;
use client::{ApiClient, Upload};
use futures::future::join_all;
use http::Method;
use management::api;
use model::{Availability, Node, Task};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// For all tasks to run, and then for their calls and for the published port.
const START_TIMEOUT: Duration = Duration::from_secs(90);
const TRAFFIC_TIMEOUT: Duration = Duration::from_secs(30);
const INTERVAL: Duration = Duration::from_millis(500);
/// The restart delay, in nanoseconds.
const RESTART_DELAY: u64 = 100_000_000;
/// The restarts of a task. Only the first is needed if all is well.
const MAX_RESTARTS: u64 = 3;

/// A board that can run the service.
pub struct Place<'a> {
    name: &'a str,
    node: &'a Node,
    program_mounts: &'a [(String, String)],
}

/// The service of one board, and what its log has shown.
pub struct Trial<'a> {
    place: &'a Place<'a>,
    service: String,
    log: String,
    /// Why the log could not be read.
    error: Option<String>,
}

/// The boards that can run the service, and notes on the others.
pub fn choose(boards: &[Board]) -> (Vec<Place<'_>>, Vec<Finding>) {
    let (mut places, mut notes) = (Vec::new(), Vec::new());
    for board in boards {
        let (Some(node), Some(hardware)) = (&board.node, &board.hardware) else {
            continue;
        };
        let (name, program_mounts) = (board.name.as_str(), hardware.program_mounts.as_slice());
        // The condition that follows from under-voltage may not have reached the leader yet.
        let is_weak = hardware.power.is_some_and(|trial| trial.under_voltage);
        if board.is_unfit || is_weak || node.spec.availability != Availability::Active {
            notes.push(Finding::note(
                "service",
                format!("{name} is not tried: it is drained, paused, or unfit for new tasks"),
            ));
        } else if program_mounts.is_empty() {
            notes.push(Finding::problem(
                "service",
                format!("{name} is not tried: it can't write to its run folder"),
            ));
        } else {
            places.push(Place {
                name,
                node,
                program_mounts,
            });
        }
    }
    (places, notes)
}

/// Imports an empty image, and returns its id. Boards ask no registry for an id.
async fn import_image(api_client: &ApiClient, run: &RunName, architecture: &str) -> anyhow::Result<String> {
    // With the run's name in it, no other image shares the layer.
    let (mut archive, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
    header.set_size(0);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    archive.append_data(&mut header, run.to_string(), std::io::empty())?;
    let path =
        format!("/images/create?fromSrc=-&repo={run}&tag={architecture}&platform=linux/{architecture}");
    let mut answer = Value::Null;
    let on_line = |line: &[u8]| answer = serde_json::from_slice(line).unwrap_or_default();
    let importing = api_client.upload(
        api::Call::<()>::new("POST", path),
        Upload::bytes(archive.into_inner()?),
        on_line,
    );
    let imported = tokio::time::timeout(TRAFFIC_TIMEOUT, importing).await;
    imported.ok().context("importing an image took too long")??;
    let id = answer["status"].as_str().map(str::to_owned);
    id.with_context(|| format!("importing an image: {answer}"))
}

fn spec(run: &RunName, place: &Place<'_>, image: &str, name: &str, peer: &str) -> Value {
    let bind = |(source, target): &(String, String)| json!({ "Type": "bind", "Source": source, "Target": target, "ReadOnly": true });
    let mut mounts: Vec<Value> = place.program_mounts.iter().map(bind).collect();
    let local = json!({ "DriverConfig": { "Name": "local" } });
    mounts.push(json!({ "Type": "volume", "Source": name, "Target": task::FOLDER, "VolumeOptions": local }));
    json!({
        "Name": name,
        "TaskTemplate": {
            "ContainerSpec": {
                "Image": image,
                "Command": ["/bramble", "doctor-task", peer],
                "Mounts": mounts,
                "StopSignal": "SIGKILL",
            },
            "RestartPolicy": { "Condition": "any", "Delay": RESTART_DELAY, "MaxAttempts": MAX_RESTARTS },
            "Placement": { "Constraints": [format!("node.id=={}", place.node.id)] },
            "Networks": [{ "Target": run.to_string() }],
        },
    })
}

/// Creates the network, the images and the services. The first service publishes a port that the cluster chooses.
pub async fn create<'a>(
    api_client: &ApiClient,
    run: &RunName,
    places: &'a [Place<'a>],
) -> anyhow::Result<Vec<Trial<'a>>> {
    let network = json!({ "Name": run.to_string(), "Driver": "overlay" });
    api_client
        .ask(Method::POST, "/networks/create", Some(network))
        .await?;
    let (mut images, mut trials) = (BTreeMap::new(), Vec::new());
    for (number, place) in places.iter().enumerate() {
        let (_, architecture) = place.node.description.platform.normal();
        if !images.contains_key(&architecture) {
            let id = Box::pin(import_image(api_client, run, &architecture)).await?;
            images.insert(architecture.clone(), id);
        }
        let [service, peer] = [number, (number + 1) % places.len()].map(|number| format!("{run}-{number}"));
        let mut spec = spec(run, place, &images[&architecture], &service, &peer);
        if number == 0 {
            spec["EndpointSpec"] = json!({ "Ports": [{ "Protocol": "tcp", "TargetPort": task::PORT }] });
        }
        api_client
            .ask(Method::POST, "/services/create", Some(spec))
            .await?;
        trials.push(Trial {
            place,
            service,
            log: String::new(),
            error: None,
        });
    }
    Ok(trials)
}

impl Trial<'_> {
    /// The rest of the last line with this text. Lines begin with the binary header of their frame.
    fn after(&self, text: &str) -> Option<&str> {
        let (_, rest) = self.log.rsplit_once(text)?;
        Some(rest.lines().next().unwrap_or_default())
    }

    fn is_serving(&self) -> bool {
        self.after(task::VOLUME_KEPT)
            .or(self.after(task::VOLUME_FAILED))
            .is_some()
    }

    async fn read_log(&mut self, api_client: &ApiClient) {
        let path = format!("/services/{}/logs?stdout=1&stderr=1&tail=50", self.service);
        match api_client.ask(Method::GET, &path, None).await {
            Ok(log) => (self.log, self.error) = (String::from_utf8_lossy(&log).into_owned(), None),
            Err(error) => self.error = Some(format!("{error:#}")),
        }
    }

    /// Why no task serves.
    async fn explain(&self, api_client: &ApiClient) -> String {
        let filters = json!({ "service": [self.service] }).to_string();
        let filters: String = form_urlencoded::byte_serialize(filters.as_bytes()).collect();
        let tasks: Vec<Task> = api_client
            .get(&format!("/tasks?filters={filters}"))
            .await
            .unwrap_or_default();
        let of_task = tasks.iter().find_map(|task| task.status.err.clone());
        let state = tasks.iter().map(|task| task.status.state).min();
        let state = state.map(|state| format!("it is {}", state.as_str()));
        let cause = of_task.or(self.error.clone()).or(state);
        let output = self
            .log
            .lines()
            .last()
            .map(|line| format!("; its last line: {}", line.get(8..).unwrap_or(line)));
        format!(
            "{}{}",
            cause.as_deref().unwrap_or("it has no task"),
            output.unwrap_or_default()
        )
    }
}

/// Reads the logs of the trials that are not done, until all are or the time is over.
async fn follow(
    api_client: &ApiClient,
    trials: &mut [Trial<'_>],
    limit: Duration,
    is_done: fn(&Trial<'_>) -> bool,
) {
    let deadline = Instant::now() + limit;
    while !trials.iter().all(is_done) && Instant::now() < deadline {
        sleep(INTERVAL).await;
        let waiting = trials.iter_mut().filter(|trial| !is_done(trial));
        join_all(waiting.map(|trial| trial.read_log(api_client))).await;
    }
}

/// Waits for the tasks' results. Traffic is tried only if `tries_traffic` and all tasks run, so that one cause gives one problem.
pub async fn watch(api_client: &ApiClient, mut trials: Vec<Trial<'_>>, tries_traffic: bool) -> Vec<Finding> {
    follow(api_client, &mut trials, START_TIMEOUT, |trial| trial.is_serving()).await;
    let (mut found, mut of_volumes) = (Vec::new(), Vec::new());
    for trial in &trials {
        let board = trial.place.name;
        let volume_error = match trial.after(task::VOLUME_FAILED) {
            None if trial.log.matches(task::VOLUME_WRITTEN).count() > 1 && !trial.is_serving() => {
                Some("the file was gone")
            }
            error => error,
        };
        if let Some(error) = volume_error {
            let failed = Finding::problem(
                "volume",
                format!("{board} did not keep a file for the next task: {error}"),
            );
            of_volumes.push(failed.advise("check the board's card or data disk"));
        } else if trial.is_serving() {
            found.push(Finding::ok(
                "service",
                format!("{board} starts and restarts a task, and has its log"),
            ));
            of_volumes.push(Finding::ok(
                "volume",
                format!("{board} keeps a file for the next task"),
            ));
        } else {
            let text = format!("{board} does not run a task: {}", trial.explain(api_client).await);
            found.push(
                Finding::problem("service", text).advise("see journalctl --unit bramble on that board"),
            );
        }
    }
    found.extend(of_volumes);
    if !tries_traffic || !trials.iter().all(Trial::is_serving) {
        found.push(Finding::note(
            "network",
            "traffic between tasks is not tried until the problems above are mended".to_owned(),
        ));
        return found;
    }
    follow(api_client, &mut trials, TRAFFIC_TIMEOUT, |trial| {
        trial.after(task::CALL_ANSWERED).is_some()
    })
    .await;
    found.extend(
        trials
            .iter()
            .zip(trials.iter().cycle().skip(1))
            .map(|(from, to)| judge_call(from, to)),
    );
    found.extend(Box::pin(try_port(api_client, &trials)).await);
    found
}

fn judge_call(from: &Trial<'_>, to: &Trial<'_>) -> Finding {
    let (board, other) = (from.place.name, to.place.name);
    if from.after(task::CALL_ANSWERED).is_some() {
        return Finding::ok(
            "network",
            format!("a task on {board} reaches one on {other} by its service's name"),
        );
    }
    let error = from.after(task::CALL_FAILED).unwrap_or("no result in time");
    Finding::problem(
        "network",
        format!("a task on {board} can't reach one on {other}: {error}"),
    )
    .advise("stop firewalls on the boards that filter forwarded packets, and give all boards the same MTU")
}

/// Calls the first service's published port at every board.
async fn try_port(api_client: &ApiClient, trials: &[Trial<'_>]) -> Vec<Finding> {
    let Some(first) = trials.first().filter(|_| api_client.is_local()) else {
        return vec![Finding::note(
            "port",
            "a published port is tried only if the doctor runs on a board".to_owned(),
        )];
    };
    let service: Value = api_client
        .get(&format!("/services/{}", first.service))
        .await
        .unwrap_or_default();
    let port = service["Endpoint"]["Ports"][0]["PublishedPort"].as_u64();
    let Some(port) = port.and_then(|port| u16::try_from(port).ok()) else {
        return vec![Finding::problem(
            "port",
            "the service got no published port".to_owned(),
        )];
    };
    let deadline = Instant::now() + TRAFFIC_TIMEOUT;
    let at_board = async |place: &Place<'_>| {
        let (board, address) = (place.name, place.node.status.addr.as_deref().unwrap_or_default());
        loop {
            match task::call(address, port).await {
                Ok(()) => return Finding::ok("port", format!("{board} answers at a published port")),
                Err(_) if Instant::now() < deadline => sleep(INTERVAL).await,
                Err(error) => {
                    let text =
                        format!("{board} does not answer at the published port {address}:{port}: {error}");
                    return Finding::problem("port", text)
                        .advise("open published ports in firewalls on or before the board");
                }
            }
        }
    };
    join_all(trials.iter().map(|trial| at_board(trial.place))).await
}
