//! The order of names as people count. Pure.

/// The key by which names are sorted: `home-2` comes before `home-10`. Each part is text, and the length and digits of the number behind it.
pub(crate) fn key(name: &str) -> Vec<(String, usize, String)> {
    let (mut parts, mut rest) = (Vec::new(), name);
    while !rest.is_empty() {
        let number = rest.find(|letter: char| letter.is_ascii_digit());
        let (text, from_number) = rest.split_at(number.unwrap_or(rest.len()));
        let end = from_number.find(|letter: char| !letter.is_ascii_digit());
        let (digits, after) = from_number.split_at(end.unwrap_or(from_number.len()));
        let digits = digits.trim_start_matches('0');
        parts.push((text.to_owned(), digits.len(), digits.to_owned()));
        rest = after;
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_in_names_count() {
        let sorted = [
            "",
            "home",
            "home-2",
            "home-03",
            "home-10",
            "home-10-a",
            "home-10-b2",
            "home-99999999999999999999",
            "shed",
            "مطبخ-1",
        ];
        let mut names = sorted;
        names.reverse();
        names.sort_by_cached_key(|name| key(name));
        assert_eq!(names, sorted);
    }
}
