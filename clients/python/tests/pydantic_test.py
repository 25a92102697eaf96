"""Pydantic models as state, arguments and replies. It needs Pydantic 2, so only check.sh runs it."""

import dataclasses
import datetime
import math
import subprocess
import sys
import unittest
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, TypeVar
from uuid import UUID

import pydantic
import troupe
from pydantic import BaseModel, Field
from troupe.testing import LocalKit
from typed_test import DAY, NIGHT, Color, Line, RoundTrips

T = TypeVar("T")


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"
    photo: bytes = b"\xff"


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"


class Puppy(Dog):
    pass


class Tree(BaseModel):
    children: "list[Tree | Dog]" = []
    parent: "Tree | None" = None


class Page(BaseModel, Generic[T]):
    items: list[T]


def model(hint, field=..., **config):
    return pydantic.create_model("Model", __config__=config, x=(hint, field))


class ModelTest(RoundTrips):
    def test_the_sdk_does_not_import_pydantic(self):
        subprocess.run([sys.executable, "-c", "import sys, troupe; assert 'pydantic' not in sys.modules"], check=True)

    def test_fields_read_back(self):
        for hint, value in (
            (bytes, b"\xff"),
            (dict[UUID, list[Decimal]], {UUID(int=1): [Decimal("1.10")]}),
            (datetime.date | datetime.datetime, datetime.datetime(2030, 1, 1)),
            (pydantic.AwareDatetime, NIGHT.replace(tzinfo=datetime.UTC)),
            (datetime.timedelta, datetime.timedelta(days=-1, microseconds=1)),
            (pydantic.HttpUrl, "https://example.com/a"),
            (set[bytes], {bytes([each]) for each in range(256)}),
            (dict[int, Dog], {1: Dog()}),
            (list[Annotated[Cat | Dog, Field(discriminator="kind")]], [Dog(), Cat()]),
            (Line, Line("a")),
            (list[Color], [Color.RED]),
            (Tree, Tree(children=[Dog(), Tree()], parent=Tree())),
            (Page[Cat], Page[Cat](items=[Cat()])),
            (pydantic.RootModel[list[datetime.date]] | None, pydantic.RootModel[list[datetime.date]]([DAY])),
        ):
            for config in ({}, {"strict": True, "frozen": True}, {"use_enum_values": True}):
                with self.subTest(hint, **config):
                    self.round_trip(model(hint, **config)(x=value))
        self.round_trip([Dog(), Cat()], list[Cat | Dog], [{"kind": "dog"}, {"kind": "cat", "photo": "/w=="}])
        self.round_trip(model(int, extra="allow")(x=1, y=[2]), stored={"x": 1, "y": [2]})

    def test_sets_are_written_in_a_fixed_order(self):
        letters = list("abcdefghij")
        inner = model(frozenset[str], Field(alias="X"), frozen=True)
        root, record = pydantic.RootModel[set[str]], dataclasses.make_dataclass("Record", [("y", set[str])])
        for hint, stored in (
            (set[str], letters),
            (set[int | None], [7, 15, 100, None]),
            (tuple[list[int], set[str]], [[2, 1], letters]),
            (set[inner], [{"X": letters}, {"X": letters[1:]}]),
            (dict[int, root], {"1": letters}),
            (record, {"y": letters}),
        ):
            with self.subTest(hint):
                self.round_trip(model(hint)(x=stored), stored={"x": stored})

    def test_gos_nil_values_arrive(self):
        for hint, argument, expected in (
            (list[str], None, []),
            (set[str], None, set()),
            (set[str] | None, None, None),
            (dict[int, str], None, {}),
            (dict[int, Page[int]], {"1": {"items": None}}, {1: {"items": []}}),
        ):
            cls = model(hint)
            self.assert_read_as({"x": argument}, cls(x=expected), cls)

    def test_a_field_has_the_name_that_its_model_reads(self):
        for field, key in (
            (Field(0, alias="X"), "X"),
            (Field(0, serialization_alias="out"), "x"),
            (Field(0, validation_alias=pydantic.AliasChoices("a", "b")), "a"),
        ):
            self.round_trip(model(int, field)(**{key: 1}), stored={key: 1})

    def test_what_would_change_is_refused_by_name(self):
        class Private(BaseModel):
            _count: int = 0

        private = Private()
        private._count = 1
        for value, error in (
            (model(pydantic.SecretStr)(x="hunter2"), ".x would not read back(?!.*hunter2)"),
            (model(int, Field(0, exclude=True))(x=1), ".x would not read back"),
            (model(int, Field(exclude=True))(x=1), ".x is not valid"),
            (model(int, Field(0, validation_alias=pydantic.AliasPath("a", 0)))(a=[1]), ".x would not read back"),
            (private, "._count would not read back"),
            (model(Annotated[int, pydantic.AfterValidator(lambda x: x + 1)])(x=1), ".x would not read back"),
            (model(pydantic.PositiveInt).model_construct(x=-1), ".x is not valid"),
            (model(float | None)(x=math.nan), ".x "),
            (model(dict[int, float])(x={1: math.inf}), ".x.* is inf"),
            (model(pydantic.NaiveDatetime)(x=NIGHT.replace(fold=1)), ".x would lose its fold"),
            (model(Dog | Puppy)(x=Puppy()), ".x is of type Puppy, but would read back as Dog"),
            (model(Any)(x=DAY), ".x is of type date"),
            (model(Dog)(x=Puppy()), ".x must be Dog, not Puppy"),
            (model(dict[int, Dog])(x={1: Puppy()}), r".x\[1\] is of type Puppy"),
        ):
            with self.subTest(value):
                self.assert_not_stored(value, error)
                self.assert_not_read(value, f"^argument{error}", type(value))

    def test_an_argument_is_validated_and_loses_no_field(self):
        for argument, error, hint in (
            ({"x": 0}, r"\.x is not valid.*greater than 0", model(pydantic.PositiveInt)),
            ({"age": 1}, "'age', which Dog lacks", Dog),
            ({"x": {"1": {"age": 1}}}, "'age', which its type lacks", model(dict[int, Dog])),
            ({}, "tells Cat from Dog", Cat | Dog),
        ):
            self.assert_not_read(argument, error, hint)

    def test_a_model_is_a_state_that_reading_does_not_change(self):
        class Job(BaseModel):
            progress: float = 0
            seen: set[int] = set()

            @pydantic.computed_field
            def count(self) -> int:
                return len(self.seen)

        worker = troupe.Worker()

        @worker.actor("job", state=Job())
        class Actor:
            def see(self, ctx, number: int):
                ctx.state.progress = number
                ctx.state.seen.add(number)

            @troupe.read_only
            def get(self, ctx):
                return ctx.state

        with LocalKit(worker) as kit:
            self.assertEqual(kit.ask("job:1", "get", reply_type=Job), Job())
            # These collide in a small set, so each reading swaps them.
            kit.ask("job:1", "see", 7)
            kit.ask("job:1", "see", 15)
            self.assertEqual(kit.ask("job:1", "get", reply_type=Job), Job(progress=15, seen={7, 15}))

    def test_a_type_without_json_is_refused_when_it_is_declared(self):
        self.assertRaisesRegex(TypeError, "Model.x", self.host, model(dataclasses.Field, arbitrary_types_allowed=True))


if __name__ == "__main__":
    unittest.main()
