# Builds the actor library within another CMake project (docs/guides/actors.md). Troupe itself builds with ./run.
#   Troupe::actor    actors in one process, and their patterns
#   Troupe::testkit  the same, with the testkit, GoogleTest and its main; defined only if GoogleTest is found
cmake_minimum_required(VERSION 3.18...3.25)
project(Troupe LANGUAGES CXX)

if(CMAKE_SYSTEM_NAME STREQUAL "Linux")
  set(platform_sources actor/platform/linux.cc actor/platform/posix.cc)
elseif(CMAKE_SYSTEM_NAME STREQUAL "Darwin")
  if(CMAKE_OSX_DEPLOYMENT_TARGET AND CMAKE_OSX_DEPLOYMENT_TARGET VERSION_LESS 14.4)
    message(FATAL_ERROR "Troupe's actor library needs macOS 14.4 or later. Raise CMAKE_OSX_DEPLOYMENT_TARGET.")
  endif()
  set(platform_sources actor/platform/macos.cc actor/platform/posix.cc)
elseif(MINGW)
  set(platform_sources actor/platform/windows.cc)
else()
  message(FATAL_ERROR "Troupe's actor library needs Linux, macOS, or Windows with MinGW, but this build is for "
                      "${CMAKE_SYSTEM_NAME} with ${CMAKE_CXX_COMPILER_ID}. MSVC is not supported.")
endif()
if(TARGET Troupe::troupe)
  message(FATAL_ERROR "Troupe::troupe already contains the actor library. "
                      "Use either find_package(Troupe) or Troupe's sources, not both.")
endif()

# The parent's targets come first, because a program must not link two versions of a library.
if(NOT TARGET absl::base)
  find_package(absl CONFIG)
endif()
if(NOT TARGET absl::any_invocable)
  message(FATAL_ERROR "Troupe needs Abseil 20220623 or later. Install it (libabsl-dev on Debian), "
                      "set CMAKE_PREFIX_PATH, or add it to your project before Troupe.")
endif()
if(NOT TARGET glog::glog)
  find_package(glog 0.6 CONFIG)
endif()
if(NOT TARGET glog::glog)
  message(FATAL_ERROR "Troupe needs glog 0.6 or later. Install it (libgoogle-glog-dev on Debian), "
                      "set CMAKE_PREFIX_PATH, or add it to your project before Troupe.")
endif()
if(NOT TARGET GTest::gtest_main)
  find_package(GTest CONFIG QUIET)
endif()
find_package(Threads REQUIRED)

# Only these are on the include path. The root would add common names such as support/, and on a file system that
# ignores case, its VERSION would hide <version>.
# They are copies, because Windows lets few users make symbolic links.
set(headers "${PROJECT_BINARY_DIR}/copied_headers")
file(GLOB_RECURSE actor_headers RELATIVE "${PROJECT_SOURCE_DIR}" CONFIGURE_DEPENDS actor/*.h)
foreach(header IN LISTS actor_headers)
  configure_file("${header}" "${headers}/${header}" COPYONLY)
endforeach()
foreach(header IN ITEMS troupe/actor.h troupe/testkit.h)
  configure_file("include/${header}" "${headers}/${header}" COPYONLY)
endforeach()

file(GLOB_RECURSE sources RELATIVE "${PROJECT_SOURCE_DIR}" CONFIGURE_DEPENDS actor/*.cc)
list(FILTER sources EXCLUDE REGEX "_test\\.cc$|^actor/(platform|testing|topology)/")
list(APPEND sources ${platform_sources})
# Each folder is one translation unit, because parsing the headers takes most of the time.
foreach(source IN LISTS sources)
  get_filename_component(folder "${source}" DIRECTORY)
  string(MAKE_C_IDENTIFIER "${folder}" group)
  set_source_files_properties("${source}" PROPERTIES UNITY_GROUP "${group}")
endforeach()

# The libraries stay static, but can then be linked into the parent's shared ones.
if(BUILD_SHARED_LIBS)
  set(CMAKE_POSITION_INDEPENDENT_CODE ON)
endif()

add_library(troupe_actor STATIC ${sources})
add_library(Troupe::actor ALIAS troupe_actor)
set_target_properties(troupe_actor PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
target_compile_features(troupe_actor PUBLIC cxx_std_20)
# With SYSTEM and -w, the parent's warning flags apply only to its own code. The Bazel build checks Troupe's.
target_include_directories(troupe_actor SYSTEM PUBLIC "${headers}")
target_compile_options(troupe_actor PRIVATE -w)
target_link_libraries(troupe_actor PUBLIC
  absl::algorithm_container absl::any_invocable absl::cleanup absl::function_ref absl::inlined_vector absl::status
  absl::statusor absl::str_format absl::strings absl::time glog::glog Threads::Threads)
if(MINGW)
  # Actors instantiate more templates than an ordinary object file has sections for.
  target_compile_options(troupe_actor PUBLIC -Wa,-mbig-obj)
  target_link_libraries(troupe_actor PUBLIC synchronization)
endif()

if(TARGET GTest::gtest_main)
  add_library(troupe_testkit STATIC EXCLUDE_FROM_ALL actor/testing/testkit.cc)
  add_library(Troupe::testkit ALIAS troupe_testkit)
  target_compile_options(troupe_testkit PRIVATE -w)
  target_link_libraries(troupe_testkit PUBLIC Troupe::actor GTest::gtest GTest::gtest_main)
else()
  message(STATUS "Troupe::testkit is not defined, because it needs GoogleTest. Install it (libgtest-dev on Debian), "
                 "set CMAKE_PREFIX_PATH, or add it to your project before Troupe.")
endif()
