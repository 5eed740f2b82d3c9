//! Builds by BuildKit's own container, as `docker buildx` and Compose ask for them.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Result, bail, ensure};
use bramble_clients::{buildkit, docker_config};
use lab::{
    Board, Lab,
    ask::{docker, manager_and_worker},
    docker_command, run, with_time_limit,
};

const DOCKERFILE: &str = "FROM busybox AS made\n\
    ARG WHO=nobody\n\
    RUN --mount=type=cache,target=/cache echo \"made for $WHO\" >/greeting\n\
    FROM busybox\n\
    COPY --from=made /greeting /www/index.html\n\
    COPY page.html /www/\n\
    CMD [\"httpd\", \"-f\", \"-p\", \"80\", \"-h\", \"/www\"]\n";
const PROJECT: &str = "services:\n  web:\n    build: {context: ., args: {WHO: compose}}\n    image: 10.9.0.1:5000/composed:1\n    ports: [\"8080:80\"]\n";

/// For a builder of one's own, which does not know the boards' registries.
const BUILDKITD: &str =
    "[registry.\"docker.io\"]\nmirrors = [\"10.9.0.1:5000\"]\n[registry.\"10.9.0.1:5000\"]\nhttp = true\n";

pub fn images_are_built_by_the_boards_and_by_builders_of_users(lab: &Lab) -> Result<()> {
    lab.part("by the boards", || images_are_built_by_the_boards_themselves(lab))?;
    // Images of the same names are built anew.
    let built = ["mine:1", "10.9.0.1:5000/composed:1"];
    lab.board(1)
        .docker(&[&["rmi", "--force"][..], &built].concat())
        .ok()?;
    lab.part("by a container", || images_are_built_by_a_container_and_run(lab))
}

/// Has BuildKit start on the manager, which has its image. That is large: to copy it to the other board takes half a minute.
fn on_manager(lab: &Lab, build: impl FnOnce() -> Result<String>) -> Result<()> {
    let (manager, worker) = manager_and_worker(lab);
    let set = |availability: &str| {
        let update = format!("node update --availability {availability} board-{worker}");
        docker(lab.board(manager), &update)
    };
    set("pause")?;
    let built = build();
    set("active")?;
    built.map(drop)
}

/// Somebody makes a builder of their own, of the same image.
fn images_are_built_by_a_container_and_run(lab: &Lab) -> Result<()> {
    let user = User::new(lab.board(1))?;
    user.docker(&[
        "buildx",
        "create",
        "--name",
        "builder",
        "--driver",
        "docker-container",
        "--buildkitd-config",
        "buildkitd.toml",
        "--use",
    ])?;

    let build = ["buildx", "build", "--load", "--tag", "mine:1"];
    let build = [&build[..], &["--build-arg", "WHO=buildx", "."]].concat();
    on_manager(lab, || user.docker(&build))?;
    let said = user.docker(&[
        "run",
        "--rm",
        "mine:1",
        "cat",
        "/www/index.html",
        "/www/page.html",
    ])?;
    ensure!(said == "made for buildx\nfirst", "{said}");

    project(lab, &user)?;
    user.docker(&["buildx", "rm", "builder"]).map(drop)
}

