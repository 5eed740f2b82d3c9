use super::*;
use crate::fetch::tests::{archive, images, import, pull};
use containerd::testing::Containerd;
use model::Timestamp;

/// A store that takes every offer of a free name; none without a quorum. The real rules are tested in `controlapi`, and together with this
/// crate in `tests/e2e/tests/images.rs`.
#[derive(Default)]
struct FakeStore(Mutex<Option<ImageNames>>);

impl FakeStore {
    /// Begins a new epoch, without names.
    fn begin(&self, epoch: &str) {
        *self.0.lock() = Some(ImageNames {
            epoch: epoch.to_owned(),
            is_trusted: true,
            adopts: true,
            ..ImageNames::default()
        });
    }

    fn edit<T>(&self, edit: impl FnOnce(&mut ImageNames) -> T) -> T {
        edit(self.0.lock().as_mut().unwrap())
    }
}

#[async_trait]
impl NameStore for FakeStore {
    async fn exchange(&self, change: Option<NameChange>) -> Result<ImageNames, errdefs::Error> {
        let mut store = self.0.lock();
        let store = store
            .as_mut()
            .ok_or(errdefs::Error::Unavailable("no quorum".to_owned()))?;
        store.index += u64::from(change.is_some());
        match change {
            Some(NameChange::Give(given)) => store
                .names
                .extend(given.into_iter().map(|one| (one.name.clone(), one))),
            Some(NameChange::Remove(removed)) => store.names.retain(|name, _| !removed.contains(name)),
            Some(NameChange::Adopt(offers, _)) => {
                for one in offers {
                    store.names.entry(one.name.clone()).or_insert(one);
                }
            }
            None => {}
        }
        Ok(store.clone())
    }
}

async fn made(images: &Images, name: &str) -> String {
    import(images, archive(&[("file", name.as_bytes())]), &[name]).await
}

/// The tags in the records of each image.
async fn recorded(images: &Images) -> Vec<String> {
    let all = images.list().await.unwrap().into_iter();
    let mut tags: Vec<String> = all.map(|image| image.tags.join(" ")).collect();
    tags.sort();
    tags
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn records_follow_the_store_and_outlive_a_restore() {
    let engine = Containerd::start().await.unwrap();
    let (images, store) = (images(&engine), Arc::new(FakeStore::default()));
    let moved = made(&images, "moved:1").await;
    let kept = made(&images, "kept:1").await;
    made(&images, "removed:1").await;
    store.begin("first");
    images.set_name_store(store.clone());
    for _ in 0..2 {
        assert!(images.reconcile_names(Vec::new()).await.unwrap());
        assert_eq!(
            store.edit(|store| (store.names.len(), store.index)),
            (3, 1),
            "offered once"
        );
    }

    // The board misses two changes, and its clock was ahead when it gave the name.
    let record = records::get(&images.client, "docker.io/library/moved:1")
        .await
        .unwrap();
    let ahead = records::users_labels(Some(Timestamp::MAX));
    records::label(&images.client, &record.unwrap(), ahead)
        .await
        .unwrap();
    store.edit(|store| {
        store.names.remove("removed:1");
        store.names.get_mut("moved:1").unwrap().image.clone_from(&kept);
    });
    assert_eq!(pull(&images, "moved:1").await, kept);
    assert!(
        images
            .in_cluster(&Reference::lenient("removed:1"))
            .await
            .is_none()
    );
    images.reconcile_names(Vec::new()).await.unwrap();
    assert_eq!(recorded(&images).await, ["", "kept:1"]);
    assert!(images.has(&moved).await.unwrap());

    store.begin("restored");
    images.reconcile_names(Vec::new()).await.unwrap();
    assert_eq!(recorded(&images).await, ["", "kept:1"]);
    assert!(store.edit(|store| store.names.keys().eq(["kept:1"])));
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn without_a_quorum_known_names_work_and_a_new_image_is_kept_without_its_name() {
    let engine = Containerd::start().await.unwrap();
    let (images, store) = (images(&engine), Arc::new(FakeStore::default()));
    store.begin("first");
    images.set_name_store(store.clone());
    let id = made(&images, "mine:1").await;
    *store.0.lock() = None;
    let layer: crate::ByteStream = Box::pin(futures::stream::iter([Ok(archive(&[("file", b"new")]).into())]));
    let names = ["mine:1".to_owned()];
    let refused = images.import(layer, serde_json::json!({}), &names, None).await;
    assert!(refused.unwrap_err().to_string().contains("docker tag "));
    assert_eq!(recorded(&images).await, ["", "mine:1"]);
    assert_eq!(pull(&images, "mine:1").await, id);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn an_image_without_a_name_stays_until_its_id_is_taken_away() {
    let engine = Containerd::start().await.unwrap();
    let images = images(&engine);
    let id = import(&images, archive(&[("file", b"hello")]), &[]).await;
    let image = images.list().await.unwrap().remove(0);
    images.tag(&image, "mine:1").await.unwrap();
    images.untag(&image, "mine:1").await.unwrap();
    assert_eq!(images.list().await.unwrap().len(), 1);
    images.untag(&image, &id).await.unwrap();
    assert!(images.list().await.unwrap().is_empty());
    let (events, _) = images.events.subscribe();
    let actions: Vec<&str> = events.iter().map(|event| event.action.as_str()).collect();
    assert_eq!(actions, ["import", "tag", "untag", "delete"]);
}
