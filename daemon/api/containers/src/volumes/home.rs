//! Chooses the board of a container with volumes: the one that has them. Pure.

use super::{ClusterVolume, Standing, find};
use crate::Error;
use model::{Labels, Node};

/// The board of a container, by its volumes.
#[derive(Debug)]
pub(crate) struct Home<'a> {
    /// The board that has them.
    pub node: &'a Node,
    /// The volume that binds it to that board.
    pub volume: &'a str,
    /// Volumes of other boards that the container needs there too. They are empty, or files of a server that every board can reach.
    pub bring: Vec<&'a ClusterVolume>,
    /// Warnings for the user.
    pub warnings: Vec<String>,
}

/// Finds the board; none if no board has any of these volumes. `may` is true of boards that the container's constraints allow, and
/// `only` is the one on which it has to run.
///
/// # Errors
/// 409 if volumes with files are on different boards; 503 if their board does not answer.
pub(crate) fn home<'a>(
    all: &'a [ClusterVolume],
    names: &[&str],
    may: impl Fn(&Node) -> bool,
    only: Option<&'a Node>,
) -> Result<Option<Home<'a>>, Error> {
    let chosen = |name: &&str| {
        // A user who chooses a board means that board's volume; a replicated volume's name is cluster-wide.
        let meant = |one: &ClusterVolume| one.replicated.is_some() || one.node.as_ref().is_some_and(&may);
        let there = all.iter().find(|one| one.volume.name == **name && meant(one));
        there.or_else(|| find(all, name))
    };
    // A user has decided to go on without the copy on a lost board.
    let is_current = |one: &&ClusterVolume| one.standing != Standing::Superseded || !one.away;
    // Every board has the shares.
    let is_share = |name: &&&str| find(all, name).is_some_and(ClusterVolume::is_share);
    let named = names
        .iter()
        .filter(|name| !is_share(name))
        .filter_map(chosen)
        .filter(is_current);
    let (replicated, found): (Vec<_>, Vec<_>) = named.partition(|one| one.replicated.is_some());
    if let Some(error) = found
        .iter()
        .find_map(|one| without_disk(one).or_else(|| wrong_data(one)))
    {
        return Err(error);
    }
    let opens = |node: &Node| replicated.iter().all(|one| one.opens_on(node));
    let there = |one: &&&ClusterVolume| one.node.as_ref().is_some_and(opens);
    let bound = found.iter().find(|one| !is_movable(one));
    let bound = bound.or_else(|| found.iter().find(there)).or(found.first());
    let Some((first, node)) = bound.and_then(|one| Some((*one, one.node.as_ref()?))) else {
        // The managers choose one of the boards where the replicated ones can be opened.
        return only.map_or(Ok(None), |only| closed(&replicated, only).map_or(Ok(None), Err));
    };
    if first.away {
        return Err(away(first));
    }
    let other = || {
        let mut homes = replicated.iter().flat_map(|one| &one.homes);
        homes.find(|node| is_movable(first) && opens(node) && may(node))
    };
    let node = only.or_else(|| other().filter(|_| !opens(node))).unwrap_or(node);
    if let Some(error) = closed(&replicated, node) {
        return Err(error);
    }
    let is_there = |one: &ClusterVolume| one.node.as_ref().is_some_and(|other| other.id == node.id);
    let others: Vec<&ClusterVolume> = found.iter().copied().filter(|one| !is_there(one)).collect();
    // It may have one of that name as well.
    let there = |one: &&&ClusterVolume| {
        all.iter()
            .any(|other| other.volume.name == one.volume.name && is_there(other))
    };
    if let Some(other) = others.iter().find(|one| !is_movable(one)) {
        let why = match is_there(first) {
            true => format!("volume {} on", first.volume.name),
            false => "the container has to run on".to_owned(),
        };
        return Err(Error::Conflict(format!(
            "volume {} is on {}, and {why} {}: a container can only use volumes on its own board",
            other.volume.name,
            other.board(),
            node.description.hostname,
        )));
    }
    Ok(Some(Home {
        node,
        volume: &first.volume.name,
        warnings: found.iter().filter_map(|one| warning(one)).collect(),
        bring: others.iter().filter(|one| !there(one)).copied().collect(),
    }))
}

