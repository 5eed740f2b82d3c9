//! containerd by itself, as the limit for any orchestrator on top of it.
//!
//! The boards of a Bramble lab run it without their daemons. Containers get the spec of one of Bramble's tasks on the board's network, with
//! crun and three shared shims, and without logs or files for `/etc`.

use anyhow::{Context, Result};
use containerd::{Client, SNAPSHOTTER, snapshot};
use containerd_client::services::v1::snapshots::PrepareSnapshotRequest;
use containerd_client::services::v1::{
    Container, CreateContainerRequest, CreateTaskRequest, DeleteTaskRequest,
};
use futures::{TryStreamExt as _, future::try_join_all};
use lab::{Board, Lab, Stopwatch};
use prost_types::Any;
use serde_json::{Value, json};
use std::collections::HashMap;

use crate::Arguments;
use crate::measure::{self, MEASURED_TASKS};

/// The shared shims of a board.
const SHIMS: usize = 3;

/// A board's containerd, and the container that others are copied from.
struct Engine {
    client: Client,
    template: Container,
    /// The snapshot of the template's image.
    image: String,
}

/// Measures the rows that containerd has by itself. Stops the lab's daemons.
pub fn all(lab: &Lab, arguments: &Arguments, mut tell: impl FnMut(&str, String)) -> Result<()> {
    let boards = lab.boards();
    measure::run_service(lab, "template", boards.len(), &json!([{ "Target": "host" }]))?;
    boards.iter().try_for_each(Board::stop)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let engines = runtime.block_on(try_join_all(boards.iter().map(Engine::open)))?;

    let first = engines.first().context("a lab without boards")?;
    let started = runtime.block_on(first.start_all("memory", MEASURED_TASKS))?;
    tell(
        measure::PRIVATE_MEMORY,
        measure::private_memory(lab, lab.board(1))?,
    );
    runtime.block_on(first.end_all(&started))?;

    for round in 0..arguments.rounds {
        let name = format!("round{round}");
        let (before, since) = (measure::cpu(lab)?, Stopwatch::now());
        let starts = engines.iter().enumerate().map(|(n, engine)| {
            let share = (n..arguments.replicas).step_by(engines.len()).count();
            engine.start_all(&name, share)
        });
        let started = runtime.block_on(try_join_all(starts))?;
        let cost = measure::cost(since.seconds(), measure::cpu(lab)? - before);
        tell(
            &measure::creation(arguments.replicas, measure::HOST_NETWORK),
            cost,
        );
        let ends = engines.iter().zip(&started);
        runtime.block_on(try_join_all(ends.map(|(engine, ids)| engine.end_all(ids))))?;
    }
    Ok(())
}

impl Engine {
    /// Connects to a board's containerd, and ends the process of the one container there.
    async fn open(board: &Board) -> Result<Self> {
        let root = board.root().context("the board is off")?;
        let client = containerd::dial(&root.join("run/bramble/containerd/containerd.sock")).await;
        let client = client.map_err(anyhow::Error::msg)?;
        let template = client.records().await?.try_next().await?;
        let template = template.context("the board has no container")?;
        let image = snapshot::parent_of(&client, &template.snapshot_key).await?;
        let engine = Self {
            image: image.context("the container has no snapshot")?,
            client,
            template,
        };
        engine.end_all(std::slice::from_ref(&engine.template.id)).await?;
        Ok(engine)
    }

    /// Starts so many containers, one after the other in each shim. Returns their IDs.
    async fn start_all(&self, name: &str, count: usize) -> Result<Vec<String>> {
        let ids: Vec<String> = (0..count).map(|n| format!("{name}-{n}")).collect();
        let in_shim = async |shim: usize| {
            for id in ids.iter().skip(shim).step_by(SHIMS) {
                self.start(id, shim).await?;
            }
            anyhow::Ok(())
        };
        try_join_all((0..SHIMS).map(in_shim)).await?;
        Ok(ids)
    }

    async fn start(&self, id: &str, shim: usize) -> Result<()> {
        let request = PrepareSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: id.to_owned(),
            parent: self.image.clone(),
            labels: HashMap::from([("containerd.io/gc.root".to_owned(), "bench".to_owned())]),
        };
        let rootfs = self
            .client
            .snapshots()
            .prepare(request)
            .await?
            .into_inner()
            .mounts;
        let container = Some(Container {
            id: id.to_owned(),
            snapshot_key: id.to_owned(),
            spec: Some(self.spec(id, shim)?),
            ..self.template.clone()
        });
        self.client
            .containers()
            .create(CreateContainerRequest { container })
            .await?;
        let request = CreateTaskRequest {
            container_id: id.to_owned(),
            rootfs,
            options: Some(Any {
                type_url: containerd::SHIM_OPTIONS.to_owned(),
                value: containerd::shim_options("crun"),
            }),
            ..CreateTaskRequest::default()
        };
        self.client.tasks().create(request).await?;
        self.client.start(id, "").await?;
        Ok(())
    }

    fn spec(&self, id: &str, shim: usize) -> Result<Any> {
        let template = self.template.spec.clone().context("the container has no spec")?;
        let mut spec: Value = serde_json::from_slice(&template.value)?;
        spec["annotations"] = json!({ "io.containerd.runc.v2.group": format!("bare-{shim}") });
        spec["linux"]["cgroupsPath"] = format!("/bare/{id}").into();
        let mounts = spec["mounts"].as_array_mut().context("the spec has no mounts")?;
        mounts.retain(|mount| mount["type"] != "bind");
        Ok(Any {
            value: serde_json::to_vec(&spec)?,
            ..template
        })
    }

    /// Ends the processes of containers. Their records go with the lab.
    async fn end_all(&self, ids: &[String]) -> Result<()> {
        for id in ids {
            self.client.kill(id, "", 9, false).await?;
            self.client.wait(id, "").await?;
            let container_id = id.clone();
            self.client
                .tasks()
                .delete(DeleteTaskRequest { container_id })
                .await?;
        }
        Ok(())
    }
}
