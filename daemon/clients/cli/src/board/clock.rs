//! `bramble board set-clock`: the time for a cluster that reaches no time server.

use crate::question::confirm;
use anyhow::Context as _;
use clap::Args;
use client::ApiClient;
use jiff::tz::TimeZone;
use management::api;
use model::Timestamp;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble board set-clock                       the time of this computer
  bramble board set-clock '2027-01-04 18:00'    in this computer's time zone; needed in a shell on a board

Boards that reach a time server keep its time.";

/// `bramble board set-clock`
#[derive(Args)]
pub struct SetClock {
    /// The date and time. Without it, this computer's.
    time: Option<String>,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(api_client: &ApiClient, SetClock { time, yes }: SetClock) -> anyhow::Result<()> {
    let zone = TimeZone::system();
    let asked = time
        .map(|text| parse(&text, &zone))
        .transpose()?
        .unwrap_or_else(Timestamp::now);
    let began = tokio::time::Instant::now();

    let shown = asked
        .to_zoned_datetime(zone)
        .strftime("%Y-%m-%d %H:%M %Z")
        .to_string();
    if !yes {
        confirm(&format!("Set the boards' clocks to {shown}?"))?;
    }

    // The question may have waited for long.
    let time = asked.checked_add(began.elapsed())?;
    api_client.call(api::set_clock(&time.to_string())).await?;
    println!("The clock is set to {shown}. The other boards follow within seconds.");
    Ok(())
}

fn parse(text: &str, zone: &TimeZone) -> anyhow::Result<Timestamp> {
    let local = || {
        text.parse::<jiff::civil::DateTime>()
            .and_then(|time| zone.to_timestamp(time))
    };
    let time = text.parse().or_else(|_| local()).ok();
    time.with_context(|| format!("invalid time {text:?}: write it as '2027-01-04 18:00'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_without_an_offset_is_local() {
        let zone = TimeZone::fixed(jiff::tz::offset(2));
        let read = |text| parse(text, &zone).map(|time| time.to_string()).ok();
        assert_eq!(read("2027-01-04 18:00").unwrap(), "2027-01-04T16:00:00Z");
        assert_eq!(read("2027-01-04T18:00:00Z").unwrap(), "2027-01-04T18:00:00Z");
        assert_eq!(read("tomorrow"), None);
    }
}
