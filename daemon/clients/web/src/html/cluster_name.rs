//! The form that renames the cluster.

use super::forms::{Target, input};
use super::parts::fold;
use crate::view::View;
use maud::Html;

pub(super) fn form(view: &View<'_>) -> Html {
    let own = &view.state.own;
    let current = own.cluster_title.as_deref().or(own.cluster.as_deref());

    let name = input("Name", "name").value(current.unwrap_or_default()).hint(
        "The headline of the pages, and their address NAME.local. Passwords and the cards stay as they are.",
    );
    let form = Target("/act/boards", &[]).line("cluster-name-form", &name, ("cluster-name", "Rename"));
    fold("cluster-name", "Rename the cluster …", form)
}
