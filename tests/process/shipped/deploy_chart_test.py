"""Checks what `helm template` makes of the chart's values. ./run long helm runs the chart."""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import claims
import yaml
from helm_chart import CHART, HELM, MANUAL, REQUIRED, render, template
from sandbox import CHECKOUT, attempt, run

sys.path.append(str(CHECKOUT / "deploy/packaging"))

from chart import pack_chart  # noqa: E402

BACKUP = {"backup": {"destination": "rclone:s3:acme/troupe", "existingSecret": "storage"}}


def container(workload: dict) -> dict:
    [only] = workload["spec"]["template"]["spec"]["containers"]
    return only


class ValuesTest(unittest.TestCase):
    def assert_refused(self, done: subprocess.CompletedProcess, name: str) -> None:
        self.assertEqual(done.returncode, 1, done.stdout)
        # The schema's messages write a.b as /a/b.
        self.assertIn(name, done.stderr.partition("Error:")[2].replace("/", "."))

    def test_each_invalid_value_fails_with_its_name(self) -> None:
        for setting in """
            image.repository= image.repository=troupe image.repository=someone/troupe image.repository=a.example/t:1
            image.tag=a/b image.pullPolicy=Sometimes image.pullSecrets={A_B} tls.existingSecret= tls.existingSecret=A_B
            tls.certManager=yes tls.certManager=true tls.adminSecret=A_B tls.shared=1 tls.clusterDomain=
            replicas=2 replicas=three bootstrap=no seedServices=no mode=paused storage.size=20 storage.size=20GB
            storage.className=A_B resources.limits.memory=2GB resources.requests.cpu=many extraArgs={zone=a}
            extraArgs={--listen=:1} extraArgs={--tls-mode=off} spread.machines=true spread.zones=never
            nodeSelector.pool=1 nodeAffinity=a tolerations=a priorityClassName=A_B podLabels.a=1 podAnnotations.a=true
            updateStrategy=Recreate minReadySeconds=-1 healthTimeout=soon backup.destination=/backups
            backup.destination=rclone:s3 backup.every=10 backup.keep=0d backup.existingSecret=A_B
            backup.serviceAccountName=A_B backup.resources.limits.memory=much cli.resources.limits.memory=much
            podMonitor.enabled=1 podMonitor.labels.a=1 prometheusRule.enabled=1 networkPolicy.enabled=1
            image.tag=0.7.0 resources.limits.memory=512m backup.destination=rclone:s3:acme/troupe
            backup.destination=rclone::local:/tmp/points networkPolicy.clients={all} networkPolicy.metrics={all}
        """.split():
            with self.subTest(setting):
                self.assert_refused(template(REQUIRED, f"--set={setting}"), setting.partition("=")[0])

    def test_values_that_contradict_the_chart_or_each_other_fail(self) -> None:
        for name, values in [
            ("extraEnv", {"extraEnv": [{"name": "TROUPE_TLS_CA", "value": "/ca.crt"}]}),
            ("extraEnv", {"extraEnv": [{"name": "TROUPE_TLS_MODE", "value": "off"}]}),
            ("extraEnv", {"extraEnv": [{"name": "TROUPE_THREADS", "value": 2}]}),
            ("backup.destination", {"backup": {"destination": "rclone::s3,secret_access_key=a:acme"}}),
            ("'memroy'", {"resources": {"limits": {"memroy": "1Gi"}}}),
            ("podLabels", {"podLabels": {"app.kubernetes.io/name": "mine"}}),
            ("networkPolicy.metrics", {"networkPolicy": {"enabled": True}, "podMonitor": {"enabled": True}}),
        ]:
            with self.subTest(values):
                self.assert_refused(template(REQUIRED | values), name)
        self.assert_refused(template(REQUIRED, release="a.b"), "release name")

    def test_a_misspelled_or_removed_value_fails_with_its_name(self) -> None:
        for setting, name in ("replica=5", "'replica'"), ("backup.dest=a", "'dest'"), ("storage=null", "'storage'"):
            with self.subTest(setting):
                self.assert_refused(template(REQUIRED, f"--set={setting}"), name)

    def test_without_certificates_the_error_has_the_manuals_command(self) -> None:
        error = template({"image": REQUIRED["image"]}).stderr
        self.assertIn("--set tls.certManager=true", error)
        self.assertIn(re.search(r"troupe certs certs troupe-0.*", MANUAL)[0], error)

    def test_the_manual_names_each_value(self) -> None:
        table = MANUAL.partition("\n## Values\n")[2]
        self.assertEqual([name for name in yaml.safe_load((CHART / "values.yaml").read_text())
                          if f"`{name}`" not in table], [])


