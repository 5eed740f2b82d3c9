//! Ports, subnets and addresses for services, tasks, boards and networks that asked for some.

pub mod addresses;
mod ledger;
mod memberships;
pub mod networks;
pub mod ports;
pub mod renumber;
