//! Rewrites the cluster's messages in the owner's words. Pure.
//!
//! Messages are stored, come from boards of other releases, and serve the command line too, so the page translates them when it shows them.

use super::Names;

/// The scheduler's phrases, and the owner's.
const PHRASES: [(&str, &str); 6] = [
    ("by the socket of ", "by a command on "),
    ("data partition", "card"),
    ("; no new tasks", ""),
    ("task: non-zero exit", "the program ended with an error"),
    ("no suitable node", "no board can run it"),
    ("it waits: ", "it waits for its data: "),
];
/// The nouns before a name that the owner's name makes needless.
const NOUNS: [&str; 5] = ["service", "volume", "container", "network", "app"];
/// The words after which an app's name means the app. Elsewhere, a name such as `registry` may be an ordinary word.
const BEFORE_APP: [&str; 9] = [
    "", "continue", "for", "move", "of", "protect", "remove", "restore", "update",
];
/// The words after which "task" is the scheduler's term. Elsewhere, it may be the name of an app, a volume or a file.
const BEFORE_TASK: [&str; 11] = [
    "a", "accept", "accepts", "each", "has", "its", "new", "no", "old", "several", "the",
];
/// The phrases after whose colon a message has a program's output or a path. A number may precede the colon.
const BEFORE_OUTPUT: [&str; 6] = [
    "ended with code",
    "health check fails",
    "killed after",
    "not found in the image",
    "not found on the board",
    "unhealthy container",
];
const QUOTES: [char; 4] = ['"', '`', '“', '”'];
/// The length of a task's ID.
const ID_LENGTH: usize = 25;

impl Names {
    /// A message or a name with the apps' titles, and without tasks and digests. Commands, paths, quotations and programs' output stay as they are.
    pub fn words(&self, text: &str) -> String {
        if let Some(name) = self.part(text).filter(|_| !text.contains(' ')) {
            return name;
        }
        let (message, output) = text.split_at(start_of_output(text));
        let message = PHRASES.iter().fold(message.to_owned(), |text, (phrase, words)| {
            text.replace(phrase, words)
        });
        let mut said: Vec<String> = Vec::new();
        let (mut is_command, mut is_quoted) = (false, false);
        for token in message.split(' ') {
            let rest = token.trim_start_matches('(');
            let word = rest.trim_end_matches([')', ',', '.', ':', ';', '?']);
            let word = word.strip_suffix("'s").unwrap_or(word);
            let (open, close) = (&token[..token.len() - rest.len()], &rest[word.len()..]);
            if is_quoted || token.contains(QUOTES) {
                is_quoted ^= token.matches(QUOTES).count() % 2 == 1;
                said.push(token.to_owned());
            } else if is_command || ["bramble", "docker"].contains(&word) {
                is_command = close.is_empty();
                said.push(token.to_owned());
            } else if is_digest(word)
                && let Some(noun) = said.pop_if(|last| ["image", "image,"].contains(&last.as_str()))
            {
                let article = if said.last().is_some_and(|last| last == "to") {
                    "another "
                } else {
                    ""
                };
                said.push(format!("{article}{}{close}", noun.trim_end_matches(',')));
            } else {
                let before = said.last().map(|last| last.to_lowercase()).unwrap_or_default();
                let word = match self.name(word, &before) {
                    Some(name) => {
                        drop_noun(&mut said);
                        name
                    }
                    None => plain(word, &said).to_owned(),
                };
                said.push(format!("{open}{word}{close}"));
            }
        }
        said.join(" ") + output
    }

    /// The owner's name, if the word names an app or one of its parts.
    fn name(&self, word: &str, before: &str) -> Option<String> {
        // Advice for a compose file needs Docker's name.
        if ["name:", "mount"].contains(&before) {
            return None;
        }
        if let Some((board, volume)) = word.split_once('/')
            && self.boards.iter().any(|known| known == board)
        {
            return Some(format!("{} on {board}", self.part(volume)?));
        }
        let name = service_of_task(word).unwrap_or(word);
        let means_app =
            name != word || BEFORE_APP.contains(&before) || ["app", "service", "container"].contains(&before);
        let is_app = || {
            self.has_app(name)
                || self.origins.contains_key(name)
                || before == "app" && self.title(name) != name
        };
        // A file may be named like a part: `gitea_dump`.
        let is_part = name != word
            || NOUNS.contains(&before)
            || self.members.contains_key(name)
            || self.volumes.contains(name);
        self.part(name)
            .filter(|_| is_part)
            .or_else(|| (means_app && is_app()).then(|| self.title(name).to_owned()))
    }
}

/// The position at which the cluster's own words end.
fn start_of_output(text: &str) -> usize {
    let is_before_output = |head: &str| {
        let head = head.strip_suffix(" s").unwrap_or(head);
        let head = head.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == ' ');
        BEFORE_OUTPUT.iter().any(|phrase| head.ends_with(*phrase))
    };
    let mut colons = text.match_indices(": ").map(|(at, _)| at);
    colons
        .find(|at| is_before_output(&text[..*at]))
        .unwrap_or(text.len())
}

