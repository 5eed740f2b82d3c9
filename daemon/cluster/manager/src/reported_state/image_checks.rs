//! Answers from outside: about the tags that services follow, and about new releases.

use super::{ReportedState, shortened};
use management::ReleaseCheck;
use management::rollout::catch_up::NextRelease;
use model::{ImageCheck, ServiceId};
use std::sync::Arc;

impl ReportedState {
    /// Takes the result of a look for a new release.
    pub fn take_release_check(&self, url: String, NextRelease { via, found }: NextRelease) {
        let found = found.map_err(|error| shortened(error.replace(char::is_control, " ")));
        let check = ReleaseCheck {
            url,
            via,
            at: self.clock.now(),
            found,
        };
        Arc::make_mut(&mut self.inner.lock().reports).release = Some(Arc::new(check));
        self.touch();
    }

    /// Takes the apps that have a newer file. The same list wakes no loop.
    pub fn take_newer_files(&self, apps: std::collections::BTreeMap<String, (u32, String)>) {
        let mut inner = self.inner.lock();
        if *inner.reports.newer_files != apps {
            Arc::make_mut(&mut inner.reports).newer_files = Arc::new(apps);
            drop(inner);
            self.touch();
        }
    }

    /// Takes the digest of the tag in a service's `image`, or the reason why it is unknown.
    pub fn take_image_check(
        &self,
        service: &ServiceId,
        image: &str,
        answer: Result<String, String>,
        new_volumes: Option<Vec<String>>,
    ) {
        let at = self.clock.now();
        let mut inner = self.inner.lock();
        let checks = &mut Arc::make_mut(&mut inner.reports).image_checks;
        let last = checks.get(service).filter(|last| last.image == image);
        let failures = last.map_or(0, |last| last.failures).saturating_add(1);
        // A registry's own words reach terminals and alerts.
        let plain = |error: &String| shortened(error.replace(char::is_control, " "));
        let check = ImageCheck {
            image: image.to_owned(),
            at,
            failures: if answer.is_ok() { 0 } else { failures },
            error: answer.as_ref().err().map(plain),
            digest: answer.ok(),
            new_volumes,
        };
        checks.insert(service.clone(), check);
        drop(inner);
        self.touch();
    }
}
