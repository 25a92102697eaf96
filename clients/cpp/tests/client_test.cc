// The client beside nodes that do as the test says. tests/process has it beside real ones.
#include "clients/cpp/client.h"

#include <arpa/inet.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <deque>
#include <functional>
#include <optional>
#include <thread>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "kvstore/keyspace/slots.h"
#include "proto/rpc_status.h"
#include "tools/test_wait.h"
#include "troupe/actor/v1/actor.grpc.pb.h"
#include "troupe/cluster/v1/cluster.grpc.pb.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

constexpr absl::Duration kTimeout = absl::Seconds(5);

using Call = kv::v1::SessionRequest::Call;
using Answer = kv::v1::SessionResponse::Answer;

// A node that answers each call of a session as the test says, or not at all.
class FakeNode final : public kv::v1::KvService::Service {
 public:
  using OnCall = std::function<std::optional<Answer>(const Call&)>;

  explicit FakeNode(OnCall on_call) : on_call_(std::move(on_call)) {
    grpc::ServerBuilder builder;
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);  // as in a node
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
  }
  ~FakeNode() override { Die(); }

  // Breaks its connections and closes its port.
  void Die() { server_->Shutdown(std::chrono::system_clock::now()); }

  std::string endpoint() const { return absl::StrCat("127.0.0.1:", port_); }
  // The calls that have come so far.
  std::vector<Call> calls() {
    MutexLock lock(mutex_);
    return calls_;
  }
  void AwaitCalls(size_t count) {
    MutexLock lock(mutex_);
    EXPECT_TRUE(came_.WaitFor(mutex_, std::chrono::seconds(10),
                              [&]() TROUPE_REQUIRES(mutex_) { return calls_.size() >= count; }));
  }
  // Says with its next answer that this node leads everything.
  void TellLeader(const std::string& address) {
    MutexLock lock(mutex_);
    routes_.emplace();
    routes_->set_epoch(7);
    routes_->add_nodes(address);
    routes_->add_identities()->set_node_id(address);
    routes_->add_shards()->set_last_slot(65535);
    routes_->mutable_shards(0)->set_leader(1);
  }

  // The same for two shards, each with its leader's place in `nodes` and its term.
  void TellRoutes(const std::vector<std::string>& nodes, std::pair<int, int> low, std::pair<int, int> high) {
    MutexLock lock(mutex_);
    routes_.emplace();
    for (const std::string& address : nodes) {
      routes_->add_nodes(address);
      routes_->add_identities()->set_node_id(address);
    }
    for (const auto& [leader, term] : {low, high}) {
      kv::v1::Routes::Shard& shard = *routes_->add_shards();
      shard.set_last_slot(routes_->shards_size() * 32768 - 1);
      shard.set_leader(leader);
      shard.set_term(term);
    }
  }

  // Has keys without end.
  grpc::Status Scan(grpc::ServerContext*, const kv::v1::ScanRequest*,
                    grpc::ServerWriter<kv::v1::ScanResponse>* writer) override {
    kv::v1::ScanResponse page;
    for (int i = 0; i < 100; ++i) page.add_entries()->set_key("k");
    while (writer->Write(page)) continue;
    return grpc::Status::OK;
  }

  grpc::Status Session(grpc::ServerContext*,
                       grpc::ServerReaderWriter<kv::v1::SessionResponse, kv::v1::SessionRequest>* stream) override {
    kv::v1::SessionRequest request;
    while (stream->Read(&request)) {
      kv::v1::SessionResponse response;
      for (const Call& call : request.calls()) {
        if (call.request_case() == Call::REQUEST_NOT_SET) {
          response.mutable_routes()->mutable_sender()->set_node_id(endpoint());
          response.add_answers()->set_id(call.id());
          continue;
        }
        {
          MutexLock lock(mutex_);
          calls_.push_back(call);
          came_.NotifyAll();
          if (routes_.has_value()) *response.mutable_routes() = *routes_;
        }
        std::optional<Answer> answer = on_call_(call);
        if (!answer.has_value()) continue;
        answer->set_id(call.id());
        *response.add_answers() = *std::move(answer);
      }
      if (response.answers_size() > 0) stream->Write(response);
    }
    return grpc::Status::OK;
  }

 private:
  const OnCall on_call_;
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
  Mutex mutex_;
  CondVar came_;
  std::vector<Call> calls_ TROUPE_GUARDED_BY(mutex_);
  std::optional<kv::v1::Routes> routes_ TROUPE_GUARDED_BY(mutex_);
};

