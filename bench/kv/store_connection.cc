#include "bench/kv/store_connection.h"

#include <grpcpp/grpcpp.h>

#include <cstdint>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "troupe/etcd/v3/etcd.grpc.pb.h"
#include "troupe/kv/v1/coordination.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

constexpr absl::Duration kGetTimeout = absl::Seconds(5);

class CallInLoop : public CallLoop::Call {
 public:
  explicit CallInLoop(CallLoop& loop) : loop_(loop) {}

  void Cancel() override { context_.TryCancel(); }

 protected:
  CallLoop::Call* tag() { return this; }

  CallLoop& loop_;
  grpc::ClientContext context_;
  grpc::Status status_;
};

template <typename Response>
class SetInLoop final : public CallInLoop {
 public:
  template <typename Begin>
  SetInLoop(CallLoop& loop, Begin begin, std::function<void()> done)
      : CallInLoop(loop), done_(std::move(done)), reader_(begin(&context_)) {
    reader_->Finish(&response_, &status_, tag());
  }

  bool Advance(bool /*ok*/) override {
    if (status_.ok()) {
      done_();
    } else {
      loop_.Fail(absl::UnavailableError("a write failed: " + ToAbsl(status_).ToString()));
    }
    return false;
  }

 private:
  const std::function<void()> done_;
  Response response_;
  const std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> reader_;
};

template <typename Stream>
class WatchInLoop : public CallInLoop {
 public:
  WatchInLoop(CallLoop& loop, ConnectionWatchers& watchers) : CallInLoop(loop), watchers_(watchers) {}

  bool Advance(bool ok) final {
    if (finishing_) {
      loop_.Fail(absl::UnavailableError("a watch ended: " + ToAbsl(status_).ToString()));
      return false;
    }
    finishing_ = !ok;
    if (finishing_) {
      stream_->Finish(&status_, tag());
    } else {
      Continue();
    }
    return true;
  }

 protected:
  // Starts the next operation after one that has succeeded.
  virtual void Continue() = 0;

  ConnectionWatchers& watchers_;
  std::unique_ptr<Stream> stream_;

 private:
  bool finishing_ = false;
};

// The first watcher that is not established. Once it is, it starts the next.
class TroupeWatchStream final : public WatchInLoop<grpc::ClientAsyncReader<kv::v1::WatchResponse>> {
 public:
  TroupeWatchStream(CallLoop& loop, ConnectionWatchers& watchers, kv::v1::WatchService::Stub& stub)
      : WatchInLoop(loop, watchers), stub_(stub), watcher_(watchers.established) {
    kv::v1::WatchRequest request;
    request.set_key(watchers.prefixes[watcher_]);
    request.set_prefix(true);
    stream_ = stub.AsyncWatch(&context_, request, loop.queue(), tag());
  }

 private:
  void Continue() override {
    if (std::exchange(reading_, true)) TakeResponse();
    stream_->Read(&response_, tag());
  }

  void TakeResponse() {
    const bool is_first = watchers_.established == watcher_;
    if (is_first) ++watchers_.established;
    if (is_first && watchers_.established < watchers_.prefixes.size()) {
      loop_.Add(std::make_unique<TroupeWatchStream>(loop_, watchers_, stub_));
    }
    for (const kv::v1::WatchEvent& event : response_.events()) watchers_.on_event(watcher_, event.key());
  }

  kv::v1::WatchService::Stub& stub_;
  const size_t watcher_;
  bool reading_ = false;
  kv::v1::WatchResponse response_;
};

