use proptest::prelude::*;

use super::*;
use crate::build_time;
use crate::ca::ROOT_VALIDITY;

const HOUR: i64 = 3600;

fn identity(validity: Duration, now: Timestamp) -> Identity {
    let ca = Ca::found("c", now).unwrap();
    Identity::issue(&ca, "n", Role::Worker, validity, now).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn a_certificate_is_renewed_between_50_and_80_percent_of_its_life(
        hours in 1_i64..3000, fraction in 0.0_f64..1.0, at in 0.0_f64..1.2,
    ) {
        let issued = build_time() + SignedDuration::from_hours(1);
        let identity = identity(Duration::from_secs((hours * HOUR).unsigned_abs()), issued);
        let now = issued + SignedDuration::from_secs(hours * HOUR).mul_f64(at);
        let due = identity.is_due(now, fraction);
        prop_assert!(due || at < 0.81, "not renewed at {at}");
        prop_assert!(!due || at > 0.49, "renewed at {at}");
        prop_assert_eq!(due, identity.renew_at(now, fraction) <= now);
        if at > 1.01 {
            prop_assert!(identity.expired(now));
        }
    }
}

#[test]
fn a_board_that_wakes_up_in_1970_has_a_good_certificate() {
    let identity = identity(DEFAULT_VALIDITY, Timestamp::UNIX_EPOCH);
    assert!(!identity.expired(Timestamp::UNIX_EPOCH));
    assert!(!identity.is_due(Timestamp::UNIX_EPOCH, 0.0));
    assert!(identity.not_after() > build_time());
}

/// The new root signs it an hour after the old one has signed the new root.
#[test]
fn a_certificate_with_the_longest_validity_holds_while_a_new_root_takes_over() {
    let now = build_time();
    let [old, new] = [(); 2].map(|()| Ca::found("c", now).unwrap());
    let cross_signed = old.cross_sign(&new, now).unwrap();
    let (key, request) = new_key().unwrap();
    let subject = Subject {
        node_id: "n".into(),
        role: Role::Worker,
        cluster_id: "c".into(),
    };
    let later = now + SignedDuration::from_hours(1);
    let certificate = new.sign(&request, &subject, ROOT_VALIDITY, later).unwrap();
    Identity::new(&(certificate + &cross_signed), &key, old.cert_pem()).unwrap();
}
