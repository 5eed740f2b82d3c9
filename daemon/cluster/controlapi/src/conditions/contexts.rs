//! Conditions of client certificates that are near their end, or have just expired.

use crate::ClusterView;
use model::{Condition, ConditionKind, Grant, Subject, SubjectKind, Timestamp};

const DAY: i64 = 24 * 3600;
/// The warning begins this many seconds before the end, and lasts as long after it.
const NOTICE: i64 = 14 * DAY;
/// A certificate with a shorter life than this, in seconds, was meant to end.
const MIN_LIFETIME: i64 = 60 * DAY;

pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let access = cluster.view.cluster_keys().and_then(|keys| keys.access.as_ref());
    let grants: Vec<&Grant> = access.iter().flat_map(|access| access.grants.values()).collect();
    grants
        .iter()
        .filter_map(|grant| of(grant, &grants, cluster.now))
        .collect()
}

fn of(grant: &Grant, all: &[&Grant], now: Timestamp) -> Option<Condition> {
    let end = grant.expires_at.as_second();
    let is_near_end = (end - now.as_second()).abs() < NOTICE;
    let is_temporary = end - grant.created_at.as_second() < MIN_LIFETIME;
    if grant.revoked || is_temporary || !is_near_end {
        return None;
    }

    let Grant { id, name, role, .. } = grant;
    let replaces =
        |other: &&Grant| other.name == *name && !other.revoked && other.expires_at > grant.expires_at;
    if all.iter().any(replaces) {
        return None;
    }

    let verb = if grant.expires_at <= now {
        "expired"
    } else {
        "expires"
    };
    let date = grant.expires_at.strftime("%Y-%m-%d");
    let message = format!("the client certificate of {name} {verb} on {date}");
    let advice = format!(
        "replace it with bramble context create --name {} --role {role}, or give it up with bramble context revoke {id}",
        shell_words::quote(name)
    );
    let condition = Condition::new(ConditionKind::ContextExpiring, message).advise(advice);
    Some(condition.about(Subject::new(SubjectKind::Cluster, id, "")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(number: i64) -> Timestamp {
        Timestamp::from_second(number * DAY).unwrap()
    }

    fn grant(name: &str, first: i64, last: i64) -> Grant {
        Grant {
            id: "id".to_owned(),
            name: name.to_owned(),
            role: model::AccessRole::Admin,
            created_at: day(first),
            expires_at: day(last),
            revoked: false,
        }
    }

    #[test]
    fn a_certificate_warns_around_its_end_unless_it_was_replaced_or_temporary() {
        let laptop = grant("laptop", 0, 365);
        for (today, warns) in [(350, false), (352, true), (378, true), (380, false)] {
            assert_eq!(of(&laptop, &[&laptop], day(today)).is_some(), warns, "{today}");
        }

        assert!(of(&laptop, &[&grant("laptop", 355, 720)], day(360)).is_none());
        assert!(of(&laptop, &[&grant("phone", 355, 720)], day(360)).is_some());
        assert!(of(&grant("guest", 358, 365), &[], day(360)).is_none());
    }
}
