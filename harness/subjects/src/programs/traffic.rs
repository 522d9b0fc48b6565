//! Records when the drivers contact the nodes.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearsay_engine::facts::DriverTraffic;
use hearsay_sandbox::Network;
use tokio::sync::watch;
use tokio::time::timeout;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct TrafficLog {
    network: Arc<Network>,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    traffic: DriverTraffic,
    have_drivers_ended: bool,
}

impl TrafficLog {
    /// Starts to observe the network. Fails only if that is impossible and the traffic `is_required`.
    pub(super) fn open(network: &Arc<Network>, is_required: bool) -> io::Result<TrafficLog> {
        match network.watch_clients() {
            Err(error) if is_required => Err(error),
            _ => Ok(TrafficLog { network: Arc::clone(network), state: watch::Sender::default() }),
        }
    }

    /// Records the packets until the `drivers` of a workload that `began` just now have ended.
    pub(super) async fn record(&self, drivers: impl Future, began: Instant) {
        self.network.take_client_packets();
        let mut drivers = pin!(drivers);
        while !self.state.borrow().have_drivers_ended {
            let have_ended = timeout(SAMPLE_INTERVAL, &mut drivers).await.is_ok();
            let seen = self.network.take_client_packets();
            let time = began.elapsed().as_nanos() as u64;
            self.state.send_modify(|state| {
                state.have_drivers_ended = have_ended;
                if seen.attempt {
                    state.traffic.attempts.add(time);
                }
                if seen.exchange {
                    state.traffic.exchanges.add(time);
                }
            });
        }
    }

    /// Gives drivers that are in a timeout or a backoff the time to reach a node after the workload's time `since`.
    pub(super) async fn await_exchange(&self, since: Duration, limit: Duration) {
        let times = since.as_nanos() as u64..=u64::MAX;
        let is_decided = |state: &State| {
            state.have_drivers_ended || !state.traffic.reached_node() || state.traffic.exchanges.overlap(&times)
        };
        let _ = timeout(limit, self.state.subscribe().wait_for(is_decided)).await;
    }

    pub(super) fn traffic(&self) -> DriverTraffic {
        self.state.borrow().traffic.clone()
    }
}
