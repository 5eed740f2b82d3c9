//! Whole updates of made-up clusters, with failures and with runs that are cut off.

use super::*;
use proptest::prelude::*;

const NEW: &str = "2";

fn board(name: &str, manager: bool, leader: bool) -> ClusterNode {
    ClusterNode {
        id: format!("id-{name}"),
        name: name.to_owned(),
        manager,
        leader,
        ready: true,
        availability: Availability::Active,
        version: Some("1".to_owned()),
        trial: false,
        protocol: Protocol(2),
        impossible: None,
        failed: None,
        mark: None,
        tasks: 1,
    }
}

/// Three managers, the first of which leads, and workers.
fn cluster(workers: usize) -> Cluster {
    let mut boards: Vec<ClusterNode> = ["a", "b", "c"].map(|name| board(name, true, name == "a")).into();
    boards.extend((0..workers).map(|number| board(&format!("w{number}"), false, false)));
    Cluster {
        boards,
        lacking: Vec::new(),
    }
}

/// Carries steps out at once. `bad`: the board that comes back as it was.
struct PlayedCluster {
    cluster: Cluster,
    bad: Option<String>,
    order: Vec<String>,
}

impl PlayedCluster {
    fn board(&mut self, id: &str) -> &mut ClusterNode {
        self.cluster
            .boards
            .iter_mut()
            .find(|board| board.id == id)
            .unwrap()
    }

    /// Runs until the end, or until so many steps are done: then the run is cut off.
    fn run(&mut self, most: usize) -> Option<Step> {
        let mut progress = Progress::default();
        for _ in 0..most {
            let step = next_step(&self.cluster, &progress, NEW);
            self.check(&step);
            match &step {
                Step::Begin(id) => {
                    let board = self.board(id);
                    board.mark = board.mark.or(Some(board.availability));
                    board.availability = Availability::Drain;
                }
                Step::AwaitEmpty(id) => self.board(id).tasks = 0,
                Step::Send(id) => {
                    self.order.push(id.clone());
                    let board = self.board(id);
                    let before = board.failed.clone();
                    board.ready = false;
                    progress.sent.insert(id.clone(), before);
                }
                Step::AwaitReturn(id) => {
                    let bad = self.bad.as_ref() == Some(id);
                    let update_order = self.order.len();
                    let board = self.board(id);
                    match (board.ready, board.trial, bad) {
                        (false, ..) => (board.ready, board.trial) = (true, !bad),
                        (true, true, _) => (board.version, board.trial) = (Some(NEW.to_owned()), false),
                        (true, false, _) => panic!("nothing to wait for"),
                    }
                    if bad {
                        board.failed = Some(format!("it did not start ({update_order})"));
                    }
                }
                Step::Restore(id) => {
                    let board = self.board(id);
                    board.availability = board.mark.take().unwrap();
                    board.tasks = usize::from(board.availability == Availability::Active);
                }
                Step::Fail(id, why) => progress.failed = Some((id.clone(), why.clone())),
                Step::AwaitAnswer(id) => self.board(id).ready = true,
                Step::AwaitWhole => self.cluster.lacking.clear(),
                Step::AwaitManagers(_) => {
                    for board in self.cluster.boards.iter_mut().filter(|board| board.manager) {
                        board.ready = true;
                    }
                }
                Step::Stop(_) | Step::Done => return Some(step),
            }
        }
        None
    }

