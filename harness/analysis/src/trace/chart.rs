//! A sequence diagram as data: one column per lifeline, and rows in time order. It is the only
//! input of the renderers.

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

/// The shape of a row. Numbers are column indices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A message is sent.
    Arrow {
        /// Sender.
        from: usize,
        /// Receiver.
        to: usize,
        /// The arrival time in nanoseconds since the start of the run, or `None` if the message is
        /// lost.
        arrives: Option<u64>,
    },
    /// A delayed message arrives.
    Arrival {
        /// Sender.
        from: usize,
        /// Receiver.
        to: usize,
    },
    /// A local event in one column.
    Point(usize),
    /// A cluster-wide event, such as a fault.
    Band,
    /// A period without visible events.
    Gap,
}

/// The category of a row, which determines its color.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// Between client and coordinator.
    Client,
    /// Messages between nodes on behalf of an operation.
    Work,
    /// Repair, by reads or by anti-entropy.
    Repair,
    /// Disk activity.
    Disk,
    /// A fault, a lost message, a client timeout or a killed process.
    Trouble,
    /// Context: connections, failure detection and process starts.
    Around,
}

/// The state of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// The process is running.
    Up,
    /// The process is paused.
    Paused,
    /// The process is not running.
    Down,
}
