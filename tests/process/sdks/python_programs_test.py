"""The Python SDK with forks, signals, exits, threads and locks. Each program runs in a process of its own."""

import os
import re
import subprocess
import sys
import textwrap

import claims
import node
import tls_cluster

SDK = os.path.join(node.RUNFILES, "clients/python")

PRELUDE = """
import asyncio, contextlib, ctypes, logging, multiprocessing, os, signal, sys, threading, time, troupe, unittest

check = unittest.TestCase()
client = troupe.Client(timeout=30)

def until(condition):
    while not condition():
        time.sleep(0.01)

def prepare_to_fork_after_calls():
    # With Debian 13's grpcio, only a parent that does not run gRPC itself can fork.
    if troupe._channel.FORK_HANGS:
        troupe._connection.Connection._channel_type = troupe._relay.RelayedChannel

def forked(function):
    child = multiprocessing.get_context("fork").Process(target=function, daemon=True)
    child.start()
    child.join(30)
    check.assertEqual(child.exitcode, 0)

def forked_in_c(function):
    # Python runs none of its hooks, so it would hang in the child if a thread waited for the GIL at the fork. With this
    # interval, we get the GIL back only when the SDK's thread has blocked.
    sys.setswitchinterval(3600)
    blocked, forked = threading.Event(), threading.Event()
    if shared := troupe._loop._shared:
        shared.loop.call_soon_threadsafe(lambda: (blocked.set(), forked.wait()))
        blocked.wait()
    if (pid := ctypes.PyDLL(None).fork()) == 0:
        signal.alarm(30)
        function()
        sys.exit()
    forked.set()
    check.assertEqual(os.waitpid(pid, 0)[1], 0)
"""


def run_program(code: str, *arguments: str, **environment: str) -> None:
    done = subprocess.run([sys.executable, "-B", "-c", PRELUDE + textwrap.dedent(code), *arguments], cwd=SDK,
                          env=node.clean_environment(**environment), stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=2 * node.DEADLINE)
    assert done.returncode == 0, done.stderr


class PythonTlsTest(tls_cluster.TlsTest):
    def test_unusable_files_leave_the_old_credentials_in_use(self) -> None:
        n1 = self.start_tls_node("--shards=1")
        files = {f"TROUPE_TLS_{name}": self.cert_file(file)
                 for name, file in (("CA", "ca.crt"), ("CERT", "admin.crt"), ("KEY", "admin.key"))}
        run_program("""
            import shutil
            os.chdir(sys.argv[1])
            with check.assertLogs("troupe") as logs:
                shutil.copy("alice.crt", "admin.crt")
                os.truncate("ca.crt", 200)
                until(lambda: client.set("k", "v") and len(logs.output) == 2)
            client.set("k", "v")
            # This user has no permissions.
            shutil.copy("alice.key", "admin.key")
            check.assertRaises(troupe.AccessError, until, lambda: not client.set("k", "v"))
        """, self.certs, TROUPE_ENDPOINT=n1.address, **files)


