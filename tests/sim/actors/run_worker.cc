#include "tests/sim/actors/run_worker.h"

#include <glog/logging.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {
namespace {

using actor::v1::Run;
using actor::v1::RunCommand;
using actor::v1::RunHistory;
using TurnOfWorker = actor::v1::InvocationResult::Turn;

constexpr int kMaxCommandsOfTurn = 300;

std::vector<std::string> WordsOf(const std::string& json) {
  return absl::StrSplit(json, absl::ByAnyChar("\" "), absl::SkipEmpty());
}

// One pass through a run's function, from the top. It adds the entries that it makes to the history.
class FunctionPass {
 public:
  FunctionPass(std::string run, RunHistory& history, RunWorld& world)
      : run_(std::move(run)), history_(history), world_(world), time_ms_(history.beginning().time_ms()) {
    for (const RunHistory::Outcome& outcome : history.outcomes()) {
      if (!outcomes_.emplace(outcome.entry(), std::pair(outcomes_.size(), &outcome)).second) Fault("finishes twice");
    }
  }

  TurnOfWorker Perform() {
    const std::vector<std::string> words = WordsOf(history_.beginning().input_json());
    for (const std::string& word : words) {
      if (word.starts_with("=")) signals_.push_back(word);
      if (word.starts_with("@")) epoch_ = std::stoull(word.substr(1));
    }
    const auto has = [&](const char* word) { return std::ranges::count(words, word) > 0; };
    for (auto word = words.begin(); word != words.end() && !waits_ && error_ == nullptr; ++word) {
      if (*word == "restart") return Restart({word + 1, words.end()});
      CarryOut(*word);
      if (has("ignore")) error_ = nullptr;
    }
    if (waits_) return Finish();
    if (error_ != nullptr) return Fail(has("undo"));
    turn_.add_commands()->set_return_json(absl::StrCat("\"", absl::StrJoin(signals_, " "), "\""));
    return Finish();
  }

 private:
  void Fault(const std::string& what) { world_.faults.push_back(absl::StrCat("an entry of ", run_, " ", what)); }

  void CarryOut(const std::string& word) {
    if (word == "sleep") Await(MakeWait(Run::Entry::SLEEP, 300));
    if (word == "wait") Await(MakeWait(Run::Entry::SIGNAL, 700));
    for (int round = 0; word == "race" && round < 2 && !waits_ && error_ == nullptr; ++round) Race();
    if (word.starts_with("child:")) {
      Await(MakeCall(Run::Entry::CHILD, "order", "\"" + absl::StrReplaceAll(word.substr(6), {{",", " "}}) + "\""));
    }
    const size_t sign = word.find_first_of("*+");
    if (sign == std::string::npos || word.starts_with("child:")) return;
    std::vector<uint32_t> open;
    for (int i = std::stoi(word); i > 0 && !waits_ && error_ == nullptr; --i) {
      open.push_back(MakeStep(word.substr(sign + 1)));
      if (word[sign] == '+') Await(open.back());
    }
    if (word[sign] == '+') return;
    waits_ = !std::ranges::all_of(open, [this](uint32_t entry) { return outcomes_.contains(entry); });
    for (const uint32_t entry : open) Await(entry);
  }

  void Race() {
    const uint32_t wait = MakeWait(Run::Entry::SIGNAL, /*timeout_ms=*/0);
    const uint32_t sleep = MakeWait(Run::Entry::SLEEP, 200);
    const auto order = [this](uint32_t entry) { return outcomes_.contains(entry) ? outcomes_[entry].first : SIZE_MAX; };
    if (order(sleep) < order(wait)) loser_ = wait;
    Await(loser_.has_value() ? sleep : wait);
  }

