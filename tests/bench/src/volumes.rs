//! Volumes: how fast a program writes to a local one, to a replicated one and to one on an NFS server, and what that writes to cards.
//!
//! The program runs on one machine. The other machine has the second copy of the replicated volume, and the server. Both are emulated
//! (`tests/vm/run volumes`): only ratios count.

use anyhow::{Context, Result, bail, ensure};
use lab::{Board, Lab, ask::insist};
use std::time::Duration;

use crate::{TIMEOUT, measure::rest};

/// The volumes, as the columns of the table.
pub const COLUMNS: [&str; 3] = ["local", "replicated", "nfs"];

const PROGRAM: &str = include_str!("../programs/writes.rs");
/// The image with the program.
const IMAGE: &str = "writes:1";
/// For file systems to write the tables that they have put off, and for a copy's bypass to take in new blocks.
const REST: Duration = Duration::from_secs(20);
/// The time for which an idle volume is watched.
const IDLE: Duration = Duration::from_secs(60);
/// Tells what a machine has written to its card.
const CARD: &str = "sync; cat /sys/block/vda/stat";
/// Tells what a machine has written to the files of its copies.
const COPIES: &str = "cat /sys/block/loop*/stat";

/// The machine with the program, and the other one.
type Boards<'a> = [&'a Board; 2];

/// Measures all, telling each figure with its column as soon as it is there. A volume that fails leaves the others theirs.
pub fn all(lab: &Lab, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    let boards = [lab.board(2), lab.board(3)];
    lab.add_program("writes", PROGRAM)?;
    lab.wait_for("the program's image", TIMEOUT, || {
        boards[0].docker(&["pull", "--quiet", IMAGE]).ok().map(Some)
    })?;
    let mut failed = Vec::new();
    for (column, volume) in COLUMNS.into_iter().enumerate() {
        let measured = begin(lab, boards, volume).and_then(|process| {
            let mut tell = |what: &str, value: String| tell(column, what, value);
            speed(lab, boards, process, &mut tell)?;
            match volume {
                "replicated" => idle(lab, boards, &mut tell),
                _ => Ok(()),
            }
        });
        if let Err(error) = measured {
            failed.push(format!("{volume}: {error:#}"));
        }
        // It may not be there.
        let _ = boards[0].docker(&["rm", "--force", volume]);
    }
    ensure!(failed.is_empty(), failed.join("\n"));
    Ok(())
}

/// Makes a volume, and a container that has it at `/data`: the container's process.
fn begin(lab: &Lab, [own, other]: Boards<'_>, volume: &str) -> Result<u32> {
    let server = format!("o=addr={},rw,nfsvers=4", other.address());
    let options = match volume {
        "replicated" => vec!["--driver", "replicated", "--opt", "size=1g"],
        "nfs" => {
            serve(other)?;
            // Loaded while a container waits for its volume, they would take longer.
            own.sh_in_machine("modprobe --all nfs nfsv4")?;
            vec!["--opt", "type=nfs", "--opt", &server, "--opt", "device=:/"]
        }
        _ => Vec::new(),
    };
    let create = [&["volume", "create"][..], &options, &[volume]].concat();
    lab.wait_for(volume, TIMEOUT, || own.docker(&create).ok().map(Some))?;
    let here = format!("constraint:node=={}", own.name());
    let mount = format!("{volume}:/data");
    let run = [
        "run", "--detach", "--name", volume, "--env", &here, "--volume", &mount, IMAGE, "sleep", "100000",
    ];
    insist(lab, own, &run)?;
    if volume == "replicated" {
        lab.wait_for("two copies in step", TIMEOUT, || {
            let shown = own.docker(&["volume", "inspect", volume]).ok()?;
            Ok((shown.matches(", in step").count() == 2).then_some(()))
        })?;
    }
    rest(lab, REST)?;
    let inspect = ["container", "inspect", "--format", "{{.State.Pid}}", volume];
    let process = own.docker(&inspect).ok()?;
    process
        .parse::<u32>()
        .with_context(|| format!("{process:?} is no process"))
}