// Gets have this value, and sets are done.
FakeNode::OnCall Serves(std::string value) {
  return [value](const Call& call) {
    Answer answer;
    if (call.has_get()) answer.mutable_get()->set_value(value);
    if (call.has_get()) answer.mutable_get()->set_version(2);
    if (call.has_set()) answer.mutable_set()->set_shard(11);
    return answer;
  };
}

Answer ErrorOf(const absl::Status& status) {
  Answer answer;
  answer.set_error(EncodeStatus(status));
  return answer;
}

// Refuses the first calls, and serves the others.
FakeNode::OnCall Refuses(int calls, const absl::Status& status) {
  return [calls, status](const Call& call) mutable { return calls-- > 0 ? ErrorOf(status) : *Serves("v")(call); };
}

std::optional<Answer> SaysNothing(const Call&) { return std::nullopt; }

// A port that nothing listens at, because a socket of ours holds it without listening.
class DeadPort {
 public:
  DeadPort() : socket_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    EXPECT_EQ(bind(socket_, reinterpret_cast<sockaddr*>(&address), size), 0);
    EXPECT_EQ(getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &size), 0);
    port_ = ntohs(address.sin_port);
  }
  ~DeadPort() { close(socket_); }

  // The port accepts connections from now on, but says nothing.
  void Listen() { EXPECT_EQ(listen(socket_, 8), 0); }
  std::string endpoint() const { return absl::StrCat("127.0.0.1:", port_); }

 private:
  const int socket_;
  int port_ = 0;
};

TEST(ClientTest, CarriesBytesThereAndBack) {
  FakeNode node(Serves(std::string("a\0\xff", 3)));
  Client client({node.endpoint()});
  const absl::StatusOr<KvApi::KeyValue> entry = client.Get("k").Wait();
  ASSERT_TRUE(entry.ok()) << entry.status();
  EXPECT_EQ(entry->value, std::string("a\0\xff", 3));
  EXPECT_EQ(entry->version, 2);
  const absl::StatusOr<KvApi::Written> written =
      client.Set("\xfe", "new", {.condition = Condition::IfVersion(41)}).Wait();
  ASSERT_TRUE(written.ok()) << written.status();
  EXPECT_EQ(written->shard, 11);
  EXPECT_EQ(node.calls().back().set().key(), "\xfe");
  EXPECT_EQ(node.calls().back().set().condition().version(), 41);
}

TEST(ClientTest, TellsTheKeyStateThatComesWithANo) {
  kv::v1::KeyState state;
  state.set_exists(true);
  state.set_value("red");
  state.set_value_size(3);
  absl::Status no = absl::FailedPreconditionError("differs");
  no.SetPayload("type.googleapis.com/troupe.kv.v1.KeyState", absl::Cord(state.SerializeAsString()));
  FakeNode node([&](const Call&) { return ErrorOf(no); });
  Client client({node.endpoint()});
  const absl::Status status = client.Get("k").Wait().status();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
  ASSERT_TRUE(KeyStateOf(status).has_value());
  EXPECT_EQ(KeyStateOf(status)->value, "red");
}

