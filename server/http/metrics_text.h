// Collects metrics, and prints them in Prometheus's text format.
#ifndef TROUPE_SERVER_HTTP_METRICS_TEXT_H_
#define TROUPE_SERVER_HTTP_METRICS_TEXT_H_

#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "actor/base/histogram.h"
#include "actor/base/time.h"

namespace troupe {

class MetricsText {
 public:
  using Labels = std::map<std::string, std::string>;

  void Gauge(const std::string& name, const std::string& help, const Labels& labels, double value) {
    auto& family = gauges_[name];
    if (family == nullptr) family = &prometheus::BuildGauge().Name(name).Help(help).Register(registry_);
    family->Add(labels).Set(value);
  }
  void Counter(const std::string& name, const std::string& help, const Labels& labels, double value) {
    auto& family = counters_[name];
    if (family == nullptr) family = &prometheus::BuildCounter().Name(name).Help(help).Register(registry_);
    family->Add(labels).Increment(value);
  }
  void Seconds(const std::string& name, const std::string& help, const Labels& labels, const CoarseHistogram& times,
               Duration unit = absl::Microseconds(1)) {
    std::vector<double> bounds, counts;
    uint64_t before = 0;
    for (const uint64_t bound : kBounds) {
      const uint64_t until = times.CountUpTo(static_cast<uint64_t>(absl::Microseconds(bound) / unit));
      bounds.push_back(static_cast<double>(bound) / 1e6);
      counts.push_back(static_cast<double>(until - before));
      before = until;
    }
    counts.push_back(static_cast<double>(times.count() - before));
    prometheus::BuildHistogram()
        .Name(name)
        .Help(help)
        .Register(registry_)
        .Add(labels, bounds)
        .ObserveMultiple(counts, times.Sum() / absl::FDivDuration(absl::Seconds(1), unit));
  }
  std::string Text() const { return prometheus::TextSerializer().Serialize(registry_.Collect()); }

 private:
  // Microseconds, from a read out of memory to a write that waits for an election.
  static constexpr uint64_t kBounds[] = {50,     100,    200,     500,     1'000,   2'000,     5'000,     10'000,
                                         20'000, 50'000, 100'000, 200'000, 500'000, 1'000'000, 2'000'000, 5'000'000};

  prometheus::Registry registry_;
  std::map<std::string, prometheus::Family<prometheus::Gauge>*> gauges_;
  std::map<std::string, prometheus::Family<prometheus::Counter>*> counters_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_METRICS_TEXT_H_
