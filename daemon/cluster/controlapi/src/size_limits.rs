//! Size limits for user-created objects, individually and in total, and for all tasks: every manager holds them in memory.
//!
//! A service is stored with its previous spec. Each of its tasks has a copy of the spec, the service's labels and its networks, plus a
//! status.

use model::errdefs::Error;
use model::{Node, Service};
use state::{Change, Key, Kind as _, Object, Transaction, View, size};
use std::collections::HashMap;

/// Largest object, in bytes of its JSON; of a service, its spec (swarmkit's limit for a transaction).
const OBJECT: usize = 3 << 19;
/// The maximum size of a service, including its previous spec and its endpoint.
const SERVICE: usize = state::MAX_TRANSACTION - (256 << 10);
/// All objects together may use 1/`SHARE` of the smallest manager's memory. A manager that receives a snapshot briefly holds them
/// twice, plus the latest log entries.
const SHARE: usize = 16;
/// The bounds on that total, regardless of memory.
const ALL: std::ops::RangeInclusive<usize> = 32 << 20..=256 << 20;
/// Tasks may use this multiple of the objects' limit: enough for a hundred replicas with large labels, but a mistyped extra zero is
/// caught. After a few updates there are five times as many tasks, as each slot keeps a history.
const TASKS_FACTOR: usize = 2;
/// A task takes about so much memory beside what it copies.
const TASK_OVERHEAD: usize = 4 << 10;
/// Changes below this size are always accepted: a full store must not block the cluster's routine work.
const SMALL: usize = 64 << 10;

/// True if the store can hold the service, whatever becomes of it.
pub(super) fn holds(service: &Service) -> bool {
    size(service) <= SERVICE
}

/// The sizes of the store's objects, measured when they change.
#[derive(Debug, Default)]
pub struct Sizes {
    index: u64,
    objects: HashMap<Key, (u64, usize)>,
}

impl Sizes {
    /// Rejects objects that are too large or don't fit, with advice.
    ///
    /// # Errors
    /// [`Error`]
    pub fn check(&mut self, view: &View, transaction: &Transaction) -> Result<(), Error> {
        let mut written = Vec::new();
        for change in &transaction.changes {
            let (Change::Create(object) | Change::Update(object)) = change else {
                continue;
            };
            alone(object)?;
            if let Object::Service(service) = object {
                check_tasks(view, service)?;
            }
            written.push((object.key(), size(object)));
        }
        // Most transactions are small regardless of the previous state, and need no scan of thousands of other objects.
        let sizes = written.iter().map(|(_, size)| *size);
        if sizes.fold(0, usize::saturating_add) <= SMALL {
            return Ok(());
        }
        let growth = written.into_iter().fold(0usize, |growth, (key, size)| {
            growth.saturating_add(size.saturating_sub(self.size(view, &key)))
        });
        if growth <= SMALL {
            return Ok(());
        }
        let (all, most) = (self.all(view), most(view));
        if all.saturating_add(growth) <= most {
            return Ok(());
        }
        Err(Error::precondition(format!(
            "the cluster's store has no room for another {} kB: services, configs and secrets use {} of {} MB; remove unused ones",
            growth.div_ceil(1_000),
            all / 1_000_000,
            most / 1_000_000
        )))
    }

    fn size(&mut self, view: &View, key: &Key) -> usize {
        self.measure(view);
        self.objects.get(key).map_or(0, |(_, size)| *size)
    }

    fn all(&mut self, view: &View) -> usize {
        self.measure(view);
        self.objects.values().map(|(_, size)| size).sum()
    }

    fn measure(&mut self, view: &View) {
        if self.index == view.index() {
            return;
        }
        self.index = view.index();
        let before = std::mem::take(&mut self.objects);
        view.for_each_named(|key, _, version, measure| {
            let known = before.get(&key).filter(|(at, _)| *at == version.index);
            let size = known.map_or_else(measure, |(_, size)| *size);
            self.objects.insert(key, (version.index, size));
        });
    }
}

/// The size that all objects may have, by the smallest manager or standby.
fn most(view: &View) -> usize {
    let managers = view
        .nodes()
        .filter(|node| node.membership.raft_id.or(node.membership.standby_id).is_some());
    let memory = managers.filter_map(|node| usize::try_from(node.description.resources.memory_bytes?).ok());
    let share = memory.min().unwrap_or(0) / SHARE;
    share.clamp(*ALL.start(), *ALL.end())
}

