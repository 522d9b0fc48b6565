//! Deprecated names that keep programs written for earlier releases compiling.

use std::path::{Path, PathBuf};
use std::time::Duration;

use hearsay_core::ClusterConfig;

use crate::proof::Statuses;
use crate::store::StoreError;
use crate::{ClusterProbe, convergence, store};

impl ClusterProbe<'_> {
    /// The former name of [`ClusterProbe::wait_until_healthy`].
    #[deprecated(note = "use `wait_until_healthy`")]
    pub async fn prove_whole(&self, within: Duration) -> Result<Duration, String> {
        self.wait_until_healthy(within).await
    }
}

/// The former name of [`convergence::stores_hints`].
#[deprecated(note = "use `stores_hints`")]
#[inline]
pub fn keeps(cluster: &ClusterConfig) -> bool {
    convergence::stores_hints(cluster)
}

/// The former name of [`convergence::undelivered_hints`].
#[deprecated(note = "use `undelivered_hints`")]
#[inline]
pub fn kept(statuses: &Statuses) -> Vec<String> {
    convergence::undelivered_hints(statuses)
}

/// The former name of [`store::write_atomically`].
#[deprecated(note = "use `write_atomically`")]
#[inline]
pub fn write_whole(path: &Path, content: &[u8]) -> Result<(), StoreError> {
    store::write_atomically(path, content)
}

/// The former name of [`store::plain_or_compressed`].
#[deprecated(note = "use `plain_or_compressed`")]
#[inline]
pub fn plain_or_packed(path: &Path) -> PathBuf {
    store::plain_or_compressed(path)
}