  uint32_t MakeStep(const std::string& step) {
    return MakeCall(Run::Entry::CALL, "shop." + step, absl::StrCat("\"", run_, " ", epoch_, " ", position_, "\""));
  }
  uint32_t MakeCall(Run::Entry::Kind kind, const std::string& name, const std::string& argument) {
    RunCommand::Make make;
    make.set_kind(kind);
    make.set_name(name);
    make.set_argument_json(argument);
    make.set_argument_hash(position_ + 1);
    make.set_compensates(name == "shop.undo");
    return Make(std::move(make));
  }
  uint32_t MakeWait(Run::Entry::Kind kind, int64_t timeout_ms) {
    RunCommand::Make make;
    make.set_kind(kind);
    if (timeout_ms != 0) make.set_until_ms(time_ms_ + timeout_ms);
    if (kind == Run::Entry::SLEEP) return Make(std::move(make));
    make.set_name("go");
    if (loser_.has_value()) make.set_replaces(*std::exchange(loser_, std::nullopt));
    return Make(std::move(make));
  }
  uint32_t Make(RunCommand::Make make) {
    const uint32_t position = position_++;
    const bool is_new = std::cmp_greater_equal(position, history_.entries_size());
    if (turn_.commands_size() >= kMaxCommandsOfTurn && is_new) {
      turn_.set_more_commands(true);
      return position;
    }
    RunHistory::Entry& entry = is_new ? *history_.add_entries() : *history_.mutable_entries(static_cast<int>(position));
    if (!is_new && (entry.kind() != make.kind() || entry.name() != make.name())) Fault("does not match the function");
    if (!is_new && !entry.unsent()) return position;
    entry.set_kind(make.kind());
    entry.set_name(make.name());
    entry.set_unsent(false);
    make.set_entry(position);
    *turn_.add_commands()->mutable_make() = std::move(make);
    return position;
  }

  void Await(uint32_t entry) {
    waits_ = waits_ || !outcomes_.contains(entry);
    if (waits_) return;
    const RunHistory::Outcome& outcome = *outcomes_[entry].second;
    time_ms_ = std::max(time_ms_, outcome.time_ms());
    if (outcome.cancellation() > raised_) turn_.add_commands()->set_raised(raised_ = outcome.cancellation());
    if (outcome.has_error()) unhandled_.push_back(entry);
    if (outcome.has_error() && error_ == nullptr) error_ = &outcome;
    const bool is_signal = history_.entries(static_cast<int>(entry)).kind() == Run::Entry::SIGNAL;
    if (is_signal && !outcome.json().empty()) signals_.push_back("=" + outcome.json());
  }

  TurnOfWorker Restart(std::vector<std::string> words) {
    std::erase_if(words, [](const std::string& word) { return word.starts_with("=") || word.starts_with("@"); });
    words.insert(words.end(), signals_.begin(), signals_.end());
    RunCommand::Restart& restart = *turn_.add_commands()->mutable_restart();
    restart.set_input_json(absl::StrCat("\"", absl::StrJoin(words, " "), " @", epoch_ + 1, "\""));
    if (loser_.has_value()) restart.add_unread_waits(*loser_);
    return Finish();
  }

  TurnOfWorker Fail(bool compensates) {
    const RunHistory::Outcome& cause = *error_;
    if (compensates) Await(MakeStep("undo"));
    if (waits_) return Finish();
    RunCommand::Fail& fail = *turn_.add_commands()->mutable_fail();
    *fail.mutable_error() = cause.error();
    fail.set_cancelled(cause.cancellation() != 0);
    fail.set_made_later_entries(compensates);
    if (std::ranges::count(WordsOf(history_.beginning().input_json()), "ignore") == 0) {
      fail.mutable_unhandled()->Add(unhandled_.begin(), unhandled_.end());
    }
    return Finish();
  }

  TurnOfWorker Finish() {
    if (std::cmp_less(position_, history_.entries_size())) Fault("is not reached by the function");
    return std::move(turn_);
  }

  const std::string run_;
  RunHistory& history_;
  RunWorld& world_;
  std::map<uint32_t, std::pair<size_t, const RunHistory::Outcome*>> outcomes_;  // with their order, by entry
  TurnOfWorker turn_;
  int64_t time_ms_;
  uint64_t epoch_ = 0;
  uint32_t position_ = 0;
  uint32_t raised_ = 0;
  bool waits_ = false;
  const RunHistory::Outcome* error_ = nullptr;
  std::vector<uint32_t> unhandled_;
  std::optional<uint32_t> loser_;     // a wait that has lost a race, and is not replaced yet
  std::vector<std::string> signals_;  // those that the function has read, as words
};

TurnOfWorker FailedStep(absl::StatusCode code, const char* text) {
  TurnOfWorker turn;
  turn.set_code(static_cast<int>(code));
  turn.set_error(text);
  turn.set_public_error(text);
  return turn;
}

}  // namespace

