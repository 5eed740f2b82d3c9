//! This manager as the executor's [`Leader`]: adds the secrets to a step, and takes it to its board.

use super::remote;
use crate::Backend;
use crate::backups::{LeaderSteps, repository_of};
use async_trait::async_trait;
use containers::Cluster as _;
use executor::{Leader, Reporter, Runner};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use management::{Action, Operation, OperationSpec, Step, StepEvent, StepOutput, StepRequest};
use manager::{Manager, is_swap};
use model::{Hidden, Node, OperationId};
use node::loop_inputs::Inputs;
use server::Error;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Runs the open steps while this manager leads.
pub async fn follow(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    let mut runner = Runner::new(LocalLeader { backend, manager });
    loop {
        runner.reconcile();
        inputs.changed().await;
    }
}

struct LocalLeader {
    backend: Arc<Backend>,
    manager: Manager,
}

#[async_trait]
impl Leader for LocalLeader {
    fn open_steps(&self) -> BTreeMap<(OperationId, u32), Step> {
        self.manager.open_steps()
    }

    fn is_waiting(&self, operation: &OperationId) -> bool {
        let view = self.manager.store().view();
        view.operation(operation)
            .is_some_and(|operation| operation.status.waiting.is_some())
    }

    fn report(&self, operation: &OperationId, number: u32, event: StepEvent) {
        self.manager.report_step(operation, number, event);
    }

    async fn confirmed(&self, operation: &OperationId) -> Result<Operation, Error> {
        let cluster = self.manager.merged().await?;
        let found = cluster
            .view
            .operation(operation)
            .ok_or_else(|| Error::not_found("the operation"))?;
        Ok(Operation::clone(found))
    }

    async fn attempt(
        &self,
        operation: &Operation,
        step: &Step,
        reporter: &Reporter,
    ) -> Result<StepOutput, Error> {
        let (backend, manager) = (&*self.backend, &self.manager);
        let cluster = manager.seen();
        let node = match &step.node {
            Some(id) => Some(cluster.node(cluster.view.node(id).ok_or_else(unknown_board)?)),
            None => None,
        };
        let mut request = StepRequest::new(
            operation.id.clone(),
            operation.status.step_number,
            step.action.clone(),
        );
        request.registry_auth = login_for(manager, &operation.id, step);
        if let OperationSpec::RemoveApp(spec) = &operation.spec {
            request.removed_app = Some(spec.app.clone());
        }
        if let (Action::Settings(_), Some(id)) = (&step.action, &step.node) {
            let order = controlapi::board_settings::trial_order(&cluster.view, id, &operation.id);
            request.settings = order.map(Box::new);
        }
        if let Action::Backup(work) = &step.action {
            if node.is_none() {
                let steps = LeaderSteps(&backend.backups);
                return Box::pin(steps.perform(&cluster, operation, work, reporter)).await;
            }
            request.repository = Some(repository_of(&cluster, operation, work)?);
        }
        let Some(node) = node else {
            return Box::pin(super::on_leader::perform(
                manager,
                &cluster,
                operation,
                &step.action,
            ))
            .await;
        };
        let events = Box::pin(ask(backend, &node, request)).await?;
        // The planner retries an app's swap itself, and must learn of each failure to warn the owner.
        let planner_retries =
            matches!(operation.spec, OperationSpec::RestoreApp(_)) && is_swap(operation, step);
        let events = events.map(move |event| match event {
            Ok(StepEvent::Interrupted(reason)) if planner_retries => Ok(StepEvent::Failed(reason)),
            other => other,
        });
        reporter.follow(&node.description.hostname, events.boxed()).await
    }
}

/// The registry login of the service whose update pulls an image. The board runs the service, or has its data.
fn login_for(manager: &Manager, operation: &OperationId, step: &Step) -> Option<Hidden<String>> {
    let view = manager.store().view();
    let Action::Pull(images) = &step.action else {
        return None;
    };
    let tagged = images.first()?.split('@').next();
    let services = view
        .operation(operation)?
        .updated_services()
        .filter_map(|id| view.service(id));
    let mut own = services.filter(|service| service.spec.image().split('@').next() == tagged);
    own.find_map(|service| view.login_of(service))
}

fn unknown_board() -> Error {
    Error::NotFound("the board is not in the cluster".to_owned())
}

/// Has a board perform a step, and returns its events. They end early if the connection is lost.
async fn ask(
    backend: &Backend,
    node: &Node,
    request: StepRequest,
) -> Result<BoxStream<'static, Result<StepEvent, Error>>, Error> {
    if backend.cluster.is_me(node) {
        return Ok(backend.steps.perform(request)?.map(Ok).boxed());
    }
    remote::perform(&backend.cluster, node, &request).await
}
