//! The parts of `cargo lab test`: what each one runs, and which changes call for it.

/// A part of the tests. Split a part that takes longer than half an hour on two cores.
#[derive(Debug, PartialEq, Eq)]
pub struct Part {
    pub name: &'static str,
    pub covers: &'static str,
    /// Its time on two cores, without the parts that it needs. The nightly run is divided by it.
    pub minutes: u32,
    /// Earlier parts that make what this part runs.
    pub needs: &'static [&'static Part],
    /// Beginnings of the paths whose changes call for a part of the second tier.
    pub paths: &'static [&'static [&'static str]],
    pub work: Work,
}

/// The work of a part.
#[derive(Debug, PartialEq, Eq)]
pub enum Work {
    /// The runner's own.
    BuiltIn,
    /// The tests that need root and match this filter of nextest.
    Clusters(&'static str),
    /// Lines of the shell.
    Commands(&'static [&'static str]),
    /// Lines of the shell that call `tests/vm/run`. These run the tests that this machine's kernel skips.
    OtherKernel(&'static [&'static str]),
}

const fn first_tier(
    name: &'static str,
    covers: &'static str,
    minutes: u32,
    needs: &'static [&'static Part],
    work: Work,
) -> Part {
    Part {
        name,
        covers,
        minutes,
        needs,
        paths: &[],
        work,
    }
}

pub const SETUP: Part = first_tier("setup", "Installs what is missing", 1, &[], Work::BuiltIn);
pub const BUILD: Part = first_tier(
    "build",
    "Compiles the daemon and the tests of clusters",
    14,
    &[&SETUP],
    Work::BuiltIn,
);
pub const VERIFY: Part = first_tier(
    "verify",
    "Format, lints, workflows and imports",
    25,
    &[],
    Work::BuiltIn,
);
pub const UNIT: Part = first_tier(
    "unit",
    "The tests of `cargo test`, and those that need root or tools",
    6,
    &[&SETUP],
    Work::BuiltIn,
);
pub const E2E: Part = first_tier(
    "e2e",
    "Whole clusters and networks, the manual's commands, the stored state of every release",
    14,
    &[&BUILD],
    Work::BuiltIn,
);
pub const CHAOS: Part = first_tier(
    "chaos",
    "Random faults, the same in each run",
    3,
    &[&BUILD],
    Work::Clusters("test(=short_chaos)"),
);

/// The parts that CI runs for every change.
pub const FIRST_TIER: [&Part; 6] = [&SETUP, &BUILD, &VERIFY, &UNIT, &E2E, &CHAOS];

const LIBRARIES: &[&str] = &["Cargo.lock", "Cargo.toml"];
const STORE: &[&str] = &[
    "daemon/model",
    "daemon/management",
    "daemon/cluster/state",
    "daemon/cluster/store",
    "daemon/cluster/rpc",
];
const SYSTEM: &[&str] = &[
    "image",
    "daemon/hardware",
    "tests/machine",
    "tests/lab/src/verbs/image",
];
const UPDATES: &[&str] = &[
    "daemon/clients/cli/src/update",
    "daemon/clients/workflows/src/update",
    "daemon/api/server/src/routes/updates",
    "daemon/cluster/plan/src/operations/system",
    "daemon/controllers/src/operations/system",
    "daemon/management/src/rollout",
];
const REPLICATION: &[&str] = &[
    "daemon/storage/drbd",
    "daemon/cluster/plan/src/volumes",
    "tests/vm",
];
const OUTSIDE: &[&str] = &[
    "daemon/clients/workflows/src/device.rs",
    "daemon/cluster/controlapi/src/remote",
    "daemon/cluster/node/src/gateway.rs",
    "daemon/network/dataplane/src/gateway.rs",
    "daemon/network/netstate/src/gateway.rs",
];
const FAILOVER: &[&str] = &["tests/lab/src/verbs/failover"];

pub const VM: Part = Part {
    name: "vm",
    covers: "DRBD, WireGuard, SCTP and FAT on Debian's kernel; a volume becomes replicated and fails over",
    minutes: 12,
    needs: &[&BUILD],
    paths: &[
        REPLICATION,
        &[
            "daemon/network",
            "daemon/hardware/appliance",
            "daemon/storage/backup/src/changed_blocks",
            "daemon/storage/disks",
            "daemon/storage/volumes",
        ],
    ],
    work: Work::OtherKernel(&[
        "tests/vm/run all",
        "tests/vm/run foreign-disks",
        "tests/vm/run changed-blocks",
        "tests/vm/run failover --program overwrite --from-local --only power --without-drain",
    ]),
};

