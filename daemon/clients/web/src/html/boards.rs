//! The boards: all of them, one in detail, and a standby's takeover.

use super::forms::{Target, input};
use super::parts::{self, count, fact, fold, head};
use super::{computer, conditions, departure, graph, new_board, usage};
use crate::app::App;
use crate::boards::{Board, Gauge, Level};
use crate::cluster::ClusterState;
use crate::lookups::Query;
use crate::order;
use crate::place::link;
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::settings::TIME_ZONE;
use model::usage_history::{Period, SeriesKind};
use model::{Availability, Node, NodeState, Notice, SubjectKind, TakeoverStatus};

pub(super) const ABOVE: Option<(&str, &str)> = Some(("#/boards", "Boards"));
const DRAINED: &str = "Its running services move to other boards, with their volumes. Services that can only run here stop, and the data of \
     stopped apps stays. To unplug the board for good, retire it instead.";

const RESTARTED: &str =
    "Its services without data move to other boards first. The others stop for a minute or two.";
const SWITCHED_OFF: &str =
    "Its services without data move to other boards first. The others stop until you reconnect its power.";

/// All boards by name; only this one while the cluster is unreachable.
pub(super) fn all(state: &ClusterState) -> Vec<Board> {
    let of_node = |node: &Node| Board::of_node(node, state.reports.get(&node.id), &state.conditions);
    let mut boards: Vec<Board> = match state.silence {
        Some(_) => vec![Board::alone(&state.own)],
        None => state.nodes.iter().map(of_node).collect(),
    };
    boards.sort_by_cached_key(|board| order::key(&board.name));
    boards
}

pub(super) fn place(view: &View<'_>, apps: &[App<'_>], rest: &[&str]) -> Option<Html> {
    let node = |id: &str| view.state.nodes.iter().find(|node| node.id.as_str() == id);
    Some(match rest {
        [] => list(view, apps, Period::Day),
        ["past", period] => list(view, apps, period.parse().ok()?),
        ["add"] => new_board::place(view),
        ["takeover"] if view.is_admin() => takeover(view),
        ["usage"] => usage::place(view),
        ["settings"] => super::board_settings::place(view, None),
        [id, "settings"] => super::board_settings::place(view, Some(node(id)?)),
        [id] => board(view, apps, node(id)?, Period::Day),
        [id, "leave", rest @ ..] if view.is_admin() => departure::place(view, node(id)?, rest),
        [id, "move-system", rest @ ..] if view.is_admin() => {
            super::system_move::place(view, node(id)?, rest.first().copied())
        }
        [id, "reset"] if view.is_admin() => departure::reset(view, node(id)?),
        [id, period] => board(view, apps, node(id)?, period.parse().ok()?),
        _ => return None,
    })
}

fn list(view: &View<'_>, apps: &[App<'_>], period: Period) -> Html {
    let history = view
        .state
        .silence
        .is_none()
        .then(|| graph::history(view, None, None, period))
        .and_then(Result::ok);
    let mut boards = all(view.state);
    // The drawing has the memory as placement counts it. A second, slightly different figure would confuse.
    if view.state.silence.is_none() && boards.len() <= computer::MAX_BOARDS {
        for board in &mut boards {
            board.gauges.retain(|gauge| gauge.name != "Memory");
        }
    }
    let buttons = html! {
        div.buttons {
            @if view.is_admin() && view.state.has_images() { a.button href="#/boards/update" { "Check for updates" } }
            @if view.state.has_images() { a.button href="#/boards/settings" { "Settings of all boards" } }
            a.button href="#/boards/usage" { "Usage" }
            a.button href="#/boards/add" { "Add a board" }
        }
    };
    html! {
        (head("Boards", None, buttons))
        @if view.state.silence.is_some() { (super::no_quorum::note(view)) } @else {
            (computer::picture(view, apps, &view.call(api::apps(None)).unwrap_or_default(), &usage::current(view)))
        }
        @if view.state.silence.is_none() { (super::arrivals::panel(view)) }
        (conditions::section(view, "attention", true, &|condition| condition.subject.kind == SubjectKind::Board))
        @if let Some(history) = &history {
            (graph::periods(&["boards", "past"], period))
            @for warning in &history.warnings { p.quiet { (warning) } }
        }
        ul #boards {
            @for (number, board) in boards.iter().enumerate() {
                li.card.board id={ "board-" (board.id) } {
                    div {
                        div.title {
                            h2 { @if board.id.is_empty() { (board.name) } @else { a.name href=(link(&["boards", &board.id])) { (board.name) } } }
                            (parts::state(board.level, board.state))
                        }
                        p.quiet { (board.about.join(" · ")) }
                    }
                    (gauges(&board.gauges))
                    @if let Some(history) = history.as_ref().filter(|_| number < computer::MAX_BOARDS) { (graph::of_board(history, &board.name, period)) }
                }
            }
        }
        @if view.is_admin() && view.state.silence.is_none() && view.state.has_images() { (of_all_boards(view)) }
    }
}

