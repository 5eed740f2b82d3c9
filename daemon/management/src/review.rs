//! The leader's review of a change of an app: its consequences, as values. `plan::review` finds them.

use model::{Mention, Notice};
use serde::{Deserialize, Serialize};

/// What a change does to an app's data, images, exposure or access.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Consequence {
    /// Its kind.
    pub kind: ConsequenceKind,
    /// What follows from it.
    pub verdict: Verdict,
    /// The name of the service that it concerns.
    pub service: Option<String>,
    /// The path, volume, image, variable, port or label that causes it. Clients look for this text in the compose file.
    pub subject: String,
    /// Of a program that no longer finds its files: the volume or folder that has them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_data: Option<String>,
    /// The consequence for the user, without the service's name and the final full stop.
    pub text: String,
    /// The objects that the text names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
}

/// A kind of [`Consequence`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ConsequenceKind {
    /// A program no longer finds the files that it has written.
    OtherData,
    /// No program mounts a volume or folder with the app's data any more.
    AbandonedData,
    /// Two tasks write to a volume at once.
    SecondWriter,
    /// Existing data meets another image.
    NewImage,
    /// Existing data meets another password or key.
    NewSecret,
    /// More people can reach a service, or with less proof.
    Exposure,
    /// A port or another route leads past a sign-in.
    SignInBypass,
    /// A service gets more of its board.
    BoardAccess,
    /// A service gets a secret of the cluster.
    SecretAccess,
    /// A file from Git or from a store gives a service a volume, secret, config or network from outside its app.
    ForeignAccess,
    /// Backups no longer save some data, or begin to save a folder of a board.
    BackupScope,
    /// A service is bound to a board that is not in the cluster.
    AbsentBoard,
    /// Volume options change a share, or don't fit the volume that has their name.
    ShareOptions,
    /// A database has its files on a share.
    DatabaseOnShare,
    /// A kind of a later release.
    #[default]
    #[serde(other)]
    Other,
}

/// What follows from a [`Consequence`], from the mildest to the strictest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// The change runs as an update: pull, back up, watch, go back.
    Update,
    /// A person is asked. A script goes on, with a warning.
    Caution,
    /// The change needs agreement, also from a script. The docker command can't ask, and gets a warning.
    #[default]
    Question,
    /// The role may not make the change.
    Refusal,
}

impl Consequence {
    /// A consequence that concerns no single service.
    pub fn new(kind: ConsequenceKind, verdict: Verdict, subject: &str, text: impl Into<Notice>) -> Self {
        let Notice { text, mentions } = text.into();
        Self {
            kind,
            verdict,
            subject: subject.to_owned(),
            text,
            mentions,
            ..Self::default()
        }
    }

    /// The text with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.text, &self.mentions)
    }

    /// The name by which a client agrees to it.
    pub fn key(&self) -> String {
        let service = self.service.as_deref().unwrap_or_default();
        format!("{:?} {service} {}", self.kind, self.subject)
    }
}
