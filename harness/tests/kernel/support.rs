//! Shared helpers for the kernel tests.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay::faults::{Evidence, HarnessError, Injector};
use hearsay::plan::PlannedFault;
use hearsay::sandbox::{Machine, Network, Sandbox};
use hearsay_soak::skip::Need;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Context<'a> {
    pub(crate) network: Option<Arc<Network>>,
    pub(crate) sandbox: Option<&'a Sandbox>,
}

impl Context<'_> {
    pub(crate) fn network(&self) -> &Network {
        self.network.as_ref().expect("this case runs inside of a sandbox")
    }

    pub(crate) fn shared_network(&self) -> Arc<Network> {
        Arc::clone(self.network.as_ref().expect("this case runs inside of a sandbox"))
    }
}

/// Injects and heals faults on this machine synchronously.
pub(crate) struct Faults {
    machine: Machine,
    injector: Injector,
    runtime: tokio::runtime::Runtime,
}

impl Faults {
    pub(crate) fn new(machine: Machine) -> Faults {
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        Faults { machine, injector: Injector::default(), runtime }
    }

    pub(crate) fn inject(&mut self, planned: &PlannedFault) -> Result<Evidence, HarnessError> {
        self.runtime.block_on(self.injector.inject_fault(&self.machine, &planned.id, &planned.fault))
    }

    pub(crate) fn heal(&mut self, planned: &PlannedFault) -> Result<Evidence, HarnessError> {
        self.runtime.block_on(self.injector.heal(&self.machine, &planned.id))
    }

    pub(crate) fn active_faults(&self) -> Vec<String> {
        self.injector.in_force()
    }
}

/// The name, the needs and the code of a test.
pub(crate) type Case = (&'static str, &'static [Need], fn(&Context<'_>));

pub(crate) fn scratch_directory(name: &str) -> PathBuf {
    let directory = std::env::temp_dir().join(format!("hearsay-{name}-{}", std::process::id()));
    std::fs::create_dir_all(&directory).expect("a directory for temporary files");
    directory
}

/// Repeats `attempt` until it succeeds. Panics with the last error on timeout.
pub(crate) fn until<T>(description: &str, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(missing) if began.elapsed() > TIMEOUT => {
                panic!("{description}: not within {} s: {missing}", TIMEOUT.as_secs())
            }
            Err(_) => std::thread::sleep(Duration::from_millis(2)), // poll
        }
    }
}
