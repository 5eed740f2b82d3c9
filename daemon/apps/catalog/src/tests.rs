//! Stores from real packers, through a server on loopback, to the answers.

use crate::{Catalog, Copies};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse as _, Redirect, Response};
use management::catalog::{AddedStore, CatalogQuery, OWN_STORE, StoreSpec};
use model::Hidden;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::AtomicU64;
use tempfile::TempDir;

const APPS: &str = r#"
mkdir apps && cd apps
for app in notes pc wiki broken; do echo 'services: { web: { image: "web:1" } }' >$app.yaml; done
printf '%s\n' 'title = "No\u001btes"' 'docs = "javascript:run()"' >notes.toml
echo 'architectures = ["amd64"]' >pc.toml
echo 'summary = "Pages"' >wiki.toml
echo 'title = ' >broken.toml
echo '<svg/>' >notes.svg
echo '<svg><script>run()</script></svg>' >wiki.svg
"#;
const TAR: &str = "tar --sort=name -czf store apps";
const GIT_ZIP: &str = "git init -q && git add apps && git archive --format=zip -o store $(git write-tree)";
/// Into a pipe, Python writes each size after its file.
const STREAMED_ZIP: &str = r#"python3 -c '
import glob, sys, zipfile
with zipfile.ZipFile(sys.stdout.buffer, "w", zipfile.ZIP_DEFLATED) as archive:
    for index, path in enumerate(glob.glob("apps/*")):
        with archive.open(path, "w", force_zip64=index % 2 == 1) as file:
            file.write(open(path, "rb").read())
' | cat >store"#;
/// Each script with the program that it needs.
const PACKERS: [(&str, &str); 3] = [("tar", TAR), ("git", GIT_ZIP), ("python3", STREAMED_ZIP)];

/// Serves a folder's files, with the content of the file `etag` as their ETag. `/private?URL` takes a token, and redirects.
fn answer(folder: &Path, uri: &Uri, headers: &HeaderMap) -> Response {
    if headers.contains_key("authorization") != (uri.path() == "/private") {
        return StatusCode::FORBIDDEN.into_response();
    }
    if let Some(target) = uri.query() {
        return Redirect::temporary(target).into_response();
    }
    let content = fs::read(folder.join(&uri.path()[1..])).map_err(|_| StatusCode::NOT_FOUND);
    match fs::read_to_string(folder.join("etag")) {
        Ok(etag)
            if headers
                .get("if-none-match")
                .is_some_and(|known| known.as_bytes() == etag.as_bytes()) =>
        {
            StatusCode::NOT_MODIFIED.into_response()
        }
        Ok(etag) => ([("etag", etag)], content).into_response(),
        Err(_) => content.into_response(),
    }
}

async fn serve(folder: PathBuf) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let handler = move |uri: Uri, headers: HeaderMap| std::future::ready(answer(&folder, &uri, &headers));
    let router: axum::Router = axum::Router::new().fallback(handler);
    tokio::spawn(axum::serve(listener, router).into_future());
    url
}

struct Board {
    folder: TempDir,
    catalog: Catalog,
}

impl Board {
    async fn with_store(name: &str, file: &str) -> Self {
        let folder = TempDir::new().unwrap();
        let url = format!("{}/{file}", serve(folder.path().to_owned()).await);
        let catalog = Catalog {
            copies: Copies::new(folder.path(), folder.path()),
            stores: vec![AddedStore {
                name: name.to_owned(),
                spec: StoreSpec { url, token: None },
                copy: None,
            }],
            architectures: ["arm64".to_owned()].into(),
        };
        let board = Self { folder, catalog };
        board.run(APPS);
        board
    }

    fn run(&self, script: &str) {
        let mut shell = Command::new("sh");
        shell.env(
            "CATALOG",
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../../image/catalog"),
        );
        let output = shell
            .args(["-ec", script])
            .current_dir(&self.folder)
            .output()
            .unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    }

