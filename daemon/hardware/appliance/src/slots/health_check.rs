//! The health of a slot on trial. Pure: the caller polls the daemon, and passes in each response with its time.

use std::time::Duration;

/// The board's place in the cluster, as its daemon says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterState {
    /// Not in a cluster, and not looking for one.
    Out,
    /// Looking for a cluster, or joining one.
    Searching,
    /// A member, with the problem that keeps it from working, if any.
    In(Option<String>),
    /// A member whose keys a person must unlock.
    Locked,
}

/// The daemon's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    /// The daemon's process ID, which changes when the daemon restarts.
    pub process: i32,
    /// The board's place in the cluster.
    pub cluster_state: ClusterState,
    /// The desired and running task counts, if the daemon reports them.
    pub tasks: Option<(usize, usize)>,
}

/// The outcome of an observation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Keep polling, for this reason.
    Wait(String),
    /// Keep the slot.
    Healthy,
    /// Roll back, for this reason.
    Unhealthy(String),
}

/// Checks a board until it is healthy, or out of time.
#[derive(Clone, Debug)]
pub struct HealthCheck {
    /// True if the board must be in its cluster: it was before.
    was_member: bool,
    /// How long the board must be continuously healthy.
    steady: Duration,
    /// The time after which the trial fails.
    timeout: Duration,
    /// Since when the board has been healthy, and with which daemon process.
    well: Option<(Duration, i32)>,
}

impl HealthCheck {
    /// Checks a board that must be continuously healthy for `steady`, within `timeout`.
    pub fn new(was_member: bool, steady: Duration, timeout: Duration) -> Self {
        Self {
            was_member,
            steady,
            timeout,
            well: None,
        }
    }

    /// Takes the daemon's response, or the error, at a time since the start of the check.
    pub fn observe(&mut self, at: Duration, observation: Result<Observation, String>) -> Verdict {
        let trouble = match &observation {
            Ok(observation) => self.trouble(observation),
            Err(error) => Some(format!("the daemon does not answer: {error}")),
        };
        self.well = match (observation, &trouble) {
            (Ok(observation), None) => match self.well {
                Some((since, process)) if process == observation.process => Some((since, process)),
                _ => Some((at, observation.process)),
            },
            _ => None,
        };
        if let Some((since, _)) = self.well
            && at.saturating_sub(since) >= self.steady
        {
            return Verdict::Healthy;
        }
        let waiting = trouble.unwrap_or_else(|| {
            format!(
                "the board is healthy, and must stay so for {} s",
                self.steady.as_secs()
            )
        });
        if at < self.timeout {
            return Verdict::Wait(waiting);
        }
        Verdict::Unhealthy(format!(
            "not healthy within {} s: {waiting}",
            self.timeout.as_secs()
        ))
    }

