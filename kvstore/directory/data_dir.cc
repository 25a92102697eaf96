#include "kvstore/directory/data_dir.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "kvstore/directory/data_dir_io.h"
#include "kvstore/directory/file_guard.h"
#include "kvstore/directory/node_file.h"

namespace troupe {
namespace {

constexpr size_t kMaxFileBytes = 4096;
constexpr size_t kMaxLineageBytes = 128 << 10;
constexpr size_t kMaxPeers = 64;
constexpr char kReplacedPrefix[] = "replaced-";
constexpr char kNeedsInitPayload[] = "troupe/needs-init";
// Release 0.1 wrote this text into STORE.
constexpr char kLegacyStoreText[] = "A store was made in state/. Without it, it has been lost.\n";

using namespace data_dir_io;
using namespace node_file;
using NodeFile = DataDir::NodeFile;

// Whether `path` is a readable directory with nothing but volume metadata.
bool IsEmptyVolume(const std::filesystem::path& path) {
  std::error_code error;
  auto entry = std::filesystem::directory_iterator(path, error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    if (!IsVolumeMetadata(entry->path().filename())) return false;
  }
  return !error;
}

// Returns OK when `path` can be founded: it holds only volume metadata, empty volumes for the stores, and what an
// interrupted Open has left.
absl::Status CheckEmpty(const std::string& path) {
  std::error_code error;
  std::string other;  // the first foreign entry, by name
  auto entry = std::filesystem::directory_iterator(path, error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    std::string name = entry->path().filename();
    if (name == "LOCK" || name == "NODE.tmp" || IsVolumeMetadata(name)) continue;
    if ((name == "log" || name == "state") && IsEmptyVolume(entry->path())) continue;
    if (name == "log" || name == "state" || name == "STORE") {
      return absl::DataLossError(absl::StrCat(
          path, " has a store, but no NODE, which says whose it is",
          "\n  if other nodes have replicas, start this one with --reinitialize; otherwise put NODE back as it was"));
    }
    if (other.empty() || name < other) other = std::move(name);
  }
  if (!other.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(path, " is not empty and holds no troupe data\n  it contains \"",
                                                      absl::CHexEscape(other),
                                                      "\": give this node a new or empty directory as --data-dir"));
  }
  return error ? ErrnoError(error.value(), absl::StrCat("read ", path)) : absl::OkStatus();
}

// Reads a small file; kNotFound when there is none.
absl::StatusOr<std::string> ReadFile(const std::string& path, size_t max_bytes = kMaxFileBytes) {
  absl::StatusOr<std::string> text = file::Read(path, max_bytes);
  if (text.ok()) return text;
  if (absl::IsInvalidArgument(text.status())) {
    return absl::FailedPreconditionError(path + " is not a regular file\n  put the file back as it was");
  }
  if (!absl::IsOutOfRange(text.status())) return FileError(text.status(), "read " + path);
  return absl::DataLossError(
      absl::StrCat(path, " is damaged: it is ", text.status().message(), "\n  put the file back as it was"));
}

// What NODE says; nothing for a directory that is empty.
absl::StatusOr<NodeFile> FindNode(const std::string& directory) {
  const std::string path = directory + "/NODE";
  const absl::StatusOr<std::string> text = ReadFile(path);
  if (text.ok()) return ParseNodeFile(path, *text);
  if (!absl::IsNotFound(text.status())) return text.status();
  absl::Status empty = CheckEmpty(directory);
  return empty.ok() ? absl::StatusOr<NodeFile>(NodeFile()) : empty;
}

// Release 0.1 had no replicas, so --reinitialize is no remedy for a directory that holds its data.
absl::Status ExplainIfUnreplicated(const std::string& directory, const absl::Status& error) {
  if (!absl::IsDataLoss(error) || Exists(directory + "/log") ||
      ReadFile(directory + "/STORE").value_or("") != kLegacyStoreText) {
    return error;
  }
  return absl::FailedPreconditionError(
      absl::StrCat(error.message().substr(0, error.message().find('\n')),
                   "\n  this directory holds data of release 0.1, which no other node has: put NODE back as it was"));
}

std::vector<std::string> ReadPeers(const std::string& path) {
  std::vector<std::string> peers;
  for (absl::string_view line : absl::StrSplit(ReadFile(path).value_or(""), '\n', absl::SkipWhitespace())) {
    const std::string peer(absl::StripAsciiWhitespace(line));
    if (IsPlain(peer) && peer.find(':') != std::string::npos && peers.size() < kMaxPeers) peers.push_back(peer);
  }
  return peers;
}

std::string ReadLineage(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadFile(path, kMaxLineageBytes);
  if (!text.ok()) return "";
  const std::pair<std::string, std::string> parts = absl::StrSplit(*text, absl::MaxSplits('\n', 1));
  return parts.first == ChecksumText(parts.second) ? parts.second : "";
}

// NODE says more about the owner than the kernel does, and also about one in another container.
absl::Status InUseError(const std::string& directory, std::string owner) {
  const std::string node_path = directory + "/NODE";
  if (absl::StatusOr<std::string> text = ReadFile(node_path); text.ok()) {
    if (absl::StatusOr<NodeFile> node = ParseNodeFile(node_path, *text); node.ok()) {
      owner = absl::StrCat("troupe-node ", node->node_name, ", pid ", node->pid, ", since ", node->started);
    }
  }
  return absl::FailedPreconditionError(
      absl::StrCat(directory, " is in use by ", owner, "\n  stop it, or give this node another --data-dir"));
}

// Locks the file LOCK, and returns its descriptor.
absl::StatusOr<int> Lock(const std::string& directory) {
  const std::string path = directory + "/LOCK";
  file::Descriptor file(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (file.get() < 0) return ErrnoError(errno, absl::StrCat("open ", path));
  if (flock(file.get(), LOCK_EX | LOCK_NB) == 0) return file.Release();
  return errno == EWOULDBLOCK ? InUseError(directory, "another process") : ErrnoError(errno, "lock " + path);
}

absl::Status NeedsInitError(const std::string& directory) {
  absl::Status error = absl::FailedPreconditionError(absl::StrCat(
      directory, " has no data, and a node that listens beyond loopback creates no cluster by itself",
      "\n  if this node has run before, mount its volume; to join a cluster, add --join",
      "\n  to create a cluster of one node, run `troupe-node init` once, with the same flags and as the same user"));
  error.SetPayload(kNeedsInitPayload, absl::Cord());
  return error;
}

absl::Status CheckOptions(const DataDirOptions& options) {
  if (options.path.empty()) return absl::InvalidArgumentError("the name of the data directory is empty");
  if (!IsPlain(options.node_name)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the node name \"", absl::CHexEscape(options.node_name),
                     "\" is empty or holds something else than printable ASCII without '\"' and '\\'"));
  }
  return absl::OkStatus();
}

