"""Runs the chart and the procedures of its manual on real kubelets, while clients write. Start it with: ./run long helm

Each case has a cluster of its own. Its class is its name for --only, as in: ./run long helm --only=drain,restore
"""

import json
import os
import re
import secrets
import subprocess
import time
from datetime import datetime
from pathlib import Path
from typing import Any

import claims
import yaml
from images import REPOSITORY
from kubelets import CHECKOUT, VERSION, KubeletsTest, blocks, wait_until

# Release 0.7, which has the manifests.
MANIFESTS_COMMIT = "6cf735be"
ENDPOINTS = {"advised": blocks("Connect", "text")[0].strip(), "service": "troupe.troupe.svc:7101"}
UPGRADE, FINALIZE = blocks("Upgrade")
# The clients run here, so this machine keeps its power.
CLIENTS_MACHINE = "machine1"


class ChartTest(KubeletsTest):
    def install(self, machines: int = 3, **values: Any) -> None:
        self.start_kubernetes(machines)
        _, certificates, namespace, install = blocks("Install")
        self.shell(certificates + namespace)
        self.edit_values(yaml.safe_load(blocks("Install", "yaml")[0]))
        self.edit_values(values)
        helm, status = install.splitlines()
        self.shell(helm)
        self.assert_all_ready(3)
        self.shell(status)

    def assert_all_ready(self, count: int, tag: str = VERSION) -> None:
        found = [(status["ready"], pod["spec"]["containers"][0]["image"])
                 for pod in self.pods().values() for status in pod["status"].get("containerStatuses", [])]
        self.assertEqual(found, [(True, f"{REPOSITORY}:{tag}")] * count)

    def pod_ids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods().values()}

    def create_clients(self, pod: str, endpoints: dict[str, str], locks: int = 0) -> None:
        """Starts client.py in another namespace. It borrows Python from its machine."""
        paths = {"/usr": "/usr", "/scripts": "/scripts", "/sdk": "/share/sdk", "/tls": "/share/certs",
                 "/events": "/share/events"}
        self.shell("kubectl create -f -", json.dumps({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": pod, "labels": {"role": "client"}},
            "spec": {
                "nodeName": CLIENTS_MACHINE, "restartPolicy": "Never", "terminationGracePeriodSeconds": 1,
                "containers": [{
                    "name": "client", "image": f"{REPOSITORY}:{VERSION}", "securityContext": {"runAsUser": 0},
                    "command": ["python3", "-B", "/scripts/client.py", str(locks), *map("=".join, endpoints.items())],
                    "env": [{"name": "PYTHONPATH", "value": "/sdk"}],
                    # Without a request, a busy machine would starve the clients.
                    "resources": {"requests": {"cpu": "500m"}},
                    "volumeMounts": [{"name": path[1:], "mountPath": path} for path in paths],
                }],
                "volumes": [{"name": path[1:], "hostPath": {"path": source}} for path, source in paths.items()],
            }}))

    def start_clients(self, locks: int = 0) -> None:
        self.create_clients("clients", ENDPOINTS, locks)
        self.await_writes()

    def writes(self, *clients: str) -> list[dict[str, Any]]:
        files = (self.share / "events" / name for name in clients or ENDPOINTS)
        # The last line may be unfinished.
        return [json.loads(line) for file in files if file.exists() for line in file.read_text().split("\n")[:-1]]

    def acknowledged(self, before: float = float("inf")) -> set[str]:
        return {write["key"] for write in self.writes() if not write["error"] and write["ended"] < before}

    def await_writes(self, *clients: str) -> None:
        """Waits until each client has ten further acknowledged writes, so no earlier write is still open."""
        now = time.time()
        for name in clients or ENDPOINTS:
            wait_until(f"the client {name} writes", lambda name=name: sum(
                write["began"] > now and not write["error"] for write in self.writes(name)) >= 10)

    def exported(self, flags: str = "") -> dict[str, str]:
        rows = map(json.loads, self.troupe(f"export written/ {flags}").splitlines())
        return {row["key"]: row["value"] for row in rows}

    def assert_has(self, keys: set[str]) -> None:
        self.assertTrue(keys)
        stored = self.exported("--timeout=1m")
        self.assertEqual({key for key in keys if stored.get(key) != key}, set())

    def assert_no_write_is_lost(self) -> None:
        self.await_writes()
        self.troupe("status --wait=healthy --timeout=5m")
        self.assert_has(self.acknowledged())
        for name in ENDPOINTS:
            writes = self.writes(name)
            print(f"{name}: {len(writes)} writes, {sum(bool(write['error']) for write in writes)} failed, the slowest "
                  f"took {max(write['ended'] - write['began'] for write in writes):.1f} s")

    def assert_no_write_has_failed(self) -> None:
        self.assert_no_write_is_lost()
        self.assertEqual([f"{time.strftime('%T', time.localtime(write['began']))} {write['key']} {write['error']}"
                          for write in self.writes() if write["error"]], [])

    def assert_rollback_is_refused(self, why: str) -> None:
        """Tries to go back to the installation, and then follows the error's advice."""
        self.assertNotEqual(self.attempt("helm rollback troupe 1 -n troupe").returncode, 0)
        self.assertRegex(self.shell("kubectl logs -n troupe job/troupe-rollback"), f"(?s){why}.*shows as deployed")
        history = json.loads(self.shell("helm history troupe -n troupe -o json"))
        [deployed] = (each["revision"] for each in history if each["status"] == "deployed")
        self.shell(f"helm rollback troupe {deployed} -n troupe --wait")

    def add_data(self) -> None:
        """Writes 20 MB, so that a pod on an empty volume has something to fetch."""
        self.troupe("import - --timeout=2m", "".join(
            json.dumps({"key": f"data/{number}", "value": secrets.token_hex(5000)}) + "\n" for number in range(2000)))

    def assert_has_the_data(self) -> None:
        self.assertEqual(self.troupe("count data/").strip(), "2000")


