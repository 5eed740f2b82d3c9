//! Commands that are run in a board's containers.

/// So many digits of a command's id are the first ones of its container's: by that the container's board is found.
pub const EXEC_KIN: usize = 24;

/// A command to be run in a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalExec {
    /// The program and its arguments.
    pub args: Vec<String>,
    /// `user[:group]`; the container's own if empty.
    pub user: String,
    /// Its working directory; the container's if empty.
    pub dir: String,
    /// Beyond the container's environment, `NAME=value`.
    pub env: Vec<String>,
    /// True if it has a terminal.
    pub tty: bool,
    /// Rows and columns of the terminal, unless its start says others.
    pub console_size: Option<(u32, u32)>,
    /// True if someone writes to it.
    pub stdin: bool,
    /// True if its output is asked for.
    pub stdout: bool,
    /// True if its standard error is asked for.
    pub stderr: bool,
    /// All capabilities.
    pub privileged: bool,
    /// Keys that leave it running; the docker command's business.
    pub detach_keys: String,
}

/// A command in a container, and how far it came.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalExecState {
    /// Its id.
    pub id: String,
    /// Its container's.
    pub container: String,
    /// The command as it was asked for.
    pub exec: LocalExec,
    /// True while it runs.
    pub running: bool,
    /// Its exit code, once it has ended.
    pub exit_code: Option<i64>,
    /// Its process id; 0 before it runs.
    pub pid: u32,
}