/// Nobody has made a builder: the boards start BuildKit by themselves, and the results are images of the whole cluster.
fn images_are_built_by_the_boards_themselves(lab: &Lab) -> Result<()> {
    let user = User::new(lab.board(1))?;
    let error = user.fails(&["build", "."])?;
    ensure!(error.contains("docker save moby/buildkit"), "{error}");
    buildkit::import(lab.board(manager_and_worker(lab).0))?;
    let build = ["build", "--tag", "mine:1", "--build-arg", "WHO=docker", "."];
    on_manager(lab, || user.docker(&build))?;
    let show = |image: &str, files: &[&str]| {
        let run = [&["run", "--rm", image, "cat"], files].concat();
        lab.board(2).docker(&run).ok()
    };
    let said = show("mine:1", &["/www/index.html", "/www/page.html"])?;
    ensure!(said == "made for docker\nfirst", "{said}");

    // The second time there is an image with the name of a stage, which is not meant by it.
    for who in ["WHO=one", "WHO=two"] {
        user.docker(&["build", "--tag", "made", "--build-arg", who, "."])?;
    }
    let said = show("made", &["/www/index.html"])?;
    ensure!(said == "made for two", "{said}");

    // A docker command without buildx sends all files with its request.
    let folder = user.folder.display().to_string();
    let old = lab.board(2).docker(&["build", "--tag", "old:1", &folder]).ok()?;
    ensure!(old.contains("Successfully tagged old:1"), "{old}");
    let said = show("old:1", &["/www/index.html"])?;
    ensure!(said == "made for nobody", "{said}");

    // No registry knows its base.
    fs::write(
        user.folder.join("upon"),
        "FROM mine:1\nRUN echo more >/www/more\n",
    )?;
    let id = user.docker(&["build", "--quiet", "--tag", "mine:2", "--file", "upon", "."])?;
    let said = show(&id, &["/www/page.html", "/www/more"])?;
    ensure!(said == "first\nmore", "{said}");

    fs::write(user.folder.join("broken"), "FROM mine:1\nRUN exit 7\n")?;
    let error = user.fails(&["build", "--file", "broken", "."])?;
    ensure!(error.contains("exit code: 7"), "{error}");

    user.docker(&["build", "--push", "--tag", "10.9.0.1:5000/pushed:1", "."])?;
    let tags = lab
        .get(([10, 9, 0, 1], 5000).into(), "/v2/pushed/tags/list")?
        .ok()?;
    ensure!(tags.body.contains("\"1\""), "{}", tags.body);
    project(lab, &user)?;
    let cache = ["system", "df", "--format", "{{.Type}} {{.TotalCount}}"];
    let cached = user.docker(&cache)?;
    ensure!(!cached.contains("Build Cache 0"), "{cached}");
    lab.board(2)
        .docker(&["builder", "prune", "--all", "--force"])
        .ok()?;
    let left = user.docker(&cache)?;
    ensure!(left != cached, "nothing was pruned: {left}");
    Ok(())
}

/// A project whose image is built from its folder, and built again after a change.
fn project(lab: &Lab, user: &User<'_>) -> Result<()> {
    let page = |path: &str, wanted: &str| {
        lab.wait_for(wanted, Duration::from_secs(30), || {
            let page = user.board.get(([127, 0, 0, 1], 8080).into(), path)?.ok()?;
            ensure!(page.body.trim() == wanted, "{}", page.body);
            Ok(Some(()))
        })
    };
    user.docker(&["compose", "up", "--build", "--detach"])?;
    page("/index.html", "made for compose")?;
    fs::write(user.folder.join("page.html"), "second\n")?;
    user.docker(&["compose", "up", "--build", "--detach", "--timeout=1"])?;
    page("/page.html", "second")?;
    user.docker(&["compose", "push"])?;
    let tags = lab
        .get(([10, 9, 0, 1], 5000).into(), "/v2/composed/tags/list")?
        .ok()?;
    ensure!(tags.body.contains("\"1\""), "{}", tags.body);
    user.docker(&["compose", "down", "--timeout=1"]).map(drop)
}

/// A user with a project's folder and the docker command with its plugins.
struct User<'a> {
    board: &'a Board,
    folder: PathBuf,
    config: PathBuf,
}

impl<'a> User<'a> {
    fn new(board: &'a Board) -> Result<Self> {
        let folder = board.state_dir().with_file_name("building");
        fs::create_dir_all(&folder)?;
        for (name, text) in [
            ("Dockerfile", DOCKERFILE),
            ("compose.yaml", PROJECT),
            ("page.html", "first\n"),
            ("buildkitd.toml", BUILDKITD),
        ] {
            fs::write(folder.join(name), text)?;
        }
        let config = docker_config(board)?;
        Ok(User {
            board,
            folder,
            config,
        })
    }

    /// The error output of a command that fails.
    fn fails(&self, args: &[&str]) -> Result<String> {
        match self.docker(args) {
            Ok(said) => bail!("docker {args:?} did not fail: {said}"),
            Err(error) => Ok(format!("{error:#}")),
        }
    }

    fn docker(&self, args: &[&str]) -> Result<String> {
        let mut command = with_time_limit();
        command.arg(docker_command()).args(args);
        command.current_dir(&self.folder).env_remove("DOCKER_CONTEXT");
        command
            .env("DOCKER_CONFIG", &self.config)
            .env("DOCKER_HOST", self.board.docker_host());
        run(&mut command).ok()
    }
}
