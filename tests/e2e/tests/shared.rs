//! Tests of several files that share a cluster, as the start of one takes ten seconds of CI.

use crate::{
    any_board, bad_input, clocks, container_networks, container_settings, containers,
    containers_of_all_boards, devices, disks, docker_engine, files, handover, hardware, large_objects,
    leftovers, logs, names, networks, orchestration, page_address, page_addresses, page_lost, page_roles,
    page_shell, page_size, page_slow, page_stacks, prune, quickstart, reasons, registry, secrets_configs,
    shims, stacks, standalone,
};
use anyhow::Result;
use bramble_e2e::{manager_and_worker, script, until};
use lab::Lab;

/// Removes all services and containers with their networks and volumes, waits until no container is left, and takes back [`lab::ask::notice_soon`]:
/// busy boards may be silent for a moment.
fn clear(lab: &Lab) -> Result<()> {
    const REMOVE: &str =
        "docker service ls -q | xargs -r docker service rm; docker ps -aq | xargs -r docker rm -f";
    const KILL: &str = "docker ps -q | xargs -r docker kill";
    // A board that has just come back may not answer for the cluster yet.
    lab.ready()?;
    // It can't remove containers of services, which end by themselves, though some take ten seconds.
    let _ = script(lab.board(1), REMOVE);
    for board in lab.boards() {
        let _ = script(board, KILL);
        until(lab, board, "ps -aq", str::is_empty)?;
    }
    script(
        lab.board(1),
        "docker network prune -f; docker volume prune -f --filter all=1",
    )?;
    until(
        lab,
        lab.board(1),
        "swarm update --dispatcher-heartbeat 5s",
        |_| true,
    )
    .map(drop)
}

#[test]
fn one_board_runs_services_and_containers() -> Result<()> {
    let lab = &Lab::up("one-board", 1)?;
    lab.part("networks", || {
        networks::networks_are_made_shown_and_removed_as_with_docker(lab)
    })?;
    clear(lab)?;
    lab.part("starts are broken off", || {
        leftovers::services_that_are_removed_while_they_start_leave_no_shims(lab)
    })?;
    lab.part("a shim is killed", || {
        shims::a_killed_shim_takes_only_some_replicas(lab)
    })?;
    lab.part("crun and runc", || shims::both_runtimes_behave_alike(lab))?;
    lab.part("options of services", || {
        containers::options_for_containers_take_effect(lab)
    })?;
    clear(lab)?;
    lab.part("options of docker run", || {
        container_settings::settings_of_containers_are_in_force_and_shown(lab)
    })?;
    lab.part("leftovers", || {
        leftovers::a_process_that_containerd_does_not_know_ends_with_its_container(lab)
    })?;
    lab.part("names", || names::names_are_answered_in_each_network(lab))?;
    lab.part("mistakes", || {
        bad_input::mistakes_are_named_and_nothing_is_lost(lab)
    })
}

#[test]
fn one_board_serves_the_web_page() -> Result<()> {
    let lab = &Lab::up("page-one", 1)?;
    // First: it measures the memory of a daemon that has done nothing else.
    lab.part("its size", || page_size::the_page_is_small(lab))?;
    lab.part("a lost script", || {
        page_lost::a_page_recovers_from_a_lost_script(lab)
    })?;
    lab.part("a lost board", || {
        page_lost::a_page_without_its_board_is_not_green(lab)
    })?;
    lab.part("port 80", || {
        page_address::port_80_is_the_page_s_while_nobody_else_has_it(lab)
    })?;
    lab.part("ready apps", || {
        page_stacks::a_ready_app_is_found_and_installed(lab)
    })?;
    lab.part("mistakes in a form", || {
        page_stacks::a_mistake_is_shown_at_its_field(lab)
    })?;
    clear(lab)?;
    lab.part("a slow board", || {
        page_slow::a_slow_board_does_what_was_chosen_last(lab)
    })?;
    clear(lab)?;
    lab.part("addresses", || {
        page_addresses::the_floating_address_is_set_and_routes_are_listed(lab)
    })
}

#[test]
fn two_boards_serve_the_web_page() -> Result<()> {
    let lab = &Lab::up("page-two", 2)?;
    lab.part("a shell", || page_shell::a_shell_ends_with_its_window(lab))?;
    clear(lab)?;
    lab.part("roles", || {
        page_roles::each_password_opens_its_role_and_all_windows_see_the_same(lab)
    })?;
    clear(lab)?;
    lab.part("a compose file", || {
        page_stacks::a_compose_file_is_checked_before_it_starts(lab)
    })
}

