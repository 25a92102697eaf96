#include "tests/progress/job_trial.h"

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "tests/progress/actor_environment.h"
#include "tests/progress/stubborn_worker.h"
#include "tests/sim/harness/steady_disk.h"

namespace troupe::sim {
namespace {

// Each message has a label. An actor's state lists those of its turns, and each turn also sends its label to an
// auditor, whom no deletion affects.
class JobTrial {
 public:
  explicit JobTrial(uint64_t seed) : cluster_(seed) {
    cluster_.shards = 2;
    cluster_.make_disk = [] { return std::make_unique<SteadyDisk>(); };
    cluster_.max_log_bytes = 64 << 20;
  }
  ~JobTrial() {
    for (StubbornWorker& worker : workers_) worker.Disconnect();
    for (const char* node : kNodes) cluster_.Kill(node);
  }

  absl::Status Run() {
    if (!cluster_.StartThree()) return absl::InternalError("the cluster does not start");
    cluster_.SetRoundTrip(absl::Milliseconds(OneOf(random_, {0, 2, 40})));
    for (int left = OneOf(random_, {1, 1, 2}); left > 0; --left) {
      workers_.emplace_back(cluster_, findings_, Declaration(), std::bind_front(&JobTrial::Handle, this));
      workers_.back().Connect(DrawNode());
    }
    cluster_.SplitAtRandom(absl::Seconds(8));
    for (int step = 0; step < 80; ++step) {
      cluster_.RunFor(absl::Milliseconds(OneOf(random_, {0, 10, 100, 500})));
      step % 25 == 24 ? InjectFault() : Step();
    }
    if (const std::string wrong = cluster_.FinishSplits(); !wrong.empty()) findings_.Fail("split", wrong);
    broken_ = false;
    const auto settled = [this] {
      cluster_.RunFor(absl::Seconds(1));
      return FindMissing().empty();
    };
    if (!cluster_.Eventually(settled, absl::Minutes(2))) findings_.Fail("lost", absl::StrJoin(FindMissing(), ", "));
    return findings_.status();
  }

 private:
  using Result = actor::v1::InvocationResult::Turn;
  static constexpr const char* kNodes[] = {"n1", "n2", "n3"};
  static constexpr char kAuditor[] = "job:auditor";
  static constexpr int kActors = 4;
  static constexpr int kDeletedActors = 2;

  struct Accepted {
    std::string actor;
    Instant since;
    std::set<std::string> removed_by = {"delete"};  // the calls that may remove it
  };

  static actor::v1::HostRequest::Open Declaration() {
    actor::v1::HostRequest::Open open;
    open.set_concurrency(6);
    actor::v1::HostRequest::Type& type = *open.add_types();
    type.set_name("job");
    type.set_durable(true);
    type.set_turn_timeout_ms(1000);
    type.mutable_retry()->set_max_attempts(3);
    for (const char* method : {"fragile", "slow", "late", "hang", "cron", "remind", "request", "quit", "tick", "serve",
                               "outcome", "audit"}) {
      type.add_methods()->set_name(method);
    }
    return open;
  }

  static std::string Quoted(const std::string& text) { return "\"" + text + "\""; }
  static std::multiset<std::string> LabelsIn(const std::string& state) {
    return absl::StrSplit(state, absl::ByAnyChar("\" "), absl::SkipEmpty());
  }
  static std::string ArgumentOf(const std::string& method, const std::string& json) {
    const std::vector<std::string> parts = absl::StrSplit(json, '"');
    return parts.at(method == "outcome" ? 3 : 1);
  }
  static std::string LabelOf(const std::string& method, const std::string& json, const std::string& id) {
    if (method == "audit") return ArgumentOf(method, json);
    return method + "/" + (method == "tick" ? id : ArgumentOf(method, json));
  }
  static std::string LabelOf(const std::string& actor, const durable::pb::QueuedMessage& letter) {
    return LabelOf(letter.call().message(), letter.call().json(),
                   letter.id().empty() ? absl::StrCat(actor, "#", letter.sequence()) : letter.id());
  }
  static actor::v1::InvocationResult::Send& AddSend(Result& result, const std::string& actor, const char* method,
                                                    const std::string& argument) {
    actor::v1::InvocationResult::Send& send = *result.add_sends();
    send.set_actor(actor);
    send.set_method(method);
    send.set_json(Quoted(argument));
    return send;
  }

