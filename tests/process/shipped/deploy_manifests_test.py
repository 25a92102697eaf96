"""Validates the rendered Helm chart with a real API server, and the Compose file with Docker Compose."""

import json
import os
import re
import secrets
import shlex
import threading
from pathlib import Path

import node
import sandbox
import yaml
from helm_chart import CHART, REQUIRED, render
from sandbox import CHECKOUT, run

TOOLS = Path(os.environ["KUBERNETES_TOOLS"])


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
        self.kubeconfig = directory / "kubeconfig"
        self.kubeconfig.write_text(json.dumps({
            "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443",
                                                      "certificate-authority": f"{self.certs}/ca.crt"}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }))
        kubectl = [TOOLS / "kubectl", f"--kubeconfig={self.kubeconfig}", f"--cache-dir={directory}/cache"]
        node.wait_until("the API server is ready",
                        lambda: sandbox.attempt(*kubectl, "get", "--raw=/readyz").returncode == 0, 180)
        return [*kubectl, "--namespace=troupe", "--warnings-as-errors"]

    def create_namespace(self, kubectl: list) -> None:
        run(*kubectl, "create", "namespace", "troupe")
        run(*kubectl, "label", "namespace", "troupe",
            *(f"pod-security.kubernetes.io/{mode}=restricted" for mode in ("enforce", "warn")))

    def test_the_api_server_accepts_the_manifests_and_rejects_planted_errors(self):
        kubectl = self.start_api_server()
        apply = [*kubectl, "apply", "--server-side", "--validate=strict", "--filename=-"]
        self.create_namespace(kubectl)
        run(*apply, stdin=yaml.safe_dump_all(render(REQUIRED).values()))
        run(*apply, stdin=run(CHART / "scripts/tls-secret.sh", self.certs))
        self.assertEqual(
            run(*kubectl, "get", "statefulsets,services,poddisruptionbudgets,secrets", "--output=name").split(),
            ["statefulset.apps/troupe", "service/troupe", "service/troupe-peers",
             *(f"service/troupe-seed-{ordinal}" for ordinal in range(3)), "poddisruptionbudget.policy/troupe",
             "secret/troupe-admin", "secret/troupe-tls"])
        everything = {
            **REQUIRED, "backup": {"destination": "rclone:s3:acme/troupe", "existingSecret": "storage"},
            "networkPolicy": {"enabled": True, "clients": [{"podSelector": {}}], "metrics": [{"podSelector": {}}]},
            "spread": {"machines": "preferred", "zones": "required"}, "nodeSelector": {"pool": "data"},
            "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": {}}]},
            "tolerations": [{"operator": "Exists"}], "podLabels": {"team": "a"}, "podAnnotations": {"note": "b"},
            "extraArgs": ["--replace-after=15m"], "extraEnv": [{"name": "TZ", "value": "UTC"}],
        }
        for mode in "maintenance", "restore", "serve":
            run(*apply, "--dry-run=server", stdin=yaml.safe_dump_all(
                render({**everything, "mode": mode}, "--no-hooks").values()))

        # No controller runs, so this creates the pod as the StatefulSet's would. Only pods are held to the level.
        run(*kubectl, "create", "serviceaccount", "default")
        template = json.loads(run(*kubectl, "get", "statefulset/troupe", "--output=json"))["spec"]["template"]
        template["metadata"]["name"] = template["metadata"]["labels"]["statefulset.kubernetes.io/pod-name"] = "troupe-0"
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
        objects = render(everything, "--is-upgrade")
        for name in "Deployment/troupe-cli", "Deployment/troupe-backup", "Job/troupe-check":
            template = objects[name]["spec"]["template"]
            template["metadata"]["name"] = objects[name]["metadata"]["name"]
            run(*create, stdin=yaml.safe_dump({"apiVersion": "v1", "kind": "Pod", **template}))
        for service in json.loads(run(*kubectl, "get", "services", "--output=json"))["items"]:
            selector = ",".join(f"{name}={value}" for name, value in service["spec"]["selector"].items())
            of_another_pod = service["metadata"]["name"] in ("troupe-seed-1", "troupe-seed-2")
            self.assertEqual(run(*kubectl, "get", "pods", f"--selector={selector}", "--output=name"),
                             "" if of_another_pod else "pod/troupe-0\n")

    def start_kubelet(self, kubectl: list, down: set[str]) -> None:
        """Reports each pod as ready for a long time, unless its name is in `down`. No container runs."""
        stopped = threading.Event()

        def report() -> None:
            while not stopped.wait(0.5):
                for pod in json.loads(run(*kubectl, "get", "pods", "--output=json"))["items"]:
                    name = pod["metadata"]["name"]
                    ready = {"type": "Ready", "status": str(name not in down),
                             "lastTransitionTime": "2020-01-01T00:00:00Z"}
                    if [each["status"] for each in pod["status"].get("conditions", [])] != [ready["status"]]:
                        sandbox.attempt(*kubectl, "patch", "pod", name, "--subresource=status", "--type=merge",
                                        "--patch", json.dumps({"status": {"phase": "Running", "conditions": [ready]}}))

        thread = threading.Thread(target=report)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stopped.set)

    def test_with_on_delete_no_pod_is_replaced_while_another_is_down_or_the_cluster_is_unhealthy(self):
        kubectl = self.start_api_server()
        self.spawn("kube-controller-manager", [
            TOOLS / "kube-controller-manager", f"--kubeconfig={self.kubeconfig}", "--leader-elect=false",
            "--secure-port=0", "--controllers=statefulset,serviceaccount",
        ])
        self.create_namespace(kubectl)
        helm = [TOOLS / "helm", f"--kubeconfig={self.kubeconfig}", "--namespace=troupe", "upgrade", "--install",
                "troupe", CHART, "--values=-", "--no-hooks"]
        # The StatefulSet starts with the default strategy.
        run(*helm, "--set=image.tag=earlier", stdin=json.dumps(REQUIRED))
        down = {"troupe-0"}
        self.start_kubelet(kubectl, down)

        def await_status(field: str, value: int) -> None:
            run(*kubectl, "wait", f"--for=jsonpath={{.status.{field}}}={value}", "statefulset/troupe", "--timeout=90s")

        def updated() -> list[str]:
            pods = json.loads(run(*kubectl, "get", "pods", "--output=json"))["items"]
            self.assertEqual(len(pods), 3)
            return [pod["metadata"]["name"] for pod in pods if "earlier" not in pod["spec"]["containers"][0]["image"]]

        await_status("availableReplicas", 2)
        run(*helm, "--set=updateStrategy=OnDelete", stdin=json.dumps(REQUIRED))  # with another image
        await_status("observedGeneration", 2)
        self.assertEqual(updated(), [])

        # `kubectl exec` runs its command here, and `troupe status` fails for the pods in the file "unhealthy".
        tools = sandbox.new_directory()
        for name, script in {
            "kubectl": '[ "$2 $3" != "exec deploy/troupe-cli" ] || { shift 4; exec "$@"; }\n'
                       f'exec {shlex.join(map(str, kubectl))} "$@"',
            "troupe": f'cd {tools}; echo "$*" >>asked; pod=${{1#--endpoint=}}; ! grep -qx "${{pod%%.*}}" unhealthy',
        }.items():
            (tools / name).write_text(f"#!/bin/sh\n{script}\n")
            (tools / name).chmod(0o755)

        def restart(timeout: str, unhealthy: str = "") -> tuple[int, list[str]]:
            (tools / "unhealthy").write_text(unhealthy)
            (tools / "asked").write_text("")
            done = sandbox.attempt(CHART / "scripts/rolling-restart.sh", "troupe", timeout,
                                   env={"PATH": f"{tools}:{sandbox.PATH}"})
            return done.returncode, updated()

        self.assertEqual(restart("2s"), (1, []))
        down.add("troupe-1")
        down.remove("troupe-0")
        run(*kubectl, "wait", "--for=condition=Ready=False", "pod/troupe-1")
        self.assertEqual(restart("2s"), (1, []))
        down.clear()
        self.assertEqual(restart("90s", unhealthy="troupe-0"), (1, []))
        self.assertEqual(restart("90s", unhealthy="troupe-2"), (1, ["troupe-2"]))
        self.assertEqual(restart("90s"), (0, ["troupe-0", "troupe-1", "troupe-2"]))
        self.assertEqual((tools / "asked").read_text().splitlines(),
                         [f"--endpoint=troupe-{i}.troupe-peers.troupe.svc:7101 --timeout=90s status --wait=healthy"
                          for i in (0, 2, 1, 0)])

    def test_docker_compose_accepts_the_file_and_rejects_a_planted_error(self):
        text = (CHECKOUT / "deploy/compose.yaml").read_text()
        config = [TOOLS / "docker-compose", f"--project-directory={CHECKOUT}/deploy", "--file=-", "--profile=cli",
                  "config", "--format=json"]
        services = json.loads(run(*config, stdin=text))["services"]
        self.assertEqual(sorted(services), ["certs", "cli", "n1", "n2", "n3"])
        self.assertEqual({services[name]["restart"] for name in ("n1", "n2", "n3")}, {"unless-stopped"})
        build = services["certs"]["build"]
        self.assertTrue(Path(build["context"], build["dockerfile"]).is_file())
        self.assertIn("healthchek", sandbox.attempt(*config, stdin=text.replace("healthcheck", "healthchek")).stderr)

    def test_compose_never_pulls_and_builds_only_its_own_image(self) -> None:
        for name in (None, "", "ghcr.io/owner/troupe:1.2.3", "troupe:1.2.3", "owner/troupe"):
            with self.subTest(TROUPE_IMAGE=name):
                services = json.loads(run(
                    TOOLS / "docker-compose", f"--file={CHECKOUT}/deploy/compose.yaml", "--profile=cli", "config",
                    "--format=json", env={} if name is None else {"TROUPE_IMAGE": name}))["services"]
                self.assertEqual({(service["image"], service["pull_policy"]) for service in services.values()},
                                 {(name or "troupe:latest", "never")})
                [build] = (service["build"] for service in services.values() if "build" in service)
                self.assertEqual(Path(build["context"]).exists(), not name)

    def test_the_chart_and_the_dockerfile_give_each_image_its_registry(self) -> None:
        objects = render({**REQUIRED, "backup": {"destination": "rclone:s3:acme/troupe", "existingSecret": "storage"}})
        images = re.findall(r"(?m)^[ -]*image: ([^:\s]+)", yaml.safe_dump(objects))
        self.assertEqual(images, ["registry.example.com/troupe"] * 4)

        dockerfile = (CHECKOUT / "deploy/Dockerfile").read_text()
        stages = {"scratch", *re.findall(r"(?m)^FROM \S+ AS (\S+)", dockerfile)}
        self.assertEqual(set(re.findall(r"(?m)^FROM (\S+)", dockerfile)) - stages,
                         {"docker.io/library/debian:12", "docker.io/library/debian:13-slim"})


