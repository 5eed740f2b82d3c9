//! Chooses the apps of the household's page.

use super::Context;
use crate::form::{Fields, Reply};
use crate::refusal::Refusal;
use model::household::ChosenApps;
use model::settings::HOUSEHOLD;
use model::{AccessRole, ClusterSpec};

pub(super) async fn choose(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    context
        .engine
        .change("/swarm", |spec: &mut ClusterSpec| apply(spec, form))
        .await?;
    Ok("The household's page is saved.".into())
}

fn apply(spec: &mut ClusterSpec, form: &Fields) {
    let old = HOUSEHOLD.get(&*spec).unwrap_or_default().0;
    let mut names = Vec::from_iter(form.below("app:").map(|(name, _)| name.to_owned()));
    names.sort_by_key(|name| old.iter().position(|known| known == name).unwrap_or(usize::MAX));
    HOUSEHOLD.set(
        spec,
        Some(ChosenApps(names)).filter(|chosen| !chosen.0.is_empty()),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiles_keep_their_order_and_new_tiles_come_last() {
        let mut spec = ClusterSpec::default();
        for (form, expected) in [
            ("app:b=on&app:c=on", Some("b,c")),
            ("app:a=on&app:c=on", Some("c,a")),
            ("act=save", None),
        ] {
            apply(&mut spec, &Fields::parse(form.as_bytes()));
            assert_eq!(
                HOUSEHOLD.get(&spec).map(|chosen| chosen.to_string()).as_deref(),
                expected
            );
        }
    }
}
