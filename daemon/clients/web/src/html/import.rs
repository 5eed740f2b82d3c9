//! Copying from a disk into a volume: the choice of the partition, and of a folder on it. For administrators.

use super::files::{TO, row, trail};
use super::forms::{Target, input};
use super::parts::{head, joined};
use super::{storage, volume};
use crate::boards::size;
use crate::lookups::Query;
use crate::place::{file_link, link};
use crate::view::View;
use management::api;
use maud::{Html, html};
use model::{DiskState, FileKind, FileListing, ReadablePartition, file_path};

/// `rest`: the folder in the volume, then the partition's ID and the folder on it.
pub(super) fn place(view: &View<'_>, volume: &str, rest: &[&str]) -> Option<Html> {
    let (to, rest) = rest.split_first()?;
    let content = volume::files_of(view, volume)?.and_then(|place| {
        let disks = storage::data_disks(view)?.into_iter();
        let own = disks.filter(|disk| disk.node_id == place.node && disk.state == DiskState::Unused);
        let all: Vec<ReadablePartition> = own.flat_map(|disk| disk.readable).collect();
        let board = view.state.nodes.iter().find(|node| node.id.as_str() == place.node);
        let chosen = all.iter().find(|one| rest.first().map_or(all.len() == 1, |id| one.id == *id));
        Ok(match chosen {
            Some(partition) => folder(view, (&place.node, volume, to), partition, rest.get(1).unwrap_or(&"/")),
            None => html! {
                p { "Plug an exFAT, NTFS, FAT or ext4 disk into " b { (board.map_or("", |node| &node.description.hostname)) } ", which has the volume." }
                @if !all.is_empty() {
                    ul.rows {
                        @for one in &all {
                            li.row { div { a.name href=(link(&["import", volume, to, &one.id])) { (one.name()) } p.quiet { (joined(&[&one.file_system, &size(one.size)])) } } }
                        }
                    }
                }
            },
        })
    });
    Some(
        html! { (head("Copy from a disk", Some((&file_link(volume, to, &[]), "Files")), html! {})) (content.unwrap_or_else(|note| note)) },
    )
}

fn folder(
    view: &View<'_>,
    (node, volume, to): (&str, &str, &str),
    partition: &ReadablePartition,
    from: &str,
) -> Html {
    let place = |from: &str| link(&["import", volume, to, &partition.id, from]);
    let name = from
        .rsplit('/')
        .find(|name| !name.is_empty())
        .unwrap_or(partition.name());
    let fields = html! {
        (input(&format!("Copy all of {name} to this folder of {}", view.volume_name(volume)), "to").value(&file_path(to, name)))
        p.quiet { "The disk is only read. No file of the volume is replaced." }
    };
    html! {
        (trail(partition.name(), from, &place))
        div.card { (Target(TO, &[("volume", volume), ("partition", &partition.id), ("from", from)]).fields("import", fields, ("import", "Copy"))) }
        @match view.get::<FileListing>(Query::Slow(api::list_partition(node, &partition.id, from, None).uri)) {
            Ok(listing) => {
                ul.rows.entries #entries {
                    @for entry in &listing.entries { (row(view, entry, (entry.kind == FileKind::Folder).then(|| place(&file_path(from, &entry.name))))) }
                }
                @if listing.more > 0 { p.quiet { "And " (listing.more) " more." } }
            }
            Err(note) => (note),
        }
    }
}
