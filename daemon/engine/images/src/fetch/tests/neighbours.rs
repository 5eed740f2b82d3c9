//! Several boards, each with a containerd of its own: what one has, all can have.

mod boards;
mod cleanup;
mod relay;

use super::{APPENDED, Registry, archive, images, pull, start_boards};
use crate::Images;
use crate::neighbours::Neighbour;
use crate::turns::Turns;
use boards::{Board, Others, Slow, Unpacking, Unreadable, Untrusted};
use containerd::lease;
use containerd::testing::Containerd;
use containerd_client::services::v1::DeleteRequest;
use exec::Error;
use futures::StreamExt as _;
use futures::future::{join_all, try_join_all};
use registry::testing::{MockRegistry, fake};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

fn others<B: Neighbour + 'static>(boards: impl IntoIterator<Item = B>) -> Arc<Others> {
    let boards = boards.into_iter();
    Arc::new(Others {
        boards: boards
            .map(|board| -> Arc<dyn Neighbour> { Arc::new(board) })
            .collect(),
        turns: Arc::default(),
    })
}

fn board(images: &Images) -> Board {
    Board {
        images: images.clone(),
        damaged: None,
    }
}

/// Makes an image with one file, as a user would.
async fn import(images: &Images, name: &str, content: &str) -> String {
    super::import(images, archive(&[("file", content.as_bytes())]), &[name]).await
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_that_a_user_made_on_one_board_runs_on_the_others() {
    let (_engines, [first, second]) = start_boards::<2>().await;
    // A registry that has no images.
    let host =
        fake(|_, _| "HTTP/1.1 404 No\r\nconnection: close\r\ncontent-length: 0\r\n\r\n".to_owned()).await;
    let name = format!("{host}/mine:1");
    let id = import(&first, &name, "one").await;
    second.set_neighbours(others([board(&first)]));
    assert_eq!(pull(&second, &name).await, id);
    // `docker service create` asks what the name means: all boards say the same.
    let resolved = [&first, &second].map(|images| images.resolve(&name, None));
    let resolved = try_join_all(resolved).await.unwrap();
    assert_eq!(resolved[0], resolved[1]);
    let pinned = format!("{host}/mine@{}", resolved[0].digest);
    assert_eq!(pull(&second, &pinned).await, id);
    // The name moves on, and a container that was made of the older image still means that.
    let newer = import(&first, &name, "two").await;
    assert_ne!(newer, id);
    assert_ne!(second.resolve(&name, None).await.unwrap(), resolved[0]);
    let container = model::ContainerImage {
        id: newer.clone(),
        repo_digest: None,
    };
    let made = second.for_standalone(&name, Some(&container), None, async { Ok(None) });
    assert_eq!(made.await.unwrap().id, newer);
    // A service without a digest gets the newest on all boards, also where a copy of the first one is.
    let newest = import(&first, &name, "three").await;
    for images in [&first, &second] {
        assert_eq!(pull(images, &name).await, newest);
    }
}

/// `tar --append` makes archives with files that come twice.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_untrusted_worker_gives_verified_content_and_decides_no_name() {
    let (_engines, [manager, misled, worker]) = start_boards::<3>().await;
    let name = "localhost/mine:1";
    let own = import(&manager, name, "own").await;
    let theirs = import(&worker, name, "newer").await;
    manager.set_neighbours(others([Untrusted(worker.clone(), None)]));
    assert_eq!(pull(&manager, name).await, own);
    assert_eq!(pull(&manager, &theirs).await, theirs);
    assert_eq!(pull(&manager, name).await, own);

    misled.set_neighbours(others([Untrusted(worker, Some(name))]));
    let wanted = model::ContainerImage {
        id: own,
        repo_digest: None,
    };
    let made = misled.for_standalone(name, Some(&wanted), None, async { Ok(None) });
    assert!(matches!(Box::pin(made).await, Err(Error::Fatal(_))));
    assert!(misled.list().await.unwrap().is_empty());
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_layer_that_can_not_be_packed_again_is_for_all_boards_too() {
    let (_engines, [first, second]) = start_boards::<2>().await;
    let name = "localhost/mine:1";
    let id = super::import(&first, archive(&APPENDED), &[name]).await;
    // containerd collects what nothing keeps before it answers.
    lease::create(&first.client, "collect").await.unwrap();
    let collect = DeleteRequest {
        id: "collect".to_owned(),
        sync: true,
    };
    first.client.leases().delete(collect).await.unwrap();
    second.set_neighbours(others([board(&first)]));
    assert_eq!(pull(&second, name).await, id);
}

/// Makes an image and pushes it.
async fn push(images: &Images, name: &str, content: &str) -> String {
    let id = import(images, name, content).await;
    let mut steps = images.push(&id, name, None, None).unwrap();
    while let Some(step) = steps.next().await {
        step.unwrap();
    }
    id
}

/// A board that may have to take over a service gets the image that runs, though its tag means a newer one in the registry.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_is_copied_as_boards_have_it() {
    let (_engines, [maker, running, other]) = start_boards::<3>().await;
    let mock = MockRegistry::start(None).await;
    let name = format!("{}/a:1", mock.host);
    let runs = push(&maker, &name, "one").await;
    assert_eq!(pull(&running, &name).await, runs);
    let newer = push(&maker, &name, "two").await;
    assert!(matches!(other.of_cluster(&name).await, Err(Error::Temporary(_))));
    other.set_neighbours(others([board(&running)]));
    for _ in 0..2 {
        assert_eq!(other.of_cluster(&name).await.unwrap().id, runs);
    }
    assert_eq!(pull(&other, &name).await, newer);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_answer_says_whether_a_registry_has_confirmed_it() {
    let (_engines, [maker, running]) = start_boards::<2>().await;
    let mock = MockRegistry::start(None).await;
    let name = format!("{}/a:1", mock.host);
    push(&maker, &name, "one").await;
    pull(&running, &name).await;
    let old = running.resolve(&name, None).await.unwrap();
    push(&maker, &name, "two").await;
    // The HEAD request fails, or only the one for the new manifest.
    for (head, get, said) in [
        (vec![500], vec![500], "500"),
        (Vec::new(), vec![429; 3], "toomanyrequests"),
    ] {
        mock.answer_next("HEAD manifests", &head);
        mock.answer_next("GET manifests", &get);
        let found = running.resolve(&name, None).await.unwrap();
        let fallback = found.fallback.unwrap();
        assert_eq!(found.digest, old.digest);
        assert!(fallback.pulled.is_some() && fallback.error.unwrap().to_string().contains(said));
    }
    let new = running.resolve(&name, None).await.unwrap();
    assert!(old.fallback.is_none() && new.fallback.is_none() && new.digest != old.digest);
    // The registry says that it has no such image.
    let own = format!("{}/mine:1", mock.host);
    import(&running, &own, "three").await;
    let fallback = running.resolve(&own, None).await.unwrap().fallback.unwrap();
    assert_eq!((fallback.error, fallback.pulled), (None, None));
}

/// An image that was loaded once must not keep services from what its registry has by the name since.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_new_service_gets_the_image_that_a_registry_has_by_its_name() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let images = images(&engine);
    let name = format!("{}/a:1", registry.host);
    import(&images, &name, "loaded").await;
    let own = images.find_shared(&name).await.unwrap().unwrap();
    let resolved = images.resolve(&name, None).await.unwrap();
    assert_ne!(resolved.digest, own.digest);
    let pinned = format!("{}/a@{}", registry.host, resolved.digest);
    assert_eq!(pull(&images, &pinned).await, registry.id);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_damaged_copy_is_noticed_and_another_is_taken() {
    let (_engines, [damaged, sound, asking]) = start_boards::<3>().await;
    let id = import(&sound, "localhost/mine:1", "one").await;
    damaged.set_neighbours(others([board(&sound)]));
    pull(&damaged, "localhost/mine:1").await;
    let given = Arc::new(AtomicUsize::new(0));
    let boards = [(&damaged, true), (&sound, false)].map(|(images, damages)| Board {
        images: images.clone(),
        damaged: Some((given.clone(), damages)),
    });
    asking.set_neighbours(others(boards));
    assert_eq!(pull(&asking, "localhost/mine:1").await, id);
    assert!(given.load(Relaxed) > 0);
}

/// A service on all boards costs the registry as much as on one.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn boards_that_want_the_same_ask_the_registry_once() {
    let registry = Registry::start().await;
    let (_engines, all) = start_boards::<3>().await;
    let turns = Arc::new(Turns::default());
    for at in 0..all.len() {
        let rest = all.iter().enumerate().filter(|(other, _)| *other != at);
        let boards = rest.map(|(_, images)| -> Arc<dyn Neighbour> { Arc::new(board(images)) });
        all[at].set_neighbours(Arc::new(Others {
            boards: boards.collect(),
            turns: turns.clone(),
        }));
    }
    let name = format!("{}/a:1", registry.host);
    for id in join_all(all.iter().map(|images| pull(images, &name))).await {
        assert_eq!(id, registry.id);
    }
    let mut asked = registry.asked();
    asked.retain(|request| request.starts_with("GET"));
    let mut parts = vec![
        "GET manifests".to_owned(),
        format!("GET {}", registry.id),
        format!("GET {}", registry.layer),
    ];
    parts.sort();
    assert_eq!(asked, parts);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_layer_that_no_board_can_read_comes_from_its_registry() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let images = images(&engine);
    images.set_neighbours(others([Unreadable]));
    let name = format!("{}/a:1", registry.host);
    assert_eq!(pull(&images, &name).await, registry.id);
}

