//! Scenarios of a cluster, a few lines each: `scenarios/*.story`. Behind a line with `show` or `why` stands what the
//! cluster looks like, or what was decided since; `BLESS=1 cargo test -p bramble-plan scenarios::` writes it anew.

use crate::simulated::{self, SimulatedCluster, disks, spec, volumes};
use bramble_plan::Reason;
use management::*;
use model::*;
use state::Transaction;
use std::fmt::Write as _;
use std::path::Path;

#[test]
fn scenarios_have_the_expected_outcome() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios");
    let mut stories: Vec<_> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    stories.sort();
    assert!(!stories.is_empty());
    let mut wrong = Vec::new();
    for path in stories {
        let expected = std::fs::read_to_string(&path).unwrap();
        let played = play(&expected);
        if played != expected {
            if std::env::var_os("BLESS").is_some() {
                std::fs::write(&path, &played).unwrap();
            } else {
                wrong.push(format!("{} goes like this:\n{played}", path.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
#[ignore = "long simulation"]
fn a_service_is_given_up_after_more_attempts_than_the_store_keeps_tasks() {
    let mut simulated = SimulatedCluster::new(1, 7);
    let words = "replicas=1 image=done:1 restart-delay=0s attempts=110 window=24h";
    let words: Vec<&str> = words.split(' ').collect();
    spec::create(&mut simulated, "web", &words);
    simulated.pass(jiff::SignedDuration::from_hours(2));
    let count = |is: fn(&Reason) -> bool| simulated.reasons.iter().filter(|(_, reason)| is(reason)).count();
    let replaced = count(|reason| matches!(reason, Reason::Replaced { .. }));
    let stopped = count(|reason| matches!(reason, Reason::Stopped { .. }));
    assert_eq!((replaced, stopped), (110, 1));
}

/// Its board would take one that the store doesn't know for one that is newer than the store, and keep it.
#[test]
fn a_container_that_was_removed_while_its_board_was_off_is_ended_there() {
    let mut simulated = SimulatedCluster::new(1, 7);
    let mut after = |line: &str, hours| {
        act(&mut simulated, &line.split(' ').collect::<Vec<_>>());
        simulated.pass(jiff::SignedDuration::from_hours(hours));
        simulated.view.tasks().count()
    };
    assert_eq!(after("run db image=ok", 1), 1);
    assert_eq!(after("down 1", 1), 1);
    assert_eq!(after("remove db", 48), 1);
    assert_eq!(after("up 1", 1), 0);
}

/// Users don't see the other one, and it would run for ever.
#[test]
fn of_two_tasks_of_a_container_the_one_that_is_shown_stays() {
    let mut simulated = SimulatedCluster::new(1, 7);
    act(&mut simulated, &["run", "db", "image=ok"]);
    simulated.pass(jiff::SignedDuration::from_hours(1));
    let shown = simulated.view.tasks().next().cloned().unwrap();
    let other = Task {
        id: "zz".into(),
        status: TaskStatus {
            state: TaskState::Assigned,
            ..TaskStatus::default()
        },
        ..(*shown).clone()
    };
    simulated.commit(Transaction::new().create(other));
    simulated.pass(jiff::SignedDuration::from_hours(1));
    let left: Vec<_> = simulated.view.tasks().map(|task| &task.id).collect();
    assert_eq!(left, [&shown.id]);
}

/// The scenario with what really happens behind each question.
fn play(scenario: &str) -> String {
    let mut simulated = SimulatedCluster::new(0, 7);
    let (mut out, mut shown) = (String::new(), 0);
    for line in scenario.lines().filter(|line| !line.starts_with("  ")) {
        writeln!(out, "{line}").unwrap();
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            [] | ["#", ..] => {}
            ["why"] => {
                for (at, reason) in &simulated.reasons[shown..] {
                    let since = at.duration_since(simulated.start).as_secs();
                    writeln!(out, "  {since} s: {}", nameless(&reason.to_string())).unwrap();
                }
                shown = simulated.reasons.len();
            }
            ["show", "addresses"] => addresses(&simulated, &mut out),
            ["show", "volumes"] => {
                for line in volumes::show(&simulated) {
                    writeln!(out, "  {line}").unwrap();
                }
            }
            ["show", "data"] => disks::show(&simulated)
                .iter()
                .for_each(|line| writeln!(out, "  {line}").unwrap()),
            ["show", "store"] => writeln!(out, "  format {:?}", simulated.view.format()).unwrap(),
            ["show", "operations"] => operations(&simulated, &mut out),
            ["start" | "use" | "empty", ..] => {
                if let Err(refusal) = request(&mut simulated, &words) {
                    writeln!(
                        out,
                        "  refused: {}",
                        nameless(&refusal.replace(')', " )")).replace(" )", ")")
                    )
                    .unwrap();
                }
            }
            ["show", name] => show(&simulated, name, &mut out),
            _ => act(&mut simulated, &words),
        }
    }
    out
}

fn act(simulated: &mut SimulatedCluster, words: &[&str]) {
    let number = |word: &str| word.parse::<usize>().expect("a board's number");
    match words {
        ["boards", count] => (1..=number(count)).for_each(|number| simulated.join(number)),
        ["join", board] => simulated.join(number(board)),
        ["create", name, rest @ ..] => spec::create(simulated, name, rest),
        ["run", name, rest @ ..] => spec::run(simulated, name, rest),
        ["leave", board] => {
            let node = simulated
                .view
                .nodes()
                .find(|node| node.id.as_str() == format!("n{board}"));
            let node = (**node.expect("a board")).clone();
            simulated.commit(Transaction::new().remove(node));
        }
        ["update", name, rest @ ..] => spec::change(simulated, name, rest),
        ["rollback", name] => spec::roll_back(simulated, name),
        ["remove", name] => {
            let service = simulated.service(name).unwrap();
            simulated.commit(Transaction::new().remove(service));
        }
        ["down", board] => simulated.board_is(number(board), NodeState::Down),
        ["up", board] => simulated.board_is(number(board), NodeState::Ready),
        ["ails", board, ailment] => {
            let ailment = serde_json::from_value((*ailment).into()).unwrap();
            simulated.ails(number(board), Some(ailment));
        }
        ["well", board] => simulated.ails(number(board), None),
        ["drain", board] => {
            simulated.edit_node(number(board), |node| node.spec.availability = Availability::Drain)
        }
        ["active", board] => simulated.edit_node(number(board), |node| {
            node.spec.availability = Availability::Active
        }),
        ["label", board, label] => {
            let (key, value) = label.split_once('=').unwrap();
            simulated.edit_node(number(board), |node| {
                node.spec.labels.insert(key.to_owned(), value.to_owned());
            });
        }
        ["memory", board, amount] => {
            let amount = amount.parse().ok();
            simulated.edit_node(number(board), |node| {
                node.description.resources.memory_bytes = amount
            });
        }
        ["volume", name, words @ ..] => volumes::create(simulated, name, words),
        ["move", name, board] => volumes::move_to(simulated, name, simulated::node_id(number(board))),
        ["room", board, room] => {
            let id = simulated::node_id(number(board));
            simulated.devices.rooms.insert(id, room.parse().unwrap());
        }
        ["card", board, "older"] => volumes::older_card(simulated, &simulated::node_id(number(board))),
        ["card", board, "new"] => {
            let id = simulated::node_id(number(board));
            simulated.disks.rows.retain(|(node, _), _| *node != id);
            *simulated.disks.cards.entry(id).or_default() += 1;
        }
        ["card", board, how] => {
            let (id, failing) = (simulated::node_id(number(board)), &mut simulated.devices.failing);
            match *how {
                "fails" => drop(failing.insert(id)),
                _ => drop(failing.remove(&id)),
            }
        }
        ["network", name, words @ ..] => make_network(simulated, name, words),
        ["lan", board, subnets @ ..] => {
            let now = simulated.now;
            simulated.edit_node(number(board), |node| {
                node.description.lan = Some(subnets.iter().map(|subnet| (*subnet).to_owned()).collect());
                node.lan_since = Some(now);
            });
        }
        ["trial", board, is_on_trial] => simulated.edit_node(number(board), |node| {
            let trial = (model::TRIAL_LABEL.to_owned(), "true".to_owned());
            node.description.engine.labels = (*is_on_trial == "yes").then(|| [trial].into());
        }),
        ["wireguard", board, has] => {
            let key = (*has == "yes").then_some(WireguardKey([7; 32]));
            simulated.edit_node(number(board), |node| node.description.wireguard = key);
        }
        ["leaderless", time] => simulated.now += time.parse::<jiff::SignedDuration>().unwrap(),
        ["leader"] => simulated.new_leader(),
        ["pass", time] => simulated.pass(time.parse().unwrap()),
        _ => act_on_data(simulated, words),
    }
}

fn act_on_data(simulated: &mut SimulatedCluster, words: &[&str]) {
    let node = |word: &str| simulated::node_id(word.parse().expect("a board's number"));
    match *words {
        ["files", name, board] => {
            simulated.disks.rows.insert((node(board), name.to_owned()), 1);
            simulated.edit_node(board.parse().unwrap(), |node| {
                node.description
                    .volumes
                    .get_or_insert_default()
                    .push(name.to_owned());
            });
        }
        ["discard", name, board] => drop(simulated.disks.rows.remove(&(node(board), name.to_owned()))),
        [word @ ("silent" | "overdue"), board] => {
            simulated.board_is(board.parse().unwrap(), NodeState::Down);
            simulated.reports.nodes.get_mut(&node(board)).unwrap().provisional = word == "silent";
        }
        ["anonymous", board] => drop(simulated.disks.anonymous.insert(node(board), simulated.now)),
        ["full", board] => drop(simulated.disks.full.insert(node(board))),
        ["roomy", board] => drop(simulated.disks.full.remove(&node(board))),
        ["stall", phase] => simulated.disks.stalled = serde_json::from_value(phase.into()).unwrap(),
        ["manager", board] => {
            simulated.edit_node(board.parse().unwrap(), |node| node.spec.role = NodeRole::Manager)
        }
        ["kill", name] => {
            for task in simulated.tasks(&name.into()) {
                simulated.fail(&task.id);
            }
        }
        ["setting", label] => {
            let (key, value) = label.split_once('=').unwrap();
            let mut cluster = (**simulated.view.cluster().unwrap()).clone();
            cluster.spec.labels = Some([(key.to_owned(), value.to_owned())].into());
            simulated.commit(Transaction::new().update(cluster));
        }
        _ => panic!("{words:?} is not known"),
    }
}

/// A user's request about volumes, which may be refused.
fn request(simulated: &mut SimulatedCluster, words: &[&str]) -> Result<(), String> {
    use controlapi::local_volumes::{start_empty, use_copy};
    let node = |word: &str| simulated::node_id(word.parse().expect("a board's number"));
    let names = |word: &str| word.split(',').map(str::to_owned).collect();
    let spec = match *words {
        ["use", name, board] => {
            return disks::request(simulated, |one| {
                use_copy(&one.view, &one.reports, name, &node(board), one.now)
            });
        }
        ["empty", name] => {
            return disks::request(simulated, |one| {
                start_empty(&one.view, &one.reports, name, one.now)
            });
        }
        ["start", "move", volumes, from, to] => OperationSpec::Move(Move {
            volumes: names(volumes),
            from: node(from),
            to: node(to),
            ..Move::default()
        }),
        ["start", "move-replicated", volumes, to] => OperationSpec::MoveReplicated(MoveReplicated {
            volumes: names(volumes),
            to: node(to),
            ..MoveReplicated::default()
        }),
        ["start", "replicate", volume, board] => OperationSpec::Replicate(Replicate {
            volume: volume.to_owned(),
            node: node(board),
            size: None,
        }),
        _ => panic!("{words:?} is not known"),
    };
    disks::start(simulated, &spec)
}

fn operations(simulated: &SimulatedCluster, out: &mut String) {
    let mut all: Vec<_> = simulated.view.operations().collect();
    all.sort_by_key(|operation| operation.meta.created_at);
    for operation in all {
        let Operation { title, status, .. } = &**operation;
        let more = status
            .error
            .iter()
            .chain(&status.notes)
            .map(|text| format!(" ({text})"));
        writeln!(out, "  {title}: {}{}", status.state, more.collect::<String>()).unwrap();
    }
}

/// A network, `encrypted` or with a subnet that its user chose.
fn make_network(simulated: &mut SimulatedCluster, name: &str, words: &[&str]) {
    let mut network = Network {
        id: name.into(),
        meta: Meta::new(simulated.now),
        ..Network::default()
    };
    network.spec.name = name.to_owned();
    let mut options = Labels::default();
    for word in words {
        if *word == "encrypted" {
            options.insert(ENCRYPTED_OPTION.to_owned(), String::new());
            continue;
        }
        let config = IpamConfig {
            subnet: Some((*word).to_owned()),
            ..IpamConfig::default()
        };
        network.spec.ipam_options = Some(IpamOptions {
            configs: Some(vec![config]),
            ..IpamOptions::default()
        });
    }
    network.spec.driver_configuration = Some(Driver {
        name: Some("overlay".to_owned()),
        options: Some(options),
    });
    simulated.commit(Transaction::new().create(network));
}

/// The owners of addresses, network by network.
fn addresses(simulated: &SimulatedCluster, out: &mut String) {
    let mut networks: Vec<_> = simulated.view.networks().collect();
    networks.sort_by_key(|network| network.spec.name.clone());
    for network in networks {
        let subnet = network.subnet().map(|subnet| subnet.to_string());
        let of_boards = simulated.view.nodes().filter_map(|node| {
            let address = node.places.get(&network.id)?;
            Some(format!("{} {address}", node.id))
        });
        let of_services = simulated.view.services().flat_map(|service| {
            let given = service.endpoint.virtual_ips.iter().flatten();
            let here = given.filter(|given| given.network_id.as_ref() == Some(&network.id));
            let here = here.filter_map(|given| given.addr.clone());
            here.map(|address| format!("{} {address}", service.spec.name))
                .collect::<Vec<_>>()
        });
        let of_tasks = simulated.view.tasks().flat_map(|task| {
            let held = task.held().iter().filter(|held| held.network.id == network.id);
            let slot = task.slot.unwrap_or_default();
            let held = held.flat_map(|held| held.addresses.iter().flatten());
            held.map(|address| format!("{}.{slot} {address}", task.origin.service_name))
                .collect::<Vec<_>>()
        });
        let mut all: Vec<String> = of_boards.chain(of_services).chain(of_tasks).collect();
        all.sort();
        let subnet = subnet.unwrap_or_default();
        writeln!(out, "  {} {subnet}: {}", network.spec.name, all.join(", ")).unwrap();
    }
}

fn show(simulated: &SimulatedCluster, name: &str, out: &mut String) {
    let Some(service) = simulated.service(name) else {
        writeln!(out, "  no service {name}").unwrap();
        return;
    };
    if let Some(status) = &service.update_status {
        let state = serde_json::to_value(status.state).unwrap();
        let message = nameless(&status.message);
        writeln!(out, "  update {}: {message}", state.as_str().unwrap_or_default()).unwrap();
    }
    if let Some(job) = &service.job_status {
        let due = job.schedule.as_ref().and_then(|schedule| schedule.due);
        let due = due.map(|due| format!(", due {due}")).unwrap_or_default();
        writeln!(out, "  iteration {}{due}", job.job_iteration.index).unwrap();
        if let Some(message) = job
            .schedule
            .as_ref()
            .and_then(|schedule| schedule.message.as_ref())
        {
            writeln!(out, "  {message}").unwrap();
        }
    }
    for task in simulated.tasks(&service.id) {
        let board = task.node_id.as_ref().map_or("nowhere", |id| id.as_str());
        let place = task
            .slot
            .map_or_else(|| board.to_owned(), |slot| slot.to_string());
        let seen = simulated.seen(&task);
        let image = task
            .spec
            .container_spec
            .as_ref()
            .and_then(|spec| spec.image.as_deref())
            .unwrap_or_default();
        let err = seen.err.as_ref();
        let err = err.map(|err| format!(" ({err})")).unwrap_or_default();
        let desired = task.desired_state;
        writeln!(
            out,
            "  {name}.{place} {image} on {board}: {desired}, is {}{err}",
            seen.state
        )
        .unwrap();
    }
}

/// Tasks' identifiers are chance: a story has none.
fn nameless(text: &str) -> String {
    let is_id =
        |word: &str| word.len() == 25 && word.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit());
    let words = text.split(' ').map(|word| {
        let bare = word
            .trim_end_matches([':', ',', ';'])
            .trim_start_matches("replicating-");
        if is_id(bare) {
            word.replace(bare, "ID")
        } else {
            word.to_owned()
        }
    });
    words.collect::<Vec<_>>().join(" ")
}
