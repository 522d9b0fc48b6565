//! Models one degraded directed link, for both real and simulated runs.
//!
//! A packet first queues for bandwidth, then waits for any stall to end, and is then delayed. The
//! caller supplies the current time.

use rand::Rng;

use super::{LinkConditions, Tally};

/// The state of a degraded directed link.
#[derive(Debug)]
pub struct Line<R> {
    conditions: LinkConditions,
    random: R,
    busy_until_ns: u64,
    last_out_ns: u64,
    /// The start and end of the current or next stall.
    stall_ns: (u64, u64),
    /// Packets also wait until this time because the destination was paused.
    after_pause_ns: u64,
}

/// The delivery of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Passage {
    /// The delivery time, in nanoseconds.
    pub out_ns: u64,
    /// Whether the packet is delivered twice.
    pub duplicated: bool,
}

impl<R: Rng> Line<R> {
    /// Creates an idle link with its own random stream.
    pub fn new(conditions: LinkConditions, random: R) -> Line<R> {
        Line { conditions, random, busy_until_ns: 0, last_out_ns: 0, stall_ns: (0, 0), after_pause_ns: 0 }
    }

    /// Accepts a packet and returns its delivery, or `None` if it is dropped. Updates `tally`
    /// except for the delay, which the caller measures.
    pub fn take(&mut self, tally: &mut Tally, now_ns: u64, bytes: u32) -> Option<Passage> {
        tally.packets += 1;
        let fate = self.conditions.draw(&mut self.random);
        if fate.lost {
            tally.lost += 1;
            return None;
        }
        let free_ns = self.busy_until_ns.max(now_ns);
        if free_ns - now_ns > self.conditions.queue_ns() {
            tally.overflowed += 1;
            return None;
        }
        self.busy_until_ns = free_ns + self.conditions.transmission_ns(bytes);
        let out_ns = self.after_stall(self.busy_until_ns).max(self.after_pause_ns) + fate.delay_ns;
        tally.reordered += u64::from(out_ns < self.last_out_ns);
        tally.duplicated += u64::from(fate.duplicated);
        self.last_out_ns = self.last_out_ns.max(out_ns);
        Some(Passage { out_ns, duplicated: fate.duplicated })
    }

    /// Returns the earliest time at or after `time` at which the link is not stalled.
    fn after_stall(&mut self, time: u64) -> u64 {
        let max_ns = self.conditions.stall_ms * 1_000_000;
        if max_ns == 0 {
            return time;
        }
        while self.stall_ns.1 <= time {
            // Skip the stalls of a long idle period, because no packet observed them.
            let since = self.stall_ns.1.max(time.saturating_sub(max_ns));
            let [gap, stall] = [(); 2].map(|()| ((self.random.next_u64() >> 32) * max_ns) >> 32);
            self.stall_ns = (since + gap, since + gap + stall.max(1));
        }
        if time < self.stall_ns.0 { time } else { self.stall_ns.1 }
    }

    /// Returns whether the link holds packets while its destination is paused.
    pub fn waits_for_paused(&self) -> bool {
        self.conditions.after_pause_ms > 0
    }

    /// Handles the resumption of the destination. Returns the time at which the held packets
    /// arrive.
    pub fn on_resume(&mut self, now_ns: u64) -> u64 {
        if self.waits_for_paused() {
            let max_ns = self.conditions.after_pause_ms * 1_000_000;
            self.after_pause_ns = now_ns + (((self.random.next_u64() >> 32) * max_ns) >> 32);
        }
        self.after_pause_ns.max(now_ns)
    }

    /// Returns the link's random stream.
    pub fn random(&mut self) -> &mut R {
        &mut self.random
    }

    /// Returns the link's conditions.
    pub fn conditions(&self) -> &LinkConditions {
        &self.conditions
    }

    /// Returns the time until which the link is transmitting, in nanoseconds.
    pub fn busy_until_ns(&self) -> u64 {
        self.busy_until_ns
    }
}

#[cfg(test)]
mod tests {
    use hearsay_workloads::stream;

    use super::*;

    const MILLISECOND: u64 = 1_000_000;

