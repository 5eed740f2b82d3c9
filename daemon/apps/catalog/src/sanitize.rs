//! Bounds a store's texts, and takes out what would act on a terminal or a browser.

use management::catalog::{CatalogEntry, is_valid_name};

const MAX_NAME: usize = 48;
const MAX_QUESTIONS: usize = 100;
const MAX_STEPS: usize = 40;

/// A text without control characters other than newlines, and without overrides of its direction.
fn paragraphs(text: &str, limit: usize) -> String {
    let is_override = |letter: char| matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let is_shown = |letter: &char| *letter == '\n' || !(letter.is_control() || is_override(*letter));
    text.trim().chars().filter(is_shown).take(limit).collect()
}

/// The same on one line.
pub(crate) fn line(text: &str, limit: usize) -> String {
    paragraphs(text, limit).replace('\n', " ")
}

/// The entry with plain texts, or the reason to skip it.
pub(crate) fn entry(mut entry: CatalogEntry) -> Result<CatalogEntry, String> {
    let listing = &mut entry.listing;
    if !is_valid_name(&listing.name, MAX_NAME) {
        return Err(format!(
            "its name must have up to {MAX_NAME} lowercase letters, digits, - and _"
        ));
    }
    if entry.questions.len() > MAX_QUESTIONS {
        return Err(format!("its file has more than {MAX_QUESTIONS} variables"));
    }
    if entry
        .file
        .contains(|letter: char| letter.is_control() && !letter.is_whitespace())
    {
        return Err("its file has control characters".to_owned());
    }
    if listing.category.is_empty() {
        listing.category = "Other".to_owned();
    }
    listing.architectures.truncate(12);
    entry.steps.truncate(MAX_STEPS);
    let mut lines = vec![
        (&mut listing.title, 60),
        (&mut listing.summary, 200),
        (&mut listing.category, 40),
        (&mut listing.words, 200),
        (&mut entry.docs, 300),
    ];
    lines.extend(listing.architectures.iter_mut().map(|text| (text, 16)));
    lines.extend(
        listing
            .obstacle
            .iter_mut()
            .chain(&mut entry.stays_awake)
            .map(|text| (text, 300)),
    );
    lines.extend(entry.steps.iter_mut().map(|text| (text, 2000)));
    for question in &mut entry.questions {
        lines.push((&mut question.label, 200));
        lines.extend(question.default.as_mut().map(|text| (text, 2000)));
    }
    for (text, limit) in lines {
        *text = line(text, limit);
    }
    entry.description = paragraphs(&entry.description, 4000);
    if !matches!(entry.docs.split_once("://"), Some(("http" | "https", _))) {
        entry.docs.clear();
    }
    Ok(entry)
}

/// An icon's type by its content; none if it is no image, or plainly has a script. Hidden scripts are left to the page's policy.
pub(crate) fn media_type(icon: &[u8]) -> Option<&'static str> {
    match icon {
        [0x89, b'P', b'N', b'G', ..] => Some("image/png"),
        [0xff, 0xd8, 0xff, ..] => Some("image/jpeg"),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some("image/webp"),
        _ => {
            let text = std::str::from_utf8(icon).ok()?.to_ascii_lowercase();
            let has_script = ["<script", "javascript:", "onload="]
                .iter()
                .any(|sign| text.contains(sign));
            (text.contains("<svg") && !has_script).then_some("image/svg+xml")
        }
    }
}