class DrainTest(ChartTest):
    def drain_all_machines(self, local_disks: bool) -> None:
        self.install(machines=4, storage={"className": "local" if local_disks else "network"})
        self.add_data()
        self.start_clients()
        first_pods = self.pod_ids()
        for machine in "machine1", "machine2", "machine3", "machine4":
            self.shell(f"kubectl cordon {machine}")
            for name, pod in wait_until("all pods have a machine", self.scheduled_pods).items():
                if pod["spec"]["nodeName"] == machine:
                    if local_disks:
                        # The claim stays until its pod is gone.
                        self.shell(f"kubectl delete pvc -n troupe data-{name} --wait=false")
                    self.evict(name)
            self.shell(f"kubectl drain {machine} --pod-selector=app.kubernetes.io/part-of=troupe --delete-emptydir-data"
                       f" && kubectl uncordon {machine}")
        self.shell("kubectl rollout status -n troupe statefulset/troupe")
        self.assertFalse(first_pods & self.pod_ids())
        self.assert_no_write_has_failed()
        self.assert_has_the_data()

    def scheduled_pods(self) -> dict[str, Any]:
        pods = self.pods()
        return pods if sum("nodeName" in pod["spec"] for pod in pods.values()) == 3 else {}

    def evict(self, name: str) -> None:
        """Asks more often than `kubectl drain`, which pauses for 5 s when the budget refuses."""
        uid = self.pods()[name]["metadata"]["uid"]
        eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
        request = f"kubectl create --raw=/api/v1/namespaces/troupe/pods/{name}/eviction -f -"
        wait_until(f"the budget lets {name} go", lambda: self.attempt(request, eviction).returncode == 0)
        wait_until(f"{name} has stopped", lambda: uid not in self.pod_ids())

    def test_no_write_fails_with_kept_volumes(self) -> None:
        self.drain_all_machines(local_disks=False)

    def test_no_write_fails_with_empty_volumes(self) -> None:
        self.drain_all_machines(local_disks=True)


