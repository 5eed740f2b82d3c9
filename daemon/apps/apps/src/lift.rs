//! Rewrites environment files as their parsed variables, and lifts the passwords out of them. Pure.
//!
//! `PASSWORD=abc` in `db.env` becomes `PASSWORD=${FILE_DB_ENV__PASSWORD}`, with a secret variable of that name. References to other variables
//! stay, so that the value still follows them.

use crate::dotenv::{self, Format, Part, Statement};
use crate::env_files::EnvFiles;
use crate::problem::{Field, Problem, Severity};
use crate::source::{Content, MAX_VARIABLES, Source, Value};
use crate::{names, secrets};
use model::Hidden;
use std::collections::{BTreeMap, BTreeSet};

/// The longest name of a lifted variable before its number.
const MAX_NAME: usize = 190;
/// The references in one value that are tried as its password, and the length of their values.
const MAX_REFERENCES: usize = 16;
const MAX_PASSWORD: usize = 4096;

/// The beginning of the names of the variables that were lifted from a file.
pub(crate) fn prefix(path: &str) -> String {
    format!(
        "FILE_{}__",
        names::slug(path).replace('-', "_").to_ascii_uppercase()
    )
}

/// The variables of a source that were not lifted from its files.
pub(crate) fn own_variables(source: &Source) -> impl Iterator<Item = (&String, &Value)> {
    let prefixes: Vec<String> = source.files.keys().map(|path| prefix(path)).collect();
    source
        .variables
        .iter()
        .filter(move |(name, _)| !prefixes.iter().any(|prefix| name.starts_with(prefix)))
}

struct Lifter<'a> {
    variables: &'a mut BTreeMap<String, Value>,
    unset: &'a [String],
    /// The names that the files refer to.
    taken: BTreeSet<String>,
    /// Variables with ordinary names that other values use as their passwords.
    passwords: BTreeSet<String>,
    problems: Vec<Problem>,
}

/// Rewrites a source's environment files, except those that are `mounted`. `unset`: the variables that the loader has found without a value.
pub(crate) fn lift(
    source: &mut Source,
    files: &EnvFiles,
    mounted: &BTreeSet<String>,
    unset: &[String],
) -> Vec<Problem> {
    let (mut parsed, mut problems) = (Vec::new(), Vec::new());
    for (path, file) in &mut source.files {
        let (Some(formats), Content::Plain(bytes)) = (files.get(path), &mut file.content) else {
            continue;
        };
        let (text, format) = (
            dotenv::decode(bytes),
            formats.first().copied().unwrap_or(Format::Compose),
        );
        let why = match dotenv::parse(&text, format) {
            _ if mounted.contains(path) => "a service also mounts the file".to_owned(),
            _ if formats.len() > 1 => "the file may be read both with and without format: raw".to_owned(),
            Err(mistake) => format!("line {} is invalid", mistake.line.unwrap_or_default()),
            Ok(statements) => {
                parsed.push((path, bytes, format, statements));
                continue;
            }
        };
        problems.extend(readable(path, &text, &why));
    }
    let all: Vec<&Statement> = parsed.iter().flat_map(|(.., statements)| statements).collect();
    let referred = all.iter().flat_map(|one| one.references()).map(str::to_owned);
    let mut lifter = Lifter {
        taken: referred
            .chain(all.iter().flat_map(|one| secrets::tokens_in(&one.text())))
            .collect(),
        passwords: used_as_passwords(&all, &source.variables),
        variables: &mut source.variables,
        unset,
        problems,
    };
    for (name, value) in lifter.variables.iter_mut() {
        if let Value::Plain(text) = &*value
            && lifter.passwords.contains(name)
        {
            *value = Value::Secret(Hidden::new(text.clone()));
        }
    }
    for (path, bytes, format, statements) in parsed {
        if !bytes.is_empty() {
            *bytes = lifter.file(path, format, statements).into_bytes();
        }
    }
    lifter.problems
}

fn warning(path: &str, text: String) -> Problem {
    Problem::new(Severity::Warning, None, text).of(Field::NamedFile(path.to_owned()))
}

