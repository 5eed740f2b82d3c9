//! The filter in the setting `log`.

/// Crates of earlier releases that a filter may name, and the module that has their code today.
const MOVED: [(&str, &str); 15] = [
    ("bramble_api", "bramble_server::routes"),
    ("bramble_apiserver", "bramble_server"),
    ("bramble_board", "appliance::board"),
    ("bramble_disk", "bramble_fsutil"),
    ("bramble_filter", "bramble_nftables"),
    ("bramble_httpserver", "bramble_server::http"),
    ("bramble_logs", "bramble_runtime::logs"),
    ("bramble_lookup", "bramble_resolver"),
    ("bramble_names", "bramble_dns"),
    ("bramble_network", "bramble_dataplane"),
    ("bramble_replication", "bramble_drbd"),
    ("bramble_swarmapi", "bramble_server::routes::swarm"),
    ("bramble_wire", "bramble_rpc"),
    ("slots", "appliance::slots"),
    ("statedir", "node::statedir"),
];

/// The filter with today's names of crates, so that a card's filter selects the same lines after an update.
pub fn current_log_filter(filter: &str) -> String {
    let directives = filter.split(',').map(|directive| {
        let end = directive.find([':', '=', '[']).unwrap_or(directive.len());
        let (name, rest) = directive.split_at(end);
        let moved = MOVED.iter().find(|(old, _)| *old == name);
        format!("{}{rest}", moved.map_or(name, |(_, new)| new))
    });
    directives.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_renamed_crates_are_replaced() {
        assert_eq!(
            current_log_filter("info,bramble_store=trace,bramble_wire,bramble_network::kernel=debug"),
            "info,bramble_store=trace,bramble_rpc,bramble_dataplane::kernel=debug"
        );
    }
}
