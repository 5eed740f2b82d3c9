//! Changes of the alerts' settings by users, and of their log by the leader.

use model::alert::{
    AlertLog, AlertOptions, AlertPing, AlertSpec, AlertTarget, Alerting, PING, TargetKind, check_name,
};
use model::errdefs::{Error, Reason};
use model::{Hidden, Meta, Timestamp};
use state::{Format, Transaction, View};
use url::Url;

const MAX_TARGETS: usize = 8;
const MAX_RECIPIENTS: usize = 8;
/// The longest URL, user name or secret, in bytes.
const MAX_FIELD: usize = 2048;
/// The longest list of authorities, in bytes. The log is written with the settings, so these stay small.
const MAX_ROOT: usize = 8 << 10;
/// The longest name of the cluster, in characters.
const MAX_NAME: usize = 64;
/// The longest waiting time, and the longest interval of the ping.
const MAX_SECONDS: u32 = 24 * 3600;

/// A change of the alerts.
#[derive(Clone, Debug)]
pub enum AlertChange {
    /// Adds or replaces the target with this name.
    SetTarget(String, Box<AlertTarget>),
    /// Removes a target, and its secrets.
    RemoveTarget(String),
    /// Turns the ping on or off.
    SetPing(Option<Box<AlertPing>>),
    /// Changes the waiting time or the cluster's name.
    SetOptions(AlertOptions),
    /// Replaces the log. Only the leader asks for this.
    Record(Box<AlertLog>),
}

impl AlertChange {
    pub(crate) fn decide(self, view: &View, now: Timestamp) -> Result<Transaction, Error> {
        let stored = super::stored(view);
        let before = stored.cloned().unwrap_or_else(|| Alerting {
            id: Alerting::ID.to_owned(),
            meta: Meta::new(now),
            ..Alerting::default()
        });
        let mut after = before.clone();
        self.apply(&mut after)?;
        let mut changes = Transaction::new();
        if after != before {
            crate::releases::all_read(view, Format::Upkeep, "alerts")?;
            after.meta.updated_at = now;
            match stored {
                Some(_) => changes.update(after),
                None => changes.create(after),
            };
        }
        Ok(changes)
    }

    fn apply(self, Alerting { spec, log, .. }: &mut Alerting) -> Result<(), Error> {
        match self {
            Self::SetTarget(name, target) => set_target(spec, name, *target)?,
            Self::RemoveTarget(name) => {
                let removed = spec.targets.remove(&name);
                removed.ok_or_else(|| Error::not_found(format!("alert target {name}")))?;
            }
            Self::SetPing(ping) => {
                ping.as_deref().map_or(Ok(()), check_ping)?;
                spec.ping = ping.map(|ping| *ping);
            }
            Self::SetOptions(options) => set_options(spec, options)?,
            Self::Record(new) => *log = *new,
        }
        super::delivery::follow_targets(log, spec);
        Ok(())
    }
}

fn require(holds: bool, error: &str) -> Result<(), Error> {
    holds.then_some(()).ok_or_else(|| Error::invalid(error))
}

/// The same for one field of the request.
fn require_field(reason: Reason, holds: bool, problem: &str) -> Result<(), Error> {
    require(holds, problem).map_err(|error| error.because(reason))
}

fn set_options(spec: &mut AlertSpec, options: AlertOptions) -> Result<(), Error> {
    if let Some(seconds) = options.wait_seconds {
        let is_valid = (1..=MAX_SECONDS).contains(&seconds);
        require(is_valid, "the waiting time must be between 1 second and 24 hours")?;
        spec.wait_seconds = seconds;
    }
    if let Some(name) = options.name {
        let is_valid = name.chars().count() <= MAX_NAME;
        require(is_valid, "the cluster's name in alerts has at most 64 characters")?;
        spec.name = name;
    }
    Ok(())
}

