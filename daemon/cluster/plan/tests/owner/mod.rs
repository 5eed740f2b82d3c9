//! A seeded owner does to an app what owners do, in any order. After each step:
//!
//! - no program has run without its records, unless the owner agreed to a restore;
//! - restored data is of one moment, and after a failed update from before that update;
//! - the backup from before a loss of files is still held;
//! - whatever was wrong had a condition, and its remedy has brought the app back.
//!
//! [`concurrent`] has an owner who does not wait, and [`room`] has crowded boards and sleep. `OWNER_SEEDS=100..200` runs other seeds.

pub mod board_settings;
pub mod boards;
mod concurrent;
pub mod home;
mod jobs;
mod memory;
pub mod outage;
mod room;
mod undo;
mod wrong_data;

use crate::saved_folders::with_folder;
use crate::saved_shares;
use crate::simulated::{disks, effort, node_id, spec};
use crate::system_updates::{publish, running_update};
use controlapi::Request;
use controlapi::review::{Origin, Way};
use controlapi::secrets_configs::Edit;
use controlapi::services::ServiceRequest;
use home::{Home, move_to, protection};
use management::*;
use model::*;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use state::Transaction;

const STEPS_PER_SEED: usize = 10;

type Step = fn(&mut Home, &mut StdRng);

const STEPS: [(&str, Step); 29] = [
    ("edit, and roll back", edit),
    ("rename a volume", rename),
    ("update", update),
    ("update to a bad release", update_badly),
    ("fix a crashing app", fix),
    ("stop and start", stop_and_start),
    ("move", move_app),
    ("drain", drain),
    ("remove, and install again", reinstall),
    ("lose a board", lose_board),
    ("lose a card", lose_card),
    ("run low on battery", outage::run_low),
    ("retire a board", boards::retire),
    ("replace a dead board", boards::replace_dead),
    ("rename a board", boards::rename),
    ("try new settings", board_settings::try_settings),
    ("move a board's system", boards::move_system),
    ("lose a volume", wrong_data::lose_volume),
    ("go back in time", wrong_data::go_back_in_time),
    ("protect", protect),
    ("reject a release", reject_release),
    ("lose both copies", lose_copies),
    ("interrupt an import", interrupt_import),
    ("back up, and restore", restore),
    ("restore, and undo", undo::undo_restore),
    ("rehearse", rehearse),
    ("lose photos", |home, _| home.lose_photos()),
    ("lose all", lose_all),
    ("change the leader", |home, _| home.simulated.new_leader()),
];

/// The steps for an app with an included folder, which is neither moved nor replicated.
const FOLDER_STEPS: [(&str, Step); 9] = [
    ("lose the folder", wrong_data::lose_folder),
    ("edit, and roll back", edit),
    ("update", update),
    ("update to a bad release", update_badly),
    ("stop and start", stop_and_start),
    ("back up, and restore", restore),
    ("rehearse", rehearse),
    ("lose all", lose_all),
    ("change the leader", |home, _| home.simulated.new_leader()),
];

fn seeds(thorough: u64) -> std::ops::Range<u64> {
    std::env::var("OWNER_SEEDS").map_or(0..effort(thorough.div_ceil(6), thorough), |seeds| {
        let (first, end) = seeds.split_once("..").expect("a range such as 100..200");
        first.parse().unwrap()..end.parse().unwrap()
    })
}

#[test]
#[ignore = "long simulation"]
fn an_owner_keeps_the_apps_data_whatever_the_order() {
    for seed in seeds(12) {
        take_steps(&mut Home::new(seed, (seed % 2 == 0).then_some(2)), seed, &STEPS);
    }
}

#[test]
#[ignore = "long simulation"]
fn an_owner_keeps_an_included_folder_whatever_the_order() {
    for seed in seeds(3) {
        let home = &mut with_folder(Home::new(seed, Some(2)), ::spec::INCLUDE_LABEL, "/mnt/srv/mail");
        take_steps(home, seed, &FOLDER_STEPS);
    }
}

