//! Pieces, the smallest units of `cargo lab test`, and the pieces of the first tier.

/// Tests that can run by themselves. Split a piece that takes longer than half an hour on two cores.
#[derive(Debug, PartialEq, Eq)]
pub struct Piece {
    pub name: &'static str,
    /// The time on two cores, without the needed pieces. The nightly run is divided by these times.
    pub minutes: u32,
    /// Earlier pieces that make what this piece runs.
    pub needs: &'static [&'static Piece],
    pub work: Work,
}

/// The work of a piece.
#[derive(Debug, PartialEq, Eq)]
pub enum Work {
    /// A step of the runner itself, with its description.
    BuiltIn(&'static str),
    /// The stories of nextest's profile `first-tier` that match this filter.
    FirstStories(&'static str),
    /// This partition of all other stories.
    OtherStories(&'static str),
    /// The unit tests and stories that match this filter, with containerd 2.
    Containerd2(&'static str),
    /// Lines of the shell.
    Shell(&'static [&'static str]),
    /// Lines of the shell that call `tests/vm/run`. These run the tests that this machine's kernel skips.
    Vm(&'static [&'static str]),
    /// Tests of `cargo lab image`, with the image of the piece `image-build`.
    Image(&'static [&'static str]),
    /// Tests of `cargo lab release`, with the files of the piece `release-build`.
    Release(&'static [&'static str]),
}

pub const fn piece(name: &'static str, minutes: u32, needs: &'static [&'static Piece], work: Work) -> Piece {
    Piece {
        name,
        minutes,
        needs,
        work,
    }
}

pub const SETUP: Piece = piece("setup", 1, &[], Work::BuiltIn("installs what is missing"));
pub const BUILD: Piece = piece(
    "build",
    14,
    &[&SETUP],
    Work::BuiltIn("compiles the daemon and the stories"),
);
pub const VERIFY: Piece = piece(
    "verify",
    25,
    &[],
    Work::BuiltIn("the checks of `cargo lab verify`"),
);
pub const UNIT: Piece = piece(
    "unit",
    6,
    &[&SETUP],
    Work::BuiltIn("`cargo test`, with ignored tests"),
);
pub const E2E: Piece = piece("e2e", 14, &[&BUILD], Work::FirstStories("not test(=short_chaos)"));
pub const CHAOS: Piece = piece("chaos", 3, &[&BUILD], Work::FirstStories("test(=short_chaos)"));

/// The pieces that CI runs for every change.
pub const FIRST_TIER: &[Piece] = &[SETUP, BUILD, VERIFY, UNIT, E2E, CHAOS];

/// The row of the final table for tests that are named on the command line.
pub const NAMED: Piece = piece("named", 0, &[&SETUP, &BUILD], Work::BuiltIn("single tests"));

impl Piece {
    pub fn is_or_needs(&self, other: &Piece) -> bool {
        self == other || self.needs.iter().any(|needed| needed.is_or_needs(other))
    }
}

impl Work {
    /// The lines that the shell runs. Work for nextest has none.
    pub fn commands(&self) -> Vec<String> {
        let only =
            |command: &str, tests: &[&str]| vec![format!("{command} --only {}", tests.join(" --only "))];

        match self {
            Work::Shell(lines) | Work::Vm(lines) => lines.iter().map(|&line| line.to_owned()).collect(),
            Work::Image(tests) => only("cargo lab image --image target/image/bramble-lab.img", tests),
            Work::Release(tests) => only("cargo lab release target/publish/trial", tests),
            _ => Vec::new(),
        }
    }

    /// One line for `--list`.
    pub fn description(&self) -> String {
        match self {
            Work::BuiltIn(text) => (*text).to_owned(),
            Work::FirstStories(filter) => format!("the first tier's stories: {filter}"),
            Work::OtherStories(partition) => format!("the other stories, partition {partition}"),
            Work::Containerd2(filter) => format!("with LAB_CONTAINERD=2: {filter}"),
            _ => self.commands().join("; "),
        }
    }
}
