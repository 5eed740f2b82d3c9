use super::*;
use model::NetworkId;

fn task(id: &str, service: &str, slot: u64, padding: usize) -> Task {
    let mut task = Task {
        id: id.into(),
        service_id: service.into(),
        slot: Some(slot),
        ..Task::default()
    };
    task.status.message = "x".repeat(padding);
    task
}

fn keys(part: &Part) -> Vec<String> {
    let Part::Changes(transaction) = part else {
        return vec![format!("{part:?}")];
    };
    let key = |change: &Change| match change {
        Change::Create(object) | Change::Update(object) => object.key().to_string(),
        Change::Remove(key, _) => format!("-{key}"),
    };
    transaction.changes.iter().map(key).collect()
}

fn cut(changes: &Transaction, usual: usize, most: usize) -> Vec<Vec<String>> {
    let limits = Limits { usual, most };
    parts(changes.clone(), limits).map(|part| keys(&part)).collect()
}

fn mixed() -> Transaction {
    let mut changes = Transaction::new();
    let service = |id: &str| model::Service {
        id: id.into(),
        ..model::Service::default()
    };
    changes
        .remove(task("old", "big", 1, 0))
        .update(task("b1", "big", 1, 5_000))
        .update(service("big"))
        .create(task("b2", "big", 1, 5_000))
        .create(task("b3", "big", 2, 5_000))
        .create(task("s1", "small", 1, 0))
        .remove(service("gone"))
        .create(model::Network {
            id: NetworkId::from("net"),
            ..model::Network::default()
        });
    changes
}

#[test]
fn a_small_plan_is_one_transaction() {
    assert_eq!(cut(&mixed(), 1 << 20, 1 << 20).len(), 1);
    assert!(cut(&Transaction::new(), 0, 1 << 20).is_empty());
}

#[test]
fn a_places_tasks_stay_together_and_small_services_come_first() {
    let expected = [
        vec!["-service gone"],
        vec!["network net"],
        vec!["task s1"],
        vec!["service big"],
        vec!["task b2", "task b1"],
        vec!["task b3"],
        vec!["-task old"],
    ];
    assert_eq!(cut(&mixed(), 0, 1 << 20), expected);
}

#[test]
fn what_does_not_fit_together_goes_one_by_one() {
    let most = 80_000;
    let mut changes = Transaction::new();
    changes
        .update(task("old", "a", 1, most - 2_000))
        .create(task("new", "a", 1, 7_000));
    assert_eq!(cut(&changes, 1_000, most), [["task new"], ["task old"]]);
}

#[test]
fn a_new_task_that_is_too_large_is_rejected_and_others_go_on() {
    let most = 4_000;
    let mut large = task("large", "a", 1, 0);
    large.spec.container_spec = Some(model::ContainerSpec {
        image: Some("nginx".to_owned()),
        env: Some(vec!["x".repeat(1 << 20)]),
        ..model::ContainerSpec::default()
    });
    let mut runs = large.clone();
    runs.id = "runs".into();
    runs.slot = Some(2);
    runs.status.state = TaskState::Running;
    let mut changes = Transaction::new();
    changes
        .create(large)
        .update(runs)
        .create(task("beside", "a", 2, 0))
        .create(task("other", "b", 1, 0));
    let all: Vec<Part> = parts(changes, Limits { usual: 0, most }).collect();
    let [
        Part::Changes(other),
        Part::Changes(rejected),
        Part::TooLarge(Key::Task(left), _),
    ] = &*all
    else {
        panic!("{all:#?}")
    };
    assert_eq!(keys(&Part::Changes(other.clone())), ["task other"]);
    assert_eq!(left.as_str(), "runs");
    let [Change::Create(Object::Task(rejected))] = &*rejected.changes else {
        panic!("{rejected:?}")
    };
    assert_eq!(rejected.status.state, TaskState::Rejected);
    let err = rejected.status.err.as_deref().unwrap();
    assert!(err.contains("too large (1049 kB"), "{err}");
    assert_eq!(
        rejected.spec.container_spec.as_ref().unwrap().image.as_deref(),
        Some("nginx")
    );
}

#[test]
fn no_transaction_is_larger_than_it_may_be() {
    let mut changes = Transaction::new();
    for number in 0..60 {
        changes.create(task(
            &number.to_string(),
            &(number % 7).to_string(),
            number,
            1_000 * number as usize,
        ));
    }
    let limits = Limits {
        usual: 50_000,
        most: 100_000,
    };
    let mut count = 0;
    for part in parts(changes, limits) {
        let Part::Changes(part) = part else {
            panic!("{part:?}")
        };
        assert!(size(&part) <= if part.changes.len() == 1 { 100_000 } else { 50_000 });
        count += part.changes.len();
    }
    assert_eq!(count, 60);
}
