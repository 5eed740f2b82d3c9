//! How much the simulations try: a few seeds for every change, and all with `BRAMBLE_THOROUGH=1`, as in `cargo lab test --only simulations`.

use std::sync::LazyLock;

static IS_THOROUGH: LazyLock<bool> = LazyLock::new(|| std::env::var_os("BRAMBLE_THOROUGH").is_some());

pub fn is_thorough() -> bool {
    *IS_THOROUGH
}

/// The number of seeds, cases or rounds for this run.
pub fn effort<T>(quick: T, thorough: T) -> T {
    if is_thorough() { thorough } else { quick }
}
