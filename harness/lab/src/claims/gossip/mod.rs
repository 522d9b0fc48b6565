//! Claims about broadcasts and membership: numbers 1 to 3, 14 to 18, 20 and 22.

mod broadcasts;
pub(super) mod hyparview;
pub(super) mod lanes;
mod lanes_real;
pub(super) mod near_neighbors;
pub(super) mod notification;
pub(super) mod plumtree;
pub(super) mod quiet;
pub(super) mod rumors;
pub(super) mod spanning_tree;
pub(super) mod swim;
pub(super) mod three_ways;
