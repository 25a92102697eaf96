"""jetcd and Go's client 3.5.0 against three nodes. ETCD_CLIENTS is what tests/etcd/clients/install.sh prints."""

import os

import claims
from etcd_programs import ProgramsTest

CLIENTS = os.environ["ETCD_CLIENTS"]


class EtcdClientsTest(ProgramsTest):
    def test_jetcd_locks_and_elects(self):
        self.run_program("java", "-cp", f"{CLIENTS}/jetcd:{CLIENTS}/jetcd/dependency/*", "JetcdCheck",
                         *self.start_troupe())

    def test_go_client_3_5_0_uses_keys_watches_leases_and_locks(self):
        addresses = self.start_troupe()
        self.run_program(f"{CLIENTS}/go35", addresses[0])
        self.run_program(f"{CLIENTS}/go35", *("http://" + each for each in addresses))


if __name__ == "__main__":
    claims.main()
