use super::*;

#[test]
fn references_are_patterns() {
    assert!(matches("nginx", "nginx:1.10"));
    assert!(matches("ngi*:1.*", "nginx:1.10"));
    assert!(!matches("ngi*", "me/nginx:1"));
    assert!(matches("*/nginx", "me/nginx:1"));
    assert!(!matches(&"*a".repeat(50), &"b".repeat(500)));
}

#[test]
fn of_an_image_those_names_are_shown_that_are_asked_for() {
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let image = LocalImage {
        tags: names(&["mine:1", "nginx:1.10"]),
        digests: names(&["nginx@sha256:a"]),
        ..LocalImage::default()
    };
    let shown = named(image.clone(), &["nginx"]).unwrap();
    assert_eq!(
        (shown.tags, shown.digests),
        (names(&["nginx:1.10"]), names(&["nginx@sha256:a"]))
    );
    let shown = named(image.clone(), &["mi*", "x"]).unwrap();
    assert_eq!((shown.tags, shown.digests), (names(&["mine:1"]), names(&[])));
    assert_eq!(named(image.clone(), &["x"]), None);
    assert_eq!(named(image.clone(), &[]), Some(image));
    assert!(named(LocalImage::default(), &["*"]).is_none());
}

#[test]
fn an_image_without_a_tag_is_dangling() {
    let image = |tags: &[&str], digests: &[&str]| LocalImage {
        tags: tags.iter().map(|name| (*name).to_owned()).collect(),
        digests: digests.iter().map(|name| (*name).to_owned()).collect(),
        ..LocalImage::default()
    };
    for (image, shown) in [
        (image(&["a:1"], &["a@b"]), [false, true]),
        (image(&[], &["a@b"]), [true, true]),
        (image(&[], &[]), [true, false]),
    ] {
        assert_eq!(
            [is_shown(&image, true), is_shown(&image, false)],
            shown,
            "{image:?}"
        );
    }
}

#[test]
fn older_clients_know_an_image_without_names_by_none() {
    let tags = |version, image: &LocalImage| line_for(ClientVersion(version), image)["RepoTags"].clone();
    let mut image = LocalImage::default();
    assert_eq!(tags((1, 42), &image), json!(["<none>:<none>"]));
    assert_eq!(tags((1, 43), &image), json!([]));
    image.tags = vec!["a:1".into()];
    assert_eq!(tags((1, 42), &image), json!(["a:1"]));
}

#[test]
fn newer_clients_learn_which_images_are_in_use() {
    let mut images = ["sha256:a", "sha256:b"].map(|id| LocalImage {
        id: id.to_owned(),
        containers: 1,
        ..LocalImage::default()
    });
    let container = LocalContainer {
        image_id: "sha256:a".to_owned(),
        ..LocalContainer::default()
    };
    count_containers(&mut images, &[container]);
    let shown = |version| {
        images
            .each_ref()
            .map(|image| line_for(ClientVersion(version), image)["Containers"].clone())
    };
    assert_eq!(shown((1, 51)), [2, 1]);
    assert_eq!(shown((1, 50)), [-1, -1]);
}
