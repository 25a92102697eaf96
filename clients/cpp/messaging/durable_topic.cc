#include "clients/cpp/messaging/durable_topic.h"

#include <cstdio>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "clients/cpp/internal/messaging/handler_pool.h"
#include "clients/cpp/internal/messaging/messaging_calls.h"
#include "troupe/messaging/v1/durable_topics.grpc.pb.h"

namespace troupe {
namespace {

using DurableTopicStub = messaging::v1::DurableTopicService::Stub;

template <typename Request>
absl::Status SetTopicLimits(const TopicLimits& limits, Request& request) {
  if (limits.max_messages.has_value()) request.set_max_messages(*limits.max_messages);
  if (limits.max_bytes.has_value()) request.set_max_bytes(*limits.max_bytes);
  if (!limits.max_age.has_value()) return absl::OkStatus();
  if (*limits.max_age != absl::ZeroDuration() && *limits.max_age < absl::Seconds(1)) {
    return absl::InvalidArgumentError("max_age must be at least a second, or zero for no limit");
  }
  request.set_max_age_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(*limits.max_age)));
  return absl::OkStatus();
}

// Moves `batch.next` back to the first record that was not handled.
absl::Status HandleRecords(DurableTopicRef::Batch& batch, const DurableTopicRef::Handler& handler,
                           const std::stop_token& stop) {
  for (const TopicRecord& record : batch.records) {
    const bool stopped = stop.stop_requested();
    absl::Status handled = stopped ? absl::OkStatus() : CallHandler(handler, record);
    if (!stopped && handled.ok()) continue;
    batch.next = record.sequence;
    return handled;
  }
  return absl::OkStatus();
}

void LogForConsumer(const std::string& topic, const std::string& consumer, const std::string& text) {
  std::fprintf(stderr, "troupe: the consumer %s of the topic %s %s\n", absl::CEscape(consumer).c_str(),
               absl::CEscape(topic).c_str(), text.c_str());
}

}  // namespace

absl::StatusOr<bool> DurableTopicRef::Create(const TopicLimits& limits, absl::Duration timeout) const {
  messaging::v1::CreateTopicRequest request;
  request.set_topic(name_);
  if (absl::Status valid = SetTopicLimits(limits, request); !valid.ok()) return valid;
  const auto response = calls_->Change(&DurableTopicStub::CreateTopic, std::move(request), timeout);
  if (!response.ok()) return response.status();
  return response->created();
}

absl::StatusOr<bool> DurableTopicRef::Delete(absl::Duration timeout) const {
  messaging::v1::DeleteTopicRequest request;
  request.set_topic(name_);
  const auto response = calls_->Change(&DurableTopicStub::DeleteTopic, std::move(request), timeout);
  if (!response.ok()) return response.status();
  return response->deleted();
}

absl::StatusOr<messaging::v1::TopicInfo> DurableTopicRef::Update(const TopicLimits& limits,
                                                                 absl::Duration timeout) const {
  messaging::v1::UpdateTopicRequest request;
  request.set_topic(name_);
  if (absl::Status valid = SetTopicLimits(limits, request); !valid.ok()) return valid;
  return calls_->Change(&DurableTopicStub::UpdateTopic, std::move(request), timeout);
}

absl::StatusOr<messaging::v1::TopicInfo> DurableTopicRef::Describe(absl::Duration timeout) const {
  messaging::v1::DescribeTopicRequest request;
  request.set_topic(name_);
  return calls_->Call(&DurableTopicStub::DescribeTopic, request, OwnerFailover(timeout));
}

absl::StatusOr<uint64_t> DurableTopicRef::Append(const TopicRecord& record, const TopicAppendOptions& options,
                                                 absl::Duration timeout) const {
  return AppendAll({&record, 1}, options, timeout);
}

absl::StatusOr<uint64_t> DurableTopicRef::AppendAll(std::span<const TopicRecord> records,
                                                    const TopicAppendOptions& options, absl::Duration timeout) const {
  messaging::v1::AppendRequest request;
  request.set_topic(name_);
  request.set_idempotency_key(options.idempotency_key.value_or(""));
  for (const TopicRecord& record : records) {
    messaging::v1::StoredMessage& message = *request.add_messages();
    message.set_subject(record.subject);
    message.set_data(record.data);
  }
  const auto method = options.idempotency_key.has_value() ? &DurableTopicStub::AppendOnce : &DurableTopicStub::Append;
  const auto response = calls_->Change(method, std::move(request), timeout);
  if (!response.ok()) return response.status();
  return response->sequence();
}

absl::Status DurableTopicRef::Consume(const std::string& consumer, const Handler& handler,
                                      const ConsumeOptions& options, absl::Duration timeout) const {
  if (consumer.empty()) return absl::InvalidArgumentError("Consume needs a consumer's name; Fetch reads without one");
  // The first fetch does not wait: without a known cursor, it would not notice a rewind.
  TopicFetch fetch{.consumer = consumer, .filter = options.filter, .max_messages = options.max_messages};
  RetryBackoff backoff;
  const auto outlasts = [&](const absl::Status& error) {
    return fetch.wait == kLongestPoll && IsRetryable(error) &&
           PauseUnlessCancelled(backoff.PauseAfter(error), options.stop);
  };
  while (!options.stop.stop_requested()) {
    absl::StatusOr<Batch> batch = FetchAtCursor(fetch, timeout, options.stop);
    if (outlasts(batch.status()) || options.stop.stop_requested()) continue;
    if (!batch.ok()) return batch.status();
    fetch.wait = kLongestPoll;
    backoff = {};
    if (batch->skipped > 0 && options.on_gap) {
      options.on_gap(batch->skipped);
    } else if (batch->skipped > 0) {
      LogForConsumer(name_, consumer,
                     absl::StrCat("has missed records, because retention has deleted ", batch->skipped));
    }
    absl::Status handled = HandleRecords(*batch, handler, options.stop);
    absl::Status committed = Commit(*batch, fetch, timeout);
    if (!handled.ok()) {
      if (committed.ok()) return handled;
      return {handled.code(),
              absl::StrCat(handled.message(), "; earlier records may come again: ", committed.message())};
    }
    while (outlasts(committed)) committed = Commit(*batch, fetch, timeout);
    if (!committed.ok()) return committed;
  }
  return absl::OkStatus();
}

