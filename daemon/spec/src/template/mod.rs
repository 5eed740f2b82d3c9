//! Templates as Swarm's users write them: Go's `text/template`, as far as it makes sense in an environment variable, a mount or
//! a file: `{{.Node.Hostname}}`, pipelines, `if`, `with`, `range`, variables, comments, trim marks, and the functions `index`,
//! `printf`, `join`, `eq` and their like. What this does not know is an error, never left as it is written.
//!
//! Written from the language's description (pkg.go.dev/text/template) and swarmkit's list of fields.

mod eval;
mod parse;
mod placeholders;
mod task;
mod value;
mod variables;

pub use eval::Functions;
pub use placeholders::{fill_secrets, hide_secrets, placed_secrets, secret_placeholder};
pub use task::{TemplateBoard, expand, fields, render_file};
pub use value::Value;

/// Nesting of blocks and parentheses.
const DEPTH: usize = 32;
/// Longest text that a template may become, in bytes.
const MAX_LENGTH: usize = 4 << 20;
/// Bytes that all values of one text may take together.
const MAX_VALUES: usize = 32 << 20;
/// Most nodes looked at for one text: ranges within ranges come to an end.
const STEPS: usize = 100_000;
/// Longest error message, in bytes. Messages quote values, and are stored in the status of tasks.
const MAX_ERROR: usize = 512;

/// An error in a template.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("template: {0}")]
pub struct TemplateError(String);

impl TemplateError {
    fn new(message: String) -> Self {
        match message.len() {
            ..=MAX_ERROR => Self(message),
            _ => Self(format!("{}…", &message[..message.floor_char_boundary(MAX_ERROR)])),
        }
    }
}

