//! The image and the Helm chart, made by the tools of their users. Without such a tool a test says so and ends.

use std::fs;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::{Duration, Instant};

use quorate_tests::testbed::{ChildProcess, PATIENCE, find_free_port, isolated_command, text};
use quorate_tests::unchecked;
use serde_json::Value;

/// A template for tests alone: all objects of the chart as one line of JSON.
const AS_JSON: &str = r#"
{{- $all := list }}
{{- range $path := list TEMPLATES }}
{{- $all = append $all (include (printf "%s/%s" $.Template.BasePath $path) $ | fromYaml) }}
{{- end }}
{{ dict "apiVersion" "v1" "kind" "List" "items" $all | toJson }}
"#;

/// What a command did, or nothing if it is not installed.
fn run(command: &mut Command) -> Option<Output> {
    match command.output() {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let program = command.get_program().to_string_lossy().into_owned();
            unchecked("image and Helm chart", &format!("{program} is not installed"));
            None
        }
        done => Some(done.unwrap()),
    }
}

fn ok(done: &Output) -> String {
    assert!(done.status.success(), "{}{}", text(&done.stdout), text(&done.stderr));
    text(&done.stdout)
}

fn quorate() -> Command {
    isolated_command(env!("CARGO_BIN_EXE_quorate"))
}

#[test]
fn the_layout_of_the_image_erases_only_an_earlier_layout() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    // The script clears the folder first, and then stops at the missing program.
    let lay_out = || {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("container/root.sh");
        let mut command = Command::new(script);
        command.args([path("missing"), path("missing")]).arg(folder.path());
        text(&command.output().unwrap().stderr)
    };
    fs::create_dir(path("stores")).unwrap();
    fs::write(path("thesis"), "").unwrap();
    assert!(lay_out().contains("name another folder") && path("stores").exists());
    fs::remove_dir(path("stores")).unwrap();
    lay_out();
    fs::create_dir(path("stores")).unwrap();
    lay_out();
    assert!(!path("stores").exists() && path("thesis").exists());
}

#[test]
fn the_image_holds_all_that_the_program_needs() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let buildah = |arguments: &str| {
        let mut command = Command::new("buildah");
        command.args(["--storage-driver", "vfs", "--root"]).arg(path("images"));
        command.arg("--runroot").arg(path("run")).args(arguments.split(' '));
        command.current_dir(folder.path());
        run(&mut command)
    };
    let Some(probe) = buildah("from --name probe scratch") else { return };
    if !probe.status.success() {
        unchecked("image", &format!("buildah cannot work here: {}", text(&probe.stderr)));
        return;
    }
    let here = Path::new(env!("CARGO_MANIFEST_DIR")).join("container");
    fs::write(path("notices.txt.gz"), "").unwrap();
    let mut root = Command::new(here.join("root.sh"));
    root.arg(env!("CARGO_BIN_EXE_quorate")).args([path("notices.txt.gz"), path("image")]);
    ok(&root.output().unwrap());
    fs::copy(here.join("Containerfile"), path("Containerfile")).unwrap();

    ok(&buildah("build --quiet --tag quorate --file Containerfile image").unwrap());
    ok(&buildah("from --name it quorate").unwrap());
    let version = ok(&buildah("run --isolation chroot it -- quorate --version").unwrap());
    assert_eq!(version, ok(&quorate().arg("--version").output().unwrap()));
    let small = ok(&buildah("run --isolation chroot it -- quorate-authority --version").unwrap());
    assert_eq!(small, version.replacen("quorate", "quorate-authority", 1));
    // It can write where its store belongs.
    let start = "run --isolation chroot it -- /quorate aggregator --listen 127.0.0.1:0 --store /var/lib/quorate";
    let refused = buildah(start).unwrap();
    assert!(text(&refused.stderr).contains("1 to 4 authorities"), "{}", text(&refused.stderr));
    ok(&buildah("rmi --all --force").unwrap());
}

/// The chart, with a template that prints its objects.
struct HelmChart(tempfile::TempDir);

