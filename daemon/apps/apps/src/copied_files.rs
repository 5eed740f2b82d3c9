//! Warns of changed files that replace their copies in a volume, where the program may have rewritten them. Pure.

use crate::cluster::Cluster;
use crate::problem::{Problem, Severity};
use crate::translate::Wanted;
use model::{COPIED_CONFIGS_LABEL, ServiceSpec, first_names};
use std::collections::BTreeMap;

pub(crate) fn warnings(wanted: &Wanted, cluster: &Cluster) -> Vec<Problem> {
    let warnings = wanted.services.iter().filter_map(|service| {
        let before = copies(&cluster.service(&service.spec.name)?.spec);
        let changed: Vec<String> = copies(&service.spec)
            .into_iter()
            .filter(|(path, config)| before.get(path).is_some_and(|old| old != config))
            .map(|(path, _)| path.to_owned())
            .collect();

        (!changed.is_empty()).then(|| {
            let text = format!(
                "{}: your change replaces {}. If the program has written to such a file, its version stays in the volume as \
                 NAME.replaced.",
                service.key,
                first_names(&changed)
            );
            Problem::new(Severity::Warning, None, text)
        })
    });
    warnings.collect()
}

/// The configs that are copied into a service's volumes, by their paths in the container. A config's name has a hash of its content.
fn copies(service: &ServiceSpec) -> BTreeMap<&str, &str> {
    let Some(container) = &service.task_template.container_spec else {
        return BTreeMap::new();
    };
    let labels = container.labels.as_ref();
    let paths = labels.and_then(|labels| labels.get(COPIED_CONFIGS_LABEL));
    let is_copied = |path: &str| paths.is_some_and(|paths| paths.lines().any(|line| line == path));

    let configs = container.configs.iter().flatten();
    configs
        .filter_map(|config| Some((config.file.as_ref()?.name.as_str(), config.config_name.as_str())))
        .filter(|(path, _)| is_copied(path))
        .collect()
}
