"""Runs kube-apiserver on three nodes with TLS, in a network of its own. Start it with: ./run long kubernetes"""

import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

import claims
import etcd_api
import node
import routed_network
import tls_cluster
from etcd_programs import ProgramsTest, describe, leader_of, tool

STARTS_WITHIN = 180


class ApiServer:
    """A kube-apiserver that presents the certificate of `user` to the nodes, or uses the real etcd at `etcd`."""

    def __init__(self, test, user, *flags, etcd=None):
        self._test = test
        tools, cert, address = os.environ["KUBERNETES_TOOLS"], test.cert_file, node.lasting_address()
        storage = ["--etcd-servers=http://" + etcd] if etcd else [
            "--etcd-servers=" + ",".join("https://" + each.etcd_address for each in test.nodes),
            "--etcd-cafile=" + cert("ca.crt"), "--etcd-certfile=" + cert(user + ".crt"),
            "--etcd-keyfile=" + cert(user + ".key")]
        self._command = [
            f"{tools}/kube-apiserver", *flags, *storage, "--bind-address=127.0.0.1",
            "--secure-port=" + address.partition(":")[2], "--advertise-address=10.77.0.1",
            "--service-cluster-ip-range=10.96.0.0/24", "--client-ca-file=" + cert("ca.crt"),
            "--tls-cert-file=" + cert("n1.crt"), "--tls-private-key-file=" + cert("n1.key"),
            "--service-account-issuer=https://127.0.0.1", "--service-account-key-file=" + cert("n2.crt"),
            "--service-account-signing-key-file=" + cert("n2.key")]
        self.kubectl_command = [
            f"{tools}/kubectl", "--kubeconfig=/dev/null", f"--cache-dir={test.directory}/cache",
            "--server=https://" + address, "--certificate-authority=" + cert("ca.crt"),
            "--client-certificate=" + cert("admin.crt"), "--client-key=" + cert("admin.key")]
        self.start()

    def start(self):
        self.process = self._test.spawn(*self._command)
        self.retry("get", "--raw=/readyz")
        self.retry("get", "namespace/default")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def kubectl(self, *arguments, **options):
        return self._test.run_program(*self.kubectl_command, *arguments, **options)

    def retry(self, *arguments, stdin=""):
        def succeeds():
            assert self.process.poll() is None, "kube-apiserver has ended"
            return subprocess.run([*self.kubectl_command, *arguments], input=stdin, text=True, capture_output=True,
                                  timeout=STARTS_WITHIN).returncode == 0

        node.wait_until(f"kubectl {' '.join(arguments)} succeeds", succeeds, STARTS_WITHIN)

    def apply(self, names, value="1"):
        """Creates or changes config maps. It retries, because a write fails if its node is killed."""
        items = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"value": value}}
                 for name in names]
        self.retry("apply", "--server-side", "--validate=false", "--filename=-",
                   stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    def config_maps(self):
        listed = json.loads(self.kubectl("get", "configmaps", "--chunk-size=25", "--output=json"))["items"]
        return {each["metadata"]["name"]: each["data"]["value"] for each in listed}

    def objects(self):
        """Whole objects with their UIDs and resource versions, of kinds that a starting server leaves unchanged."""
        kinds = "namespaces,configmaps,secrets,events,deployments,priorityclasses"
        return json.loads(self.kubectl("get", kinds, "--output=json"))["items"]


class KubernetesTest(ProgramsTest, tls_cluster.TlsTest):
    def setUp(self):
        super().setUp()
        self.start_tls_node("--shards=3", "--etcd-listen=" + node.lasting_address(), listen=node.lasting_address())
        for name in ("n2", "n3"):
            self.start_tls_node("--join=" + self.nodes[0].address, "--etcd-listen=" + node.lasting_address(),
                                name=name, listen=node.lasting_address())
        self.await_balance()

    def restart(self, killed):
        killed.start(*self.tls_flags(killed.name), "--etcd-listen=" + killed.etcd_address, listen=killed.address)
        killed.disconnect()
        killed.channel = self.connect(killed, "admin")
        self.await_copies(killed)

    def test_kubectl_loses_no_object_and_no_event_while_nodes_are_killed(self):
        server = ApiServer(self, "admin")
        watch = self.spawn(*server.kubectl_command, "get", "configmaps", "--watch", "--output=name")
        names = []
        with ThreadPoolExecutor() as background:
            for number in range(4):
                victim = self.nodes[number - 1] if number else leader_of(self.nodes)
                batch = [f"map-{number}-{i:02}" for i in range(50)]
                writing = background.submit(server.apply, batch)
                watch.await_output(batch[0])
                victim.kill()
                writing.result()
                names += batch
                self.assertCountEqual(server.config_maps(), names)
                self.restart(victim)
        node.wait_until("the watch has every object", lambda: len(watch.output().split()) >= len(names))
        self.assertCountEqual(watch.output().split(), ["configmap/" + name for name in names])

        outdated = server.kubectl("get", "configmap", names[0], "--output=json")
        server.apply(names[:1], "2")
        self.assertIn("the object has been modified",
                      server.kubectl("replace", "--validate=false", "--filename=-", stdin=outdated, code=1))
        server.kubectl("delete", "configmap", names.pop())
        # A new API server has only what the nodes have stored.
        server.kill()
        server.start()
        self.assertEqual(server.config_maps(), dict.fromkeys(names, "1") | {names[0]: "2"})

    def test_objects_move_from_etcd_and_back(self):
        n1, file, cert = self.nodes[0], self.directory + "/snapshot.db", self.cert_file
        old = self.start_etcd()
        server = ApiServer(self, "admin", etcd=old)
        server.apply(f"map-{i}" for i in range(60))
        server.kubectl("delete", "configmap", "map-0")
        server.kubectl("create", "secret", "generic", "password", "--from-literal=a=b")
        server.kubectl("create", "deployment", "web", "--image=web")
        # An event has a lease.
        event = {"apiVersion": "v1", "kind": "Event", "metadata": {"name": "moving"}, "involvedObject": {}}
        server.kubectl("create", "--validate=false", "--filename=-", stdin=json.dumps(event))
        expected = server.objects()
        server.kill()
        self.run_program(tool("etcdctl"), "--endpoints=" + old, "snapshot", "save", file)
        self.admin(n1, "import", "--format=etcd", "--keyspace=default", file)

        server = ApiServer(self, "admin")
        self.assertEqual(server.objects(), expected)
        server.apply(["map-1", "new"], "2")
        server.kubectl("delete", "configmap", "map-2")
        expected = server.objects()
        server.kill()
        self.run_program(tool("etcdctl"), "--endpoints=https://" + n1.etcd_address, "--cacert=" + cert("ca.crt"),
                         "--cert=" + cert("admin.crt"), "--key=" + cert("admin.key"), "snapshot", "save", file)

        server = ApiServer(self, "admin", etcd=self.start_etcd(file))
        self.assertEqual(server.objects(), expected)
        server.apply(["new"], "3")
        self.assertEqual(server.config_maps()["new"], "3")

    def test_two_api_servers_have_their_own_objects_and_compaction(self):
        n1 = self.nodes[0]
        self.run_cli("certs", self.certs, "--user=blue", "--user=green")
        for name in ("blue", "green"):
            self.admin(n1, "keyspace", "create", name)
            self.admin(n1, "auth", "user", "add", name, "--keyspace=" + name)
        blue = ApiServer(self, "blue", "--etcd-compaction-interval=3s")
        green = ApiServer(self, "green", "--etcd-compaction-interval=0", "--watch-cache=false")
        blue.apply(["shared", "only-blue"], "blue")
        node.wait_until("blue has compacted", lambda: describe(n1, "blue").compacted_revision > 1)
        self.assertEqual(etcd_api.connect(self, n1, "green").Range(**etcd_api.ALL_KEYS, revision=1).count, 0)

        leader_of(self.nodes, "green").kill()
        names = ["shared", *(f"green-{i}" for i in range(60))]
        green.apply(names, "green")
        self.assertEqual(green.config_maps(), dict.fromkeys(names, "green"))
        self.assertEqual(blue.config_maps(), {"shared": "blue", "only-blue": "blue"})


if __name__ == "__main__":
    routed_network.become_router()
    routed_network.ip("link set lo up")
    claims.main()