impl HelmChart {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let chart = Path::new(env!("CARGO_MANIFEST_DIR")).join("helm/quorate");
        let copied = Command::new("cp").arg("-R").args([&chart, folder.path()]).output();
        ok(&copied.unwrap());
        let names = fs::read_dir(chart.join("templates")).unwrap().map(|entry| {
            let name = entry.unwrap().file_name().into_string().unwrap();
            name.ends_with(".yaml").then(|| format!("{name:?}"))
        });
        let names: Vec<_> = names.flatten().collect();
        let all = AS_JSON.replace("TEMPLATES", &names.join(" "));
        fs::write(folder.path().join("quorate/templates/all.yaml"), all).unwrap();
        Self(folder)
    }

    fn template(&self, release: &str, values: &[&str]) -> Option<Output> {
        let mut command = Command::new("helm");
        command.args(["template", release, "quorate", "--show-only", "templates/all.yaml"]);
        command.args(values.iter().flat_map(|value| ["--set", value]));
        run(command.current_dir(self.0.path()))
    }

    /// The objects of a release.
    fn objects(&self, release: &str, values: &[&str]) -> Option<Vec<Value>> {
        let printed = ok(&self.template(release, values)?);
        let json = printed.lines().find(|line| line.starts_with('{')).unwrap();
        let all: Value = serde_json::from_str(json).unwrap();
        let all = all["items"].as_array().unwrap();
        assert!(all.iter().all(|object| object.get("Error").is_none()), "{all:?}");
        Some(all.iter().filter(|object| object.get("kind").is_some()).cloned().collect())
    }

    /// The pod of a release.
    fn pod(&self, release: &str, values: &[&str]) -> Option<Pod> {
        let objects = self.objects(release, values)?;
        let pod = objects.iter().find_map(|object| {
            object.pointer("/spec/jobTemplate").unwrap_or(object).pointer("/spec/template")
        });
        let folder = self.0.path().join(release);
        fs::create_dir_all(&folder).unwrap();
        Some(Pod { spec: pod.unwrap()["spec"].clone(), folder })
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A pod of the chart, with folders in place of its volumes.
struct Pod {
    spec: Value,
    folder: PathBuf,
}

impl Pod {
    fn container(&self) -> &Value {
        &self.spec["containers"][0]
    }

    /// The program that the container runs, by default the image's entry point.
    fn program(&self) -> Command {
        let name = self.container()["command"][0].as_str().unwrap_or("/quorate");
        let built = Path::new(env!("CARGO_BIN_EXE_quorate"));
        isolated_command(built.with_file_name(name.trim_start_matches('/')))
    }

    /// Its arguments; each path has to lie on one of its volumes.
    fn arguments(&self) -> Vec<String> {
        let arguments = list(&self.container()["args"]).iter().map(|argument| {
            let argument = argument.as_str().unwrap();
            let Some((flag, path)) = argument.split_once("=/") else { return argument.to_owned() };
            let mut mounts = list(&self.container()["volumeMounts"]).iter();
            let on_volume = mounts.find_map(|mount| {
                let inside =
                    format!("/{path}").strip_prefix(mount["mountPath"].as_str()?)?.to_owned();
                Some(format!("{flag}={}{inside}", self.volume(mount["name"].as_str()?).display()))
            });
            on_volume.unwrap_or_else(|| panic!("{argument} is on no volume"))
        });
        arguments.collect()
    }

    fn volume(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    fn secret(&self, volume: &str, files: &[(&str, &str)]) {
        fs::create_dir_all(self.volume(volume)).unwrap();
        for (name, text) in files {
            fs::write(self.volume(volume).join(name), text).unwrap();
        }
    }

    /// Starts the program on a port of loopback in place of the pod's own.
    fn start(&self, port: u16) -> ChildProcess {
        let listen = format!("--listen=127.0.0.1:{port}");
        let own = |argument: String| match argument.starts_with("--listen=0.0.0.0:") {
            true => listen.clone(),
            false => argument,
        };
        let mut command = self.program();
        command.args(self.arguments().into_iter().map(own));
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        ChildProcess(command.spawn().unwrap())
    }

    /// Waits until a probe of this pod gets a good answer, as the kubelet asks.
    async fn passes(&self, probe: &str, port: u16) {
        let asked = &self.container()[probe]["httpGet"];
        // Other machines get no answer on plain HTTP, unlike this test.
        assert_eq!((&asked["scheme"], &asked["port"]), (&"HTTPS".into(), &"quorate".into()));
        let url = format!("https://127.0.0.1:{port}{}", asked["path"].as_str().unwrap());
        let client = quorate_client::transport::client_builder();
        let client = client.tls_danger_accept_invalid_certs(true).build().unwrap();
        let start = Instant::now();
        while !client.get(&url).send().await.is_ok_and(|answer| answer.status().is_success()) {
            assert!(start.elapsed() < PATIENCE, "{url} does not answer well");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

#[tokio::test]
async fn what_the_chart_starts_gets_ready() {
    let chart = HelmChart::new();
    let (port, public) = (find_free_port(), |port| format!("publicUrl=https://localhost:{port}"));
    let sealed = ["storeKey.existingSecret=key", "rollbackGuard.enabled=true"];
    let key = [("store-key", "0123456789abcdef0123456789abcdef")];

    let own = ["role=authority", "settings.min-k=3", &public(port)];
    let Some(authority) = chart.pod("auth-1", &[&own[..], &sealed].concat()) else { return };
    let image = concat!("quorate:", env!("CARGO_PKG_VERSION"));
    assert_eq!(authority.container()["image"], image, "as `make image` names it");
    assert_eq!(authority.container()["command"][0], "/quorate-authority");
    authority.secret("key", &key);
    let _authority = authority.start(port);
    authority.passes("livenessProbe", port).await;
    authority.passes("readinessProbe", port).await;
    let mut invite = quorate();
    invite.args(["invite", "--aggregator", "--store"]).arg(authority.volume("store"));
    let line = ok(&invite.output().unwrap());

    let port = find_free_port();
    let own = ["role=aggregator", "tls.existingSecret=tls", &public(port)];
    let own = [&own[..], &sealed].concat();
    let joining = chart.pod("agg", &[&own[..], &["joining=true"]].concat()).unwrap();
    assert_eq!(joining.container()["stdinOnce"], true);
    joining.secret("key", &key);
    let mut joined = joining.start(port);
    joined.0.stdin.take().unwrap().write_all(line.as_bytes()).unwrap();
    assert!(joined.0.wait().unwrap().success());

    let aggregator = chart.pod("agg", &own).unwrap();
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let (cert, key) = (made.cert.pem(), made.signing_key.serialize_pem());
    aggregator.secret("tls", &[("tls.crt", &cert), ("tls.key", &key)]);
    let _aggregator = aggregator.start(port);
    aggregator.passes("livenessProbe", port).await;
    aggregator.passes("readinessProbe", port).await;
}

#[test]
fn the_chart_takes_labels_a_priority_and_a_user() {
    let values =
        ["role=aggregator", "podLabels.team=risk,priorityClassName=high,userId=1000680000"];
    let Some(objects) = HelmChart::new().objects("one", &values) else { return };
    let pod = objects.iter().find_map(|object| object["spec"].get("template")).unwrap();
    assert_eq!(pod["metadata"]["labels"]["team"], "risk");
    assert_eq!(pod["metadata"]["labels"]["app.kubernetes.io/instance"], "one");
    assert_eq!(pod["spec"]["priorityClassName"], "high");
    assert_eq!(pod["spec"]["securityContext"]["fsGroup"], 1_000_680_000);
}

#[test]
fn no_probe_kills_a_standby_or_a_party() {
    let chart = HelmChart::new();
    for values in [
        "role=authority,database.existingSecret=db",
        "role=party,joining=true",
        "role=party,cron.schedule=@daily,settings.data=/tmp/rows.csv,settings.auto-join=true",
    ] {
        let Some(pod) = chart.pod("one", &[values]) else { return };
        let is_small = pod.container()["command"][0] == "/quorate-authority";
        assert_eq!(is_small, values.starts_with("role=authority"));
        assert_eq!(pod.container().get("command").is_some(), is_small);
        for key in ["livenessProbe", "startupProbe"] {
            assert!(pod.container().get(key).is_none(), "{values}: {key}");
        }
        ok(&pod.program().args(pod.arguments()).arg("--help").output().unwrap());
    }
}

#[test]
fn the_chart_runs_a_month_and_mutual_tls() {
    let chart = HelmChart::new();
    let month = "role=party,cron.schedule=@daily,month.folder=/tmp,month.settings.check=true,settings.min-k=3";
    let Some(pod) = chart.pod("bank", &[month, "mutualTls.existingSecret=own"]) else { return };
    assert_eq!(pod.container()["workingDir"], "/tmp");
    assert_eq!(pod.arguments()[..3], ["month", "--check", "--"]);
    // All flags are valid, so the first fault is that the folder is empty.
    let done = pod.program().args(pod.arguments()).current_dir(&pod.folder).output().unwrap();
    assert!(text(&done.stderr).contains("export"), "{}", text(&done.stderr));
    assert_eq!(pod.container()["env"][0]["name"], "QUORATE_TLS_CLIENT_CERT");

    let values = ["role=authority,monitoring.existingSecret=m,mutualTls.existingSecret=own"];
    let arguments = chart.pod("auth", &values).unwrap().arguments();
    assert!(
        arguments
            .iter()
            .any(|own| own.starts_with("--tls-client-ca=") && own.ends_with("client-tls/ca.crt"))
    );
    let objects = chart.objects("auth", &values).unwrap();
    let tls = objects.iter().find_map(|own| own.pointer("/spec/endpoints/0/tlsConfig")).unwrap();
    assert_eq!(
        (&tls["cert"]["secret"]["name"], &tls["keySecret"]["name"]),
        (&"own".into(), &"own".into())
    );
}

#[test]
fn the_chart_gives_each_role_what_it_can_use() {
    const DATABASE: [&str; 3] =
        ["role=aggregator", "database.url=postgres://u:word@db/q", "vectors.url=s3://sums/agg"];
    let chart = HelmChart::new();
    let kinds = |values: &[&str]| {
        let objects = chart.objects("one", values)?;
        let kind = |object: &Value| object["kind"].as_str().unwrap().to_owned();
        let mut kinds: Vec<String> = objects.iter().map(kind).collect();
        kinds.sort_unstable();
        // What is secret stands in a Secret alone.
        let open = objects.iter().filter(|object| object["kind"] != "Secret");
        assert!(open.into_iter().all(|object| !object.to_string().contains("word")));
        let pod = chart.pod("one", values)?;
        ok(&pod.program().args(pod.arguments()).arg("--help").output().unwrap());
        let of_pod = |object: &&Value| object["spec"].get("template").is_some();
        let replicas = objects.iter().find(of_pod).unwrap()["spec"]["replicas"].as_u64();
        Some((kinds.join(" "), replicas.unwrap()))
    };
    let more = |more: &[&'static str]| [&DATABASE[..], more].concat();
    let several = "Deployment PodDisruptionBudget Secret Service";
    let ingress = "ingress.enabled=true,ingress.host=a.example,ingress.proxies={10.1.0.0/16,::1}";
    for (values, expected) in [
        (vec!["role=authority"], ("PersistentVolumeClaim Service StatefulSet", 1)),
        (vec!["role=authority", "rollbackGuard.enabled=false"], ("Service StatefulSet", 1)),
        (vec!["role=authority", "rollbackGuard.enabled=true"], ("Service StatefulSet", 1)),
        (
            vec!["role=authority", "settings.max-epsilon=1.5,settings.data-set={books,trips}"],
            ("PersistentVolumeClaim Service StatefulSet", 1),
        ),
        (vec!["role=authority", ingress], ("Ingress PersistentVolumeClaim Service StatefulSet", 1)),
        (vec!["role=aggregator"], ("Service StatefulSet", 1)),
        (
            vec!["role=authority", "monitoring.existingSecret=m,networkPolicy.enabled=true"],
            ("NetworkPolicy PersistentVolumeClaim Service ServiceMonitor StatefulSet", 1),
        ),
        (
            vec!["role=authority", "monitoring.existingSecret=m,monitoring.rules=true"],
            ("PersistentVolumeClaim PrometheusRule Service ServiceMonitor StatefulSet", 1),
        ),
        (
            vec!["role=authority", "database.url=postgres://u@db/q"],
            ("Secret Service StatefulSet", 2),
        ),
        (more(&[]), (several, 3)),
        (more(&["replicas=5"]), (several, 5)),
        (more(&["joining=true"]), ("Deployment Secret Service", 1)),
        (
            more(&["database.url=", "database.existingSecret=db", ingress]),
            ("Deployment Ingress PodDisruptionBudget Service", 3),
        ),
    ] {
        let Some((kinds, replicas)) = kinds(&values) else { return };
        assert_eq!((kinds.as_str(), replicas), expected, "{values:?}");
    }
    for (values, why) in [
        (vec![], "'authority', 'aggregator'"),
        (vec!["role=authority", "replicas=2"], "cannot be replicated"),
        (vec!["role=authority", "vectors.url=s3://sums"], "are for an aggregator"),
        (vec!["role=authority", "database.url=postgres://u:word@db/q"], "process list"),
        (vec!["role=party"], "cron.schedule"),
        (
            vec!["role=party,cron.schedule=@daily,month.folder=/a,settings.data=/a/b"],
            "remove `data`",
        ),
        (vec!["role=aggregator,mutualTls.existingSecret=own", ingress], "terminates TLS"),
        (vec!["role=party", "replicas=2"], "are for services"),
        (vec!["role=aggregator", "replicas=2"], "where they share their state"),
        (vec!["role=aggregator", "database.existingSecret=db"], "go together"),
        (vec!["role=aggregator", "ingress.enabled=true"], "ingress.proxies"),
        (vec!["role=aggregator", "settings.database=postgres://u:word@db/q"], "database"),
        (vec!["role=aggregator", "replica=2"], "replica"),
    ] {
        let refused = chart.template("one", &values).unwrap();
        let said = text(&refused.stderr);
        assert!(!refused.status.success() && said.contains(why), "{values:?}: {said}");
    }
}

/// Prometheus' own tool reads the rules, tries them on made-up series, and reads what the dashboard asks.
#[test]
fn alerts_and_dashboard_ask_for_what_services_measure() {
    let chart = Path::new(env!("CARGO_MANIFEST_DIR")).join("helm/quorate");
    let dashboard: Value =
        serde_json::from_slice(&fs::read(chart.join("dashboard.json")).unwrap()).unwrap();
    let targets = list(&dashboard["panels"]).iter().flat_map(|panel| list(&panel["targets"]));
    let asked: Vec<&str> = targets.map(|target| target["expr"].as_str().unwrap()).collect();
    assert!(asked.len() >= 12);
    let alerts = fs::read_to_string(chart.join("alerts.yaml")).unwrap();
    let measured = include_str!("../../service/src/http/observe.rs");
    for text in asked.iter().copied().chain([alerts.as_str()]) {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        for name in words.filter(|word| word.starts_with("quorate_")) {
            let name = name.strip_suffix("_bucket").unwrap_or(name);
            assert!(measured.contains(&format!("\"{name}\"")), "{name} is not measured");
        }
    }
    let folder = tempfile::tempdir().unwrap();
    let rule = |(at, ask): (usize, &&str)| serde_json::json!({ "record": format!("asked:{at}"), "expr": ask });
    let rules: Vec<Value> = asked.iter().enumerate().map(rule).collect();
    let rules = serde_json::json!({ "groups": [{ "name": "dashboard", "rules": rules }] });
    // JSON is YAML.
    fs::write(folder.path().join("dashboard.yaml"), rules.to_string()).unwrap();
    let promtool = |arguments: &[&str], file: PathBuf| {
        run(Command::new("promtool").args(arguments).arg(file)).map(|done| ok(&done))
    };
    for file in [chart.join("alerts.yaml"), folder.path().join("dashboard.yaml")] {
        if promtool(&["check", "rules"], file).is_none() {
            return;
        }
    }
    promtool(&["test", "rules"], chart.join("alerts.test.yaml")).unwrap();
}
