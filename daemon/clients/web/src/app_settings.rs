//! The fields of an app's settings, and the user's edits of them. Pure; `assets/edits.js` tracks the edits.

use crate::form::Fields;
use crate::names::Names;
use model::{ServiceSpec, UPDATE_LABEL};
use spec::owner_settings::REACH_LABEL;
use std::collections::{BTreeMap, BTreeSet};

/// A setting of a service, in the form's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Setting {
    Route,
    SignIn,
    Reach,
    Image,
    Updates,
    Replicas,
    Environment,
    Include,
    Exclude,
}

impl Setting {
    pub const ALL: [Self; 9] = [
        Self::Route,
        Self::SignIn,
        Self::Reach,
        Self::Image,
        Self::Updates,
        Self::Replicas,
        Self::Environment,
        Self::Include,
        Self::Exclude,
    ];

    /// The end of its field's name, and its noun in messages.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Route => ("route", "address"),
            Self::SignIn => ("sign-in", "sign-in"),
            Self::Reach => ("reach", "reach"),
            Self::Image => ("image", "image"),
            Self::Updates => ("updates", "update policy"),
            Self::Replicas => ("replicas", "replicas"),
            Self::Environment => ("environment", "variables"),
            Self::Include => ("include", "folders to back up"),
            Self::Exclude => ("exclude", "paths to leave out"),
        }
    }

    /// The name of its field.
    pub fn field(self, service: &str) -> String {
        format!("{service}:{}", self.names().0)
    }

    /// The text of its field. A ticked box has the text `on`.
    pub fn value(self, service: &ServiceSpec) -> String {
        let label = |name: &str| service.labels.get(name).map(String::as_str);
        let container = service.task_template.container_spec.as_ref();
        let paths = |name: &str| container?.labels.as_ref()?.get(name).map(String::as_str);
        let line = match self {
            Self::Route => label(spec::ROUTE_LABEL),
            Self::SignIn => label(spec::SIGN_IN_LABEL),
            Self::Reach => (label(REACH_LABEL) == Some("internet")).then_some("on"),
            Self::Image => service.image().split('@').next(),
            Self::Updates => label(UPDATE_LABEL),
            Self::Replicas => return service.replicas().unwrap_or_default().to_string(),
            Self::Environment => return variables(service).join("\n"),
            Self::Include => paths(spec::INCLUDE_LABEL),
            Self::Exclude => paths(spec::EXCLUDE_LABEL),
        };
        line.unwrap_or_default().trim().replace('\n', ", ")
    }
}

/// A service's variables, as `NAME=VALUE`.
pub(crate) fn variables(service: &ServiceSpec) -> Vec<&str> {
    let container = service.task_template.container_spec.iter();
    let all = container.flat_map(|container| container.env.iter().flatten());
    all.map(String::as_str).collect()
}

fn lines(text: &str) -> Vec<&str> {
    let all = text.lines().map(str::trim_start);
    all.filter(|line| !line.is_empty()).collect()
}

fn name_of(variable: &str) -> &str {
    variable.split('=').next().unwrap_or(variable)
}

/// A field that the user has changed.
#[derive(Clone)]
pub(crate) struct Edit {
    pub service: String,
    pub setting: Setting,
    /// The text that the field had when the user began to edit it.
    was: String,
    pub typed: String,
}

impl Edit {
    /// The edits of a form, by service. An edited field `NAME` comes with the field `was:NAME`; all others may be outdated.
    pub fn all(form: &Fields) -> Vec<Self> {
        let edits = form.below("was:").filter_map(|(field, was)| {
            let (service, key) = field.rsplit_once(':')?;
            let setting = Setting::ALL.into_iter().find(|one| one.names().0 == key)?;
            let tidy = |text: &str| match setting {
                Setting::Environment => lines(text).join("\n"),
                _ => text.trim().to_owned(),
            };
            Some(Self {
                service: service.to_owned(),
                setting,
                was: tidy(was),
                typed: tidy(form.raw(field)),
            })
        });
        let mut all: Vec<Self> = edits.filter(|edit| edit.was != edit.typed).collect();
        all.sort_by(|a, b| (&a.service, a.setting).cmp(&(&b.service, b.setting)));
        all
    }

