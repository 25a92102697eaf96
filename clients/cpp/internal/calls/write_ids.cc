#include "clients/cpp/internal/calls/write_ids.h"

namespace troupe {

WriteIds::Id::~Id() {
  const MutexLock lock(source_.mutex_);
  source_.ids_.Done(id_);
}

std::unique_ptr<const WriteIds::Id> WriteIds::Take() {
  ReleasableMutexLock lock(mutex_);
  const RequestId id = ids_.Next();
  lock.Unlock();
  return std::make_unique<const Id>(*this, id);
}

std::unique_ptr<const WriteIds::Id> WriteIds::Replace(const Id& refused) {
  {
    const MutexLock lock(mutex_);
    ids_.Abandon(refused.id_.client);
  }
  return Take();
}

}  // namespace troupe