fn of_all_boards(view: &View<'_>) -> Html {
    const OFF: &str =
        "All apps stop, and the boards switch off together. They start again when you reconnect their power.";
    let target = Target("/act/boards", &[]);
    html! {
        (time_zone(view, target).unwrap_or_else(|note| note))
        (fold("clock", "Set the clocks …", target.fields("clock-form", html! {
            p { "Boards that reach no time server take the time of this device. Check that its clock is right." }
            input type="hidden" name="now";
        }, ("set-clock", "Set the clocks"))))
        (target.confirm("shut-down", OFF, ("shut-down", "Shut down all boards")))
    }
}

fn time_zone(view: &View<'_>, target: Target<'_>) -> Result<Html, Html> {
    let cluster: model::Cluster = view.get(Query::api("/swarm"))?;
    let set = TIME_ZONE.get(&cluster.spec).map(|zone| zone.to_string());
    let zone = input("Time zone", "zone")
        .value(set.as_deref().unwrap_or(view.zone))
        .hint("Leave it empty for the zone on each board's card.");
    let summary = format!("Time zone: {} …", set.as_deref().unwrap_or("as on the cards"));
    let form = target.line("time-zone-form", &zone, ("time-zone", "Save"));
    Ok(fold("time-zone", &summary, form))
}

fn gauges(gauges: &[Gauge]) -> Html {
    html! {
        @if !gauges.is_empty() {
            dl.gauges { @for gauge in gauges { div { dt { (gauge.name) } dd { (gauge.value.round()) " " (gauge.unit) (meter(gauge)) } } } }
        }
    }
}

pub(super) fn meter(gauge: &Gauge) -> Html {
    html! { meter aria-hidden="true" min="0" max=(gauge.most) low=(gauge.high) high=(gauge.too_high) optimum="0" value=(gauge.value.round()) {} }
}

fn board(view: &View<'_>, apps: &[App<'_>], node: &Node, period: Period) -> Html {
    let report = view.state.reports.get(&node.id);
    let board = Board::of_node(node, report, &view.state.conditions);
    let here = apps
        .iter()
        .filter(|app| app.boards(view.state).contains(&board.name.as_str()));
    let here: Vec<&str> = here.map(|app| app.name).collect();
    let volumes = view.call(api::local_volumes()).unwrap_or_default();
    let has_data =
        |volume: &&model::LocalVolume| volume.copy_on(&node.id).is_some_and(model::LocalCopy::has_data);
    let volumes: Vec<&str> = volumes
        .iter()
        .filter(has_data)
        .filter(|volume| !volume.is_folder())
        .map(|volume| volume.name.as_str())
        .collect();
    let cores = node
        .description
        .resources
        .nano_cpus
        .and_then(|nanos| usize::try_from(nanos / 1_000_000_000).ok());
    html! {
        (head(&board.name, ABOVE, parts::state(board.level, board.state)))
        (conditions::section(view, "attention", false, &|condition| condition.subject.id == board.id))
        div.card #facts {
            (gauges(&board.gauges))
            dl.facts {
                (fact("Board", &board.about.join(" · ")))
                @if !here.is_empty() { div { dt { "Apps" } dd.ports { @for name in here { a href=(link(&["apps", name])) { (view.title(name)) } } } } }
                @if !volumes.is_empty() { div { dt { "Data" } dd.ports { @for name in volumes { a href=(link(&["storage", name])) { (view.volume_name(name)) } } } } }
                @if let Some(cores) = cores { (fact("Processor", &count(cores, "core"))) }
                @for gauge in board.gauges.iter().filter(|gauge| !gauge.amount.is_empty()) { (fact(gauge.name, &format!("{} used", gauge.amount))) }
                @if let Some(address) = &node.status.addr { (fact("Address", address)) }
                @if let Some(report) = report {
                    (fact("Bramble", &report.system.version))
                    (fact("System", &report.system.operating_system))
                    @if let Some(serial) = &report.serial { (fact("Serial number", serial)) }
                }
            }
        }
        (graph::past(view, (SeriesKind::Board, board.name.as_str()), &["boards", board.id.as_str()], period))
        @if view.is_admin() { (actions(view, node, &board)) }
    }
}

