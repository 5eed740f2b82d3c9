//! The first page that a browser gets, before anybody has signed in: it shows nothing but the cluster's name.

use maud::{DOCTYPE, Markup, html};

/// `edition`: names the page's files. `encrypted`: the URL of the same page by HTTPS, if this board has that.
pub(crate) fn shell(name: &str, edition: &str, encrypted: Option<&str>) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" data-edition=(edition) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (name) }
                link rel="icon" href="/icon.svg" type="image/svg+xml";
                link rel="stylesheet" href="/page.css";
                script type="module" src="/page.js" {}
            }
            body {
                // Screen readers read out what appears in a region that is there already.
                div.news role="status" {
                    p #lost .lost.note hidden {}
                    p #begun .note.well hidden {}
                }
                form #entrance method="post" action="/login" hidden {
                    img src="/icon.svg" alt="";
                    h1 { (name) }
                    // Password managers look for a name.
                    input name="name" value=(name) autocomplete="username" hidden;
                    label {
                        "Password"
                        input type="password" name="password" autocomplete="current-password" required;
                    }
                    p #refusal .note.bad role="alert" hidden {}
                    button.first { "Sign in" }
                    p.quiet { "To see it, type " code { "bramble password" } " on a board, or connect a screen to one." }
                    @if let Some(url) = encrypted {
                        p #encrypt .quiet hidden {
                            "This connection is not encrypted. " a href=(url) { "Use HTTPS" }
                            ": your browser warns once, as it doesn't know this cluster."
                        }
                    }
                }
                div #page tabindex="-1" hidden {}
                dialog #panel aria-labelledby="panel-name" {
                    div #sheet {}
                    div.news role="status" {
                        p.lost.note hidden {}
                        p #said .note hidden {}
                    }
                }
                noscript { p.note { "This page needs JavaScript." } }
            }
        }
    }
}
