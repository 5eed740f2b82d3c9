//! Shared code of the end-to-end tests, which run the docker command against clusters of the lab.
//!
//! Each test makes a lab of its own and leaves no trace of it, also when it fails.

pub mod appliance;
pub mod browser;
pub mod mdns;
pub mod node_call_table;
pub mod page;
pub mod tutorial;
pub mod web;

pub use lab::ask::*;

#[cfg(test)]
mod tests {
    use std::{fs, io, path::Path};

    /// The tests of a file that `tests/main.rs` lacks would never run.
    #[test]
    fn every_file_is_part_of_the_program() -> io::Result<()> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
        let main = fs::read_to_string(folder.join("main.rs"))?;
        for entry in fs::read_dir(folder)? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            let module = format!("\nmod {};\n", name.trim_end_matches(".rs"));
            assert!(
                name == "main.rs" || main.contains(&module),
                "{name} is not in main.rs"
            );
        }
        Ok(())
    }
}