class TakeoverTest(ChartTest):
    def test_no_write_fails_while_the_chart_replaces_the_manifests_of_0_7(self) -> None:
        archive = subprocess.check_output(["git", "-C", CHECKOUT, "archive", MANIFESTS_COMMIT, "deploy/kubernetes"])
        subprocess.run(["tar", "--extract", f"--directory={self.share}"], input=archive, check=True)
        [image] = yaml.safe_load((self.share / "deploy/kubernetes/kustomization.yaml").read_text())["images"]
        self.add_image([image["newTag"]], Path(os.environ["OLD_PROGRAMS"]))
        self.start_kubernetes(3)
        # As in the manual of 0.7.
        self.shell("""
            troupe certs certs troupe-0 troupe-1 troupe-2 --host={'{name}.troupe-peers',troupe}.troupe.svc
            kubectl apply -f deploy/kubernetes/namespace.yaml
            kubectl apply -k deploy/kubernetes
            deploy/kubernetes/tls-secret.sh certs | kubectl apply --server-side -n troupe -f -
            kubectl wait -n troupe statefulset/troupe --for=jsonpath='{.status.availableReplicas}'=3 --timeout=10m""")
        self.start_clients()

        old_pods = self.pod_ids()
        self.edit_values(yaml.safe_load(blocks("Install", "yaml")[0]))
        self.shell(blocks("Take over from the manifests of 0.7")[0])
        self.assertEqual(self.pod_ids(), old_pods)
        self.shell(UPGRADE)
        self.assert_all_ready(3)
        self.shell(FINALIZE)
        self.assert_no_write_has_failed()

        # Helm must be able to remove fields that kubectl had set.
        self.shell(blocks("Recover")[1].splitlines()[0].removesuffix("&&"))
        self.assertNotIn("Probe", self.shell("kubectl get -n troupe statefulset/troupe -o jsonpath={.spec}"))


class UpgradeTest(ChartTest):
    def upgrade_with_a_bad_flag(self) -> None:
        self.edit_values({"extraArgs": ["--no-such-flag"]})
        self.shell(UPGRADE.replace("--wait", ""))
        wait_until("troupe-2 has failed", lambda: "--no-such-flag" in self.attempt(
            "kubectl logs -n troupe troupe-2").stdout)

    def test_no_write_fails_in_an_upgrade_nor_in_one_that_goes_wrong(self) -> None:
        self.install()
        self.start_clients()
        self.edit_values({"image": {"tag": "next"}})
        self.shell(UPGRADE)
        self.assert_all_ready(3, "next")
        for name in self.pods():
            for line in self.shell(f"kubectl logs -n troupe {name}").splitlines():
                self.assertIsInstance(json.loads(line), dict)
        self.troupe("--endpoint=troupe.troupe.svc.cluster.local:7101 status")

        good_pods = self.pod_ids()
        self.upgrade_with_a_bad_flag()
        self.shell("helm rollback troupe -n troupe --wait")
        self.assert_all_ready(3, "next")

        # The check refuses any other change until the cluster is healthy again.
        self.upgrade_with_a_bad_flag()
        self.edit_values({"extraArgs": ["--log-level=warning"], "healthTimeout": "5s"})
        self.assertNotEqual(self.attempt(UPGRADE).returncode, 0)
        self.assertIn("the cluster is not healthy", self.shell("kubectl logs -n troupe job/troupe-check"))
        self.edit_values({"extraArgs": []})
        self.shell(UPGRADE.strip() + " --no-hooks")
        self.assert_all_ready(3, "next")
        self.assertEqual(len(good_pods & self.pod_ids()), 2)
        self.assert_no_write_has_failed()


