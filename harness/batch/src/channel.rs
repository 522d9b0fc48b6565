//! The connection between a batch and one of its child processes.
//!
//! It is a socket on the child's standard input, so it needs no disk space and reaches into the
//! sandbox. The child sends a line of JSON and waits for a line in reply. The parent replies to a
//! tally after it has saved it, so a run that the child then prints is already in the reports.

use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;

use hearsay_plan::Inputs;
use hearsay_report::CampaignTally;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The value of `--hand-over` that selects the socket instead of a file.
pub(crate) const SOCKET: &str = "-";

/// A message from a child process.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Message {
    /// A request for the parent's [`Inputs`].
    Inputs,
    /// The tally of a campaign that is still running.
    Progress(CampaignTally),
    /// The tally of a campaign that has ended.
    Tally(CampaignTally),
    /// The error that ended the child.
    Failed(String),
}

/// Sends a message to the parent process and returns its reply.
pub(crate) fn ask<T: DeserializeOwned>(message: &Message) -> io::Result<T> {
    // The lock keeps the exchanges of several threads apart.
    let input = io::stdin().lock();
    let socket = UnixStream::from(input.as_fd().try_clone_to_owned()?);
    write_line(&socket, message)?;

    let mut reply = String::new();
    BufReader::new(socket).read_line(&mut reply)?;
    Ok(serde_json::from_str(&reply)?)
}

/// Answers a child until the socket closes, and passes its tallies and errors to `receive`.
pub(crate) fn serve(socket: &UnixStream, mut receive: impl FnMut(Message)) -> io::Result<()> {
    for line in BufReader::new(socket).lines() {
        match serde_json::from_str(&line?)? {
            Message::Inputs => write_line(socket, &Inputs::current())?,
            message => {
                receive(message);
                write_line(socket, &())?;
            }
        }
    }
    Ok(())
}

fn write_line(mut socket: &UnixStream, value: &impl Serialize) -> io::Result<()> {
    socket.write_all((serde_json::to_string(value)? + "\n").as_bytes())
}
