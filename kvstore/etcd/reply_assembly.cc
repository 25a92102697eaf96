#include "kvstore/etcd/reply_assembly.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/owner/lease_permission.h"

namespace troupe::etcd {
namespace {

// Up to this size, the leader reads a single key without changing threads.
constexpr size_t kFirstBytesOfKey = 64 << 10;
constexpr size_t kFirstBytesOfRange = 512 << 10;
// After this, only the transport counts an unread reply, so that a stalled client delays others no longer.
constexpr Duration kMaxBackpressure = absl::Seconds(3);

void MoveResult(etcdserverpb::RangeResponse& result, etcdserverpb::ResponseOp& into) {
  if (into.has_response_delete_range()) {
    into.mutable_response_delete_range()->mutable_prev_kvs()->Swap(result.mutable_kvs());
  } else if (into.has_response_range()) {
    etcdserverpb::RangeResponse& range = *into.mutable_response_range();
    range.mutable_kvs()->Swap(result.mutable_kvs());
    range.set_more(result.more());
    range.set_count(result.count());
  } else if (!result.kvs().empty()) {
    into.mutable_response_put()->mutable_prev_kv()->Swap(result.mutable_kvs(0));
  }
}

}  // namespace

ReplyAssembly::ReplyAssembly(ReplyContext& context, std::string keyspace, Instant deadline,
                             absl::AnyInvocable<void(absl::Status)> finish)
    : context_(context), keyspace_(std::move(keyspace)), deadline_(deadline), finish_(std::move(finish)) {}

// An executor that stops drops its blocking work.
ReplyAssembly::~ReplyAssembly() {
  if (finish_ != nullptr) Finish(kTimedOut());
}

void ReplyAssembly::ReadParts(std::vector<ReplyPart> parts, Keep keep) {
  keep_ = std::move(keep);
  parts_ = std::move(parts);
  const bool single_key = parts_.size() == 1 && parts_.front().range.range_end().empty();
  allowance_ = context_.node.router().read_memory().AllowGet(single_key ? kFirstBytesOfKey : kFirstBytesOfRange);
  ReadPage();
}

void ReplyAssembly::ReadPage() {
  while (open_.size() < kMaxPartsAtOnce && next_part_ < parts_.size()) {
    const ReplyPart& part = parts_[next_part_++];
    open_.push_back({*part.into, RangeAssembly(part.range, context_.counts)});
    if (part.before.has_value()) open_.back().range.Pin(*part.before, part.incarnation);
  }
  EtcdRangeQuery query = open_.front().range.query();
  for (auto part = std::next(open_.begin()); part != open_.end(); ++part) *query.add_further() = part->range.query();
  if (query.max_items() > 0 || !query.further().empty()) {
    query.set_max_bytes(memory_.has_value() ? kPageBytes : allowance_.bytes - used_bytes_);
  }
  context_.node.leader()
      .ReadRange(keyspace_, std::move(query), time_left())
      .Then([self = shared_from_this()](absl::StatusOr<EtcdRangePage> page) {
        page.ok() ? self->OnPage(*std::move(page)) : self->OnFailure(page.status());
      });
}

void ReplyAssembly::OnPage(EtcdRangePage page) {
  page_ = std::move(page);
  // Sorting and serializing a large reply would hold up the replica or the link that brought the page.
  const auto add = [self = shared_from_this()] { self->AddPage(); };
  if (used_bytes_ < kPageBytes || !context_.node.executor().RunBlocking(add)) add();
}

void ReplyAssembly::OnFailure(absl::Status error) {
  const bool has_run = parts_.front().before.has_value();
  if (!has_run || !IsTransientReadError(error) || time_left() <= pause_) return Finish(std::move(error));
  Executor& executor = context_.node.executor();
  const Duration pause = std::exchange(pause_, std::min(2 * pause_, kLongestPause));
  executor.RunAt(executor.Now() + pause, [self = shared_from_this()] { self->ReadPage(); });
}

void ReplyAssembly::AddPage() {
  EtcdRangePage first = std::exchange(page_, {});
  bool wants_items = false;
  auto part = open_.begin();
  for (int i = 0; i <= first.further_size() && part != open_.end(); ++i) {
    EtcdRangePage& page = i == 0 ? first : *first.mutable_further(i - 1);
    if (!part->range.query().has_before()) {
      *part->into.mutable_response_range()->mutable_header() = context_.node.Header(page.head(), page.term());
    }
    used_bytes_ -= part->range.bytes();
    const bool complete = part->range.Add(page);
    used_bytes_ += part->range.bytes();
    if (complete) {
      MoveResult(part->range.result(), part->into);
      part = open_.erase(part);
    } else {
      wants_items = wants_items || part->range.query().max_items() > 0;
      ++part;
    }
  }
  if (!CheckSize()) return;
  if (open_.empty() && next_part_ == parts_.size()) return Finish(absl::OkStatus());
  // Any value fits in a whole page.
  wants_items || used_bytes_ >= allowance_.bytes ? ReserveFor(&ReplyAssembly::ReadPage) : ReadPage();
}

void ReplyAssembly::ReadLease(bool with_keys, const KeyRangeSet* permitted_keys,
                              etcdserverpb::LeaseTimeToLiveResponse& into) {
  lease_ = &into;
  lease_query_.mutable_time_to_live()->set_lease(into.id());
  lease_query_.mutable_time_to_live()->set_keys(with_keys);
  RestrictLeaseKeys(permitted_keys, lease_query_);
  with_keys ? ReserveFor(&ReplyAssembly::ReadLeasePage) : ReadLeasePage();
}

void ReplyAssembly::ReadLeasePage() {
  context_.node.leader()
      .Write(keyspace_, lease_query_, time_left())
      .Then([self = shared_from_this()](absl::StatusOr<EtcdWriteResult> page) {
        page.ok() ? self->OnLeasePage(*page) : self->Finish(page.status());
      });
}

void ReplyAssembly::OnLeasePage(EtcdWriteResult& page) {
  *lease_->mutable_header() = context_.node.Header(page.head(), page.term());
  lease_->set_ttl(page.ttl());
  lease_->set_grantedttl(page.granted_ttl());
  if (page.granted_ttl() == 0) lease_->clear_keys();  // it may have expired since the previous page
  for (std::string& key : *page.mutable_keys()) {
    used_bytes_ += key.size() + kItemOverheadBytes;
    lease_->add_keys(std::move(key));
  }
  if (!CheckSize()) return;
  if (page.next_key().empty()) return Finish(absl::OkStatus());
  lease_query_.mutable_time_to_live()->set_from_key(page.next_key());
  ReserveFor(&ReplyAssembly::ReadLeasePage);
}

void ReplyAssembly::ReserveFor(void (ReplyAssembly::*read)()) {
  if (!memory_.has_value()) memory_.emplace(context_.pool);
  memory_->Resize(used_bytes_ + kPageBytes, context_.node.executor(), deadline_)
      .Then([self = shared_from_this(), read](const absl::Status& reserved) {
        if (!reserved.ok()) return self->Finish(kTooManyRequests());
        self->allowance_ = {};
        (*self.*read)();
      });
}

bool ReplyAssembly::CheckSize() {
  const size_t limit = context_.node.max_reply_bytes();
  if (used_bytes_ <= limit) return true;
  Finish(absl::ResourceExhaustedError(absl::StrCat(kErrorPrefix, "the reply exceeds this node's limit of ", limit >> 20,
                                                   " MiB; read fewer keys at once")));
  return false;
}

void ReplyAssembly::Finish(absl::Status status) {
  if (Keep keep = std::exchange(keep_, nullptr); keep != nullptr && status.ok() && memory_.has_value()) {
    memory_->TryResize(used_bytes_);
    Executor& executor = context_.node.executor();
    auto [released, release] = MakeFuture<void>(executor, executor.Now() + kMaxBackpressure);
    std::move(released).Then([self = shared_from_this()](const absl::Status&) {});
    keep(std::make_shared<Reply<void>>(std::move(release)));
  }
  std::exchange(finish_, nullptr)(std::move(status));
}

}  // namespace troupe::etcd
