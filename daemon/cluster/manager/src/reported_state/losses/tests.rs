use super::super::RaftReport;
use super::*;
use crate::reachability::due_for_probe;
use model::{Cluster, NodeRole};
use pki::Clock;
use state::Transaction;

/// Board 1 leads, and board 2 falls silent.
const LOST: u8 = 2;

fn id(board: u8) -> NodeId {
    format!("n{board}").into()
}

fn address(board: u8) -> SocketAddr {
    ([10, 0, 0, board], 2377).into()
}

struct Leader {
    view: View,
    reported: ReportedState,
}

impl Leader {
    /// The new leader of wired managers, which `edit` may change.
    fn elected(boards: u8, edit: impl Fn(u8, &mut Node)) -> Self {
        let mut all = Transaction::new();
        for board in 1..=boards {
            let mut node = Node {
                id: id(board),
                ..Node::default()
            };
            node.description.wired_subnet = Some("10.0.0.0/24".to_owned());
            (node.membership.role, node.membership.address) = (NodeRole::Manager, Some(address(board)));
            edit(board, &mut node);
            all.create(node);
        }
        let (view, reported) = (
            View::default().apply(1, &all).unwrap(),
            ReportedState::new(Clock::system()),
        );
        reported.reset(Some(&id(1)), &view);
        Self { view, reported }
    }

    /// The same once all boards have sessions, and have answered a probe.
    async fn steady(boards: u8, edit: impl Fn(u8, &mut Node)) -> Self {
        let leader = Self::elected(boards, edit);
        leader.hear(&Vec::from_iter(1..=boards), 2).await;
        (2..=boards).for_each(|board| leader.probe(board, Probed::Connected));
        assert_eq!(leader.reported.never_answered(&leader.view), [id(1)]);
        leader
    }

    /// Lets time pass in which only these boards send heartbeats.
    async fn hear(&self, boards: &[u8], heartbeats: u32) {
        for _ in 0..heartbeats {
            tokio::time::advance(rpc::HEARTBEAT).await;
            for board in boards {
                let raft_report = RaftReport {
                    address: address(*board),
                    raft_id: None,
                    lost: None,
                };
                self.reported.note_heartbeat(&id(*board), raft_report, None);
            }
            self.reported.expire();
        }
    }

    fn probe(&self, board: u8, probed: Probed) {
        self.reported.probed(&id(board), address(board), probed);
    }

