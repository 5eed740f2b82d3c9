//! Address management: subnets and VXLAN numbers that no network has yet, and the addresses of one network. Pure.

mod pool;
mod subnets;
mod unique_local;

pub use pool::Pool;
pub use subnets::{INGRESS_VNI, TakenSubnets};