/// Starts the kernel's NFS server on a machine, with one folder of its card.
fn serve(board: &Board) -> Result<()> {
    let folder = board.state_dir().join("nfs");
    let folder = folder.display();
    let steps = [
        "modprobe nfsd",
        "{ mountpoint -q /proc/fs/nfsd || mount -t nfsd nfsd /proc/fs/nfsd; }",
        &format!("mkdir -p '{folder}'"),
        // The packages are only unpacked, so their scripts have not made these.
        "{ id _rpc || useradd --system _rpc; } && mkdir -p /run/rpcbind /var/lib/nfs",
        "touch /etc/exports /var/lib/nfs/etab /var/lib/nfs/rmtab",
        "rpcbind",
        &format!("exportfs -o rw,fsid=0,no_root_squash,no_subtree_check,insecure '*:{folder}'"),
        "rpc.nfsd --lease-time 10 --grace-time 10 4",
        "rpc.mountd",
        // No client has files open since an earlier start. Else the server would wait for them.
        "{ echo Y >/proc/fs/nfsd/v4_end_grace || sleep 10; }",
    ]
    .join(" && ");
    // The servers would keep the connection open.
    let said = board.sh_in_machine(&format!(
        "{{ {steps}; }} </dev/null >/run/nfs.log 2>&1 && echo it serves; cat /run/nfs.log"
    ))?;
    ensure!(said.contains("it serves"), "no NFS server: {said}");
    Ok(())
}

/// Writes of all kinds: how fast they are, and what each card gets for them.
fn speed(lab: &Lab, boards: Boards<'_>, process: u32, tell: &mut impl FnMut(&str, String)) -> Result<()> {
    tell_synced("append", write(boards, process, "synced 10")?, tell);
    let (blocks, seconds, [own, other]) = write(boards, process, "long 256")?;
    let megabytes = blocks * 1.048_576;
    tell(
        &format!("a file of {megabytes:.0} MB"),
        format!("{:.1} MB/s", megabytes / seconds),
    );
    let all = |bytes: f64| format!("{:.0} MB", bytes / 1e6);
    tell("for it, to the card of the program's board", all(own));
    tell("for it, to the other card", all(other));

    rest(lab, REST)?;
    tell_synced("overwrite", write(boards, process, "again 10")?, tell);
    Ok(())
}

fn tell_synced(
    kind: &str,
    (blocks, seconds, cards): (f64, f64, [f64; 2]),
    tell: &mut impl FnMut(&str, String),
) {
    let rate = format!("{:.0} a second", blocks / seconds);
    tell(&format!("synced {kind}s of 4 KiB"), rate);
    let [own, other] = cards.map(|bytes| format!("{:.1} KB", bytes / blocks / 1e3));
    tell(
        &format!("for each {kind}, to the card of the program's board"),
        own,
    );
    tell(&format!("for each {kind}, to the other card"), other);
}

/// Measures what both boards write to a volume's copies while its program does nothing.
fn idle(lab: &Lab, boards: Boards<'_>, tell: &mut impl FnMut(&str, String)) -> Result<()> {
    let before = written(boards, COPIES)?;
    rest(lab, IDLE)?;
    let [own, other] = since(before, written(boards, COPIES)?).map(|bytes| bytes / 1e3);
    let what = format!("written to its copies in {} idle s", IDLE.as_secs());
    tell(&what, format!("{own:.0} KB and {other:.0} KB"));
    Ok(())
}

/// Has the program write: the number of blocks, the seconds that they took, and the bytes that each card got.
fn write(boards: Boards<'_>, process: u32, how: &str) -> Result<(f64, f64, [f64; 2])> {
    let before = written(boards, CARD)?;
    let program = format!("nsenter --target {process} --mount /bin/writes /data/file {how}");
    let said = boards[0].sh_in_machine(&program)?;
    let after = written(boards, CARD)?;
    let mut numbers = said.split_whitespace().map(str::parse::<f64>);
    let (Some(Ok(blocks)), Some(Ok(seconds))) = (numbers.next(), numbers.next()) else {
        bail!("the program said {said:?}");
    };
    Ok((blocks, seconds, since(before, after)))
}

fn since(before: [f64; 2], after: [f64; 2]) -> [f64; 2] {
    [after[0] - before[0], after[1] - before[1]]
}

/// The bytes that both machines have written so far.
fn written([own, other]: Boards<'_>, tells: &str) -> Result<[f64; 2]> {
    let own = bytes(&own.sh_in_machine(tells)?)?;
    Ok([own, bytes(&other.sh_in_machine(tells)?)?])
}

/// The bytes that were written to devices, by their lines of `/sys/block/*/stat`.
fn bytes(stat: &str) -> Result<f64> {
    let sectors = stat.lines().map(|line| {
        let sectors = line.split_whitespace().nth(6);
        let sectors = sectors.and_then(|number| number.parse::<f64>().ok());
        sectors.with_context(|| format!("{line:?} is no line of a device"))
    });
    Ok(sectors.sum::<Result<f64>>()? * 512.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_sectors_of_all_devices_count() {
        let stat = "    1406      139    69170      326      120       18     2048      101        0\n       \
                    0        0        0        0        2        0        6        0        0\n";
        assert_eq!(bytes(stat).unwrap(), 2054.0 * 512.0);
        assert!(bytes("cat: /sys/block/vda/stat: No such file or directory").is_err());
    }
}