TEST(ClientTest, ManyCallsAtOnceShareMessagesAndEachGetsItsOwnAnswer) {
  FakeNode node([](const Call& call) {
    Answer answer;
    answer.mutable_get()->set_value(call.get().key());
    return answer;
  });
  Client client({node.endpoint()});
  std::vector<Future<KvApi::KeyValue>> entries;
  for (int i = 0; i < 3000; ++i) entries.push_back(client.Get(absl::StrCat(i)));
  for (int i = 0; i < 3000; ++i) ASSERT_EQ(std::move(entries[static_cast<size_t>(i)]).Wait()->value, absl::StrCat(i));
}

TEST(ClientTest, AWriteThatIsRefusedForNowIsSentAgainUnderItsId) {
  absl::Status busy = absl::ResourceExhaustedError("too much is waiting");
  internal::v1::RetryInfo hint;
  hint.mutable_retry_delay()->set_nanos(50'000'000);
  busy.SetPayload("type.googleapis.com/google.rpc.RetryInfo", absl::Cord(hint.SerializeAsString()));
  for (const absl::Status& status : {absl::UnavailableError("no leader"), absl::UnknownError("?"), busy}) {
    FakeNode node(Refuses(2, status));
    Client client({node.endpoint()});
    const absl::Time begin = absl::Now();
    EXPECT_TRUE(client.Set("k", "v").Wait().ok()) << status;
    if (absl::IsResourceExhausted(status)) {
      EXPECT_GE(absl::Now() - begin, absl::Milliseconds(50)) << "the hint was not obeyed";
    }
    ASSERT_EQ(node.calls().size(), 3);
    EXPECT_EQ(node.calls()[0].set().request_id().SerializeAsString(),
              node.calls()[2].set().request_id().SerializeAsString());
  }
}

TEST(ClientTest, WhatWillNeverSucceedIsNotSentAgain) {
  for (const absl::Status& status : {absl::ResourceExhaustedError("far too large"), absl::InvalidArgumentError("no")}) {
    FakeNode node(Refuses(100, status));
    Client client({node.endpoint()});
    EXPECT_EQ(client.Set("k", "v").Wait().status().code(), status.code());
    EXPECT_EQ(node.calls().size(), 1);
  }
}

TEST(ClientTest, ARefusalAfterATryWithoutAnAnswerLeavesItUnknownWhetherTheWriteWasDone) {
  FakeNode node([tries = 0](const Call&) mutable {
    return ErrorOf(++tries == 1 ? absl::UnknownError("the connection was lost")
                                : absl::UnavailableError("there is no leader; nothing was done"));
  });
  Client client({node.endpoint()});
  const absl::Status status = client.Set("k", "v", {}, absl::Milliseconds(500)).Wait().status();
  EXPECT_TRUE(OutcomeUnknown(status)) << status;
  EXPECT_GT(node.calls().size(), 1);
}

TEST(ClientTest, TheWritesOfABatchThatWereRefusedForNowAreSentAgainUnderTheirId) {
  FakeNode node([tries = 0](const Call& call) mutable {
    Answer answer;
    ++tries;
    for (int i = 0; i < call.batch_write().writes_size(); ++i) {
      const bool refused = i == 1 && tries == 1;
      answer.mutable_batch_write()->add_outcomes()->set_code(refused ? absl::UnavailableError("").raw_code() : 0);
    }
    return answer;
  });
  Client client({node.endpoint()});
  const auto ends = client.WriteEach({{"a", "1"}, {"b", "2"}}).Wait();
  ASSERT_TRUE(ends.ok()) << ends.status();
  EXPECT_TRUE(ends->at(0).ok() && ends->at(1).ok());
  ASSERT_EQ(node.calls().size(), 2);
  EXPECT_EQ(node.calls()[0].batch_write().SerializeAsString(), node.calls()[1].batch_write().SerializeAsString());
}

TEST(ClientTest, ABatchThatIsPartlyDoneIsNeverCalledUndone) {
  FakeNode node([tries = 0](const Call&) mutable {
    if (++tries > 1) return ErrorOf(absl::UnavailableError("there is no leader; nothing was done"));
    Answer answer;
    answer.mutable_batch_write()->add_outcomes();
    answer.mutable_batch_write()->add_outcomes()->set_code(absl::UnavailableError("").raw_code());
    return answer;
  });
  Client client({node.endpoint()});
  const auto ends = client.WriteEach({{"a", "1"}, {"b", "2"}}, absl::Milliseconds(500)).Wait();
  ASSERT_TRUE(ends.ok()) << ends.status();
  EXPECT_TRUE(OutcomeUnknown(ends->at(0).status())) << ends->at(0).status();
}

