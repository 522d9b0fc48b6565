//! Creates the Job and its Secret, keeps them alive, and removes them.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, SystemTime};
use std::{io, thread};

use serde_json::{Value, json};
use tempfile::tempfile;

use crate::kubectl::Kubectl;
use crate::watch::{ACCESS_HELP, Watch};
use crate::{Batch, Error, Event, Finished, Inventory, Settings, manifests};

const RENEWAL_INTERVAL_MAX: Duration = Duration::from_secs(60);
/// The time that the shards get to stop and to send their results after a signal.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// A Job that is ready to be submitted.
pub struct Job<'a> {
    name: String,
    batch: &'a Batch,
    settings: Settings,
    job: Value,
    secret: Value,
    inventory: Inventory,
}

impl<'a> Job<'a> {
    /// Builds the manifests without contacting the cluster.
    ///
    /// # Errors
    /// Returns an error if the files cannot be read or are too large, or if the patch is invalid.
    pub fn new(batch: &'a Batch, settings: Settings) -> Result<Job<'a>, Error> {
        let name = format!("hearsay-{:012x}", RandomState::new().hash_one(()) >> 16);
        let (archive, inventory) = batch.pack()?;
        let secret = manifests::secret(&name, &settings, &archive);
        let mut job = manifests::job(&name, &settings, batch);

        if let Some(path) = settings.patch.as_deref().map(|path| path.display()) {
            let invalid = |reason: String| {
                Error::Input(format!("--patch {path}: {reason}\nhelp: give a strategic merge patch for the Job"))
            };
            let arguments = ["patch", "--local", "--filename=-", &format!("--patch-file={path}")];
            let patched = Kubectl::default().json(&arguments, Some(&job)).map_err(|it| invalid(it.to_string()))?;
            if let Some(field) = manifests::FIXED_FIELDS.iter().find(|it| patched.pointer(it) != job.pointer(it)) {
                return Err(invalid(format!("the field {field} cannot be changed")));
            }
            job = patched;
        }
        Ok(Job { name, batch, settings, job, secret, inventory })
    }

    /// Returns the manifests of the Job and the Secret.
    pub fn manifests(&self) -> [&Value; 2] {
        [&self.job, &self.secret]
    }

    /// Returns the inputs that the pods get, and those that they may miss.
    pub fn inventory(&self) -> &Inventory {
        &self.inventory
    }

    /// Runs the Job until it ends or `interrupted` is set, and then removes it.
    ///
    /// # Errors
    /// Returns an error if the Job cannot be created. Later errors are part of the results.
    pub fn run(&self, interrupted: &Arc<AtomicBool>, show: &dyn Fn(Event)) -> Result<Finished, Error> {
        let kubectl = Kubectl::connect(&self.settings)?;
        let mut watch = Watch::new(&self.name, self.batch, &self.settings, kubectl.until(interrupted), show)?;

        // A signal does not cancel this call, because the Job could then appear after its removal.
        let began = SystemTime::now();
        let job = kubectl.json(&["create", "--filename=-"], Some(&self.job)).map_err(|it| self.rejection(it))?;
        show(Event::Message(format!("created the Job {} with {}", self.name, kubectl.target.join(" "))));

        // The first extension reveals a missing permission before any work is lost.
        let prepared = self.create_secret(&kubectl, &job).and_then(|()| self.extend_deadline(&kubectl, began));
        let mut watched = prepared
            .map_err(cannot_submit)
            .and_then(|()| self.keep_alive_during(&kubectl.until(interrupted), began, || watch.run()));

        let is_interrupted = interrupted.load(Ordering::Relaxed) && !watch.is_complete();
        if is_interrupted && watched.is_ok() && watch.has_unretrieved_runs() {
            // A second signal ends this process at once, and Kubernetes must then remove the Job soon.
            let hurried = kubectl.within(STOP_TIMEOUT);
            let _ = self.set_deadline(&hurried, began, STOP_TIMEOUT);
            watched = watch.stop_shards(hurried);
        }
        if let Err(error) = self.remove(&kubectl) {
            show(Event::Warning(format!(
                "cannot remove the Job: {error}\nhelp: run `kubectl delete job {}`, or wait for --abandon-after",
                self.name
            )));
        }

        if let Err(error) = watched {
            watch.results.error = Some(error);
        }
        Ok(watch.results.finish(is_interrupted))
    }

    fn rejection(&self, error: io::Error) -> Error {
        let is_invalid = ["BadRequest", "is invalid"].iter().any(|words| error.to_string().contains(words));
        match self.settings.patch.as_ref().filter(|_| is_invalid) {
            Some(patch) => Error::Input(format!("the Job is invalid: {error}\nhelp: correct {}", patch.display())),
            None => cannot_submit(error),
        }
    }

    /// The Secret is created after the Job, so that it never exists without its owner.
    fn create_secret(&self, kubectl: &Kubectl, job: &Value) -> io::Result<()> {
        let mut secret = self.secret.clone();
        secret["metadata"]["ownerReferences"] =
            json!([{"apiVersion": "batch/v1", "kind": "Job", "name": self.name, "uid": job["metadata"]["uid"]}]);
        kubectl.json(&["create", "--filename=-"], Some(&secret)).map(drop)
    }

    fn keep_alive_during<T>(&self, kubectl: &Kubectl, began: SystemTime, work: impl FnOnce() -> T) -> T {
        let interval = RENEWAL_INTERVAL_MAX.min(self.settings.abandon_after / 4);
        thread::scope(|scope| {
            let (_working, ended) = mpsc::channel::<()>();
            scope.spawn(move || {
                while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                    // If the error persists, the Job ends and its shards are reported as missing.
                    let _ = self.extend_deadline(kubectl, began);
                }
            });
            work()
        })
    }

    fn extend_deadline(&self, kubectl: &Kubectl, began: SystemTime) -> io::Result<()> {
        self.set_deadline(kubectl, began, self.settings.abandon_after)
    }

    /// Uses the wall clock, which keeps running while a laptop sleeps.
    fn set_deadline(&self, kubectl: &Kubectl, began: SystemTime, remaining: Duration) -> io::Result<()> {
        let deadline = began.elapsed().unwrap_or_default() + remaining;
        let patch = json!({"spec": {"activeDeadlineSeconds": deadline.as_secs()}}).to_string();
        kubectl.json(&["patch", "job", &self.name, "--type=merge", "--patch", &patch], None).map(drop)
    }

    /// Deletes the Job. Kubernetes then deletes the pods and the Secret.
    fn remove(&self, kubectl: &Kubectl) -> io::Result<()> {
        kubectl.call(&["delete", "job", &self.name, "--ignore-not-found", "--wait=false"], None, tempfile()?).map(drop)
    }
}

fn cannot_submit(error: io::Error) -> Error {
    Error::Cluster(format!("cannot submit the Job: {error}\n{ACCESS_HELP}"))
}
