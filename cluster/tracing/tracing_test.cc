#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/executor/deterministic_executor.h"
#include "cluster/tracing/trace_context.h"
#include "cluster/tracing/tracer.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

constexpr char kTraceId[] = "4bf92f3577b34da6a3ce929d0e0e4736";
constexpr char kSampled[] = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
constexpr char kUnsampled[] = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00";

TEST(TraceContextTest, ParsesAndPrintsAHeader) {
  const TraceContext context = TraceContext::Parse(kSampled).value();
  EXPECT_EQ(context.TraceId(), kTraceId);
  EXPECT_EQ(context.SpanId(), "00f067aa0ba902b7");
  EXPECT_TRUE(context.sampled);
  EXPECT_EQ(context.Traceparent(), kSampled);
  EXPECT_EQ(ValidTraceparent(kUnsampled), kUnsampled);
}

TEST(TraceContextTest, ReducesLaterVersionsAndUnknownFlagsToWhatItKnows) {
  const std::string ids = "-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-";
  EXPECT_EQ(ValidTraceparent("01" + ids + "01"), kSampled);
  EXPECT_EQ(ValidTraceparent("cc" + ids + "01-" + std::string(1 << 20, 'x')), kSampled);
  EXPECT_EQ(ValidTraceparent("00" + ids + "ff"), kSampled);
  EXPECT_EQ(ValidTraceparent("00" + ids + "fe"), kUnsampled);
}

TEST(TraceContextTest, RejectsMalformedHeaders) {
  for (const char* header : {
           "",
           "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-0",
           "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-more",
           "01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01more",
           "ff-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
           "0x-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
           "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
           "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
           "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01",
           "00-4bf92f3577b34da6a3ce929d0e0e4736-+0f067aa0ba902b7-01",
           "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-0g",
           "00_4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
           "00-4bf92f3577b34da6a3ce929d0e0e4736_00f067aa0ba902b7-01",
           "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7_01",
       }) {
    EXPECT_FALSE(TraceContext::Parse(header).has_value()) << header;
  }
}

TEST(TracestateTest, KeepsTheWellFormedEntriesInOrder) {
  EXPECT_EQ(ValidTracestate(" ot=th:8;p:2 ,,\t1@b_-*/= x y"), "ot=th:8;p:2,1@b_-*/= x y");
  for (const char* entry : {"", "a", "a=", "=1", "A=1", "_a=1", "a b=1", "a=1=2", "a=\xff", "a=1\n2"}) {
    EXPECT_EQ(ValidTracestate(std::string("x=1,") + entry + ",y=2"), "x=1,y=2") << entry;
  }
  EXPECT_EQ(ValidTracestate("a=" + std::string(257, 'v') + "," + std::string(257, 'k') + "=1"), "");
}

TEST(TracestateTest, DropsLongEntriesFirstAndThenTheLast) {
  const std::string full = std::string(255, 'k') + "=" + std::string(256, 'v');
  EXPECT_EQ(ValidTracestate(full), full);
  EXPECT_EQ(ValidTracestate(full + ",b=1"), "b=1");
  std::string many;
  std::string large;
  for (int i = 10; i < 50; ++i) {
    many += "k" + std::to_string(i) + "=1,";
    large += "k" + std::to_string(i) + "=" + std::string(95, 'v') + ",";
  }
  EXPECT_EQ(ValidTracestate(many), many.substr(0, 32 * 6 - 1));
  EXPECT_EQ(ValidTracestate(large), large.substr(0, 5 * 100 - 1));
}

TEST(TracestateTest, CountsOnlyBesideAValidTraceparent) {
  const std::string context = ValidTraceContext(kSampled, "a=b c");
  EXPECT_EQ(TraceparentIn(context), kSampled);
  EXPECT_EQ(TracestateIn(context), "a=b c");
  EXPECT_EQ(ValidTraceContext(kSampled, "junk"), kSampled);
  EXPECT_EQ(ValidTraceContext("junk", "a=b"), "");
  EXPECT_EQ(ValidTraceContext(context, ""), "");
}

struct MessageWithContext {
  const std::string& traceparent() const { return value; }
  void set_traceparent(std::string given) { value = std::move(given); }
  const std::string& tracestate() const { return state; }
  void set_tracestate(std::string given) { state = std::move(given); }
  std::string value;
  std::string state;
};

std::string Adopted(const std::string& own) {
  MessageWithContext message{own};
  AdoptTraceparent(message);
  return message.value;
}

TEST(TraceScopeTest, AMessageWithoutAValidContextGetsTheInnermost) {
  {
    const TraceScope outer(kSampled);
    EXPECT_EQ(Adopted(kUnsampled), kUnsampled);
    EXPECT_EQ(Adopted("junk"), kSampled);
    {
      const TraceScope inner("");
      EXPECT_EQ(Adopted(""), "");
    }
    EXPECT_EQ(Adopted(""), kSampled);
  }
  EXPECT_EQ(Adopted("junk"), "");
}

class TracerTest : public ::testing::Test {
 protected:
  std::vector<SpanRecord> Spans() const { return tracer_->Find(kTraceId, Tracer::kMaxSpans); }

