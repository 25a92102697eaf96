#include "apps/bench/etcd_load.h"

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "actor/base/random.h"
#include "apps/bench/closed_loop.h"
#include "apps/bench/node_process.h"
#include "apps/bench/peers/etcd.grpc.pb.h"

namespace troupe {
namespace {

constexpr int kMembers = 3;
constexpr int kKeys = 100'000;
constexpr size_t kValueBytes = 100;
constexpr int kFirstPort = 23790;
constexpr absl::Duration kStartTimeout = absl::Seconds(20);

std::string Url(int port) { return absl::StrCat("http://127.0.0.1:", port); }

}  // namespace

class EtcdLoad::Impl {
 public:
  explicit Impl(const std::atomic<bool>& stop) : stop_(stop) {}

  absl::Status Start(const std::string& program, const std::string& directory) {
    std::string members;
    for (int i = 0; i < kMembers; ++i) {
      absl::StrAppend(&members, i == 0 ? "" : ",", "n", i, "=", Url(kFirstPort + 10 + i));
    }
    for (int i = 0; i < kMembers; ++i) {
      const std::string client = Url(kFirstPort + i), peer = Url(kFirstPort + 10 + i);
      absl::StatusOr<std::unique_ptr<NodeProcess>> process = NodeProcess::StartOther(
          {program, "--name", absl::StrCat("n", i), "--data-dir", absl::StrCat(directory, "/etcd", i),
           "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
           "--initial-advertise-peer-urls", peer, "--initial-cluster", members, "--initial-cluster-state", "new"},
          absl::StrCat(directory, "/etcd", i, ".log"));
      if (!process.ok()) return process.status();
      processes_.push_back(*std::move(process));
      channels_.push_back(
          grpc::CreateChannel(absl::StrCat("127.0.0.1:", kFirstPort + i), grpc::InsecureChannelCredentials()));
      stubs_.push_back(etcdserverpb::KV::NewStub(channels_.back()));
    }
    const absl::Time deadline = absl::Now() + kStartTimeout;
    grpc::Status served;
    do {
      if (stop_) return absl::CancelledError("interrupted");
      if (absl::Now() > deadline) return absl::UnavailableError("etcd does not serve: " + served.error_message());
      absl::SleepFor(absl::Milliseconds(100));
      grpc::ClientContext context;
      context.set_deadline(absl::ToChronoTime(absl::Now() + absl::Seconds(1)));
      etcdserverpb::PutRequest request;
      request.set_key("served");
      etcdserverpb::PutResponse response;
      served = stubs_.back()->Put(&context, request, &response);
    } while (!served.ok());
    size_t next = 0;
    Caller caller(/*seed=*/1);
    auto begin = [&](auto* context, auto* queue) { return caller.BeginPut(Stub(caller), next++, context, queue); };
    const LoadResult keys = ClosedLoop<etcdserverpb::PutResponse>(
                                512, begin, [&](SteadyTime) { return next < kKeys; }, stop_)
                                .Run();
    return keys.failed == 0 ? absl::OkStatus() : absl::UnavailableError("etcd: " + keys.first_failure);
  }

  LoadResult Run(CallKind kind, int callers, absl::Duration duration) {
    if (kind != CallKind::kMostlyGet) return RunOneKind(kind, callers, duration, /*seed=*/1);
    // The closed loop knows one kind of calls, so the puts have callers of their own: about as many as make 5 of 100
    // calls.
    const int of_puts = std::max(1, callers / 20);
    LoadResult puts;
    std::thread writers([&] { puts = RunOneKind(CallKind::kSet, of_puts, duration, /*seed=*/2); });
    LoadResult all = RunOneKind(CallKind::kGet, callers - of_puts, duration, /*seed=*/1);
    writers.join();
    all.latency.Add(puts.latency);
    all.failed += puts.failed;
    return all;
  }

  void SetFrozen(bool frozen) {
    for (const auto& process : processes_) process->SetFrozen(frozen);
  }

 private:
  // What one thread of callers needs.
  struct Caller {
    explicit Caller(uint64_t seed) : random(seed) {}

    ClosedLoop<etcdserverpb::PutResponse>::Reader BeginPut(etcdserverpb::KV::Stub& stub, size_t key,
                                                           grpc::ClientContext* context, grpc::CompletionQueue* queue) {
      put.set_key(KeyOf(key));
      put.mutable_value()->resize(kValueBytes);
      for (char& byte : *put.mutable_value()) byte = static_cast<char>(random.Below(256));
      return stub.AsyncPut(context, put, queue);
    }

    Random random;
    size_t next = 0;
    etcdserverpb::RangeRequest get;
    etcdserverpb::PutRequest put;
  };

  static std::string KeyOf(size_t key) { return absl::StrFormat("bench:%010d", key); }
  etcdserverpb::KV::Stub& Stub(Caller& caller) { return *stubs_[caller.next++ % stubs_.size()]; }

  LoadResult RunOneKind(CallKind kind, int callers, absl::Duration duration, uint64_t seed) {
    const SteadyTime end = std::chrono::steady_clock::now() + absl::ToChronoNanoseconds(duration);
    auto wants_more = [end](SteadyTime now) { return now < end; };
    Caller caller(seed);
    if (kind == CallKind::kGet || kind == CallKind::kList) {
      auto begin = [&](grpc::ClientContext* context, grpc::CompletionQueue* queue) {
        std::string key = KeyOf(caller.random.Below(kKeys));
        if (kind == CallKind::kList) {
          key.resize(key.size() - 2);  // a hundred keys begin with it
          caller.get.set_range_end(key + "\x7f");
          caller.get.set_limit(20);
        }
        caller.get.set_key(key);
        return Stub(caller).AsyncRange(context, caller.get, queue);
      };
      return ClosedLoop<etcdserverpb::RangeResponse>(callers, begin, wants_more, stop_).Run();
    }
    auto begin = [&](auto* context, auto* queue) {
      return caller.BeginPut(Stub(caller), caller.random.Below(kKeys), context, queue);
    };
    return ClosedLoop<etcdserverpb::PutResponse>(callers, begin, wants_more, stop_).Run();
  }

  const std::atomic<bool>& stop_;
  std::vector<std::unique_ptr<NodeProcess>> processes_;
  std::vector<std::shared_ptr<grpc::Channel>> channels_;
  std::vector<std::unique_ptr<etcdserverpb::KV::Stub>> stubs_;
};

absl::StatusOr<std::unique_ptr<EtcdLoad>> EtcdLoad::Start(const std::string& program, const std::string& directory,
                                                          const std::atomic<bool>& stop) {
  auto impl = std::make_unique<Impl>(stop);
  if (absl::Status started = impl->Start(program, directory); !started.ok()) return started;
  return std::unique_ptr<EtcdLoad>(new EtcdLoad(std::move(impl)));
}

EtcdLoad::EtcdLoad(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
EtcdLoad::~EtcdLoad() = default;

LoadResult EtcdLoad::Run(CallKind kind, int callers, absl::Duration duration) {
  return impl_->Run(kind, callers, duration);
}

void EtcdLoad::SetFrozen(bool frozen) { impl_->SetFrozen(frozen); }

}  // namespace troupe
