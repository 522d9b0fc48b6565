//! The entry point of the commands that run in a pod.

use std::{env, fs, io};

use crate::pod::{RELEASED, STOP, send, status};

/// Executes `run`, which is the pod's main process, or one of the client's requests: `status`,
/// `stop`, `send` or `release`.
pub fn act_in_pod(action: &str) -> io::Result<()> {
    let root = env::current_dir()?;
    match action {
        #[cfg(target_os = "linux")]
        "run" => crate::supervisor::run(&root),
        "status" => Ok(serde_json::to_writer(io::stdout(), &status(&root)?)?),
        "stop" => fs::write(STOP, ""),
        "send" => send(),
        "release" => fs::write(RELEASED, ""),
        _ => Err(io::Error::other(format!("unknown action `{action}`"))),
    }
}