    #[test]
    fn limited_bandwidth_serializes_packets_and_overflows_the_queue() {
        let conditions = LinkConditions { bandwidth_bytes_per_s: 10_000, ..Default::default() };
        let mut line = Line::new(conditions, stream(1, "test", 0));
        let mut tally = Tally::default();
        let outs: Vec<_> = (0..25).map(|_| line.take(&mut tally, 0, 1_000).map(|passage| passage.out_ns)).collect();
        assert_eq!(outs[..3], [Some(100 * MILLISECOND), Some(200 * MILLISECOND), Some(300 * MILLISECOND)]);
        assert_eq!((outs.iter().flatten().count(), tally.overflowed), (21, 4));
        assert_eq!((tally.packets, tally.reordered), (25, 0));
        assert_eq!(line.take(&mut tally, 5_000 * MILLISECOND, 1_000).unwrap().out_ns, 5_100 * MILLISECOND);
    }

    #[test]
    fn a_stall_releases_its_packets_together_and_in_order() {
        let conditions = LinkConditions { stall_ms: 1_000, ..Default::default() };
        let mut line = Line::new(conditions, stream(1, "test", 0));
        let mut tally = Tally::default();
        let times = || (0..20_000).map(|packet| packet * MILLISECOND);
        let outs: Vec<u64> = times().map(|now| line.take(&mut tally, now, 100).unwrap().out_ns).collect();
        assert!(outs.is_sorted(), "nothing overtakes");
        let held = times().zip(&outs).filter(|(now, out)| now < *out).count();
        assert!((7_000..13_000).contains(&held), "about half of the time: {held}");
        let longest = times().zip(&outs).map(|(now, out)| out - now).max().unwrap();
        assert!((500 * MILLISECOND..=1_000 * MILLISECOND).contains(&longest), "{longest}");
    }

    #[test]
    fn packets_for_a_paused_node_arrive_after_it_resumes() {
        let conditions = LinkConditions { after_pause_ms: 300, ..Default::default() };
        let mut line = Line::new(conditions, stream(1, "test", 0));
        let mut tally = Tally::default();
        let mut take = |line: &mut Line<_>, now: u64| line.take(&mut tally, now, 100).unwrap().out_ns;
        assert_eq!(take(&mut line, 5), 5, "nobody was paused yet");
        let times: Vec<u64> = (1..=100)
            .map(|second| {
                let now = second * 1_000 * MILLISECOND;
                let moves = line.on_resume(now);
                assert_eq!(take(&mut line, now + 1), moves.max(now + 1), "what comes later does not overtake");
                assert_eq!(take(&mut line, moves + 5), moves + 5);
                moves - now
            })
            .collect();
        assert!(times.iter().all(|time| *time < 300 * MILLISECOND));
        assert!(
            times.iter().any(|time| *time < 50 * MILLISECOND) && times.iter().any(|time| *time > 250 * MILLISECOND)
        );
        let mut good = Line::new(LinkConditions::default(), stream(1, "test", 0));
        assert_eq!((good.on_resume(7), good.waits_for_paused()), (7, false));
    }

    #[test]
    fn a_short_queue_is_full_soon() {
        let conditions = LinkConditions { bandwidth_bytes_per_s: 10_000, queue_ms: 300, ..Default::default() };
        let mut line = Line::new(conditions, stream(1, "test", 0));
        let mut tally = Tally::default();
        let through = (0..25).filter(|_| line.take(&mut tally, 0, 1_000).is_some()).count();
        assert_eq!((through, tally.overflowed), (4, 21));
    }

    #[test]
    fn undelayed_packets_overtake_others() {
        let conditions = LinkConditions { latency_ms: 10, reorder_per_million: 300_000, ..Default::default() };
        let mut line = Line::new(conditions, stream(1, "test", 0));
        let mut tally = Tally::default();
        let mut quick = 0;
        for now in 0..1_000 {
            quick += u64::from(line.take(&mut tally, now, 100).unwrap().out_ns == now);
        }
        assert!((200..400).contains(&quick), "{quick}");
        assert!(tally.reordered >= quick - 10, "{} of {quick} overtook others", tally.reordered);
    }
}
