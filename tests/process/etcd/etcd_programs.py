"""Runs other projects' programs beside the nodes. ETCD_TOOLS is the directory that tests/etcd/install.sh prints."""

import os
import shutil
import subprocess

import etcd_api
import node
from scale_cluster import MOVES_DEADLINE
from troupe.cluster.v1 import cluster_pb2, placement_pb2, placement_pb2_grpc
from troupe.keyspace.v1 import keyspace_pb2, keyspace_pb2_grpc


def tool(name):
    return os.path.join(os.environ["ETCD_TOOLS"], name)


def debian_tool(name):
    """A program of etcd 3.4, where etcdctl had the commands of etcdutl."""
    return shutil.which(name) or shutil.which("etcdctl")


def describe(asked, keyspace):
    listed = keyspace_pb2_grpc.KeyspaceServiceStub(asked.channel).ListKeyspaces(
        keyspace_pb2.ListKeyspacesRequest(), timeout=node.DEADLINE, wait_for_ready=True)
    return next(each for each in listed.keyspaces if each.name == keyspace)


def leader_of(nodes, keyspace="default"):
    """The node that leads a keyspace's shard. All `nodes` must be running."""
    shard = describe(nodes[0], keyspace).shard

    def find():
        shards = nodes[0].cluster.GetShardMap(cluster_pb2.GetShardMapRequest(), timeout=node.DEADLINE).shards
        return [member for member in nodes for each in shards if each.id == shard and each.leader == member.name]

    return node.wait_until("the keyspace has a leader", find)[0]


class Program(subprocess.Popen):
    """A process in the background, whose output goes to a file."""

    def __init__(self, command, path):
        self._path = path
        with open(path, "wb") as output:
            super().__init__(command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)

    def output(self):
        return node.read_text(self._path)

    def await_output(self, text):
        node.wait_until(f"{os.path.basename(self.args[0])} prints {text!r}", lambda: text in self.output())


class ProgramsTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.programs = []

    def circumstances(self):
        return super().circumstances() + "".join(
            f"output of {each.args}, its end:\n{each.output()[-3000:]}\n" for each in self.programs)

    def spawn(self, *command):
        program = self.enterContext(Program(command, f"{self.directory}/program{len(self.programs)}.log"))
        self.addCleanup(program.kill)
        self.programs.append(program)
        return program

    def run_program(self, *command, stdin="", code=0):
        """Returns its standard output, or its errors if it is meant to fail."""
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=4 * node.DEADLINE)
        self.assertEqual(done.returncode, code, f"{command}: {done.stdout}{done.stderr}")
        return done.stderr if code else done.stdout

    def start_etcd(self, *restore, find=tool):
        """Returns the address of a real etcd, which may still be starting. `restore` is a snapshot and its flags."""
        address, peer = node.lasting_address(), "http://" + node.lasting_address()
        member = [f"--data-dir={self.directory}/etcd-{address}", "--initial-advertise-peer-urls=" + peer,
                  "--initial-cluster=default=" + peer]
        if restore:
            self.run_program(find("etcdutl"), "snapshot", "restore", *restore, *member)
        self.spawn(find("etcd"), *member, "--unsafe-no-fsync", "--log-level=error", "--listen-peer-urls=" + peer,
                   "--listen-client-urls=http://" + address, "--advertise-client-urls=http://" + address,
                   "--max-txn-ops=4096", "--bcrypt-cost=4")
        return address

    def start_troupe(self):
        """Returns the etcd addresses of three nodes. Their leaders no longer move, which could fail a write."""
        nodes = self.start_cluster(flags=[etcd_api.LISTEN, "--shards=3"])
        self.await_balance()
        return [each.etcd_address for each in nodes]

    def await_balance(self):
        self.await_copies(self.nodes[0])
        placement = placement_pb2_grpc.PlacementServiceStub(self.nodes[0].channel)
        node.wait_until("the cluster is balanced", lambda: placement.GetPlacement(
            placement_pb2.GetPlacementRequest(), timeout=node.DEADLINE).balanced, MOVES_DEADLINE)