const IMAGE_BUILD: Part = Part {
    name: "image-build",
    covers: "The release daemon for aarch64 and an image with it, checked without starting it",
    minutes: 40,
    needs: &[&SETUP],
    paths: &[SYSTEM, LIBRARIES, &["cross"]],
    work: Work::Commands(&[
        "image/build --install-tools && cross/build && cargo lab instructions && image/build --base debian --version lab --compress none && image/test",
    ]),
};

const RELEASE_BUILD: Part = Part {
    name: "release-build",
    covers: "The files of a release, and the image of the last release",
    minutes: 16,
    needs: &[&BUILD, &IMAGE_BUILD],
    paths: &[],
    work: Work::Commands(&[
        "image/release --trial --amd64 \"$BRAMBLE_BIN\" && cargo lab release target/publish/trial --prepare",
    ]),
};

/// The parts that `--all` adds, in their order.
pub const SECOND_TIER: &[&Part] = &[
    &Part {
        name: "clients",
        covers: "Three releases of the docker command, docker-py, Ansible, OpenTofu, Compose, buildx and Prometheus",
        minutes: 8,
        needs: &[&BUILD],
        paths: &[&["daemon/api", "daemon/engine", "tests/clients"]],
        work: Work::Clusters("package(bramble-clients) and not test(/^manual::/)"),
    },
    &Part {
        name: "e2e-lan",
        covers: "Clusters whose boards change their addresses, or are behind routers",
        minutes: 1,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/network",
            "daemon/cluster/node",
            "daemon/cluster/rpc",
            "tests/e2e/tests/addresses",
            "tests/e2e/tests/discovery",
            "tests/e2e/tests/routed",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^(addresses|discovery|routed)::/)"),
    },
    &Part {
        name: "e2e-outside",
        covers: "Names for the LAN, a tunnel, the sign-in before routes, dynamic DNS",
        minutes: 2,
        needs: &[&BUILD],
        paths: &[
            OUTSIDE,
            &[
                "daemon/cluster/plan/src/apps/entrances.rs",
                "daemon/cluster/plan/src/review/exposure.rs",
                "daemon/network/acme",
                "daemon/network/proxy",
                "daemon/spec/src/port_exposure.rs",
                "tests/e2e/tests/outside.rs",
                "tests/e2e/tests/sign_in.rs",
                "tests/e2e/programs/sign_in_app.py",
                "tests/e2e/tests/visitors.rs",
                "daemon/model/src/route/proxies.rs",
                "daemon/network/netstate/src/rules/vouching.rs",
            ],
        ],
        work: Work::Clusters("package(bramble-e2e) and test(/^(outside|sign_in|visitors)::/)"),
    },
    &Part {
        name: "e2e-guards",
        covers: "Hiccups, half-closed connections and hangs; the floating address without a manager; where secrets, keys and trust go",
        minutes: 2,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/api/server/src/roles.rs",
            "daemon/clients/web/src/access.rs",
            "daemon/cluster/agent",
            "daemon/cluster/manager/src/dispatcher",
            "daemon/engine/runtime",
            "daemon/network",
            "daemon/storage/disks",
            "tests/e2e/tests/hiccups",
            "tests/e2e/tests/trust",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^(hiccups|trust)::/)"),
    },
    &Part {
        name: "e2e-backups",
        covers: "Backups of busy apps at one moment, rehearsals, servers and second places, crashes during backups, operations that take turns, the day after a fire",
        minutes: 6,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/cli/src/backup",
            "daemon/clients/workflows/src/backup",
            "daemon/adapter/src/backups.rs",
            "daemon/cluster/executor",
            "daemon/cluster/plan/src/operations",
            "daemon/controllers/src/backups",
            "daemon/controllers/src/operations",
            "daemon/storage/backup",
            "tests/e2e/tests/backup",
            "tests/e2e/tests/disaster_recovery",
            "tests/e2e/tests/page_backups",
            "tests/e2e/tests/turns",
        ]],
        work: Work::Clusters(
            "package(bramble-e2e) and test(/^(backup_moments::|backup_operations::|backup_servers::|disaster_recovery::|page_backups::|turns::|backup::backups_go_to_servers)/)",
        ),
    },
    &Part {
        name: "e2e-restores",
        covers: "Restores with a power cut at each step, anonymous volumes, folders that are put back, boards' folders, an emptied volume, the loss of the board with the backups",
        minutes: 4,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/workflows/src/backup",
            "daemon/cluster/plan/src/operations",
            "daemon/controllers/src/backups",
            "daemon/storage/backup/src/restore",
            "daemon/storage/disks",
            "daemon/storage/volumes",
            "tests/e2e/tests/backup_disk",
            "tests/e2e/tests/backup_warnings",
            "tests/e2e/tests/put_back",
            "tests/e2e/tests/restores",
            "tests/e2e/tests/saved_folders",
        ]],
        work: Work::Clusters(
            "package(bramble-e2e) and test(/^(backup_disk|backup_warnings|put_back|restores|saved_folders)::/)",
        ),
    },
    &Part {
        name: "e2e-command-line",
        covers: "`--json`, older forms of commands, and Tab completion",
        minutes: 1,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/bramble/src/membership.rs",
            "daemon/clients/cli/src",
            "image/debian",
            "tests/e2e/programs/completion",
            "tests/e2e/tests/command_line",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^command_line::/)"),
    },
    &Part {
        name: "e2e-sources",
        covers: "Apps from stores and from a real Gitea: bad archives, the signed catalog, and commits that are applied, undone or left to the owner",
        minutes: 4,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/bramble/src/daemon/app_sources",
            "daemon/bramble/src/daemon/newer_files",
            "daemon/catalog",
            "daemon/clients/apps/src",
            "daemon/clients/cli/src/app",
            "daemon/clients/cli/src/store",
            "daemon/clients/web/src/html/catalog",
            "daemon/clients/web/src/html/git",
            "daemon/clients/web/src/html/stores",
            "daemon/cluster/controlapi/src/git_links",
            "daemon/controllers/src/repositories",
            "daemon/network/git",
            "tests/e2e/programs/store_archives.py",
            "tests/e2e/tests/app_stores",
            "tests/e2e/tests/git_apps",
            "tests/e2e/tests/newer_files",
            "tests/e2e/tests/page_stores",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^(app_stores|git_apps|newer_files)::/)"),
    },
    &Part {
        name: "e2e-review",
        covers: "A new tag that migrates and fails, also while a daemon dies or a backup runs; digests, shared folders, passwords and stored versions of apps",
        minutes: 4,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/apps/src",
            "daemon/clients/cli/src/app",
            "daemon/cluster/controlapi/src/review",
            "daemon/cluster/controlapi/src/versions",
            "daemon/cluster/plan/src/apps",
            "daemon/cluster/plan/src/operations/updates",
            "daemon/cluster/plan/src/review",
            "tests/e2e/tests/review_files",
            "tests/e2e/tests/review_updates",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^review_(files|updates)::/)"),
    },
    &Part {
        name: "e2e-daily",
        covers: "`bramble status`; `bramble app logs`, `exec`, `run` and `restart` from another board",
        minutes: 2,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/api/containers/src/create/one_off",
            "daemon/clients/apps/src/programs",
            "daemon/clients/cli/src/app/daily",
            "daemon/clients/cli/src/status",
            "daemon/clients/client/src/attach",
            "tests/e2e/tests/daily_commands",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^daily_commands::/)"),
    },
    &Part {
        name: "e2e-existing-data",
        covers: "Modes, owners and links in uploads, downloads and archives; a project's folder; an app that is deployed stopped",
        minutes: 1,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/apps/src/new_volumes",
            "daemon/clients/cli/src/app/data_folders",
            "daemon/clients/cli/src/files",
            "daemon/fsutil/src/file_tree",
            "tests/e2e/tests/existing_data",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^existing_data::/)"),
    },
    &Part {
        name: "e2e-moving",
        covers: "Moving in from Docker's own engine and from the boards: a database under writes, lost connections, an unhealthy app, obstacles",
        minutes: 6,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/apps/src/import",
            "daemon/clients/cli/src/app/import",
            "daemon/clients/client/src/ssh",
            "daemon/clients/workflows/src/copy",
            "tests/e2e/programs/moving",
            "tests/e2e/tests/moving",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^moving::/)"),
    },
    &Part {
        name: "e2e-room",
        covers: "Placement by the memory in use, relief for a crowded board, `bramble top`; a sleeping app through requests, faults and operations",
        minutes: 6,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/cluster/plan/src/relief",
            "daemon/cluster/plan/src/scheduler",
            "daemon/cluster/plan/src/sleep",
            "daemon/cluster/plan/src/usage",
            "daemon/engine/runtime/src/container/sleep",
            "daemon/engine/runtime/src/sleep",
            "daemon/engine/runtime/src/usage",
            "daemon/network/dataplane/src/gates",
            "daemon/storage/history/src/usage",
            "tests/e2e/tests/room",
            "tests/e2e/tests/sleep",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^(room|sleep)::/)"),
    },
    &Part {
        name: "e2e-boards",
        covers: "Cards that are moved or copied, rolling updates of the system, the history, the doctor, alerts, an owner's tasks on the page, registries of other makers",
        minutes: 5,
        needs: &[&BUILD],
        paths: &[
            UPDATES,
            &[
                "daemon/cluster/node",
                "daemon/clients/cli/src/doctor",
                "daemon/clients/web",
                "daemon/controllers",
                "daemon/adapter",
                "daemon/engine/images",
                "daemon/engine/registry",
                "daemon/hardware",
                "daemon/network/notifier",
                "daemon/storage/history",
                "tests/e2e/tests/alerts",
                "tests/e2e/tests/cards",
                "tests/e2e/tests/doctor",
                "tests/e2e/tests/history",
                "tests/e2e/tests/outside_registries",
                "tests/e2e/tests/outside_world",
                "tests/e2e/tests/page_tasks",
                "tests/e2e/tests/settings",
                "tests/e2e/tests/update",
            ],
        ],
        work: Work::Clusters(
            "package(bramble-e2e) and test(/^(alerts|cards|doctor|history|outside_registries|outside_world|page_tasks|settings|update)::/)",
        ),
    },
    &Part {
        name: "e2e-page",
        covers: "The page's first minutes and bad days, large uploads, copies from exFAT and NTFS",
        minutes: 9,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/web",
            "daemon/adapter/src/files.rs",
            "daemon/controllers/src/operations/import.rs",
            "daemon/fsutil/src/file_tree",
            "daemon/model/src/condition",
            "daemon/storage/disks/src/reading.rs",
            "tests/e2e/tests/page_bad_days",
            "tests/e2e/tests/page_files",
            "tests/e2e/tests/page_first_minutes",
            "tests/e2e/tests/page_year",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^page_(bad_days|files|first_minutes|year)::/)"),
    },
    &Part {
        name: "e2e-household",
        covers: "The page on a good day, the household's page, apps' icons and settings, photos",
        minutes: 6,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/web",
            "daemon/network/proxy",
            "tests/e2e/tests/page",
        ]],
        work: Work::Clusters(
            "package(bramble-e2e) and test(/^page_(household|icons|looks|photos|settings)::/)",
        ),
    },
    &Part {
        name: "e2e-remedies",
        covers: "The page's remedies while a backup runs, and its buttons that need servers or disks",
        minutes: 5,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/web",
            "daemon/cluster/controlapi/src/conditions",
            "daemon/model/src/condition",
            "tests/e2e/tests/page",
        ]],
        work: Work::Clusters("package(bramble-e2e) and test(/^page_(buttons|remedies)::/)"),
    },
    &Part {
        name: "e2e-faults",
        covers: "Boards that are off or cut off, also under requests; wrong clocks and join keys; failing cards; conditions in every display",
        minutes: 4,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/adapter",
            "daemon/bramble/src",
            "daemon/cluster",
            "daemon/controllers",
            "daemon/hardware/appliance",
            "daemon/model/src/condition",
            "daemon/network",
            "tests/e2e/tests/clocks",
            "tests/e2e/tests/conditions",
            "tests/e2e/tests/disks",
            "tests/e2e/tests/faults",
            "tests/e2e/tests/formation",
            "tests/e2e/tests/mesh",
            "tests/e2e/tests/node_calls",
            "tests/e2e/tests/shared",
            "tests/e2e/tests/two_boards",
        ]],
        work: Work::Clusters(
            "package(bramble-e2e) and (test(/^conditions::/) \
             or test(/^formation::(a_mistyped_join_key|founders_that_were_alone)/) \
             or test(faults::services_go_on_while_boards_are_off) \
             or test(mesh::a_published_port_is_served_while) \
             or test(shared::clocks_are_wrong) \
             or test(two_boards::a_copy_that_is_wrong))",
        ),
    },
    &Part {
        name: "e2e-engine",
        covers: "Containers and their networks across boards, the same answers from every board, prunes, the demo",
        minutes: 4,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/adapter",
            "daemon/api",
            "daemon/cluster",
            "daemon/engine",
            "daemon/network/dataplane",
            "daemon/spec",
            "tests/e2e/tests/any_board",
            "tests/e2e/tests/board",
            "tests/e2e/tests/container_networks",
            "tests/e2e/tests/containers_of_all_boards",
            "tests/e2e/tests/default_network",
            "tests/e2e/tests/docker_engine",
            "tests/e2e/tests/handover",
            "tests/e2e/tests/images",
            "tests/e2e/tests/prune",
            "tests/e2e/tests/reasons",
            "tests/e2e/tests/shared",
            "tests/e2e/tests/standalone",
            "tests/lab/src/verbs/demo",
        ]],
        work: Work::Clusters(
            "package(bramble-e2e) and test(/^(board::|images::unused_images_go)/) \
             or test(/^shared::two_boards_(answer_alike|keep_what_services_need)/) \
             or test(/^shared::three_boards_run_standalone_containers/) \
             or test(/^the_demo_runs/)",
        ),
    },
    &Part {
        name: "e2e-data",
        covers: "Programs keep their data through changes and lost boards; a cluster on new cards; the manual's guide to PostgreSQL",
        minutes: 4,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/adapter",
            "daemon/clients/apps/src",
            "daemon/clients/cli",
            "daemon/clients/workflows",
            "daemon/cluster/controlapi",
            "daemon/cluster/executor",
            "daemon/cluster/plan/src",
            "daemon/controllers",
            "daemon/docs/guide/postgresql.md",
            "daemon/storage",
            "tests/clients/tests/manual",
            "tests/e2e/tests/app_data",
            "tests/e2e/tests/backup.rs",
            "tests/e2e/tests/data.rs",
            "tests/e2e/tests/operations",
        ]],
        work: Work::Clusters(
            "package(bramble-e2e) and test(/^(app_data|data)::/) \
             or test(backup::the_cluster_comes_back_on_new_cards) \
             or test(/^manual::postgresql::/)",
        ),
    },
    &Part {
        name: "e2e-page-forms",
        covers: "The page's size, forms, roles and shell; a slow or lost board; a disk and a takeover",
        minutes: 3,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/web",
            "tests/e2e/tests/page",
            "tests/e2e/tests/shared",
        ]],
        work: Work::Clusters("test(/^(page_hardware::|shared::.*_the_web_page$)/)"),
    },
    &Part {
        name: "simulations",
        covers: "The planner's simulations with all their seeds",
        minutes: 7,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/cluster/controlapi",
            "daemon/cluster/plan",
            "daemon/cluster/state",
            "daemon/management",
            "daemon/model",
            "daemon/spec",
        ]],
        work: Work::Commands(&[
            // With the compiler and the features of the part `build`, whose libraries are used again.
            "BRAMBLE_THOROUGH=1 RUSTC_WORKSPACE_WRAPPER=clippy-driver cargo test --workspace --test simulated -- --include-ignored",
        ]),
    },
    &Part {
        name: "scripts",
        covers: "All of `hardware/test`: flashing, provisioning, the initramfs, the scripts for releases",
        minutes: 2,
        needs: &[&SETUP],
        paths: &[&[".github", "cross", "hardware", "image"]],
        work: Work::Commands(&["hardware/test"]),
    },
    &Part {
        name: "stores",
        covers: "Discovery by Consul and ZooKeeper; the first tier has etcd",
        minutes: 1,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/network/sources",
            "tests/e2e/tests/discovery_stores",
            "tests/lab-library/src/stores",
        ]],
        work: Work::Clusters("test(/^discovery_stores::.*_by_(consul|zookeeper)$/)"),
    },
    &Part {
        name: "apps",
        covers: "Ready apps with their real programs; PostgreSQL through faults; failed updates of Gitea and PostgreSQL are undone; a large image that pulls slowly",
        minutes: 8,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/clients/apps",
            "daemon/cluster/plan/src/operations/updates",
            "daemon/engine/images",
            "tests/e2e/tests/app_updates",
            "tests/e2e/tests/database",
            "tests/e2e/tests/gitea",
            "tests/e2e/tests/ready_apps",
            "tests/e2e/tests/real_images",
            "tests/lab-library/programs/ready",
            "tests/lab-library/src/ready_images",
            "tests/ready-apps",
        ]],
        work: Work::Clusters(
            "test(/^(database::|ready_apps::|real_images::|gitea::a_failed|app_updates::postgresql)/)",
        ),
    },
    &Part {
        name: "upgrade",
        covers: "Clusters of the last release get today's daemon board by board, and those of the release before it all at once; the backups of every release restore",
        minutes: 9,
        needs: &[&BUILD],
        paths: &[
            STORE,
            &[
                "Cargo.lock",
                "daemon/cluster",
                "daemon/storage",
                "daemon/controllers",
                "daemon/adapter",
                "tests/lab/src/verbs/upgrade",
            ],
        ],
        work: Work::Commands(&[
            "cargo lab upgrade",
            "cargo lab upgrade --from 97078229",
            "cargo lab upgrade --recorded",
        ]),
    },
    &Part {
        name: "chaos-long",
        covers: "Other random faults, for longer",
        minutes: 12,
        needs: &[&BUILD],
        paths: &[&[
            "daemon/cluster",
            "daemon/network/dataplane",
            "daemon/storage/volumes",
            "tests/lab/src/verbs/chaos",
        ]],
        work: Work::Commands(&["cargo lab chaos --minutes 10 --seed 7"]),
    },
    &VM,
    &Part {
        name: "vm-vpn",
        covers: "A device with wg-quick behind another router",
        minutes: 20,
        needs: &[&BUILD],
        paths: &[
            OUTSIDE,
            &[
                "daemon/network/dataplane/src/kernel/wireguard.rs",
                "tests/e2e/tests/vpn.rs",
            ],
        ],
        work: Work::OtherKernel(&["tests/vm/run vpn"]),
    },
    &Part {
        name: "vm-disks",
        covers: "USB disks that are pulled; two boards with a replicated volume",
        minutes: 12,
        needs: &[&BUILD],
        paths: &[
            REPLICATION,
            &[
                "daemon/storage/disks",
                "daemon/cluster/controlapi/src/standby",
                "daemon/cluster/controlapi/src/takeover",
            ],
            &["tests/e2e/tests/data_disks", "tests/e2e/tests/two_boards"],
        ],
        work: Work::OtherKernel(&["tests/vm/run disks", "tests/vm/run two-boards"]),
    },
    &Part {
        name: "failover",
        covers: "Every fault under a program that writes to a replicated volume",
        minutes: 16,
        needs: &[&BUILD],
        paths: &[REPLICATION, FAILOVER],
        work: Work::OtherKernel(&["tests/vm/run failover"]),
    },
    &Part {
        name: "failover-data",
        covers: "PostgreSQL fails over; all boards lose power; both copies are lost and restored",
        minutes: 22,
        needs: &[&BUILD],
        paths: &[
            REPLICATION,
            FAILOVER,
            &[
                "daemon/storage/backup",
                "daemon/clients/cli/src/backup",
                "daemon/clients/workflows/src/backup",
            ],
        ],
        work: Work::OtherKernel(&[
            "tests/vm/run failover --program postgres --only power --without-drain",
            "tests/vm/run failover --program overwrite --only all --without-drain --lose-both",
        ]),
    },
    &Part {
        name: "failover-app",
        covers: "Gitea with PostgreSQL is protected, and outlives a power cut",
        minutes: 22,
        needs: &[&BUILD],
        paths: &[
            REPLICATION,
            &["daemon/cluster/plan/src/operations/apps", "tests/e2e/tests/gitea"],
        ],
        work: Work::OtherKernel(&["tests/vm/run protected-app"]),
    },
    &Part {
        name: "failover-moves",
        covers: "Copies go to a third board, across a router with a small MTU",
        minutes: 6,
        needs: &[&BUILD],
        paths: &[REPLICATION, FAILOVER],
        work: Work::OtherKernel(&[
            "MACHINES= tests/vm/run failover --routed --only power --without-drain --third-board",
        ]),
    },
    &Part {
        name: "cross",
        covers: "The tests that depend on the processor or the C library, as aarch64 programs",
        minutes: 2,
        needs: &[&SETUP],
        paths: &[
            LIBRARIES,
            &[
                "cross",
                "daemon/atomicfile",
                "daemon/fsutil",
                "daemon/cluster/pki",
                "daemon/network/admission",
                "daemon/network/resolver",
            ],
        ],
        work: Work::Commands(&["cross/test --quick"]),
    },
    &IMAGE_BUILD,
    &Part {
        name: "image",
        covers: "The image in QEMU: a Pi 3, a board's shell; the bases raspberrypi and raspios",
        minutes: 13,
        needs: &[&IMAGE_BUILD],
        paths: &[SYSTEM],
        work: Work::Commands(&[
            "cargo lab image --image target/image/bramble-lab.img --only raspi3b --only shell",
            "image/test-raspberrypi",
            "image/test-raspios",
        ]),
    },
    &Part {
        name: "image-debian13",
        covers: "The image is built and checked on Debian 13",
        minutes: 9,
        needs: &[&IMAGE_BUILD],
        paths: &[&["image/build", "image/lib", "image/test"]],
        work: Work::Commands(&["image/test-debian13"]),
    },
    &Part {
        name: "image-small",
        covers: "A machine of 512 MB: a backup, a container that takes all memory, name servers, an idle card",
        minutes: 15,
        needs: &[&IMAGE_BUILD],
        paths: &[
            SYSTEM,
            &[
                "daemon/engine/runtime/src/memory",
                "daemon/controllers/src/upkeep",
            ],
        ],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only small"]),
    },
    &Part {
        name: "image-sleep",
        covers: "A machine of 1 GB serves five apps that need 1.5 GB together, as they sleep in turn",
        minutes: 9,
        needs: &[&IMAGE_BUILD],
        paths: &[SYSTEM, &["daemon/engine/runtime/src/sleep"]],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only sleep"]),
    },
    &Part {
        name: "image-home",
        covers: "Two machines with an app, a USB disk and a backup; an update whose leader loses power; a rollback",
        minutes: 28,
        needs: &[&BUILD, &IMAGE_BUILD],
        paths: &[SYSTEM, UPDATES],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only home"]),
    },
    &Part {
        name: "image-imager",
        covers: "Four machines with cards of Raspberry Pi Imager",
        minutes: 8,
        needs: &[&IMAGE_BUILD],
        paths: &[SYSTEM],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only imager"]),
    },
    &Part {
        name: "image-status",
        covers: "A card tells why its board does not start, or has no network",
        minutes: 16,
        needs: &[&IMAGE_BUILD],
        paths: &[SYSTEM],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only status"]),
    },
    &Part {
        name: "image-wifi",
        covers: "Wi-Fi with simulated radios: WPA2, mixed mode, a hashed key, a wrong password, a late access point",
        minutes: 16,
        needs: &[&IMAGE_BUILD],
        paths: &[SYSTEM],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only wifi"]),
    },
    &Part {
        name: "image-update",
        covers: "System updates from a file and a URL, a broken version, old EEPROMs",
        minutes: 18,
        needs: &[&BUILD, &IMAGE_BUILD],
        paths: &[SYSTEM, UPDATES],
        work: Work::Commands(&[
            "cargo lab image --image target/image/bramble-lab.img --only update --only update-url --only old-eeprom",
        ]),
    },
    &Part {
        name: "image-cuts",
        covers: "Power cuts during boots, and while an update is written",
        minutes: 25,
        needs: &[&BUILD, &IMAGE_BUILD],
        paths: &[SYSTEM, UPDATES, &["daemon/atomicfile", "daemon/cluster/store"]],
        work: Work::Commands(&[
            "cargo lab image --image target/image/bramble-lab.img --only cuts --only update-cuts",
        ]),
    },
    &Part {
        name: "image-trial",
        covers: "Power cuts during an update's trial",
        minutes: 10,
        needs: &[&BUILD, &IMAGE_BUILD],
        paths: &[SYSTEM, UPDATES],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only trial-cuts"]),
    },
    &Part {
        name: "image-rolling",
        covers: "Three machines are updated one by one, and keep their quorum",
        minutes: 16,
        needs: &[&BUILD, &IMAGE_BUILD],
        paths: &[SYSTEM, UPDATES],
        work: Work::Commands(&["cargo lab image --image target/image/bramble-lab.img --only rolling"]),
    },
    &RELEASE_BUILD,
    &Part {
        name: "release",
        covers: "Those files boot, form a cluster, are installed over the last release and rolled back",
        minutes: 14,
        needs: &[&RELEASE_BUILD],
        paths: &[
            SYSTEM,
            UPDATES,
            LIBRARIES,
            &["cross", "tests/lab/src/verbs/release"],
        ],
        work: Work::Commands(&["cargo lab release target/publish/trial"]),
    },
    &Part {
        name: "fuzz",
        covers: "Parsers of outside input under libFuzzer",
        minutes: 11,
        needs: &[],
        paths: &[&[
            "tests/fuzz",
            "daemon/fsutil",
            "daemon/spec",
            "daemon/hardware/card",
            "daemon/network/discovery",
            "daemon/network/dns",
            "daemon/network/resolver",
            "daemon/storage/backup",
        ]],
        work: Work::Commands(&["PATH=$PWD/target/lab/tools/cargo-fuzz/bin:$PATH; \
             { command -v cargo-fuzz || cargo install --locked --debug --root target/lab/tools/cargo-fuzz cargo-fuzz; } && tests/fuzz/run --seconds 20"]),
    },
    &Part {
        name: "install",
        covers: "`cargo install` with the newest dependencies, and a service on that daemon",
        minutes: 8,
        needs: &[&SETUP],
        paths: &[LIBRARIES],
        work: Work::Commands(&["cargo lab install"]),
    },
];