TEST(ClientTest, AScanEndsWhenItsCallerHasSeenEnough) {
  FakeNode node(Serves("v"));
  Client client({node.endpoint()});
  int seen = 0;
  EXPECT_TRUE(client
                  .Scan(
                      {}, [&](const KvApi::KeyValue&) { return ++seen < 5; }, kTimeout)
                  .ok());
  EXPECT_EQ(seen, 5);
  EXPECT_TRUE(client
                  .Scan(
                      {}, [&](const KvApi::KeyValue&) { return ++seen < 1005; }, kTimeout)
                  .ok());
  EXPECT_EQ(seen, 1005);
}

TEST(ClientTest, ACallThatIsLargerThanAMessageMayBeHarmsNoOther) {
  FakeNode node(Serves("v"));
  Client client({node.endpoint()});
  std::vector<KvApi::Write> writes;
  for (int i = 0; i < 5; ++i) writes.push_back({absl::StrCat("{x}", i), std::string(1 << 20, 'x')});
  EXPECT_TRUE(absl::IsInvalidArgument(client.WriteTogether(writes).Wait().status()));
  EXPECT_TRUE(client.Get("k").Wait().ok());
  EXPECT_EQ(node.calls().size(), 1);
}

TEST(ClientTest, WhenANodeFreezesAnotherGetsTheSameWrite) {
  FakeNode frozen(SaysNothing), other(Serves("v"));
  Client client({frozen.endpoint(), other.endpoint()}, {.ordered_endpoints = true});
  EXPECT_TRUE(client.Set("k", "v").Wait().ok());
  ASSERT_EQ(frozen.calls().size(), 1);
  EXPECT_EQ(frozen.calls()[0].set().request_id().SerializeAsString(),
            other.calls()[0].set().request_id().SerializeAsString());
}

TEST(ClientTest, AWaitingCallHasItsWholeTimeoutAndOneAttemptAtEachNode) {
  FakeNode a(SaysNothing), b(SaysNothing);
  Client client({a.endpoint(), b.endpoint()}, {.ordered_endpoints = true});
  EXPECT_TRUE(OutcomeUnknown(client.Set("k", "v", {}, absl::Seconds(2)).Wait().status()));
  ASSERT_EQ(a.calls().size(), 1);
  EXPECT_EQ(b.calls().size(), 1);
  EXPECT_GT(a.calls()[0].timeout_ms(), 1000);
}

TEST(ClientTest, AWriteThatWaitedAndWasRefusedEverywhereHasAKnownOutcome) {
  const absl::Status overloaded = WithRetryHint(absl::ResourceExhaustedError("nothing was done"));
  FakeNode other([&](const Call&) { return ErrorOf(overloaded); });
  FakeNode slow([&](const Call&) {
    other.AwaitCalls(1);
    return ErrorOf(overloaded);
  });
  Client client({slow.endpoint(), other.endpoint()}, {.ordered_endpoints = true});
  const absl::Status status = client.Set("k", "v", {}, absl::Seconds(2)).Wait().status();
  EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted) << status;
}

// A discovered node gets calls only once its connection is ready.
void AwaitServedBy(Client& client, const std::string& key, const std::string& value) {
  const absl::Time deadline = absl::Now() + kTimeout;
  while (client.Get(key).Wait()->value != value) ASSERT_LT(absl::Now(), deadline);
}

