//! The requests of [`server::Backend`] itself.

use crate::{Adapter, discovery, facts};
use async_trait::async_trait;
use controlapi::access;
use controllers::access::{references, remote};
use controllers::upkeep::image_checks::check_tag;
use exec::local::{ContainerList as _, LocalRuntime};
use model::distribution::Distribution;
use model::{ClientCredentials, ContextRequest, DiscoverySource};
use model::{Event, LogLine, LogOptions, LogSelector, Timestamp};
use server::Error;
use server::backend::{Facts, RegistryAuth, Stream};
use std::sync::Arc;

#[async_trait]
impl server::Backend for Adapter {
    fn runtime(&self) -> Arc<dyn LocalRuntime> {
        Arc::new(self.backend.runtime.local())
    }

    async fn facts(&self) -> Facts {
        let mut facts = facts::gather(&self.backend.node, &self.backend.runtime, &self.engine).await;
        facts.image_cleanup = self.backend.image_cleanup;
        if self.backend.cluster.is_worker() {
            self.add_cluster(&mut facts).await;
        }
        facts
    }

    async fn service_references(&self) -> Result<spec::ServiceReferences, Error> {
        references::of_services(&self.backend.cluster).await
    }

    async fn board(&self) -> model::BoardReport {
        self.backend.conditions.check_files().await;
        // Not `block_in_place`: that moves async work to another thread each time, whose stack and heap then grow too.
        let node = self.backend.node.clone();
        let report = tokio::task::spawn_blocking(move || node::report::gather(&node));
        model::BoardReport {
            device_contacts: Box::pin(node::gateway::contacts(&self.backend.node)).await,
            ..report.await.unwrap_or_default()
        }
    }

    async fn device_contacts(&self) -> model::remote::Contacts {
        Box::pin(remote::contacts_of_holder(&self.backend.cluster))
            .await
            .unwrap_or_default()
    }

    fn floating_address(&self) -> model::FloatingStatus {
        self.backend.node.floating.status()
    }

    async fn check_floating_address(&self, address: std::net::Ipv4Addr) -> Result<(), Error> {
        self.backend.node.floating.check(address).await
    }

    async fn takeover_status(&self) -> model::TakeoverStatus {
        match self.takeover_by_manager().await {
            Some(status) => status,
            None => self.backend.node.takeover_status().await,
        }
    }

    async fn take_over(&self) -> Result<(), Error> {
        let command = |done| node::command::Command::ForceNewCluster {
            advertise: None,
            as_standby: self.backend.node.store().is_none(),
            done,
        };
        self.command(command).await.map(drop)
    }

    fn discovery(&self) -> Vec<DiscoverySource> {
        self.backend
            .node
            .discovery()
            .into_iter()
            .map(discovery::convert)
            .collect()
    }

    async fn conditions(&self) -> Vec<model::Condition> {
        self.backend.conditions.all().await
    }

    async fn metrics(&self) -> Result<String, Error> {
        let conditions = self.backend.conditions.all().await;
        let containers = self.backend.runtime.local().containers().await.ok();
        let text = node::metrics::gather(&self.backend.node, containers.as_deref(), &conditions);
        text.map_err(|error| Error::Internal(format!("gathering metrics: {error}")))
    }

    async fn resolve_image(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Distribution, Error> {
        self.image_in_registry(name, auth).await
    }

    async fn image_volumes(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Vec<String>, Error> {
        let login = runtime::credentials(auth.as_ref())?;
        Box::pin(self.backend.runtime.images().declared_volumes(name, login)).await
    }

    async fn fetch_commit(
        &self,
        app: &str,
        settings: management::GitSettings,
    ) -> Result<management::GitCommit, Error> {
        let view = self.backend.cluster.manager()?.merged().await?.view;
        let settings = controlapi::git_links::complete(&view, app, settings)?;
        Box::pin(deployer::repositories::fetch(&settings)).await
    }

    async fn check_image(&self, service: &model::ServiceId) -> Result<(), Error> {
        let manager = self.backend.cluster.manager()?;
        let found = manager.merged().await?.view.service(service).cloned();
        let found = found.ok_or_else(|| Error::not_found(format!("service {service}")))?;
        check_tag(self.backend.runtime.images(), &manager, &found).await;
        Ok(())
    }

    async fn try_ups(&self, request: &model::ups::UpsRequest) -> Result<model::ups::UpsAddress, Error> {
        Box::pin(controllers::ups::try_ups(request)).await
    }

    fn last_ups_poll(&self, address: &str) -> Option<Result<model::ups::UpsReading, String>> {
        let (polled, result) = self.backend.ups.borrow().clone()?;
        (polled.to_string() == address).then_some(result)
    }

    async fn test_alerts(&self, target: Option<&str>) -> Result<Vec<model::alert::TestResult>, Error> {
        self.backend.alerts.send_tests(target).await
    }

    fn accepts_certificate(&self, certificate: &str) -> Option<bool> {
        let view = self.backend.node.store()?.view();
        view.cluster()?;
        Some(access::stands(&view, certificate))
    }

    async fn create_context(&self, request: ContextRequest) -> Result<ClientCredentials, Error> {
        let given = self
            .backend
            .cluster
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
        Ok(self.backend.cluster.manager()?.logs(selector, options))
    }

    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error> {
        self.backend.cluster.manager()?;
        Ok(self.backend.cluster_events.since(since))
    }
}