class PythonProgramsTest(node.NodeTest):
    def setUp(self) -> None:
        super().setUp()
        self.n1 = self.start_node("--shards=1")

    def run_program(self, code: str, *arguments: str) -> None:
        run_program(code, *arguments, TROUPE_ENDPOINT=self.n1.address)

    def test_a_child_connects_after_the_parent_has_closed_its_client(self) -> None:
        self.run_program("""
            prepare_to_fork_after_calls()
            with client:
                client.set("a", "1")
            def child():
                with troupe.Client(timeout=20) as own:
                    check.assertEqual(own.get("a").value, b"1")
            forked(child)
        """)

    def test_a_child_uses_an_inherited_client_and_leaves_the_parents_work_alone(self) -> None:
        self.run_program("""
            prepare_to_fork_after_calls()
            watch, lock = client.watch("n"), client.lock("job", ttl=60)
            scan = client.scan(lock.key)
            next(scan)
            async def increment():
                async with troupe.AsyncClient(timeout=20) as own:
                    await own.increment("n")
            def child():
                with lock, watch:
                    check.assertFalse(lock.alive)
                    for call in (lock.release, watch.receive, scan.__next__):
                        check.assertRaisesRegex(troupe.ClosedError, "fork", call)
                with client.pool("p").serve(lambda task: str(client.increment("n"))):
                    check.assertEqual(client.pool("p").submit(""), b"1")
                asyncio.run(increment())
            forked(child)
            check.assertEqual(client.increment("n"), 3)
            check.assertEqual(watch.receive(30).events[0].value, b"1")
            check.assertTrue(lock.alive and client.get(lock.key))
        """)

    def test_a_child_opens_its_own_streams_and_leaves_those_of_its_parent_open(self) -> None:
        self.run_program("""
            prepare_to_fork_after_calls()
            # Under this name, the node's advertised address is not an endpoint, so the client must confirm it.
            client = troupe.Client(os.environ["TROUPE_ENDPOINT"].replace("127.0.0.1", "localhost"), timeout=30)
            def leaders_session():
                client.get("n")
                return client.aio._key_calls._routes.leader_of(b"n")._session
            until(leaders_session)
            inherited = leaders_session()
            def child():
                until(leaders_session)
                check.assertIsNot(leaders_session(), inherited)
                for _ in range(50):
                    client.increment("n")
            for _ in range(2):
                client.increment("n")
                forked(child)
            check.assertEqual(client.increment("n"), 103)
        """)

    def test_an_open_stream_does_not_prevent_an_exit(self) -> None:
        self.run_program("""
            troupe._session._MAX_IDLE_TIME = 3600
            client.set("k", "v")
        """)
        self.run_program("""
            troupe._session._MAX_IDLE_TIME = 3600
            asyncio.run(troupe.AsyncClient().set("k", "v"))
        """)

    def test_a_closed_client_leaves_nothing_for_the_next_event_loop(self) -> None:
        self.run_program("""
            async def increment():
                async with troupe.AsyncClient(timeout=30) as own:
                    await own.increment("n")
            troupe._session._CLOSING_TIME = 30
            with check.assertNoLogs("asyncio"):
                for _ in range(50):
                    asyncio.run(increment())
        """)

    def test_a_blocked_event_loop_loses_no_answer_and_sends_no_request_late(self) -> None:
        self.run_program("""
            async def block_once(is_ready, write):
                task = asyncio.create_task(write)
                while not is_ready():
                    await asyncio.sleep(0)
                time.sleep(3)
                return await task
            async def main():
                own = troupe.AsyncClient(timeout=30)
                await own.increment("n")
                session = own._key_calls._endpoints[0].session()
                check.assertEqual(await block_once(lambda: session._in_flight, own.increment("n", timeout=2)), 2)
                with check.assertRaises(troupe.DeadlineExceededError):
                    await block_once(lambda: session._writes.queued, own.increment("n", timeout=2))
                check.assertEqual(await own.increment("n"), 3)
            asyncio.run(main())
        """)

    def test_a_fork_that_would_hang_is_explained(self) -> None:
        self.run_program("""
            class Exit(logging.Handler):
                def emit(self, record):
                    os._exit("install grpcio from PyPI" not in record.getMessage() or not called)
            logging.getLogger("troupe").addHandler(Exit())
            troupe._channel.FORK_HANGS, called = True, False
            forked(lambda: None)
            called = client.set("a", "1")
            forked(lambda: None)
            check.fail("nothing was logged")
        """)

    def test_children_of_an_unused_client_do_not_share_request_ids(self) -> None:
        self.run_program("""
            for _ in range(2):
                forked(lambda: client.increment("n"))
            check.assertEqual(client.increment("n"), 3)
        """)

    def test_a_pickled_client_is_a_new_client(self) -> None:
        self.run_program("""
            import concurrent.futures, operator
            spawn = multiprocessing.get_context("spawn")
            with concurrent.futures.ProcessPoolExecutor(2, mp_context=spawn) as processes:
                # The client is unused in the first round, and used in the second.
                for last in (10, 20):
                    sums = processes.map(operator.methodcaller("increment", "n"), [client] * 10)
                    check.assertEqual(sorted(sums), list(range(last - 9, last + 1)))
                    client.set("used", "")
        """)

    def test_a_pickled_client_stays_away_from_an_empty_cluster(self) -> None:
        address, pickled = node.lasting_address(), os.path.join(self.directory, "client")
        real = self.start_node("--shards=1", name="real", listen=address)
        run_program("""
            import pathlib, pickle
            client.set("k", "v")
            pathlib.Path(sys.argv[1]).write_bytes(pickle.dumps(client))
        """, pickled, TROUPE_ENDPOINT=address)
        real.kill()
        self.start_node("--shards=1", name="empty", listen=address)
        run_program("""
            import pathlib, pickle
            own = pickle.loads(pathlib.Path(sys.argv[1]).read_bytes())
            check.assertIsNone(client.get("k"))
            check.assertRaisesRegex(troupe.UnavailableError, "belongs to cluster", own.get, "k", timeout=3)
        """, pickled, TROUPE_ENDPOINT=address)

    def test_a_copy_has_the_settings_of_its_client_and_none_of_its_calls(self) -> None:
        self.run_program("""
            import copy, pickle
            copiers = (copy.copy, copy.deepcopy, lambda each: pickle.loads(pickle.dumps(each)))
            client, unused = troupe.Client(timeout=29, name="me"), troupe.AsyncClient()
            os.environ["TROUPE_ENDPOINT"] = ""
            async def increment(original, copier):
                async with original:
                    async with copier(original) as own:
                        await own.increment("async")
                    await original.increment("async")
                    async with copier(original) as own:
                        await own.increment("async")
            for count, copier in enumerate(copiers * 2, start=1):
                with copier(client) as own, own.listen("t") as listener:
                    check.assertEqual(own.increment("n"), 2 * count - 1)
                    check.assertEqual(own.aio._connection.timeout, 29)
                    own.publish("t", "x", to="me")
                    check.assertEqual(listener.receive(30).data, b"x")
                check.assertEqual(client.increment("n"), 2 * count)
                asyncio.run(increment(copier(unused), copier))
                check.assertEqual(int(client.get("async").value), 3 * count)
            topic = client.topic("topic")
            topic.create()
            sequences = [copier(topic).append("m") for copier in copiers]
            check.assertEqual(len(set(sequences)), len(copiers))
        """)

    def test_copies_of_a_snapshot_each_get_their_own_answers(self) -> None:
        self.run_program("""
            import copy
            client.set("used", "")
            connection = client.aio._connection
            snapshot = copy.deepcopy(connection.request_ids)
            for count in (1, 2, 3):
                # This is what a restored process has, with the same process ID and no hook to tell it.
                connection.request_ids = copy.deepcopy(snapshot)
                check.assertEqual(client.increment("visits"), count)
                connection.request_ids = copy.deepcopy(snapshot)
                check.assertEqual(client.actor("counter", "c").ask("Add", {"n": 1}), {"value": str(count)})
        """)

    def test_a_fork_in_c_is_noticed(self) -> None:
        self.run_program("""
            prepare_to_fork_after_calls()
            def close():
                asyncio.run(client.aio.close())
            def increment():
                client.increment("n", timeout=20)
            async def increment_with_a_new_client():
                async with troupe.AsyncClient(timeout=20) as own:
                    await own.increment("n")
            # The client is unused in the first round, and used in the second.
            for last in (4, 8):
                for child in (increment, increment, lambda: asyncio.run(increment_with_a_new_client()), close, int):
                    forked_in_c(child)
                check.assertEqual(client.increment("n"), last)
        """)

    def test_a_child_that_has_no_python_to_run_grpc_names_the_fork(self) -> None:
        self.run_program("""
            prepare_to_fork_after_calls()
            client.get("k")
            def child():
                sys.executable, sys.exec_prefix, sys.base_exec_prefix = "/bin/true", "/dev/null", "/dev/null"
                check.assertRaisesRegex(troupe.FailedPreconditionError, "fork", client.set, "k", "v", timeout=5)
            forked_in_c(child)
        """)

    def test_system_exit_ends_neither_a_worker_nor_the_clients_thread(self) -> None:
        self.run_program("""
            def plain(item):
                return item.data or sys.exit(2)
            async def awaited(item):
                asyncio.get_running_loop().call_soon(sys.exit)
                return plain(item)
            for handler in (plain, awaited):
                with client.pool("p").serve(handler), client.subscribe("t", handler):
                    check.assertRaisesRegex(troupe.TroupeError, "SystemExit", client.pool("p").submit, "")
                    check.assertRaises(troupe.AbortedError, client.publish_acked, "t", "", max_attempts=1)
                    check.assertEqual(client.pool("p").submit("x"), b"x")
                    client.publish_acked("t", "x")
        """)

    def test_a_blocked_event_loop_holds_up_no_call_and_hides_no_loss(self) -> None:
        self.run_program("""
            blocked, proceed = threading.Event(), threading.Event()
            async def block(_):
                blocked.set()
                proceed.wait()
            watch, lock = client.watch("k"), client.lock("job", ttl=3)
            client.subscribe("t", block)
            with contextlib.suppress(troupe.UnknownOutcomeError):
                client.publish("t", "", timeout=3)
            blocked.wait()
            check.assertRaisesRegex(troupe.DeadlineExceededError, "blocked", client.set, "k", "v", timeout=0.1)
            check.assertRaises(TimeoutError, watch.receive, 0.1)
            lock.wait_lost()
            proceed.set()
            check.assertIsNone(client.get("k"))
            check.assertFalse(lock.alive)
        """)

    def test_changes_that_come_too_late_for_one_receive_go_to_the_next(self) -> None:
        self.run_program("""
            watch, proceed = client.watch("k"), threading.Event()
            take = watch.aio._take
            watch.aio._take = lambda: proceed.wait() and take()
            client.set("k", "v")
            until(lambda: watch.aio._items)
            check.assertRaises(TimeoutError, watch.receive, 0.1)
            proceed.set()
            check.assertEqual(watch.receive(30).events[0].value, b"v")
        """)

    def test_a_handler_that_hangs_does_not_prevent_an_exit(self) -> None:
        self.run_program("""
            started = threading.Event()
            client.subscribe("t", lambda _: started.set() or threading.Event().wait())
            client.publish("t", "")
            started.wait()
        """)

    def test_an_interrupted_lock_leaves_the_queue(self) -> None:
        self.run_program("""
            def queue():
                return len(list(client.list("{job}/")))
            signal.signal(signal.SIGINT, signal.default_int_handler)
            with client.lock("job", ttl=600):
                threading.Thread(target=lambda: until(lambda: queue() == 2) or os.kill(os.getpid(), 2)).start()
                check.assertRaises(KeyboardInterrupt, client.lock, "job", ttl=600)
                until(lambda: queue() == 1)
        """)

    def test_a_signal_that_does_not_wake_the_main_thread_still_interrupts_its_call(self) -> None:
        self.run_program("""
            def interrupt():
                until(lambda: len(list(client.list("{job}/"))) == 2)
                signal.pthread_kill(threading.get_ident(), signal.SIGINT)
            signal.signal(signal.SIGINT, signal.default_int_handler)
            with client.lock("job", ttl=600):
                threading.Thread(target=interrupt).start()
                check.assertRaises(KeyboardInterrupt, client.lock, "job", ttl=600)
        """)

    def test_threads_that_share_a_lease_exclude_each_other(self) -> None:
        self.run_program("""
            def count(name):
                for _ in range(5):
                    with client.lock(name, lease=lease):
                        n = int(client.get("n").value)
                        time.sleep(0.01)
                        client.set("n", str(n + 1))
            client.set("n", "0")
            with client.lease(ttl=600) as lease:
                threads = [threading.Thread(target=count, args=[name]) for name in ("job", "job", "{job}")]
                for step in (threading.Thread.start, threading.Thread.join):
                    list(map(step, threads))
                check.assertEqual(client.get("n").value, b"15")
                with client.lock("job", lease=lease) as lock:
                    check.assertRaises(troupe.DeadlineExceededError, client.lock, "job", lease=lease, wait=0)
                    check.assertEqual(client.get(lock.key).version, lock.token)
        """)

    def test_a_holder_learns_of_every_loss(self) -> None:
        self.run_program("""
            shared, other = client.lease(ttl=600), troupe.Client(timeout=30)
            deleted, replaced = client.lock("a", ttl=600), client.lock("b", lease=shared)
            revoked, closed = client.lock("c", lease=client.lease(ttl=600)), other.lock("d", ttl=600)
            check.assertFalse(deleted.wait_lost(0.01))
            client.delete(deleted.key)
            client.set(replaced.key, "", lease=client.lease(ttl=600).id)
            revoked.lease.revoke()
            other.close()
            for lock in (deleted, replaced, revoked, closed):
                check.assertTrue(lock.wait_lost(30) and not lock.alive)
            check.assertEqual((deleted.lease.alive, shared.alive), (False, True))
            client.delete(replaced.key)
            with client.lock("b", lease=shared, wait=30) as again:
                replaced.release()
                check.assertEqual(client.get(again.key).version, again.token)
        """)

    def test_a_subscription_drains_or_stops_from_its_own_handler(self) -> None:
        self.run_program("""
            handled, proceed = [], threading.Event()
            subscription = client.subscribe("t", lambda message: proceed.wait() and handled.append(message.data))
            listener = client.listen("t")
            once = client.subscribe("t", lambda _: once.stop(grace=600))
            with client.listen("t") as witness:
                for _ in range(50):
                    client.publish("t", "x")
                    witness.receive(30)
            threading.Timer(0.2, proceed.set).start()
            subscription.drain()
            listener.drain()
            once.wait()
            check.assertEqual((len(handled), len(list(listener))), (50, 50))
        """)

    def test_the_guides_worker_drains_on_sigterm(self) -> None:
        blocks = re.findall(r"^```python\n(.*?)^```", node.read_text(f"{SDK}/README.md"), re.MULTILINE | re.DOTALL)
        (code,) = [each for each in blocks if "class Counter" in each]
        slow = "__import__('os').kill(__import__('os').getpid(), 15); __import__('time').sleep(0.5); ctx.state += n"
        self.run_program("""
            import subprocess
            def counted():
                with contextlib.suppress(troupe.NotFoundError):
                    check.assertEqual(client.actor("tally", "a").ask("add", 1), 1)
                    return True
            worker = subprocess.Popen([sys.executable, "-B", "-c", sys.argv[1]])
            try:
                until(counted)
                check.assertEqual(worker.wait(30), 0)
            finally:
                worker.kill()
        """, code.replace("ctx.state += n", slow))

    def test_a_service_drains_on_a_signal_before_its_block_is_entered(self) -> None:
        self.run_program("""
            import concurrent.futures, itertools
            from unittest import mock
            signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
            worker, callers = troupe.Worker(), concurrent.futures.ThreadPoolExecutor()

            def handle(_):
                os.kill(os.getpid(), signal.SIGTERM)
                time.sleep(0.2)

            @worker.actor("tally", state=0)
            class Tally:
                def add(self, ctx):
                    handle(ctx)

            class Established(asyncio.Event):
                async def wait(self):
                    await super().wait()
                    calls.append(callers.submit(call))
                    if not returns:
                        await asyncio.Future()

            def started(service, original=troupe.AsyncService._started):
                service._established = Established()
                return original(service)

            services = [(lambda own: own.host(worker), lambda: client.actor("tally", "a").ask("add")),
                        (lambda own: own.pool("p").serve(handle), lambda: client.pool("p").submit("x")),
                        (lambda own: own.subscribe("t", handle), lambda: client.publish_acked("t", "x"))]
            for (start, call), returns in itertools.product(services, (False, True)):
                calls = []
                with mock.patch.object(troupe.AsyncService, "_started", started), check.assertRaises(SystemExit):
                    with troupe.Client(timeout=30) as own:
                        start(own)
                        until(lambda: False)
                calls[0].result()
        """)


if __name__ == "__main__":
    claims.main()
