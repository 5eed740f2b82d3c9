//! Conditions of apps' updates.

use crate::ClusterView;
use management::{ImageUpdateState, ImageUpdateStatus};
use model::{
    AppUpdateMode, Condition, ConditionKind, Notice, Severity, Subject, SubjectKind, first_names, notice,
    short_digest, tag_and_digest,
};

/// The number of consecutive failed checks from which the condition is a warning: registries have short outages.
const LASTING_FAILURES: u32 = 3;

pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let mut all = Vec::new();
    for app in cluster.image_updates() {
        let subject = Subject::new(SubjectKind::Service, &app.name, app.id.as_str());
        let found = [failed(&app), blocked(&app), unchecked(&app), available(&app)];
        all.extend(found.into_iter().flatten().map(|one| one.about(subject.clone())));
    }
    all
}

fn tag(app: &ImageUpdateStatus) -> &str {
    tag_and_digest(&app.image).map_or(&app.image, |(tag, _)| tag)
}

fn failed(app: &ImageUpdateStatus) -> Option<Condition> {
    let (failure, name) = (app.updates.failure.as_ref()?, &app.name);
    let digest = short_digest(&failure.digest);
    let ending = if app.image.ends_with(&failure.digest) {
        "has failed"
    } else {
        "was rolled back"
    };
    let image = Notice::term(&format!("image {digest}"), "another image");
    let message = notice!["the update to ", image, format!(" {ending}: "), failure.notice()];
    let advice = match failure.snapshots.iter().map(|one| one.time).min() {
        Some(time) => format!(
            "that image may have changed {}. To go back to the data of {} and lose later changes, run \"bramble restore \
             --before-update {name}\"; to keep the data, run \"bramble app dismiss {name}\"",
            first_names(&failure.volumes()),
            time.strftime("%Y-%m-%d %H:%M UTC")
        ),
        None => format!(
            "that image is not tried again automatically. To clear this warning, run \"bramble app dismiss {name}\""
        ),
    };
    let condition = Condition::new(ConditionKind::AppUpdateFailed, message);
    Some(condition.since(failure.at).advise(advice))
}

fn blocked(app: &ImageUpdateStatus) -> Option<Condition> {
    if let Some(reason) = app
        .reason
        .as_ref()
        .filter(|_| app.state == ImageUpdateState::Blocked && app.mode != AppUpdateMode::Off)
    {
        let message = format!("it can't be updated: {reason}");
        return Some(Condition::new(ConditionKind::AppUpdateBlocked, message));
    }
    let postponed = app.updates.postponed.as_ref();
    let postponed = postponed.filter(|_| app.mode == AppUpdateMode::Auto)?;
    let message = format!("its update is postponed: {}", postponed.error);
    let advice = format!(
        "it is retried with backoff, or now by \"bramble app update {}\"",
        app.name
    );
    let condition = Condition::new(ConditionKind::AppUpdateBlocked, message);
    Some(condition.advise(advice))
}

fn unchecked(app: &ImageUpdateStatus) -> Option<Condition> {
    let check = app.check.as_ref().filter(|_| app.mode != AppUpdateMode::Off)?;
    let message = format!(
        "checking {} for a newer image failed: {}",
        tag(app),
        check.error.as_ref()?
    );
    let advice = format!(
        "it is retried with backoff, or now by \"bramble app check {}\"",
        app.name
    );
    let severity = match check.failures >= LASTING_FAILURES {
        true => Severity::Warning,
        false => Severity::Hint,
    };
    let condition = Condition::new(ConditionKind::AppCheckFailed, message);
    Some(condition.with_severity(severity).advise(advice))
}

fn available(app: &ImageUpdateStatus) -> Option<Condition> {
    let newer = app
        .updates
        .newer
        .as_ref()
        .filter(|_| app.state == ImageUpdateState::Available && app.mode != AppUpdateMode::Off)?;
    let digest = Notice::term(&format!(", {}", short_digest(&newer.digest)), "");
    let message = notice![format!("{} has a newer image", tag(app)), digest];
    let condition = Condition::new(ConditionKind::AppUpdateAvailable, message).since(newer.since);
    Some(condition.advise(format!("install it with \"bramble app update {}\"", app.name)))
}
