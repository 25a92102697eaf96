#include "tests/sim/actors/probe.h"

#include <array>
#include <stdexcept>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/actors/durable_actor.h"

namespace troupe::test::probe {
namespace {

template <typename M>
void AddMessage(const Act::Send& send, const M& message, TurnContext& context) {
  if (send.tell()) return context.Tell(send.actor(), message);
  if (send.has_timeout_ms()) {
    return context.Request(send.actor(), message, send.tag(), absl::Milliseconds(send.timeout_ms()));
  }
  if (send.tag() != 0) return context.Request(send.actor(), message, send.tag());
  context.Send(send.actor(), message);
}

void AddSend(const Act::Send& send, TurnContext& context) {
  if (send.secret()) return context.Send(send.actor(), Secret());
  if (send.stranger()) return context.Send(send.actor(), Stranger());
  if (!send.method().empty()) return AddMessage(send, JsonMessage(send.method(), send.json()), context);
  AddMessage(send, send.act(), context);
}

void AddReminder(const Act::Reminder& reminder, TurnContext& context) {
  const std::string& name = reminder.name();
  if (reminder.cancel()) return context.CancelReminder(name);
  if (reminder.has_cron()) return context.RemindCron(name, reminder.cron(), reminder.act());
  if (reminder.has_every_ms())
    return context.RemindEvery(name, absl::Milliseconds(reminder.every_ms()), reminder.act());
  context.RemindAfter(name, absl::Milliseconds(reminder.after_ms()), reminder.act());
}

Future<Log> AskFor(const Relay& relay, const TurnContext& context) {
  const NestedAskOptions options{.idempotency_key = relay.idempotency_key()};
  if (relay.has_act()) return context.Ask(relay.actor(), relay.act(), options);
  if (relay.has_relay()) return context.Ask(relay.actor(), relay.relay(), options);
  return context.Ask(relay.actor(), Read(), options);
}

// The handlers of both types. `Base` stores the log.
template <typename Base>
class Scripted : public Base {
 public:
  Scripted(ProbeWorld* world, std::string node) : Base(world), world_(*world), node_(std::move(node)) {}

  absl::Status OnActivate(const TurnContext& context) override {
    if (world_.activation_fails) return absl::PermissionDeniedError("the activation hook says no");
    self_ = context.self();
    world_.hooks.push_back(absl::StrCat(self_, " on ", node_));
    return absl::OkStatus();
  }
  void OnPassivate(PassivationReason reason) override {
    static constexpr std::array kReasons = {" idle", " memory", " moved", " failed", " requested"};
    world_.hooks.push_back(self_ + kReasons.at(static_cast<size_t>(reason)));
  }
  size_t MemoryUsage() const override { return world_.memory_usage; }

  Log Handle(const Read&, TurnContext&) const { return this->state(); }

  absl::StatusOr<Log> Handle(const Act& act, TurnContext& context) {
    world_.runs.push_back(act.append());
    world_.traceparents.push_back(context.traceparent());
    world_.message_ids.push_back(context.message_id());
    world_.attempts.push_back(context.attempt());
    if (!act.append().empty()) {
      const uint64_t missed = context.missed_ticks();
      Append(missed == 0 ? act.append() : absl::StrCat(act.append(), " missed ", missed));
    }
    if (act.state_padding() > 0) this->mutable_state().mutable_padding()->resize(act.state_padding(), ' ');
    if (act.clear()) this->ClearState();
    for (const Act::Send& send : act.sends()) AddSend(send, context);
    for (const Act::Reminder& reminder : act.reminders()) AddReminder(reminder, context);
    if (act.passivate()) context.Passivate();
    if (act.deletes()) context.DeleteActor();
    if (act.fail() != 0) return absl::Status(static_cast<absl::StatusCode>(act.fail()), "as scripted");
    if (act.throws()) throw std::runtime_error("as scripted");
    if (act.retry_after_ms() != 0 && act.fragile() && world_.broken) {
      return context.RetryLater(absl::Milliseconds(act.retry_after_ms()), "the world is broken");
    }
    if (act.no_retry() && act.fragile() && world_.broken) return context.DoNotRetry(absl::UnavailableError("hopeless"));
    if (act.fragile() && world_.broken) return absl::UnavailableError("the world is broken");
    Log reply = this->state();
    reply.mutable_padding()->resize(act.reply_padding(), ' ');
    return reply;
  }

