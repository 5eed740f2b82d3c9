//! Durations as people write them in labels, options and compose files.

use jiff::SignedDuration;

/// Seconds by unit. Go has all but the last two.
const UNITS: [(&str, f64); 9] = [
    ("ns", 1e-9),
    ("us", 1e-6),
    ("µs", 1e-6),
    ("ms", 1e-3),
    ("s", 1.0),
    ("m", 60.0),
    ("h", 3600.0),
    ("d", 86_400.0),
    ("w", 604_800.0),
];

/// Parses `90s`, `1h30m`, `3d` or `2w`, and also `2 hours` or `PT2H`. A day has 24 hours.
pub fn parse(text: &str) -> Option<SignedDuration> {
    text.parse().ok().or_else(|| sum(text, &UNITS))
}

/// Parses only what Go does, for Docker's own parameters. These may also be points in time, and a prune up to a misread time loses data.
pub fn parse_go(text: &str) -> Option<SignedDuration> {
    sum(text, &UNITS[..UNITS.len() - 2])
}

fn sum(text: &str, units: &[(&str, f64)]) -> Option<SignedDuration> {
    let is_number = |c: char| c.is_ascii_digit() || c == '.';
    let (mut seconds, mut rest) = (0.0, Some(text).filter(|text| !text.is_empty())?);
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|c: char| !is_number(c))?);
        let (unit, after) = after.split_at(after.find(is_number).unwrap_or(after.len()));
        let (_, length) = units.iter().find(|(name, _)| *name == unit)?;
        seconds += number.parse::<f64>().ok()? * length;
        rest = after;
    }
    SignedDuration::try_from_secs_f64(seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn docker_parameters_take_only_the_forms_of_go() {
        for (text, seconds, is_go) in [
            ("90s", 90, true),
            ("1.5h", 5400, true),
            ("1h30m", 5400, true),
            ("1h 30m", 5400, false),
            ("2 hours", 7200, false),
            ("PT2H", 7200, false),
            ("1d12h", 129_600, false),
            ("2w", 1_209_600, false),
        ] {
            let duration = Some(SignedDuration::from_secs(seconds));
            assert_eq!(parse(text), duration, "{text}");
            assert_eq!(parse_go(text), duration.filter(|_| is_go), "{text}");
        }
        for text in ["", "5", "d", "5x", "1..5h", "99999999999999999999w"] {
            assert_eq!((parse(text), parse_go(text)), (None, None), "{text}");
        }
    }
}
