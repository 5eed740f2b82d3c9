//! An app that writes to a share of each kind, and the count of its synced lines, which is kept outside of the cluster.

use super::home::{Home, in_machine, with_input};
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, docker, until};
use lab::Board;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::net::TcpStream;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

/// The shares of [`Home::add_shares`].
const SHARES: [&str; 3] = ["four", "three", "films"];
const TASKS: &str = "service ps writer_lines --format {{.Node}}={{.CurrentState}}";

/// A share, and a file in it. Each start of the program has its own files.
type File = (String, String);

pub struct Writer<'a> {
    home: &'a Home,
    reports: Receiver<(File, usize)>,
    /// The number of each file's last synced line.
    synced: BTreeMap<File, usize>,
}

impl<'a> Writer<'a> {
    /// Deploys the app, and waits until it writes.
    pub fn deploy(home: &'a Home, board: &Board) -> Result<Self> {
        let listener = home.lab.listen()?;
        let address = listener.local_addr()?;
        let (sender, reports) = channel();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let sender = sender.clone();
                thread::spawn(move || forward_reports(stream, &sender));
            }
        });

        let file = format!(
            "services:
  lines:
    image: lines:1
    command: [lines, '{address}', four, three, films]
    volumes: ['four:/four', 'three:/three', 'films:/films']
    restart: always
    stop_grace_period: 2s
volumes:
  four: {{external: true}}
  three: {{external: true}}
  films: {{external: true}}"
        );
        with_input(board, "app deploy writer --file - --yes --detach", &file).ok()?;

        let mut writer = Self {
            home,
            reports,
            synced: BTreeMap::new(),
        };
        writer.starts_anew()?;
        Ok(writer)
    }

    /// Waits until a new start of the program has synced lines on every share.
    pub fn starts_anew(&mut self) -> Result<()> {
        let before = self.synced.clone();
        self.wait("a new writer", |file, number| {
            !before.contains_key(file) && number > 2
        })
    }

    /// Waits until the program that wrote last has synced further lines on every share.
    pub fn continues(&mut self) -> Result<()> {
        self.synced.extend(self.reports.try_iter());
        let before = self.synced.clone();
        self.wait("the same writer", |file, number| {
            before.get(file).is_some_and(|old| number > old + 2)
        })
    }

    fn wait(&mut self, what: &str, counts: impl Fn(&File, usize) -> bool) -> Result<()> {
        self.home.lab.wait_for(what, TIMEOUT, || {
            self.synced.extend(self.reports.try_iter());
            let has_lines = |share: &&str| {
                self.synced
                    .iter()
                    .any(|(file, number)| file.0 == *share && counts(file, *number))
            };
            ensure!(SHARES.iter().all(has_lines), "{:?}", self.synced);
            Ok(Some(()))
        })
    }

    /// Waits until the cluster says that the app runs on this board.
    pub fn runs_on(&self, asked: &Board, board: &Board) -> Result<()> {
        let running = format!("{}=Running", board.name());
        until(&self.home.lab, asked, TASKS, |said| said.contains(&running)).map(drop)
    }

    /// Waits until the cluster says that the app has ended on this board, and that it runs nowhere else.
    pub fn has_left(&self, asked: &Board, board: &Board) -> Result<()> {
        let ended = format!("{}=Shutdown", board.name());
        until(&self.home.lab, asked, TASKS, |said| {
            said.contains(&ended) && !said.contains("=Running")
        })
        .map(drop)
    }

    /// Fails if one of the app's tasks has failed.
    pub fn never_failed(asked: &Board) -> Result<()> {
        let tasks = docker(asked, &format!("{TASKS}:{{{{.Error}}}} --no-trunc"))?;
        ensure!(
            !tasks.contains("=Failed") && !tasks.contains("=Rejected"),
            "{tasks}"
        );
        Ok(())
    }

    /// Checks that every synced line is on the server, and that these boards have none on their cards.
    pub fn check_lines(&mut self, boards: &[&Board]) -> Result<()> {
        self.synced.extend(self.reports.try_iter());
        for ((share, file), count) in &self.synced {
            let found = self.home.on_nas(&format!("head -n {count} {share}/{file}"))?;
            let expected = (1..=*count).map(|number| number.to_string());
            ensure!(
                found.lines().eq(expected),
                "{share}/{file} lacks some of {count} synced lines: {found:?}"
            );
        }

        for board in boards {
            // A plain bind mount also shows the files that a share's mount hides.
            let state = board.state_dir();
            let find = format!(
                "mount --bind '{}' /mnt && find /mnt -name 'lines-*' && umount /mnt",
                state.display()
            );
            let found = in_machine(board, &find)?;
            ensure!(found.is_empty(), "on the card of {}: {found}", board.name());
        }
        Ok(())
    }
}

fn forward_reports(stream: TcpStream, sender: &Sender<(File, usize)>) -> Option<()> {
    for line in BufReader::new(stream).lines() {
        let line = line.ok()?;
        let mut words = line.split(' ');
        let file = (words.next()?.to_owned(), words.next()?.to_owned());
        sender.send((file, words.next()?.parse().ok()?)).ok()?;
    }
    None
}
