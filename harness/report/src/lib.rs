//! What a run ended with, for people. The data is [`RunReport`](hearsay_engine::report::RunReport); nothing is decided here.

mod digest;
pub mod escape;
mod layout;
pub mod night;
pub mod page;
mod plural;
mod text;

pub use digest::{render_digest, worst_of};
pub use layout::Layout;
pub use plural::counted;
pub use text::{header, render, render_brief, render_judgement, render_verdicts, simulated_header, verdict_line};
