//! Interprets the status that Kubernetes reports for a Job and its pods.

use hearsay_engine::exit::EXIT_USAGE;
use serde_json::Value;

use crate::kubectl::{items, text};
use crate::manifests::CONTAINER;

pub(crate) struct Pod {
    pub(crate) name: String,
    /// The number of its shard, counted from 1.
    pub(crate) shard: u64,
    pub(crate) state: State,
    /// Whether the pod is being deleted, and therefore has little time to deliver its failures.
    pub(crate) is_terminating: bool,
}

#[derive(PartialEq, Eq)]
pub(crate) enum State {
    Starting,
    /// The pod has no node, for this reason. It may only be waiting for another shard to end.
    Unscheduled(String),
    /// The pod's node cannot start it, for this reason.
    Blocked(String),
    /// The image cannot run a shard, for this reason.
    Unusable(String),
    /// The container runs, even if the pod is terminating.
    Running,
    /// The pod has ended or was deleted, for this reason.
    Ended(String),
}

impl Pod {
    pub(crate) fn parse(pod: &Value) -> Option<Pod> {
        let metadata = &pod["metadata"];
        let index: u64 = text(&metadata["annotations"]["batch.kubernetes.io/job-completion-index"]).parse().ok()?;
        let name = text(&metadata["name"]).to_owned();
        let is_terminating = !metadata["deletionTimestamp"].is_null();
        Some(Pod { name, shard: index + 1, state: state_of(pod), is_terminating })
    }
}

fn state_of(pod: &Value) -> State {
    let status = &pod["status"];
    let container = items(&status["containerStatuses"]).iter().find(|container| container["name"] == CONTAINER);
    let container = container.unwrap_or(&Value::Null);
    let image = text(&container["image"]);
    let state = &container["state"];
    let waiting = &state["waiting"];
    let terminated = &state["terminated"];
    let scheduling = items(&status["conditions"]).iter().find(|condition| condition["reason"] == "Unschedulable");

    if !pod["metadata"]["deletionTimestamp"].is_null() && state["running"].is_null() {
        State::Ended("it was deleted".to_owned())
    } else if status["phase"] == "Failed" && !status["reason"].is_null() {
        State::Ended(explain(status))
    } else if terminated["exitCode"] == EXIT_USAGE {
        State::Unusable(format!(
            "the image {image} has an incompatible version of Hearsay\nhelp: build the image from commit {}",
            hearsay_engine::commit()
        ))
    } else if cannot_execute(terminated) || cannot_execute(waiting) {
        State::Unusable(format!(
            "cannot start `hearsay` in the image {image}: {}{}\n\
             help: put a `hearsay` that was built for the image and the node's CPU on the image's PATH",
            text(&terminated["message"]),
            text(&waiting["message"])
        ))
    } else if !terminated.is_null() {
        State::Ended(explain(terminated))
    } else if !state["running"].is_null() {
        State::Running
    } else if text(&waiting["reason"]).contains("Image") {
        State::Blocked(format!(
            "cannot pull the image {image}: {}\n\
             help: check --image, push the image, and give the service account access to the registry",
            explain(waiting)
        ))
    } else if text(&waiting["reason"]).ends_with("Error") {
        State::Blocked(format!("cannot create the container: {}\nhelp: check --image and --patch", explain(waiting)))
    } else if let Some(condition) = scheduling {
        State::Unscheduled(format!(
            "cannot schedule the pods: {}\n\
             help: check --cpu, --memory and --patch, or raise --start-timeout if the cluster adds nodes on demand",
            text(&condition["message"])
        ))
    } else {
        State::Starting
    }
}

/// Whether the state of a container shows that its program is missing or cannot be loaded.
fn cannot_execute(state: &Value) -> bool {
    // The pod's main process never exits with these codes, but runtimes and dynamic linkers do.
    matches!(state["exitCode"].as_i64(), Some(1 | 126 | 127))
        || ["executable file", "exec format error", "exec /"].iter().any(|it| text(&state["message"]).contains(it))
}

/// Returns the reason and the message of a status, a condition or an event.
pub(crate) fn explain(object: &Value) -> String {
    format!("{}: {}", text(&object["reason"]), text(&object["message"])).trim_end_matches(": ").to_owned()
}

/// Returns why the Job will start no more pods, if that is so. A deleted Job is null.
pub(crate) fn end_of(job: &Value) -> Option<String> {
    if job.is_null() || !job["metadata"]["deletionTimestamp"].is_null() {
        return Some("it was deleted, or this command lost contact for longer than --abandon-after".to_owned());
    }
    let is_final = |it: &&Value| it["status"] == "True" && matches!(text(&it["type"]), "Failed" | "Complete");
    items(&job["status"]["conditions"]).iter().find(is_final).map(explain)
}

/// Returns why admission control or a quota refuses the pods, given the warnings about the Job.
pub(crate) fn refusal(warnings: &[Value]) -> Option<String> {
    let event = warnings.iter().rfind(|event| event["reason"] == "FailedCreate")?;
    let help = match text(&event["message"]) {
        message if message.contains("quota") => "lower --cpu or --memory, set limits with --patch, or raise the quota",
        message if message.contains("privileged") => "real runs need a --namespace that allows privileged pods",
        _ => "choose another --namespace, or adapt the pods to its policies with --patch",
    };
    Some(format!("the cluster refuses to create the pods: {}\nhelp: {help}", text(&event["message"])))
}
