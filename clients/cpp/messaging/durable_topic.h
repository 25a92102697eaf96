// A replicated log with a cursor for each consumer. MessagingClient::topic gives one, and its rules apply.
#ifndef TROUPE_CLIENTS_CPP_MESSAGING_DURABLE_TOPIC_H_
#define TROUPE_CLIENTS_CPP_MESSAGING_DURABLE_TOPIC_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

class MessagingCalls;
namespace messaging::v1 {
class TopicInfo;
}  // namespace messaging::v1

struct TopicRecord {
  std::string data;
  // Words that a consumer's filter can match, such as "eu.created".
  std::string subject = {};
  // The node sets these two.
  uint64_t sequence = 0;
  absl::Time time = {};
};

// A topic drops its oldest records beyond any limit that is set. By default it keeps 1,000,000, of any age and size,
// and refuses an append with kResourceExhausted instead of dropping a record that a consumer has not read.
struct TopicLimits {
  std::optional<uint64_t> max_messages = {};
  // For these two, zero means no limit.
  std::optional<absl::Duration> max_age = {};
  std::optional<uint64_t> max_bytes = {};
};

struct TopicAppendOptions {
  // 1 to 256 bytes. For 24 hours, a repeat by any client gets the first result and appends nothing. ALREADY_EXISTS if
  // its records differ.
  std::optional<std::string> idempotency_key = {};
};

// As FetchRequest in durable_topics.proto.
struct TopicFetch {
  // 0 means the cursor of `consumer`, or else the oldest record.
  uint64_t from = 0;
  std::string consumer = {};
  std::string filter = {};
  uint32_t max_messages = 100;
  // At most 20 s. The timeout begins afterwards.
  absl::Duration wait = {};
  std::optional<uint64_t> if_cursor = {};
};

struct ConsumeOptions {
  // A pattern for subjects. If empty, all records match.
  std::string filter = {};
  // The most records between two commits, up to 1,000.
  uint32_t max_messages = 100;
  // Leaves the loop with OK after the current record.
  std::stop_token stop = {};
  // Retention has deleted so many records before they were consumed. Without this, the gap is logged to stderr.
  std::function<void(uint64_t skipped)> on_gap = {};
};

class DurableTopicRef {
 public:
  static constexpr absl::Duration kTimeout = absl::Seconds(5);

  // As FetchResponse in durable_topics.proto.
  struct Batch {
    std::vector<TopicRecord> records = {};
    uint64_t next = 0;
    uint64_t skipped = 0;
    std::optional<uint64_t> cursor = {};
    std::optional<uint64_t> rewinds = {};
  };
  using Handler = std::function<absl::Status(const TopicRecord&)>;

  DurableTopicRef(MessagingCalls& calls, std::string name) : calls_(&calls), name_(std::move(name)) {}

  // Returns false, and changes nothing, if the topic exists.
  absl::StatusOr<bool> Create(const TopicLimits& limits = {}, absl::Duration timeout = kTimeout) const;
  // Returns false if there is no such topic.
  absl::StatusOr<bool> Delete(absl::Duration timeout = kTimeout) const;
  // For these two, include "troupe/messaging/v1/durable_topics.pb.h". An absent limit stays as it is.
  absl::StatusOr<messaging::v1::TopicInfo> Update(const TopicLimits& limits, absl::Duration timeout = kTimeout) const;
  absl::StatusOr<messaging::v1::TopicInfo> Describe(absl::Duration timeout = kTimeout) const;

  // Returns the record's sequence number, once it is committed.
  absl::StatusOr<uint64_t> Append(const TopicRecord& record, const TopicAppendOptions& options = {},
                                  absl::Duration timeout = kTimeout) const;
  // Appends all or none of up to 100 records and 512 KiB. Returns the number of the first.
  absl::StatusOr<uint64_t> AppendAll(std::span<const TopicRecord> records, const TopicAppendOptions& options = {},
                                     absl::Duration timeout = kTimeout) const;

  // Handles the records from the consumer's cursor on, waits for more, and follows a Rewind. A handler's error ends the
  // loop and is its result; that record comes again. Leaving the loop commits what was handled, within the timeout.
  // A new consumer's cursor is created before its first record, so the topic lists a consumer that hangs there.
  absl::Status Consume(const std::string& consumer, const Handler& handler, const ConsumeOptions& options = {},
                       absl::Duration timeout = kTimeout) const;

  // The two steps of that loop. Commit moves the consumer's cursor, if `fetch` names one, to `batch.next` unless it was
  // rewound meanwhile. It then updates `fetch` for the next batch.
  absl::StatusOr<Batch> Fetch(const TopicFetch& fetch, absl::Duration timeout = kTimeout,
                              std::optional<std::stop_token> cancel = {}) const;
  absl::Status Commit(const Batch& batch, TopicFetch& fetch, absl::Duration timeout = kTimeout) const;

  // Sets the cursor, also backwards. 0 means the oldest record.
  absl::Status Rewind(const std::string& consumer, uint64_t next, absl::Duration timeout = kTimeout) const;
  // Makes the cluster run the consumer, which sends each record to `method` of the durable actor ACTOR_TYPE:SUBJECT.
  // Returns false if this feed exists, and ALREADY_EXISTS if the consumer has another.
  absl::StatusOr<bool> Feed(const std::string& consumer, const std::string& actor_type, const std::string& method,
                            absl::Duration timeout = kTimeout) const;
  // Also ends the consumer's feed. Returns false if there is no such consumer.
  absl::StatusOr<bool> DeleteConsumer(const std::string& consumer, absl::Duration timeout = kTimeout) const;

 private:
  absl::StatusOr<Batch> FetchAtCursor(const TopicFetch& fetch, absl::Duration timeout,
                                      const std::stop_token& stop) const;

  MessagingCalls* calls_;
  std::string name_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_MESSAGING_DURABLE_TOPIC_H_
