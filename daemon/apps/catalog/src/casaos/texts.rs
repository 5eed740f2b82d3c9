//! Descriptions and tips, which stores write in Markdown and in several languages.

use super::yaml::{members, text};
use serde_json::Value as Json;

const MAX_TIPS: usize = 10;

/// The English text, or else any.
fn english(value: &Json) -> String {
    let translations = members(value).map(|(language, value)| (language.to_lowercase(), text(value)));
    let best = translations
        .filter(|(_, text)| !text.trim().is_empty())
        .min_by_key(|(language, _)| (language != "en_us", !language.starts_with("en")));
    best.map_or_else(|| text(value), |(_, text)| text)
}

/// A paragraph as one line. Each cell of a table follows its column's heading.
fn plain(paragraph: &str) -> String {
    let (mut lines, mut headings) = (Vec::new(), Vec::new());
    for line in paragraph
        .lines()
        .map(str::trim)
        .filter(|line| line.contains(char::is_alphanumeric))
    {
        let cells = line.trim_matches('|').split('|').map(str::trim);
        if !line.starts_with('|') {
            lines.push(line.trim_start_matches(['#', '>', ' ']).to_owned());
        } else if headings.is_empty() {
            headings = cells.collect();
        } else {
            let named = headings
                .iter()
                .zip(cells)
                .map(|(heading, cell)| format!("{heading:.30}: {cell}"));
            lines.push(Vec::from_iter(named).join(", ") + ";");
        }
    }
    let line = lines
        .join(" ")
        .replace("**", "")
        .replace('`', "")
        .replace("<br>", " ");
    line.trim_end_matches([';', ' ']).to_owned()
}

/// The paragraphs of a text, without the most common markup.
pub(super) fn paragraphs(value: &Json) -> Vec<String> {
    english(value)
        .split("\n\n")
        .map(plain)
        .filter(|paragraph| !paragraph.is_empty())
        .collect()
}

/// The tips, marked as the store's: they may speak of CasaOS's menus.
pub(super) fn tips(about: &Json) -> Vec<String> {
    let tips = paragraphs(&about["tips"]["before_install"]).into_iter();
    tips.take(MAX_TIPS)
        .map(|tip| format!("From the store: {tip}"))
        .collect()
}
