"""Dataclasses and other typed values as state, arguments and replies."""

import dataclasses
import datetime
import enum
import logging
import os
import unittest
from decimal import Decimal
from typing import Any, Literal, TypedDict
from unittest import mock
from uuid import UUID
from zoneinfo import ZoneInfo

import troupe
from troupe.testing import LocalKit, NodeKit

logging.getLogger("troupe").addHandler(logging.NullHandler())


class Color(enum.Enum):
    RED = 1
    BLUE = "blue"


@dataclasses.dataclass(frozen=True, slots=True)
class Line:
    item: str
    price: float = 0.0


@dataclasses.dataclass
class Cart:
    lines: list[Line] = dataclasses.field(default_factory=list)
    by_name: dict[str, Line | None] = dataclasses.field(default_factory=dict)
    color: Color = Color.RED
    size: Literal["s", "l"] = "s"
    code: int | str = 0
    pair: tuple[int, str] = (0, "")
    extra: Any = None
    parent: "Cart | None" = None
    count: int = dataclasses.field(default=0, init=False)

    def __post_init__(self):
        if self.code == "bad":
            raise ValueError("a bad code")


class Priced(TypedDict):
    price: Decimal


class Subline(Line):
    pass


class TypedTest(unittest.TestCase):
    def setUp(self):
        self.kit = self.enterContext(LocalKit())
        self.deploy(Cart())

    def deploy(self, state, **options):
        test, worker = self, troupe.Worker()

        @worker.actor("cart", state=state, **options)
        class Actor:
            def do(self, ctx):
                return test.function(ctx)

            def put(self, ctx, state):
                ctx.state = state

            def echo(self, ctx: "Unimported", lines: "list[Line]"):  # noqa: F821
                test.seen = lines
                return lines

            @troupe.on_reply
            def echoed(self, ctx, outcome: troupe.Outcome[list[Line], Color]):
                test.seen = outcome

        self.kit.host(worker)

    def do(self, function):
        self.function = function
        return self.kit.ask("cart:a", "do")

    def store(self, value):
        self.deploy({})
        self.kit.ask("cart:a", "put", value)
        self.deploy(Cart())

    def test_a_state_reads_back_as_it_was_written(self):
        cart = Cart([Line("é", 1.5), Line("b", 2)], {"x": Line("x"), "y": None}, Color.BLUE, "l", "7", (1, "a"), [{}])
        cart.parent, cart.count = Cart(), 1 << 70
        self.do(lambda ctx: setattr(ctx, "state", cart))
        self.assertEqual(repr(self.kit.state("cart:a")), repr(cart))
        self.assertEqual(self.do(lambda ctx: ctx.state)["color"], "blue")
        self.do(lambda ctx: ctx.delete_state())
        self.assertEqual(self.kit.state("cart:a"), Cart())

    def test_a_value_that_would_not_read_back_fails_its_turn(self):
        cycle = Cart()
        cycle.parent = cycle
        for name, value, error in (
            ("count", True, "state.count must be int, not True"),
            ("count", 1.0, "state.count must be int"),
            ("color", 1, "state.color must be one of"),
            ("size", "m", "state.size must be one of"),
            ("pair", (1,), "state.pair must have 2 items"),
            ("lines", [{"item": "a"}], r"state.lines\[0\] must be Line, not dict"),
            ("lines", [Subline("a")], r"state.lines\[0\] must be Line, not Subline"),
            ("lines", [Line("a", float("nan"))], r"state.lines\[0\].price is nan"),
            ("by_name", {1: None}, "key of type int"),
            ("extra", Line("a"), "state.extra is of type Line"),
            ("cuont", 1, "'cuont', which is not a field"),
            ("code", "bad", "a bad code"),
            ("parent", cycle, "contains it"),
        ):
            with self.subTest(name), self.assertRaisesRegex(troupe.InvalidArgumentError, error):
                self.do(lambda ctx, name=name, value=value: setattr(ctx.state, name, value))
        self.assertEqual(self.kit.state("cart:a"), Cart())

    def test_an_added_field_gets_its_default_and_that_is_no_change(self):
        self.store({"lines": [{"item": "a"}]})
        self.assertEqual(self.do(lambda ctx: ctx.state.lines), [{"item": "a", "price": 0.0}])
        self.deploy({})
        self.assertEqual(self.kit.state("cart:a"), {"lines": [{"item": "a"}]})

    def test_a_stored_state_that_does_not_fit_is_kept(self):
        for stored, error in (
            ({"lines": [{"item": "a", "tax": 1}]}, "'tax', which Line lacks"),
            ({"lines": [{}]}, "lacks the field 'item'"),
            ({"color": True}, "state.color"),
            ({"count": "1"}, "state.count"),
            ({"lines": None}, "state.lines must be a list"),
        ):
            self.store(stored)
            with self.subTest(stored), self.assertRaisesRegex(troupe.FailedPreconditionError, f"suspended.*{error}"):
                self.do(lambda ctx: None)
            self.deploy({})
            self.assertEqual(self.kit.state("cart:a"), stored)

    def test_a_stored_time_is_not_truncated(self):
        self.store("2030-01-01T00:00:00.000000001Z")
        self.deploy(NIGHT)
        self.assertRaisesRegex(troupe.FailedPreconditionError, "microseconds", self.do, lambda ctx: None)

    def test_a_null_reply_is_an_empty_list(self):
        self.function = lambda ctx: None
        self.assertEqual(self.kit.ask("cart:a", "do", reply_type=list[Line]), [])
        self.do(lambda ctx: ctx.request("cart:b", "do", reply_to="echoed", context=1) if ctx.id == "a" else None)
        self.assertEqual(self.seen, troupe.Outcome(Color.RED, []))

    def test_arguments_replies_and_outcomes_follow_their_annotations(self):
        lines = [Line("a", 1)]
        self.assertEqual(self.kit.ask("cart:a", "echo", lines, reply_type=list[Line]), lines)
        self.assertEqual(self.seen, lines)
        options = {"idempotency_key": "k", "reply_type": list[Line]}
        self.assertEqual(self.do(lambda ctx: ctx.ask("cart:b", "echo", lines, **options)[0].item), "a")
        self.do(lambda ctx: ctx.request("cart:b", "echo", lines, reply_to="echoed", context=Color.BLUE))
        self.assertEqual(self.seen, troupe.Outcome(Color.BLUE, lines))
        with self.assertRaisesRegex(troupe.InvalidArgumentError, r"'echo'\[0\].item must be str, not 5"):
            self.kit.ask("cart:a", "echo", [{"item": 5}])

    def test_annotations_change_nothing_for_a_json_state_unless_asked_for(self):
        for typed, seen in ((None, {"item": "a"}), (True, Line("a"))):
            self.deploy({}, typed=typed)
            self.kit.ask("cart:a", "echo", [{"item": "a"}])
            self.assertEqual(self.seen, [seen])
        with self.assertRaisesRegex(troupe.InvalidArgumentError, "state.line is of type Line"):
            self.do(lambda ctx: ctx.state.update(line=Line("a")))

    def test_a_type_that_json_cannot_hold_is_refused_when_it_is_declared(self):
        ambiguous = (Line | Cart, str | Color, str | UUID, bytes | Decimal, Literal["none"] | bytes)
        for hint in (datetime.time, set[int], dict[int, str], "Undefined", *ambiguous):
            state = dataclasses.make_dataclass("State", [("field", hint)])(None)
            with self.subTest(hint), self.assertRaisesRegex(TypeError, "State"):
                self.deploy(state)
        self.assertRaisesRegex(TypeError, r"Cart\(\)", self.deploy, Cart)

    def test_an_unexpected_exception_is_logged_with_its_stack(self):
        with self.assertLogs("troupe", logging.ERROR) as logs, self.assertRaises(troupe.TroupeError):
            self.do(lambda ctx: ctx.state.lines[0])
        self.assertRegex(logs.output[0], r"(?s)'do' of 'cart:a'.*Traceback.*ctx.state.lines\[0\].*IndexError")


