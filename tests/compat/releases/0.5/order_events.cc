// Pub/sub, a durable topic, a worker pool and a state pool. For brevity, value() throws if a call has failed.
#include <iostream>
#include <stop_token>
#include <string>
#include <thread>

#include "troupe/client.h"

int main(int argc, char** argv) {
  troupe::MessagingClient client({argc > 1 ? argv[1] : "127.0.0.1:7101"});

  // Loops block, so each gets a thread. These two drain when main returns.
  const std::jthread worker([&](std::stop_token stop) {
    const auto bill = [](const troupe::WorkerTask& task) { return "invoice for " + task.data; };
    const absl::Status ended = client.worker_pool("invoices").Serve(bill, {.size = 8, .drain = stop});
    if (!ended.ok()) std::cerr << ended << "\n";
  });
  const std::jthread subscriber([&](std::stop_token stop) {
    const auto print = [](const troupe::PubSubMessage& message) {
      std::cout << message.data + "\n";
      return absl::OkStatus();
    };
    const absl::Status ended = client.Subscribe("billed.*", print, {.concurrency = 4, .ordered = true, .drain = stop});
    if (!ended.ok()) std::cerr << ended << "\n";
  });

  const troupe::StatePoolRef totals = client.state_pool("totals");
  totals.Create().value();
  const troupe::DurableTopicRef orders = client.topic("orders");
  orders.Create().value();
  orders.Append({.data = "order 17"}).value();

  std::stop_source enough;
  const auto handle = [&](const troupe::TopicRecord& order) {
    const std::string invoice = client.worker_pool("invoices").Submit(order.data).value();
    client.PublishAcked({.topic = "billed.eu", .data = invoice}, {.max_attempts = 10}).value();
    enough.request_stop();  // the loop commits this record, and ends
    return totals.Update({troupe::StateEdit::Add({"billed"}, "1")}).status();
  };
  const absl::Status consumed = orders.Consume("billing", handle, {.stop = enough.get_token()});
  std::cout << consumed << " " << totals.Get().value().json << "\n";
}
