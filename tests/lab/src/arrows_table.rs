//! The crates that each crate may depend on. `daemon/docs/design/architecture.md` draws the wings.

/// Stands for all crates; only the binary that wires them together has it.
pub const EVERYTHING: &[&str] = &["*"];

/// Each crate, and the others of this repository that it may depend on. Dependencies of its tests don't count.
pub const CRATES: &[(&str, &[&str])] = &[
    // Shared by all wings.
    ("atomicfile", &[]),
    ("exec", &["model"]),
    ("fsutil", &["exec", "model"]),
    ("management", &["model"]),
    ("model", &[]),
    ("spec", &["model"]),
    // hardware
    (
        "appliance",
        &["atomicfile", "card", "client", "fsutil", "management", "model"],
    ),
    ("card", &["model"]),
    // network
    ("acme", &["model", "outgoing", "resolver"]),
    ("admission", &["model"]),
    ("companion", &[]),
    (
        "dataplane",
        &[
            "atomicfile",
            "dns",
            "exec",
            "model",
            "netstate",
            "nftables",
            "proxy",
        ],
    ),
    ("discovery", &["model"]),
    (
        "dns",
        &["atomicfile", "companion", "exec", "model", "nftables", "resolver"],
    ),
    ("floating", &["model", "nftables"]),
    ("git", &["outgoing"]),
    ("netstate", &["exec", "model", "nftables"]),
    ("nftables", &["model"]),
    ("notifier", &["model", "outgoing", "resolver"]),
    ("outgoing", &["resolver"]),
    ("guestpages", &[]),
    ("proxy", &["admission", "companion", "guestpages", "model"]),
    ("resolver", &["atomicfile"]),
    ("sources", &["card", "model", "outgoing", "resolver"]),
    // storage
    ("backup", &["fsutil", "model", "outgoing", "resolver"]),
    ("disks", &["atomicfile", "exec", "fsutil", "model"]),
    ("drbd", &["atomicfile", "exec", "fsutil", "model"]),
    ("history", &["atomicfile", "model"]),
    ("sha2", &[]),
    ("volumes", &["atomicfile", "exec", "fsutil", "model", "resolver"]),
    // engine
    ("containerd", &["atomicfile", "exec", "model"]),
    ("images", &["containerd", "exec", "fsutil", "model", "registry"]),
    ("registry", &["exec", "fsutil", "model", "outgoing", "resolver"]),
    (
        "runtime",
        &[
            "atomicfile",
            "containerd",
            "exec",
            "fsutil",
            "images",
            "model",
            "spec",
            "volumes",
        ],
    ),
    // cluster
    ("agent", &["atomicfile", "exec", "model", "rpc"]),
    (
        "controlapi",
        &["management", "model", "pki", "plan", "spec", "state"],
    ),
    ("executor", &["management", "model"]),
    (
        "manager",
        &[
            "acme",
            "controlapi",
            "management",
            "model",
            "netstate",
            "pki",
            "plan",
            "rpc",
            "spec",
            "state",
            "store",
        ],
    ),
    (
        "node",
        &[
            "agent",
            "appliance",
            "atomicfile",
            "card",
            "dataplane",
            "discovery",
            "exec",
            "floating",
            "management",
            "manager",
            "model",
            "pki",
            "resolver",
            "rpc",
            "sources",
            "spec",
            "state",
            "store",
        ],
    ),
    ("pki", &["atomicfile", "model"]),
    ("plan", &["management", "model", "spec", "state"]),
    ("rpc", &["admission", "model", "pki"]),
    ("state", &["management", "model"]),
    ("store", &["atomicfile", "model", "state"]),
    // api
    (
        "builder",
        &["client", "httpd", "images", "management", "model", "server"],
    ),
    ("containers", &["controlapi", "exec", "model", "spec"]),
    ("httpd", &["admission", "exec", "model", "spec"]),
    (
        "server",
        &[
            "containers",
            "controlapi",
            "exec",
            "httpd",
            "management",
            "model",
            "spec",
        ],
    ),
    // clients
    ("apps", &["client", "management", "model", "spec"]),
    ("cli", &["apps", "client", "management", "model", "workflows"]),
    ("client", &["management", "model"]),
    (
        "web",
        &[
            "admission",
            "apps",
            "atomicfile",
            "card",
            "client",
            "guestpages",
            "httpd",
            "management",
            "model",
            "outgoing",
            "spec",
            "workflows",
        ],
    ),
    ("workflows", &["client", "management", "model"]),
    // These connect the wings.
    ("catalog", &["management", "model", "outgoing"]),
    (
        "controllers",
        &[
            "acme",
            "appliance",
            "atomicfile",
            "backup",
            "catalog",
            "containers",
            "controlapi",
            "disks",
            "drbd",
            "exec",
            "executor",
            "fsutil",
            "git",
            "history",
            "httpd",
            "images",
            "management",
            "manager",
            "model",
            "node",
            "notifier",
            "resolver",
            "rpc",
            "runtime",
            "server",
            "spec",
            "volumes",
        ],
    ),
    (
        "adapter",
        &[
            "acme",
            "appliance",
            "backup",
            "catalog",
            "containers",
            "controlapi",
            "controllers",
            "discovery",
            "exec",
            "fsutil",
            "history",
            "httpd",
            "management",
            "manager",
            "model",
            "node",
            "pki",
            "resolver",
            "runtime",
            "server",
            "sources",
            "spec",
            "volumes",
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
    ("cross", &[]),
    (
        "bench",
        &[
            "lab-library",
            "model",
            "exec",
            "nftables",
            "netstate",
            "containerd",
            "registry",
            "pki",
            "rpc",
            "plan",
            "state",
        ],
    ),
    (
        "fuzz",
        &[
            "backup",
            "card",
            "discovery",
            "dns",
            "exec",
            "fsutil",
            "model",
            "resolver",
            "spec",
        ],
    ),
];

/// The Engine API's clients, and their libraries.
pub const CLIENTS: [&str; 5] = ["cli", "web", "workflows", "apps", "client"];

/// Crates that a client may not depend on, not even through other crates: what decides behind the API, and the other client.
pub const UNSEEN_BY_CLIENTS: [&str; 6] = ["server", "controlapi", "plan", "state", "cli", "web"];

/// Crates and libraries that stand behind one mechanism, each with the only crates of the daemon that may depend on it.
pub const OWNED: [(&str, &[&str]); 7] = [
    ("adapter", &["bramble"]),
    ("controllers", &["adapter", "bramble"]),
    ("hyper", &["client", "httpd", "builder", "proxy"]),
    ("lettre", &["notifier"]),
    ("mdns-sd", &["discovery"]),
    ("openraft", &["store"]),
    ("rustls-platform-verifier", &["outgoing"]),
];

/// Crates that no part of the product may depend on.
pub const FOR_TESTS: [&str; 4] = ["lab-library", "machine", "lab", "verdict"];

/// Crates that only compute.
pub const PURE: [&str; 8] = [
    "model",
    "management",
    "spec",
    "state",
    "plan",
    "controlapi",
    "card",
    "netstate",
];

/// Crates that a pure crate may not depend on.
pub const UNSEEN_BY_PURE: [&str; 2] = ["tokio", "tracing"];
