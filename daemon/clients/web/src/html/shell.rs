//! The page before sign-in. It reveals only the cluster's name.

use maud::{DOCTYPE, Html, html};

/// `edition`: the version of the page's assets. `encrypted`: the page's HTTPS URL, if this board serves HTTPS.
pub(crate) fn shell(name: &str, edition: &str, encrypted: Option<&str>) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" data-edition=(edition) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (name) " · Bramble" }
                link rel="icon" href="/icon.svg" type="image/svg+xml";
                link rel="stylesheet" href="/page.css";
                script type="module" src="/start.js" {}
            }
            body {
                // Screen readers only announce changes in a live region that already exists.
                div.news role="status" {
                    p #lost .note hidden {}
                    p #said .note hidden {}
                }
                div #uploads .note.calm role="region" aria-label="Uploads" hidden { p {} meter aria-hidden="true" {} button.plain type="button" {} }
                div #entrance role="main" hidden { (guestpages::SPRIG) (sign_in(name, encrypted)) }
                div #page hidden {}
                noscript { p.note { "This page needs JavaScript." } }
            }
        }
    }
}

fn sign_in(name: &str, encrypted: Option<&str>) -> Html {
    html! {
        form.fields method="post" action="/login" {
            img src="/icon.svg" alt="";
            div { h1 { (name) } p.quiet { "Administration of this Bramble cluster" } }
            // Password managers look for a name.
            input name="name" value=(name) autocomplete="username" hidden;
            label {
                "Password"
                input type="password" name="password" autocomplete="current-password" required;
            }
            p #refusal .note.bad role="alert" hidden {}
            button.first { "Sign in" }
            p.quiet {
                "On a new cluster, it is the password that you typed into Imager. Otherwise run " code { "bramble password" }
                " on a board, or connect a screen. To reset it, put " code { "new-password" } " into a card's " code { "bramble.toml" } "."
            }
            p.quiet { a href=(crate::manual::HOME) { "Read the manual" } }
            p.quiet { "Looking for your apps? An administrator can put them on a page without a password, under Settings, Household." }
            @if let Some(url) = encrypted {
                p #encrypt .quiet hidden {
                    "This connection is not encrypted. " a href=(url) { "Use HTTPS" }
                    ": your browser will warn once, because it does not know this cluster's certificate."
                }
            }
        }
    }
}
