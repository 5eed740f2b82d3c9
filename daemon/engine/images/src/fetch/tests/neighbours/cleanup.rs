//! Images that go by themselves when a card gets full.

use super::boards::Slow;
use super::{Registry, board, images, import, others, pull, start_boards};
use crate::cleanup::NeededImages;
use crate::room::Space;
use crate::{Images, content, records};
use containerd::testing::Containerd;
use jiff::SignedDuration;
use model::Timestamp;
use registry::digest::digest_of;

const FULL: Space = Space { total: 100, free: 1 };

async fn names(images: &Images) -> Vec<String> {
    let all = images.list().await.unwrap();
    let mut names: Vec<String> = all.into_iter().flat_map(|image| image.tags).collect();
    names.sort();
    names
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn images_that_nobody_needs_go_when_the_card_is_full() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let images = images(&engine);
    let (pulled, mine) = (format!("{}/a:1", registry.host), "localhost/mine:1".to_owned());
    let id = pull(&images, &pulled).await;
    import(&images, &mine, "one").await;
    // It was pushed once. Nobody knows whether its registry still has it.
    let record = records::get(&images.client, &mine).await.unwrap().unwrap();
    let pushed = [(records::PUSHED_LABEL.to_owned(), digest_of(b"manifest"))].into();
    records::label(&images.client, &record, pushed).await.unwrap();
    let all = names(&images).await;
    assert_eq!(all.len(), 2);
    let later = |hours| Timestamp::now() + SignedDuration::from_hours(hours);
    let digest = images.resolve(&pulled, None).await.unwrap().digest;
    let of_service = NeededImages {
        names: vec![format!("{pulled}@{digest}")],
        ..NeededImages::default()
    };
    let of_container = NeededImages {
        ids: [id.clone()].into(),
        ..NeededImages::default()
    };
    let nobody = NeededImages::default();
    for (needed, hours) in [(&of_service, 2), (&of_container, 2), (&nobody, 0)] {
        images
            .make_room(FULL.surplus(85).unwrap(), needed, later(hours))
            .await
            .unwrap();
        assert_eq!(names(&images).await, all, "{needed:?} after {hours} hours");
    }
    // Nobody else has what was made here.
    images
        .make_room(FULL.surplus(85).unwrap(), &nobody, later(2))
        .await
        .unwrap();
    assert_eq!(names(&images).await, [mine]);
    let (events, _) = images.events.subscribe();
    let last = events.last().unwrap();
    assert_eq!((last.action.as_str(), &last.id), ("delete", &id));
    assert_eq!(last.attributes["name"], pulled);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_use_is_noted_at_the_image() {
    let engine = Containerd::start().await.unwrap();
    let images = images(&engine);
    let id = import(&images, "localhost/mine:1", "one").await;
    let before = content::labels(&engine.client, &id).await.unwrap();
    images.note_use(&id).await;
    let mut noted = content::labels(&engine.client, &id).await.unwrap();
    images.note_use(&id).await;
    assert_eq!(content::labels(&engine.client, &id).await.unwrap(), noted);
    let used = noted.remove("bramble.used").unwrap();
    assert!(used.parse::<Timestamp>().is_ok(), "{used}");
    // By the others containerd keeps the image's layers.
    assert_eq!(noted, before);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn of_two_boards_with_an_image_that_a_user_made_one_keeps_it() {
    let (_engines, [first, second]) = start_boards::<2>().await;
    import(&first, "localhost/mine:1", "one").await;
    second.set_neighbours(others([board(&first)]));
    pull(&second, "localhost/mine:1").await;
    first.set_neighbours(others([Slow(second.clone())]));
    for (images, is_kept_elsewhere) in [(&first, false), (&second, true)] {
        let record = records::list(&images.client).await.unwrap().remove(0);
        assert_eq!(images.sources().await.keep(&record).await, is_kept_elsewhere);
    }
}

/// A service names an image by its digest, also after the image's tag has moved to a newer one.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_older_image_that_a_user_made_goes_only_if_another_board_keeps_it() {
    let (_engines, [maker, other]) = start_boards::<2>().await;
    other.set_neighbours(others([board(&maker)]));
    let name = "localhost/mine:1";
    let id = import(&maker, name, "one").await;
    let digest = maker.find_shared(name).await.unwrap().unwrap().digest;
    let pinned = format!("localhost/mine@{digest}");
    for images in [&maker, &other] {
        assert_eq!(pull(images, &pinned).await, id);
    }
    import(&maker, name, "two").await;
    let later = Timestamp::now() + SignedDuration::from_hours(2);
    for (images, is_kept) in [(&other, false), (&maker, true)] {
        images
            .make_room(FULL.surplus(85).unwrap(), &NeededImages::default(), later)
            .await
            .unwrap();
        let left = images.list().await.unwrap();
        assert_eq!(left.iter().any(|image| image.id == id), is_kept);
    }
}