    /// Checks what must hold whenever a step is chosen.
    fn check(&self, step: &Step) {
        let away: Vec<&ClusterNode> = self
            .cluster
            .boards
            .iter()
            .filter(|board| board.mark.is_some())
            .collect();
        assert!(away.len() <= 1, "more than one board is away: {away:?}");
        if let Step::Begin(id) | Step::Send(id) = step {
            let board = self.cluster.boards.iter().find(|board| board.id == *id).unwrap();
            assert!(
                away.is_empty() || away[0].id == *id,
                "{id} while {away:?} is away"
            );
            let managers = self.cluster.boards.iter().filter(|board| board.manager);
            let (all, there) = (
                managers.clone().count(),
                managers.filter(|board| board.ready && board.id != *id).count(),
            );
            assert!(
                !board.manager || all == 1 || there > all / 2,
                "no quorum without {id}"
            );
            let stale = |other: &&ClusterNode| other.is_due(NEW) && other.id != *id;
            let others: Vec<&ClusterNode> = self.cluster.boards.iter().filter(stale).collect();
            assert!(
                board.mark.is_some() || !board.leader || others.is_empty(),
                "the leader before {others:?}"
            );
            let worker = others.iter().any(|other| !other.manager);
            assert!(
                board.mark.is_some() || !board.manager || !worker,
                "a manager before a worker"
            );
        }
    }
}

fn played(cluster: Cluster) -> PlayedCluster {
    PlayedCluster {
        cluster,
        bad: None,
        order: Vec::new(),
    }
}

#[test]
fn workers_then_managers_then_the_leader() {
    let mut played = played(cluster(2));
    assert_eq!(played.run(100), Some(Step::Done));
    assert_eq!(played.order, ["id-w0", "id-w1", "id-b", "id-c", "id-a"]);
    assert_eq!(played.run(1), Some(Step::Done));
}

#[test]
fn a_failure_ends_it_and_leaves_the_rest_alone() {
    let mut played = played(cluster(2));
    played.bad = Some("id-w1".to_owned());
    let Some(Step::Stop(why)) = played.run(100) else {
        panic!("it goes on")
    };
    assert!(why.contains("did not start"), "{why}");
    assert_eq!(played.order, ["id-w0", "id-w1"]);
    let failed = played.board("id-w1");
    assert_eq!((failed.availability, failed.mark), (Availability::Active, None));
    // What it said of the first failure does not make the second try one.
    played.bad = None;
    assert_eq!(played.run(100), Some(Step::Done));
}

#[test]
fn a_board_that_stays_away_is_named_with_what_to_do() {
    let mut cluster = cluster(1);
    let board = &mut cluster.boards[3];
    board.ready = false;
    board.mark = Some(Availability::Active);
    board.availability = Availability::Drain;
    let progress = Progress {
        failed: Some((board.id.clone(), "w0: restarting".to_owned())),
        ..Progress::default()
    };
    let Step::Stop(why) = next_step(&cluster, &progress, NEW) else {
        panic!("it goes on")
    };
    let text = explain_stop(&cluster, &why);
    assert!(
        text.contains("w0: restarting\n") && text.contains("--availability active w0"),
        "{text}"
    );
}

#[test]
fn boards_that_a_person_drained_stay_drained() {
    let mut played = played(cluster(1));
    played.board("id-w0").availability = Availability::Drain;
    played.board("id-b").availability = Availability::Pause;
    assert_eq!(played.run(100), Some(Step::Done));
    assert_eq!(played.board("id-w0").availability, Availability::Drain);
    assert_eq!(played.board("id-b").availability, Availability::Pause);
}

#[test]
fn a_manager_waits_for_the_others() {
    let mut cluster = cluster(0);
    cluster.boards[1].version = Some(NEW.to_owned());
    cluster.boards[1].ready = false;
    cluster.boards[2].version = Some(NEW.to_owned());
    assert_eq!(
        next_step(&cluster, &Progress::default(), NEW),
        Step::AwaitAnswer("id-b".to_owned())
    );
    cluster.boards[0].mark = Some(Availability::Active);
    cluster.boards[0].availability = Availability::Drain;
    cluster.boards[0].tasks = 0;
    cluster.boards[0].leader = true;
    let step = next_step(&cluster, &Progress::default(), NEW);
    assert_eq!(step, Step::AwaitManagers("id-a".to_owned()));
}

