#include "server/runtime/probation_file.h"

#include <glog/logging.h>

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "kvstore/directory/data_dir_io.h"
#include "support/file.h"

namespace troupe {
namespace {

constexpr char kElectedLine[] = "elected\n";

std::string ProbationPath(const DataDir& directory) { return directory.path() + "/PROBATION"; }

absl::StatusOr<Probation> EndProbation(const DataDir& directory) {
  if (absl::Status ended = WriteProbation(directory, Probation()); !ended.ok()) return ended;
  return Probation();
}

}  // namespace

absl::StatusOr<Probation> OpenProbation(const DataDir& directory, const std::string& keep_cluster) {
  const std::string path = ProbationPath(directory);
  const std::string& cluster_id = directory.cluster_id();
  const absl::StatusOr<std::string> text = file::Read(path, /*max_bytes=*/4096);
  if (absl::IsNotFound(text.status())) return Probation();
  const bool elected = text.ok() && text->ends_with(kElectedLine);
  // A directory that --reinitialize has emptied is no longer the one that was put on probation.
  const bool applies = elected ? !cluster_id.empty() : directory.founder();
  if (!applies || keep_cluster == cluster_id) return EndProbation(directory);
  LOG_IF(WARNING, !keep_cluster.empty()) << "--keep-cluster is ignored: this node's cluster is " << cluster_id;
  if (!text.ok()) return data_dir_io::FileError(text.status(), "read " + path);

  const std::vector<std::string> lines = absl::StrSplit(*text, '\n');
  Probation probation = elected ? Probation::BeginElected(cluster_id) : Probation();
  if (lines.size() != (elected ? 5 : 4) || !DataDir::IsNodeId(lines[0]) ||
      !absl::SimpleAtoi(lines[1], &probation.minutes_left)) {
    return absl::DataLossError(absl::StrCat(path, " is damaged\n  start the node with --keep-cluster=", cluster_id,
                                            ", unless it has bootstrapped this cluster by mistake"));
  }
  if (lines[0] != cluster_id) return EndProbation(directory);
  probation.claimed_by = lines[2];
  return probation;
}

absl::Status WriteProbation(const DataDir& directory, const Probation& probation) {
  const std::string path = ProbationPath(directory);
  if (!probation.established()) {
    // The directory names only the cluster that it had when it was opened.
    const std::string& cluster_id = probation.elected ? probation.elected_cluster : directory.cluster_id();
    return directory.Save(path, absl::StrCat(cluster_id, "\n", probation.minutes_left, "\n", probation.claimed_by, "\n",
                                             probation.elected ? kElectedLine : ""));
  }
  return directory.Remove(path);
}

}  // namespace troupe
