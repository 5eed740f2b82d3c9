//! Faults of boards, besides lost power and pulled cables ([`Board`](crate::Board)): one file a fault, each with a
//! beginning and an end.

pub(crate) mod address;
mod card;
mod clock;
pub mod damage;
pub(crate) mod disk;
pub mod hang;
pub mod one_way;
pub mod router;
pub mod slow_registry;