  void Step() {
    constexpr const char* kMethods[] = {"fragile", "slow", "cron", "cron", "remind", "remind", "request", "request"};
    const uint64_t percent = random_.Below(100);
    if (percent < 4) return Delete(DrawActor(kDeletedActors));
    if (percent < 8) return Submit("quit", kDeletedActors);
    if (percent < 11) return Submit(++overruns_ <= 2 ? "hang" : "late", kActors);
    if (percent < 17) return cluster_.ShiftWallClocks(absl::Minutes(1));
    if (percent < 32) return Replay(DrawActor(kActors));
    if (percent < 40) broken_ = !broken_;
    Submit(kMethods[random_.Below(std::size(kMethods))], kActors);
  }

  void InjectFault() {
    const std::string node = DrawNode();
    if (random_.PerMille(600)) return workers_.back().Connect(node);
    findings_.Note(node + " is killed");
    for (StubbornWorker& worker : workers_) {
      if (worker.node() == node) worker.Connect(node == "n1" ? "n2" : "n1");
    }
    cluster_.Kill(node);
    cluster_.Start(node);
    cluster_.SetWallTime(node, cluster_.AnyNode().system().executor().WallTime());
    if (!cluster_.StartThree()) findings_.Fail("cluster", node, " does not restart");
  }

  void Submit(const std::string& method, int actors) {
    actor::v1::Call call;
    call.set_actor(DrawActor(actors));
    call.set_message(method);
    call.set_json(Quoted(absl::StrCat(++submitted_)));
    const auto done = [this, call, since = cluster_.Now()](const durable::CallResult& result) {
      if (result.ok()) accepted_[LabelOf(call.message(), call.json(), "")] = {call.actor(), since};
    };
    const auto begin = random_.PerMille(400) ? &ActorCluster::BeginAsk : &ActorCluster::BeginTell;
    (cluster_.*begin)(DrawNode(), call, ActorCluster::kTimeout, done);
  }

  void Delete(const std::string& actor) {
    durable::pb::OwnerCall call;
    call.set_kind(durable::pb::OwnerCall::DELETE);
    call.mutable_call()->set_actor(actor);
    cluster_.Route(call).IgnoreError();
    last_calls_[actor]["delete"] = cluster_.Now();
  }

  void Replay(const std::string& actor) {
    for (const durable::pb::QueuedMessage& letter : DeadLettersOf(actor)) {
      if (!letter.response()) accepted_[LabelOf(actor, letter)] = {actor, cluster_.Now()};
      cluster_.ResolveDeadLetter(durable::pb::OwnerCall::REPLAY, actor, letter.sequence()).IgnoreError();
    }
  }

  Duration Handle(const actor::v1::Invocation& invocation, Result& result) {
    const actor::v1::Invocation::Turn& turn = invocation.turns(0);
    const std::string& method = turn.method();
    const std::string label = LabelOf(method, turn.json(), turn.message_id());
    Observe(invocation, label);
    result.set_state_json(Quoted(absl::StrJoin(LabelsIn(invocation.state_json()), " ") + " " + label));
    if (method != "audit") AddSend(result, kAuditor, "audit", label);
    if (method == "cron" || method == "remind") SetReminder(method, invocation.time_ms(), result);
    if (method == "request") Request(ArgumentOf(method, turn.json()), result);
    result.set_deletes_actor(method == "quit");
    if (broken_ && (method == "fragile" || method == "tick"))
      result.set_code(static_cast<int>(absl::StatusCode::kUnavailable));
    if (result.code() != 0 || method == "hang" || method == "late") failed_.insert(label);
    if (method == "hang") return absl::Hours(24);
    if (method == "late") return absl::Milliseconds(1700);
    return absl::Milliseconds(method == "slow" || method == "serve" ? 500 : 1);
  }

  static void SetReminder(const std::string& name, int64_t now_ms, Result& result) {
    actor::v1::InvocationResult::Reminder& reminder = *result.add_reminders();
    reminder.set_name(name);
    reminder.set_method("tick");
    name == "cron" ? reminder.set_cron("* * * * *") : reminder.set_at_ms(now_ms);
  }

