//! `bramble app restart`: new tasks for an app's services, one service after the other.
//!
//! Each restart is a rolling update, which the leader completes. An interrupted command therefore leaves nothing stopped.

use super::check_started;
use crate::app::name;
use crate::app::remedy::ProgramFailure;
use crate::app::rollout::POLL_INTERVAL;
use crate::operation::patiently;
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::{Context as _, bail, ensure};
use apps::Program;
use clap::Args;
use client::ApiClient;
use management::api::Call;
use management::diagnosis::{Diagnosis, TaskRemedy};
use model::{RestartCondition, Service, ServiceSpec, Task, TaskState};

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble app restart shop        all services, in the order of depends_on
  bramble app restart shop web    one service

Jobs and services that have done their work don't run again: see bramble app run.";

/// The arguments of `bramble app restart`.
#[derive(Args)]
pub struct Restart {
    /// The app.
    #[arg(value_parser = name)]
    app: String,
    /// The services, by their names in the compose file [default: all].
    #[arg(value_parser = name, value_name = "SERVICE")]
    services: Vec<String>,
    /// Do not ask before a service gets empty anonymous volumes.
    #[arg(long)]
    yes: bool,
}

impl Restart {
    pub(super) async fn run(self, api: &ApiClient) -> anyhow::Result<()> {
        let app = &self.app;
        for program in Box::pin(self.choose(api)).await? {
            let name = &program.name;
            show_progress(&format!("restarting {name}"));
            let restarted = match program.service {
                Some(_) => Box::pin(replace_tasks(api, app, &program)).await,
                None => {
                    let call = Call::<()>::new("POST", format!("{}/restart", program.path()));
                    api.open(call).await.map(drop).map_err(anyhow::Error::from)
                }
            };
            restarted.with_context(|| format!("restarting {name}"))?;
            show_progress("");
            println!("Restarted {name}.");
        }
        Ok(())
    }

    /// The programs to restart. All refusals and questions come before the first restart.
    async fn choose(&self, api: &ApiClient) -> anyhow::Result<Vec<Program>> {
        let app = &self.app;
        let status = apps::status(api, app).await?.unwrap_or_default();
        check_started(&status)?;
        let mut chosen = Vec::new();
        for program in apps::programs(api, app, &self.services).await? {
            let name = &program.name;
            if let Some(service) = &program.service {
                if is_idle(&service.spec, &program.tasks(api).await?) {
                    ensure!(
                        self.services.is_empty(),
                        "{name} does not keep running: to run it once, use bramble app run {app} {name}"
                    );
                    continue;
                }
                let mut points = status.anonymous_volumes.iter().map(|volume| &volume.mounted);
                if let Some(point) = points.find(|point| !self.yes && point.member == program.full_name) {
                    let path = point.target.escape_debug();
                    confirm(&format!(
                        "{name} will start with an empty {path}, as that volume has no name. Restart it?"
                    ))?;
                }
            }
            chosen.push(program);
        }
        ensure!(!chosen.is_empty(), "{app} has no service that keeps running");
        Ok(chosen)
    }
}

/// True of a task that has ended as it should.
fn is_done(task: &Task) -> bool {
    let condition = task
        .spec
        .restart_policy
        .as_ref()
        .and_then(|policy| policy.condition);
    task.status.state == TaskState::Complete && condition.unwrap_or_default() != RestartCondition::Any
}

/// True of a service that has nothing to restart. `tasks` begin with the newest.
fn is_idle(spec: &ServiceSpec, tasks: &[Task]) -> bool {
    let has_ended =
        tasks.first().is_some_and(is_done) && tasks.iter().all(|task| task.status.state.is_final());
    spec.is_job() || spec.replicas() == Some(0) || has_ended
}

async fn replace_tasks(api: &ApiClient, app: &str, program: &Program) -> anyhow::Result<()> {
    let (path, name) = (program.path(), &program.name);
    let force = |spec: &mut ServiceSpec| {
        spec.task_template.force_update = spec.task_template.force_update.wrapping_add(1);
        Ok(())
    };
    let round = Box::pin(api.try_change(&path, force))
        .await?
        .task_template
        .force_update;
    let mut was_running = false;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        check_started(&patiently(|| apps::status(api, app)).await?.unwrap_or_default())?;
        let tasks = patiently(|| program.tasks(api)).await?;
        let service: Box<Service> = patiently(|| api.get(&path)).await?;
        let now = progress(&service.spec, &tasks, round);
        match &now {
            // A program that crashes at its start also runs for a moment.
            Progress::Running if was_running => return Ok(()),
            Progress::Running => {}
            Progress::Waiting(reason) => show_progress(&format!("restarting {name}: {reason}")),
            Progress::Failed(cause, remedy) => bail!(ProgramFailure::new(cause, *remedy, app, name)),
        }
        was_running = now == Progress::Running;
    }
}

#[derive(Debug, PartialEq)]
enum Progress {
    Waiting(String),
    Running,
    Failed(String, TaskRemedy),
}

/// `round` is the `ForceUpdate` of the new tasks. Failures of older tasks don't count.
fn progress(spec: &ServiceSpec, tasks: &[Task], round: u64) -> Progress {
    let (new, old): (Vec<&Task>, Vec<&Task>) = tasks.iter().partition(|task| task.spec.force_update >= round);
    let reason = |task: &Task| {
        let diagnosis = Diagnosis::of(task, &[]).map(|diagnosis| diagnosis.notice.text);
        let text = diagnosis.as_deref().or(task.status.err.as_deref());
        text.unwrap_or(task.status.state.as_str())
            .replace(char::is_control, " ")
    };
    let has_ended = |task: &Task| {
        matches!(
            task.status.state,
            TaskState::Failed | TaskState::Rejected | TaskState::Complete
        )
    };
    if let Some(failed) = new.iter().find(|task| has_ended(task) && !is_done(task)) {
        let remedy = Diagnosis::of(failed, &[]).map_or(TaskRemedy::Log, |diagnosis| diagnosis.remedy);
        return Progress::Failed(format!("the new task has ended: {}", reason(failed)), remedy);
    }
    if spec.task_template.force_update < round {
        return Progress::Failed("the service was rolled back".to_owned(), TaskRemedy::Log);
    }
    let is_live = |task: &Task| task.is_wanted() && !task.status.state.is_final();
    if let Some(starting) = new
        .iter()
        .find(|task| is_live(task) && task.status.state != TaskState::Running)
    {
        return Progress::Waiting(reason(starting));
    }
    let count = new.iter().filter(|task| is_live(task) || is_done(task)).count() as u64;
    match count >= spec.replicas().unwrap_or(1) && !old.into_iter().any(is_live) {
        true => Progress::Running,
        false => Progress::Waiting("waiting for the next task".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use TaskState::{Failed, Running, Starting};

    #[test]
    fn only_the_new_tasks_decide() {
        let mut spec = ServiceSpec::default();
        spec.task_template.force_update = 1;
        let of = |tasks: [(u64, TaskState); 2]| {
            let tasks = tasks.map(|(round, state)| {
                let mut task = Task::default();
                (task.spec.force_update, task.status.state, task.desired_state) = (round, state, Running);
                task
            });
            progress(&spec, &tasks, 1)
        };
        assert_eq!(of([(1, Running), (0, Failed)]), Progress::Running);
        assert!(matches!(of([(1, Running), (0, Running)]), Progress::Waiting(_)));
        assert!(matches!(of([(1, Starting), (1, Running)]), Progress::Waiting(_)));
        assert!(matches!(of([(1, Running), (1, Failed)]), Progress::Failed(..)));
    }
}
