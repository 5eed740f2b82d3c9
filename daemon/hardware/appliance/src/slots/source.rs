//! A bundle's location. RAUC accepts a file or a URL, which it streams with HTTP range requests.

use crate::slots::Error;
use std::ffi::OsStr;
use std::path::PathBuf;
use std::time::Duration;

/// Longest URL, in bytes.
const MAX_URL: usize = 2048;

/// A bundle's location.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// On this board.
    File(PathBuf),
    /// At this URL.
    Url(String),
}

impl Source {
    /// Validates a URL from the user.
    ///
    /// # Errors
    /// [`Error::Bundle`] if it is not an HTTP or HTTPS URL: RAUC would treat it as a local file.
    pub fn url(text: &str) -> Result<Self, Error> {
        let rest = text.strip_prefix("http://").or(text.strip_prefix("https://"));
        let named = rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with(['/', '?', '#', ':']));
        let plain = text.len() <= MAX_URL && text.bytes().all(|byte| byte.is_ascii_graphic());
        if named && plain {
            return Ok(Self::Url(text.to_owned()));
        }
        let shown: String = text.chars().take(80).collect();
        Err(Error::Bundle(format!(
            "{shown:?} is not a valid bundle URL: write http://HOST/PATH or https://HOST/PATH"
        )))
    }

    /// As RAUC's argument.
    pub(crate) fn argument(&self) -> &OsStr {
        match self {
            Self::File(path) => path.as_os_str(),
            Self::Url(url) => OsStr::new(url),
        }
    }

    /// Timeout for reading a manifest and verifying its signature. For a URL, the client waits 30 seconds.
    pub(crate) fn patience(&self) -> Duration {
        Duration::from_secs(match self {
            Self::File(_) => 120,
            Self::Url(_) => 25,
        })
    }

    /// RAUC's reason for rejecting this bundle, which is the last line of its output.
    pub(crate) fn refusal(&self, said: &str) -> String {
        let mut lines = said.lines().rev().map(str::trim).filter(|line| !line.is_empty());
        let last = lines.next().unwrap_or("RAUC gave no reason");
        let Self::Url(url) = self else {
            return format!("the bundle is refused: {last}");
        };
        let why = last
            .strip_prefix("Failed to stream bundle ")
            .and_then(|rest| rest.split_once(": "))
            .map_or(last, |(_, why)| why);
        let why = why.strip_prefix("failed to configure streaming: ").unwrap_or(why);
        // For an unresponsive server, RAUC's HTTP client logged the details of each attempt.
        let more = |line: &str| {
            let (_, more) = line.split_once("request failed: ")?;
            Some(more.rsplit_once(" (retrying")?.0.to_owned())
        };
        match lines.find_map(more) {
            Some(more) if why == "server not responding" => format!("{url}: {more}"),
            _ => format!("{url}: {why}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_http_is_streamed() {
        for url in ["http://10.0.0.1/b.raucb", "https://me:x@a.example:8443/b?c=%20d"] {
            assert_eq!(Source::url(url).unwrap().argument(), url);
        }
        let long = format!("http://a/{}", "b".repeat(MAX_URL));
        for text in [
            "",
            "/data/update/bundle.raucb",
            "file:///etc/shadow",
            "ftp://a/b",
            "http://",
            "http:///b",
            "http://a/b c",
            "http://a/\u{e9}",
            "-c/etc/passwd",
            &long,
        ] {
            let error = Source::url(text).unwrap_err().to_string();
            assert!(error.contains("write http://HOST/PATH"), "{error}");
        }
    }

    /// Lines that RAUC 1.13 wrote to its error output, without the lines that say nothing of the reason.
    #[test]
    fn the_reason_is_shown_without_what_surrounds_it() {
        let url = "http://a.invalid/b";
        for (said, why) in [
            (
                "rauc-nbd-Message: 17:36:55.005: request failed: Could not resolve host: a.invalid (retrying 5/5)\n\
                 rauc-nbd-Message: 17:36:56.006: request failed (no more retries)\n\
                 rauc-nbd-Message: 17:36:56.016: failed to stop ndb server: failed to stop streaming subprocess: Child process exited with code 1\n\
                 Failed to stream bundle http://a.invalid/b: failed to configure streaming: server not responding\n",
                "Could not resolve host: a.invalid",
            ),
            (
                "rauc-nbd-Message: 17:36:44.665: request failed: Failure writing output to destination, passed 16268 returned 0 (retrying 5/5)\n\
                 Failed to stream bundle http://a.invalid/b: failed to configure streaming: range requests not supported by server\n",
                "range requests not supported by server",
            ),
            (
                "Failed to stream bundle http://a.invalid/b: not found: unexpected HTTP error code 404\n",
                "not found: unexpected HTTP error code 404",
            ),
            (
                "rauc-nbd-Message: 17:36:45.790: the nbd server was stopped\n\
                 Invalid bundle format: Signature size (2576957969186054611) exceeds bundle size\n",
                "Invalid bundle format: Signature size (2576957969186054611) exceeds bundle size",
            ),
            ("\n", "RAUC gave no reason"),
        ] {
            let source = Source::url(url).unwrap();
            assert_eq!(source.refusal(said), format!("{url}: {why}"));
        }
        let file = Source::File("/b".into());
        assert_eq!(file.refusal("x failed\ny\n"), "the bundle is refused: y");
    }
}
