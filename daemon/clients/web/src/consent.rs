//! The user's consent to the consequences of a change that has no plan. Pure; `assets/forms.js` asks the question.

use crate::form::Reply;
use crate::names::Names;
use management::{Consequence, Verdict};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

/// The field with the token of the question that the user has agreed to. A browser always sends it, at first empty; a script need not.
pub(crate) const AGREED: &str = "agreed";

/// The question that has to be answered before a change. `stops_scripts`: a warning is not enough for a script.
pub(crate) fn ask(risks: &[String], stops_scripts: bool, agreed: Option<&str>) -> Option<Reply> {
    let mut hasher = DefaultHasher::new();
    risks.hash(&mut hasher);
    let (text, token) = (risks.join("\n"), format!("{:x}", hasher.finish()));
    let text = match agreed {
        Some(agreed) if agreed != token && !risks.is_empty() => text,
        None if stops_scripts => {
            format!("{text}\nNothing was changed. To agree, send the form again with {AGREED}={token}.")
        }
        _ => return None,
    };
    Some(Reply::Question(text, token))
}

/// [`ask`] for the leader's review.
pub(crate) fn question(names: &Names, consequences: &[Consequence], agreed: Option<&str>) -> Option<Reply> {
    question_with(names, Vec::new(), consequences, agreed)
}

/// [`question`], after other risks that also stop a script.
pub(crate) fn question_with(
    names: &Names,
    mut risks: Vec<String>,
    consequences: &[Consequence],
    agreed: Option<&str>,
) -> Option<Reply> {
    let stops_scripts = !risks.is_empty() || consequences.iter().any(|one| one.verdict > Verdict::Caution);
    risks.extend(
        consequences
            .iter()
            .filter(|one| one.verdict > Verdict::Update)
            .map(|one| sentence(names, one)),
    );
    ask(&risks, stops_scripts, agreed)
}

/// The message of a change that was made, followed by its consequences.
pub(crate) fn told(names: &Names, done: String, consequences: &[Consequence]) -> String {
    consequences
        .iter()
        .fold(done, |text, one| format!("{text} {}", sentence(names, one)))
}

fn sentence(names: &Names, consequence: &Consequence) -> String {
    let text = names.say(&consequence.notice());
    match consequence.service.as_deref() {
        None | Some("") => format!("{text}."),
        Some(service) => format!("{}: {text}.", names.member(service)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(verdict: Verdict, text: &str, agreed: Option<&str>) -> Option<String> {
        let consequence = Consequence {
            verdict,
            text: text.to_owned(),
            ..Consequence::default()
        };
        match question(&Names::default(), &[consequence], agreed) {
            Some(Reply::Question(_, token)) => Some(token),
            _ => None,
        }
    }

    #[test]
    fn a_person_is_asked_about_every_risk_and_a_script_only_about_questions() {
        for (verdict, expected) in [
            (Verdict::Update, [false, false]),
            (Verdict::Caution, [true, false]),
            (Verdict::Question, [true, true]),
        ] {
            let asked = [Some(""), None].map(|agreed| token(verdict, "port 80", agreed).is_some());
            assert_eq!(asked, expected, "{verdict:?}");
        }
    }

    #[test]
    fn a_consent_holds_only_for_the_risks_that_were_shown() {
        let agreed = token(Verdict::Question, "port 80", None);
        assert_eq!(token(Verdict::Question, "port 80", agreed.as_deref()), None);
        assert!(token(Verdict::Question, "port 81", agreed.as_deref()).is_some());
    }
}
