"""Keeps a client with one cluster. docs/guides/sdks.md has the rule, which all SDKs share."""

import logging
from collections.abc import Sequence

from ._channel import CLUSTER_HEADER, Call, Channel, Cluster, Metadata, StatusError

log = logging.getLogger("troupe")

_NO_ANSWER = Cluster("", "")


class ClusterBinding:
    """The first cluster that answers, until every endpoint has answered as one other cluster that replaces it."""

    def __init__(self, endpoints: Sequence[str]) -> None:
        self.id = ""
        self._answers = dict.fromkeys(endpoints, _NO_ANSWER)

    def last_answer(self, endpoint: str) -> str:
        """The ID of the cluster that has last answered there, or an empty string."""
        return self._answers.get(endpoint, _NO_ANSWER).id

    def observe(self, endpoint: str, cluster: Cluster | None) -> None:
        """Only the answers of endpoints count, and not those at other addresses that the nodes advertise."""
        if not cluster or endpoint not in self._answers or self._answers[endpoint] == cluster:
            return
        self._answers[endpoint] = cluster
        self.id = self.id or cluster.id
        if cluster.id == self.id:
            return
        if any(each.id != cluster.id for each in self._answers.values()):
            log.warning("%s belongs to cluster %s, but this client uses cluster %s", endpoint, cluster.id, self.id)
        # The nodes of a cluster do not learn at the same moment that its restore has finished.
        elif any(each.replaces == self.id for each in self._answers.values()):
            log.warning(
                "every endpoint now belongs to cluster %s, so this client has left cluster %s", cluster.id, self.id
            )
            self.id = cluster.id
        else:
            log.warning(
                "every endpoint now belongs to cluster %s, but no finished restore or recovery has made that from this "
                "client's cluster %s; restart the client if it should use the new cluster",
                cluster.id,
                self.id,
            )


class BoundChannel:
    """Names the client's cluster in each call, so that a node of another refuses it, and reports who has answered."""

    def __init__(self, channel: Channel, endpoint: str, binding: ClusterBinding) -> None:
        self._channel, self._endpoint, self._binding = channel, endpoint, binding
        self.connect, self.close = channel.connect, channel.close
        self.is_congested, self.is_transferring = channel.is_congested, channel.is_transferring
        self.silence = channel.silence

    async def call(self, path: str, request: bytes, timeout: float, metadata: Metadata) -> bytes:
        try:
            reply = await self._channel.call(path, request, timeout, self._with_cluster(metadata))
        except StatusError as error:
            self._binding.observe(self._endpoint, error.cluster)
            raise
        self._binding.observe(self._endpoint, reply.cluster)
        return reply.message

    def stream(self, path: str, request: bytes | None, metadata: Metadata) -> Call:
        return self._channel.stream(path, request, self._with_cluster(metadata))

    async def read(self, call: Call) -> bytes | None:
        """Returns None at the end of the stream."""
        try:
            reply = await call.read()
        except StatusError as error:
            self._binding.observe(self._endpoint, error.cluster)
            raise
        if reply is None:
            return None
        self._binding.observe(self._endpoint, reply.cluster)
        return reply.message

    def _with_cluster(self, metadata: Metadata) -> Metadata:
        return (*metadata, (CLUSTER_HEADER, self._binding.id)) if self._binding.id else metadata