TEST(ClientTest, CallsGoToTheNodeThatLeads) {
  FakeNode leader(Serves("of the leader")), other(Serves("of another"));
  other.TellLeader(leader.endpoint());
  Client client({other.endpoint()});
  EXPECT_EQ(client.Get("k").Wait()->value, "of another");
  AwaitServedBy(client, "k", "of the leader");
  EXPECT_EQ(client.Get("k").Wait()->value, "of the leader");
  leader.Die();
  EXPECT_EQ(client.Get("k").Wait()->value, "of another");
}

std::string KeyOfShard(int shard) {
  std::string key = "k";
  while (SlotOf(key) / 32768 != shard) key += "k";
  return key;
}

TEST(ClientTest, TheRoutesOfSeveralNodesAreMergedByTerm) {
  FakeNode first(Serves("first")), second(Serves("second"));
  const std::vector<std::string> nodes = {first.endpoint(), second.endpoint()};
  first.TellRoutes(nodes, {1, 5}, {2, 5});
  Client client({first.endpoint()});
  EXPECT_EQ(client.Get(KeyOfShard(0)).Wait()->value, "first");
  AwaitServedBy(client, KeyOfShard(1), "second");
  const auto leader_after = [&](std::pair<int, int> word_of_second) {
    second.TellRoutes(nodes, word_of_second, {2, 5});
    EXPECT_EQ(client.Get(KeyOfShard(1)).Wait()->value, "second");
    return client.Get(KeyOfShard(0)).Wait()->value;
  };
  EXPECT_EQ(leader_after({0, 0}), "first") << "an unknown leader";
  EXPECT_EQ(leader_after({2, 4}), "first") << "an older term";
  EXPECT_EQ(leader_after({2, 6}), "second");
}

TEST(ClientTest, ANodeThatHasLeftIsReplacedByANewOne) {
  FakeNode leaving(Serves("leaving")), joined(Serves("joined"));
  leaving.TellRoutes({leaving.endpoint()}, {1, 1}, {1, 1});
  Client client({leaving.endpoint()});
  EXPECT_EQ(client.Get("k").Wait()->value, "leaving");
  leaving.TellRoutes({joined.endpoint()}, {0, 0}, {0, 0});
  EXPECT_EQ(client.Get("k").Wait()->value, "leaving");
  EXPECT_EQ(client.Get("k").Wait()->value, "joined");
}

TEST(ClientTest, NothingThereIsSaidAtOnceAndByName) {
  DeadPort dead;
  Client client({dead.endpoint()});
  const absl::Time begin = absl::Now();
  const absl::Status status = client.Set("k", "v").Wait().status();
  EXPECT_TRUE(NoNodeAnswered(status)) << status;
  EXPECT_FALSE(OutcomeUnknown(status));
  EXPECT_EQ(status.message(), absl::StrCat("no node answers at ", dead.endpoint(), " (connection refused)"));
  EXPECT_LT(absl::Now() - begin, absl::Seconds(1));
}

TEST(ClientTest, APortThatSaysNothingUsesUpTheTimeoutAndNoMore) {
  DeadPort silent;
  silent.Listen();
  Client client({silent.endpoint()});
  const absl::Time begin = absl::Now();
  const absl::Status status = client.Get("k", absl::Milliseconds(300)).Wait().status();
  EXPECT_TRUE(NoNodeAnswered(status)) << status;
  EXPECT_LT(absl::Now() - begin, absl::Seconds(2));
}

TEST(ClientTest, GoesToTheNextEndpointWhenOneCannotBeReached) {
  DeadPort dead, silent;
  silent.Listen();
  FakeNode node(Serves("v"));
  Client client({dead.endpoint(), silent.endpoint(), node.endpoint()}, {.ordered_endpoints = true});
  EXPECT_TRUE(client.Get("k", absl::Seconds(2)).Wait().ok());
  // The client stays with the node that answered: the silent one would take 5 s of this call's time before it is given
  // up.
  const absl::Time begin = absl::Now();
  EXPECT_TRUE(client.Get("k", absl::Seconds(10)).Wait().ok());
  EXPECT_LT(absl::Now() - begin, absl::Seconds(3));
}

