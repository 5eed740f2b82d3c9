//! The store of a standalone board, which keeps its containers and networks in a single-node store.
//!
//! `docker swarm init` turns that store into a swarm, and `docker swarm leave` turns it back. Containers, networks and volumes are
//! unaffected.

use crate::founding::{FIRST_RAFT_ID, Founding, filled_in, with_mesh};
use crate::{authority, certificates, cluster};
use model::errdefs::Error;
use model::{Cluster, Network, Node, NodeId, NodeRole, NodeSpec, Service, Timestamp};
use state::{Transaction, View};

/// True if the store has no user-created containers, networks or replicated volumes, so that discarding it loses nothing.
pub fn is_empty(view: &View) -> bool {
    view.services().next().is_none()
        && view.volumes().next().is_none()
        && view.networks().all(|network| network.is_ingress())
}

/// Refuses to let a board join with replicated volumes: its new managers don't know them, and would have it remove their files.
///
/// # Errors
/// [`Error::precondition`] with what to do.
pub fn without_volumes(view: &View) -> Result<(), Error> {
    let names: Vec<&str> = view.volumes().map(|volume| volume.spec.name.as_str()).collect();
    match names.is_empty() {
        true => Ok(()),
        false => Err(Error::precondition(format!(
            "replicated volumes of this board can't join the swarm: {}. Copy their files into local volumes and remove them \
             first (docker volume rm). Or keep them: found the swarm on this board (docker swarm init), and let the other \
             boards join it",
            names.join(", ")
        ))),
    }
}

/// True if nobody has used the swarm that this node founded alone: it is empty, had no other node, and has the settings, tokens,
/// certificates and labels that it was founded with.
pub fn is_unused(view: &View) -> bool {
    let mut nodes = view.nodes();
    let (Some(node), None, Some(cluster)) = (nodes.next(), nodes.next(), view.cluster()) else {
        return false;
    };
    let first_spec = NodeSpec {
        role: NodeRole::Manager,
        ..NodeSpec::default()
    };
    let had_nobody_else = cluster.keys.as_ref().is_some_and(|keys| {
        keys.barred.is_empty() && keys.next_raft_id == FIRST_RAFT_ID + 1 && keys.generation == 0
    });
    let has_first_key = view
        .cluster_keys()
        .is_some_and(|keys| keys.replaced_join_keys.is_empty());
    let has_secrets = view.secrets().next().is_some() || view.configs().next().is_some();
    let has_secrets = has_secrets || certificates::settings(view).is_some();
    is_empty(view)
        && !has_secrets
        && had_nobody_else
        && has_first_key
        && node.spec == first_spec
        && cluster.meta.updated_at == cluster.meta.created_at
}

/// True if the store is that of a swarm: the one of a board outside has no name.
pub fn is_swarm(view: &View) -> bool {
    let name = view.cluster().and_then(|cluster| cluster.spec.name.as_deref());
    name.is_some_and(|name| !name.is_empty())
}

/// Turns the store's cluster into a swarm, with the requested settings, fresh join tokens and an ingress network, even if an earlier
/// one was removed.
///
/// # Errors
/// [`Error`] if the store lacks this node, or no tokens can be made.
pub fn init(
    view: &View,
    me: &NodeId,
    founding: &Founding,
    now: Timestamp,
    rng: &mut impl rand::Rng,
) -> Result<Transaction, Error> {
    let (mut cluster, mut node) = own(view, me)?;
    cluster.spec = filled_in(founding.spec.clone(), &founding.name);
    if !founding.pools.is_empty() {
        cluster.default_addr_pool = Some(founding.pools.clone());
    }
    if founding.subnet_size != 0 {
        cluster.subnet_size = founding.subnet_size;
    }
    renew_keys(&mut cluster)?;
    // Unless another network has taken its name.
    cluster.mesh_by_hand &= view.networks().any(|network| network.spec.name == "ingress");
    cluster.meta.created_at = now;
    cluster.meta.updated_at = now;
    node.spec.availability = founding.availability;
    node.meta.updated_at = now;
    let mut transaction = Transaction::new();
    transaction.update(cluster).update(node);
    Ok(with_mesh(view, transaction, now, rng))
}

