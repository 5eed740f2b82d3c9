//! Trusting the routes' local authority. `assets/trust.js` finds out whether this browser does, and opens the steps for its device.

use super::parts::{fold, head};
use crate::addresses::{for_browser, url};
use crate::view::View;
use maud::{Html, html};
use model::https::{AUTHORITY_PATH, Source};

/// Each device's ID for the script, its name, and its steps after the download.
const DEVICES: [(&str, &str, &[&str]); 6] = [
    (
        "ios",
        "iPhone and iPad",
        &[
            "Use Safari for the download, and allow the profile.",
            "In Settings, open Profile Downloaded, and install it.",
            "In Settings, General, About, Certificate Trust Settings, turn the authority on.",
        ],
    ),
    (
        "android",
        "Android",
        &[
            "Search Settings for \"CA certificate\".",
            "Choose Install anyway, and then the downloaded file.",
        ],
    ),
    (
        "mac",
        "Mac",
        &[
            "Open the downloaded file, which adds it to Keychain Access.",
            "Double-click the certificate there, open Trust, and choose Always Trust.",
        ],
    ),
    (
        "windows",
        "Windows",
        &[
            "Open the downloaded file, and choose Install Certificate.",
            "Place it in the store Trusted Root Certification Authorities.",
            "Restart the browser.",
        ],
    ),
    (
        "linux",
        "Chrome on Linux and ChromeOS",
        &[
            "Search the browser's settings for \"Manage certificates\".",
            "Import the downloaded file as a trusted authority for websites.",
        ],
    ),
    (
        "firefox",
        "Firefox on a computer",
        &[
            "Search its settings for \"View Certificates\".",
            "Under Authorities, import the downloaded file, and trust it to identify websites.",
        ],
    ),
];

/// Hidden until the script finds that this browser would warn.
pub(super) fn note() -> Html {
    html! {
        div.note.calm #untrusted data-note="trust" hidden {
            p { "This device does not trust the cluster's certificates yet, so apps open without encryption or with a warning." }
            div.buttons { a.button href="#/trust" { "Trust the cluster" } (super::notes::dismiss()) }
        }
    }
}

pub(super) fn place(view: &View<'_>) -> Html {
    let https = view.state.https.as_ref();
    let routes = https
        .into_iter()
        .flat_map(|https| for_browser(&https.routes, view.host));
    let local = routes
        .filter(|route| route.certificate.source == Some(Source::Local))
        .take(1);
    html! {
        (head("Trust the cluster", Some(("#/apps", "Apps")), html! {}))
        @if let Some(authority) = https.and_then(|https| https.authority.as_ref()) {
            p.note.well #trusted hidden { "This device trusts the cluster. Its apps open with HTTPS." }
            div.card {
                p { "The cluster signs the certificates of local names itself. Install its authority once on each device. It can't vouch for names of the internet." }
                a.button.first href=(AUTHORITY_PATH) { "Download the authority" }
                p.quiet { "Your device shows the name " (authority.name) " and the SHA-256 fingerprint " code { (authority.fingerprint) } "." }
                @for route in local { p.quiet { "Afterwards, try " a href=(url(route)) target="_blank" rel="noreferrer" data-encrypted { (route.name) } "." } }
            }
            @for (id, name, steps) in DEVICES {
                (fold(&format!("device-{id}"), name, html! { ol.numbered { @for step in steps { li { (step) } } } }))
            }
        } @else {
            p.none { "There is nothing to trust until an app has an address such as photos.local." }
        }
    }
}
