// The client library over TLS, against scripted nodes. tests/process/cli/tls_cli_test.py has the refusals of real ones.
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <openssl/crypto.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "apps/certs/certs.h"
#include "clients/cpp/actor_client.h"
#include "clients/cpp/client.h"
#include "clients/cpp/placement_client.h"
#include "proto/rpc_status.h"
#include "troupe/actor/v1/actor.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;
using grpc::ServerContext;
using kv::v1::SessionRequest;
using kv::v1::SessionResponse;
using testing::HasSubstr;
using Stream = grpc::ServerReaderWriter<SessionResponse, SessionRequest>;

constexpr absl::Duration kTimeout = absl::Seconds(30);

// gRPC ends its threads in the background. One that ends after OpenSSL's exit handler leaks its error queue.
[[maybe_unused]] const int kKeepsOpenSsl = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

std::string TextOf(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Returns a new directory with a CA and certificates for n1 and admin.
std::string NewCerts(absl::Time now = absl::Now()) {
  std::string directory = testing::TempDir() + "/certs.XXXXXX";
  EXPECT_NE(mkdtemp(directory.data()), nullptr);
  EXPECT_TRUE(certs::Issue({.directory = directory, .nodes = {"n1"}}, now).ok());
  return directory;
}

std::string CertificateName(const ServerContext& context) {
  const auto names = context.auth_context()->FindPropertyValues("x509_common_name");
  return names.empty() ? "" : std::string(names.front().data(), names.front().size());
}

bool HasToken(const ServerContext& context, const std::string& token) {
  const auto found = context.client_metadata().find("authorization");
  return found != context.client_metadata().end() && found->second == "Bearer " + token;
}

grpc::Status Expired() { return {grpc::StatusCode::UNAUTHENTICATED, "expired"}; }

// Answers a get with the caller's certificate name and authorization. It has no ClusterService, as if it denied that.
class ScriptedNode final : public kv::v1::KvService::Service {
 public:
  struct Script {
    std::string host = "127.0.0.1";
    std::string leader;
    // Runs at the start of a session, with its number. An error ends the session.
    std::function<grpc::Status(Stream&, int)> on_session;
    absl::Status answer;
  };

  ScriptedNode(const std::string& certs, Script script) : script_(std::move(script)) {
    grpc::SslServerCredentialsOptions tls(GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY);
    tls.pem_root_certs = TextOf(certs + "/ca.crt");
    tls.pem_key_cert_pairs = {{TextOf(certs + "/n1.key"), TextOf(certs + "/n1.crt")}};
    grpc::ServerBuilder builder;
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);  // as in a node
    builder.AddListeningPort(script_.host + ":0", grpc::SslServerCredentials(tls), &port_);
    server_ = builder.RegisterService(this).RegisterService(&actors).BuildAndStart();
  }
  ~ScriptedNode() override { server_->Shutdown(std::chrono::system_clock::now()); }

  std::string endpoint() const { return absl::StrCat(script_.host, ":", port_); }

  grpc::Status List(ServerContext* context, const kv::v1::ListRequest*, kv::v1::ListResponse*) override {
    if (HasToken(*context, "old")) return Expired();
    return {grpc::StatusCode::UNIMPLEMENTED, CertificateName(*context)};
  }

  grpc::Status Session(ServerContext* context, Stream* stream) override {
    if (HasToken(*context, "old")) return Expired();
    const int number = ++sessions;
    if (script_.on_session != nullptr) {
      if (grpc::Status status = script_.on_session(*stream, number); !status.ok()) return status;
    }
    std::string caller = CertificateName(*context);
    for (const auto& [name, value] : context->client_metadata()) {
      if (name == "authorization") caller.append("|").append(value.data(), value.size());
    }
    for (SessionRequest request; stream->Read(&request);) {
      SessionResponse response;
      if (!script_.leader.empty()) {
        response.mutable_routes()->add_nodes(script_.leader);
        auto& shard = *response.mutable_routes()->add_shards();
        shard.set_last_slot(UINT16_MAX);
        shard.set_leader(1);
      }
      for (const auto& call : request.calls()) {
        ++calls;
        auto& answer = *response.add_answers();
        answer.set_id(call.id());
        if (call.has_get()) answer.mutable_get()->set_value(caller);
        if (call.has_set()) answer.mutable_set();
        if (call.has_increment()) answer.mutable_increment();
        if (!script_.answer.ok()) answer.set_error(EncodeStatus(script_.answer));
      }
      stream->Write(response);
    }
    return grpc::Status::OK;
  }

  struct Actors final : actor::v1::ActorService::Service {
    grpc::Status Ask(ServerContext*, const actor::v1::Call*, actor::v1::Reply*) override {
      ++asks;
      return {grpc::StatusCode::UNAUTHENTICATED, "who?"};
    }
    grpc::Status Lookup(ServerContext* context, const actor::v1::LookupRequest*, actor::v1::LookupResponse*) override {
      if (HasToken(*context, "old")) return Expired();
      return {grpc::StatusCode::PERMISSION_DENIED, CertificateName(*context)};
    }
    std::atomic<int> asks = 0;
  } actors;
  std::atomic<int> sessions = 0;
  std::atomic<int> calls = 0;

 private:
  const Script script_;
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

// Ends each session after its first request. A node sends a message first if it has admitted the session.
ScriptedNode::Script EndsSessions(bool admitted) {
  return {.on_session = [admitted](Stream& stream, int) {
    SessionRequest request;
    stream.Read(&request);
    if (admitted) stream.Write({});
    return grpc::Status(grpc::StatusCode::UNAUTHENTICATED, "revoked");
  }};
}

class TlsClientTest : public testing::Test {
 protected:
  const std::string certs_ = NewCerts();
  const ClientOptions anonymous_ = {.tls_ca = certs_ + "/ca.crt", .ordered_endpoints = true};
};

TEST_F(TlsClientTest, PresentsItsCertificateAndToken) {
  ScriptedNode node(certs_, {});
  Client client({node.endpoint()}, {certs_ + "/ca.crt", certs_ + "/admin.crt", certs_ + "/admin.key", "t0ken"});
  EXPECT_EQ(client.Get("k", kTimeout).Wait().value().value, "admin|Bearer t0ken");
}

TEST_F(TlsClientTest, ATokenAloneStillMeansTls) {
  ScriptedNode node(certs_, {});
  Client client({node.endpoint()}, {.token = "t0ken"});
  EXPECT_THAT(client.Get("k", kTimeout).Wait().status().ToString(), HasSubstr("which this system does not trust"));
}

TEST_F(TlsClientTest, EveryClientReportsBadOptionsAndFailedHandshakes) {
  ScriptedNode node(certs_, {});
  const std::vector<std::pair<ClientOptions, std::string>> cases = {
      {{.token = "a\nb"}, "INVALID_ARGUMENT: the token"},
      {{.tls_ca = certs_ + "/none"}, "INVALID_ARGUMENT: cannot read the CA file"},
      {{.tls_cert = certs_ + "/admin.crt", .tls_key = certs_ + "/n1.key"}, "does not belong to the certificate"},
      {{.tls_ca = NewCerts() + "/ca.crt"}, "the node's certificate is from another CA"}};
  for (const auto& [options, error] : cases) {
    Client client({node.endpoint()}, options);
    ActorClient actors({node.endpoint()}, options);
    PlacementClient placement({node.endpoint()}, options);
    for (const absl::Status& status :
         {client.Set("k", "v", {}, kTimeout).Wait().status(), client.List({}, kTimeout).status(),
          client.IncrementWithTtl("k", 1, kTimeout, kTimeout).Wait().status(),
          actors.AskJson("a", "M", "{}").Wait().status(), placement.GetPlacement(kTimeout).status()}) {
      EXPECT_THAT(status.ToString(), HasSubstr(error));
      EXPECT_EQ(TlsHandshakeFailed(status), CheckClientOptions(options).ok()) << status;
      EXPECT_FALSE(OutcomeUnknown(status)) << status;
    }
  }
}

TEST_F(TlsClientTest, SaysThatANodesCertificateHasExpired) {
  const std::string old = NewCerts(absl::Now() - absl::Hours(24 * 400));
  ScriptedNode node(old, {});
  Client client({node.endpoint()}, {.tls_ca = old + "/ca.crt"});
  EXPECT_THAT(client.Get("k", kTimeout).Wait().status().ToString(), HasSubstr("the node's certificate expired on 20"));
}

TEST_F(TlsClientTest, NewConnectionsUseChangedFilesUnlessTheyAreInvalid) {
  ScriptedNode node(certs_, {});
  const std::string ca = NewCerts() + "/ca.crt";
  Client client({node.endpoint()}, {.tls_ca = ca});
  EXPECT_TRUE(TlsHandshakeFailed(client.Get("k", kTimeout).Wait().status()));
  fs::copy(certs_ + "/ca.crt", ca, fs::copy_options::overwrite_existing);
  EXPECT_EQ(client.Get("k", kTimeout).Wait().status(), absl::OkStatus());
  // A listing has a connection of its own. The node does not implement it.
  std::ofstream(ca) << "half written";
  EXPECT_EQ(client.List({}, kTimeout).status().code(), absl::StatusCode::kUnimplemented);
}

TEST_F(TlsClientTest, OpenConnectionsAreReplacedWhenTheFilesChangeAndNoCallFails) {
  // The first session answers nothing, so a write is in flight when it is replaced.
  std::atomic<bool> has_write = false;
  ScriptedNode node(certs_, {.on_session = [&](Stream& stream, int number) {
                      for (SessionRequest request; number == 1 && stream.Read(&request);) has_write = true;
                      return grpc::Status::OK;
                    }});
  const ClientOptions options = {certs_ + "/ca.crt", certs_ + "/admin.crt", certs_ + "/admin.key", ""};
  Client client({node.endpoint()}, options);
  ActorClient actors({node.endpoint()}, options);
  const auto both_present = [&](const char* name) {
    const absl::Status list = client.List({}, kTimeout).status();
    const absl::Status lookup = actors.Lookup("a", {}).Wait().status();
    return absl::StartsWith(list.message(), name) && absl::StartsWith(lookup.message(), name);
  };
  auto write = client.Set("k", "v", {}, kTimeout);
  const absl::Time deadline = absl::Now() + kTimeout;
  while (!both_present("admin") || !has_write) ASSERT_LT(absl::Now(), deadline);
  fs::copy(certs_ + "/n1.crt", options.tls_cert, fs::copy_options::overwrite_existing);
  fs::copy(certs_ + "/n1.key", options.tls_key, fs::copy_options::overwrite_existing);
  while (!both_present("n1")) ASSERT_LT(absl::Now(), deadline);
  EXPECT_EQ(client.Get("k", kTimeout).Wait().value().value, "n1");
  EXPECT_EQ(std::move(write).Wait().status(), absl::OkStatus());
  EXPECT_EQ(node.sessions, 2);
}

TEST_F(TlsClientTest, TheFirstCallAfterATokenFileIsReplacedSucceeds) {
  ScriptedNode node(certs_, {});
  const ClientOptions options = {.tls_ca = certs_ + "/ca.crt", .token_file = certs_ + "/token"};
  std::ofstream(options.token_file) << "old\n";
  Client keys({node.endpoint()}, options), lists({node.endpoint()}, options);
  ActorClient actors({node.endpoint()}, options);
  EXPECT_EQ(keys.Get("k", kTimeout).Wait().status(), absl::UnauthenticatedError("expired"));
  // The second calls have just looked at the file, so the next ones start with the old token.
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(lists.List({}, kTimeout).status(), absl::UnauthenticatedError("expired"));
    EXPECT_TRUE(absl::IsUnauthenticated(actors.Lookup("a", {}).Wait().status()));
  }
  std::ofstream(options.token_file) << "new\n";
  EXPECT_TRUE(absl::IsUnimplemented(lists.List({}, kTimeout).status()));
  EXPECT_TRUE(absl::IsPermissionDenied(actors.Lookup("a", {}).Wait().status()));
  EXPECT_EQ(keys.Get("k", kTimeout).Wait().value().value, "|Bearer new");
  // A file that is being written does not replace the token.
  std::ofstream(options.token_file) << "";
  EXPECT_TRUE(absl::IsUnimplemented(keys.List({}, kTimeout).status()));
}

