//! The manifests of the Job and its Secret.

use std::path::PathBuf;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use crate::batch::Batch;
use crate::pod;

pub(crate) const CONTAINER: &str = "hearsay";
/// The working directory of a pod. It is replaced in retrieved files, so its name is distinctive.
const ROOT: &str = "/hearsay-pod";
/// The number of times that Kubernetes replaces the pod of a shard.
const RETRIES: u32 = 3;
/// The time for which an ended Job remains, so that the client can read why it ended.
const ENDED_JOB_TTL_S: u32 = 30;
const NOBODY: u32 = 65534;
/// The fields of the Job that the client relies on, and that a patch must not change.
pub(crate) const FIXED_FIELDS: [&str; 6] = [
    "/metadata/name",
    "/metadata/namespace",
    "/spec/completionMode",
    "/spec/completions",
    "/spec/activeDeadlineSeconds",
    "/spec/template/spec/restartPolicy",
];

/// Where and how the pods run.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// An image with `hearsay` on its PATH.
    pub image: String,
    /// The context of kubectl. The default is the current one.
    pub context: Option<String>,
    /// The namespace. The default is that of the context.
    pub namespace: Option<String>,
    /// The CPU request of each pod, in thousandths of a core.
    pub millicores: u32,
    /// The memory request of each pod, such as `1Gi`.
    pub memory: String,
    /// A file with a strategic merge patch for the Job.
    pub patch: Option<PathBuf>,
    /// The time for which the cluster may refuse to start the first pod.
    pub start_timeout: Duration,
    /// The time after which Kubernetes ends a Job whose client is gone.
    pub abandon_after: Duration,
}

fn labels() -> Value {
    json!({"app.kubernetes.io/name": "hearsay"})
}

fn metadata(name: &str, settings: &Settings) -> Value {
    let mut metadata = json!({"name": name, "labels": labels()});
    if let Some(namespace) = &settings.namespace {
        metadata["namespace"] = json!(namespace);
    }
    metadata
}

pub(crate) fn secret(name: &str, settings: &Settings, archive: &[u8]) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": metadata(name, settings),
        "immutable": true,
        "data": {pod::INPUT.1: BASE64_STANDARD.encode(archive)},
    })
}

pub(crate) fn job(name: &str, settings: &Settings, batch: &Batch) -> Value {
    let container = json!({
        "name": CONTAINER,
        "image": settings.image,
        "command": pod::command("run"),
        "workingDir": ROOT,
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "resources": {"requests": {"cpu": format!("{}m", settings.millicores), "memory": settings.memory}},
        "securityContext": security_context(batch.is_simulated),
        "volumeMounts": [
            {"name": "scratch", "mountPath": ROOT},
            {"name": "input", "mountPath": format!("{ROOT}/{}", pod::INPUT.0), "readOnly": true},
        ],
    });
    let pod = json!({
        "restartPolicy": "Never",
        "automountServiceAccountToken": false,
        // A Service named `etcd` or `redis` would set variables that those servers read.
        "enableServiceLinks": false,
        "containers": [container],
        "volumes": [{"name": "scratch", "emptyDir": {}}, {"name": "input", "secret": {"secretName": name}}],
    });
    json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": metadata(name, settings),
        "spec": {
            "completionMode": "Indexed",
            "completions": batch.shards,
            "parallelism": batch.shards,
            "backoffLimitPerIndex": RETRIES,
            "activeDeadlineSeconds": settings.abandon_after.as_secs(),
            "ttlSecondsAfterFinished": ENDED_JOB_TTL_S,
            "template": {"metadata": {"labels": labels()}, "spec": pod},
        },
    })
}

/// Simulated runs meet the `restricted` Pod Security Standard. Real runs need devices, which
/// Kubernetes gives only to privileged containers.
fn security_context(is_simulated: bool) -> Value {
    if !is_simulated {
        return json!({"privileged": true, "runAsUser": 0, "runAsGroup": 0});
    }
    json!({
        "runAsNonRoot": true,
        "runAsUser": NOBODY,
        "runAsGroup": NOBODY,
        "allowPrivilegeEscalation": false,
        "readOnlyRootFilesystem": true,
        "capabilities": {"drop": ["ALL"]},
        "seccompProfile": {"type": "RuntimeDefault"},
    })
}
