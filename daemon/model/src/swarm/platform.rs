//! Platforms as people write them: `linux/arm/v7`.

use crate::Platform;
use std::fmt;

/// Operating systems that may stand alone, with this board's architecture.
const SYSTEMS: [&str; 5] = ["linux", "windows", "darwin", "macos", "freebsd"];
/// Architectures that may stand alone, in Go's words and others'.
const ARCHITECTURES: [&str; 16] = [
    "386", "i386", "amd64", "x86_64", "x86-64", "arm", "armhf", "armel", "arm64", "aarch64", "loong64",
    "mips64le", "ppc64le", "riscv64", "s390x", "wasm",
];

impl Platform {
    /// Reads `os[/architecture[/variant]]` or an architecture alone.
    ///
    /// # Errors
    /// In Docker's words, for what is none.
    pub fn read(text: &str) -> Result<Self, String> {
        let parts: Vec<String> = text.split('/').map(str::to_lowercase).collect();
        let fits = |part: &String| {
            !part.is_empty()
                && part
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
        };
        if let Some(wrong) = parts.iter().find(|part| !fits(part)) {
            let kind = if Some(wrong) == parts.first() {
                "OS component"
            } else {
                "component"
            };
            return Err(format!(
                "\"{wrong}\" is an invalid {kind} of \"{text}\": platform specifier component must match \
                 \"^[A-Za-z0-9_.-]+$\": invalid argument"
            ));
        }
        let (os, architecture, variant) = match &parts[..] {
            [os] if SYSTEMS.contains(&os.as_str()) => (os.as_str(), None, None),
            [architecture] if ARCHITECTURES.contains(&architecture.as_str()) => {
                ("linux", Some(architecture.as_str()), None)
            }
            [os, architecture] => (os.as_str(), Some(architecture.as_str()), None),
            [os, architecture, variant] => (os.as_str(), Some(architecture.as_str()), Some(variant.as_str())),
            _ => {
                return Err(format!(
                    "\"{text}\": unknown operating system or architecture: invalid argument"
                ));
            }
        };
        let (architecture, variant) = match (architecture, variant) {
            (Some("i386"), variant) => (Some("386"), variant),
            (Some("x86_64" | "x86-64"), variant) => (Some("amd64"), variant),
            (Some("aarch64"), variant) => (Some("arm64"), variant),
            (Some("armel"), _) => (Some("arm"), Some("v6")),
            (Some("armhf"), _) | (Some("arm"), None) => (Some("arm"), Some("v7")),
            other => other,
        };
        // There is no older one.
        let variant = variant.filter(|variant| (architecture, *variant) != (Some("arm64"), "v8"));
        Ok(Self {
            os: Some(os.to_owned()),
            architecture: architecture.map(str::to_owned),
            variant: variant.map(str::to_owned),
        })
    }
}

impl Platform {
    /// True if it is the one that a user asks for. Whoever names no variant takes any. An image for ARM that names none is for `v7`, as
    /// for Docker.
    pub fn satisfies(&self, wanted: &Self) -> bool {
        let own = self.normal();
        let usual = (own.1 == "arm").then_some("v7");
        let variant = self
            .variant
            .as_deref()
            .filter(|variant| !variant.is_empty())
            .or(usual);
        own == wanted.normal() && (wanted.variant.is_none() || variant == wanted.variant.as_deref())
    }

    /// The 32-bit architecture whose programs this 64-bit platform runs too, in Go's words.
    pub fn compat_architecture(&self) -> Option<&'static str> {
        match self.normal().1.as_str() {
            "amd64" => Some("386"),
            "arm64" => Some("arm"),
            _ => None,
        }
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (os, architecture) = self.normal();
        out.write_str(&os)?;
        let variant = self.variant.clone().unwrap_or_default();
        for part in [architecture, variant].iter().filter(|part| !part.is_empty()) {
            write!(out, "/{part}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_that_names_no_variant_is_for_the_usual_one() {
        let image = Platform {
            os: Some("linux".to_owned()),
            architecture: Some("arm".to_owned()),
            variant: None,
        };
        for (wanted, satisfies) in [
            ("linux/arm", true),
            ("linux/arm/v7", true),
            ("linux/arm/v6", false),
            ("linux/arm64", false),
        ] {
            assert_eq!(
                image.satisfies(&Platform::read(wanted).unwrap()),
                satisfies,
                "{wanted}"
            );
        }
    }

    #[test]
    fn platforms_are_read_as_docker_reads_them() {
        for (text, read) in [
            ("linux", "linux"),
            ("linux/arm", "linux/arm/v7"),
            ("linux/arm64/v8", "linux/arm64"),
            ("Linux/ARM/v6", "linux/arm/v6"),
            ("x86_64", "linux/amd64"),
            ("armhf", "linux/arm/v7"),
            ("linux/riscv64", "linux/riscv64"),
        ] {
            assert_eq!(Platform::read(text).unwrap().to_string(), read, "{text}");
        }
        for (text, says) in [
            ("nonsense", "unknown operating system or architecture"),
            ("a/b/c/d", "unknown operating system or architecture"),
            ("linux/", "invalid component"),
            ("linux/a b", "\"a b\" is an invalid component of \"linux/a b\""),
        ] {
            assert!(Platform::read(text).unwrap_err().contains(says), "{text}");
        }
    }
}
