"""A message ID names one message, also after a restore. Other systems take it as an idempotency key."""

import pathlib

import actor_backups
import claims
import node
import python_worker

WALLET = """
@worker.actor("wallet", state=0)
class Wallet:
    def pay(self, ctx, item):
        with open(%r, "a") as ledger:
            print(item, ctx.message_id, file=ledger)
        ctx.state += 1
"""


class MessageIdsTest(actor_backups.ActorBackupCase):
    def pay(self, at, item):
        """Hosts the wallet until it has paid for the item. Returns the IDs of what it has paid for meanwhile."""
        ledger = pathlib.Path(self.directory, item)
        worker = python_worker.start(self, at, WALLET % str(ledger))
        self.troupe(at, "tell", "wallet:a", "pay", f'"{item}"')
        self.troupe(at, "actor", "status", "wallet:a", "--wait=30s")
        worker.kill()
        worker.wait()
        return dict(line.split() for line in node.read_text(ledger).splitlines())

    def test_stored_messages_keep_their_ids_and_later_ones_get_new_ids(self):
        source = self.start_node()
        self.pay(source, "bread")
        self.troupe(source, "tell", "wallet:a", "pay", '"stored"')
        self.troupe(source, "backup", self.backup)
        ids = self.pay(source, "tea")

        for item in ("jam", "milk"):
            restored = self.node("with-" + item)
            restored.start()
            self.troupe(restored, "restore", self.backup)
            paid = self.pay(restored, item)
            self.assertEqual(paid["stored"], ids["stored"])
            self.assertNotIn(paid[item], ids.values())
            ids |= paid


if __name__ == "__main__":
    claims.main()
