//! The Engine API's [`server::Backend`] on a board: passes requests on to the node's manager, the runtime and other boards.

mod cluster_store;
pub(crate) mod conditions;
mod data_disks;
pub(crate) mod diagnostics;
mod discovery;
mod facts;
mod files;
mod hardware;
pub(crate) mod images_client;
mod images_server;
mod last_known;
mod leader;
mod needed_images;
mod peers;
mod references;
mod registry;
mod remote;
mod replicated_volumes;
mod swarm;
pub(crate) mod updates;
mod volumes;
pub(crate) mod worker;

pub use images_server::ImagesService;
pub use peers::ForwardedRequests;

use crate::Backend;
use async_trait::async_trait;
use controlapi::access;
use exec::local::{ContainerList as _, LocalRuntime};
use model::distribution::Distribution;
use model::{ClientCredentials, ContextRequest, DiscoverySource};
use model::{Event, LogLine, LogOptions, LogSelector, Timestamp};
use server::Error;
use server::backend::{Facts, RegistryAuth, Stream};
use std::sync::Arc;

#[async_trait]
impl server::Backend for Backend {
    fn runtime(&self) -> Arc<dyn LocalRuntime> {
        Arc::new(self.runtime.local())
    }

    async fn facts(&self) -> Facts {
        let mut facts = facts::gather(&self.node, &self.runtime, &self.engine).await;
        facts.image_cleanup = self.image_cleanup;
        if self.is_worker() {
            self.add_cluster(&mut facts).await;
        }
        facts
    }

    async fn service_references(&self) -> Result<spec::ServiceReferences, Error> {
        self.references_of_services().await
    }

    async fn board(&self) -> model::BoardReport {
        self.check_files().await;
        // Not `block_in_place`: that moves async work to another thread each time, whose stack and heap then grow too.
        let node = self.node.clone();
        let report = tokio::task::spawn_blocking(move || node::report::gather(&node));
        model::BoardReport {
            device_contacts: Box::pin(node::gateway::contacts(&self.node)).await,
            ..report.await.unwrap_or_default()
        }
    }

    async fn device_contacts(&self) -> model::remote::Contacts {
        Box::pin(self.contacts_of_holder()).await.unwrap_or_default()
    }

    fn floating_address(&self) -> model::FloatingStatus {
        self.node.floating.status()
    }

    async fn check_floating_address(&self, address: std::net::Ipv4Addr) -> Result<(), Error> {
        self.node.floating.check(address).await
    }

    async fn takeover_status(&self) -> model::TakeoverStatus {
        self.node.takeover_status().await
    }

    async fn take_over(&self) -> Result<(), Error> {
        let command = |done| node::command::Command::ForceNewCluster {
            advertise: None,
            as_standby: true,
            done,
        };
        self.command(command).await.map(drop)
    }

    fn discovery(&self) -> Vec<DiscoverySource> {
        self.node
            .discovery()
            .into_iter()
            .map(discovery::convert)
            .collect()
    }

    async fn conditions(&self) -> Vec<model::Condition> {
        self.all_conditions().await
    }

    async fn metrics(&self) -> Result<String, Error> {
        let conditions = self.all_conditions().await;
        let containers = self.runtime.local().containers().await.ok();
        let text = node::metrics::gather(&self.node, containers.as_deref(), &conditions);
        text.map_err(|error| Error::Internal(format!("gathering metrics: {error}")))
    }

    async fn resolve_image(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Distribution, Error> {
        self.image_in_registry(name, auth).await
    }

    async fn image_volumes(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Vec<String>, Error> {
        let login = runtime::credentials(auth.as_ref())?;
        Box::pin(self.runtime.images().declared_volumes(name, login)).await
    }

    async fn check_image(&self, service: &model::ServiceId) -> Result<(), Error> {
        let manager = self.manager()?;
        let found = manager.merged().await?.view.service(service).cloned();
        let found = found.ok_or_else(|| Error::not_found(format!("service {service}")))?;
        self.check_tag(&manager, &found).await;
        Ok(())
    }

    async fn test_alerts(&self, target: Option<&str>) -> Result<Vec<model::alert::TestResult>, Error> {
        self.send_test_alerts(target).await
    }

    fn accepts_certificate(&self, certificate: &str) -> Option<bool> {
        let view = self.node.store()?.view();
        view.cluster()?;
        Some(access::stands(&view, certificate))
    }

    async fn create_context(&self, request: ContextRequest) -> Result<ClientCredentials, Error> {
        let given = self
            .manager()?
            .grant_access(&request.name, request.role, request.days)
            .await
            .map_err(Error::with_grpc_prefix)?;
        tracing::info!(id = %given.grant.id, name = %given.grant.name, role = %given.grant.role, "issued a client certificate");
        Ok(given)
    }

    fn volumes(&self) -> &dyn server::backend::volumes::Volumes {
        self
    }

    async fn logs(&self, selector: LogSelector, options: LogOptions) -> Result<Stream<LogLine>, Error> {
        Ok(self.manager()?.logs(selector, options))
    }

    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error> {
        self.manager()?;
        Ok(self.cluster_events.since(since))
    }
}
