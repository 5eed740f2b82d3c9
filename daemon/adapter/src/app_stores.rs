//! App stores, from this manager's copies.

use crate::Adapter;
use async_trait::async_trait;
use bytes::Bytes;
use catalog::Catalog;
use controlapi::app_stores;
use futures::TryStreamExt as _;
use management::catalog::{AppIcon, CatalogEntry, CatalogPage, CatalogQuery, StoreStatus};
use server::Error;
use server::backend::Stream;
use server::backend::app_stores::AppStores;
use tokio_util::io::ReaderStream;

const CHUNK: usize = 64 << 10;

impl Adapter {
    fn catalog(&self) -> Result<Catalog, Error> {
        let view = self.backend.cluster.manager()?.store().view();
        Ok(Catalog {
            copies: self.backend.app_stores.copies.clone(),
            stores: app_stores::all(&view),
            architectures: view
                .nodes()
                .map(|node| node.description.platform.normal().1)
                .collect(),
        })
    }

    async fn read_catalog<T: Send + 'static>(
        &self,
        read: impl FnOnce(Catalog) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let turn = self
            .catalog_reads
            .clone()
            .acquire_owned()
            .await
            .map_err(Error::internal)?;
        let catalog = self.catalog()?;
        let reading = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            read(catalog)
        });
        reading.await.map_err(Error::internal)
    }
}

#[async_trait]
impl AppStores for Adapter {
    async fn app_stores(&self) -> Result<Vec<StoreStatus>, Error> {
        // Before the view, so that a fetch that has ended appears with its copy.
        let fetches = self.backend.app_stores.fetches.statuses();
        self.read_catalog(move |catalog| catalog.statuses(&fetches)).await
    }

    async fn refresh_store(&self, store: &str) -> Result<(), Error> {
        let manager = self.backend.cluster.manager()?;
        let store = app_stores::named(&manager.store().view(), store)?;
        self.backend.app_stores.fetch(manager, store.name);
        Ok(())
    }

    async fn search_catalog(&self, query: CatalogQuery) -> Result<CatalogPage, Error> {
        self.read_catalog(move |catalog| catalog.search(&query)).await
    }

    async fn store_app(&self, store: String, app: String) -> Result<CatalogEntry, Error> {
        self.read_catalog(move |catalog| catalog.entry(&store, &app))
            .await?
    }

    async fn store_icon(&self, store: String, app: String) -> Result<AppIcon, Error> {
        self.read_catalog(move |catalog| catalog.icon(&store, &app))
            .await?
    }

    async fn store_copy(&self, revision: &str) -> Result<Stream<Bytes>, Error> {
        let copy = self.backend.app_stores.copies.intact(revision).await;
        let copy = copy.ok_or_else(|| Error::not_found(format!("copy {revision} of a store")))?;
        let chunks = ReaderStream::with_capacity(tokio::fs::File::from_std(copy), CHUNK);
        Ok(Box::pin(chunks.map_err(|error| error.to_string())))
    }
}
