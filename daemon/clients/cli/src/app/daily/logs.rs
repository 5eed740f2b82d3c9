//! `bramble app logs`: the logs of an app's services as one stream.

use crate::app::name;
use crate::history::in_hours;
use anyhow::ensure;
use clap::Args;
use client::ApiClient;
use futures::stream::{self, LocalBoxStream};
use futures::{StreamExt as _, TryFutureExt as _};
use model::{LastKnown, Timestamp};
use std::io::{ErrorKind, Write as _};
use std::time::Duration;
use tokio::time::sleep;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble app logs shop                 all services, in the order of time
  bramble app logs shop web -f -n 20    the last 20 lines of one service, and then its new lines
  bramble app logs shop --since 2h -t   the last two hours, with times";

/// The most bytes of a log that are sorted at once.
const MAX_BATCH: usize = 16 << 20;
/// The time for which a followed log's line waits for older lines.
const FOLLOW_DELAY: Duration = Duration::from_millis(300);

/// The arguments of `bramble app logs`.
#[derive(Args)]
pub struct Logs {
    /// The app.
    #[arg(value_parser = name)]
    app: String,
    /// The services, by their names in the compose file [default: all].
    #[arg(value_parser = name, value_name = "SERVICE")]
    services: Vec<String>,
    /// Keep printing new lines.
    #[arg(short, long)]
    follow: bool,
    /// Begin with this many of each container's last lines [default: all].
    #[arg(short = 'n', long, value_name = "LINES")]
    tail: Option<u32>,
    /// Begin at this time: 10m, 2d or 2026-12-24T18:00.
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// End at this time.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Print the time of each line.
    #[arg(short, long)]
    timestamps: bool,
}

/// A line as it is printed.
struct Line {
    time: Option<Timestamp>,
    text: Vec<u8>,
}

/// Lines, and messages about missing parts.
type Log<'a> = LocalBoxStream<'a, Result<Line, String>>;

impl Logs {
    pub(super) async fn run(self, api: &ApiClient) -> anyhow::Result<()> {
        let programs = self.programs(api).await?;
        let width = programs
            .iter()
            .map(|program| program.name.len())
            .max()
            .unwrap_or_default();
        let (query, shows_time) = (self.query(), self.timestamps);
        let mut logs: Vec<Log<'_>> = Vec::new();
        for program in &programs {
            let prefix = match programs.len() {
                1 => String::new(),
                _ => format!("{:width$} | ", program.name),
            };
            let path = format!("{}/logs?{query}", program.path());
            let records = async move { api.log_lines(&path).await }.try_flatten_stream();
            let lines = records.map(move |record| match record {
                Ok((_, record)) => Ok(Line::new(&prefix, &record, shows_time)),
                Err(error) => {
                    let reason = error.to_string();
                    Err(format!(
                        "{}: {}",
                        program.name,
                        reason.trim_start_matches("warning: ")
                    ))
                }
            });
            logs.push(lines.boxed_local());
        }
        // A merge waits for the next line of every log, which a followed log may never have.
        print(match self.follow {
            true => sort(stream::select_all(logs).boxed_local(), Some(FOLLOW_DELAY)),
            false => sort(merge(logs), None),
        })
        .await
    }

    /// Without a leader, only this board's containers can be read.
    async fn programs(&self, api: &ApiClient) -> anyhow::Result<Vec<apps::Program>> {
        let error = match apps::programs(api, &self.app, &self.services).await {
            Err(error) if error.status() == 503 => error,
            found => return Ok(found?),
        };
        let known = crate::no_quorum::explain(api, &error).await;
        let reason = known
            .as_ref()
            .map_or_else(|| error.to_string(), LastKnown::diagnosis);

        let containers: Vec<serde_json::Value> = api.get(apps::CONTAINERS_HERE).await?;
        let here = apps::programs_here(&containers, &self.app, &self.services);
        ensure!(
            !here.is_empty(),
            "{reason}\nThis board has no such container of {}: bramble app ls shows which boards to ask.",
            self.app
        );

        eprintln!("{reason}\nOnly this board's containers are shown.");
        Ok(here)
    }

    fn query(&self) -> String {
        let mut query = form_urlencoded::Serializer::new("stdout=1&stderr=1&timestamps=1".to_owned());
        query.extend_pairs(self.follow.then_some(("follow", "1")));
        query.extend_pairs(self.tail.map(|lines| ("tail", lines.to_string())));
        query.extend_pairs(self.since.as_deref().map(|time| ("since", in_hours(time))));
        query.extend_pairs(self.until.as_deref().map(|time| ("until", in_hours(time))));
        query.finish()
    }
}