    /// Fetches the store after a script has run, and returns the revision.
    async fn fetch(&mut self, script: &str) -> Result<String, String> {
        self.run(script);
        let (store, received) = (&mut self.catalog.stores[0], AtomicU64::default());
        let copy = Box::pin(self.catalog.copies.fetch(store, &received)).await;
        Ok(store
            .copy
            .insert(copy.map_err(|error| error.to_string())?)
            .revision
            .clone())
    }

    fn found(&self, words: &str, offset: usize) -> Vec<String> {
        let query = CatalogQuery {
            words: words.to_owned(),
            offset,
            ..CatalogQuery::default()
        };
        self.catalog
            .search(&query)
            .apps
            .iter()
            .map(|app| app.id())
            .collect()
    }
}

#[tokio::test]
async fn every_kind_of_archive_yields_the_apps_that_can_run() {
    for (program, pack) in PACKERS {
        if verdict::skip_without(&[(program, program)]) {
            continue;
        }
        let mut board = Board::with_store("mine", "store").await;
        board.fetch(pack).await.unwrap();
        assert_eq!(board.found("", 0), ["mine/notes", "mine/wiki"]);
        assert_eq!(board.found("", 1), ["mine/wiki"]);
        assert_eq!(board.found("PAGES", 0), ["mine/wiki"]);
        let catalog = &board.catalog;
        let skipped = catalog.statuses(&[]).remove(0).skipped;
        assert!(skipped[0].reason.starts_with("broken.toml is invalid"));
        assert_eq!(skipped[1].reason, "it has images only for amd64");
        let notes = catalog.entry("mine", "notes").unwrap();
        assert_eq!([notes.listing.title, notes.docs], ["Notes", ""]);
        assert_eq!(catalog.icon("mine", "notes").unwrap().media_type, "image/svg+xml");
        assert_eq!(catalog.icon("mine", "wiki").unwrap_err().status(), 404);
    }
}

/// The contents of an archive's files; none if the archive is refused.
fn contents(archive: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut all = Vec::new();
    let outcome = crate::archive::read(archive, &mut |_, file| {
        let mut content = Vec::new();
        std::io::copy(file, &mut content)?;
        all.push(content);
        Ok(())
    });
    outcome.is_ok().then_some(all)
}

