//! The consequences of a change for an app's [entrances](crate::entrances).
//!
//! | change | `admin` | `deploy` |
//! |---|---|---|
//! | opens more to the internet | caution; a question if it had a sign-in, or comes from a stored version | refusal |
//! | takes the label from a tunnel | question | refusal |
//! | removes an administrator's tunnel | | refusal |
//! | weakens or bypasses a sign-in for the LAN | caution | caution |
//! | exempts the LAN from a sign-in (`bramble.sign_in=internet`) | caution | caution |

use crate::entrances;
use management::{Audience, Consequence, ConsequenceKind, Entrance, EntranceKind, Verdict};
use model::{AccessRole, PortSpan, Service, first_names};
use spec::owner_settings::REACH_LABEL;
use spec::{LabelOptions, SIGN_IN_LABEL, TUNNEL_LABEL};
use state::View;
use std::collections::BTreeSet;

/// The consequences of the kinds `Exposure` and `SignInBypass`. `is_stored`: the change comes from a stored version.
pub(crate) fn consequences(
    before: &View,
    after: &View,
    app: &str,
    role: AccessRole,
    is_stored: bool,
) -> Vec<Consequence> {
    let (old_members, members) = (members_of(before, app), members_of(after, app));
    let tunnels = old_members.iter().filter(|old| spec::is_tunnel(old));
    let mut all: Vec<Consequence> = tunnels
        .filter_map(|tunnel| of_tunnel(tunnel, before, after, &members, role))
        .collect();
    let guarded = old_members
        .iter()
        .filter(|old| old.spec.labels.contains_key(SIGN_IN_LABEL));
    let guarded: Vec<(&Service, Vec<Entrance>)> = guarded.map(|old| (*old, entrances(before, old))).collect();
    for service in members {
        let previous = counterpart(before, service);
        if previous.is_some_and(|previous| previous.spec == service.spec) {
            continue;
        }
        let old = previous.map_or_else(Vec::new, |previous| entrances(before, previous));
        let new = entrances(after, service);
        // A sign-in belongs to the program, also if its service is renamed or its route moves to another service.
        let inherited = guarded.iter().filter(|(other, theirs)| {
            let is_renamed =
                previous.is_none() && counterpart(after, other).is_none() && has_same_program(other, service);
            let mut routes = theirs.iter().filter(|one| one.kind == EntranceKind::Route);
            is_renamed || routes.any(|route| new.iter().any(|one| one.name == route.name))
        });
        let guard = old
            .iter()
            .chain(inherited.flat_map(|(_, theirs)| theirs))
            .find(|one| one.sign_in.is_some());
        let exempt = guard.and_then(|one| one.sign_in.clone());
        let asked_lan = guard.is_some_and(|one| !one.lan_is_exempt);
        let change = Change {
            service,
            previous,
            old,
            new,
            exempt,
            asked_lan,
            role,
            is_stored,
        };
        all.extend(change.opening().or_else(|| change.weaker_sign_in()));
        all.extend(change.bypass());
    }
    all
}

fn members_of<'v>(view: &'v View, app: &str) -> Vec<&'v Service> {
    view.members_of(app).collect()
}

/// The same service in the other view, in whichever app.
fn counterpart<'v>(view: &'v View, service: &Service) -> Option<&'v Service> {
    let found = view
        .service(&service.id)
        .or_else(|| view.service_named(&service.spec.name));
    found.map(|found| &**found)
}

pub(super) fn has_same_program(one: &Service, other: &Service) -> bool {
    let [one, other] = [one, other].map(|service| model::Reference::lenient(service.spec.image()));
    one.familiar_name() == other.familiar_name()
}

fn has_open_reach(service: &Service) -> bool {
    !LabelOptions::checked(&service.spec.labels).reach.is_lan()
}

fn exposure(service: &Service, verdict: Verdict, subject: &str, text: String) -> Consequence {
    Consequence {
        service: Some(service.spec.name.clone()),
        ..Consequence::new(ConsequenceKind::Exposure, verdict, subject, text)
    }
}

fn refusal(service: &Service, subject: &str, what: &str, role: AccessRole) -> Consequence {
    let text = format!("access denied: {what}. That needs the role admin, and you have the role {role}");
    exposure(service, Verdict::Refusal, subject, text)
}

