// An application for tests: one account on each node.
#ifndef TROUPE_TESTS_SIM_HARNESS_TEST_APP_H_
#define TROUPE_TESTS_SIM_HARNESS_TEST_APP_H_

#include <string>

#include "cluster/app/app.h"
#include "tests/sim/app_test.pb.h"

TROUPE_REPLY(troupe::test::v1::Deposit, troupe::test::v1::Balance);
TROUPE_REPLY(troupe::test::v1::Pad, troupe::test::v1::Balance);

namespace troupe::test::v1 {

class TestAccount : public Actor<TestAccount> {
 public:
  explicit TestAccount(ActorRegistry* registry) { balance_.set_node(registry->node()); }

  Balance Handle(const Deposit& deposit, Context&) {
    balance_.set_amount(balance_.amount() + deposit.amount());
    return balance_;
  }
  static Balance Handle(const Pad& pad, Context&) {
    Balance padded;
    padded.set_padding(std::string(pad.bytes(), 'x'));
    return padded;
  }
  static absl::Status Handle(const Reject& reject, Context&) {
    return absl::Status(static_cast<absl::StatusCode>(reject.code()),
                        reject.text().empty() ? "rejected \xff" : reject.text());
  }
  static Task<> Handle(Pause pause, Context& context) { co_await context.Sleep(absl::Seconds(pause.seconds())); }
  static void Handle(const Quit&, Context& context) { context.Stop(); }

 private:
  Balance balance_;
};

inline App AccountApp(size_t mailbox = 1024) {
  App app;
  app.Named<TestAccount, Deposit, Pad, Reject, Pause, Quit>("account", SpawnOptions{.mailbox_capacity = mailbox});
  return app;
}

inline Deposit DepositOf(int amount) {
  Deposit deposit;
  deposit.set_amount(amount);
  return deposit;
}

}  // namespace troupe::test::v1

#endif  // TROUPE_TESTS_SIM_HARNESS_TEST_APP_H_
