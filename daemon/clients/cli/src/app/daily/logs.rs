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

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble app logs shop                 all services, in the order of time
  bramble app logs shop web -f -n 20    the last 20 lines of one service, and then its new lines
  bramble app logs shop --since 2h -t   the last two hours, with times";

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
                Err(error) => Err(format!("{}: {error}", program.name)),
            });
            logs.push(lines.boxed_local());
        }
        // A merge waits for the next line of every log, which a followed log may never have.
        print(match self.follow {
            true => stream::select_all(logs).boxed_local(),
            false => merge(logs),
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

    #[test]
    fn a_record_without_a_time_is_printed_whole() {
        assert_eq!(Line::new("", b"the \xff rest\n", false).text, b"the \xff rest\n");
    }
}
