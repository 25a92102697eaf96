// The dialling side of LinkService, on the asynchronous API of grpc++.
//
// The sender's thread starts a write. Each lane has one completion queue, whose thread delivers the received frames
// itself: passing them to the lane's loop would cost a wake-up per batch.
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <netdb.h>
#include <pthread.h>

#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "actor/base/mutex.h"
#include "cluster/tls/revocation_check.h"
#include "cluster/transport/lane_connection.h"
#include "proto/grpc_cause.h"
#include "server/peer/grpc_links.h"
#include "server/peer/grpc_tls.h"
#include "server/peer/link_wire.h"

namespace troupe {
namespace {

// How long a closed stream may take to send its last batch, normally and when the dialer is destroyed.
constexpr Duration kLinger = absl::Seconds(1);
constexpr std::chrono::milliseconds kLingerAtExit(50);
constexpr size_t kMaxCauseBytes = 200;

// A numeric target, so that gRPC does not resolve names.
std::string TargetOf(const SocketAddress& address) {
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  getnameinfo(reinterpret_cast<const sockaddr*>(&address.storage), address.size, host.data(), host.size(), port.data(),
              port.size(), NI_NUMERICHOST | NI_NUMERICSERV);
  if (address.storage.ss_family == AF_INET) return absl::StrCat("ipv4:", host.data(), ":", port.data());
  return absl::StrCat("ipv6:[", absl::StrReplaceAll(host.data(), {{"%", "%25"}}), "]:", port.data());
}

std::shared_ptr<grpc::Channel> ChannelTo(const SocketAddress& address, const TlsContext* tls) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  arguments.SetMaxReceiveMessageSize(kMaxLinkBatchBytes);
  // BDP probing stays on: without it gRPC 1.51 keeps the connection's receive window at 64 KiB.
  return PeerChannel(TargetOf(address), tls, arguments);
}

// Translates to the codes of LaneConnection::Listener::OnEnd.
absl::Status EndOf(const grpc::Status& status, bool connected) {
  // The text may come from the peer.
  const std::string cause = absl::CEscape(GrpcCause(status.error_message()).substr(0, kMaxCauseBytes));
  if (!connected) return absl::NotFoundError(cause);
  if (absl::Status rejection = RejectionIn(status); !rejection.ok()) return rejection;
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) return absl::UnimplementedError(cause);
  return absl::UnavailableError(cause == "socket closed" ? "" : cause);
}

class DialledConnection final : public LaneConnection, public std::enable_shared_from_this<DialledConnection> {
 public:
  // The completion queue's tag. A stream has at most one reading and one writing operation in flight.
  struct Operation {
    DialledConnection* connection;
    void (DialledConnection::*done)(bool ok);
  };

  DialledConnection(const SocketAddress& address, const TlsContext* tls, Lane lane, grpc::CompletionQueue& queue,
                    EventLoop& loop)
      : loop_(loop),
        revocation_(tls == nullptr ? nullptr : std::make_unique<RevocationCheck>(*tls)),
        stub_(ChannelTo(address, tls)),
        stream_(stub_.PrepareCall(&context_, LinkMethodName(lane), &queue)) {}

  void Start(const LaneMessage& first) {
    Add(first.kind, first.bytes);
    Flush();
    stream_->StartCall(&started_);
  }

  LaneProtocol protocol() const override { return LaneProtocol::kGrpc; }
  const RemotePeer& peer() const override { return peer_; }

  void SetListener(std::weak_ptr<Listener> listener) override {
    MutexLock lock(mutex_);
    listener_ = std::move(listener);
  }

  void Add(LaneMessage::Kind kind, std::string_view bytes) override { batch_.Add(kind, bytes); }

  bool Flush() override {
    // A server that sends nothing would otherwise go on receiving.
    if (!CheckRevocation().ok()) context_.TryCancel();
    ReleasableMutexLock lock(mutex_);
    if (!batch_.bytes().empty() && !ending_) queued_.emplace_back(batch_.bytes().data(), batch_.bytes().size());
    batch_.Clear();
    if (writing_) return queued_.empty();
    const Write write = TakeWrite();
    lock.Unlock();
    StartWrite(write);
    return true;
  }

  void AwaitWritable() override {
    MutexLock lock(mutex_);
    awaits_writable_ = !queued_.empty();
    if (!awaits_writable_) loop_.Post([self = shared_from_this()] { self->ReportWritable(); });
  }

