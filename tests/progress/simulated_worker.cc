#include "tests/progress/simulated_worker.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {
namespace {

using actor::v1::HostRequest;
using actor::v1::Invocation;

// 0 if the JSON text lacks `prefix`.
size_t NumberAfter(std::string_view prefix, const std::string& json) {
  const size_t at = json.find(prefix);
  return at == std::string::npos ? 0 : std::strtoull(json.c_str() + at + prefix.size(), nullptr, 10);
}

bool HasCallers(const Invocation& invocation) {
  return std::ranges::any_of(invocation.turns(), [](const auto& turn) { return !turn.callers().empty(); });
}

HostRequest::Type DeclarationOf(char name, int inbox_capacity) {
  constexpr uint32_t kHourMs = 3'600'000;
  HostRequest::Type type;
  type.set_name(std::string(1, name));
  type.set_durable(name != ActorEnvironment::kVolatileType);
  if (type.durable()) type.set_inbox_capacity(inbox_capacity);
  // No timeout may hide a deadlock, or excuse the loss of an instance.
  type.set_turn_timeout_ms(kHourMs);
  type.set_idle_timeout_ms(kHourMs);
  for (const char* method : {"read", "write", "outcome"}) type.add_methods()->set_name(method);
  type.mutable_methods(0)->set_read_only(true);
  return type;
}

}  // namespace

// One invocation.
struct SimulatedWorker::Run {
  enum class Phase { kWorking, kAsking, kEnded };

  const std::string& message_id() const { return invocation.turns(index).message_id(); }

  Invocation invocation;
  int stream_number = 0;
  Instant received;
  Phase phase = Phase::kWorking;
  bool cancelled = false;
  bool slice_is_over = false;
  TurnNumber state = 0;
  actor::v1::InvocationResult result;
  // The current turn.
  int index = 0;
  const PlannedMessage* message = nullptr;
  const PlannedMessage* asked = nullptr;
  TurnNumber turn = 0;
};

// Passes on what the node sends, in order and a moment later.
class SimulatedWorker::Sink final : public ClientSink, public std::enable_shared_from_this<Sink> {
 public:
  explicit Sink(SimulatedWorker& worker) : worker_(worker), stream_number_(worker.stream_number_) {}

  void Send(std::string_view bytes) override {
    actor::v1::HostResponse response;
    CHECK(response.ParseFromString(std::string(bytes)));
    Deliver([this, response = std::move(response)] { worker_.Receive(response); });
  }
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()> then) override { Deliver(std::move(then)); }
  void Finish(const absl::Status& status) override {
    Deliver([this, status] { worker_.OnFinished(status); });
  }

 private:
  void Deliver(std::function<void()> event) {
    events_.push_back(std::move(event));
    worker_.env_.cluster.After(absl::Microseconds(200), [self = shared_from_this()] {
      if (self->stream_number_ == self->worker_.stream_number_) self->events_.front()();
      self->events_.pop_front();
    });
  }

  SimulatedWorker& worker_;
  const int stream_number_;
  std::deque<std::function<void()>> events_;
};

SimulatedWorker::SimulatedWorker(const Env& env, std::string name, WorkerShape shape)
    : env_(env), name_(std::move(name)), shape_(std::move(shape)) {
  Connect();
}

void SimulatedWorker::Connect() {
  if (leaving_) return;
  node_ = env_.client.AnyNode();
  HostRequest request;
  request.set_leftover(CountLeftover());
  for (const RunPtr& run : runs_) request.add_leftover_messages(run->message_id());
  request.mutable_open()->set_client(name_);
  request.mutable_open()->set_concurrency(shape_.concurrency);
  for (const char type : shape_.types)
    *request.mutable_open()->add_types() = DeclarationOf(type, shape_.inbox_capacity);
  session_ = env_.cluster.node(node_)->virtual_actors().OpenWorker(std::make_shared<Sink>(*this));
  session_->Receive(std::move(request));
  env_.findings.Note(absl::StrCat(stream(), " connects with ", shape_.types, "*", shape_.concurrency));
}

void SimulatedWorker::Drain() {
  if (!opened_) return Kill();
  leaving_ = true;
  env_.history.OnDrain(stream());
  HostRequest request;
  request.set_drain(true);
  session_->Receive(std::move(request));
}

