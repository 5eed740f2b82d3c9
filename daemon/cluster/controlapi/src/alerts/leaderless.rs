//! Which board reports that there is no leader. Of the senders that reach each other, only the first does.

use super::Observation;
use model::alert::AlertLog;
use model::{Condition, Subject};

/// What one of the senders has found out.
pub enum Leadership {
    /// This board leads.
    Own,
    /// Another board leads.
    Other,
    /// There is no leader. For each sender, in their order, whether it answers this board.
    Missing(Vec<bool>),
}

/// The condition that the sender at `rank` reports, if any. Withdraws its alerts that no target has got and that another board sends instead.
pub fn without_leader(
    senders: &[Subject],
    rank: usize,
    leadership: &Leadership,
    own: &[Condition],
    log: &mut AlertLog,
) -> Option<Condition> {
    let is_responsible = match leadership {
        // After an outage of the switch, every board has an alert that no target got. Only the new leader keeps its own.
        Leadership::Own => true,
        Leadership::Other => false,
        Leadership::Missing(answers) => !answers.iter().take(rank).any(|answers| *answers),
    };
    let is_open = log.alerts.iter().any(|alert| alert.resolved_at.is_none());
    if !is_responsible {
        let targets = log.targets.len();
        log.alerts
            .retain(|alert| alert.resolved_at.is_some() || alert.unsent.len() < targets);
    }
    let Leadership::Missing(answers) = leadership else {
        return None;
    };
    let silent = senders.iter().zip(answers).filter(|(_, answers)| !**answers);
    let silent: Vec<String> = silent.map(|(board, _)| board.name.clone()).collect();
    let board = senders.get(rank).filter(|_| is_responsible || is_open)?;
    Some(Observation::no_leader(board.clone(), &silent, own))
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::alert::Alert;

    /// The second of three senders, with an open alert that the only target lacks or has. Returns its condition, and whether the alert stays.
    fn second(leadership: &Leadership, is_sent: Option<bool>) -> (Option<Condition>, bool) {
        let senders = ["a", "b", "c"].map(|name| Subject {
            name: name.to_owned(),
            ..Subject::default()
        });
        let alert = |is_sent: bool| Alert {
            unsent: (!is_sent).then(|| "phone".to_owned()).into_iter().collect(),
            ..Alert::default()
        };
        let mut log = AlertLog {
            alerts: is_sent.map(alert).into_iter().collect(),
            targets: [("phone".to_owned(), 0)].into(),
            ..AlertLog::default()
        };
        (
            without_leader(&senders, 1, leadership, &[], &mut log),
            !log.alerts.is_empty(),
        )
    }

    #[test]
    fn only_the_first_sender_that_answers_reports() {
        let (condition, _) = second(&Leadership::Missing(vec![false, true, true]), None);
        assert!(condition.unwrap().text().contains("no answer from a"));
        assert_eq!(
            second(&Leadership::Missing(vec![true, true, false]), None).0,
            None
        );
    }

    #[test]
    fn an_alert_that_was_sent_stays_open_when_an_earlier_sender_returns() {
        let all_answer = Leadership::Missing(vec![true; 3]);
        assert!(matches!(second(&all_answer, Some(true)), (Some(_), true)));
        assert!(!second(&all_answer, Some(false)).1);
    }

    #[test]
    fn after_an_election_only_the_leader_sends_what_no_target_got() {
        assert_eq!(second(&Leadership::Own, Some(false)), (None, true));
        assert_eq!(second(&Leadership::Other, Some(false)), (None, false));
        assert_eq!(second(&Leadership::Other, Some(true)), (None, true));
    }
}
