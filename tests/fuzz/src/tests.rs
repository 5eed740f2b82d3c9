//! The property tests: each target's seeds as they are, and mutations of them.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::{Config, TestRunner};
use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};

/// Texts that parsers tend to get wrong.
const AWKWARD: [&str; 20] = [
    "",
    " ",
    "\n",
    "\r",
    "\0",
    "\"",
    "\\",
    "\\n",
    "é",
    "“",
    "\u{feff}",
    "\u{a0}",
    "..",
    "/",
    "=",
    "-1",
    "0",
    "null",
    "4294967295",
    "18446744073709551615",
];

/// Defines a test for each target, and the list of their names.
macro_rules! targets {
    ($($target:ident: $test:ident,)*) => {
        const TARGETS: &[&str] = &[$(stringify!($target)),*];
        $(
            #[test]
            fn $test() {
                holds(stringify!($target), crate::$target::check);
            }
        )*
    };
}

targets! {
    announcement: announcements_are_bounded_and_come_back,
    any_case: the_case_of_json_names_makes_no_difference,
    archive: an_archive_stays_inside_its_volume,
    card: any_card_is_read_and_written_again,
    constraint: constraints_follow_their_grammar,
    dns: any_dns_message_gets_a_well_formed_reply_or_none,
    image_name: image_names_follow_dockers_grammar_and_come_back,
    mdns_answer: mdns_answers_give_only_usable_addresses,
    move_stream: a_move_stays_inside_its_volume_and_is_whole_or_refused,
    template: templates_are_bounded_and_keep_their_scopes,
}

/// CI does not compile the fuzz targets, so they must not have any code of their own.
#[test]
fn each_property_has_a_fuzz_target_that_only_calls_it() {
    let read = |name: &str| fs::read_to_string(folder().join(name)).unwrap();
    let manifest: toml::Table = read("Cargo.toml").parse().unwrap();
    let programs = manifest["bin"].as_array().unwrap().iter();
    let programs: Vec<_> = programs.map(|bin| bin["name"].as_str().unwrap()).collect();
    assert_eq!(programs, TARGETS);
    for target in TARGETS {
        let source = read(&format!("fuzz_targets/{target}.rs"));
        let call = format!("    bramble_fuzz::{target}::check(bytes);");
        let expected = [
            "#![no_main]",
            "",
            "libfuzzer_sys::fuzz_target!(|bytes| {",
            &call,
            "});",
        ];
        assert_eq!(source.lines().skip(1).collect::<Vec<_>>(), expected);
    }
}

fn holds(target: &str, check: fn(&[u8]) -> bool) {
    let files = fs::read_dir(folder().join("seeds").join(target)).unwrap();
    let mut files: Vec<PathBuf> = files.map(|file| file.unwrap().path()).collect();
    files.sort();
    let seeds: Vec<Vec<u8>> = files.iter().map(|file| fs::read(file).unwrap()).collect();
    let fails = |seed: &[u8]| std::panic::catch_unwind(|| check(seed)).is_err();
    let failed: Vec<_> = files
        .iter()
        .zip(&seeds)
        .filter(|(_, seed)| fails(seed))
        .map(|(file, _)| file)
        .collect();
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");

    let cases = 4 * Config::default().cases;
    let mut runner = TestRunner::new(Config {
        cases,
        failure_persistence: None,
        ..Config::default()
    });
    let accepted = Cell::new(0);
    let outcome = runner.run(&mutations(seeds), |Input(bytes)| {
        accepted.set(accepted.get() + u32::from(check(&bytes)));
        Ok(())
    });
    if let Err(failure) = outcome {
        panic!("{failure}");
    }
    println!("{target}: {} of {cases} inputs accepted", accepted.get());
    assert!(
        accepted.get() >= cases / 100,
        "too few inputs get past the parser's first checks"
    );
}

fn folder() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Bytes that print as a byte string.
struct Input(Vec<u8>);

impl std::fmt::Debug for Input {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "b\"{}\"", self.0.escape_ascii())
    }
}

/// The part of an input that an edit replaces.
#[derive(Clone, Copy, Debug)]
enum Span {
    Nothing,
    Byte,
    Word,
    Line,
    Rest,
}

impl Span {
    /// The range of this kind around a position.
    fn around(self, bytes: &[u8], at: Index) -> std::ops::Range<usize> {
        let at = at.index(bytes.len() + 1);
        let is_end: fn(&u8) -> bool = match self {
            Self::Nothing => return at..at,
            Self::Byte => return at..bytes.len().min(at + 1),
            Self::Rest => return at..bytes.len(),
            Self::Word => |byte| !byte.is_ascii_alphanumeric(),
            Self::Line => |byte| *byte == b'\n',
        };
        let start = bytes[..at].iter().rposition(is_end).map_or(0, |end| end + 1);
        start
            ..bytes[at..]
                .iter()
                .position(is_end)
                .map_or(bytes.len(), |end| at + end)
    }
}

/// A seed with up to three edits. Each puts in a random byte, an awkward text, or a part of some seed.
fn mutations(seeds: Vec<Vec<u8>>) -> impl Strategy<Value = Input> {
    let span = select(vec![
        Span::Nothing,
        Span::Byte,
        Span::Word,
        Span::Word,
        Span::Line,
        Span::Rest,
    ]);
    let borrowed = (span.clone(), select(seeds.clone()), any::<Index>());
    let edit = prop_oneof![
        any::<u8>().prop_map(|byte| (Span::Byte, vec![byte])),
        (span, select(AWKWARD.to_vec())).prop_map(|(span, text)| (span, text.as_bytes().to_vec())),
        borrowed.prop_map(|(span, seed, at)| (span, seed[span.around(&seed, at)].to_vec())),
    ];
    let edits = prop::collection::vec((any::<Index>(), edit), 1..4);
    (select(seeds), edits).prop_map(|(mut bytes, edits)| {
        for (at, (span, with)) in edits {
            bytes.splice(span.around(&bytes, at), with);
        }
        Input(bytes)
    })
}