// All watchers of a connection. A watcher's ID is its index plus 1, since 0 would let etcd choose.
class EtcdWatchStream final
    : public WatchInLoop<grpc::ClientAsyncReaderWriter<etcdserverpb::WatchRequest, etcdserverpb::WatchResponse>> {
 public:
  EtcdWatchStream(CallLoop& loop, ConnectionWatchers& watchers, etcdserverpb::Watch::Stub& stub)
      : WatchInLoop(loop, watchers) {
    stream_ = stub.AsyncWatch(&context_, loop.queue(), tag());
  }

 private:
  void Continue() override {
    if (reading_) loop_.Fail(TakeResponse());
    reading_ = requested_ > watchers_.established || requested_ == watchers_.prefixes.size();
    if (reading_) return stream_->Read(&response_, tag());
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(watchers_.prefixes[requested_]);
    create.set_range_end(EtcdRangeEnd(create.key()));
    create.set_start_revision(watchers_.start_revision);
    create.set_watch_id(static_cast<int64_t>(++requested_));
    stream_->Write(request, tag());
  }

  absl::Status TakeResponse() {
    if (response_.canceled()) return absl::UnavailableError("etcd cancelled a watch: " + response_.cancel_reason());
    const auto watcher = static_cast<size_t>(response_.watch_id() - 1);
    if (watcher >= requested_) return absl::UnavailableError("etcd ignores watch IDs; use version 3.4 or later");
    if (response_.created()) ++watchers_.established;
    for (const etcdserverpb::Event& event : response_.events()) watchers_.on_event(watcher, event.kv().key());
    return absl::OkStatus();
  }

  size_t requested_ = 0;
  bool reading_ = false;
  etcdserverpb::WatchResponse response_;
};

class TroupeConnection final : public StoreConnection {
 public:
  explicit TroupeConnection(const std::shared_ptr<grpc::Channel>& channel) : kv_(channel), watch_(channel) {}

  absl::Status Get(const std::string& key) override {
    grpc::ClientContext context;
    context.set_deadline(absl::ToChronoTime(absl::Now() + kGetTimeout));
    kv::v1::GetRequest request;
    request.set_key(key);
    kv::v1::GetResponse response;
    return ToAbsl(kv_.Get(&context, request, &response));
  }

  void BeginSet(CallLoop& loop, const std::string& key, std::string_view value, std::function<void()> done) override {
    kv::v1::SetRequest request;
    request.set_key(key);
    *request.mutable_value() = value;
    const auto begin = [&](grpc::ClientContext* context) { return kv_.AsyncSet(context, request, loop.queue()); };
    loop.Add(std::make_unique<SetInLoop<kv::v1::SetResponse>>(loop, begin, std::move(done)));
  }

  void BeginWatches(CallLoop& loop, ConnectionWatchers& watchers) override {
    loop.Add(std::make_unique<TroupeWatchStream>(loop, watchers, watch_));
  }

 private:
  kv::v1::KvService::Stub kv_;
  kv::v1::WatchService::Stub watch_;
};

class EtcdConnection final : public StoreConnection {
 public:
  explicit EtcdConnection(const std::shared_ptr<grpc::Channel>& channel) : kv_(channel), watch_(channel) {}

  absl::Status Get(const std::string& key) override {
    grpc::ClientContext context;
    context.set_deadline(absl::ToChronoTime(absl::Now() + kGetTimeout));
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    etcdserverpb::RangeResponse response;
    const grpc::Status status = kv_.Range(&context, request, &response);
    return status.ok() && response.kvs().empty() ? absl::NotFoundError("no such key: " + key) : ToAbsl(status);
  }

  void BeginSet(CallLoop& loop, const std::string& key, std::string_view value, std::function<void()> done) override {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    *request.mutable_value() = value;
    const auto begin = [&](grpc::ClientContext* context) { return kv_.AsyncPut(context, request, loop.queue()); };
    loop.Add(std::make_unique<SetInLoop<etcdserverpb::PutResponse>>(loop, begin, std::move(done)));
  }

  void BeginWatches(CallLoop& loop, ConnectionWatchers& watchers) override {
    loop.Add(std::make_unique<EtcdWatchStream>(loop, watchers, watch_));
  }

 private:
  etcdserverpb::KV::Stub kv_;
  etcdserverpb::Watch::Stub watch_;
};

}  // namespace

std::unique_ptr<StoreConnection> ConnectToTroupe(const std::string& endpoint) {
  return std::make_unique<TroupeConnection>(ChannelFactory({}).Connect(endpoint));
}

std::unique_ptr<StoreConnection> ConnectToEtcd(const std::string& endpoint) {
  return std::make_unique<EtcdConnection>(NewEtcdChannel(endpoint));
}

std::shared_ptr<grpc::Channel> NewEtcdChannel(const std::string& endpoint) {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  return grpc::CreateCustomChannel(endpoint, grpc::InsecureChannelCredentials(), arguments);
}

}  // namespace troupe