impl Line {
    /// `record` begins with its time and a space.
    fn new(prefix: &str, record: &[u8], shows_time: bool) -> Self {
        let mut parts = record.splitn(2, |byte| *byte == b' ');
        let time: Option<Timestamp> = parts
            .next()
            .and_then(|word| std::str::from_utf8(word).ok()?.parse().ok());
        let shown = parts
            .next()
            .filter(|_| time.is_some() && !shows_time)
            .unwrap_or(record);
        let mut text = [prefix.as_bytes(), shown].concat();
        if !text.ends_with(b"\n") {
            text.push(b'\n');
        }
        Self { time, text }
    }
}

/// Merges logs by time, and holds only one line of each.
fn merge(logs: Vec<Log<'_>>) -> Log<'_> {
    let logs: Vec<_> = logs.into_iter().map(|log| Box::pin(log.peekable())).collect();
    let merged = stream::unfold(logs, |mut logs| async move {
        let mut heads = Vec::new();
        for (index, log) in logs.iter_mut().enumerate() {
            if let Some(head) = log.as_mut().peek().await {
                heads.push((head.as_ref().ok().and_then(|line| line.time), index));
            }
        }
        let (_, oldest) = heads.into_iter().min()?;
        let line = logs[oldest].next().await?;
        Some((line, logs))
    });
    merged.boxed_local()
}

/// Sorts a log by time, in batches: a service's log has its containers' lines in the order of their arrival.
///
/// A batch ends at [`MAX_BATCH`], and after `delay`.
fn sort(log: Log<'_>, delay: Option<Duration>) -> Log<'_> {
    let batches = stream::unfold(log.fuse(), move |mut log| async move {
        let mut batch = vec![log.next().await?];
        let end = Box::pin(sleep(delay.unwrap_or(Duration::MAX)));
        let (mut rest, mut size) = (log.by_ref().take_until(end), 0);
        while size < MAX_BATCH
            && let Some(line) = rest.next().await
        {
            size += size_of::<Line>() + line.as_ref().map_or(0, |line| line.text.len());
            batch.push(line);
        }

        // The later parts of a long line have no time, and stay behind its beginning.
        let mut time = None;
        for line in batch.iter_mut().flatten() {
            time = line.time.or(time);
            line.time = time;
        }
        batch.sort_by_key(|line| line.as_ref().map_or(Some(Timestamp::MAX), |line| line.time));
        Some((stream::iter(batch), log))
    });
    batches.flatten().boxed_local()
}

/// A board that is away does not keep the other boards' lines from being printed.
async fn print(mut log: Log<'_>) -> anyhow::Result<()> {
    let mut is_complete = true;
    while let Some(line) = log.next().await {
        match line.map(|line| std::io::stdout().write_all(&line.text)) {
            Ok(Err(error)) if error.kind() == ErrorKind::BrokenPipe => return Ok(()),
            Ok(written) => written?,
            Err(message) => {
                eprintln!("warning: {}", message.replace(char::is_control, " "));
                is_complete = false;
            }
        }
    }
    ensure!(is_complete, "the logs are incomplete");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(prefix: &'static str, seconds: Vec<u8>) -> Log<'static> {
        let line = move |second: u8| {
            let record = format!("2026-01-01T00:00:0{second}.000000000Z line {second}");
            Ok(Line::new(prefix, record.as_bytes(), false))
        };
        stream::iter(seconds).map(line).boxed_local()
    }

    #[tokio::test]
    async fn logs_are_merged_by_time() {
        let merged = merge(vec![
            log("a | ", vec![1, 3]),
            log("b | ", vec![]),
            log("c | ", vec![2]),
        ]);
        let text = merged.map(|line| line.unwrap().text).concat().await;
        assert_eq!(text, b"a | line 1\nc | line 2\na | line 3\n");
    }

    #[tokio::test(start_paused = true)]
    async fn the_lines_of_an_earlier_container_come_first() {
        let arrived = || log("", vec![3, 4, 1, 2]);
        let expected = b"line 1\nline 2\nline 3\nline 4\n";
        let text = async |log: Log<'static>| log.take(4).map(|line| line.unwrap().text).concat().await;
        assert_eq!(text(sort(arrived(), None)).await, expected);

        let endless = arrived().chain(stream::pending()).boxed_local();
        assert_eq!(text(sort(endless, Some(FOLLOW_DELAY))).await, expected);
    }

    #[test]
    fn a_record_without_a_time_is_printed_whole() {
        assert_eq!(Line::new("", b"the \xff rest\n", false).text, b"the \xff rest\n");
    }
}