/// The transaction for the only node of a swarm that leaves: it removes services, secrets, configs, and networks that only services
/// could use.
pub fn leave(view: &View, me: &NodeId, now: Timestamp) -> Result<Transaction, Error> {
    let (mut cluster, mut node) = own(view, me)?;
    cluster.spec = filled_in(Default::default(), "");
    renew_keys(&mut cluster)?;
    cluster.meta.updated_at = now;
    node.spec = model::NodeSpec {
        role: node.spec.role,
        ..Default::default()
    };
    node.meta.updated_at = now;
    let mut transaction = Transaction::new();
    transaction.update(cluster).update(node);
    let services = view.services().filter(|service| service.standalone.is_none());
    let used = |network: &Network| {
        let by = |service: &Service| {
            let networks = service.spec.networks();
            networks
                .iter()
                .any(|config| config.target() == network.id.as_str())
        };
        let mut containers = view.services().filter(|service| service.standalone.is_some());
        containers.any(|service| by(service))
    };
    let networks = view.networks().filter(|network| {
        let stays = network.is_ingress()
            || network.is_config_only()
            || network.spec.attachable == Some(true)
            || used(network);
        !stays
    });
    for service in services {
        transaction.remove((**service).clone());
    }
    for network in networks {
        transaction.remove((**network).clone());
    }
    for secret in view.secrets() {
        transaction.remove((**secret).clone());
    }
    for config in view.configs() {
        transaction.remove((**config).clone());
    }
    certificates::forget_acme(view, &mut transaction, now);
    Ok(transaction)
}

fn own(view: &View, me: &NodeId) -> Result<(Cluster, Node), Error> {
    let cluster = view.cluster().map(|cluster| (**cluster).clone());
    let node = view.node(me).map(|node| (**node).clone());
    cluster
        .zip(node)
        .ok_or_else(|| Error::not_found("this board's node in its own store"))
}