class ScaleTest(ChartTest):
    def test_no_write_fails_from_three_pods_to_five_and_back(self) -> None:
        certificates, grow, shrink = blocks("Scale")
        self.install(machines=5, bootstrap=True)
        self.add_data()
        self.start_clients()
        first_pods = self.pod_ids()
        self.edit_values({"replicas": 5})
        self.shell(certificates + grow)
        self.assert_all_ready(5)
        wait_until("there are 12 shards", lambda: len(self.troupe("shards -o json").splitlines()) >= 12)
        self.troupe("status --wait=balanced --timeout=5m")

        self.edit_values({"replicas": 3})
        self.assertNotEqual(self.attempt(UPGRADE).returncode, 0)
        self.assertIn("troupe decommission troupe-4", self.shell("kubectl logs -n troupe job/troupe-check"))
        self.assert_rollback_is_refused("troupe decommission troupe-4")
        self.assert_all_ready(5)

        self.shell(shrink)
        self.assertEqual(self.pod_ids(), first_pods)
        self.assert_no_write_has_failed()
        self.assert_has_the_data()


class PowerTest(ChartTest):
    def test_writes_and_locks_survive_the_loss_of_a_machine(self) -> None:
        self.install(machines=4)
        self.start_clients(locks=10)
        name, machine = next((name, pod["spec"]["nodeName"]) for name, pod in self.pods().items()
                             if pod["spec"]["nodeName"] != CLIENTS_MACHINE)
        self.shell(f"/scripts/inside.sh cut-power {machine.removeprefix('machine')}")
        # That takes several times the TTL of a lock.
        self.shell(f"kubectl wait -n troupe pod/{name} --for=condition=Ready=False --timeout=5m")
        self.await_writes()
        self.shell(f"machine={machine}\n" + blocks("A dead machine")[0])
        wait_until("all pods have left the machine", lambda: not self.attempt(
            f"kubectl get pods -n troupe --field-selector=spec.nodeName={machine} -o name").stdout)
        self.shell("kubectl rollout status -n troupe statefulset/troupe deploy/troupe-cli")
        self.assert_no_write_is_lost()
        self.assertEqual({name: min(write["locks"] for write in self.writes(name)) for name in ENDPOINTS},
                         dict.fromkeys(ENDPOINTS, 10))
        self.assertEqual(self.troupe("count '{lock/'").strip(), "20")


class DeletionTest(ChartTest):
    def test_writes_survive_the_deletion_of_all_pods_and_then_of_a_volume(self) -> None:
        self.install()
        self.start_clients()
        self.shell("kubectl delete pod -n troupe -l app.kubernetes.io/name=troupe")
        self.assert_no_write_is_lost()
        self.shell(blocks("Replace a volume")[0])
        self.assertIn("ready", self.shell(blocks("Drains and failures")[0]))
        self.assert_no_write_is_lost()