class RoundTrips(unittest.TestCase):
    def host(self, hint):
        """`put` stores its argument, and `assign` stores self.value."""
        test, worker = self, troupe.Worker()

        @worker.actor("a", state=dataclasses.make_dataclass("State", [("v", list[hint])])([]))
        class Actor:
            def put(self, ctx, value: hint):
                ctx.state.v = [value]

            def assign(self, ctx):
                ctx.state.v = [test.value]

            @troupe.read_only
            def get(self, ctx):
                return ctx.state.v[0]

            def whole(self, ctx):
                return ctx.state

        return LocalKit(worker)

    def round_trip(self, value, hint=None, stored=...):
        with self.host(hint or type(value)) as kit:
            kit.ask("a:1", "put", value)
            read = kit.ask("a:1", "get", reply_type=hint or type(value))
            self.assertEqual(read, value)
            if stored is not ...:
                self.assertEqual(kit.ask("a:1", "whole"), {"v": [stored]})
            return read

    def assert_read_as(self, argument, expected, hint):
        with self.host(hint) as kit:
            kit.ask("a:1", "put", argument)
            self.assertEqual(kit.state("a:1").v, [expected])

    def assert_not_stored(self, value, error, hint=None):
        self.value = value
        with self.host(hint or type(value)) as kit:
            self.assertRaisesRegex(troupe.InvalidArgumentError, rf"^state.v\[0\]{error}", kit.ask, "a:1", "assign")

    def assert_not_read(self, argument, error, hint):
        with self.host(hint) as kit:
            self.assertRaisesRegex(troupe.InvalidArgumentError, error, kit.ask, "a:1", "put", argument)


