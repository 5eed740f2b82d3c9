//! The installer's errors and manifests, in the API's form.

use management::BundleManifest;
use server::Error;

/// Converts an error of the installer.
pub fn refused(error: appliance::slots::Error) -> Error {
    let text = error.to_string();
    match error {
        appliance::slots::Error::Refused(_) => Error::Unimplemented(text),
        appliance::slots::Error::Busy(_) => Error::Conflict(text),
        appliance::slots::Error::Bundle(_) => Error::Invalid(text),
        appliance::slots::Error::File { .. } | appliance::slots::Error::Program(_) => Error::Internal(text),
    }
}

/// Converts a bundle's manifest.
pub fn manifest(bundle: appliance::slots::rauc::Bundle) -> BundleManifest {
    BundleManifest {
        protocol: bundle.build.as_deref().and_then(model::Protocol::of_bundle),
        compatible: bundle.compatible,
        version: bundle.version,
    }
}