TEST(ClientTest, WhenItsNodeDiesCallsGoOnAtTheNext) {
  FakeNode first(Serves("of the first")), second(Serves("of the second")), silent(SaysNothing);
  Client client({first.endpoint(), second.endpoint()}, {.ordered_endpoints = true});
  ASSERT_EQ(client.Get("k").Wait()->value, "of the first");
  first.Die();
  EXPECT_EQ(client.Get("k").Wait()->value, "of the second");
  EXPECT_TRUE(client.Set("k", "v").Wait().ok());
}

TEST(ClientTest, ALateAnswerIsDeadlineExceededWithAnUnknownOutcome) {
  FakeNode slow(SaysNothing);
  Client client({slow.endpoint()});
  const absl::Status status = client.Set("k", "v", {}, absl::Milliseconds(300)).Wait().status();
  EXPECT_EQ(status.code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(status.message(), absl::StrCat("no answer from ", slow.endpoint(), " within 300ms"));
  EXPECT_TRUE(OutcomeUnknown(status));
}

TEST(ClientTest, AWriteWhoseNodeIsGoneForGoodHasAnUnknownOutcome) {
  FakeNode node(SaysNothing);
  Client client({node.endpoint()});
  Future<KvApi::Written> written = client.Set("k", "v", {}, absl::Seconds(1));
  node.AwaitCalls(1);
  node.Die();
  const absl::Status status = std::move(written).Wait().status();
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable) << status;
  EXPECT_TRUE(OutcomeUnknown(status)) << status;
  EXPECT_FALSE(NoNodeAnswered(status)) << status;
}

TEST(ClientTest, CancelEndsTheCallsUnderWayAndOnlyThose) {
  FakeNode node([](const Call& call) { return call.get().key() == "slow" ? std::nullopt : Serves("v")(call); });
  Client client({node.endpoint()});
  Future<KvApi::KeyValue> slow = client.Get("slow", absl::Seconds(60));
  node.AwaitCalls(1);
  EXPECT_FALSE(client.AwaitCalls(absl::Milliseconds(10)));
  client.CancelCalls();
  EXPECT_EQ(std::move(slow).Wait().status().code(), absl::StatusCode::kCancelled);
  EXPECT_TRUE(client.AwaitCalls(absl::Seconds(1)));
  EXPECT_TRUE(client.Get("k").Wait().ok());
}

TEST(ClientTest, AClientThatGoesEndsItsCalls) {
  FakeNode node(SaysNothing);
  auto client = std::make_unique<Client>(std::vector{node.endpoint()});
  Future<KvApi::KeyValue> slow = client->Get("slow", absl::Seconds(60));
  node.AwaitCalls(1);
  client.reset();
  EXPECT_EQ(std::move(slow).Wait().status().code(), absl::StatusCode::kCancelled);
}

// A node that answers with the members and the actors that the test has set.
class FakeClusterNode final : public cluster::v1::ClusterService::Service, public actor::v1::ActorService::Service {
 public:
  FakeClusterNode() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(static_cast<cluster::v1::ClusterService::Service*>(this));
    builder.RegisterService(static_cast<actor::v1::ActorService::Service*>(this));
    server_ = builder.BuildAndStart();
  }

  std::string endpoint() const { return absl::StrCat("127.0.0.1:", port_); }

  grpc::Status ListMembers(grpc::ServerContext*, const cluster::v1::ListMembersRequest*,
                           cluster::v1::ListMembersResponse* response) override {
    ++members_asked;
    if (!refusals.empty()) {
      const absl::Status why = refusals.front();
      refusals.pop_front();
      return {static_cast<grpc::StatusCode>(why.raw_code()), std::string(why.message()), EncodeStatus(why)};
    }
    *response = members;
    return grpc::Status::OK;
  }

  grpc::Status ListActors(grpc::ServerContext*, const actor::v1::ListActorsRequest* request,
                          actor::v1::ListActorsResponse* response) override {
    asked = *request;
    *response = actors;
    return grpc::Status::OK;
  }

  std::deque<absl::Status> refusals;  // the first answers to ListMembers
  std::atomic<int> members_asked = 0;
  cluster::v1::ListMembersResponse members;
  actor::v1::ListActorsRequest asked;
  actor::v1::ListActorsResponse actors;

 private:
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