    fn trouble(&self, observation: &Observation) -> Option<String> {
        match &observation.cluster_state {
            ClusterState::Out | ClusterState::Searching if self.was_member => {
                return Some("the board has not rejoined its cluster".to_owned());
            }
            // The board is waiting for the user or for other boards, as it was before the update.
            ClusterState::Out | ClusterState::Searching => return None,
            ClusterState::In(trouble @ Some(_)) => return trouble.clone(),
            ClusterState::Locked => {
                return Some("its keys are locked: unlock them with docker swarm unlock".to_owned());
            }
            ClusterState::In(None) => {}
        }
        match observation.tasks {
            Some((wanted, running)) if running < wanted => {
                Some(format!("{running} of {wanted} tasks running"))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const STEADY: Duration = Duration::from_secs(60);
    const TIMEOUT: Duration = Duration::from_secs(600);

    fn observation(process: i32, cluster_state: ClusterState) -> Result<Observation, String> {
        Ok(Observation {
            process,
            cluster_state,
            tasks: Some((2, 2)),
        })
    }

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_member_must_be_well_for_a_while() {
        let mut health_check = HealthCheck::new(true, STEADY, TIMEOUT);
        let is =
            |verdict: Verdict, text: &str| matches!(&verdict, Verdict::Wait(said) if said.contains(text));
        assert!(is(
            health_check.observe(seconds(0), Err("no socket".into())),
            "no socket"
        ));
        assert!(is(
            health_check.observe(seconds(5), observation(1, ClusterState::Out)),
            "not rejoined its cluster"
        ));
        let silent = ClusterState::In(Some("no session with a manager".into()));
        assert!(is(
            health_check.observe(seconds(7), observation(1, silent)),
            "no session"
        ));
        assert!(is(
            health_check.observe(seconds(10), observation(1, ClusterState::In(None))),
            "stay so"
        ));
        // The daemon crashed and restarted in between.
        assert!(is(
            health_check.observe(seconds(69), observation(2, ClusterState::In(None))),
            "stay so"
        ));
        assert!(is(
            health_check.observe(seconds(128), observation(2, ClusterState::In(None))),
            "stay so"
        ));
        assert_eq!(
            health_check.observe(seconds(129), observation(2, ClusterState::In(None))),
            Verdict::Healthy
        );
    }

    #[test]
    fn tasks_must_run() {
        let mut health_check = HealthCheck::new(true, Duration::ZERO, TIMEOUT);
        let mut said = observation(1, ClusterState::In(None)).unwrap();
        said.tasks = Some((3, 2));
        assert_eq!(
            health_check.observe(seconds(1), Ok(said.clone())),
            Verdict::Wait("2 of 3 tasks running".into())
        );
        let late = health_check.observe(TIMEOUT, Ok(said));
        assert!(matches!(late, Verdict::Unhealthy(why) if why.contains("2 of 3 tasks running")));
    }

    #[test]
    fn a_board_without_a_cluster_needs_only_its_daemon() {
        for cluster_state in [ClusterState::Out, ClusterState::Searching] {
            let mut health_check = HealthCheck::new(false, STEADY, TIMEOUT);
            health_check.observe(seconds(0), observation(1, cluster_state.clone()));
            assert_eq!(
                health_check.observe(STEADY, observation(1, cluster_state)),
                Verdict::Healthy
            );
        }
    }

    fn anything() -> impl Strategy<Value = Result<Observation, String>> {
        let cluster_state = prop_oneof![
            Just(ClusterState::Out),
            Just(ClusterState::In(None)),
            Just(ClusterState::In(None)),
            Just(ClusterState::In(None)),
            Just(ClusterState::In(Some("trouble".to_owned()))),
            Just(ClusterState::Locked),
        ];
        let said =
            (1..3, cluster_state, 1usize..3).prop_map(|(process, cluster_state, running)| Observation {
                process,
                cluster_state,
                tasks: Some((1, running)),
            });
        prop_oneof![9 => said.prop_map(Ok), 1 => Just(Err("down".to_owned()))]
    }

    proptest! {
        /// The verdict is healthy only after the whole steady time with one process, and the check always ends.
        #[test]
        fn a_system_is_not_healthy_before_its_time(story in prop::collection::vec((1u64..40, anything()), 1..60)) {
            let mut health_check = HealthCheck::new(true, STEADY, TIMEOUT);
            let mut now = Duration::ZERO;
            let mut streak: Option<(Duration, i32)> = None;
            for (pause, observation) in story {
                now += seconds(pause);
                let well = observation.as_ref().ok().filter(|observation| observation.cluster_state == ClusterState::In(None));
                streak = match (well, streak) {
                    (Some(observation), Some((since, process))) if process == observation.process => Some((since, process)),
                    (Some(observation), _) => Some((now, observation.process)),
                    (None, _) => None,
                };
                let lasted = streak.is_some_and(|(since, _)| now - since >= STEADY);
                match health_check.observe(now, observation) {
                    Verdict::Healthy => prop_assert!(lasted),
                    Verdict::Wait(_) => prop_assert!(!lasted && now < TIMEOUT),
                    Verdict::Unhealthy(_) => prop_assert!(!lasted && now >= TIMEOUT),
                }
            }
        }
    }
}