/// The error for a volume whose board does not answer.
fn away(one: &ClusterVolume) -> Error {
    Error::Unavailable(format!(
        "volume {name} is on {board}, which does not answer: a new volume on another board would be empty. Try again when \
         {board} is back. If it is gone for good, continue from a backup (bramble restore --volume {name} --board BOARD) or \
         without the files (bramble volume start-empty {name})",
        name = one.volume.name,
        board = one.board(),
    ))
}

/// The error for a volume whose data disk is missing.
fn without_disk(one: &ClusterVolume) -> Option<Error> {
    let status = one.volume.status.as_ref().filter(|status| status.disk_missing)?;
    Some(Error::Unavailable(format!(
        "volume {} is on {}, which is missing: plug the disk into any board, or see bramble disk ls",
        one.volume.name,
        status.disk.as_ref()?
    )))
}

/// The error for a volume that has failed the check at the mount.
fn wrong_data(one: &ClusterVolume) -> Option<Error> {
    one.volume.status.as_ref().filter(|status| status.wrong_data)?;
    Some(Error::Conflict(format!(
        "volume {} on {} lacks the data that the cluster expects, so no program may use it: \"bramble status\" shows the choices",
        one.volume.name,
        one.board()
    )))
}

/// A warning if other boards have a volume of that name, too.
fn warning(one: &ClusterVolume) -> Option<String> {
    let other = one.also_on.first()?;
    Some(format!(
        "{} boards have a volume {name}: the one on {} is used. The others are unchanged (docker volume inspect {other}/{name})",
        one.also_on.len() + 1,
        one.board(),
        name = one.volume.name,
    ))
}

/// The error if a replicated volume can't be opened on the board where the container has to run.
fn closed(replicated: &[&ClusterVolume], node: &Node) -> Option<Error> {
    let one = replicated.iter().find(|one| !one.opens_on(node))?;
    let name = &one.volume.name;
    if one.homes.is_empty() {
        return Some(Error::Conflict(format!(
            "volume {name} can't be opened on any board now: see docker volume inspect {name}"
        )));
    }
    let homes = one.homes.iter().map(|node| node.description.hostname.as_str());
    let homes: Vec<&str> = homes.collect();
    Some(Error::Conflict(format!(
        "volume {name} can be opened on {} now, and the container has to run on {}: a container can only use volumes on its own board",
        homes.join(" or "),
        node.description.hostname,
    )))
}

/// True of a volume that another board can have as well.
fn is_movable(one: &ClusterVolume) -> bool {
    // Options from a worker that is not trusted could name any folder of the other board.
    let is_copyable = one.volume.options.is_none() || one.node.as_ref().is_none_or(Node::is_trusted);
    is_copyable && !one.away && (one.is_fresh() || one.volume.options.as_ref().is_some_and(is_remote))
}

/// True if a volume's files are on a server, or in memory.
fn is_remote(options: &Labels) -> bool {
    let device = options.get("device").map(String::as_str).unwrap_or_default();
    !device.starts_with('/') || device.starts_with("//")
}

#[cfg(test)]
mod tests {
    use super::super::tests::{cluster, on};
    use super::*;

    fn at(all: &[ClusterVolume], names: &[&str], only: &str) -> Result<String, String> {
        let found = home(
            all,
            names,
            |node| only.is_empty() || node.id.as_str() == only,
            None,
        );
        let found = found.map_err(|error| error.to_string())?;
        Ok(found.map_or("anywhere".to_owned(), |home| {
            let bring: Vec<&str> = home.bring.iter().map(|one| one.volume.name.as_str()).collect();
            format!("{} with {}", home.node.id, bring.join(","))
        }))
    }

