//! Asks the leader whether it would accept a deployment from this user.

use crate::check::Check;
use crate::problem::{Problem, Severity};
use crate::{deployment, lines};
use client::ApiClient;
use management::DeploymentRemark;
use model::errdefs::Error;

/// The problems that the leader finds. `is_stored`: the source comes from the cluster, where a
/// user with a lower role may have put it.
pub(crate) async fn problems(api: &ApiClient, check: &Check, is_stored: bool) -> Result<Vec<Problem>, Error> {
    let review = match api
        .call(management::api::check_deployment(&deployment::of(check)?))
        .await
    {
        Ok(review) => review,
        // A role that may not deploy still gets the plan.
        Err(error) if error.status() == 403 => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let problem = |severity, DeploymentRemark { service, text }: DeploymentRemark, end: &str| {
        let mut wanted = check.wanted.services.iter();
        let key = wanted
            .find(|one| Some(&one.spec.name) == service.as_ref())
            .map(|one| one.key.as_str());
        let line = key.and_then(|key| lines::of_key(&check.source.file, &["services", key], ""));
        let owner = key.map(|key| format!("{key}: ")).unwrap_or_default();
        Problem::new(
            severity,
            line,
            format!("{owner}{}{end}", text.trim_end_matches('.')),
        )
    };
    let refusal = review.refusal.map(|remark| problem(Severity::Error, remark, "."));
    let access = review
        .board_access
        .into_iter()
        .filter(|_| is_stored && refusal.is_none());
    let access = access.map(|remark| {
        problem(
            Severity::Question,
            remark,
            " gives the service access to its board.",
        )
    });
    Ok(access.chain(refusal.clone()).collect())
}
