//! Tests the HTML reports. The interactive tests drive headless Chromium through the WebDriver
//! protocol.
//!
//! Without Chromium and its driver, those tests are skipped, or fail if `CI` is set.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use hearsay_soak::cores::{Load, reserve};
use hearsay_tests::{TestDirectory, require, small_campaign, wait_for};
use serde_json::{Value, json};

const DRIVER: &str = "chromedriver";

/// A browser session that is closed when the test ends.
struct Browser {
    driver: Child,
    session: String,
}

impl Browser {
    /// Starts the browser. Returns `None` if it is not installed.
    fn start(profile: &Path) -> Option<Browser> {
        if !hearsay_tests::require_tool(DRIVER, "chromium-driver") {
            return None;
        }
        let started = Command::new(DRIVER).arg("--port=0").stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
        let mut driver = started.expect("the driver starts");
        let mut lines = BufReader::new(driver.stdout.take().expect("the stream is piped")).lines();
        let port = lines.find_map(|line| {
            let line = line.expect("the driver prints UTF-8");
            line.split_once("started successfully on port ")?.1.trim_end_matches('.').parse::<u16>().ok()
        });
        let port = port.expect("the driver prints its port");
        // Drain the remaining output, so that the driver never blocks on a full pipe.
        std::thread::spawn(move || lines.for_each(drop));
        let mut browser = Browser { driver, session: format!("http://127.0.0.1:{port}/session") };
        let profile = format!("--user-data-dir={}", profile.display());
        let mut arguments = vec!["--headless=new", "--disable-dev-shm-usage", "--window-size=1400,1000", &profile];
        // Chromium refuses to start as root unless its own sandbox is disabled.
        arguments.extend(nix::unistd::geteuid().is_root().then_some("--no-sandbox"));
        let capabilities = json!({"goog:chromeOptions": {"args": arguments}, "goog:loggingPrefs": {"browser": "ALL"}});
        let made = browser.post("", &json!({"capabilities": {"alwaysMatch": capabilities}}));
        browser.session = format!("{}/{}", browser.session, made["sessionId"].as_str().expect("the session has an ID"));
        Some(browser)
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        let agent = ureq::Agent::new_with_config(ureq::Agent::config_builder().http_status_as_error(false).build());
        let url = format!("{}{path}", self.session);
        let sent = agent.post(&url).header("Content-Type", "application/json").send(body.to_string());
        let text = sent.and_then(|mut answer| answer.body_mut().read_to_string());
        let text = text.unwrap_or_else(|error| panic!("{url}: {error}"));
        let mut answer: Value = serde_json::from_str(&text).unwrap_or_else(|error| panic!("{url}: {error}: {text}"));
        assert!(answer["value"]["error"].is_null(), "{url}: {answer}");
        answer["value"].take()
    }

    fn open(&self, page: &Path) {
        self.post("/url", &json!({"url": format!("file://{}", page.display())}));
    }

    fn script(&self, script: &str) -> Value {
        self.post("/execute/sync", &json!({"script": script, "args": []}))
    }

    fn click(&self, x: f64, y: f64) {
        let at = json!({"type": "pointerMove", "duration": 0, "origin": "viewport", "x": x.round(), "y": y.round()});
        let press = [json!({"type": "pointerDown", "button": 0}), json!({"type": "pointerUp", "button": 0})];
        let actions = json!([at, press[0], press[1]]);
        let mouse =
            json!({"type": "pointer", "id": "mouse", "parameters": {"pointerType": "mouse"}, "actions": actions});
        self.post("/actions", &json!({"actions": [mouse]}));
    }

    /// Returns the console messages since the previous call.
    fn console_messages(&self) -> Value {
        self.post("/se/log", &json!({"type": "browser"}))
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Deleting the session makes the driver close the browser.
        let _ = ureq::delete(&self.session).call();
        let _ = self.driver.kill().and_then(|()| self.driver.wait());
    }
}

/// A script that scrolls to the timeline and returns the screen position of an operation's center.
const LOCATE_OPERATION: &str =
    "document.getElementById('lanes').scrollIntoView({block: 'center'}); return hearsay.place(INDEX)";

