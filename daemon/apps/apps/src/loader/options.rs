//! A run of the loader as arguments of Compose, and as a request to a board. Pure.

use super::Files;
use crate::paths;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use management::compose::{ComposeInput, ComposeOptions};
use model::Hidden;
use model::errdefs::Error;

/// The most files, and the most options: an app's own, and the few that loading adds.
const MAX_ITEMS: usize = 512;
/// The most folders in all paths together. They are created in the board's memory.
const MAX_FOLDERS: usize = 8192;
/// The longest value of an option, in bytes.
const MAX_VALUE: usize = 255;

/// Each value is joined to its option, so that no value can pass for another option.
pub(super) fn arguments(options: &ComposeOptions) -> Vec<String> {
    let mut args = vec![format!("--project-name={}", options.project)];
    args.extend(options.env_file.iter().map(|path| format!("--env-file={path}")));
    args.extend(options.compose_files.iter().map(|path| format!("--file={path}")));
    args.extend(
        options
            .profiles
            .iter()
            .map(|profile| format!("--profile={profile}")),
    );

    let output = if options.lists_profiles {
        "--profiles"
    } else {
        "--format=json"
    };
    args.extend(["config", output].map(str::to_owned));
    args
}

pub(super) fn encode(files: Files, options: &ComposeOptions) -> ComposeInput {
    let encoded = |(path, bytes): (String, Vec<u8>)| (path, Hidden::new(BASE64_STANDARD.encode(bytes)));

    ComposeInput {
        files: files.into_iter().map(encoded).collect(),
        options: options.clone(),
    }
}

/// Checks a client's input, and returns its files. They are written before the loader is confined, so no path may
/// leave the loader's folder.
pub(super) fn decode(input: &ComposeInput) -> Result<Files, Error> {
    let options = &input.options;
    if input
        .files
        .len()
        .max(options.compose_files.len() + options.profiles.len())
        > MAX_ITEMS
    {
        return Err(Error::invalid(format!(
            "at most {MAX_ITEMS} files and {MAX_ITEMS} options are allowed"
        )));
    }

    let folders: usize = input.files.keys().map(|path| path.matches('/').count()).sum();
    if folders > MAX_FOLDERS {
        return Err(Error::invalid(format!(
            "the files' paths may name at most {MAX_FOLDERS} folders"
        )));
    }

    let mut names = options.profiles.iter().chain([&options.project]);
    if names.any(|name| name.len() > MAX_VALUE || name.contains(char::is_control)) {
        return Err(Error::invalid(format!(
            "the name of a project or profile must be one line of at most {MAX_VALUE} bytes"
        )));
    }

    let is_folder = |path: &str| {
        input
            .files
            .keys()
            .any(|other| paths::below(path, other).is_some())
    };
    let mut named = input
        .files
        .keys()
        .chain(&options.compose_files)
        .chain(&options.env_file);
    if let Some(path) = named.find(|path| !paths::is_of_file(path) || is_folder(path)) {
        return Err(Error::invalid(format!(
            "{path:?} is not the relative path of a file, such as conf/nginx.conf"
        )));
    }

    let mut files = Files::new();
    for (path, encoded) in &input.files {
        let bytes = BASE64_STANDARD.decode(encoded.reveal());
        let bytes = bytes.map_err(|_| Error::invalid(format!("{path:?} is not in base 64")))?;
        files.push((path.clone(), bytes));
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_files(paths: &[&str]) -> ComposeInput {
        let files = paths.iter().map(|path| ((*path).to_owned(), vec![0, 255]));
        encode(files.collect(), &ComposeOptions::default())
    }

    #[test]
    fn no_file_of_a_client_leaves_the_loaders_folder() {
        let expected = vec![("../shared/a".to_owned(), vec![0, 255])];
        assert_eq!(decode(&with_files(&["../shared/a"])), Ok(expected));

        let too_high = format!("{}a", "../".repeat(paths::DEPTH));
        for paths in [
            &["/etc/a"][..],
            &["a/../../b"],
            &[too_high.as_str()],
            &["a", "a/b"],
            &[""],
        ] {
            assert_eq!(decode(&with_files(paths)).unwrap_err().status(), 400, "{paths:?}");
        }
    }

    #[test]
    fn no_value_becomes_an_option() {
        let mut input = with_files(&[]);
        input.options.project = "a --file /etc/b".to_owned();
        assert_eq!(
            arguments(&input.options),
            ["--project-name=a --file /etc/b", "config", "--format=json"]
        );

        input.options.env_file = Some("/etc/b".to_owned());
        decode(&input).unwrap_err();
    }
}
