//! A service during and after its conversion to a role.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::keys::Omitted;

/// The fields without a comment are the keys of a role in a subject file.
#[derive(Debug, Default)]
pub(crate) struct Role {
    /// The name of the service.
    pub(crate) service: String,
    /// The keys of the service that have not been consumed yet.
    pub(crate) keys: Value,
    /// The keys of the service that were not carried over.
    pub(crate) omitted: Omitted,
    /// The guesses of the conversion, which the user should review.
    pub(crate) notes: Vec<String>,
    /// The name of the role.
    pub(crate) name: String,
    /// The parameter that names the image.
    pub(crate) image_parameter: String,
    /// The port of the readiness check.
    pub(crate) ready_port: Option<u16>,
    /// Whether the service writes to a volume on its own disk that outlives a container.
    pub(crate) keeps_data: bool,

    pub(crate) nodes: u64,
    pub(crate) job: bool,
    pub(crate) clients: bool,
    pub(crate) hostname: Option<String>,
    pub(crate) hostnames: BTreeSet<String>,
    pub(crate) depends_on: BTreeMap<String, String>,
    pub(crate) restart: Option<&'static str>,
    pub(crate) entrypoint: Option<Vec<String>>,
    pub(crate) command: Option<Vec<String>>,
    pub(crate) working_dir: Option<String>,
    pub(crate) user: Option<String>,
    pub(crate) stop_signal: Option<&'static str>,
    pub(crate) environment: BTreeMap<String, String>,
    /// The entries, as YAML.
    pub(crate) env_files: Vec<String>,
    pub(crate) files: BTreeMap<String, String>,
    pub(crate) volumes: BTreeSet<String>,
    pub(crate) mounts: BTreeMap<String, String>,
    pub(crate) shared_volumes: BTreeMap<String, String>,
    pub(crate) shared_mounts: BTreeSet<String>,
    pub(crate) tmpfs: BTreeSet<String>,
    pub(crate) no_copy: BTreeSet<String>,
    pub(crate) read_only: BTreeSet<String>,
    pub(crate) stdin_open: bool,
    pub(crate) health_check: Option<Vec<String>>,
}

impl Role {
    /// Reports a key that was consumed, but not carried over in full.
    pub(crate) fn omit(&mut self, key: impl Into<String>, explanation: impl Into<String>) {
        self.omitted.insert(key.into(), explanation.into());
    }
}