/// Rejects a service whose tasks would not fit into the managers' memory with all other tasks. A service may keep its current size,
/// however large: it may predate this limit.
fn check_tasks(view: &View, service: &Service) -> Result<(), Error> {
    let own = tasks(view, service);
    let before = view.service(&service.id).map_or(0, |old| tasks(view, old));
    if own.saturating_sub(before) <= SMALL {
        return Ok(());
    }
    let others = view.services().filter(|other| other.id != service.id);
    let all = others
        .map(|other| tasks(view, other))
        .fold(own, usize::saturating_add);
    let most = most(view).saturating_mul(TASKS_FACTOR);
    if all <= most {
        return Ok(());
    }
    let (size, largest) = copies(view, service).into_iter().max().unwrap_or_default();
    Err(Error::precondition(format!(
        "the managers have too little memory for {} tasks of {}: the cluster's tasks would take {} MB, and the limit is {} MB; \
         use fewer replicas, or shorten {largest}, which each task copies ({} kB); put large data into configs or volumes",
        wanted(view, service),
        service.spec.name,
        all.div_ceil(1_000_000),
        most / 1_000_000,
        size / 1_000
    )))
}

/// The size of all tasks that a service is to have.
fn tasks(view: &View, service: &Service) -> usize {
    let copied = copies(view, service).map(|(size, _)| size);
    let each = copied.into_iter().fold(TASK_OVERHEAD, usize::saturating_add);
    wanted(view, service).saturating_mul(each)
}

/// The number of tasks that a service is to have.
fn wanted(view: &View, service: &Service) -> usize {
    let mode = &service.spec.mode;
    let runs = mode.replicated_job.unwrap_or_default().total_completions;
    match service.spec.replicas().or(runs) {
        Some(count) => usize::try_from(count).unwrap_or(usize::MAX),
        None => Node::table(view).len(),
    }
}