class CheckoutTest(sandbox.SandboxTest):
    def test_a_windows_checkout_has_the_committed_bytes(self):
        git, copy = ["git", "-C", CHECKOUT], sandbox.new_directory()
        run(*git, "-c", "core.autocrlf=true", "checkout-index", "--all", f"--prefix={copy}/")
        committed = re.findall(r"^100\d+ (\w+) 0\t(.*)", run(*git, "ls-files", "--stage"), re.MULTILINE)
        found = run(*git, "hash-object", "--no-filters", "--stdin-paths",
                    stdin="".join(f"{copy / name}\n" for _, name in committed)).split()
        self.assertTrue(found)
        self.assertEqual([name for (blob, name), actual in zip(committed, found, strict=True) if blob != actual], [])

    def test_the_ci_job_has_the_privileges_for_all_cases(self):
        job = yaml.safe_load((CHECKOUT / ".github/workflows/ci.yml").read_text())["jobs"]["test"]
        self.assertIn("--privileged", job["container"]["options"].split())

    def test_only_a_published_release_can_write_to_the_registry(self) -> None:
        workflow = yaml.load((CHECKOUT / ".github/workflows/release.yml").read_text(), yaml.BaseLoader)
        self.assertEqual(workflow["on"]["release"], {"types": ["published"]})
        self.assertEqual(workflow["permissions"], {"contents": "read"})
        [job] = (job for job in workflow["jobs"].values() if "packages" in job.get("permissions", {}))
        self.assertRegex(job["if"], r"^github.event_name == 'release' && [^|]*$")

    def test_the_manual_rebuilds_the_image_to_upgrade_compose(self):
        manual = (CHECKOUT / "docs/operating/deployment.md").read_text()
        self.assertIn("git pull\ndocker compose up --build --wait", manual)


if __name__ == "__main__":
    sandbox.main()
