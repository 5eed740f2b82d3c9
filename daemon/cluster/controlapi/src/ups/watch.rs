//! A board's decision, from the readings of its UPS: when its apps stop, and when they start again.
//!
//! ```text
//!            on battery              battery low, or the server falls silent
//!  mains ─────────────────▶ battery ─────────────────────────────────────────▶ low
//!   ▲ ▲                        │                                                │
//!   │ └── steady mains power ──┘                                                │
//!   └──── steady mains power and a charged battery; a long silence; the owner ──┘
//! ```
//! A forced shutdown (NUT's `FSD`) leads to `low` from any state. Silence never leads away from `mains`, and every wait in `low` ends,
//! except that for a UPS that keeps saying that it is on battery.

use model::ups::UpsReading;
use model::{Condition, ConditionKind, Severity};
use plan::Power;
use std::time::Duration;

/// A NAS takes its NUT server along when it shuts down, perhaps before a board has read `LB`.
const SILENCE_ON_BATTERY: Duration = Duration::from_secs(30);
/// Power often fails again just after it has returned.
const STEADY: Duration = Duration::from_secs(30);
/// The time for which `LB` and `FSD` count on mains power. A worn battery stays low, and `FSD` stays until its server restarts.
const FLAG_LIMIT: Duration = Duration::from_secs(15 * 60);
/// A board that has booted has had its power back. Its NAS boots more slowly, or stays off.
const SILENCE_AFTER_BOOT: Duration = Duration::from_secs(3 * 60);
/// A board that still has power so long after its server's last word is not on a low battery.
const SILENCE_LIMIT: Duration = Duration::from_secs(2 * 3600);

/// A board's memory of its UPS. Times are those of a monotonic clock that began with the watch.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    power: Power,
    /// The time of the last reading.
    heard_at: Duration,
    /// The silence after which stopped apps start.
    patience: Duration,
    /// Since when every reading has said mains power.
    mains_since: Option<Duration>,
    /// Until when the `FSD` that the server shows on mains power counts.
    forced_until: Option<Duration>,
    cause: Cause,
}

/// The reason for the present power.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Cause {
    #[default]
    Battery,
    Silence,
    Forced,
    Returning,
}

impl Watch {
    /// The watch of a board whose apps are stopped already. `has_booted`: since their stop.
    pub fn of_stopped_board(has_booted: bool) -> Self {
        Self {
            power: Power::Low,
            patience: if has_booted {
                SILENCE_AFTER_BOOT
            } else {
                SILENCE_LIMIT
            },
            cause: Cause::Silence,
            ..Self::default()
        }
    }

    /// The board's power.
    pub fn power(&self) -> Power {
        self.power
    }

    /// True while the board's apps are to be stopped.
    pub fn stops_apps(&self) -> bool {
        self.power == Power::Low
    }

    /// True from the first reading on battery until the power is steady again.
    pub fn is_in_outage(&self) -> bool {
        self.power > Power::Mains
    }

    /// Takes the result of a poll; none if the server gave no reading.
    pub fn observe(&mut self, now: Duration, reading: Option<&UpsReading>) {
        let has = |flag| reading.is_some_and(|reading| reading.has(flag));
        // A UPS that tests its battery has mains power, and returns to it in time.
        let is_on_mains = has("CAL") || has("OL") && !has("OB");

        if is_on_mains {
            self.note_mains(now, has("LB"), has("FSD"));
        } else if has("OB") || has("FSD") {
            self.note_battery(now, has("LB") || has("FSD"));
        } else {
            self.note_silence(now.saturating_sub(self.heard_at));
        }
    }

    /// Takes the owner's word that the power is back. Only a UPS that says it is on a low battery overrules the owner.
    pub fn resume(&mut self) {
        self.power = Power::Mains;
        self.forced_until = self.forced_until.map(|_| Duration::ZERO);
    }

    fn note_mains(&mut self, now: Duration, is_low: bool, is_forced: bool) {
        (self.heard_at, self.patience) = (now, FLAG_LIMIT);
        let steady = now.saturating_sub(*self.mains_since.get_or_insert(now));

        // The server's machine is shutting down, and has the UPS cut its output even if the power is back.
        self.forced_until = is_forced.then(|| self.forced_until.unwrap_or(now + FLAG_LIMIT));
        if self.forced_until.is_some_and(|until| now < until) {
            (self.power, self.cause) = (Power::Low, Cause::Forced);
            return;
        }

        // A battery that is still low would not last for another stop.
        let wait = if is_low && self.stops_apps() {
            FLAG_LIMIT
        } else {
            STEADY
        };
        self.cause = Cause::Returning;
        if steady >= wait {
            self.power = Power::Mains;
        }
    }

    fn note_battery(&mut self, now: Duration, is_low: bool) {
        (self.heard_at, self.patience) = (now, SILENCE_LIMIT);
        (self.mains_since, self.forced_until) = (None, None);
        self.power = self.power.max(if is_low { Power::Low } else { Power::Battery });
        self.cause = Cause::Battery;
    }

    fn note_silence(&mut self, silence: Duration) {
        match self.power {
            Power::Battery if self.mains_since.is_some() && silence >= STEADY => self.power = Power::Mains,
            Power::Battery if silence >= SILENCE_ON_BATTERY => self.power = Power::Low,
            Power::Low if silence >= self.patience => self.power = Power::Mains,
            _ => {}
        }
        if silence >= SILENCE_ON_BATTERY {
            self.cause = Cause::Silence;
        }
    }

    /// The board's condition. Its text changes only with the state, as the history on the card notes every change.
    pub fn condition(&self) -> Option<Condition> {
        let (message, advice) = match (self.power, self.cause) {
            (Power::Mains, _) => return None,
            (Power::Battery, Cause::Returning) => (
                "mains power has just returned",
                "backups and updates go on once it is steady",
            ),
            (Power::Battery, _) => (
                "the power has failed, and the UPS is on battery",
                "backups and updates wait, and the apps stop when the battery is low",
            ),
            (Power::Low, Cause::Battery) => (
                "the UPS's battery is low, so the apps are stopped",
                "they start by themselves when the power is back",
            ),
            (Power::Low, Cause::Silence) => (
                "the apps are stopped, as the UPS's server has been silent since the power failed",
                "switch that server on. If the power is back, start them now: bramble ups resume",
            ),
            (Power::Low, Cause::Forced) => (
                "the apps are stopped, as the UPS's server is about to switch the UPS off",
                "they start by themselves afterwards, or now with bramble ups resume",
            ),
            (Power::Low, Cause::Returning) => (
                "mains power is back, and the apps stay stopped until it is steady and the battery is no longer low",
                "they start by themselves, or now with bramble ups resume",
            ),
        };
        let severity = if self.stops_apps() {
            Severity::Critical
        } else {
            Severity::Warning
        };
        let condition = Condition::new(ConditionKind::OnBattery, message);
        Some(condition.with_severity(severity).advise(advice))
    }
}
