//! The console as people use it, in Chromium, which `make test-rest` installs.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_client::learn::model_document::ModelDocument;
use quorate_protocols::rejection::Code;
use quorate_protocols::text::Escaped;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{ChildProcess, PATIENCE, ProcessDeployment, quorate, text};

/// A browser under control of W3C WebDriver.
pub(super) struct Browser {
    session: String,
    runtime: Runtime,
    _driver: ChildProcess,
}

impl Browser {
    pub(super) fn start() -> Self {
        let mut command = Command::new("chromedriver");
        let mut driver = command.arg("--port=0").stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(driver.stdout.take().unwrap()).lines();
        let driver = ChildProcess(driver);
        let port = lines.map_while(Result::ok).find_map(|line| {
            Some(line.split_once("successfully on port ")?.1.trim_end_matches('.').to_owned())
        });
        let mut browser = Self {
            session: format!("http://127.0.0.1:{}/session", port.unwrap()),
            runtime: Runtime::new().unwrap(),
            _driver: driver,
        };
        // It asks nobody but this machine.
        let mut arguments = vec![
            "--headless=new",
            "--no-first-run",
            "--disable-dev-shm-usage",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--disable-quic",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
            "--window-size=1100,700",
        ];
        // Chromium has no sandbox for root.
        if rustix::process::geteuid().is_root() {
            arguments.push("--no-sandbox");
        }
        let wanted =
            json!({ "browserName": "chrome", "goog:chromeOptions": { "args": arguments } });
        let session =
            browser.ask(Method::POST, "", &json!({ "capabilities": { "alwaysMatch": wanted } }));
        browser.session = format!("{}/{}", browser.session, session["sessionId"].as_str().unwrap());
        browser
    }

    fn ask(&self, method: Method, what: &str, body: &Value) -> Value {
        let answer = self.answer(method, what, body);
        assert!(answer["error"].is_null(), "{what}: {answer}");
        answer
    }

    fn answer(&self, method: Method, what: &str, body: &Value) -> Value {
        let request = reqwest::Client::new().request(method, format!("{}{what}", self.session));
        let answer = self.runtime.block_on(async {
            request.body(body.to_string()).send().await.unwrap().json::<Value>().await.unwrap()
        });
        answer["value"].clone()
    }

    pub(super) fn open(&self, url: &str) {
        self.ask(Method::POST, "/url", &json!({ "url": url }));
    }

    /// Does something with the first element of a selector.
    fn on(&self, selector: &str, action: &str, with: &Value) {
        let by = json!({ "using": "css selector", "value": selector });
        let found = self.answer(Method::POST, "/element", &by);
        assert!(found["error"].is_null(), "no {selector} in {}", self.text());
        let id = found.as_object().unwrap().values().next().unwrap().as_str().unwrap();
        self.ask(Method::POST, &format!("/element/{id}/{action}"), with);
    }

