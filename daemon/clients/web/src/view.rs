//! All that a place is rendered from.

use crate::cluster::ClusterState;
use crate::lookups::{Answer, Query};
use crate::pending;
use maud::{Html, html};
use model::{AccessRole, Notice, Secret, Timestamp};
use serde::de::DeserializeOwned;

/// The cluster as one user sees it at one moment.
pub(crate) struct View<'a> {
    pub state: &'a ClusterState,
    pub role: AccessRole,
    /// The name by which the browser reaches this board.
    pub host: &'a str,
    pub port: u16,
    /// The browser's time zone, which is known to be valid.
    pub zone: &'a str,
    pub now: Timestamp,
    /// Gives the last answer to a query, without waiting.
    pub ask: &'a dyn Fn(Query) -> Answer,
}

impl View<'_> {
    pub fn is_admin(&self) -> bool {
        self.role == AccessRole::Admin
    }

    pub fn may_deploy(&self) -> bool {
        self.role >= AccessRole::Deploy
    }

    /// An app's name as its owner knows it.
    pub fn title<'a>(&'a self, app: &'a str) -> &'a str {
        self.state.names.title(app)
    }

    /// A notice in the owner's words.
    pub fn say(&self, notice: &Notice) -> String {
        self.state.names.say(notice)
    }

    /// The owner's name for a service or a container.
    pub fn member_name(&self, name: &str) -> String {
        self.state.names.member(name)
    }

    /// The owner's name for a volume.
    pub fn volume_name(&self, name: &str) -> String {
        self.state.names.volume(name)
    }

    /// The reply to a `GET` of the API, or else the note to show in its place.
    pub fn call<T: DeserializeOwned>(&self, call: management::api::Call<T>) -> Result<T, Html> {
        self.get(Query::Api(call.uri))
    }

    /// The answer to a query, or else the note to show in its place.
    pub fn get<T: DeserializeOwned>(&self, query: Query) -> Result<T, Html> {
        let answer = self.bytes(query)?;
        serde_json::from_slice(&answer).map_err(|error| unavailable(&error.to_string()))
    }

    fn bytes(&self, query: Query) -> Result<bytes::Bytes, Html> {
        match (self.ask)(query.clone()) {
            Some(Ok(answer)) => Ok(answer),
            Some(Err(error)) => Err(pending::note(&query, Some(&error))),
            None => Err(pending::note(&query, None)),
        }
    }

    /// An app's status, or else the note to show in its place; none if the app is gone, or the leader runs an earlier release.
    pub fn app_status(&self, app: &str) -> Result<Option<management::AppStatus>, Html> {
        let call = management::api::apps(Some(app));
        match (self.ask)(Query::api(&call.uri)) {
            Some(Err(error)) if pending::is_absence(&error) => Ok(None),
            _ => Ok(self.call(call)?.pop()),
        }
    }

    /// The cluster's secrets, without their values.
    pub fn secrets(&self) -> Result<Vec<Secret>, Html> {
        self.get(Query::api("/secrets"))
    }

    /// A time in the browser's zone, in a format of `strftime`.
    pub fn local(&self, at: Timestamp, format: &str) -> String {
        match at.in_tz(self.zone) {
            Ok(zoned) => zoned.strftime(format).to_string(),
            Err(_) => at.strftime(format).to_string(),
        }
    }

    /// A date with its time of day.
    pub fn time(&self, at: Timestamp) -> String {
        self.local(at, "%-d %b %Y, %H:%M")
    }
}

/// The note in place of content that could not be fetched. While a place has one, the browser keeps the forms that the user has edited.
pub(crate) fn unavailable(why: &str) -> Html {
    html! { p.note data-missing { (why) } }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use serde_json::Value;

    /// A place of a cluster. `answers`: the JSON for each query.
    pub(crate) fn shown(
        state: &ClusterState,
        role: AccessRole,
        address: &str,
        answers: fn(&Query) -> Option<Value>,
    ) -> String {
        let view = View {
            state,
            role,
            host: "home.local",
            port: 2378,
            zone: "Europe/Rome",
            now: Timestamp::UNIX_EPOCH,
            ask: &|query| answers(&query).map(|json| Ok(json.to_string().into())),
        };
        crate::html::place(&view, address, None).into_string()
    }
}
