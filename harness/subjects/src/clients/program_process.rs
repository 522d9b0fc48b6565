//! One process of a client program: which answer belongs to which request.
//!
//! Invariant: **no answer is taken for that of another request**. A process that ends, or says what is no answer, is killed with all that
//! it started, and whatever it was asked is unknown.

use std::collections::BTreeMap;
use std::io;
use std::process::Child;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{mpsc, oneshot};

use crate::Answer;
use crate::group::Group;

/// Longest answer, in bytes.
const LINE_BYTES_MAX: usize = 64 << 20;
/// Bytes of requests that may wait for a process that does not read.
const UNSENT_BYTES_MAX: usize = 16 << 20;
const ENDED: &str = "the client program exited; see logs/clients.log for its output";

type Asked = (Value, oneshot::Sender<Answer>);
type Waiting = BTreeMap<u64, oneshot::Sender<Answer>>;

/// A process that can be asked. It is killed when this is dropped.
pub(super) struct Process(mpsc::UnboundedSender<Asked>);

impl Process {
    /// Speaks to a child that leads a process group, and whose input and output are piped. `shared`: each answer has to have an `id`.
    pub(super) fn new(mut child: Child, shared: bool) -> io::Result<Process> {
        let (input, output) = child.stdin.take().zip(child.stdout.take()).expect("both are piped");
        let group = Group::of(child);
        let pipes = (ChildStdin::from_std(input)?, ChildStdout::from_std(output)?);
        let (sender, mut requests) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            let mut waiting = Waiting::new();
            let ended = exchange(pipes, &mut requests, &mut waiting, shared).await;
            // Whoever hears of the end starts another process for the next request.
            drop((requests, group));
            if let Err(reason) = ended {
                waiting.into_values().for_each(|client| drop(client.send(Answer::Unknown(reason.clone()))));
            }
        });
        Ok(Process(sender))
    }

    pub(super) fn has_ended(&self) -> bool {
        self.0.is_closed()
    }

    /// Sends a request, an object that gets its `id` here.
    pub(super) fn ask(&self, request: Value) -> impl Future<Output = Answer> + use<> {
        let (sender, answer) = oneshot::channel();
        // What can't be sent is dropped, which the receiver hears.
        let _ = self.0.send((request, sender));
        async { answer.await.unwrap_or_else(|_| Answer::Unknown(ENDED.to_owned())) }
    }
}

/// Carries requests and answers until nobody can ask any more; an error is why the process is of no use.
async fn exchange(
    (mut input, output): (ChildStdin, ChildStdout),
    requests: &mut mpsc::UnboundedReceiver<Asked>,
    waiting: &mut Waiting,
    shared: bool,
) -> Result<(), String> {
    let mut output = BufReader::new(output).take(LINE_BYTES_MAX as u64);
    let (mut unsent, mut line, mut latest) = (Vec::new(), Vec::new(), 0);
    while unsent.len() <= UNSENT_BYTES_MAX {
        tokio::select! {
            // What the process has said already can't be an answer to what is asked next.
            biased;
            length = output.read_until(b'\n', &mut line) => {
                if output.limit() == 0 {
                    return Err(format!("the client program wrote a line of more than {LINE_BYTES_MAX} bytes"));
                }
                length.ok().filter(|length| *length > 0).ok_or(ENDED)?;
                if !line.trim_ascii().is_empty() {
                    deliver(&line, waiting, latest, shared)?;
                }
                line.clear();
                output.set_limit(LINE_BYTES_MAX as u64);
            }
            written = input.write(&unsent), if !unsent.is_empty() => drop(unsent.drain(..written.map_err(|_| ENDED)?)),
            asked = requests.recv() => {
                let Some((mut request, client)) = asked else { return Ok(()) };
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
    Err("the client program is not reading its standard input".to_owned())
}

/// Gives a line to the client that waits for it, if that still does.
fn deliver(line: &[u8], waiting: &mut Waiting, latest: u64, shared: bool) -> Result<(), String> {
    let strange = |mend: &str| {
        let said: String = String::from_utf8_lossy(line).trim().chars().take(100).collect();
        format!("the client program printed `{said}`; {mend}")
    };
    let allowed = || {
        strange("expected a JSON object with exactly one of ok, fail, unknown (print anything else to standard error)")
    };
    let Ok(Value::Object(mut said)) = serde_json::from_slice(line) else { return Err(allowed()) };
    let why = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let answer = match (said.remove("ok"), said.remove("fail"), said.remove("unknown")) {
        (Some(value), None, None) => Answer::Ok(value),
        (None, Some(reason), None) => Answer::Fail(why(reason)),
        (None, None, Some(reason)) => Answer::Unknown(why(reason)),
        _ => return Err(allowed()),
    };
    let id = match said.get("id") {
        None if !shared && waiting.is_empty() => return Err(strange("no request was pending")),
        None if !shared => Some(latest),
        id => id.and_then(Value::as_u64).filter(|id| (1..=latest).contains(id)),
    };
    let id = id.ok_or_else(|| strange("each response must include the `id` of its request"))?;
    if let Some(client) = waiting.remove(&id) {
        let _ = client.send(answer);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use serde_json::json;

    use super::*;

    /// A process that reads so many requests, says this, and ends.
    fn says(requests: usize, lines: &str, shared: bool) -> Process {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{}echo '{lines}'", "read line; ".repeat(requests))]);
        let child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0).spawn().unwrap();
        Process::new(child, shared).unwrap()
    }

    #[tokio::test]
    async fn answers_find_their_requests_in_any_order_and_late_ones_nobody() {
        let lines = "{\"id\": 1, \"fail\": \"late\"}\n\n{\"id\": 3, \"ok\": 3}\r\n{\"id\": 2, \"fail\": \"full\"}";
        let process = says(4, lines, true);
        let [given_up, second, third, never] = [(); 4].map(|()| process.ask(json!({})));
        drop(given_up);
        assert_eq!(second.await, Answer::Fail("full".to_owned()));
        assert_eq!(third.await, Answer::Ok(json!(3)));
        assert_eq!(never.await, Answer::Unknown(ENDED.to_owned()));
        assert!(process.has_ended());
    }

    #[tokio::test]
    async fn what_is_no_answer_is_unknown_and_never_a_failure() {
        assert_eq!(says(1, r#"{"ok": [1]}"#, false).ask(json!({})).await, Answer::Ok(json!([1])));
        for (line, shared, told) in [
            ("ok", false, "exactly one of"),
            ("{}", false, "exactly one of"),
            (r#"{"ok": 1, "fail": "both"}"#, false, "exactly one of"),
            (r#"{"fail": "whose?"}"#, true, "the `id` of its request"),
            (r#"{"id": 9, "fail": "not asked"}"#, false, "the `id` of its request"),
            ("", false, "exited"),
        ] {
            let answer = says(1, line, shared).ask(json!({})).await;
            assert!(matches!(&answer, Answer::Unknown(reason) if reason.contains(told)), "{line}: {answer:?}");
        }
    }
}