    /// True if the silent board is down once any witness has confirmed its silence.
    fn judge(&self) -> bool {
        self.probe(LOST, Probed::Silent);
        if let Some(witness) = self.reported.choose_witness(&self.view, &id(LOST)) {
            self.reported.confirm_loss(&self.view, &id(LOST), &witness);
        }
        self.reported.reports().is_down(&id(LOST))
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_board_is_down_provisionally_until_its_heartbeats_are_overdue() {
    let leader = Leader::steady(3, |_, _| {}).await;
    leader.hear(&[1, 3], 3).await;
    assert!(!leader.judge(), "a second of silence");
    leader.hear(&[1, 3], 3).await;
    assert!(leader.judge());
    let states = || {
        let reports = leader.reported.reports();
        (
            reports.is_down(&id(LOST)),
            reports.is_provisionally_down(&id(LOST)),
        )
    };
    assert_eq!(states(), (true, true));
    let changes = leader.reported.changes();
    leader.hear(&[1, 3], 40).await;
    assert_eq!((states(), changes.has_changed().unwrap()), ((true, false), true));
    leader.hear(&[LOST], 1).await;
    assert_eq!(states(), (false, false));
}

#[tokio::test(start_paused = true)]
async fn a_board_that_answered_before_its_first_session_is_probed_again_at_once() {
    for (probed, is_due) in [(Probed::Connected, true), (Probed::Silent, false)] {
        let leader = Leader::elected(3, |_, _| {});
        leader.probe(LOST, probed);
        let results = HashMap::from([(id(LOST), (Instant::now(), probed))]);
        leader.hear(&[1, 2, 3], 1).await;
        let due = due_for_probe(&leader.reported, &leader.view, &results);
        assert_eq!(due.contains(&id(LOST)), is_due);
    }
}

#[tokio::test(start_paused = true)]
async fn a_witness_is_trusted_and_wired_to_the_same_subnet() {
    type Edit = fn(&mut Node);
    let wireless: Edit = |node| node.description.wired_subnet = None;
    let routed: Edit = |node| node.description.wired_subnet = Some("10.0.1.0/24".to_owned());
    let untrusted: Edit =
        |node| (node.membership.role, node.membership.by_join_key) = (NodeRole::Worker, Some(false));
    let rows: [(&[u8], Edit, bool); 6] = [
        (&[LOST], wireless, false),
        (&[3], wireless, false),
        (&[LOST, 3], wireless, false),
        (&[LOST], routed, false),
        (&[3], untrusted, false),
        (&[LOST], untrusted, true),
    ];
    for (row, (edited, edit, is_lost)) in rows.into_iter().enumerate() {
        let leader = Leader::steady(3, |board, node| {
            if edited.contains(&board) {
                edit(node);
            }
        });
        let leader = leader.await;
        leader.hear(&[1, 3], 6).await;
        assert_eq!(leader.judge(), is_lost, "row {row}");
    }
}

#[tokio::test(start_paused = true)]
async fn two_boards_have_no_witness() {
    let leader = Leader::steady(2, |_, _| {}).await;
    leader.hear(&[1], 6).await;
    assert!(!leader.judge());
}

#[tokio::test(start_paused = true)]
async fn a_kernel_that_answers_or_never_did_is_not_lost() {
    let leader = Leader::steady(3, |_, _| {}).await;
    leader.hear(&[1, 3], 6).await;
    leader.probe(LOST, Probed::Refused);
    assert_eq!(leader.reported.choose_witness(&leader.view, &id(LOST)), None);

    let leader = Leader::elected(3, |_, _| {});
    leader.hear(&[1, 2, 3], 2).await;
    leader.probe(LOST, Probed::Silent);
    let reports = leader.reported.reports();
    assert!(
        reports.nodes.values().all(|report| !report.unreachable),
        "its heartbeats arrive"
    );
    leader.hear(&[1, 3], 6).await;
    assert!(!leader.judge());
}

#[tokio::test(start_paused = true)]
async fn a_heartbeat_period_that_a_user_has_set_is_honoured() {
    let mut leader = Leader::steady(3, |_, _| {}).await;
    let mut cluster = Cluster::default();
    cluster.spec.dispatcher.heartbeat_period = Some(20_000_000_000);
    leader.view = leader.view.apply(2, Transaction::new().create(cluster)).unwrap();
    leader.hear(&[1, 3], 6).await;
    assert!(!leader.judge());
}

#[tokio::test(start_paused = true)]
async fn the_last_board_to_return_from_an_outage_of_all_is_not_lost() {
    let leader = Leader::steady(3, |_, _| {}).await;
    leader.hear(&[1], 10).await;
    leader.hear(&[1, 3], 10).await;
    assert!(!leader.judge(), "the switch has restarted");

    let leader = Leader::steady(3, |_, _| {}).await;
    leader.reported.note_hello(&leader.view, &id(3), address(33));
    leader.hear(&[1, 3], 6).await;
    assert!(!leader.judge(), "all boards get new addresses");
}

#[tokio::test(start_paused = true)]
async fn boards_that_fall_silent_together_are_lost_only_if_most_answer() {
    for (heard, is_lost) in [(&[1, 4][..], false), (&[1, 4, 5], true)] {
        let leader = Leader::steady(*heard.last().unwrap(), |_, _| {}).await;
        leader.hear(heard, 6).await;
        assert!(!leader.judge(), "board 3 is yet to be probed");
        leader.probe(3, Probed::Silent);
        assert_eq!(leader.judge(), is_lost);
    }
}

#[tokio::test(start_paused = true)]
async fn the_previous_leader_is_lost_only_after_a_prompt_election() {
    for (election, is_lost) in [(1_500, true), (8_000, false)] {
        let heard_at = Instant::now();
        tokio::time::advance(Duration::from_millis(election)).await;
        let leader = Leader::elected(3, |_, _| {});
        leader
            .reported
            .inherit_contacts(&leader.view, &id(LOST), heard_at);
        leader.hear(&[1, 3], 4).await;
        assert_eq!(leader.judge(), is_lost);
    }
}
