#include <google/protobuf/text_format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench/harness/call_loop.h"
#include "bench/kv/store.h"
#include "troupe/etcd/v3/etcd.grpc.pb.h"

namespace troupe {
namespace {

// etcd allows 128 by default.
constexpr size_t kPutsPerTxn = 100;
// The default of kubectl.
constexpr int kKeysPerPage = 500;
constexpr int kCallersOfFill = 16;
// Old revisions stay, so sets of large values could fill the default of 2 GiB.
constexpr char kEtcdQuota[] = "--quota-backend-bytes=8589934592";

// etcd must be told all its ports in advance. The sockets stay open until the last is bound, so the ports differ.
absl::StatusOr<std::vector<std::string>> FreeLoopbackAddresses(size_t count) {
  std::vector<int> sockets;
  std::vector<std::string> addresses;
  absl::Status status;
  while (status.ok() && addresses.size() < count) {
    sockets.push_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    if (bind(sockets.back(), generic, size) != 0 || getsockname(sockets.back(), generic, &size) != 0) {
      status = absl::UnavailableError(absl::StrCat("cannot find a free port for etcd: ", std::strerror(errno)));
    }
    addresses.push_back(absl::StrCat("127.0.0.1:", ntohs(address.sin_port)));
  }
  for (const int each : sockets) close(each);
  if (!status.ok()) return status;
  return addresses;
}

// A client of any three servers of etcd's API.
class EtcdApiStore : public ComparedStore {
 public:
  explicit EtcdApiStore(const std::atomic<bool>& stop) : stop_(stop) {}

  size_t LeaderOf(const std::string& /*key*/) override { return leader_; }
  std::unique_ptr<StoreConnection> Connect(size_t node) override { return ConnectToEtcd(endpoint(node)); }

  absl::Status AwaitHealth() override {
    absl::Status status =
        nodes().Await("it serves", absl::Minutes(1), absl::Milliseconds(50), [this] { return FindLeader(); });
    while (status.ok() && stubs_.size() < kNodes) {
      stubs_.push_back(etcdserverpb::KV::NewStub(NewEtcdChannel(endpoint(stubs_.size()))));
    }
    return status;
  }

  // Enables authentication. All later calls are those of a user whose role has one range, which covers their keys.
  absl::Status RequireLogin() {
    etcdserverpb::Auth::Stub auth(NewEtcdChannel(endpoint(leader_)));
    absl::Status status;
    const auto call = [&]<typename Request, typename Response>(grpc::Status (etcdserverpb::Auth::Stub::*method)(
                                                                   grpc::ClientContext*, const Request&, Response*),
                                                               const std::string& text) {
      Request request;
      Response response;
      grpc::ClientContext context;
      context.set_deadline(absl::ToChronoTime(absl::Now() + absl::Seconds(30)));
      if (!google::protobuf::TextFormat::ParseFromString(text, &request)) status.Update(absl::InternalError(text));
      if (status.ok()) status = ToAbsl((auth.*method)(&context, request, &response));
      return response;
    };
    using Stub = etcdserverpb::Auth::Stub;
    call(&Stub::UserAdd, "name: 'root' password: 'root'");
    call(&Stub::UserGrantRole, "user: 'root' role: 'root'");
    call(&Stub::RoleAdd, "name: 'bench'");
    call(&Stub::RoleGrantPermission, "name: 'bench' perm { permType: READWRITE key: '!' range_end: '~' }");
    call(&Stub::UserAdd, "name: 'bench' password: 'bench'");
    call(&Stub::UserGrantRole, "user: 'bench' role: 'bench'");
    call(&Stub::AuthEnable, "");
    token_ = call(&Stub::Authenticate, "name: 'bench' password: 'bench'").token();
    return status;
  }

