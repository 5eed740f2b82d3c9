//! Size limits of a container's log.

use model::{Driver, LogDriver};

/// Most files that may be asked for: a bound, not advice.
pub(crate) const MAX_FILES: usize = 100;

/// The size of a container's log: the options `max-size` and `max-file`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogLimits {
    /// A file of this size is put aside, in bytes; 0: nothing is kept.
    pub(crate) file_size: u64,
    /// Files kept, the one being written included.
    pub(crate) files: usize,
}

impl Default for LogLimits {
    fn default() -> Self {
        Self {
            file_size: 10 << 20,
            files: 3,
        }
    }
}

impl LogLimits {
    /// Reads what a service asks for: `max-size` and `max-file` of the drivers `json-file` and `local`, or `none`.
    ///
    /// Stack files name other drivers and options, such as `tag`. As with `docker run` they have no effect: the service runs, and its
    /// output is kept.
    ///
    /// # Errors
    /// If Docker has no such driver, or the value of an option is invalid.
    pub fn of(driver: Option<&Driver>) -> Result<Self, String> {
        let mut limits = Self::default();
        let Some(driver) = driver else { return Ok(limits) };
        let name = driver.name.as_deref().unwrap_or_default();
        match LogDriver::named(name) {
            Some(LogDriver::Files) => {}
            Some(LogDriver::Nothing) => {
                limits.file_size = 0;
                return Ok(limits);
            }
            Some(LogDriver::Elsewhere) => return Ok(limits),
            None => return Err(format!("logger: no log driver named '{name}' is registered")),
        }
        for (name, value) in driver.options.iter().flatten() {
            let invalid = || format!("invalid value for log option {name}: {value}");
            match name.as_str() {
                "max-size" => {
                    limits.file_size = spec::bytes(value).filter(|size| *size > 0).ok_or_else(invalid)?;
                }
                "max-file" => {
                    let files = value.parse().ok();
                    limits.files = files
                        .filter(|files| (1..=MAX_FILES).contains(files))
                        .ok_or_else(invalid)?;
                }
                _ => {}
            }
        }
        Ok(limits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_what_the_service_asks_for() {
        let driver = |name: &str, options: &[(&str, &str)]| Driver {
            name: Some(name.to_owned()),
            options: Some(
                options
                    .iter()
                    .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                    .collect(),
            ),
        };
        let limits = |name: &str, options: &[(&str, &str)]| LogLimits::of(Some(&driver(name, options)));
        let small = limits("json-file", &[("max-size", "10k"), ("max-file", "1")]).unwrap();
        assert_eq!((small.file_size, small.files), (10 << 10, 1));
        let sizes = [("10MiB", 10 << 20), ("1.5m", 3 << 19), ("10 kB", 10 << 10)];
        for (text, size) in sizes {
            let limits = limits("json-file", &[("max-size", text)]).unwrap();
            assert_eq!(limits.file_size, size, "{text}");
        }
        assert_eq!(limits("local", &[]), Ok(LogLimits::default()));
        assert_eq!(limits("none", &[("max-size", "1m")]).unwrap().file_size, 0);
        for (name, options) in [
            ("syslog", &[("syslog-address", "udp://192.0.2.1:514")][..]),
            ("gelf", &[("max-size", "much")]),
            ("json-file", &[("tag", "{{.Name}}"), ("labels", "a,b")]),
        ] {
            assert_eq!(
                limits(name, options),
                Ok(LogLimits::default()),
                "{name} {options:?}"
            );
        }
        for (name, options) in [
            ("sylog", &[][..]),
            ("json-file", &[("max-size", "much")]),
            ("json-file", &[("max-size", "99999999999999g")]),
            ("json-file", &[("max-file", "0")]),
        ] {
            assert!(limits(name, options).is_err(), "{name} {options:?}");
        }
    }
}
