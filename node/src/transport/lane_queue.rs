//! The send queue of one lane (prioritized stream) of the connection to a peer.
//!
//! The queue is bounded in frames and bytes. The node's event loop fills it without waiting, and
//! the task that writes the lane drains it in batches.

use std::sync::{Mutex, MutexGuard, PoisonError};

use hearsay_core::Lane;
use hearsay_core::links::limits;
use tokio::sync::Notify;

use super::frames;

/// The error for a frame that does not fit in the queue.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Full;

#[derive(Debug, Default)]
struct Queued {
    /// The concatenated frames with their length prefixes.
    bytes: Vec<u8>,
    frames: usize,
}

#[derive(Debug)]
pub(crate) struct LaneQueue {
    lane: Lane,
    queued: Mutex<Queued>,
    /// Wakes the writing task when a frame is queued.
    filled: Notify,
}

impl LaneQueue {
    pub(crate) fn new(lane: Lane) -> LaneQueue {
        LaneQueue { lane, queued: Mutex::default(), filled: Notify::new() }
    }

    fn lock(&self) -> MutexGuard<'_, Queued> {
        self.queued.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a frame. An empty frame is a probe, which tests whether the connection is alive.
    pub(crate) fn push(&self, frame: &[u8]) -> Result<(), Full> {
        let mut queued = self.lock();
        if !limits::has_room(self.lane, queued.frames, queued.bytes.len(), frame.len()) {
            return Err(Full);
        }
        frames::append(frame, &mut queued.bytes);
        queued.frames += 1;
        drop(queued);
        self.filled.notify_one();
        Ok(())
    }

    /// Waits for frames and removes all of them, ready to be written. Only one task may call this.
    pub(crate) async fn take(&self) -> Vec<u8> {
        loop {
            {
                let mut queued = self.lock();
                if queued.frames > 0 {
                    queued.frames = 0;
                    return std::mem::take(&mut queued.bytes);
                }
            }
            self.filled.notified().await;
        }
    }

    /// Discards the queued frames and returns their number.
    pub(crate) fn clear(&self) -> usize {
        let mut queued = self.lock();
        queued.bytes = Vec::new();
        std::mem::take(&mut queued.frames)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_is_bounded_in_frames_and_in_bytes() {
        for (at, lane) in limits::LANES.into_iter().enumerate() {
            let queue = LaneQueue::new(lane);
            let mut taken = 0;
            while queue.push(&[0]).is_ok() {
                taken += 1;
            }
            assert_eq!(taken, limits::LANE_FRAMES_MAX[at]);
            assert_eq!(queue.clear(), taken);
            let mut bytes = 0;
            while queue.push(&[0; 100_000]).is_ok() {
                bytes += 100_000;
            }
            let bytes_max = limits::LANE_BYTES_MAX[at];
            assert!(bytes <= bytes_max && bytes + 200_000 > bytes_max, "{lane:?}: {bytes}");
        }
    }
}
