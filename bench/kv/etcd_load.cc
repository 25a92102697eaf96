#include "bench/kv/etcd_load.h"

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "actor/base/random.h"
#include "bench/harness/closed_loop.h"
#include "bench/peers/etcd.grpc.pb.h"
#include "clients/cpp/channel_factory.h"

namespace troupe {
namespace {

// etcd allows 128 by default.
constexpr int kPutsPerTxn = 100;
constexpr int kCallersOfFill = 16;

}  // namespace

class EtcdLoad::Impl {
 public:
  Impl(const std::string& program, const std::string& directory, const std::atomic<bool>& stop)
      : stop_(stop), members_(program, directory, stop) {}

  absl::Status Start() {
    if (absl::Status started = members_.Start(); !started.ok()) return started;
    for (const std::string& endpoint : members_.endpoints()) {
      stubs_.push_back(etcdserverpb::KV::NewStub(ChannelFactory({}).Connect(endpoint)));
    }
    return absl::OkStatus();
  }

  absl::Status Fill(const BenchKeys& keys) {
    uint64_t next = keys.begin;
    auto begin = [&](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      etcdserverpb::TxnRequest txn;
      while (txn.success_size() < kPutsPerTxn && next < keys.end) {
        etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
        put.set_key(keys.key_of(next++));
        *put.mutable_value() = DrawValue(caller_.random);
      }
      return stubs_[members_.leader()]->AsyncTxn(context, txn, queue);
    };
    auto wants_more = [&](SteadyTime) { return next < keys.end; };
    const LoadResult result = ClosedLoop<etcdserverpb::TxnResponse>(kCallersOfFill, begin, wants_more, stop_).Run();
    if (stop_) return absl::CancelledError("interrupted");
    return result.failed == 0 ? absl::OkStatus() : absl::UnavailableError("etcd: " + result.first_failure);
  }

  LoadResult Run(CallKind kind, int callers, absl::Duration duration) {
    const SteadyTime end = std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(duration);
    const WantsMore wants_more = [end](SteadyTime now) { return now < end; };
    const DrawKey plain = [](Random& random) { return kPlainKeys.Draw(random); };
    switch (kind) {
      case CallKind::kGet:
        return Get(callers, plain, wants_more);
      case CallKind::kMostlyGet:
        return MostlyGet(callers, wants_more);
      case CallKind::kList:
        return List(callers, kMillionKeys, wants_more);
      case CallKind::kListTag:
        return List(callers, kTaggedKeys, wants_more);
      case CallKind::kSwap:
        return Swap(callers, wants_more);
      case CallKind::kEcho:
      case CallKind::kSet:
        break;
    }
    return Put(caller_, callers, plain, wants_more);
  }

  EtcdMembers& members() { return members_; }

 private:
  using WantsMore = std::function<bool(SteadyTime)>;
  using DrawKey = std::string (*)(Random&);

  // What one thread of callers needs.
  struct Caller {
    Random random;
    size_t next = 0;
  };

  etcdserverpb::KV::Stub& Stub(Caller& caller) { return *stubs_[caller.next++ % stubs_.size()]; }

  LoadResult Get(int callers, DrawKey draw, const WantsMore& wants_more) {
    etcdserverpb::RangeRequest get;
    auto begin = [&](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      get.set_key(draw(caller_.random));
      return Stub(caller_).AsyncRange(context, get, queue);
    };
    return ClosedLoop<etcdserverpb::RangeResponse>(callers, begin, wants_more, stop_).Run();
  }

  LoadResult Put(Caller& caller, int callers, DrawKey draw, const WantsMore& wants_more) {
    etcdserverpb::PutRequest put;
    auto begin = [&](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      put.set_key(draw(caller.random));
      *put.mutable_value() = DrawValue(caller.random);
      return Stub(caller).AsyncPut(context, put, queue);
    };
    return ClosedLoop<etcdserverpb::PutResponse>(callers, begin, wants_more, stop_).Run();
  }

  // The closed loop knows one kind of calls, so the puts have callers of their own: about as many as make 5 of 100
  // calls.
  LoadResult MostlyGet(int callers, const WantsMore& wants_more) {
    const int of_puts = std::max(1, callers / 20);
    LoadResult puts;
    std::thread writers([&] { puts = Put(second_caller_, of_puts, DrawPopularKey, wants_more); });
    LoadResult all = Get(callers - of_puts, DrawPopularKey, wants_more);
    writers.join();
    all.latency.Add(puts.latency);
    all.failed += puts.failed;
    return all;
  }

  LoadResult List(int callers, const BenchKeys& keys, const WantsMore& wants_more) {
    etcdserverpb::RangeRequest list;
    list.set_limit(kListedKeys);
    auto begin = [&](size_t, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      list.set_key(DrawListPrefix(keys, caller_.random));
      list.set_range_end(EtcdRangeEnd(list.key()));
      return Stub(caller_).AsyncRange(context, list, queue);
    };
    auto check = [](size_t, const etcdserverpb::RangeResponse& page) { return CheckListed(page.kvs().size()); };
    return ClosedLoop<etcdserverpb::RangeResponse>(callers, begin, check, wants_more, stop_).Run();
  }

  LoadResult Swap(int callers, const WantsMore& wants_more) {
    const std::string prefix = UnusedPrefix();
    std::vector<int64_t> revisions(callers);
    etcdserverpb::TxnRequest txn;
    etcdserverpb::Compare& compare = *txn.add_compare();
    compare.set_target(etcdserverpb::Compare::MOD);
    etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
    auto begin = [&](size_t caller, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      compare.set_key(NumberedKey(prefix, caller));
      compare.set_mod_revision(revisions[caller]);
      put.set_key(compare.key());
      *put.mutable_value() = DrawValue(caller_.random);
      return Stub(caller_).AsyncTxn(context, txn, queue);
    };
    auto check = [&](size_t caller, const etcdserverpb::TxnResponse& response) {
      revisions[caller] = response.header().revision();
      return CheckSwapped(response.succeeded());
    };
    return ClosedLoop<etcdserverpb::TxnResponse>(callers, begin, check, wants_more, stop_).Run();
  }

  const std::atomic<bool>& stop_;
  EtcdMembers members_;
  std::vector<std::unique_ptr<etcdserverpb::KV::Stub>> stubs_;
  Caller caller_{Random(1)}, second_caller_{Random(2)};
};

absl::StatusOr<std::unique_ptr<EtcdLoad>> EtcdLoad::Start(const std::string& program, const std::string& directory,
                                                          const std::atomic<bool>& stop) {
  auto impl = std::make_unique<Impl>(program, directory, stop);
  if (absl::Status started = impl->Start(); !started.ok()) return started;
  return std::unique_ptr<EtcdLoad>(new EtcdLoad(std::move(impl)));
}

EtcdLoad::EtcdLoad(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
EtcdLoad::~EtcdLoad() = default;

absl::Status EtcdLoad::Fill(const BenchKeys& keys) { return impl_->Fill(keys); }
EtcdMembers& EtcdLoad::members() { return impl_->members(); }

LoadResult EtcdLoad::Run(CallKind kind, int callers, absl::Duration duration) {
  return impl_->Run(kind, callers, duration);
}

void EtcdLoad::SetFrozen(bool frozen) { members().SetFrozen(frozen); }

}  // namespace troupe