std::string RandomFunction(Random& random, bool may_have_children) {
  constexpr std::array kWords = {"1+ok",  "3+ok", "4*ok",       "2*flaky", "3*slow", "1+slow", "3*throttled", "2*big",
                                 "sleep", "wait", "2*declined", "wait",    "race",   "undo",   "restart",     "12*ok"};
  std::vector<std::string> words;
  for (uint64_t count = 2 + random.Below(may_have_children ? 7 : 2); count > 0; --count) {
    const bool is_child = may_have_children && random.PerMille(150);
    words.push_back(is_child ? "child:" + absl::StrReplaceAll(RandomFunction(random, false), {{" ", ","}})
                             : kWords[random.Below(kWords.size())]);
  }
  if (random.PerMille(150)) words.emplace_back("ignore");
  return absl::StrJoin(words, " ");
}

void RunWorker::Connect(const std::string& node, const std::string& types, uint32_t concurrency) {
  actor::v1::HostRequest request;
  CHECK(google::protobuf::TextFormat::ParseFromString(types, request.mutable_open())) << types;
  request.mutable_open()->set_concurrency(concurrency);
  session_ = cluster_.node(node)->virtual_actors().OpenWorker(shared_from_this());
  session_->Receive(std::move(request));
}

void RunWorker::Send(std::string_view bytes) {
  actor::v1::HostResponse response;
  CHECK(response.ParseFromString(std::string(bytes)));
  world_.received_bytes += bytes.size();
  opened_ = opened_ || response.opened();
  for (const uint64_t instance : response.passivated()) histories_.erase(instance);
  for (const actor::v1::Invocation& invocation : response.invocations()) {
    if (session_ == nullptr) return;
    actor::v1::HostRequest request;
    request.add_results()->set_id(invocation.id());
    *request.mutable_results(0)->add_turns() = invocation.has_history() ? Replay(invocation) : RunStep(invocation);
    const std::string& method = invocation.turns(0).method();
    const Duration time = absl::Milliseconds(method == "stuck" ? 60'000 : method == "slow" ? 300 : 2);
    cluster_.After(time, [self = shared_from_this(), request = std::move(request)] {
      if (self->session_ != nullptr) self->session_->Receive(request);
    });
  }
}

TurnOfWorker RunWorker::Replay(const actor::v1::Invocation& invocation) {
  ++world_.replays;
  if (histories_.contains(invocation.instance()) == invocation.history().has_beginning()) {
    world_.faults.push_back(invocation.actor() + " has its beginning in another invocation than an instance's first");
  }
  RunHistory& history = histories_[invocation.instance()];
  history.MergeFrom(invocation.history());
  if (world_.function_fails) return FailedStep(absl::StatusCode::kUnknown, "a bug");
  if (history.beginning().input_json().starts_with('"')) {
    return FunctionPass(invocation.actor(), history, world_).Perform();
  }
  TurnOfWorker turn = FailedStep(absl::StatusCode::kInvalidArgument, "the input is no string");
  turn.set_undecodable(true);
  return turn;
}

TurnOfWorker RunWorker::RunStep(const actor::v1::Invocation& invocation) {
  const actor::v1::Invocation::Turn& step = invocation.turns(0);
  if (!decodes_arguments) {
    TurnOfWorker turn = FailedStep(absl::StatusCode::kInvalidArgument, "the argument is no object");
    turn.set_undecodable(true);
    return turn;
  }
  const std::vector<std::string> words = WordsOf(step.json());
  const RunWorld::Attempt attempt{.run = words.at(0),
                                  .epoch = std::stoull(words.at(1)),
                                  .entry = static_cast<uint32_t>(std::stoul(words.at(2))),
                                  .actor = invocation.actor(),
                                  .id = step.message_id(),
                                  .throttled = step.method() == "throttled" && step.booking().empty()};
  world_.attempts.push_back(attempt);
  world_.on_attempt(attempt);
  const bool is_repaired = world_.repaired.contains(attempt.run);
  if (attempt.throttled) {
    TurnOfWorker turn = FailedStep(absl::StatusCode::kUnavailable, "waits for a rate limit");
    turn.set_retry_after_ms(500);
    turn.set_booking("1");
    return turn;
  }
  if ((step.method() == "flaky" && step.attempt() == 1) || (step.method() == "broken" && !is_repaired)) {
    return FailedStep(absl::StatusCode::kUnavailable, "the shop is closed");
  }
  if (step.method() == "declined" && !is_repaired) {
    TurnOfWorker turn = FailedStep(absl::StatusCode::kFailedPrecondition, "declined");
    turn.set_error_type("CardDeclined");
    return turn;
  }
  TurnOfWorker turn;
  turn.set_reply_json(absl::StrCat("\"", std::string(step.method() == "big" ? 3000 : 2, 'x'), "\""));
  turn.set_passivate(true);
  return turn;
}

}  // namespace troupe::sim
