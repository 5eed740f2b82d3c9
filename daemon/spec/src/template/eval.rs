//! Template evaluation: from syntax nodes to text.

use super::parse::{Block, Node, Pipe, Term};
use super::value::Value;
use super::variables::Variables;
use super::{MAX_LENGTH, MAX_VALUES, STEPS};

const TOO_LONG: &str = "takes too long to evaluate, or its output is too long";

/// Looks up functions other than the built-in ones; `None` if the name is unknown.
pub type Functions<'a> = &'a dyn Fn(&str, &[Value]) -> Option<Result<Value, String>>;

pub(super) fn run(nodes: &[Node], data: &Value, functions: Functions<'_>) -> Result<String, String> {
    let mut run = Run {
        root: data,
        functions,
        variables: Variables::default(),
        out: String::new(),
        steps: 0,
        left: MAX_VALUES,
    };
    run.nodes(nodes, data)?;
    Ok(run.out)
}

struct Run<'a> {
    root: &'a Value,
    functions: Functions<'a>,
    variables: Variables<'a>,
    out: String,
    steps: usize,
    /// The remaining budget for values, in bytes.
    left: usize,
}

impl<'a> Run<'a> {
    fn nodes(&mut self, nodes: &'a [Node], dot: &Value) -> Result<(), String> {
        let scope = self.variables.scope();
        for node in nodes {
            self.steps += 1;
            if self.steps > STEPS || self.out.len() > MAX_LENGTH {
                return Err(TOO_LONG.to_owned());
            }
            let before = self.variables.scope();
            self.node(node, dot)?;
            // The variables in a block's head end with the block.
            if !matches!(node, Node::Set(_)) {
                self.variables.leave(before);
            }
        }
        self.variables.leave(scope);
        Ok(())
    }

    fn node(&mut self, node: &'a Node, dot: &Value) -> Result<(), String> {
        match node {
            Node::Text(text) => self.out.push_str(text),
            Node::Show(pipe) => {
                let shown = self.pipe(pipe, dot)?.to_string();
                self.out.push_str(&shown);
            }
            Node::Set(head) => {
                self.head(head, dot)?;
            }
            Node::If(cases, otherwise) => {
                for (head, body) in cases {
                    if self.head(head, dot)?.is_true() {
                        return self.nodes(body, dot);
                    }
                }
                return self.nodes(otherwise, dot);
            }
            Node::With(head, body, otherwise) => {
                let value = self.head(head, dot)?;
                return match value.is_true() {
                    true => self.nodes(body, &value),
                    false => self.nodes(otherwise, dot),
                };
            }
            Node::Range(head, body, otherwise) => return self.range(head, body, otherwise, dot),
        }
        Ok(())
    }

    fn range(
        &mut self,
        head: &'a Block,
        body: &'a [Node],
        otherwise: &'a [Node],
        dot: &Value,
    ) -> Result<(), String> {
        let Value::Map(map, false) = self.pipe(&head.pipe, dot)? else {
            return Err("range can't iterate over this value".to_owned());
        };
        if map.is_empty() {
            return self.nodes(otherwise, dot);
        }
        let scope = self.variables.scope();
        for (key, value) in map {
            // A single variable gets the value.
            for (name, value) in head.names.iter().rev().zip([value.clone(), Value::Text(key)]) {
                self.variables.set(name, value, head.declares);
            }
            self.nodes(body, &value)?;
            self.variables.leave(scope);
        }
        Ok(())
    }

    fn head(&mut self, head: &'a Block, dot: &Value) -> Result<Value, String> {
        let value = self.pipe(&head.pipe, dot)?;
        if let Some(name) = head.names.first() {
            self.variables.set(name, value.clone(), head.declares);
        }
        Ok(value)
    }

    fn pipe(&mut self, pipe: &Pipe, dot: &Value) -> Result<Value, String> {
        let mut result = None;
        for command in pipe {
            result = Some(self.command(command, dot, result)?);
        }
        result.ok_or_else(|| "missing value for command".to_owned())
    }

    fn command(&mut self, command: &[Term], dot: &Value, last: Option<Value>) -> Result<Value, String> {
        let Some((first, rest)) = command.split_first() else {
            return Err("missing value for command".to_owned());
        };
        let Term::Function(name) = first else {
            if !rest.is_empty() || last.is_some() {
                return Err("can't give argument to non-function".to_owned());
            }
            return self.term(first, dot);
        };
        let args = rest.iter().map(|term| self.term(term, dot));
        let mut args = args.collect::<Result<Vec<Value>, String>>()?;
        args.extend(last);
        let result = call(name, &args)
            .or_else(|| (self.functions)(name, &args))
            .unwrap_or_else(|| Err(format!("function {name:?} not defined")));
        self.counted(result.map_err(|error| format!("error calling {name}: {error}"))?)
    }

    fn term(&mut self, term: &Term, dot: &Value) -> Result<Value, String> {
        let value = match term {
            Term::Value(value) => value.clone(),
            Term::Function(_) => return self.command(std::slice::from_ref(term), dot, None),
            Term::Dot(names) => dot.fields(names)?,
            Term::Variable(name, names) if name.is_empty() => self.root.fields(names)?,
            Term::Variable(name, names) => {
                let found = self.variables.get(name);
                found
                    .ok_or_else(|| format!("undefined variable \"${name}\""))?
                    .fields(names)?
            }
            Term::Inner(pipe, names) => self.pipe(pipe, dot)?.fields(names)?,
        };
        self.counted(value)
    }

    /// Charges a value's size to the budget: variables can grow exponentially.
    fn counted(&mut self, value: Value) -> Result<Value, String> {
        self.left = self.left.checked_sub(value.size()).ok_or(TOO_LONG)?;
        Ok(value)
    }
}

