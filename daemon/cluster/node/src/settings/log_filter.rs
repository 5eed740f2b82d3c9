//! The filter in the setting `log`.

/// Crates and modules of earlier releases that a filter may name, and where their code is today. Code that was split has several rows.
const MOVED: [(&str, &str); 27] = [
    ("backend", "adapter"),
    ("backend", "controllers"),
    ("backend", "controllers::access"),
    ("backend", "controllers::upkeep"),
    ("bramble_api", "bramble_server::routes"),
    ("bramble_apiserver", "bramble_server"),
    ("bramble_board", "appliance::board"),
    ("bramble_disk", "bramble_fsutil"),
    ("bramble_filter", "bramble_nftables"),
    ("bramble_httpserver", "bramble_httpd"),
    ("bramble_logs", "bramble_runtime::logs"),
    ("bramble_lookup", "bramble_resolver"),
    ("bramble_names", "bramble_dns"),
    ("bramble_network", "bramble_dataplane"),
    ("bramble_replication", "bramble_drbd"),
    ("bramble_server", "bramble_httpd"),
    ("bramble_server", "bramble_server"),
    ("bramble_server::http", "bramble_httpd"),
    ("bramble_swarmapi", "bramble_server::routes::swarm"),
    ("bramble_wire", "bramble_rpc"),
    ("controllers", "adapter"),
    ("controllers", "bramble_executor"),
    ("controllers", "controllers"),
    ("controllers::backend", "adapter"),
    ("controllers::backend", "controllers::access"),
    ("slots", "appliance::slots"),
    ("statedir", "node::statedir"),
];

/// The filter with today's names of crates, so that a card's filter selects the same lines after an update.
pub fn current_log_filter(filter: &str) -> String {
    let directives = filter.split(',').flat_map(current_directives);
    directives.collect::<Vec<_>>().join(",")
}

fn current_directives(directive: &str) -> Vec<String> {
    let renamed = MOVED.iter().filter_map(|(old, new)| {
        let rest = directive.strip_prefix(old)?;
        (rest.is_empty() || rest.starts_with([':', '=', '['])).then(|| format!("{new}{rest}"))
    });
    let renamed: Vec<String> = renamed.collect();
    match renamed.is_empty() {
        true => vec![directive.to_owned()],
        false => renamed,
    }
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

    #[test]
    fn a_crate_that_was_split_is_selected_in_all_its_places() {
        for (old, new) in [
            ("bramble_server=debug", "bramble_server=debug"),
            ("bramble_server=debug", "bramble_httpd=debug"),
            ("bramble_server::http::tls=trace", "bramble_httpd::tls=trace"),
            ("backend::alerts=debug", "controllers::alerts=debug"),
            ("backend::peers=debug", "controllers::access::peers=debug"),
        ] {
            let filter = current_log_filter(old);
            assert!(filter.split(',').any(|directive| directive == new), "{filter}");
        }
    }
}
