//! Options of `docker ps`.

use crate::local::choose;
use crate::{ClusterContainer, Error, inspect, is_live};
use model::{LocalContainer, LocalState, PortSpan, Timestamp, familiar};
use spec::{Filters, Names};

/// Names of the filters of `docker ps`.
pub const LIST_FILTERS: [&str; 17] = [
    "ancestor",
    "before",
    "exited",
    "expose",
    "health",
    "id",
    "is-task",
    "isolation",
    "label",
    "name",
    "network",
    "publish",
    "since",
    "status",
    "volume",
    "removed",
    "dead",
];

/// The time in which containers were created that a list is to show: between those that its filters name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CreationTime {
    since: Option<Timestamp>,
    before: Option<Timestamp>,
}

impl CreationTime {
    /// True if a container that was created then is to be shown.
    pub fn fits(self, created: Timestamp) -> bool {
        self.since.is_none_or(|since| created > since) && self.before.is_none_or(|before| created < before)
    }
}

/// Options of a list of containers.
pub struct ListOptions {
    filters: Filters,
    names: Names,
    /// Also those that do not run.
    pub all: bool,
    /// Only the newest so many.
    pub limit: Option<usize>,
}

impl ListOptions {
    /// Checks filters and the most containers that are asked for.
    ///
    /// # Errors
    /// 400 for a value that a filter or the limit can't have.
    pub fn new(filters: Filters, all: bool, limit: Option<&str>) -> Result<Self, Error> {
        for status in filters.values("status") {
            if status != "removing" && LocalState::parse(status).is_none() {
                return Err(Error::Invalid(format!("invalid filter 'status={status}'")));
            }
        }
        for health in filters.values("health") {
            if !["starting", "healthy", "unhealthy", "none"].contains(&health) {
                return Err(Error::Invalid(format!("invalid filter 'health={health}'")));
            }
        }
        for code in filters.values("exited") {
            code.parse::<i64>()
                .map_err(|_| Error::Invalid(format!("invalid filter 'exited={code}'")))?;
        }
        for port in filters.values("publish").chain(filters.values("expose")) {
            PortSpan::parse(port).ok_or_else(|| Error::Invalid(format!("invalid port range: {port}")))?;
        }
        let limit = match limit {
            None => None,
            Some(text) => {
                let number: i64 = text
                    .parse()
                    .map_err(|_| Error::Invalid(format!("invalid limit '{text}'")))?;
                usize::try_from(number).ok().filter(|number| *number > 0)
            }
        };
        let asked = |key: &str| filters.values(key).next().is_some();
        Ok(Self {
            all: all || limit.is_some() || asked("status") || asked("exited"),
            names: filters.names("name")?,
            filters,
            limit,
        })
    }

    /// Names of images that containers are to be made of.
    pub fn ancestors(&self) -> impl Iterator<Item = &str> {
        self.filters.values("ancestor")
    }

    /// Finds the containers that `since` and `before` name, on this board or among those of the `cluster`.
    ///
    /// # Errors
    /// 404 if one is not there.
    pub fn creation_time(
        &self,
        own: &[LocalContainer],
        cluster: &[ClusterContainer],
    ) -> Result<CreationTime, Error> {
        let at = |wanted: &str| match crate::cluster::find(cluster.to_vec(), wanted)? {
            Some(container) => Ok(container.task.meta.created_at),
            None => choose(own.to_vec(), wanted).map(|container| container.created),
        };
        let place = |key: &str| self.filters.values(key).next().map(at).transpose();
        Ok(CreationTime {
            since: place("since")?,
            before: place("before")?,
        })
    }

    /// Chooses from all containers, newest first. `ancestors` are ids of the images that are asked for, as far as they are known.
    pub fn choose(
        &self,
        all: Vec<LocalContainer>,
        time: CreationTime,
        ancestors: &[String],
    ) -> Vec<LocalContainer> {
        let mut chosen: Vec<LocalContainer> = all
            .into_iter()
            .filter(|container| self.all || is_live(container.state))
            .filter(|container| time.fits(container.created))
            .filter(|container| self.fits(container, ancestors))
            .collect();
        chosen.truncate(self.limit.unwrap_or(usize::MAX));
        chosen
    }