#[test]
#[ignore = "long simulation"]
fn an_owner_never_replaces_an_included_share_whatever_the_order() {
    let steps: [(&str, Step); 11] = [
        ("move the NAS", crate::shares::move_nas),
        ("back up without the NAS", |home, _| {
            saved_shares::back_up_without_nas(home)
        }),
        ("update", update),
        ("update to a bad release", update_badly),
        ("stop and start", stop_and_start),
        ("move", move_app),
        ("protect", protect),
        ("retire a board", boards::retire),
        ("back up, and restore", restore),
        ("rehearse", rehearse),
        ("lose all", lose_all),
    ];
    for seed in seeds(3) {
        take_steps(&mut saved_shares::with_share(seed, true), seed, &steps);
    }
}

fn take_steps(home: &mut Home, seed: u64, steps: &[(&str, Step)]) {
    let rng = &mut StdRng::seed_from_u64(seed);
    for _ in 0..STEPS_PER_SEED {
        take_step(home, seed, steps, rng);
    }
}

fn take_step(home: &mut Home, seed: u64, steps: &[(&str, Step)], rng: &mut StdRng) {
    let (name, step) = steps.choose(rng).unwrap();
    println!("seed {seed}: {name}");
    step(home, rng);

    // No decision may depend on a sentence, or on the operations that the history happens to keep.
    disks::scramble_sentences(&mut home.simulated);
    if rng.random_bool(0.3) {
        disks::flush_history(&mut home.simulated);
    }
    assert_eq!(
        running_update(&home.simulated),
        None,
        "a rejected release is installed"
    );

    home.until_running();
    home.check_holds();
    assert!(
        home.migrated.is_empty(),
        "the app runs on the data of a failed release: {:?}",
        home.migrated
    );
}

fn other_board(home: &Home, rng: &mut StdRng, than: usize) -> usize {
    let mut boards = home.simulated.boards();
    boards.retain(|board| *board != than);
    *boards.choose(rng).unwrap()
}

fn is_replicated(home: &Home) -> bool {
    home.simulated.view.volumes().next().is_some()
}

fn edit(home: &mut Home, rng: &mut StdRng) {
    let service = home::SERVICES.choose(rng).unwrap();
    spec::change(&mut home.simulated, service, &["force"]);
    home.pass(rng.random_range(0..15));
    spec::roll_back(&mut home.simulated, service);
}

/// By the docker command, which can't ask.
fn rename(home: &mut Home, _: &mut StdRng) {
    let old = home.simulated.service("shop_db").unwrap();
    let mut renamed = old.spec.clone();
    let mounts = renamed
        .task_template
        .container_spec
        .as_mut()
        .unwrap()
        .mounts
        .as_mut()
        .unwrap();
    mounts[0].source = Some("renamed".to_owned());
    let service =
        controlapi::services::with_spec(&home.simulated.view, &old, renamed, None, home.simulated.now);
    home.simulated.commit(Transaction::new().update(service));
    home.until("the condition", |home| home.is_told("data-left-behind"));
    spec::roll_back(&mut home.simulated, "shop_db");
}

fn publish_some(home: &mut Home, rng: &mut StdRng) -> OperationSpec {
    home.publish(if rng.random() { &["web"] } else { &["db", "web"] })
}

fn update(home: &mut Home, rng: &mut StdRng) {
    let update = publish_some(home, rng);
    if rng.random() {
        spec::change(&mut home.simulated, "shop_mail", &["force"]);
    }
    home.carry_out(&update).unwrap();
    let [db, web] = ["db", "web"].map(|repository| home.releases[repository]);
    assert_eq!(home.running_releases(), [db, web, web]);
}

fn update_badly(home: &mut Home, rng: &mut StdRng) {
    let before = home.running_releases();
    let update = publish_some(home, rng);
    home.bad_releases.insert(home.releases["web"]);
    assert!(home.carry_out(&update).unwrap_err().contains("rolled back"));
    home.until_running();
    assert_eq!(home.running_releases(), before);
    assert!(home.is_told("bramble restore --before-update"));
    home.restored.clear();
    home.carry_out(&home.offered_restore()).unwrap();
    home.check_one_moment();
    // The publisher withdraws the release.
    home.bad_releases.clear();
    home.releases = [("db", before[0]), ("web", before[2])].into();
}