TEST_F(TlsClientTest, GoesOnThroughItsEndpointIfTheLeadersAddressIsNotInItsCertificate) {
  ScriptedNode leader(certs_, {.host = "127.0.0.2"});
  ScriptedNode node(certs_, {.leader = leader.endpoint()});
  Client client({node.endpoint()}, anonymous_);
  for (int i = 0; i < 20; ++i) ASSERT_EQ(client.Set("k", "v", {}, kTimeout).Wait().status(), absl::OkStatus());
  EXPECT_EQ(leader.sessions, 0);
  Client direct({leader.endpoint()}, anonymous_);
  EXPECT_THAT(direct.Get("k", kTimeout).Wait().status().ToString(),
              HasSubstr("not valid for 127.0.0.2, but for n1, localhost, 127.0.0.1, ::1"));
}

TEST_F(TlsClientTest, DoesNotRetryADeniedCall) {
  ScriptedNode node(certs_, {.answer = absl::PermissionDeniedError("not yours")});
  Client client({node.endpoint()}, anonymous_);
  EXPECT_EQ(client.Set("k", "v", {}, kTimeout).Wait().status(), absl::PermissionDeniedError("not yours"));
  EXPECT_EQ(node.calls, 1);
}

TEST_F(TlsClientTest, AWriteOnASessionThatWasNeverAdmittedIsNotDone) {
  ScriptedNode node(certs_, EndsSessions(/*admitted=*/false)), other(certs_, {});
  Client client({node.endpoint(), other.endpoint()}, anonymous_);
  EXPECT_EQ(client.Set("k", "v", {}, kTimeout).Wait().status(), absl::UnauthenticatedError("revoked"));
  EXPECT_EQ(node.sessions + other.sessions, 1);
}

