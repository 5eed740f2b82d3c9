//! Ready services: stack files whose leading comments list the questions to ask before the start. Pure.
//!
//! ```text
//! # Pi-hole: blocks advertisements on the whole network       title and what it is for
//! # PORT: Port of its page = 8053                             a question; the answer takes the place of ${PORT}
//! # Afterwards, open smb://BOARD.local                        a hint; after the start it has the board's name
//! ```

use model::ServiceSpec;

/// The names of the files in `ready`, with their text.
const FILES: [(&str, &str); 11] = [
    ("pi-hole", include_str!("../../ready/pi-hole.yaml")),
    (
        "pi-hole-everywhere",
        include_str!("../../ready/pi-hole-everywhere.yaml"),
    ),
    ("home-assistant", include_str!("../../ready/home-assistant.yaml")),
    ("photoprism", include_str!("../../ready/photoprism.yaml")),
    ("jellyfin", include_str!("../../ready/jellyfin.yaml")),
    ("samba", include_str!("../../ready/samba.yaml")),
    ("vaultwarden", include_str!("../../ready/vaultwarden.yaml")),
    ("uptime-kuma", include_str!("../../ready/uptime-kuma.yaml")),
    ("heimdall", include_str!("../../ready/heimdall.yaml")),
    ("mosquitto", include_str!("../../ready/mosquitto.yaml")),
    ("postgres", include_str!("../../ready/postgres.yaml")),
];

/// A service that is ready to start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ready {
    /// The name of its file, and of the stack that it becomes.
    pub id: &'static str,
    pub title: &'static str,
    pub purpose: &'static str,
    pub questions: Vec<Question>,
    pub hints: Vec<&'static str>,
    pub file: &'static str,
}

/// A question to answer before it starts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Question {
    /// The variable in the file.
    pub name: &'static str,
    pub text: &'static str,
    pub usual: Option<&'static str>,
    /// The least characters of an answer, if its text names them.
    pub min_length: Option<u32>,
}

impl Ready {
    /// Its hints, with the name of the board that was chosen.
    pub fn hints_for(&self, board: &str) -> Vec<String> {
        let hints = self.hints.iter();
        hints.map(|hint| hint.replace("BOARD", board)).collect()
    }

    /// The answer with which this service was started: a port that it publishes, its route, or a variable of its program.
    pub fn answer_in(&self, spec: &ServiceSpec, name: &str) -> Option<String> {
        if name == "NAME" {
            let route = spec.labels.get(spec::ROUTE_LABEL)?;
            return route.strip_suffix(".local").map(str::to_owned);
        }
        if name != "PORT" {
            let container = spec.task_template.container_spec.as_ref()?;
            let mut variables = container.env.iter().flatten();
            let value = variables.find_map(|variable| variable.strip_prefix(name)?.strip_prefix('='));
            return value.map(str::to_owned);
        }
        let target: u16 = match self.file.split_once("${PORT}:") {
            // Such as `"${PORT}:80"`.
            Some((_, target)) => target.split('"').next()?.parse().ok()?,
            None => self
                .file
                .split_once("- target: ")?
                .1
                .lines()
                .next()?
                .parse()
                .ok()?,
        };
        let endpoint = spec.endpoint_spec.as_ref()?;
        let mut ports = endpoint.ports.iter().flatten();
        let port = ports.find(|port| port.target_port == target)?;
        port.published().map(|port| port.to_string())
    }
}

/// All of them.
pub(crate) fn all() -> impl Iterator<Item = Ready> {
    FILES.into_iter().map(|(id, file)| read(id, file))
}

/// The one with this name.
pub(crate) fn find(id: &str) -> Option<Ready> {
    let (id, file) = FILES.into_iter().find(|(known, _)| *known == id)?;
    Some(read(id, file))
}

