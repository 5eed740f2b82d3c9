//! Starting a service: a form becomes the specification that `docker service create` would send. Pure.

use crate::image::Image;
use crate::refusal::{Refusal, at};
use model::errdefs::Error;
use model::errdefs::Reason;
use model::{BindOptions, Mount};
use serde::Deserialize;
use serde_json::{Value, json};

/// The form. All fields are text, because they may be empty.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Start {
    pub image: String,
    name: String,
    copies: String,
    /// The port at which the program listens in its container.
    inside: String,
    /// The port that the boards publish.
    outside: String,
    /// As for `docker run --volume`, one per line.
    volumes: String,
    /// Environment variables, one per line.
    environment: String,
    /// See [`crate::consent::AGREED`].
    pub agreed: Option<String>,
}

impl Start {
    /// The specification for the Engine API. `image`: the form's image, resolved.
    ///
    /// # Errors
    /// If a field cannot be read.
    pub fn spec(&self, image: &Image) -> Result<Value, Refusal> {
        let copies = number(&self.copies, "number of replicas")?.unwrap_or(1);
        let (inside, outside) = (number(&self.inside, "port")?, number(&self.outside, "port")?);
        let port = inside.or(outside).map(|target| {
            json!({ "Protocol": "tcp", "TargetPort": target, "PublishedPort": outside.unwrap_or(target), "PublishMode": "ingress" })
        });
        let mounts = lines(&self.volumes).map(mount).collect::<Result<Vec<_>, _>>();
        let mounts = mounts.map_err(at("volumes"))?;
        let variables = lines(&self.environment).map(variable);
        let variables = variables
            .collect::<Result<Vec<_>, _>>()
            .map_err(at("environment"))?;
        // On another board its volumes would be empty.
        let labels = (!mounts.is_empty()).then(|| json!({ "bramble.volume_affinity": "true" }));
        Ok(json!({
            "Name": self.name.trim(),
            "Labels": labels,
            "TaskTemplate": {
                // The docker command sends no empty lists: its next update would replace the tasks because of them.
                "ContainerSpec": {
                    "Image": image.name,
                    "Env": Some(variables).filter(|all| !all.is_empty()),
                    "Mounts": Some(mounts).filter(|all| !all.is_empty()),
                },
                "Placement": { "Platforms": image.platforms },
            },
            "Mode": { "Replicated": { "Replicas": copies } },
            "EndpointSpec": { "Ports": port.into_iter().collect::<Vec<_>>() },
        }))
    }

    /// Attributes the Engine API's error for the specification to a field.
    pub fn refusal(&self, error: Error) -> Refusal {
        if error.is(Reason::InvalidName) {
            let suggestion = apps::suggest_name(&self.name);
            return at("name")(Error::Invalid(format!(
                "A name has only letters, digits, dashes and underscores. Try {suggestion}."
            )));
        }
        let field = match (error.reason(), error.kind()) {
            (_, Error::Conflict(_)) => Some("name"),
            (Some(Reason::InvalidMount), _) => Some("volumes"),
            _ => None,
        };
        Refusal { error, field }
    }
}

/// A field's non-empty lines.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty())
}

/// A volume, or a folder on the board. As for any service, the folder must exist: an empty folder created on another board would hide the
/// data.
fn mount(line: &str) -> Result<Mount, Error> {
    if line.starts_with(['.', '~', '$']) {
        return Err(Error::Invalid(format!(
            "invalid volume specification: '{line}': a folder cannot be relative here. Use a volume name, \
             such as data:/data, or the full path of a folder on a board."
        )));
    }
    let mount = spec::volume_option(line)?;
    let options = mount.bind_options.map(|options| BindOptions {
        create_mountpoint: None,
        ..options
    });
    Ok(Mount {
        bind_options: options.filter(|options| *options != BindOptions::default()),
        ..mount
    })
}

/// A variable with its value.
pub(crate) fn variable(line: &str) -> Result<&str, Error> {
    let name = line.split_once('=').map(|(name, _)| name);
    let is_name = |name: &str| !name.is_empty() && !name.contains(char::is_whitespace);
    match name.is_some_and(is_name) {
        true => Ok(line),
        false => Err(Error::Invalid(format!("invalid environment variable: {line}"))),
    }
}

