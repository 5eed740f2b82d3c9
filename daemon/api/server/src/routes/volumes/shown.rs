//! Volumes as Docker's clients read them.

use crate::headers::is_own_client;
use axum::http::HeaderMap;
use model::{Volume, VolumeCopyStatus, VolumeStatus};
use serde_json::{Map, Value, json};

/// The volume in the form that the sender of these headers can parse. Our own programs, of any release, need the fields of `Status`.
pub(super) fn to(headers: &HeaderMap, volume: &Volume) -> Value {
    match is_own_client(headers) {
        true => json!(volume),
        false => for_docker(volume),
    }
}

/// The volume in Docker's form: the Engine API has objects in `Status`, and clients that use bollard read only empty ones. So its texts are
/// names there.
pub(super) fn for_docker(volume: &Volume) -> Value {
    let mut shown = json!(volume);
    if let Some(status) = &volume.status {
        let lines = lines(&volume.name, status)
            .into_iter()
            .map(|line| (line, json!({})));
        shown["Status"] = lines.collect::<Map<_, _>>().into();
    }
    shown
}

/// Facts about a volume for its user, each with its subject before it.
fn lines(name: &str, status: &VolumeStatus) -> Vec<String> {
    let mut lines = Vec::new();
    if status.is_share {
        lines.push("Share: on all boards".to_owned());
    }
    if !status.board.is_empty() {
        let away = if status.away {
            ", which does not answer"
        } else {
            ""
        };
        lines.push(format!("Board: {}{away}", status.board));
    }
    let missing = if status.disk_missing {
        ", which is missing"
    } else {
        ""
    };
    lines.extend(status.disk.iter().map(|disk| format!("Disk: {disk}{missing}")));
    lines.extend(status.also_on.iter().map(|board| format!("Also on: {board}")));
    lines.extend(status.copies.iter().map(copy));
    lines.extend(status.size.map(|size| format!("Size: {size}")));
    lines.extend(status.used.map(|used| format!("Used: {used}")));
    if status.full {
        let size = doubled(status.size.unwrap_or_default());
        lines.push(format!(
            "Full: enlarge it with docker volume create --driver replicated --opt size={size} {name}"
        ));
    }
    let reason = status.missing_copy.iter();
    lines.extend(reason.map(|reason| format!("Missing copy: {reason}")));
    if let Some(board) = &status.moves_to {
        let waits = status.move_obstacle.iter();
        let waits: String = waits.map(|reason| format!(", blocked: {reason}")).collect();
        lines.push(format!("Moves to: {board}{waits}"));
    }
    lines
}

/// Twice so many bytes, as an option: `8g`, `1536m`.
fn doubled(size: u64) -> String {
    let mebibytes = (size >> 20).saturating_mul(2);
    match mebibytes % 1024 {
        0 => format!("{}g", mebibytes / 1024),
        _ => format!("{mebibytes}m"),
    }
}

/// `Copy: home-2, behind, 43 %`
fn copy(copy: &VolumeCopyStatus) -> String {
    let mut line = format!("Copy: {}, {}", copy.board, copy.state);
    if let Some(since) = copy.since {
        line += &format!(" since {since}");
    }
    if let Some(percent) = copy.percent {
        line += &format!(", {percent} %");
    }
    if copy.mixed {
        line += ", with files from different points in time";
    }
    if let Some(error) = &copy.error {
        line += &format!(", {error}");
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::{HeaderValue, header};

    #[test]
    fn dockers_clients_read_names_of_empty_objects() {
        let copies = json!([
            { "Board": "home-1", "State": "in step" },
            { "Board": "home-2", "State": "behind", "Percent": 43, "Since": "2026-05-01T10:20:30Z", "Error": "no room" },
        ]);
        let status =
            json!({ "Board": "home-1", "AlsoOn": ["home-3"], "Copies": copies, "Size": 1024, "Used": 7 });
        let volume: Volume = serde_json::from_value(json!({ "Name": "db", "Status": status })).unwrap();
        let shown = |host: &'static str| {
            let host = HeaderValue::from_static(host);
            let headers = HeaderMap::from_iter([(header::HOST, host)]);
            to(&headers, &volume)["Status"].clone()
        };
        assert_eq!(
            (&to(&HeaderMap::new(), &volume)["Status"], &shown("bramble")),
            (&status, &status)
        );
        let expected = json!({
            "Board: home-1": {},
            "Also on: home-3": {},
            "Copy: home-1, in step": {},
            "Copy: home-2, behind since 2026-05-01T10:20:30Z, 43 %, no room": {},
            "Size: 1024": {},
            "Used: 7": {},
        });
        assert_eq!(shown("localhost:2375"), expected);
        let away = VolumeStatus {
            board: "home-1".to_owned(),
            away: true,
            ..VolumeStatus::default()
        };
        assert_eq!(lines("db", &away), ["Board: home-1, which does not answer"]);
    }

    #[test]
    fn a_volume_says_what_it_lacks() {
        let status = VolumeStatus {
            size: Some(768 << 20),
            full: true,
            missing_copy: Some("the cluster has no other board".to_owned()),
            moves_to: Some("home-3".to_owned()),
            move_obstacle: Some("home-3 does not answer".to_owned()),
            ..VolumeStatus::default()
        };
        let expected = [
            "Size: 805306368",
            "Full: enlarge it with docker volume create --driver replicated --opt size=1536m db",
            "Missing copy: the cluster has no other board",
            "Moves to: home-3, blocked: home-3 does not answer",
        ];
        assert_eq!(lines("db", &status), expected);
        assert_eq!(doubled(4 << 30), "8g");
    }
}
