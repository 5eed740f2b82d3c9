//! Paths as users write them.

/// The parts of a path without `.`, `..` and empty ones: `["data"]` for `/data/`, `//data` and `/x/../data`.
pub fn path_parts(path: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts
}