/// The names of the passwords in a text, with those in comments.
pub(crate) fn passwords_in(text: &str) -> Vec<String> {
    let pairs = text.lines().filter_map(|line| line.split_once(['=', ':']));
    let names = pairs.filter_map(|(before, value)| {
        let name = before.trim_end().rsplit([' ', '\t', '#']).next()?;
        let value = value.trim().trim_matches(['"', '\'']);
        (secrets::looks_secret(name, value) && !value.starts_with("${")).then(|| name.to_owned())
    });
    names.collect()
}

/// Warns of the passwords in a file that is stored as it is.
fn readable(path: &str, text: &str, why: &str) -> Option<Problem> {
    let names = passwords_in(text);
    let text = format!(
        "Every role can read {} in {path}, since {why}. Move passwords to an env_file of their own.",
        model::first_names(&names)
    );
    (!names.is_empty()).then(|| warning(path, text))
}

/// The variables whose plain values are the passwords of other values, as `WORD` is in `DB_PASSWORD=$WORD`.
fn used_as_passwords(all: &[&Statement], variables: &BTreeMap<String, Value>) -> BTreeSet<String> {
    let assigned: BTreeMap<&str, String> = all.iter().map(|one| (one.name.as_str(), one.text())).collect();
    let mut found = BTreeSet::new();
    for one in all {
        let has_password = secrets::looks_secret(&one.name, &one.text());
        // In a URL that has its password already, the references are the host and the like.
        if has_password && !secrets::is_secret_name(&one.name) {
            continue;
        }
        for name in one.references().take(MAX_REFERENCES) {
            let value = match variables.get(name) {
                // The app's `DOMAIN` in `TLS_KEY=/certs/$DOMAIN.key` has other uses.
                Some(Value::Plain(text)) => (!has_password).then_some(text),
                _ => assigned.get(name),
            };
            let value = value.filter(|value| (1..=MAX_PASSWORD).contains(&value.len()));
            if value.is_some_and(|value| secrets::looks_secret(&one.name, &one.text_with(name, value))) {
                found.insert(name.to_owned());
            }
        }
    }
    found
}