    #[test]
    fn a_container_goes_where_the_files_are() {
        let mut nfs = on("b3", "nas", "", 1);
        nfs.volume.options = Some(Labels::from([("device".to_owned(), ":/srv".to_owned())]));
        let all = cluster(vec![
            on("b1", "db", "", 1),
            on("b2", "new", "empty", 2),
            on("b2", "web", "", 3),
            on("b3", "gone", "away", 0),
            nfs,
        ]);
        let found = |names: &[&str]| at(&all, names, "");
        assert_eq!(found(&["none"]).unwrap(), "anywhere");
        assert_eq!(found(&["none", "db"]).unwrap(), "b1 with ");
        assert_eq!(found(&["new", "db", "nas"]).unwrap(), "b1 with new,nas");
        assert_eq!(found(&["new"]).unwrap(), "b2 with ");
        let refused = found(&["db", "web"]).unwrap_err();
        assert!(
            refused.starts_with("volume web is on b2, and volume db on b1"),
            "{refused}"
        );
        let refused = found(&["new", "gone"]).unwrap_err();
        assert!(
            refused.starts_with("volume gone is on b3, which does not answer"),
            "{refused}"
        );
        // It shares the network of another container, for example.
        let b2 = all
            .iter()
            .find_map(|one| one.node.as_ref().filter(|node| node.id.as_str() == "b2"));
        let on_b2 = |names: &[&str]| home(&all, names, |_| true, b2).map(|home| home.unwrap().bring.len());
        assert_eq!(on_b2(&["new", "web"]).unwrap(), 0);
        let refused = on_b2(&["db"]).unwrap_err().to_string();
        assert!(
            refused.starts_with("volume db is on b1, and the container has to run on b2"),
            "{refused}"
        );
    }

    #[test]
    fn options_of_an_untrusted_workers_volume_go_to_no_other_board() {
        let mut bind = on("b2", "root", "empty", 1);
        bind.volume.options = Some(Labels::from([("device".to_owned(), "//".to_owned())]));
        bind.node.as_mut().unwrap().membership.trusted = Some(false);
        let all = cluster(vec![on("b1", "db", "", 1), bind]);
        assert_eq!(at(&all, &["root"], "").unwrap(), "b2 with ");
        assert!(at(&all, &["db", "root"], "").is_err());
    }

    #[test]
    fn a_replicated_volume_is_opened_where_its_copies_are() {
        let replicated = |name: &str, boards: &[&str]| {
            let homes = boards.iter().filter_map(|board| on(board, "", "", 0).node);
            ClusterVolume {
                homes: homes.collect(),
                node: None,
                replicated: Some(Default::default()),
                ..on("", name, "", 1)
            }
        };
        let all = cluster(vec![
            replicated("db", &["b1", "b2"]),
            on("b3", "db", "", 0),
            on("b2", "files", "", 1),
            on("b3", "far", "", 1),
            on("b3", "new", "empty", 1),
        ]);
        let found = |names: &[&str]| at(&all, names, "");
        assert_eq!(found(&["db"]).unwrap(), "anywhere");
        assert_eq!(found(&["db", "files"]).unwrap(), "b2 with ");
        assert_eq!(found(&["new", "db"]).unwrap(), "b1 with new");
        let refused = found(&["db", "far"]).unwrap_err();
        assert!(
            refused.starts_with("volume db can be opened on b1 or b2 now"),
            "{refused}"
        );
        let b3 = all
            .iter()
            .find_map(|one| one.node.as_ref().filter(|node| node.id.as_str() == "b3"));
        assert!(home(&all, &["db"], |_| true, b3).is_err());
        let lost = [replicated("lost", &[])];
        let refused = home(&lost, &["lost"], |_| true, b3).unwrap_err().to_string();
        assert!(refused.contains("can't be opened on any board now"), "{refused}");
    }

    #[test]
    fn of_several_of_one_name_the_first_is_used_unless_a_board_is_chosen() {
        let all = cluster(vec![
            on("b1", "db", "empty", 1),
            on("b2", "db", "", 2),
            on("b3", "db", "", 3),
        ]);
        assert_eq!(at(&all, &["db"], "").unwrap(), "b2 with ");
        assert_eq!(at(&all, &["db"], "b3").unwrap(), "b3 with ");
        let home = home(&all, &["db"], |_| true, None).unwrap().unwrap();
        assert!(home.warnings[0].starts_with("3 boards have a volume db: the one on b2 is used"));
    }
}
