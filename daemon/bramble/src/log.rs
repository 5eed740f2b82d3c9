//! The log: to standard output and, for the daemon, to the history's last lines.

use anyhow::Context as _;
use history::History;
use std::io::Write;
use std::sync::Arc;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// Starts the log.
///
/// # Errors
/// If the filter is invalid.
pub fn start(filter: &str, history: Option<&Arc<History>>) -> anyhow::Result<()> {
    // These libraries log for their developers; the store and the discovery sources log what users need.
    let directives = format!(
        "{},openraft=off,zookeeper_client=off",
        node::settings::current_log_filter(filter)
    );
    let filter = tracing_subscriber::EnvFilter::try_new(directives)
        .with_context(|| format!("log = \"{filter}\" is not a valid log filter"))?;
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_target(false)
        .with_ansi(false)
        .with_writer(Outputs(history.cloned()))
        .init();
    if let Some(history) = history.cloned() {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            history.note_panic(&panic.to_string());
            print(panic);
        }));
    }
    Ok(())
}

struct Outputs(Option<Arc<History>>);

/// Takes one whole line.
struct Line<'a> {
    history: Option<&'a History>,
    is_warning: bool,
}

impl<'a> MakeWriter<'a> for Outputs {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line {
            history: self.0.as_deref(),
            is_warning: false,
        }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> Line<'a> {
        Line {
            is_warning: *metadata.level() <= Level::WARN,
            ..self.make_writer()
        }
    }
}

impl Write for Line<'_> {
    fn write(&mut self, line: &[u8]) -> std::io::Result<usize> {
        if let Some(history) = self.history {
            history.log(line, self.is_warning);
        }
        std::io::stdout().write_all(line).map(|()| line.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        std::io::stdout().flush()
    }
}
