//! Apps that follow a compose file in a Git repository.

use model::Hidden;
use model::errdefs::{Error, Reason};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

const DEFAULT_INTERVAL: u32 = 300;
const INTERVALS: RangeInclusive<u32> = 5..=7 * 24 * 3600;
const MAX_TEXT: usize = 1024;
const MAX_ROOT: usize = 16 << 10;

/// The place of a compose file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct GitRepository {
    /// The URL that `git clone` takes, without a login.
    #[serde(rename = "URL")]
    pub url: String,
    /// The branch or tag; empty for the default branch.
    pub branch: String,
    /// The compose file or its folder; empty for the top folder.
    pub path: String,
    /// Certificates to trust beside the system's, in PEM.
    pub root: String,
}

impl GitRepository {
    /// Turns the address of a folder, file or tag in a browser into the repository's URL, with the branch and the path.
    pub fn split_browser_url(&mut self) {
        // GitLab, Gitea and Forgejo, GitHub.
        const VIEWS: [&str; 8] = [
            "/-/tree/",
            "/-/blob/",
            "/-/tags/",
            "/src/branch/",
            "/src/tag/",
            "/releases/tag/",
            "/tree/",
            "/blob/",
        ];

        let page = self.url.split(['?', '#']).next().unwrap_or_default();
        let mut views = VIEWS
            .iter()
            .flat_map(|view| page.match_indices(view))
            .collect::<Vec<_>>();
        // The scheme, the host, the owner and the repository come first.
        views.retain(|(at, _)| page[..*at].matches('/').count() >= 4 && !page.ends_with(".git"));
        let Some(&(at, view)) = views.iter().min() else {
            self.url.truncate(page.len());
            return;
        };

        // Only the owner can say that a branch has a slash in its name.
        let rest = percent_encoding::percent_decode_str(page[at + view.len()..].trim_end_matches('/'));
        let rest = rest.decode_utf8_lossy();
        let named = rest
            .strip_prefix(&self.branch)
            .filter(|path| !self.branch.is_empty() && (path.is_empty() || path.starts_with('/')));
        let (branch, path) = match named {
            Some(path) => (self.branch.as_str(), path.trim_start_matches('/')),
            None => rest.split_once('/').unwrap_or((&rest, "")),
        };

        let (url, branch, path) = (page[..at].to_owned(), branch.to_owned(), path.to_owned());
        (self.url, self.branch) = (url, branch);
        if !path.is_empty() {
            self.path = path;
        }
    }
}

/// The owner's settings for an app from Git.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct GitSettings {
    /// The place of its compose file.
    pub repository: GitRepository,
    /// A token, or `USER:TOKEN`. In no answer. A request without a token keeps the app's token for the same URL.
    pub token: Option<Hidden<String>>,
    /// True if the cluster applies new commits; otherwise it only tells of them.
    pub is_automatic: bool,
    /// The time between two checks; five minutes by default.
    pub interval_seconds: Option<u32>,
}

/// An app's repository, and what the leader has found there.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct GitLink {
    /// The settings.
    pub settings: GitSettings,
    /// The branch's newest commit.
    pub head: Option<GitHead>,
    /// The reason why checks keep failing.
    pub error: Option<String>,
}

/// A branch's newest commit, compared with the app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct GitHead {
    /// Its ID.
    pub commit: String,
    /// The first line of its message.
    pub subject: String,
    /// The number of the app's newest version at the time of the comparison.
    pub version: u32,
    /// The result.
    pub state: CommitState,
    /// The reason for the states `waiting` and `skipped`.
    pub reason: String,
}

/// What a commit is to an app.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum CommitState {
    /// The app has the commit's files.
    #[default]
    Current,
    /// The owner may apply the commit.
    Available,
    /// The cluster would apply the commit, but needs the owner.
    Waiting,
    /// The app has gone back from the commit's files.
    Skipped,
}

/// A commit with its files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct GitCommit {
    /// Its ID.
    #[serde(rename = "ID")]
    pub id: String,
    /// The first line of its message.
    pub subject: String,
    /// All files, by their paths in the repository.
    pub files: BTreeMap<String, GitFile>,
}

/// A file of a commit.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct GitFile {
    /// Its bytes in base 64; none for a symbolic link, a submodule, and a file that does not fit into the answer.
    pub data: Option<Hidden<String>>,
    /// True if it may be executed.
    pub is_executable: bool,
}

impl GitSettings {
    /// The time between two checks.
    pub fn interval(&self) -> Duration {
        Duration::from_secs(self.interval_seconds.unwrap_or(DEFAULT_INTERVAL).into())
    }