#[tokio::test]
async fn a_damaged_archive_never_yields_other_contents() {
    for (program, pack) in PACKERS {
        if verdict::skip_without(&[(program, program)]) {
            continue;
        }
        let board = Board::with_store("mine", "store").await;
        board.run(&format!("rm apps/*.svg apps/*.yaml; {pack}"));
        let archive = fs::read(board.folder.path().join("store")).unwrap();
        let expected = contents(&archive).unwrap();
        for at in 0..archive.len() {
            let mut changed = archive.clone();
            changed[at] ^= 0x91;
            for found in [&changed[..], &archive[..at]].into_iter().filter_map(contents) {
                // A zip header has no checksum, so a wrong length can skip a whole file.
                assert!(
                    found.iter().all(|file| expected.contains(file)),
                    "{program}, byte {at}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_bad_archive_leaves_the_previous_copy() {
    if verdict::skip_without(&[("git", "git")]) {
        return;
    }
    let mut board = Board::with_store("mine", "store").await;
    board.fetch(TAR).await.unwrap();
    let half_of_zip = format!("{GIT_ZIP}; truncate -s 400 store");
    for (script, reason) in [
        (
            "mv store inner.tar.gz; tar -czf store inner.tar.gz",
            "has no apps",
        ),
        ("head -c -4 inner.tar.gz >store", "incomplete"),
        (half_of_zip.as_str(), "archive is"),
        ("tar -Pczf store apps/../apps", "leads out of its folder"),
        (
            "truncate -s 3G huge; tar -c huge | head -c 9999 | gzip >store",
            "too large",
        ),
        (
            "tar -czf store --transform s/notes/$(printf %070000d 0)/ apps",
            "too large",
        ),
        ("echo '<html>' >store", "not a zip or tar.gz archive"),
        ("rm store", "404"),
    ] {
        let error = board.fetch(script).await.unwrap_err();
        assert!(error.contains(reason), "{script}: {error}");
        assert_eq!(board.found("", 0).len(), 2);
        board.run("test $(ls -A app-stores | wc -l) = 1");
    }
}

#[tokio::test]
async fn only_a_change_or_damage_causes_a_write() {
    let mut board = Board::with_store("mine", "store").await;
    let first = board.fetch(TAR).await.unwrap();
    let again = board.fetch("printf 1 >etag; touch -d @0 app-stores").await;
    assert_eq!(again.unwrap(), first);
    assert_eq!(board.fetch("echo unread >store").await.unwrap(), first);
    assert_eq!(
        fs::metadata(board.folder.path().join("app-stores"))
            .unwrap()
            .mtime(),
        0
    );

    board
        .fetch(&format!("{TAR}; truncate -s 9 app-stores/*"))
        .await
        .unwrap();
    let copies = board.catalog.copies.clone();
    assert!(copies.intact(&first).await.is_some());

    let change = format!("rm etag; sed -i s/web:1/web:2/ apps/wiki.yaml; {TAR}");
    let second = board.fetch(&change).await.unwrap();
    copies.retain(vec![second.clone()]).await.unwrap();
    assert!(copies.open(&first).is_err() && copies.intact(&second).await.is_some());
    assert!(
        board
            .catalog
            .entry("mine", "wiki")
            .unwrap()
            .file
            .contains("web:2")
    );
}

#[tokio::test]
async fn a_token_does_not_follow_a_redirect_to_another_server() {
    let mut board = Board::with_store("mine", "store").await;
    let first = format!("{}/private", serve(board.folder.path().to_owned()).await);
    let spec = &mut board.catalog.stores[0].spec;
    spec.url = format!("{first}?{}", spec.url);
    spec.token = Some(Hidden::new("secret".to_owned()));
    board.fetch(TAR).await.unwrap();
    assert_eq!(board.catalog.statuses(&[])[0].url, first);
}

#[tokio::test]
async fn the_own_catalog_must_be_signed_and_never_gets_older() {
    if verdict::skip_without(&[("openssl", "openssl")]) {
        return;
    }
    let mut board = Board::with_store(OWN_STORE, "bramble-catalog.tar.gz").await;
    board.run(
        "mkdir -p etc/bramble; for key in other own; do openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 \
         -noenc -subj /CN=test -keyout $key -out etc/bramble/update.pem; done",
    );
    let publish = |options: &str| format!("\"$CATALOG\" --output . {options}");
    board.fetch(&publish("--key own --serial 5")).await.unwrap();
    assert!(board.catalog.statuses(&[])[0].skipped.is_empty());
    for (options, reason) in [
        ("--key other --serial 6", "not signed"),
        (
            "--key own --serial 6; echo >>bramble-catalog.tar.gz",
            "not signed",
        ),
        ("--key own --serial 4", "older than the cluster's"),
        ("--key own --serial 6 --release 0.1.0", "older than the built-in"),
    ] {
        let error = board.fetch(&publish(options)).await.unwrap_err();
        assert!(error.contains(reason), "{options}: {error}");
    }
    assert_eq!(
        board.catalog.entry(OWN_STORE, "gitea").unwrap().listing.id(),
        "gitea"
    );

    board.run("echo 'min_release = \"999\"' >>apps/wiki.toml");
    board
        .fetch(&publish("--key own --serial 6 --apps apps"))
        .await
        .unwrap();
    assert!(board.catalog.entry(OWN_STORE, "notes").is_ok());
    assert_eq!(board.catalog.entry(OWN_STORE, "wiki").unwrap_err().status(), 404);
}