TEST(ClientTest, MembersComeWithTheirStatesAndWhoseViewItIs) {
  FakeClusterNode node;
  node.members.set_asked("n2");
  for (int state : {1, 2, 3, 4, 9}) {
    node.members.add_members()->set_state(static_cast<cluster::v1::MemberState>(state));
  }
  cluster::v1::MemberInfo& first = *node.members.mutable_members(0);
  first.set_name("n1");
  first.set_address("h:1");
  first.set_node_id("id");
  first.set_generation(7);
  first.set_incarnation(3);
  first.mutable_since()->set_seconds(2);
  first.mutable_since()->set_nanos(500'000'000);
  Client client({node.endpoint()});

  const absl::StatusOr<KvApi::MemberList> list = client.ListMembers(kTimeout);

  ASSERT_TRUE(list.ok()) << list.status();
  EXPECT_EQ(list->asked, "n2");
  std::string states;
  for (const KvApi::MemberView& member : list->members) absl::StrAppend(&states, member.state, " ");
  EXPECT_EQ(states, "alive suspect dead left unknown ");
  const KvApi::MemberView& member = list->members[0];
  EXPECT_EQ(absl::StrCat(member.name, " ", member.address, " ", member.node_id), "n1 h:1 id");
  EXPECT_EQ(member.generation, 7);
  EXPECT_EQ(member.incarnation, 3);
  EXPECT_EQ(member.since, absl::Milliseconds(2500));
}

TEST(ClientTest, AQuestionThatANodeRefusesGoesToTheNextOrComesAgainInAMoment) {
  FakeClusterNode stops, busy;
  stops.refusals = {absl::UnavailableError("this node is stopping; nothing was done")};
  busy.refusals = {WithRetryHint(absl::ResourceExhaustedError("too much waits here"))};
  Client client({stops.endpoint(), busy.endpoint()}, {.ordered_endpoints = true});
  EXPECT_TRUE(client.ListMembers(kTimeout).ok());
  EXPECT_EQ(stops.members_asked, 1);
  EXPECT_EQ(busy.members_asked, 2);
}

TEST(ClientTest, CancelEndsAQuestionThatWaitsForABusyNode) {
  FakeClusterNode busy;
  busy.refusals.assign(100'000, WithRetryHint(absl::ResourceExhaustedError("too much waits here")));
  Client client({busy.endpoint()});
  absl::Status end;
  std::thread asks([&] { end = client.ListMembers(absl::Hours(1)).status(); });
  YieldUntil("the members were asked for again", [&] { return busy.members_asked >= 2; });
  client.CancelCalls();
  asks.join();
  EXPECT_TRUE(absl::IsCancelled(end)) << end;
}

TEST(ClientTest, ActorsAreAskedForByNodeAndMissingOnesAreTold) {
  FakeClusterNode node;
  node.actors.add_actors()->set_node("n2");
  node.actors.add_unreachable_nodes("n3");
  node.actors.set_next_page_token("next");
  Client client({node.endpoint()});

  const absl::StatusOr<KvApi::ActorPage> page = client.ListActors({"shard/", "n2", "token"}, kTimeout);

  ASSERT_TRUE(page.ok()) << page.status();
  EXPECT_EQ(node.asked.name_prefix(), "shard/");
  EXPECT_EQ(node.asked.node(), "n2");
  EXPECT_EQ(node.asked.page_token(), "token");
  EXPECT_EQ(page->actors[0].node, "n2");
  EXPECT_EQ(page->unreachable_nodes, std::vector<std::string>{"n3"});
  EXPECT_EQ(page->next_page_token, "next");
}

}  // namespace
}  // namespace troupe