std::string MakeId(const DataDirOptions& options) {
  std::string id = options.make_id();
  CHECK(IsId(id)) << "make_id gave \"" << id << "\"";
  return id;
}

std::string UnusedAsideName(const std::filesystem::path& directory) {
  for (int i = 1;; ++i) {
    std::string name = absl::StrCat(kReplacedPrefix, i);
    if (!Exists(directory / name) && !Exists(directory / "log" / name) && !Exists(directory / "state" / name)) {
      return name;
    }
  }
}

// Moves `path` into the directory `aside`, which is beside it.
absl::Status MoveAside(const std::filesystem::path& path, const std::string& aside) {
  if (rename(path.c_str(), (path.parent_path() / aside / path.filename()).c_str()) == 0) return absl::OkStatus();
  return ErrnoError(errno, "move " + path.string());
}

// For a store on its own volume, which must hold the next store too.
absl::Status MoveContentsAside(const std::filesystem::path& volume, const std::string& aside) {
  std::vector<std::string> names;
  std::error_code error;
  auto entry = std::filesystem::directory_iterator(volume, error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) {
    std::string name = entry->path().filename();
    if (!IsVolumeMetadata(name) && !name.starts_with(kReplacedPrefix)) names.push_back(std::move(name));
  }
  if (error) return ErrnoError(error.value(), "read " + volume.string());
  // While CURRENT is there, what an interruption leaves is not taken for a new store.
  std::partition(names.begin(), names.end(), [](const std::string& name) { return name != "CURRENT"; });
  absl::Status moved = MakeDirectories(volume / aside);
  for (const std::string& name : names) {
    if (moved.ok()) moved = MoveAside(volume / name, aside);
  }
  return moved.ok() ? SyncDirectory(volume) : moved;
}

}  // namespace

bool NeedsInit(const absl::Status& error) { return error.GetPayload(kNeedsInitPayload).has_value(); }

bool OthersMayHaveCopies(const std::vector<std::string>& peers, bool join) {
  return peers.empty() ? join : peers.size() >= 2;
}

