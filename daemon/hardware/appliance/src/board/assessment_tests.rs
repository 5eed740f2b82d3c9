use super::*;
use model::{Ailment, Unfit};
use proptest::prelude::*;

fn at(celsius: f64) -> Readings {
    Readings {
        temperature_celsius: Some(celsius),
        hot_from_celsius: Some(80.0),
        ..Readings::default()
    }
}

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn refusal(assessment: &Assessment) -> Option<(Ailment, String)> {
    Unfit::of(&assessment.conditions()).map(|unfit| (unfit.ailment, unfit.text))
}

#[test]
fn hot_from_80_and_well_below_75() {
    let mut assessment = Assessment::default();
    let mut seen = Vec::new();
    for celsius in [79.9, 80.0, 82.4, 75.0, 79.0, 74.9, 79.9] {
        assessment = assess(&at(celsius), seconds(0), &assessment);
        seen.push(refusal(&assessment).map(|(_, text)| text));
    }
    let hot = |degrees: &str| Some(format!("hot: {degrees} °C; no new tasks"));
    assert_eq!(
        seen,
        [None, hot("80"), hot("82"), hot("75"), hot("79"), None, None]
    );
}

#[test]
fn under_voltage_counts_for_five_minutes() {
    let low = |is| Readings {
        under_voltage: Some(is),
        ..Readings::default()
    };
    let now = assess(&low(true), seconds(10), &Assessment::default());
    assert!(refusal(&now).unwrap().1.starts_with("under-voltage now: "));
    let later = assess(&low(false), seconds(309), &now);
    assert!(
        refusal(&later)
            .unwrap()
            .1
            .starts_with("under-voltage within the last 5 minutes: ")
    );
    assert_eq!(refusal(&assess(&low(false), seconds(310), &later)), None);
}

#[test]
fn a_full_partition_is_well_again_with_twice_as_much() {
    let left = |mib: u64| Readings {
        data_total_bytes: Some(32 << 30),
        data_free_bytes: Some(mib << 20),
        ..Readings::default()
    };
    let full = assess(&left(255), seconds(0), &Assessment::default());
    assert_eq!(refusal(&full).unwrap().0, Ailment::Full);
    let still = assess(&left(511), seconds(0), &full);
    assert_eq!(
        refusal(&still).unwrap().1,
        "its data partition is full: 511 MB left; no new tasks"
    );
    assert_eq!(refusal(&assess(&left(512), seconds(0), &still)), None);
    // A small partition is not always full.
    let small = Readings {
        data_total_bytes: Some(1 << 30),
        ..left(60)
    };
    assert_eq!(refusal(&assess(&small, seconds(0), &Assessment::default())), None);
}

#[test]
fn the_worst_comes_first_and_wear_is_only_a_note() {
    let readings = Readings {
        data_read_only: Some(true),
        data_errors: Some(1),
        card_spare_level: Some(3),
        ..at(85.0)
    };
    let assessment = assess(&readings, seconds(0), &Assessment::default());
    let (worst, text) = refusal(&assessment).unwrap();
    assert_eq!(worst, Ailment::ReadOnly);
    assert!(
        text.contains("read-only") && text.ends_with("hot: 85 °C; no new tasks"),
        "{text}"
    );
    let problems: Vec<String> = assessment
        .conditions()
        .iter()
        .map(model::Condition::text)
        .collect();
    assert_eq!(problems.len(), 4);
    assert_eq!(problems[1], "hot: 85 °C; give it more air, or a fan");
    let worn = Readings {
        temperature_celsius: None,
        data_read_only: None,
        ..readings
    };
    let assessment = assess(&worn, seconds(0), &Assessment::default());
    assert_eq!((refusal(&assessment), assessment.conditions().len()), (None, 2));
}

proptest! {
    /// Between the thresholds nothing changes; beyond them there is no doubt.
    #[test]
    fn nothing_flaps(celsius in prop::collection::vec(40.0..100.0f64, 1..50)) {
        let mut assessment = Assessment::default();
        for celsius in celsius {
            let next = assess(&at(celsius), seconds(0), &assessment);
            let (was, is) = (refusal(&assessment).is_some(), refusal(&next).is_some());
            prop_assert!(celsius < 80.0 || is);
            prop_assert!(celsius >= 75.0 || !is);
            prop_assert!(!(75.0..80.0).contains(&celsius) || was == is);
            assessment = next;
        }
    }

    /// A board that knows nothing of itself is well, whatever was before.
    #[test]
    fn missing_readings_are_no_faults(celsius in 40.0..100.0f64, low: bool, read_only: bool) {
        let readings = Readings {
            under_voltage: Some(low),
            data_read_only: Some(read_only),
            ..at(celsius)
        };
        let before = assess(&readings, seconds(0), &Assessment::default());
        prop_assert_eq!(assess(&Readings::default(), RECOVERY_TIME, &before), Assessment::default());
    }
}

#[test]
fn a_forced_repair_is_a_warning_although_it_resets_the_errors() {
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir(root.path().join("data")).unwrap();
    std::fs::write(root.path().join(FORCED_REPAIRS), "2\n").unwrap();

    let readings = Readings::read(&crate::board::Files::below(root.path()), root.path(), None);
    let warnings = wear(&readings);
    assert!(
        warnings[0]
            .text()
            .contains("2 forced repairs, which may have moved files to /data/lost+found")
    );
}
