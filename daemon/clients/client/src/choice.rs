//! Which cluster a command means, by the docker command's rules: its options, DOCKER_HOST, DOCKER_CONTEXT, the current context, and
//! last the default socket.

use crate::contexts::{self, Context, TlsFiles};
use crate::host::{Host, SOCKET, is_board};
use crate::ssh::Prompts;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

/// Docker's name for the default socket.
const DEFAULT_CONTEXT: &str = "default";

/// The options of a command that name a cluster.
#[derive(Clone, Default)]
pub struct Choice {
    /// A socket, or a URL. Beside a context, it replaces only that context's address.
    pub host: Option<String>,
    /// The name of a Docker context, or a context's file.
    pub context: Option<PathBuf>,
}

/// What this computer says if the options say nothing.
#[derive(Default)]
struct Defaults {
    host: Option<String>,
    context: Option<PathBuf>,
    certificates: Option<PathBuf>,
    docker_config: PathBuf,
    /// A board's commands concern its own cluster, whatever `docker context use` has chosen.
    is_board: bool,
}

impl Defaults {
    fn read() -> Self {
        let variable = |name| std::env::var_os(name).filter(|value: &OsString| !value.is_empty());
        let in_home = || std::env::home_dir().unwrap_or_default().join(".docker");
        Self {
            host: variable("DOCKER_HOST").map(|host| host.to_string_lossy().into_owned()),
            context: variable("DOCKER_CONTEXT").map(PathBuf::from),
            certificates: variable("DOCKER_CERT_PATH").map(PathBuf::from),
            docker_config: variable("DOCKER_CONFIG").map_or_else(in_home, PathBuf::from),
            is_board: is_board(),
        }
    }
}

impl Choice {
    /// The chosen host. Blocks while it reads files and logs in by SSH, so call it before a command's first request.
    ///
    /// # Errors
    /// If the context or the certificates can't be read, or the login fails.
    pub fn open(&self, prompts: Prompts) -> anyhow::Result<Host> {
        Host::open(self.resolve(&Defaults::read())?, prompts)
    }

    fn resolve(&self, defaults: &Defaults) -> anyhow::Result<Context> {
        let host = self.host.as_ref().or(defaults.host.as_ref());
        // Errors advise naming another manager while the context's manager is off.
        let lacks_certificate =
            self.host.as_deref().is_some_and(Host::is_tcp) && defaults.certificates.is_none();
        let needs_context = host.is_none() || lacks_certificate;
        let name = match (&self.context, needs_context, &defaults.context) {
            (Some(name), ..) | (None, true, Some(name)) => Some(name.clone()),
            (None, true, None) if !defaults.is_board => contexts::current(&defaults.docker_config)?,
            _ => None,
        };

        if let Some(name) = name.filter(|name| name != Path::new(DEFAULT_CONTEXT)) {
            let context = Context::find(&name, &defaults.docker_config)?;
            return Ok(Context {
                host: self.host.clone().unwrap_or(context.host),
                ..context
            });
        }

        let host = host.map_or(SOCKET, String::as_str).to_owned();
        let folder = defaults.certificates.as_deref().filter(|_| Host::is_tcp(&host));
        let tls = folder.map(TlsFiles::read).transpose()?;
        Ok(Context { host, tls })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::fs;

    /// A folder of the docker command with the contexts `home`, which is current, and `work`.
    fn docker_config() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        fs::write(
            folder.path().join("config.json"),
            "\u{feff}{\"currentContext\":\"home\"}",
        )
        .unwrap();
        for name in ["home", "work"] {
            let meta = folder
                .path()
                .join("contexts/meta")
                .join(contexts::folder_name(name.as_ref()));
            fs::create_dir_all(&meta).unwrap();
            let text =
                json!({ "Name": name, "Endpoints": { "docker": { "Host": format!("ssh://{name}") } } });
            fs::write(meta.join("meta.json"), text.to_string()).unwrap();
        }
        folder
    }

    #[test]
    fn options_win_over_variables_and_those_over_the_current_context() {
        let folder = docker_config();
        let given = |text: &'static str| Some(text).filter(|text| !text.is_empty());
        for (options, variables, is_board, expected) in [
            (["", ""], ["", ""], false, "ssh://home"),
            (["", ""], ["", ""], true, SOCKET),
            (["", ""], ["", "work"], true, "ssh://work"),
            (["", ""], ["", "default"], false, SOCKET),
            (["", ""], ["/a.sock", "work"], false, "/a.sock"),
            (["", "work"], ["/a.sock", ""], false, "ssh://work"),
            (["/b.sock", ""], ["/a.sock", "work"], false, "/b.sock"),
            (["tcp://other", "work"], ["", ""], false, "tcp://other"),
        ] {
            let choice = Choice {
                host: given(options[0]).map(String::from),
                context: given(options[1]).map(PathBuf::from),
            };
            let defaults = Defaults {
                host: given(variables[0]).map(String::from),
                context: given(variables[1]).map(PathBuf::from),
                docker_config: folder.path().to_owned(),
                is_board,
                ..Defaults::default()
            };
            assert_eq!(
                choice.resolve(&defaults).unwrap().host,
                expected,
                "{options:?}, {variables:?}"
            );
        }
    }

    #[test]
    fn an_unusable_context_never_leads_to_another_cluster() {
        let folder = docker_config();
        let defaults = Defaults {
            docker_config: folder.path().to_owned(),
            ..Defaults::default()
        };
        let error_of = |context: Option<PathBuf>| {
            let error = Choice { host: None, context }.resolve(&defaults).err().unwrap();
            format!("{error:#}")
        };

        let config = folder.path().join("config.json");
        assert!(error_of(Some("hom".into())).contains("neither a Docker context"));
        assert!(error_of(Some(config.clone())).contains("not a file written by"));
        fs::write(&config, "{").unwrap();
        assert!(error_of(None).contains("config.json"));
    }
}
