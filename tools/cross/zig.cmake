# A CMake toolchain that compiles for macOS on arm64 with Zig. ZIG_PYTHON in the environment is a Python that has the
# package ziglang. It cannot link a program, since Zig lacks CoreFoundation, which Abseil's time zones need.
set(CMAKE_SYSTEM_NAME Darwin)
set(CMAKE_SYSTEM_VERSION 23.4)  # the kernel of macOS 14.4
set(CMAKE_SYSTEM_PROCESSOR arm64)
set(CMAKE_C_COMPILER "$ENV{ZIG_PYTHON}" -m ziglang cc -target aarch64-macos.14.4)
set(CMAKE_CXX_COMPILER "$ENV{ZIG_PYTHON}" -m ziglang c++ -target aarch64-macos.14.4)
set(CMAKE_CXX_ARCHIVE_CREATE "\"$ENV{ZIG_PYTHON}\" -m ziglang ar qcs <TARGET> <OBJECTS>")
set(CMAKE_CXX_ARCHIVE_FINISH "")
set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
# CMake and Abseil insist on finding these two, which only a link would use.
set(CMAKE_INSTALL_NAME_TOOL install_name_tool CACHE FILEPATH "")
set(CoreFoundation CoreFoundation CACHE FILEPATH "")
# A static library then builds without the libraries that it depends on.
set(CMAKE_OPTIMIZE_DEPENDENCIES ON)