fn fix(home: &mut Home, _: &mut StdRng) {
    home.broken_release = Some(home.running_releases()[2]);
    home.until("a crash loop", |home| {
        home.simulated
            .tasks(&"shop_web".into())
            .iter()
            .any(|task| task.is_wanted() && task.origin.failures >= 3)
    });
    assert!(home.is_told("tasks-failing"));
    let update = home.publish(&["web"]);
    home.carry_out(&update).unwrap();
    home.broken_release = None;
}

fn stop_and_start(home: &mut Home, rng: &mut StdRng) {
    home.wish(AppWish::Stop).unwrap();
    home.pass(rng.random_range(0..10));
    home.wish(AppWish::Start).unwrap();
}

fn move_app(home: &mut Home, rng: &mut StdRng) {
    let to = other_board(home, rng, home.boards()[0]);
    let id = home.start(&move_to(to)).unwrap();
    home.pass(rng.random_range(0..8));
    if rng.random_bool(0.3) {
        let _ = home.cancel(&id);
    }
    if home
        .follow(&id)
        .is_err_and(|error| error.starts_with("cancelled"))
    {
        return;
    }
    home.until_running();
    let [db, _, web] = home.boards();
    assert_eq!([db, web], [to, to], "{:?}", home.simulated.view.operation(&id));
}

fn drain(home: &mut Home, _: &mut StdRng) {
    let (board, is_bound) = (home.boards()[0], home.status().app.board.is_some());
    home.simulated
        .edit_node(board, |node| node.spec.availability = Availability::Drain);
    match is_bound {
        true => home.until("the condition", |home| home.is_told("is drained")),
        false => home.until("the move", |home| {
            home.running("shop_db")
                .iter()
                .any(|task| task.node_id != Some(node_id(board)))
        }),
    }
    home.simulated
        .edit_node(board, |node| node.spec.availability = Availability::Active);
}

fn reinstall(home: &mut Home, _: &mut StdRng) {
    let board = home.status().app.board;
    home.carry_out(&home::removal()).unwrap();
    home.until("the tasks to go", |home| {
        home.simulated.view.tasks().next().is_none()
    });
    home.install(board.as_deref());
}

/// The status must have told the truth: the app comes back by itself exactly if it had no risks.
fn lose_board(home: &mut Home, rng: &mut StdRng) {
    home.back_up();
    if is_replicated(home) {
        home.until("both copies", |home| home.status().risks.is_empty());
    }
    let (board, survives) = (home.boards()[0], home.status().risks.is_empty());
    home.simulated.board_is(board, NodeState::Down);
    if !survives {
        home.until("the condition", |home| {
            home.is_told("bramble app continue shop board-")
        });
        let to = other_board(home, rng, board);
        home.carry_out(&home.recovery(to)).unwrap();
    }
    home.until_running();
    home.simulated.replace(board);
}

fn lose_card(home: &mut Home, _: &mut StdRng) {
    if is_replicated(home) {
        return;
    }
    home.back_up();
    let board = home.boards()[0];
    home.simulated.board_is(board, NodeState::Down);
    home.pass(5);
    let disks = &mut home.simulated.disks;
    disks.rows.retain(|(node, _), _| *node != node_id(board));
    disks.marks.retain(|(node, _), _| *node != node_id(board));
    disks.retired.remove(&node_id(board));
    *disks.cards.entry(node_id(board)).or_default() += 1;
    let tasks: Vec<_> = home
        .simulated
        .view
        .tasks_of_node(&node_id(board))
        .map(|task| task.id.clone())
        .collect();
    tasks.iter().for_each(|task| home.simulated.fail(task));
    home.simulated.board_is(board, NodeState::Ready);
    home.until("the condition", |home| home.is_told("which now has another card"));
    home.carry_out(&home.recovery(board)).unwrap();
}

fn protect(home: &mut Home, _: &mut StdRng) {
    let mut result = home.carry_out(&protection());
    if result
        .as_ref()
        .is_err_and(|error| error.contains("try again in a minute"))
    {
        home.pass(60);
        result = home.carry_out(&protection());
    }

    result.unwrap_or_else(|error| panic!("{error}: {:?}", disks::show(&home.simulated)));
    assert_eq!(home.status().risks, [""; 0]);
}

fn reject_release(home: &mut Home, _: &mut StdRng) {
    let version = format!("2.{}", home.simulated.now.as_second());
    publish(&mut home.simulated, &version, "00:00-24:00");
    home.until("the update", |home| running_update(&home.simulated).is_some());

    let id = running_update(&home.simulated).unwrap();
    home.cancel(&id).unwrap();
    home.follow(&id).unwrap_err();
}