TEST_F(TlsClientTest, AWriteOnARevokedSessionHasAnUnknownOutcome) {
  ScriptedNode node(certs_, EndsSessions(/*admitted=*/true));
  Client client({node.endpoint()}, anonymous_);
  const absl::Status status = client.Set("k", "v", {}, kTimeout).Wait().status();
  EXPECT_TRUE(OutcomeUnknown(status)) << status;
  EXPECT_THAT(status.ToString(), HasSubstr("revoked"));
  EXPECT_EQ(client.Get("k", kTimeout).Wait().status(), absl::UnauthenticatedError("revoked"));
  EXPECT_EQ(node.sessions, 2);
}

TEST_F(TlsClientTest, PausesBetweenSessionsWhileThePolicyIsStale) {
  const auto stale_twice = [](Stream&, int number) {
    return number <= 2 ? grpc::Status(grpc::StatusCode::UNAVAILABLE, "stale") : grpc::Status::OK;
  };
  ScriptedNode node(certs_, {.on_session = stale_twice});
  Client client({node.endpoint()}, anonymous_);
  const absl::Time start = absl::Now();
  EXPECT_EQ(client.Get("k", kTimeout).Wait().status(), absl::OkStatus());
  EXPECT_GE(absl::Now() - start, absl::Milliseconds(190));
}

TEST_F(TlsClientTest, ARefusedActorCallIsNotDeliveredAndNotRetried) {
  ScriptedNode node(certs_, {}), other(certs_, {});
  ActorClient client({node.endpoint(), other.endpoint()}, anonymous_);
  const absl::Status status = client.AskJson("a", "M", "{}").Wait().status();
  EXPECT_EQ(status.message(), "who?; the message was not delivered");
  EXPECT_EQ(ActorApi::CallErrorOf(status).delivery(), actor::v1::CallError::NOT_DELIVERED);
  EXPECT_EQ(node.actors.asks + other.actors.asks, 1);
}

}  // namespace
}  // namespace troupe
