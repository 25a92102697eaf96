#include "tests/sim/actors/ledger.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "durable/actors/durable_actor.h"

namespace troupe::test::ledger {
namespace {

constexpr int64_t kCreditLimit = 200;

class LedgerAccount : public DurableActor<Journal> {
 public:
  explicit LedgerAccount(const bool* credits_fail) : credits_fail_(*credits_fail) {}

  Statement Handle(const GetStatement&, Context&) const { return StatementNow(); }

  absl::StatusOr<Statement> Handle(const Transfer& transfer, Context& context) {
    Book(Journal::Entry::DEBIT, transfer.id(), -transfer.amount());
    if (transfer.route() == Transfer::REMINDER) {
      Schedule(transfer, context);
    } else {
      Pay(transfer, context);
    }
    // This comes last, so that the runtime has effects to undo.
    if (state().balance() < -kCreditLimit && !transfer.may_overdraw()) {
      return absl::FailedPreconditionError("insufficient funds");
    }
    Statement statement = StatementNow();
    statement.mutable_padding()->resize(transfer.reply_padding(), ' ');
    return statement;
  }

  Task<absl::StatusOr<Statement>> Handle(ApprovedTransfer approved, Context& context) {
    Future<Statement> approval = context.Ask("account:approver", GetStatement(), {.timeout = absl::Seconds(1)});
    const absl::StatusOr<Statement> result = co_await std::move(approval);
    if (!result.ok()) co_return result;
    co_return Handle(approved.transfer(), context);
  }

  void Handle(const Payout& payout, Context& context) {
    const bool early = absl::ToUnixMillis(context.Now()) < payout.due_ms();
    Book(early ? Journal::Entry::EARLY_PAYOUT : Journal::Entry::PAYOUT, payout.transfer().id(), 0);
    Pay(payout.transfer(), context);
  }

  absl::Status Handle(const Credit& credit, Context&) {
    Book(Journal::Entry::CREDIT, credit.id(), credit.amount());
    return credits_fail_ && credit.id() % 10 == 0 ? absl::UnavailableError("not now") : absl::OkStatus();
  }

  void Handle(const actor::v1::Response& response, Context& context) {
    const bool confirmed = response.code() == 0;
    Book(confirmed ? Journal::Entry::CONFIRMATION : Journal::Entry::RETRY, static_cast<uint32_t>(response.tag()), 0);
    auto& unconfirmed = *mutable_state().mutable_unconfirmed();
    const auto found = std::ranges::find(unconfirmed, response.tag(), &Transfer::id);
    if (found == unconfirmed.end()) return;
    const Transfer transfer = std::move(*found);
    unconfirmed.erase(found);
    if (!confirmed) Pay(transfer, context);
  }

 private:
  void Pay(const Transfer& transfer, Context& context) {
    Credit credit;
    credit.set_id(transfer.id());
    credit.set_amount(transfer.amount());
    if (transfer.route() == Transfer::REQUEST) {
      *mutable_state().add_unconfirmed() = transfer;
      context.Request(transfer.payee(), credit, transfer.id());
    } else {
      context.Send(transfer.payee(), credit);
    }
  }

  static void Schedule(const Transfer& transfer, Context& context) {
    const absl::Time due = context.Now() + absl::Milliseconds(transfer.delay_ms());
    Payout payout;
    *payout.mutable_transfer() = transfer;
    payout.set_due_ms(absl::ToUnixMillis(due));
    context.RemindAt(absl::StrCat("payout-", transfer.id()), due, payout);
  }

  void Book(Journal::Entry::Kind kind, uint32_t id, int64_t amount) {
    const uint64_t before = StatementNow().fingerprint();
    Journal& journal = mutable_state();
    journal.set_balance(journal.balance() + amount);
    Journal::Entry& entry = *journal.add_entries();
    entry.set_kind(kind);
    entry.set_id(id);
    entry.set_fingerprint(Random(before + uint64_t{id} * Journal::Entry::Kind_ARRAYSIZE + kind).Next());
  }

  Statement StatementNow() const {
    Statement statement;
    statement.set_entries(state().entries_size());
    if (!state().entries().empty()) statement.set_fingerprint(state().entries().rbegin()->fingerprint());
    return statement;
  }

  const bool& credits_fail_;
};

}  // namespace

App LedgerApp(VirtualOptions options, const bool* credits_fail) {
  App app;
  app.Virtual<LedgerAccount, GetStatement, Transfer, ApprovedTransfer, Internal<Payout>, Internal<Credit>,
              Internal<actor::v1::Response>>("account", options, credits_fail);
  return app;
}

}  // namespace troupe::test::ledger
