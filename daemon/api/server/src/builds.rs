//! The part of the Engine API that builds images, which another crate implements.

use async_trait::async_trait;
use axum::Router;
use serde_json::Value;

/// The builder of images.
#[async_trait]
pub trait Builds: Send + Sync {
    /// Its routes of the Engine API, for administrators.
    fn routes(&self) -> Router;
    /// The build cache as `docker system df` shows it, as far as that can be told without starting anything.
    async fn cache(&self) -> Vec<Value>;
    /// Names by which the image with this id was pushed a moment ago, when it was built. Versions of buildx before 0.22 ask for that again.
    fn pushed(&self, id: &str) -> Vec<String>;
    /// The step that a build waits for, while its builder is being started.
    async fn starting(&self) -> Option<String>;
    /// True of the name of a container that builds. It only runs while somebody builds, and stays when others are pruned.
    fn has_container(&self, name: &str) -> bool;
    /// The image of these containers, which stays as well: a cluster without internet gets no other. None if nobody builds.
    fn image(&self) -> Option<&str>;
}

/// Nobody builds images.
pub struct NoBuilds;

#[async_trait]
impl Builds for NoBuilds {
    fn routes(&self) -> Router {
        Router::new()
    }

    async fn cache(&self) -> Vec<Value> {
        Vec::new()
    }

    fn pushed(&self, _: &str) -> Vec<String> {
        Vec::new()
    }

    async fn starting(&self) -> Option<String> {
        None
    }

    fn has_container(&self, _: &str) -> bool {
        false
    }

    fn image(&self) -> Option<&str> {
        None
    }
}