DAY = datetime.date(2030, 10, 27)
# Berlin's clocks show this twice.
NIGHT = datetime.datetime(2030, 10, 27, 2, 30)


class TextFormTest(RoundTrips):
    def test_values_read_back_also_as_keys_and_items(self):
        for value, stored in (
            (DAY, "2030-10-27"),
            (NIGHT, "2030-10-27T02:30:00"),
            (datetime.datetime.max.replace(tzinfo=datetime.UTC), "9999-12-31T23:59:59.999999+00:00"),
            (UUID(int=10), "00000000-0000-0000-0000-00000000000a"),
            (Decimal("0." + "10" * 30), "0." + "10" * 30),
            (Decimal("-1E+9"), "-1E+9"),
            (b"\xff\xfe", "//4="),
            (b"", ""),
        ):
            cls = type(value)
            self.assertEqual(repr(self.round_trip(value, stored=stored)), repr(value))
            self.round_trip({value: (value, None)}, dict[cls, tuple[cls | None, ...]], {stored: [stored, None]})

    def test_a_stored_typed_dict_holds_plain_json_whatever_its_annotations(self):
        class Item(TypedDict):
            price: Decimal

        self.round_trip({"price": 1.5}, Item)
        self.round_trip({"price": "1.5"}, Item)
        self.assert_not_stored({"price": Decimal(1)}, ".*price", Item)

    def test_a_value_arrives_as_a_string_where_no_annotation_converts_it(self):
        class Item(TypedDict):
            price: Decimal

        worker, seen = troupe.Worker(), []

        @worker.actor("a", state={}, typed=True)
        class Actor:
            def item(self, ctx, value: Item):
                return self.bare(ctx, value)

            def bare(self, ctx, value):
                seen.append(value)
                return value

            def forward(self, ctx, value: Any):
                ctx.request("a:2", "item", value, reply_to=self.replied, context=value)

            @troupe.on_reply
            def replied(self, ctx, outcome):
                seen.extend([outcome.reply, outcome.context])

        for kit_type in [LocalKit] + [NodeKit] * bool(os.environ.get("TROUPE_NODE")):
            with kit_type(worker) as kit:
                for value, arrives in (
                    (Decimal("1.50"), "1.50"),
                    ([NIGHT, UUID(int=1), b""], [NIGHT.isoformat(), str(UUID(int=1)), ""]),
                    ({DAY: b"\xff"}, {"2030-10-27": "/w=="}),
                    ('"\t \t', '"\t \t'),
                ):
                    seen.clear()
                    sent, expected = {"price": value}, {"price": arrives}
                    self.assertEqual(kit.ask("a:1", "item", sent, reply_type=Item), expected)
                    self.assertEqual(kit.ask("a:1", "bare", sent), expected)
                    kit.ask("a:1", "forward", sent)
                    kit.advance_until(lambda: len(seen) == 5)
                    self.assertEqual(seen, [expected] * 5)

    def test_a_stored_message_with_labels_keeps_its_types(self):
        # The SDK of release 0.7 has written this for `expected`.
        stored = (
            '{"2030-10-27"\t  \t:["2030-10-27T02:30:00"\t \t,"00000000-0000-0000-0000-000000000001"\t   \t,'
            '"1.50"\t    \t,"/w=="\t     \t,"1.50"]}'
        )
        expected = {DAY: [NIGHT, UUID(int=1), Decimal("1.50"), b"\xff", "1.50"]}
        worker, seen = troupe.Worker(), []

        @worker.actor("a", state={}, typed=True)
        class Actor:
            def bare(self, ctx, value):
                seen.append(value)

            def price(self, ctx, value: Decimal):
                seen.append(value)

        for kit_type in [LocalKit] + [NodeKit] * bool(os.environ.get("TROUPE_NODE")):
            seen.clear()
            with kit_type(worker) as kit:
                for method, text in (("bare", stored), ("price", '"1.50"\t    \t')):
                    with mock.patch("troupe._messages.to_message", return_value=text):
                        kit.tell("a:1", method, None)
                kit.advance_until(lambda: len(seen) == 2)
            self.assertEqual(repr(seen), repr([expected, Decimal("1.50")]))

    def test_a_migrated_value_does_not_become_another_type(self):
        def deploy(kit, state, **options):
            worker = troupe.Worker()
            actor = type("Actor", (), {"put": lambda _, ctx, v: setattr(ctx, "state", v), "get": lambda _, c: c.state})
            worker.actor("a", state=state, **options)(actor)
            kit.host(worker)

        def migrated(hint):
            with LocalKit() as kit:
                deploy(kit, {})
                kit.ask("a:1", "put", {"v": 1234})
                cls = dataclasses.make_dataclass("State", [("v", hint | None, None)])
                deploy(kit, cls(), schema_version=2, migrate=lambda old, _: {"v": Decimal(old["v"])})
                return kit.ask("a:1", "get", reply_type=cls).v

        self.assertEqual(repr(migrated(Decimal)), "Decimal('1234')")
        for hint in (str, bytes):
            with self.subTest(hint), self.assertRaisesRegex(troupe.TroupeError, f"v must be {hint.__name__}"):
                migrated(hint)

    def test_a_union_tells_its_members_apart(self):
        hint = list[datetime.date | datetime.datetime | UUID | Decimal | Literal["never"] | int]
        values = [NIGHT, DAY, UUID(int=1), Decimal(20301027), "never", 20301027]
        self.assertEqual(repr(self.round_trip(values, hint)), repr(values))

    def test_a_time_keeps_its_instant_through_clock_changes(self):
        local = NIGHT.replace(tzinfo=ZoneInfo("Europe/Berlin"))
        self.round_trip(local.replace(day=1), stored="2030-10-01T02:30:00+02:00")
        for value in (local, local.replace(fold=1), local.replace(month=3, day=31)):
            self.assertEqual(self.round_trip(value).timestamp(), value.timestamp())

    def test_gos_times_and_nil_values_arrive(self):
        for argument, expected, hint in (
            ("2030-10-27T02:30:00.999999999", NIGHT.replace(microsecond=999999), datetime.datetime),
            ({"lines": None, "by_name": None}, Cart(), Cart),
            ({"a": None}, {"a": ()}, dict[str, tuple[int, ...]]),
            (None, b"", bytes),
            (None, [], int | list[int]),
            (None, None, list[int] | None),
        ):
            self.assert_read_as(argument, expected, hint)

    def test_what_would_change_is_refused(self):
        self.assert_not_stored(Decimal("sNaN"), " is NaN")
        self.assert_not_stored(NIGHT.replace(fold=1), " is in a repeated hour")
        self.assert_not_stored(NIGHT, " must be date, not datetime", datetime.date)
        self.assert_not_stored({"x": 1}, " has a key that must be UUID", dict[UUID, int])
        for argument, error, hint in (
            (DAY, "must be datetime", datetime.datetime),
            (None, "must be a tuple", tuple[int, int]),
            (None, "must be a dict", Priced),
            (None, "must be Line", Line),
            ("2030-01-01T00:00:00Z[No/Where]", "not a valid datetime", datetime.datetime),
            ("2030-02-30", "not a valid date", datetime.date),
            (0.1, "must be Decimal", Decimal),
            ("abc", "not a valid bytes", bytes),
            ({"1": 1, "1.0": 2}, "two keys", dict[Decimal, int]),
            ({DAY: 1, str(DAY): 2}, "two keys", Any),
        ):
            self.assert_not_read(argument, error, hint)