absl::Status NobodyHasCopiesError(const absl::Status& why) {
  const absl::string_view damage = why.message().substr(0, why.message().find('\n'));
  return absl::FailedPreconditionError(
      absl::StrCat(damage,
                   "\n  --reinitialize needs other nodes that have replicas, and none is known: put the directory back "
                   "as it was; or keep it, name them with --join and give this node another, empty --data-dir"));
}

absl::Status DataDir::LockDirectories() {
  const absl::Status locked = directory_locks_.Lock(path_);
  if (absl::IsAborted(locked)) return InUseError(path_, std::string(locked.message()));
  return locked.ok() ? LockStores() : locked;
}

absl::Status DataDir::LockStores() {
  for (const std::string& store : {path_ + "/log", path_ + "/state"}) {
    absl::Status locked = directory_locks_.Lock(store);
    if (absl::IsAborted(locked)) {
      std::error_code error;
      return absl::FailedPreconditionError(
          absl::StrCat(store, " is in use by ", locked.message(), "\n  it leads to ",
                       std::filesystem::canonical(store, error).string(),
                       ", which is another node's store: correct the link or the mount"));
    }
    if (!locked.ok()) return locked;
  }
  return absl::OkStatus();
}

void DataDir::GuardWith(std::shared_ptr<FileGuard> guard) {
  guard_ = std::move(guard);
  // Those that are missing are guarded once they are saved.
  for (const char* name : {"/NODE", "/STORE", "/PEERS", "/LINEAGE", "/PROBATION"}) {
    guard_->Open(path_ + name, HeldFile::Access::kSealed).IgnoreError();
  }
}

absl::Status DataDir::Save(const std::string& path, const std::string& text) const {
  return guard_ == nullptr ? WriteFileAtomically(path, text) : FileError(guard_->Replace(path, text), "write " + path);
}

absl::Status DataDir::Remove(const std::string& path) const {
  const absl::Status removed =
      guard_ != nullptr ? guard_->Delete(path) : file::ErrnoStatus(unlink(path.c_str()) == 0 ? 0 : errno);
  return removed.ok() || absl::IsNotFound(removed) ? SyncDirectory(path_) : FileError(removed, "remove " + path);
}

bool DataDir::store_made() const { return Exists(path_ + "/STORE"); }

absl::Status DataDir::MarkStoreMade() const {
  return Save(path_ + "/STORE", "A store was made in log/ and state/. Without them, it has been lost.\n");
}

