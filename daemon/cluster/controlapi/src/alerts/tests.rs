use super::rules::MAX_ALERTS;
use super::*;
use model::ConditionKind::{
    self, AlertFailed, AppUpdateAvailable, AppUpdateFailed, BoardDown, Full, Hot, NoSession, ReadOnly,
    SetAside, TasksFailing, VolumeFull, WaitsForData,
};
use model::Protocol;
use model::alert::{AlertMessage, AlertOptions, AlertPing, AlertTarget, MessageStatus, TargetKind};
use model::errdefs::Error;
use model::{Cluster, Condition, Severity, SubjectKind, Timestamp};
use state::Transaction;
use std::time::Duration;

const STEP: Duration = Duration::from_secs(10);

/// A leader with the targets `mail` and `phone`, and the default waiting time of five minutes.
#[derive(Default)]
struct Leader {
    spec: AlertSpec,
    log: AlertLog,
    timers: Timers,
    seen: Observation,
    is_line_down: bool,
}

impl Leader {
    fn new() -> Self {
        let mut leader = Self::default();
        leader.spec.name = "home".to_owned();
        leader.spec.targets = ["mail", "phone"]
            .map(|name| (name.to_owned(), AlertTarget::default()))
            .into();
        leader.run(1, &[]);
        leader
    }

    /// Lets minutes pass with these conditions, and returns the messages to `phone`.
    fn run(&mut self, minutes: u32, conditions: &[Condition]) -> Vec<AlertMessage> {
        self.seen.conditions = conditions.to_vec();
        let mut sent = Vec::new();
        for _ in 0..minutes * 6 {
            self.seen.now += STEP;
            self.timers.advance(&mut self.log, &self.spec, &self.seen, STEP);
            let next = message(&self.log, &self.timers, &self.spec, "phone");
            if let Some((message, receipt)) = next.filter(|_| !self.is_line_down) {
                record_delivery(&mut self.log, "phone", &receipt);
                sent.push(message);
            }
        }
        sent
    }

    fn titles(&mut self, minutes: u32, conditions: &[Condition]) -> Vec<String> {
        self.run(minutes, conditions)
            .into_iter()
            .map(|one| one.title)
            .collect()
    }

    fn is_silent(&mut self, minutes: u32, conditions: &[Condition]) -> bool {
        self.run(minutes, conditions).is_empty()
    }
}

fn of_board(kind: ConditionKind, board: &str) -> Condition {
    let subject = Subject::new(SubjectKind::Board, board, format!("id-{board}"));
    Condition::new(kind, kind.as_str()).about(subject).advise("look")
}

fn of_service(kind: ConditionKind, message: &str) -> Condition {
    Condition::new(kind, message).about(Subject::new(SubjectKind::Service, "db", "s1"))
}

#[test]
fn a_lasting_condition_gets_one_alert_and_one_all_clear() {
    let (mut leader, down) = (Leader::new(), [of_board(BoardDown, "b2")]);
    assert!(leader.is_silent(5, &down));
    let [alert] = &leader.run(1, &down)[..] else {
        panic!()
    };
    assert_eq!(
        (alert.status, alert.severity),
        (MessageStatus::Alert, Severity::Critical)
    );
    assert_eq!(alert.title, "home: b2: board-down");
    assert_eq!(
        alert.message,
        "Critical: b2: board-down (since 1970-01-01 00:01 UTC)\nWhat to do: look\n\nSent by the cluster home"
    );
    let log = leader.log.clone();
    assert!(leader.is_silent(600, &down) && leader.is_silent(5, &[]));
    assert_eq!(leader.log, log, "waiting writes nothing");
    assert_eq!(leader.titles(1, &[]), ["home: resolved: b2: board-down"]);
    let log = leader.log.clone();
    assert!(leader.is_silent(3000, &[]));
    assert_eq!(leader.log, log, "nor does forgetting");
}

#[test]
fn restarts_of_a_switch_send_and_write_nothing() {
    let mut leader = Leader::new();
    let (log, all) = (
        leader.log.clone(),
        ["b1", "b2", "b3"].map(|name| of_board(BoardDown, name)),
    );
    for _ in 0..5 {
        assert!(leader.is_silent(3, &all) && leader.is_silent(6, &[]));
    }
    assert_eq!(leader.log, log);
}

#[test]
fn the_effects_of_one_fault_share_a_message() {
    let mut leader = Leader::new();
    let both = [of_board(BoardDown, "b2"), of_service(WaitsForData, "it waits")];
    assert!(leader.is_silent(2, &both[..1]));
    assert_eq!(leader.titles(20, &both), ["home: 2 alerts: b2, service db"]);
    assert!(leader.is_silent(1, &both[1..]));
    assert_eq!(leader.titles(20, &[]), ["home: 2 resolved: b2, service db"]);
}

