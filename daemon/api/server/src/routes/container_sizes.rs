//! The room that containers take on a board's card, beside what else is shown of them.

use crate::Error;
use crate::state::ApiState;
use model::{LocalContainer, LocalState};
use serde_json::Value;

/// Adds the sizes of containers to what is `shown` of each. Boards that are away tell none.
///
/// # Errors
/// If they can't be read.
pub(crate) async fn add_sizes(
    state: &ApiState,
    containers: &[LocalContainer],
    shown: &mut [Value],
) -> Result<(), Error> {
    let all = containers.iter().zip(shown);
    let here = all.filter(|(container, _)| container.state != LocalState::Dead);
    let (containers, shown): (Vec<&LocalContainer>, Vec<&mut Value>) = here.unzip();
    let sizes = state.runtime.sizes(&containers).await?;
    for (shown, (changed, image)) in shown.into_iter().zip(sizes) {
        shown["SizeRw"] = changed.into();
        shown["SizeRootFs"] = (changed + image).into();
    }
    Ok(())
}
