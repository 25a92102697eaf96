// Collects the spans of one trace from simulated nodes.
#ifndef TROUPE_TESTS_SIM_HARNESS_SPAN_TREE_H_
#define TROUPE_TESTS_SIM_HARNESS_SPAN_TREE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/tracing/tracer.h"

namespace troupe::sim {

class SpanTree {
 public:
  // The context that a client would send.
  std::string traceparent() const { return root_.Traceparent(); }

  // Keeps what it has, since a node that is killed loses its spans.
  void Collect(const Tracer& tracer) {
    for (const SpanRecord& span : tracer.Find(root_.TraceId(), Tracer::kMaxSpans)) {
      const bool ok = span.code == absl::StatusCode::kOk;
      spans_[span.context.span] = {span.parent, span.name + "@" + tracer.node() + (ok ? "" : " failed")};
    }
  }

  // A span with its ancestors: "actor.ask@n1 > actor.turn@n2 failed". One that was not collected is "?".
  std::string PathOf(const std::string& traceparent) const {
    return PathOf(TraceContext::Parse(traceparent).value_or(TraceContext()).span);
  }
  std::vector<std::string> Paths() const {
    std::vector<std::string> paths;
    paths.reserve(spans_.size());
    for (const auto& [id, span] : spans_) paths.push_back(PathOf(id));
    return paths;
  }

 private:
  struct CollectedSpan {
    uint64_t parent = 0;
    std::string label;
  };

  std::string PathOf(uint64_t id) const {
    const auto span = spans_.find(id);
    if (span == spans_.end()) return "?";
    return span->second.parent == root_.span ? span->second.label
                                             : PathOf(span->second.parent) + " > " + span->second.label;
  }

  const TraceContext root_ = TraceContext::NewTrace();
  std::map<uint64_t, CollectedSpan> spans_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_SPAN_TREE_H_
