"""Validates the Kubernetes manifests with a real API server, and the Compose file with Docker Compose."""

import json
import os
import secrets
from pathlib import Path

import node
import sandbox
import yaml
from sandbox import CHECKOUT, run

TOOLS = Path(os.environ["KUBERNETES_TOOLS"])
MANIFESTS = CHECKOUT / "deploy/kubernetes"


def setUpModule():
    sandbox.mount_scratch()
    sandbox.leave_the_network()


class ManifestsTest(sandbox.SandboxTest):
    def start_api_server(self):
        """Returns the kubectl command for it."""
        directory = sandbox.new_directory()
        token = secrets.token_hex()
        (directory / "tokens").write_text(f"{token},admin,admin,system:masters\n")
        run(node.CLI, "certs", directory / "certs", "troupe-0", "troupe-1", "troupe-2")
        self.certs = directory / "certs"
        self.spawn("etcd", [TOOLS / "etcd", f"--data-dir={directory}/etcd"])
        self.spawn("kube-apiserver", [
            TOOLS / "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1",
            "--advertise-address=10.77.0.1", "--service-cluster-ip-range=10.96.0.0/24",
            f"--tls-cert-file={self.certs}/troupe-0.crt", f"--tls-private-key-file={self.certs}/troupe-0.key",
            f"--token-auth-file={directory}/tokens", "--authorization-mode=RBAC",
            "--service-account-issuer=https://127.0.0.1", f"--service-account-key-file={self.certs}/troupe-1.crt",
            f"--service-account-signing-key-file={self.certs}/troupe-1.key",
        ])
        kubectl = [TOOLS / "kubectl", "--kubeconfig=/dev/null", f"--cache-dir={directory}/cache", f"--token={token}",
                   "--server=https://127.0.0.1:6443", f"--certificate-authority={self.certs}/ca.crt"]
        node.wait_until("the API server is ready",
                        lambda: sandbox.attempt(*kubectl, "get", "--raw=/readyz").returncode == 0, 180)
        return [*kubectl, "--namespace=troupe", "--warnings-as-errors"]

    def test_the_api_server_accepts_the_manifests_and_rejects_planted_errors(self):
        kubectl = self.start_api_server()
        apply = [*kubectl, "apply", "--server-side", "--validate=strict"]
        run(*apply, "--filename", MANIFESTS / "namespace.yaml")
        run(*apply, "--kustomize", MANIFESTS)
        run(*apply, "--filename=-", stdin=run(MANIFESTS / "tls-secret.sh", self.certs))
        self.assertEqual(
            run(*kubectl, "get", "statefulsets,services,poddisruptionbudgets,secrets", "--output=name").split(),
            ["statefulset.apps/troupe", "service/troupe", "service/troupe-peers", "poddisruptionbudget.policy/troupe",
             "secret/troupe-tls"])

        # No controller runs, so this creates the pod as the StatefulSet's would. Only pods are held to the level.
        run(*kubectl, "create", "serviceaccount", "default")
        template = json.loads(run(*kubectl, "get", "statefulset/troupe", "--output=json"))["spec"]["template"]
        template["metadata"]["name"] = "troupe-0"
        template["spec"]["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data-troupe-0"}})
        pod = yaml.safe_dump({"apiVersion": "v1", "kind": "Pod", **template})
        create = [*kubectl, "create", "--validate=strict", "--filename=-"]
        for right, wrong, error in [
            ("readinessProbe:", "readynessProbe:", "unknown field"),
            ("runAsNonRoot: true", "runAsNonRoot: false", 'violates PodSecurity "restricted'),
        ]:
            rejected = sandbox.attempt(*create, stdin=pod.replace(right, wrong))
            self.assertEqual(rejected.returncode, 1)
            self.assertIn(error, rejected.stderr)
        run(*create, stdin=pod)
        for service in json.loads(run(*kubectl, "get", "services", "--output=json"))["items"]:
            selector = ",".join(f"{name}={value}" for name, value in service["spec"]["selector"].items())
            self.assertEqual(run(*kubectl, "get", "pods", f"--selector={selector}", "--output=name"), "pod/troupe-0\n")

    def test_docker_compose_accepts_the_file_and_rejects_a_planted_error(self):
        text = (CHECKOUT / "deploy/compose.yaml").read_text()
        config = [TOOLS / "docker-compose", f"--project-directory={CHECKOUT}/deploy", "--file=-", "--profile=cli",
                  "config", "--format=json"]
        services = json.loads(run(*config, stdin=text))["services"]
        self.assertEqual(sorted(services), ["certs", "cli", "n1", "n2", "n3"])
        build = services["certs"]["build"]
        self.assertTrue(Path(build["context"], build["dockerfile"]).is_file())
        self.assertIn("healthchek", sandbox.attempt(*config, stdin=text.replace("healthcheck", "healthchek")).stderr)


if __name__ == "__main__":
    sandbox.main()
