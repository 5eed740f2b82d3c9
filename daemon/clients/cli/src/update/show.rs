//! An update on the screen: a table that changes on a terminal, else a line for each news.

use crate::terminal::{fitted, width};
use std::collections::BTreeMap;
use std::io::{IsTerminal as _, Write as _};
use workflows::update::{BoardProgress, Follower};

/// Shows an update to whoever watches.
pub(crate) struct ShowUpdate {
    terminal: bool,
    /// Lines of the table that stands on the terminal.
    standing: usize,
    said: BTreeMap<String, String>,
}

impl ShowUpdate {
    /// On standard output.
    pub fn new() -> Self {
        Self {
            terminal: std::io::stdout().is_terminal(),
            standing: 0,
            said: BTreeMap::new(),
        }
    }

    fn line(&mut self, name: &str, what: &str) {
        // The percents of a transfer are for terminals.
        let news = what.split(':').next().unwrap_or(what).to_owned();
        if self.said.get(name) != Some(&news) {
            self.said.insert(name.to_owned(), news);
            println!("{name}: {what}");
        }
    }

    fn draw(&mut self, lines: &[String]) {
        if self.standing > 0 {
            // Up to the table's first line.
            print!("\x1b[{}A", self.standing);
        }
        let width = width(crate::platform::window_size(std::io::stdout()));
        for line in lines {
            println!("\r{}\x1b[K", fitted(line, width));
        }
        self.standing = lines.len();
    }
}

impl Follower for ShowUpdate {
    fn boards(&mut self, boards: &[BoardProgress]) {
        if self.terminal {
            let row = |board: &BoardProgress| {
                let role = board.role.to_owned();
                [
                    board.name.clone(),
                    role,
                    board.version.clone(),
                    board.state.clone(),
                ]
            };
            let rows: Vec<[String; 4]> = boards.iter().map(row).collect();
            self.draw(&table(&rows));
        } else {
            for board in boards {
                self.line(&board.name, &board.state);
            }
        }
        let _ = std::io::stdout().flush();
    }

    fn note(&mut self, text: &str) {
        if self.said.get("").is_none_or(|said| said != text) {
            // Below the table, which is drawn anew after it.
            self.standing = 0;
            self.said.insert(String::new(), text.to_owned());
            println!("{text}");
        }
    }
}

/// Rows in columns; the last one is not filled up.
fn table(rows: &[[String; 4]]) -> Vec<String> {
    let head = ["NAME", "ROLE", "VERSION", "STATE"].map(str::to_owned);
    let all: Vec<&[String; 4]> = std::iter::once(&head).chain(rows).collect();
    let width = |column: usize| {
        all.iter()
            .map(|row| row[column].chars().count())
            .max()
            .unwrap_or(0)
    };
    let (name, role, version) = (width(0), width(1), width(2));
    all.iter()
        .map(|[a, b, c, d]| format!("{a:<name$}  {b:<role$}  {c:<version$}  {d}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_stand_under_each_other() {
        let row = |name: &str, state: &str| [name, "worker", "2026.11", state].map(str::to_owned);
        let lines = table(&[row("kitchen", "up to date"), row("a", "waits")]);
        assert_eq!(
            lines,
            [
                "NAME     ROLE    VERSION  STATE",
                "kitchen  worker  2026.11  up to date",
                "a        worker  2026.11  waits"
            ]
        );
    }
}
