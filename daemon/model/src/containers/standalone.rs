//! Standalone containers: what `docker run` makes.
//!
//! In the store a standalone container is a service with one task, so it gets a board, addresses, a name and published ports as all
//! others do. But the task is made once and keeps its board, and it runs as long as the container exists: whether there is a
//! process in it is the board's business, which people and the container's own restart policy decide there, with no manager in
//! reach.

use crate::{
    BRIDGE, BindingRange, CreateRequest, HostConfig, NetworkAttachmentConfig, Platform, PortSpan,
    ResourceRequirements, Restart,
};
use serde::{Deserialize, Serialize};

/// Longest name of a standalone container, in bytes. Services' are shorter: other tasks find them by it.
pub const CONTAINER_NAME_LENGTH: usize = 255;

/// The names of the default network in a request.
const BRIDGE_NAMES: [&str; 3] = ["", "default", BRIDGE];

/// The mark of a service that is a standalone container. Its tasks carry it too.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Standalone {
    /// Its restart policy.
    pub restart: Restart,
    /// It goes when its process has ended (`--rm`).
    pub auto_remove: bool,
    /// Whoever attaches to it first is the only one who writes to it: when that one is done, its input is at its end.
    pub stdin_once: bool,
    /// Counted up with each change that its board needs: its name, its networks, its restart policy.
    pub edition: u64,
    /// The image that its image's name stood for when it was made. Absent: its board finds out.
    pub image: Option<ContainerImage>,
    /// The platform that was asked for (`--platform`).
    pub platform: Option<Platform>,
    /// The request that made it, without the parts that its spec has word for word (its environment and labels). Absent from
    /// containers that an earlier release made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<Box<CreateRequest>>,
    /// Ranges that were taken out of the request's `ExposedPorts`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exposed_ranges: Vec<PortSpan>,
    /// Ranges that were taken out of the request's `PortBindings`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub binding_ranges: Vec<BindingRange>,
    /// Names of networks that were removed while it was in them. It does not start before it is taken out of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub lost_networks: Vec<String>,
    /// Set when it is removed together with its anonymous volumes (`docker rm -v`).
    pub remove_volumes: bool,
}

impl Standalone {
    /// True if its anonymous volumes go when it does.
    pub fn takes_volumes(&self) -> bool {
        self.auto_remove || self.remove_volumes
    }

    /// True if a container that asks for these networks is in the one that each board has for itself, as its user sees it. Its connections
    /// to the LAN go through that network in any case.
    pub fn is_in_bridge(&self, networks: &[NetworkAttachmentConfig]) -> bool {
        // One that was made in another network, and taken out of that, is in none.
        networks.iter().any(|network| network.target() == BRIDGE)
            || networks.is_empty() && self.is_made_in_bridge()
    }

    /// Makes an empty list of networks mean no network instead of `bridge`. Has no effect on a container without a request.
    ///
    /// The request then names the endpoint `none` in place of `bridge`. Earlier releases read that alike, and would drop a new field.
    pub fn forget_implied_bridge(&mut self) {
        if self.is_made_in_bridge()
            && let Some(request) = &mut self.request
        {
            let endpoints = &mut request.networking_config.endpoints_config;
            // The settings may have a chosen hardware address.
            let settings = BRIDGE_NAMES.map(|name| endpoints.remove(name).flatten());
            endpoints.insert("none".to_owned(), settings.into_iter().flatten().next());
        }
    }

    fn is_made_in_bridge(&self) -> bool {
        let is_bridge = |name: &str| BRIDGE_NAMES.contains(&name);
        let Some(request) = &self.request else {
            return true;
        };
        // Whoever names only others is in those alone, whatever the mode.
        let mut named = request.networking_config.endpoints_config.keys().peekable();
        is_bridge(&request.host_config.network_mode)
            && (named.peek().is_none() || named.any(|name| is_bridge(name)))
    }
}

/// An image that a board of the cluster had when a container of it was asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ContainerImage {
    /// Digest of its config: a board that has it needs nobody else.
    pub id: String,
    /// `repository@digest`, by which other boards can pull it; absent of one that only boards have.
    pub repo_digest: Option<String>,
}

/// A change by `docker update` of a standalone container. Absent settings stay.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StandaloneChange {
    /// Another restart policy.
    pub restart: Option<Restart>,
    /// Other limits; those that are absent stay.
    pub resources: Option<ResourceRequirements>,
    /// The same as it was asked for: fields at their default stay.
    pub host_config: Box<HostConfig>,
}
