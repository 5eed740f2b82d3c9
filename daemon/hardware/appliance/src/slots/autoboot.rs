//! `autoboot.txt`, which tells the Pi's firmware which partition to boot by default, and which for a trial boot. Pure.
//!
//! Source: "autoboot.txt" in Raspberry Pi's documentation of `config.txt`. The firmware reads at most 512 bytes of it.

use crate::slots::Slot;

/// One sector, which is all that the firmware reads.
pub const SECTOR: usize = 512;

/// The file's content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Autoboot {
    /// The slot that boots unless a trial boot was requested.
    pub usual: Slot,
    /// The file's problem, if it has one.
    pub problem: Option<String>,
}

/// The file's text for a default slot. The length is constant, so that the file can be overwritten in place.
pub fn render(usual: Slot) -> String {
    format!(
        "[all]\ntryboot_a_b=1\nboot_partition={}\n[tryboot]\nboot_partition={}\n",
        usual.boot_partition(),
        usual.other().boot_partition()
    )
}

/// Parses the file. An unreadable file is reported, and means slot A, as on a new card.
pub fn read(text: &[u8]) -> Autoboot {
    match parse(text) {
        Ok(usual) => Autoboot { usual, problem: None },
        Err((usual, problem)) => Autoboot {
            usual: usual.unwrap_or(Slot::A),
            problem: Some(format!("autoboot.txt: {problem}")),
        },
    }
}

/// The default slot; or the problem, with the slot if it is known.
fn parse(text: &[u8]) -> Result<Slot, (Option<Slot>, String)> {
    if text.len() > SECTOR {
        let problem = format!("{} bytes, but the firmware reads only {SECTOR}", text.len());
        return Err((None, problem));
    }
    let text = std::str::from_utf8(text).map_err(|_| (None, "not a text".to_owned()))?;
    // Lines before the first section belong to `[all]`.
    let (mut section, mut usual, mut tried, mut both) = ("all".to_owned(), None, None, false);
    for line in text.lines().map(str::trim) {
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            section = name.trim().to_ascii_lowercase();
            continue;
        }
        let Some((key, value)) = line.split_once('=') else {
            continue;
        };
        match (section.as_str(), key.trim(), value.trim()) {
            ("all", "boot_partition", number) => usual = Some(number),
            ("tryboot", "boot_partition", number) => tried = Some(number),
            ("all", "tryboot_a_b", value) => both = value == "1",
            _ => {}
        }
    }
    let slot = |number: Option<&str>| Slot::of_boot_partition(number?.parse().ok()?);
    let Some(found) = slot(usual) else {
        let said = usual.unwrap_or("nothing");
        return Err((
            None,
            format!("boot_partition is {said}, but must be 2 (slot A) or 3 (slot B)"),
        ));
    };
    if slot(tried) != Some(found.other()) {
        let problem = format!(
            "[tryboot] does not name slot {}, so that slot cannot be booted on trial",
            found.other()
        );
        return Err((Some(found), problem));
    }
    if !both {
        return Err((
            Some(found),
            "tryboot_a_b=1 is missing: trial boots are not possible".to_owned(),
        ));
    }
    Ok(found)
}

/// The bytes to overwrite a file of this length with. A longer file is padded with empty lines, so that its length stays; a shorter file
/// grows.
pub fn over(usual: Slot, length: u64) -> Vec<u8> {
    let mut text = render(usual).into_bytes();
    if let Ok(length) = usize::try_from(length)
        && (text.len()..=SECTOR).contains(&length)
    {
        text.resize(length, b'\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn the_file_is_as_the_image_has_it() {
        let text = "[all]\ntryboot_a_b=1\nboot_partition=2\n[tryboot]\nboot_partition=3\n";
        assert_eq!(render(Slot::A), text);
        for slot in [Slot::A, Slot::B] {
            let read = read(render(slot).as_bytes());
            assert_eq!((read.usual, read.problem), (slot, None));
            assert_eq!(render(slot).len(), render(slot.other()).len());
        }
    }

    #[test]
    fn edited_files_are_read() {
        let text = b"tryboot_a_b=1\r\nboot_partition = 3\r\n# spare\r\n[ TRYBOOT ]\r\nboot_partition=2\r\n[pi5]\r\nboot_partition=9";
        let read = read(text);
        assert_eq!((read.usual, read.problem), (Slot::B, None));
    }

    #[test]
    fn errors_are_explained() {
        for (text, usual, problem) in [
            (&b""[..], Slot::A, "nothing"),
            (b"\xff\xfe", Slot::A, "not a text"),
            (b"[all]\nboot_partition=7", Slot::A, "is 7"),
            (b"[all]\nboot_partition=3", Slot::B, "does not name slot A"),
            (
                b"[all]\nboot_partition=3\n[tryboot]\nboot_partition=3",
                Slot::B,
                "does not name slot A",
            ),
            (
                b"[all]\nboot_partition=3\n[tryboot]\nboot_partition=2",
                Slot::B,
                "tryboot_a_b",
            ),
            (&[b' '; 600], Slot::A, "600 bytes"),
        ] {
            let read = read(text);
            assert_eq!(read.usual, usual);
            let said = read.problem.unwrap_or_default();
            assert!(said.contains(problem), "{said}");
        }
    }

    proptest! {
        #[test]
        fn no_file_is_too_strange(text: Vec<u8>) {
            read(&text);
        }

        #[test]
        fn overwriting_keeps_the_length_where_it_can(length in 0u64..2000, b: bool) {
            let slot = if b { Slot::B } else { Slot::A };
            let text = over(slot, length);
            prop_assert!(text.len() <= SECTOR);
            if (64..=512).contains(&length) {
                prop_assert_eq!(text.len() as u64, length);
            }
            prop_assert_eq!(read(&text), Autoboot { usual: slot, problem: None });
        }
    }
}