/// Fills in a template.
///
/// # Errors
/// [`TemplateError`] with what can't be read or is not there.
pub fn render(text: &str, data: &Value, functions: Functions<'_>) -> Result<String, TemplateError> {
    if !text.contains("{{") {
        return Ok(text.to_owned());
    }
    let nodes = parse::parse(text).map_err(TemplateError::new)?;
    eval::run(&nodes, data, functions).map_err(TemplateError::new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn shown(text: &str) -> Result<String, String> {
        let map = |pairs: &[(&str, Value)], strict| {
            let owned = pairs
                .iter()
                .map(|(name, value)| ((*name).to_owned(), value.clone()));
            Value::Map(owned.collect::<BTreeMap<_, _>>(), strict)
        };
        let text_of = |text: &str| Value::Text(text.to_owned());
        let labels = map(&[("a.b", text_of("1")), ("tier", text_of("front"))], false);
        let service = map(&[("Name", text_of("web")), ("Labels", labels)], true);
        let data = map(&[("Service", service)], true);
        let other = |name: &str, args: &[Value]| match (name, args) {
            ("secret", [Value::Text(key)]) if key == "key" => Some(Ok(Value::Text("k".to_owned()))),
            ("secret", _) => Some(Err("no such secret".to_owned())),
            _ => None,
        };
        render(text, &data, &other).map_err(|error| error.to_string())
    }

    #[test]
    fn values_are_shown_as_go_shows_them() {
        for (text, result) in [
            ("plain }} text", "plain }} text"),
            ("{{.Service.Name}}-{{ .Service.Name }}", "web-web"),
            (
                "{{index .Service.Labels \"a.b\"}}{{ .Service.Labels.tier }}",
                "1front",
            ),
            ("{{index .Service.Labels `none`}}", ""),
            ("a {{- /* nothing */ -}} b", "ab"),
            (
                "{{if eq .Service.Name \"web\" \"api\"}}yes{{else}}no{{end}}",
                "yes",
            ),
            (
                "{{if not .Service.Name}}a{{else if .Service.Labels}}b{{end}}",
                "b",
            ),
            (
                "{{range $k, $v := .Service.Labels}}{{$k}}={{$v}};{{end}}",
                "a.b=1;tier=front;",
            ),
            (
                "{{with $x := .Service.Name}}{{.}}{{$x | printf \"%s-%q-%s\" \"a\" \"b\" | len}}{{end}}",
                "web9",
            ),
            (
                "{{printf \"%5s|%-5s|%03d|%v%%\" \"a\" \"b\" 7 true}}",
                "    a|b    |007|true%",
            ),
            ("{{join \",\" \"a\" \"b\"}} {{print 1 2 \"x\"}}", "a,b 1 2x"),
            (
                "{{secret \"key\"}} {{(index .Service.Labels `tier`) | len}}",
                "k 5",
            ),
            ("{{$a := 1}}{{$a = 2}}{{$a}}{{$.Service.Name}}", "2web"),
            (
                "{{and 1 0}}{{or 0 \"b\"}}{{lt 1 2}}{{ge \"a\" \"b\"}}",
                "0btruefalse",
            ),
        ] {
            assert_eq!(shown(text).as_deref(), Ok(result), "{text}");
        }
    }

    #[test]
    fn missing_fields_are_errors() {
        for text in [
            "{{.Nonsense}}",
            "{{.Service.Labels.none}}",
            "{{.Service.Name.More}}",
            "{{nosuch}}",
            "{{secret \"other\"}}",
            "{{ if .Service }}",
            "{{end}}",
            "{{",
            "{{}}",
            "{{\"open}}",
            "{{.Service.Name \"x\"}}",
            "{{template \"x\"}}",
            "{{$none}}",
            "{{printf \"%d\" \"x\"}}",
            "{{printf \"%999999999s\" \"x\"}}",
        ] {
            assert!(shown(text).is_err(), "{text}: {:?}", shown(text));
        }
        assert_eq!(shown("{{(1)}}").as_deref(), Ok("1"));
        assert!(shown(&format!("{{{{{}1{}}}}}", "(".repeat(1000), ")".repeat(1000))).is_err());
    }

    #[test]
    fn values_that_grow_come_to_an_end() {
        let twice = "{{$a = print $a $a}}";
        let (few, many) = (twice.repeat(10), twice.repeat(27));
        assert_eq!(
            shown(&format!("{{{{$a := `x`}}}}{few}{{{{len $a}}}}")).as_deref(),
            Ok("1024")
        );
        for text in [
            format!("{{{{$a := `x`}}}}{many}{{{{len $a}}}}"),
            // Each short, but not together.
            format!(
                "{{{{$a := `x`}}}}{}{{{{len (join $a{})}}}}",
                twice.repeat(20),
                " 1".repeat(100)
            ),
            format!(
                "{{{{$a := `%1024d`}}}}{}{{{{len (printf $a{})}}}}",
                twice.repeat(13),
                " 1".repeat(1 << 13)
            ),
        ] {
            let refused = shown(&text).unwrap_err();
            assert!(refused.contains("too long"), "{refused}");
        }
    }

    #[test]
    fn a_space_separates_a_field_from_the_operand_before_it() {
        for (text, result) in [
            ("{{$a := 1}}{{print $a .Service.Name}}", "1web"),
            (
                "{{range $k, $v := .Service.Labels}}{{print $k .}};{{end}}",
                "a.b1;tierfront;",
            ),
            ("{{print (1) .Service.Name}}", "1web"),
            ("{{(.Service).Name}}", "web"),
            ("{{$s := .Service}}{{$s.Labels.tier}}", "front"),
        ] {
            assert_eq!(shown(text).as_deref(), Ok(result), "{text}");
        }
    }

    #[test]
    fn a_declaration_ends_with_its_block_and_an_assignment_outlasts_it() {
        for (block, result) in [
            ("{{if true}}{{$a := 2}}{{$a}}{{end}}", "21"),
            ("{{with $a := 2}}{{$a}}{{end}}", "21"),
            ("{{if $a := 0}}{{else}}{{$a}}{{end}}", "01"),
            ("{{range $a := .Service.Labels}}{{end}}", "1"),
            ("{{if true}}{{$a = 2}}{{end}}", "2"),
            ("{{if $a = 2}}{{end}}", "2"),
        ] {
            let text = ["{{$a := 1}}", block, "{{$a}}"].concat();
            assert_eq!(shown(&text).as_deref(), Ok(result), "{text}");
        }
    }

    #[test]
    fn negative_numbers_keep_their_sign_in_front() {
        assert_eq!(
            shown("{{printf `%04d %x %04x` -7 -255 -1}}").as_deref(),
            Ok("-007 -ff -001")
        );
    }

    #[test]
    fn an_error_that_quotes_a_long_value_is_cut() {
        let long = [
            "{{$a := `é`}}",
            &"{{$a = print $a $a}}".repeat(16),
            "{{printf `%d` $a}}",
        ]
        .concat();
        let refused = shown(&long).unwrap_err();
        assert!(refused.contains("%d can't format") && refused.len() < 2 * MAX_ERROR);
    }
}
