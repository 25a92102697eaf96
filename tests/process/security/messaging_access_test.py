"""Roles for topics, pools and hosting, as a stock gRPC client sees them."""

import base64
import json
import os

import claims
import grpc
import node
from https_client import HttpsCase
from stock_client import OpenStream, Services, hosting, subscribing, working
from troupe.actor.v1 import actor_pb2, host_pb2, virtual_pb2
from troupe.messaging.v1 import durable_topics_pb2 as topics_pb2
from troupe.messaging.v1 import pubsub_pb2, state_pools_pb2, worker_pools_pb2

Code = grpc.StatusCode
DENIED = Code.PERMISSION_DENIED
Result = host_pb2.InvocationResult
SECRET = "a stored value"


def publishing(*topics):
    return pubsub_pb2.PublishRequest(messages=[{"topic": topic} for topic in topics])


def appending(topic, **fields):
    return topics_pb2.AppendRequest(topic=topic, messages=[{"data": SECRET.encode()}], **fields)


class MessagingAccessTest(HttpsCase):
    def setUp(self):
        super().setUp()
        self.start()
        self.root = Services(self.n1.channel)

    def services(self, name, *grants):
        return Services(self.connect(self.n1, token=self.user(name, *grants)))

    def assert_not_opened(self, method, request, says, code=DENIED):
        self.assert_refused(code, lambda timeout: list(method(iter([request]), timeout=timeout)), says=says)

    def test_publishing_and_patterns_stay_under_their_prefixes(self):
        bob = self.services("bob", "--publish=orders.", "--subscribe=orders.eu.", "--subscribe=news*")
        everything = OpenStream(self, self.root.pubsub.Subscribe, subscribing("#"))
        for pattern in ("orders.eu", "orders.eu.*.paid", "orders.eu.#", "news.#", "newsletter.*"):
            OpenStream(self, bob.pubsub.Subscribe, subscribing(pattern)).call.cancel()
        for pattern in ("#", "*", "orders.#", "orders.*.paid", "*.eu.paid", "#.orders.eu", "orders.europe", "new.*"):
            self.assert_not_opened(bob.pubsub.Subscribe, subscribing(pattern), f'may not subscribe to "{pattern}"')

        for topics in (["orders2"], ["news"], ["orders.us", "payroll"]):
            self.assert_refused(DENIED, bob.pubsub.Publish, publishing(*topics), says="user bob may not publish")
        self.assert_refused(DENIED, bob.pubsub.PublishAcked, pubsub_pb2.PublishAckedRequest(message={"topic": "news"}))
        bob.pubsub.Publish(publishing("orders", "orders.eu.paid"))
        self.assertEqual(everything.next("messages")[0].topic, "orders")
        everything.call.cancel()

        own = OpenStream(self, bob.pubsub.Subscribe, subscribing("orders.eu.#"))
        acked = bob.pubsub.PublishAcked.future(
            pubsub_pb2.PublishAckedRequest(message={"topic": "orders.eu.new"}), timeout=node.DEADLINE
        )
        own.requests.put(pubsub_pb2.SubscribeRequest(acks=[{"token": own.next("messages")[0].ack_token}]))
        self.assertEqual(acked.result().acknowledged, 1)
        own.requests.put(subscribing("#"))
        self.assertEqual(own.end(), DENIED)

    def test_producers_and_consumers_of_a_durable_topic_have_separate_permissions(self):
        users = {
            "producer": self.services("producer", "--publish=log."),
            "consumer": self.services("consumer", "--subscribe=log."),
            "owner": self.services("owner", "--publish=log.", "--subscribe=log."),
            "watcher": self.services("watcher", "--monitor"),
            "other": self.services("other", "--publish=logs", "--subscribe=logs", "--pool=*", "--call=*", "--read=*"),
        }
        cursor = {"topic": "log", "consumer": "c"}
        for method, request, allowed in (
            ("CreateTopic", topics_pb2.CreateTopicRequest(topic="log"), {"producer", "owner"}),
            ("Append", appending("log"), {"producer", "owner"}),
            ("AppendOnce", appending("log", idempotency_key="k"), {"producer", "owner"}),
            ("Fetch", topics_pb2.FetchRequest(**cursor), {"consumer", "owner"}),
            ("CommitCursor", topics_pb2.CommitCursorRequest(next=2, **cursor), {"consumer", "owner"}),
            ("DeleteConsumer", topics_pb2.DeleteConsumerRequest(**cursor), {"consumer", "owner"}),
            ("DescribeTopic", topics_pb2.DescribeTopicRequest(topic="log"), set(users) - {"other"}),
            ("ListTopics", topics_pb2.ListTopicsRequest(), {"watcher"}),
            ("UpdateTopic", topics_pb2.UpdateTopicRequest(topic="log", max_bytes=99), {"owner"}),
            ("DeleteTopic", topics_pb2.DeleteTopicRequest(topic="log"), {"owner"}),
        ):
            for name, user in users.items():
                with self.subTest(method=method, user=name):
                    if name in allowed:
                        getattr(user.topics, method)(request, timeout=node.DEADLINE)
                    else:
                        self.assert_refused(DENIED, getattr(user.topics, method), request, says="user " + name)

    def test_a_role_confines_worker_pools_and_state_pools(self):
        bob = self.services("bob", "--pool=app.", "--publish=*", "--subscribe=*")
        worker = OpenStream(self, bob.workers.Work, working("app.jobs"))
        done = bob.workers.Submit.future(worker_pools_pb2.SubmitRequest(pool="app.jobs", tasks=[{}]))
        worker.requests.put(
            worker_pools_pb2.WorkRequest(results=[{"token": worker.next("tasks")[0].token, "data": b"1"}])
        )
        self.assertEqual(done.result(node.DEADLINE).results[0].data, b"1")
        self.assert_not_opened(bob.workers.Work, working("apps"), 'may not use the pool "apps"')
        self.assert_refused(DENIED, bob.workers.Submit, worker_pools_pb2.SubmitRequest(pool="apps", tasks=[{}]))

        def watch(request, timeout):
            return next(bob.states.WatchState(request, timeout=timeout))

        self.root.states.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="apps", initial_json='{"a":1}'))
        for method, kind, fields in (
            (bob.states.CreateStatePool, state_pools_pb2.CreateStatePoolRequest, {}),
            (bob.states.UpdateState, state_pools_pb2.UpdateStateRequest, {"operations": [{"remove": True}]}),
            (bob.states.SetStatePoolQuota, state_pools_pb2.SetStatePoolQuotaRequest, {"quota_bytes": 99}),
            (bob.states.GetState, state_pools_pb2.GetStateRequest, {}),
            (bob.states.ListStateKeys, state_pools_pb2.ListStateKeysRequest, {}),
            (watch, state_pools_pb2.GetStateRequest, {}),
            (bob.states.DeleteStatePool, state_pools_pb2.DeleteStatePoolRequest, {}),
        ):
            method(kind(pool="app.state", **fields), timeout=node.DEADLINE)
            self.assert_refused(DENIED, method, kind(pool="apps", **fields), says="may not use the pool")
        self.assertEqual(self.root.states.GetState(state_pools_pb2.GetStateRequest(pool="apps")).json, '{"a":1}')

    def test_request_ids_are_scoped_to_their_user(self):
        users = [self.services(name, "--publish=*", "--pool=*") for name in ("bob", "eve")]
        users[0].topics.CreateTopic(topics_pb2.CreateTopicRequest(topic="log"))
        users[0].states.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="sums"))
        same = actor_pb2.CallId(client=b"c" * 16, sequence=1, first_unacked=1)
        self.assertEqual(
            [user.topics.Append(appending("log", request_id=same)).sequence for user in users * 2], [1, 2] * 2
        )
        keyed = appending("log", idempotency_key="k")
        self.assertEqual([user.topics.AppendOnce(keyed).sequence for user in users], [3, 4])
        self.assertEqual([user.topics.Append(keyed).sequence for user in users], [3, 4])
        add = state_pools_pb2.UpdateStateRequest(
            pool="sums", operations=[{"path": "n", "add_json": "1"}], request_id=same
        )
        self.assertEqual([user.states.UpdateState(add).sums_json[0] for user in users * 2], ["1", "2"] * 2)

    def test_a_revoked_permission_ends_only_the_streams_that_need_it(self):
        def grants(name):
            return [f"--{kind}={name}" for kind in ("subscribe", "pool", "host")]

        def streams(name, **options):
            return [
                OpenStream(self, bob.pubsub.Subscribe, subscribing(name + ".#"), **options),
                OpenStream(self, bob.workers.Work, working(name), **options),
                OpenStream(self, bob.hosts.Host, hosting("kept-too", name), **options),
            ]

        bob = self.services("bob", *grants("kept*"), *grants("lost"))
        self.root.states.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="lost"))
        watch = bob.states.WatchState(state_pools_pb2.GetStateRequest(pool="lost"), timeout=node.DEADLINE)
        next(watch)
        # Without the check, a silent stream would end with UNAVAILABLE after 10 s.
        kept, lost = streams("kept"), streams("lost") + streams("lost", heartbeats=False)
        self.admin(self.n1, "auth", "role", "revoke", "bob", *grants("lost"))
        self.assertEqual([stream.end() for stream in lost], [DENIED] * 6)
        self.assertRaises(grpc.RpcError, list, watch)
        self.assertEqual(watch.code(), DENIED)

        def patterns():
            listed = self.root.pubsub.ListSubscriptions(pubsub_pb2.ListSubscriptionsRequest())
            return [each.pattern for each in listed.subscriptions]

        node.wait_until("one subscription is left", lambda: patterns() == ["kept.#"])
        self.root.pubsub.Publish(publishing("kept.1"))
        self.assertEqual(kept[0].next("messages")[0].topic, "kept.1")
        self.assertEqual([stream.call.done() for stream in kept], [False] * 3)
        node.wait_until(
            "the denial is audited", lambda: 'operation="/troupe.actor.v1.HostService/Host"' in self.n1.log()
        )

    def test_a_task_whose_submitter_loses_its_permission_may_have_been_delivered(self):
        bob = self.services("bob", "--pool=jobs")
        worker = OpenStream(self, self.root.workers.Work, working("jobs"))
        call = bob.workers.Submit.future(worker_pools_pb2.SubmitRequest(pool="jobs", tasks=[{}]), timeout=node.DEADLINE)
        worker.next("tasks")
        self.admin(self.n1, "auth", "role", "revoke", "bob", "--pool=jobs")
        self.assertEqual(call.code(), DENIED)
        self.assertIn("may have been delivered", call.details())

    def test_page_tokens_name_no_topic_and_skip_no_actor(self):
        for i in range(20):
            self.root.topics.CreateTopic(topics_pb2.CreateTopicRequest(topic=f"secret{i}"))
        # Its type sorts after that of topics.
        worker = OpenStream(self, self.root.hosts.Host, hosting("zone"))
        actors = [f"zone:{i}" for i in range(8)]
        for actor in actors:
            call = self.root.actors.Ask.future(actor_pb2.Call(actor=actor, message="run"), timeout=node.DEADLINE)
            result = Result(id=worker.next("invocations")[0].id, turns=[Result.Turn(state_json="1", reply_json="1")])
            worker.requests.put(host_pb2.HostRequest(results=[result]))
            call.result()
        bob = self.services("bob", "--call=*")
        for kind, expected in (("", actors), ("troupe.topic", [])):
            request = virtual_pb2.ListVirtualActorsRequest(type=kind, page_size=1)
            listed = []
            while True:
                page = bob.virtual.ListVirtualActors(request, timeout=node.DEADLINE)
                listed += page.actors
                if not page.next_page_token:
                    break
                self.assertNotIn(b"secret", base64.urlsafe_b64decode(page.next_page_token + "=="))
                self.assertNotEqual(page.next_page_token, request.page_token)
                request.page_token = page.next_page_token
            self.assertTrue(request.page_token, "there was only one page")
            self.assertCountEqual(listed, expected)

    def ask_hosted(self, worker, *sends):
        """Asks room:1, whose worker appends to its state and sends these messages. Returns the finished call."""
        call = self.root.actors.Ask.future(actor_pb2.Call(actor="room:1", message="run"), timeout=node.DEADLINE)
        invocation = worker.next("invocations")[0]
        state = json.dumps([*json.loads(invocation.state_json or "[]"), sends[-1].actor])
        turn = Result.Turn(state_json=state, reply_json=state, sends=sends)
        worker.requests.put(host_pb2.HostRequest(results=[Result(id=invocation.id, turns=[turn])]))
        call.exception()
        return call

    def count(self, actor):
        reply = self.root.actors.Ask(actor_pb2.Call(actor=actor, message="Get"), timeout=node.DEADLINE)
        return int(json.loads(reply.json).get("value", 0))

    def test_a_hosted_actor_sends_only_to_actors_that_its_worker_may_call(self):
        bob = self.services("bob", "--host=room:", "--call=counter:mine")
        for types in (["rooms"], ["room", "bank"]):
            self.assert_not_opened(bob.hosts.Host, hosting(*types), f'may not host the actor type "{types[-1]}"')
        worker = OpenStream(self, bob.hosts.Host, hosting("room"))
        mine, other = (
            Result.Send(actor=name, method="Add", json='{"n":1}') for name in ("counter:mine", "counter:other")
        )
        denied = self.ask_hosted(worker, mine, other)
        self.assertEqual(denied.code(), DENIED)
        self.assertIn('user bob may not call the actor "counter:other"', denied.details())
        self.assertEqual(json.loads(self.ask_hosted(worker, mine).result().json), ["counter:mine"])
        node.wait_until("the message arrives", lambda: self.count("counter:mine"))
        self.assertEqual((self.count("counter:mine"), self.count("counter:other")), (1, 0))

    def test_tells_and_requests_need_the_same_grant_and_deny_no_other_turn(self):
        bob = self.services("bob", "--host=*", "--call=counter:mine")
        opening = hosting("room", "guest")
        opening.open.types[1].durable = False
        worker = OpenStream(self, bob.hosts.Host, opening)

        def ask(actor, argument=""):
            call = actor_pb2.Call(actor=actor, message="run", json=argument)
            return self.root.actors.Ask.future(call, timeout=node.DEADLINE)

        def add(actor, **fields):
            return Result.Send(actor=actor, method="Add", json='{"n":1}', **fields)

        for turn in ({"tells": [add("counter:other")]}, {"sends": [add("counter:other", reply_method="run")]}):
            call = ask("room:1")
            worker.requests.put(
                host_pb2.HostRequest(results=[Result(id=worker.next("invocations")[0].id, turns=[turn])])
            )
            self.assertEqual(call.code(), DENIED)

        # An actor that is not durable runs each turn once, also after a denied one of the same invocation.
        calls = [ask("guest:1", json.dumps(name)) for name in ("counter:other", "counter:mine") * 6]
        self.count("counter:a")  # lets the calls queue up behind the first turn
        handled = 0
        while handled < len(calls):
            invocation = worker.next("invocations")[0]
            turns = [Result.Turn(tells=[add(json.loads(turn.json))]) for turn in invocation.turns]
            handled += len(turns)
            worker.requests.put(host_pb2.HostRequest(results=[Result(id=invocation.id, turns=turns)]))
        self.assertEqual([call.code() for call in calls], [DENIED, Code.OK] * 6)
        node.wait_until("the tells arrive", lambda: self.count("counter:mine") == 6)
        self.assertEqual(self.count("counter:other"), 0)

    def test_the_turns_after_a_denied_one_run_again_without_its_state(self):
        worker = OpenStream(self, self.services("bob", "--host=room:").hosts.Host, hosting("room"))
        calls = [
            self.root.actors.Ask.future(
                actor_pb2.Call(actor="room:1", message="run", json=str(i)), timeout=node.DEADLINE
            )
            for i in range(12)
        ]
        self.count("counter:a")  # lets the calls queue up behind the first turn
        unanswered, dropped = set(range(12)), 0
        while unanswered:
            invocation = worker.next("invocations")[0]
            state, turns, denied = json.loads(invocation.state_json or "[]"), [], False
            for number in (int(turn.json) for turn in invocation.turns):
                state.append(number)
                sends = [Result.Send(actor="counter:a", method="Add")] if number % 2 else []
                turns.append(Result.Turn(state_json=json.dumps(state), reply_json=json.dumps(state), sends=sends))
                if denied:
                    dropped += 1
                else:
                    unanswered.remove(number)
                denied = denied or bool(sends)
            worker.requests.put(host_pb2.HostRequest(results=[Result(id=invocation.id, turns=turns)]))
        self.assertGreater(dropped, 0)
        self.assertEqual([call.code() for call in calls], [Code.OK, DENIED] * 6)
        last = max((json.loads(call.result().json) for call in calls[::2]), key=len)
        self.assertEqual(sorted(last), list(range(0, 12, 2)))

    def test_no_call_or_outbox_reaches_the_actors_behind_topics_and_pools(self):
        self.root.topics.CreateTopic(topics_pb2.CreateTopicRequest(topic="log"))
        self.root.states.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="doc"))
        bob = self.services("bob", "--call=*", "--inspect=*", "--host=*")
        deletions = {"troupe.topic:log": "DeleteTopicRequest", "troupe.state:doc": "DeleteStatePoolRequest"}
        for actor, message in deletions.items():
            for user, code in ((bob, DENIED), (self.root, Code.UNIMPLEMENTED)):
                for method in (user.actors.Ask, user.actors.Tell):
                    self.assert_refused(code, method, actor_pb2.Call(actor=actor, message=message, json="{}"))
            for user, code in ((bob, DENIED), (self.root, Code.INVALID_ARGUMENT)):
                self.assert_refused(code, user.virtual.DescribeActor, virtual_pb2.DescribeActorRequest(actor=actor))
                self.assert_refused(code, user.virtual.ReadEvents, virtual_pb2.ReadEventsRequest(actor=actor))
            self.assertRaisesRegex(
                grpc.RpcError, "built into the node", OpenStream, self, bob.hosts.Host, hosting(actor.split(":")[0])
            )
        self.assertEqual(list(bob.virtual.ListVirtualActors(virtual_pb2.ListVirtualActorsRequest()).actors), [])
        for user in (bob, self.root):
            worker = OpenStream(self, user.hosts.Host, hosting("room"))
            for actor, message in deletions.items():
                self.assertEqual(
                    self.ask_hosted(worker, Result.Send(actor=actor, method=message, json="{}")).code(), DENIED
                )
            worker.requests.put(host_pb2.HostRequest(drain=True))
            self.assertEqual(worker.end(), Code.OK)
        self.root.topics.DescribeTopic(topics_pb2.DescribeTopicRequest(topic="log"))
        self.root.states.GetState(state_pools_pb2.GetStateRequest(pool="doc"))

    def test_the_listings_over_http_need_the_monitor_permission_and_show_no_data(self):
        self.root.topics.CreateTopic(topics_pb2.CreateTopicRequest(topic="listed"))
        self.root.topics.Append(appending("listed"))
        document = json.dumps({"a": SECRET})
        self.root.states.CreateStatePool(state_pools_pb2.CreateStatePoolRequest(pool="listed", initial_json=document))
        OpenStream(self, self.root.pubsub.Subscribe, subscribing("listed"))
        OpenStream(self, self.root.workers.Work, working("listed"))
        watcher, user = self.user("watcher", "--monitor"), self.user("user", "--publish=*", "--subscribe=*", "--pool=*")
        for what in ("subscriptions", "topics", "worker_pools", "state_pools"):
            path = "/api/v1/messaging/" + what
            self.assertEqual([self.https(path, token=token)[0] for token in (None, user)], [401, 403], what)
            code, _, body = self.https(path, token=watcher)
            self.assertEqual(code, 200, body)
            self.assertIn('"listed"', str(body))
            self.assertNotIn(SECRET, str(body))
        for path, code in (("none", 404), ("topics?size=1", 400), ("topics?page_token=%25", 400)):
            self.assertEqual(self.https("/api/v1/messaging/" + path, token=watcher)[0], code, path)

    def test_the_permissions_are_shown_and_survive_a_backup(self):
        grants = ["--publish=a.", "--subscribe=b.", "--pool=c.", "--host=d:"]
        token = self.user("bob", *grants)
        backup = os.path.join(self.directory, "backup")
        self.admin(self.n1, "backup", backup)
        other = self.start_tls_node("--shards=2", name="n2")
        self.admin(other, "restore", backup)
        self.assertIn("bob\t" + " ".join(grants) + "\n", self.admin(other, "auth", "role", "list"))
        # A change returns once the node has loaded the users.
        self.admin(other, "auth", "role", "add", "unused")
        as_bob = ["--endpoint=" + other.address, "--tls-ca=" + self.cert_file("ca.crt")]
        shown = json.loads(self.run_cli(*as_bob, "auth", "whoami", "-o", "json", TROUPE_TOKEN=token).stdout)
        self.assertEqual(
            {kind: prefixes for kind, prefixes in shown["permissions"].items() if prefixes},
            {"publish": ["a."], "subscribe": ["b."], "pool": ["c."], "host": ["d:"]},
        )
        self.run_cli(*as_bob, "publish", "a.1", "x", TROUPE_TOKEN=token)
        denied = self.run_cli(*as_bob, "publish", "b.1", "x", code=5, TROUPE_TOKEN=token).stderr
        self.assertIn("may not publish", denied)
        self.assertNotIn("twice", denied)
        self.assertIn("may not subscribe", self.run_cli(*as_bob, "subscribe", "a.#", code=5, TROUPE_TOKEN=token).stderr)


if __name__ == "__main__":
    claims.main()
