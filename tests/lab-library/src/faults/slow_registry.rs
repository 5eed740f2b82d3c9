//! A slow way to the registry, as a household's line to the internet is. All boards share it.

use anyhow::{Context, Result};

use crate::{
    Lab,
    command::{call, feed},
    net::SWITCH,
};

const TABLE: &str = "lab-slow-registry";

/// Lets the registry send so many megabytes in a second, to all boards together. Another call replaces the rate.
///
/// # Errors
/// When the packet filter can't be set.
pub fn begin(lab: &Lab, megabytes: u32) -> Result<()> {
    let from = format!("ip saddr {SWITCH} tcp sport 5000");
    let rules = format!(
        "table inet {TABLE}\ndelete table inet {TABLE}\n\
         table inet {TABLE} {{\n\
         chain output {{ type filter hook output priority 0;\n\
         {from} limit rate over {megabytes} mbytes/second burst 1 mbytes drop\n\
         {from} counter\n\
         }}\n}}\n"
    );
    feed(
        "ip",
        &["netns", "exec", &lab.name().switch(), "nft", "-f", "-"],
        &rules,
    )?;
    Ok(())
}

/// Bytes that it has sent since.
///
/// # Errors
/// When the packet filter does not say.
pub fn sent(lab: &Lab) -> Result<u64> {
    let switch = lab.name().switch();
    let list = ["netns", "exec", &switch, "nft", "list", "table", "inet", TABLE];
    let said = call("ip", &list)?;
    let mut words = said.split_whitespace().skip_while(|word| *word != "bytes");
    let bytes = words.nth(1).and_then(|number| number.parse().ok());
    bytes.with_context(|| format!("no counter in {said:?}"))
}