/// Nothing tells a tunnel that is created again without its label from any other service, so its removal is the step that needs `admin`.
fn of_tunnel(
    tunnel: &Service,
    before: &View,
    after: &View,
    members: &[&Service],
    role: AccessRole,
) -> Option<Consequence> {
    let similar = members
        .iter()
        .copied()
        .filter(|member| has_same_program(member, tunnel))
        .filter(|member| counterpart(before, member).is_none_or(|old| old.spec != member.spec));
    let successor =
        counterpart(after, tunnel).or_else(|| similar.max_by_key(|member| spec::is_tunnel(member)));
    let may_remove = role == AccessRole::Admin || spec::is_own_tunnel(&tunnel.spec.labels);
    // The role could remove a replacement of its own in a second step.
    let successor = successor.filter(|next| may_remove || !spec::is_own_tunnel(&next.spec.labels));
    if successor.map_or(may_remove, spec::is_tunnel) {
        return None;
    }
    let text = format!(
        "without the label {TUNNEL_LABEL}, a tunnel's clients count as the LAN, which opens all routes to the internet"
    );
    match (role, successor) {
        (AccessRole::Admin, _) => Some(exposure(successor?, Verdict::Question, TUNNEL_LABEL, text)),
        (_, Some(successor)) => Some(refusal(successor, TUNNEL_LABEL, &text, role)),
        (_, None) => Some(refusal(
            tunnel,
            TUNNEL_LABEL,
            &format!("this removes an administrator's tunnel; {text}"),
            role,
        )),
    }
}

/// A new or changed service, with its entrances before and after.
struct Change<'a> {
    service: &'a Service,
    previous: Option<&'a Service>,
    old: Vec<Entrance>,
    new: Vec<Entrance>,
    /// Present if its program had a sign-in: the paths that were exempt.
    exempt: Option<Vec<String>>,
    /// True if that sign-in asked the LAN too.
    asked_lan: bool,
    role: AccessRole,
    is_stored: bool,
}

impl Change<'_> {
    /// The label counts even without an entrance: it would open the next route or port.
    fn gains_reach(&self) -> bool {
        has_open_reach(self.service) && !self.previous.is_some_and(has_open_reach)
    }

    fn loses_proof(&self, entrance: &Entrance) -> bool {
        asks_less(entrance, self.exempt.as_deref())
    }

    fn opening(&self) -> Option<Consequence> {
        let is_open = |one: &&Entrance| one.audience == Audience::Internet;
        let was_open: Vec<&Entrance> = self.old.iter().filter(is_open).collect();
        let opened = self
            .new
            .iter()
            .filter(is_open)
            .filter(|new| !was_open.iter().any(|old| covers(old, new)));
        // Whole networks are access to the board, and are reviewed as that. Only a lost sign-in is news here.
        let opened: Vec<&Entrance> = opened
            .filter(|new| new.target.is_some() || self.role == AccessRole::Admin && self.loses_proof(new))
            .collect();
        let was_guarded = opened.iter().any(|new| new.is_bypass || self.loses_proof(new));
        let (subject, cause) = match opened.first() {
            _ if self.gains_reach() => (REACH_LABEL, format!("{REACH_LABEL}=internet")),
            Some(first) if was_guarded && !first.is_bypass => {
                (SIGN_IN_LABEL, format!("this change of {SIGN_IN_LABEL}"))
            }
            Some(first) => (subject_of(first), first.title()),
            None => return None,
        };
        if self.role != AccessRole::Admin {
            return Some(refusal(
                self.service,
                subject,
                &format!("{cause} opens a service to the internet"),
                self.role,
            ));
        }
        let text = match opened.is_empty() {
            true => format!("{cause} opens its future routes and ports to the internet"),
            false => format!("this opens it to the internet at {}", described(&opened)),
        };
        let verdict = if was_guarded || self.is_stored {
            Verdict::Question
        } else {
            Verdict::Caution
        };
        Some(exposure(self.service, verdict, subject, text))
    }

    /// A sign-in that is removed, no longer asks the LAN, or has more exempt paths. Ports beside a sign-in that stays are for [`Self::bypass`].
    fn weaker_sign_in(&self) -> Option<Consequence> {
        let has_routes = self.new.iter().any(|new| new.kind == EntranceKind::Route);
        let weaker = self.new.iter().filter(|new| {
            self.asked_lan && new.lan_is_exempt
                || new.audience == Audience::Lan
                    && (new.kind == EntranceKind::Route || !has_routes)
                    && self.loses_proof(new)
        });
        let weaker: Vec<&Entrance> = weaker.collect();
        let text = format!(
            "its sign-in guards less than before: the LAN reaches it at {}",
            described(&weaker)
        );
        (!weaker.is_empty()).then(|| exposure(self.service, Verdict::Caution, SIGN_IN_LABEL, text))
    }

    fn bypass(&self) -> Option<Consequence> {
        let known: BTreeSet<&String> = self
            .old
            .iter()
            .filter(|old| old.is_bypass)
            .map(|old| &old.name)
            .collect();
        let bypasses = self
            .new
            .iter()
            .filter(|new| new.is_bypass && new.audience == Audience::Lan && !known.contains(&new.name));
        let bypasses: Vec<&Entrance> = bypasses.collect();
        let subject = subject_of(bypasses.first()?);
        let titles: Vec<String> = bypasses.iter().map(|one| one.title()).collect();
        let text = format!(
            "everybody on the LAN gets past the sign-in at {}, which its routes don't need",
            first_names(&titles)
        );
        Some(Consequence {
            kind: ConsequenceKind::SignInBypass,
            ..exposure(self.service, Verdict::Caution, subject, text)
        })
    }
}