    /// Checks the settings. No message repeats the URL, which may have a password.
    ///
    /// # Errors
    /// [`Error::Invalid`] with the first mistake.
    pub fn validate(&self) -> Result<(), Error> {
        let GitRepository {
            url,
            branch,
            path,
            root,
        } = &self.repository;
        let rest = url
            .strip_prefix("https://")
            .or_else(|| url.strip_prefix("http://"));
        let host = rest.and_then(|rest| rest.split('/').next()).unwrap_or_default();
        let mut texts = [url, branch, path]
            .into_iter()
            .chain(self.token.as_ref().map(Hidden::reveal));

        if host.is_empty() || url.contains(['?', '#', ' ', '\\']) {
            return Err(Error::mistake(
                Reason::InvalidUrl,
                "invalid URL of a repository: use its HTTPS or HTTP address, such as \
                 https://git.example.org/ann/shop.git",
            ));
        }
        if host.contains('@') {
            return Err(Error::mistake(
                Reason::InvalidUrl,
                "every role can read the repository's URL: remove the login from the URL, and give it as the \
                 token",
            ));
        }
        if texts.any(|text| text.len() > MAX_TEXT || text.contains(char::is_control)) {
            return Err(Error::invalid(
                "the URL, the branch, the path and the token must each be one line of at most 1024 bytes",
            ));
        }

        if path.split('/').any(|part| part == "..") {
            let text = "the path must stay within the repository, such as apps/shop/compose.yaml";
            return Err(Error::mistake(Reason::InvalidPath, text));
        }
        if root.len() > MAX_ROOT || root.contains("PRIVATE KEY") {
            let text = "the root must have only certificates, and at most 16 KiB";
            return Err(Error::mistake(Reason::InvalidRoot, text));
        }
        if self
            .interval_seconds
            .is_some_and(|seconds| !INTERVALS.contains(&seconds))
        {
            return Err(Error::invalid(
                "the interval must be between 5 seconds and 7 days",
            ));
        }
        Ok(())
    }
}

impl fmt::Display for GitRepository {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.url)?;
        for (noun, value) in [("branch", &self.branch), ("path", &self.path)] {
            if !value.is_empty() {
                write!(out, ", {noun} {value}")?;
            }
        }
        Ok(())
    }
}

impl GitHead {
    /// The state as a phrase.
    pub fn summary(&self) -> String {
        let title = format!("commit {:.8} ({})", self.commit, self.subject);
        match self.state {
            CommitState::Current => format!("up to date with {title}"),
            CommitState::Available => format!("{title} is available"),
            CommitState::Waiting => format!("{title} waits: {}", self.reason),
            CommitState::Skipped => format!("{title} is skipped: {}", self.reason),
        }
    }
}

impl GitLink {
    /// The state as a phrase.
    pub fn summary(&self) -> String {
        match (&self.error, &self.head) {
            (Some(error), _) => error.clone(),
            (None, Some(head)) => head.summary(),
            (None, None) => "not checked since the app's last change".to_owned(),
        }
    }
}

impl crate::App {
    /// The number of its newest version that is deployed, or has been undone.
    pub fn newest_version(&self) -> u32 {
        let undone = self
            .outcomes
            .iter()
            .filter(|one| one.is_undone)
            .map(|one| one.number);
        undone
            .chain(self.deployed.as_ref().map(|version| version.number))
            .max()
            .unwrap_or_default()
    }

    /// Its link to Git as users see it: without the token, and without a comparison that a later version has outdated.
    pub fn public_git(&self) -> Option<Box<GitLink>> {
        let mut link = self.git.clone()?;
        link.settings.token = None;
        link.head.take_if(|head| head.version != self.newest_version());
        Some(link)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browsers_url_names_the_branch_and_the_path() {
        for (rest, given, expected) in [
            ("home/tree/main/my%20shop/", "", ["home", "main", "my shop"]),
            (
                "home/-/blob/v1/shop/compose.yaml?ref_type=tags",
                "",
                ["home", "v1", "shop/compose.yaml"],
            ),
            ("home/src/branch/live/tree/x", "", ["home", "live", "tree/x"]),
            ("home/tree/try/new/shop", "try/new", ["home", "try/new", "shop"]),
            ("home/releases/tag/v2", "", ["home", "v2", ""]),
            ("home?tab=readme-ov-file#top", "", ["home", "", ""]),
            ("tree/home.git", "main", ["tree/home.git", "main", ""]),
        ] {
            let mut place = GitRepository {
                url: format!("https://git.example.org/ann/{rest}"),
                branch: given.to_owned(),
                ..GitRepository::default()
            };
            place.split_browser_url();
            let name = place.url.trim_start_matches("https://git.example.org/ann/");
            assert_eq!([name, &place.branch, &place.path], expected);
        }
    }

    #[test]
    fn a_url_is_http_and_has_no_password() {
        let validate = |url: &str| {
            let mut settings = GitSettings::default();
            settings.repository.url = url.to_owned();
            settings.validate()
        };
        validate("http://git.local:3000/ann/shop.git").unwrap();
        for url in [
            "",
            "git@git.local:shop",
            "file:///srv",
            "https://ann:hunter2@git.local/shop",
            "https://git.local/shop?token=hunter2",
            "https://git.local/a\nb",
        ] {
            assert!(!validate(url).unwrap_err().to_string().contains("hunter2"));
        }
    }
}
