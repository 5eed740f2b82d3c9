//! The variables of a template while it is evaluated.

use super::value::Value;
use std::collections::BTreeMap;

/// Variables in nested scopes. A lookup does not scan them: a template may declare tens of thousands.
#[derive(Default)]
pub(super) struct Variables<'a> {
    /// The values of each name, the innermost last.
    values: BTreeMap<&'a str, Vec<Value>>,
    /// The names in the order of their declarations.
    declared: Vec<&'a str>,
}

impl<'a> Variables<'a> {
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.values.get(name)?.last()
    }

    /// Declares a variable, or assigns to it. An assignment to an unknown name declares it too.
    pub fn set(&mut self, name: &'a str, value: Value, declares: bool) {
        let values = self.values.entry(name).or_default();
        match values.last_mut() {
            Some(old) if !declares => *old = value,
            _ => {
                values.push(value);
                self.declared.push(name);
            }
        }
    }

    /// Begins a scope, for [`Self::leave`].
    pub fn scope(&self) -> usize {
        self.declared.len()
    }

    /// Drops the variables that were declared since the scope began.
    pub fn leave(&mut self, scope: usize) {
        for name in self.declared.drain(scope..) {
            self.values.get_mut(name).and_then(Vec::pop);
        }
    }
}
