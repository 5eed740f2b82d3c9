use super::*;
use crate::dispatcher::sessions::SessionHandle;
use model::{Node, Task};
use rpc::proto::{FromLeader, Line, Lines, LinesEnd};
use state::Transaction;
use std::time::Duration;
use tonic::Status;
use verdict::InTime as _;

/// Generous: no test asserts times, but none may hang for ever.
const SOON: Duration = Duration::from_secs(60);

async fn soon<T>(work: impl Future<Output = T>) -> T {
    tokio::time::timeout(SOON, work).await.in_time()
}

/// Reads lines as a follower does, until the boards have done their part.
async fn follow(reader: &mut LogReader<'_>, out: &mpsc::Sender<Batch>, boards: impl Future<Output = ()>) {
    let read = async {
        tokio::select! {
            last = reader.run(out) => panic!("a follower's request has no end: {last:?}"),
            () = boards => {}
        }
    };
    soon(read).await;
}

/// Tasks of one service, each on a node of its own: `a` on `node-a`.
fn view(tasks: &[(&str, TaskState)]) -> View {
    let mut transaction = Transaction::new();
    for (id, state) in tasks {
        let node = NodeId::from(format!("node-{id}").as_str());
        let mut task = Task {
            id: (*id).into(),
            service_id: "web".into(),
            node_id: Some(node.clone()),
            ..Task::default()
        };
        task.status.state = *state;
        transaction.create(task);
        let mut node = Node {
            id: node,
            ..Node::default()
        };
        node.description.hostname = format!("board-{id}");
        transaction.create(node);
    }
    View::default().apply(1, &transaction).unwrap()
}

/// A leader as far as logs need one.
struct Leader {
    logs: LogBroker,
    sessions: Sessions,
    views: watch::Sender<View>,
    reports: watch::Sender<u64>,
}

impl Leader {
    fn new(tasks: &[(&str, TaskState)]) -> Self {
        Self {
            logs: LogBroker::default(),
            sessions: Sessions::default(),
            views: watch::channel(view(tasks)).0,
            reports: watch::channel(0).0,
        }
    }

    fn reader(&self, follow: bool, tail: Option<u64>) -> LogReader<'_> {
        let selector = LogSelector::Service("web".into());
        let options = LogOptions {
            stdout: true,
            stderr: true,
            follow,
            tail,
            ..LogOptions::default()
        };
        let news = (self.views.subscribe(), self.reports.subscribe());
        LogReader::new(&self.logs, &self.sessions, news, selector, options)
    }

    /// A node begins a session.
    fn session(&self, task: &'static str) -> FakeNode<'_> {
        let (out, messages) = mpsc::channel(64);
        let node = NodeId::from(format!("node-{task}").as_str());
        let handle = self.sessions.register(&node, Default::default(), out);
        self.logs.session_ended(&node);
        self.reports.send_modify(|count| *count += 1);
        FakeNode {
            leader: self,
            task,
            node,
            messages,
            handle,
        }
    }
}

/// A node's side of its session.
struct FakeNode<'a> {
    leader: &'a Leader,
    task: &'static str,
    node: NodeId,
    messages: mpsc::Receiver<Result<FromLeader, Status>>,
    handle: SessionHandle,
}

impl FakeNode<'_> {
    async fn receive(&mut self) -> from_leader::Message {
        let message = self.messages.recv().await.unwrap().unwrap();
        message.message.unwrap()
    }

    async fn wanted(&mut self) -> SubscribeLogs {
        loop {
            if let from_leader::Message::SubscribeLogs(wanted) = self.receive().await {
                return wanted;
            }
        }
    }

    /// Sends a line that was written at this second.
    async fn send_line(&self, subscription: u64, second: i64) {
        let line = Line {
            task: self.task.to_owned(),
            stderr: false,
            at: at(second).to_string(),
            data: format!("{} {second}", self.task).into(),
        };
        let lines = Lines {
            subscription,
            lines: vec![line],
        };
        assert!(self.leader.logs.take(&self.node, lines).await);
    }

    fn end(&self, subscription: u64, error: &str) {
        let error = error.to_owned();
        self.leader.logs.end(&self.node, LinesEnd { subscription, error });
    }

    fn leaves(self) {
        assert!(self.leader.sessions.unregister(&self.node, &self.handle));
        self.leader.logs.session_ended(&self.node);
    }
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// The next line that the reader gets.
async fn line(lines: &mut mpsc::Receiver<Batch>) -> String {
    let batch = lines.recv().await.unwrap().unwrap();
    let [line] = &batch[..] else {
        panic!("one at a time: {batch:?}");
    };
    String::from_utf8(line.data.to_vec()).unwrap()
}

