#include "kvstore/keyspace/request_id.h"

namespace troupe {
namespace {

void Append(std::string& bytes, uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8) bytes.push_back(static_cast<char>(number >> shift));
}

uint64_t Read(std::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<unsigned char>(byte);
  return number;
}

}  // namespace

std::string EncodeClientId(const ClientId& client) {
  std::string bytes;
  Append(bytes, client.high);
  Append(bytes, client.low);
  return bytes;
}

ClientId DecodeClientId(std::string_view bytes) { return {Read(bytes.substr(0, 8)), Read(bytes.substr(8, 8))}; }

RequestId RequestIds::Next() {
  auto window = windows_.find(current_);
  if (window == windows_.end() || window->second.done.size() >= RequestId::kWindow) {
    current_ = {random_(), random_()};
    window = windows_.emplace(current_, Window()).first;
  }
  Window& now = window->second;
  now.done.push_back(false);
  return {current_, now.first + now.done.size() - 1, now.first};
}

void RequestIds::Done(const RequestId& id) {
  const auto window = windows_.find(id.client);
  if (window == windows_.end()) return;
  Window& its = window->second;
  its.done[id.sequence - its.first] = true;
  while (!its.done.empty() && its.done.front()) {
    its.done.pop_front();
    ++its.first;
  }
  if (its.done.empty() && id.client != current_) windows_.erase(window);
}

void RequestIds::Abandon(const ClientId& client) {
  if (client != current_) return;
  current_ = {};
  const auto window = windows_.find(client);
  if (window != windows_.end() && window->second.done.empty()) windows_.erase(window);
}

}  // namespace troupe
