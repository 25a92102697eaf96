// Actors by TYPE:ID in one process, which a topic bus feeds and an observer traces.
#include <iostream>
#include <string>
#include <syncstream>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "actor/patterns/topic_bus.h"

struct ReadMeter {
  using Result = std::string;
};

class Meter : public troupe::Actor<Meter> {
 public:
  explicit Meter(std::string id) : id_(std::move(id)) {}
  void Handle(troupe::Published<int> used, Context&) { total_ += *used; }
  void Handle(troupe::Published<std::vector<int>> batch, Context&) {
    for (const int used : *batch) total_ += used;
  }
  std::string Handle(ReadMeter, Context&) { return id_ + " used " + std::to_string(total_); }

 private:
  const std::string id_;
  int total_ = 0;
};

absl::StatusOr<std::string> RunMeters() {
  troupe::ActorSystem system;
  system.OnMessage([](const troupe::MessageTrace& trace) {
    std::osyncstream(std::cout) << trace.number << " (cause " << trace.cause << "): " << trace.actor << " handled "
                                << trace.message_type << " in " << trace.handling_time << "\n";
  });

  absl::Status status = system.RegisterType<Meter>("meter", {.idle_timeout = absl::Minutes(5)});
  if (!status.ok()) return status;
  const absl::StatusOr<troupe::Address<Meter>> kitchen = system.ActorFor<Meter>("meter:kitchen");
  if (!kitchen.ok()) return kitchen.status();

  troupe::TopicBus<int> bus(system);
  status.Update(bus.SubscribeToBatches("kitchen.*", *kitchen));
  status.Update(bus.PublishBatch("kitchen.oven", {1, 2, 3}).status());
  status.Update(bus.PublishWithin(absl::Seconds(1), "kitchen.kettle", 4).Wait().status());
  if (!status.ok()) return status;
  return kitchen->Ask(ReadMeter{}).Wait();
}

int main() {
  const absl::StatusOr<std::string> reading = RunMeters();
  std::cout << reading.value_or(reading.status().ToString()) << "\n";
  return reading.ok() ? 0 : 1;
}
