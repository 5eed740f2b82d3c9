//! Lookups of the cluster's settings: see [`model::settings`].

use crate::View;

use model::settings::{Setting, Value, login};
use model::{Hidden, Secret, Service};

impl View {
    /// A setting of the cluster; none unless it is set.
    pub fn setting<T: Value>(&self, setting: Setting<T>) -> Option<T> {
        setting.get(&self.cluster()?.spec)
    }

    /// The cluster's login to a registry, as a value of `X-Registry-Auth`.
    pub fn registry_login(&self, registry: &str) -> Option<Hidden<String>> {
        login::header(&self.secret_named(&login::secret_name(registry))?.spec)
    }

    /// The login with which a service's image is pulled: its own, else the cluster's. Standalone containers have only their own.
    pub fn login_of(&self, service: &Service) -> Option<Hidden<String>> {
        match (&service.registry_auth, &service.standalone) {
            (None, None) => self.registry_login(service.spec.registry()),
            (own, _) => own.clone(),
        }
    }

    /// The secret with this name.
    pub fn secret_named(&self, name: &str) -> Option<&Secret> {
        self.secrets()
            .map(AsRef::as_ref)
            .find(|secret| secret.spec.name == name)
    }
}