/// All parts, in the order of the table.
pub fn all() -> impl Iterator<Item = &'static Part> {
    FIRST_TIER.into_iter().chain(SECOND_TIER.iter().copied())
}

/// A cell of a table's column of parts: as wide as the longest name.
pub fn padded(name: &str) -> String {
    let width = all().map(|part| part.name.len()).max().unwrap_or_default();
    format!("{name:width$}")
}

/// The chosen parts with all that they need, in order.
pub fn with_needs(chosen: &[&'static Part]) -> Vec<&'static Part> {
    all()
        .filter(|part| chosen.iter().any(|one| one.is_or_needs(part)))
        .collect()
}

/// The filter of the part `e2e`: every test of clusters that no other part has.
pub fn other_clusters() -> String {
    let filters = all().filter_map(|part| match part.work {
        Work::Clusters(filter) => Some(format!(" and not ({filter})")),
        _ => None,
    });
    format!("default(){}", filters.collect::<String>())
}

impl Part {
    /// The first of the changed files that calls for this part. A page of the documentation counts only if the part names that page.
    pub fn called_for_by<'a>(&self, changed: &[&'a str]) -> Option<&'a str> {
        let paths = self.paths.concat();
        changed.iter().copied().find(|file| match file.ends_with(".md") {
            true => paths.contains(file),
            false => paths.iter().any(|path| file.starts_with(path)),
        })
    }

    fn is_or_needs(&self, other: &Part) -> bool {
        self == other || self.needs.iter().any(|needed| needed.is_or_needs(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lab::repository;

    fn names(parts: impl IntoIterator<Item = &'static Part>) -> Vec<&'static str> {
        parts.into_iter().map(|part| part.name).collect()
    }

    #[test]
    fn a_change_calls_for_the_parts_of_its_subject() {
        let called = |file| names(all().filter(|part| part.called_for_by(&[file]).is_some()));
        assert_eq!(called("daemon/clients/apps/ready/immich.yaml"), ["apps"]);
        assert!(called("daemon/storage/drbd/src/lib.rs").contains(&"failover"));
        assert!(called("image/initramfs/init").contains(&"image-cuts"));
        assert!(called("daemon/hardware/card/src/files.rs").contains(&"image-wifi"));
        assert!(called("tests/lab/src/verbs/image/status.rs").contains(&"image-status"));
        assert_eq!(called("daemon/docs/guide/postgresql.md"), ["e2e-data"]);
        assert_eq!(called("image/README.md"), [""; 0]);
        assert_eq!(
            called("daemon/clients/web/src/app.rs"),
            [
                "e2e-boards",
                "e2e-page",
                "e2e-household",
                "e2e-remedies",
                "e2e-page-forms"
            ]
        );
    }

    #[test]
    fn a_part_brings_what_it_needs_before_itself() {
        let release = all().find(|part| part.name == "release").unwrap();
        assert_eq!(
            names(with_needs(&[release])),
            ["setup", "build", "image-build", "release-build", "release"]
        );
        for part in all() {
            assert_eq!(with_needs(&[part]).last(), Some(&part));
        }
    }

    /// After a move, a path that is gone would never call for its part again.
    #[test]
    fn every_path_exists() {
        for path in all().flat_map(|part| part.paths.concat()) {
            let whole = repository().join(path);
            assert!(whole.exists() || whole.with_extension("rs").exists(), "{path}");
        }
    }

    #[test]
    fn the_readme_lists_every_part_with_its_minutes() {
        let readme = include_str!("../../../README.md");
        for part in all() {
            let start = format!("| `{}` |", part.name);
            let row = readme.lines().find(|line| line.starts_with(&start));
            let cell = row.and_then(|row| row.rsplit('|').nth(1)).unwrap_or_default();
            let numbers = cell.split([' ', ',']).filter_map(|word| word.parse::<u32>().ok());
            assert_eq!(numbers.sum::<u32>(), part.minutes, "{}", part.name);
        }
    }
}