/// The sizes of the parts that each task copies from its service, with descriptions for users.
fn copies(view: &View, service: &Service) -> [(usize, &'static str); 4] {
    let (spec, ports) = (&service.spec, &service.endpoint.ports);
    let in_mesh = spec::needs_ingress(&spec.labels, ports.as_deref().unwrap_or_default());
    let ingress = view
        .networks()
        .take_while(|_| in_mesh)
        .find(|network| network.is_ingress());
    let joined = spec
        .networks()
        .iter()
        .filter_map(|config| view.network(&config.target().into()));
    let networks = joined.filter(|network| Some(*network) != ingress).chain(ingress);
    let networks = networks.map(size).fold(0, usize::saturating_add);
    let container = size(&spec.task_template).saturating_add(size(&service.standalone));
    [
        (container, "its environment, arguments and container labels"),
        (size(ports), "its list of ports"),
        (size(&spec.labels), "its labels"),
        (networks, "the labels of its networks"),
    ]
}

/// The limit that an object exceeds, in words; none if the store can hold it.
fn excess(object: &Object) -> Option<String> {
    let (spec, stored) = match object {
        Object::Service(service) => (size(&service.spec), size(service)),
        _ => (size(object), 0),
    };
    if spec > OBJECT {
        let (has, most) = (spec.div_ceil(1_000), OBJECT / 1_000);
        return Some(format!("its specification has {has} kB, and may have {most} kB"));
    }
    let (takes, most) = (stored.div_ceil(1_000), SERVICE / 1_000);
    (stored > SERVICE).then(|| format!("it takes {takes} kB in the store, and the limit is {most} kB"))
}

fn alone(object: &Object) -> Result<(), Error> {
    let Some(excess) = excess(object) else {
        return Ok(());
    };
    let what = match object.name() {
        "" => object.key().to_string(),
        name => name.to_owned(),
    };
    let advice = match object {
        // A service has its list of ports three times.
        Object::Service(service) if size(&service.endpoint) > size(service) / 2 => {
            "publish fewer individual ports: only consecutive ports mapped to consecutive targets are stored as one range"
        }
        _ => "put large data into configs or volumes",
    };
    Err(Error::invalid(format!("{what} is too large: {excess}; {advice}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Config, Node, Replicated};

    fn service(kilobytes: usize, before: usize) -> Service {
        let spec = |kilobytes: usize| {
            let mut spec = model::ServiceSpec {
                name: "web".to_owned(),
                ..model::ServiceSpec::default()
            };
            spec.mode.replicated = Some(Replicated { replicas: Some(1) });
            let env = vec![format!("TEXT={}", "x".repeat(kilobytes * 1_000))];
            spec.task_template.container_spec.get_or_insert_default().env = Some(env);
            spec
        };
        Service {
            id: "web".into(),
            spec: spec(kilobytes),
            previous_spec: Some(spec(before)),
            ..Service::default()
        }
    }

    fn refusal(view: &View, object: impl Into<Object>) -> Option<String> {
        let mut transaction = Transaction::new();
        transaction.create(object);
        let checked = Sizes::default().check(view, &transaction);
        checked.err().map(|refusal| refusal.to_string())
    }

    #[test]
    fn a_service_may_be_as_large_as_before_and_a_larger_one_is_rejected() {
        let view = View::default();
        assert_eq!(refusal(&view, service(1_500, 1)), None);
        assert_eq!(refusal(&view, service(1_200, 1_200)), None);
        let refused = refusal(&view, service(1_600, 1)).unwrap();
        assert!(refused.contains("web is too large"), "{refused}");
        assert!(
            refused.contains("its specification has 1601 kB, and may have 1572 kB"),
            "{refused}"
        );
        let refused = refusal(&view, service(1_500, 1_500)).unwrap();
        assert!(
            refused.contains("it takes 3001 kB in the store, and the limit is 2621 kB"),
            "{refused}"
        );
    }

    fn config(id: usize, kilobytes: usize) -> Config {
        let mut config = Config {
            id: id.to_string().into(),
            ..Config::default()
        };
        config.spec.name = id.to_string();
        config.spec.data = Some("x".repeat(kilobytes * 1_000));
        config
    }

    /// A manager with 1 GB of memory.
    fn manager() -> Node {
        let mut node = Node::default();
        node.membership.raft_id = Some(1);
        node.description.resources.memory_bytes = Some(1 << 30);
        node
    }

    #[test]
    fn a_full_store_takes_small_things_and_lets_large_ones_go() {
        let mut all = Transaction::new();
        all.create(manager());
        for id in 0..67 {
            all.create(config(id, 1_000));
        }
        let view = View::default().apply(1, &all).unwrap();
        let refused = refusal(&view, config(99, 1_000)).unwrap();
        assert!(refused.contains("use 67 of 67 MB"), "{refused}");
        assert_eq!(refusal(&view, service(1, 1)), None);
        let mut away = Transaction::new();
        away.remove((**view.config(&"1".into()).unwrap()).clone());
        Sizes::default().check(&view, &away).unwrap();
        // Changed, an object takes the room that it had.
        let mut again = Transaction::new();
        again.update(config(1, 1_000));
        Sizes::default().check(&view, &again).unwrap();
    }

    fn with_replicas(mut service: Service, replicas: u64) -> Service {
        service.spec.mode.replicated = Some(Replicated {
            replicas: Some(replicas),
        });
        service
    }

    #[test]
    fn tasks_of_all_services_are_counted() {
        let many = with_replicas(service(200, 1), 300);
        assert_eq!(refusal(&View::default(), many.clone()), None);
        let other = Service {
            id: "other".into(),
            ..many.clone()
        };
        let view = View::default()
            .apply(1, Transaction::new().create(other))
            .unwrap();
        let refused = refusal(&view, many).unwrap();
        assert!(
            refused.contains("too little memory for 300 tasks of web"),
            "{refused}"
        );
        assert!(refused.contains("shorten its environment"), "{refused}");
        assert_eq!(refusal(&view, with_replicas(service(1, 1), 50)), None);
    }

    /// Tasks copy the service's labels, and its networks with theirs.
    #[test]
    fn a_hundred_replicas_with_large_labels_have_room_and_a_thousand_have_not() {
        let text = "x".repeat(1_000_000);
        let mut network = model::Network {
            id: "n1".into(),
            ..model::Network::default()
        };
        network.spec.labels.insert("text".to_owned(), text.clone());
        let view = View::default()
            .apply(1, Transaction::new().create(network).create(manager()))
            .unwrap();
        let small = service(0, 0);
        let (mut labelled, mut joined) = (small.clone(), small.clone());
        labelled.spec.labels.insert("text".to_owned(), text);
        joined.spec.task_template.networks = Some(vec![model::NetworkAttachmentConfig {
            target: Some("n1".to_owned()),
            ..model::NetworkAttachmentConfig::default()
        }]);
        for (service, replicas) in [(&small, 10_000), (&labelled, 100), (&joined, 100)] {
            assert_eq!(refusal(&view, with_replicas(service.clone(), replicas)), None);
            let refused = refusal(&view, with_replicas(service.clone(), replicas * 10)).unwrap();
            assert!(refused.contains("too little memory for"), "{refused}");
        }
    }

    #[test]
    fn a_service_from_before_the_limit_can_still_be_updated() {
        let mut there = with_replicas(service(0, 0), 1_000);
        let text = "x".repeat(1_000_000);
        there.spec.labels.insert("text".to_owned(), text);
        let view = View::default()
            .apply(1, Transaction::new().create(there.clone()))
            .unwrap();
        assert_eq!(refusal(&view, with_replicas(there.clone(), 900)), None);
        let with_image = |length: usize| {
            let mut service = there.clone();
            let container = service.spec.task_template.container_spec.get_or_insert_default();
            container.image = Some("i".repeat(length));
            service
        };
        assert_eq!(refusal(&view, with_image(20)), None);
        let refused = refusal(&view, with_image(2_000)).unwrap();
        assert!(refused.contains("shorten its labels"), "{refused}");
        assert!(refusal(&view, with_replicas(there, 1_100)).is_some());
    }
}