absl::StatusOr<std::string> DataDir::BeginAnew(const std::function<std::string()>& make_id) {
  const std::string aside_name = UnusedAsideName(path_);
  std::string aside = absl::StrCat(path_, "/", aside_name);
  if (absl::Status made = MakeDirectories(aside); !made.ok()) return made;
  std::error_code error;
  std::filesystem::copy_file(node_path(), aside + "/NODE", error);  // there may be none
  // NODE comes first: the old stores do not belong to the new node, which then refuses what was not moved.
  MutexLock lock(saving_);
  node_ = {.node_id = make_id(),
           .node_name = node_.node_name,
           .founder = false,
           .generation = 1,
           .pid = node_.pid,
           .started = node_.started};
  absl::Status moved = Save(node_path(), FormatNodeFile(node_));
  for (const char* name : {"STORE", "log", "log.mark", "state", "state.damaged"}) {
    const std::string from = absl::StrCat(path_, "/", name);
    if (!moved.ok() || !Exists(from)) continue;
    const bool is_volume = IsLinkOrMountPoint(from) && std::filesystem::is_directory(from, error);
    moved = is_volume ? MoveContentsAside(from, aside_name) : MoveAside(from, aside_name);
  }
  if (moved.ok()) moved = SyncDirectory(path_);
  if (!moved.ok()) return moved;
  opened_cluster_id_.clear();
  opened_generation_ = 1;
  founded_ = true;
  return aside;
}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::Open(const DataDirOptions& options) {
  if (absl::Status status = CheckOptions(options); !status.ok()) return status;
  std::unique_ptr<DataDir> dir(new DataDir());
  dir->path_ = options.path;
  while (dir->path_.size() > 1 && dir->path_.back() == '/') dir->path_.pop_back();
  const std::string node_path = dir->node_path();

  const bool needs_init = options.bootstrap == DataDirOptions::Bootstrap::kNever;
  // The path may be below a mount point, so nothing is created there.
  if (needs_init && !options.join && !Exists(dir->path_)) return NeedsInitError(dir->path_);
  if (absl::Status status = MakeDirectories(dir->path_); !status.ok()) return status;
  // This comes before any error that advises --reinitialize, which would move another process's files.
  if (absl::Status status = dir->LockDirectories(); !status.ok()) return status;
  // A directory that is not ours is left as it is, without even a LOCK. (When a LOCK is there, another process may be
  // founding the directory right now.)
  absl::Status empty = ExplainIfUnreplicated(dir->path_, CheckEmpty(dir->path_));
  const bool may_replace = options.replace_damaged && absl::IsDataLoss(empty);
  if (!empty.ok() && !may_replace && !Exists(node_path) && !Exists(dir->path_ + "/LOCK")) return empty;
  absl::StatusOr<int> lock = Lock(dir->path_);
  if (!lock.ok()) return lock.status();
  dir->lock_ = *lock;
  if (Exists(dir->recovery_path())) {
    return absl::FailedPreconditionError(absl::StrCat("a recovery of ", dir->path_,
                                                      " was interrupted\n  finish it: troupe-node recover apply ",
                                                      dir->recovery_path(), " ", dir->path_));
  }

  absl::StatusOr<NodeFile> found = FindNode(dir->path_);
  if (!found.ok()) found = ExplainIfUnreplicated(dir->path_, found.status());
  const bool replace = options.replace_damaged && absl::IsDataLoss(found.status());
  if (!found.ok() && !replace) return found.status();
  const std::vector<std::string> peers = ReadPeers(dir->path_ + "/PEERS");
  if (replace && !OthersMayHaveCopies(peers, options.join)) return NobodyHasCopiesError(found.status());
  NodeFile node = replace ? NodeFile() : *std::move(found);
  if (options.bootstrap == DataDirOptions::Bootstrap::kAlways && !(node.cluster_id.empty() && peers.empty())) {
    return absl::FailedPreconditionError(absl::StrCat(dir->path_, " belongs to a cluster already, and was not changed",
                                                      "\n  start the node without `init`"));
  }
  dir->founded_ = node.founder && node.generation == 1 && !dir->store_made();
  // A directory without a cluster is as good as new: maybe the cluster refused the node's name, which may change now.
  if (node.cluster_id.empty()) {
    dir->founded_ = true;
    // One that knows others has begun anew and not joined them yet, so a new cluster would be a mistake.
    node.founder = !options.join && peers.empty();
    if (node.founder && options.replace_damaged) {
      return absl::FailedPreconditionError(
          absl::StrCat(dir->path_,
                       " is empty, and --reinitialize gets data from other nodes\n  name them with --join; to "
                       "bootstrap a new cluster, leave --reinitialize out"));
    }
    if (node.founder && needs_init) return NeedsInitError(dir->path_);
    if (node.founder && dir->store_made()) {
      // The node has waited to join, with an empty store. Without the marker, that store now gets the shards.
      if (absl::Status status = dir->Remove(dir->path_ + "/STORE"); !status.ok()) return status;
    }
    if (node.founder) node.cluster_id = MakeId(options);
    if (node.founder && node.format != kLegacyFormat) node.format = kFormat;
    if (node.node_id.empty()) node.node_id = MakeId(options);
    node.node_name = options.node_name;
  }
  if (node.node_name != options.node_name) {
    return absl::FailedPreconditionError(absl::StrCat(dir->path_, " belongs to node ", node.node_name, ", not ",
                                                      options.node_name, "\n  start it with --name=", node.node_name,
                                                      ", or give ", options.node_name, " another --data-dir"));
  }

  if (!options.reopen) ++node.generation;
  node.pid = static_cast<uint64_t>(getpid());
  node.started = absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", options.now, absl::UTCTimeZone());
  dir->opened_peers_ = peers;
  dir->opened_lineage_ = ReadLineage(dir->path_ + "/LINEAGE");
  dir->node_ = std::move(node);
  if (replace) {
    if (absl::Status replaced = dir->BeginAnew(options.make_id).status(); !replaced.ok()) return replaced;
    return dir;
  }
  if (!dir->needs_migration()) {
    if (absl::Status status = dir->SaveAsCurrentFormat(); !status.ok()) return status;
  }
  dir->opened_cluster_id_ = dir->node_.cluster_id;
  dir->opened_generation_ = dir->node_.generation;
  return dir;
}