class RestoreTest(ChartTest):
    def start_s3(self) -> str:
        """Returns the variables for the manual's command."""
        key, secret = secrets.token_hex(8), secrets.token_hex(16)
        (self.share / "s3.json").write_text(json.dumps({"identities": [
            {"name": "test", "credentials": [{"accessKey": key, "secretKey": secret}], "actions": ["Admin"]}]}))
        self.shell("/scripts/inside.sh s3")
        return f"S3_ENDPOINT=http://10.200.0.1:8333 S3_ACCESS_KEY_ID={key} S3_SECRET_ACCESS_KEY={secret}\n"

    def point_times(self) -> list[float]:
        listed = self.attempt("kubectl exec -n troupe deploy/troupe-cli -- troupe backup list -o json "
                              + self.values["backup"]["destination"]).stdout
        return sorted(datetime.fromisoformat(json.loads(line)["time"]).timestamp() for line in listed.splitlines())

    def test_the_manual_leads_from_a_deleted_namespace_to_the_newest_point(self) -> None:
        secret, enable = blocks("Back up")
        name, remove, install, restore, admit = blocks("Restore")
        self.install()
        secret = self.start_s3() + secret
        self.add_data()
        self.start_clients()
        self.shell(secret)
        self.edit_values(yaml.safe_load(blocks("Back up", "yaml")[0]))
        self.shell(enable)
        wait_until("there are three points", lambda: len(self.point_times()) >= 3)
        self.assert_no_write_has_failed()

        self.shell("kubectl delete namespace troupe")
        self.shell(blocks("Install")[2] + secret + install)
        # Unlike the running clients, new ones would write to any cluster that they reach.
        late = {f"late-{name}": endpoints for name, endpoints in ENDPOINTS.items()}
        self.create_clients("late", late)
        wait_until("the new clients have tried to write", lambda: all(map(self.writes, late)))
        self.assertNotEqual(self.attempt(admit).returncode, 0)
        self.assertIn("the cluster has no keys", self.shell("kubectl logs -n troupe job/troupe-check"))
        self.shell(name + restore)
        self.assertEqual([write for write in self.writes(*late) if not write["error"]], [])

        # A point's time is when its snapshot returned, so a write just before that time may be missing.
        *_, previous, newest = self.point_times()
        stored = self.exported()
        self.assertEqual(stored, self.exported("--backup=" + self.values["backup"]["destination"]))
        self.assert_has(self.acknowledged(before=max(previous, newest - 5)))
        self.assertLessEqual(set(stored), {write["key"] for write in self.writes() if write["began"] < newest + 1})
        self.assert_has_the_data()

        self.edit_values(yaml.safe_load(blocks("Restore", "yaml")[0]))
        self.shell(admit)
        self.assert_all_ready(3)
        self.await_writes(*ENDPOINTS, *late)
        self.assert_has(set(stored))
        wait_until("the restored cluster has a point of its own", self.point_times)

        self.assert_rollback_is_refused("has mode=restore")

        self.shell(f"backup={self.values['backup']['destination']}\n" + remove)
        self.assertEqual(self.shell("kubectl get -n troupe pvc,statefulsets,deployments -o name"), "")


class RecoveryTest(ChartTest):
    def test_the_manual_leads_from_one_volume_of_three_to_a_healthy_cluster(self) -> None:
        self.install(storage={"className": "local"}, bootstrap=True)
        self.add_data()
        self.start_clients()
        # The survivor may lack the latest writes, but it has all of those that a healthy cluster had before.
        old_keys = self.acknowledged()
        self.await_writes()
        self.troupe("verify")
        self.shell("kubectl delete -n troupe pvc/data-troupe-{0,1} pod/troupe-{0,1}")
        wait_until("status names the remedy", lambda: re.search(r"\brecover\b", self.attempt(
            "kubectl exec -n troupe deploy/troupe-cli -- troupe status 2>&1").stdout))

        self.edit_values({"bootstrap": False})
        names, *steps = blocks("Recover")
        for step in steps:
            self.shell(names + step)
        self.assert_all_ready(3)
        self.assertIn("./NODE", self.shell("tar -tzf troupe-2.tar.gz").split())
        self.assert_has(old_keys)
        self.assert_has_the_data()
        self.await_writes()


class TrialTest(ChartTest):
    def test_three_pods_run_on_one_machine(self) -> None:
        self.install(machines=1, **yaml.safe_load((CHECKOUT / "deploy/helm/troupe/values-trial.yaml").read_text()))
        self.start_clients()
        self.assert_no_write_has_failed()

        # These checks look at the objects that exist.
        render = "deploy/helm/troupe -n troupe -f troupe.yaml --dry-run=server"
        self.assertIn("which no client trusts", self.attempt(
            f"helm upgrade troupe {render} --set tls.certManager=true,tls.existingSecret=").stderr)
        self.shell("helm uninstall troupe -n troupe --wait")
        self.shell("kubectl create -n troupe -f -", json.dumps({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data-troupe-3"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}))
        self.assertIn("leaves out the volume data-troupe-3", self.attempt(f"helm install troupe {render}").stderr)


if __name__ == "__main__":
    claims.main()
