//! Giving up all that the board's network consists of.

use std::io::ErrorKind;

use model::network_map::NetworkMap;
use netstate::rules;

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{bridge, ipv6},
};

impl BoardNetwork {
    /// Removes everything, and goes on after errors. Called again, it tries what is left.
    pub(super) async fn close(&mut self) -> Result<(), Error> {
        let mut errors = Vec::new();
        errors.extend(self.links.reopen_if_ended().err());
        errors.extend(ipv6::stop_forwarding().await.err());
        errors.extend(self.leave(|_| true).await.err());
        errors.extend(self.tear_down_overlays().await.err());
        let removed = nftables::remove(None, &[rules::BOARD_TABLE]).await;
        errors.extend(removed.err().map(Error::from));
        errors.extend(self.links.remove(&self.config.bridge).await.err());
        if self.forwarding_was_off {
            errors.extend(bridge::set_forwarding(false).await.err());
        }
        // The saved state goes last, and only if nothing is left of what it names: the next `open` may then try again.
        if errors.is_empty() {
            self.remove_unfinished().await;
            let (dir, file) = (&self.config.netns_dir, &self.config.state_file);
            let network_map = self.network_map_file();
            for (what, result) in [
                (&network_map, tokio::fs::remove_file(&network_map).await),
                (dir, tokio::fs::remove_dir(dir).await),
                (file, tokio::fs::remove_file(file).await),
            ] {
                match result {
                    Err(error) if error.kind() != ErrorKind::NotFound => {
                        errors.push(Error::kernel("removing", what.display())(error));
                    }
                    _ => {}
                }
            }
        }
        Error::all(errors)
    }

    /// Removes all networks of the cluster.
    async fn tear_down_overlays(&mut self) -> Result<(), Error> {
        self.desired.apply(&NetworkMap::default());
        self.desired.proxy = None;
        self.prune().await?;
        let links = self.links.all().await?;
        let results = [
            self.ensure_paths(&links).await,
            self.remove_stray_links(&links).await,
        ];
        Error::all(results.into_iter().filter_map(Result::err).collect())
    }
}
