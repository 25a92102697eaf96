"""Keeps a client with one cluster. docs/guides/sdks.md has the rule, which all SDKs share."""

import contextlib
import logging
from collections.abc import Iterator, Sequence

from ._channel import CLUSTER_HEADER, Call, Channel, Metadata, StatusError

log = logging.getLogger("troupe")


class ClusterBinding:
    """The first cluster that answers, until every endpoint has answered as one other cluster."""

    def __init__(self, endpoints: Sequence[str]) -> None:
        self.id = ""
        self._answers = dict.fromkeys(endpoints, "")

    def last_answer(self, endpoint: str) -> str:
        """The cluster that has last answered there, or an empty string."""
        return self._answers.get(endpoint, "")

    def observe(self, endpoint: str, cluster: str) -> None:
        """Only the answers of endpoints count, and not those at other addresses that the nodes advertise."""
        if not cluster or endpoint not in self._answers or self._answers[endpoint] == cluster:
            return
        self._answers[endpoint] = cluster
        self.id = self.id or cluster
        if cluster == self.id:
            return
        if set(self._answers.values()) == {cluster}:
            log.warning(
                "every endpoint now belongs to cluster %s, so this client has left cluster %s", cluster, self.id
            )
            self.id = cluster
        else:
            log.warning("%s belongs to cluster %s, but this client uses cluster %s", endpoint, cluster, self.id)


class BoundChannel:
    """Names the client's cluster in each call, so that a node of another refuses it, and reports who has answered."""

    def __init__(self, channel: Channel, endpoint: str, binding: ClusterBinding) -> None:
        self._channel, self._endpoint, self._binding = channel, endpoint, binding
        self.connect, self.close = channel.connect, channel.close
        self.is_congested, self.is_transferring = channel.is_congested, channel.is_transferring

    async def call(self, path: str, request: bytes, timeout: float, metadata: Metadata) -> bytes:
        with self._observing_errors():
            reply = await self._channel.call(path, request, timeout, self._with_cluster(metadata))
        self._binding.observe(self._endpoint, reply.cluster)
        return reply.message

    def stream(self, path: str, request: bytes | None, metadata: Metadata) -> Call:
        return self._channel.stream(path, request, self._with_cluster(metadata))

    async def read(self, call: Call) -> bytes | None:
        """Returns None at the end of the stream."""
        with self._observing_errors():
            reply = await call.read()
        if reply is None:
            return None
        self._binding.observe(self._endpoint, reply.cluster)
        return reply.message

    def _with_cluster(self, metadata: Metadata) -> Metadata:
        return (*metadata, (CLUSTER_HEADER, self._binding.id)) if self._binding.id else metadata

    @contextlib.contextmanager
    def _observing_errors(self) -> Iterator[None]:
        try:
            yield
        except StatusError as error:
            self._binding.observe(self._endpoint, error.cluster)
            raise
