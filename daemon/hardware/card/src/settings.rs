//! Extracts the settings from parsed TOML, validating each value with its key's row.

use crate::discovery;
use crate::keys::{DISCOVERY, KEYS, Key, LABEL, LABELS, TABLES, Take, means};
use crate::kinds::{Card, Network};
use crate::lenient::Lenient;
use crate::problem::{Problem, likeliest, position, shown};
use crate::typing::plain_spaces;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A card's settings, and its problems.
pub(crate) struct Settings {
    pub card: Card,
    /// Includes the syntax problems, unordered.
    pub problems: Vec<Problem>,
    /// As in [`crate::Reading`].
    pub wifi_spoiled: bool,
    /// As in [`crate::Reading`].
    pub guessed: bool,
}

impl Settings {
    /// `guessed`: lines whose encoding was guessed.
    pub fn of(parsed: &Lenient, guessed: &[usize]) -> Self {
        let mut reader = Reader {
            source: &parsed.source,
            guessed,
            guesses: false,
            card: Card::default(),
            problems: parsed.problems.clone(),
            rejected: Vec::new(),
            wifi_trouble: parsed.wifi_hit,
        };
        // Unreadable text was blanked, so this parses.
        if let Ok(table) = DeTable::parse(&parsed.text) {
            reader.table("", table.get_ref());
        }
        let wifi_spoiled = reader.settle();
        if parsed.whole && has_lost_discovery(parsed, &reader.rejected) {
            reader.card.discovery.get_or_insert_default();
        }
        Self {
            card: reader.card,
            problems: reader.problems,
            wifi_spoiled,
            guessed: reader.guesses,
        }
    }
}

struct Reader<'t> {
    source: &'t str,
    /// Lines whose encoding was guessed.
    guessed: &'t [usize],
    /// True if a value is on such a line.
    guesses: bool,
    card: Card,
    problems: Vec<Problem>,
    /// Lines that are valid TOML, but whose key or value is not used.
    rejected: Vec<usize>,
    /// True if an error may have affected the Wi-Fi settings.
    wifi_trouble: bool,
}

