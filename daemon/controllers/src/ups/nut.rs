//! A client of NUT's text protocol (RFC 9271), as far as a secondary monitor needs it. Every read has a limit in bytes and in time.

use model::errdefs::{Error, Reason};
use model::ups::{UpsAddress, UpsLogin, UpsReading, is_name};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// For a name's lookup, for each address's connection, and for each line.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The longest line, in bytes. NUT's own limit is 512.
const MAX_LINE: usize = 1024;
/// The most devices of a server.
const MAX_DEVICES: usize = 32;
/// The most characters of a status.
const MAX_STATUS: usize = 80;

/// A connection to a NUT server. After an error other than the server's refusal, it is of no more use.
pub(super) struct Connection {
    stream: BufReader<TcpStream>,
    /// The server, for messages.
    server: String,
}

/// A line from the server, or the code of its `ERR`.
type Answer = Result<String, String>;

impl Connection {
    /// Connects to the first of the host's addresses that accepts.
    pub async fn open(address: &UpsAddress) -> Result<Self, Error> {
        let (server, host) = (address.server(), &address.host);
        let found = match host.parse() {
            Ok(literal) => vec![literal],
            Err(_) => timeout(TIMEOUT, Box::pin(resolver::addresses(host)))
                .await
                .ok()
                .and_then(Result::ok)
                .ok_or_else(|| Error::invalid(format!("the name {host} is not known on this network")))?,
        };

        let mut problem = "does not answer";
        for ip in resolver::first_few(found) {
            match timeout(TIMEOUT, TcpStream::connect((ip, address.port))).await {
                Ok(Ok(stream)) => {
                    let stream = BufReader::with_capacity(MAX_LINE, stream);
                    return Ok(Self { stream, server });
                }
                Ok(Err(error)) if error.kind() == std::io::ErrorKind::ConnectionRefused => {
                    problem = "refuses the connection, so no NUT server listens there";
                }
                _ => {}
            }
        }
        Err(Error::invalid(format!("{server} {problem}")))
    }