/// The last backup of one volume may be damaged.
fn lose_copies(home: &mut Home, rng: &mut StdRng) {
    protect(home, rng);
    home.back_up();
    home.back_up();
    home.last_snapshot(home::VOLUMES.choose(rng).unwrap()).damaged = rng.random();

    home.lose_all_copies();
    home.restored.clear();
    home.restore_lost();
    home.check_one_moment();
}

/// The docker command knows nothing of imports.
fn interrupt_import(home: &mut Home, _: &mut StdRng) {
    let import = UnfinishedImport {
        app: "blog".to_owned(),
        volumes: ["posts".to_owned()].into(),
        ..UnfinishedImport::default()
    };
    let mut submit = |request: Request| {
        disks::request(&mut home.simulated, |one| {
            request.decide(&one.view, &one.reports, one.now, &mut one.rng)
        })
    };
    let edit = |edit| Request::Config("import".to_owned(), edit, AccessRole::Admin);
    submit(edit(Edit::Create(import.to_config()))).unwrap();

    let mut blog = ServiceSpec {
        name: "blog".to_owned(),
        ..ServiceSpec::default()
    };
    spec::write(&mut blog, &["image=blog:1", "replicas=1", "mount=posts"]);
    let create = ServiceRequest {
        origin: Origin::admin(Way::Docker),
        ..blog.into()
    };
    let refusal = submit(Request::CreateService(Box::new(create))).unwrap_err();
    assert_eq!(refusal, import.refusal("posts"));

    // The command would go on copying to the board that the volume has left.
    let away = OperationSpec::Move(Move {
        volumes: vec!["posts".to_owned()],
        ..Move::default()
    });
    let refusal = submit(Request::CreateOperation(
        "m".repeat(25).as_str().into(),
        Box::new(away),
    ))
    .unwrap_err();
    assert_eq!(refusal, import.refusal("posts"));

    assert!(home.is_told("import-unfinished"));
    disks::request(&mut home.simulated, |one| {
        edit(Edit::Remove).decide(&one.view, &one.reports, one.now, &mut one.rng)
    })
    .unwrap();
}

/// The owner names one volume, and gets the app.
fn restore(home: &mut Home, rng: &mut StdRng) {
    let named = Backup {
        volumes: vec![(*home::VOLUMES.choose(rng).unwrap()).to_owned()],
        ..Backup::default()
    };
    home.carry_out(&OperationSpec::Backup(named)).unwrap();
    home.pass(rng.random_range(0..10));
    home.restored.clear();
    home.carry_out(&home.last_restore().unwrap()).unwrap();
    home.check_one_moment();
}

fn rehearse(home: &mut Home, _: &mut StdRng) {
    home.back_up();
    let tasks = home::SERVICES.map(|name| home.running(name)[0].id.clone());
    home.restored.clear();
    home.carry_out(&home::rehearsal()).unwrap();
    home.check_one_moment();
    assert_eq!(home::SERVICES.map(|name| home.running(name)[0].id.clone()), tasks);
    assert_eq!(home.simulated.view.services().count(), home::SERVICES.len());
}

/// The last backup of one volume may be damaged. The owner then repeats the restore with the backup before.
fn lose_all(home: &mut Home, rng: &mut StdRng) {
    home.back_up_all();
    let intact = home.listing.len();
    let is_damaged = rng.random();
    if is_damaged {
        home.back_up_all();
        home.rot(home::VOLUMES.choose(rng).unwrap());
    }

    home.restored.clear();
    let first = home.simulated.boards()[0];
    let next = home.simulated.boards().iter().max().unwrap() + 1;
    let mut id = home.burn_down([&format!("board-{first}"), &format!("board-{next}")]);
    if is_damaged {
        home.follow(&id).unwrap_err();
        home.pass(20);
        assert!(!home.uses_data() && home.is_told("restore-unfinished"));
        home.restored.clear();
        id = home.repeat_recovery(intact);
    }
    home.follow(&id).unwrap();
    home.check_one_moment();
    assert_eq!(home.simulated.view.nodes().count(), 2);
    home.simulated.join_next();
}
