//! As much of GDB's remote protocol as it takes to change what the kernel tells a new aarch64 process about its processor.

use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    os::unix::net::UnixStream,
    path::Path,
};

use anyhow::{Context, Result, ensure};
use lab::ask::TIMEOUT;

/// The key of the processor's capabilities in the auxiliary vector.
const AT_HWCAP: u64 = 16;
/// The number of the stack pointer among the registers.
const SP: usize = 31;

/// Clears bits of the capabilities of the process that waits for a debugger at `socket`, and lets the process run.
pub fn hide_capabilities(socket: &Path, bits: u64) -> Result<()> {
    let stream = lab::wait_for("QEMU's debugger", TIMEOUT, || {
        Ok(Some(UnixStream::connect(socket)?))
    })?;
    fs::remove_file(socket)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let mut debugger = Debugger(BufReader::new(stream));
    let mut at = word(debugger.ask("g")?.get(SP * 16..).unwrap_or_default())?;
    // The stack has the arguments and the environment, each ended by a zero, and then the vector's keys and values.
    for _ in 0..2 {
        while debugger.read(at)? != 0 {
            at += 8;
        }
        at += 8;
    }
    loop {
        let (key, value) = (debugger.read(at)?, at + 8);
        ensure!(key != 0, "the process has no AT_HWCAP");
        if key == AT_HWCAP {
            let left = debugger.read(value)? & !bits;
            debugger.ask(&format!("M{value:x},8:{:016x}", left.swap_bytes()))?;
            return debugger.detach();
        }
        at += 16;
    }
}

struct Debugger(BufReader<UnixStream>);

impl Debugger {
    /// Names the process, whose ID differs between QEMU's releases: QEMU 10 crashes on a wrong ID.
    fn detach(&mut self) -> Result<()> {
        self.ask("qSupported:multiprocess+")?;
        let thread = self.ask("qC")?;
        let process = thread.strip_prefix("QCp").and_then(|ids| ids.split('.').next());
        let process = process.with_context(|| format!("QEMU's debugger answered {thread:?}"))?;
        self.ask(&format!("D;{process}")).map(drop)
    }

    fn read(&mut self, address: u64) -> Result<u64> {
        word(&self.ask(&format!("m{address:x},8"))?)
    }

    fn ask(&mut self, packet: &str) -> Result<String> {
        let sum = packet.bytes().fold(0, u8::wrapping_add);
        self.0
            .get_mut()
            .write_all(format!("${packet}#{sum:02x}").as_bytes())?;
        let mut answer = Vec::new();
        self.0.skip_until(b'$')?;
        self.0.read_until(b'#', &mut answer)?;
        answer.pop();
        self.0.read_exact(&mut [0; 2])?;
        self.0.get_mut().write_all(b"+")?;
        Ok(String::from_utf8(answer)?)
    }
}

/// The first word of an answer, whose bytes are in hexadecimal and in the order of the memory.
fn word(answer: &str) -> Result<u64> {
    let word = answer.get(..16).and_then(|hex| u64::from_str_radix(hex, 16).ok());
    word.map(u64::swap_bytes)
        .with_context(|| format!("QEMU's debugger answered {answer:?}"))
}