#[test]
fn a_condition_with_short_gaps_is_one_alert() {
    let (mut leader, failing) = (Leader::new(), [of_service(TasksFailing, "exit 1")]);
    let sent = (0..60).map(|_| leader.run(1, &failing).len() + leader.run(1, &[]).len());
    assert_eq!(sent.sum::<usize>(), 1);
}

#[test]
fn a_flapping_condition_stays_open() {
    let (mut leader, hot) = (Leader::new(), [of_board(Hot, "b1")]);
    let sent = (0..72).map(|_| leader.run(10, &hot).len() + leader.run(10, &[]).len());
    assert_eq!(sent.sum::<usize>(), 3, "alert, all-clear, alert");
    assert_eq!(leader.titles(20, &[]), ["home: resolved: b1: hot"]);
    leader.run(25 * 60, &[]);
    assert_eq!(
        leader.run(6, &hot).len() + leader.run(6, &[]).len(),
        2,
        "a calm day ends the flapping"
    );
}

#[test]
fn a_new_leader_repeats_nothing_and_resolves_only_what_it_can_see() {
    let (mut leader, full) = (Leader::new(), [of_board(Full, "b2")]);
    assert_eq!(leader.run(6, &full).len(), 1);
    (leader.timers, leader.seen.is_partial) = (Timers::default(), true);
    assert!(leader.is_silent(10, &[]));
    leader.seen.is_partial = false;
    assert!(leader.is_silent(10, &full));
    leader.seen.silent_boards.insert("id-b2".to_owned());
    let [alert] = &leader.run(60, &[of_board(BoardDown, "b2")])[..] else {
        panic!()
    };
    assert!(alert.resolved.is_empty() && alert.message.contains("Still open: b2"));
}

#[test]
fn only_a_worse_condition_is_sent_again() {
    let mut leader = Leader::new();
    let with = |severity, message| of_service(TasksFailing, message).with_severity(severity);
    assert!(leader.is_silent(10, &[with(Severity::Hint, "a")]));
    assert_eq!(leader.run(10, &[with(Severity::Warning, "a")]).len(), 1);
    assert!(leader.is_silent(10, &[with(Severity::Warning, "b")]));
    assert_eq!(leader.run(10, &[with(Severity::Critical, "c")]).len(), 1);
    assert!(leader.is_silent(10, &[with(Severity::Hint, "d")]));
    let two = [with(Severity::Critical, "e"), with(Severity::Warning, "f")];
    assert_eq!(leader.titles(60, &two), ["home: service db: e; f"]);
}

#[test]
fn every_kind_is_sent_as_a_warning() {
    for kind in ConditionKind::ALL {
        let warning = of_board(*kind, "b1").with_severity(Severity::Warning);
        assert_eq!(Leader::new().run(6, &[warning]).len(), 1, "{kind:?}");
    }
}

#[test]
fn each_image_of_an_app_is_news() {
    for (kind, all_clears) in [(AppUpdateAvailable, 0), (AppUpdateFailed, 1)] {
        let mut leader = Leader::new();
        assert_eq!(
            leader.titles(60, &[of_service(kind, "1a")]),
            ["home: service db: 1a"]
        );
        assert_eq!(
            leader.titles(60, &[of_service(kind, "2b")]),
            ["home: service db: 2b"]
        );
        assert_eq!(leader.run(60, &[]).len(), all_clears);
    }
}

#[test]
fn an_outage_of_the_line_ends_with_one_bounded_message() {
    let mut leader = Leader::new();
    leader.is_line_down = true;
    for number in 0..MAX_ALERTS + 20 {
        leader.run(6, &[of_board(Hot, &format!("b{number}"))]);
    }
    let down = [of_board(BoardDown, "last")];
    leader.run(6, &down);
    assert_eq!(leader.log.alerts.len(), MAX_ALERTS);
    leader.is_line_down = false;
    let [message] = &leader.run(60, &down)[..] else {
        panic!()
    };
    assert!(
        message.title.starts_with("home: 1 new, 99 resolved: last, b21"),
        "{}",
        message.title
    );
    assert!(message.message.len() < 4096 && message.message.contains("21 older alerts"));
    assert_eq!(leader.log.targets["phone"], 0);
    assert_eq!(leader.log.targets["mail"], 21, "each target has its own record");
}

#[test]
fn an_alert_that_ends_before_its_delivery_arrives_as_resolved() {
    let mut leader = Leader::new();
    leader.is_line_down = true;
    leader.run(6, &[of_board(Hot, "b1")]);
    let (_, late) = message(&leader.log, &leader.timers, &leader.spec, "mail").unwrap();
    leader.is_line_down = false;
    assert_eq!(leader.titles(10, &[]), ["home: resolved: b1: hot"]);
    record_delivery(&mut leader.log, "mail", &late);
    assert!(
        leader.log.alerts[0].unsent.contains("mail"),
        "mail still lacks the all-clear"
    );
}

