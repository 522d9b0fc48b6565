//! Lets a test see what only the simulator knows: the clients' calls and the replicas' memory.

use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use hearsay_core::{ClientRequest, ClientResponse, Input, NodeId, Now, Output, Replica};
use hearsay_engine::client::CallError;

/// An observer with read-only access to a run. A *call* is one request of a client with its result.
/// Calls are numbered from 1 in the order in which they start. Times are those of the history.
pub trait Inspector: Debug + Send {
    /// A client starts the next call.
    fn invoked(&mut self, time: u64, client: u32, request: &ClientRequest);

    /// A call ends.
    fn completed(&mut self, time: u64, call: u64, result: &Result<ClientResponse, CallError>);

    /// A replica is about to handle an input. `call` is set if the input is the request of a call.
    fn input(&mut self, replica: &Replica, now: Now, input: &Input, call: Option<u64>);

    /// The replica has handled the input.
    fn output(&mut self, node: NodeId, replica: &Replica, output: &Output);

    /// The wait for convergence is over, and the final reads are about to start. This is called
    /// once for each running node.
    fn settled(&mut self, node: NodeId, replica: &Replica);
}

/// An inspector that its creator can read after the run.
pub(crate) type SharedInspector = Arc<Mutex<dyn Inspector>>;

/// Calls `visit` with the inspector, if there is one.
#[inline]
pub(crate) fn inspect(inspector: Option<&SharedInspector>, visit: impl FnOnce(&mut dyn Inspector)) {
    if let Some(inspector) = inspector {
        visit(&mut *inspector.lock().expect("the inspector has not panicked"));
    }
}
