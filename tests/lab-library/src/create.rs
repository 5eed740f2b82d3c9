//! Making labs: their names, and the parts that are there before boards are switched on.

use std::{fs, io::Read, panic::resume_unwind, thread};

use anyhow::{Context, Result, bail, ensure};

use crate::{
    Board, Lab, Options, claim::Claim, config::Config, down, images, janitor::Janitor, net, parts::Failures,
    paths::Name, prerequisites, registry, silence,
};

impl Lab {
    /// A cluster for a test: installs, builds and makes what is missing, starts the boards, and returns when they are ready.
    ///
    /// # Errors
    /// When anything fails; nothing is left behind then but logs.
    pub fn up(name: &str, boards: usize) -> Result<Self> {
        let lab = Lab::prepare(name, boards)?;
        lab.start_all()?;
        lab.ready()?;
        Ok(lab)
    }

    /// The same with all boards switched off.
    ///
    /// # Errors
    /// As for [`Lab::up`].
    pub fn prepare(name: &str, boards: usize) -> Result<Self> {
        Lab::prepare_with(name, Options::new(boards))
    }

    /// Boards, switched off, that will wait for `docker swarm init` or `join`.
    ///
    /// # Errors
    /// As for [`Lab::up`].
    pub fn prepare_by_hand(name: &str, boards: usize) -> Result<Self> {
        let options = Options {
            by_hand: true,
            ..Options::new(boards)
        };
        Lab::prepare_with(name, options)
    }

    /// Boards, switched off, in a subnet each: board N has 10.9.N.(10+N)/24. mDNS does not reach from one to another.
    ///
    /// # Errors
    /// As for [`Lab::up`].
    pub fn prepare_routed(name: &str, boards: usize) -> Result<Self> {
        let options = Options {
            routed: true,
            ..Options::new(boards)
        };
        Lab::prepare_with(name, options)
    }

    /// Boards, switched off, with any options.
    ///
    /// # Errors
    /// As for [`Lab::up`].
    pub fn prepare_with(name: &str, options: Options) -> Result<Self> {
        prerequisites::install()?;
        Lab::owned(name, options)
    }

    /// A lab that ends with this value, or with this process, in place of one of that name. All boards are switched off.
    /// Nothing is installed or built.
    ///
    /// # Errors
    /// When a part cannot be made; nothing is left behind then but logs.
    pub fn owned(name: &str, options: Options) -> Result<Self> {
        crate::setup::require_root()?;
        let name: Name = name.parse()?;
        let claim = Claim::take(&name)?;
        down::down(&name)?;
        let janitor = Some(Janitor::start(&name)?);
        let lab = Lab {
            boards: boards(&name, &options)?,
            name,
            options,
            janitor,
            failures: Failures::default(),
            _claim: Some(claim),
        };
        create(&lab)?;
        Ok(lab)
    }

    /// A lab that stays until `cargo lab down`. All boards are switched off.
    ///
    /// # Errors
    /// When there is one of that name, or a part cannot be made.
    pub fn lasting(name: Name, options: Options) -> Result<Self> {
        must_be_free(&name)?;
        let lab = Lab {
            boards: boards(&name, &options)?,
            name,
            options,
            janitor: None,
            failures: Failures::default(),
            _claim: None,
        };
        if let Err(error) = create(&lab) {
            // The lab has no owner yet that would remove it. The first error is the one to report.
            let _ = down::down(&lab.name);
            return Err(error);
        }
        Ok(lab)
    }

    /// The lab of that name, which somebody else made.
    ///
    /// # Errors
    /// When there is none.
    pub fn open(name: Name) -> Result<Self> {
        let file = name.dir().join("lab.json");
        let Ok(text) = fs::read_to_string(&file) else {
            bail!("there is no lab {name}: `cargo lab up --name {name}` makes one");
        };
        let options =
            serde_json::from_str(&text).with_context(|| format!("{} is damaged", file.display()))?;
        Ok(Lab {
            boards: boards(&name, &options)?,
            name,
            options,
            janitor: None,
            failures: Failures::default(),
            _claim: None,
        })
    }
}

/// Refuses a name that a lab has.
///
/// # Errors
/// When there is one, or parts of one.
pub fn must_be_free(name: &Name) -> Result<()> {
    ensure!(
        !down::exists(name)?,
        "there is a lab {name} already: `cargo lab down --name {name}` takes it away"
    );
    Ok(())
}

fn boards(name: &Name, options: &Options) -> Result<Vec<Board>> {
    let most = net::MOST_BOARDS;
    ensure!(
        (1..=most).contains(&options.boards),
        "a lab has 1 to {most} boards, not {}",
        options.boards
    );
    (1..=options.boards)
        .map(|number| Board::new(name, number, options))
        .collect()
}

/// Makes all parts.
fn create(lab: &Lab) -> Result<()> {
    let name = lab.name();
    fs::create_dir_all(name.logs())?;
    let docker_config = name.dir().join("docker-config");
    fs::create_dir_all(&docker_config)?;
    std::os::unix::fs::symlink(
        crate::packages::docker_plugins(),
        docker_config.join("cli-plugins"),
    )?;
    net::make_switch(name)?;
    let key = random()?;
    thread::scope(|scope| {
        // It takes a moment to answer.
        let registry = scope.spawn(|| registry::start(name, &images::make()?));
        (1..=lab.boards().len()).try_for_each(|number| create_board(lab, number, &key))?;
        registry.join().unwrap_or_else(|panic| resume_unwind(panic))
    })?;
    // Last, so that a lab that can be opened is whole.
    fs::write(
        name.dir().join("lab.json"),
        serde_json::to_string_pretty(lab.options())?,
    )?;
    Ok(())
}

/// Makes a board's network, folders and card.
fn create_board(lab: &Lab, number: usize, key: &str) -> Result<()> {
    let (name, board) = (lab.name(), lab.board(number));
    net::make_board(name, number, lab.options().routed)?;
    silence::begin(name, number)?;
    let (socket, state_dir) = (name.real_socket(number), board.state_dir());
    fs::create_dir_all(&state_dir)?;
    if socket != name.socket(number) {
        fs::create_dir_all(name.far_sockets())?;
        std::os::unix::fs::symlink(&socket, name.socket(number))?;
    }

    board.write_image_files()?;
    if board.group().limits_memory()? {
        board.cap_memory(Board::MEMORY)?;
    }

    let cluster = name.to_string();
    let config = Config {
        cluster: (!lab.options().by_hand).then_some((cluster.as_str(), key)),
        boards: lab.boards().len(),
        number,
        state_dir: &state_dir,
        api: &socket,
        hardware: &board.hardware(),
    };
    Ok(fs::write(board.config(), config.text())?)
}

/// A join key that no other lab has.
fn random() -> Result<String> {
    let mut bytes = [0; 16];
    fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}
