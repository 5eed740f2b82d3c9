//! Tasks as they start, end, and survive restarts and power cuts.

use super::*;
use exec::Error;
use futures::FutureExt as _;
use model::DiskFault;
use std::sync::atomic::Ordering::SeqCst;

#[tokio::test]
async fn a_task_runs_and_its_end_is_reported() {
    let (_dir, fake, worker) = open_new().await;
    run(&worker, "t").await;
    fake.end.notify_waiters();
    // The wait may begin after the first call.
    fake.end.notify_one();
    comes_to(&worker, "t", TaskState::Failed).await;
    assert_eq!(
        worker.statuses()[0].1.err.as_deref(),
        Some("task: non-zero exit (3)")
    );
    assert_eq!(
        worker.statuses()[0]
            .1
            .container_status
            .as_ref()
            .unwrap()
            .exit_code,
        3
    );
}

/// Managers let no connections go to a task without a process.
#[tokio::test(start_paused = true)]
async fn the_process_of_a_task_is_reported_once_it_is_known() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::default());
    fake.unknown.store(10, SeqCst);
    let worker = open(dir.path(), "1", &fake).await;
    run(&worker, "t").await;
    let is_known = until(&worker, |statuses| {
        let container = statuses[0].1.container_status.as_ref();
        container.is_some_and(|container| container.pid > 0)
    });
    soon(is_known).await;
}

#[tokio::test]
async fn the_permission_to_sleep_reaches_a_running_task_and_survives_a_power_cut() {
    let (dir, fake, worker) = open_new().await;
    run(&worker, "t").await;
    let mut permitted = task("t", TaskState::Running);
    permitted.origin.sleep = Some(Box::default());
    assign(&worker, permitted, false).await;
    close(worker).await;
    assert_eq!((fake.did("permit t"), fake.did("start t")), (1, 1));

    let rebooted = Fake::default();
    let _worker = open(dir.path(), "2", &rebooted).await;
    assert_eq!(rebooted.did("permit t"), 1);
}

/// Managers would wait for it for ever.
#[tokio::test]
async fn a_task_that_was_rejected_when_it_came_is_reported() {
    let (_dir, _, worker) = open_new().await;
    let mut changes = worker.changes();
    let mut rejected = task("t", TaskState::Running);
    rejected.status.state = TaskState::Rejected;
    assign(&worker, rejected, true).await;
    soon(async { changes.changed().await.unwrap() }).await;
    assert_eq!(worker.reportable().len(), 1);
}

#[tokio::test]
async fn a_task_is_shut_down_and_forgotten() {
    let (_dir, fake, worker) = open_new().await;
    run(&worker, "t").await;
    assign(&worker, task("t", TaskState::Shutdown), false).await;
    comes_to(&worker, "t", TaskState::Shutdown).await;
    worker.assign(vec![], vec!["t".into()], false).await;
    until(&worker, |statuses| statuses.is_empty()).await;
    assert_eq!(fake.did("remove t"), 1);
}

#[tokio::test]
async fn after_a_restart_a_running_task_is_found_and_after_a_power_cut_it_is_made_again() {
    let dir = tempfile::tempdir().unwrap();
    let first = Fake::default();
    let worker = open(dir.path(), "1", &first).await;
    run(&worker, "t").await;
    close(worker).await;

    let second = Fake::default();
    let worker = open(dir.path(), "1", &second).await;
    comes_to(&worker, "t", TaskState::Running).await;
    close(worker).await;
    assert_eq!(
        second.did("start t"),
        0,
        "the daemon was restarted, the container was not"
    );

    let third = Fake::default();
    let worker = open(dir.path(), "2", &third).await;
    soon(third.does("wait t", 1)).await;
    assert_eq!(
        (third.did("renew t"), third.did("prepare t"), third.did("start t")),
        (1, 1, 1)
    );
    assert_eq!(worker.statuses()[0].1.state, TaskState::Running);
}

/// The power goes while a task runs, and the next daemon ends before it has made it again.
async fn interrupt_twice(dir: &Path) {
    let worker = open(dir, "1", &Fake::default()).await;
    run(&worker, "t").await;
    close(worker).await;

    let second = Fake {
        trouble: Some(Error::Temporary("containerd is starting".to_owned())),
        ..Fake::default()
    };
    let worker = open(dir, "2", &second).await;
    second.does("prepare t", 1).await;
    worker.close().await;
}