    /// The names of the server's devices.
    pub async fn list(&mut self) -> Result<Vec<String>, Error> {
        let first = self.ask("LIST UPS").await?;
        if first.map_err(|code| self.refusal(&code))? != "BEGIN LIST UPS" {
            return Err(self.not_nut());
        }

        let mut names = Vec::new();
        for _ in 0..=MAX_DEVICES {
            let line = self.read_line().await?;
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["UPS", name, ..] if is_name(name) => names.push(name.to_owned()),
                ["END", "LIST", "UPS"] => return Ok(names),
                _ => break,
            }
        }
        Err(self.not_nut())
    }

    /// Logs in as a secondary. The outer error is that of the connection.
    pub async fn log_in(&mut self, name: &str, login: &UpsLogin) -> Result<Result<(), Error>, Error> {
        let requests = [
            format!("USERNAME {}", quoted(&login.user)),
            format!("PASSWORD {}", quoted(login.password.reveal())),
            format!("LOGIN {name}"),
        ];
        for request in requests {
            match self.ask(&request).await? {
                Ok(line) if line.starts_with("OK") => {}
                Ok(_) => return Err(self.not_nut()),
                Err(code) if code == "ACCESS-DENIED" => {
                    let message = format!(
                        "{} refuses the user {} with this password",
                        self.server, login.user
                    );
                    return Ok(Err(Error::invalid(message).because(Reason::LoginRefused)));
                }
                Err(code) => return Ok(Err(self.refusal(&code))),
            }
        }
        Ok(Ok(()))
    }

    /// Reads a UPS. The outer error is that of the connection.
    pub async fn read(&mut self, name: &str) -> Result<Result<UpsReading, Error>, Error> {
        let status = match self.variable(name, "ups.status").await? {
            Ok(status) => printable(&status, MAX_STATUS),
            Err(code) => return Ok(Err(self.refusal(&code))),
        };

        // Not every UPS has these, and some write decimals.
        let number = |answer: Answer| answer.ok()?.split('.').next()?.parse().ok();
        Ok(Ok(UpsReading {
            status,
            charge: number(self.variable(name, "battery.charge").await?),
            runtime: number(self.variable(name, "battery.runtime").await?),
        }))
    }

    /// Says goodbye, so that the server logs no error.
    pub async fn close(mut self) {
        let _ = self.ask("LOGOUT").await;
    }

    async fn variable(&mut self, name: &str, variable: &str) -> Result<Answer, Error> {
        let line = match self.ask(&format!("GET VAR {name} {variable}")).await? {
            Ok(line) => line,
            refusal => return Ok(refusal),
        };
        let value = line.strip_prefix(&format!("VAR {name} {variable} \""));
        let value = value.and_then(|rest| rest.strip_suffix('"'));
        value
            .map(|value| Ok(value.to_owned()))
            .ok_or_else(|| self.not_nut())
    }

    async fn ask(&mut self, request: &str) -> Result<Answer, Error> {
        let line = format!("{request}\n");
        if !matches!(
            timeout(TIMEOUT, self.stream.write_all(line.as_bytes())).await,
            Ok(Ok(()))
        ) {
            return Err(self.closed());
        }

        let line = self.read_line().await?;
        Ok(match line.strip_prefix("ERR ") {
            Some(rest) => Err(printable(rest.split(' ').next().unwrap_or_default(), MAX_STATUS)),
            None => Ok(line),
        })
    }

    async fn read_line(&mut self) -> Result<String, Error> {
        let mut line = Vec::new();
        let mut limited = (&mut self.stream).take(MAX_LINE as u64);
        let read = timeout(TIMEOUT, limited.read_until(b'\n', &mut line)).await;
        match read {
            Err(_) => Err(Error::invalid(format!(
                "{} accepts the connection, but does not answer",
                self.server
            ))),
            Ok(Ok(_)) if line.ends_with(b"\n") => Ok(String::from_utf8_lossy(&line).trim_end().to_owned()),
            Ok(Ok(1..)) => Err(self.not_nut()),
            Ok(_) => Err(self.closed()),
        }
    }

    fn closed(&self) -> Error {
        Error::invalid(format!("{} has closed the connection", self.server))
    }

    fn not_nut(&self) -> Error {
        Error::invalid(format!("{} answers, but not as a NUT server", self.server))
    }

    fn refusal(&self, code: &str) -> Error {
        let server = &self.server;
        Error::invalid(match code {
            "ACCESS-DENIED" => format!(
                "{server} does not admit this board: add every board's address to its permitted devices"
            ),
            "UNKNOWN-UPS" => format!("{server} no longer has a UPS of this name"),
            "DATA-STALE" | "DRIVER-NOT-CONNECTED" => {
                format!("{server} has no contact with its UPS: check the UPS's cable")
            }
            code => format!("{server} answers with the error {code}"),
        })
    }
}

/// NUT takes `#` for the start of a comment, even between quotes.
fn quoted(word: &str) -> String {
    let escaped = word
        .replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('#', "\\#");
    format!("\"{escaped}\"")
}

fn printable(text: &str, most: usize) -> String {
    let shown = text.chars().filter(|one| (' '..='~').contains(one));
    shown.take(most).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// A connection to a server that sends these bytes, whatever it is asked.
    async fn connect(answer: Vec<u8>) -> Connection {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = UpsAddress::parse(&listener.local_addr().unwrap().to_string()).unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let _ = stream.write_all(&answer).await;
            let _ = stream.read_to_end(&mut Vec::new()).await;
        });
        Connection::open(&address).await.unwrap()
    }

    #[tokio::test]
    async fn reading_survives_missing_variables_and_control_characters() {
        let answer = "VAR a ups.status \"OB \x1bLB\"\nVAR a battery.charge \"9.50\"\nERR VAR-NOT-SUPPORTED\n";
        let reading = connect(answer.into()).await.read("a").await.unwrap().unwrap();
        assert_eq!(
            (reading.status.as_str(), reading.charge, reading.runtime),
            ("OB LB", Some(9), None)
        );
    }

    #[tokio::test]
    async fn other_and_endless_answers_are_refused() {
        let endless_list = format!("BEGIN LIST UPS\n{}", "UPS a \"\"\n".repeat(1000));
        for answer in [
            "HTTP/1.1 400 Bad Request\r\n".to_owned(),
            "x".repeat(100_000),
            endless_list,
        ] {
            let error = connect(answer.into()).await.list().await.unwrap_err();
            assert!(error.to_string().ends_with("not as a NUT server"), "{error}");
        }
    }
}
