//! `nodes://` and `dns://`: a fixed list. The supervisor resolves its names, as it does for every source.

use crate::{Entries, Error, HostPort, Source};
use async_trait::async_trait;
use futures::{StreamExt as _, stream};

pub(crate) struct Nodes(pub Vec<HostPort>);

#[async_trait]
impl Source for Nodes {
    async fn watch(&mut self) -> Result<Entries, Error> {
        let entries: Vec<String> = self.0.iter().map(ToString::to_string).collect();
        Ok(stream::iter([Ok(entries)]).chain(stream::pending()).boxed())
    }
}