    pub(super) fn click(&self, selector: &str) {
        // What is asked before the next page is there would be asked of this one.
        self.run("window.before = 1");
        self.on(selector, "click", &json!({}));
        let there = "return window.before === undefined && document.readyState === 'complete'";
        let there = json!({ "script": there, "args": [] });
        let start = Instant::now();
        while self.answer(Method::POST, "/execute/sync", &there) != json!(true) {
            assert!(start.elapsed() < PATIENCE, "{selector} leads nowhere");
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    pub(super) fn write(&self, selector: &str, text: &str) {
        self.on(selector, "clear", &json!({}));
        self.on(selector, "value", &json!({ "text": text }));
    }

    fn run(&self, script: &str) -> String {
        let script = json!({ "script": format!("return String({script})"), "args": [] });
        self.ask(Method::POST, "/execute/sync", &script).as_str().unwrap().to_owned()
    }

    /// What a person reads on the page.
    pub(super) fn text(&self) -> String {
        self.run("document.body.innerText")
    }

    /// Waits until the page says something.
    pub(super) fn reads(&self, what: &str) {
        let start = Instant::now();
        // A script fails if it meets a navigation, such as the one after a login.
        let script = "return document.body.innerText.includes(arguments[0])";
        let shows = json!({ "script": script, "args": [what] });
        while self.answer(Method::POST, "/execute/sync", &shows) != json!(true) {
            assert!(start.elapsed() < PATIENCE, "no {what:?} in {}", self.text());
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let request = reqwest::Client::new().delete(&self.session).send();
        // The driver ends its browser, or dies with it.
        drop(self.runtime.block_on(request));
    }
}

#[test]
fn facts_are_sent_as_they_are_committed() {
    let world = ProcessDeployment::start();
    // The facts after `last`, up to the creation of so many jobs.
    let events = |last: u64, jobs: usize| -> Vec<Value> {
        let request = reqwest::Client::new().get(format!("{}/v1/events", world.aggregator));
        let request = request.header("last-event-id", last.to_string());
        let mut text = String::new();
        Runtime::new().unwrap().block_on(async {
            let mut answer = request.send().await.unwrap();
            while !text.ends_with("\n\n") || text.matches("job.created").count() < jobs {
                text += std::str::from_utf8(&answer.chunk().await.unwrap().unwrap()).unwrap();
            }
        });
        let data = text.lines().filter_map(|line| line.strip_prefix("data: "));
        data.map(|audit_event| serde_json::from_str(audit_event).unwrap()).collect()
    };
    let created = |facts: &[Value]| -> Vec<Value> {
        let created = facts.iter().filter(|audit_event| audit_event["predicate"] == "job.created");
        created.map(|audit_event| audit_event["job"].clone()).collect()
    };
    let first = world.create("first", 3, 1);
    let (all, second) = std::thread::scope(|scope| {
        let watching = scope.spawn(|| events(0, 2));
        let second = world.create("second", 3, 1);
        (watching.join().unwrap(), second)
    });
    assert!(all.iter().zip(1_u64..).all(|(audit_event, seq)| audit_event["seq"] == seq), "{all:?}");
    assert_eq!(created(&all), [json!(first), json!(second)]);
    let place = all.iter().position(|audit_event| audit_event["job"] == json!(second)).unwrap();
    assert_eq!(events(place as u64, 1).first(), all.get(place));
    for path in ["/v1/events", "/console/changes"] {
        let ask = reqwest::get(format!("{}{path}", world.aggregator));
        let answer = Runtime::new().unwrap().block_on(ask).unwrap();
        // Or nginx would hold them back.
        assert_eq!(answer.headers()["x-accel-buffering"], "no", "{path}");
    }
}

#[test]
fn who_has_no_token_any_more_sees_no_further_facts() {
    let mut world = ProcessDeployment::start();
    world.close("agg");
    let token = |arguments: &[&str]| {
        let mut command = quorate();
        command.arg("token").args(arguments).arg("--store").arg(world.path("agg"));
        text(&command.output().unwrap().stdout).trim().to_owned()
    };
    let auditor = token(&["create", "auditor", "--role", "observer"]);
    let watch = reqwest::Client::new().get(format!("{}/v1/events", world.aggregator));
    Runtime::new().unwrap().block_on(async {
        let mut answer = watch.bearer_auth(&auditor).send().await.unwrap();
        assert!(answer.chunk().await.unwrap().is_some());
        token(&["revoke", "auditor"]);
        // The stream ends without the fact of the revocation.
        while let Some(part) = answer.chunk().await.unwrap() {
            assert!(!String::from_utf8_lossy(&part).contains("token.revoked"));
        }
    });
}

#[test]
fn only_the_creator_sees_a_model_and_its_quality() {
    let mut world = ProcessDeployment::start();
    world.close("agg");
    for (name, role) in [("ana", "creator"), ("bob", "creator"), ("auditor", "observer")] {
        world.write(name, &world.run(&format!("token create {name} --role {role} --store agg")));
    }
    let runtime = Runtime::new().unwrap();
    let open = |path: &str, token: &str| {
        let token = std::fs::read_to_string(world.path(token)).unwrap();
        let request = reqwest::Client::new().get(format!("{}{path}", world.aggregator));
        let answer = runtime.block_on(request.bearer_auth(token.trim()).send()).unwrap();
        runtime.block_on(answer.text()).unwrap()
    };
    assert!(open("/", "ana").contains("There are no jobs yet"));

    let tables = [0, 1, 2].map(|bank| {
        let rows = (0..200).map(|row| row * 3 + bank);
        let rows =
            rows.map(|row| format!("{},{},{}\n", row % 97, row % 11, u8::from(row % 97 > 60)));
        world
            .write(&format!("{bank}.csv"), &format!("a<i>x,age,<u>y\n{}", rows.collect::<String>()))
    });
    world.write("schema.toml", &world.run("schema infer --exact 0.csv --target <u>y"));
    // The aggregator signs exact trees, and computes weights from the sums.
    for (model, has_importance) in [("boost --exact", true), ("logistic --exact", false)] {
        let settings = "--parties 3 --rounds 2 --validation-fraction 0.3 --token ana";
        let job = world.run(&format!("job create --train schema.toml --model {model} {settings}"));
        let job = job.trim();
        let flags = ["--job", job, "--seen-alone"];
        let mut parties = [0, 1, 2].map(|at| world.spawn(&format!("b{at}"), &tables[at], &flags));
        assert!(parties.iter_mut().all(ChildProcess::ends), "{}", world.log("b0"));
        world.run(&format!("job watch {job} --token ana"));
        world.run(&format!("job result {job} --token ana --out {job}.json"));
        let model = ModelDocument::read(&world.path(&format!("{job}.json"))).unwrap();
        let (hash, quality) = (model.hash().to_string(), model.evaluation().unwrap().to_string());

        let path = format!("/console/jobs/{job}");
        let page = open(&path, "ana");
        for shown in [&hash, &Escaped(&quality).to_string(), "&lt;i&gt;x, age", "&lt;u&gt;y"] {
            assert!(page.contains(shown), "{shown}: {page}");
        }
        assert!(!page.contains("<i>") && !page.contains("<u>"), "{page}");
        assert_eq!(page.contains("Important columns"), has_importance, "{page}");
        for (token, may_watch) in [("auditor", true), ("agg/operator.token", true), ("bob", false)]
        {
            let page = open(&path, token);
            assert_eq!(page.contains("b0, b1, b2"), may_watch, "{token}: {page}");
            for secret in [&hash, "AUC", "<h2>Model", "<h2>Quality", "&gt;x"] {
                assert!(!page.contains(secret), "{token} sees {secret}: {page}");
            }
        }
    }
}

/// Tests that need a browser.
mod external {
    use super::*;

    #[test]
    fn a_job_is_created_and_followed_in_a_browser_that_sees_no_sum() {
        let mut world = ProcessDeployment::start();
        world.close("agg");
        let token = |name: &str, role: &str| {
            let mut create = quorate();
            create.args(["token", "create", name, "--role", role, "--store"]);
            let done = create.arg(world.path("agg")).output().unwrap();
            assert!(done.status.success(), "{}", text(&done.stderr));
            text(&done.stdout).trim().to_owned()
        };
        let (ana, auditor) = (token("ana", "creator"), token("auditor", "observer"));
        let browser = Browser::start();
        let console = format!("{}/console", world.aggregator);
        let log_in = |token: &str| {
            browser.open(&console);
            browser.write("#token", token);
            browser.click("main button");
        };
        log_in("mellon");
        assert!(browser.text().contains("this is not a token"), "{}", browser.text());
        // A token of another service, or of nobody.
        log_in(&ana.replacen("quorate-token-1.", "quorate-token-1.B", 1));
        assert!(browser.text().contains("Log in"), "{}", browser.text());
        log_in(&ana);
        browser.reads("There are no jobs yet");

        let markup = "<img src=x onerror=\"document.title='run'\">";
        let file = |title: &str, quorum: u32| {
            format!(
                "title = '''{title}'''\nmax_parties = 5\nquorum = {quorum}\nstraggler_grace_seconds = 0.2\n\
                 [sum]\ndim = 3\nrounds = 2\nmax_abs = 1000000\n"
            )
        };
        let create = |file: &str| {
            browser.open(&format!("{console}/new"));
            browser.write("#file", file);
            browser.click("main button");
        };
        create("title = 5\n");
        assert!(browser.text().contains("line 1, column 9"), "{}", browser.text());
        assert_eq!(browser.run("document.querySelector('#file').value"), "title = 5\n");
        create(&file(markup, 5));
        assert_eq!(browser.run("document.querySelector('h1').innerText"), markup);
        browser.click("main p a");
        browser.click("main button");
        assert!(browser.text().contains("cancelled, 0 of 2"), "{}", browser.text());
        create(&file("monthly totals", 3));
        let id = browser.run("document.querySelector('main code').innerText");
        let page = browser.run("location.href");
        assert!(page.ends_with(&id), "{page}");

        // From here on the page is not loaded again: it follows by itself.
        browser.run("window.here = true");
        let sees = |what: &str| {
            browser.reads(what);
            assert_eq!(browser.run("window.here"), "true");
        };
        let bad = world.write("bad.csv", "1,2,3\n");
        assert!(!world.party("bank-4", &bad, &["--job", &id]).output().unwrap().status.success());
        // Why is not for others.
        sees(&format!("left: {}", Code::PartyLeft.reason()));
        let values = [[111_111, 20, 3], [222_222, 30, 4], [444_444, 40, 5]];
        let mut parties = Vec::new();
        for (index, [a, b, c]) in values.into_iter().enumerate() {
            let name = format!("bank-{}", index + 1);
            let data = world.write(&format!("{name}.csv"), &format!("{a},{b},{c}\n{c},{b},{a}\n"));
            if index == 2 {
                sees("2 of 3 parties are here: bank-1, bank-2");
            }
            parties.push(world.spawn(&name, &data, &["--job", &id]));
            sees(&name);
        }
        assert!(parties.iter_mut().all(ChildProcess::ends));
        sees("done, 2 of 2");
        let token = world.write("ana.token", &ana);
        let result = world.job(&["--token", token.to_str().unwrap(), "result", &id]);
        let sum = "777777";
        assert!(text(&result.stdout).contains(sum), "{}", text(&result.stderr));

        let no_sum = |url: &str, what: &str| {
            browser.open(url);
            let (page, source) =
                (browser.text(), browser.run("document.documentElement.outerHTML"));
            assert!(page.contains(what) && !source.contains(sum), "{page}");
        };
        no_sum(&page, "bank-1, bank-2, bank-3");
        no_sum(&console, markup);

        // What statistics tell is for who asked.
        let stats = include_str!("../../../docs/examples/stats.toml");
        create(&stats.replace("max_parties = 5", "max_parties = 3"));
        let id = browser.run("document.querySelector('main code').innerText");
        let rows = "amount,country,fraud\n10,de,0\n20,fr,0\n30,de,1\n40,it,0\n";
        let join = |bank: usize| {
            let data = world.write(&format!("stats-{bank}.csv"), rows);
            world.spawn(&format!("bank-{bank}"), &data, &["--job", &id])
        };
        let mut parties: Vec<ChildProcess> = (1..=3).map(join).collect();
        assert!(parties.iter_mut().all(ChildProcess::ends));
        browser.reads("done, 1 of 1");
        let found = format!("{console}/jobs/{id}/found");
        browser.open(&found);
        assert!(browser.text().contains("rows: 12"), "{}", browser.text());

        browser.open(&console);
        assert_eq!(browser.run("document.title"), "Jobs – Quorate");
        browser.click("nav button");
        assert!(browser.text().contains("Log in"), "{}", browser.text());
        log_in(&auditor);
        browser.reads("Log out auditor");
        no_sum(&page, "bank-1, bank-2, bank-3");
        no_sum(&format!("{console}/events"), "round.result");
        // Nor what a few small numbers could be guessed by.
        assert!(browser.text().contains("3 members") && !browser.text().contains("members, sum"));
        no_sum(&format!("{console}/budgets"), "No job has added noise yet.");
        browser.open(&found);
        assert!(!browser.text().contains("rows: 12"), "{}", browser.text());
        browser.open(&format!("{console}/new"));
        assert!(
            browser.text().contains("access is limited to creators of jobs"),
            "{}",
            browser.text()
        );
    }
}
