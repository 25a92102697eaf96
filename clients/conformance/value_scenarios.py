"""Everyday values between programs in different languages."""

from scenario import Scenario
from sdk_driver import Fields
from sdk_profile import SDK, other_sdks

SUMMARY = {"text": "é<😀>", "count": str(2**53 + 1), "ratio": 2, "note": None, "items": 0, "at_ms": 1896091200123,
           "price": "1.50", "id": "00000000-0000-0000-0000-00000000000a", "data": "//4="}


class ValueExchangeTest(Scenario):
    def assert_arrived(self, summary: Fields) -> None:
        self.assertEqual({name: summary[name] for name in SUMMARY}, SUMMARY)

    def test_everyday_values_arrive_as_arguments_and_replies(self) -> None:
        pairs = [pair for other in other_sdks() for pair in ((SDK, other), (other, SDK)) if pair[1].has("hosting")]
        for caller, host in pairs:
            print(f"{caller.command[-1]} asks {host.command[-1]}")
            self.name += "x"
            worker = self.host(self.cluster.driver(1, host), typed=True)
            self.assert_arrived(self.cluster.driver(0, caller).call("exchange", actor=self.name + ":a"))
            self.assert_arrived(worker.event())