/// The part of an entrance's name that a compose file has too.
fn subject_of(entrance: &Entrance) -> &str {
    let name = entrance.name.trim_end_matches(".local");
    name.split('/').next().unwrap_or(name)
}

fn described(entrances: &[&Entrance]) -> String {
    let phrases: Vec<String> = entrances
        .iter()
        .map(|one| format!("{} ({})", one.title(), one.proof()))
        .collect();
    first_names(&phrases)
}

/// True if a URL's path is one of these paths, or lies below one.
pub(super) fn is_below(path: &str, others: &[String]) -> bool {
    let mut rests = others
        .iter()
        .filter_map(|other| path.strip_prefix(other.as_str()));
    rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// True if the entrance lets in a request that a sign-in with these exempt paths would stop.
fn asks_less(entrance: &Entrance, exempt: Option<&[String]>) -> bool {
    let Some(exempt) = exempt else {
        return false;
    };
    entrance
        .sign_in
        .as_ref()
        .is_none_or(|paths| !paths.iter().all(|path| is_below(path, exempt)))
}

/// True if `old` let in all requests that `new` does.
fn covers(old: &Entrance, new: &Entrance) -> bool {
    let is_same = old.name == new.name && old.target == new.target;
    old.kind == new.kind && (is_same || is_in_range(old, new)) && !asks_less(new, old.sign_in.as_deref())
}

fn is_in_range(range: &Entrance, part: &Entrance) -> bool {
    let ports = |one: &Entrance| {
        let span = PortSpan::parse(&one.name)?;
        Some((span, span.first.wrapping_sub(one.target?)))
    };
    ports(range)
        .zip(ports(part))
        .is_some_and(|((whole, shift), (some, own_shift))| {
            shift == own_shift && whole.contains(some.protocol, some.first) && some.last <= whole.last
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use AccessRole::{Admin, Deploy};
    use Verdict::{Caution, Question, Refusal};
    use serde_json::json;

    /// `web route=wiki open guarded 8200:80; db`: services of one app, with labels and ports.
    fn view(services: &str) -> View {
        let mut all = state::Transaction::new();
        all.create(model::Cluster::default());
        for service in services.split_terminator("; ") {
            let mut words = service.split(' ');
            let name = words.next().unwrap();
            let (mut labels, mut ports, mut networks) =
                (json!({ model::STACK_LABEL: "app" }), Vec::new(), Vec::new());
            for word in words {
                match (word, word.split_once('=')) {
                    ("open", _) => labels[REACH_LABEL] = "internet".into(),
                    ("guarded", _) => labels[SIGN_IN_LABEL] = "true".into(),
                    ("host", _) => networks.push(json!({ "Target": "host" })),
                    (_, Some((label, value))) => labels[format!("bramble.{label}")] = value.into(),
                    _ => {
                        let parts: Vec<&str> = word.split(':').collect();
                        let (span, target) = (
                            PortSpan::parse(parts[0]).unwrap(),
                            parts[1].parse::<u16>().unwrap(),
                        );
                        ports.push(json!({
                            "PublishedPort": span.first, "BrambleFollowing": span.last - span.first, "Protocol": span.protocol,
                            "TargetPort": target, "PublishMode": parts.get(2),
                        }));
                    }
                }
            }
            let template = json!({ "ContainerSpec": { "Image": "wiki" }, "Networks": networks });
            let spec = json!({ "Name": name, "Labels": labels, "TaskTemplate": template, "EndpointSpec": { "Ports": ports } });
            all.create(Service {
                id: name.into(),
                spec: serde_json::from_value(spec).unwrap(),
                ..Service::default()
            });
        }
        View::default().apply(1, &all).unwrap()
    }

    /// Checks the strictest verdicts for an administrator, an administrator's rollback, and the role deploy.
    fn check(changes: &[(&str, &str)], expected: [Option<Verdict>; 3]) {
        for (before, after) in changes {
            let verdicts = [(Admin, false), (Admin, true), (Deploy, false)].map(|(role, is_stored)| {
                let all = consequences(&view(before), &view(after), "app", role, is_stored);
                all.into_iter().map(|one| one.verdict).max()
            });
            assert_eq!(verdicts, expected, "{before} → {after}");
        }
    }

    #[test]
    fn changes_that_open_nothing_have_no_consequence() {
        let changes = [
            ("", "web route=a 81:80"),
            ("", "web host"),
            ("web route=a open sign_in=internet", "web route=a open guarded"),
            (
                "web route=a open sign_in=internet",
                "web route=a open sign_in=internet 81:80",
            ),
            ("", "web tunnel=true"),
            ("web tunnel=true", "renamed tunnel=true"),
            ("web route=a,b open 81:80", "web route=a open"),
            ("web route=a open", "web route=a open guarded"),
            ("web open 5000-5099:6000", "web open 5010:6010"),
            (
                "web route=a:80 open guarded",
                "web route=a:80 open guarded 22:22 81/udp:80",
            ),
            ("web route=a guarded 81:80", "web route=b guarded 81:80"),
            (
                "web route=a open guarded sign_in.except=/api",
                "web route=a open guarded sign_in.except=/api/v1",
            ),
        ];
        check(&changes, [None; 3]);
    }

    #[test]
    fn only_administrators_open_more_to_the_internet() {
        let changes = [
            ("", "web open"),
            ("web route=a guarded", "web route=a guarded open"),
            (
                "web route=a sign_in=internet",
                "web route=a sign_in=internet open",
            ),
            ("web route=a open", "web route=a,b open"),
            ("web route=a open", "web route=a:9000 open"),
            ("web route=a open", "web route=a open 81:80"),
            ("web open 81:80:host", "web open 81:80"),
            ("web open 5000-5099:6000", "web open 5010:22"),
            ("web route=a open; db", "web; db route=a open"),
        ];
        check(&changes, [Some(Caution), Some(Question), Some(Refusal)]);
    }

    #[test]
    fn opening_what_was_guarded_is_a_question() {
        let guarded = "web route=a open guarded sign_in.except=/api 81:80";
        let changes = [
            (guarded, "web route=a open"),
            ("web route=a open sign_in=internet", "web route=a open"),
            (guarded, "web route=a open guarded sign_in.except=/apis"),
            (guarded, "web route=a open sign_in=internet sign_in.except=/apis"),
            (guarded, "web route=a open sign_in=internet 80:80"),
            (guarded, "web open 81:80"),
            (guarded, "web route=a open guarded 80:80"),
            (guarded, "renamed route=b open"),
            (guarded, "web; front route=a open"),
            ("web tunnel=true", "web tunnel=false"),
            ("web tunnel=true", "renamed"),
        ];
        check(&changes, [Some(Question), Some(Question), Some(Refusal)]);
        check(&[(guarded, "web host")], [Some(Question), Some(Question), None]);
        check(&[("web tunnel=true", "")], [None, None, Some(Refusal)]);
    }

    #[test]
    fn less_proof_on_the_lan_is_a_caution() {
        let changes = [
            ("web route=a open guarded", "web route=a"),
            ("web route=a guarded", "web 81:80"),
            ("web route=a open guarded", "web route=a open sign_in=internet"),
            ("web route=a 81:3001", "web route=a 81:3001 guarded"),
            ("", "web route=a:3001 guarded 4000-4099:3000:host"),
        ];
        check(&changes, [Some(Caution); 3]);
    }

    #[test]
    fn entrances_say_who_gets_in_and_with_what_proof() {
        let view = view(
            "web route=a open guarded 81:80; vpn open 53/udp:53; guest network_of=vpn; edge tunnel=true",
        );
        let all = ["web", "guest", "edge"]
            .into_iter()
            .flat_map(|name| entrances(&view, view.service_named(name).unwrap()));
        let lines: Vec<String> = all
            .map(|one| [one.title(), one.clients(), one.proof()].join(" | "))
            .collect();
        assert_eq!(
            lines,
            [
                "a.local | the internet by IPv6, port forwarding, the tunnel edge | sign-in",
                "port 81 | the LAN | leads past the sign-in",
                "the network of vpn | the internet by IPv6 | no sign-in",
            ]
        );
    }
}
