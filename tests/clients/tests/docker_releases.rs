//! Old and new releases of the docker command change services under load, and no request is lost.

use std::{fs, path::Path};

use anyhow::{Result, ensure};
use lab::{
    Lab, Style,
    ask::{TIMEOUT, contains, running, settled, words},
    docker_command, docker_releases, run, with_time_limit,
};

const REPLICAS: usize = 4;

#[test]
fn services_are_updated_and_rolled_back() -> Result<()> {
    let lab = &Lab::up("docker-releases", 3)?;
    let releases = [
        ("newest", docker_command()),
        ("image", docker_releases::of_image()?),
        ("oldest", docker_releases::oldest()?),
    ];
    for (port, (name, program)) in (8080..).step_by(2).zip(&releases) {
        let client = Client { lab, name, program };
        lab.part(name, || {
            println!("{}", client.docker("--version")?);
            client.updates_a_service(port)?;
            client.updates_a_stack(port + 1)
        })?;
    }
    Ok(())
}

/// One release of the docker command. Its service and its stack are named after it.
struct Client<'a> {
    lab: &'a Lab,
    name: &'a str,
    program: &'a Path,
}

impl Client<'_> {
    fn docker(&self, line: &str) -> Result<String> {
        let mut command = with_time_limit();
        command.arg(self.program).args(words(line));
        command.current_dir(self.lab.name().dir());
        lab::without_user_settings(
            &mut command,
            &self.lab.board(2).docker_host(),
            &self.lab.name().dir(),
        );
        run(&mut command).ok()
    }

    fn updates_a_service(&self, port: u16) -> Result<()> {
        let name = self.name;
        self.docker(&format!(
            "service create -d --name {name} --replicas 3 --publish {port}:80 --update-monitor 1s --rollback-monitor 1s \
             --rollback-parallelism 2 --env RELEASE=1 whoami"
        ))?;
        self.under_load(name, 3, port, || {
            self.docker(&format!("service scale -d {name}={REPLICAS}"))?;
            settled(self.lab, self.lab.board(1), name, REPLICAS)?;
            self.docker(&format!(
                "service update -d --update-delay 1s --update-parallelism 2 --env-add RELEASE=2 {name}"
            ))?;
            self.runs_release(name, 2)?;
            self.docker(&format!("service rollback -d {name}"))?;
            self.runs_release(name, 1)
        })?;
        self.docker(&format!(
            "service update -d --replicas 0 --image nginx:1.11 {name}"
        ))?;
        let image = self.docker(&format!(
            "service inspect --format {{{{.Spec.TaskTemplate.ContainerSpec.Image}}}} {name}"
        ))?;
        contains(&image, "nginx:1.11@sha256:")?;
        self.docker(&format!("service rm {name}")).map(drop)
    }

    fn updates_a_stack(&self, port: u16) -> Result<()> {
        let (stack, service) = (self.name, &format!("{}_web", self.name));
        let deploy = |release: u32| {
            let file = serde_json::json!({ "version": "3.8", "services": { "web": {
                "image": "whoami",
                "ports": [format!("{port}:80")],
                "environment": [format!("RELEASE={release}")],
                "deploy": { "replicas": REPLICAS, "update_config": { "parallelism": 2, "monitor": "1s" } },
            } } });
            fs::write(self.lab.name().dir().join("stack.yml"), file.to_string())?;
            self.docker(&format!("stack deploy --compose-file stack.yml {stack}"))
        };
        deploy(1)?;
        self.under_load(service, REPLICAS, port, || {
            deploy(2)?;
            self.runs_release(service, 2)
        })?;
        self.docker(&format!("stack rm {stack}")).map(drop)
    }

    /// Makes a change while clients ask every board for the service.
    fn under_load(
        &self,
        service: &str,
        tasks: usize,
        port: u16,
        change: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let lab = self.lab;
        settled(lab, lab.board(1), service, tasks)?;
        let boards = lab.boards().iter();
        let targets: Vec<_> = boards.map(|board| (board.address(), port).into()).collect();
        for target in &targets {
            lab.wait_for("the service's answer", TIMEOUT, || {
                lab.get(*target, "/")?.ok().map(Some)
            })?;
        }
        let load = lab.load(&targets, Style::connecting())?;
        change()?;
        let tally = load.stop()?.clean()?;
        println!("{service}: {} requests, none lost", tally.answered);
        Ok(())
    }

    fn runs_release(&self, service: &str, release: u32) -> Result<()> {
        let variable = format!("RELEASE={release}");
        self.lab
            .wait_for(&format!("all tasks with {variable}"), TIMEOUT, || {
                let tasks = running(self.lab.board(1), service)?;
                let current = tasks
                    .iter()
                    .filter(|task| task["Spec"]["ContainerSpec"]["Env"][0] == variable);
                ensure!(current.count() == REPLICAS, "{tasks:?}");
                Ok(Some(()))
            })
    }
}