class ObjectsTest(unittest.TestCase):
    def test_the_chart_passes_helms_lint(self) -> None:
        run(HELM, "lint", "--strict", CHART, f"--values={CHART}/values-trial.yaml",
            "--set=image.repository=localhost/troupe,tls.certManager=true")

    def test_the_fields_that_kubernetes_cannot_change_are_those_of_release_0_7(self) -> None:
        spec = render(REQUIRED)["StatefulSet/troupe"]["spec"]
        self.assertEqual([spec["selector"], spec["serviceName"], spec["podManagementPolicy"]],
                         [{"matchLabels": {"app.kubernetes.io/name": "troupe"}}, "troupe-peers", "Parallel"])
        self.assertEqual(spec["volumeClaimTemplates"], [{
            "metadata": {"name": "data"},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "20Gi"}}}}])

    def test_scaling_and_a_backup_restart_no_node(self) -> None:
        first, second = (render(REQUIRED | values)["StatefulSet/troupe"]["spec"]["template"]
                         for values in ({}, {"replicas": 5, **BACKUP}))
        self.assertEqual(first, second)

    def test_two_releases_share_no_name(self) -> None:
        values = {**REQUIRED, **BACKUP, "tls": {"certManager": True}, "networkPolicy": {"enabled": True}}
        text = yaml.safe_dump(render(values, release="orders"))
        self.assertEqual(re.findall(r"troupe-\w+|app.kubernetes.io/name: troupe|troupe\.troupe", text), [])

    def test_the_nodes_join_through_services_of_their_pods_or_else_by_the_pods_names(self) -> None:
        for enabled, host in (True, "troupe-seed-{}"), (False, "troupe-{}.troupe-peers"):
            objects = render(REQUIRED | {"seedServices": enabled})
            self.assertIn("--join=" + ",".join(f"{host.format(ordinal)}.troupe.svc:7101" for ordinal in range(3)),
                          container(objects["StatefulSet/troupe"])["args"])
            self.assertEqual("Service/troupe-seed-2" in objects, enabled)

    def test_only_the_mode_serve_has_a_backup_and_ports_for_clients(self) -> None:
        for mode in "serve", "restore", "maintenance":
            with self.subTest(mode):
                objects = render(REQUIRED | BACKUP | {"mode": mode}, "--is-upgrade")
                node = container(objects["StatefulSet/troupe"])
                targets = {port["targetPort"] for port in objects["Service/troupe"]["spec"]["ports"]}
                self.assertEqual(targets & {port["name"] for port in node.get("ports", [])},
                                 targets if mode == "serve" else set())
                self.assertEqual(bool(re.search(":7101|:7301|:2379", str(node))), mode == "serve")
                self.assertEqual("Deployment/troupe-backup" in objects, mode == "serve")
                self.assertEqual("Job/troupe-check" in objects, mode != "maintenance")

    def test_cert_manager_fills_each_secret_that_a_pod_mounts(self) -> None:
        objects = render({**REQUIRED, **BACKUP, "tls": {"certManager": True}, "replicas": 20})
        requests = {each["spec"]["secretName"]: each["spec"] for each in objects.values()
                    if each["kind"] == "Certificate"}
        self.assertEqual(set(re.findall(r"secretName: (\S+)", yaml.safe_dump(objects))), set(requests))
        for request in requests.values():
            self.assertIn(f"Issuer/{request['issuerRef']['name']}", objects)
        self.assertIn("troupe-19", requests["troupe-tls"]["dnsNames"])
        self.assertNotIn("server auth", requests["troupe-admin"]["usages"])
        self.assertEqual(set(re.findall(r"/etc/troupe/tls/(\S+)", yaml.safe_dump(objects))),
                         {"ca.crt", "tls.crt", "tls.key"})

    def test_the_policy_opens_the_metrics_only_to_those_who_are_named(self) -> None:
        prometheus = [{"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "monitoring"}}}]
        for metrics in [], prometheus:
            policy = render(REQUIRED | {"networkPolicy": {"enabled": True, "metrics": metrics}})["NetworkPolicy/troupe"]
            self.assertEqual([rule["from"] for rule in policy["spec"]["ingress"] if {"port": 7401} in rule["ports"]],
                             [metrics] if metrics else [])

    def test_the_packed_chart_has_the_shipped_alerts_and_a_job_that_they_match(self) -> None:
        values = REQUIRED | {name: {"enabled": True, "labels": {"release": "prometheus"}}
                             for name in ("podMonitor", "prometheusRule")}
        with tempfile.TemporaryDirectory() as directory:
            objects = render(values, release="orders", chart=pack_chart(CHART, Path(directory), "1.2.3", 0))
        self.assertEqual(objects, render(values, release="orders"))
        rule, monitor = objects["PrometheusRule/orders"], objects["PodMonitor/orders"]
        self.assertEqual(rule["spec"], yaml.safe_load((CHECKOUT / "deploy/monitoring/alerts.yml").read_text()))
        self.assertEqual([each["metadata"]["labels"]["release"] for each in (rule, monitor)], ["prometheus"] * 2)
        self.assertIn({"action": "replace", "targetLabel": "job", "replacement": "troupe/troupe/orders"},
                      monitor["spec"]["podMetricsEndpoints"][0]["relabelings"])


class UpgradeCheckTest(unittest.TestCase):
    def check(self, replicas: int, status: int, job: str = "check", **members: str) -> subprocess.CompletedProcess:
        """Runs the Job's command with a stand-in for the CLI."""
        command = container(render(REQUIRED | {"replicas": replicas}, "--is-upgrade")[f"Job/troupe-{job}"])["command"]
        listing = "".join(f"{name.replace('_', '-')}\t{state}\t-\t1\t5 s\n" for name, state in members.items())
        with tempfile.TemporaryDirectory() as directory:
            cli = Path(directory, "troupe")
            cli.write_text(f'#!/bin/sh\n[ "$1" != status ] || exit {status}\nprintf "{listing}"\n')
            cli.chmod(0o755)
            return attempt(*(word.replace("$$", "$") for word in command), env={"PATH": f"{directory}:/usr/bin"})

    def test_an_unhealthy_cluster_stops_the_upgrade(self) -> None:
        done = self.check(3, 6)
        self.assertEqual(done.returncode, 1)
        self.assertIn("--no-hooks", done.stderr)

    def test_a_rollback_needs_no_healthy_cluster_but_removes_no_member(self) -> None:
        self.assertEqual(self.check(3, 6, "rollback", troupe_2="alive").returncode, 0)
        self.assertIn("decommission troupe-3", self.check(3, 6, "rollback", troupe_3="alive").stderr)

    def test_a_tool_that_only_renders_the_chart_gets_no_job_that_waits_for_pods(self) -> None:
        self.assertNotIn("Job/troupe-check", render(REQUIRED))

    def test_only_pods_that_have_left_may_be_removed(self) -> None:
        members = {"troupe_2": "alive", "troupe_10": "alive", "troupe_11": "left", "worker_12": "alive"}
        done = self.check(3, 0, **members)
        self.assertEqual((done.returncode, re.findall(r"decommission (\S+)", done.stderr)), (1, ["troupe-10"]))
        self.assertEqual(self.check(11, 0, **members).returncode, 0)


if __name__ == "__main__":
    claims.main()
