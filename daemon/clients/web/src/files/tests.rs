use super::selection::Selection;
use super::{media, zip};
use crate::form::Fields;
use axum::Router;
use axum::body::to_bytes;
use axum::http::{StatusCode, Uri};
use client::ApiClient;
use model::AccessRole;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use workflows::files::Place;

/// A volume whose top folder has two pages. A file's content is its path.
fn engine() -> ApiClient {
    let api = Router::new().fallback(|uri: Uri| {
        let query = httpd::query(&uri);
        let entry = |name: &str, kind: &str| json!({ "Name": name, "Kind": kind });
        let path = query.text_or_empty("path");
        let text = match (path, query.text("after")) {
            ("/", None) => {
                json!({ "Entries": [entry("a\r", "file"), entry("day", "folder")], "Next": "2" }).to_string()
            }
            ("/", _) => json!({ "Entries": [entry("day", "folder"), entry("broken", "file")] }).to_string(),
            ("/day/", _) => json!({ "Entries": [entry("b", "file"), entry("best", "link")] }).to_string(),
            _ => path.to_owned(),
        };
        let status = if path == "/broken" {
            StatusCode::CONFLICT
        } else {
            StatusCode::OK
        };
        std::future::ready((status, text))
    });
    ApiClient::in_process(api, AccessRole::Admin, "a test")
}

fn selection(form: &str) -> Selection {
    let place = Place {
        board: "home-1".to_owned(),
        node: "n1".to_owned(),
        volume: "photos".to_owned(),
    };
    Selection::of(place, &Fields::parse(form.as_bytes()))
}

#[tokio::test]
async fn a_selection_spans_pages_and_has_only_listed_names() {
    for (form, expected) in [
        ("names=a%250D/broken", "a\r broken"),
        ("all=on&names=a%250D", "broken day day/b day/best"),
        ("names=../.", ""),
        ("names=", ""),
    ] {
        let tree = selection(form).tree(&engine()).await.unwrap_or_default();
        assert_eq!(Vec::from_iter(tree.into_keys()).join(" "), expected, "{form}");
    }
}

#[tokio::test]
async fn an_archive_is_whole_or_its_download_fails() {
    let download = |form: &str| to_bytes(zip::body(engine(), selection(form)), 4096);
    let bytes = download("all=on&names=broken").await.unwrap();
    assert_eq!(
        rawzip::ZipArchive::from_slice(&bytes[..]).unwrap().entries_hint(),
        3
    );
    assert!(String::from_utf8_lossy(&bytes).contains("/day/b"));

    // A reader without the directory, as Java's, must find the end of each file.
    let archive = rawzip::ZipArchive::from_slice(&bytes[..]).unwrap();
    for entry in archive
        .entries()
        .map(Result::unwrap)
        .filter(|entry| !entry.is_dir())
    {
        assert_eq!(entry.compression_method(), rawzip::CompressionMethod::DEFLATE);
    }
    assert!(download("all=on").await.is_err());
}

#[tokio::test]
async fn a_file_that_is_rewritten_or_cut_short_fails_its_archive() {
    const SIZE: usize = 1 << 20;
    for (sent, later_year, is_whole) in [(SIZE, 2020, true), (SIZE, 2021, false), (SIZE / 2, 2020, false)] {
        let year = Arc::new(AtomicU16::new(2020));
        let api = Router::new().fallback(move |uri: Uri| {
            if uri.path().ends_with("/content") {
                year.store(later_year, Ordering::Relaxed);
                return std::future::ready("x".repeat(sent));
            }
            let time = format!("{}-01-01T00:00:00Z", year.load(Ordering::Relaxed));
            let entry = json!({ "Name": "db", "Kind": "file", "Size": SIZE, "Modified": time });
            std::future::ready(json!({ "Entry": entry, "Entries": [entry] }).to_string())
        });
        let engine = ApiClient::in_process(api, AccessRole::Admin, "a test");
        let archive = to_bytes(zip::body(engine, selection("all=on")), 2 * SIZE).await;
        assert_eq!(archive.is_ok(), is_whole, "{sent} {later_year}");
    }
}

#[test]
fn names_in_archives_are_valid_on_windows() {
    assert_eq!(zip::portable("Küste/12:30 ..\\a"), "Küste/12%3A30 ..%5Ca");
    assert_eq!(zip::portable(&model::file_name_text(b"caf\xe9")), "caf%E9");
}

#[test]
fn markup_is_neither_a_picture_nor_a_video() {
    assert!(media::is_picture("IMG.JPG"));
    for name in ["a.svg", "a.jpg.html", "jpg"] {
        assert!(
            !media::is_picture(name) && media::video_type(name).is_none(),
            "{name}"
        );
    }
}

#[test]
fn an_archive_names_its_folder() {
    assert_eq!(media::archive_stem("/Ä.b.TAR.gz"), Some("/Ä.b"));
    assert_eq!(media::archive_stem("/a.gz"), None);
}