#[test]
fn boards_that_can_not_be_updated_are_named_first() {
    let mut cluster = cluster(2);
    assert_eq!(blockers(&cluster, NEW), Vec::<String>::new());
    cluster.boards[3].trial = true;
    cluster.boards[4].ready = false;
    let said = blockers(&cluster, NEW);
    assert!(
        said.len() == 2 && said[0].contains("w0 has a new system") && said[1].contains("w1 does not answer"),
        "{said:?}"
    );
    cluster.boards[2].impossible = Some("its kernel can't".to_owned());
    assert!(blockers(&cluster, NEW).contains(&"c: its kernel can't".to_owned()));
    cluster.boards[0].mark = Some(Availability::Active);
    cluster.boards[0].availability = Availability::Drain;
    let said = blockers(&cluster, NEW);
    assert!(
        said.len() == 4 && said[3].contains("--availability active"),
        "{said:?}"
    );
    cluster.boards[0].mark = None;
    cluster.boards.drain(2..);
    assert!(blockers(&cluster, NEW)[0].contains("two managers"));
    cluster.boards[1].manager = false;
    assert_eq!(blockers(&cluster, NEW), Vec::<String>::new());
}

#[test]
fn machines_with_a_system_of_their_own_are_named_and_skipped() {
    let mut cluster = cluster(2);
    cluster.boards[0].version = None;
    (cluster.boards[3].version, cluster.boards[3].ready) = (None, false);
    assert_eq!(blockers(&cluster, NEW), Vec::<String>::new());
    let named = skipped(&cluster);
    assert!(
        named.len() == 2 && named[0].starts_with("w0 ") && named[1].starts_with("a "),
        "{named:?}"
    );
    let mut played = PlayedCluster {
        cluster,
        bad: None,
        order: Vec::new(),
    };
    assert_eq!(played.run(100), Some(Step::Done));
    assert_eq!(played.order, ["id-w1", "id-b", "id-c"]);
    played.cluster.boards.truncate(1);
    assert_eq!(blockers(&played.cluster, NEW), named[1..]);
}

#[test]
fn services_are_whole_again_before_the_next_board() {
    let mut cluster = cluster(2);
    cluster.lacking = vec!["web 1/2".to_owned()];
    assert_eq!(
        next_step(&cluster, &Progress::default(), NEW),
        Step::Begin("id-w0".to_owned())
    );
    let progress = Progress {
        sent: [("id-w1".to_owned(), None)].into(),
        ..Progress::default()
    };
    assert_eq!(next_step(&cluster, &progress, NEW), Step::AwaitWhole);
}

proptest! {
    #[test]
    fn runs_that_are_cut_off_come_to_the_end_together(
        workers in 0usize..4,
        done in prop::collection::vec(any::<bool>(), 7),
        drained in prop::collection::vec(any::<bool>(), 7),
        cuts in prop::collection::vec(1usize..12, 0..6),
        bad in prop::option::of(0usize..7),
    ) {
        let mut cluster = cluster(workers);
        for (number, board) in cluster.boards.iter_mut().enumerate() {
            if done[number] {
                board.version = Some(NEW.to_owned());
            }
            if drained[number] {
                board.availability = Availability::Drain;
                board.tasks = 0;
            }
        }
        let before: Vec<_> = cluster.boards.iter().map(|board| board.availability).collect();
        let bad = bad.and_then(|number| cluster.boards.get(number)).map(|board| board.id.clone());
        let mut played = played(cluster);
        played.bad = bad.clone();
        for cut in cuts {
            played.run(cut);
        }
        // Whatever the cut runs left: one that is not cut ends, by success or at the bad board.
        let ended = played.run(200);
        match ended {
            Some(Step::Done) => prop_assert!(played.cluster.boards.iter().all(|board| board.is_at(NEW))),
            Some(Step::Stop(_)) => prop_assert!(bad.is_some()),
            other => prop_assert!(false, "{other:?}"),
        }
        let after: Vec<_> = played.cluster.boards.iter().map(|board| board.availability).collect();
        prop_assert_eq!(before, after);
        prop_assert!(played.cluster.boards.iter().all(|board| board.mark.is_none()));
    }
}

