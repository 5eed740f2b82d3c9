//! The files of the volumes that are saved.

use anyhow::Result;
use lab::Board;
use lab::ask::docker;
use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// The folder with a volume's files.
pub fn data_of(board: &Board, volume: &str) -> PathBuf {
    board.state_dir().join("volumes").join(volume).join("_data")
}

/// Creates a volume, and returns the folder for its files.
pub fn create_volume(board: &Board, volume: &str) -> Result<PathBuf> {
    docker(board, &format!("volume create {volume}"))?;
    Ok(data_of(board, volume))
}

/// Writes incompressible files, a hundred in each folder.
pub fn fill(data: &Path, files: usize, size: usize) -> Result<()> {
    write(files, size, |number| data.join((number / 100).to_string()))
}

/// Writes incompressible files, each in its own folder. The folders have two levels, as Immich's have.
pub fn scatter(data: &Path, files: usize, size: usize) -> Result<()> {
    write(files, size, |number| {
        data.join(format!("{:02x}/{:02x}", number / 256, number % 256))
    })
}

fn write(files: usize, size: usize, folder_of: impl Fn(usize) -> PathBuf) -> Result<()> {
    // Unlike the crate `rand`, the kernel is fast in a debug build too.
    let (mut random, mut content) = (fs::File::open("/dev/urandom")?, vec![0; size]);
    for number in 0..files {
        let folder = folder_of(number);
        fs::create_dir_all(&folder)?;
        random.read_exact(&mut content)?;
        fs::write(folder.join(format!("{number}.jpg")), &content)?;
    }
    Ok(())
}