impl Lifter<'_> {
    /// The text that is stored for a file.
    fn file(&mut self, path: &str, format: Format, statements: Vec<Statement>) -> String {
        let (mut lines, mut overridden, mut garbled) = (Vec::new(), BTreeSet::<String>::new(), Vec::new());
        for one in statements.into_iter().rev() {
            let Some(written) = &one.written else {
                lines.push(one.name);
                continue;
            };
            if !overridden.insert(one.name.clone()) {
                continue;
            }
            for name in one.references() {
                overridden.remove(name);
            }
            if written.contains(char::REPLACEMENT_CHARACTER) {
                garbled.push(one.name.clone());
            }
            let text = one.text();
            let is_secret = secrets::looks_secret(&one.name, &text) || self.passwords.contains(&one.name);
            let value = match is_secret && !text.is_empty() && secrets::tokens_in(&text).is_empty() {
                true => self.value(path, format, &one.name, one.parts),
                false => written.clone(),
            };
            lines.push(format!("{}={value}", one.name));
        }
        if !garbled.is_empty() {
            let text = format!(
                "{path} has characters that are not UTF-8 in {}, and they are lost. Save the file as UTF-8.",
                model::first_names(&garbled)
            );
            self.problems.push(warning(path, text));
        }
        lines.reverse();
        lines.join("\n") + "\n"
    }

    /// A value with a secret variable in place of each literal text.
    fn value(&mut self, path: &str, format: Format, key: &str, parts: Vec<Part>) -> String {
        let (mut kept, mut is_cut) = (Vec::new(), false);
        let is_password = secrets::is_secret_name(key);
        for part in parts {
            match &part {
                Part::Text(text) => dotenv::push_text(&mut kept, text),
                // The reference in `pa$sword` is a part of the password, which must not be stored.
                Part::Reference { name, written }
                    if is_password && !written.starts_with("${") && self.unset.contains(name) =>
                {
                    is_cut = true
                }
                _ => kept.push(part),
            }
        }
        if is_cut {
            let text = format!(
                "{key} in {path} loses a part of its value, as a $ begins the name of a variable. To keep the $, put the value in single quotes."
            );
            self.problems.push(warning(path, text));
        }
        let written = kept.into_iter().map(|part| match (part, format) {
            (Part::Text(text), Format::Compose) => format!("${{{}}}", self.add(path, key, text)),
            (Part::Text(text), Format::Raw) => secrets::token(&self.add(path, key, text)),
            (Part::Reference { written, .. }, _) => written,
            (Part::End, _) => "}".to_owned(),
        });
        written.collect()
    }

    /// Adds a secret variable, and returns its name. Specs have that name, so another name for the same line would restart services.
    fn add(&mut self, path: &str, key: &str, text: String) -> String {
        let mut base = format!("{}{}", prefix(path), names::slug(key).replace('-', "_"));
        base.truncate(MAX_NAME);
        // The check refuses such a source.
        if self.variables.len() > MAX_VARIABLES {
            return base;
        }
        let (mut name, mut number) = (base.clone(), 1);
        while !self.taken.insert(name.clone()) {
            number += 1;
            name = format!("{base}_{number}");
        }
        self.variables
            .insert(name.clone(), Value::Secret(Hidden::new(text)));
        name
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::File;

    /// The stored text of the file `e` with each secret as `<VALUE>`, and the warnings.
    fn lifted(text: &str, mounted: &[&str]) -> (String, Vec<Problem>) {
        let mut source = Source::default();
        source.files.insert("e".to_owned(), File::new(text));
        let files = EnvFiles::from([("e".to_owned(), BTreeSet::from([Format::Compose]))]);
        let mounted: BTreeSet<String> = mounted.iter().map(|path| (*path).to_owned()).collect();
        let problems = lift(&mut source, &files, &mounted, &["sword".to_owned()]);
        let mut again = source.clone();
        lift(&mut again, &files, &mounted, &[]);
        assert_eq!(again, source);
        let mut text = source.files["e"].text().unwrap().to_owned();
        for (name, value) in &source.variables {
            let Value::Secret(value) = value else {
                panic!("{name} is plain")
            };
            text = text.replace(&format!("${{{name}}}"), &format!("<{}>", value.reveal()));
        }
        (text, problems)
    }

    #[test]
    fn only_variables_without_their_passwords_are_stored() {
        for (text, stored) in [
            ("#PW=old\nexport A: 'x y' # PW=older\nB", "A='x y'\nB"),
            ("PW=first\nPW=second", "PW=<second>"),
            ("PW=first\nOLD=$PW\nPW=second", "PW=<first>\nOLD=$PW\nPW=<second>"),
            ("a.pw=x\na_pw=y", "a.pw=<x>\na_pw=<y>"),
            ("H=db\nURL=pg://me:x@${H}/a", "H=db\nURL=<pg://me:x@>${H}</a>"),
            ("H=db\nW=x\nURL=pg://me:$W@$H", "H=db\nW=<x>\nURL=pg://me:$W@$H"),
            ("PW=${A:-${B-x{y}}}", "PW=${A:-${B-<x{y}>}}"),
            ("PW=${A:?give it}", "PW=${A:?give it}"),
            ("ON=yes\nASK_PASSWORD=$ON\nPW=", "ON=yes\nASK_PASSWORD=$ON\nPW="),
        ] {
            assert_eq!(lifted(text, &[]), (format!("{stored}\n"), Vec::new()));
        }
    }

    #[test]
    fn an_unescaped_dollar_sign_leaves_no_part_of_a_password() {
        let (text, problems) = lifted("PW=pa$sword!", &[]);
        assert_eq!(text, "PW=<pa!>\n");
        assert!(problems[0].text.starts_with("PW in e loses a part"));
    }

    #[test]
    fn a_mounted_file_stays_and_its_passwords_are_named() {
        let (text, problems) = lifted("A=1\n#OLD_PW=x\nPW=y", &["e"]);
        assert_eq!(text, "A=1\n#OLD_PW=x\nPW=y");
        assert!(problems[0].text.contains("OLD_PW, PW in e"), "{problems:?}");
    }
}
