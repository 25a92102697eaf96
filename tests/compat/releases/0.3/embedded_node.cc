// Runs a node inside a program that has its own main, and asks the cluster's calculator.
//   embedded_node DATA_DIR HOST:PORT
#include <iostream>
#include <utility>

#include "absl/time/clock.h"
#include "apps/examples/calculator.h"
#include "troupe/node.h"

namespace {

absl::Status PrintValue(troupe::ActorRegistry& actors) {
  using calculator::v1::GetValue;
  // A node that has just joined needs a moment to learn the cluster's names.
  const absl::Time deadline = absl::Now() + absl::Seconds(10);
  absl::StatusOr<troupe::Ref<GetValue>> found = actors.Lookup<GetValue>("calculator");
  while (!found.ok() && absl::Now() < deadline) {
    absl::SleepFor(absl::Milliseconds(50));
    found = actors.Lookup<GetValue>("calculator");
  }
  if (!found.ok()) return found.status();

  const absl::StatusOr<calculator::v1::Value> reply = found->Ask<GetValue>().Wait();
  if (reply.ok()) std::cout << "the value is " << reply->value() << "\n";
  return reply.status();
}

absl::Status Run(const char* data_dir, const char* seed) {
  troupe::NodeOptions options;
  options.config.name = "embedded";
  options.config.data_dir = data_dir;
  options.config.listen = "127.0.0.1:0";
  options.config.join = {seed};
  absl::StatusOr<std::unique_ptr<troupe::Node>> node = troupe::Node::Start(options, troupe::App());
  if (!node.ok()) return node.status();

  absl::Status status = PrintValue((*node)->actors());
  status.Update((*node)->Stop());
  return status;
}

}  // namespace

int main(int argc, char** argv) {
  const absl::Status status =
      argc == 3 ? Run(argv[1], argv[2]) : absl::InvalidArgumentError("usage: embedded_node DATA_DIR HOST:PORT");
  if (!status.ok()) std::cerr << status.message() << "\n";
  return status.ok() ? 0 : 1;
}
