//! The TXT record in which a board announces itself. Any host on the LAN can send one.

use discovery::{Announcement, label};
use mdns_sd::TxtProperties;

/// The longest value that a board announces or reads, in bytes.
const MAX_VALUE: usize = 128;

/// Checks the data of a TXT record.
pub fn check(bytes: &[u8]) -> bool {
    any_text_can_be_announced(&String::from_utf8_lossy(bytes));
    let Some(board) = read(bytes) else {
        return false;
    };
    assert!(!board.board.is_empty());
    assert_eq!(read(&record(&board)).as_ref(), Some(&board));
    if let Some(host) = label(&board.hostname) {
        assert!(hickory_proto::rr::Name::from_ascii(&host).is_ok_and(|name| name.num_labels() == 1));
        assert!(board.hostname.to_ascii_lowercase().starts_with(&host));
    }
    true
}

fn any_text_can_be_announced(text: &str) {
    let own = Announcement {
        board: "b1".to_owned(),
        trouble: text.to_owned(),
        ..Announcement::default()
    };
    let heard = read(&record(&own)).expect("a board's own announcement is read");
    assert_eq!(heard.trouble, text[..text.floor_char_boundary(MAX_VALUE)]);
}

fn read(record: &[u8]) -> Option<Announcement> {
    let texts = TxtProperties::from(record);
    Announcement::read(2377, |key| texts.get_property_val_str(key).map(str::to_owned))
}

fn record(board: &Announcement) -> Vec<u8> {
    let mut record = Vec::new();
    for (key, value) in board.texts() {
        let text = format!("{key}={value}");
        record.push(u8::try_from(text.len()).expect("a text of a TXT record has at most 255 bytes"));
        record.extend(text.bytes());
    }
    record
}