#[test]
fn two_boards_answer_alike() -> Result<()> {
    let lab = &Lab::up("alike", 2)?;
    lab.part("containers", || {
        containers_of_all_boards::containers_are_shown_alike_on_all_boards(lab)
    })?;
    clear(lab)?;
    docker_engine::the_engine_behaves_as_clients_expect(lab)?;
    clear(lab)?;
    lab.part("reasons of errors", || reasons::reasons_survive_forwarding(lab))?;
    clear(lab)?;
    lab.part("a worker", || any_board::a_worker_answers_like_a_manager(lab))
}

#[test]
fn two_boards_keep_what_services_need() -> Result<()> {
    let lab = &Lab::prepare("clean-up", 2)?;
    for board in lab.boards() {
        board.insert_card(disks::MEGABYTES)?;
        board.start()?;
    }
    lab.ready()?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    lab.part("a service without tasks", || {
        prune::prunes_keep_what_a_resting_service_names(lab, worker, manager)
    })?;
    lab.part("anonymous volumes", || {
        prune::anonymous_volumes_outlive_their_tasks(lab, worker)
    })?;
    lab.part("updates that fail", || {
        handover::a_failed_update_leaves_the_old_task_running(lab, worker)
    })?;
    lab.part("no leader", || {
        prune::a_prune_without_a_leader_removes_nothing(lab, manager, worker)
    })
}

#[test]
fn two_boards_have_secrets_private_images_and_files() -> Result<()> {
    let lab = &Lab::up("private", 2)?;
    lab.part("files", || files::files_go_into_a_volume_and_come_back(lab))?;
    lab.part("secrets and configs", || {
        secrets_configs::services_read_secrets_and_configs(lab)
    })?;
    lab.part("a registry", || {
        registry::a_registry_may_want_a_password_or_be_away(lab)
    })
}

#[test]
fn two_boards_have_different_hardware() -> Result<()> {
    let lab = &Lab::up("hardware", 2)?;
    lab.part("devices", || devices::a_service_follows_its_device(lab))?;
    clear(lab)?;
    lab.part("a board that is not well", || {
        hardware::a_board_that_is_not_well_is_spared(lab)
    })
}

#[test]
fn three_boards_have_networks_and_names() -> Result<()> {
    let lab = &Lab::up("networks", 3)?;
    lab.part("another network for the mesh", || {
        networks::the_mesh_s_network_is_remade_by_hand(lab)
    })?;
    clear(lab)?;
    lab.part("IPv6", || {
        networks::tasks_reach_each_other_by_ipv6_where_their_network_carries_it(lab)
    })?;
    clear(lab)?;
    lab.part("names", || names::services_find_each_other(lab))
}

#[test]
fn three_boards_run_services() -> Result<()> {
    let lab = &Lab::up("services", 3)?;
    lab.part("a first session", || quickstart::the_main_session(lab))?;
    clear(lab)?;
    lab.part("logs", || logs::who_follows_a_service_misses_nothing(lab))?;
    clear(lab)?;
    lab.part("plans", || {
        orchestration::services_are_planned_as_their_users_want(lab)
    })
}

#[test]
fn three_boards_run_standalone_containers() -> Result<()> {
    let lab = &Lab::up("standalone", 3)?;
    // First: boards have no images yet.
    lab.part("docker run", || standalone::run_covers_all_boards(lab))?;
    clear(lab)?;
    lab.part("their networks", || {
        container_networks::containers_have_the_networks_that_they_ask_for(lab)
    })
}

#[test]
fn three_boards_run_large_services_and_stacks() -> Result<()> {
    let lab = &Lab::up("stacks", 3)?;
    lab.part("large objects", || {
        large_objects::large_objects_hold_up_nobody(lab)
    })?;
    clear(lab)?;
    lab.part("stack files", || {
        stacks::stack_files_of_the_field_deploy_unchanged(lab)
    })
}

#[test]
fn clocks_are_wrong_and_cards_fail() -> Result<()> {
    let lab = &Lab::prepare("clocks-cards", 3)?;
    let mut boards = lab.boards().iter();
    boards.try_for_each(|board| board.insert_card(disks::MEGABYTES))?;
    lab.part("clocks", || clocks::boards_start_in_1970_and_a_year_ahead(lab))?;
    clear(lab)?;
    lab.part("cards", || {
        disks::a_board_whose_card_fails_comes_back_by_itself(lab)
    })
}
