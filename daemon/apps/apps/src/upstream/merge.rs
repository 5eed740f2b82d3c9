//! The three-way merge of an upstream's newer files with the owner's answers and edits. Pure.

use super::base::{Base, Original};
use crate::problem::{Problem, Severity};
use crate::source::{Content, File, Source};
use crate::text;
use similar::{MergeResolution, TextMerge};

/// The most lines of all texts that one merge compares: the time grows with their square. Further files conflict as a whole.
const MAX_LINES: usize = 6000;

/// What becomes of the owner's edits. Answers always stay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Edits {
    /// The edits stay, and conflicts are reported.
    #[default]
    Merge,
    /// The edits stay, also in conflicts.
    Mine,
    /// The edits stay, except in conflicts.
    Theirs,
    /// The upstream's files replace the installed files.
    Discard,
}

/// Lines that the owner and the upstream have changed differently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The file's path; none for the compose file.
    pub path: Option<String>,
    /// The first line in the installed file, from 1.
    pub line: usize,
    /// The owner's lines.
    pub mine: String,
    /// The upstream's lines.
    pub theirs: String,
}

impl Conflict {
    /// Its place, as a phrase.
    pub fn place(&self) -> String {
        format!(
            "line {} of {}",
            self.line,
            self.path.as_deref().unwrap_or("the compose file")
        )
    }
}

/// The result of a merge without conflicts.
#[derive(Clone, Debug)]
pub struct Merged {
    /// The source to check.
    pub source: Source,
    /// Warnings about files that could not be merged, to show with the plan.
    pub warnings: Vec<Problem>,
}

impl Merged {
    /// True if the source has lines of the installed version. Its check then needs [`crate::Choices::based_on`].
    pub fn has_edits(&self) -> bool {
        self.source.base.as_ref().is_some_and(Base::is_edited)
    }
}

/// Brings the answers and edits of an installed version into the upstream's `newer` source, whose own variables are new answers.
///
/// # Errors
/// The conflicts, with [`Edits::Merge`].
pub fn merge(installed: &Source, mut newer: Source, edits: Edits) -> Result<Merged, Vec<Conflict>> {
    let old = installed.base.clone().unwrap_or_default();
    let mut base = newer.base.take().unwrap_or_else(|| Base::of_file(&newer.file));
    for (name, value) in installed
        .variables
        .iter()
        .filter(|(name, _)| !old.variables.contains(*name))
    {
        newer
            .variables
            .entry(name.clone())
            .or_insert_with(|| value.clone());
    }
    newer.profiles.extend(installed.profiles.iter().cloned());
    newer.folders.extend(installed.folders.iter().cloned());
    newer.file = text::clean(&newer.file);
    let mut merger = Merger {
        edits,
        lines_left: MAX_LINES,
        conflicts: Vec::new(),
        warnings: Vec::new(),
    };
    if edits != Edits::Discard {
        if let Some(original) = &old.file {
            let merged = merger.text(None, original, &installed.file, &newer.file);
            if merged != newer.file {
                base.file = Some(std::mem::replace(&mut newer.file, merged));
            }
        }
        for (path, original) in &old.files {
            let theirs = newer.files.remove(path);
            let (merged, next) = merger.file(path, original, installed.files.get(path), theirs.as_ref());
            if merged != theirs {
                base.files.insert(path.clone(), next);
            }
            newer.files.extend(merged.map(|file| (path.clone(), file)));
        }
    }
    newer.base = Some(base);
    match merger.conflicts.is_empty() {
        true => Ok(Merged {
            source: newer,
            warnings: merger.warnings,
        }),
        false => Err(merger.conflicts),
    }
}

struct Merger {
    edits: Edits,
    lines_left: usize,
    conflicts: Vec<Conflict>,
    warnings: Vec<Problem>,
}

impl Merger {
    /// The merged file, and its original for the next merge.
    fn file(
        &mut self,
        path: &str,
        original: &Original,
        mine: Option<&File>,
        theirs: Option<&File>,
    ) -> (Option<File>, Original) {
        let next = Original::of(theirs);
        let own = mine.map_or(Some(""), File::text);
        let Some(own) = own.filter(|_| *original != Original::Opaque && next != Original::Opaque) else {
            if theirs.is_none() {
                return (mine.cloned(), Original::Absent);
            }
            let text = format!(
                "{path} stays as you have changed it: files with secrets or binary data are not merged."
            );
            self.warnings.push(Problem::new(Severity::Warning, None, text));
            return (mine.cloned(), Original::Opaque);
        };
        if next == *original {
            return (mine.cloned(), next);
        }
        let merged = self.text(Some(path), original.text(), own, next.text());
        let is_removed = merged.is_empty() && (mine.is_none() || theirs.is_none());
        let file = File {
            content: Content::Plain(merged.into_bytes()),
            executable: mine.into_iter().chain(theirs).any(|file| file.executable),
            private_to: mine.and_then(|file| file.private_to),
        };
        ((!is_removed).then_some(file), next)
    }

    fn text(&mut self, path: Option<&str>, original: &str, mine: &str, theirs: &str) -> String {
        // A browser changes the ends of lines, and lines after an unfinished last line would join it.
        let [base, left, right] = [original, mine, theirs]
            .map(|text| text.lines().flat_map(|line| [line, "\n"]).collect::<String>());
        if left == base || left == right {
            return theirs.to_owned();
        }
        if right == base {
            return mine.to_owned();
        }
        let lines: usize = [&base, &left, &right]
            .iter()
            .map(|text| text.matches(['\n', '\r']).count())
            .sum();
        let Some(rest) = self.lines_left.checked_sub(lines) else {
            return self.resolve(path, 1, left, right);
        };
        self.lines_left = rest;
        let merge = TextMerge::from_lines(base.as_str(), left.as_str(), right.as_str());
        let mut merged = String::new();
        for region in merge.regions() {
            let mine: String = region.ours_range().filter_map(|at| merge.ours_line(at)).collect();
            let theirs: String = region
                .theirs_range()
                .filter_map(|at| merge.theirs_line(at))
                .collect();
            let chosen = match region.resolution() {
                MergeResolution::Conflict => self.resolve(path, region.ours_range().start + 1, mine, theirs),
                MergeResolution::Theirs => theirs,
                _ => mine,
            };
            merged.push_str(&chosen);
        }
        merged
    }

    fn resolve(&mut self, path: Option<&str>, line: usize, mine: String, theirs: String) -> String {
        match self.edits {
            Edits::Mine => mine,
            Edits::Theirs | Edits::Discard => theirs,
            Edits::Merge => {
                self.conflicts.push(Conflict {
                    path: path.map(str::to_owned),
                    line,
                    mine,
                    theirs,
                });
                String::new()
            }
        }
    }
}
