#include "tests/sim/actors/bank_checker.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe::sim {
namespace {

using test::ledger::Journal;
using test::ledger::Statement;
using test::ledger::Transfer;

class BankChecker {
 public:
  explicit BankChecker(const BankHistory& history) : history_(history) {
    for (const auto& [account, journal] : history.journals) {
      uint32_t position = 0;
      for (const Journal::Entry& entry : journal.entries()) {
        positions_[{account, entry.kind(), entry.id()}].push_back(++position);
      }
    }
  }

  std::string Run() {
    CheckConservation();
    for (const BankCall& call : history_.calls) {
      if (call.transfer.has_value()) CheckTransfer(call, *call.transfer);
      for (const Statement& statement : call.statements) CheckStatement(call, statement);
    }
    CheckPairOrder();
    for (const auto& [account, journal] : history_.journals) CheckRealTimeOrder(account);
    return absl::StrJoin(findings_, "\n", absl::PairFormatter(": "));
  }

 private:
  template <typename... Parts>
  void Report(const char* check, const Parts&... parts) {
    findings_.try_emplace(check, absl::StrCat(parts...));
  }

  // The places of such entries in the account's journal, counted from 1.
  const std::vector<uint32_t>& Find(const std::string& account, Journal::Entry::Kind kind, uint32_t id) {
    return positions_[{account, kind, id}];
  }

  void CheckConservation() {
    int64_t total = 0;
    for (const auto& [account, journal] : history_.journals) total += journal.balance();
    if (total != 0) Report("conservation", "the balances add up to ", total);
  }

  void CheckTransfer(const BankCall& call, const Transfer& transfer) {
    const std::string what = absl::StrCat("transfer ", transfer.id(), " from ", call.account, " to ", transfer.payee());
    const auto count = [&](Journal::Entry::Kind kind) { return Find(call.account, kind, transfer.id()).size(); };
    const size_t debits = count(Journal::Entry::DEBIT);
    if (debits > 1) Report("duplicate", what, " was debited ", debits, " times");
    if (debits == 0 && call.acknowledged != Instant::Never()) Report("lost", what, " was acknowledged");
    if (debits > 0 && call.rejected) Report("phantom", what, " was rejected");
    if (debits > 0 && call.maybe_delivered == 0) Report("phantom", what, " was not delivered");
    for (const Statement& statement : call.statements) {
      if (statement.SerializeAsString() != call.statements[0].SerializeAsString()) {
        Report("duplicate", what, " got different replies");
      }
      if (debits == 1 && statement.entries() != Find(call.account, Journal::Entry::DEBIT, transfer.id())[0]) {
        Report("linearizability", what, " got the reply of a turn that did not commit");
      }
    }

    const size_t credits = Find(transfer.payee(), Journal::Entry::CREDIT, transfer.id()).size();
    if (credits != debits) Report("delivery", what, " has ", debits, " debits and ", credits, " credits");
    const size_t confirmations = count(Journal::Entry::CONFIRMATION);
    if (confirmations != (transfer.route() == Transfer::REQUEST ? debits : 0)) {
      Report("delivery", what, " has ", debits, " debits and ", confirmations, " confirmations");
    }
    const size_t early = count(Journal::Entry::EARLY_PAYOUT);
    const size_t payouts = count(Journal::Entry::PAYOUT) + early;
    if (early > 0 && !history_.clocks_jumped) Report("reminder", "that of ", what, " fired early");
    if (payouts != (transfer.route() == Transfer::REMINDER ? debits : 0)) {
      Report("reminder", "that of ", what, " fired ", payouts, " times");
    }
  }

  void CheckStatement(const BankCall& call, const Statement& statement) {
    const auto& entries = history_.journals.at(call.account).entries();
    const int seen = static_cast<int>(statement.entries());
    if (seen == 0 || (seen <= entries.size() && entries[seen - 1].fingerprint() == statement.fingerprint())) return;
    Report("linearizability", call.account, " showed a state with ", seen, " entries that did not commit");
  }

  void CheckPairOrder() {
    // For each pair of accounts, from the place of the sending entry to that of the credit.
    std::map<std::pair<std::string, std::string>, std::map<uint32_t, uint32_t>> pairs;
    for (const BankCall& call : history_.calls) {
      if (!call.transfer.has_value() || history_.replayed.contains(call.transfer->id())) continue;
      const Transfer& transfer = *call.transfer;
      if (!Find(call.account, Journal::Entry::RETRY, transfer.id()).empty()) continue;
      const bool delayed = transfer.route() == Transfer::REMINDER;
      const auto& sent = Find(call.account, delayed ? Journal::Entry::PAYOUT : Journal::Entry::DEBIT, transfer.id());
      const auto& received = Find(transfer.payee(), Journal::Entry::CREDIT, transfer.id());
      if (!sent.empty() && !received.empty()) pairs[{call.account, transfer.payee()}][sent[0]] = received[0];
    }
    for (const auto& [pair, places] : pairs) {
      if (std::ranges::is_sorted(places, [](const auto& a, const auto& b) { return a.second < b.second; })) continue;
      Report("order", "credits from ", pair.first, " reached ", pair.second, " in another order");
    }
  }

  // The journal is the only possible order of the writes, so no search is needed. A write of entry n has the rank 2n,
  // and a read that saw n entries 2n + 1.
  std::optional<uint32_t> RankOf(const BankCall& call) {
    if (!call.transfer.has_value()) {
      return call.statements.empty() ? std::nullopt : std::optional(2 * call.statements[0].entries() + 1);
    }
    const auto& debits = Find(call.account, Journal::Entry::DEBIT, call.transfer->id());
    if (debits.empty() || history_.replayed.contains(call.transfer->id())) return std::nullopt;
    return 2 * debits[0];
  }

  void CheckRealTimeOrder(const std::string& account) {
    std::vector<std::pair<const BankCall*, uint32_t>> ranked;
    for (const BankCall& call : history_.calls) {
      if (call.account != account) continue;
      if (const std::optional<uint32_t> rank = RankOf(call)) ranked.emplace_back(&call, *rank);
    }
    for (const auto& [first, first_rank] : ranked) {
      for (const auto& [second, second_rank] : ranked) {
        if (first->acknowledged >= second->called || first_rank <= second_rank) continue;
        if (history_.credits_failed && first->tell && !second->tell) continue;
        return Report("linearizability", Describe(*second), " of ", account, " took effect before ", Describe(*first),
                      ", which was acknowledged at ", absl::FormatDuration(first->acknowledged - Instant()));
      }
    }
  }

  static std::string Describe(const BankCall& call) {
    return absl::StrCat(call.transfer.has_value() ? absl::StrCat("transfer ", call.transfer->id()) : "a read",
                        " (called at ", absl::FormatDuration(call.called - Instant()), ")");
  }

  const BankHistory& history_;
  std::map<std::tuple<std::string, Journal::Entry::Kind, uint32_t>, std::vector<uint32_t>> positions_;
  std::map<std::string, std::string> findings_;  // the first of each check
};

}  // namespace

std::string CheckBank(const BankHistory& history) { return BankChecker(history).Run(); }

}  // namespace troupe::sim