  void EndWrites() override {
    ReleasableMutexLock lock(mutex_);
    ending_ = true;
    if (writing_) return;
    const Write write = TakeWrite();
    lock.Unlock();
    StartWrite(write);
  }

  // Cancelling at once could discard the last frames and the farewell, so an established stream lingers.
  void Shutdown() override {
    if (!connected_) return context_.TryCancel();
    EndWrites();
    if (shut_down_.exchange(true)) return;
    loop_.PostAfter(kLinger, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->context_.TryCancel();
    });
  }

  // Ends the call without help from the loop, which may have stopped.
  void Abort() {
    context_.TryCancel();
    ResumeReading();
  }

  // Whether the queue has returned this call's last operation.
  bool done() {
    MutexLock lock(mutex_);
    return finished_ && !writing_;
  }

 private:
  struct Write {
    std::vector<grpc::Slice> batch;
    bool half_close = false;
  };

  // Claims the next write, if there is one. It is started without the lock, because it makes a system call.
  Write TakeWrite() TROUPE_REQUIRES(mutex_) {
    Write write{.batch = std::exchange(queued_, {})};
    if (writes_closed_) write.batch.clear();
    write.half_close = write.batch.empty() && ending_ && !std::exchange(writes_closed_, true);
    writing_ = write.half_close || !write.batch.empty();
    return write;
  }

  void StartWrite(const Write& write) {
    if (write.half_close) stream_->WritesDone(&written_);
    if (!write.batch.empty()) stream_->Write(grpc::ByteBuffer(write.batch.data(), write.batch.size()), &written_);
  }

  void OnStarted(bool ok) {
    connected_ = ok;
    OnWritten(ok);
    ok ? stream_->Read(&received_, &read_) : stream_->Finish(&status_, &finish_);
  }

  void OnWritten(bool ok) {
    ReleasableMutexLock lock(mutex_);
    if (!ok) writes_closed_ = true;
    const Write write = TakeWrite();
    const bool awaited = std::exchange(awaits_writable_, false);
    lock.Unlock();
    StartWrite(write);
    if (awaited) ReportWritable();
  }

  void OnRead(bool ok) {
    if (!ok) return stream_->Finish(&status_, &finish_);
    if (!answered_ && revocation_ != nullptr) WatchServer(context_, *revocation_);
    absl::Status status = CheckRevocation();
    if (status.ok()) status = ParseReceived();
    if (!status.ok()) {
      ReportEnd(status);
      context_.TryCancel();
      return stream_->Finish(&status_, &finish_);
    }
    if (!messages_.empty() && !std::exchange(answered_, true)) {
      peer_ = ServerOf(context_, revocation_ != nullptr);
      // The handshake runs on the loop.
      paused_ = true;
      return loop_.Post([self = shared_from_this()] {
        self->ReportMessages();
        self->ResumeReading();
      });
    }
    ReportMessages();
    stream_->Read(&received_, &read_);
  }

  void OnFinished(bool /*ok*/) {
    const absl::Status revoked = CheckRevocation();
    ReportEnd(revoked.ok() ? EndOf(status_, connected_) : revoked);
    MutexLock lock(mutex_);
    finished_ = writes_closed_ = true;
  }

  absl::Status CheckRevocation() { return revocation_ == nullptr ? absl::OkStatus() : revocation_->Check(); }

  absl::Status ParseReceived() {
    grpc::Slice slice;
    if (!received_.TrySingleSlice(&slice).ok() && !received_.DumpToSingleSlice(&slice).ok()) {
      return absl::InvalidArgumentError("an unreadable message");
    }
    received_.Clear();
    return ReadLinkBatch({reinterpret_cast<const char*>(slice.begin()), slice.size()}, messages_);
  }

  void ResumeReading() {
    if (paused_.exchange(false)) stream_->Read(&received_, &read_);
  }

  std::shared_ptr<Listener> listener() {
    MutexLock lock(mutex_);
    return listener_.lock();
  }

  void ReportMessages() {
    if (const auto target = listener(); target != nullptr && !messages_.empty()) target->OnMessages(messages_);
    messages_.clear();
  }

  void ReportWritable() {
    if (const auto target = listener()) target->OnWritable();
  }

  void ReportEnd(const absl::Status& status) {
    loop_.Post([self = shared_from_this(), status] {
      const auto target = self->listener();
      self->SetListener({});
      if (target != nullptr) target->OnEnd(status);
    });
  }

  EventLoop& loop_;
  const std::unique_ptr<RevocationCheck> revocation_;  // null without TLS
  RemotePeer peer_;                                    // set before the first message is reported
  grpc::GenericStub stub_;
  grpc::ClientContext context_;
  const std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  Operation started_{this, &DialledConnection::OnStarted};
  Operation written_{this, &DialledConnection::OnWritten};
  Operation read_{this, &DialledConnection::OnRead};
  Operation finish_{this, &DialledConnection::OnFinished};
  std::atomic<bool> connected_{false};
  std::atomic<bool> paused_{false};
  std::atomic<bool> shut_down_{false};
  LinkBatchWriter batch_;

  // These belong to the reading operation.
  grpc::ByteBuffer received_;
  std::vector<LaneMessage> messages_;
  bool answered_ = false;
  grpc::Status status_;

  Mutex mutex_;
  std::weak_ptr<Listener> listener_ TROUPE_GUARDED_BY(mutex_);
  std::vector<grpc::Slice> queued_ TROUPE_GUARDED_BY(mutex_);  // the next batch, while a write is in flight
  bool writing_ TROUPE_GUARDED_BY(mutex_) = true;              // StartCall counts as a write
  bool awaits_writable_ TROUPE_GUARDED_BY(mutex_) = false;
  bool ending_ TROUPE_GUARDED_BY(mutex_) = false;
  bool writes_closed_ TROUPE_GUARDED_BY(mutex_) = false;
  bool finished_ TROUPE_GUARDED_BY(mutex_) = false;
};

