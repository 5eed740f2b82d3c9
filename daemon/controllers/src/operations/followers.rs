//! The containers that follow their volumes to this board: their images, and their start.

use exec::local::ContainerList as _;
use executor::StepContext;
use images::Images;
use management::{Progress, StepOutput};
use model::{Hidden, LocalState, ServiceId};
use runtime::Local;
use server::Error;

/// The longest path of a declared volume that a board reports.
const MAX_PATH: usize = 256;

/// Pulls images before their containers stop, which keeps the downtime short.
pub(super) async fn pull_images(
    images: &Images,
    board: &str,
    context: &StepContext,
    names: &[String],
    login: Option<&Hidden<String>>,
) -> Result<StepOutput, Error> {
    let credentials = runtime::credentials(login)?;
    let mut output = StepOutput::default();
    for name in names {
        context.report(Progress::message(name));
        let of_cluster = match credentials {
            None => Box::pin(images.of_cluster(name)).await.ok(),
            Some(_) => None,
        };
        let image = match of_cluster {
            Some(image) => image,
            None => Box::pin(images.for_service(name, async { Ok(credentials.clone()) }))
                .await
                .map_err(|error| Error::Conflict(format!("{board} can't pull the image {name}: {error}")))?,
        };

        let declared = image.config.config.volumes.unwrap_or_default().into_keys();
        let declared = declared.filter(|path| path.len() <= MAX_PATH);
        output
            .image_volumes
            .extend(declared.take(spec::MAX_IMAGE_VOLUMES));
    }
    Ok(output)
}

/// Starts standalone containers that were recreated on this board. A failure does not keep the other
/// containers from starting.
pub(super) async fn start_containers(
    local: Local,
    board: &str,
    services: &[ServiceId],
) -> Result<StepOutput, Error> {
    let all = local.containers().await;
    let all = all.map_err(|error| Error::Unavailable(error.to_string()))?;

    let mut output = StepOutput::default();
    for service in services {
        let Some(container) = all.iter().find(|container| container.task.service_id == *service) else {
            let note = format!("a container could not be recreated on {board}: see docker ps -a");
            output.notes.push(note);
            continue;
        };

        if container.state == LocalState::Created
            && let Err(error) = local.start(container).await
        {
            let name = container.task.name();
            output
                .notes
                .push(format!("container {name} failed to start on {board}: {error}"));
        }
    }
    Ok(output)
}
