#include "kvstore/etcd/owner/page_server.h"

#include <algorithm>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/pages.h"
#include "kvstore/etcd/model/snapshot_page.h"
#include "kvstore/etcd/owner/local_replica.h"

namespace troupe::etcd {
namespace {

constexpr size_t kMinPageReservation = 128 << 10;

bool HasOnlySingleKeys(const EtcdRangeQuery& query) {
  const auto is_single = [](const EtcdRangeQuery& range) { return range.range_end().empty(); };
  return is_single(query) && std::all_of(query.further().begin(), query.further().end(), is_single);
}

}  // namespace

absl::StatusOr<ListenerAnswer> AnswerWithPage(const ServePage& page, const EtcdHead* stored_head) {
  EtcdAnswer answer;
  const auto wrap = [&](auto read, auto* field) -> absl::StatusOr<ListenerAnswer> {
    if (IsEtcdError(read.status())) return FinalError(read.status());
    if (!read.ok()) return read.status();
    *field = *std::move(read);
    field->set_term(page.term.value());
    return ListenerAnswer{answer.SerializeAsString()};
  };
  if (page.read.has_events())
    return wrap(ReadEventPage(page.source, page.cluster_id, page.read.events()), answer.mutable_events());
  if (page.read.has_snapshot())
    return wrap(ReadSnapshotPage(page.source, page.cluster_id, page.read.snapshot()), answer.mutable_snapshot());
  return wrap(ReadRangePage(page.source, page.cluster_id, page.read.range(), stored_head), answer.mutable_range());
}

void PageServer::Handle(ServePage page, Reply<ListenerAnswer> reply, Context& context) {
  std::optional<Future<void>> ready = std::exchange(page.ready, std::nullopt);
  if (!ready.has_value()) return Admit(std::move(page), std::move(reply), context);
  context.Then(*std::move(ready),
               [this, context, page = std::move(page), reply = std::move(reply)](const absl::Status&) mutable {
                 Admit(std::move(page), std::move(reply), context);
               });
}

void PageServer::Admit(ServePage page, Reply<ListenerAnswer> reply, Context& context) {
  const size_t wanted = page.read.has_range() ? page.read.range().max_bytes() : kPageBytes;
  const size_t bytes = std::clamp(wanted, kMinPageReservation, kPageBytes);
  const bool prompt = page.read.has_range() ? HasOnlySingleKeys(page.read.range()) : page.read.wait_ms() > 0;
  const ReadBudget& budget = prompt ? prompt_budget_ : bulk_budget_;
  if (ReadReservation at_once = budget.TryReserve(bytes))
    return Read(std::move(page), std::move(at_once), std::move(reply), context);
  Future<ReadReservation> reserved =
      budget.Reserve(bytes, context.system().executor(), reply.deadline(), page.read.ByteSizeLong());
  context.Then(std::move(reserved), [this, context, page = std::move(page),
                                     reply = std::move(reply)](absl::StatusOr<ReadReservation> memory) mutable {
    memory.ok() ? Read(std::move(page), *std::move(memory), std::move(reply), context) : reply(memory.status());
  });
}

void PageServer::Read(ServePage page, ReadReservation memory, Reply<ListenerAnswer> reply, Context& context) {
  if (!reply.awaited()) return;
  auto finish = [this, shard = page.shard, state = page.source.state, memory = std::move(memory),
                 reply = std::move(reply)](absl::StatusOr<ListenerAnswer> answer) mutable {
    ReportIfDamaged(cluster_, shard, state, answer.status());
    reply(std::move(answer));
  };
  page.source.from = StateStore::ReadFrom::kDisk;
  context.RunBlocking([page = std::move(page)] { return AnswerWithPage(page); }, std::move(finish));
}

}  // namespace troupe::etcd