fn actions(view: &View<'_>, node: &Node, board: &Board) -> Html {
    let is_lost = node.status.state == NodeState::Down && board.level == Level::Bad;
    let to = format!("/act/nodes/{}", node.id);
    let target = Target(&to, &[]);
    let name = input("Name", "name")
        .value(&board.name)
        .required()
        .hint("Letters, digits and hyphens. Its apps and backups stay as they are.");

    html! {
        @if !is_lost { (target.buttons("blink", &[("blink", "Blink its light")])) }
        @if node.runs_image() { div.buttons { a.button href=(link(&["boards", node.id.as_str(), "settings"])) { "SSH keys, network and hardware …" } } }
        @if !is_lost && node.runs_image() { (fold("wifi", "Wi-Fi for its next start …", target.fields("wifi-form", wifi(), ("wifi", "Save")))) }
        @if node.spec.availability == Availability::Active {
            (target.confirm("drain", DRAINED, ("drain", "Move its services away")))
        } @else if !node.description.witness {
            (target.buttons("activate", &[("activate", "Let it run services again")]))
        }
        @if is_lost {
            div.buttons { a.button href=(departure::address(node.id.as_str())) { "Replace …" } }
            (super::lost::removal(view, "remove", node.id.as_str(), &board.name))
        } @else {
            (fold("rename", "Rename …", target.line("rename-form", &name, ("rename", "Rename"))))
            (target.confirm("restart", RESTARTED, ("restart", &format!("Restart {}", board.name))))
            @if node.runs_image() { (target.confirm("switch-off", SWITCHED_OFF, ("switch-off", &format!("Switch {} off", board.name)))) }
            div.buttons {
                @if node.runs_image() { a.button href=(super::system_move::address(node.id.as_str())) { "Move to an SSD or a new card …" } }
                a.button href=(departure::address(node.id.as_str())) { "Retire or replace …" }
                a.button href=(link(&["boards", node.id.as_str(), "reset"])) { "Reset …" }
            }
        }
    }
}

fn wifi() -> Html {
    html! {
        p { "This goes onto the card untried, as for a network that is not here yet. The board joins it at its next restart. If it has no cable and the password is wrong, correct bramble.toml on its card." }
        (input("Network", "ssid").required())
        (input("Its password", "passphrase").kind("password"))
        (input("Country", "country").example("DE").hint("Two letters. Leave it empty to keep the card's."))
    }
}

fn takeover(view: &View<'_>) -> Html {
    html! {
        (head("Take over", ABOVE, html! {}))
        @match view.call(api::takeover_status()) {
            Ok(TakeoverStatus { refusal: Some(refusal), .. }) => { p.note { (refusal) } }
            Ok(status) => {
                @let fields = html! {
                    p { "This board continues as the manager, in place of " (status.manager) "." }
                    @if !status.left_behind.is_empty() {
                        p.note { "Only on " (status.manager) ": " (view.say(&Notice::join(status.left_behind.iter().map(|name| Notice::volume(name)), ", "))) ". Their services wait." }
                    }
                    // The field exists only with the text that it confirms.
                    @if !status.outdated.is_empty() {
                        label.tick { input type="checkbox" name="outdated" required; (status.outdated.join(" ")) " I accept that." }
                    }
                    label.tick #pledge { input type="checkbox" required; (status.pledge()) @if status.missing.len() > 1 { " They are switched off." } @else { " It is switched off." } }
                    @if !status.missing.is_empty() { p.quiet { "Afterwards, replace each missing board under Boards. Its apps then continue from their backups." } }
                };
                (Target("/act/boards", &[]).question("takeover", fields, ("take-over", "Take over")))
            }
            Err(note) => (note),
        }
    }
}
