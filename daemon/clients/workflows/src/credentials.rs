//! Secrets and records that prove the passwords of the page's roles.

use model::{AccessRole, Hidden, Labels, imager_password, password};
use std::collections::BTreeMap;

/// A secret or a record that proves a password.
#[derive(Clone, Debug)]
enum Credential {
    /// The password that follows from the join key, and the record of Imager's password.
    First(Hidden<String>, Option<Hidden<String>>),
    /// The record of a chosen one.
    Chosen(Hidden<String>),
}

impl Credential {
    fn text(&self) -> &str {
        match self {
            Self::First(password, _) => password.reveal(),
            Self::Chosen(record) => record.reveal(),
        }
    }

    /// True if it is of this password. Takes a while.
    fn is(&self, password: &str) -> bool {
        match self {
            Self::First(first, imager) => {
                let is_imagers =
                    |record: &Hidden<String>| imager_password::matches(record.reveal(), password);
                password::is_first(first, password) || imager.as_ref().is_some_and(is_imagers)
            }
            Self::Chosen(record) => password::matches(record.reveal(), password),
        }
    }
}

/// The credential of each role that has a password.
#[derive(Clone, Debug)]
pub struct Credentials(BTreeMap<AccessRole, Credential>);

impl Credentials {
    /// Those that hold in a cluster. `labels`: of its spec. `first`: the administrators' password until they choose one, if it is known.
    pub fn new(labels: &Labels, first: Option<Hidden<String>>) -> Self {
        let chosen = |role| {
            let record = model::settings::password(role).get(labels)?;
            Some((role, Credential::Chosen(Hidden::new(record))))
        };
        let mut all: BTreeMap<_, _> = AccessRole::ALL.into_iter().filter_map(chosen).collect();
        if let Some(first) = first {
            let imager = model::settings::IMAGER_PASSWORD.get(labels).map(Hidden::new);
            all.entry(AccessRole::Admin)
                .or_insert(Credential::First(first, imager));
        }
        Self(all)
    }

    /// These, with another password for a role.
    #[must_use]
    pub fn with(&self, role: AccessRole, record: String) -> Self {
        let mut all = self.0.clone();
        all.insert(role, Credential::Chosen(Hidden::new(record)));
        Self(all)
    }

    /// The text that proves the password of a role, if that has one.
    pub fn of(&self, role: AccessRole) -> Option<&str> {
        self.0.get(&role).map(Credential::text)
    }

    /// The role that a password opens, and the text that proves it. Takes a while.
    pub fn opened_by(&self, password: &str) -> Option<(AccessRole, &str)> {
        // The role with the most rights first.
        let mut all = self.0.iter().rev();
        let (role, credential) = all.find(|(_, credential)| credential.is(password))?;
        Some((*role, credential.text()))
    }

    /// True if a password is the password for routes. `labels`: of the cluster's spec. Takes a while.
    pub fn opens_routes(labels: &Labels, password: &Hidden<String>) -> bool {
        let record = model::settings::ROUTES_PASSWORD.get(labels);
        record.is_some_and(|record| password::matches(&record, password.reveal()))
    }

    /// The role that a password opens. Takes a while.
    pub fn role_of(&self, password: &Hidden<String>) -> Option<AccessRole> {
        self.opened_by(password.reveal()).map(|(role, _)| role)
    }

    /// Another role than this one that a password opens already. Whoever signed in with it would get the greater of the two. Takes a while.
    pub fn other_role(&self, password: &Hidden<String>, role: AccessRole) -> Option<AccessRole> {
        let mut others = self.0.iter().filter(|(other, _)| **other != role);
        let found = others.find(|(_, credential)| credential.is(password.reveal()));
        found.map(|(other, _)| *other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hidden(text: &str) -> Hidden<String> {
        Hidden::new(text.to_owned())
    }

    #[test]
    fn a_password_is_of_one_role_only() {
        let record = password::record(&hidden("only looking")).unwrap();
        let labels = Labels::from([(
            model::settings::password(AccessRole::View).label.to_owned(),
            record,
        )]);
        let credentials = Credentials::new(&labels, Some(hidden("the first")));
        for (password, role, other) in [
            ("only looking\n", AccessRole::Deploy, Some(AccessRole::View)),
            ("only looking", AccessRole::Admin, Some(AccessRole::View)),
            ("only looking", AccessRole::View, None),
            ("the first", AccessRole::View, Some(AccessRole::Admin)),
            ("the first", AccessRole::Admin, None),
            ("starts things", AccessRole::Deploy, None),
        ] {
            let found = credentials.other_role(&hidden(password), role);
            assert_eq!(found, other, "{password} for {role}");
        }
    }

    #[test]
    fn the_first_password_counts_until_another_is_chosen() {
        let record = password::record(&hidden("correct horse")).unwrap();
        let labels = Labels::from([(
            model::settings::password(AccessRole::Admin).label.to_owned(),
            record,
        )]);
        let first = || Some(hidden("the first"));
        let role =
            |credentials: &Credentials, password| credentials.opened_by(password).map(|(role, _)| role);
        let before = Credentials::new(&Labels::new(), first());
        assert_eq!(role(&before, "the first"), Some(AccessRole::Admin));
        let after = Credentials::new(&labels, first());
        assert_eq!(role(&after, "the first"), None);
        assert_eq!(role(&after, "correct horse"), Some(AccessRole::Admin));
    }

    #[test]
    fn imagers_password_counts_only_with_its_record_and_until_another_is_chosen() {
        let hidden = |text: &str| Hidden::new(text.to_owned());
        let key = hidden("$y$jB5$gZq0ZtPbUvFhX2mSxQ1Ld0$x.IG6X8nDnx/MbCe0s5Xi8iJdT5IZqTcYFimlKV.NrA");
        let role = |labels: &Labels| {
            Credentials::new(labels, Some(password::first(&key))).role_of(&hidden("correct horse"))
        };

        let mut labels = Labels::new();
        assert_eq!(role(&labels), None, "a cluster of an earlier release");

        model::settings::IMAGER_PASSWORD.set(&mut labels, imager_password::record(&key));
        assert_eq!(role(&labels), Some(AccessRole::Admin));

        model::settings::ADMIN_PASSWORD.set(&mut labels, password::record(&hidden("another password")).ok());
        assert_eq!(role(&labels), None);
    }
}
