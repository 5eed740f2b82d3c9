//! Tests of whole clusters, by the docker command and the web page.
//!
//! All files are one program: for each of their own, tests would begin later.

mod addresses;
mod any_board;
mod backup;
mod backup_operations;
mod bad_input;
mod board;
mod card;
mod cards;
mod clocks;
mod conditions;
mod container_networks;
mod container_settings;
mod containers;
mod containers_of_all_boards;
mod data;
mod database;
mod default_network;
mod devices;
mod disks;
mod encrypted;
mod faults;
mod formation;
mod handover;
mod hardware;
mod help;
mod host;
mod images;
mod large_objects;
mod leftovers;
mod limits;
mod logs;
mod lost_card;
mod mesh;
mod names;
mod networks;
mod node_calls;
mod operations;
mod orchestration;
mod outside_registries;
mod outside_world;
mod page;
mod page_address;
mod page_lost;
mod page_roles;
mod page_shell;
mod page_size;
mod page_slow;
mod page_stacks;
mod page_update;
mod prune;
mod quickstart;
mod reasons;
mod registry;
mod roles;
mod secrets_configs;
mod security;
mod shared;
mod stacks;
mod standalone;
mod update;
mod volume_move;
mod volumes;

/// A file that is missing above would be tested by nobody.
#[test]
fn every_file_is_part_of_the_program() -> std::io::Result<()> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");
    for entry in std::fs::read_dir(folder)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let module = format!("\nmod {};\n", name.trim_end_matches(".rs"));
        assert!(
            name == "main.rs" || include_str!("main.rs").contains(&module),
            "{name} is not in main.rs"
        );
    }
    Ok(())
}
