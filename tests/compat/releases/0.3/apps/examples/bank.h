#pragma once

#include <cstdint>
#include <limits>

#include "apps/examples/bank.pb.h"
#include "troupe/node.h"

TROUPE_REPLY(bank::v1::Deposit, bank::v1::Balance);
TROUPE_REPLY(bank::v1::Withdraw, bank::v1::Balance);
TROUPE_REPLY(bank::v1::Transfer, bank::v1::Balance);
TROUPE_REPLY(bank::v1::ScheduleTransfer, bank::v1::Balance);
TROUPE_REPLY(bank::v1::CancelTransfer, bank::v1::Balance);
TROUPE_REPLY(bank::v1::GetBalance, bank::v1::Balance);

namespace bank {

class Account : public troupe::DurableActor<v1::Balance> {
 public:
  v1::Balance Handle(const v1::GetBalance&, Context&) const { return state(); }
  absl::StatusOr<v1::Balance> Handle(const v1::Deposit& deposit, Context&) { return Add(deposit.amount()); }
  absl::StatusOr<v1::Balance> Handle(const v1::Withdraw& withdraw, Context&) { return Take(withdraw.amount()); }

  absl::StatusOr<v1::Balance> Handle(const v1::Transfer& transfer, Context& context) {
    v1::Credit credit;
    credit.set_amount(transfer.amount());
    context.Send("account:" + transfer.to(), credit);
    return Take(transfer.amount());  // if this fails, the credit is not sent
  }
  absl::Status Handle(const v1::Credit& credit, Context&) { return Add(credit.amount()).status(); }

  v1::Balance Handle(const v1::ScheduleTransfer& schedule, Context& context) {
    context.RemindAfter(schedule.name(), absl::Milliseconds(schedule.delay_ms()), schedule.transfer());
    return state();
  }
  v1::Balance Handle(const v1::CancelTransfer& cancel, Context& context) {
    context.CancelReminder(cancel.name());
    return state();
  }

 private:
  absl::StatusOr<v1::Balance> Add(int64_t amount) {
    if (amount <= 0) return absl::InvalidArgumentError("the amount must be positive");
    if (amount > std::numeric_limits<int64_t>::max() - state().balance()) {
      return absl::OutOfRangeError("overflow: the balance does not fit in 64 bits");
    }
    mutable_state().set_balance(state().balance() + amount);
    return state();
  }
  absl::StatusOr<v1::Balance> Take(int64_t amount) {
    if (amount <= 0) return absl::InvalidArgumentError("the amount must be positive");
    if (amount > state().balance()) return absl::FailedPreconditionError("insufficient funds");
    mutable_state().set_balance(state().balance() - amount);
    return state();
  }
};

inline troupe::App BankApp() {
  troupe::App app;
  app.Virtual<Account, v1::GetBalance, v1::Deposit, v1::Withdraw, v1::Transfer, v1::ScheduleTransfer,
              v1::CancelTransfer, troupe::Internal<v1::Credit>>("account");
  return app;
}

}  // namespace bank
