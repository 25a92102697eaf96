"""Delays the links between nodes without privileges: each node advertises the address of a TCP relay."""

import asyncio
import contextlib
import functools
import threading

import node

MAX_READ_BYTES = 256 << 10
MAX_READS_IN_FLIGHT = 1024


class DelayedLinks:
    def __init__(self):
        self.round_trip = 0.0  # In seconds. A change also applies to open connections.
        self.blocked_greeting = None  # A connection that began with these bytes ends when it next carries data.
        self.blocked_content = None  # A connection ends instead of carrying data that contains these bytes.
        self._servers = []
        self._connections = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def relay_to(self, target):
        """Returns the address of a new relay."""
        address = node.lasting_address()
        listen = asyncio.start_server(functools.partial(self._accept, target), *address.split(":"))
        self._servers.append(asyncio.run_coroutine_threadsafe(listen, self._loop).result())
        return address

    def close(self):
        asyncio.run_coroutine_threadsafe(self._close(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()

    async def _close(self):
        for server in self._servers:
            server.close()
        for connection in self._connections:
            connection.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def _accept(self, *arguments):
        connection = asyncio.create_task(self._relay(*arguments))
        self._connections.add(connection)
        connection.add_done_callback(self._connections.discard)

    async def _relay(self, target, from_caller, to_caller):
        try:
            from_target, to_target = await asyncio.open_connection(*target.split(":"))
            with contextlib.closing(to_target):
                async with asyncio.TaskGroup() as tasks:
                    for reader, writer in ((from_caller, to_target), (from_target, to_caller)):
                        in_flight = asyncio.Queue(MAX_READS_IN_FLIGHT)
                        tasks.create_task(self._receive(reader, in_flight))
                        tasks.create_task(self._deliver(in_flight, writer))
        except* OSError:
            pass  # One of the nodes is down.
        finally:
            to_caller.close()

    async def _receive(self, reader, in_flight):
        first = b""
        while data := await reader.read(MAX_READ_BYTES):
            first = first or data
            if self.blocked_greeting and first.startswith(self.blocked_greeting):
                raise ConnectionResetError
            if self.blocked_content is not None and self.blocked_content in data:
                raise ConnectionResetError
            await in_flight.put((self._loop.time() + self.round_trip / 2, data))
        await in_flight.put(None)

    async def _deliver(self, in_flight, writer):
        while sent := await in_flight.get():
            arrival, data = sent
            await asyncio.sleep(arrival - self._loop.time())
            writer.write(data)
            await writer.drain()
        writer.write_eof()
