//! Asks the leader for its review of a change, and turns the consequences into problems.

use crate::check::Check;
use crate::data::{self, Places};
use crate::problem::{Problem, Severity};
use crate::{capacity, deployment, lines};
use client::ApiClient;
use management::{Consequence, ConsequenceKind, DeployedService, DeploymentReview, Verdict, api};
use model::errdefs::Error;
use model::{Notice, Service, ServiceSpec, notice};

/// Adds the leader's review to a check. `before`: the places of the app's data. False if the forecast says that the app does not fit.
pub(crate) async fn add(api: &ApiClient, check: &mut Check, before: &Places) -> Result<bool, Error> {
    // A stopped app is reviewed, and gets its forecast, as it will run.
    let mut proposed = management::Deployment {
        stops_app: false,
        ..deployment::of(check)?
    };
    let is_early = check
        .import
        .as_ref()
        .is_some_and(crate::import::Context::has_old_containers);
    for service in proposed.services.iter_mut().filter(|_| is_early) {
        service.spec.endpoint_spec = None;
    }
    let call = api::check_deployment(&proposed);
    drop(proposed);
    let mut review = match api.call(call).await {
        // A role that may not deploy still gets the plan.
        Err(error) if error.status() == 403 => DeploymentReview::default(),
        review => review?,
    };
    if is_early {
        (review.refusal, review.fit) = (None, None);
    }
    let found = problems(check, &review, before);
    check.problems.extend(found);
    // An import chooses its own board, so only a lack of memory is of interest.
    let forecast = review.fit.as_ref().map(capacity::forecast);
    check
        .problems
        .extend(forecast.filter(|one| check.import.is_none() || one.severity != Severity::Note));
    let boards = review.fit.map(|fit| fit.boards).unwrap_or_default();
    let fits = boards.iter().all(|board| board.fits);
    check.forecast_board = boards
        .into_iter()
        .max_by_key(|one| one.memory)
        .map(|one| one.board);
    check.consequences = review.consequences;
    Ok(fits)
}

fn problems(check: &Check, review: &DeploymentReview, before: &Places) -> Vec<Problem> {
    let mut all = match &review.consequences {
        Some(named) => {
            let unseen = data::unseen(before, named, &check.cluster);
            [named.clone(), data::left_behind(&unseen, &check.wanted)].concat()
        }
        None => data::left_behind(before, &check.wanted),
    };

    // A refusal that follows from the consequences would only repeat them.
    if let Some(refusal) = &review.refusal
        && !all.iter().any(|one| one.verdict == Verdict::Refusal)
    {
        all.push(Consequence {
            verdict: Verdict::Refusal,
            service: refusal.service.clone(),
            text: refusal.text.clone(),
            ..Consequence::default()
        });
    }
    all.retain(|one| check.import.is_none() || !crate::import::is_apparent(one));
    all.iter().map(|one| problem(check, one)).collect()
}

fn problem(check: &Check, consequence: &Consequence) -> Problem {
    let name = consequence.service.as_deref();
    let mut wanted = check.wanted.services.iter();
    let key = wanted
        .find(|one| Some(one.spec.name.as_str()) == name)
        .map(|one| one.key.as_str());
    // A subject may have a digest or the app's prefix, which the file lacks.
    let section = match consequence.kind {
        ConsequenceKind::NewImage => Some("image"),
        ConsequenceKind::OtherData => Some("volumes"),
        ConsequenceKind::SecondWriter => Some("deploy"),
        _ => None,
    };
    let line = key.and_then(|key| {
        let path: Vec<&str> = ["services", key].into_iter().chain(section).collect();
        lines::of_key(&check.source.file, &path, &consequence.subject)
    });
    let severity = match consequence.verdict {
        Verdict::Update => Severity::Note,
        Verdict::Caution => Severity::Caution,
        Verdict::Question => Severity::Question,
        Verdict::Refusal => Severity::Error,
    };
    let owner = key.or(name).map(|owner| format!("{owner}: "));
    let text = Notice::new(consequence.text.trim_end_matches('.'), &consequence.mentions);
    let text = notice![owner.unwrap_or_default(), text, "."];
    Problem::new(severity, line, text)
}

/// The consequences of giving a service this spec, or of creating a service. A refusal is left to the request that makes the change, whose
/// error has a status and a reason.
///
/// # Errors
/// The API's error.
pub async fn review_service(
    api: &ApiClient,
    current: Option<&Service>,
    spec: &ServiceSpec,
) -> Result<Vec<Consequence>, Error> {
    let review = Box::pin(check_service(api, current, spec)).await?;
    Ok(review.consequences.unwrap_or_default())
}

/// [`review_service`], with the reason why the leader would refuse the spec.
///
/// # Errors
/// The API's error.
pub async fn check_service(
    api: &ApiClient,
    current: Option<&Service>,
    spec: &ServiceSpec,
) -> Result<DeploymentReview, Error> {
    let call = api::review_service(&DeployedService {
        replaces: current.map(deployment::revision),
        spec: spec.clone(),
    });
    match api.call(call).await {
        // The request that makes the change explains which role it needs.
        Err(error) if error.status() == 403 => Ok(DeploymentReview::default()),
        review => review,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::translate::WantedService;

    /// The problems of a file that no longer mounts the volume `a_old` of a removed app.
    fn shown(consequences: Option<Vec<Consequence>>) -> Vec<(Severity, Option<usize>)> {
        let mut check = Check::default();
        check.source.file = "services:\n  web:\n    image: shop:2\n    ports: [8200]\n".to_owned();
        check.wanted.services.push(WantedService {
            key: "web".to_owned(),
            spec: ServiceSpec {
                name: "a_web".to_owned(),
                ..ServiceSpec::default()
            },
            always_pulls: false,
        });
        let before = Places::from([("a_db".to_owned(), [("/db".to_owned(), "a_old".to_owned())].into())]);
        let review = DeploymentReview {
            consequences,
            ..DeploymentReview::default()
        };
        let found = problems(&check, &review, &before);
        found.iter().map(|one| (one.severity, one.line)).collect()
    }

    #[test]
    fn consequences_get_their_lines_and_are_asked_once() {
        let named = [
            (ConsequenceKind::NewImage, Verdict::Update, "shop:2@sha256:1"),
            (ConsequenceKind::SignInBypass, Verdict::Caution, "8200"),
            (ConsequenceKind::AbandonedData, Verdict::Question, "a_old"),
        ];
        let named = named.map(|(kind, verdict, subject)| Consequence {
            service: Some("a_web".to_owned()),
            ..Consequence::new(kind, verdict, subject, subject)
        });
        assert_eq!(
            shown(Some(named.to_vec())),
            [
                (Severity::Note, Some(3)),
                (Severity::Caution, Some(4)),
                (Severity::Question, Some(2))
            ]
        );
        assert_eq!(shown(None), [(Severity::Question, None)]);
        assert_eq!(shown(Some(Vec::new())), []);
    }
}
