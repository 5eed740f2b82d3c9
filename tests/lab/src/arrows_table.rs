//! The crates that each crate may depend on.

/// Stands for all crates; only the binary that wires them together has it.
pub const EVERYTHING: &[&str] = &[];

/// Each crate, and the others of this repository that it may depend on. Dependencies of its tests don't count.
pub const CRATES: &[(&str, &[&str])] = &[
    ("model", &[]),
    ("spec", &["model"]),
    ("state", &["model"]),
    ("plan", &["model", "spec", "state"]),
    ("exec", &["model"]),
    ("admission", &[]),
    ("rpc", &["model", "pki", "admission"]),
    ("pki", &["model", "atomicfile"]),
    ("discovery", &["model"]),
    ("store", &["model", "state"]),
    ("controlapi", &["model", "spec", "plan", "state", "pki"]),
    (
        "manager",
        &[
            "model",
            "spec",
            "state",
            "plan",
            "controlapi",
            "rpc",
            "pki",
            "store",
        ],
    ),
    ("agent", &["model", "exec", "rpc", "atomicfile"]),
    ("atomicfile", &[]),
    ("resolver", &[]),
    ("volumes", &["model", "exec", "fsutil", "atomicfile", "resolver"]),
    ("drbd", &["model", "exec", "fsutil", "atomicfile"]),
    ("backup", &["fsutil", "resolver"]),
    ("fsutil", &["model", "exec"]),
    ("containerd", &["model", "exec", "atomicfile"]),
    ("registry", &["model", "exec", "fsutil", "resolver"]),
    ("images", &["model", "exec", "fsutil", "containerd", "registry"]),
    (
        "runtime",
        &[
            "exec",
            "fsutil",
            "model",
            "spec",
            "atomicfile",
            "containerd",
            "images",
            "volumes",
        ],
    ),
    ("nftables", &["model"]),
    ("dns", &["model", "exec", "nftables", "atomicfile", "resolver"]),
    ("netstate", &["model", "exec", "nftables"]),
    (
        "dataplane",
        &["model", "exec", "nftables", "dns", "netstate", "atomicfile"],
    ),
    ("containers", &["model", "spec", "exec", "controlapi"]),
    (
        "server",
        &[
            "admission",
            "containers",
            "model",
            "spec",
            "atomicfile",
            "exec",
            "controlapi",
        ],
    ),
    ("builder", &["model", "images", "server"]),
    ("client", &["model"]),
    ("cli", &["model", "client"]),
    ("web", &["model", "spec", "atomicfile", "client", "cli", "server"]),
    ("card", &["model"]),
    ("appliance", &["atomicfile", "card", "client", "model"]),
    (
        "node",
        &[
            "appliance",
            "atomicfile",
            "model",
            "pki",
            "agent",
            "card",
            "dataplane",
            "discovery",
            "exec",
            "manager",
            "resolver",
            "rpc",
            "state",
            "store",
        ],
    ),
    (
        "backend",
        &[
            "model",
            "spec",
            "exec",
            "rpc",
            "pki",
            "controlapi",
            "manager",
            "node",
            "fsutil",
            "atomicfile",
            "images",
            "volumes",
            "backup",
            "drbd",
            "runtime",
            "containers",
            "server",
            "appliance",
        ],
    ),
    ("bramble", EVERYTHING),
    // These install what the others need to build.
    ("verdict", &[]),
    ("lab-library", &["verdict"]),
    ("machine", &["lab-library"]),
    ("lab", &["lab-library", "machine", "verdict"]),
    ("e2e", &["lab-library", "verdict"]),
    ("compat", &["lab-library"]),
    ("clients", &["lab-library"]),
    ("bench", &["lab-library", "model", "exec", "nftables", "netstate"]),
];

/// Crates that no part of the product may depend on.
pub const FOR_TESTS: [&str; 4] = ["lab-library", "machine", "lab", "verdict"];

/// Crates that only compute.
pub const PURE: [&str; 7] = ["model", "spec", "state", "plan", "controlapi", "card", "netstate"];

/// Crates that a pure crate may not depend on.
pub const UNSEEN_BY_PURE: [&str; 2] = ["tokio", "tracing"];