/// A board removes archives once it has unpacked them, while others are about to copy them.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_layer_that_a_board_has_just_unpacked_still_comes_from_it() {
    let registry = Registry::start().await;
    let (_engines, [first, second]) = start_boards::<2>().await;
    let name = format!("{}/a:1", registry.host);
    pull(&first, &name).await;
    registry.asked();
    second.set_neighbours(others([Unpacking {
        images: first,
        was_asked: AtomicBool::default(),
    }]));
    assert_eq!(pull(&second, &name).await, registry.id);
    assert_eq!(registry.asked(), ["HEAD manifests"]);
}

/// A cluster on bad Wi-Fi pulls as fast as its registry gives, and still has its images without one.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_layer_that_boards_give_slowly_comes_from_its_registry() {
    let registry = Registry::start().await;
    let (_engines, [first, second, third]) = start_boards::<3>().await;
    let name = format!("{}/a:1", registry.host);
    pull(&first, &name).await;
    let id = import(&first, "localhost/mine:1", "one").await;
    registry.asked();
    for images in [&second, &third] {
        images.set_neighbours(others([Slow(first.clone())]));
    }
    assert_eq!(pull(&second, &name).await, registry.id);
    // All but the layer came from the board.
    let layer = format!("GET {}", registry.layer);
    assert_eq!(registry.asked(), [layer, "HEAD manifests".to_owned()]);
    assert_eq!(pull(&third, "localhost/mine:1").await, id);
}
