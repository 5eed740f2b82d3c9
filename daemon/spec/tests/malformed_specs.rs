//! Malformed specs and texts are parsed or rejected, without a panic.

#[path = "../../model/tests/malformed/mod.rs"]
mod malformed;

use bramble_spec::{Constraint, LabelOptions, Schedule};
use malformed::malformed;
use model::ServiceSpec;
use proptest::prelude::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn labels_of_a_service(body in malformed("ServiceSpec")) {
        if let Ok(spec) = serde_json::from_value::<ServiceSpec>(body)
            && LabelOptions::of_service(&spec).is_ok()
        {
            prop_assert!(LabelOptions::of(&spec.labels).is_ok());
        }
    }

    #[test]
    fn texts(text in ".{0,40}") {
        let _ = Constraint::parse(&text);
        let _ = Schedule::parse(&text);
    }
}