fn read(id: &'static str, file: &'static str) -> Ready {
    let mut lines = file.lines().map_while(|line| line.strip_prefix("# "));
    let (title, purpose) = lines
        .next()
        .and_then(|line| line.split_once(": "))
        .unwrap_or((id, ""));
    let mut ready = Ready {
        id,
        title,
        purpose,
        file,
        ..Ready::default()
    };
    for line in lines {
        match line.split_once(": ").filter(|(name, _)| is_variable(name)) {
            Some((name, question)) => {
                let (text, usual) = match question.split_once(" = ") {
                    Some((text, usual)) => (text, Some(usual)),
                    None => (question, None),
                };
                ready.questions.push(Question {
                    name,
                    text,
                    usual,
                    min_length: min_length(text),
                });
            }
            None => ready.hints.push(line),
        }
    }
    ready
}

/// The number in `8 characters or more`.
fn min_length(text: &str) -> Option<u32> {
    let (before, _) = text.split_once(" characters or more")?;
    before.rsplit(' ').next()?.parse().ok()
}

/// True of names that variables have in these files.
fn is_variable(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_')
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// The variables of a stack file; `$$` is a dollar sign.
    fn variables(file: &str) -> BTreeSet<&str> {
        let parts = file.split("${").skip(1);
        parts.filter_map(|part| Some(part.split_once('}')?.0)).collect()
    }

    #[test]
    fn each_file_asks_for_what_it_needs() {
        let mut ports = BTreeSet::new();
        for ready in all() {
            let asked: BTreeSet<&str> = ready.questions.iter().map(|question| question.name).collect();
            assert_eq!(asked, variables(ready.file), "{}", ready.id);
            assert!(!ready.purpose.is_empty(), "{}", ready.id);
            let mut questions = ready.questions.iter();
            if let Some(port) = questions.find(|question| question.name == "PORT") {
                assert!(ports.insert(port.usual), "{}: two have this port", ready.id);
            }
        }
        assert_eq!(find("mosquitto").unwrap().title, "Mosquitto");
        assert_eq!(find("pi-hole").unwrap().hints.len(), 1);
        assert_eq!(find("none"), None);
    }

    #[test]
    fn vaultwarden_knows_its_route_and_keeps_it() {
        let ready = find("vaultwarden").unwrap();
        assert!(ready.file.contains("DOMAIN: https://${NAME}.local\n"));
        assert!(ready.file.contains("bramble.route: ${NAME}.local\n"));
        let spec = ServiceSpec {
            labels: [(spec::ROUTE_LABEL.to_owned(), "keys.local".to_owned())].into(),
            ..ServiceSpec::default()
        };
        assert_eq!(ready.answer_in(&spec, "NAME").unwrap(), "keys");
    }

    #[test]
    fn port_in_the_long_syntax_is_found_again() {
        let ports = serde_json::json!([{ "TargetPort": 53, "PublishedPort": 53 }, { "TargetPort": 80, "PublishedPort": 81 }]);
        let spec = serde_json::from_value(serde_json::json!({ "EndpointSpec": { "Ports": ports } })).unwrap();
        let answer = find("pi-hole-everywhere").unwrap().answer_in(&spec, "PORT");
        assert_eq!(answer.as_deref(), Some("81"));
    }

    /// These images have a health check without a start period, so their ports would stay closed for its first interval.
    #[test]
    fn services_with_a_health_check_have_a_start_period() {
        for id in [
            "vaultwarden",
            "samba",
            "jellyfin",
            "pi-hole",
            "pi-hole-everywhere",
        ] {
            assert!(find(id).unwrap().file.contains("start_period: "), "{id}");
        }
    }

    #[test]
    fn what_a_file_says_of_answers_and_boards_is_used() {
        let photoprism = find("photoprism").unwrap();
        let least: Vec<_> = photoprism
            .questions
            .iter()
            .filter_map(|one| one.min_length)
            .collect();
        assert_eq!(least, [8]);
        let hints = find("samba").unwrap().hints_for("home-1").concat();
        assert!(hints.contains("smb://home-1.local/Files"), "{hints}");
    }
}