  absl::Status Fill(const BenchKeys& keys) override {
    const auto puts = static_cast<int>(std::min(kPutsPerTxn, keys.PerFillRequest()));
    uint64_t next = keys.begin;
    auto begin = [&](NextCall call) {
      etcdserverpb::TxnRequest txn;
      while (txn.success_size() < puts && next < keys.end) {
        etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
        put.set_key(keys.key_of(next++));
        *put.mutable_value() = DrawValue(caller_.random, keys.value_bytes);
      }
      return stubs_[leader_]->AsyncTxn(WithToken(call.context), txn, call.queue);
    };
    auto wants_more = [&](SteadyTime) { return next < keys.end; };
    const LoadResult result = ClosedLoop(kCallersOfFill, wants_more, stop_).Run(begin);
    if (stop_) return absl::CancelledError("interrupted");
    return result.failed == 0 ? absl::OkStatus()
                              : absl::UnavailableError("cannot fill " + name() + ": " + result.first_failure);
  }

  LoadResult Run(const CallPlan& calls, absl::Duration duration) override {
    const CallKind kind = calls.kind;
    const int callers = calls.callers;
    const ClosedLoop::WantsMore wants_more = [end = SteadyAfter(duration)](SteadyTime now) { return now < end; };
    const DrawKey uniform = [&](Random& random) { return calls.keys.Draw(random); };
    if (kind == CallKind::kGet) return Get(callers, uniform, wants_more);
    if (kind == CallKind::kMostlyGet) return MostlyGet(callers, wants_more);
    if (kind == CallKind::kListOfKeys) return List(callers, calls.keys, wants_more);
    if (kind == CallKind::kListInPages) return ListInPages(calls.keys);
    if (IsSwap(kind)) return Swap(kind, callers, wants_more);
    return Put(caller_, callers, uniform, calls.keys.value_bytes, wants_more);
  }

 private:
  using DrawKey = std::function<std::string(Random&)>;

  // What one thread of callers needs.
  struct Caller {
    Random random;
    size_t next = 0;
  };

  virtual std::string endpoint(size_t node) const = 0;

  etcdserverpb::KV::Stub& Stub(Caller& caller) { return *stubs_[caller.next++ % stubs_.size()]; }

  grpc::ClientContext* WithToken(grpc::ClientContext* context) const {
    if (!token_.empty()) context->AddMetadata("token", token_);
    return context;
  }

  LoadResult Get(int callers, const DrawKey& draw, const ClosedLoop::WantsMore& wants_more) {
    etcdserverpb::RangeRequest get;
    auto begin = [&](NextCall call) {
      get.set_key(draw(caller_.random));
      return Stub(caller_).AsyncRange(WithToken(call.context), get, call.queue);
    };
    return ClosedLoop(callers, wants_more, stop_).Run(begin);
  }

  LoadResult Put(Caller& caller, int callers, const DrawKey& draw, size_t value_bytes,
                 const ClosedLoop::WantsMore& wants_more) {
    etcdserverpb::PutRequest put;
    auto begin = [&](NextCall call) {
      put.set_key(draw(caller.random));
      *put.mutable_value() = DrawValue(caller.random, value_bytes);
      return Stub(caller).AsyncPut(WithToken(call.context), put, call.queue);
    };
    return ClosedLoop(callers, wants_more, stop_).Run(begin);
  }

  // The closed loop knows one kind of calls, so the puts have callers of their own: about as many as make 5 of 100
  // calls.
  LoadResult MostlyGet(int callers, const ClosedLoop::WantsMore& wants_more) {
    const int of_puts = std::max(1, callers / 20);
    LoadResult puts;
    std::thread writers([&] { puts = Put(second_caller_, of_puts, DrawPopularKey, kSmallValueBytes, wants_more); });
    LoadResult all = Get(callers - of_puts, DrawPopularKey, wants_more);
    writers.join();
    all.latency.Add(puts.latency);
    all.failed += puts.failed;
    return all;
  }