  Simulator simulator_{1};
  std::optional<DeterministicExecutor> executor_{std::in_place, simulator_, 1};
  const std::shared_ptr<Tracer> tracer_ = std::make_shared<Tracer>(*executor_, "n1");
};

TEST_F(TracerTest, RecordsASpanOnceUnderItsParent) {
  const TraceSpan outer = tracer_->Start(kSampled, "outer", SpanKind::kClient);
  outer.SetAttribute("attempts", "1");
  outer.SetAttribute("attempts", "2");
  tracer_->Start(outer.traceparent(), "inner").End();
  simulator_.RunFor(absl::Milliseconds(7));
  outer.End(absl::NotFoundError("no key"));
  outer.End();

  const std::vector<SpanRecord> spans = Spans();
  ASSERT_EQ(spans.size(), 2U);
  EXPECT_EQ(spans[0].name, "inner");
  EXPECT_EQ(spans[0].parent, spans[1].context.span);
  EXPECT_EQ(spans[1].parent, TraceContext::Parse(kSampled).value().span);
  EXPECT_EQ(spans[1].duration, absl::Milliseconds(7));
  EXPECT_EQ(spans[1].code, absl::StatusCode::kNotFound);
  EXPECT_EQ(spans[1].error, "no key");
  EXPECT_THAT(spans[1].attributes, ElementsAre(Pair("attempts", "2")));
}

TEST_F(TracerTest, AnAbandonedSpanEndsAsCancelledWithItsLastCopy) {
  std::optional<TraceSpan> copy;
  {
    const TraceSpan span = tracer_->Start(kSampled, "lost");
    copy = span;
  }
  EXPECT_EQ(tracer_->recorded(), 0U);
  copy.reset();
  EXPECT_EQ(Spans().at(0).code, absl::StatusCode::kCancelled);
}

TEST_F(TracerTest, ASpanMayOutliveTheExecutorOfAClosedTracer) {
  const TraceSpan span = tracer_->Start(kSampled, "late");
  tracer_->Close();
  executor_.reset();
  span.End();
  EXPECT_EQ(tracer_->recorded(), 0U);
}

TEST_F(TracerTest, TheCallersDecisionOverridesTheRatio) {
  EXPECT_TRUE(tracer_->StartRequest(kSampled, "request"));
  EXPECT_FALSE(tracer_->StartRequest("", "request"));
  EXPECT_FALSE(tracer_->StartRequest("junk", "request"));
  tracer_->SetSampleRatio(1);
  EXPECT_TRUE(tracer_->StartRequest("junk", "request"));
  EXPECT_FALSE(tracer_->Start("", "inner"));
  const TraceSpan none = tracer_->StartRequest(kUnsampled, "request");
  EXPECT_FALSE(none);
  EXPECT_EQ(none.ContextOr(kUnsampled), kUnsampled);
}

TEST_F(TracerTest, BeginsNewTracesAtTheRatio) {
  tracer_->SetSampleRatio(0.25);
  for (int i = 0; i < 8000; ++i) tracer_->StartRequest("", "request").End();
  // Ten standard deviations.
  EXPECT_NEAR(static_cast<double>(tracer_->recorded()), 2000, 390);
  std::set<std::string> traces;
  for (const SpanRecord& span : tracer_->Read(0, Tracer::kMaxSpans).spans) {
    EXPECT_EQ(span.parent, 0U);
    traces.insert(span.context.TraceId());
  }
  EXPECT_EQ(traces.size(), tracer_->recorded());
}

TEST_F(TracerTest, EvictsTheOldestSpans) {
  for (size_t i = 0; i < Tracer::kMaxSpans + 3; ++i) tracer_->Start(kSampled, std::to_string(i)).End();
  const Tracer::Page page = tracer_->Read(/*from=*/1, /*limit=*/2);
  EXPECT_EQ(page.first, 3U);
  ASSERT_EQ(page.spans.size(), 2U);
  EXPECT_EQ(page.spans[0].name, "3");
  EXPECT_TRUE(tracer_->Read(tracer_->recorded(), 2).spans.empty());
  EXPECT_EQ(Spans().size(), Tracer::kMaxSpans);
  EXPECT_EQ(tracer_->Find(kTraceId, 5).size(), 5U);
  EXPECT_TRUE(tracer_->Find(std::string(32, '1'), 5).empty());
}

TEST_F(TracerTest, TheMessageAboutAnInvalidArgumentIsNotRecorded) {
  tracer_->Start(kSampled, "update").End(absl::InvalidArgumentError("not JSON: {password:"));
  EXPECT_EQ(Spans().at(0).code, absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(Spans().at(0).error, "");
}

TEST_F(TracerTest, TextIsBoundedAndValidUtf8) {
  const TraceSpan span = tracer_->Start(kSampled, "text");
  span.SetAttribute("key", "a\xff");
  span.End(absl::InternalError(std::string(1000, 'e')));
  EXPECT_THAT(Spans().at(0).attributes, ElementsAre(Pair("key", "a\\xff")));
  EXPECT_EQ(Spans().at(0).error, std::string(Tracer::kMaxTextBytes, 'e'));
}

}  // namespace
}  // namespace troupe
