// A gRPC server on loopback that answers the calls of coordination_api.h as a test says.
#ifndef TROUPE_CLIENTS_CPP_TESTS_FAKE_COORDINATION_NODE_H_
#define TROUPE_CLIENTS_CPP_TESTS_FAKE_COORDINATION_NODE_H_

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/mutex.h"
#include "troupe/kv/v1/coordination.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {

// One method of the fake: it records the requests, and answers them with a script.
template <typename Request, typename Response>
class FakeMethod {
 public:
  // `number` counts the method's calls from 0.
  using Script = std::function<grpc::Status(size_t number, const Request&, Response&)>;

  void Set(Script script) {
    const MutexLock lock(mutex_);
    script_ = std::move(script);
  }

  grpc::Status Serve(const Request& request, Response& response) {
    ReleasableMutexLock lock(mutex_);
    const size_t number = requests_.size();
    requests_.push_back(request);
    const Script script = script_;
    arrived_.NotifyAll();
    lock.Unlock();
    return script == nullptr ? grpc::Status(grpc::UNIMPLEMENTED, "") : script(number, request, response);
  }

  // Returns all requests so far, once there are at least so many.
  std::vector<Request> Requests(size_t at_least = 0) {
    const MutexLock lock(mutex_);
    EXPECT_TRUE(arrived_.WaitFor(mutex_, std::chrono::seconds(30),
                                 [&]() TROUPE_REQUIRES(mutex_) { return requests_.size() >= at_least; }));
    return requests_;
  }

 private:
  Mutex mutex_;
  CondVar arrived_;
  Script script_ TROUPE_GUARDED_BY(mutex_);
  std::vector<Request> requests_ TROUPE_GUARDED_BY(mutex_);
};

class FakeCoordinationNode {
 public:
  using ScanWriter = grpc::ServerWriter<kv::v1::ScanResponse>;
  using WatchWriter = grpc::ServerWriter<kv::v1::WatchResponse>;

  // The node's routes name `peer`, if there is one. A node's ID is its endpoint.
  explicit FakeCoordinationNode(std::string peer = "", const std::string& listen = "127.0.0.1:0")
      : peer_(std::move(peer)) {
    grpc::ServerBuilder builder;
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);  // as in a node
    builder.AddListeningPort(listen, grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(&kv_).RegisterService(&watches_).RegisterService(&leases_).RegisterService(&locks_);
    server_ = builder.BuildAndStart();
  }
  ~FakeCoordinationNode() { Stop(); }

  std::string endpoint() const { return absl::StrCat("127.0.0.1:", port_); }

  void Stop() {
    {
      const MutexLock lock(mutex_);
      stopping_ = true;
      stopped_.NotifyAll();
    }
    server_->Shutdown(std::chrono::system_clock::now());
  }

  // For scripts: gives no answer until the node stops, or for so long.
  grpc::Status Hang(std::chrono::milliseconds time = std::chrono::minutes(2)) {
    const MutexLock lock(mutex_);
    stopped_.WaitFor(mutex_, time, [this]() TROUPE_REQUIRES(mutex_) { return stopping_; });
    return {grpc::UNAVAILABLE, "stopping"};
  }

  // Who the node says it is. With kNone, it does not say.
  enum class Identity : uint8_t { kExpected, kForeign, kClone, kNone };
  std::atomic<Identity> identity = Identity::kExpected;

  FakeMethod<kv::v1::SessionRequest::Call, kv::v1::SessionResponse::Answer> session;
  FakeMethod<kv::v1::ListRequest, kv::v1::ListResponse> list;
  FakeMethod<kv::v1::ScanRequest, ScanWriter> scan;
  FakeMethod<kv::v1::DeleteRangeRequest, kv::v1::DeleteRangeResponse> delete_range;
  FakeMethod<kv::v1::WatchRequest, WatchWriter> watch;
  FakeMethod<kv::v1::GrantLeaseRequest, kv::v1::GrantLeaseResponse> grant;
  FakeMethod<kv::v1::KeepLeaseAliveRequest, kv::v1::KeepLeaseAliveResponse> keep_alive;
  FakeMethod<kv::v1::RevokeLeaseRequest, kv::v1::RevokeLeaseResponse> revoke;
  FakeMethod<kv::v1::DescribeLeaseRequest, kv::v1::DescribeLeaseResponse> describe;
  FakeMethod<kv::v1::AcquireLockRequest, kv::v1::AcquireLockResponse> acquire;
  FakeMethod<kv::v1::ReleaseLockRequest, kv::v1::ReleaseLockResponse> release;
  FakeMethod<kv::v1::ObserveLockRequest, kv::v1::ObserveLockResponse> observe;

