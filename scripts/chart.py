#!/usr/bin/env python3
"""Installs and upgrades the Helm chart in a real Kubernetes control plane on loopback.

No node exists, so the controllers create pods that never run. Needs helm, openssl and micromamba.

Usage: chart.py [-k TEST]
"""

import json
import os
import secrets
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
CHART = "server/helm/quorate"
TOOLS = ROOT / "target/tools/kubernetes"
RELEASED = "8f63ebd4"
GROUPS = {
    "deployments": "apis/apps",
    "statefulsets": "apis/apps",
    "cronjobs": "apis/batch",
    "jobs": "apis/batch",
}
GUARD = "--rollback-guard=/var/lib/witness"
SHARED = "role=aggregator,database.url=postgres://db/agg,vectors.url=s3://sums"
PARTY = (
    "role=party,cron.schedule=0 0 29 2 *,cron.timeZone=Etc/UTC,networkPolicy.enabled=true,"
    "settings.data=/data/rows.csv,settings.auto-join=true,"
    "volumes[0].name=data,volumes[0].persistentVolumeClaim.claimName=exports,"
    "volumeMounts[0].name=data,volumeMounts[0].mountPath=/data"
)


def wait_for(what: str, find: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 180
    while time.monotonic() < deadline:
        with suppress(OSError):
            if found := find():
                return found
        time.sleep(0.3)
    raise TimeoutError(f"waited three minutes for {what}")


class Cluster:
    """An etcd, an API server and its controllers, which end with `stack`."""

    def __init__(self, stack: ExitStack) -> None:
        self.stack, self.token = stack, secrets.token_hex()
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        # No variable of the caller may lead helm to another cluster.
        self.env = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "KUBECONFIG": "config"}
        with ExitStack() as held:
            free = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
            self.port, *ports = (one.getsockname()[1] for one in free)
        etcd, peer = (f"http://127.0.0.1:{port}" for port in ports)
        self.write_credentials()
        self.start(
            "etcd",
            f"--listen-client-urls={etcd} --advertise-client-urls={etcd} --listen-peer-urls={peer} "
            f"--initial-advertise-peer-urls={peer} --initial-cluster=default={peer}",
        )
        self.start(
            "kube-apiserver",
            f"--etcd-servers={etcd} --bind-address=127.0.0.1 --secure-port={self.port} "
            "--advertise-address=127.0.0.1 --endpoint-reconciler-type=none --authorization-mode=RBAC "
            "--tls-cert-file=cert --tls-private-key-file=key --token-auth-file=tokens "
            "--service-account-key-file=key --service-account-signing-key-file=key "
            "--service-account-issuer=https://127.0.0.1 --service-cluster-ip-range=10.0.0.0/24",
        )
        policy = {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
        wait_for(f"the API server; see {TOOLS}/*.log", lambda: self.call("", "PATCH", policy))
        self.start(
            "kube-controller-manager",
            "--kubeconfig=config --secure-port=0 --leader-elect=false --controllers="
            "statefulset,deployment,replicaset,job,disruption,serviceaccount,garbagecollector,pvc-protection",
        )
        wait_for("the controllers", lambda: self.call("serviceaccounts/default"))

    def write_credentials(self) -> None:
        request = (
            "req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=test "
            "-addext subjectAltName=IP:127.0.0.1"
        )
        self.run("openssl", *request.split())
        (self.folder / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        server = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": "cert"}
        config = {
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        (self.folder / "config").write_text(json.dumps(config))

    def start(self, program: str, flags: str) -> None:
        command = [f"{TOOLS}/bin/{program}", *flags.split()]
        with (TOOLS / f"{program}.log").open("w") as log:
            child = subprocess.Popen(command, cwd=self.folder, env=self.env, stdout=log, stderr=log)
        self.stack.enter_context(child)
        self.stack.callback(child.kill)

    def run(self, *command: str) -> None:
        done = subprocess.run(command, cwd=self.folder, env=self.env, capture_output=True)
        if done.returncode:
            raise RuntimeError(f"{' '.join(command)}: {done.stderr.decode()}")

    def call(self, path: str, method: str = "GET", body: Any = None) -> Any:
        """Sends a request about the default namespace."""
        url = f"/{GROUPS.get(path.split('/')[0], 'api')}/v1/namespaces/default/{path}".rstrip("/")
        kind = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"}
        tls = ssl.create_default_context(cafile=self.folder / "cert")
        with closing(HTTPSConnection("127.0.0.1", self.port, timeout=60, context=tls)) as server:
            server.request(method, url, body and json.dumps(body), headers)
            answer = server.getresponse()
            if answer.status >= 300:
                raise OSError(f"{method} {url}: {answer.read().decode()}")
            return json.load(answer)


def list_claims(pod: Any) -> set[str]:
    claims = (volume.get("persistentVolumeClaim") for volume in pod["spec"]["volumes"])
    return {claim["claimName"] for claim in claims if claim}


def list_arguments(pod: Any) -> list[str]:
    return list(pod["spec"]["containers"][0]["args"])


class ChartTest(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(cls.enterClassContext(ExitStack()))
        archive = f"{cls.cluster.folder}/released.tar"
        subprocess.run(["git", "-C", ROOT, "archive", "-o", archive, RELEASED, CHART], check=True)
        cls.cluster.run("tar", "-xf", archive)

    def apply(self, release: str, values: str, *flags: str, root: Path = ROOT) -> None:
        chart = str(root / CHART)
        self.cluster.run("helm", "upgrade", "--install", release, chart, "--set", values, *flags)

    def wait_for_pods(self, release: str, count: int = 1, argument: str = "") -> Any:
        def find() -> Any:
            path = f"pods?labelSelector=app.kubernetes.io/instance={release}"
            pods = self.cluster.call(path)["items"]
            pods = [pod for pod in pods if not argument or argument in list_arguments(pod)]
            return len(pods) == count and pods

        return wait_for(f"{count} pods of {release} {argument}", find)

    def assert_claims_survive(self, release: str, claims: set[str]) -> None:
        self.cluster.run("helm", "uninstall", release)
        for name in claims:
            claim = self.cluster.call(f"persistentvolumeclaims/{name}")
            self.assertNotIn("deletionTimestamp", claim["metadata"])

    def test_an_authority_keeps_its_store_and_guard(self) -> None:
        self.apply(
            "auth",
            "role=authority,podLabels.team=risk,userId=1000680000,networkPolicy.enabled=true,"
            "priorityClassName=system-cluster-critical,storeKey.existingSecret=key,"
            "ingress.enabled=true,ingress.host=auth.example,ingress.proxies={10.1.0.0/16}",
        )
        (pod,) = self.wait_for_pods("auth", 1, GUARD)
        with self.assertRaisesRegex(RuntimeError, "quorate store copy"):
            self.apply("auth", "database.existingSecret=db", "--reuse-values")
        self.assert_claims_survive("auth", list_claims(pod))
        self.apply("auth", "role=authority")

    def test_an_aggregator_joins_and_starts(self) -> None:
        for release, values in [("agg", "role=aggregator"), ("replicas", SHARED)]:
            self.apply(release, f"{values},joining=true")
            self.wait_for_pods(release, 1, "join")
            self.apply(release, "joining=false", "--reuse-values")
            self.wait_for_pods(release, 1, "aggregator")

    def test_a_standby_blocks_no_upgrade_and_no_eviction(self) -> None:
        wait = ("--wait", "--timeout=2m")
        self.apply("pair", "role=authority,database.existingSecret=db", *wait)
        pods = self.wait_for_pods("pair", 2, "--database=$(AUTHORITY_DATABASE)")
        self.assertEqual(list(map(list_claims, pods)), [{"store-pair-0"}, {"store-pair-1"}])
        for name, ready in [("pair-0", "True"), ("pair-1", "False")]:
            status = {"phase": "Running", "conditions": [{"type": "Ready", "status": ready}]}
            self.cluster.call(f"pods/{name}/status", "PATCH", {"status": status})
        self.apply("pair", "settings.min-k=3", "--reuse-values", *wait)
        path = "statefulsets/pair"
        wait_for(path, lambda: self.cluster.call(path)["status"]["observedGeneration"] == 2)
        for count, name in enumerate(["pair-1", "pair-0"], 1):
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
            self.cluster.call(f"pods/{name}/eviction", "POST", eviction)
            self.wait_for_pods("pair", count, "--min-k=3")

    def test_a_party_joins_and_runs_on_the_same_volumes(self) -> None:
        own = {"store-bank-0", "witness-bank-0"}
        self.apply("bank", f"{PARTY},joining=true")
        (joining,) = self.wait_for_pods("bank", 1, "join")
        self.assertEqual(self.cluster.call("cronjobs")["items"], [])
        self.apply("bank", "joining=false", "--reuse-values")
        cron = self.cluster.call("cronjobs/bank")["spec"]
        self.assertEqual(cron["concurrencyPolicy"], "Forbid")
        job = self.cluster.call("jobs", "POST", cron["jobTemplate"] | {"metadata": {"name": "run"}})
        self.assertEqual(job["spec"]["podReplacementPolicy"], "Failed")
        (running,) = self.wait_for_pods("bank", 1, "party")
        for pod in (joining, running):
            self.assertEqual(list_claims(pod), own | {"exports"})
            self.assertIn(GUARD, list_arguments(pod))
        self.assert_claims_survive("bank", own)

    def test_a_released_service_gets_or_keeps_a_guard(self) -> None:
        reuse, enable = "--reuse-values", "rollbackGuard.enabled=true"
        upgrades = [
            ("role=authority", "role=authority", "--reset-values"),
            ("role=authority", enable, reuse),
            ("role=aggregator", enable, reuse),
            (f"role=authority,{enable}", "role=authority", "--reset-values"),
        ]
        for number, (before, after, flag) in enumerate(upgrades):
            with self.subTest(before=before, after=after):
                name = f"guard-{number}"
                self.apply(name, before, root=self.cluster.folder)
                self.wait_for_pods(name)
                self.apply(name, after, flag)
                self.apply(name, "settings.public-log=true", reuse)
                (pod,) = self.wait_for_pods(name, 1, "--public-log")
                self.assertIn(GUARD, list_arguments(pod))
                self.assertEqual(list_claims(pod), {f"store-{name}-0", f"witness-{name}-0"})
                self.assert_claims_survive(name, list_claims(pod))

    def test_released_values_give_the_same_pods(self) -> None:
        for name, values, kind in [
            ("old-auth", "role=authority", "statefulsets"),
            ("old-agg", "role=aggregator", "statefulsets"),
            ("old-replicas", SHARED, "deployments"),
        ]:
            self.apply(name, f"{values},image.tag=same", root=self.cluster.folder)
            before = self.cluster.call(f"{kind}/{name}")["spec"]
            self.apply(name, values, "--reuse-values")
            self.assertEqual(self.cluster.call(f"{kind}/{name}")["spec"], before)


if __name__ == "__main__":
    if missing := [tool for tool in ("helm", "openssl", "micromamba") if not shutil.which(tool)]:
        raise SystemExit(f"the test of the chart needs {' and '.join(missing)} on the PATH")
    if not (TOOLS / "bin/kube-apiserver").exists():
        create = (
            "create --quiet --yes --override-channels -c conda-forge kubernetes-server=1.34 etcd"
        )
        subprocess.run(["micromamba", *create.split(), "--prefix", TOOLS], check=True)
    unittest.main(verbosity=2)