  LoadResult List(int callers, const BenchKeys& keys, const ClosedLoop::WantsMore& wants_more) {
    etcdserverpb::RangeRequest list;
    list.set_limit(kListedKeys);
    auto begin = [&](NextCall call) {
      list.set_key(DrawListPrefix(keys, caller_.random));
      list.set_range_end(EtcdRangeEnd(list.key()));
      return Stub(caller_).AsyncRange(WithToken(call.context), list, call.queue);
    };
    auto check = [](size_t, const etcdserverpb::RangeResponse& page) { return CheckListed(page.kvs().size()); };
    return ClosedLoop(callers, wants_more, stop_).Run(begin, check);
  }

  // Each page begins after the last key of the one before, and is read at the revision of the first.
  LoadResult ListInPages(const BenchKeys& keys) {
    etcdserverpb::RangeRequest list;
    list.set_key(keys.key_of(keys.begin));
    list.set_range_end(keys.key_of(keys.end));
    list.set_limit(kKeysPerPage);
    auto left = static_cast<int64_t>(keys.end - keys.begin);
    bool more = true;
    auto begin = [&](NextCall call) { return Stub(caller_).AsyncRange(WithToken(call.context), list, call.queue); };
    auto check = [&](size_t, const etcdserverpb::RangeResponse& page) {
      if (page.count() != left || page.kvs_size() != std::min(left, list.limit())) {
        return absl::DataLossError(
            absl::StrCat("a page has ", page.kvs_size(), " of ", page.count(), " keys, but ", left, " are left"));
      }
      left -= page.kvs_size();
      more = left > 0;
      list.set_key(page.kvs().rbegin()->key() + '\0');
      if (list.revision() == 0) list.set_revision(page.header().revision());
      return absl::OkStatus();
    };
    auto wants_more = [&](SteadyTime) { return std::exchange(more, false); };
    return ClosedLoop(1, wants_more, stop_).Run(begin, check);
  }

  LoadResult Swap(CallKind kind, int callers, const ClosedLoop::WantsMore& wants_more) {
    std::vector<SwappedKeys> keys(callers);
    for (SwappedKeys& own : keys) own = NewSwappedKeys(kind);
    std::vector<std::span<SwappedKey>> drawn(callers);
    etcdserverpb::TxnRequest txn;
    auto begin = [&](NextCall call) {
      txn.Clear();
      drawn[call.caller] = DrawSwappedKeys(keys[call.caller], caller_.random);
      for (const SwappedKey& each : drawn[call.caller]) {
        etcdserverpb::Compare& compare = *txn.add_compare();
        compare.set_target(etcdserverpb::Compare::MOD);
        compare.set_key(each.key);
        compare.set_mod_revision(static_cast<int64_t>(each.version));
        etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
        put.set_key(each.key);
        *put.mutable_value() = DrawValue(caller_.random);
        if (kind == CallKind::kSwapOrGet) txn.add_failure()->mutable_request_range()->set_key(each.key);
      }
      return Stub(caller_).AsyncTxn(WithToken(call.context), txn, call.queue);
    };
    auto check = [&](size_t caller, const etcdserverpb::TxnResponse& response) {
      for (SwappedKey& each : drawn[caller]) each.version = response.header().revision();
      return CheckSwapped(response.succeeded());
    };
    return ClosedLoop(callers, wants_more, stop_).Run(begin, check);
  }

  // Succeeds if every member answers a linearizable read, and one of them leads.
  absl::Status FindLeader() {
    size_t leaders = 0;
    for (size_t member = 0; member < kNodes; ++member) {
      const std::shared_ptr<grpc::Channel> channel = NewEtcdChannel(endpoint(member));
      grpc::ClientContext read_context, status_context;
      read_context.set_deadline(absl::ToChronoTime(absl::Now() + absl::Seconds(1)));
      status_context.set_deadline(read_context.deadline());
      etcdserverpb::RangeRequest read;
      read.set_key("health");
      etcdserverpb::RangeResponse ignored;
      etcdserverpb::StatusResponse response;
      grpc::Status status = etcdserverpb::KV::Stub(channel).Range(WithToken(&read_context), read, &ignored);
      if (status.ok())
        status = etcdserverpb::Maintenance::Stub(channel).Status(WithToken(&status_context), {}, &response);
      if (!status.ok()) return ToAbsl(status);
      if (response.leader() != response.header().member_id()) continue;
      leader_ = member;
      ++leaders;
    }
    return leaders == 1 ? absl::OkStatus() : absl::UnavailableError(absl::StrCat(leaders, " members lead"));
  }

