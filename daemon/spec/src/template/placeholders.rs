//! Placeholders of secrets in a container's environment, command and health check: `{{secret "TARGET"}}`.
//!
//! Specs and tasks keep the placeholder. A board fills it in when it makes the container, and an inspection shows the placeholder again.
//! Any other text stays as it is: commands are no templates.

use model::ContainerSpec;

const START: &str = "{{secret \"";
const END: &str = "\"}}";

/// The placeholder of the container's secret with this target.
pub fn secret_placeholder(target: &str) -> String {
    [START, target, END].concat()
}

/// The targets of a container's secrets.
pub(super) fn targets(container: &ContainerSpec) -> impl Iterator<Item = &str> {
    let files = container
        .secrets
        .iter()
        .flatten()
        .filter_map(|used| used.file.as_ref());
    files.map(|file| file.name.as_str())
}

/// The targets of the secrets that have a placeholder.
pub fn placed_secrets(container: &ContainerSpec) -> impl Iterator<Item = &str> {
    let test = container
        .healthcheck
        .as_ref()
        .and_then(|check| check.test.as_ref());
    let lists = [
        container.env.as_ref(),
        container.command.as_ref(),
        container.args.as_ref(),
        test,
    ];
    targets(container).filter(move |target| {
        let placeholder = secret_placeholder(target);
        lists
            .iter()
            .flatten()
            .any(|texts| texts.iter().any(|text| text.contains(&placeholder)))
    })
}

/// Replaces placeholders with the values of secrets, given by their targets. Placeholders within values stay.
pub fn fill_secrets(container: &mut ContainerSpec, values: &[(String, String)]) {
    let test = container
        .healthcheck
        .as_mut()
        .and_then(|check| check.test.as_mut());
    let lists = [
        container.env.as_mut(),
        container.command.as_mut(),
        container.args.as_mut(),
        test,
    ];
    for text in lists.into_iter().flatten().flatten() {
        let mut parts = text.split(START);
        let mut filled = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let known = values.iter().find_map(|(target, value)| {
                Some([value, part.strip_prefix(target.as_str())?.strip_prefix(END)?])
            });
            filled.extend(known.unwrap_or([START, part]));
        }
        *text = filled;
    }
}

/// Puts the placeholders back into the environment and the arguments of a container's process.
pub fn hide_secrets(container: &ContainerSpec, env: &mut [String], args: &mut [String]) {
    if placed_secrets(container).next().is_none() {
        return;
    }
    for line in container.env.iter().flatten().filter(|line| line.contains(START)) {
        let name = line.split_inclusive('=').next().unwrap_or_default();
        env.iter_mut()
            .filter(|filled| filled.starts_with(name))
            .for_each(|filled| filled.clone_from(line));
    }
    // An init or the image's entry point may come before the spec's words.
    let words = container.command.iter().chain(&container.args).flatten();
    for (filled, word) in args.iter_mut().rev().zip(words.rev()) {
        filled.clone_from(word);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::template::{Value, expand};
    use serde_json::json;

    fn container(env: &str) -> ContainerSpec {
        let spec = json!({
            "Env": [env, "B=plain"],
            "Args": ["--password={{secret \"a\"}}", "{{secret \"other\"}} {{.Format}}"],
            "Secrets": [{ "File": { "Name": "a" } }, { "File": { "Name": "unused" } }],
        });
        serde_json::from_value(spec).unwrap()
    }

    #[test]
    fn secrets_are_filled_in_once_and_hidden_again() {
        let written = container("A=db://me:{{secret \"a\"}}@db");
        let mut filled = expand(&written, &Value::Text(String::new())).unwrap();
        assert_eq!(placed_secrets(&filled).collect::<Vec<_>>(), ["a"]);
        assert_eq!(filled, written);
        fill_secrets(&mut filled, &[("a".to_owned(), "x{{secret \"a\"}}".to_owned())]);
        let (mut env, mut args) = (filled.env.unwrap(), filled.args.unwrap());
        assert_eq!(env, ["A=db://me:x{{secret \"a\"}}@db", "B=plain"]);
        assert_eq!(
            args,
            ["--password=x{{secret \"a\"}}", "{{secret \"other\"}} {{.Format}}"]
        );
        args.insert(0, "/entrypoint".to_owned());
        hide_secrets(&written, &mut env, &mut args);
        assert_eq!(
            (Some(env), Some(&args[1..])),
            (written.env, written.args.as_deref())
        );
    }

    #[test]
    fn other_secrets_and_other_spellings_are_refused() {
        for line in ["A={{secret \"b\"}}", "A={{ secret `a` | len }}"] {
            let refused = expand(&container(line), &Value::Text(String::new())).unwrap_err();
            assert!(
                refused.contains("with the target of one of the service's secrets"),
                "{refused}"
            );
        }
    }
}
