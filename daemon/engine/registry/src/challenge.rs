//! The `WWW-Authenticate` headers of a registry (RFC 9110, 11.6.1).

/// One way in that a registry offers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Challenge {
    /// In lower case: `basic`, `bearer`.
    pub scheme: String,
    parameters: Vec<(String, String)>,
}

impl Challenge {
    /// A parameter's value; names are the same in any case.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        let mut all = self.parameters.iter();
        let (_, value) = all.find(|(known, _)| known.eq_ignore_ascii_case(name))?;
        Some(value)
    }
}

/// All challenges of all headers, `bearer` first: it is what a registry prefers where it offers both.
pub(super) fn read<'h>(headers: impl IntoIterator<Item = &'h str>) -> Vec<Challenge> {
    let mut all = Vec::new();
    for header in headers {
        read_one(header, &mut all);
    }
    all.sort_by_key(|challenge: &Challenge| challenge.scheme != "bearer");
    all
}

fn read_one(header: &str, all: &mut Vec<Challenge>) {
    let mut rest = header;
    let first = all.len();
    loop {
        rest = rest.trim_start_matches([' ', '\t', ',']);
        let end = rest.find([' ', '\t', ',', '=']).unwrap_or(rest.len());
        let (word, after) = rest.split_at(end);
        let after = after.trim_start_matches([' ', '\t']);
        let Some(value) = after.strip_prefix('=') else {
            if word.is_empty() {
                return;
            }
            all.push(Challenge {
                scheme: word.to_ascii_lowercase(),
                parameters: Vec::new(),
            });
            rest = after;
            continue;
        };
        let (value, after) = value_of(value.trim_start_matches([' ', '\t']));
        // What comes before any scheme belongs to nothing.
        if let Some(challenge) = all.get_mut(first..).and_then(<[_]>::last_mut) {
            challenge.parameters.push((word.to_owned(), value));
        }
        rest = after;
    }
}

/// A value, in quotation marks or not, and what follows it.
fn value_of(text: &str) -> (String, &str) {
    let Some(quoted) = text.strip_prefix('"') else {
        let (value, after) = text.split_at(text.find([' ', '\t', ',']).unwrap_or(text.len()));
        return (value.to_owned(), after);
    };
    let (mut value, mut letters) = (String::new(), quoted.char_indices());
    while let Some((at, letter)) = letters.next() {
        match letter {
            '"' => return (value, &quoted[at + 1..]),
            '\\' => value.extend(letters.next().map(|(_, letter)| letter)),
            letter => value.push(letter),
        }
    }
    (value, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_challenges_of_all_headers_are_read() {
        let all = read([
            "Negotiate, Basic realm=\"a, b\"",
            "BEARER Realm = \"https://x/token\",service=y , scope=\"repository:a:pull,push\"",
        ]);
        let schemes: Vec<_> = all.iter().map(|one| one.scheme.as_str()).collect();
        assert_eq!(schemes, ["bearer", "negotiate", "basic"]);
        assert_eq!(all[0].parameter("realm"), Some("https://x/token"));
        assert_eq!(all[0].parameter("service"), Some("y"));
        assert_eq!(all[0].parameter("scope"), Some("repository:a:pull,push"));
        assert_eq!(all[2].parameter("realm"), Some("a, b"));
        assert_eq!(all[2].parameter("scope"), None);
    }

    #[test]
    fn nonsense_is_no_trouble() {
        for (text, count) in [
            ("", 0),
            (",,", 0),
            ("=", 0),
            ("a=b", 0),
            ("Basic", 1),
            ("Basic realm=\"x\\", 1),
            ("Negotiate YWJj==, Basic", 2),
            ("Bearer =", 0),
        ] {
            assert_eq!(read([text]).len(), count, "{text}");
        }
        assert_eq!(
            read(["Basic realm=\"a\\\"b\""])[0].parameter("realm"),
            Some("a\"b")
        );
    }
}
