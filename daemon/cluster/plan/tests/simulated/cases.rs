//! The random cases that a suite tries.

use proptest::prelude::ProptestConfig;
use proptest::test_runner::RngSeed;

/// The same cases every time, so that CI judges the change and not its luck; with `BRAMBLE_CASES=n`, n cases that are new each time.
pub fn config(usual: u32) -> ProptestConfig {
    let cases = std::env::var("BRAMBLE_CASES").ok();
    let cases = cases.and_then(|count| count.parse().ok());
    let mut config = ProptestConfig::with_cases(cases.unwrap_or(usual));
    if cases.is_none() {
        config.rng_seed = RngSeed::Fixed(1);
    }
    config
}
