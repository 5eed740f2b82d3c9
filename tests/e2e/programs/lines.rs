//! `lines ADDRESS FOLDER…` writes numbered lines to a new file in each folder, and reports each synced line to the address.
//!
//! A second file in each folder is never synced, so the board always has dirty pages. The program ends at the first error.

use std::fs::File;
use std::io::{Result, Write as _};
use std::net::TcpStream;
use std::time::{Duration, SystemTime};

fn write(address: &str, folder: &str, name: &str) -> Result<()> {
    let mut counter = TcpStream::connect(address)?;
    let mut synced = File::create_new(format!("/{folder}/{name}"))?;
    let mut dirty = File::create_new(format!("/{folder}/{name}.dirty"))?;
    File::open(format!("/{folder}"))?.sync_all()?;

    for number in 1.. {
        let line = format!("{number}\n");
        dirty.write_all(line.as_bytes())?;
        synced.write_all(line.as_bytes())?;
        synced.sync_all()?;
        counter.write_all(format!("{folder} {name} {line}").as_bytes())?;
        std::thread::sleep(Duration::from_millis(500));
    }
    Ok(())
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    let name = format!("lines-{}", SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis());
    std::thread::scope(|scope| {
        for folder in &arguments[2..] {
            let (address, name) = (&arguments[1], &name);
            scope.spawn(move || write(address, folder, name).expect(folder));
        }
    });
}
