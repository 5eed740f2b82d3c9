//! Forms and their fields. `assets/forms.js` submits them; the button's value names the action.

use maud::{Html, Output, ToHtml, html};

/// Where a form is posted, and its hidden fields.
#[derive(Clone, Copy)]
pub(super) struct Target<'a>(pub &'a str, pub &'a [(&'a str, &'a str)]);

impl Target<'_> {
    /// `id` tells the form from others when the place is redrawn.
    pub fn form(self, id: &str, class: &str, content: Html) -> Html {
        html! {
            form id=(id) class=(class) method="post" action=(self.0) {
                @for (name, value) in self.1 { input type="hidden" name=(name) value=(value); }
                (content)
            }
        }
    }

    /// Fields, one below the other, and their button.
    pub fn fields(self, id: &str, fields: Html, (act, label): (&str, &str)) -> Html {
        self.form(
            id,
            "fields",
            html! { (fields) button.first name="act" value=(act) { (label) } div data-result data-own {} },
        )
    }

    /// One field beside its button.
    pub fn line(self, id: &str, field: &dyn ToHtml, (act, label): (&str, &str)) -> Html {
        self.form(
            id,
            "line",
            html! { (field.to_html()) button name="act" value=(act) { (label) } },
        )
    }

    /// A row of buttons: their actions and labels.
    pub fn buttons(self, id: &str, buttons: &[(&str, &str)]) -> Html {
        self.form(
            id,
            "buttons",
            html! { @for (act, label) in buttons { button name="act" value=(act) { (label) } } },
        )
    }

    /// An action that explains its consequences first.
    pub fn confirm(self, id: &str, means: &str, button: (&str, &str)) -> Html {
        self.discard(id, means, html! {}, button)
    }
}

/// A field with its label.
#[derive(Clone, Copy, Default)]
pub(super) struct Input<'a> {
    label: &'a str,
    name: &'a str,
    kind: &'a str,
    value: &'a str,
    example: Option<&'a str>,
    hint: Option<&'a str>,
    is_required: bool,
}

/// A field for one line of text.
pub(super) fn input<'a>(label: &'a str, name: &'a str) -> Input<'a> {
    Input {
        label,
        name,
        kind: "text",
        ..Input::default()
    }
}

impl<'a> Input<'a> {
    /// A type of HTML's `input`, or `lines`.
    pub fn kind(self, kind: &'a str) -> Self {
        Self { kind, ..self }
    }

    pub fn value(self, value: &'a str) -> Self {
        Self { value, ..self }
    }

    pub fn example(self, example: &'a str) -> Self {
        Self {
            example: Some(example),
            ..self
        }
    }

    pub fn hint(self, hint: &'a str) -> Self {
        Self {
            hint: Some(hint).filter(|hint| !hint.is_empty()),
            ..self
        }
    }

    pub fn required(self) -> Self {
        Self {
            is_required: true,
            ..self
        }
    }
}

impl ToHtml for Input<'_> {
    fn append_html_to(&self, output: &mut Output) {
        // Browsers must not fill the page's own password into an app's.
        let fill = if self.kind == "password" {
            "new-password"
        } else {
            "off"
        };
        output.push(html! {
            label {
                (self.label)
                @if let Some(hint) = self.hint { small { (hint) } }
                @if self.kind == "lines" {
                    // HTML drops the first line break of a text area.
                    textarea name=(self.name) rows=(self.value.lines().count().clamp(3, 12)) placeholder=[self.example] spellcheck="false"
                        autocapitalize="none" required[self.is_required] { "\n" (self.value) }
                } @else {
                    input type=(self.kind) name=(self.name) value=(self.value) placeholder=[self.example] spellcheck="false"
                        autocapitalize="none" autocomplete=(fill) required[self.is_required];
                }
            }
        });
    }
}

/// A choice among values, each with its text.
pub(super) fn select(label: &str, name: &str, options: &[(&str, &str)], chosen: &str) -> Html {
    html! {
        label {
            (label)
            select name=(name) { @for (value, text) in options { option value=(value) selected[*value == chosen] { (text) } } }
        }
    }
}

pub(super) fn check_box(label: &str, name: &str, is_ticked: bool) -> Html {
    html! { label.tick { input type="checkbox" name=(name) checked[is_ticked]; (label) } }
}
