#include "kvstore/etcd/owner/keyspace_client.h"

#include <utility>

#include "cluster/remote/wire_status.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/validation.h"
#include "kvstore/service/router.h"

namespace troupe::etcd {
namespace {

template <typename Result>
absl::StatusOr<Result> Decode(absl::StatusOr<ListenerAnswer> bytes, EtcdAnswer& answer, Result* (EtcdAnswer::*field)(),
                              bool etcd_errors = true) {
  if (bytes.ok() && !answer.ParseFromString(bytes->payload)) bytes = absl::UnknownError("the answer is malformed");
  if (!bytes.ok()) return etcd_errors ? ToEtcdError(bytes.status()) : bytes.status();
  if (answer.error_code() != 0) return FromWireStatus(answer.error_code(), answer.error_message());
  return std::move(*(answer.*field)());
}

template <typename Result>
Future<Result> Unwrap(Future<ListenerAnswer> sent, Result* (EtcdAnswer::*field)()) {
  auto [result, reply] = MakeFuture<Result>();
  std::move(sent).Then([field, reply = std::move(reply)](absl::StatusOr<ListenerAnswer> bytes) mutable {
    EtcdAnswer answer;
    reply(Decode(std::move(bytes), answer, field));
  });
  return std::move(result);
}

}  // namespace

ShardId KeyspaceClient::ShardOf(const std::string& keyspace) const {
  return router_.map().ShardOf(RowKeys(keyspace).Head());
}

Future<ListenerAnswer> KeyspaceClient::Send(const std::string& keyspace, ListenerCall call, Duration timeout) const {
  call.slot = SlotOf(RowKeys(keyspace).Head());
  return router_.CallListener(std::move(call), timeout);
}

Future<EtcdWriteResult> KeyspaceClient::Write(const std::string& keyspace, EtcdWrite write, Duration timeout) const {
  write.set_keyspace(keyspace);
  const bool repeatable = write.has_renew() || write.has_time_to_live() || write.has_list_leases() ||
                          write.has_await_deletion() || (write.has_txn() && IsReadOnly(write.txn()));
  ListenerCall call{.payload = write.SerializeAsString(), .writes = true, .repeatable = repeatable};
  auto [result, reply] = MakeFuture<EtcdWriteResult>();
  auto finish = [client = *this, keyspace, deadline = router_.executor().Now() + timeout,
                 etcd_errors = !write.has_admin(),
                 reply = std::move(reply)](absl::StatusOr<ListenerAnswer> bytes) mutable {
    EtcdAnswer answer;
    absl::StatusOr<EtcdWriteResult> written =
        Decode(std::move(bytes), answer, &EtcdAnswer::mutable_written, etcd_errors);
    if (!answer.has_unfinished_deletion()) return reply(std::move(written));
    client.AwaitDeletion(keyspace, answer.unfinished_deletion(), deadline, std::move(reply));
  };
  Send(keyspace, std::move(call), timeout).Then(std::move(finish));
  return std::move(result);
}

void KeyspaceClient::AwaitDeletion(const std::string& keyspace, EtcdWriteResult unfinished, Instant deadline,
                                   Reply<EtcdWriteResult> reply) const {
  EtcdWrite await;
  *await.mutable_await_deletion() = std::move(unfinished);
  Write(keyspace, std::move(await), deadline - router_.executor().Now())
      .Then([reply = std::move(reply)](absl::StatusOr<EtcdWriteResult> result) mutable {
        // Any other error would say that nothing was done.
        result.ok() ? reply(std::move(result)) : reply(kTimedOut());
      });
}

Future<EtcdRangePage> KeyspaceClient::ReadRange(const std::string& keyspace, EtcdRangeQuery query,
                                                Duration timeout) const {
  EtcdRead read;
  read.set_keyspace(keyspace);
  *read.mutable_range() = std::move(query);
  return Unwrap(Send(keyspace, {read.SerializeAsString()}, timeout), &EtcdAnswer::mutable_range);
}

Future<EtcdEventPage> KeyspaceClient::ReadEvents(const std::string& keyspace, EtcdEventQuery query, Duration wait,
                                                 Duration timeout) const {
  EtcdRead read;
  read.set_keyspace(keyspace);
  *read.mutable_events() = std::move(query);
  read.set_wait_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(wait)));
  return Unwrap(Send(keyspace, {read.SerializeAsString()}, timeout), &EtcdAnswer::mutable_events);
}

Future<EtcdSnapshotPage> KeyspaceClient::ReadSnapshot(const std::string& keyspace, EtcdSnapshotQuery query,
                                                      Duration timeout) const {
  EtcdRead read;
  read.set_keyspace(keyspace);
  *read.mutable_snapshot() = std::move(query);
  return Unwrap(Send(keyspace, {read.SerializeAsString()}, timeout), &EtcdAnswer::mutable_snapshot);
}

}  // namespace troupe::etcd
