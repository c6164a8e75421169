//! Many waiting jobs.

use serde_json::{Value, json};

use super::console::Browser;
use super::{ProcessDeployment, fetch};

/// Creates sums of `dim` values for three parties, and returns their ids.
fn enqueue(world: &ProcessDeployment, count: usize, dim: u32) -> Vec<String> {
    let create = |number| {
        let job = json!({
            "title": format!("Sum {number} of {dim}"), "max_parties": 3, "quorum": 3, "sum": { "dim": dim, "max_abs": 1000 },
        });
        let answer = fetch(&world.aggregator, "POST", "/v1/jobs", &job.to_string()).unwrap();
        let created: Value = serde_json::from_str(&answer).unwrap();
        created["job"].as_str().expect(&answer).to_owned()
    };
    let jobs = (0..count).map(create).collect();
    world.until(|| {
        metric(&world.aggregator, "quorate_facts_total{what=\"job.approved\"") >= count as u64
    });
    jobs
}

/// Returns the sum of the samples whose lines begin with `prefix`, without the requests of this function.
fn metric(service: &str, prefix: &str) -> u64 {
    let metrics = fetch(service, "GET", "/metrics", "").unwrap();
    let lines =
        metrics.lines().filter(|line| line.starts_with(prefix) && !line.contains("\"/metrics\""));
    lines.map(|line| line.rsplit_once(' ').unwrap().1.parse::<u64>().unwrap()).sum()
}

/// Returns the requests that both services answer for each of the first ten sums, including the start of the parties.
fn requests_per_sum(waiting: usize) -> u64 {
    let world = ProcessDeployment::start();
    enqueue(&world, waiting, 3);
    let requests = || {
        metric(&world.aggregator, "quorate_http_requests_total")
            + metric(&world.authority, "quorate_http_requests_total")
    };
    let done = || metric(&world.aggregator, "quorate_facts_total{what=\"job.done\"");
    let (before, data) = (requests(), world.write("d.csv", "1,2,3\n"));
    let parties = ["a", "b", "c"]
        .map(|name| world.spawn(name, &data, &["--auto-join", "--keep-running", "--allow-reuse"]));
    world.until(|| {
        // Each scrape reads all jobs.
        std::thread::sleep(std::time::Duration::from_millis(500));
        done() >= 10
    });
    drop(parties);
    (requests() - before) / done()
}

fn compare_queues(waiting: usize) {
    let [short, long] = [10, waiting].map(requests_per_sum);
    println!("requests for each sum: {short} with 10 waiting jobs, {long} with {waiting}");
    assert!(long <= 2 * short, "{long} and {short}");
}

#[test]
fn a_long_queue_adds_few_requests_to_a_sum() {
    compare_queues(100);
}

#[test]
fn parties_find_their_job_behind_more_than_a_page_of_others() {
    let world = ProcessDeployment::start();
    enqueue(&world, 330, 4);
    let job = enqueue(&world, 1, 3).remove(0);
    let data = world.write("d.csv", "1,2,3\n");
    let _parties = ["a", "b", "c"].map(|name| world.spawn(name, &data, &["--auto-join"]));
    world.until(|| world.status(&job)["outcome"]["status"] == "done");
}

/// Tests that need a browser.
mod external {
    use super::*;

    #[test]
    fn the_console_pages_and_filters_jobs() {
        let world = ProcessDeployment::start();
        let jobs = enqueue(&world, 60, 3);
        world.run(&format!("job cancel {}", jobs[7]));
        let browser = Browser::start();
        let titles = || {
            let page = browser.text();
            let numbers = page
                .lines()
                .filter_map(|line| line.strip_prefix("Sum ")?.split(' ').next()?.parse().ok());
            numbers.collect::<Vec<u32>>()
        };
        browser.open(&format!("{}/console", world.aggregator));
        let mut all = titles();
        assert_eq!(all.len(), 50);
        browser.click("a[rel=next]");
        all.extend(titles());
        assert!(!browser.text().contains("Older"));
        all.sort_unstable();
        assert_eq!(all, (0..60).collect::<Vec<_>>());

        // An update of the page keeps what was typed.
        browser.write("input[name=text]", "sUM 5");
        world.run(&format!("job cancel {}", jobs[0]));
        world.until(|| {
            browser
                .text()
                .lines()
                .any(|line| line.starts_with("Sum 0 ") && line.contains("cancelled"))
        });
        browser.click("form[role=search] button");
        assert_eq!(titles().len(), 11);
        browser.open(&format!("{}/console?state=cancelled", world.aggregator));
        assert_eq!(titles(), [7, 0]);
        browser.open(&format!("{}/console?text={}", world.aggregator, &jobs[33][..12]));
        assert_eq!(titles(), [33]);
        browser.open(&format!("{}/console?text=%22%3E%3Cb%3Ebold", world.aggregator));
        assert!(browser.text().contains("No job matches") && !browser.text().contains("bold"));
    }
}

mod long {
    use super::*;

    #[test]
    #[ignore = "takes minutes; `make soak` runs it"]
    fn a_long_queue_adds_few_requests_to_a_sum() {
        compare_queues(1000);
    }
}
