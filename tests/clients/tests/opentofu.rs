//! OpenTofu with the docker provider: what it applies is in effect, and it reads back what it wrote.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab, REGISTRY,
    ask::{contains, docker, refused, script},
    packages, run,
};

#[test]
fn resources_are_applied_and_changed_and_then_nothing_is_planned() -> Result<()> {
    let program = packages::conda("opentofu=1.11")?.join("bin/tofu");
    let provider = packages::conda("terraform-provider-docker=4.2")?;
    let lab = &Lab::up("opentofu", 1)?;
    let board = lab.board(1);
    let tofu = Tofu::init(board, program, &provider)?;
    lab.part("apply", || tofu.apply(lab, 1))?;
    lab.part("an internal network", || only_members_reach_the_database(board))?;
    lab.part("change", || {
        tofu.apply(lab, 2)?;
        contains(&networks(board, "app")?, "front-2")?;
        contains(
            &docker(board, "inspect -f {{.HostConfig.RestartPolicy.Name}} db")?,
            "unless-stopped",
        )
    })?;
    lab.part("the last network", || a_disconnect_opens_no_way_out(board))?;
    lab.part("before the first start", || {
        a_created_container_has_its_files_and_returns_to_bridge(board)
    })?;
    lab.part("destroy", || {
        tofu.run(&["destroy", "-auto-approve", "-var=edition=2"])?;
        contains(&refused(board, "network inspect private")?, "not found")
    })
}

struct Tofu<'a> {
    board: &'a Board,
    program: PathBuf,
    folder: PathBuf,
}

impl<'a> Tofu<'a> {
    /// Prepares a working folder. The provider comes from its package, so no registry is asked.
    fn init(board: &'a Board, program: PathBuf, provider: &Path) -> Result<Self> {
        let folder = board.state_dir().with_file_name("opentofu");
        let namespace = folder.join("plugins/lab.test/kreuzwerker");
        fs::create_dir_all(&namespace)?;
        fs::write(folder.join("main.tf"), include_str!("../opentofu/main.tf"))?;
        let origin = fs::read_dir(provider.join("plugins"))?.next();
        let origin = origin.context("the provider's package has no plugin")??.path();
        // The provider is large, so its files are linked.
        let mut link = Command::new("cp");
        run(link
            .arg("-rs")
            .arg(origin.join("hashicorp/docker"))
            .arg(&namespace))
        .ok()?;
        let tofu = Self {
            board,
            program,
            folder,
        };
        tofu.run(&["init", "-plugin-dir=plugins"])?;
        Ok(tofu)
    }

    fn run(&self, args: &[&str]) -> Result<String> {
        let program = self.program.display().to_string();
        let mut tofu = self.board.command(&[program.as_str()])?;
        tofu.arg(format!("-chdir={}", self.folder.display()))
            .args(args)
            .env("HOME", &self.folder)
            .env("TF_CLI_ARGS", "-no-color")
            .env("TF_CLI_CONFIG_FILE", "/dev/null")
            .env("TF_INPUT", "0")
            .env("TF_VAR_host", self.board.docker_host());
        run(&mut tofu).ok()
    }

    /// Applies an edition, waits until the service runs it, and checks that the next plan is empty.
    fn apply(&self, lab: &Lab, edition: u8) -> Result<()> {
        let variable = format!("-var=edition={edition}");
        self.run(&["apply", "-auto-approve", &variable])?;
        let port: u16 = self.run(&["output", "-raw", "port"])?.parse()?;
        ensure!(
            port != 0,
            "the provider has not read the port that the cluster chose"
        );
        lab.wait_for("the service's task", Duration::from_secs(60), || {
            let variables = script(self.board, "docker exec $(docker ps -qf name=web) env")?;
            contains(&variables, &format!("EDITION={edition}"))?;
            self.board
                .get((self.board.address(), port).into(), "/hostname")?
                .ok()?;
            Ok(Some(()))
        })?;
        self.run(&["plan", "-detailed-exitcode", &variable]).map(drop)
    }
}

fn networks(board: &Board, container: &str) -> Result<String> {
    let format = "{{range $name, $_ := .NetworkSettings.Networks}}{{$name}} {{end}}";
    board.docker(&["inspect", "--format", format, container]).ok()
}

/// True if a container can fetch a page. A container that does not run is an error.
fn reaches(board: &Board, container: &str, page: &str) -> Result<bool> {
    let fetch = format!("timeout 5 wget -qO /dev/null http://{page}; echo $?");
    Ok(board.docker(&["exec", container, "sh", "-c", &fetch]).ok()? == "0")
}

fn reaches_lan(board: &Board, container: &str) -> Result<bool> {
    reaches(board, container, &format!("{REGISTRY}/v2/"))
}

fn only_members_reach_the_database(board: &Board) -> Result<()> {
    let joined = networks(board, "db")?;
    ensure!(joined == "private", "db is in {joined}");
    ensure!(reaches(board, "app", "db/hostname")?);
    ensure!(reaches_lan(board, "app")?);
    ensure!(!reaches_lan(board, "db")?);
    docker(board, "run -d --name stranger busybox sleep 1000")?;
    let links = docker(board, "exec db ip -4 -o address show")?;
    let addresses = links.split_whitespace().filter_map(|word| word.split_once('/'));
    for (address, _) in addresses {
        ensure!(
            !reaches(board, "stranger", &format!("{address}/hostname"))?,
            "the default network reaches db at {address}"
        );
    }
    docker(board, "rm -f stranger").map(drop)
}

fn a_disconnect_opens_no_way_out(board: &Board) -> Result<()> {
    for line in ["private db", "private app", "front-2 app"] {
        docker(board, &format!("network disconnect {line}"))?;
    }
    for container in ["db", "app"] {
        let joined = networks(board, container)?;
        ensure!(joined.is_empty(), "{container} is in {joined}");
        ensure!(!reaches_lan(board, container)?, "{container} reaches the LAN");
    }
    docker(board, "network connect front-2 app")?;
    ensure!(reaches_lan(board, "app")?);
    Ok(())
}

fn a_created_container_has_its_files_and_returns_to_bridge(board: &Board) -> Result<()> {
    docker(board, "create --name new busybox sleep 1000")?;
    contains(
        &script(board, "docker cp new:/etc/hosts - | tar -xO")?,
        "localhost",
    )?;
    docker(board, "network disconnect bridge new")?;
    ensure!(networks(board, "new")?.is_empty());
    docker(board, "start new")?;
    ensure!(reaches_lan(board, "new")?);
    docker(board, "rm -f new").map(drop)
}