/// Invalidates all earlier credentials for joining, and turns autolock off.
fn renew_keys(cluster: &mut Cluster) -> Result<(), Error> {
    let unlock_key = cluster::first_unlock_key(&cluster.spec).map_err(Error::internal)?;
    if let Some(keys) = &mut cluster.keys {
        keys.tokens = authority::new_tokens(&keys.ca_certificate).map_err(Error::internal)?;
        keys.join_key = None;
        keys.replaced_join_keys.clear();
        keys.unlock_key = unlock_key;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::founding::found;
    use model::{Availability, Secret, Standalone};
    use rand::SeedableRng as _;

    fn founding(name: &str) -> Founding {
        Founding {
            name: name.to_owned(),
            ..Founding::new("b".to_owned(), "10.0.0.1:2377".parse().unwrap())
        }
    }

    #[test]
    fn containers_and_their_networks_outlive_a_swarm() {
        let now = Timestamp::UNIX_EPOCH;
        let rng = &mut rand::rngs::StdRng::seed_from_u64(1);
        let founded = found(founding(""), now, rng).unwrap();
        let me = founded.node.clone();
        let mut view = View::default().apply(1, &founded.first).unwrap();
        assert!(is_empty(&view) && !is_swarm(&view));
        let tokens = |view: &View| view.cluster().unwrap().keys.clone().unwrap().tokens.worker;
        let before = tokens(&view);

        let mut all = Transaction::new();
        for (id, standalone) in [("web", Some(Standalone::default())), ("service", None)] {
            let mut service = Service {
                id: id.into(),
                standalone,
                ..Service::default()
            };
            service.spec.name = id.to_owned();
            all.create(service);
        }
        for (id, attachable) in [("own", Some(true)), ("of-services", None)] {
            let mut network = Network {
                id: id.into(),
                ..Network::default()
            };
            network.spec.name = id.to_owned();
            network.spec.attachable = attachable;
            all.create(network);
        }
        all.create(Secret::default());
        view = view.apply(2, &all).unwrap();
        assert!(!is_empty(&view));

        let mut wanted = founding("default");
        wanted.availability = Availability::Drain;
        wanted.pools = vec!["10.20.0.0/16".to_owned()];
        view = view
            .apply(3, &init(&view, &me, &wanted, now, rng).unwrap())
            .unwrap();
        assert!(is_swarm(&view));
        let cluster = view.cluster().unwrap();
        assert_eq!(cluster.spec.name.as_deref(), Some("default"));
        assert_eq!(cluster.default_addr_pool, Some(wanted.pools));
        assert_eq!(view.node(&me).unwrap().spec.availability, Availability::Drain);
        assert_eq!(view.services().count(), 2);
        let in_swarm = tokens(&view);
        assert_ne!(in_swarm, before);

        view = view.apply(4, &leave(&view, &me, now).unwrap()).unwrap();
        assert!(!is_swarm(&view));
        let left: Vec<&str> = view.services().map(|service| service.id.as_str()).collect();
        let networks = view.networks().filter(|network| !network.is_ingress());
        let networks: Vec<&str> = networks.map(|network| network.id.as_str()).collect();
        assert_eq!((left, networks), (vec!["web"], vec!["own"]));
        assert_eq!(view.secrets().count(), 0);
        assert_eq!(view.node(&me).unwrap().spec.availability, Availability::Active);
        assert_ne!(tokens(&view), in_swarm);
    }

    /// Users remove it or publish ports as soon as `docker swarm init` has answered.
    #[test]
    fn a_swarm_has_its_mesh_from_the_first_moment() {
        let now = Timestamp::UNIX_EPOCH;
        let founded = found(founding(""), now, &mut rand::rngs::StdRng::seed_from_u64(1)).unwrap();
        let view = View::default().apply(1, &founded.first).unwrap();
        let mesh = |view: &View| {
            let mut networks = view.networks().filter(|network| network.is_ingress());
            networks.next().map(|network| network.id.clone())
        };
        let first = mesh(&view).unwrap();
        assert!(view.network(&first).unwrap().subnet().is_some());
        let swarm = |view: &View| {
            let mut rng = rand::rngs::StdRng::seed_from_u64(2);
            let change = init(view, &founded.node, &founding("default"), now, &mut rng).unwrap();
            view.apply(view.index() + 1, &change).unwrap()
        };
        assert_eq!(mesh(&swarm(&view)), Some(first.clone()));

        let removal = crate::networks::remove(&view, &first).unwrap();
        let without = view.apply(2, &removal).unwrap();
        assert_eq!(mesh(&without), None);
        assert!(mesh(&swarm(&without)).is_some(), "there was one before, too");
        let mut other = Network::default();
        other.spec.name = "ingress".to_owned();
        let mut named = Transaction::new();
        named.create(other);
        let named = without.apply(3, &named).unwrap();
        assert_eq!(mesh(&swarm(&named)), None);
    }

    type Change<'a> = &'a dyn Fn(&mut Transaction);

    #[test]
    fn a_swarm_is_unused_until_somebody_does_anything_with_it() {
        let now = Timestamp::UNIX_EPOCH;
        let founded = found(founding("home"), now, &mut rand::rngs::StdRng::seed_from_u64(1)).unwrap();
        let view = View::default().apply(1, &founded.first).unwrap();
        assert!(is_unused(&view));
        assert!(!is_unused(&View::default()));

        let cluster = || (**view.cluster().unwrap()).clone();
        let node = || (**view.node(&founded.node).unwrap()).clone();
        let mut updated = cluster();
        updated.meta.updated_at = Timestamp::from_second(1).unwrap();
        let mut node_removed = cluster();
        let keys = node_removed.keys.as_mut().unwrap();
        keys.barred.insert("n2".into(), now);
        let mut labelled = node();
        labelled.spec.labels.insert("ssd".to_owned(), "true".to_owned());
        let mut away = node();
        away.id = "n2".into();
        let container = Service {
            standalone: Some(Standalone::default()),
            ..Service::default()
        };
        let changes: [(&str, Change<'_>); 9] = [
            ("settings, tokens, certificates or a password", &|all| {
                all.update(updated.clone());
            }),
            ("a node was removed", &|all| {
                all.update(node_removed.clone());
            }),
            ("a label", &|all| {
                all.update(labelled.clone());
            }),
            ("a node that is away", &|all| {
                all.create(away.clone());
            }),
            ("a secret", &|all| {
                all.create(Secret::default());
            }),
            ("a config", &|all| {
                all.create(model::Config::default());
            }),
            ("a network", &|all| {
                all.create(Network::default());
            }),
            ("a container", &|all| {
                all.create(container.clone());
            }),
            ("a replicated volume", &|all| {
                all.create(model::ReplicatedVolume::default());
            }),
        ];
        for (what, change) in changes {
            let mut transaction = Transaction::new();
            change(&mut transaction);
            let next = view.apply(2, &transaction).unwrap();
            assert!(!is_unused(&next), "{what}");
            assert_eq!(without_volumes(&next).is_err(), what == "a replicated volume");
        }
    }
}
