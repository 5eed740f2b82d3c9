//! Bramble's own format of an app: a compose file, whose variables are its questions, and a description beside it.

use super::{AnswerKind as Kind, CatalogEntry, Listing, Question};
use crate::rollout::is_newer;
use serde::Deserialize;

const WEB_PORT: &str = "Port without a sign-in, for devices that can't use the address (optional)";
/// The volume of the ready app Samba, which is the usual library of players.
const SAMBA_FILES: &str = "samba_files";

/// The content of `NAME.toml`. Unknown keys are ignored, as they may be those of a later release.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct AppDescription {
    title: Option<String>,
    summary: String,
    description: String,
    category: String,
    words: String,
    docs: String,
    architectures: Vec<String>,
    min_release: Option<String>,
    /// The default of `ADDRESS`, without `.local`.
    host: Option<String>,
    /// The default of `PORT`. None for a port that leads where the route does.
    port: Option<u16>,
    port_label: Option<String>,
    stays_awake: Option<String>,
    steps: Vec<String>,
}

impl AppDescription {
    /// The entry of the app with this name and compose file.
    pub fn entry(self, name: &str, file: &str) -> CatalogEntry {
        let sizes = file.split("memory: ").skip(1);
        let sizes = sizes.filter_map(|rest| rest.split_once('M')?.0.parse::<u32>().ok());
        CatalogEntry {
            questions: self.questions(name, file),
            listing: Listing {
                name: name.to_owned(),
                title: self.title.unwrap_or_else(|| name.to_owned()),
                summary: self.summary,
                category: self.category,
                words: self.words,
                memory_mb: sizes.fold(0, u32::saturating_add),
                architectures: self.architectures,
                obstacle: self
                    .min_release
                    .filter(|needed| is_newer(needed, env!("CARGO_PKG_VERSION")))
                    .map(|needed| format!("it needs release {needed} of Bramble")),
                ..Listing::default()
            },
            description: self.description,
            docs: self.docs,
            needs: file.contains(SAMBA_FILES).then(|| "samba".to_owned()),
            steps: self.steps,
            stays_awake: self.stays_awake,
            file: file.to_owned(),
            catalog_release: None,
        }
    }

    fn questions(&self, app: &str, file: &str) -> Vec<Question> {
        let address = format!("{}.local", self.host.as_deref().unwrap_or(app));
        let port = self.port.map(|port| port.to_string());
        let usual_label = if port.is_some() { "Port" } else { WEB_PORT };
        let port_label = self.port_label.as_deref().unwrap_or(usual_label);
        let library = file.contains(SAMBA_FILES).then_some(SAMBA_FILES);
        let known = [
            ("ADDRESS", Kind::Address, "Address", Some(address.as_str())),
            ("PORT", Kind::Port, port_label, port.as_deref()),
            ("USERNAME", Kind::Text, "User name", Some("admin")),
            ("PASSWORD", Kind::Password, "Password", None),
            ("OPEN_SIGNUPS", Kind::Switch, "Anyone may sign up", Some("true")),
            ("STICK", Kind::Stick, "Zigbee or Z-Wave stick", None),
            ("TZ", Kind::Zone, "Time zone", Some("UTC")),
            ("LIBRARY", Kind::Text, "Share or volume with its library", library),
            ("BOARD", Kind::Board, "Board that stores its data", None),
            (
                "DATABASE_PASSWORD",
                Kind::Generated,
                "Password of its database",
                None,
            ),
            ("SECRET_KEY", Kind::Generated, "Secret key", None),
            ("TOKEN", Kind::Token, "Token from your account", None),
            (
                "FLOATING_ADDRESS",
                Kind::FloatingAddress,
                "The cluster's floating address",
                None,
            ),
        ];
        let is_used = |name: &str| {
            ["}", ":-"]
                .iter()
                .any(|end| file.contains(&format!("${{{name}{end}")))
        };
        known
            .into_iter()
            .filter(|(name, ..)| is_used(name))
            .map(|(name, kind, label, default)| Question::new(name, kind, label, default))
            .collect()
    }
}
