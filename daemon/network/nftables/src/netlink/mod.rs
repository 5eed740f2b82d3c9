//! Changes as netfilter's messages (include/uapi/linux/netfilter/nf_tables.h), sent to the kernel in one transaction.

mod balance;
mod batch;
mod query;
mod redirect;
mod transaction;

pub use batch::Batch;
pub use query::has_table;
pub use transaction::commit;
