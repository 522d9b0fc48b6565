//! The data model of a sequence diagram, which the text and SVG renderers take as their input.
//!
//! A [`Chart`] has one column for each client and each node, and one [`Row`] for each event, in
//! time order. A row has a [`Shape`] (how the event is drawn), a [`Tone`] (the category of the
//! event) and a [`Life`] for each column (whether that process is running, paused or down).

/// A sequence diagram.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chart {
    /// The lines above the diagram.
    pub title: Vec<String>,
    /// Names of the columns, clients first.
    pub columns: Vec<String>,
    /// The rows, in time order.
    pub rows: Vec<Row>,
    /// The lines below the diagram.
    pub notes: Vec<String>,
}

/// One event in the diagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// Nanoseconds since the start of the run.
    pub time: u64,
    /// The shape to draw.
    pub shape: Shape,
    /// The description of the event.
    pub text: String,
    /// The category of the event.
    pub tone: Tone,
    /// The state of each column's process from this row on.
    pub lives: Vec<Life>,
}

/// How the event of a row is drawn. `from`, `to` and the value of `Point` are indices into
/// [`Chart::columns`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A message is sent.
    Arrow {
        /// The sender's column.
        from: usize,
        /// The receiver's column.
        to: usize,
        /// The arrival time in nanoseconds since the start of the run, or `None` if the message is
        /// lost.
        arrives: Option<u64>,
    },
    /// A delayed message arrives.
    Arrival {
        /// The sender's column.
        from: usize,
        /// The receiver's column.
        to: usize,
    },
    /// A local event in one column.
    Point(usize),
    /// A cluster-wide event, such as a fault, drawn as a band across all columns.
    Band,
    /// A period without visible events.
    Gap,
}

/// The category of a row, which determines its color.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// A request or response between a client and the node that coordinates its operation.
    Client,
    /// Messages between nodes on behalf of an operation.
    Work,
    /// A message that repairs a replica, sent by read repair or by background synchronization.
    Repair,
    /// Disk activity.
    Disk,
    /// A fault, a lost message, a client timeout or a killed process.
    Trouble,
    /// A background event that gives context: a connection change, a failure detector's decision or
    /// a process start.
    Around,
}

/// The state of a process, which determines how the vertical line of its column is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// The process is running.
    Up,
    /// The process is paused.
    Paused,
    /// The process is not running.
    Down,
}
