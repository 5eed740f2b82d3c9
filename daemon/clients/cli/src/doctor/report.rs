//! The report to attach to a bug report.
//!
//! No spec, setting or key is read for it, and the daemon logs none. But errors quote what users have typed, so whatever looks like a
//! secret is removed as well.

use super::boards::Board;
use super::findings::Findings;
use client::ApiClient;
use management::api;
use model::Timestamp;

const HEAD: &str = "\
Report of bramble doctor

It has the names and addresses of boards, and names of services, images and volumes. Passwords, tokens and the paths of URLs are removed.
Read it before you publish it.";
const REMOVED: &str = "[removed]";
/// A run of letters and digits of this length is taken for a key.
const KEY_LENGTH: usize = 32;
/// A word such as `--password=…` has a secret if its name ends with one of these.
const SECRET_NAMES: [&str; 6] = ["password", "passwd", "secret", "token", "key", "auth"];

pub async fn compose(api_client: &ApiClient, boards: &[Board], findings: &Findings) -> String {
    let now = Timestamp::now().strftime("%Y-%m-%d %H:%M:%S UTC");
    let mut lines = vec![format!(
        "{HEAD}\n\nbramble {}, {now}\n\n== Findings",
        model::VERSION_LINE
    )];
    lines.extend(findings.lines());
    lines.push(findings.summary());
    for (title, logs, limit) in [("History", false, 300), ("Last starts", true, 6)] {
        lines.push(format!("\n== {title}"));
        match api_client
            .call(api::history(None, None, None, None, logs, Some(limit)))
            .await
        {
            Ok(page) => lines.extend(
                crate::history::lines(&page.entries)
                    .into_iter()
                    .chain(page.warnings),
            ),
            Err(error) => lines.push(format!("{error:#}")),
        }
    }
    lines.extend(boards.iter().flat_map(of_board));
    redact(&lines.join("\n"))
}

fn of_board(board: &Board) -> Vec<String> {
    let Some(hardware) = &board.hardware else {
        return Vec::new();
    };
    let (report, system) = (&hardware.board, &hardware.board.system);
    let mut lines = vec![
        format!("\n== Board {}", board.name),
        format!("model: {}", report.model.as_deref().unwrap_or("unknown")),
        format!(
            "state: {}, at {}",
            report.state.as_str(),
            report.addresses.join(", ")
        ),
        format!(
            "daemon: {}, image: {}",
            system.version,
            system.image.as_deref().unwrap_or("none")
        ),
        format!(
            "system: {}, Linux {}, {}",
            system.operating_system, system.kernel, system.architecture
        ),
    ];
    let no_replication = board
        .node
        .as_ref()
        .and_then(|node| node.description.no_replication.as_ref());
    lines.extend(no_replication.map(|why| format!("no replicated volumes: {why}")));
    lines.extend(
        report
            .readings
            .iter()
            .map(|(name, value)| format!("{name}: {value}")),
    );
    lines.extend(hardware.log.iter().map(|line| format!("  | {line}")));
    lines
}

fn redact(text: &str) -> String {
    let line = |line: &str| {
        let words: Vec<String> = line
            .replace(char::is_control, " ")
            .split(' ')
            .map(redact_word)
            .collect();
        words.join(" ") + "\n"
    };
    text.lines().map(line).collect()
}

fn redact_word(word: &str) -> String {
    let is_secret_name = |name: &str| {
        SECRET_NAMES
            .iter()
            .any(|secret| name.to_lowercase().ends_with(secret))
    };
    let assigned = word
        .match_indices('=')
        .find(|(at, _)| is_secret_name(&word[..*at]));
    let token = ["SWMTKN-", "SWMKEY-"]
        .into_iter()
        .find_map(|start| word.find(start));
    let word = match assigned.map(|(at, _)| at + 1).into_iter().chain(token).min() {
        Some(at) => format!("{}{REMOVED}", &word[..at]),
        None => word.to_owned(),
    };
    without_keys(&without_login(&word))
}

/// Keeps only the scheme and the host of a URL, and only the host of `user:password@host`.
fn without_login(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("://") else {
        let is_digest =
            |text: &str| text.starts_with("sha256:") || text.chars().all(|letter| letter.is_ascii_hexdigit());
        return match word.rsplit_once('@') {
            Some((login, host)) if login.contains(':') && !is_digest(host) => format!("{REMOVED}@{host}"),
            _ => word.to_owned(),
        };
    };
    let is_host = |text: &str| {
        let (name, port) = text.rsplit_once(':').unwrap_or((text, ""));
        let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || ".-".contains(letter);
        name.chars().all(is_allowed) && port.chars().all(|digit| digit.is_ascii_digit())
    };
    let url = rest.trim_end_matches(['"', '\'', '\\', ')', ',', ';', ':', '.']);
    let (authority, path) = url.split_at(url.find(['/', '?', '#']).unwrap_or(url.len()));
    let host = authority.rsplit('@').next().unwrap_or_default();
    // A password may have a slash, and a message may have cut the URL short.
    let kept = match (is_host(host) && !path.contains('@'), path.len()) {
        (false, _) => REMOVED.to_owned(),
        (true, 0 | 1) => host.to_owned(),
        (true, _) => format!("{host}/{REMOVED}"),
    };
    format!("{scheme}://{kept}{}", &rest[url.len()..])
}

/// Removes long runs of letters and digits, except for digests of images.
fn without_keys(word: &str) -> String {
    let mut kept = String::new();
    for piece in word.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric()) {
        let run = piece.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
        match run.len() >= KEY_LENGTH && !kept.ends_with("sha256:") {
            true => kept.extend([REMOVED, &piece[run.len()..]]),
            false => kept.push_str(piece),
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_removed() {
        for (text, expected) in [
            (
                "Get \"https://ann:sesame@r.lan:5000/v2/\": no",
                "Get \"https://r.lan:5000/[removed]\": no",
            ),
            ("(https://ntfy.sh/topic?x=1)", "(https://ntfy.sh/[removed])"),
            ("smtp://ann:12/34@mail", "smtp://[removed]"),
            ("proxy = \"http://ann:sesa…", "proxy = \"http://[removed]"),
            ("ann:sesame@nas:/backups", "[removed]@nas:/backups"),
            ("join \"SWMTKN-1-abc-def\"", "join \"[removed]"),
            ("--db-Password=größe a=b", "--db-Password=[removed] a=b"),
            ("ü0123456789abcdef0123456789abcdef, \x1b", "ü[removed],  "),
        ] {
            assert_eq!(redact(text), format!("{expected}\n"));
        }
    }

    #[test]
    fn what_a_developer_needs_stays() {
        let digest = "ab".repeat(32);
        let text =
            format!("web:1@sha256:{digest} → web:2@0123abcd on root@pi  node=4ofq1x http://10.0.0.2:5000\n");
        assert_eq!(redact(&text), text);
    }
}
