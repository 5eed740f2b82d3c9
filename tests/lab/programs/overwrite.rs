//! A program of `cargo lab failover` that writes as a database writes its log: it fills a file once, then overwrites it in place with
//! numbered records and calls `fdatasync` after each. That needs no commit of the file system's journal.
//!
//! It reports to `COUNTER` as `writer.sh` does.

use std::{
    env,
    error::Error,
    fs::{self, File},
    io::{Read, Write},
    net::TcpStream,
    os::unix::fs::FileExt,
    time::Duration,
};

const RECORD: usize = 64;
/// Room for some hours of records.
const SIZE: usize = 8 << 20;
/// Fills the unused part. Zeros could become a hole when the file is copied, and a write to a hole commits the journal.
const UNUSED: u8 = b'-';

fn main() -> Result<(), Box<dyn Error>> {
    let (board, task) = (env::var("BOARD")?, env::var("TASK")?);
    let mut file = File::options().read(true).write(true).create(true).open("/data/records")?;
    let mut found = Vec::new();
    file.read_to_end(&mut found)?;
    file.write_all(&vec![UNUSED; SIZE.saturating_sub(found.len())])?;
    file.sync_all()?;
    File::open("/data")?.sync_all()?;
    fs::create_dir_all("/tmp")?;

    let used = found.iter().rposition(|byte| *byte != UNUSED);
    let records = used.map_or(0, |last| last / RECORD + 1);
    let mut counter = TcpStream::connect(env::var("COUNTER")?.replace(' ', ":"))?;
    writeln!(counter, "{board} {}", records * RECORD)?;
    counter.write_all(&found[..records * RECORD])?;
    for index in records.. {
        let record = format!("{} {board} {task}", index + 1);
        file.write_all_at(format!("{record:63}\n").as_bytes(), (index * RECORD) as u64)?;
        file.sync_data()?;
        let line = format!("{record}\n");
        fs::write("/tmp/synced", &line)?;
        counter.write_all(line.as_bytes())?;
        // Leaves an emulated processor time for everything else.
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}
