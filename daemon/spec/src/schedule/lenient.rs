//! The slips that release 0.4.0 accepted in a schedule, and that croner refuses. Stored schedules and labels may have them.

const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
const MONTHS: [&str; 12] = [
    "JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC",
];

/// Rewrites cron's fields in the strict syntax, with the meaning that they had in release 0.4.0.
pub(super) fn normalize(fields: &str) -> Option<String> {
    let numeric = replace_names(fields);
    let fields: Vec<&str> = numeric.split_whitespace().collect();
    let (times, &[days, months, weekdays]) = fields.split_last_chunk()?;
    let times: Vec<String> = times.iter().map(|field| list(field, str::to_owned)).collect();
    let months = list(months, str::to_owned);

    // After a `+`, a date must match both fields of days, and otherwise either.
    let both = if weekdays.starts_with('+') { "+" } else { "" };
    let days = list(days, day);
    let weekdays = list(&weekdays[both.len()..], weekday);
    let (days, weekdays) = match (days.as_str(), weekdays.as_str()) {
        ("", other) | (other, "") if !both.is_empty() || matches!(other, "" | "*" | "?") => return None,
        ("", weekdays) => ("*", weekdays),
        (days, "") => (days, "*"),
        fields => fields,
    };

    let is_complete = !months.is_empty() && !times.contains(&String::new());
    is_complete.then(|| format!("{} {days} {months} {both}{weekdays}", times.join(" ")))
}

/// A name stands for its number in any field.
fn replace_names(fields: &str) -> String {
    let fields = fields.to_uppercase().replace("-SUN", "-7");
    let names = (0..).zip(WEEKDAYS).chain((1..).zip(MONTHS));
    names.fold(fields, |fields, (number, name)| {
        fields.replace(name, &number.to_string())
    })
}

/// Rewrites each entry of a field, and drops the empty entries.
fn list(field: &str, rewrite: fn(&str) -> String) -> String {
    let entries = field.split(',').map(rewrite);
    let entries: Vec<String> = entries.filter(|entry| !entry.is_empty()).collect();
    entries.join(",")
}

/// Text after a `W` is ignored.
fn day(entry: &str) -> String {
    entry.split_inclusive('W').next().unwrap_or_default().to_owned()
}

/// Text between a weekday and a final `L` is ignored, and so is an `L` without a weekday.
fn weekday(entry: &str) -> String {
    match entry.split_once(['#', 'L']) {
        Some(("", "")) => String::new(),
        Some((weekdays, _)) if entry.ends_with('L') => format!("{weekdays}#L"),
        _ => entry.to_owned(),
    }
}
