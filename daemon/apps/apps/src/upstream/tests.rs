use super::newest::is_new;
use super::*;
use crate::{File, Source, Value, Version};

const FIRST: &str = "image: a:1\nuser: app\nport: 80\n";

fn upstream(file: &str, files: &[(&str, &str)]) -> Source {
    Source {
        file: file.to_owned(),
        files: files
            .iter()
            .map(|(path, text)| ((*path).to_owned(), File::new(*text)))
            .collect(),
        origin: Some("a".to_owned()),
        base: Some(Base::of_file(file)),
        ..Source::default()
    }
}

fn stored(mut source: Source) -> Source {
    record_edits(&mut source, None);
    serde_json::from_value(serde_json::to_value(source).unwrap()).unwrap()
}

fn edited(previous: &Source, edit: impl FnOnce(&mut Source)) -> Source {
    let mut source = previous.clone();
    edit(&mut source);
    record_edits(&mut source, Some(previous));
    source
}

fn upgraded(installed: &Source, newer: Source) -> Source {
    stored(merge(installed, newer, Edits::Merge).unwrap().source)
}

fn with_own_port() -> Source {
    edited(&stored(upstream(FIRST, &[])), |source| {
        source.file = FIRST.replace("80\n", "81")
    })
}

#[test]
fn an_edit_outlasts_upgrades_until_it_is_reverted() {
    let mut app = with_own_port();
    for image in ["a:2", "a:3"] {
        app = upgraded(&app, upstream(&FIRST.replace("a:1", image), &[]));
        assert_eq!(app.file, format!("image: {image}\nuser: app\nport: 81\n"));
    }
    let reverted = edited(&app, |source| source.file = FIRST.replace("a:1", "a:3"));
    assert!(app.base.unwrap().is_edited() && !reverted.base.unwrap().is_edited());
}

#[test]
fn a_conflict_is_reported_or_decided() {
    let newer = "image: a:2\nuser: app\nport: 82\n";
    let take = |edits| merge(&with_own_port(), upstream(newer, &[]), edits);
    let conflict = Conflict {
        path: None,
        line: 3,
        mine: "port: 81\n".to_owned(),
        theirs: "port: 82\n".to_owned(),
    };
    assert_eq!(take(Edits::Merge).unwrap_err(), [conflict]);
    assert_eq!(take(Edits::Mine).unwrap().source.file, newer.replace("82", "81"));
    for edits in [Edits::Theirs, Edits::Discard] {
        assert_eq!(take(edits).unwrap().source, upstream(newer, &[]));
    }
}

#[test]
fn other_files_follow_the_side_that_changed_them() {
    let app = stored(upstream(
        FIRST,
        &[("both", "a\nb\nc\n"), ("dropped", "x"), ("removed", "x")],
    ));
    let app = edited(&app, |source| {
        source.files = upstream("", &[("both", "A\nb\nc\n"), ("dropped", "x"), ("own", "x")]).files
    });
    let app = upgraded(
        &app,
        upstream(FIRST, &[("both", "a\nb\nC\n"), ("new", "x"), ("removed", "x")]),
    );
    assert_eq!(
        app.files,
        upstream("", &[("both", "A\nb\nC\n"), ("new", "x"), ("own", "x")]).files
    );
}

#[test]
fn a_base_never_stores_a_password() {
    let app = stored(upstream(FIRST, &[("db.env", "A=1\n")]));
    let app = edited(&app, |source| {
        source.files = upstream("", &[("db.env", "A=2\n")]).files
    });
    let merged = merge(
        &app,
        upstream(FIRST, &[("db.env", "A=1\nPASSWORD=sesame\n")]),
        Edits::Merge,
    )
    .unwrap();
    assert_eq!((merged.warnings.len(), &merged.source.files), (1, &app.files));
    assert!(!serde_json::to_string(&merged.source).unwrap().contains("sesame"));
}

#[test]
fn answers_stay_and_values_of_the_old_env_file_do_not() {
    let plain = |name: &str, text: &str| (name.to_owned(), Value::Plain(text.to_owned()));
    let mut app = upstream(FIRST, &[]);
    app.variables = ["ANSWER", "TAG", "ZONE"].map(|name| plain(name, "1")).into();
    app.base.as_mut().unwrap().variables = ["TAG", "ZONE"].map(str::to_owned).into();
    let app = edited(&stored(app), |source| {
        source.variables.extend([plain("ZONE", "2")])
    });
    let kept = upgraded(&app, upstream(FIRST, &[])).variables;
    assert_eq!(Vec::from_iter(kept), [plain("ANSWER", "1"), plain("ZONE", "2")]);
}

#[test]
fn an_app_of_an_earlier_release_is_merged_from_its_first_version() {
    let version = |number, file: &str| Version {
        number,
        created_at: model::Timestamp::default(),
        source: Source {
            base: None,
            ..upstream(file, &[])
        },
        author: None,
        outcome: None,
        record: crate::versions::Record::default(),
    };
    let (own, newer) = (FIRST.replace("80", "81"), FIRST.replace("a:1", "a:2"));
    let mut all = [version(2, &own), version(1, FIRST)];
    recover(&mut all);
    assert!(is_new(&newer, &all) && !is_new(FIRST, &all[..1]));
    assert_eq!(
        upgraded(&all[0].source, upstream(&newer, &[])).file,
        newer.replace("80", "81")
    );

    let mut pruned = [version(12, &own)];
    recover(&mut pruned);
    let conflicts = merge(&pruned[0].source, upstream(&newer, &[]), Edits::Merge).unwrap_err();
    assert!(conflicts.iter().any(|conflict| conflict.mine.contains("81")));
}

#[test]
fn a_tag_that_may_be_older_is_a_question() {
    let asks = |old: &str, new: &str| downgrade("web", old, new).is_some();
    assert!(asks("a:latest", "a:3") && asks("a:v2.10", "a:v2.9-slim") && asks("a:2", "a:2.1"));
    assert!(
        !asks("a:2.9", "a:2.10") && !asks("a:2.1", "a:2") && !asks("a:3", "a:latest") && !asks("a:3", "b:1")
    );
    let pinned = |tag: &str| format!("a:{tag}@sha256:{}", "0".repeat(64));
    assert!(!asks(&pinned("latest"), &pinned("3")));
}
