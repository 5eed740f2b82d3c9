//! Limits incoming mDNS packets in the board's packet filter: to a rate, and to senders on the LAN.
//!
//! mdns-sd reads its socket until that is empty, and caches all records. Under a flood at line rate it would fill the memory before `discovery`
//! could flush it.

use nftables::{Family, TableId};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Apart from the board's table, which exists only while the board has networks.
const TABLE: TableId = TableId {
    family: Family::Inet,
    name: "bramble_mdns",
};
/// Other senders must prove that no router is between: by multicast, or by the greatest TTL.
const PRIVATE: &str = "10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16";
const PRIVATE_IPV6: &str = "::1, fc00::/7, fe80::/10";
/// For one sender. A board announces itself in less than a kilobyte.
const SOURCE_RATE: &str = "64 kbytes/second";
/// For all senders together.
const TOTAL_RATE: &str = "256 kbytes/second";
/// Between two checks whether another program has flushed the table.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Keeps the limit in force until shutdown. A kernel without the module `nft_limit` goes without it.
pub async fn limit_mdns(shutdown: CancellationToken) {
    if let Some(error) = shutdown.run_until_cancelled(keep()).await {
        return tracing::warn!(%error, "limiting the rate of mDNS packets failed");
    }
    if let Err(error) = nftables::remove(None, &[TABLE]).await {
        tracing::warn!(%error, "removing the rate limit of mDNS packets failed");
    }
}

async fn keep() -> nftables::Error {
    loop {
        if let Err(error) = nftables::by_nft(None, &script()).await {
            return error;
        }
        while nftables::has_table(TABLE).await.unwrap_or(true) {
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Replaces the table. It is no [`nftables::Table`], as the kernel fills its sets.
fn script() -> String {
    let options = "flags dynamic,timeout; timeout 10s; size 1024;";
    format!(
        "table {TABLE}
        delete table {TABLE}
        table {TABLE} {{
            set senders {{ type ipv4_addr; {options} }}
            set senders6 {{ type ipv6_addr; {options} }}
            chain entering {{
                type filter hook input priority filter;
                udp dport 5353 ip daddr != 224.0.0.251 ip ttl != 255 ip saddr != {{ {PRIVATE} }} drop
                udp dport 5353 ip6 daddr != ff02::fb ip6 hoplimit != 255 ip6 saddr != {{ {PRIVATE_IPV6} }} drop
                udp dport 5353 update @senders {{ ip saddr limit rate over {SOURCE_RATE} }} drop
                udp dport 5353 update @senders6 {{ ip6 saddr limit rate over {SOURCE_RATE} }} drop
                udp dport 5353 limit rate over {TOTAL_RATE} drop
            }}
        }}\n"
    )
}
