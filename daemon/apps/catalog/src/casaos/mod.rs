//! Reads an app in CasaOS's format: a compose file with a description under `x-casaos`. Pure.
//!
//! The result is a file in the style of Bramble's own apps, whose variables are its questions. The names of its folders and variables are on
//! users' cards: with another name, an app's next file would get an empty volume or a new password.

mod board;
mod page;
mod passwords;
mod service;
#[cfg(test)]
mod tests;
mod texts;
mod variables;
mod yaml;

use management::catalog::{AnswerKind, AppDescription, CatalogEntry, Listing, Question};
use serde_json::{Map, Value as Json};
use service::Service;
use yaml::{items, members, text};

const MAX_NAME: usize = 40;
const MAX_SERVICES: usize = 50;
/// Of all services together. The search for passwords compares each variable with every other.
const MAX_VARIABLES: usize = 2000;
/// Of the file without its descriptions.
const MAX_FILE: usize = 128 << 10;

/// An app during its conversion.
struct App {
    name: String,
    services: Vec<Service>,
    /// The file's other keys, such as `networks` and `configs`.
    rest: Json,
    /// The questions beyond those that all apps share.
    questions: Vec<Question>,
    steps: Vec<String>,
}

/// The entry of the app in this folder of a store, or the reason for skipping the app.
pub(crate) fn read(folder: &str, compose: &str) -> Result<CatalogEntry, String> {
    let mut file = yaml::parse(compose)?;
    let about = file.get_mut("x-casaos").map(Json::take).filter(Json::is_object);
    let about = about.ok_or("its file has no description under x-casaos")?;
    let mut names = [slug(&text(&file["name"])), slug(folder)].into_iter();
    let name = names
        .find(|name| !name.is_empty())
        .ok_or("its name has no Latin letter or digit")?;
    yaml::edit_strings(&mut file, &mut |text| *text = variables::resolve(text, &name));
    let mut app = App::new(name, &file)?;
    let tips = texts::tips(&about);
    let listing = app.listing(&about);
    page::add(&mut app, &about);
    passwords::replace(&mut app, &format!("{} {}", tips.join(" "), text(&about["index"])))?;
    board::adapt(&mut app);
    variables::ask(&mut app);
    app.steps.extend(tips);
    let mut links = ["docs", "website", "repo"]
        .into_iter()
        .map(|key| text(&about[key]));
    Ok(CatalogEntry {
        listing,
        description: texts::paragraphs(&about["description"]).join("\n\n"),
        docs: links
            .find(|link| link.starts_with("https://") || link.starts_with("http://"))
            .unwrap_or_default(),
        ..app.into_entry()?
    })
}

/// A name that suits an app, a host and a folder.
fn slug(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    let mut slug = Vec::from_iter(words.filter(|word| !word.is_empty()))
        .join("-")
        .to_lowercase();
    slug.truncate(MAX_NAME);
    slug.trim_end_matches('-').to_owned()
}

fn reserved_mb(service: &Service) -> Option<u32> {
    let size = text(&service.rest["deploy"]["resources"]["reservations"]["memory"]).to_lowercase();
    let (number, unit) = size.split_at(size.find(char::is_alphabetic).unwrap_or(size.len()));
    let power = match unit.chars().next() {
        Some('g') => 1,
        Some('m') => 0,
        Some('k') => -1,
        _ => -2,
    };
    Some((number.trim().parse::<f64>().ok()? * 1024_f64.powi(power)) as u32)
}

impl App {
    fn new(name: String, file: &Json) -> Result<Self, String> {
        let services = members(&file["services"]).map(|(name, service)| Service::read(name, service));
        let services = services.collect::<Result<Vec<_>, _>>()?;
        if services.is_empty() {
            return Err("its file has no service".to_owned());
        }
        let is_kept = |key: &str| !key.starts_with("x-") && !["name", "services", "version"].contains(&key);
        let rest = members(file).filter(|(key, value)| is_kept(key) && !value.is_null());
        let rest: Map<String, Json> = rest.map(|(key, value)| (key.clone(), value.clone())).collect();
        let app = Self {
            name,
            services,
            rest: rest.into(),
            questions: Vec::new(),
            steps: Vec::new(),
        };
        if app.services.len() > MAX_SERVICES
            || app.environment().count() > MAX_VARIABLES
            || app.to_json().to_string().len() > MAX_FILE
        {
            return Err("its file is too large".to_owned());
        }
        Ok(app)
    }

    /// Each variable of each service, with its value.
    fn environment(&self) -> impl Iterator<Item = (&Service, &str, &str)> {
        self.services.iter().flat_map(|service| {
            service
                .environment
                .iter()
                .map(move |(name, value)| (service, name.as_str(), value.as_str()))
        })
    }

    fn asks(&self, variable: &str) -> bool {
        self.questions.iter().any(|question| question.name == variable)
    }

    /// Asks for a value that may stay empty.
    fn ask_setting(&mut self, variable: &str) {
        if !self.asks(variable) {
            let label = format!("{variable} (optional)");
            self.questions
                .push(Question::new(variable, AnswerKind::Setting, &label, None));
        }
    }

    fn listing(&self, about: &Json) -> Listing {
        let line = |key: &str| texts::paragraphs(&about[key]).into_iter().next();
        Listing {
            name: self.name.clone(),
            title: line("title").unwrap_or_else(|| self.name.clone()),
            summary: line("tagline")
                .or_else(|| line("description"))
                .unwrap_or_default(),
            category: text(&about["category"]),
            words: text(&about["developer"]),
            memory_mb: self
                .services
                .iter()
                .filter_map(reserved_mb)
                .fold(0, u32::saturating_add),
            architectures: items(&about["architectures"]).iter().map(text).collect(),
            obstacle: self.services.iter().find_map(board::obstacle),
            ..Listing::default()
        }
    }

    fn to_json(&self) -> Json {
        let mut file = self.rest.clone();
        let services = self.services.iter().cloned();
        file["services"] = services
            .map(|service| (service.name.clone(), service.into_json()))
            .collect();
        file
    }

    /// The names of the services that become jobs: by their mode, or because another service waits for their end.
    fn jobs(&self) -> Vec<String> {
        let is_awaited = |name: &str| {
            let mut dependencies = self.services.iter().map(|other| &other.rest["depends_on"][name]);
            dependencies.any(|dependency| dependency["condition"] == "service_completed_successfully")
        };
        self.services
            .iter()
            .filter(|service| {
                text(&service.rest["deploy"]["mode"]).ends_with("-job") || is_awaited(&service.name)
            })
            .map(|service| service.name.clone())
            .collect()
    }

    fn into_entry(mut self) -> Result<CatalogEntry, String> {
        let jobs = self.jobs();
        for service in &mut self.services {
            // The cluster refuses this label on a job.
            if !jobs.contains(&service.name) {
                service.label("bramble.update", "notify");
            }
            service.turn_reservation_into_estimate();
        }
        let mut entry = AppDescription::default().entry(&self.name, &yaml::print(&self.to_json())?);
        entry
            .questions
            .retain(|usual| variables::USUAL.contains(&usual.name.as_str()) && !self.asks(&usual.name));
        entry.questions.append(&mut self.questions);
        entry.steps = self.steps;
        Ok(entry)
    }
}