class IgnoredAnnotationTest(unittest.TestCase):
    def declare(self, hint, **options):
        worker = troupe.Worker()

        @worker.actor("till", state={}, **options)
        class Till:
            def triple(self, ctx, price: hint):
                return price * 3

        return worker

    def test_a_warning_names_the_method_and_the_remedy(self):
        for hint, typed, warning in (
            (Decimal, None, "Decimal.*typed=True"),
            ("dict[UUID, int] | None", None, "UUID.*typed=True"),
            ("date", None, "date.*typed=True"),  # only a type checker imports it
            (troupe.Outcome[bytes, None], None, "bytes.*typed=True"),
            (dataclasses.make_dataclass("Sale", [("price", Decimal)]), None, "Decimal.*typed=True"),
            (list[Priced], True, "Decimal.*Priced.*dataclass"),
            (Priced, None, "typed=True.*dataclass"),
            (Decimal | Any, True, "Decimal.*Any"),
        ):
            with self.subTest(hint), self.assertLogs("troupe", logging.WARNING) as logs:
                self.declare(hint, typed=typed)
                self.assertRegex("".join(logs.output), f"Till.triple.*{warning}")

    def test_other_annotations_get_none(self):
        with self.assertNoLogs("troupe"):
            self.declare(list[Decimal], typed=True)
            for hint in (int, Cart, set[int], Literal[b"a"], "Undefined", "the price, in cents"):
                self.declare(hint)

    def test_a_string_stays_a_string(self):
        with LocalKit(self.declare(Decimal)) as kit:
            self.assertEqual(kit.ask("till:a", "triple", "1.5"), "1.51.51.5")


if __name__ == "__main__":
    unittest.main()
