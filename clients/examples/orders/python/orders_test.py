"""Run with pytest. Tests with `kit` run in this process and on a node; `-k 'not node'` leaves the node out."""

import orders
import pytest
from orders import Pay, Place, Status

import troupe
from troupe.testing import Kit, LocalKit

TEA = Place("tea", quantity=2, cents=900)


def open_shop(kit: Kit) -> Kit:
    kit.host(orders.worker)
    kit.ask("stock:tea", "restock", 10)
    return kit


@pytest.fixture
def kit(troupe_kit: Kit) -> Kit:
    return open_shop(troupe_kit)


def status_and_stock(kit: Kit) -> tuple[Status, int]:
    return kit.state("order:1").status, kit.state("stock:tea").available


def test_an_order_is_reserved_paid_and_shipped(kit: Kit) -> None:
    assert kit.ask("order:1", "place", TEA)["status"] == "reserving"
    assert status_and_stock(kit) == (Status.RESERVED, 8)
    kit.ask("order:1", "pay", Pay("visa"))
    kit.ask("order:1", "ship")
    assert status_and_stock(kit) == (Status.SHIPPED, 8)
    assert kit.ask("payment:1", "get") == {"charged": 900}
    assert kit.reminders("order:1") == []


def test_a_declined_card_releases_the_stock(kit: Kit) -> None:
    kit.ask("order:1", "place", TEA)
    kit.ask("order:1", "pay", Pay("declined"))
    assert [each.method for each in kit.sent("order:1")] == ["reserve", "charge", "release"]
    assert status_and_stock(kit) == (Status.CANCELLED, 10)
    assert kit.state("payment:1").charged == 0


def test_an_order_for_more_than_the_stock_is_cancelled(kit: Kit) -> None:
    kit.ask("order:1", "place", Place("tea", quantity=11, cents=900))
    assert status_and_stock(kit) == (Status.CANCELLED, 10)
    assert "only 10" in kit.state("order:1").reason


def test_a_bad_order_changes_nothing(kit: Kit) -> None:
    for order in (Place("tea", quantity=-1, cents=900), {"item": "tea", "quantity": "2", "cents": 900}):
        with pytest.raises(troupe.InvalidArgumentError, match="quantity"):
            kit.ask("order:1", "place", order)
    assert status_and_stock(kit) == (Status.NEW, 10)


def test_a_premature_shipment_can_be_replayed(kit: Kit) -> None:
    kit.ask("order:1", "place", TEA)
    kit.tell("order:1", "ship")
    [letter] = kit.advance_until(lambda: kit.dead_letters("order:1"))
    assert "not paid" in letter.error
    kit.ask("order:1", "pay", Pay("visa"))
    kit.replay("order:1")
    assert status_and_stock(kit) == (Status.SHIPPED, 8)


def test_an_order_that_expires_at_once_keeps_no_stock(kit: Kit) -> None:
    kit.ask("order:1", "place", Place("tea", quantity=2, cents=900, pay_within_ms=1))
    kit.advance_until(lambda: kit.state("order:1").status == Status.EXPIRED)
    assert status_and_stock(kit) == (Status.EXPIRED, 10)


def test_an_unpaid_order_expires_after_15_minutes(troupe_local: LocalKit) -> None:
    kit = open_shop(troupe_local)
    kit.ask("order:1", "place", TEA)
    kit.advance(15 * 60 - 1)
    assert status_and_stock(kit) == (Status.RESERVED, 8)
    kit.advance(1)
    assert status_and_stock(kit) == (Status.EXPIRED, 10)
    with pytest.raises(troupe.FailedPreconditionError):
        kit.ask("order:1", "pay", Pay("visa"))
