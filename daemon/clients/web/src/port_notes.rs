//! What the switches for a service's sign-in and reach mean for its published ports.

use model::{PortConfig, ServiceSpec};
use spec::PortExposure;
use spec::owner_settings::REACH_LABEL;

fn ports(spec: &ServiceSpec, is_meant: fn(&PortExposure, &PortConfig) -> bool) -> Option<String> {
    let (exposure, all) = (PortExposure::of(spec), model::fold_ports(spec.ports()));
    let meant = all.iter().filter(|port| is_meant(&exposure, port));
    let names: Vec<String> = meant
        .map(|port| format!("port {}", spec::port_name(port)))
        .collect();
    (!names.is_empty()).then(|| model::first_names(&names))
}

/// The text beside the switch for the reach.
pub(crate) fn reach_label(spec: &ServiceSpec) -> String {
    let mut opened = spec.clone();
    opened
        .labels
        .insert(REACH_LABEL.to_owned(), "internet".to_owned());
    let also = ports(&opened, PortExposure::is_open).map(|ports| format!(" and by IPv6 at {ports}"));
    format!(
        "Answer the whole internet at this address{}, not only the home and its devices",
        also.unwrap_or_default()
    )
}

/// The sentence to append to the answer to either switch.
pub(crate) fn open_ports(spec: &ServiceSpec) -> String {
    match (
        ports(spec, PortExposure::is_bypass),
        ports(spec, PortExposure::is_open),
    ) {
        (Some(ports), _) => {
            format!(" No password is asked at {ports}: you can close it in the app's overview.")
        }
        (_, Some(ports)) => format!(" The internet also reaches it by IPv6 at {ports}."),
        _ => String::new(),
    }
}