void SimulatedWorker::Kill() {
  leaving_ = true;
  Disconnect();
}

void SimulatedWorker::Disconnect() {
  if (!connected()) return;
  env_.findings.Disturb();
  session_.reset();
  opened_ = false;
  ++stream_number_;
  for (const RunPtr& run : std::vector(runs_)) Cancel(run);
  env_.cluster.After(absl::Milliseconds(100), [this] { Connect(); });
}

void SimulatedWorker::OnFinished(const absl::Status& status) {
  const bool expected =
      status.ok() ? leaving_ : absl::IsUnavailable(status) && !env_.findings.CalmSince(env_.cluster.Now());
  if (!expected) env_.findings.Fail("stream", "the node ended ", stream(), " with ", status.ToString());
  Disconnect();
}

void SimulatedWorker::Receive(const actor::v1::HostResponse& response) {
  opened_ |= response.opened();
  for (const RunPtr& run : std::vector(runs_)) {
    if (std::ranges::count(response.passivated(), run->invocation.instance()) > 0) Cancel(run);
  }
  for (const Invocation& invocation : response.invocations()) {
    CheckConcurrency(invocation);
    ++invocations_;
    env_.client.OnInvoked(invocation.actor());
    Run& run = *runs_.emplace_back(std::make_shared<Run>());
    run.invocation = invocation;
    run.stream_number = stream_number_;
    run.received = env_.cluster.Now();
    run.state = NumberAfter("", invocation.state_json());
    Start(runs_.back());
  }
}

void SimulatedWorker::CheckConcurrency(const Invocation& invocation) {
  if (free_places() > 0) return;
  bool one_waits = false;
  int never_waited = 0;
  for (const RunPtr& run : runs_) {
    one_waits |= env_.client.HasWaitedSince(run->invocation.actor(), env_.cluster.Now());
    never_waited += !env_.client.HasWaitedSince(run->invocation.actor(), run->received);
  }
  // The loan that has let another invocation overtake this one may have ended since.
  const bool overtaken = std::ranges::count(invocation.turns(0).callers(), invocation.actor()) > 0;
  // An SDK would queue an invocation without callers, where the node cannot lend it a place.
  if (HasCallers(invocation) && (one_waits || overtaken) && never_waited < shape_.concurrency) return;
  env_.findings.Fail("concurrency", invocation.actor(), " is invoked ", HasCallers(invocation) ? "with" : "without",
                     " callers, but no place is free or lent: ", ToString());
}

void SimulatedWorker::Start(const RunPtr& run) {
  BeginTurn(run);
  if (run->invocation.turns_size() == 1) return;
  env_.cluster.After(kBatchSlice, [this, run] {
    run->slice_is_over = true;
    if (run->phase != Run::Phase::kEnded && run->stream_number == stream_number_) Report(*run, /*more=*/true);
  });
}

void SimulatedWorker::BeginTurn(const RunPtr& run) {
  const Invocation::Turn& turn = run->invocation.turns(run->index);
  const bool is_outcome = turn.method() == "outcome";
  run->message = &env_.program.messages().at(NumberAfter(is_outcome ? "\"context\":" : "", turn.json()));
  if (run->message->durable() && std::ranges::count(runs_, turn.message_id(), &Run::message_id) > 1) {
    env_.findings.Fail("second run", run->message->ToString(), " runs twice at once: ", ToString());
  }
  if (turn.attempt() != 1) env_.findings.Fail("attempt", run->message->ToString(), " is in attempt ", turn.attempt());
  if (is_outcome && turn.json().find("\"timed_out\":true") != std::string::npos) {
    env_.history.OnTimedOut(*run->message->cause);
  } else if (is_outcome) {
    const TurnNumber reply = NumberAfter("\"reply\":", turn.json());
    if (reply == 0) env_.findings.Fail("reply", run->message->cause->ToString(), " failed: ", turn.json());
    env_.history.OnAnswered(*run->message->cause, reply);
  }
  run->turn =
      env_.history.BeginTurn(*run->message, turn.message_id(), {stream(), run->invocation.instance()}, run->state);
  Work(run, [this, run] { ContinueTurn(run, /*next_ask=*/0); });
}