#[test]
fn the_run_report_is_interactive() {
    reserve(Load::Heavy);
    let workdir = TestDirectory::new();
    workdir.run(&["run", "stale-reads", "--sim", "--seed", "4"]).expect_code(0);
    let run = workdir.latest();
    let verdict = fs::read(run.join("verdict.json")).expect("a run has a verdict");
    let verdict: Value = serde_json::from_slice(&verdict).expect("the text is JSON");
    let profile = tempfile::tempdir().expect("a temporary directory can be created");
    let Some(browser) = Browser::start(profile.path()) else { return };
    browser.open(&run.join("report.html"));

    let shown = browser.script("return document.body.innerText");
    let shown = shown.as_str().expect("a page has text");
    // Verdicts without an expectation are collapsed, so look for an expected violation.
    let mut results = verdict["verdicts"].as_array().expect("the verdicts are an array").iter();
    let broken =
        results.find(|results| results["expectation"] == "violated").expect("the campaign provokes a violation");
    let broken = &broken["verdict"];
    let explanation = broken["explanation"][0].as_str().expect("the explanation is a string");
    assert!(shown.contains("as expected") && shown.contains(explanation), "{shown}");

    // The button jumps to the violation and highlights its operation.
    browser.script("document.querySelector('.violation button').click()");
    let index = &broken["operations"][0];
    let at = browser.script(&LOCATE_OPERATION.replace("INDEX", &index.to_string()));
    let x = at["x"].as_f64().expect("the coordinate is a number");
    let y = at["y"].as_f64().expect("the coordinate is a number");
    let marked = browser.script(&format!(
        "const lanes = document.getElementById('lanes'), area = lanes.getBoundingClientRect(), scale = lanes.width / area.width;
         const color = getComputedStyle(document.documentElement).getPropertyValue('--mark').trim();
         const near = lanes.getContext('2d').getImageData(({x} - area.left - 8) * scale, ({y} - area.top - 12) * scale, 16 * scale, 24 * scale).data;
         const wanted = [1, 3, 5].map((place) => parseInt(color.slice(place, place + 2), 16));
         for (let at = 0; at < near.length; at += 4) if (wanted.every((part, place) => near[at + place] === part)) return true;
         return false;"
    ));
    assert_eq!(marked, true, "the operation that the verdict names is not marked at {at}");

    browser.click(x, y);
    let details = browser.script("return document.getElementById('details').innerText");
    let details = details.as_str().expect("details are text");
    assert!(details.contains(&format!("op {index}: ")) && details.contains("process"), "{details}");

    // Clicking a plot moves the timeline to that time and shows a tooltip with the values.
    let frame = "return document.querySelector('.plot i').getBoundingClientRect().left";
    let at = browser.script(
        "const plot = document.querySelector('.plot'); plot.scrollIntoView({block: 'center'});
         const area = plot.getBoundingClientRect(); return [area.left + 0.8 * area.width, area.top + 40]",
    );
    let x = at[0].as_f64().expect("the coordinate is a number");
    let y = at[1].as_f64().expect("the coordinate is a number");
    let is_framed = || browser.script(frame).as_f64().is_some_and(|left| (left - x).abs() < 30.0);
    assert!(!is_framed());
    browser.click(x, y);
    wait_for("the frame where the plot was clicked", || is_framed().then_some(()));
    let tip = browser.script("return document.getElementById('tip').innerText");
    assert!(tip.as_str().is_some_and(|tip| tip.contains("p99")), "{tip}");

    // Intercept the copy, because not every clipboard can be read back.
    browser.script("navigator.clipboard.writeText = async (text) => { window.copied = text; }");
    browser.script("document.querySelector('[data-copy=again]').click()");
    assert_eq!(browser.script("return window.copied"), verdict["replay"]);

    // The message diagram is shown, and so is the diagram of the shrunk plan once that exists.
    let diagram_height = || browser.script("return document.getElementById('messages').naturalHeight").as_u64();
    assert!(diagram_height() > Some(0));
    workdir.run(&["shrink", "store/latest/plan.yaml", "--checker", "monotonic-reads"]).expect_code(0);
    workdir.run(&["report", "latest"]).expect_code(0);
    browser.open(&run.join("report.html"));
    assert!(diagram_height() > Some(0));
    assert_eq!(browser.script("return document.body.innerText.includes('of the shrunk plan')"), true);
    // The replay command must work repeatedly, although each replay becomes the latest run.
    let smaller = browser.script("return document.getElementById('smaller').innerText");
    let arguments: Vec<&str> = smaller.as_str().expect("the command is a string").split(' ').skip(1).collect();
    for _ in 0..2 {
        workdir.run(&arguments).expect_output("violated");
    }

    let console_messages = browser.console_messages();
    assert_eq!(console_messages, json!([]), "the console is not empty");
}