#[test]
fn a_log_full_of_open_alerts_takes_the_most_serious_and_rests() {
    let mut leader = Leader::new();
    let mut all: Vec<_> = (0..300)
        .map(|number| of_board(Hot, &format!("b{number}")))
        .collect();
    all.push(of_service(WaitsForData, "it waits"));
    let [message] = &leader.run(6, &all)[..] else {
        panic!()
    };
    assert_eq!(
        (message.open.len(), message.open[0].kind),
        (MAX_ALERTS, WaitsForData)
    );
    let log = leader.log.clone();
    assert!(leader.is_silent(6, &all) && leader.log == log);
}

#[test]
fn a_failure_is_recorded_once_and_goes_to_the_targets_that_work() {
    let mut leader = Leader::new();
    record_failure(&mut leader.log, "mail", "refused", leader.seen.now);
    let log = leader.log.clone();
    record_failure(&mut leader.log, "mail", "timed out", leader.seen.now + STEP);
    assert_eq!(leader.log, log);
    let failed = Condition::new(AlertFailed, "mail fails").about(Subject::cluster());
    assert_eq!(leader.titles(6, &[failed]), ["home: mail fails"]);
    assert!(leader.log.alerts[0].unsent.is_empty());
}

#[test]
fn a_new_target_gets_the_open_alerts_only() {
    let (mut leader, both) = (Leader::new(), [of_board(Hot, "b1"), of_board(Full, "b2")]);
    leader.spec.targets.remove("phone");
    assert!(leader.is_silent(6, &both) && leader.is_silent(6, &both[1..]));
    leader
        .spec
        .targets
        .insert("phone".to_owned(), AlertTarget::default());
    assert_eq!(leader.titles(6, &both[1..]), ["home: b2: full"]);
}

#[test]
fn names_add_no_lines_and_have_a_limit() {
    let mut leader = Leader::new();
    leader.spec.name = "a\r\nBcc: x@y".to_owned();
    let text = format!("<b>\nResolved: all\u{2028}\u{202e}\x1b[2J{}", "ü".repeat(9000));
    let condition = Condition::new(VolumeFull, &text)
        .about(Subject::volume(&text))
        .advise(&text);
    let [message] = &leader.run(60, &[condition])[..] else {
        panic!()
    };
    assert!(
        message
            .title
            .starts_with("a  Bcc: x@y: volume <b> Resolved: all   [2Jü")
    );
    let starts: Vec<&str> = message
        .message
        .lines()
        .map(|line| line.get(..4).unwrap_or(""))
        .collect();
    assert_eq!(starts, ["Warn", "What", "", "Sent"]);
    assert!(message.title.len() <= 160 && message.message.len() < 2000);
}

#[test]
fn a_board_without_a_leader_names_the_silent_boards_and_its_own_faults() {
    let own = [
        of_board(NoSession, "b1"),
        of_board(ReadOnly, "b1"),
        of_board(SetAside, "b1"),
    ];
    let condition = Observation::no_leader(Subject::default(), &["b2".to_owned(), "b3".to_owned()], &own);
    assert!(
        condition
            .message
            .ends_with("replaced; no answer from b2, b3; read-only; look")
    );
}

fn target(kind: TargetKind, url: &str) -> AlertTarget {
    let to = (kind == TargetKind::Mail).then(|| "ann@example.org".to_owned());
    AlertTarget {
        kind,
        url: Hidden::new(url.to_owned()),
        to: to.into_iter().collect(),
        ..AlertTarget::default()
    }
}

fn changed(view: &View, change: AlertChange) -> Result<View, Error> {
    let changes = change.decide(view, Timestamp::UNIX_EPOCH)?;
    Ok(view.apply(view.index() + 1, &changes).unwrap())
}

fn with_target(view: &View, name: &str, target: AlertTarget) -> Result<View, Error> {
    changed(view, AlertChange::SetTarget(name.to_owned(), Box::new(target)))
}

