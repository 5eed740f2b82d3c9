//! The second tier: its groups, and their pieces.

use super::pieces::{
    BUILD, FIRST_TIER, Piece, SETUP,
    Work::{Containerd2, Image, OtherStories, Release, Shell, Vm},
    piece,
};

/// The groups, in the order that they run in. A piece comes after the pieces that it needs.
pub const GROUPS: [(&str, &[Piece]); 7] = [
    ("stories", STORIES),
    ("upgrade", UPGRADE),
    ("kernel", KERNEL),
    ("failover", FAILOVER),
    ("image", IMAGE),
    ("release", RELEASE),
    ("misc", MISC),
];

/// The pieces of the second tier, in order.
pub fn second_tier() -> impl Iterator<Item = &'static Piece> {
    GROUPS.into_iter().flat_map(|(_, pieces)| pieces)
}

/// The pieces of both tiers, in order.
pub fn all_pieces() -> impl Iterator<Item = &'static Piece> {
    FIRST_TIER.iter().chain(second_tier())
}

/// Partitions by hash keep a story in its piece when other stories are added.
pub const STORIES: &[Piece] = &[
    piece("stories-1", 12, &[&BUILD], OtherStories("hash:1/4")),
    piece("stories-2", 22, &[&BUILD], OtherStories("hash:2/4")),
    piece("stories-3", 18, &[&BUILD], OtherStories("hash:3/4")),
    piece("stories-4", 24, &[&BUILD], OtherStories("hash:4/4")),
];

const UPGRADE: &[Piece] = &[piece(
    "upgrade",
    20,
    &[&BUILD],
    Shell(&[
        "cargo lab upgrade",
        "cargo lab upgrade --from 04db3721",
        "cargo lab upgrade --recorded",
    ]),
)];

pub const VM: Piece = piece(
    "vm",
    18,
    &[&BUILD],
    Vm(&[
        "tests/vm/run all",
        "tests/vm/run foreign-disks",
        "tests/vm/run changed-blocks",
        "tests/vm/run failover --program overwrite --from-local --only power --without-drain",
    ]),
);

const VM_KERNEL: Piece = piece("vm-kernel", 18, &[&BUILD], Vm(&["tests/vm/run build-kernel"]));
const VM_DAEMON: Piece = piece("vm-daemon", 23, &[&BUILD], Vm(&["tests/vm/run build-daemon"]));

const KERNEL: &[Piece] = &[
    VM,
    piece("vm-vpn", 21, &[&BUILD], Vm(&["tests/vm/run vpn"])),
    piece(
        "vm-disks",
        12,
        &[&BUILD],
        Vm(&["tests/vm/run disks", "tests/vm/run two-boards"]),
    ),
    piece("vm-ups", 12, &[&BUILD], Vm(&["tests/vm/run ups"])),
    piece("vm-shares", 13, &[&BUILD], Vm(&["tests/vm/run shares"])),
    VM_KERNEL,
    VM_DAEMON,
    piece("vm-units", 5, &[&VM_KERNEL], Vm(&["tests/vm/run units"])),
    piece(
        "vm-stories",
        20,
        &[&VM_KERNEL, &VM_DAEMON],
        Vm(&["tests/vm/run stories -E 'not test(backup_moments::)'"]),
    ),
    // Twenty backups and restores on that kernel's one core.
    piece(
        "vm-moments",
        20,
        &[&VM_KERNEL, &VM_DAEMON],
        Vm(&["tests/vm/run stories -E 'test(backup_moments::)'"]),
    ),
];

const FAILOVER: &[Piece] = &[
    piece("failover-faults", 9, &[&BUILD], Vm(&["tests/vm/run failover"])),
    piece(
        "failover-data",
        22,
        &[&BUILD],
        Vm(&[
            "tests/vm/run failover --program postgres --only power --without-drain",
            "tests/vm/run failover --program overwrite --only all --without-drain --lose-both",
        ]),
    ),
    piece("failover-app", 24, &[&BUILD], Vm(&["tests/vm/run protected-app"])),
    piece(
        "failover-moves",
        10,
        &[&BUILD],
        Vm(&["MACHINES= tests/vm/run failover --routed --only power --without-drain --third-board"]),
    ),
];

const IMAGE_BUILD: Piece = piece(
    "image-build",
    40,
    &[&SETUP],
    Shell(&[
        "image/build --install-tools && cross/build && cargo lab instructions \
         && image/build --base debian --version lab --compress none && image/test",
    ]),
);

/// For tests that also run this machine's `bramble` command.
const BOTH_BUILDS: &[&Piece] = &[&BUILD, &IMAGE_BUILD];

