//! Tests of a whole manager, with a store on disk.

#[path = "../../store/tests/in_process/mod.rs"]
pub mod in_process;
mod leaving_manager;
#[path = "../../../model/tests/malformed/mod.rs"]
mod malformed;
mod malformed_requests;
mod replaced_leader;
pub mod two_managers;
pub mod unanswered_plan;
mod unreachable_manager;