/// Managers would start another one, perhaps on a board without its volumes.
#[tokio::test]
async fn a_task_that_a_daemon_did_not_come_to_after_a_power_cut_is_made_again_by_the_next_one() {
    let dir = tempfile::tempdir().unwrap();
    interrupt_twice(dir.path()).await;
    for made_again in [1, 0] {
        let next = Fake::default();
        let worker = open(dir.path(), "2", &next).await;
        next.does("wait t", 1).await;
        assert_eq!(next.did("renew t"), made_again);
        worker.close().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_container_that_runs_again_after_a_power_cut_is_not_ended_by_the_next_daemon() {
    let dir = tempfile::tempdir().unwrap();
    interrupt_twice(dir.path()).await;
    let next = Fake {
        running: true,
        ..Fake::default()
    };
    // containerd was started anew, too.
    next.unknown.store(20, SeqCst);
    let worker = open(dir.path(), "2", &next).await;
    next.does("wait t", 1).await;
    assert_eq!(next.did("renew t"), 0);
    worker.close().await;
}

/// Its mounts and its network were in memory.
#[tokio::test]
async fn a_task_that_was_ready_is_made_again_after_a_power_cut() {
    let (dir, _, worker) = open_new().await;
    let mut ready = task("t", TaskState::Ready);
    ready.status.state = TaskState::Ready;
    worker.assign(vec![ready], vec![], true).await;
    close(worker).await;

    let second = Fake::default();
    let worker = open(dir.path(), "2", &second).await;
    run(&worker, "t").await;
    let calls = ["renew t", "prepare t", "start t"].map(|call| second.did(call));
    assert_eq!(calls, [1, 1, 1]);
}

/// Managers start no other one in its place.
#[tokio::test(start_paused = true)]
async fn a_standalone_container_is_made_again_after_a_power_cut_however_long_that_takes() {
    let (dir, _, worker) = open_new().await;
    assign(&worker, container("c", TaskState::Running), true).await;
    comes_to(&worker, "c", TaskState::Running).await;
    close(worker).await;

    let second = Fake {
        trouble: Some(Error::Temporary("containerd is restarting".to_owned())),
        ..Fake::default()
    };
    let worker = open(dir.path(), "2", &second).await;
    tokio::time::timeout(Duration::from_secs(3600), second.does("prepare c", 20))
        .await
        .expect("it is not given up");
    assert_eq!(worker.statuses()[0].1.state, TaskState::Running);
}

/// The files of a standalone container must not go because another file was lost.
#[tokio::test]
async fn containers_that_a_lost_file_knew_stay_until_the_leader_has_sent_all_tasks() {
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        leftovers: vec!["a".into(), "x".into()],
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    assign(&worker, task("a", TaskState::Running), false).await;
    comes_to(&worker, "a", TaskState::Running).await;
    assert_eq!(fake.did("sweep x"), 0);
    worker.confirm_complete().await;
    soon(fake.does("sweep x", 1)).await;
    assert_eq!(fake.did("sweep a"), 0);
}

/// The server behind its volume may be gone.
#[tokio::test]
async fn a_leftover_whose_removal_hangs_holds_up_no_other() {
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        leftovers: vec!["x".into(), "y".into()],
        removal: Some(Arc::default()),
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    worker.confirm_complete().await;
    soon(fake.does("sweep x", 1)).await;
    soon(fake.does("sweep y", 1)).await;
}

#[tokio::test(start_paused = true)]
async fn a_leftover_that_can_not_be_removed_is_tried_again() {
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        leftovers: vec!["x".into()],
        trouble: Some(Error::Temporary(String::new())),
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    worker.confirm_complete().await;
    fake.does("sweep x", 2).await;
}

/// Opens a worker and runs a task, `t`, that does not end when it is asked to.
async fn run_stubborn(dir: &Path) -> Worker {
    let fake = Fake {
        stubborn: true,
        ..Fake::default()
    };
    let worker = open(dir, "1", &fake).await;
    run(&worker, "t").await;
    worker
}

/// A board that has left its cluster would begin it again.
#[tokio::test]
async fn a_late_report_does_not_bring_back_a_task_that_is_gone() {
    let dir = tempfile::tempdir().unwrap();
    let worker = run_stubborn(dir.path()).await;
    worker.assign(vec![], vec!["t".into()], false).await;
    let mut late = task("t", TaskState::Running);
    late.status.state = TaskState::Failed;
    worker.state.report(&late).await;
    close(worker).await;
    let worker = open(dir.path(), "1", &Fake::default()).await;
    assert_eq!(worker.tasks(), []);
}

#[tokio::test]
async fn tasks_that_are_not_in_the_whole_list_are_removed() {
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        leftovers: vec!["x".into()],
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    worker
        .assign(
            vec![task("a", TaskState::Running), task("b", TaskState::Running)],
            vec![],
            true,
        )
        .await;
    comes_to(&worker, "b", TaskState::Running).await;
    assign(&worker, task("b", TaskState::Running), true).await;
    soon(until(&worker, |statuses| statuses.len() == 1)).await;
    soon(fake.does("sweep x", 1)).await;
    assert_eq!(fake.did("shutdown a"), 1);
    assert_eq!(fake.did("shutdown b"), 0);
}

/// The managers go on from a backup that is older than the container.
#[tokio::test]
async fn a_container_goes_only_if_somebody_has_removed_it() {
    let (_dir, _, worker) = open_new().await;
    let both = vec![container("c", TaskState::Running), task("s", TaskState::Running)];
    worker.assign(both, vec![], true).await;
    comes_to(&worker, "c", TaskState::Running).await;
    let left = || -> Vec<_> { worker.tasks().into_iter().map(|task| task.id).collect() };
    let unlisted = || -> Vec<_> { worker.unlisted().borrow().keys().cloned().collect() };
    assert_eq!((left().len(), unlisted().len()), (2, 0));
    for (gone, whole) in [(vec![], true), (vec!["c".into()], false)] {
        worker.assign(vec![], gone, whole).await;
        assert_eq!((left(), unlisted()), (vec!["c".into()], vec!["c".into()]));
    }

    assign(&worker, container("c", TaskState::Remove), false).await;
    comes_to(&worker, "c", TaskState::Shutdown).await;
    worker.assign(vec![], vec!["c".into()], false).await;
    assert_eq!((left(), unlisted()), (vec![], vec![]));
}

/// The board would have it again after a restart, and offer it to managers that have forgotten it.
#[tokio::test(start_paused = true)]
async fn managers_hear_of_a_removed_container_s_end_once_the_card_can_be_written() {
    // On a full card, its files may be in the way.
    for (trouble, removals) in [(DiskFault::ReadOnly, 0), (DiskFault::Full, 1)] {
        let (_dir, fake, worker) = open_new().await;
        assign(&worker, container("c", TaskState::Running), true).await;
        comes_to(&worker, "c", TaskState::Running).await;
        worker.state.fault.send_replace(Some(trouble));
        assign(&worker, container("c", TaskState::Remove), false).await;
        comes_to(&worker, "c", TaskState::Shutdown).await;
        while fake.did("remove c") < removals {
            tokio::task::yield_now().await;
        }
        assert!(worker.reportable().is_empty());
        let mut fault = worker.fault();
        fault.wait_for(Option::is_none).await.unwrap();
        assert_eq!((worker.reportable().len(), fake.did("remove c")), (1, removals));
    }
}

/// It gives no error, and the board would get more tasks.
#[tokio::test(start_paused = true)]
async fn a_card_that_hangs_counts_as_failing_until_it_answers() {
    let (_dir, _, worker) = open_new().await;
    let (answer, answered) = std::sync::mpsc::channel::<()>();
    let writing = worker.state.begin_write().await;
    let write = worker.state.on_disk(&writing, move |_| {
        let _ = answered.recv();
        Ok(())
    });
    // The caller gives up, as at the end of a session.
    assert!(write.now_or_never().is_none());
    drop(writing);
    let mut fault = worker.fault();
    // A pause of 20 seconds is no fault yet.
    for is_failing in [false, true] {
        for _ in 0..20 {
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(matches!(*fault.borrow(), Some(DiskFault::Failing(_))), is_failing);
    }
    drop(answer);
    fault.wait_for(Option::is_none).await.unwrap();
}

#[tokio::test]
async fn a_board_that_leaves_gives_up_all_containers() {
    let (_dir, fake, worker) = open_new().await;
    assign(&worker, container("c", TaskState::Running), true).await;
    comes_to(&worker, "c", TaskState::Running).await;
    worker.leave(Duration::from_secs(30)).await;
    assert_eq!(fake.did("remove c"), 1);
}

#[tokio::test(start_paused = true)]
async fn a_task_does_not_fail_because_nobody_can_say_how_it_runs() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::default());
    fake.failing_waits.store(20, SeqCst);
    let worker = open(dir.path(), "1", &fake).await;
    run(&worker, "t").await;
    fake.does("wait t", 21).await;
    assert_eq!(worker.statuses()[0].1.state, TaskState::Running);
    fake.end.notify_one();
    comes_to(&worker, "t", TaskState::Failed).await;
}

/// Nobody would look for it at its old ones.
#[tokio::test(start_paused = true)]
async fn a_running_task_gets_its_new_addresses_however_long_that_takes() {
    let (_dir, fake, worker) = open_new().await;
    run(&worker, "t").await;
    fake.does("wait t", 1).await;
    fake.failing_updates.store(20, SeqCst);
    let mut moved = task("t", TaskState::Running);
    moved.networks_attachments = Some(Vec::new());
    assign(&worker, moved, false).await;
    let taken = async {
        while fake.failing_updates.load(SeqCst) > 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(3600), taken)
        .await
        .expect("it is not given up");
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(fake.did("wait t"), 2, "its watch goes on when it has them");
    // Its end is noticed all the while.
    fake.end.notify_one();
    comes_to(&worker, "t", TaskState::Failed).await;
}

#[tokio::test(start_paused = true)]
async fn trouble_that_does_not_pass_ends_in_a_rejection() {
    let trouble = Some(Error::Temporary("registry out of reach".to_owned()));
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        trouble,
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    assign(&worker, task("t", TaskState::Running), true).await;
    comes_to(&worker, "t", TaskState::Rejected).await;
    assert_eq!(
        worker.statuses()[0].1.err.as_deref(),
        Some("registry out of reach")
    );
    assert_eq!(fake.did("prepare t"), 6);
    // The next task may need its ports.
    fake.does("terminate t", 1).await;
}

/// containerd may be starting with the daemon.
#[tokio::test]
async fn a_task_that_has_ended_is_cleaned_up_if_nobody_can_say_whether_it_runs() {
    let (dir, first, worker) = open_new().await;
    run(&worker, "t").await;
    first.end.notify_one();
    comes_to(&worker, "t", TaskState::Failed).await;
    close(worker).await;

    let second = Fake::default();
    second.failing_ends.store(1, SeqCst);
    let _worker = open(dir.path(), "1", &second).await;
    soon(second.does("terminate t", 1)).await;
}

/// It would never run again, and with --rm it would be removed.
#[tokio::test(start_paused = true)]
async fn a_container_that_waits_for_its_user_does_not_fail() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::default());
    fake.failing_starts.store(20, SeqCst);
    let worker = open(dir.path(), "1", &fake).await;
    assign(&worker, container("c", TaskState::Running), true).await;
    let runs = until(&worker, |statuses| statuses[0].1.state == TaskState::Running);
    tokio::time::timeout(Duration::from_secs(3600), runs)
        .await
        .expect("it is not given up");
}

