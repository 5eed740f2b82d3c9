//! Requests for services, as the managers take them.

use controlapi::services::ServiceRequest;
use model::ServiceSpec;
use runtime::credentials;
use server::Error;
use server::backend::RegistryAuth;

/// A service, with credentials only if they say something.
pub(super) fn asked(spec: ServiceSpec, auth: Option<RegistryAuth>) -> Result<ServiceRequest, Error> {
    let said = credentials(auth.as_ref())?.is_some();
    Ok(ServiceRequest {
        spec,
        registry_auth: auth.filter(|_| said),
        ..ServiceRequest::default()
    })
}
