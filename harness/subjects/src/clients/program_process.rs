//! Manages one process of a client program and matches its responses to requests.
//!
//! Invariant: **a response is never attributed to the wrong request**. If the process exits or
//! prints an invalid response, its process group is killed and all pending requests become
//! indeterminate.

use std::collections::BTreeMap;
use std::io;
use std::process::Child;

use hearsay_engine::ReplyError;
use hearsay_plan::subject::Secret;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{mpsc, oneshot};

use crate::Answer;
use crate::group::Group;
use crate::replies::{corrupt, redacted_answer};

/// The maximum length of a response, in bytes.
const LINE_BYTES_MAX: usize = 64 << 20;
/// The maximum number of request bytes buffered for a process that is not reading.
const UNSENT_BYTES_MAX: usize = 16 << 20;

type PendingRequest = (Value, oneshot::Sender<Response>);
type Waiting = BTreeMap<u64, oneshot::Sender<Response>>;

/// The result of a request, and the `version` field of the response, which is null if it is absent.
pub(super) struct Response {
    pub(super) answer: Answer,
    pub(super) version: Value,
}

fn indeterminate(reason: String) -> Response {
    Response { answer: Answer::Unknown(reason), version: Value::Null }
}

fn exited() -> String {
    ReplyError::ClientEnded.encode("the client program exited; see logs/clients.log for its output")
}

/// A running client program. Dropping this value kills it.
pub(super) struct Process(mpsc::UnboundedSender<PendingRequest>);

impl Process {
    /// Takes over a child that leads a process group and has piped input and output. If `shared` is
    /// true, each response must have an `id`.
    pub(super) fn new(mut child: Child, shared: bool) -> io::Result<Process> {
        let (input, output) = child.stdin.take().zip(child.stdout.take()).expect("both streams are piped");
        let group = Group::of(child);
        let pipes = (ChildStdin::from_std(input)?, ChildStdout::from_std(output)?);
        let (sender, mut requests) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            let mut waiting = Waiting::new();
            let ended = exchange(pipes, &mut requests, &mut waiting, shared).await;
            // Close the channel before responding, so that the next request starts a new process.
            drop((requests, group));
            if let Err(reason) = ended {
                for client in waiting.into_values() {
                    drop(client.send(indeterminate(reason.clone())));
                }
            }
        });
        Ok(Process(sender))
    }

    pub(super) fn has_ended(&self) -> bool {
        self.0.is_closed()
    }

    /// Adds an `id` to the JSON object `request`, sends it and returns the future response.
    pub(super) fn ask(&self, request: Value) -> impl Future<Output = Response> + use<> {
        let (sender, answer) = oneshot::channel();
        // If the send fails, `sender` is dropped and the receiver reports the exit.
        let _ = self.0.send((request, sender));
        async { answer.await.unwrap_or_else(|_| indeterminate(exited())) }
    }
}

/// Exchanges requests and responses until the [`Process`] is dropped. The error describes why the
/// process is unusable.
async fn exchange(
    pipes: (ChildStdin, ChildStdout),
    requests: &mut mpsc::UnboundedReceiver<PendingRequest>,
    waiting: &mut Waiting,
    shared: bool,
) -> Result<(), String> {
    let (mut input, output) = pipes;
    let mut output = BufReader::new(output).take(LINE_BYTES_MAX as u64);
    let mut unsent = Vec::new();
    let mut line = Vec::new();
    let mut latest = 0;

    while unsent.len() <= UNSENT_BYTES_MAX {
        tokio::select! {
            // Read existing output first, so that it is not mistaken for the response to the next
            // request.
            biased;
            length = output.read_until(b'\n', &mut line) => {
                if output.limit() == 0 {
                    return Err(ReplyError::ClientEnded.encode(format!("the client program wrote a line of more than {LINE_BYTES_MAX} bytes")));
                }
                length.ok().filter(|length| *length > 0).ok_or_else(exited)?;
                if !line.trim_ascii().is_empty() {
                    deliver(&line, waiting, latest, shared)?;
                }
                line.clear();
                output.set_limit(LINE_BYTES_MAX as u64);
            }
            written = input.write(&unsent), if !unsent.is_empty() => {
                unsent.drain(..written.map_err(|_| exited())?);
            }
            received = requests.recv() => {
                let Some((mut request, client)) = received else { return Ok(()) };
                latest += 1;
                request["id"] = latest.into();
                unsent.extend(format!("{request}\n").bytes());
                while let Some(oldest) = waiting.first_entry().filter(|oldest| oldest.get().is_closed()) {
                    oldest.remove();
                }
                waiting.insert(latest, client);
            }
        }
    }
    Err(ReplyError::ClientEnded.encode("the client program is not reading its standard input"))
}

