//! Routes: each name belongs to one service, and none is the web page's. All boards must be able to enforce a route's sign-in.

use model::errdefs::Error;
use model::settings::{self, ROUTES_PASSWORD};
use model::{AccessRole, ClusterSpec, Service, ServiceId, ServiceSpec};
use spec::{LabelOptions, ROUTE_LABEL};
use state::View;

/// Checks that the names of a spec's routes are free. Standalone containers may share a name, as they may share a port: Compose scales and
/// replaces containers that way.
pub fn available(
    view: &View,
    own: Option<&ServiceId>,
    spec: &ServiceSpec,
    is_standalone: bool,
) -> Result<(), Error> {
    let options = LabelOptions::checked(&spec.labels);
    check_releases(view, &options)?;
    let wanted = options.routes;
    if wanted.is_empty() {
        return Ok(());
    }
    let may_share = |other: &Service| is_standalone && other.standalone.is_some();
    let others = view
        .services()
        .filter(|other| Some(&other.id) != own && !may_share(other));
    let of_services = others.flat_map(|other| {
        let kind = other.standalone.as_ref().map_or("service", |_| "container");
        let routes = spec::routes_of(other).into_iter();
        routes.map(move |route| (route.name, format!("{kind} {}", other.spec.name)))
    });
    let mut taken = page_names(view).chain(of_services);
    match taken.find(|(name, _)| wanted.iter().any(|route| route.name == *name)) {
        Some((name, owner)) => Err(Error::invalid(format!(
            "label {ROUTE_LABEL}: {name} is already the name of {owner}: choose another name"
        ))),
        None => Ok(()),
    }
}

/// Checks a change of the sign-in's settings. Hashes are salted, so only a client that has a password can compare more than their texts.
pub(crate) fn check_credentials(old: &ClusterSpec, new: &ClusterSpec) -> Result<(), Error> {
    let sharing = |spec: &ClusterSpec| {
        let record = ROUTES_PASSWORD.get(spec)?;
        AccessRole::ALL
            .into_iter()
            .find(|role| settings::password(*role).get(spec).as_ref() == Some(&record))
    };
    if let Some(role) = sharing(new).filter(|role| sharing(old) != Some(*role)) {
        return Err(Error::invalid(format!(
            "routes and the role {role} can't share a password: choose another one"
        )));
    }
    Ok(())
}

/// Checks that the cluster's new name is not that of a board or a route.
pub(crate) fn check_cluster_name(view: &View, old: &ClusterSpec, new: &ClusterSpec) -> Result<(), Error> {
    let Some(name) = settings::NAME
        .get(new)
        .filter(|name| settings::NAME.get(old).as_ref() != Some(name))
    else {
        return Ok(());
    };
    let local = format!("{name}.local");

    let hostnames = view.nodes().map(|node| &node.description.hostname);
    let mut labels = hostnames.filter_map(|hostname| hostname.split('.').next());
    let board = labels.find(|label| label.eq_ignore_ascii_case(&name.0));
    let has_route =
        |service: &&std::sync::Arc<Service>| spec::routes_of(service).iter().any(|route| route.name == local);
    let service = view.services().find(has_route);

    let owner = match (board, service) {
        (Some(board), _) => format!("board {board}"),
        (None, Some(service)) => format!("a route of {}", service.spec.name),
        (None, None) => return Ok(()),
    };
    Err(Error::invalid(format!(
        "{local} is already the name of {owner}: choose another name"
    )))
}

/// An incompatible board gets no changes: it would go on serving a route without the sign-in, and take a tunnel's clients for the LAN.
fn check_releases(view: &View, options: &LabelOptions) -> Result<(), Error> {
    let label = match (options.sign_in, options.is_tunnel) {
        (true, _) => spec::SIGN_IN_LABEL,
        (_, true) => spec::TUNNEL_LABEL,
        _ => return Ok(()),
    };
    view.nodes().find(|node| !node.is_compatible()).map_or(Ok(()), |node| {
        Err(Error::precondition(format!(
            "label {label}: board {} runs an incompatible release, which would ignore it: update the board first (bramble update)",
            node.description.hostname
        )))
    })
}

/// The names at which browsers open the web page, with their owners. A service with such a name would get the page's cookies.
fn page_names(view: &View) -> impl Iterator<Item = (String, String)> {
    let cluster = view.cluster().and_then(|cluster| cluster.spec.name.as_deref());
    let title = view
        .cluster()
        .and_then(|cluster| cluster.spec.labels.as_ref()?.get(settings::NAME.label));
    let cluster = cluster.into_iter().chain(title.map(String::as_str));
    let cluster = cluster.map(|name| (name, "the cluster's web page".to_owned()));
    let hostnames = view.nodes().map(|node| node.description.hostname.as_str());
    let boards = hostnames.map(|name| (name, format!("board {name}")));
    cluster.chain(boards).flat_map(|(name, owner)| {
        let name = name.to_ascii_lowercase();
        let local = format!("{}.local", name.split('.').next().unwrap_or_default());
        [(local, owner.clone()), (name, owner)]
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Cluster, Node, Standalone};
    use state::Transaction;

    fn routed(name: &str, route: &str) -> ServiceSpec {
        ServiceSpec {
            name: name.to_owned(),
            labels: [(ROUTE_LABEL.to_owned(), route.to_owned())].into(),
            ..ServiceSpec::default()
        }
    }

    #[test]
    fn a_name_has_one_owner() {
        let (mut cluster, mut node, mut transaction) =
            (Cluster::default(), Node::default(), Transaction::new());
        (cluster.id, cluster.spec.name) = ("c".into(), Some("Home".to_owned()));
        (node.id, node.description.hostname) = ("n".into(), "pi.example.org".to_owned());
        transaction.create(cluster);
        transaction.create(node);
        for (name, standalone) in [("photos", None), ("tv", Some(Standalone::default()))] {
            transaction.create(Service {
                id: name.into(),
                spec: routed(name, name),
                standalone,
                ..Service::default()
            });
        }
        let view = View::default().apply(1, &transaction).unwrap();
        let check = |own: Option<&str>, route, is_standalone| {
            let own = own.map(ServiceId::from);
            available(&view, own.as_ref(), &routed("new", route), is_standalone)
        };
        for (route, is_standalone, owner) in [
            ("a,Photos.local:81", false, "service photos"),
            ("photos", true, "service photos"),
            ("tv", false, "container tv"),
            ("home", true, "the cluster's web page"),
            ("pi", false, "board pi.example.org"),
            ("pi.example.org", false, "board pi.example.org"),
        ] {
            let error = check(None, route, is_standalone).unwrap_err().to_string();
            assert!(error.contains(owner), "{route}: {error}");
        }
        check(Some("photos"), "photos", false).unwrap();
        check(None, "tv", true).unwrap();
        check(None, "photos.example.org", false).unwrap();
    }
}