  const std::atomic<bool>& stop_;
  size_t leader_ = 0;
  std::string token_;
  std::vector<std::unique_ptr<etcdserverpb::KV::Stub>> stubs_;
  Caller caller_{Random(1)}, second_caller_{Random(2)};
};

class EtcdStore final : public EtcdApiStore {
 public:
  explicit EtcdStore(const std::atomic<bool>& stop) : EtcdApiStore(stop), members_(stop) {}

  absl::Status Start(const std::string& program, const std::string& path_prefix) {
    const absl::StatusOr<std::vector<std::string>> addresses = FreeLoopbackAddresses(2 * kNodes);
    if (!addresses.ok()) return addresses.status();
    const auto url = [&](size_t i) { return "http://" + (*addresses)[i]; };
    std::string all;
    for (size_t i = 0; i < kNodes; ++i) absl::StrAppend(&all, i == 0 ? "" : ",", "n", i, "=", url(kNodes + i));
    for (size_t i = 0; i < kNodes; ++i) {
      const std::string client = url(i), peer = url(kNodes + i), path = absl::StrCat(path_prefix, i);
      const absl::Status started = members_.AddProgram(
          {program, "--name", absl::StrCat("n", i), "--data-dir", path, "--listen-client-urls", client,
           "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
           "--initial-cluster", all, "--initial-cluster-state", "new", kEtcdQuota},
          path + ".log", (*addresses)[i]);
      if (!started.ok()) return started;
    }
    return AwaitHealth();
  }

  std::string name() const override { return "etcd"; }
  ProcessCluster& nodes() override { return members_; }

 private:
  std::string endpoint(size_t node) const override { return members_.endpoint(node); }

  ProcessCluster members_;
};

class TroupeAsEtcd final : public EtcdApiStore {
 public:
  TroupeAsEtcd(const BenchRun& run, const ClusterSetup& setup)
      : EtcdApiStore(run.stop), name_(setup.name_prefix), nodes_(run, setup) {}

  std::string name() const override { return name_; }
  TroupeCluster& nodes() override { return nodes_; }

  // A leader that moves can fail a write, which this client does not retry.
  absl::Status AwaitHealth() override {
    absl::Status status = nodes_.AwaitHealth();
    if (status.ok()) status = nodes_.AwaitBalance();
    return status.ok() ? EtcdApiStore::AwaitHealth() : status;
  }

 private:
  std::string endpoint(size_t node) const override { return nodes_.process(node).etcd_address(); }

  const std::string name_;
  TroupeCluster nodes_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ComparedStore>> StartTroupeAsEtcd(const BenchRun& run, const std::string& name,
                                                                 std::vector<std::string> flags, bool with_login) {
  flags.emplace_back("--etcd-listen=127.0.0.1:0");
  auto store = std::make_unique<TroupeAsEtcd>(run, ClusterSetup{.name_prefix = name, .flags = std::move(flags)});
  if (absl::Status started = store->nodes().AddNodes(ComparedStore::kNodes); !started.ok()) return started;
  if (absl::Status healthy = store->AwaitHealth(); !healthy.ok()) return healthy;
  if (absl::Status login = with_login ? store->RequireLogin() : absl::OkStatus(); !login.ok()) return login;
  return store;
}

absl::StatusOr<std::unique_ptr<ComparedStore>> StartEtcd(const std::string& program, const std::string& path_prefix,
                                                         const std::atomic<bool>& stop) {
  auto etcd = std::make_unique<EtcdStore>(stop);
  if (absl::Status started = etcd->Start(program, path_prefix); !started.ok()) return started;
  return etcd;
}

}  // namespace troupe