/// Parses a response and passes it to its client, if that is still waiting.
fn deliver(line: &[u8], waiting: &mut Waiting, latest: u64, shared: bool) -> Result<(), String> {
    let protocol_error = |help: &str| {
        // Redaction comes first, because cutting the line could split a secret.
        let excerpt: String = Secret::redact_all(&String::from_utf8_lossy(line)).trim().chars().take(100).collect();
        ReplyError::ClientEnded.encode(format!("the client program printed `{excerpt}`; {help}"))
    };
    let malformed = || {
        protocol_error(
            "expected a JSON object with exactly one of ok, fail, unknown, corrupt \
             (print anything else to standard error)",
        )
    };
    let Ok(Value::Object(mut response)) = serde_json::from_slice(line) else {
        // A program that copies a reply into its response prints invalid JSON if the reply is corrupt.
        let claims_success =
            line.starts_with(b"{") && line.ends_with(b"\n") && String::from_utf8_lossy(line).contains("\"ok\"");
        return Err(if claims_success { ReplyError::MalformedResult.encode(malformed()) } else { malformed() });
    };

    let to_text = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let answer = match (response.remove("ok"), response.remove("fail"), response.remove("unknown")) {
        (Some(value), None, None) => Answer::Ok(value),
        (None, Some(reason), None) => Answer::Fail(to_text(reason)),
        (None, None, Some(reason)) => Answer::Unknown(to_text(reason)),
        (None, None, None) => corrupt(to_text(response.remove("corrupt").ok_or_else(malformed)?)),
        _ => return Err(malformed()),
    };
    let id = match response.get("id") {
        None if !shared && waiting.is_empty() => return Err(protocol_error("no request was pending")),
        None if !shared => Some(latest),
        id => id.and_then(Value::as_u64).filter(|id| (1..=latest).contains(id)),
    };
    let id = id.ok_or_else(|| protocol_error("each response must include the `id` of its request"))?;
    if let Some(client) = waiting.remove(&id) {
        let _ = client.send(Response {
            answer: redacted_answer(answer),
            version: response.remove("version").unwrap_or_default(),
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use serde_json::json;

    use super::*;

    /// Starts a process that reads `requests` requests, prints `lines` and exits.
    fn scripted_process(requests: usize, lines: &str, shared: bool) -> Process {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{}echo '{lines}'", "read line; ".repeat(requests))]);
        let child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).spawn().unwrap();
        Process::new(child, shared).unwrap()
    }

    #[tokio::test]
    async fn responses_match_by_id_and_late_ones_are_discarded() {
        let lines = "{\"id\": 1, \"fail\": \"late\"}\n\n{\"id\": 3, \"ok\": 3}\r\n{\"id\": 2, \"fail\": \"full\"}";
        let process = scripted_process(4, lines, true);
        let [abandoned, second, third, never] = [(); 4].map(|()| process.ask(json!({})));
        drop(abandoned);
        assert_eq!(second.await.answer, Answer::Fail("full".to_owned()));
        assert_eq!(third.await.answer, Answer::Ok(json!(3)));
        assert_eq!(never.await.answer, Answer::Unknown(exited()));
        assert!(process.has_ended());
    }

    #[tokio::test]
    async fn invalid_responses_are_indeterminate() {
        assert_eq!(scripted_process(1, r#"{"ok": [1]}"#, false).ask(json!({})).await.answer, Answer::Ok(json!([1])));
        for (line, shared, expected) in [
            ("ok", false, "exactly one of"),
            (r#"{"ok": 12#x}"#, false, "[malformed-result] "),
            (r#"{"corrupt": "12#x"}"#, false, "[corrupt-reply] 12#x"),
            ("{}", false, "exactly one of"),
            (r#"{"ok": 1, "fail": "both"}"#, false, "exactly one of"),
            (r#"{"fail": "whose?"}"#, true, "the `id` of its request"),
            (r#"{"id": 9, "fail": "not asked"}"#, false, "the `id` of its request"),
            ("", false, "exited"),
        ] {
            let answer = scripted_process(1, line, shared).ask(json!({})).await.answer;
            assert!(matches!(&answer, Answer::Unknown(reason) if reason.contains(expected)), "{line}: {answer:?}");
        }
    }
}
