//! Errors of what people ask of this board's containers.

use model::errdefs;
use tonic::{Code, Status};

/// containerd's word on a process that is not there (any more).
pub(crate) fn not_running(id: &str) -> impl Fn(Status) -> errdefs::Error + '_ {
    move |status| match status.code() {
        Code::NotFound | Code::FailedPrecondition => {
            errdefs::Error::Conflict(format!("container {id} is not running"))
        }
        _ => errdefs::Error::Internal(status.message().to_owned()),
    }
}
