//! The question before files are deleted: how much goes, and what the backups have of it.

use super::parts::count;
use crate::boards::size;
use crate::files::coverage::Coverage;
use crate::files::selection::Entries;
use maud::{Html, html};
use model::errdefs::Error;

/// The action that answers the question.
pub(crate) const AGREED: &str = "remove-agreed";
/// The field that identifies the question.
pub(crate) const TOKEN: &str = "asked";
/// The most unsaved files that are named.
const NAMED: usize = 3;

/// The name of the only entry, or the number of entries.
pub(crate) fn subject(entries: &Entries) -> String {
    match entries.keys().next() {
        Some(name) if entries.len() == 1 => name.clone(),
        _ => count(entries.len(), "item"),
    }
}

/// `is_repeated`: the user has agreed to a question about other entries.
pub(crate) fn question(
    entries: &Entries,
    coverage: &Result<Coverage, Error>,
    outlook: &Html,
    token: &str,
    is_repeated: bool,
) -> Html {
    html! {
        div data-plan {
            @if is_repeated { p.note { "Nothing was deleted, because files have changed since the question." } }
            p {
                b { "Delete " (subject(entries)) "?" }
                @if let Ok(coverage) = coverage { " " (count(coverage.files, "file")) ", " (size(coverage.bytes)) "." }
            }
            (outlook)
            @match coverage {
                Ok(coverage) => {
                    @let class = if coverage.unsaved.is_empty() { "note well" } else { "note bad" };
                    p class=(class) { (verdict(coverage)) }
                }
                Err(error) => { p.note.bad { "This may have no backup: the files could not be compared. " (error.to_string()) } }
            }
            input type="hidden" name=(TOKEN) value=(token);
            div.buttons {
                button type="button" data-act="keep-files" { "Cancel" }
                button.danger name="act" value=(AGREED) { "Delete" }
            }
        }
    }
}

fn verdict(coverage: &Coverage) -> String {
    let (files, unsaved, changed) = (coverage.files, coverage.unsaved.len(), coverage.changed.len());
    match (files, unsaved, &coverage.failure) {
        (0, ..) => "No file is lost.".to_owned(),
        (1, 0, _) => "A backup has this file as it is now.".to_owned(),
        (_, 0, _) => format!("A backup has all {files} files as they are now."),
        (.., Some(why)) => format!(
            "{} may have no backup. The backups could not be read: {why}",
            count(unsaved, "file")
        ),
        (1, ..) if changed == 1 => "The last backup has only an older version of this file.".to_owned(),
        _ if unsaved == files && changed == 0 => "This has no backup.".to_owned(),
        _ => {
            let names = Vec::from_iter(coverage.unsaved.keys().take(NAMED).map(String::as_str)).join(", ");
            let more = if unsaved > NAMED { " and others" } else { "" };
            let older = match changed {
                0 => String::new(),
                _ => format!(" It has an older version of {}.", count(changed, "file")),
            };
            format!(
                "The last backup lacks {unsaved} of these {files} files as they are now: {names}{more}.{older}"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::selection::Facts;
    use model::{FileEntry, FileKind, Timestamp};

    /// Today's files have one byte, and the time 0. `saved`: names, sizes and times.
    fn coverage(today: &[&str], saved: &[(&str, u64, i64)]) -> Coverage {
        let facts = Facts {
            kind: FileKind::File,
            size: 1,
            modified: Timestamp::UNIX_EPOCH,
        };
        let mut coverage = Coverage::new(today.iter().map(|name| ((*name).to_owned(), facts)).collect());
        for &(name, size, second) in saved {
            let modified = Timestamp::from_second(second).unwrap();
            coverage.record(FileEntry {
                name: name.to_owned(),
                size,
                modified,
                ..FileEntry::default()
            });
        }
        coverage
    }

    #[test]
    fn only_the_same_path_size_and_time_count_as_saved() {
        let unread = Coverage {
            failure: Some("away".to_owned()),
            ..coverage(&["a"], &[])
        };
        for (coverage, expected) in [
            (coverage(&["a"], &[("a", 1, 0)]), "A backup has this file"),
            (
                coverage(&["a"], &[("a", 2, 0), ("a", 1, 0)]),
                "A backup has this file",
            ),
            (coverage(&["a"], &[("a", 2, 0)]), "only an older version"),
            (coverage(&["a"], &[("a", 1, 5)]), "only an older version"),
            (coverage(&["a"], &[("day/a", 1, 0)]), "This has no backup"),
            (
                coverage(&["a", "b"], &[("a", 1, 0)]),
                "1 of these 2 files as they are now: b.",
            ),
            (unread, "may have no backup"),
        ] {
            assert!(verdict(&coverage).contains(expected), "{coverage:?}");
        }
    }
}
