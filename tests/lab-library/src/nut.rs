//! Debian's NUT with its simulated UPS: as a NAS's server on the switch, and as an image for boards.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
    os::unix::fs::symlink,
    path::PathBuf,
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use crate::{Lab, Running, ask::TIMEOUT, images, net::SWITCH, packages, patience, registry};

const PORT: u16 = 3493;
const LIBRARIES: &str = "usr/lib/x86_64-linux-gnu";
const LOADER: &str = "usr/lib64/ld-linux-x86-64.so.2";
const PROGRAMS: &str = "usr/lib/nut";

/// A NUT server on the switch, with the UPS `rack`. It ends with this value.
#[derive(Debug)]
pub struct Nut<'a> {
    lab: &'a Lab,
    files: PathBuf,
    folder: PathBuf,
    driver: Option<Running>,
    server: Option<Running>,
}

impl<'a> Nut<'a> {
    /// The name on boards of the image that [`Nut::install`] makes.
    pub const IMAGE: &'static str = "nut:1";
    /// The secondaries' user.
    pub const USER: &'static str = "monuser";
    /// Its password, with characters that the protocol has to escape.
    pub const PASSWORD: &'static str = r#"a "b" #c"#;

    /// Starts the server, with the UPS on mains power.
    ///
    /// # Errors
    /// When the packages cannot be had, or the server does not start.
    pub fn start(lab: &'a Lab) -> Result<Self> {
        let folder = lab.name().dir().join("nut");
        fs::create_dir(&folder)?;
        let user = format!(
            "[{}]\npassword = {}\nupsmon secondary\n",
            Self::USER,
            r#""a \"b\" \#c""#
        );
        let ups = "[rack]\ndriver = dummy-ups\nport = rack.seq\npollinterval = 1\n";
        fs::write(folder.join("upsd.users"), user)?;
        fs::write(folder.join("ups.conf"), ups)?;
        fs::write(folder.join("upsd.conf"), format!("LISTEN {SWITCH} {PORT}\n"))?;

        let mut nut = Self {
            lab,
            files: files()?,
            folder,
            driver: None,
            server: None,
        };
        nut.write_status("OL")?;
        nut.driver = Some(nut.spawn("dummy-ups", &["-a", "rack"])?);
        nut.start_server()?;
        nut.set("OL")?;
        Ok(nut)
    }

    /// Puts an image with NUT's programs into a lab's registry.
    ///
    /// # Errors
    /// When the packages cannot be had, or the registry does not take the image.
    pub fn install(lab: &Lab) -> Result<()> {
        let files = files()?;
        let defaults = serde_json::json!({ "Env": ["PATH=/usr/sbin:/usr/bin:/bin"] });
        let image = images::with_layer("library/nut", "1", &defaults, |root| {
            registry::copy(&files, root)?;
            symlink("usr/lib64", root.join("lib64"))?;
            Ok(symlink("usr/lib", root.join("lib"))?)
        })?;
        registry::add(lab.name(), &image)
    }

    /// The server's address.
    pub fn host(&self) -> String {
        SWITCH.to_string()
    }

    /// Gives the UPS a status such as `OB LB`, and returns when a running server reports it.
    ///
    /// # Errors
    /// When that does not happen in time.
    pub fn set(&self, status: &str) -> Result<()> {
        self.write_status(status)?;
        let Some(server) = &self.server else { return Ok(()) };
        let reported = self.lab.wait_for("the UPS's status", TIMEOUT, || {
            let answer = self.ask("GET VAR rack ups.status")?;
            ensure!(answer.ends_with(&format!("\"{status}\"")), "{answer}");
            Ok(Some(()))
        });
        reported.with_context(|| server.said())
    }

    /// The number of clients that are logged in.
    ///
    /// # Errors
    /// When the server does not say.
    pub fn logins(&self) -> Result<usize> {
        let answer = self.ask("GET NUMLOGINS rack")?;
        let number = answer
            .strip_prefix("NUMLOGINS rack ")
            .and_then(|number| number.parse().ok());
        number.context(answer)
    }

    /// Ends the server, as a NAS does that shuts down.
    pub fn stop_server(&mut self) {
        self.server = None;
    }

    /// Starts the server again.
    ///
    /// # Errors
    /// When it can't be started.
    pub fn start_server(&mut self) -> Result<()> {
        self.server = Some(self.spawn("upsd", &[])?);
        Ok(())
    }

    /// The driver reads the file every second, and must never see half of it.
    fn write_status(&self, status: &str) -> Result<()> {
        let new = self.folder.join("rack.new");
        fs::write(
            &new,
            format!("ups.status: {status}\nbattery.charge: 80\nbattery.runtime: 600\n"),
        )?;
        Ok(fs::rename(new, self.folder.join("rack.seq"))?)
    }

    fn spawn(&self, program: &str, options: &[&str]) -> Result<Running> {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", self.lab.switch().display()));
        command.args(["setpriv", "--pdeathsig", "KILL"]);

        // With its own libraries: this machine's may be older, or missing.
        command.arg(self.files.join(LOADER)).arg("--library-path");
        command.arg(self.files.join(LIBRARIES));
        command.arg(self.files.join(PROGRAMS).join(program));
        command.args(["-F", "-u", "root"]).args(options);
        for variable in ["NUT_CONFPATH", "NUT_STATEPATH", "NUT_ALTPIDPATH"] {
            command.env(variable, &self.folder);
        }
        Running::start(command, program.to_owned())
    }

    fn ask(&self, request: &'static str) -> Result<String> {
        self.lab.on_switch(move || {
            let mut stream = TcpStream::connect((SWITCH, PORT))?;
            stream.set_read_timeout(Some(patience(std::time::Duration::from_secs(5))))?;
            writeln!(stream, "{request}")?;
            let mut answer = String::new();
            BufReader::new(stream).read_line(&mut answer)?;
            Ok(answer.trim_end().to_owned())
        })
    }
}

fn files() -> Result<PathBuf> {
    let files = packages::debian_with_libraries(&["nut-server", "nut-client"])?;
    ensure!(files.join(LOADER).is_file(), "NUT runs only on amd64");
    Ok(files)
}