absl::StatusOr<std::unique_ptr<DataDir>> DataDir::OpenStopped(const std::string& path) {
  const auto with_remedy = [](const absl::Status& error, const char* remedy) {
    return absl::Status(error.code(),
                        absl::StrCat(error.message().substr(0, error.message().find('\n')), "\n  ", remedy));
  };
  std::unique_ptr<DataDir> dir(new DataDir());
  dir->path_ = path;
  while (dir->path_.size() > 1 && dir->path_.back() == '/') dir->path_.pop_back();
  const absl::Status locked = dir->LockDirectories();
  if (absl::IsFailedPrecondition(locked)) return with_remedy(locked, "stop that process first");
  if (absl::Status read = ReadFile(dir->node_path()).status(); !read.ok()) {
    return with_remedy(read, "name the --data-dir of a node, and run this as the node's user");
  }
  if (!locked.ok()) return locked;
  const absl::StatusOr<int> lock = Lock(dir->path_);
  if (absl::IsFailedPrecondition(lock.status())) return with_remedy(lock.status(), "stop that process first");
  if (!lock.ok()) return lock.status();
  dir->lock_ = *lock;
  absl::StatusOr<NodeFile> node = FindNode(dir->path_);
  if (absl::IsDataLoss(node.status())) return with_remedy(node.status(), "put NODE back as it was");
  if (!node.ok()) return node.status();
  dir->node_ = *std::move(node);
  dir->opened_cluster_id_ = dir->node_.cluster_id;
  dir->opened_generation_ = dir->node_.generation;
  dir->opened_peers_ = ReadPeers(dir->path_ + "/PEERS");
  dir->opened_lineage_ = ReadLineage(dir->path_ + "/LINEAGE");
  return dir;
}

absl::Status DataDir::BeginRecovery(const std::string& plan) {
  // A program that opens format 5 may not know of plans, and would start a node on the half-recovered data.
  const absl::Status raised = RaiseFormat(kScaleOutVersion);
  return raised.ok() ? Save(recovery_path(), plan) : raised;
}

absl::Status DataDir::FinishRecovery(const std::string& cluster_id, const std::vector<std::string>& peers) {
  absl::Status saved = SavePeers(peers);
  if (saved.ok()) saved = SaveIdentity(cluster_id, opened_generation_);
  return saved.ok() ? Remove(recovery_path()) : saved;
}

bool DataDir::needs_migration() const { return node_.format == kLegacyFormat; }

absl::Status DataDir::SaveAsCurrentFormat() {
  MutexLock lock(saving_);
  node_.format = std::max<uint64_t>(node_.format, kOldestClusterVersion);
  return Save(node_path(), FormatNodeFile(node_));
}

uint32_t DataDir::format() const {
  MutexLock lock(saving_);
  return static_cast<uint32_t>(node_.format);
}

absl::Status DataDir::RaiseFormat(uint32_t format) {
  MutexLock lock(saving_);
  CHECK(!needs_migration() && format <= kFormat) << "NODE would claim a format that the data does not have";
  if (format <= node_.format) return absl::OkStatus();
  NodeFile raised = node_;
  raised.format = format;
  absl::Status saved = Save(node_path(), FormatNodeFile(raised));
  if (saved.ok()) node_.format = format;
  return saved;
}

std::vector<std::string> DataDir::ReadPromise() const {
  std::vector<std::string> ids = absl::StrSplit(ReadFile(path_ + "/PROMISE").value_or(""), '\n', absl::SkipEmpty());
  if (!std::ranges::all_of(ids, IsNodeId)) ids.clear();
  return ids;
}

absl::Status DataDir::SavePromise(const std::vector<std::string>& node_ids) const {
  return Save(path_ + "/PROMISE", absl::StrJoin(node_ids, "\n") + "\n");
}

bool DataDir::IsNodeId(const std::string& text) { return IsId(text); }

absl::Status DataDir::SaveIdentity(const std::string& cluster_id, uint64_t generation) {
  MutexLock lock(saving_);
  CHECK(!needs_migration()) << "NODE would claim a format that the data does not have";
  node_.cluster_id = cluster_id;
  node_.generation = generation;
  return Save(node_path(), FormatNodeFile(node_));
}

absl::Status DataDir::SavePeers(const std::vector<std::string>& addresses) {
  std::string text;
  for (const std::string& address : addresses) {
    // The next start would ignore a larger file, and with it all peers.
    if (text.size() + address.size() < kMaxFileBytes) absl::StrAppend(&text, address, "\n");
  }
  MutexLock lock(saving_);
  return Save(path_ + "/PEERS", text);
}

absl::Status DataDir::SaveLineage(const std::string& lineage) {
  return Save(path_ + "/LINEAGE", absl::StrCat(ChecksumText(lineage), "\n", lineage));
}

DataDir::~DataDir() {
  if (lock_ >= 0) close(lock_);
}

}  // namespace troupe