fn set_target(spec: &mut AlertSpec, name: String, target: AlertTarget) -> Result<(), Error> {
    check_name(&name).map_err(|text| Error::mistake(Reason::InvalidName, text))?;
    require_field(
        Reason::InvalidName,
        name != PING,
        "the name ping is reserved: choose another",
    )?;
    require(
        spec.targets.len() < MAX_TARGETS || spec.targets.contains_key(&name),
        "a cluster has at most 8 targets: remove one with \"bramble alert rm\"",
    )?;
    for text in target
        .user
        .iter()
        .chain(target.secret.as_ref().map(Hidden::reveal))
    {
        require(
            is_field(text),
            "a user name or secret is one line of 1 to 2048 bytes",
        )?;
    }
    require_field(
        Reason::InvalidSecret,
        target.user.is_none() || target.secret.is_some(),
        "a user needs a password (--secret-file)",
    )?;
    check_root(target.root.as_deref())?;
    match target.kind {
        TargetKind::Mail => check_mail(&target)?,
        TargetKind::Ntfy | TargetKind::Webhook => check_http(&target)?,
    }
    spec.targets.insert(name, target);
    Ok(())
}

fn is_field(text: &str) -> bool {
    (1..=MAX_FIELD).contains(&text.len()) && !text.contains(char::is_control)
}

/// Errors never quote the URL, which may contain a token.
fn parse(url: &Hidden<String>, schemes: &[&str], example: &str) -> Result<Url, Error> {
    let parsed = Url::parse(url.reveal()).ok().filter(|_| is_field(url.reveal()));
    let parsed = parsed.filter(|url| url.has_host() && schemes.contains(&url.scheme()));
    parsed.ok_or_else(|| {
        Error::mistake(
            Reason::InvalidUrl,
            format!("invalid URL: expected one like {example}"),
        )
    })
}

fn parse_http(url: &Hidden<String>) -> Result<Url, Error> {
    parse(url, &["http", "https"], "https://example.org/path")
}

fn check_root(root: Option<&str>) -> Result<(), Error> {
    require_field(
        Reason::InvalidRoot,
        root.is_none_or(|pem| pem.len() <= MAX_ROOT && pem.contains("-----BEGIN CERTIFICATE-----")),
        "the root must be PEM certificates of at most 8 KiB",
    )
}

fn check_ping(ping: &AlertPing) -> Result<(), Error> {
    parse_http(&ping.url)?;
    let is_valid = (1..=MAX_SECONDS).contains(&ping.interval_seconds);
    require(
        is_valid,
        "the ping's interval must be between 1 second and 24 hours",
    )?;
    check_root(ping.root.as_deref())
}

fn check_http(target: &AlertTarget) -> Result<(), Error> {
    let url = parse_http(&target.url)?;
    require(
        target.kind != TargetKind::Ntfy || !url.path().ends_with('/'),
        "the URL must end with the topic, as https://ntfy.example.org/TOPIC does",
    )?;
    require_field(
        Reason::InvalidMailAddress,
        target.from.is_none() && target.to.is_empty(),
        "only mail has a sender and recipients",
    )
}

fn check_mail(target: &AlertTarget) -> Result<(), Error> {
    let example = "smtp://mail.example.org:587 (STARTTLS) or smtps://mail.example.org:465 (TLS)";
    let url = parse(&target.url, &["smtp", "smtps", "smtp+plain"], example)?;
    require(
        url.username().is_empty()
            && url.password().is_none()
            && url.query().is_none()
            && url.path().len() <= 1,
        "a mail server's URL has only a host and a port: give the login by --user and --secret-file",
    )?;
    require_field(
        Reason::InvalidUser,
        target.secret.is_none() || target.user.is_some(),
        "a mail server's password needs a user (--user)",
    )?;
    require(
        url.scheme() != "smtp+plain" || target.secret.is_none(),
        "a password is never sent without TLS: use smtp:// or smtps://",
    )?;
    let has_recipients = (1..=MAX_RECIPIENTS).contains(&target.to.len());
    require_field(
        Reason::InvalidMailAddress,
        has_recipients,
        "mail needs 1 to 8 recipients (--to)",
    )?;
    let mut addresses = target.to.iter().chain(&target.from);
    require_field(
        Reason::InvalidMailAddress,
        addresses.all(|address| is_mail_address(address)),
        "invalid mail address: expected one like ann@example.org, without a name",
    )
}

fn is_mail_address(text: &str) -> bool {
    let is_part = |part: &str| {
        let is_allowed = |letter: char| letter.is_alphanumeric() || "!#$%&'*+-/=?^_`{|}~".contains(letter);
        let mut words = part.split('.');
        words.all(|word| !word.is_empty() && word.chars().all(is_allowed))
    };
    let parts = text.split_once('@').filter(|_| text.len() <= 254);
    parts.is_some_and(|(user, domain)| is_part(user) && is_part(domain))
}