/// A number in a field; none if the field is empty.
fn number(text: &str, what: &str) -> Result<Option<u16>, Error> {
    match text.trim() {
        "" => Ok(None),
        text => text
            .parse()
            .map(Some)
            .map_err(|_| Error::Invalid(format!("\"{text}\" is not a valid {what}."))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(copies: &str, inside: &str, outside: &str) -> Start {
        Start {
            copies: copies.to_owned(),
            inside: inside.to_owned(),
            outside: outside.to_owned(),
            ..Start::default()
        }
    }

    #[test]
    fn fields_that_are_empty_have_their_usual_meaning() {
        let image = Image {
            name: "nginx".to_owned(),
            ..Image::default()
        };
        let spec = start("", "", "").spec(&image).unwrap();
        assert_eq!(spec["TaskTemplate"]["ContainerSpec"]["Image"], "nginx");
        assert_eq!(spec["Mode"]["Replicated"]["Replicas"], 1);
        assert_eq!(spec["EndpointSpec"]["Ports"], json!([]));
        for (inside, outside, ports) in [
            ("80", "", (80, 80)),
            ("80", "8080", (80, 8080)),
            ("", "81", (81, 81)),
        ] {
            let spec = start("2", inside, outside).spec(&image).unwrap();
            let port = &spec["EndpointSpec"]["Ports"][0];
            assert_eq!(
                (&port["TargetPort"], &port["PublishedPort"]),
                (&json!(ports.0), &json!(ports.1))
            );
        }
    }

    #[test]
    fn volumes_and_variables_are_lines() {
        let form = Start {
            volumes: "data:/data\r\n\n /srv:/srv:ro ".to_owned(),
            environment: "TZ=Europe/London\nSAYS=a = b\n".to_owned(),
            ..Start::default()
        };
        let spec = form.spec(&Image::default()).unwrap();
        let container = &spec["TaskTemplate"]["ContainerSpec"];
        assert_eq!(container["Env"], json!(["TZ=Europe/London", "SAYS=a = b"]));
        let mounts = json!([
            { "Type": "volume", "Source": "data", "Target": "/data" },
            { "Type": "bind", "Source": "/srv", "Target": "/srv", "ReadOnly": true },
        ]);
        assert_eq!(container["Mounts"], mounts);
        assert_eq!(spec["Labels"]["bramble.volume_affinity"], "true");
        let without = start("", "", "").spec(&Image::default()).unwrap();
        let container = &without["TaskTemplate"]["ContainerSpec"];
        assert!(container["Env"].is_null() && container["Mounts"].is_null() && without["Labels"].is_null());
    }

    #[test]
    fn a_wrong_line_is_refused_in_docker_s_words() {
        let refused = |volumes: &str, environment: &str| {
            let form = Start {
                volumes: volumes.to_owned(),
                environment: environment.to_owned(),
                ..Start::default()
            };
            form.spec(&Image::default()).unwrap_err().error.to_string()
        };
        let volume = refused("data:/data\ndata:x", "");
        assert!(
            volume.starts_with("invalid volume specification: 'data:x'"),
            "{volume}"
        );
        for line in ["TZ", "=x", "MY TZ=x"] {
            assert_eq!(refused("", line), format!("invalid environment variable: {line}"));
        }
    }

    #[test]
    fn what_is_no_number_is_named() {
        for wrong in [start("two", "", ""), start("", "99999", "")] {
            let refused = wrong.spec(&Image::default()).map_err(|refusal| refusal.error);
            assert!(matches!(refused, Err(Error::Invalid(_))), "{wrong:?}");
        }
    }

    #[test]
    fn the_field_follows_from_the_reason_whatever_the_message() {
        let field = |error: Error| Start::default().refusal(error).field;
        assert_eq!(field(Error::exists("any words")), Some("name"));
        assert_eq!(
            field(Error::invalid("any words").because(Reason::InvalidName)),
            Some("name")
        );
        assert_eq!(
            field(Error::invalid("any words").because(Reason::InvalidMount)),
            Some("volumes")
        );
        assert_eq!(field(Error::invalid("name of a volume")), None);
    }
}
