// A driver like those of clients/conformance, for the C++ client. It has only what ./run bench features needs: connect,
// and the commands of scripts. Each script has a thread, which waits for its calls. A failed call ends the program.
#include <cstdint>
#include <cstdlib>
#include <future>
#include <iostream>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "actor/base/mutex.h"
#include "clients/cpp/actor_client.h"
#include "clients/cpp/client.h"
#include "clients/cpp/lease_keeper.h"
#include "clients/cpp/messaging/messaging_client.h"

namespace troupe {
namespace {

using DriverJson = nlohmann::json;

constexpr absl::Duration kTimeout = absl::Seconds(30);

void Check(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << "error: " << status << "\n";
  std::_Exit(1);
}

template <typename T>
T Checked(absl::StatusOr<T> result) {
  Check(result.status());
  return *std::move(result);
}

const std::string& Text(const DriverJson& json) { return json.get_ref<const std::string&>(); }

std::string Decode(const std::string& base64) {
  std::string bytes;
  if (!absl::Base64Unescape(base64, &bytes)) Check(absl::InvalidArgumentError("not base64: " + base64));
  return bytes;
}

std::string Encode(const std::string& bytes) { return absl::Base64Escape(bytes); }

// Applies `convert` to the fields that hold bytes. Those of state pools hold numbers under the same names.
void ConvertBytes(DriverJson& json, std::string (*convert)(const std::string&), bool holds_bytes = false) {
  if (json.is_string() && holds_bytes) json = convert(Text(json));
  if (json.is_array()) {
    for (DriverJson& item : json) ConvertBytes(item, convert, holds_bytes);
  } else if (json.is_object()) {
    for (const auto& [name, field] : json.items()) {
      if (name == "reply") continue;  // an actor's own JSON
      ConvertBytes(field, convert,
                   name == "key" || name == "keys" || name == "value" || name == "prefix" || name == "data");
    }
  }
}

// Keeps the replies and events until Flush.
class Output {
 public:
  void Reply(int id, DriverJson reply) {
    const MutexLock lock(mutex_);
    lines_.push_back({{"id", id}, {"ok", std::move(reply)}});
  }

  void Emit(int stream, DriverJson event) {
    const MutexLock lock(mutex_);
    lines_.push_back({{"stream", stream}, {"event", std::move(event)}});
    if (++events_[stream] == awaited_) changed_.NotifyAll();
  }

  // Only one script may wait at a time.
  void AwaitEvents(int stream, int count) {
    const MutexLock lock(mutex_);
    awaited_ = count;
    while (events_[stream] < count) changed_.Wait(mutex_);
  }

  void Flush() {
    const MutexLock lock(mutex_);
    for (DriverJson& line : std::exchange(lines_, {})) {
      ConvertBytes(line, Encode);
      std::cout << line << "\n";
    }
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  std::vector<DriverJson> lines_ TROUPE_GUARDED_BY(mutex_);
  std::map<int, int> events_ TROUPE_GUARDED_BY(mutex_);  // their number, by stream
  int awaited_ TROUPE_GUARDED_BY(mutex_) = 0;
};

struct DriverClients {
  explicit DriverClients(const std::vector<std::string>& endpoints)
      : keys(endpoints), actors(endpoints), messaging(endpoints) {}

  Client keys;
  ActorClient actors;
  MessagingClient messaging;
  Output output;
  std::map<int, std::jthread> streams;  // only one script may use them at a time
};

// Runs the commands of one script.
class Caller {
 public:
  explicit Caller(DriverClients& session) : session_(session), client_(session.keys), messaging_(session.messaging) {}

  DriverJson Run(const DriverJson& c) {
    using Method = DriverJson (Caller::*)(const DriverJson&);
    static const auto& methods = *new std::map<std::string, Method>{
        {"get", &Caller::Get},
        {"set", &Caller::Set},
        {"batch_get", &Caller::BatchGet},
        {"batch_write", &Caller::BatchWrite},
        {"txn", &Caller::Commit},
        {"tally", &Caller::Tally},
        {"delete_range", &Caller::DeleteRange},
        {"watch", &Caller::Watch},
        {"await_events", &Caller::AwaitEvents},
        {"close", &Caller::Close},
        {"grant", &Caller::Grant},
        {"revoke", &Caller::Revoke},
        {"lock", &Caller::Lock},
        {"unlock", &Caller::Unlock},
        {"ask", &Caller::Ask},
        {"publish", &Caller::Publish},
        {"subscribe", &Caller::Subscribe},
        {"append", &Caller::Append},
        {"take", &Caller::Take},
        {"state_get", &Caller::GetState},
        {"state_update", &Caller::UpdateState},
    };
    return (this->*methods.at(Text(c["op"])))(c);
  }