impl Reader<'_> {
    fn table(&mut self, table: &'static str, values: &DeTable<'_>) {
        let mut seen: Vec<&str> = Vec::new();
        for (name, value) in values {
            let at = name.span().start;
            let name: &str = name.get_ref();
            let row = KEYS
                .iter()
                .find(|key| key.table == table && means(key.name, name));
            let inner = TABLES.iter().find(|known| table.is_empty() && means(known, name));
            let known = row.map(|key| key.name).or(inner.copied());
            if let Some(twice) = known.filter(|known| seen.contains(known)) {
                let text = format!(
                    "{twice} is on the card twice, with different spellings ({name}): only one is used"
                );
                self.wrong(at, &text, table);
                continue;
            }
            seen.extend(known);
            match (row, inner) {
                (Some(key), _) => self.value(key, value),
                (None, Some(inner)) => match value.get_ref() {
                    DeValue::Table(values) if *inner == LABELS => self.labels(values),
                    DeValue::Table(values) => self.table(inner, values),
                    _ => self.wrong(
                        at,
                        &format!("{inner} is a table: put its keys below [{inner}]"),
                        table,
                    ),
                },
                (None, None) => self.unknown(table, name, at),
            }
        }
    }

    fn value(&mut self, key: &Key, value: &Spanned<DeValue<'_>>) {
        if matches!(key.take, Take::Sources) {
            self.card.discovery.get_or_insert_default();
        }
        // An empty list replaces the default.
        if key.name == crate::keys::FALLBACK_DNS {
            self.card.fallback_dns.get_or_insert_default();
        }
        match (&key.take, value.get_ref()) {
            (Take::Texts(_) | Take::Sources, DeValue::Array(list)) => {
                for entry in list.iter() {
                    self.entry(key, entry);
                }
            }
            _ => self.entry(key, value),
        }
    }

    fn entry(&mut self, key: &Key, value: &Spanned<DeValue<'_>>) {
        let text = self.text(value);
        let text = text.as_deref();
        let card = &mut self.card;
        let right = match (&key.take, value.get_ref()) {
            (Take::Text(take) | Take::Texts(take), _) => text.is_some_and(|text| take(card, text)),
            (Take::Sources, _) => {
                let sources = card.discovery.get_or_insert_default();
                let mistakes = text.map(|text| discovery::add(sources, text));
                for mistake in mistakes.into_iter().flatten() {
                    self.wrong(value.span().start, &format!("{}: {mistake}", key.name), key.table);
                }
                text.is_some()
            }
            (Take::Number(take), DeValue::Integer(number)) => {
                i64::from_str_radix(number.as_str(), number.radix()).is_ok_and(|number| take(card, number))
            }
            (Take::Number(take), _) => {
                let number = text.and_then(|text| text.trim().parse::<i64>().ok());
                number.is_some_and(|number| take(card, number))
            }
            (Take::Flag(take), _) => match text.and_then(yes_or_no) {
                Some(flag) => {
                    take(card, flag);
                    true
                }
                None => false,
            },
        };
        if !right {
            self.not_allowed(key, value.span());
        } else if text.is_some_and(|text| !text.is_ascii()) {
            let shown = (!key.secret).then(|| self.excerpt(value.span()));
            self.guess(&full(key.table, key.name), shown, value.span().start);
        }
    }

    /// A value as text; none for lists and tables. A number or a date may be an unquoted string, so it is taken literally.
    fn text(&self, value: &Spanned<DeValue<'_>>) -> Option<String> {
        match value.get_ref() {
            DeValue::String(text) => Some(plain_spaces(text)),
            DeValue::Array(_) | DeValue::Table(_) => None,
            _ => self.source.get(value.span()).map(str::to_owned),
        }
    }

    /// Reports a value whose encoding was guessed. The value is still used.
    fn guess(&mut self, name: &str, shown: Option<String>, at: usize) {
        let (line, _) = position(self.source, at);
        if !self.guessed.contains(&line) {
            return;
        }
        self.guesses = true;
        let shown = shown.map(|shown| format!(" = {shown}")).unwrap_or_default();
        let text = format!(
            "{name}{shown}: some characters may be wrong, because this file is not UTF-8: save it again with \
             UTF-8 encoding"
        );
        self.problems.push(Problem {
            line,
            column: None,
            text,
        });
    }

    fn labels(&mut self, values: &DeTable<'_>) {
        for (name, value) in values {
            let (at, name) = (name.span().start, name.get_ref());
            match (self.text(value), value.get_ref()) {
                (Some(text), _) => {
                    if !text.is_ascii() {
                        self.guess(&full(LABELS, name), Some(self.excerpt(value.span())), at);
                    }
                    let labels = self.card.labels.get_or_insert_default();
                    labels.insert(name.to_string(), text);
                }
                (None, DeValue::Table(_)) => {
                    let text = format!("labels.{name}: a name with dots needs quotes: \"{name}.…\" = \"…\"");
                    self.wrong(at, &text, LABELS);
                }
                _ => {
                    let text = format!("labels.{name} = {}: must be {LABEL}", self.excerpt(value.span()));
                    self.wrong(at, &text, LABELS);
                }
            }
        }
    }

    fn unknown(&mut self, table: &'static str, name: &str, at: usize) {
        let full = full(table, &shown(name));
        // The key may be in the wrong table, or the table's header may be missing.
        let elsewhere = KEYS
            .iter()
            .find(|key| means(key.name, name) && key.table != table);
        let near = match elsewhere {
            Some(key) if key.table.is_empty() => Some(format!("{name} belongs above all [tables]")),
            Some(key) => Some(format!("{name} belongs below [{}]", key.table)),
            None => {
                let here = KEYS.iter().filter(|key| key.table == table).map(|key| key.name);
                let tables = TABLES.iter().copied().filter(|_| table.is_empty());
                likeliest(name, here.chain(tables)).map(|near| format!("did you mean {near}?"))
            }
        };
        let near = near.map(|near| format!(" ({near})")).unwrap_or_default();
        self.wrong(at, &format!("unknown key {full}{near}"), table);
    }

    fn not_allowed(&mut self, key: &Key, span: Range<usize>) {
        let name = full(key.table, key.name);
        let text = match key.secret {
            true => format!("{name}: must be {}", key.allowed),
            false => format!("{name} = {}: must be {}", self.excerpt(span.clone()), key.allowed),
        };
        self.wrong(span.start, &text, key.table);
    }

    fn wrong(&mut self, at: usize, text: &str, table: &str) {
        self.wifi_trouble |= table == "wifi" || text.starts_with("wifi");
        let (line, _) = position(self.source, at);
        self.rejected.push(line);
        self.problems.push(Problem {
            line,
            column: None,
            text: text.to_owned(),
        });
    }

    fn excerpt(&self, span: Range<usize>) -> String {
        shown(self.source.get(span).unwrap_or_default())
    }

    /// Validates combinations of keys. True if Wi-Fi may have been intended but cannot be set up from this card.
    fn settle(&mut self) -> bool {
        if let Some(network) = &mut self.card.network {
            let wrong = match (network.gateway, network.address) {
                (Some(_), None) => {
                    Some("network.gateway: requires a static address (network.address)".to_owned())
                }
                (Some(gateway), Some(address)) if !address.holds(gateway) => Some(format!(
                    "network.gateway = {gateway}: not in the network of {address}"
                )),
                _ => None,
            };
            if let Some(wrong) = wrong {
                network.gateway = None;
                let at = self.source.find("gateway").unwrap_or_default();
                self.wrong(at, &wrong, "network");
            }
        }
        self.card
            .network
            .take_if(|network| *network == Network::default());
        let unnamed = self.card.wifi.as_ref().is_some_and(|wifi| wifi.ssid.is_empty());
        if unnamed && !self.wifi_trouble {
            let at = self.source.find("wifi").unwrap_or_default();
            self.wrong(at, "wifi.ssid is missing: the name of the network", "wifi");
        }
        let complete = |wifi: &crate::Wifi| !wifi.ssid.is_empty() && wifi.passphrase.is_some();
        let spoiled = self.wifi_trouble && !self.card.wifi.as_ref().is_some_and(complete);
        if spoiled {
            self.card.wifi = None;
        }
        spoiled
    }
}

/// True if a line that was meant to set `discovery` is not used: it is no TOML, misspelled, or in a table.
fn has_lost_discovery(parsed: &Lenient, rejected: &[usize]) -> bool {
    let lines = parsed.source.lines().zip(parsed.text.lines());
    lines.zip(1..).any(|((line, kept), number)| {
        let is_lost = kept.trim().is_empty() || rejected.contains(&number);
        let line = line.trim_start_matches('\u{feff}');
        let name = line.split(['=', ':']).next().unwrap_or_default();
        is_lost && likeliest(name.trim(), [DISCOVERY].into_iter()).is_some()
    })
}

fn yes_or_no(text: &str) -> Option<bool> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Some(true),
        "false" | "no" | "off" | "0" => Some(false),
        _ => None,
    }
}

fn full(table: &str, name: &str) -> String {
    match table {
        "" => name.to_owned(),
        table => format!("{table}.{name}"),
    }
}