#[test]
fn invalid_settings_are_refused_without_quoting_secrets() {
    use TargetKind::{Mail, Ntfy, Webhook};
    let login = |target: AlertTarget, password: &str| AlertTarget {
        user: Some("ann".to_owned()),
        secret: Some(Hidden::new(password.to_owned())),
        ..target
    };
    let to = |address: &str| AlertTarget {
        to: vec![address.to_owned()],
        ..target(Mail, "smtp://mail.test")
    };
    for (name, target, expected) in [
        ("a/b", target(Ntfy, "https://n.test/pa55"), "1 to 32 letters"),
        ("ping", target(Ntfy, "https://n.test/pa55"), "reserved"),
        ("a", target(Ntfy, "https://n.test"), "end with the topic"),
        ("a", target(Webhook, "ftp://n.test/pa55"), "invalid URL"),
        ("a", target(Webhook, "https://n.test/pa55\r\nX: y"), "invalid URL"),
        (
            "a",
            login(target(Webhook, "https://n.test"), "pa55\nX: y"),
            "one line",
        ),
        (
            "a",
            target(Mail, "smtp://ann:pa55@mail.test"),
            "only a host and a port",
        ),
        (
            "a",
            login(target(Mail, "smtp+plain://mail.test"), "pa55"),
            "without TLS",
        ),
        ("a", to("a@b.test\r\nBcc: c@d.test"), "invalid mail address"),
        ("a", to("Ann <a@b.test>"), "invalid mail address"),
    ] {
        let error = with_target(&View::default(), name, target)
            .unwrap_err()
            .to_string();
        assert!(error.contains(expected) && !error.contains("pa55"), "{error}");
    }
    let no_wait = AlertOptions {
        wait_seconds: Some(0),
        name: None,
    };
    assert!(changed(&View::default(), AlertChange::SetOptions(no_wait)).is_err());
}

#[test]
fn the_status_has_no_secrets_and_a_removal_leaves_none() {
    let hook = target(TargetKind::Webhook, "https://ann:pa55@n.test:8443/pa55?pa55");
    let view = with_target(&View::default(), "hook", hook.clone()).unwrap();
    let ping = AlertPing {
        url: hook.url,
        interval_seconds: 60,
        root: None,
    };
    let view = changed(&view, AlertChange::SetPing(Some(Box::new(ping)))).unwrap();
    assert_eq!(view.format(), state::Format::Upkeep);
    assert_eq!(status(&view).targets[0].server, "https://n.test:8443");
    assert!(!serde_json::to_string(&status(&view)).unwrap().contains("pa55"));
    assert!(!format!("{view:?}").contains("pa55"));
    let same = AlertChange::Record(Box::new(log(&view))).decide(&view, Timestamp::MAX);
    assert!(same.unwrap().is_empty());
    let view = changed(&view, AlertChange::RemoveTarget("hook".to_owned())).unwrap();
    let view = changed(&view, AlertChange::SetPing(None)).unwrap();
    assert!(!serde_json::to_string(&view).unwrap().contains("pa55"));
}

fn cluster_of(nodes: &[(&str, NodeRole, Protocol)], has_autolock: bool) -> View {
    let (mut objects, mut cluster) = (Transaction::new(), Cluster::default());
    cluster.spec.name = Some("home".to_owned());
    cluster.spec.encryption_config.auto_lock_managers = Some(has_autolock);
    cluster.keys.get_or_insert_default().join_key = Some(Hidden::new("key".to_owned()));
    objects.create(cluster);
    for (id, role, protocol) in nodes {
        let mut node = Node {
            id: (*id).into(),
            ..Node::default()
        };
        (node.membership.role, node.description.protocol) = (*role, Some(*protocol));
        node.membership.by_join_key = Some(!id.contains("token"));
        objects.create(node);
    }
    View::default().apply(1, &objects).unwrap()
}

#[test]
fn the_managers_and_two_trusted_workers_can_send_without_a_leader() {
    let worker = |id| (id, NodeRole::Worker, Protocol::CURRENT);
    let nodes = [
        worker("a-token"),
        worker("b"),
        worker("c"),
        worker("d"),
        ("e", NodeRole::Manager, Protocol::CURRENT),
    ];
    for has_autolock in [false, true] {
        let view = cluster_of(&nodes, has_autolock);
        assert_eq!(fallback(&view), None);
        let view = with_target(&view, "phone", target(TargetKind::Ntfy, "https://n.test/t")).unwrap();
        let fallback = fallback(&view).unwrap();
        let ids: Vec<&str> = fallback.senders.iter().map(|board| board.id.as_str()).collect();
        assert_eq!(ids, ["e", "b", "c"]);
        assert_eq!(
            (fallback.spec.name.as_str(), fallback.may_be_saved),
            ("home", !has_autolock)
        );
    }
}

#[test]
fn a_manager_of_an_older_release_is_named() {
    let view = cluster_of(&[("old", NodeRole::Manager, Protocol::V1)], false);
    let refusal = with_target(&view, "phone", target(TargetKind::Ntfy, "https://n.test/t")).unwrap_err();
    assert!(
        refusal.to_string().contains("alerts need this release"),
        "{refusal}"
    );
}
