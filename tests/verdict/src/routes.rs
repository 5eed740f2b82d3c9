//! The routes of an axum router, for tests that must have a row for each. axum lists them only in its `Debug` output.

use std::collections::BTreeSet;
use std::fmt::Debug;

const METHODS: [&str; 9] = [
    "get", "head", "delete", "options", "patch", "post", "put", "trace", "connect",
];

/// Lines such as `GET /nodes/{id}`. The method is `ANY` for a route that names none.
///
/// # Panics
/// If axum prints its routers in another way.
pub fn routes_of(router: &impl Debug) -> BTreeSet<String> {
    let text = format!("{router:?}");
    let parts = text
        .split_once("fallback_router")
        .and_then(|(own, _)| own.split_once("paths: "));
    let Some((handlers, paths)) = parts else {
        panic!("no routes in {text}");
    };
    let mut routes = BTreeSet::new();
    for entry in paths.split("RouteId(").skip(1) {
        let id = entry.split(')').next().unwrap_or_default();
        let path = entry.split('"').nth(1).unwrap_or_default();
        let mut of_ids = handlers.split("RouteId(");
        let Some(handler) = of_ids.find(|handler| handler.starts_with(&format!("{id})"))) else {
            panic!("no handler of {path} in {text}");
        };
        let has = |method: &&str| {
            handler.contains(&format!(" {method}: ")) && !handler.contains(&format!(" {method}: None"))
        };
        let mut methods: Vec<&str> = METHODS.into_iter().filter(has).collect();
        if methods.is_empty() {
            methods.push("any");
        }
        routes.extend(
            methods
                .iter()
                .map(|method| format!("{} {path}", method.to_uppercase())),
        );
    }
    assert!(!routes.is_empty(), "no routes in {text}");
    routes
}
