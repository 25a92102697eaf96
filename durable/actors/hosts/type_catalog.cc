#include "durable/actors/hosts/type_catalog.h"

#include <utility>

#include "durable/actors/hosts/catalog_sync.h"

namespace troupe::durable {
namespace {

// Enough for all methods of a worker's type.
constexpr size_t kMaxDeclarationBytes = 40 << 10;

}  // namespace

void TypeCatalog::Start(Address<CatalogLoader> loader, Address<CatalogSaver> saver) {
  loader_ = std::move(loader);
  saver_ = std::move(saver);
  loader_.Tell(FirstCatalogLoad{});
}

const pb::TypeDeclaration* TypeCatalog::Find(std::string_view type) const {
  for (const Declarations* declarations : {&unsaved_, &stored_}) {
    if (const auto found = declarations->find(type); found != declarations->end()) return &found->second;
  }
  return nullptr;
}

bool TypeCatalog::Contains(std::string_view type) const {
  MutexLock lock(mutex_);
  return Find(type) != nullptr;
}

bool TypeCatalog::RunsInWorkers(std::string_view type) const {
  MutexLock lock(mutex_);
  const pb::TypeDeclaration* const declaration = Find(type);
  return declaration != nullptr && declaration->in_workers();
}

uint32_t TypeCatalog::InboxCapacityOf(std::string_view type) const {
  MutexLock lock(mutex_);
  const pb::TypeDeclaration* const declaration = Find(type);
  return declaration == nullptr ? 0 : declaration->inbox_capacity();
}

uint64_t TypeCatalog::WorkflowKeepOf(std::string_view type) const {
  MutexLock lock(mutex_);
  const pb::TypeDeclaration* const declaration = Find(type);
  return declaration == nullptr ? 0 : declaration->workflow_keep_ms();
}

std::optional<pb::TypeDeclaration> TypeCatalog::Get(std::string_view type) const {
  MutexLock lock(mutex_);
  const pb::TypeDeclaration* const declaration = Find(type);
  return declaration == nullptr ? std::nullopt : std::optional(*declaration);
}

size_t TypeCatalog::size() const {
  MutexLock lock(mutex_);
  size_t size = stored_.size();
  for (const auto& [type, declaration] : unsaved_) size += stored_.contains(type) ? 0 : 1;
  return size;
}

TypeCatalog::Declarations TypeCatalog::All() const {
  MutexLock lock(mutex_);
  Declarations all = unsaved_;
  all.insert(stored_.begin(), stored_.end());
  return all;
}

Future<void> TypeCatalog::Reload(Duration timeout) const {
  return loader_.Ask(LoadCatalog{++reloads_requested_}, timeout);
}

void TypeCatalog::Declare(const std::string& type, pb::TypeDeclaration declaration) {
  while (declaration.ByteSizeLong() > kMaxDeclarationBytes) declaration.mutable_messages()->RemoveLast();
  {
    MutexLock lock(mutex_);
    const pb::TypeDeclaration* const before = Find(type);
    if (before != nullptr && !MayReplace(declaration, *before)) return;
    unsaved_[type] = std::move(declaration);
  }
  saver_.Tell(SaveCatalog{});
}

Future<void> TypeCatalog::AwaitSaved(Duration timeout) const { return saver_.Ask(SaveCatalog{}, timeout); }

void TypeCatalog::NoteStored(std::string_view type) {
  {
    MutexLock lock(mutex_);
    if (Find(type) != nullptr || noted_.contains(type) || noted_.size() >= kMaxDurableTypes) return;
    noted_.emplace(type);
  }
  saver_.Tell(SaveCatalog{});
}

TypeCatalog::Declarations TypeCatalog::Stored() const {
  MutexLock lock(mutex_);
  return stored_;
}

void TypeCatalog::SetStored(Declarations stored) {
  MutexLock lock(mutex_);
  stored_.swap(stored);
  loaded_ = true;
}

TypeCatalog::Declarations TypeCatalog::Unsaved() const {
  MutexLock lock(mutex_);
  return unsaved_;
}

void TypeCatalog::OnSaved(const std::string& type, const pb::TypeDeclaration& declaration) {
  MutexLock lock(mutex_);
  const auto found = unsaved_.find(type);
  if (found != unsaved_.end() && found->second.SerializeAsString() == declaration.SerializeAsString()) {
    unsaved_.erase(found);
  }
}

TypeCatalog::Names TypeCatalog::TakeNoted() {
  MutexLock lock(mutex_);
  return std::exchange(noted_, {});
}

}  // namespace troupe::durable
