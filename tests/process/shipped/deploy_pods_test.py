"""Runs the command lines of the rendered Helm chart in the containers of deploy_containers_test.py."""

import base64
import http.client
import json
import os
import re
import subprocess

import deploy_containers_test as containers
import helm_chart
import node
import sandbox
import yaml
from deploy_containers_test import Container, NetworkTest
from helm_chart import CHART, MANUAL
from sandbox import run


def setUpModule() -> None:
    containers.setUpModule()


class KubernetesTest(NetworkTest):
    def setUp(self):
        super().setUp()
        self.namespace = "troupe"
        self.render(helm_chart.REQUIRED)
        self.pods, self.volumes = {}, {}

        # The administrator's machine is in another namespace.
        self.home = sandbox.new_directory()
        self.admin = Container("admin", [(self.home, containers.IMAGE.workdir)], user="root", env={
            "TROUPE_ENDPOINT": f"troupe.{self.namespace}.svc:7101", "TROUPE_TIMEOUT": "60s",
            "TROUPE_TLS_CA": "certs/ca.crt", "TROUPE_TLS_CERT": "certs/admin.crt", "TROUPE_TLS_KEY": "certs/admin.key",
        }, search="default.svc.cluster.local svc.cluster.local cluster.local")
        self.secret = sandbox.new_directory()
        self.issue_certificates(0)

    def render(self, values: dict) -> None:
        self.objects = helm_chart.render(values)
        self.stateful_set = self.objects["StatefulSet/troupe"]
        self.pod_spec = self.stateful_set["spec"]["template"]["spec"]
        [self.spec] = self.pod_spec["containers"]
        self.services = {each["metadata"]["name"]: each["spec"] for each in self.objects.values()
                         if each["kind"] == "Service"}

    def issue_certificates(self, step):
        """Runs the manual's first or second `troupe certs` command for pods, and updates the secret's volume."""
        run(*self.admin.command("bash", "-c", re.findall(r"troupe certs certs troupe-.*", MANUAL)[step]))
        secret, _ = yaml.safe_load_all(run(CHART / "scripts/tls-secret.sh", self.home / "certs"))
        [volume] = self.pod_spec["volumes"]
        self.assertEqual(volume["secret"]["secretName"], secret["metadata"]["name"])
        self.assertFalse({"ca.key", "admin.key"} & set(secret["data"]))
        for name, content in secret["data"].items():
            (self.secret / name).write_bytes(base64.b64decode(content))
            (self.secret / name).chmod(volume["secret"]["defaultMode"])
            os.chown(self.secret / name, 0, self.pod_spec["securityContext"]["fsGroup"])

    def start_pod(self, ordinal, zone=""):
        name = f"{self.stateful_set['metadata']['name']}-{ordinal}"
        security = self.pod_spec["securityContext"]
        if ordinal not in self.volumes:
            self.volumes[ordinal] = volume = sandbox.new_directory()
            (volume / "lost+found").mkdir()
            os.chown(volume, 0, security["fsGroup"])
            volume.chmod(0o2775)
        fields = {"metadata.name": name, "metadata.namespace": self.namespace,
                  "metadata.labels['topology.kubernetes.io/zone']": zone}
        env = {"TROUPE_SHARDS": "12"}  # fewer moves to wait for

        def expand(text):
            return re.sub(r"\$\((\w+)\)", lambda reference: env[reference[1]], text)

        for each in self.spec["env"]:
            field = each.get("valueFrom", {}).get("fieldRef")
            env[each["name"]] = fields[field["fieldPath"]] if field else expand(each["value"])
        sources = {"data": self.volumes[ordinal], "tls": self.secret}
        mounts = [(sources[each["name"]], each["mountPath"], each.get("readOnly"))
                  for each in self.spec["volumeMounts"]]
        domain = f"{self.namespace}.svc.cluster.local"
        pod = Container(name, mounts, env, user="{runAsUser}:{runAsGroup}".format_map(security),
                        search=f"{domain} svc.cluster.local cluster.local")
        pod.process = self.spawn(name, pod.command(*containers.IMAGE.entrypoint, *map(expand, self.spec["args"])))
        headless = self.stateful_set["spec"]["serviceName"]
        self.assertTrue(self.services[headless]["publishNotReadyAddresses"])
        pod.names = [f"{name}.{headless}.{domain}"]
        early = pod.names.copy()
        for service, spec in self.services.items():
            if spec["selector"].get("statefulset.kubernetes.io/pod-name", name) == name:
                pod.names.append(f"{service}.{domain}")
                if spec.get("publishNotReadyAddresses"):
                    early.append(pod.names[-1])
        self.publish(pod, *early)
        self.pods[ordinal] = pod
        return pod

    def probe(self, pod, kind):
        """The HTTP status that the kubelet would get."""
        request = self.spec[kind + "Probe"]["httpGet"]
        [port] = [port["containerPort"] for port in self.spec["ports"] if port["name"] == request["port"]]
        connection = http.client.HTTPConnection(pod.address, port, timeout=node.DEADLINE)
        try:
            connection.request("GET", request["path"], headers={"User-Agent": "kube-probe/1.34"})
            return connection.getresponse().status
        except ConnectionError:
            return None
        finally:
            connection.close()

    def await_ready(self, *pods):
        for pod in pods:
            node.wait_until(f"{pod.hostname} is ready", lambda pod=pod: self.probe(pod, "readiness") == 200, 60)
            self.publish(pod, *pod.names)
        self.cli(f"--endpoint={pods[-1].names[0].removesuffix('.cluster.local')}:7101", "status", "--wait=balanced")

    def delete_pod(self, ordinal):
        self.stop(self.pods[ordinal], self.pod_spec["terminationGracePeriodSeconds"])

    def cli(self, *arguments):
        return run(*self.admin.command("troupe", *arguments))

    def start_cluster(self):
        self.await_ready(*map(self.start_pod, range(self.stateful_set["spec"]["replicas"])))
        self.cli("set", "user:1", "Ada")

    def test_pods_are_live_while_they_wait_and_then_form_a_tls_cluster(self):
        pods = [self.start_pod(0, zone="eu-west-1a"), self.start_pod(1, zone="eu-west-1b")]
        for pod in pods:
            node.wait_until("the startup probe passes", lambda pod=pod: self.probe(pod, "startup") == 200)
            self.assertEqual((self.probe(pod, "liveness"), self.probe(pod, "readiness")), (200, 503))
        self.await_ready(*pods, self.start_pod(2, zone="eu-west-1c"))
        self.assertRegex(self.cli("rebalance", "--output=table"), r"troupe-2 +eu-west-1c +active +12")
        anonymous = sandbox.attempt(*self.admin.command("env", "-i", "troupe", f"--endpoint={pods[0].address}:7101",
                                                        "get", "user:1"))
        self.assertEqual(anonymous.returncode, 5)
        self.assertIn("this node requires TLS", anonymous.stderr)

    def test_pods_can_share_the_certificate_that_the_chart_requests_from_cert_manager(self):
        self.render({**helm_chart.REQUIRED, "tls": {"certManager": True}})
        request = self.objects["Certificate/troupe-tls"]["spec"]
        names = [*(f"DNS:{name}" for name in request["dnsNames"]), *(f"IP:{ip}" for ip in request["ipAddresses"])]
        usages = [usage.replace(" auth", "Auth") for usage in request["usages"] if usage.endswith(" auth")]
        run("openssl", "req", "-config", "/dev/null", "-newkey", "rsa:2048", "-noenc", "-subj", "/",
            "-CA", self.home / "certs/ca.crt", "-CAkey", self.home / "certs/ca.key",
            "-addext", "subjectAltName=critical," + ",".join(names), "-addext", "extendedKeyUsage=" + ",".join(usages),
            "-keyout", "tls.key", "-out", "tls.crt", cwd=self.secret)
        (self.secret / "tls.key").chmod(0o444)
        self.start_cluster()
        self.assertEqual(self.cli("get", "user:1").strip(), "Ada")
        self.cli("--endpoint=troupe.troupe.svc.cluster.local:7101", "status")

    def test_a_client_works_through_a_forwarded_port(self):
        self.start_cluster()
        # It reaches one pod on loopback, and cannot resolve the names that the pods advertise.
        outside = Container("outside", [(self.home, containers.IMAGE.workdir)], self.admin.options["env"], user="root")
        outside.namespace = self.pods[0].namespace
        script = "".join(f"set key{i} {i}\n" for i in range(20)) + "status\ncount key\n"
        output = run(*outside.command("troupe", "--endpoint=127.0.0.1:7101", "--timeout=5s"), stdin=script)
        self.assertEqual(output.split()[-1], "20")

    def test_the_cluster_scales_to_four_pods_and_back(self):
        self.start_cluster()
        self.issue_certificates(1)
        self.await_ready(self.start_pod(3))
        self.assertRegex(self.cli("rebalance", "--output=table"), r"troupe-3 +- +active +9")

        self.cli("decommission", "troupe-3")
        self.assertEqual(self.pods[3].process.wait(node.DEADLINE), 0)
        # The kubelet restarts the container until the StatefulSet is scaled down.
        restarted = self.start_pod(3)
        self.assertEqual(restarted.process.wait(node.DEADLINE), 1)
        self.assertIn("decommissioned", restarted.process.log.read_text())
        self.cli("status", "--wait=balanced")
        self.assertEqual(self.cli("get", "user:1").strip(), "Ada")

        del self.volumes[3]
        self.await_ready(self.start_pod(3))
        self.assertRegex(self.cli("rebalance", "--output=table"), r"troupe-3 +- +active +9")

    def test_a_pod_with_a_new_volume_rejoins(self):
        self.start_cluster()
        self.delete_pod(0)
        del self.volumes[0]
        self.await_ready(self.start_pod(0))
        self.assertEqual(json.loads(self.cli("verify", "--output=json").splitlines()[-1])["keys"], 1)

    def test_nodes_and_a_connected_client_follow_new_addresses(self):
        self.start_cluster()
        client = self.spawn("client", self.admin.command("troupe"), stdin=subprocess.PIPE, text=True)
        total = 0

        def count():
            nonlocal total
            total += 1
            print("incr visits\ncount visit\nget user:1", file=client.stdin, flush=True)
            node.wait_until("the client has its answers", lambda: client.log.read_text().count("Ada") == total, 90)

        count()
        for ordinal in (2, 1, 0):
            self.delete_pod(ordinal)
            self.await_ready(self.start_pod(ordinal))
            count()
        for ordinal in range(3):
            self.delete_pod(ordinal)
        self.await_ready(*map(self.start_pod, range(3)))
        count()
        self.assertEqual(self.cli("get", "visits").strip(), str(total))


if __name__ == "__main__":
    sandbox.main()
