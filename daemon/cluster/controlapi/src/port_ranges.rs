//! The form in which a service's ports are stored: consecutive ports become a range.

use model::{PortConfig, ServiceSpec, Standalone, fold_ports};

/// Brings the ports of a new service into the form to store.
pub(crate) fn of_new(spec: &mut ServiceSpec, standalone: Option<&mut Standalone>) {
    set(spec, fold_ports);
    if let Some(standalone) = standalone {
        standalone.fold_ports();
    }
}

/// The same for the next spec of a service.
pub(crate) fn of_update(spec: &mut ServiceSpec, old: &ServiceSpec) {
    let normal = |spec: &ServiceSpec| -> Vec<PortConfig> {
        fold_ports(spec.ports())
            .iter()
            .map(PortConfig::with_defaults)
            .collect()
    };
    let asked = normal(spec);
    // The same ports in another form would replace all tasks.
    if asked.iter().any(PortConfig::is_range) && asked == normal(old) {
        return set(spec, |_| old.ports().to_vec());
    }
    of_new(spec, None);
    // Numbers that the allocator chose for single ports stay, and need not be consecutive.
    let is_open = |port: &PortConfig| port.is_of_mesh() && port.published().is_none();
    let had_singles = |range: &PortConfig| {
        let mut singles = old
            .ports()
            .iter()
            .filter(|port| is_open(port) && !port.is_range());
        singles.any(|port| port.target_span().overlaps(range.target_span()))
    };
    set(spec, |ports| {
        let keep = |port: &PortConfig| match port.is_range() && is_open(port) && had_singles(port) {
            true => port.unfolded().collect(),
            false => vec![port.clone()],
        };
        ports.iter().flat_map(keep).collect()
    });
}

fn set(spec: &mut ServiceSpec, form: impl FnOnce(&[PortConfig]) -> Vec<PortConfig>) {
    if let Some(ports) = spec
        .endpoint_spec
        .as_mut()
        .and_then(|endpoint| endpoint.ports.as_mut())
    {
        *ports = form(ports);
    }
}

#[cfg(test)]
mod tests {
    use crate::services::{self, SpecSource};
    use crate::size_limits::Sizes;
    use model::errdefs::Error;
    use model::{PortConfig, Service, ServiceSpec, Timestamp, unfold_ports};
    use rand::SeedableRng as _;
    use serde_json::json;
    use state::{Transaction, View};

    fn range(published: u16, target_port: u16, following: u16) -> PortConfig {
        PortConfig {
            published_port: Some(published),
            target_port,
            following,
            ..PortConfig::default()
        }
    }

    fn spec(name: &str, ports: &[PortConfig]) -> ServiceSpec {
        let spec = json!({
            "Name": name,
            "Mode": { "Replicated": {} },
            "TaskTemplate": { "ContainerSpec": { "Image": "whoami" } },
            "EndpointSpec": { "Ports": ports },
        });
        serde_json::from_value(spec).unwrap()
    }

    /// A cluster with a routing mesh.
    fn cluster() -> View {
        let mut mesh = model::Network::default();
        mesh.spec.ingress = Some(true);
        View::default().apply(1, Transaction::new().create(mesh)).unwrap()
    }

    fn create(view: &View, spec: ServiceSpec) -> Result<View, Error> {
        let mut rng = rand::rngs::StdRng::seed_from_u64(view.index());
        let (transaction, _) = services::create(view, spec, Timestamp::UNIX_EPOCH, &mut rng)?;
        Sizes::default().check(view, &transaction)?;
        Ok(view.apply(view.index() + 1, &transaction).unwrap())
    }

    fn only(view: &View) -> &Service {
        view.services().next().unwrap()
    }

    fn update(view: &View, ports: &[PortConfig]) -> View {
        let (old, next) = (only(view), spec("phone", &unfold_ports(ports)));
        let changed = services::update(
            view,
            &old.id,
            old.meta.version,
            next,
            SpecSource::Given,
            Timestamp::UNIX_EPOCH,
        );
        view.apply(view.index() + 1, &changed.unwrap()).unwrap()
    }

    #[test]
    fn a_range_is_stored_as_one_port_and_conflicts_with_each_that_overlaps() {
        let ports = [range(20_000, 10_000, 10_000)];
        let view = create(&cluster(), spec("phone", &unfold_ports(&ports))).unwrap();
        assert_eq!(only(&view).spec.ports(), ports);
        assert!(state::size(only(&view)) < 2_000);
        for (other, taken) in [
            (range(25_000, 80, 0), 25_000),
            (range(19_000, 1, 1_000), 20_000),
            (range(30_000, 1, 99), 30_000),
        ] {
            let refused = create(&view, spec("other", &unfold_ports(&[other])))
                .unwrap_err()
                .to_string();
            assert!(
                refused.contains(&format!("port '{taken}' is already in use by service 'phone'")),
                "{refused}"
            );
        }
        create(&view, spec("other", &[range(30_001, 1, 99)])).unwrap();
    }

    #[test]
    fn ranges_that_cannot_be_are_refused() {
        for (ports, reason) in [
            (vec![range(65_000, 80, 1_000)], "beyond port 65535"),
            (vec![range(80, 65_000, 1_000)], "beyond port 65535"),
            (
                vec![range(100, 100, 100), range(150, 80, 0)],
                "duplicate published ports",
            ),
            (
                unfold_ports(&[range(0, 1, 40_000)]),
                "specify the published ports",
            ),
            (vec![range(0, 1, 20_000); 50], "at most"),
        ] {
            let refused = create(&cluster(), spec("phone", &ports)).unwrap_err().to_string();
            assert!(refused.contains(reason), "{refused}");
        }
    }

    #[test]
    fn an_update_with_the_same_ports_replaces_no_task_whichever_form_is_stored() {
        let ports = [range(10_000, 10_000, 100)];
        for stored in [ports.to_vec(), unfold_ports(&ports)] {
            let view = create(&cluster(), spec("phone", &ports)).unwrap();
            let mut service = only(&view).clone();
            super::set(&mut service.spec, |_| stored);
            let view = view
                .apply(view.index() + 1, Transaction::new().update(service))
                .unwrap();
            assert_eq!(
                only(&update(&view, &ports)).spec_version,
                only(&view).spec_version
            );
        }
    }

    #[test]
    fn single_ports_with_chosen_numbers_do_not_become_a_range() {
        let view = create(&cluster(), spec("phone", &unfold_ports(&[range(0, 100, 9)]))).unwrap();
        assert_eq!(only(&update(&view, &[range(0, 100, 19)])).spec.ports().len(), 20);
    }
}