#[test]
fn a_batch_report_links_to_the_run_that_found_a_planted_bug() {
    reserve(Load::Heavy);
    let workdir = TestDirectory::new();
    let faults = "  between: [300ms, 500ms]\n  kinds:\n    - crash: {nodes: all, for: 500ms}";
    workdir.file("small.yaml", &small_campaign(faults, "{warmup: 1s, faults: 4s, healed: 1s, converge_within: 30s}"));

    let run = |line: &str| workdir.run(&line.split(' ').collect::<Vec<_>>());
    for shard in ["1/3", "3/3"] {
        run(&format!(
            "run small.yaml --sim --plant update-not-logged --seed 1 --seeds 6 --shard {shard} --results parts"
        ))
        .expect_code(1);
    }

    run("merge parts --junit out/junit.xml --summary out/summary.md --html out/night.html").expect_code(1);
    for file in ["junit.xml", "summary.md", "night.html"] {
        let text = fs::read_to_string(workdir.path().join("out").join(file)).expect("the file was written");
        for expected in ["shard 2/3 is missing", "monotonic-quorum-reads", "--plant update-not-logged --seed "] {
            assert!(text.contains(expected), "{expected} is not in {file}:\n{text}");
        }
    }

    let profile = tempfile::tempdir().expect("a temporary directory can be created");
    let Some(browser) = Browser::start(profile.path()) else { return };
    browser.open(&workdir.path().join("out/night.html"));
    let headline = browser.script("return document.querySelector('h1').innerText");
    assert_eq!(headline, "VIOLATION 1 campaign (1 not as expected), 4 runs");

    browser.script("navigator.clipboard.writeText = async (text) => { window.copied = text; }");
    let copied = browser.script("document.querySelector('[data-copy]').click(); return window.copied");
    let copied = copied.as_str().and_then(|line| line.strip_prefix("hearsay ")).expect("a command was copied");
    run(copied).expect_code(1);

    browser.post("/url", &json!({"url": browser.script("return document.querySelector('.violation a').href")}));
    assert_eq!(browser.script("return document.title"), "VIOLATION: small");
    assert_eq!(browser.console_messages(), json!([]), "the console is not empty");
}

#[test]
fn the_logs_next_to_a_violation_are_text_and_include_the_quiet_nodes() {
    require!(python);
    reserve(Load::Heavy);

    const LINE: &str = "BROKEN </span></pre><img src=x><script>window.injected = 1</script>";
    // The pipe makes n1 wait for the line of n2.
    let on_start = format!(
        "if [ $3 = 1 ]; then cat turn; seq 5000; echo '{LINE}'; seq 5001 9999; else exec 3>turn; echo quiet; exec 3>&-; fi"
    );
    let campaign = "phases: {warmup: 1s, faults: 0s, healed: 1s}\nexpect: {linearizable: any}";
    let workdir = super::merged_logs::subject(&on_start, "pass", "nodes: 2\nforbidden_logs: [BROKEN]", campaign);
    assert!(Command::new("mkfifo").arg(workdir.path().join("turn")).status().expect("mkfifo starts").success());
    workdir.run(&["run", "campaign.yaml", "--seed", "1"]).expect_output("logs/n1.log:5001");

    let profile = tempfile::tempdir().expect("a temporary directory can be created");
    let Some(browser) = Browser::start(profile.path()) else { return };
    browser.open(&workdir.latest().join("report.html"));
    let text = |selector: &str| {
        let text = browser.script(&format!("return document.querySelector('{selector}').textContent"));
        hearsay_tests::unwrapped(text.as_str().expect("an element has text"))
    };

    let shown = text(".violation .logs");
    assert!(shown.contains("n2 | quiet") && shown.contains("of n1") && shown.len() < 10_000, "{shown}");
    assert!(text(".logs .bad").ends_with(LINE), "{shown}");
    assert_eq!(browser.script("return window.injected ?? document.querySelector('img')"), Value::Null);
    let is_in_view = browser.script(
        "const [log, line] = ['.logs pre', '.logs .bad'].map((name) => document.querySelector(name).getBoundingClientRect());
         return log.top <= line.top && line.bottom <= log.bottom",
    );
    assert_eq!((is_in_view, browser.console_messages()), (json!(true), json!([])));

    let command = text(".logs code");
    workdir.run(&Vec::from_iter(command.split(' ').skip(1))).expect_code(0).expect_output(&text(".logs .bad"));
}
