//! Experiments on Hearsay's own node and on the harness.
//!
//! | Module | Question | Needs |
//! |---|---|---|
//! | `bench` | How fast are the node, the sandbox and the simulator? | Linux and the feature `sandbox` |
//! | `claims` | Do published claims about gossip and anti-entropy hold? | Linux and the feature `sandbox` |
//! | [`gossip_sim`] | How does the gossip layer behave with up to 10,000 nodes? | |
//! | [`overlay`] | What does the gossip overlay look like over time? | |
//! | `planted` | Do the campaigns find every planted bug? | the feature `planted-bugs` |
//! | [`promises`] | Does a configuration keep its guarantees in the simulator? | |

#[cfg(all(feature = "sandbox", target_os = "linux"))]
pub mod bench;
#[cfg(all(feature = "sandbox", target_os = "linux"))]
pub mod claims;
mod cores;
pub mod gossip_sim;
pub mod overlay;
#[cfg(feature = "planted-bugs")]
pub mod planted;
pub mod promises;

// The `hearsay` binary uses the same allocator, which makes simulations faster.
#[cfg(test)]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