const char* DialerThreadName(Lane lane) {
  switch (lane) {
    case Lane::kControl:
      return "control_lane";
    case Lane::kRaft:
      return "raft_lane";
    case Lane::kActors:
      return "actors_lane";
    case Lane::kBulk:
      return "bulk_lane";
    case Lane::kBeats:
      break;
  }
  return "beats_lane";
}

class GrpcDialer final : public LaneDialer {
 public:
  explicit GrpcDialer(Lane lane) : lane_(lane) {}

  ~GrpcDialer() override {
    if (queue_ == nullptr) return;
    {
      MutexLock lock(mutex_);
      const auto idle = [this]() TROUPE_REQUIRES(mutex_) { return connections_.empty(); };
      // A cancelled stream is aborted again in case it paused meanwhile.
      while (!emptied_.WaitFor(mutex_, kLingerAtExit, idle)) {
        for (const auto& connection : connections_) connection->Abort();
      }
    }
    queue_->Shutdown();
    thread_.join();
  }

  std::shared_ptr<LaneConnection> Dial(const SocketAddress& address, const TlsContext* tls, const LaneMessage& first,
                                       EventLoop& loop) override {
    if (queue_ == nullptr) {
      queue_ = std::make_unique<grpc::CompletionQueue>();
      thread_ = std::thread([this] { Run(); });
    }
    auto connection = std::make_shared<DialledConnection>(address, tls, lane_, *queue_, loop);
    {
      MutexLock lock(mutex_);
      connections_.insert(connection);
    }
    connection->Start(first);
    return connection;
  }

 private:
  void Run() {
    pthread_setname_np(pthread_self(), DialerThreadName(lane_));
    void* tag = nullptr;
    bool ok = false;
    while (queue_->Next(&tag, &ok)) {
      const auto [connection, done] = *static_cast<DialledConnection::Operation*>(tag);
      (connection->*done)(ok);
      if (!connection->done()) continue;
      const std::shared_ptr<DialledConnection> last = connection->shared_from_this();
      MutexLock lock(mutex_);
      connections_.erase(last);
      emptied_.NotifyAll();
    }
  }

  const Lane lane_;
  std::unique_ptr<grpc::CompletionQueue> queue_;  // null until the first dial
  std::thread thread_;
  Mutex mutex_;
  CondVar emptied_;
  std::set<std::shared_ptr<DialledConnection>> connections_ TROUPE_GUARDED_BY(mutex_);  // with operations in flight
};

}  // namespace

std::set<Lane> DefaultGrpcLanes() { return {Lane::kActors, Lane::kControl, Lane::kBulk, Lane::kBeats}; }

void DialWithGrpc(TcpTransport& transport, const std::set<Lane>& lanes) {
  for (const Lane lane : lanes) transport.SetDialer(lane, std::make_unique<GrpcDialer>(lane));
}

}  // namespace troupe
