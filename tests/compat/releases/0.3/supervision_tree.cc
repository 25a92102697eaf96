// A parent that supervises a child: bad input leaves the child's state alone, and any other failure restarts it.
#include <cstdint>
#include <iostream>
#include <stdexcept>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/actor.h"

namespace {

struct Add {
  using Result = int64_t;  // the new sum
  std::string number;
};

class Adder : public troupe::Actor<Adder> {
 public:
  void Started(Context&) { std::cout << "adder: started\n"; }
  void Restarting(const absl::Status&, Context&) { std::cout << "adder: restarting\n"; }
  void Stopping(Context&) { std::cout << "adder: stopping\n"; }

  // std::stoi throws std::invalid_argument or std::out_of_range.
  int64_t Handle(Add add, Context&) { return sum_ += std::stoi(add.number); }

 private:
  int64_t sum_ = 0;
};

troupe::OnFailure ResumeOnBadInput(const troupe::Failure& failure) {
  return failure.Is<std::invalid_argument>() ? troupe::OnFailure::kResume : troupe::OnFailure::kRestart;
}

class Calculator : public troupe::Actor<Calculator> {
 public:
  void Started(Context& context) { adder_ = context.Spawn<Adder>({.decide = ResumeOnBadInput}); }
  void Stopping(Context&) { std::cout << "calculator: stopping\n"; }

  void Handle(Add add, troupe::Reply<int64_t> reply, Context&) { adder_.Forward(std::move(add), std::move(reply)); }

 private:
  troupe::Address<Adder> adder_;
};

}  // namespace

int main() {
  troupe::ActorSystem system;
  const troupe::Address<Calculator> calculator = system.Spawn<Calculator>();

  // The results are printed last, since the hooks print from other threads.
  std::string results;
  for (const std::string number : {"1", "two", "3", "99999999999", "5"}) {
    const absl::StatusOr<int64_t> sum = calculator.Ask(Add{number}).Wait();
    results += "add " + number + ": " + (sum.ok() ? std::to_string(*sum) : sum.status().ToString()) + "\n";
  }
  if (!system.Shutdown(absl::Seconds(5)).ok()) return 1;
  std::cout << results;
}
