//! Trials of the board's power supply and card, for `bramble doctor`. They block for some seconds.

use crate::board::{Files, Readings, Space};
use model::{CardTrial, PowerTrial};
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use rand::rngs::SmallRng;
use rand::{Rng as _, SeedableRng as _};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// The time for which all cores are busy. The kernel asks the firmware every two seconds.
const LOAD_TIME: Duration = Duration::from_secs(5);
/// The size of a large write, and the most of them.
const PIECE: usize = 1 << 20;
const PIECES: u64 = 16;
/// The size of a small write, as the store makes them, and the most of them.
const BLOCK: usize = 4096;
const SYNCS: u64 = 50;
/// Each kind of write ends after this time, however slow the card is.
const WRITE_TIME: Duration = Duration::from_secs(5);
/// The free space that the trial needs, in bytes.
const MIN_FREE: u64 = 64 << 20;

/// Keeps all cores busy and watches the supply; none if the kernel reports no voltage. Ends early at an under-voltage, which may damage data.
pub fn power(files: &Files, data: &Path) -> Option<PowerTrial> {
    let mut readings = Readings::read(files, data, None);
    readings.under_voltage?;
    let (began, is_over) = (Instant::now(), AtomicBool::new(false));
    let work = || (0..1_000_000u64).fold(1.0, |sum: f64, n| std::hint::black_box(sum * 0.5 + n as f64));
    std::thread::scope(|scope| {
        for _ in 1..std::thread::available_parallelism().map_or(1, usize::from) {
            // Without another thread the load is only lighter.
            let _ = std::thread::Builder::new().spawn_scoped(scope, || {
                while !is_over.load(Ordering::Relaxed) {
                    work();
                }
            });
        }
        while readings.under_voltage_since_boot != Some(true) && began.elapsed() < LOAD_TIME {
            work();
            readings = Readings::read(files, data, None).after(&readings);
        }
        is_over.store(true, Ordering::Relaxed);
    });
    Some(PowerTrial {
        under_voltage: readings.under_voltage_since_boot == Some(true),
        throttled: readings.throttled_since_boot == Some(true),
        celsius: readings.temperature_celsius,
    })
}

/// Writes at most 17 MiB to a file in `folder`, and reads them back. The file has no name, so nothing stays after a crash.
pub fn card(folder: &Path) -> CardTrial {
    try_card(folder).unwrap_or_else(|error| CardTrial {
        error: Some(error.to_string()),
        ..CardTrial::default()
    })
}

fn try_card(folder: &Path) -> io::Result<CardTrial> {
    if let Some(space) = Space::of(folder).filter(|space| space.free < MIN_FREE) {
        return Err(io::Error::other(format!("only {} MB are free", space.free >> 20)));
    }
    let file = tempfile::tempfile_in(folder)?;
    let seed: u64 = rand::random();
    let content = |number: u64| {
        let mut piece = vec![0; PIECE];
        SmallRng::seed_from_u64(seed ^ number).fill_bytes(&mut piece);
        piece
    };
    let large = timed_writes(&file, PIECES, |number| (content(number), number * PIECE as u64))?;
    let pieces = large.len() as u64;

    posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)?;
    let (mut piece, mut reading) = (vec![0; PIECE], Duration::ZERO);
    for number in 0..pieces {
        let began = Instant::now();
        file.read_exact_at(&mut piece, number * PIECE as u64)?;
        reading += began.elapsed();
        if piece != content(number) {
            return Err(io::Error::other("the card returned other data than was written"));
        }
    }
    let mut small = timed_writes(&file, SYNCS, |number| (vec![1; BLOCK], number * BLOCK as u64))?;
    small.sort();
    let speed = |time: Duration| (pieces as f64 * PIECE as f64 / time.as_secs_f64()) as u64;
    let micros = |time: Option<&Duration>| time.map_or(0, |time| time.as_micros() as u64);
    Ok(CardTrial {
        error: None,
        write_speed: speed(large.iter().sum()),
        read_speed: speed(reading),
        usual_sync: micros(small.get(small.len() / 2)),
        slowest_sync: micros(small.last()),
    })
}

/// The times of up to `count` synced writes. `write` gives the bytes and the offset of each.
fn timed_writes(file: &File, count: u64, write: impl Fn(u64) -> (Vec<u8>, u64)) -> io::Result<Vec<Duration>> {
    let mut times = Vec::new();
    for number in 0..count {
        let (bytes, offset) = write(number);
        let began = Instant::now();
        file.write_all_at(&bytes, offset)?;
        file.sync_data()?;
        times.push(began.elapsed());
        if times.iter().sum::<Duration>() >= WRITE_TIME {
            break;
        }
    }
    Ok(times)
}

/// True if the kernel says that the watchdog runs; none if it does not say.
pub fn is_watchdog_armed(files: &Files) -> Option<bool> {
    Some(files.text("sys/class/watchdog/watchdog0/state")? == "active")
}

/// True if systemd-timesyncd has set the clock since the boot; none without that service.
pub fn is_clock_synchronized(files: &Files) -> Option<bool> {
    let runs = files.exists("run/systemd/timesync");
    runs.then(|| files.exists("run/systemd/timesync/synchronized"))
}