    pub fn field(&self) -> String {
        self.setting.field(&self.service)
    }

    /// The names of the variables that the user has added, changed or removed.
    fn edited_names(&self) -> BTreeSet<&str> {
        let [was, typed] = [&self.was, &self.typed].map(|text| BTreeSet::from_iter(lines(text)));
        was.symmetric_difference(&typed).copied().map(name_of).collect()
    }

    /// A service's variables after this edit. Those that the user has left alone keep their present values.
    pub fn merged_variables(&self, current: &ServiceSpec) -> Vec<String> {
        let (mut all, mut typed, edited) = (variables(current), lines(&self.typed), self.edited_names());
        if all == lines(&self.was) {
            all.clear();
        } else {
            all.retain(|line| !edited.contains(name_of(line)));
            typed.retain(|line| edited.contains(name_of(line)));
        }
        all.into_iter().chain(typed).map(str::to_owned).collect()
    }

    /// The question to ask if this edit would overwrite a change that the user has not seen.
    pub fn conflict(&self, names: &Names, current: &ServiceSpec) -> Option<String> {
        let now = match self.setting {
            Setting::Environment => self.conflicting_variables(current)?,
            setting => Some(setting.value(current)).filter(|now| *now != self.was && *now != self.typed)?,
        };
        Some(format!(
            "While you were editing, the {} of {} changed to \"{now}\". Your entry would replace that.",
            self.setting.names().1,
            names.member(&self.service)
        ))
    }

    fn conflicting_variables(&self, current: &ServiceSpec) -> Option<String> {
        let by_name = |line| (name_of(line), line);
        let [was, typed, now] = [lines(&self.was), lines(&self.typed), variables(current)]
            .map(|all| all.into_iter().map(by_name).collect::<BTreeMap<&str, &str>>());
        let found: Vec<String> = self
            .edited_names()
            .into_iter()
            .filter(|name| now.get(*name) != was.get(*name) && now.get(*name) != typed.get(*name))
            .map(|name| {
                now.get(name)
                    .map_or_else(|| format!("no {name}"), |line| (*line).to_owned())
            })
            .collect();
        (!found.is_empty()).then(|| found.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edits(form: &str) -> Vec<Edit> {
        Edit::all(&Fields::parse(form.as_bytes()))
    }

    fn service(image: &str, variables: &[&str]) -> ServiceSpec {
        let container = serde_json::json!({ "Image": image, "Env": variables });
        serde_json::from_value(serde_json::json!({ "TaskTemplate": { "ContainerSpec": container } })).unwrap()
    }

    #[test]
    fn only_edited_fields_count_and_an_unticked_box_is_one() {
        let all = edits("a:image=old&a:route=+x+&was:a:route=x&was:b:reach=on&was:b:unknown=1");
        assert_eq!(all.iter().map(Edit::field).collect::<Vec<_>>(), ["b:reach"]);
    }

    #[test]
    fn only_a_third_value_is_a_conflict() {
        let edit = edits("a:image=web:2&was:a:image=web:1").remove(0);
        for (image, expected) in [("web:1@sha256:12", false), ("web:2", false), ("web:3", true)] {
            assert_eq!(
                edit.conflict(&Names::default(), &service(image, &[])).is_some(),
                expected,
                "{image}"
            );
        }
    }

    #[test]
    fn variables_are_merged_by_name() {
        let edit = edits("was:a:environment=A=1%0AB=1%0AC=1&a:environment=A=2%0D%0AB=1").remove(0);
        let changed = service("web", &["A=1", "B=9", "C=1", "D=two\nlines"]);
        assert_eq!(edit.conflict(&Names::default(), &changed), None);
        assert_eq!(edit.merged_variables(&changed), ["B=9", "D=two\nlines", "A=2"]);
        let question = edit
            .conflict(&Names::default(), &service("web", &["B=9", "C=7"]))
            .unwrap();
        assert!(question.contains("\"no A, C=7\""), "{question}");
    }
}