#[test]
fn a_board_whose_power_went_while_it_wrote_is_sent_the_bundle_once_more() {
    let (mut cluster, mut progress) = (cluster(1), Progress::default());
    let at = cluster.boards.len() - 1;
    let id = cluster.boards[at].id.clone();
    cluster.boards[at].mark = Some(Availability::Active);
    cluster.boards[at].availability = Availability::Drain;
    cluster.boards[at].tasks = 0;
    let mut is = |cluster: &mut Cluster, ready| {
        cluster.boards[at].ready = ready;
        observe(&mut progress, cluster, NEW);
        let step = next_step(cluster, &progress, NEW);
        if let Step::Send(id) = &step {
            progress.sent.insert(id.clone(), None);
        }
        step
    };
    let (send, wait) = (Step::Send(id.clone()), Step::AwaitReturn(id));
    assert_eq!(is(&mut cluster, true), send);
    assert_eq!(is(&mut cluster, true), wait, "it writes");
    assert_eq!(is(&mut cluster, false), wait);
    assert_eq!(is(&mut cluster, true), send, "it is back as it was");
    assert_eq!(is(&mut cluster, false), wait);
    assert_eq!(is(&mut cluster, true), wait, "not for ever");
}

#[test]
fn a_bundle_that_skips_a_protocol_version_is_refused_unless_the_board_is_alone() {
    let mut cluster = cluster(1);
    for bundle in [None, Some(Protocol(2)), Some(Protocol(3))] {
        assert_eq!(protocol_blocker(&cluster, bundle), None);
    }
    cluster.boards[3].protocol = Protocol(1);
    let said = protocol_blocker(&cluster, Some(Protocol(3))).unwrap();
    assert!(
        said.contains("too new for w0 (protocol 1): install a release with protocol 2"),
        "{said}"
    );
    cluster.boards[0].protocol = Protocol(3);
    let said = protocol_blocker(&cluster, None).unwrap();
    assert!(
        said.contains("too old for a (protocol 3): install a release with protocol 2"),
        "{said}"
    );
    cluster.boards.truncate(1);
    assert_eq!(protocol_blocker(&cluster, Some(Protocol(9))), None);
}

#[test]
fn an_incompatible_board_gets_the_clusters_release_without_stopping_its_tasks() {
    let mut cluster = cluster(1);
    let board = &mut cluster.boards[3];
    (board.protocol, board.availability) = (Protocol(0), Availability::Drain);
    board.mark = Some(Availability::Active);
    assert_eq!(protocol_blocker(&cluster, Some(Protocol(2))), None);
    assert_eq!(
        next_step(&cluster, &Progress::default(), NEW),
        Step::Send("id-w0".to_owned())
    );
}

#[test]
fn a_node_says_what_an_update_must_know() {
    let node = serde_json::json!({
        "ID": "n1", "Version": { "Index": 3 },
        "Spec": { "Role": "manager", "Availability": "drain", "Labels": { (model::UPDATING): "pause" } },
        "Description": { "Hostname": "kitchen",
            "Engine": { "Labels": { (model::SYSTEM_LABEL): "1", (model::TRIAL_LABEL): "true", (UPDATE_FAILED_LABEL): "no" } } },
        "Status": { "State": "ready" },
        "ManagerStatus": { "Leader": true, "Reachability": "reachable", "Addr": "10.0.0.1:2377" },
    });
    let board = ClusterNode::of(&serde_json::from_value(node).unwrap());
    assert!(board.manager && board.leader && board.ready && board.trial);
    assert_eq!(
        (board.version.as_deref(), board.failed.as_deref()),
        (Some("1"), Some("no"))
    );
    assert_eq!(
        (board.availability, board.mark),
        (Availability::Drain, Some(Availability::Pause))
    );
}