 private:
  DriverJson Get(const DriverJson& c) {
    return {{"value", Checked(client_.Get(Text(c["key"]), kTimeout).Wait()).value}};
  }

  DriverJson Set(const DriverJson& c) {
    const SetOptions options = {.lease = c.contains("granted") ? lease_->id() : 0};
    Checked(client_.Set(Text(c["key"]), Text(c["value"]), options, kTimeout).Wait());
    return {};
  }

  DriverJson BatchGet(const DriverJson& c) {
    DriverJson entries;
    for (std::optional<KvApi::KeyValue>& entry : Checked(client_.BatchGet(c["keys"], kTimeout).Wait())) {
      entries.emplace_back()["value"] = entry ? std::move(entry->value) : "";
    }
    return {{"entries", std::move(entries)}};
  }

  DriverJson BatchWrite(const DriverJson& c) {
    std::vector<KvApi::Write> writes;
    for (const DriverJson& write : c["writes"]) writes.push_back({Text(write["key"]), Text(write["value"])});
    for (const auto& result : Checked(client_.WriteEach(std::move(writes), kTimeout).Wait())) Check(result.status());
    return {};
  }

  DriverJson Commit(const DriverJson& c) {
    Txn txn;
    for (const DriverJson& test : c["compare"]) txn.If(Txn::Version(test["key"]) == std::stoull(Text(test["version"])));
    for (const DriverJson& put : c["success"]) txn.Then(Txn::Put(put["key"], put["value"]));
    return {{"succeeded", Checked(client_.Commit(txn, kTimeout).Wait()).succeeded}};
  }

  DriverJson Tally(const DriverJson& c) {
    uint64_t count = 0;
    uint64_t bytes = 0;
    KvApi::KeyValue last;
    const auto add = [&](KvApi::KeyValue entry) {
      ++count;
      bytes += entry.value.size();
      last = std::move(entry);
      return true;
    };
    if (c.contains("scan")) {
      Check(client_.Scan({.prefix = c["prefix"]}, add, kTimeout));
    } else {
      KvApi::ListQuery query = {.prefix = c["prefix"], .page_size = 1000};
      do {
        KvApi::ListPage page = Checked(client_.List(query, kTimeout));
        for (KvApi::KeyValue& entry : page.entries) add(std::move(entry));
        query.page_token = page.next_page_token;
      } while (!query.page_token.empty());
    }
    return {{"count", count}, {"bytes", bytes}, {"key", last.key}, {"value", last.value}};
  }

  DriverJson DeleteRange(const DriverJson& c) {
    return {{"deleted", std::to_string(Checked(client_.DeleteRange(Text(c["prefix"]), {}, kTimeout)))}};
  }

  DriverJson Watch(const DriverJson& c) {
    const int stream = c["id"];
    std::unique_ptr<KeyWatch> watch = Checked(client_.Watch(Text(c["key"]), {.prefix = true}, kTimeout));
    session_.streams[stream] =
        std::jthread([&output = session_.output, stream, watch = std::move(watch)](const std::stop_token& stop) {
          const std::stop_callback cancel(stop, [&] { watch->Cancel(); });
          for (auto batch = watch->Next(); !stop.stop_requested(); batch = watch->Next()) {
            for (KeyWatch::Event& event : Checked(std::move(batch)).events) {
              output.Emit(stream, {{"key", std::move(event.key)}, {"value", std::move(event.value)}});
            }
          }
        });
    return {};
  }

  DriverJson AwaitEvents(const DriverJson& c) {
    session_.output.AwaitEvents(c["stream"], c["count"]);
    return {};
  }

  DriverJson Close(const DriverJson& c) {
    session_.streams.erase(c["stream"].get<int>());
    return {};
  }

  DriverJson Grant(const DriverJson& c) {
    const absl::Duration ttl = absl::Milliseconds(c["ttl_ms"].get<int64_t>());
    lease_ = std::make_unique<LeaseKeeper>(client_.leases(), Checked(client_.leases().Grant(ttl, kTimeout)));
    return {};
  }

  DriverJson Revoke(const DriverJson&) {
    Checked(client_.leases().Revoke(lease_->id(), kTimeout));
    lease_.reset();
    return {};
  }

