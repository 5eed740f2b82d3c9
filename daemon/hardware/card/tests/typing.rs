//! Cards as people save them: in other encodings, with what editors and web pages make of quotes and spaces, typed in other ways.
//! Each gives what the clean card gives, without a problem.

#![allow(clippy::unwrap_used, reason = "a test may stop where it finds nonsense")]

use bramble_card::{CardSecret, Reading, WithoutSecret, read, read_bytes, remove_secret, text_of};

const CARD: &str = r#"# My first cluster
cluster = "home"
join-key = "correct horse battery"
boards = 3
hostname = "kitchen"
timezone = "Europe/Berlin"
led = true
api-tls = "off"

[labels]
zone = "north"

[wifi]
ssid = "Café"
passphrase = "hunter2222"
country = "DE"
hidden = false

[network]
dns = ["192.168.1.1"]
"#;

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

fn windows(text: &str) -> Vec<u8> {
    text.chars().map(|letter| u8::try_from(letter).unwrap()).collect()
}

fn same(what: &str, bytes: &[u8]) {
    let reading = read_bytes(bytes);
    assert_eq!(reading.problems, [], "{what}");
    assert_eq!(reading.card, read(CARD).card, "{what}");
}

#[test]
fn however_it_is_encoded() {
    same("clean", CARD.as_bytes());
    let marked = format!("\u{feff}{CARD}");
    same("UTF-8 with a mark, as Notepad saves it", marked.as_bytes());
    same("Notepad's Unicode", &utf16(&marked, u16::to_le_bytes));
    same("Notepad's Unicode big endian", &utf16(&marked, u16::to_be_bytes));
    same("UTF-16 without a mark", &utf16(CARD, u16::to_le_bytes));
    same("Windows' line ends", CARD.replace('\n', "\r\n").as_bytes());
    same("old Macs' line ends", CARD.replace('\n', "\r").as_bytes());
    let mut mixed = CARD.as_bytes().to_vec();
    mixed[2] = 0xe9;
    same("a pasted comment in another encoding", &mixed);
}

#[test]
fn letters_of_a_code_page_are_taken_for_western_ones_and_named() {
    let Reading {
        card,
        problems,
        guessed,
        ..
    } = read_bytes(&windows(CARD));
    assert_eq!(card, read(CARD).card);
    assert!(guessed);
    let texts: Vec<String> = problems.iter().map(ToString::to_string).collect();
    assert_eq!(
        texts,
        [
            "line 14: wifi.ssid = \"Café\": some characters may be wrong, because this file is not UTF-8: save \
             it again with UTF-8 encoding"
        ]
    );
    // In a comment they harm nobody.
    let card = CARD.replace("Café", "Cafe").replace("My first", "Mein schönster");
    let reading = read_bytes(&windows(&card));
    assert_eq!((reading.problems, reading.guessed), (Vec::new(), false));
}

#[test]
fn however_it_is_typed() {
    for (what, from, to) in [
        ("TextEdit's quotes", "\"home\"", "“home”"),
        ("German quotes", "\"home\"", "„home“"),
        ("one curly quote", "\"home\"", "\"home”"),
        ("curly quotes in a list", "[\"192.168.1.1\"]", "[“192.168.1.1”]"),
        ("a no-break space", "cluster = ", "cluster\u{a0}=\u{a0}"),
        (
            "a no-break space in a text",
            "correct horse",
            "correct\u{a0}horse",
        ),
        ("an invisible space", "boards", "\u{200b}boards"),
        ("a number in quotes", "= 3", "= \"3\""),
        ("yes for true", "= true", "= yes"),
        ("True for true", "= true", "= True"),
        ("no in quotes for false", "= false", "= \"no\""),
        ("no quotes", "\"kitchen\"", "kitchen"),
        (
            "no quotes around words",
            "\"correct horse battery\"",
            "correct horse battery",
        ),
        ("no list", "[\"192.168.1.1\"]", "\"192.168.1.1\""),
        ("capitals in a key", "boards", "Boards"),
        ("an underscore", "join-key", "join_key"),
        ("capitals in a table", "[wifi]", "[Wi-Fi]"),
        ("a country in small letters", "\"DE\"", "\"de\""),
        ("capitals in a value", "\"off\"", "\"OFF\""),
        ("a Markdown fence", "# My first cluster\n", "```toml\n"),
        ("a space at the end", "= 3\n", "= 3 \n"),
    ] {
        let card = CARD.replace(from, to);
        assert_ne!(card, CARD, "{what}");
        same(what, card.as_bytes());
        same(
            what,
            &utf16(
                &format!("\u{feff}{}", card.replace('\n', "\r\n")),
                u16::to_le_bytes,
            ),
        );
    }
}

#[test]
fn no_plain_text_is_named_as_what_it_is() {
    for (bytes, says) in [
        (&b"{\\rtf1\\ansi cluster = \"home\"}"[..], "Make Plain Text"),
        (b"PK\x03\x04 and more", "word processor"),
        (b"<!DOCTYPE html>", "web page"),
    ] {
        let reading = read_bytes(bytes);
        assert!(
            !reading.whole && reading.problems[0].text.contains(says),
            "{reading:?}"
        );
    }
}

#[test]
fn secrets_leave_such_a_card_too() {
    let card = CARD
        .replace('"', "”")
        .replace("join-key", "Join_Key")
        .replace("[wifi]", "[WiFi]");
    let text = text_of(&utf16(&format!("\u{feff}{card}"), u16::to_le_bytes)).unwrap();
    for (what, secret) in [
        (CardSecret::JoinKey, "correct horse"),
        (CardSecret::Passphrase, "hunter2222"),
    ] {
        let WithoutSecret::Text(left) = remove_secret(&text, what, "kept") else {
            panic!("{what:?} stays");
        };
        assert!(
            !left.contains(secret) && left.contains("My first cluster"),
            "{left}"
        );
        assert_eq!(read(&left).problems, []);
    }
}