/// Removes a phrase such as "the replicated volume" from the end.
fn drop_noun(said: &mut Vec<String>) {
    let mut remove = |words: &[&str]| {
        said.pop_if(|last| words.contains(&last.to_lowercase().as_str()))
            .is_some()
    };
    if remove(&NOUNS) {
        remove(&["replicated"]);
        remove(&["the", "its"]);
    }
}

/// The service in a task's name, `SERVICE.SLOT.ID`.
fn service_of_task(word: &str) -> Option<&str> {
    let (service, rest) = word.split_once('.')?;
    let (_, id) = rest.split_once('.')?;
    (id.len() == ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(service)
}

fn is_digest(text: &str) -> bool {
    let digits = text.strip_prefix("sha256:").unwrap_or(text);
    [12, 64].contains(&digits.len()) && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
}

/// A word without the scheduler's terms and without a digest. `said`: the words before it.
fn plain<'a>(word: &'a str, said: &[String]) -> &'a str {
    let back = |count: usize| said.iter().nth_back(count).map_or("", String::as_str);
    let is_term = || BEFORE_TASK.contains(&back(0).to_lowercase().as_str()) || back(0).parse::<u32>().is_ok();
    let is_update = || {
        said.iter()
            .any(|earlier| earlier.to_lowercase().starts_with("update"))
    };
    match (word, word.split_once('@')) {
        ("task" | "tasks", _) if !is_term() => word,
        ("tasks", _) if ["accept", "accepts", "new"].contains(&back(0)) => "apps",
        ("tasks", _) => "programs",
        ("task", _) => "program",
        (_, Some((image, digest))) if is_digest(digest) => match back(0) == "→" && back(1) == image {
            true => "another build",
            false => image,
        },
        _ if back(0) == "to" && is_digest(word) && is_update() => "another version",
        _ if back(0) == "→" && word.starts_with("sha256:") && is_digest(word) => "…",
        _ => word,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> Names {
        let members = [
            ("gitea_gitea", "gitea"),
            ("gitea_db", "gitea"),
            ("my_blog_web", "my_blog"),
            ("shop-web-1", "shop"),
            ("shop-db-1", "shop"),
            ("gitea_runner", "gitea_runner"),
            ("tasks", "tasks"),
        ];
        Names {
            members: members
                .map(|(name, app)| (name.to_owned(), app.to_owned()))
                .into(),
            volumes: ["gitea_data", "my_blog_old_posts"].map(str::to_owned).into(),
            boards: vec!["home-1".to_owned()],
            ..Names::default()
        }
    }

    #[test]
    fn messages_name_apps_and_no_tasks_or_digests() {
        for (text, expected) in [
            ("gitea_gitea", "Gitea"),
            ("home-1/gitea_data", "Gitea's data on home-1"),
            ("service gitea_db", "Gitea's db"),
            ("my_blog_web, my_blog_old_posts", "my_blog, my_blog's old_posts"),
            ("container shop-db-1", "shop's db"),
            (
                "restore the replicated volume gitea_data.",
                "restore Gitea's data.",
            ),
            ("network gitea_default is missing", "Gitea's network is missing"),
            ("move gitea to home-2", "move Gitea to home-2"),
            ("service jellyfin_jellyfin", "Jellyfin"),
            ("gitea_db.1.0123456789abcdefghijklmno ended", "Gitea's db ended"),
            (
                "a task failed: task: non-zero exit (1)",
                "a program failed: the program ended with an error (1)",
            ),
            (
                "update gitea_db to 0123456789ab: done",
                "update Gitea's db to another version: done",
            ),
            (
                "image a:1@0123456789ab → a:1@ba9876543210",
                "image a:1 → another build",
            ),
            ("image a:1 → a:2@sha256:ba9876543210", "image a:1 → a:2"),
            (
                "\"docker service logs gitea_db\" explains gitea_db",
                "\"docker service logs gitea_db\" explains Gitea's db",
            ),
        ] {
            assert_eq!(names().words(text), expected);
        }
    }

    #[test]
    fn conditions_name_no_partitions_or_digests() {
        let full = model::DiskFault::Full.condition();
        for (text, expected) in [
            (full.message.as_str(), "the card is full"),
            ("a:1 has a newer image, 0123456789ab", "a:1 has a newer image"),
            (
                "the update to image 0123456789ab has failed",
                "the update to another image has failed",
            ),
        ] {
            assert_eq!(names().words(text), expected);
        }
    }

    #[test]
    fn commands_paths_and_other_names_stay() {
        for text in [
            "see bramble app restore gitea",
            "/volumes/gitea_data gitea_data/a gitea_dump.zip",
            "gitea_runner",
            "volume tasks_old",
            "back up tasks",
            "task",
            "task: port 80 is open",
            "put back gitea_dump to 202701011200",
            "database \"gitea_db\" lacks `a task of gitea`",
            "The health check fails: no task in gitea_db.",
            "it ended with code 1: the service gitea_db has no tasks",
            "it was killed after 60 s: dump of gitea",
            "set name: gitea_data",
            "mail to ann@example.org",
            " é_  _ \"\" (",
            "",
        ] {
            assert_eq!(names().words(text), text);
        }
    }
}
