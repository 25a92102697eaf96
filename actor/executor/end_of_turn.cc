#include "actor/executor/end_of_turn.h"

#include <algorithm>
#include <utility>

#include "actor/executor/outside_batch.h"
#include "actor/executor/turn.h"

namespace troupe {

constinit thread_local EndOfTurnHooks* internal::turn_hooks = nullptr;

bool CallAtEndOfTurn(std::shared_ptr<EndOfTurnHook> hook) {
  if (internal::turn_hooks == nullptr || !InActorTurn()) {
    return OutsideBatch::IsOpen() && OutsideBatch::AddHook(std::move(hook));
  }
  internal::turn_hooks->Add(std::move(hook));
  return true;
}

void EndOfTurnHooks::Add(std::shared_ptr<EndOfTurnHook> hook) {
  // Searched from the end, where the hook that was added last stands: the next actor most likely asks for the same.
  if (std::find(hooks_.rbegin(), hooks_.rend(), hook) != hooks_.rend()) return;
  hooks_.push_back(std::move(hook));
}

void EndOfTurnHooks::AfterTurn() {
  const auto now = std::chrono::steady_clock::now();
  if (turns_++ == 0) begun_ = now;
  if (turns_ >= kTurns || hooks_.size() >= kHooks || now - begun_ >= kTime) Run();
}

void EndOfTurnHooks::Run() {
  turns_ = 0;
  for (std::shared_ptr<EndOfTurnHook>& hook : std::exchange(hooks_, {})) {
    guard_.Run([&] { hook->EndOfTurn(); });
  }
}

}  // namespace troupe
