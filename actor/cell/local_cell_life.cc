// The life of an actor: how its incarnations begin and end, and what a failure does.
#include <glog/logging.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/cell/actor_base.h"
#include "actor/cell/cell_host.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/rare_state.h"

namespace troupe {

LocalCell* LocalCell::parent() const { return top_level() ? nullptr : host_.Find(parent_id_).get(); }

const absl::Status& LocalCell::end_reason() const {
  static const absl::Status ok;
  return rare_ == nullptr ? ok : rare_->end_reason();
}

void LocalCell::SetEndReason(absl::Status reason) {
  if (rare_ != nullptr || !reason.ok()) rare().set_end_reason(std::move(reason));
}

void LocalCell::CreateIncarnation(uint64_t after) {
  ActorState state = state_.load();
  if (incarnation_ != after || (state != ActorState::kStarting && state != ActorState::kRestarting)) return;
  SetState(ActorState::kStarting);
  ++incarnation_;
  // Only an actor that backs off before a restart counts failures in a row, so that most actors need not know when they
  // began.
  if (options().restart_backoff.initial > absl::ZeroDuration()) rare().failures().Begin(turn_executor().CoarseNow());
  const bool began = RunGuarded([this] {
    actor_ = MakeActor();
    actor_->RunStarted(*this);
  });
  if (began) {
    SetState(ActorState::kRunning);
  } else {
    HandleFailure(TakeFailure());
  }
  StopIfRequested();
  if (!running() || rare_ == nullptr) return;
  for (std::unique_ptr<Envelope>& envelope : rare_->TakeDeferred()) HandleEnvelope(std::move(envelope));
  // Stashed messages are mail, which a restart keeps. The new incarnation is in its first state, so it decides anew
  // which of them to put aside.
  if (running()) rare_->UnstashAll();
}

void LocalCell::EndIncarnation() {
  if (actor_ == nullptr) return;
  CHECK(rare_ == nullptr || rare_->coroutines().empty()) << "a coroutine would outlive its actor";
  const bool ended_well = RunGuarded([this] {
    if (state_ == ActorState::kRestarting) {
      actor_->RunRestarting(*this, end_reason());
    } else {
      actor_->RunStopping(*this);
    }
  });
  // The incarnation ends all the same; there is nothing left to restart.
  if (!ended_well) {
    const absl::Status failure = TakeFailure();
    if (host_.MayLogFailure())
      LOG(WARNING) << label() << ": a hook failed while the actor stopped: " << failure.message();
  }
  // This comes after the hook, so that whatever the hook has armed goes too.
  if (rare_ != nullptr) {
    rare_->BeginEnd();
    rare_->EndIncarnation();
  }
  actor_.reset();
}

OnFailure LocalCell::DecisionOn(const absl::Status& failure) {
  std::exception_ptr exception = rare().failures().TakeException();
  const SpawnOptions& options = this->options();
  if (options.decide == nullptr) return options.on_failure;
  OnFailure decision = options.on_failure;
  const bool decided = RunGuarded([&] { decision = options.decide(Failure(failure, std::move(exception))); });
  rare().failures().TakeException();
  const absl::Status undecided = TakeFailure();
  if (!decided && host_.MayLogFailure()) {
    LOG(WARNING) << label() << ": what decides on failures failed: " << undecided.message();
  }
  return decision;
}

void LocalCell::HandleFailure(absl::Status failure) {
  KeepLastFailure(failure);
  ActorState state = state_.load();
  if (state != ActorState::kStarting && state != ActorState::kRunning) return;  // the incarnation is ending anyway
  if (flags_.stop_requested) {
    if (host_.MayLogFailure()) {
      LOG(WARNING) << label() << " failed after it had asked to stop: " << failure.message();
    }
    rare().failures().TakeException();
    return;
  }
  const OnFailure decision = DecisionOn(failure);
  const SpawnOptions& options = this->options();
  internal::Failures& failures = rare().failures();
  const int in_a_row = failures.Count(turn_executor().Now(), options.restart_limit.within);
  switch (decision) {
    case OnFailure::kResume:
      if (actor_ == nullptr) break;  // the actor's constructor failed, so there is nothing to go on with
      host_.TellOfFailure(*this, "failed and resumes", failure);
      SetState(ActorState::kRunning);
      return;
    case OnFailure::kRestart:
      if (internal::Sibling::RestartsWithOthers(*this) ||
          failures.SpendRestart(options.restart_limit, turn_executor().Now())) {
        return BeginRestart(std::move(failure), host_.RestartDelay(options.restart_backoff, in_a_row));
      }
      failure = absl::Status(
          failure.code(), absl::StrCat(failure.message(), " (more than ", options.restart_limit.max_restarts,
                                       " restarts within ", absl::FormatDuration(options.restart_limit.within), ")"));
      flags_.escalates = true;
      break;
    case OnFailure::kStop:
      break;
    case OnFailure::kEscalate:
      flags_.escalates = true;
      break;
  }
  host_.TellOfFailure(*this, "failed and terminates", failure);
  BeginStop(std::move(failure));
}

void LocalCell::BeginRestart(absl::Status failure, Duration backoff) {
  host_.TellOfFailure(*this, "restarts", failure);
  SetState(ActorState::kRestarting);
  rare().BeginEnd();
  rare().sibling().BeginRestart();
  SetEndReason(std::move(failure));
  particulars_.CountRestart();
  host_.CountRestart();
  flags_.backing_off = backoff > absl::ZeroDuration();
  if (flags_.backing_off) {
    turn_executor().RunAt(turn_executor().Now() + backoff,
                          [weak = std::weak_ptr<LocalCell>(self_), incarnation = incarnation_] {
                            std::shared_ptr<LocalCell> cell = weak.lock();
                            if (cell == nullptr) return;
                            cell->Post([self = cell.get(), incarnation] {
                              if (self->incarnation_ != incarnation) return;
                              self->flags_.backing_off = false;
                              self->ContinueWhenChildless();
                            });
                          });
  }
  rare().coroutines().EndAll(end_reason());
  rare().children().StopAll();
  ContinueWhenChildless();
}

void LocalCell::BeginStop(absl::Status reason) {
  ActorState state = state_.load();
  if (state == ActorState::kStopping || state == ActorState::kTerminated) return;
  SetState(ActorState::kStopping);
  if (rare_ != nullptr) rare_->BeginEnd();
  SetEndReason(std::move(reason));
  if (rare_ != nullptr) {
    rare_->coroutines().EndAll(end_reason());
    rare_->children().StopAll();
  }
  ContinueWhenChildless();
}

void LocalCell::OnChildTerminated(ActorId child, absl::Status escalated) {
  rare().RemoveChild(child);
  if (!escalated.ok() && running()) {
    HandleFailure(std::move(escalated));
    if (!running()) return;
  }
  if (!running()) return ContinueWhenChildless();
  rare_->ContinueSiblings();
  if (flags_.draining) rare_->replay().PostNext();
}

void LocalCell::ContinueWhenChildless() {
  ActorState state = state_.load();
  if (state != ActorState::kRestarting && state != ActorState::kStopping) return;
  const auto childless = [this] { return rare_ == nullptr || rare_->children().empty(); };
  if (!childless()) return;
  EndIncarnation();
  const bool stop_requested = flags_.stop_requested;
  flags_.stop_requested = false;
  if (stop_requested && state == ActorState::kRestarting) {
    // The hook has asked for the actor's end, so the restart becomes a stop.
    state = ActorState::kStopping;
    SetState(state);
    SetEndReason(absl::OkStatus());
  }
  // The hook may have spawned children. They are told to stop, and their end leads back here.
  if (!childless()) return rare_->children().StopAll();
  if (state == ActorState::kStopping) return OnStopped();
  if (internal::Sibling::RestartsWithOthers(*this)) return rare_->sibling().TellEnd();
  // The next incarnation begins in a signal of its own, so that a stop that waits comes first, and an actor that fails
  // at every start does not recurse.
  if (!flags_.backing_off) Post([this, after = incarnation_] { CreateIncarnation(after); });
}

void LocalCell::StartAgain() {
  flags_.backing_off = false;
  SetState(ActorState::kStarting);
  CreateIncarnation(incarnation_);
}

void LocalCell::Terminate() {
  const std::vector<std::string> names = particulars_.Leave(end_reason(), type_kind(), figures());
  // The names are released first: an actor that is told of the end may want to take one.
  if (!names.empty()) host_.names()->ReleaseAll(id_, names);
  SetState(ActorState::kTerminated);
  DropArguments();
  if (rare_ != nullptr) rare_->BuryMail();
  // Unread signals still run: a watcher among them must get its notice, and the others find that the actor has
  // terminated.
  for (std::unique_ptr<MailboxItem>& item : mailbox_.Close()) HandleItem(std::move(item));
  if (rare_ != nullptr) rare_->TellOfEnd(end_reason());
  // The parent is told last, since it may then end too, and it must outlive its children.
  LocalCell* const parent = this->parent();
  host_.Forget(*this);
  if (parent != nullptr) {
    parent->Post([parent, id = id_, failure = flags_.escalates ? end_reason() : absl::OkStatus()] {
      parent->OnChildTerminated(id, failure);
    });
  }
}

void LocalCell::Abandon() {
  SetState(ActorState::kTerminated);
  particulars_.Leave();
  if (rare_ != nullptr) {
    rare_->coroutines().EndAll(absl::OkStatus());
    rare_->BuryMail();
  }
  for (std::unique_ptr<MailboxItem>& item : mailbox_.Close()) {
    // Signals do not run any more.
    if (!item->is_signal()) Bury(DeadLetterReason::kTerminated, static_cast<Envelope&>(*item));
  }
  rare_.reset();
  actor_.reset();
  DropArguments();
  turn_executor().Retire();
  std::shared_ptr<LocalCell> last = std::move(self_);
}

}  // namespace troupe
