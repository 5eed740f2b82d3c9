//! What a command does about a board of another release. A command works with the releases before and after its own, as boards do.

use crate::host::NAME_A_CLUSTER;
use http::{HeaderMap, header};

/// This command's release.
const OWN: &str = env!("CARGO_PKG_VERSION");

/// The product that has sent a response, such as `Bramble/0.4.0`.
pub(crate) fn server(headers: &HeaderMap) -> Option<&str> {
    headers.get(header::SERVER)?.to_str().ok()?.split(' ').next()
}

/// How many releases the board is ahead of this command, and the board's release. Bug-fix releases don't count.
fn lead<'a>(server: &'a str, own: &str) -> Option<(i64, &'a str)> {
    let series = |release: &str| {
        let mut numbers = release
            .split('.')
            .map(|number| number.parse::<u32>().ok().map(i64::from));
        numbers.next().flatten().zip(numbers.next().flatten())
    };
    let release = server.strip_prefix("Bramble/")?;
    let (theirs, ours) = (series(release)?, series(own)?);
    let lead = match theirs.0 - ours.0 {
        0 => theirs.1 - ours.1,
        majors => majors,
    };
    Some((lead, release))
}

/// The reason why this command must not use a server, as a phrase after the host's name.
pub(crate) fn refusal(server: &str) -> Option<String> {
    refusal_by(server, OWN)
}

/// The same for a command that works with every release.
pub(crate) fn refusal_of_product(server: &str) -> Option<String> {
    (!server.starts_with("Bramble"))
        .then(|| format!("is not a Bramble cluster, but {server}: {NAME_A_CLUSTER}"))
}

fn refusal_by(server: &str, own: &str) -> Option<String> {
    if let Some(reason) = refusal_of_product(server) {
        return Some(reason);
    }
    let (lead, release) = lead(server, own).filter(|(lead, _)| lead.abs() > 1)?;
    let update = if lead < 0 {
        ", or update the cluster with bramble update"
    } else {
        ""
    };
    Some(format!(
        "runs release {release}, and this command is of {own}: use the command of {release}, which each board has{update}"
    ))
}

/// The error's text for a request whose route the server lacks.
pub(crate) fn lacks_route(server: Option<&str>, asked: &str) -> String {
    match server.and_then(|server| lead(server, OWN)) {
        Some((1.., release)) => format!(
            "this board runs the newer release {release}, which lacks {asked}: use the command of {release}"
        ),
        _ => format!(
            "this board or the leader runs an older release, which lacks {asked}: update it to {OWN} with bramble update"
        ),
    }
}

/// The error's text for a server that is older than `needed`, and would accept `what` without any effect.
pub(crate) fn lacks_feature(server: Option<&str>, needed: &str, what: &str) -> Option<String> {
    let (_, release) = lead(server?, needed).filter(|(lead, _)| *lead < 0)?;
    Some(format!(
        "this board runs release {release}, which lacks {what}: update it to {needed} with bramble update"
    ))
}

/// The kind of request that a server could not parse, by its error. The command sends Bramble's routes only kinds of its own release.
pub(crate) fn unknown_kind<'a>(asked: &str, error: &'a str) -> Option<&'a str> {
    let rest = error.strip_prefix("invalid JSON: unknown variant `")?;
    rest.split('`').next().filter(|_| asked.contains(" /bramble/"))
}

/// An addition to an error that another release may have caused; empty if the server has this release.
pub(crate) fn hint(server: Option<&str>) -> String {
    match server.and_then(|server| lead(server, OWN)) {
        Some((0, _)) | None => String::new(),
        Some((_, release)) => format!(
            ". This board runs release {release}, and this command is of {OWN}: use the command of {release}"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_works_with_the_neighbouring_releases_and_names_any_other() {
        for server in [
            "Bramble/0.4.0",
            "Bramble/0.5.3",
            "Bramble/0.6.0-dev",
            "Bramble/1.0.0",
            "Bramble",
        ] {
            assert_eq!(refusal_by(server, "0.5.0"), None, "{server}");
        }
        for (server, expected) in [
            (
                "Bramble/0.3.0",
                "use the command of 0.3.0, which each board has, or update",
            ),
            ("Bramble/0.7.1", "use the command of 0.7.1"),
            ("Docker/28.2.2", "not a Bramble cluster"),
        ] {
            assert!(
                refusal_by(server, "0.5.0").unwrap().contains(expected),
                "{server}"
            );
        }
    }

    #[test]
    fn errors_name_the_release_that_is_needed() {
        assert!(lacks_route(Some("Bramble/0.4.0"), "GET /x").contains(&format!("update it to {OWN}")));
        assert!(lacks_route(Some("Bramble/99.0.0"), "GET /x").contains("use the command of 99.0.0"));
        assert!(hint(Some("Bramble/0.4.0")).contains("use the command of 0.4.0"));
        assert_eq!(hint(Some(&format!("Bramble/{OWN}"))), "");
    }

    #[test]
    fn only_an_older_release_lacks_a_feature() {
        let lacks = |server| lacks_feature(server, "0.5.0", "names");
        assert!(
            lacks(Some("Bramble/0.4.2"))
                .unwrap()
                .contains("update it to 0.5.0")
        );
        for server in [Some("Bramble/0.5.0"), Some("Bramble/0.6.0"), None] {
            assert_eq!(lacks(server), None);
        }
    }

    #[test]
    fn an_unknown_kind_counts_only_on_brambles_routes() {
        let error = "invalid JSON: unknown variant `Board`, expected one of `Move`, `Backup` at line 1";
        assert_eq!(unknown_kind("POST /bramble/operations", error), Some("Board"));
        assert_eq!(unknown_kind("POST /services/create", error), None);
        assert_eq!(
            unknown_kind("POST /bramble/operations", "invalid JSON: EOF"),
            None
        );
    }
}
