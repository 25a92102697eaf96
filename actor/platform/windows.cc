// platform.h on Windows 10 or later, with MinGW and its POSIX threads.
#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <new>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "actor/platform/platform.h"

// This header comes last, because its macros, such as ERROR, would change the other headers.
#include <windows.h>

namespace troupe::platform {
namespace {

using ExitCallbackList = std::vector<void (*)()>;

// The key under which a thread keeps its ExitCallbackList. MinGW's GCC keeps thread_local variables under another key,
// and the destructors of keys run in the order in which the keys were made. So this key is made before any static
// object can touch a thread_local variable. If it came second, the callbacks would find new variables, and memory would
// leak.
pthread_key_t exit_callbacks_key;

[[gnu::constructor(101)]] void MakeExitCallbacksKey() {
  pthread_key_create(&exit_callbacks_key, [](void* value) {
    const std::unique_ptr<ExitCallbackList> callbacks(static_cast<ExitCallbackList*>(value));
    for (const auto callback : *callbacks) callback();
  });
}

// Returns a function of kernel32.dll that older versions of MinGW do not declare, or null if Windows lacks it.
template <typename Function>
Function* KernelFunction(const char* name) {
  const FARPROC function = GetProcAddress(GetModuleHandleW(L"kernel32.dll"), name);
  return reinterpret_cast<Function*>(reinterpret_cast<void*>(function));
}

// Returns an empty string for text that is not UTF-8.
std::wstring ToUtf16(const std::string& text) {
  std::wstring wide(text.size(), L'\0');
  const int size = static_cast<int>(text.size());
  wide.resize(MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text.data(), size, wide.data(), size));
  return wide;
}

std::string ToUtf8(const std::wstring& wide) {
  constexpr int kMaxBytesPerUnit = 3;
  const int size = static_cast<int>(wide.size());
  std::string text(wide.size() * kMaxBytesPerUnit, '\0');
  text.resize(
      WideCharToMultiByte(CP_UTF8, 0, wide.data(), size, text.data(), size * kMaxBytesPerUnit, nullptr, nullptr));
  return text;
}

absl::Status MappingError(DWORD error) {
  switch (error) {
    case ERROR_FILE_NOT_FOUND:
    case ERROR_PATH_NOT_FOUND:
      return absl::NotFoundError("No such file or directory");
    case ERROR_ACCESS_DENIED:
      return absl::PermissionDeniedError("Permission denied");
    case ERROR_NOT_ENOUGH_MEMORY:
    case ERROR_TOO_MANY_OPEN_FILES:
      return absl::ResourceExhaustedError("the process is at its limit of address space or of handles; release some");
    default:
      return absl::FailedPreconditionError(std::system_category().message(static_cast<int>(error)));
  }
}

}  // namespace

bool WaitOnWord(std::atomic<uint32_t>& word, uint32_t expected, std::chrono::nanoseconds timeout) {
  DWORD milliseconds = INFINITE;
  if (timeout != kNoTimeout) {
    // Rounding down would turn a short sleep into a busy loop.
    milliseconds = std::clamp<int64_t>(std::chrono::ceil<std::chrono::milliseconds>(timeout).count(), 0, INFINITE - 1);
  }
  return WaitOnAddress(&word, &expected, sizeof(word), milliseconds) || GetLastError() != ERROR_TIMEOUT;
}

void WakeOne(std::atomic<uint32_t>& word) { WakeByAddressSingle(&word); }

void WakeAll(std::atomic<uint32_t>& word) { WakeByAddressAll(&word); }

// Windows has FlushProcessWriteBuffers, but it does nothing under Wine 8, where two threads could then hold one lock.
bool HasProcessBarrier() { return false; }

void ProcessBarrier() { LOG(FATAL) << "Troupe uses no barrier for all threads of a process on Windows"; }

std::chrono::nanoseconds CoarseSteadyTime() { return std::chrono::steady_clock::now().time_since_epoch(); }

void SetThreadName(const std::string& name) {
  static auto* const set = KernelFunction<HRESULT WINAPI(HANDLE, PCWSTR)>("SetThreadDescription");
  if (set != nullptr) set(GetCurrentThread(), ToUtf16(name).c_str());
}

std::string ThreadName() {
  static auto* const get = KernelFunction<HRESULT WINAPI(HANDLE, PWSTR*)>("GetThreadDescription");
  PWSTR name = nullptr;
  if (get == nullptr || FAILED(get(GetCurrentThread(), &name))) return "";
  const absl::Cleanup free_name = [name] { LocalFree(name); };
  return ToUtf8(name);
}

void AddThreadNiceness(int nice) {
  if (nice == 0) return;
  SetThreadPriority(GetCurrentThread(), nice > 0 ? THREAD_PRIORITY_BELOW_NORMAL : THREAD_PRIORITY_ABOVE_NORMAL);
}

std::vector<int> ThreadAffinity() { return {}; }

absl::Status SetThreadAffinity(const std::vector<int>& /*cpus*/) {
  return absl::UnimplementedError("Troupe does not set CPU affinity on Windows");
}

void CallInForkedChild(void (*)()) {}

void CallAtThreadExit(void (*callback)()) {
  auto* callbacks = static_cast<ExitCallbackList*>(pthread_getspecific(exit_callbacks_key));
  if (callbacks == nullptr) {
    callbacks = new ExitCallbackList;
    pthread_setspecific(exit_callbacks_key, callbacks);
  }
  callbacks->push_back(callback);
}

void* AllocateFreshPages(size_t bytes) {
  void* const memory = VirtualAlloc(nullptr, bytes, MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE);
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}

absl::StatusOr<MappedFile> MapFile(const std::string& path, size_t max_bytes) {
  const std::wstring wide_path = ToUtf16(path);
  if (wide_path.empty() && !path.empty()) return absl::InvalidArgumentError("a path must be UTF-8 on Windows");
  // Opening a directory would fail as if permission were missing.
  const DWORD attributes = GetFileAttributesW(wide_path.c_str());
  if (attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0) {
    return NotARegularFileError("directory");
  }

  constexpr DWORD kShareAll = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;
  const HANDLE file = CreateFileW(wide_path.c_str(), GENERIC_READ, kShareAll, nullptr, OPEN_EXISTING, 0, nullptr);
  if (file == INVALID_HANDLE_VALUE) return MappingError(GetLastError());
  const absl::Cleanup close_file = [file] { CloseHandle(file); };
  if (const DWORD type = GetFileType(file); type != FILE_TYPE_DISK) {
    return NotARegularFileError(type == FILE_TYPE_PIPE ? "pipe" : "device");
  }

  LARGE_INTEGER length = {};
  if (!GetFileSizeEx(file, &length)) return MappingError(GetLastError());
  const auto size = static_cast<size_t>(length.QuadPart);
  // Windows refuses to map an empty file.
  if (size == 0) return MappedFile();
  if (size > max_bytes) return FileTooLargeError(size, max_bytes);

  const HANDLE section = CreateFileMappingW(file, nullptr, PAGE_READONLY, 0, 0, nullptr);
  if (section == nullptr) return MappingError(GetLastError());
  // The view stays valid without both handles.
  const absl::Cleanup close_section = [section] { CloseHandle(section); };
  const void* const view = MapViewOfFile(section, FILE_MAP_READ, 0, 0, size);
  if (view == nullptr) return MappingError(GetLastError());
  return MappedFile{.mapping = std::shared_ptr<const void>(view, UnmapViewOfFile),
                    .bytes = {static_cast<const std::byte*>(view), size}};
}

}  // namespace troupe::platform