/// Its user may have started it again.
#[tokio::test(start_paused = true)]
async fn a_standalone_container_is_not_ended_because_its_task_has_failed() {
    let trouble = Some(Error::Temporary("containerd is restarting".to_owned()));
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        trouble,
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    assign(&worker, container("t", TaskState::Running), true).await;
    comes_to(&worker, "t", TaskState::Rejected).await;
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(fake.did("terminate t"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_task_has_not_ended_while_nobody_can_say_whether_it_runs() {
    let (_dir, fake, worker) = open_new().await;
    run(&worker, "t").await;
    fake.failing_ends.store(20, SeqCst);
    assign(&worker, task("t", TaskState::Shutdown), false).await;
    while fake.did("shutdown t") <= 20 {
        assert_eq!(worker.statuses()[0].1.state, TaskState::Running);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    comes_to(&worker, "t", TaskState::Shutdown).await;
}

#[tokio::test]
async fn a_task_that_is_given_again_during_its_removal_has_failed() {
    let removal = Arc::new(tokio::sync::Notify::new());
    let dir = tempfile::tempdir().unwrap();
    let fake = Fake {
        removal: Some(removal.clone()),
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    run(&worker, "t").await;
    worker.assign(vec![], vec!["t".into()], false).await;
    fake.does("remove t", 1).await;
    assign(&worker, task("t", TaskState::Running), false).await;
    removal.notify_one();
    comes_to(&worker, "t", TaskState::Failed).await;
}

/// As while containerd hangs.
#[tokio::test(start_paused = true)]
async fn a_board_is_switched_off_though_its_tasks_do_not_end() {
    let dir = tempfile::tempdir().unwrap();
    let worker = run_stubborn(dir.path()).await;
    worker.close().await;
    let off = worker.switch_off(Duration::from_secs(30));
    tokio::time::timeout(Duration::from_secs(3600), off)
        .await
        .expect("it does not wait for ever");
}

#[tokio::test]
async fn tasks_end_with_their_board_and_begin_again_with_it() {
    let (dir, fake, worker) = open_new().await;
    run(&worker, "t").await;
    worker.close().await;
    assert_eq!(fake.did("shutdown t"), 0);
    worker.switch_off(Duration::from_secs(30)).await;
    assert_eq!(fake.did("shutdown t"), 1);

    // The leader neither replaces such a task nor sends it connections.
    let (_, status) = worker.statuses().remove(0);
    let pid = status.container_status.map(|container| container.pid);
    assert_eq!((status.state, pid), (TaskState::Running, Some(0)));

    drop(worker);
    let worker = open(dir.path(), "2", &fake).await;
    soon(fake.does("start t", 2)).await;
    assert_eq!(worker.statuses()[0].1.state, TaskState::Running);
}

#[tokio::test]
async fn a_board_stops_and_starts_its_tasks_by_their_dependencies() {
    follows_dependencies(|task, dependency| {
        if !dependency.is_empty() {
            task.origin.service_labels = [("bramble.depends_on".to_owned(), dependency.to_owned())].into();
        }
    })
    .await;
}

#[tokio::test]
async fn a_board_stops_and_starts_the_containers_of_compose_by_their_dependencies() {
    follows_dependencies(|task, dependency| {
        let service = std::mem::replace(&mut task.origin.service_name, format!("shop-{}-1", task.id));
        let labels = [
            ("project", "shop".to_owned()),
            ("service", service),
            ("depends_on", format!("{dependency}:service_started:false")),
        ];
        let labels = labels.map(|(name, value)| (format!("com.docker.compose.{name}"), value));
        task.origin.standalone = Some(model::Standalone::default());
        task.spec.container_spec.get_or_insert_default().labels = Some(labels.into());
    })
    .await;
}

/// The order is neither that of the tasks' IDs nor its reverse.
async fn follows_dependencies(depend: impl Fn(&mut Task, &str)) {
    let (dir, fake, worker) = open_new().await;
    for (name, dependency) in [("b", "a"), ("a", "c"), ("c", "")] {
        let mut task = task(name, TaskState::Running);
        (task.service_id, task.origin.service_name) = (name.into(), name.to_owned());
        depend(&mut task, dependency);
        assign(&worker, task, false).await;
        comes_to(&worker, name, TaskState::Running).await;
    }
    let calls = |fake: &Fake, verb: &str| -> String {
        let done = fake.done.borrow();
        done.iter().filter_map(|call| call.strip_prefix(verb)).collect()
    };

    worker.close().await;
    worker.switch_off(Duration::from_secs(600)).await;
    assert_eq!(calls(&fake, "shutdown "), "bac");
    drop(worker);

    let rebooted = Fake::default();
    let _worker = open(dir.path(), "2", &rebooted).await;
    soon(rebooted.does("start b", 1)).await;
    assert_eq!(calls(&rebooted, "start "), "cab");
}