#[tokio::test]
async fn missing_lines_hide_no_others_and_are_reported_last() {
    let leader = Leader::new(&[
        ("a", TaskState::Running),
        ("b", TaskState::Running),
        ("c", TaskState::Failed),
        ("d", TaskState::Running),
    ]);
    let (mut b, mut c, mut d) = (leader.session("b"), leader.session("c"), leader.session("d"));
    let (out, mut lines) = mpsc::channel(8);
    let boards = async {
        let wanted = c.wanted().await;
        c.end(wanted.subscription, "no such file");
        // Its session was there when it was asked.
        d.wanted().await;
        d.leaves();
        let wanted = b.wanted().await;
        b.send_line(wanted.subscription, 1).await;
        b.end(wanted.subscription, "");
        line(&mut lines).await
    };
    let mut reader = leader.reader(false, None);
    let (last, said) = soon(async { tokio::join!(reader.run(&out), boards) }).await;
    assert_eq!(said, "b 1");
    let last = last.unwrap();
    let reasons = "reasons: no such file, node board-a is not available, node board-d is not available";
    assert!(last.ends_with(reasons), "{last}");
    assert!(leader.logs.subscriptions.lock().is_empty());
}

#[tokio::test]
async fn the_end_is_heard_however_many_lines_wait() {
    let leader = Leader::new(&[("a", TaskState::Running)]);
    let mut board = leader.session("a");
    let (out, mut lines) = mpsc::channel(1);
    let boards = async {
        let subscription = board.wanted().await.subscription;
        for second in 0..QUEUE as i64 {
            board.send_line(subscription, second).await;
        }
        board.end(subscription, "");
        for second in 0..QUEUE as i64 {
            assert_eq!(line(&mut lines).await, format!("a {second}"));
        }
    };
    let mut reader = leader.reader(false, None);
    let (last, ()) = soon(async { tokio::join!(reader.run(&out), boards) }).await;
    assert_eq!(last, None);
}

#[tokio::test]
async fn a_slow_reader_gets_the_rest_when_it_reads_on() {
    let leader = Leader::new(&[("a", TaskState::Running)]);
    let mut board = leader.session("a");
    let (out, mut lines) = mpsc::channel(8);
    let boards = async {
        let subscription = board.wanted().await.subscription;
        board.send_line(subscription, 1).await;
        // What comes of its patience being at an end.
        leader.logs.cut(subscription);
        assert_eq!(line(&mut lines).await, "a 1");
        assert_eq!(board.receive().await, unsubscribe(subscription));
        let wanted = board.wanted().await;
        assert_eq!((wanted.since, wanted.tail), (at(1).to_string(), -1));
        board.send_line(wanted.subscription, 1).await;
        board.send_line(wanted.subscription, 2).await;
        board.end(wanted.subscription, "");
        assert_eq!(line(&mut lines).await, "a 2");
    };
    let mut reader = leader.reader(false, Some(5));
    let (last, ()) = soon(async { tokio::join!(reader.run(&out), boards) }).await;
    assert_eq!(last, None);
}

#[tokio::test]
async fn a_follower_finds_boards_that_come_back_and_tasks_that_come_later() {
    let leader = Leader::new(&[("a", TaskState::Running)]);
    let mut first = leader.session("a");
    let (out, mut lines) = mpsc::channel(8);
    let boards = async {
        let wanted = first.wanted().await;
        assert!(wanted.follow);
        first.send_line(wanted.subscription, 5).await;
        assert_eq!(line(&mut lines).await, "a 5");
        first.leaves();

        leader
            .views
            .send_replace(view(&[("a", TaskState::Running), ("b", TaskState::Assigned)]));
        let mut later = leader.session("b");
        let wanted = later.wanted().await;
        later.send_line(wanted.subscription, 6).await;
        assert_eq!(line(&mut lines).await, "b 6");

        let mut back = leader.session("a");
        let wanted = back.wanted().await;
        assert_eq!(wanted.since, at(5).to_string());
        back.send_line(wanted.subscription, 5).await;
        // Its clock was put back.
        back.send_line(wanted.subscription, 3).await;
        assert_eq!(line(&mut lines).await, "a 3");
    };
    let mut reader = leader.reader(true, None);
    follow(&mut reader, &out, boards).await;
    reader.stop();
    assert!(leader.logs.subscriptions.lock().is_empty());
}

/// Its board waits for its start, and would for ever.
#[tokio::test]
async fn a_task_that_never_started_is_not_followed_for_ever() {
    let leader = Leader::new(&[("a", TaskState::Assigned)]);
    let mut board = leader.session("a");
    let (out, _lines) = mpsc::channel(8);
    let boards = async {
        let followed = board.wanted().await;
        assert!(followed.follow);
        leader.views.send_replace(view(&[("a", TaskState::Rejected)]));
        assert_eq!(board.receive().await, unsubscribe(followed.subscription));
        let rest = board.wanted().await;
        assert!(!rest.follow);
        board.end(rest.subscription, "");
    };
    let mut reader = leader.reader(true, None);
    follow(&mut reader, &out, boards).await;
    assert!(leader.logs.subscriptions.lock().is_empty());
}