  Task<Log> Handle(Relay relay, TurnContext& context) {
    Append("relayed");
    if (relay.hold()) {
      if (const absl::Status status = co_await AwaitRelease(context); !status.ok()) co_return status;
    }
    if (relay.method().empty()) co_return co_await AskFor(relay, context);
    const NestedAskOptions options{.idempotency_key = relay.idempotency_key()};
    const absl::StatusOr<std::string> json =
        co_await context.Ask(relay.actor(), JsonMessage(relay.method(), relay.json()), options);
    if (!json.ok()) co_return json.status();
    Log reply;
    reply.add_entries(*json);
    co_return reply;
  }

  Task<Log> Handle(Hold, TurnContext& context) {
    Append("held");
    if (const absl::Status status = co_await AwaitRelease(context); !status.ok()) co_return status;
    co_return this->state();
  }

  void Handle(const Secret&, TurnContext& context) { Append("secret from " + context.sender()); }

  void Handle(const actor::v1::Response& response, TurnContext&) {
    if (response.timed_out()) return Append(absl::StrCat("timeout ", response.tag()));
    Log reply;
    (void)reply.ParseFromString(response.reply().protobuf());
    Append(absl::StrCat("response ", response.tag(), " ",
                        absl::StatusCodeToString(static_cast<absl::StatusCode>(response.code())), " ",
                        reply.entries_size(), response.reply().has_json() ? " " : "", response.reply().json()));
  }

 private:
  Future<void> AwaitRelease(const TurnContext& context) {
    auto [released, release] = MakeFuture<void>();
    world_.held.push_back({context.self(), std::move(release), context.stop_token()});
    return std::move(released);
  }
  void Append(std::string entry) { this->mutable_state().add_entries(std::move(entry)); }

  ProbeWorld& world_;
  const std::string node_;
  std::string self_;
};

class StoredLog : public DurableActor<Log> {
 public:
  explicit StoredLog(const ProbeWorld* world) : version_(world->schema_version), upgrade_fails_(world->upgrade_fails) {}

  uint32_t SchemaVersion() const override { return version_; }

 private:
  absl::StatusOr<Log> Upgrade(const actor::v1::StoredState& stored) override {
    if (upgrade_fails_) return absl::UnimplementedError("no upgrade");
    absl::StatusOr<Log> log = DurableActor::Upgrade(stored);
    if (log.ok()) log->add_entries(absl::StrCat("upgraded from ", stored.version()));
    return log;
  }

  const uint32_t version_;
  const bool upgrade_fails_;
};

class VolatileLog : public VirtualActor {
 public:
  explicit VolatileLog(const ProbeWorld*) {}

 protected:
  const Log& state() const { return log_; }
  Log& mutable_state() { return log_; }
  void ClearState() { log_.Clear(); }

 private:
  Log log_;
};

}  // namespace

App ProbeApp(ProbeWorld* world, const std::string& node) {
  const VirtualOptions& options = world->options;
  VirtualOptions without_inbox = options;
  without_inbox.inbox_capacity = 0;
  App app;
  if (world->nodes_without_relay.contains(node)) {
    app.Virtual<Scripted<StoredLog>, Act, Read>("probe", options, world, node);
    app.Virtual<Scripted<VolatileLog>, Act, Read>("visitor", without_inbox, world, node);
    return app;
  }
  app.Virtual<Scripted<StoredLog>, Act, Relay, Hold, Read, Internal<Secret>, Internal<actor::v1::Response>>(
      "probe", options, world, node);
  app.Virtual<Scripted<VolatileLog>, Act, Relay, Read>("visitor", without_inbox, world, node);
  return app;
}

}  // namespace troupe::test::probe
