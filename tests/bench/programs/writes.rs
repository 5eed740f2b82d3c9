//! Writes to a file, and says how many blocks that were, and how many seconds they took. Standard library only.
//!
//! ```text
//! writes FILE synced SECONDS    blocks of 4 KiB, each of them synced, for so many seconds
//! writes FILE again SECONDS     the same over the blocks of an existing file, as a database writes its log
//! writes FILE long BLOCKS       so many blocks of 1 MiB, synced at the end
//! ```

use std::{
    env,
    fs::File,
    io::{Error, Result, Write},
    time::{Duration, Instant},
};

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [file, kind, amount] = &arguments[..] else {
        return Err(Error::other("a file, synced, again or long, and a number"));
    };
    let amount: u64 = amount.parse().map_err(Error::other)?;
    let mut file = match kind.as_str() {
        "again" => File::options().write(true).open(file)?,
        _ => File::create(file)?,
    };
    file.sync_all()?;
    let since = Instant::now();
    let mut blocks = 0;
    if kind != "long" {
        let block = [165_u8; 4 << 10];
        while since.elapsed() < Duration::from_secs(amount) {
            file.write_all(&block)?;
            file.sync_data()?;
            blocks += 1;
        }
    } else {
        let block = vec![165_u8; 1 << 20];
        while blocks < amount {
            file.write_all(&block)?;
            blocks += 1;
        }
        file.sync_data()?;
    }
    println!("{blocks} {}", since.elapsed().as_secs_f64());
    Ok(())
}
