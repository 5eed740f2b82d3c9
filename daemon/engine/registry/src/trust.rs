//! The certificates that a registry may have: signed by an authority of the system or of the owner, listed by the owner, or any.

use crate::Config;

/// The certificates that are accepted of a registry, and of the servers that it names for tokens and layers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trust {
    /// Those of the authorities for all registries.
    Common,
    /// Also those of the authorities for this registry alone.
    Own(String),
    /// All.
    Unverified,
}

impl Trust {
    /// That of a registry that is not insecure, by its host and port.
    pub fn of(config: &Config, registry: &str) -> Self {
        let mut named = config.authorities.iter().filter_map(|one| one.registry.as_ref());
        let own = named.find(|name| name.eq_ignore_ascii_case(registry));
        own.map_or(Self::Common, |name| Self::Own(name.clone()))
    }

    /// The certificates that it stands for.
    pub fn certificates(&self, config: &Config) -> outgoing::Trust {
        let registry = match self {
            Self::Unverified => return outgoing::Trust::Any,
            Self::Common => None,
            Self::Own(registry) => Some(registry),
        };
        let files = config.authorities.iter();
        let files = files.filter(|one| one.registry.is_none() || one.registry.as_ref() == registry);
        outgoing::Trust::SystemAnd(files.flat_map(|one| outgoing::certificates(&one.pem)).collect())
    }
}
