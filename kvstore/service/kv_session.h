// Many calls on one stream, below gRPC.
//
// A message brings many calls, and their answers leave in any order: all that the turns of a worker's batch have to say
// goes as one message. So a busy client and its node talk in few large messages.
#ifndef TROUPE_KVSTORE_SERVICE_KV_SESSION_H_
#define TROUPE_KVSTORE_SERVICE_KV_SESSION_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "actor/executor/end_of_turn.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/store/store_budget.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

class TraceSpan;

// What the sessions of a node have under way together.
struct SessionBudget {
  explicit SessionBudget(SessionLimits given = {}) : limits(given) {}

  const SessionLimits limits;
  std::atomic<size_t> calls = 0;
  std::atomic<size_t> bytes = 0;
};

// The stream that a session answers on.
struct SessionCaller {
  std::function<void(const kv::v1::SessionResponse&)> send;
  // The bytes that were sent and that the caller has not taken yet.
  std::function<size_t()> untaken;
  // Calls back once when all is taken.
  std::function<void(std::function<void()>)> when_taken;
  // Ends the stream.
  std::function<void(const absl::Status&)> end;
  // Not the executor's AtEndOfTurn, which accepts only its shared workers: a forwarded call times out on a pinned
  // thread.
  std::function<bool(std::shared_ptr<EndOfTurnHook>)> at_end_of_turn = CallAtEndOfTurn;
  // The trace context of every call in the session; valid or empty.
  std::string traceparent = {};
};

//   Threads: Take and End are called by one thread at a time. Answers come on any.
//   Limits:  those of keyspace/limits.h. A call past them gets kResourceExhausted and a hint. Calls that return
//            stored values are begun only as answers are taken: those that the caller leaves untaken never have more
//            than some mebibytes. If answers to other calls pile up, the session ends.
class KvSession final : public EndOfTurnHook, public std::enable_shared_from_this<KvSession> {
 public:
  // All of them must outlive the session, but for the caller.
  KvSession(KvService& service, SessionBudget& budget, SessionCaller caller);
  ~KvSession() override;

  void Take(const kv::v1::SessionRequest& request);
  // The caller has said all. The stream ends when all is answered.
  void End();
  // Answers the calls in flight with `error`, although they may still take effect, and ends the stream.
  void Abandon(const absl::Status& error);

  void EndOfTurn() override { Flush(); }

 private:
  using Call = kv::v1::SessionRequest::Call;
  using Answer = kv::v1::SessionResponse::Answer;
  struct UnderWay {
    size_t bytes = 0;
    size_t expected = 0;                  // the bytes of a read's answer, guessed when it was begun
    Instant deadline = Instant::Never();  // only a write that waits among the reads has one
    bool writes = false;
    bool cancelled = false;
  };

  void Cancel(uint64_t id);
  // The call is under way no more. Returns what it was.
  UnderWay Release(uint64_t id) TROUPE_REQUIRES(mutex_);
  // Whether there is room for the call, which then is under way.
  absl::Status Admit(const Call& call);
  TraceSpan StartSpan(const Call& call) const;
  // For any call but a get.
  void Begin(const Call& call, Duration timeout);
  bool MayBeginRead(size_t expected) const TROUPE_REQUIRES(mutex_);
  // Takes the next waiting read, and its timeout, if its answer fits into what is read ahead of the caller.
  std::optional<std::pair<Call, Duration>> TakeWaitingRead();
  void BeginReads();
  void ResumeReadsWhenTaken();
  // Adds the get to `together` instead, if it can share a message with others.
  void BeginGet(Call call, Duration timeout, std::vector<SmallGet>& together);
  // Lets a read whose value is large wait for its turn. Returns false if nobody waits for the value any more.
  bool ReadAgain(const Call& call);
  template <typename Response>
  Done<Response> Into(uint64_t id, Response* (Answer::*field)(), const TraceSpan& span);
  void Finish(uint64_t id, Answer answer);
  void Flush();
  void EndWith(const absl::Status& why);
  void AddRoutesIfNew(kv::v1::SessionResponse& response) TROUPE_REQUIRES(mutex_);

  KvService& service_;
  SessionBudget& budget_;
  const SessionCaller caller_;

  Mutex mutex_;
  std::unordered_map<uint64_t, UnderWay> calls_ TROUPE_GUARDED_BY(mutex_);
  size_t writes_ TROUPE_GUARDED_BY(mutex_) = 0;
  // What is expected of the reads that are with their shards; those that wait; and the size of the latest answers.
  size_t expected_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::deque<Call> waiting_reads_ TROUPE_GUARDED_BY(mutex_);
  std::optional<size_t> answer_size_ TROUPE_GUARDED_BY(mutex_);
  bool waits_until_taken_ TROUPE_GUARDED_BY(mutex_) = false;
  kv::v1::SessionResponse answers_ TROUPE_GUARDED_BY(mutex_);  // they are not sent yet
  size_t answers_bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool flushing_ TROUPE_GUARDED_BY(mutex_) = false;
  bool said_all_ TROUPE_GUARDED_BY(mutex_) = false;
  bool abandoned_ TROUPE_GUARDED_BY(mutex_) = false;
  bool ended_ TROUPE_GUARDED_BY(mutex_) = false;
  uint64_t told_routes_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_KV_SESSION_H_
