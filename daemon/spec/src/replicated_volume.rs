//! Options of replicated volumes, as in `docker volume create --driver replicated --opt size=4g db`.

use crate::bytes;
use model::{Labels, ReplicatedVolumeSpec, check_volume_name};

const SIZE: &str = "size";
const COPIES: &str = "copies";
const SPREAD: &str = "spread";

/// Options that only local volumes have.
const LOCAL_OPTIONS: [&str; 3] = ["type", "o", "device"];

/// The default size of a volume.
const USUAL_SIZE: &str = "1g";
/// Below this size, the file system and the replication metadata leave almost no usable space.
const SMALLEST: u64 = 64 << 20;

/// True if these options make a volume local even though no driver was specified.
pub fn has_local_options(options: &Labels) -> bool {
    LOCAL_OPTIONS.iter().any(|key| options.contains_key(*key))
}

/// The specification of a new replicated volume.
///
/// # Errors
/// If its name or an option is wrong; the text says how.
pub fn replicated_volume(
    name: &str,
    labels: Labels,
    options: Labels,
) -> Result<ReplicatedVolumeSpec, String> {
    if name.is_empty() {
        return Err("a replicated volume needs a name".to_owned());
    }
    check_volume_name(name)?;
    if let Some(other) = options
        .keys()
        .find(|key| ![SIZE, COPIES, SPREAD].contains(&key.as_str()))
    {
        return Err(format!(
            "invalid option: {other:?}: replicated volumes support only size, copies and spread"
        ));
    }
    let option = |key: &str| options.get(key).map(String::as_str);
    let text = option(SIZE).unwrap_or(USUAL_SIZE);
    let size = bytes(text)
        .ok_or_else(|| format!("invalid option: size={text}: expected a size such as 4g or 512m"))?;
    if size < SMALLEST {
        return Err(format!(
            "invalid option: size={text}: the minimum is 64m. A number without a unit means bytes: add a unit, as in 4g"
        ));
    }
    let copies = match option(COPIES) {
        None | Some("2") => 2,
        Some("1") => 1,
        Some(other) => return Err(format!("invalid option: copies={other}: must be 1 or 2")),
    };
    let spread = option(SPREAD)
        .filter(|label| !label.is_empty())
        .map(str::to_owned);
    Ok(ReplicatedVolumeSpec {
        name: name.to_owned(),
        labels,
        size,
        copies,
        spread,
        options,
    })
}

/// The specification of an existing replicated volume that is created again: the given options override, the others are kept.
///
/// # Errors
/// If an option is wrong; the text says how. A volume never gets smaller.
pub fn changed_volume(
    old: &ReplicatedVolumeSpec,
    labels: Option<Labels>,
    options: &Labels,
) -> Result<ReplicatedVolumeSpec, String> {
    let mut all = old.options.clone();
    all.extend(options.clone());
    let labels = labels.unwrap_or_else(|| old.labels.clone());
    let new = replicated_volume(&old.name, labels, all)?;
    if new.size < old.size {
        return Err(format!(
            "volume {} has {} MiB and can't shrink: create a smaller volume and copy the files into it",
            old.name,
            old.size >> 20
        ));
    }
    Ok(new)
}

/// The specification of a replicated volume for which a service now specifies a larger size; `None` if it does not. The mount's other
/// options only apply at creation.
pub fn grown_volume(old: &ReplicatedVolumeSpec, options: &Labels) -> Option<ReplicatedVolumeSpec> {
    let size = (SIZE.to_owned(), options.get(SIZE)?.clone());
    let new = changed_volume(old, None, &Labels::from([size])).ok()?;
    (new.size > old.size).then_some(new)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(text: &str) -> Labels {
        let pairs = text.split_whitespace().filter_map(|one| one.split_once('='));
        pairs
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect()
    }

    fn read(text: &str) -> Result<ReplicatedVolumeSpec, String> {
        replicated_volume("db", Labels::new(), options(text))
    }

    #[test]
    fn a_volume_has_two_copies_of_a_gigabyte_unless_said_otherwise() {
        let usual = read("").unwrap();
        assert_eq!((usual.size, usual.copies, usual.spread), (1 << 30, 2, None));
        let other = read("size=512m copies=1 spread=room").unwrap();
        assert_eq!((other.size, other.copies), (512 << 20, 1));
        assert_eq!(other.spread.as_deref(), Some("room"));
    }

    #[test]
    fn mistakes_are_named() {
        for (text, says) in [
            ("size=big", "size=big: expected a size such as 4g"),
            ("size=1m", "the minimum is 64m"),
            ("size=4", "without a unit means bytes"),
            ("copies=3", "must be 1 or 2"),
            ("device=/dev/sda", "invalid option: \"device\""),
        ] {
            let error = read(text).unwrap_err();
            assert!(error.contains(says), "{error}");
        }
        let named = |name| replicated_volume(name, Labels::new(), Labels::new());
        assert!(named("a/b").is_err());
        assert_eq!(named("").unwrap_err(), "a replicated volume needs a name");
    }

    #[test]
    fn a_volume_that_is_created_again_grows_and_keeps_the_rest() {
        let old = read("size=1g copies=1").unwrap();
        let grown = changed_volume(&old, None, &options("size=2g")).unwrap();
        assert_eq!((grown.size, grown.copies), (2 << 30, 1));
        assert_eq!(changed_volume(&old, None, &Labels::new()).unwrap(), old);
        let error = changed_volume(&old, None, &options("size=512m")).unwrap_err();
        assert!(error.contains("has 1024 MiB and can't shrink"), "{error}");
    }

    #[test]
    fn a_volume_grows_with_the_size_in_a_stack_file() {
        let old = read("size=2g copies=1").unwrap();
        let size = |text: &str| grown_volume(&old, &options(text)).map(|new| (new.size, new.copies));
        assert_eq!(size("size=3g copies=2"), Some((3 << 30, 1)));
        // It was made larger by hand since.
        assert_eq!(size("size=1g"), None);
        assert_eq!(size("copies=2"), None);
    }
}