/// Calls a built-in function.
fn call(name: &str, args: &[Value]) -> Option<Result<Value, String>> {
    let text = |all: &[Value]| all.iter().map(ToString::to_string).collect::<Vec<_>>();
    Some(match (name, args) {
        ("and", [first, rest @ ..]) => Ok(rest.iter().fold(first.clone(), |so_far, next| {
            if so_far.is_true() { next.clone() } else { so_far }
        })),
        ("or", [first, rest @ ..]) => Ok(rest.iter().fold(first.clone(), |so_far, next| {
            if so_far.is_true() { so_far } else { next.clone() }
        })),
        ("not", [value]) => Ok(Value::Flag(!value.is_true())),
        ("len", [value]) => match value {
            Value::Text(text) => Ok(Value::Number(i64::try_from(text.len()).unwrap_or(i64::MAX))),
            Value::Map(map, false) => Ok(Value::Number(i64::try_from(map.len()).unwrap_or(i64::MAX))),
            _ => Err("the argument has no length".to_owned()),
        },
        ("index", [Value::Map(map, false), Value::Text(key)]) => {
            Ok(map.get(key).cloned().unwrap_or(Value::Text(String::new())))
        }
        ("index", _) => Err("expected a map and a key".to_owned()),
        ("print", args) => Ok(Value::Text(print(args))),
        ("println", args) => Ok(Value::Text(text(args).join(" ") + "\n")),
        ("printf", [Value::Text(format), args @ ..]) => printf(format, args).map(Value::Text),
        ("join", [separator, parts @ ..]) => {
            let separator = separator.to_string();
            match separator.len().saturating_mul(parts.len()) {
                ..=MAX_LENGTH => Ok(Value::Text(text(parts).join(&separator))),
                _ => Err(TOO_LONG.to_owned()),
            }
        }
        ("eq", [first, rest @ ..]) if !rest.is_empty() => Ok(Value::Flag(rest.contains(first))),
        ("ne", [a, b]) => Ok(Value::Flag(a != b)),
        ("lt" | "le" | "gt" | "ge", [a, b]) => compare(a, b).map(|order| {
            Value::Flag(match name {
                "lt" => order.is_lt(),
                "le" => order.is_le(),
                "gt" => order.is_gt(),
                _ => order.is_ge(),
            })
        }),
        ("and" | "or" | "not" | "len" | "printf" | "join" | "eq" | "ne" | "lt" | "le" | "gt" | "ge", _) => {
            Err("wrong number or type of arguments".to_owned())
        }
        _ => return None,
    })
}

fn compare(a: &Value, b: &Value) -> Result<std::cmp::Ordering, String> {
    match (a, b) {
        (Value::Text(a), Value::Text(b)) => Ok(a.cmp(b)),
        (Value::Number(a), Value::Number(b)) => Ok(a.cmp(b)),
        _ => Err("incompatible types for comparison".to_owned()),
    }
}

/// Go puts a space between two operands if neither is a string.
fn print(args: &[Value]) -> String {
    let mut out = String::new();
    for (number, value) in args.iter().enumerate() {
        let text = |value: &Value| matches!(value, Value::Text(_));
        if number > 0 && !text(value) && !text(&args[number - 1]) {
            out.push(' ');
        }
        out.push_str(&value.to_string());
    }
    out
}

/// `%s`, `%v`, `%d`, `%q`, `%t`, `%x`, `%%`, with a width, `-` and `0`.
fn printf(format: &str, args: &[Value]) -> Result<String, String> {
    /// The maximum field width.
    const WIDEST: usize = 1024;
    let (mut out, mut rest, mut args) = (String::new(), format, args.iter());
    while let Some((before, after)) = rest.split_once('%') {
        out.push_str(before);
        if out.len() > MAX_LENGTH {
            return Err(TOO_LONG.to_owned());
        }
        let end = after
            .find(|c: char| !(c.is_ascii_digit() || c == '-'))
            .ok_or("format ends with %")?;
        let (flags, tail) = after.split_at(end);
        let verb = tail.chars().next().unwrap_or_default();
        rest = &tail[verb.len_utf8()..];
        if verb == '%' {
            out.push('%');
            continue;
        }
        let value = args.next().ok_or("too few arguments for the format")?;
        let shown = match (verb, value) {
            ('s' | 'v', value) => value.to_string(),
            ('d', Value::Number(number)) => number.to_string(),
            ('x', Value::Number(number @ ..0)) => format!("-{:x}", number.unsigned_abs()),
            ('x', Value::Number(number)) => format!("{number:x}"),
            ('q', Value::Text(text)) => format!("{text:?}"),
            ('t', Value::Flag(flag)) => flag.to_string(),
            _ => return Err(format!("%{verb} can't format {value}")),
        };
        let (left, digits) = match flags.strip_prefix('-') {
            Some(digits) => (true, digits),
            None => (false, flags),
        };
        let width = match digits {
            "" => 0,
            digits => digits
                .parse()
                .ok()
                .filter(|width| *width <= WIDEST)
                .ok_or("too wide")?,
        };
        let zeros = digits.starts_with('0') && matches!(value, Value::Number(_));
        out.push_str(&match (left, zeros) {
            (true, _) => format!("{shown:<width$}"),
            (false, true) => match shown.strip_prefix('-') {
                Some(digits) => format!("-{digits:0>0$}", width.saturating_sub(1)),
                None => format!("{shown:0>width$}"),
            },
            (false, false) => format!("{shown:>width$}"),
        });
    }
    out.push_str(rest);
    match args.next() {
        None => Ok(out),
        Some(_) => Err("too many arguments for the format".to_owned()),
    }
}
