// Converts the replicas that directories below format 9 have stored to the ordered layout
// (storage/layout_conversion.h): one at a time, with pauses that leave the disk to the clients. It keeps looking,
// because a snapshot may come from a node that is not done yet.
#ifndef TROUPE_KVSTORE_STORE_LAYOUT_CONVERTER_H_
#define TROUPE_KVSTORE_STORE_LAYOUT_CONVERTER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "actor/actor.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/replica/host/replica_host.h"
#include "kvstore/storage/disk.h"

namespace troupe {

struct ConvertNext {};

class LayoutConverter : public Actor<LayoutConverter> {
 public:
  LayoutConverter(std::string node, Disk disk, std::shared_ptr<Beats> beats)
      : node_(std::move(node)), disk_(disk), beats_(std::move(beats)) {}

  void Started(Context& context) { context.After(absl::ZeroDuration(), ConvertNext{}); }
  void Handle(ConvertNext, Context& context);

 private:
  void OnStep(const absl::StatusOr<ConversionProgress>& progress, Context& context);

  const std::string node_;
  const Disk disk_;
  const std::shared_ptr<Beats> beats_;
  std::deque<ShardId> queue_;  // the first is being converted
  size_t keys_ = 0;            // moved in the first
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_LAYOUT_CONVERTER_H_