 private:
  using Context = grpc::ServerContext;

  struct Kv final : kv::v1::KvService::Service {
    explicit Kv(FakeCoordinationNode& owner) : node(owner) {}
    grpc::Status List(Context*, const kv::v1::ListRequest* in, kv::v1::ListResponse* out) override {
      return node.list.Serve(*in, *out);
    }
    grpc::Status Scan(Context*, const kv::v1::ScanRequest* in, ScanWriter* out) override {
      return node.scan.Serve(*in, *out);
    }
    grpc::Status DeleteRange(Context*, const kv::v1::DeleteRangeRequest* in,
                             kv::v1::DeleteRangeResponse* out) override {
      return node.delete_range.Serve(*in, *out);
    }
    grpc::Status Session(Context*,
                         grpc::ServerReaderWriter<kv::v1::SessionResponse, kv::v1::SessionRequest>* stream) override {
      for (kv::v1::SessionRequest request; stream->Read(&request);) {
        kv::v1::SessionResponse response;
        kv::v1::Routes& routes = *response.mutable_routes();
        const std::string listed = node.identity == Identity::kForeign ? node.endpoint() : node.peer_;
        if (!listed.empty()) routes.add_nodes(listed);
        if (node.identity != Identity::kNone) {
          if (!listed.empty()) {
            routes.add_identities()->set_node_id(listed);
            routes.mutable_identities(0)->set_process_id("original");
          }
          routes.mutable_sender()->set_node_id(node.identity == Identity::kForeign ? "foreign" : node.endpoint());
          routes.mutable_sender()->set_process_id(node.identity == Identity::kClone ? "clone" : "original");
        }
        for (const auto& call : request.calls()) {
          auto& answer = *response.add_answers();
          answer.set_id(call.id());
          if (call.request_case() == kv::v1::SessionRequest::Call::REQUEST_NOT_SET) continue;
          if (grpc::Status status = node.session.Serve(call, answer); !status.ok()) return status;
        }
        stream->Write(response);
      }
      return grpc::Status::OK;
    }
    FakeCoordinationNode& node;
  };

  struct Watches final : kv::v1::WatchService::Service {
    explicit Watches(FakeCoordinationNode& owner) : node(owner) {}
    grpc::Status Watch(Context*, const kv::v1::WatchRequest* in, WatchWriter* out) override {
      return node.watch.Serve(*in, *out);
    }
    FakeCoordinationNode& node;
  };

  struct Leases final : kv::v1::LeaseService::Service {
    explicit Leases(FakeCoordinationNode& owner) : node(owner) {}
    grpc::Status Grant(Context*, const kv::v1::GrantLeaseRequest* in, kv::v1::GrantLeaseResponse* out) override {
      return node.grant.Serve(*in, *out);
    }
    grpc::Status KeepAlive(Context*, const kv::v1::KeepLeaseAliveRequest* in,
                           kv::v1::KeepLeaseAliveResponse* out) override {
      return node.keep_alive.Serve(*in, *out);
    }
    grpc::Status Revoke(Context*, const kv::v1::RevokeLeaseRequest* in, kv::v1::RevokeLeaseResponse* out) override {
      return node.revoke.Serve(*in, *out);
    }
    grpc::Status Describe(Context*, const kv::v1::DescribeLeaseRequest* in,
                          kv::v1::DescribeLeaseResponse* out) override {
      return node.describe.Serve(*in, *out);
    }
    FakeCoordinationNode& node;
  };

  struct Locks final : kv::v1::LockService::Service {
    explicit Locks(FakeCoordinationNode& owner) : node(owner) {}
    grpc::Status Acquire(Context*, const kv::v1::AcquireLockRequest* in, kv::v1::AcquireLockResponse* out) override {
      return node.acquire.Serve(*in, *out);
    }
    grpc::Status Release(Context*, const kv::v1::ReleaseLockRequest* in, kv::v1::ReleaseLockResponse* out) override {
      return node.release.Serve(*in, *out);
    }
    grpc::Status Observe(Context*, const kv::v1::ObserveLockRequest* in, kv::v1::ObserveLockResponse* out) override {
      return node.observe.Serve(*in, *out);
    }
    FakeCoordinationNode& node;
  };

  const std::string peer_;
  Mutex mutex_;
  CondVar stopped_;
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  Kv kv_{*this};
  Watches watches_{*this};
  Leases leases_{*this};
  Locks locks_{*this};
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_TESTS_FAKE_COORDINATION_NODE_H_