  DriverJson Lock(const DriverJson& c) {
    lock_has_own_lease_ = !c.contains("granted");
    if (lock_has_own_lease_) {
      const absl::Duration ttl = absl::Milliseconds(c["ttl_ms"].get<int64_t>());
      const LockApi::Place place = Checked(client_.locks().Join(Text(c["name"]), ttl, "", kTimeout));
      lease_ = std::make_unique<LeaseKeeper>(client_.leases(), place.lease);
      lock_ = Checked(client_.locks().Await(place, {}));
    } else {
      lock_ = Checked(client_.locks().Lock(Text(c["name"]), lease_->id()));
    }
    return {{"token", std::to_string(lock_.token)}};
  }

  DriverJson Unlock(const DriverJson& c) {
    if (lock_has_own_lease_) return Revoke(c);
    Checked(client_.locks().Unlock(lock_, kTimeout));
    return {};
  }

  DriverJson Ask(const DriverJson& c) {
    const actor::v1::Reply reply = Checked(
        session_.actors.AskJson(Text(c["actor"]), Text(c["method"]), c["arg"].dump(), {.timeout = kTimeout}).Wait());
    return {{"reply", DriverJson::parse(reply.json())}};
  }

  DriverJson Publish(const DriverJson& c) {
    std::vector<PubSubMessage> messages;
    for (const DriverJson& data : c["data"]) messages.push_back({.topic = c["topic"], .data = data});
    Check(messaging_.PublishAll(messages, kTimeout));
    return {};
  }

  DriverJson Subscribe(const DriverJson& c) {
    const int stream = c["id"];
    const auto opened = std::make_shared<std::promise<void>>();
    session_.streams[stream] =
        std::jthread([&session = session_, stream, opened, pattern = Text(c["pattern"])](const std::stop_token& stop) {
          const auto emit = [&](const PubSubMessage& message) {
            session.output.Emit(stream, {{"data", message.data}});
            return absl::OkStatus();
          };
          Check(session.messaging.Subscribe(pattern, emit, {.drain = stop, .on_open = [&] { opened->set_value(); }}));
        });
    opened->get_future().wait();
    return {};
  }

  DriverJson Append(const DriverJson& c) {
    std::vector<TopicRecord> records;
    for (const DriverJson& message : c["messages"]) records.push_back({message["data"], message["subject"]});
    return {{"sequence", std::to_string(Checked(messaging_.topic(c["topic"]).AppendAll(records, {}, kTimeout)))}};
  }

  DriverJson Take(const DriverJson& c) {
    const size_t count = c["count"];
    std::vector<std::string> sequences;
    std::stop_source stop;
    const auto add = [&](const TopicRecord& record) {
      sequences.push_back(std::to_string(record.sequence));
      if (sequences.size() == count) stop.request_stop();
      return absl::OkStatus();
    };
    Check(messaging_.topic(c["topic"]).Consume(c["consumer"], add, {.stop = stop.get_token()}, kTimeout));
    return {{"sequences", sequences}};
  }

  DriverJson GetState(const DriverJson& c) {
    return {{"value", DriverJson::parse(Checked(messaging_.state_pool(c["pool"]).Get(c["path"], kTimeout)).json)}};
  }

  DriverJson UpdateState(const DriverJson& c) {
    std::vector<StateEdit> edits;
    for (const DriverJson& add : c["operations"]) edits.push_back(StateEdit::Add(add["path"], add["value"].dump()));
    Checked(messaging_.state_pool(c["pool"]).Update(edits, 0, kTimeout));
    return {};
  }

  DriverClients& session_;
  Client& client_;
  MessagingClient& messaging_;
  std::unique_ptr<LeaseKeeper> lease_;
  LockApi::Entry lock_;
  bool lock_has_own_lease_ = false;
};

void Play(DriverClients& session, const DriverJson& scripts) {
  std::vector<std::jthread> threads;
  for (const DriverJson& script : scripts) {
    threads.emplace_back([&] {
      Caller caller(session);
      for (const DriverJson& c : script) session.output.Reply(c["id"], caller.Run(c));
    });
  }
}

void Serve() {
  std::unique_ptr<DriverClients> session;
  DriverJson scripts;
  for (std::string line; std::getline(std::cin, line);) {
    DriverJson c = DriverJson::parse(line);
    if (c["op"] == "connect") {
      session = std::make_unique<DriverClients>(c["endpoints"].get<std::vector<std::string>>());
    } else if (c["op"] == "load") {
      scripts = std::move(c["scripts"]);
      ConvertBytes(scripts, Decode);
    } else if (c["op"] == "play") {
      Play(*session, scripts);
    } else {
      session->output.Flush();
    }
    std::cout << DriverJson{{"id", c["id"]}, {"ok", nullptr}} << "\n" << std::flush;
  }
}

}  // namespace
}  // namespace troupe

int main() {
  std::ios::sync_with_stdio(false);
  troupe::Serve();
}
