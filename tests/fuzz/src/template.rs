//! Templates in specs, secrets and configs.

use model::Task;
use spec::template::{TemplateBoard, Value, fields, render};
use std::sync::LazyLock;

/// The most that a template may add to its own length, in bytes.
const MAX_OUTPUT: usize = 4 << 20;

static DATA: LazyLock<Value> = LazyLock::new(|| {
    let mut task = Task::default();
    task.origin.service_name = "web".to_owned();
    let labels = [("a.b", "1"), ("tier", "front")];
    task.origin.service_labels = labels
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
    fields(&task, &TemplateBoard::default())
});

/// Checks the text of a template.
pub fn check(bytes: &[u8]) -> bool {
    // The brackets keep its braces and trim marks away from the actions that are put around it.
    let text = format!("<{}>", String::from_utf8_lossy(bytes));
    let escaped = text
        .replace('\\', r"\\")
        .replace('"', r#"\""#)
        .replace('\n', r"\n");
    assert_eq!(rendered(&["{{\"", &escaped, "\"}}"].concat()).as_ref(), Ok(&text));
    let output = match rendered(&text) {
        Ok(output) => output,
        Err(error) => {
            assert!(error.len() < 1024, "an error of {} bytes", error.len());
            return false;
        }
    };
    assert!(output.len() <= MAX_OUTPUT + text.len());
    assert!(output.starts_with('<') && output.ends_with('>'));
    // Within a block, only an assignment changes an outer variable.
    if !text.replace(":=", "").contains('=') {
        match rendered(&["{{$a := `outer`}}{{with $}}", &text, "{{end}}{{$a}}"].concat()) {
            Ok(in_block) => assert_eq!(in_block, output + "outer"),
            Err(error) => assert!(
                error.contains("too deeply") || error.contains("too long"),
                "{error}"
            ),
        }
    }
    true
}

fn rendered(text: &str) -> Result<String, String> {
    let secret = |name: &str, _: &[Value]| (name == "secret").then(|| Ok(Value::Text("sesame".to_owned())));
    render(text, &DATA, &secret).map_err(|error| error.to_string())
}
