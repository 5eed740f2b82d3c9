//! Finds an object by what a person typed: its id, its name, or the beginning of its id.

use crate::Error;
use model::{Config, Network, Node, Secret, Service, Task};
use std::sync::Arc;

/// An object that can be found.
pub trait Named {
    /// The name of the kind in messages.
    const KIND: &'static str;
    /// Its id.
    fn id(&self) -> &str;
    /// Its name.
    fn name(&self) -> String;
}

impl Named for Node {
    const KIND: &'static str = "node";
    fn id(&self) -> &str {
        self.id.as_str()
    }
    fn name(&self) -> String {
        self.description.hostname.clone()
    }
}

macro_rules! named_by_spec {
    ($($object:ty: $kind:literal),*) => {$(
        impl Named for $object {
            const KIND: &'static str = $kind;
            fn id(&self) -> &str {
                self.id.as_str()
            }
            fn name(&self) -> String {
                self.spec.name.clone()
            }
        }
    )*};
}
named_by_spec!(Service: "service", Secret: "secret", Config: "config", Network: "network");

impl Named for Task {
    const KIND: &'static str = "task";
    fn id(&self) -> &str {
        self.id.as_str()
    }
    fn name(&self) -> String {
        Task::name(self)
    }
}

impl<T: Named> Named for &T {
    const KIND: &'static str = T::KIND;
    fn id(&self) -> &str {
        T::id(self)
    }
    fn name(&self) -> String {
        T::name(self)
    }
}

impl<T: Named> Named for Arc<T> {
    const KIND: &'static str = T::KIND;
    fn id(&self) -> &str {
        T::id(self)
    }
    fn name(&self) -> String {
        T::name(self)
    }
}

/// Finds one; names go before beginnings of ids.
///
/// # Errors
/// 404 if there is none, 400 if there are several.
pub fn find<T: Named>(all: Vec<T>, wanted: &str) -> Result<T, Error> {
    let matching = |fits: &dyn Fn(&T) -> bool| -> Vec<usize> {
        let places = 0..all.len();
        places.filter(|at| fits(&all[*at])).collect()
    };
    let mut found = matching(&|object| object.id() == wanted);
    if found.is_empty() {
        found = matching(&|object| object.name() == wanted);
    }
    if found.is_empty() && !wanted.is_empty() {
        found = matching(&|object| object.id().starts_with(wanted));
    }
    if found.len() > 1 {
        let (kind, count) = (T::KIND, found.len());
        return Err(Error::Invalid(format!(
            "{kind} {wanted} is ambiguous ({count} matches found)"
        )));
    }
    let object = found.first().and_then(|at| all.into_iter().nth(*at));
    object.ok_or_else(|| Error::NotFound(format!("{} {wanted} not found", T::KIND)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn services() -> Vec<Service> {
        [("abc1", "web"), ("abd2", "db"), ("web3", "abd")]
            .map(|(id, name)| {
                let mut service = Service {
                    id: id.into(),
                    ..Service::default()
                };
                service.spec.name = name.into();
                service
            })
            .into()
    }

    #[test]
    fn id_then_name_then_beginning() {
        let found = |wanted| find(services(), wanted).map(|service| service.id.to_string());
        assert_eq!(found("abc1").unwrap(), "abc1");
        assert_eq!(found("web").unwrap(), "abc1");
        assert_eq!(found("abd").unwrap(), "web3");
        assert_eq!(found("abc").unwrap(), "abc1");
        assert_eq!(
            found("ab").unwrap_err().to_string(),
            "service ab is ambiguous (2 matches found)"
        );
        assert_eq!(found("x").unwrap_err().to_string(), "service x not found");
        assert!(found("").is_err());
    }
}