    fn fits(&self, container: &LocalContainer, ancestors: &[String]) -> bool {
        let filters = &self.filters;
        let name = container.task.name();
        let health = container.health.as_ref().map_or("none", |health| health.status);
        let code = container.exit_code.to_string();
        let is_task = |value: &str| matches!(value, "true" | "1" | "True") != container.task.is_standalone();
        let volume = |wanted: &str| {
            let mut mounts = container.mounts.iter();
            // A folder of the board has its path for a name.
            mounts.any(|mount| match mount.name.as_str() {
                "" => mount.source == wanted || mount.target == wanted,
                name => name == wanted || mount.target == wanted,
            })
        };
        let network = |wanted: &str| {
            let mut attached = inspect::networks(container).into_iter();
            let id = |endpoint: &serde_json::Value| endpoint["NetworkID"].as_str().map(str::to_owned);
            attached.any(|(name, endpoint)| {
                name == wanted || !wanted.is_empty() && id(&endpoint).is_some_and(|id| id.starts_with(wanted))
            })
        };
        let image = inspect::image(container);
        let ancestor = |wanted: &str| {
            let tagged = image.split('@').next().unwrap_or_default();
            wanted == image || familiar(wanted) == familiar(tagged) || ancestors.contains(&container.image_id)
        };
        let port = |wanted: &str, published: bool| {
            let Some(span) = PortSpan::parse(wanted) else {
                return false;
            };
            container.ports.iter().any(|port| {
                let number = if published {
                    port.published
                } else {
                    Some(port.target)
                };
                port.protocol == span.protocol.as_str()
                    && number.is_some_and(|number| span.numbers().contains(&number))
            })
        };
        filters.any("id", |id| container.id.starts_with(id))
            // Docker's own names begin with a slash, and people may know that.
            && (self.names.fit(&name) || self.names.fit(&format!("/{name}")))
            && filters.any("status", |status| status == container.state.as_str())
            && filters.any("health", |wanted| wanted == health)
            && filters.any("exited", |wanted| {
                container.state == LocalState::Exited && wanted == code
            })
            && filters.any("is-task", is_task)
            && filters.any("volume", volume)
            && filters.any("network", network)
            && filters.any("ancestor", ancestor)
            && filters.any("publish", |wanted| port(wanted, true))
            && filters.any("expose", |wanted| port(wanted, false))
            && filters.labels("label", &inspect::labels(container))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn container(id: &str, state: LocalState, code: i64) -> LocalContainer {
        let mut container = LocalContainer {
            id: id.to_owned(),
            state,
            exit_code: code,
            ..LocalContainer::default()
        };
        container.task.origin.service_name = format!("web{id}");
        container.task.slot = Some(1);
        container
    }

    fn options(filters: &str, all: bool, limit: Option<&str>) -> Result<ListOptions, Error> {
        ListOptions::new(Filters::read(Some(filters), &LIST_FILTERS)?, all, limit)
    }

    fn chosen(options: Result<ListOptions, Error>) -> Result<Vec<String>, Error> {
        let all = vec![
            container("a", LocalState::Running, 0),
            container("b", LocalState::Exited, 3),
        ];
        let options = options?;
        let time = options.creation_time(&all, &[])?;
        let chosen = options.choose(all, time, &[]);
        Ok(chosen.into_iter().map(|container| container.id).collect())
    }

    fn filtered(filters: &str) -> Result<Vec<String>, Error> {
        chosen(options(filters, false, None))
    }

    #[test]
    fn running_containers_are_listed_and_others_on_request() {
        assert_eq!(filtered("{}").unwrap(), ["a"]);
        assert_eq!(chosen(options("{}", true, None)).unwrap(), ["a", "b"]);
        assert_eq!(chosen(options("{}", false, Some("1"))).unwrap(), ["a"]);
        assert_eq!(filtered(r#"{"status":["exited"]}"#).unwrap(), ["b"]);
        assert_eq!(filtered(r#"{"exited":["3"]}"#).unwrap(), ["b"]);
        assert_eq!(
            filtered(r#"{"label":["com.docker.swarm.service.name=weba"]}"#).unwrap(),
            ["a"]
        );
        assert!(filtered(r#"{"is-task":["false"]}"#).unwrap().is_empty());
        assert!(!options(r#"{"since":["a"]}"#, false, None).unwrap().all);
    }

    #[test]
    fn names_fit_with_and_without_their_slash() {
        for (name, fits) in [
            ("weba", true),
            ("^weba\\\\.", true),
            ("^/weba\\\\.1", true),
            ("/web", true),
            ("eba.1", true),
            ("^eba", false),
            ("^web$", false),
            ("web/", false),
        ] {
            let found = filtered(&format!("{{\"name\":[\"{name}\"]}}")).unwrap();
            assert_eq!(!found.is_empty(), fits, "{name}");
        }
    }

    #[test]
    fn images_networks_and_folders_are_found_by_all_their_names() {
        let mut container = container("a", LocalState::Running, 0);
        container.image_id = "sha256:1".to_owned();
        container.mounts = vec![model::LocalMount {
            kind: "bind".to_owned(),
            source: "/srv/music".to_owned(),
            target: "/music".to_owned(),
            ..model::LocalMount::default()
        }];
        container.task = serde_json::from_value(serde_json::json!({
            "Spec": { "ContainerSpec": { "Image": "docker.io/library/nginx" }, "Networks": [{ "Target": "n1234" }] },
            "NetworksAttachments": [{ "Network": { "ID": "n1234", "Spec": { "Name": "front" } } }],
            "BrambleOrigin": { "Plain": {} },
        }))
        .unwrap();
        let shown = |key: &str, value: &str, ancestors: &[&str]| {
            let options = options(&format!("{{\"{key}\":[\"{value}\"]}}"), true, None).unwrap();
            let ancestors: Vec<String> = ancestors.iter().map(|id| (*id).to_owned()).collect();
            !options
                .choose(vec![container.clone()], CreationTime::default(), &ancestors)
                .is_empty()
        };
        for (key, value, fits) in [
            ("ancestor", "nginx", true),
            ("ancestor", "nginx:latest", true),
            ("ancestor", "nginx:1.10", false),
            ("network", "front", true),
            ("network", "n12", true),
            ("network", "bridge", false),
            ("volume", "/srv/music", true),
            ("volume", "/music", true),
            ("volume", "/srv", false),
        ] {
            assert_eq!(shown(key, value, &[]), fits, "{key}={value}");
        }
        assert!(shown("ancestor", "other-name", &["sha256:1"]));
    }

    #[test]
    fn nonsense_is_refused() {
        for filters in [
            r#"{"status":["well"]}"#,
            r#"{"exited":["x"]}"#,
            r#"{"publish":["x"]}"#,
            r#"{"colour":["x"]}"#,
            r#"{"name":["["]}"#,
        ] {
            assert!(matches!(filtered(filters), Err(Error::Invalid(_))), "{filters}");
        }
        assert!(matches!(options("{}", false, Some("x")), Err(Error::Invalid(_))));
        assert!(matches!(filtered(r#"{"since":["x"]}"#), Err(Error::NotFound(_))));
    }
}
