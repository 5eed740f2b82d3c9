//! The text of a card, in whatever encoding an editor saved it.

/// The characters of Windows-1252 from 0x80 to 0x9F; all others are Latin-1's.
const WINDOWS: [char; 32] = [
    '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}', '\u{90}',
    '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
];

/// Signatures of documents that editors save instead of plain text, with advice for each.
const DOCUMENTS: [(&[u8], &str); 4] = [
    (
        b"{\\rtf",
        "this is formatted text (RTF): in TextEdit choose Format, Make Plain Text, then save it as bramble.toml",
    ),
    (
        b"PK\x03\x04",
        "this is a word processor document: save it as plain text (for example with Notepad or TextEdit)",
    ),
    (
        b"<!DOCTYPE",
        "this is a web page: copy only the settings into bramble.toml",
    ),
    (
        b"<html",
        "this is a web page: copy only the settings into bramble.toml",
    ),
];

/// A card's text.
pub(crate) struct Decoded {
    /// All of it. A byte-order mark is its first character.
    pub text: String,
    /// The lines, from 1 and in order, whose encoding was guessed to be Windows-1252.
    pub guessed: Vec<usize>,
}

/// Decodes UTF-8, or UTF-16 with or without a byte-order mark. Anything else is read as Windows-1252.
pub(crate) fn decode(bytes: &[u8]) -> Decoded {
    if let Some(unit) = utf16(bytes) {
        let units = bytes.as_chunks::<2>().0.iter().map(|pair| unit(*pair));
        let (mut text, mut guessed, mut line) = (String::with_capacity(bytes.len()), Vec::new(), 1);
        for letter in char::decode_utf16(units) {
            if letter.is_err() {
                guessed.push(line);
            }
            let letter = letter.unwrap_or(char::REPLACEMENT_CHARACTER);
            line += usize::from(letter == '\n');
            text.push(letter);
        }
        guessed.dedup();
        return Decoded { text, guessed };
    }
    let mut text = String::with_capacity(bytes.len());
    let (mut guessed, mut line) = (Vec::new(), 1);
    // Editors mix them: a line that was pasted may be the only one that is not in UTF-8.
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|byte| windows(*byte)));
        line += chunk.valid().matches('\n').count();
        if !chunk.invalid().is_empty() {
            guessed.push(line);
        }
    }
    guessed.dedup();
    Decoded { text, guessed }
}

/// Advice for a file that is not plain text.
pub(crate) fn document(bytes: &[u8]) -> Option<&'static str> {
    let known = DOCUMENTS.iter().find(|(start, _)| bytes.starts_with(start));
    known.map(|(_, advice)| *advice)
}

fn windows(byte: u8) -> char {
    match byte {
        0x80..=0x9f => WINDOWS[usize::from(byte) - 0x80],
        _ => char::from(byte),
    }
}

/// The byte order, if this is UTF-16.
fn utf16(bytes: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    let pairs = bytes.as_chunks::<2>().0;
    let half = pairs.len() / 2;
    match pairs.first()? {
        [0xff, 0xfe] => Some(u16::from_le_bytes),
        [0xfe, 0xff] => Some(u16::from_be_bytes),
        // Without a mark: settings are mostly ASCII, of which every other byte is zero.
        _ if pairs.iter().filter(|pair| pair[0] != 0 && pair[1] == 0).count() > half => {
            Some(u16::from_le_bytes)
        }
        _ if pairs.iter().filter(|pair| pair[0] == 0 && pair[1] != 0).count() > half => {
            Some(u16::from_be_bytes)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_in_every_encoding() {
        let text = "ssid = \"Café\"\r\n";
        let units: Vec<u16> = text.encode_utf16().collect();
        let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        for (bytes, guessed) in [
            (text.as_bytes().to_vec(), vec![]),
            (little.clone(), vec![]),
            (big.clone(), vec![]),
            (b"ssid = \"Caf\xe9\"\r\n".to_vec(), vec![1]),
        ] {
            let decoded = decode(&bytes);
            assert_eq!((decoded.text.as_str(), decoded.guessed), (text, guessed));
        }
        let marked = format!("\u{feff}{text}");
        assert_eq!(decode(&[vec![0xff, 0xfe], little].concat()).text, marked);
        assert_eq!(decode(&[vec![0xfe, 0xff], big].concat()).text, marked);
    }

    #[test]
    fn one_pasted_line_does_not_spoil_the_others() {
        let decoded = decode(b"# caf\xc3\xa9\n# caf\xe9, 5 \x80\n");
        assert_eq!(
            (decoded.text.as_str(), decoded.guessed),
            ("# café\n# café, 5 €\n", vec![2])
        );
    }

    #[test]
    fn half_a_letter_is_reported() {
        let units: Vec<u16> = "a\nb".encode_utf16().chain([0xd83d]).collect();
        let bytes: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let decoded = decode(&bytes);
        assert_eq!(
            (decoded.text.as_str(), decoded.guessed),
            ("a\nb\u{fffd}", vec![2])
        );
    }

    #[test]
    fn zeros_are_no_utf16() {
        assert_eq!(decode(&[0; 4]).text, "\0\0\0\0");
        assert_eq!(decode(b"").text, "");
        assert_eq!(decode(b"a").text, "a");
    }
}
