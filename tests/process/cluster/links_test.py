"""The connections between real nodes: which protocol each lane uses."""

import claims
import node
from lanes import await_connections, connections


class LinksTest(node.NodeTest):
    def test_actor_messages_use_grpc_also_after_a_crash_and_a_restart(self):
        members = self.start_cluster()
        self.await_copies(members[0])
        only_grpc = {member.name: {"grpc": 2, "tcp": 0} for member in members}
        await_connections(members, only_grpc)
        for member, end in ((members[1], members[1].kill), (members[2], members[2].stop)):
            end()
            node.wait_until("n1 has lost the connection", lambda: connections(members[0]) == {"grpc": 1, "tcp": 0})
            member.start(listen=member.address)
            self.await_copies(members[0])
            await_connections(members, only_grpc)


if __name__ == "__main__":
    claims.main()
