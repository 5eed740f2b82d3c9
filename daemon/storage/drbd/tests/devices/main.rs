//! Two boards' copies of a volume, with the kernel's real devices, over loopback. It is skipped on a kernel without DRBD:
//! `tests/vm/run replication` runs it on one that has it.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

mod card;
mod container;
mod pair;

use container::Container;
use model::CopyState;
use pair::{Pair, sh};
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use tokio::task::spawn_blocking;

/// The boards, as indices.
const A: usize = 0;
const B: usize = 1;

#[tokio::test(flavor = "multi_thread")]
async fn a_volume_outlives_its_board() {
    let Some(mut pair) = Pair::new().await else { return };
    pair.give(Some(A)).await;
    pair.until("open on the first board", |pair| pair.is_mounted(A))
        .await;
    assert!(!pair.is_mounted(B));
    std::fs::write(pair.data(A).join("first"), "1").unwrap();

    // Handed over in order.
    pair.give(None).await;
    pair.until("closed", |pair| pair.is_closed(A)).await;
    pair.give(Some(B)).await;
    pair.until("open on the second board", |pair| pair.is_mounted(B))
        .await;
    assert_eq!(std::fs::read_to_string(pair.data(B).join("first")).unwrap(), "1");

    // Its daemon starts anew, and nobody notices.
    pair.restart(B).await;
    assert!(pair.is_mounted(B));
    pair.assign().await;

    // The cable is cut, and the managers hear only the other board.
    let container = Container::start(&pair.data(B));
    pair.until("records are written", |_| container.acknowledged() > 5)
        .await;
    pair.cut(B);
    pair.until("frozen", |pair| pair.is_frozen(B)).await;
    let acknowledged = container.acknowledged();
    assert!(!pair.has_restarted(A), "it has lost only its peer");
    pair.take_over(A).await;
    pair.until("taken over", |pair| pair.is_mounted(A)).await;
    let there = std::fs::read_to_string(pair.data(A).join("records")).unwrap();
    assert!(
        there.lines().count() >= acknowledged,
        "{acknowledged} records: {there}"
    );
    assert_eq!(container.acknowledged(), acknowledged);
    std::fs::write(pair.data(A).join("second"), "2").unwrap();

    // The first writer is back, and takes the other's state.
    pair.heal(B);
    pair.assign().await;
    pair.until("given up", |pair| pair.is_closed(B)).await;
    assert_eq!(container.acknowledged(), acknowledged);
    assert!(!container.is_alive());
    pair.until("in step", |pair| pair.state(B) == CopyState::InStep)
        .await;

    // It grows while it is used.
    let before = size(&pair, A);
    pair.grow(128 << 20).await;
    pair.until("larger", |pair| size(pair, A) > before + (50 << 20))
        .await;

    unchanged_blocks_are_not_written_again(&mut pair).await;

    // The other board is gone, and the leader says that its copy is outdated.
    pair.cut(B);
    let container = Container::start(&pair.data(A));
    pair.until("outdated", |pair| pair.state(B) == CopyState::Outdated)
        .await;
    let acknowledged = container.acknowledged();
    pair.until("goes on alone", |_| container.acknowledged() > acknowledged + 5)
        .await;
    pair.heal(B);
    pair.assign().await;
    pair.until("in step again", |pair| pair.state(B) == CopyState::InStep)
        .await;

    // The other board's files can't be trusted: it gets all of them, while this one writes.
    assert_eq!(pair.incarnation(B), 0);
    pair.renew(B).await;
    pair.until("renewed", |pair| pair.state(B) == CopyState::InStep)
        .await;
    assert_ne!(pair.incarnation(B), 0);
    let acknowledged = container.acknowledged();
    pair.until("goes on", |_| container.acknowledged() > acknowledged + 5)
        .await;
    drop(container);

    overwrites_bypass_the_cards_file_system(&pair).await;
}

/// Synced overwrites cause no commits of the card's journal, and leave the copy's file as a release without the bypass expects it.
async fn overwrites_bypass_the_cards_file_system(pair: &Pair) {
    const WRITES: usize = 20;
    let file = File::options().write(true).open(pair.data(A).join("unchanged"));
    let file = file.unwrap();
    pair.until("overwrites without commits", |pair| {
        let before = pair.card.commits();
        for _ in 0..WRITES {
            file.write_all_at(b"overwritten", 4 << 20).unwrap();
            file.sync_data().unwrap();
        }
        pair.card.commits() - before < WRITES / 4
    })
    .await;
    file.write_all_at(b"at the very end", 4 << 20).unwrap();
    drop(file);

    // A trim must not take blocks away from the file, as the bypass would go on writing to them.
    let (data, copy) = (pair.data(A), pair.copy(A));
    let (data, copy) = (data.display(), copy.display());
    let sizes = sh(&format!(
        "fstrim {data} >&2; du --apparent-size -k {copy}; du -k {copy}"
    ));
    let mut sizes = sizes
        .split_whitespace()
        .filter_map(|word| word.parse::<u64>().ok());
    let (size, allocated) = (sizes.next().unwrap(), sizes.next().unwrap());
    assert!(allocated >= size, "{allocated} of {size} kB are allocated");

    pair.switch_off().await;
    assert_eq!(sh("dmsetup ls").trim(), "No devices found");
    pair.card.check();
    for board in [A, B] {
        let copy = pair.copy(board);
        let copy = copy.display();
        let text = sh(&format!(
            "e2fsck -fn {copy} >&2 && debugfs -R 'cat /_data/unchanged' {copy}"
        ));
        assert_eq!(text.trim_matches('x'), "at the very end");
    }
}

/// After a power cut of both boards, most blocks that the writer sends are on the other card already, as here.
async fn unchanged_blocks_are_not_written_again(pair: &mut Pair) {
    const KILOBYTES: usize = 8 << 10;
    let path = pair.data(A).join("unchanged");
    let overwrite = move || {
        let mut options = File::options();
        let file = options
            .create(true)
            .write(true)
            .truncate(false)
            .open(path)
            .unwrap();
        file.write_all_at(&vec![b'x'; KILOBYTES << 10], 0).unwrap();
        file.sync_all().unwrap();
    };
    spawn_blocking(overwrite.clone()).await.unwrap();
    pair.cut(B);
    let written = spawn_blocking(overwrite);
    pair.until("written alone", |_| written.is_finished()).await;
    written.await.unwrap();
    let before = pair.kilobytes_written(B);
    pair.heal(B);
    pair.assign().await;
    pair.until("compared", |pair| pair.state(B) == CopyState::InStep)
        .await;
    let written = pair.kilobytes_written(B) - before;
    assert!(
        written < KILOBYTES / 2,
        "{written} of {KILOBYTES} kB were written"
    );
}

fn size(pair: &Pair, board: usize) -> u64 {
    let path = pair.data(board).display().to_string();
    let shown = sh(&format!("df --output=size -B1 {path} | tail -1"));
    shown.trim().parse().unwrap()
}
