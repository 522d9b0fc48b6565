//! Decides in which of its sessions a client starts its next operation.
//!
//! A client with one session stops for a full timeout whenever it meets an unreachable node. A client with
//! several sessions leaves a *stalled* operation open and continues in another session. Each session has its
//! own slot and its own state, so the checkers treat it as a separate sequential client.
//!
//! Invariants:
//! - A session has at most one open operation.
//! - A client has at most one open operation that has not stalled.
//! - A client uses its first free session, so that most reads follow earlier reads of the same session.

/// The time after which an open operation has stalled, in nanoseconds.
const STALL_NS: u64 = 100_000_000;

/// The sessions of one client. Times are in nanoseconds since the start of the run.
#[derive(Debug)]
pub struct Sessions {
    /// The start of each session's open operation.
    open_since: Vec<Option<u64>>,
}

impl Sessions {
    /// Creates `count` free sessions.
    pub fn new(count: usize) -> Sessions {
        Sessions { open_since: vec![None; count] }
    }

    /// Returns the session for the next operation and the time from which the client may use it, or `None`
    /// if every session has an open operation.
    pub fn first_free(&self) -> Option<(usize, u64)> {
        let session = self.open_since.iter().position(Option::is_none)?;
        Some((session, self.open_since.iter().flatten().max().map_or(0, |latest| latest + STALL_NS)))
    }

    /// Records that an operation starts in a free session.
    pub fn begin(&mut self, session: usize, now: u64) {
        assert!(self.open_since[session].replace(now).is_none(), "a session has one operation at a time");
    }

    /// Records that the operation of a session has completed.
    pub fn end(&mut self, session: usize) {
        self.open_since[session] = None;
    }

    /// Returns whether no operation is open.
    pub fn are_idle(&self) -> bool {
        self.open_since.iter().all(Option::is_none)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_leaves_its_first_session_only_while_that_session_is_stalled() {
        let mut sessions = Sessions::new(3);
        sessions.begin(0, 7);
        assert_eq!(sessions.first_free(), Some((1, 7 + STALL_NS)));
        sessions.begin(1, 2 * STALL_NS);
        assert_eq!(sessions.first_free(), Some((2, 3 * STALL_NS)));
        sessions.begin(2, 3 * STALL_NS);
        assert_eq!(sessions.first_free(), None);

        sessions.end(0);
        assert_eq!(sessions.first_free(), Some((0, 4 * STALL_NS)));
        sessions.end(2);
        assert!(!sessions.are_idle());
        sessions.end(1);
        assert_eq!((sessions.first_free(), sessions.are_idle()), (Some((0, 0)), true));
    }
}
