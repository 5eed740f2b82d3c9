//! The switch that lets an app sleep. It sets the label `bramble.sleep` as an owner's setting, which restarts nothing and outlasts deployments.

use crate::{capacity, ready, status};
use client::ApiClient;
use http::Method;
use management::AppStatus;
use model::errdefs::{Error, Reason};
use model::{SLEEP_LABEL, Service};
use spec::{SleepLabel, owner_settings};

/// Tries of a change that conflicts with another user's.
const TRIES: usize = 5;

/// The reason why sleep can't be turned on for an app, as a sentence. An owner who has set the label has overruled the catalog.
/// Knows only the built-in catalog; [`set_sleep`] asks the stores too.
pub fn sleep_refusal(status: &AppStatus) -> Option<String> {
    refusal_with(status, None)
}

fn origin_of(status: &AppStatus) -> Option<&str> {
    status.app.deployed.as_ref()?.origin.as_deref()
}

/// The app's entry in its store. A failed lookup counts as no entry, so that the switch works without the store.
async fn store_entry(api: &ApiClient, status: &AppStatus) -> Option<ready::Ready> {
    ready::lookup(api, origin_of(status)?).await.ok().flatten()
}

/// [`sleep_refusal`], where a store's entry takes precedence over the built-in entry.
fn refusal_with(status: &AppStatus, entry: Option<ready::Ready>) -> Option<String> {
    if status.sleep.idle_seconds.is_some() {
        return None;
    }
    let of_catalog = entry
        .or_else(|| origin_of(status).and_then(ready::find))
        .and_then(|ready| ready.awake_notice());
    let obstacle = status.sleep.obstacle.as_ref();
    of_catalog.or_else(|| obstacle.map(|obstacle| format!("{} can't sleep: {obstacle}.", status.app.name)))
}

/// Gives an app this value of the label, or removes the label. Returns the outcome as a sentence.
///
/// # Errors
/// The API's error, or the reason why the app can't sleep.
pub async fn set_sleep(api: &ApiClient, name: &str, value: Option<&str>) -> Result<String, Error> {
    let wanted = value
        .map(str::parse::<SleepLabel>)
        .transpose()
        .map_err(Error::Invalid)?;
    if let (Some(SleepLabel::After(_)), Some(app)) = (wanted, status(api, name).await?) {
        let entry = Box::pin(store_entry(api, &app)).await;
        if let Some(refusal) = refusal_with(&app, entry) {
            return Err(Error::Conflict(refusal));
        }
    }
    let mut retries = 1..TRIES;
    let members = loop {
        match Box::pin(set_labels(api, name, value)).await {
            Err(error) if error.is(Reason::OutOfSequence) && retries.next().is_some() => {}
            members => break members?,
        }
    };
    let notice = status(api, name).await?.and_then(|app| app.sleep_notice());
    Ok(match notice {
        Some(notice) => notice.text + reservation_notice(&members),
        None => format!("{name} stays awake."),
    })
}

/// Sentences to append, if an app reserves memory. Ready apps of earlier releases do, and their owners may never have seen the file.
fn reservation_notice(members: &[Service]) -> &'static str {
    if members
        .iter()
        .any(|one| capacity::reserved(&one.spec.task_template) > 0)
    {
        " Its reserved memory stays reserved while it sleeps. To let other apps reserve that memory, remove \
         deploy.resources.reservations.memory from its file."
    } else {
        ""
    }
}

/// Returns the app's services as they were before.
async fn set_labels(api: &ApiClient, name: &str, value: Option<&str>) -> Result<Vec<Service>, Error> {
    let mut members: Vec<Service> = api.list("/services").await?;
    members.retain(|service| service.app() == name);
    if members.is_empty() {
        return Err(Error::NotFound(format!(
            "app {name} has no services: see bramble app ls"
        )));
    }
    for service in carriers(&members) {
        let mut spec = service.spec.clone();
        spec.labels.remove(SLEEP_LABEL);
        spec.labels
            .extend(value.map(|value| (SLEEP_LABEL.to_owned(), value.to_owned())));
        if spec.labels == service.spec.labels {
            continue;
        }
        owner_settings::note(&service.spec, &mut spec);
        let path = format!(
            "/services/{}/update?version={}",
            service.id, service.meta.version.index
        );
        let body = serde_json::to_value(spec).map_err(Error::internal)?;
        api.ask(Method::POST, &path, Some(body)).await?;
    }
    Ok(members)
}

/// The services that have the label, or else the service that clients reach: later versions of the app are likely to keep it.
fn carriers(members: &[Service]) -> Vec<&Service> {
    let has = |service: &Service, label: &str| service.spec.labels.contains_key(label);
    let mut found: Vec<&Service> = members.iter().filter(|one| has(one, SLEEP_LABEL)).collect();
    if found.is_empty() {
        found.extend(members.iter().min_by_key(|one| {
            let is_inner = !has(one, spec::ROUTE_LABEL) && one.spec.ports().is_empty();
            (one.spec.is_job(), is_inner, one.spec.name.clone())
        }));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::AppVersion;

    #[test]
    fn the_switch_changes_existing_labels_or_else_the_routed_service() {
        let chosen = |labels: [&str; 3]| {
            let members = ["a", "b", "c"].into_iter().zip(labels).map(|(name, label)| {
                let mut service = Service::default();
                service.spec.name = name.to_owned();
                service.spec.labels.insert(label.to_owned(), String::new());
                service
            });
            let members: Vec<Service> = members.collect();
            carriers(&members)
                .iter()
                .map(|one| one.spec.name.as_str())
                .collect::<String>()
        };
        assert_eq!(chosen(["x", "x", "x"]), "a");
        assert_eq!(chosen(["x", spec::ROUTE_LABEL, "x"]), "b");
        assert_eq!(chosen([SLEEP_LABEL, spec::ROUTE_LABEL, SLEEP_LABEL]), "ac");
    }

    #[test]
    fn the_switch_tells_of_reserved_memory() {
        let mut members = [Service::default(), Service::default()];
        assert_eq!(reservation_notice(&members), "");
        let resources = serde_json::json!({ "Reservations": { "MemoryBytes": 64_000_000 } });
        members[1].spec.task_template.resources = serde_json::from_value(resources).unwrap();
        assert!(reservation_notice(&members).contains("stays reserved"));
    }

    #[test]
    fn a_stores_entry_refuses_sleep_and_a_missing_entry_does_not() {
        let mut app = AppStatus::default();
        app.app.deployed = Some(AppVersion {
            number: 1,
            origin: Some("family/dns".to_owned()),
        });
        let refusal = refusal_with(&app, ready::find("pi-hole"));
        assert!(refusal.unwrap().contains("must not sleep"));
        assert_eq!(refusal_with(&app, None), None);
    }

    #[test]
    fn the_catalog_refuses_sleep_unless_the_owner_has_set_the_label() {
        let refusal = |origin: &str, idle_seconds| {
            let mut app = AppStatus::default();
            app.app.deployed = Some(AppVersion {
                number: 1,
                origin: Some(origin.to_owned()),
            });
            app.sleep.idle_seconds = idle_seconds;
            sleep_refusal(&app)
        };
        assert!(refusal("pi-hole", None).unwrap().contains("must not sleep"));
        assert_eq!(refusal("pi-hole", Some(60)), None);
        assert_eq!(refusal("mealie", None), None);
    }
}