void SimulatedWorker::ContinueTurn(const RunPtr& run, size_t next_ask) {
  if (next_ask == run->message->asks.size()) return Work(run, [this, run] { EndTurn(run); });
  const Invocation::Turn& turn = run->invocation.turns(run->index);
  std::vector<std::string> callers(turn.callers().begin(), turn.callers().end());
  callers.push_back(run->invocation.actor());
  run->phase = Run::Phase::kAsking;
  run->asked = run->message->asks[next_ask];
  env_.client.Begin({.message = *run->asked,
                     .done = [this, run, next_ask] { ContinueTurn(run, next_ask + 1); },
                     .callers = std::move(callers),
                     .may_run_again = turn.read_only() || run->message->durable(),
                     .cancelled = [run] { return run->cancelled; }});
}

void SimulatedWorker::EndTurn(const RunPtr& run) {
  env_.history.EndTurn(run->turn);
  actor::v1::InvocationResult::Turn& done = *run->result.add_turns();
  done.set_reply_json(absl::StrCat(run->turn));
  if (run->message->writes()) {
    run->state = run->turn;
    done.set_state_json(done.reply_json());
  }
  for (const PlannedMessage* message : run->message->sends) {
    actor::v1::InvocationResult::Send& send = *done.add_sends();
    send.set_actor(message->actor);
    send.set_method("write");
    send.set_json(absl::StrCat(message->number));
    if (message->outcome == nullptr) continue;
    send.set_reply_method("outcome");
    send.set_context_json(absl::StrCat(message->outcome->number));
    send.set_timeout_ms(absl::ToInt64Milliseconds(message->timeout));
  }
  done.set_deletes_actor(run->message->deletes_actor);
  if (++run->index == run->invocation.turns_size() || run->slice_is_over || done.deletes_actor()) return End(run);
  BeginTurn(run);
}

void SimulatedWorker::Work(const RunPtr& run, std::function<void()> then) {
  run->phase = Run::Phase::kWorking;
  env_.cluster.After(run->message->time / 2,
                     [this, run, then = std::move(then)] { run->cancelled ? End(run) : then(); });
}

void SimulatedWorker::Cancel(const RunPtr& run) {
  run->cancelled = true;
  if (shape_.interrupts || run->phase != Run::Phase::kWorking) End(run);
}

void SimulatedWorker::End(const RunPtr& run) {
  if (std::exchange(run->phase, Run::Phase::kEnded) == Run::Phase::kEnded) return;
  std::erase(runs_, run);
  if (!connected()) return;
  if (run->stream_number == stream_number_) return Report(*run, /*more=*/false);
  HostRequest request;
  request.add_ended_messages(run->message_id());
  request.set_leftover(CountLeftover());
  session_->Receive(std::move(request));
}

void SimulatedWorker::Report(Run& run, bool more) {
  run.result.set_id(run.invocation.id());
  run.result.set_more(more);
  HostRequest request;
  request.add_results()->Swap(&run.result);
  session_->Receive(std::move(request));
}

uint32_t SimulatedWorker::CountLeftover() const {
  return static_cast<uint32_t>(
      std::ranges::count_if(runs_, [this](const RunPtr& run) { return run->stream_number != stream_number_; }));
}

int SimulatedWorker::free_places() const { return std::max(shape_.concurrency - static_cast<int>(runs_.size()), 0); }

std::string SimulatedWorker::stream() const { return absl::StrCat(name_, "@", node_, "/", stream_number_); }

std::string SimulatedWorker::ToString() const {
  std::string text = absl::StrCat(stream(), " (", shape_.types, "*", shape_.concurrency, leaving_ ? ", draining" : "",
                                  opened_ ? "" : ", not opened", ") runs", runs_.empty() ? " nothing" : "");
  for (const RunPtr& run : runs_) {
    absl::StrAppend(&text, " ", run->invocation.actor(), HasCallers(run->invocation) ? "(nested)" : "",
                    run->cancelled ? "(cancelled)" : "");
    if (run->phase == Run::Phase::kAsking) absl::StrAppend(&text, "(asks ", run->asked->actor, ")");
  }
  return text;
}

}  // namespace troupe::sim
