//! When and in which order the tasks of a service are replaced. These rules need the finished spec, with its image's volumes. Pure.

use crate::cluster::Cluster;
use crate::problem::{Problem, Severity};
use crate::translate::Wanted;
use crate::{diff, lines};
use model::{RestartCondition, ServiceSpec, UpdateOrder};

/// Completes the services, and returns warnings.
pub(crate) fn complete(wanted: &mut Wanted, file: &str, cluster: &Cluster) -> Vec<Problem> {
    let mut problems = Vec::new();
    for service in &mut wanted.services {
        let key = &service.key;
        if let Some(condition) = wanted.restarts.get(key) {
            set_condition(&mut service.spec, *condition, cluster);
        }
        if let Some(data) = stop_first(&mut service.spec) {
            let text = format!(
                "{key}: with start-first, two tasks would write to the {} at once, so the old task stops first. If the program is made \
                 for shared files, add {}: \"true\" under deploy.labels.",
                model::Notice::data(&data),
                spec::SHARED_VOLUMES_LABEL
            );
            let line = lines::of_key(file, &["services", key, "deploy"], "start-first");
            problems.push(Problem::new(Severity::Warning, line, text));
        }
    }
    problems
}

fn condition_of(spec: &ServiceSpec) -> Option<RestartCondition> {
    spec.task_template.restart_policy.as_ref()?.condition
}

/// A service of an earlier release has no condition, and gets one only when its containers are replaced anyway.
fn set_condition(new: &mut ServiceSpec, condition: RestartCondition, cluster: &Cluster) {
    let container = |spec: &ServiceSpec| {
        let mut part = ServiceSpec::default();
        part.task_template
            .container_spec
            .clone_from(&spec.task_template.container_spec);
        part
    };
    let old = cluster.service(&new.name).map(|service| &service.spec);
    let keeps_running =
        old.is_some_and(|old| diff::changes(Some(&container(old)), &container(new)).is_empty());
    if old.and_then(condition_of).is_some() || !keeps_running {
        new.task_template.restart_policy.get_or_insert_default().condition = Some(condition);
    }
}

/// Compose ignores `start-first`, so files have it on programs that can't share their data. Returns that data if the order has changed.
fn stop_first(service: &mut ServiceSpec) -> Option<String> {
    let is_shared = service
        .labels
        .get(spec::SHARED_VOLUMES_LABEL)
        .is_some_and(|value| value == "true");
    let is_cache = spec::LabelOptions::checked(&service.labels).volume_affinity == Some(false);
    let data = spec::data_places(service)
        .into_values()
        .find(|source| !source.contains(".Task.ID") && !source.contains(".Task.Name"))
        .filter(|_| !is_shared && !is_cache)?;
    let mut has_changed = false;
    for config in service
        .update_config
        .iter_mut()
        .chain(&mut service.rollback_config)
    {
        if config.order == Some(UpdateOrder::StartFirst) {
            (config.order, has_changed) = (Some(UpdateOrder::StopFirst), true);
        }
    }
    has_changed.then_some(data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::Source;
    use crate::translate::translate;
    use model::Service;
    use serde_json::{Value as Json, json};

    fn planned(mut service: Json, old: Option<&ServiceSpec>) -> (ServiceSpec, Vec<Problem>) {
        service["image"] = "nginx".into();
        let mut cluster = Cluster::default();
        cluster.services.extend(old.map(|spec| Service {
            spec: spec.clone(),
            ..Service::default()
        }));
        let mut wanted = translate(
            "a",
            &Source::default(),
            &json!({ "services": { "web": service } }),
            &cluster,
        );
        let problems = complete(&mut wanted, "", &cluster);
        (wanted.services.remove(0).spec, problems)
    }

    #[test]
    fn an_exit_is_final_without_the_key_but_no_service_restarts_for_that() {
        let condition = |service: Json, old: Option<&ServiceSpec>| condition_of(&planned(service, old).0);
        let on_failure = Some(RestartCondition::OnFailure);
        assert_eq!(condition(json!({}), None), on_failure);
        let (mut old, _) = planned(json!({ "restart": "always" }), None);
        assert_eq!(condition_of(&old), Some(RestartCondition::Any));
        assert_eq!(condition(json!({}), Some(&old)), on_failure);
        old.task_template.restart_policy = None;
        assert_eq!(condition(json!({ "scale": 2 }), Some(&old)), None);
        assert_eq!(condition(json!({ "restart": "always" }), Some(&old)), None);
        assert_eq!(condition(json!({ "user": "70" }), Some(&old)), on_failure);
    }

    #[test]
    fn shown_defaults_of_a_restart_policy_are_no_change() {
        for service in [
            json!({}),
            json!({ "restart": "always" }),
            json!({ "restart": "no" }),
        ] {
            let (mut shown, _) = planned(service.clone(), None);
            let policy = &mut shown.task_template.restart_policy;
            *policy = policy.take().map(model::RestartPolicy::with_defaults);
            let changes = diff::changes(Some(&shown), &planned(service, Some(&shown)).0);
            assert!(changes.is_empty(), "{changes:?}");
        }
    }

    #[test]
    fn a_writer_stops_first_unless_it_shares_its_volumes() {
        for (read_only, is_shared, order) in [
            (false, "false", UpdateOrder::StopFirst),
            (false, "true", UpdateOrder::StartFirst),
            (true, "false", UpdateOrder::StartFirst),
        ] {
            let first = json!({ "order": "start-first" });
            let service = json!({
                "volumes": [{ "type": "volume", "source": "db", "target": "/db", "read_only": read_only }],
                "deploy": { "update_config": first, "rollback_config": first, "labels": { "com.bramble.shared-volumes": is_shared } },
            });
            let (spec, problems) = planned(service, None);
            assert_eq!(
                [spec.update_config, spec.rollback_config].map(|config| config.unwrap().order),
                [Some(order); 2]
            );
            assert_eq!(problems.is_empty(), order == UpdateOrder::StartFirst);
        }
    }
}