  void Request(const std::string& number, Result& result) {
    actor::v1::InvocationResult::Send& send = AddSend(result, DrawActor(kActors), "serve", number);
    send.set_reply_method("outcome");
    send.set_context_json(Quoted(number));
    send.set_timeout_ms(OneOf(random_, {0, 0, 500, 3'600'000}));
  }

  void Observe(const actor::v1::Invocation& invocation, const std::string& label) {
    const actor::v1::Invocation::Turn& turn = invocation.turns(0);
    last_calls_[invocation.actor()][turn.method()] = cluster_.Now();
    Accepted message{invocation.actor(), cluster_.Now(), {"delete", "quit"}};
    if (turn.reminder() == "remind") message.removed_by.insert("remind");
    if (turn.method() == "tick") accepted_.try_emplace(label, message);
    if (turn.method() == "request") outcomes_.try_emplace(ArgumentOf("request", turn.json()), message);
    if (turn.method() == "outcome" &&
        !LabelsIn(invocation.state_json()).contains("request/" + ArgumentOf("outcome", turn.json()))) {
      findings_.Fail("old outcome", invocation.actor(), " got ", label, " after its deletion");
    }
  }

  bool MayBeRemoved(const std::string& label, Accepted message) {
    if (failed_.contains(label)) message.removed_by.insert("quit");  // as a dead letter
    // A turn that is already on its way can reach a worker after its removal.
    constexpr Duration kInFlight = absl::Seconds(1);
    for (const auto& [call, time] : last_calls_[message.actor]) {
      if (message.removed_by.contains(call) && time + kInFlight >= message.since) return true;
    }
    return false;
  }

  // The messages that are still queued, or lost.
  std::vector<std::string> FindMissing() {
    const absl::StatusOr<durable::StoredHead> audit = cluster_.HeadOf(kAuditor);
    if (!audit.ok()) return {audit.status().ToString()};
    std::multiset<std::string> ended = LabelsIn(audit->head.state().protobuf());
    if (ended.empty()) return {"all"};
    for (const auto& [number, outcome] : outcomes_) {
      if (ended.contains("request/" + number)) accepted_.try_emplace("outcome/" + number, outcome);
    }
    std::vector<std::string> missing;
    for (int i = 0; i < kActors; ++i) {
      const std::string actor = absl::StrCat("job:", i);
      for (const durable::pb::QueuedMessage& letter : DeadLettersOf(actor)) ended.insert(LabelOf(actor, letter));
      const absl::StatusOr<durable::StoredHead> stored = cluster_.HeadOf(actor);
      if (!stored.ok() || stored->head.inbox().size() > 0 || stored->head.has_outcomes())
        missing.push_back("work of " + actor);
    }
    for (const std::string& label : ended) {
      if (ended.count(label) > 1) findings_.Fail("exactly once", label, " has ended twice");
    }
    for (const auto& [label, message] : accepted_) {
      if (!ended.contains(label) && !MayBeRemoved(label, message)) missing.push_back(label);
    }
    return missing;
  }

  std::vector<durable::pb::QueuedMessage> DeadLettersOf(const std::string& actor) {
    return cluster_.DeadLettersOf(actor).value_or(std::vector<durable::pb::QueuedMessage>());
  }
  std::string DrawActor(int among) { return absl::StrCat("job:", random_.Below(among)); }
  std::string DrawNode() { return kNodes[random_.Below(3)]; }

  ActorCluster cluster_;
  Random random_ = cluster_.simulator().StreamFor("jobs");
  Findings findings_{cluster_.simulator(), /*recovery=*/absl::ZeroDuration()};
  std::deque<StubbornWorker> workers_;
  std::map<std::string, Accepted> accepted_;  // by label
  std::map<std::string, Accepted> outcomes_;  // by the number of a request, which may not have been committed
  std::map<std::string, std::map<std::string, Instant>> last_calls_;  // by actor and method
  std::set<std::string> failed_;
  bool broken_ = true;
  int submitted_ = 0;
  int overruns_ = 0;
};

}  // namespace

absl::Status CheckJobs(uint64_t seed) { return JobTrial(seed).Run(); }

}  // namespace troupe::sim
