#include "server/otlp/otlp_encoding.h"

#include <cstdint>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "support/version.h"

namespace troupe {
namespace {

using internal::v1::OtlpSpan;

constexpr uint32_t kSampledFlag = 1;
constexpr char kHttpStatusAttribute[] = "http.response.status_code";

std::string BigEndianId(uint64_t id) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes.push_back(static_cast<char>(id >> shift));
  return bytes;
}

template <typename Message>
void AddOtlpAttribute(Message& message, const std::string& key, const std::string& value) {
  internal::v1::OtlpAttribute& attribute = *message.add_attributes();
  attribute.set_key(key);
  attribute.mutable_value()->set_string_value(value);
}

void AddOtlpInteger(OtlpSpan& span, const std::string& key, int64_t value) {
  internal::v1::OtlpAttribute& attribute = *span.add_attributes();
  attribute.set_key(key);
  attribute.mutable_value()->set_int_value(value);
}

// OpenTelemetry's conventions for a span that is named "package.Service/Method".
void AddRpcAttributes(const SpanRecord& record, OtlpSpan& span) {
  AddOtlpAttribute(span, "rpc.system.name", "grpc");
  AddOtlpAttribute(span, "rpc.method", record.name);
  AddOtlpAttribute(span, "rpc.response.status_code", absl::StatusCodeToString(record.code));
  // Many dashboards still use the names of the conventions' version 1.37.
  AddOtlpAttribute(span, "rpc.system", "grpc");
  AddOtlpAttribute(span, "rpc.service", record.name.substr(0, record.name.find('/')));
  AddOtlpInteger(span, "rpc.grpc.status_code", static_cast<int64_t>(record.code));
}

void EncodeSpan(const SpanRecord& record, OtlpSpan& span) {
  span.set_trace_id(BigEndianId(record.context.trace_high) + BigEndianId(record.context.trace_low));
  span.set_span_id(BigEndianId(record.context.span));
  if (record.parent != 0) span.set_parent_span_id(BigEndianId(record.parent));
  span.set_trace_state(record.tracestate);
  span.set_flags(kSampledFlag);
  span.set_name(record.name);
  span.set_kind(static_cast<int32_t>(record.kind));
  span.set_start_time_unix_nano(static_cast<uint64_t>(absl::ToUnixNanos(record.start)));
  span.set_end_time_unix_nano(static_cast<uint64_t>(absl::ToUnixNanos(record.start + record.duration)));
  std::string error_type = absl::StatusCodeToString(record.code);
  for (const auto& [key, value] : record.attributes) {
    if (int64_t code = 0; key == kHttpStatusAttribute && absl::SimpleAtoi(value, &code)) {
      AddOtlpInteger(span, key, code);
      error_type = value;
    } else {
      AddOtlpAttribute(span, key, value);
    }
  }
  if (record.kind == SpanKind::kServer && record.name.starts_with("troupe.")) AddRpcAttributes(record, span);
  if (record.code == absl::StatusCode::kOk) return;
  AddOtlpAttribute(span, "troupe.status", absl::StatusCodeToString(record.code));
  // A missing key and a failed condition are ordinary answers, which must not raise a dashboard's error rate.
  if (record.code == absl::StatusCode::kNotFound || record.code == absl::StatusCode::kFailedPrecondition) return;
  AddOtlpAttribute(span, "error.type", error_type);
  span.mutable_status()->set_code(OtlpSpan::Status::ERROR);
  span.mutable_status()->set_message(record.error);
}

}  // namespace

internal::v1::OtlpExportRequest EncodeOtlp(const NodeIdentity& node, const std::vector<SpanRecord>& spans) {
  internal::v1::OtlpExportRequest request;
  internal::v1::OtlpResourceSpans& all = *request.add_resource_spans();
  internal::v1::OtlpResource& resource = *all.mutable_resource();
  AddOtlpAttribute(resource, "service.name", "troupe");
  AddOtlpAttribute(resource, "service.version", kProductVersion);
  AddOtlpAttribute(resource, "service.instance.id", node.id);
  AddOtlpAttribute(resource, "troupe.node", node.name);
  AddOtlpAttribute(resource, "troupe.cluster_id", node.cluster_id);
  internal::v1::OtlpScopeSpans& scoped = *all.add_scope_spans();
  scoped.mutable_scope()->set_name("troupe");
  scoped.mutable_scope()->set_version(kProductVersion);
  for (const SpanRecord& span : spans) EncodeSpan(span, *scoped.add_spans());
  return request;
}

}  // namespace troupe
