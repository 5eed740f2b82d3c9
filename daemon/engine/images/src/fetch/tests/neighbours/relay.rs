//! A layer that goes on to the next board while it still comes.

use super::boards::MockBoard;
use super::{Registry, images, import, others, pull, start_boards};
use crate::neighbours::{ContentRef, ContentStream, Held, Route};
use crate::share::LAYERS;
use crate::{Images, content};
use bytes::Bytes;
use containerd::snapshot;
use containerd::testing::Containerd;
use containerd_client::types::Mount;
use exec::Error;
use futures::StreamExt as _;
use registry::digest::digest_of;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};

/// For what never comes.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Answers of a registry that are longer have a layer.
const SHORT: usize = 1500;

/// A way to a registry that keeps back the second half of layers until it is given a permit for each; its host and port.
async fn halving(registry: String, permits: Arc<Semaphore>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let (registry, permits) = (registry.clone(), permits.clone());
            tokio::spawn(async move {
                let (mut request, mut answer) = (vec![0; 4096], Vec::new());
                let count = client.read(&mut request).await.unwrap();
                // A check whether the registry is in reach.
                if count == 0 {
                    return;
                }
                let mut server = TcpStream::connect(registry).await.unwrap();
                server.write_all(&request[..count]).await.unwrap();
                server.read_to_end(&mut answer).await.unwrap();
                let (first, rest) = match answer.len() > SHORT {
                    true => answer.split_at(answer.len() / 2),
                    false => (&answer[..], &[][..]),
                };
                client.write_all(first).await.unwrap();
                if !rest.is_empty() {
                    permits.acquire().await.unwrap().forget();
                    client.write_all(rest).await.unwrap();
                }
            });
        }
    });
    host
}

/// A board that lets the registry go on once it has given a part of a layer.
struct Giving {
    images: Images,
    permits: Arc<Semaphore>,
    /// True if it is cut off after that part, once.
    is_cut_off: AtomicBool,
}

impl MockBoard for Giving {
    fn images(&self) -> Option<&Images> {
        Some(&self.images)
    }
    fn give(&self, content: Option<ContentStream>, route: Route) -> Result<Option<ContentStream>, Error> {
        let permits = self.permits.clone();
        let is_cut_off = route == Route::Relay && self.is_cut_off.swap(false, Relaxed);
        let most = if is_cut_off { 1 } else { usize::MAX };
        let end = is_cut_off.then(|| Err(Error::Temporary("it was switched off".to_owned())));
        Ok(content.map(|ContentStream { size, data }| ContentStream {
            size,
            data: data
                .inspect(move |piece| {
                    if route == Route::Relay && piece.is_ok() {
                        // For this board, and for one that asks the registry itself.
                        permits.add_permits(2);
                    }
                })
                .take(most)
                .chain(futures::stream::iter(end))
                .boxed(),
        }))
    }
}

/// Two boards pull an image, of which the second one asks the first one; the requests for its layer.
async fn requests_of_two_boards(is_cut_off: bool) -> usize {
    let registry = Registry::start().await;
    let permits = Arc::new(Semaphore::new(0));
    let name = format!("{}/a:1", halving(registry.host.clone(), permits.clone()).await);
    let (_engines, [first, second]) = start_boards::<2>().await;
    let next = Giving {
        images: first.clone(),
        permits,
        is_cut_off: is_cut_off.into(),
    };
    second.set_neighbours(others([next]));
    let layer = [ContentRef::plain(&registry.layer)];
    let half_of_it_is_there = async {
        while first.has_content(&layer).await.unwrap()[0].arrived == 0 {
            sleep(Duration::from_millis(10)).await;
        }
        pull(&second, &name).await
    };
    let pulled = async { tokio::join!(pull(&first, &name), half_of_it_is_there) };
    let (pulled, copied) = timeout(TIMEOUT, pulled).await.unwrap();
    assert_eq!([&pulled, &copied], [&registry.id; 2]);
    let layers = registry.asked();
    let layers = layers.iter().filter(|request| request.ends_with(&registry.layer));
    layers.count()
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_layer_goes_on_to_the_next_board_while_it_still_comes() {
    assert_eq!(requests_of_two_boards(false).await, 1);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_board_that_was_following_one_that_is_cut_off_gets_the_rest() {
    assert!(requests_of_two_boards(true).await <= 2);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_layer_is_unpacked_while_it_still_comes() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let permits = Arc::new(Semaphore::new(0));
    let name = format!("{}/a:1", halving(registry.host.clone(), permits.clone()).await);
    let key = format!("arriving-{}", registry.layer);
    let its_file_is_there = async {
        let has_file = |mounts: Vec<Mount>| Path::new(&mounts[0].source).join("file").exists();
        while !snapshot::mounts(&engine.client, &key).await.is_ok_and(has_file) {
            sleep(Duration::from_millis(10)).await;
        }
        permits.add_permits(1);
    };
    let images = images(&engine);
    let pulled = async { tokio::join!(pull(&images, &name), its_file_is_there) };
    assert_eq!(timeout(TIMEOUT, pulled).await.unwrap().0, registry.id);
    assert_eq!(snapshot::parent_of(&engine.client, &key).await.unwrap(), None);
}

/// A board that is still getting all layers, for ever, and gives others damaged bytes of them.
struct Corrupting;

impl MockBoard for Corrupting {
    fn images(&self) -> Option<&Images> {
        None
    }
    fn claim(&self, wanted: &[ContentRef]) -> Option<Vec<Held>> {
        let held = Held {
            arrived: u64::from(wanted.len() > 1),
            ..Held::default()
        };
        Some(vec![held; wanted.len()])
    }
    fn give(&self, _: Option<ContentStream>, _: Route) -> Result<Option<ContentStream>, Error> {
        let data = Bytes::from_static(b"damaged");
        Ok(Some(ContentStream {
            size: data.len() as u64,
            data: futures::stream::iter([Ok(data)]).boxed(),
        }))
    }
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_layer_that_a_board_damages_on_its_way_comes_from_elsewhere() {
    let (engine, registry) = (Containerd::start().await.unwrap(), Registry::start().await);
    let images = images(&engine);
    images.set_neighbours(others([Corrupting]));
    let name = format!("{}/a:1", registry.host);
    let pulled = timeout(TIMEOUT, pull(&images, &name)).await;
    assert_eq!(pulled.unwrap(), registry.id);
}

/// A slow registry may take hours for them.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn layers_that_still_come_keep_no_board_from_those_that_are_here() {
    let engine = Containerd::start().await.unwrap();
    let images = images(&engine);
    let id = import(&images, "localhost/mine:1", "content").await;
    let here = images.describe(&id).await.unwrap().layers.remove(0);
    let mut followed = Vec::new();
    for number in 0..LAYERS {
        let digest = digest_of(number.to_string().as_bytes());
        let transfer = images.transfers.of(&digest);
        let arrival = transfer.begin_writing(9);
        let begun = futures::stream::iter([Ok(Bytes::from_static(b"a")), Err(Error::Cancelled)]);
        let new = content::NewContent {
            digest: &digest,
            size: 9,
            ..content::NewContent::default()
        };
        let written = content::write(&images.client, new, begun);
        assert!(written.await.is_err());
        let coming = ContentRef::plain(&digest);
        let data = images.read_content(&coming, 0, Route::Relay).await.unwrap();
        followed.push((data.unwrap(), arrival));
    }
    let unpacked = ContentRef {
        digest: digest_of(b"no archive"),
        layer: here.chain,
    };
    let given = images.read_content(&unpacked, 0, Route::Relay).await.unwrap();
    assert!(given.is_some());
}