const IMAGE: &[Piece] = &[
    IMAGE_BUILD,
    piece("image-pi3", 12, &[&IMAGE_BUILD], Image(&["raspi3b", "shell"])),
    piece(
        "image-bases",
        6,
        &[&IMAGE_BUILD],
        Shell(&["image/test-raspberrypi", "image/test-raspios"]),
    ),
    piece(
        "image-debian13",
        4,
        &[&IMAGE_BUILD],
        Shell(&["image/test-debian13"]),
    ),
    piece("image-disks", 15, &[&IMAGE_BUILD], Image(&["boot-disks"])),
    piece(
        "image-move",
        22,
        &[&IMAGE_BUILD],
        Image(&["move-system", "move-update"]),
    ),
    piece("image-move-cuts", 8, &[&IMAGE_BUILD], Image(&["move-cuts"])),
    piece("image-move-scripts", 2, &[&SETUP], Shell(&["image/test-move"])),
    piece("image-small", 12, &[&IMAGE_BUILD], Image(&["small"])),
    piece("image-sleep", 5, &[&IMAGE_BUILD], Image(&["sleep"])),
    piece("image-imager", 10, &[&IMAGE_BUILD], Image(&["imager"])),
    piece("image-status", 11, &[&IMAGE_BUILD], Image(&["status"])),
    piece("image-wifi", 8, &[&IMAGE_BUILD], Image(&["wifi"])),
    piece(
        "image-settings",
        16,
        &[&IMAGE_BUILD],
        Image(&["settings", "settings-boot"]),
    ),
    piece(
        "image-settings-wifi",
        11,
        &[&IMAGE_BUILD],
        Image(&["settings-wifi"]),
    ),
    piece(
        "image-settings-update",
        10,
        BOTH_BUILDS,
        Image(&["settings-update"]),
    ),
    piece(
        "image-devices",
        12,
        &[&IMAGE_BUILD],
        Image(&["clocks", "devices"]),
    ),
    piece("image-healing", 8, &[&IMAGE_BUILD], Image(&["healing"])),
    piece("image-cuts", 18, &[&IMAGE_BUILD], Image(&["cuts"])),
    piece("image-home", 23, BOTH_BUILDS, Image(&["home"])),
    piece(
        "image-update",
        20,
        BOTH_BUILDS,
        Image(&["update", "update-url", "old-eeprom"]),
    ),
    piece("image-update-cuts", 15, BOTH_BUILDS, Image(&["update-cuts"])),
    piece("image-trial", 16, BOTH_BUILDS, Image(&["trial-cuts"])),
    piece("image-rolling", 28, BOTH_BUILDS, Image(&["rolling"])),
];

const RELEASE_BUILD: Piece = piece(
    "release-build",
    25,
    BOTH_BUILDS,
    Shell(&[
        "image/release --trial --amd64 \"$BRAMBLE_BIN\" && cargo lab release target/publish/trial --prepare",
    ]),
);

const RELEASE: &[Piece] = &[
    RELEASE_BUILD,
    piece(
        "release-boot",
        28,
        &[&RELEASE_BUILD],
        Release(&["over-release", "package", "boot", "cluster"]),
    ),
    piece("release-pi3", 17, &[&RELEASE_BUILD], Release(&["raspi3b"])),
];

/// Uses the compiler and the features of the piece `build`, so that no library is compiled again.
const SIMULATIONS: &str = "BRAMBLE_THOROUGH=1 RUSTC_WORKSPACE_WRAPPER=clippy-driver \
    cargo test --workspace --test simulated -- --include-ignored";

/// The crates that call containerd, and the stories of containers and images.
const ENGINE: &str = "package(bramble-containerd) | package(bramble-images) | package(bramble-runtime) \
    | binary(clusters) & (test(#board::*) | test(#images::*) | test(#shared::one_board_runs_services*))";

const FUZZ: &str = "PATH=$PWD/target/lab/tools/cargo-fuzz/bin:$PATH; { command -v cargo-fuzz \
    || cargo install --locked --debug --root target/lab/tools/cargo-fuzz cargo-fuzz; } \
    && tests/fuzz/run --seconds 20";

const MISC: &[Piece] = &[
    piece("simulations", 3, &[&BUILD], Shell(&[SIMULATIONS])),
    piece(
        "chaos-long",
        12,
        &[&BUILD],
        Shell(&["cargo lab chaos --minutes 10 --seed 7"]),
    ),
    piece("containerd2", 3, &[&BUILD], Containerd2(ENGINE)),
    piece("scripts", 2, &[&SETUP], Shell(&["hardware/test"])),
    piece("cross", 3, &[&SETUP], Shell(&["cross/test --quick"])),
    piece("laptops", 4, &[], Shell(&["cross/laptops"])),
    piece("fuzz", 11, &[], Shell(&[FUZZ])),
    piece("install", 9, &[&SETUP], Shell(&["cargo lab install"])),
    piece("guest", 20, &[&SETUP], Shell(&["tests/lab/guest"])),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_partitions_cover_all_stories() {
        for (number, piece) in (1..).zip(STORIES) {
            let expected = format!("hash:{number}/{}", STORIES.len());
            assert!(
                matches!(piece.work, OtherStories(partition) if partition == expected),
                "{piece:?}"
            );
        }
    }

    #[test]
    fn a_pull_request_runs_all_stories() {
        let workflow = include_str!("../../../../../.github/workflows/push.yml");
        let names: Vec<&str> = STORIES.iter().map(|piece| piece.name).collect();
        assert!(workflow.contains(&format!("piece: [{}]", names.join(", "))));
    }

    #[test]
    fn the_readme_lists_every_group() {
        let readme = include_str!("../../../README.md");
        for (name, _) in GROUPS {
            assert!(readme.contains(&format!("\n| `{name}` |")), "{name}");
        }
    }
}
