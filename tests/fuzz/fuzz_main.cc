// Runs one target under libFuzzer. Build it with --config=asan.
//   fuzz                                  lists the targets
//   fuzz TARGET [-FLAG=VALUE...] CORPUS   adds the seeds to the directory CORPUS, then fuzzes
//   fuzz TARGET FILE                      runs one input
#include <glog/logging.h>
#include <google/protobuf/message_lite.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "tests/fuzz/mutate.h"
#include "tests/fuzz/targets.h"

// Since release 22, Protobuf logs through Abseil.
#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include "absl/log/globals.h"
static void SilenceProtobuf() { absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal); }
#else
static void SilenceProtobuf() { google::protobuf::SetLogHandler(nullptr); }
#endif

extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t max_size);

namespace {

const troupe::fuzz::Target* target = nullptr;

std::vector<std::string> DefaultFlags() {
  return {// Inputs are short, so a large allocation means that a length in one was trusted.
          "-max_len=8192", "-malloc_limit_mb=64", "-timeout=60",
          // Seeds of different kinds may cover the same code until they are mutated.
          "-keep_seed=1",
          // Each of these would take more time than the slow targets do. Leaks are still reported at exit.
          "-entropic=0", "-detect_leaks=0"};
}

void MutateWithLibFuzzer(std::string& bytes) {
  const size_t size = bytes.size();
  bytes.resize(size + 64);
  bytes.resize(LLVMFuzzerMutate(reinterpret_cast<uint8_t*>(bytes.data()), size, bytes.size()));
}

void WriteSeeds(const std::filesystem::path& corpus) {
  int number = 0;
  for (const std::string& seed : target->seeds()) {
    CHECK(std::ofstream(corpus / absl::StrCat("seed-", number++), std::ios::binary) << seed)
        << "cannot write to " << corpus;
  }
}

}  // namespace

extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t max_size, unsigned seed) {
  troupe::Random random(seed);
  if (!target->protobuf || size < target->header_bytes || random.PerMille(50)) {
    return LLVMFuzzerMutate(data, size, max_size);
  }
  std::string message(data + target->header_bytes, data + size);
  troupe::fuzz::MutateMessage(message, random, MutateWithLibFuzzer);
  if (target->header_bytes + message.size() > max_size) return size;
  std::copy(message.begin(), message.end(), data + target->header_bytes);
  return target->header_bytes + message.size();
}

// libFuzzer calls this before it reads its flags. The target's name is replaced with the default flags.
extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  static const std::vector<troupe::fuzz::Target> targets = troupe::fuzz::AllTargets();
  static std::vector<char*> arguments(*argv, *argv + *argc);
  if (arguments.size() == 1) {
    for (const troupe::fuzz::Target& each : targets) std::cout << each.name << "\n";
    std::exit(0);
  }
  for (const troupe::fuzz::Target& each : targets) {
    if (each.name == arguments[1]) target = &each;
  }
  if (target == nullptr) {
    std::cerr << "error: there is no target " << arguments[1] << "; run without arguments to list them\n";
    std::exit(2);
  }
  FLAGS_minloglevel = google::FATAL;
  FLAGS_logtostderr = true;
  SilenceProtobuf();
  if (std::filesystem::is_directory(arguments.back())) WriteSeeds(arguments.back());
  static std::vector<std::string> defaults = DefaultFlags();
  arguments.erase(arguments.begin() + 1);
  for (std::string& flag : defaults) arguments.insert(arguments.begin() + 1, flag.data());
  *argc = static_cast<int>(arguments.size());
  arguments.push_back(nullptr);
  *argv = arguments.data();
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  target->run(std::string(data, data + size));
  return 0;
}
