//! Contents of the files that tasks read: secrets, configs, and credentials for registries.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::settings::login;
use model::{Driver, FileKey};
use rpc::proto;
use state::View;

/// The version of a file: that of a secret or config never changes, and 0 is "not there".
pub(super) fn version(view: &View, key: &FileKey) -> u64 {
    match key {
        FileKey::Secret(id) => u64::from(view.secret(id).is_some()),
        FileKey::Config(id) => u64::from(view.config(id).is_some()),
        FileKey::RegistryAuth(id) => view.service(id).map_or(0, |service| {
            let of_cluster = view.secret_named(&login::secret_name(service.spec.registry()));
            // A login's removal must change the version too.
            service.meta.version.index + of_cluster.map_or(0, |secret| secret.meta.version.index)
        }),
    }
}

/// A file as it is sent to a node.
pub(super) fn message(view: &View, key: &FileKey) -> proto::File {
    let content = content(view, key);
    let known = content.is_some();
    let (data, template) = content.unwrap_or_default();
    let registry = match key {
        FileKey::RegistryAuth(id) => view.service(id).map(|service| service.spec.registry().to_owned()),
        FileKey::Secret(_) | FileKey::Config(_) => None,
    };
    proto::File {
        registry,
        key: key.to_string(),
        known,
        data: data.into(),
        template,
    }
}

/// The bytes of a file, and whether they are a template.
fn content(view: &View, key: &FileKey) -> Option<(Vec<u8>, bool)> {
    let bytes = |text: &str| BASE64_STANDARD.decode(text).ok();
    let is_template = |driver: &Option<Driver>| {
        let name = driver.as_ref().and_then(|driver| driver.name.as_deref());
        !matches!(name, None | Some(""))
    };
    match key {
        FileKey::Secret(id) => {
            let spec = &view.secret(id)?.spec;
            Some((
                bytes(spec.data.as_ref()?.reveal())?,
                is_template(&spec.templating),
            ))
        }
        FileKey::Config(id) => {
            let spec = &view.config(id)?.spec;
            Some((bytes(spec.data.as_ref()?)?, is_template(&spec.templating)))
        }
        FileKey::RegistryAuth(id) => {
            // After a login's removal, the service's tasks pull without one.
            let login = view.login_of(view.service(id)?).unwrap_or_default();
            Some((login.reveal().clone().into_bytes(), false))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Config, Hidden, Secret};
    use state::Transaction;

    #[test]
    fn a_file_is_sent_as_it_is_and_one_that_is_gone_as_not_there() {
        let mut secret = Secret {
            id: "s".into(),
            ..Secret::default()
        };
        secret.spec.data = Some(Hidden::new("aGk=".to_owned()));
        let mut config = Config {
            id: "c".into(),
            ..Config::default()
        };
        config.spec.data = Some("aGk=".to_owned());
        config.spec.templating = Some(Driver {
            name: Some("golang".to_owned()),
            ..Driver::default()
        });
        let mut all = Transaction::new();
        all.create(secret).create(config);
        let view = View::default().apply(1, &all).unwrap();
        for (key, known, data, template) in [
            (FileKey::Secret("s".into()), true, "hi", false),
            (FileKey::Config("c".into()), true, "hi", true),
            (FileKey::RegistryAuth("web".into()), false, "", false),
        ] {
            let sent = message(&view, &key);
            assert_eq!(
                (sent.known, &*sent.data, sent.template),
                (known, data.as_bytes(), template)
            );
            assert_eq!(version(&view, &key), u64::from(known));
        }
    }
}
