# The actor library with its tests and two examples, for systems on which Bazel does not build Troupe.
#   cmake -S tests/platforms -B build && cmake --build build && ctest --test-dir build
# The libraries are the installed ones, unless ABSEIL_SOURCES, GLOG_SOURCES and GOOGLETEST_SOURCES name their sources.
cmake_minimum_required(VERSION 3.20...3.25)
project(TroupePlatformTests LANGUAGES CXX)
enable_testing()
set(CMAKE_CXX_STANDARD 20)
get_filename_component(root ../.. ABSOLUTE)

if(ABSEIL_SOURCES)
  set(ABSL_PROPAGATE_CXX_STD ON CACHE BOOL "")
  foreach(option IN ITEMS BUILD_SHARED_LIBS BUILD_TESTING WITH_GFLAGS WITH_GTEST WITH_UNWIND)
    set(${option} OFF CACHE BOOL "")
  endforeach()
  add_subdirectory("${ABSEIL_SOURCES}" abseil EXCLUDE_FROM_ALL)
  add_subdirectory("${GLOG_SOURCES}" glog EXCLUDE_FROM_ALL)
  add_subdirectory("${GOOGLETEST_SOURCES}" googletest EXCLUDE_FROM_ALL)
else()
  find_package(GTest CONFIG REQUIRED)
endif()
add_subdirectory("${root}" troupe)
add_custom_target(troupe_libraries DEPENDS troupe_actor troupe_testkit)

# The tests also include tools/test_wait.h, and one reads JSON. Neither's parent directory may be on the include path:
# the root has a file VERSION, and /usr/include is not for a cross-compiler.
set(includes "${PROJECT_BINARY_DIR}/include")
find_path(JSON_DIRECTORY nlohmann/json.hpp REQUIRED NO_CMAKE_FIND_ROOT_PATH HINTS /usr/include)
file(COPY "${JSON_DIRECTORY}/nlohmann" DESTINATION "${includes}")
foreach(header IN ITEMS test_seeds.h test_wait.h)
  configure_file("${root}/tools/${header}" "${includes}/tools/${header}" COPYONLY)
endforeach()

set(linux_only
  base/shared_buffer_test.cc  # /proc and capabilities; platform/platform_test.cc maps files on each system
  executor/affinity_test.cc
  # These switch between fibers with <ucontext.h>.
  testing/held_mail_test.cc testing/interleaving_test.cc testing/parking_schedules_test.cc)
set(linux_only_cases "ParkingTest.NobodyPollsWhileNothingIsToDo")  # reads /proc

foreach(folder IN ITEMS platform base mailbox timers executor message metrics cell system patterns testing)
  file(GLOB sources RELATIVE "${root}/actor" CONFIGURE_DEPENDS "${root}/actor/${folder}/*_test.cc")
  list(REMOVE_ITEM sources ${linux_only})
  # A folder's tests are one translation unit, in which each source has its own namespace, as in tools/module_tests.bzl.
  set(unit "")
  foreach(source IN LISTS sources)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${root}/actor/${source}")
    get_filename_component(name "${source}" NAME_WE)
    file(READ "${root}/actor/${source}" text)
    string(REPLACE "\nnamespace {\n" "\nnamespace ${name}_cc { namespace {\n" text "${text}")
    string(REPLACE "\n}  // namespace\n" "\n}}\n" text "${text}")
    string(APPEND unit "#line 1 \"actor/${source}\"\n${text}")
  endforeach()
  # The second step leaves an unchanged unit alone, so that it is not compiled again.
  file(WRITE "${PROJECT_BINARY_DIR}/${folder}_test.txt" "${unit}")
  configure_file("${PROJECT_BINARY_DIR}/${folder}_test.txt" "${folder}_test.cc" COPYONLY)

  add_executable(${folder}_test "${PROJECT_BINARY_DIR}/${folder}_test.cc")
  target_include_directories(${folder}_test PRIVATE "${includes}")
  target_compile_options(${folder}_test PRIVATE -w -O0)
  target_link_libraries(${folder}_test PRIVATE Troupe::testkit GTest::gmock)
  add_test(NAME ${folder} COMMAND ${folder}_test "--gtest_filter=-${linux_only_cases}" WORKING_DIRECTORY "${root}")
  set_tests_properties(${folder} PROPERTIES TIMEOUT 300)
endforeach()

foreach(example IN ITEMS greeter supervised_worker)
  add_executable(${example} "${root}/apps/examples/${example}.cc")
  target_link_libraries(${example} PRIVATE Troupe::actor)
  add_test(NAME ${example} COMMAND ${example})
  set_tests_properties(${example} PROPERTIES TIMEOUT 60)
endforeach()
if(MINGW)
  # Programs for Windows include this header, so its macros must not break Troupe's headers.
  target_compile_options(greeter PRIVATE -include windows.h)
endif()
