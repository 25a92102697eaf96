"""Gives each volume claim of the test cluster a tmpfs, which has a lost+found and belongs to root, as a new disk does.

A volume of the default class `network` follows its pod to any machine. One of the class `local` stays on its first.
"""

import json
import ssl
import subprocess
import time
import urllib.request
from pathlib import Path
from typing import Any

TOKEN = Path("/state/tokens.csv").read_text().partition(",")[0]
TLS = ssl.create_default_context(cafile="/state/cert.pem")
VOLUMES = "api/v1/persistentvolumes"


def request(method: str, path: str, body: object = None) -> Any:
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    call = urllib.request.Request(f"https://10.200.0.1:6443/{path}", data, headers, method=method)
    with urllib.request.urlopen(call, context=TLS, timeout=30) as response:
        return json.load(response)


def create_volume(name: str, claim: dict[str, Any], machine: str) -> None:
    directory, wanted = Path("/volumes", name), claim["spec"]
    if not directory.exists():
        directory.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g,mode=755", "volume", directory], check=True)
        (directory / "lost+found").mkdir(0o700)
    where = {"operator": "In", "values": [machine]} if wanted["storageClassName"] == "local" else {"operator": "Exists"}
    request("POST", VOLUMES, {"metadata": {"name": name}, "spec": {
        "claimRef": {field: claim["metadata"][field] for field in ("namespace", "name", "uid")},
        "storageClassName": wanted["storageClassName"],
        "accessModes": wanted["accessModes"],
        "capacity": wanted["resources"]["requests"],
        # A kubelet would not apply the pod's fsGroup to a hostPath.
        "local": {"path": str(directory)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [
            {"matchExpressions": [{"key": "kubernetes.io/hostname", **where}]}]}},
    }})


def reconcile() -> None:
    volumes = {volume["metadata"]["name"]: volume for volume in request("GET", VOLUMES)["items"]}
    for claim in request("GET", "api/v1/persistentvolumeclaims")["items"]:
        name = "pvc-" + claim["metadata"]["uid"]
        machine = claim["metadata"].get("annotations", {}).get("volume.kubernetes.io/selected-node")
        if machine and name not in volumes:
            create_volume(name, claim, machine)
    for name, volume in volumes.items():
        if volume["status"].get("phase") == "Released" and "deletionTimestamp" not in volume["metadata"]:
            subprocess.run(["umount", "--lazy", f"/volumes/{name}"], check=False)
            request("DELETE", f"{VOLUMES}/{name}")


def main() -> None:
    for name, is_default in ("network", "true"), ("local", "false"):
        request("POST", "apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": name, "annotations": {"storageclass.kubernetes.io/is-default-class": is_default}},
            "provisioner": "example.com/tmpfs",
            "volumeBindingMode": "WaitForFirstConsumer",
        })
    while True:
        try:
            reconcile()
        except OSError as error:
            print(error, flush=True)
        time.sleep(0.5)


if __name__ == "__main__":
    main()
