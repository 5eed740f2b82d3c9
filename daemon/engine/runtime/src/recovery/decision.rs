//! Decides what to do about containerd's damaged state, and how to tell the owner.

use model::{Condition, ConditionKind, RemedyAction, first_names};

/// Words in errors that say nothing about containerd's files.
const OTHER_CAUSES: [&str; 6] = [
    "no space left",
    "read-only file system",
    "out of memory",
    "cannot allocate memory",
    "too many open files",
    "resource temporarily unavailable",
];

/// What a repair would lose, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Losses {
    /// Standalone containers, whose own files are in containerd's root.
    pub containers: Vec<String>,
    /// Images that neither a registry nor a running board has.
    pub images: Vec<String>,
}

impl Losses {
    pub fn is_empty(&self) -> bool {
        self.containers.is_empty() && self.images.is_empty()
    }

    fn text(&self) -> String {
        let listed = |what: &str, names: &[String]| {
            (!names.is_empty()).then(|| format!("{what} {}", first_names(names)))
        };
        let parts = [
            listed("the files outside of volumes in the container", &self.containers),
            listed("the only copy of the image", &self.images),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", and ")
    }
}

/// A board whose containerd keeps failing.
#[derive(Clone, Debug, Default)]
pub(super) struct Facts {
    /// containerd's error.
    pub cause: String,
    pub is_foreign: bool,
    pub is_card_unwritable: bool,
    /// The outcome of a recent repair, which has not helped.
    pub earlier_repair: Option<String>,
    pub losses: Losses,
    pub has_consent: bool,
    pub has_processes: bool,
}

/// The next step for such a board.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Start containerd with an empty root.
    Repair,
    /// Repair at the next boot. A fresh containerd would not know the running containers, and start second writers on their volumes.
    AwaitRestart(Condition),
    /// Only tell the owner.
    Report(Condition),
}

impl Facts {
    /// `board` is the name for the advice's commands.
    pub fn decide(&self, board: &str) -> Decision {
        let cause = &self.cause;
        let condition =
            |message: String, advice: &str| Condition::new(ConditionKind::Containerd, message).advise(advice);
        let fails = format!("containerd fails ({cause})");
        let is_damaged = format!("containerd's state is damaged ({cause})");

        if self.is_foreign {
            let advice = "repair this machine's containerd, which Bramble does not manage: see journalctl -u containerd";
            return Decision::Report(condition(fails, advice));
        }
        if self.is_card_unwritable {
            let message = format!("{fails}, and the card is full or read-only");
            return Decision::Report(condition(
                message,
                "free some space, or replace a card that stays read-only",
            ));
        }
        if OTHER_CAUSES.iter().any(|words| cause.contains(words)) {
            return Decision::Report(condition(fails, "restart the board if this persists"));
        }
        if let Some(outcome) = self.earlier_repair.as_ref().filter(|_| !self.has_consent) {
            let advice = "restart the board; if that does not help, move its apps and replace its card";
            return Decision::Report(condition(format!("{fails}, and {outcome}"), advice));
        }

        if !self.losses.is_empty() && !self.has_consent {
            let message = format!(
                "{is_damaged}; a repair keeps all volumes, but loses {}",
                self.losses.text()
            );
            let asking = condition(message, &format!("bramble board repair {board}"));
            return Decision::Report(asking.offer(RemedyAction::RepairBoard, ""));
        }
        if self.has_processes {
            let message = format!("{is_damaged}, and can't be repaired while containers run");
            return Decision::AwaitRestart(condition(
                message,
                "restart the board, which then repairs itself",
            ));
        }
        Decision::Repair
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(change: impl FnOnce(&mut Facts)) -> Decision {
        let mut facts = Facts {
            cause: "panic: bad page".to_owned(),
            ..Facts::default()
        };
        change(&mut facts);
        facts.decide("pi")
    }

    #[test]
    fn what_can_be_fetched_again_is_repaired_once_no_container_runs() {
        assert_eq!(decide(|_| {}), Decision::Repair);
        assert!(matches!(
            decide(|facts| facts.has_processes = true),
            Decision::AwaitRestart(_)
        ));
    }

    #[test]
    fn a_loss_needs_consent() {
        let lose = |facts: &mut Facts| facts.losses.images.push("shop:1".to_owned());
        let Decision::Report(asking) = decide(lose) else {
            panic!("the owner is not asked");
        };
        assert!(
            asking
                .message
                .ends_with("loses the only copy of the image shop:1")
        );
        assert_eq!(asking.advice, "bramble board repair pi");
        assert_eq!(asking.remedy.unwrap().action, RemedyAction::RepairBoard);

        let agreed = decide(|facts| {
            lose(facts);
            facts.has_consent = true;
        });
        assert_eq!(agreed, Decision::Repair);
    }

    #[test]
    fn not_even_consent_repairs_what_is_foreign_or_not_damaged() {
        let obstacles: [fn(&mut Facts); 3] = [
            |facts| facts.is_foreign = true,
            |facts| facts.is_card_unwritable = true,
            |facts| facts.cause = "fatal error: runtime: out of memory".to_owned(),
        ];
        for obstacle in obstacles {
            let decision = decide(|facts| {
                obstacle(facts);
                facts.has_consent = true;
            });
            assert!(matches!(decision, Decision::Report(report) if report.remedy.is_none()));
        }
    }

    #[test]
    fn a_repair_that_has_not_helped_is_not_repeated() {
        let decision = decide(|facts| facts.earlier_repair = Some("it was just repaired".to_owned()));
        assert!(matches!(decision, Decision::Report(_)));
    }
}
