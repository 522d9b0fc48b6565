//! A run's page in a real browser, as somebody opens it the morning after: headless Chromium, driven by the WebDriver protocol.
//!
//! Without Chromium and its driver the test says so and passes; where `CI` is set it fails.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use hearsay_tests::{Workplace, small_campaign, wait_for};
use serde_json::{Value, json};

const DRIVER: &str = "chromedriver";

/// A browser of the test's own, which ends with it.
struct Browser {
    driver: Child,
    session: String,
}

impl Browser {
    /// `None`: there is none on this machine.
    fn start(profile: &Path) -> Option<Browser> {
        if !hearsay_tests::require_tool(DRIVER, "chromium-driver") {
            return None;
        }
        let started = Command::new(DRIVER).arg("--port=0").stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
        let mut driver = started.expect("the driver starts");
        let mut lines = BufReader::new(driver.stdout.take().expect("it is piped")).lines();
        let port = lines.find_map(|line| {
            let line = line.expect("the driver speaks text");
            line.split_once("started successfully on port ")?.1.trim_end_matches('.').parse::<u16>().ok()
        });
        let port = port.expect("the driver says where it listens");
        // Nobody reads what it says later, and it must not wait for that.
        std::thread::spawn(move || lines.for_each(drop));
        let mut browser = Browser { driver, session: format!("http://127.0.0.1:{port}/session") };
        let profile = format!("--user-data-dir={}", profile.display());
        let mut arguments = vec!["--headless=new", "--disable-dev-shm-usage", "--window-size=1400,1000", &profile];
        // Chromium has no sandbox for root, and does not start unless that is said.
        arguments.extend(nix::unistd::geteuid().is_root().then_some("--no-sandbox"));
        let wanted = json!({"goog:chromeOptions": {"args": arguments}, "goog:loggingPrefs": {"browser": "ALL"}});
        let made = browser.post("", &json!({"capabilities": {"alwaysMatch": wanted}}));
        browser.session = format!("{}/{}", browser.session, made["sessionId"].as_str().expect("a session has a name"));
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

    /// What the browser complained of since it was asked last.
    fn complaints(&self) -> Value {
        self.post("/se/log", &json!({"type": "browser"}))
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // The driver ends the browser with the session.
        let _ = ureq::delete(&self.session).call();
        let _ = self.driver.kill().and_then(|()| self.driver.wait());
    }
}

/// The middle of an operation on the screen, after it was scrolled to.
const PLACE: &str = "document.getElementById('lanes').scrollIntoView({block: 'center'}); return hearsay.place(INDEX)";

#[test]
fn the_morning_after() {
    let place = Workplace::new();
    place.run(&["run", "stale-reads", "--sim", "--seed", "4"]).expect_code(0);
    let run = place.latest();
    let verdict = fs::read(run.join("verdict.json")).expect("a run has a verdict");
    let verdict: Value = serde_json::from_slice(&verdict).expect("it is JSON");
    let profile = tempfile::tempdir().expect("a temporary folder can be made");
    let Some(browser) = Browser::start(profile.path()) else { return };
    browser.open(&run.join("report.html"));

    let shown = browser.script("return document.body.innerText");
    let shown = shown.as_str().expect("a page has text");
    // What nobody had expected anything of is folded up.
    let mut judged = verdict["verdicts"].as_array().expect("verdicts").iter();
    let broken = judged.find(|judged| judged["expectation"] == "violated").expect("the campaign provokes a violation");
    let broken = &broken["verdict"];
    let explanation = broken["explanation"][0].as_str().expect("a sentence");
    assert!(shown.contains("as expected") && shown.contains(explanation), "{shown}");

    // The button leads to the violation, whose operation is marked there.
    browser.script("document.querySelector('.violation button').click()");
    let index = &broken["operations"][0];
    let at = browser.script(&PLACE.replace("INDEX", &index.to_string()));
    let (x, y) = (at["x"].as_f64().expect("it is there"), at["y"].as_f64().expect("it is there"));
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

    // A click into a plot brings that time onto the timeline, and the plot says what was there.
    let frame = "return document.querySelector('.plot i').getBoundingClientRect().left";
    let at = browser.script(
        "const plot = document.querySelector('.plot'); plot.scrollIntoView({block: 'center'});
         const area = plot.getBoundingClientRect(); return [area.left + 0.8 * area.width, area.top + 40]",
    );
    let (x, y) = (at[0].as_f64().expect("it is there"), at[1].as_f64().expect("it is there"));
    let is_framed = || browser.script(frame).as_f64().is_some_and(|left| (left - x).abs() < 30.0);
    assert!(!is_framed());
    browser.click(x, y);
    wait_for("the frame where the plot was clicked", || is_framed().then_some(()));
    let tip = browser.script("return document.getElementById('tip').innerText");
    assert!(tip.as_str().is_some_and(|tip| tip.contains("p99")), "{tip}");

    // What is copied can't be read back from every clipboard.
    browser.script("navigator.clipboard.writeText = async (text) => { window.copied = text; }");
    browser.script("document.querySelector('[data-copy=again]').click()");
    assert_eq!(browser.script("return window.copied"), verdict["replay"]);

    // The messages are drawn, and those of the smaller plan once there is one.
    let drawn = || browser.script("return document.getElementById('messages').naturalHeight").as_u64();
    assert!(drawn() > Some(0));
    place.run(&["shrink", "store/latest/plan.yaml", "--checker", "monotonic-reads"]).expect_code(0);
    place.run(&["report", "latest"]).expect_code(0);
    browser.open(&run.join("report.html"));
    assert!(drawn() > Some(0));
    assert_eq!(browser.script("return document.body.innerText.includes('of the shrunk plan')"), true);
    // Its command works more than once, though each run is the latest then.
    let smaller = browser.script("return document.getElementById('smaller').innerText");
    let words: Vec<&str> = smaller.as_str().expect("a command").split(' ').skip(1).collect();
    for _ in 0..2 {
        place.run(&words).expect_words("violated");
    }

    let complaints = browser.complaints();
    assert_eq!(complaints, json!([]), "the console is not empty");
}

#[test]
fn the_page_of_a_red_night_leads_to_the_run_that_found_a_planted_bug() {
    let place = Workplace::new();
    let faults = "  between: [300ms, 500ms]\n  kinds:\n    - crash: {nodes: all, for: 500ms}";
    place.file("small.yaml", &small_campaign(faults, "{warmup: 1s, faults: 4s, healed: 1s, converge_within: 30s}"));
    let run = |line: &str| place.run(&line.split(' ').collect::<Vec<_>>());
    for shard in ["1/3", "3/3"] {
        run(&format!(
            "run small.yaml --sim --plant update-not-logged --seed 1 --seeds 6 --shard {shard} --results parts"
        ))
        .expect_code(1);
    }
    run("merge parts --junit out/junit.xml --summary out/summary.md --html out/night.html").expect_code(1);
    for file in ["junit.xml", "summary.md", "night.html"] {
        let text = fs::read_to_string(place.path().join("out").join(file)).expect("it was written");
        for words in ["shard 2/3 is missing", "monotonic-quorum-reads", "--plant update-not-logged --seed "] {
            assert!(text.contains(words), "{words} is not in {file}:\n{text}");
        }
    }
    let profile = tempfile::tempdir().expect("a temporary folder can be made");
    let Some(browser) = Browser::start(profile.path()) else { return };
    browser.open(&place.path().join("out/night.html"));
    let headline = browser.script("return document.querySelector('h1').innerText");
    assert_eq!(headline, "VIOLATION 1 campaign (1 not as expected), 4 runs");
    browser.script("navigator.clipboard.writeText = async (text) => { window.copied = text; }");
    let copied = browser.script("document.querySelector('[data-copy]').click(); return window.copied");
    let copied = copied.as_str().and_then(|line| line.strip_prefix("hearsay ")).expect("a command was copied");
    run(copied).expect_code(1);
    browser.post("/url", &json!({"url": browser.script("return document.querySelector('.violation a').href")}));
    assert_eq!(browser.script("return document.title"), "VIOLATION: small");
    assert_eq!(browser.complaints(), json!([]), "the console is not empty");
}

#[test]
fn runs_of_earlier_releases_and_crashed_ones_have_a_page() {
    let place = Workplace::new();
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/run");
    place.run(&["report", &released.display().to_string(), "--out", "released.html"]).expect_code(0);
    let page = fs::read_to_string(place.path().join("released.html")).expect("it was written");
    assert!(page.contains("every-fault") && page.contains("id=\"lanes\""), "{page}");

    let crashed = place.path().join("crashed");
    fs::create_dir(&crashed).expect("a folder can be made");
    fs::copy(released.join("history.jsonl"), crashed.join("history.jsonl")).expect("it is copied");
    place.run(&["report", "crashed"]).expect_code(0).expect_words("crashed/report.html");
    let page = fs::read_to_string(crashed.join("report.html")).expect("it was written");
    assert!(page.contains("the run did not finish") && page.contains("id=\"lanes\""), "{page}");

    place.run(&["report", "."]).expect_code(64).expect_words("history");
}

#[test]
fn the_history_of_another_system_has_a_page() {
    let place = Workplace::new();
    let history = "{:type :invoke, :f :write, :value 1, :process 0}\n{:type :ok, :f :write, :value 1, :process 0}\n\
                   {:type :invoke, :f :read, :value nil, :process 1}\n{:type :ok, :f :read, :value 2, :process 1}\n";
    place.file("history.edn", history);
    let check = ["check", "history.edn", "--model", "linearizable", "--html", "page.html"];
    place.run(&check).expect_code(1);
    let page = fs::read_to_string(place.path().join("page.html")).expect("it was written");
    assert!(
        page.contains("linearizable is violated.") && page.contains(&format!("hearsay {}", check.join(" "))),
        "{page}"
    );
    let run = Path::new(env!("CARGO_MANIFEST_DIR")).join("released/run").display().to_string();
    place.run(&["check", &run, "--html", "page.html"]).expect_code(64).expect_words("hearsay report");
}

#[test]
fn a_page_that_cannot_be_written_takes_nothing_from_the_verdict() {
    let place = Workplace::new();
    place.run(&["run", "stale-reads", "--sim", "--seed", "4"]).expect_code(0);
    // A folder in its place is as good as a full disk.
    fs::create_dir_all(place.path().join("small/report.html")).expect("a folder can be made");
    let shrink = ["shrink", "store/latest", "--checker", "monotonic-reads", "--budget", "2s", "--out", "small"];
    place.run(&shrink).expect_code(0);
    let report = fs::read_to_string(place.path().join("small/report.txt")).expect("a run has a report");
    assert!(report.contains("note: report.html is missing: ") && report.contains("verdict: "), "{report}");
    let page = fs::read_to_string(place.latest().join("report.html")).expect("the run has its page");
    assert!(!page.contains("Shrunk plan that reproduces"), "what was put elsewhere is not beside the run");
}