absl::StatusOr<DurableTopicRef::Batch> DurableTopicRef::FetchAtCursor(const TopicFetch& fetch, absl::Duration timeout,
                                                                      const std::stop_token& stop) const {
  absl::StatusOr<Batch> batch = Fetch(fetch, timeout, stop);
  const bool is_new = batch.ok() && batch->cursor == uint64_t{0};
  if (!is_new) return batch;
  messaging::v1::CommitCursorRequest creation;
  creation.set_topic(name_);
  creation.set_consumer(fetch.consumer);
  creation.set_if_cursor(0);
  absl::Status created = calls_->Change(&DurableTopicStub::CommitCursor, std::move(creation), timeout).status();
  if (created.ok()) {
    // Another client may have created the cursor first, at another record.
    return Fetch({.consumer = fetch.consumer, .filter = fetch.filter, .max_messages = fetch.max_messages}, timeout,
                 stop);
  }
  if (IsRetryable(created) && !absl::IsResourceExhausted(created)) return created;
  // A refusal, as for a full disk, must not keep the program from reading.
  LogForConsumer(name_, fetch.consumer, absl::StrCat("cannot create its cursor: ", created.message()));
  return batch;
}

absl::StatusOr<DurableTopicRef::Batch> DurableTopicRef::Fetch(const TopicFetch& fetch, absl::Duration timeout,
                                                              std::optional<std::stop_token> cancel) const {
  messaging::v1::FetchRequest request;
  request.set_topic(name_);
  request.set_from(fetch.from);
  request.set_consumer(fetch.consumer);
  request.set_filter(fetch.filter);
  request.set_max_messages(fetch.max_messages);
  if (fetch.if_cursor.has_value()) request.set_if_cursor(*fetch.if_cursor);
  auto response = calls_->Poll(&DurableTopicStub::Fetch, std::move(request), fetch.wait, timeout, std::move(cancel));
  if (!response.ok()) return response.status();
  Batch batch{.next = response->next(), .skipped = response->skipped()};
  if (response->has_cursor()) batch.cursor = response->cursor();
  if (response->has_rewinds()) batch.rewinds = response->rewinds();
  for (messaging::v1::StoredMessage& wire : *response->mutable_messages()) {
    batch.records.push_back(
        {std::move(*wire.mutable_data()), wire.subject(), wire.sequence(), absl::FromUnixMillis(wire.time_ms())});
  }
  return batch;
}

absl::Status DurableTopicRef::Commit(const Batch& batch, TopicFetch& fetch, absl::Duration timeout) const {
  fetch.from = batch.next;
  if (fetch.consumer.empty()) return absl::OkStatus();
  fetch.if_cursor = batch.cursor;
  if (batch.next <= batch.cursor.value_or(0)) return absl::OkStatus();
  messaging::v1::CommitCursorRequest request;
  request.set_topic(name_);
  request.set_consumer(fetch.consumer);
  request.set_next(batch.next);
  if (batch.cursor.has_value()) request.set_if_cursor(*batch.cursor);
  if (batch.rewinds.has_value()) request.set_if_rewinds(*batch.rewinds);
  const auto response = calls_->Change(&DurableTopicStub::CommitCursor, std::move(request), timeout);
  // It is another if the consumer was rewound meanwhile.
  if (response.ok() && response->has_cursor()) fetch.if_cursor = fetch.from = response->cursor();
  return response.status();
}

absl::Status DurableTopicRef::Rewind(const std::string& consumer, uint64_t next, absl::Duration timeout) const {
  messaging::v1::CommitCursorRequest request;
  request.set_topic(name_);
  request.set_consumer(consumer);
  request.set_next(next);
  request.set_rewind(true);
  return calls_->Change(&DurableTopicStub::CommitCursor, std::move(request), timeout).status();
}

absl::StatusOr<bool> DurableTopicRef::Feed(const std::string& consumer, const std::string& actor_type,
                                           const std::string& method, absl::Duration timeout) const {
  messaging::v1::CreateFeedRequest request;
  request.set_topic(name_);
  request.set_consumer(consumer);
  request.set_actor_type(actor_type);
  request.set_method(method);
  const auto response = calls_->Call(&DurableTopicStub::CreateFeed, request, OwnerFailover(timeout));
  if (!response.ok()) return response.status();
  return response->created();
}

absl::StatusOr<bool> DurableTopicRef::DeleteConsumer(const std::string& consumer, absl::Duration timeout) const {
  messaging::v1::DeleteConsumerRequest request;
  request.set_topic(name_);
  request.set_consumer(consumer);
  const auto response = calls_->Change(&DurableTopicStub::DeleteConsumer, std::move(request), timeout);
  if (!response.ok()) return response.status();
  return response->deleted();
}

}  // namespace troupe
